"""A master that was made without an address gets one, and another machine joins it."""
import os
import pathlib

import pytest
from orca import APP, ROOT, wait_for
from systemd_node import SystemdNode

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
SERVICE = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "shop.test"
"""


def refused(node, command):
    done = node.run("sh", "-c", command, check=False)
    assert done.returncode == 1, done
    return done.stderr.decode()


@pytest.mark.long
def test_a_master_for_one_machine_becomes_one_for_several():
    with SystemdNode("n1") as n1, SystemdNode("n2") as n2:
        n1.load()
        n1.install(DEBS)
        n1.sh("orcactl init --name n1 && echo '# mine' >>/etc/orca/node.toml && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 30, every=0.2, message="n1 is ready")
        n1.write("/root/infra/services/shop/service.toml", SERVICE)
        n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)
        containers = n1.containers()
        assert len(containers) == 1
        assert "orcactl node address IP" in refused(n1, "orcactl token create --join --yes")
        assert "is not assigned to this server" in refused(n1, "orcactl node address 192.0.2.1")
        assert "that other servers can reach" in refused(n1, "orcactl node address 127.0.0.2")
        before = n1.sh("cat /etc/orca/node.toml")

        n1.sh(f"orcactl node address {n1.address}")
        assert n1.sh("cat /etc/orca/node.toml") == before.replace("127.0.0.1", n1.address)
        wait_for(lambda: f" {n1.address} " in n1.sh("orcactl nodes", check=False), 10, every=0.2, message="the cluster knows the address")
        wait_for(lambda: n1.sh(f"curl -s -o /dev/null -w '%{{http_code}}' -H 'Host: shop.test' http://{n1.address}/", check=False) == "200", 10, message="the service answers there")
        assert n1.containers() == containers, "services went on"

        line = n1.sh("orcactl token create --join --yes").splitlines()[-1]
        n2.sh(line.replace("sudo ", "") + " 2>&1")
        assert n1.sh("orcactl nodes").count(" ready ") == 2
