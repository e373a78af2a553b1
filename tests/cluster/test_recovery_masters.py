"""The masters' procedures of docs/cluster/recovery.md, with their commands as they stand there, and `orcactl setup` after a reinstallation. The tests of the three
masters build on each other."""
import json
import shutil
import types

import pytest
from doc_pages import command_blocks
from machines import DEBS
from orca import APP, wait_for
from systemd_node import SystemdNode
from workstation import Workstation

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]
EMPTIED = "One of several masters lost its state"
SERVICE = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\nreplicas = 3\nenv = {{ TEXT = "${{secrets.TEXT}}" }}\n'


def steps(heading, replace=None):
    return [f"set -e\n{block}" for block in command_blocks("cluster/recovery.md", heading, replace)]


def run_setup(c, options=""):
    targets = " ".join(f"root@{m.address}" for m in c.all)
    return c.own.sh(f"orcactl {options} setup {targets} --domain example.test --email ops@example.test --packages {DEBS}", check=False)


def three_vote(c):
    def listed():
        text = c.own.sh("orcactl master list", check=False).stdout
        return text.count("voter") == 2 and "leader" in text and "not connected" not in text
    wait_for(listed, 60, every=0.5, message="three voting stores")


def works(c):
    """A change from the admin's machine is taken, and new containers get their secret."""
    def ready():
        return {i["id"] for i in json.loads(c.own.sh("orcactl inspect shop/web -o json").stdout)["instances"] if i["ready"]}
    before = ready()
    c.own.sh("orcactl restart shop/web")
    wait_for(lambda: len(ready() - before) == 3, 90, every=0.5, message="three new instances are ready")


def empty_store(machine):
    machine.sh("systemctl stop orca-store && rm -rf /var/lib/orca/store && systemctl restart --no-block orca-master.target")
    return wait_for(lambda: machine.sh("journalctl -u orca-store | grep -m 1 'this store was initialized before'", check=False), 30, every=0.5, message="the store refuses")


@pytest.fixture(scope="module")
def three(tmp_path_factory):
    with SystemdNode("m1") as m1, SystemdNode("m2") as m2, SystemdNode("m3") as m3:
        c = types.SimpleNamespace(all=[m1, m2, m3], own=Workstation(tmp_path_factory.mktemp("own"), [m1, m2, m3]))
        for machine in c.all:
            machine.load()
        (c.own.folder / "infra/services/shop").mkdir(parents=True)
        (c.own.folder / "infra/cluster.toml").write_text(f'[api]\nlisten = ["{m1.address}:6880"]\ntls = true\n')
        (c.own.folder / "infra/services/shop/service.toml").write_text(SERVICE.replace("env =", 'domain = "web.example.test"\n# env ='))
        c.first_setup = run_setup(c)
        c.own.sh("orcactl secrets set TEXT precious -p shop")
        (c.own.folder / "infra/services/shop/service.toml").write_text(SERVICE)
        c.own.sh("orcactl -C infra deploy")
        three_vote(c)
        yield c


def test_setup_says_at_once_that_no_certificate_is_ordered(three):
    assert three.first_setup.returncode == 1 and "[acme] email is not set" in three.first_setup.stderr
    assert "waiting for a certificate" not in three.first_setup.stdout and "The order is retried" not in three.first_setup.stderr


def test_the_first_master_is_emptied_and_joins_again(three):
    m1 = three.all[0]
    assert "orcactl master rm m1" in empty_store(m1)
    remove, purge, join = steps(EMPTIED, {"192.0.2.10": m1.address})
    three.own.sh(remove)
    m1.sh(purge)
    three.own.sh(join)
    three_vote(three)
    works(three)


def test_setup_founds_no_cluster_beside_the_servers_that_are_left(three):
    m1, own = three.all[0], three.own
    m1.sh("apt-get purge -y orca-master orca-worker orca-common orcactl && rm -rf /root/.orca && docker ps -aq | xargs -r docker rm -f")
    m1.cut_power()
    m1.power_on()
    token = (own.home / "tokens/example-test").read_text()
    for options in ("", "--context other"):
        refused = run_setup(three, options)
        assert refused.returncode == 1 and "master rm" in refused.stderr and f"node add --master root@{m1.address}" in refused.stderr, refused
        assert "purge" not in refused.stderr and not m1.sh("ls /usr/bin/orcactl /etc/orca/node.toml", check=False)
    alone = own.sh(f"orcactl setup root@{m1.address} --domain example.test --email ops@example.test --packages {DEBS}", check=False)
    assert alone.returncode == 1 and "context example-test points to a different cluster" in alone.stderr, alone
    own.sh(steps(EMPTIED)[0])
    again = run_setup(three)
    assert again.returncode == 0 and f"root@{m1.address}: joining as a master" in again.stdout, again
    assert (own.home / "tokens/example-test").read_text() == token
    three_vote(three)
    works(three)


def test_a_joined_master_makes_a_new_admin_token(three):
    m3 = three.all[2]
    m3.sh(steps("The admin token is lost")[0])
    assert "restored" in m3.sh("orcactl token list")
    assert "restored" in three.own.sh("orcactl token list").stdout, "other tokens stay valid"


def test_the_last_master_continues_alone(three):
    m1, m2, m3 = three.all
    m1.cut_power()
    m2.cut_power()
    # Without the marker, the survivor rebuilds its map as after a power cut. A restarted container would keep its boot ID and lose its IP address.
    m3.sh("systemctl stop orca-store && rm /var/lib/orca/store/mark && systemctl start orca-store")

    rebuild, start, _, remove = steps("Quorum is lost")
    for block in (rebuild, start, remove):
        m3.sh(block)
    assert [line.split()[0] for line in m3.sh("orcactl master list").splitlines()[1:]] == ["m3"]
    works(three)


def test_the_last_master_starts_on_hold(three):
    m3 = three.all[2]
    m3.sh("rm -r /root/state /var/lib/orca/store.old")
    rebuild, _, start_on_hold, _ = steps("Quorum is lost", {"restore --all": "restore --all --yes"})

    m3.sh(rebuild)
    assert "There are no volumes" in m3.sh(start_on_hold, timeout=300)
    assert "on hold" not in m3.sh("orcactl status", check=False)
    works(three)


def test_the_only_master_is_emptied_and_restored():
    with SystemdNode() as n:
        n.install(DEBS)
        n.copy(shutil.which("restic"), "/usr/bin/restic")
        n.load()
        n.sh(f"orcactl init --name n1 --address {n.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 30, every=0.2, message="the node is ready")
        n.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "/mnt/backups"\n')
        n.write("/root/infra/services/shop/service.toml", SERVICE)
        n.sh("mkdir /mnt/backups && orcactl secrets set TEXT precious -p shop && orcactl -C /root/infra deploy 2>&1")
        key = n.sh("orcactl backup key 2>&1").split()[0]
        running = n.containers()
        assert "orcactl restore-cluster" in empty_store(n)
        assert n.containers() == running
        done = n.run("sh", "-c", steps("The only master lost its state")[0], data=key.encode(), check=False, timeout=240)
        assert done.returncode == 0, (done.stdout + done.stderr).decode()
        n.sh("orcactl restart shop/web 2>&1")
