"""Unused images, containers and volumes go; what a service, its rollback or another program needs stays."""
import json
import time

import pytest
from orca import Cluster, busybox_image, docker, wait_for
from servers.private_docker import PrivateDocker
from servers.mock_api import run_against

SERVICE = '[[service]]\nname = "web"\nimage = "orca-cleanup/web:%d"\ncommand = ["/bin/busybox", "sleep", "1000"]\nstop_grace = "0s"\n[service.deploy]\nmin_ready = "0s"\n'


@pytest.mark.long
def test_cleanup_removes_what_nobody_needs():
    # An engine of its own: the cleanup prunes the build cache of the whole engine.
    busybox_image("orca-cleanup/base:1")
    try:
        with PrivateDocker() as d:
            d.load("orca-cleanup/base:1")
            for n in range(5, 0, -1):  # images that differ in their configuration only
                if n == 1:  # built last but used first; Docker lists creation times in whole seconds
                    second = int(time.time())
                    wait_for(lambda second=second: int(time.time()) > second)
                d.docker("build", "-q", "-t", f"orca-cleanup/web:{n}", "-", input=f"FROM orca-cleanup/base:1\nLABEL n={n}\n")
            d.docker("tag", "orca-cleanup/web:1", "orca-cleanup/web:first")
            d.docker("build", "-q", "-t", "theirs:1", "-", input="FROM orca-cleanup/base:1\nLABEL theirs=1\n")
            d.docker("volume", "create", "theirs")
            d.docker("create", "--name", "theirs", "orca-cleanup/base:1")
            with Cluster(docker_socket=d.socket) as c:
                (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[gc]\ngrace = "0s"\nkeep_images = 1\nvolumes = true\n')
                for n in range(1, 5):
                    extra = '[[service.volumes]]\nsource = "old"\ntarget = "/old"\n' if n == 1 else ""
                    c.deploy("shop", SERVICE % n + extra)

                def images():
                    return set(d.docker("images", "--format", "{{.Repository}}:{{.Tag}}").split())

                before = images()
                planned = json.loads(c.ctl("cleanup", "--dry-run", "-o", "json").stdout)
                assert images() == before
                names = {item["name"] for item in planned["nodes"][0]["items"]}
                assert names & {"orca-cleanup/web:1", "orca-cleanup/web:first"}
                done = c.ctl("cleanup").stdout
                # 4 runs, 3 is where a rollback returns to, 2 is the most recently used of the others; 5 was never this cluster's.
                assert before - images() == {"orca-cleanup/web:1", "orca-cleanup/web:first"}, done
                assert "Freed" in done
                assert "theirs" in d.docker("volume", "ls", "-q") and d.docker("ps", "-aq", "--filter", "name=theirs")
                c.ctl("rollback", "shop/web")
                wait_for(lambda: "orca-cleanup/web:3" in d.docker("ps", "--format", "{{.Image}} {{.ID}}", "--no-trunc") or
                         d.docker("image", "inspect", "-f", "{{.Id}}", "orca-cleanup/web:3") in d.docker("ps", "--format", "{{.Image}}", "--no-trunc"),
                         message="the image of revision 3 runs again")
                refused = c.ctl("cleanup", "--node", "n7", check=False)
                assert refused.returncode == 1 and "node not found: n7" in refused.stderr
    finally:
        docker("rmi", "orca-cleanup/base:1", check=False)


@pytest.mark.parametrize("error, code", [("write /var/lib/docker/image/repositories.json: no space left on device", 1), ("image is being used by a container", 0)])
def test_a_cleanup_that_a_full_disk_prevents_fails(tmp_path, error, code):
    reply = {"freed": 0, "nodes": [{"node": "n1", "items": [{"kind": "image", "name": "old:1", "bytes": 1, "error": error}]}]}
    done = run_against({"cluster/cleanup?dry_run=false": (200, reply)}, tmp_path, "cleanup")
    assert done.returncode == code and ("n1: the disk is too full" in done.stderr) == bool(code), done


def test_a_disk_too_full_to_list_the_build_cache_gets_the_same_remedy(tmp_path):
    error = "error getting build cache usage: write /var/lib/docker/buildkit/metadata_v2.db: no space left on device"
    reply = {"freed": 0, "nodes": [{"node": "n1", "error": error, "items": []}]}
    done = run_against({"cluster/cleanup?dry_run=false": (200, reply)}, tmp_path, "cleanup")
    assert done.returncode == 1 and "free a few megabytes" in done.stderr, done
