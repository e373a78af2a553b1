"""A component of componentize-py on a machine with the packages: it trusts the machine's authorities, and reaches what [service.egress] allows."""
import pytest
from components import python_component
from machines import DEBS
from orca import APP, wait_for
from servers.origin import Origin, write_certificate
from systemd_node import SystemdNode

pytestmark = pytest.mark.long
SERVICES = f"""[[service]]
name = "api"
image = "{APP}"
port = 8080
[[service]]
name = "relay"
runtime = "wasm"
module = "./relay.wasm"
domain = "relay.test"
[service.egress]
allow = ["ALLOWED"]
"""


def test_a_component_reaches_what_its_service_may(tmp_path):
    python_component(tmp_path)
    with SystemdNode("n1") as n1:
        host = n1.sh("ip route show default").split()[2]
        certificate = write_certificate(tmp_path / "origin", host)
        n1.load()
        n1.install(DEBS, ("orca-common", "orcactl", "orca-worker", "orca-master", "orca-wasm"))
        n1.write("/usr/local/share/ca-certificates/origin.crt", certificate.read_text())
        n1.sh(f"update-ca-certificates && orcactl init --name n1 --address {n1.address} && systemctl start orca-master.target", timeout=120)
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 60, every=0.2, message="n1 is ready")

        def relay(target):
            return n1.sh(f"curl -s -m 20 -w ' %{{http_code}}' -H 'Host: relay.test' -H 'X-Target: {target}' http://{n1.address}/")

        with Origin(host, certificate) as allowed, Origin(host) as other:
            n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')
            n1.write("/root/infra/services/shop/service.toml", SERVICES.replace("ALLOWED", f"{host}:{allowed.port}"))
            n1.copy(tmp_path / "relay.wasm", "/root/infra/")
            n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=400)
            assert relay("http://api:8080/") == "200"
            assert relay(allowed.url + "/chunks") == "one two 200"
            assert n1.sh(f"curl -s -m 20 {other.url}/chunks") == "one two"
            assert relay(other.url + "/chunks") == "ErrorCode_DestinationIpUnroutable 502"
        wait_for(lambda: "[service.egress] does not allow it" in n1.sh("orcactl logs relay"), message="the cause in the log")
        assert len(n1.sh("ls /var/lib/orca/agent/compiled/shop.relay")) == 64, "the compiled code is kept"
