"""docs/services/placement.md: services that stay on the node of another one, follow it, and are paused with it."""
import re
import time

import orca
import pytest

PAGE = (orca.ROOT / "docs/services/placement.md").read_text().split("## Colocate services with an anchor")[1]
SERVICE = re.sub(r"registry.example.com/shop/\w+:1", orca.APP, re.search(r"```toml\n(.*?)```", PAGE, re.S)[1]).replace("port = 8080", 'port = 8080\ndeploy = { min_ready = "0s" }')


def nodes(c, name):
    return [i["node"] for i in c.instances(name) if i["ready"]]


def test_a_cache_follows_its_database():
    with orca.Cluster() as c:
        c.join("n2")
        c.deploy("shop", SERVICE)
        home = nodes(c, "db")
        assert nodes(c, "cache") == home
        c.ctl("node", "drain", home[0])
        orca.wait_for(lambda: nodes(c, "db") != home and nodes(c, "db") == nodes(c, "cache") and len(nodes(c, "db")) == 1, message="both have moved")
        c.ctl("node", "undrain", home[0])

        before = c.instances("cache")[0]["id"]
        c.ctl("restart", "db")  # restart_with_anchor
        orca.wait_for(lambda: before not in [i["id"] for i in c.instances("cache")] and nodes(c, "cache") == nodes(c, "db"), message="the cache was restarted, too")

        assert c.ctl("pause", "db", "--dependents").stdout.splitlines() == [f"shop/{name}: paused; run `orcactl resume NAME` to start it again" for name in ("cache", "db")]
        orca.wait_for(lambda: not c.running("shop/db") and not c.running("shop/cache"), message="both are stopped")
        c.deploy("shop", SERVICE.replace("port = 8080", "port = 8080\nlabels = { changed = \"yes\" }"))
        assert {s["name"]: s["status"] for s in c.api("GET", "/api/v1/status").json()["services"]} == {"db": "paused", "cache": "paused"}
        assert c.ctl("resume", "db").stdout == "shop/cache: starting\nshop/db: starting\n"
        orca.wait_for(lambda: nodes(c, "db") and nodes(c, "cache"), message="both run again")

        refused = c.deploy("shop", SERVICE.replace('name = "db"', 'name = "db"\nanchor = "cache"').replace('anchor = "db"', 'anchor = "db"\ndepends_on = ["none"]'), check=False)
        assert "dependency cycle: shop/db → shop/cache → shop/db" in refused.stderr and "service none does not exist" in refused.stderr


@pytest.mark.long
def test_a_crash_of_the_anchor_restarts_those_that_ask_for_it(cluster):
    def crash():
        [db] = cluster.running("shop/db")
        orca.docker("kill", db["Id"])
        orca.wait_for(lambda: [c["State"]["StartedAt"] for c in cluster.running("shop/db")] not in ([], [db["State"]["StartedAt"]]) and nodes(cluster, "db"), 30)

    def ids(name):
        return [i["id"] for i in cluster.instances(name)]

    anchored = '[[service]]\nname = "%s"\nimage = "' + orca.APP + '"\nanchor = "db"\nrestart_on_anchor_crash = true\nanchor_cooldown = "%s"\ndeploy.min_ready = "0s"\n'
    cluster.deploy("shop", SERVICE + anchored % ("eager", "4s") + anchored % ("calm", "1h"))
    crash()
    orca.wait_for(lambda: ids("eager") == ["shop/eager.2"] and nodes(cluster, "eager"), 30, message="it was restarted")
    crash()
    orca.wait_for(lambda: ids("eager") == ["shop/eager.3"], 30, message="and again, after its cooldown")
    assert "its anchor has crashed" in cluster.ctl("events").stdout
    time.sleep(5)  # another cooldown, without a crash
    assert ids("eager") + ids("calm") + ids("cache") == ["shop/eager.3", "shop/calm.1", "shop/cache.1"]
