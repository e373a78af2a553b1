"""`orcactl tui` on a terminal, with a real cluster: its views, resizing, changes, a shell, and the terminal afterwards."""
import os
import re

import backups
import pytest
from orca import busybox_image, wait_for
from terminal import Terminal

SHELL_IMAGE = "orca-test/tui-shell:1"
SPEC = f"""
[[service]]
name = "web"
image = "{SHELL_IMAGE}"
command = ["sh", "-c", "echo it has begun; printf 'red \\\\033[31m text\\\\n'; exec sleep 100000"]
replicas = 2
pull = "never"
[service.deploy]
min_ready = "0s"

[[job]]
name = "report"
image = "{SHELL_IMAGE}"
command = ["echo", "written"]
pull = "never"
"""
HEADS = {"alerts": "NOTIFIED", "certificates": "EXPIRES", "backups": "VERIFIED", "webhooks": "REPOSITORY", "secrets": "USED BY", "masters": "STORE"}
ESC, ENTER = "\033", "\r"


@pytest.fixture
def shop(cluster):
    busybox_image(SHELL_IMAGE, "sh", "echo", "printf", "sleep")
    cluster.deploy("shop", SPEC)
    return cluster


@pytest.mark.main("cluster/tui")
def test_views_changes_and_a_shell(shop):
    with Terminal(shop, "tui") as t:
        t.sees("Healthy", "shop/web", "running", "2/2")
        t.type(ENTER, "shop/web.1", "shop/web.2", "RESTARTS")
        t.type("l", "web.1 | it has begun", "web.1 | red  text")
        t.type(ESC, "RESTARTS")
        t.type("s", "/ #")
        t.type("echo $((6 * 7))\r", "\n42 ")
        t.type("exit\r", "RESTARTS")
        t.type(ESC, "DOMAIN")

        t.type("c3\r", "3/3")
        assert len(shop.instances("web")) == 3
        t.type("r", "[y/N]")
        t.type("y", "shop/web is restarting")
        wait_for(lambda: {i["id"] for i in shop.instances("web") if i["ready"]}.isdisjoint({"shop/web.1", "shop/web.2", "shop/web.3"}), 60)

        t.type("x", "chosen", "Enter to return")
        t.type(ENTER, "DOMAIN")
        t.type("!version\r", "cluster", "Enter to return")
        t.type(ENTER, "DOMAIN")

        t.type(":nodes\r", "n1", "ready")
        t.type("dy", "draining")
        t.type("u", "n1 accepts instances again")
        t.type(":jobs\r", "shop/report")
        t.type("ry", "shop/report was started")
        t.type(ENTER, "succeeded")
        t.type(":events\r", "MESSAGE")
        t.type("/node.drain", "node.drain")
        t.type(ENTER, "/ filter")
        t.type(":instances\r", "NET IN", "shop/web.")

        for view, head in HEADS.items():
            t.type(f":{view}\r", f"> {view} ", head)
        t.type(":instances\r", "NET IN")

        t.resize(12, 50)
        t.type("", "shop/web.")
        assert "NET IN" not in t.read()
        t.resize(24, 80)
        t.type("", "NET IN")
        t.type("?", "views", "certificates")
        t.type(ESC, "NET IN")
        os.write(t.fd, b"q")
        assert t.end() == 0


def test_a_token_sees_only_what_it_may_do(shop):
    token = shop.ctl("token", "create", "--name", "reader", "--role", "viewer", "--project", "shop").stdout.strip()
    file = shop.dir / "home/tokens/default"
    file.chmod(0o600)
    file.write_text(token)
    with Terminal(shop, "tui", LC_ALL="C", NO_COLOR="1") as t:
        t.sees("shop/web")
        t.type("ry", "shop/web: ", "role")
        t.type(":secrets\r", "requires the deployer role")
        t.type(":nodes\r", "n1")
        t.program.terminate()
        assert t.end() == 0
        assert t.raw.isascii() and not re.search(rb"\033\[[0-9;]*3[0-7]m", t.raw)


@pytest.mark.long
def test_webhooks_are_edited_and_a_node_is_backed_up_and_restored(cluster, tmp_path):
    c = cluster
    image = "orca-test/tui-data:1"
    busybox_image(image, *backups.PROGRAMS)
    backups.deploy(c, backups.settings(backups.local(tmp_path)), backups.service(image, more='deploy = { min_ready = "0s" }'))
    backups.write(c, "before")

    def hooks():
        return [(hook["repo"], hook["service"], hook["branch"]) for hook in c.api("GET", "/api/v1/webhooks").json()["webhooks"]]

    with Terminal(c, "tui") as t:
        t.sees("shop/db")
        t.type(":webhooks\r", "REPOSITORY")
        t.type("ashop/dc\tacme/shop\r", "service not found: shop/dc")
        t.type("\t\t\t\t\x7fb\r", "/api/v1/webhooks/github", "Secret:  ", "shown only once")
        assert hooks() == [("acme/shop", "shop/db", None)]
        t.type(ESC, "(each)")
        t.type("e\t\tmain\r", " saved")
        assert hooks() == [("acme/shop", "shop/db", "main")]
        t.type("D", "(acme/shop, shop/db)")
        t.type("y", "was deleted")
        assert hooks() == []

        t.type(":node-backups\r", "WITHOUT BACKUP", "shop/db")
        t.type("By", "n1: 1 backup requested")
        wait_for(lambda: backups.states(c) == {"shop.db.1": "complete"}, 120)
        backups.write(c, "after")
        t.type(ENTER, "shop/data", " ago")
        t.type(ENTER, "shop.db.1", "complete")
        t.type("R", "shop/db (shop/data)", "[y/N]")
        os.write(t.fd, b"y")
        wait_for(lambda: (backups.backups(c)[0]["restore"] or {}).get("ended"), 120)
        t.sees("restored", "Enter to return")
        assert backups.read(c) == "before"
