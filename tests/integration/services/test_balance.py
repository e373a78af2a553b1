"""docs/services/placement.md: labels of what runs on a node, and an instance that moves to a node which has joined."""
import re

import orca

import pytest

PAGE = (orca.ROOT / "docs/services/placement.md").read_text()
SERVICE, CLUSTER = (block for block in re.findall(r"```toml\n(.*?)```", PAGE, re.S) if "orca.service/" in block or "[rebalance]" in block)
SERVICE = re.sub(r"registry.example.com/shop/\w+:1", orca.APP, SERVICE).replace("port = 8080", 'port = 8080\ndeploy = { min_ready = "0s" }')


def nodes(c, name):
    return sorted(i["node"] for i in c.instances(name) if i["ready"])


API = SERVICE.split("[[service]]")[1].replace('"db"', '"api"').replace("64Mi", "350Mi").replace("port = 8080", "port = 8080\nreplicas = 2")


@pytest.mark.sanitized
def test_a_new_node_gets_an_instance():
    with orca.Cluster() as c:
        (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n' + CLUSTER)
        c.deploy("shop", f"{SERVICE}\n[[service]]{API}")
        assert "Nothing to move" in c.ctl("rebalance").stdout
        c.join("n2")
        c.ctl("scale", "worker", "4")
        orca.wait_for(lambda: nodes(c, "worker") == ["n1"] * 4, message="all workers are where `db` is")
        assert re.search(r"shop/api\.\d+ would move from n1 to n2 \(350", c.ctl("rebalance", "--dry-run").stdout)
        assert "is moving from n1 to n2" in c.ctl("rebalance").stdout
        orca.wait_for(lambda: nodes(c, "api") == ["n1", "n2"], message="one has moved")


def test_services_without_reservations_are_spread_and_rebalanced():
    def services(names, version=1):
        return "".join(f'[[service]]\nname = "{name}"\nimage = "{orca.APP}"\nenv = {{ V = "{version}" }}\ndeploy = {{ min_ready = "0s" }}\n' for name in names)

    def placement():
        return {name: nodes(c, name) for name in "abcd"}

    with orca.Cluster() as c:
        c.deploy("shop", services("abcd"))
        c.join("n2")
        c.deploy("shop", services("abcd", version=2))
        orca.wait_for(lambda: list(placement().values()) == [["n1"]] * 4, message="a rollout moves nothing")

        assert c.ctl("rebalance", "--max-moves", "33", check=False).returncode != 0
        assert c.ctl("rebalance", "--max-moves", "32").stdout.count("is moving from n1 to n2") == 2
        assert "Nothing to move" in c.ctl("rebalance").stdout  # the moves that are under way count
        orca.wait_for(lambda: sorted(placement().values()) == [["n1"], ["n1"], ["n2"], ["n2"]], message="two have moved")
        orca.wait_for(lambda: all(len(c.instances(name)) == 1 for name in "abcd"), 60, message="the old instances are gone")
        assert "Nothing to move" in c.ctl("rebalance").stdout

        c.deploy("blog", services("ef"))
        assert sorted(nodes(c, "e") + nodes(c, "f")) == ["n1", "n2"]
