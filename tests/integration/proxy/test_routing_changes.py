"""A revision that changes only routing keeps the running containers."""
import pytest
from orca import APP, wait_for

WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\nhealth = "/"\ndeploy.min_ready = "0s"\n'


def started(c):
    return {(one["Id"], one["State"]["StartedAt"]) for one in c.containers("shop/web")}


@pytest.mark.parametrize("keys", ['volumes = ["data:/data"]\n', 'replicas = 2\ndeploy.strategy = "canary"\n'], ids=["volume", "canary"])
def test_changing_domains_restarts_nothing(cluster, keys):
    c = cluster
    c.deploy("shop", WEB + keys + 'domain = "a.example.com"\n')
    before = started(c)

    c.deploy("shop", WEB + keys + 'domains = ["a.example.com", "b.example.com"]\n')
    wait_for(lambda: c.get("b.example.com").status == 200)
    c.deploy("shop", WEB + keys + 'domain = "c.example.com"\n')
    wait_for(lambda: (c.get("c.example.com").status, c.get("a.example.com").status) == (200, 404))
    assert started(c) == before

    c.kill("agent")
    c.ctl("rollback", "shop/web", "--wait")
    wait_for(lambda: (c.get("b.example.com").status, c.get("c.example.com").status) == (200, 404))
    assert started(c) == before

    c.ctl("restart", "shop/web", "--wait")
    wait_for(lambda: not started(c) & before)
    assert c.get("b.example.com").status == 200
