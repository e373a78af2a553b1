"""A rehearsal separates services as production's networks do, and stays isolated on all of them."""
import json

import pytest
from machines import DEBS
from orca import busybox_image, docker, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

IMAGE = "orca-test/rehearsal-networks:1"
FILE = "/root/infra/services/shop/service.toml"
CLUSTER = '[cluster]\nname = "test"\n[[network]]\nname = "edge"\nprojects = ["shop", "bank"]\n'
GET = "timeout 5 wget -qO/dev/null http://{}/hosts"


@pytest.fixture
def node():
    busybox_image(IMAGE, "sh", "httpd", "wget", "timeout", "true")
    with SystemdNode("n1") as node:
        node.load(IMAGE)
        docker("rmi", IMAGE)
        node.install(DEBS)
        node.sh(f"orcactl init --name n1 --address {node.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in node.sh("orcactl nodes", check=False), 60, every=0.5)
        yield node


def service(name, networks, release="true", more=""):
    return f"""[[service]]
name = "{name}"
image = "{IMAGE}"
port = 80
command = ["httpd", "-f", "-h", "/etc"]
stop_grace = "0s"
deploy.min_ready = "0s"
networks = {json.dumps(networks)}
release.command = {json.dumps(["sh", "-c", release])}
{more}
"""


def shop(web="true", api="true"):
    return (service("web", ["edge"], web, 'depends_on = ["api"]') + service("api", ["edge", "back"], api, 'depends_on = ["store"]') +
            service("store", ["back"]))


def rehearse(node, text):
    node.write(FILE, text)
    return json.loads(node.sh("orcactl -C /root/infra plan --rehearse -o json", check=False, timeout=240))["operation"]


def test_a_sandbox_has_private_copies_of_the_networks(node):
    node.write("/root/infra/cluster.toml", CLUSTER)
    node.write("/root/infra/services/bank/service.toml", service("ledger", ["edge"]))
    node.write(FILE, shop())
    node.sh("orcactl -C /root/infra deploy 2>&1", timeout=180)

    # The substitution hides a hostname from the dependency search, as an image would.
    ledger, store = GET.format("$(echo led)ger"), GET.format("$(echo sto)re")
    node.sh(f"orcactl exec shop/api -- sh -c '{ledger}'")

    passed = rehearse(node, shop(web=GET.format("api"), api=f"{store} && {GET.format('store.shop')} && ! {ledger}"))
    assert passed["rehearsal"]["result"] == "passed", passed

    failed = rehearse(node, shop(web=store))
    assert failed["rehearsal"]["result"] == "failed" and "the release command of web" in failed["error"], failed
