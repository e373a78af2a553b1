"""Under the packaged units, two masters and a worker get new keys and the cluster a new CA, while a service answers requests."""
import json

import pytest
from load import Load
from machines import Machines
from orca import wait_for

FILES = "cd /etc/orca/keys && stat -c '%n %U:%G %a %h' *.key *.pub ca.pem ../node.toml && ls"


def log_in(m, node):
    token = m.n1.sh(f"orcactl token create --name keys-{node.name} --role admin --expires 1h").split()
    ca = json.loads(m.n1.sh("orcactl keys show -o json"))["ca_sha256"]
    node.sh(f"echo {next(word for word in token if word.startswith('orca_'))} | orcactl login {m.n1.address} --ca-hash {ca}")


def is_well(m):
    return m.n1.sh("orcactl nodes", check=False).count(" ready ") == 3 and "not connected" not in m.n1.sh("orcactl master list; orcactl doctor", check=False)


@pytest.mark.long
@pytest.mark.timeout(600)  # includes the setup of three machines
def test_new_keys_and_a_new_ca():
    with Machines() as m:
        m.join(m.n2, "--master")
        m.join(m.n3)
        m.deploy("shop")
        for node in (m.n2, m.n3):
            log_in(m, node)
        for node in (m.n3, m.n2, m.n1):
            files, keys, containers = node.sh(FILES), node.sh("cat /etc/orca/keys/*.pub").split(), node.containers()
            with Load(node, connections=4, host="shop.test", pause_ms=10) as load:
                said = node.sh("umask 077; orcactl keys rotate 2>&1")
            assert "Its old keys are revoked" in said and "Warning" not in said, said
            assert load.answered and not load.failed, load.text
            assert node.sh(FILES) == files
            assert node.containers() == containers, m.n1.sh("orcactl events | tail -n 20") + node.sh("journalctl -o short-precise -n 12 -g 'Start|Stop|Deactivated' _PID=1")
            assert not set(keys) & set(node.sh("cat /etc/orca/keys/*.pub").split())
            wait_for(lambda: is_well(m), 30, every=0.3, message="all are connected")

        m.n1.sh("orcactl secrets rotate-key")
        ca = json.loads(m.n1.sh("orcactl keys rotate-ca --yes -o json"))["ca_sha256"]
        for node in (m.n2, m.n3):
            wait_for(lambda n=node: "trusts only this CA" in n.sh(f"orcactl context trust {ca}", check=False), message="the new CA is served")
            node.sh("umask 077; orcactl keys fetch")
            assert node.sh("cat /etc/orca/keys/ca.pem") == m.n1.sh("cat /etc/orca/keys/ca.pem")
            assert not any("failed to load" in line or "unusable" in line for line in node.sh("journalctl -u orca-agent -u orca-proxy").splitlines())
        assert "use sudo" in m.n3.sh("setpriv --reuid nobody orcactl keys rotate 2>&1", check=False)

        for node in m.all:
            node.sh("systemctl restart orca-worker.target" if node is m.n3 else "systemctl restart orca-master.target")
        wait_for(lambda: is_well(m), 30, every=0.3, message="all are connected")
        m.restart("shop")
