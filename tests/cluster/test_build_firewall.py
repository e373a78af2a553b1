"""Steps of builds are behind the containers' firewall."""
import os
import pathlib

import pytest
from orca import ROOT, wait_for
from systemd_node import SystemdNode

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
PORT = 9000


@pytest.mark.long
def test_a_step_reaches_of_its_node_what_a_container_does():
    with SystemdNode() as n:
        n.install(DEBS)
        n.sh(f"orcactl init --name n1 --address {n.address} && systemctl start orca-master.target && mkdir /root/work")
        private = wait_for(lambda: n.sh("ip -4 -o addr | awk '/orcavx/ { print $4 }'"), 30, every=0.2, message="the private network").split("/")[0]
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 30, every=0.2, message="the node is ready")
        n.copy("/bin/busybox", "/root/work/busybox")
        n.sh(f"ufw allow {PORT}/tcp && systemd-run /root/work/busybox httpd -f -p {PORT} -h /root/work")
        n.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
        n.write("/root/infra/services/shop/service.toml", '[[service]]\nname = "web"\nstop_grace = "0s"\ndeploy = { min_ready = "0s" }\n[service.build]\n')
        # The listener has both addresses; the chain that closes the daemons' ports closes the private one too.
        ask = "; ".join(f"/busybox timeout 2 /busybox wget -qO/dev/null http://{address}:{PORT}/Dockerfile; /busybox echo {name}=$?"
                        for name, address in (("open", n.address), ("closed", private)))
        n.write("/root/work/Dockerfile", f'FROM scratch\nCOPY busybox /\nRUN ["/busybox", "sh", "-c", "{ask}"]\nENTRYPOINT ["/busybox", "sleep", "1000"]\n')
        said = n.sh("orcactl -C /root/infra deploy --build /root/work 2>&1", timeout=120)
        assert "open=0" in said and "closed=0" not in said and "closed=1" in said, said
        assert 'iifname "docker0" jump from_container' in n.sh("nft list ruleset")
        wait_for(lambda: "jump from_container" not in n.sh("nft list ruleset | grep docker0", check=False), 45, every=1, message="Docker's bridge is left alone again")
