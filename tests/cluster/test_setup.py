"""orcactl setup: from machines without orca to a cluster that serves a service over HTTPS."""
import pathlib
import subprocess
import types

import pytest
from machines import DEBS
from orca import APP, wait_for
from servers.pebble import Pebble
from systemd_node import SystemdNode
from workstation import Workstation

pytestmark = pytest.mark.long


@pytest.fixture
def servers():
    with SystemdNode("s1") as s1, SystemdNode("s2") as s2, SystemdNode("s3") as s3:
        yield [s1, s2, s3]


def test_bare_servers_become_a_cluster(servers, tmp_path):
    for s in servers:
        s.load()
    own, infra = Workstation(tmp_path, servers), tmp_path / "infra"

    def setup(*targets):
        return own.sh(f"orcactl setup {' '.join(f'root@{t}' for t in targets)} --domain example.test --email ops@example.test --packages {DEBS}", check=False)

    addresses = [s.address for s in servers]
    with Pebble(types.SimpleNamespace(address=servers[0].gateway(), ports={})) as acme:
        acme.dns("set-default-ipv4", ip=addresses[0])
        failed = setup(*addresses, "192.0.2.9")
        assert failed.returncode and "root@192.0.2.9: ssh: connect to host 192.0.2.9 port 22: No route to host" in failed.stderr
        assert not servers[0].sh("ls /usr/bin/orcactl", check=False), "a server was changed although another one can't be reached"

        (infra / "services/hello").mkdir(parents=True)
        (infra / "cluster.toml").write_text(f'[api]\nlisten = ["{addresses[0]}:6880"]\ntls = true\n[acme]\nemail = "ops@example.test"\ndirectory = "{acme.directory}"\n'
                                            f'ca_file = "/etc/orca/acme-ca.pem"\nresolver = "{acme.address}:8054"\n')
        (infra / "services/hello/service.toml").write_text(f'[[service]]\nname = "hello"\nimage = "{APP}"\nport = 8080\ndomain = "hello.example.test"\n')
        for s in servers:
            s.write("/etc/orca/acme-ca.pem", pathlib.Path(acme.ca).read_text())
        done = setup(*addresses)
        assert done.returncode == 0, done.stdout + done.stderr
        assert "https://hello.example.test/" in done.stdout
        root = tmp_path / "root.pem"
        root.write_text(acme.root())
        for address in addresses:
            wait_for(lambda a=address: subprocess.run(["curl", "-fsS", "--cacert", root, "--resolve", f"hello.example.test:443:{a}", "https://hello.example.test/healthz"],
                                                      capture_output=True, check=False).returncode == 0, 20, every=0.2, message=f"{address} answers over HTTPS")
        again = setup(*addresses)
        assert again.returncode == 0 and again.stdout.count("already in the cluster") == 2, again.stdout + again.stderr
        masters = own.sh("orcactl master list").stdout
        assert masters.count("voter") == 2 and masters.count("leader") == 1


def test_setup_without_a_certificate_authority(tmp_path):
    with SystemdNode("s1") as server:
        server.load()
        server.sh(f"printf 'FROM {APP}\\nENV PORT=80\\n' | docker build -qt nginx:alpine -")
        own, setup = Workstation(tmp_path, [server]), f"orcactl setup root@{server.address} --domain example.test --packages {DEBS}"
        for options, error in (("--no-acme --email ops@example.test", "cannot be combined"), ("--email ops@example.test --acme-directory ca", "expected a URL")):
            assert error in own.sh(f"{setup} {options}", check=False).stderr

        output = own.sh(f"{setup} --no-acme --user sam", timeout=200).stdout
        assert "The cluster is ready" in output and "/#invite=" in output
        assert "/deploy" in own.sh("orcactl audit --actor sam -o json").stdout
        assert "example.test" not in (tmp_path / "infra/cluster.toml").read_text()
        server.sh("curl -fsS -H 'Host: hello.example.test' http://127.0.0.1/healthz")
