"""What `orcactl db create` writes for a PostgreSQL with members, and what it refuses."""
import tomllib

import pytest
from orca import Cluster


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        yield cluster


def create(c, project, *options):
    return c.ctl("-C", str(c.infra), "db", "create", "postgres", "my-db", "-p", project, *options, check=False)


def test_the_keys_of_a_bucket_are_the_projects_and_are_not_made_up(c):
    said = create(c, "shop", "--archive", "https://s3.example.com:9000/bucket/").stdout
    folder = c.infra / "services/shop"
    (service,) = tomllib.loads((folder / "service.toml").read_text())["service"]
    assert [service["env"][f"PGBACKREST_REPO1_{key}"] for key in ("S3_ENDPOINT", "S3_BUCKET", "PATH")] == ["https://s3.example.com:9000", "bucket", "/shop"]
    assert "orcactl secrets set MY_DB_S3_SECRET_KEY -p shop" in said
    secrets = {line.split("=")[0] for line in (folder / ".env").read_text().splitlines() if "=" in line}
    assert secrets == {"MY_DB_PASSWORD", "MY_DB_MEMBER_KEY", "MY_DB_ARCHIVE_KEY"}
    assert (c.infra / service["build"]["context"] / "Dockerfile").exists()
    assert "shop/my-db" in c.ctl("-C", str(c.infra), "plan").stdout


@pytest.mark.parametrize("options, remedy", [
    (("--replicas", "3"), "3 members need 3 nodes, but the cluster has 1"),
    (("--replicas", "2"), "use 1, or 3 to 9"),
    (("--archive", "http://s3.example.com/bucket"), "requires TLS"),
    (("--archive", "https://key:secret@s3.example.com/bucket"), "without credentials"),
    (("--archive", '/mnt/a"b'), "a directory mounted on all nodes"),
    (("--major", "9"), "version 14 or later"),
])
def test_a_refusal_writes_nothing(c, options, remedy):
    refused = create(c, "refused", *options)
    assert refused.returncode != 0 and remedy in refused.stderr and "secret@" not in refused.stderr
    assert not (c.infra / "services/refused").exists()
