"""Three machines with a shared directory for archives and volume backups."""
import contextlib
import json
import pathlib
from collections.abc import Iterator
from typing import Any

from databases.cluster import CLUSTER, Databases
from machines import Machines


@contextlib.contextmanager
def backup_cluster(archive: pathlib.Path) -> Iterator[Databases]:
    archive.chmod(0o777)
    with Machines(volumes=[f"{archive}:/mnt/archive"]) as machines:
        machines.join(machines.n2)
        assert "3 members need 3 nodes" in machines.n1.sh("orcactl -C /root/infra db create postgres db --replicas 3 2>&1", check=False)
        machines.join(machines.n3)
        databases = Databases(machines.all)
        databases.first.write("/root/infra/cluster.toml", CLUSTER + '[backup]\n[[backup.targets]]\ntype = "local"\npath = "/mnt/archive/restic"\n')
        databases.ctl("deploy 2>&1")  # the policy
        yield databases


def backups(databases: Databases, name: str) -> list[dict[str, Any]]:
    return [one for one in json.loads(databases.ctl("backup list -o json"))["backups"] if one["service"] == name]
