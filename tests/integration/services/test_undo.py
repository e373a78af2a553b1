"""Deleted services come back as they were, with their files and volumes."""
import os

import pytest
from orca import Cluster, busybox_image, docker, wait_for

IMAGE = f"orca-test/undo-{os.getpid()}:1"


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, "sh", "cat", "sleep")
    yield
    docker("rmi", "-f", IMAGE, check=False)


def test_a_removal_is_taken_back():
    with Cluster() as c:
        (c.infra / "services/shop").mkdir(parents=True)
        (c.infra / "services/shop/motd").write_text("hello")
        service = '[[service]]\nname = "{}"\nimage = "' + IMAGE + '"\nvolumes = ["{}:/data"]\nmounts = ["./services/shop/motd:/etc/motd:ro"]\nstop_grace = "1s"\n'
        c.deploy("shop", service.format("db", "a") + service.format("web", "b"))
        docker("exec", c.running("shop/db")[0]["Id"], "sh", "-c", "echo precious >/data/words")
        refused = c.ctl("undo", check=False)
        assert refused.returncode == 1 and "found no deleted service" in refused.stderr
        c.ctl("rm", "--purge", "--yes", "shop/web")
        c.ctl("rm", "--purge", "--yes", "shop/db")
        wait_for(lambda: not c.containers("shop/db") and not c.containers("shop/web"))
        assert "shop/db" in c.ctl("undo").stdout
        wait_for(lambda: c.running("shop/db"))
        inside = c.running("shop/db")[0]["Id"]
        assert docker("exec", inside, "cat", "/data/words", "/etc/motd") == "precious\nhello"
        assert c.api("GET", "/api/v1/services/web").status == 404
        c.ctl("undo", "shop/web")
        wait_for(lambda: c.running("shop/web"))
        # What a deploy removes comes back whole, too.
        c.deploy("shop", service.format("other", "c"), "--prune=all", "--yes")
        said = c.ctl("undo").stdout
        assert "shop/db" in said and "shop/web" in said


@pytest.mark.long
def test_a_purge_waits_for_the_last_write() -> None:
    script = "trap 'sleep 12; echo last >/data/words; exit' TERM; while sleep 1; do :; done"
    with Cluster() as c:
        c.deploy("shop", f'[[service]]\nname = "db"\nimage = "{IMAGE}"\ncommand = ["sh", "-c", "{script}"]\nvolumes = ["a:/data"]\nstop_grace = "60s"\n')
        c.ctl("rm", "--purge", "--yes", "shop/db")
        wait_for(lambda: not c.containers("shop/db"), 60)

        c.ctl("undo")
        wait_for(lambda: c.running("shop/db"))
        assert docker("exec", c.running("shop/db")[0]["Id"], "cat", "/data/words") == "last"
