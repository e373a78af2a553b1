"""Two virtual machines with Debian's own kernel, set up over ssh: what machines that share the host's kernel can't show."""
import json
import os
import re
import shlex

import pytest
from agent_node import make_image
from machines import DEBS
from node_pair import CLIENT_IMAGE, NodePair
from orca import wait_for
from virtual_machine import BOOT_SECONDS, VirtualMachine
from workstation import Workstation

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
PATIENCE = 300  # seconds; the processors may be emulated
CLUSTER = """[api]
listen = ["ADDRESS:6880"]
tls = true
[overlay]
encrypt = "wireguard"
[build]
memory = "64Mi"
cpu = 0.5
[[backup.targets]]
type = "local"
path = "/srv/backups"
"""
DATABASE = f"""[[service]]
name = "db"
image = "{CLIENT_IMAGE}"
command = ["/bin/busybox", "sleep", "1000000"]
volumes = ["data:/data"]
secret_files = ["password"]
stop_grace = "0s"
placement = {{node = "n2"}}
resources = {{memory = "32Mi", cpu = 0.25, pids = 50}}
deploy = {{min_ready = "100ms"}}
"""


def orcactl(pair, words, timeout=PATIENCE):
    return pair.n1.sh(f"orcactl -C /root/infra {words} 2>&1", timeout=timeout)


def in_database(pair, script):
    return orcactl(pair, f"exec bank/db -- /bin/busybox sh -c {shlex.quote(script)} </dev/null")


def database(pair):
    """What Docker says of its container."""
    return json.loads(pair.n2.sh("docker inspect $(docker ps -q --filter label=orca.service=db)"))[0]


def wait_until_healthy(pair):
    def status():
        return json.loads(pair.n1.sh("orcactl status -o json", check=False))
    try:
        wait_for(lambda: status()["well"] and pair.works(), PATIENCE, every=3, message="healthy")
    except AssertionError as error:
        raise AssertionError(f"{error}\n{pair.n1.sh('orcactl status 2>&1', check=False)}") from None


def set_up(pair, folder):
    n1, n2 = pair.all
    for n in pair.all:
        n.prepare()
        n.load(CLIENT_IMAGE)
        n.sh("mkdir -p /srv/backups")
    settings = CLUSTER.replace("ADDRESS", n1.address)
    (folder / "infra/services/hello").mkdir(parents=True)
    (folder / "infra/cluster.toml").write_text(f'[cluster]\nname = "test"\n{settings}')
    (folder / "infra/services/hello/service.toml").write_text(f'[[service]]\nname = "hello"\nimage = "{CLIENT_IMAGE}"\nreplicas = 0\n')
    own = Workstation(folder, ssh_options=n1.ssh_options)
    own.sh(f"orcactl setup root@{n1.address} root@{n2.address} --domain example.test --email ops@example.test --packages {DEBS}", timeout=1200)
    n1.run("orcactl", "secrets", "set", "password", "-p", "bank", data=b"open sesame")
    n1.write("/root/infra/services/bank/service.toml", DATABASE)
    pair.deploy(settings, timeout=PATIENCE)


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    assert os.uname().machine == "x86_64", "the virtual machines are made for x86-64"
    make_image()
    with VirtualMachine("n1") as n1, VirtualMachine("n2") as n2:
        pair = NodePair(n1, n2)
        set_up(pair, tmp_path_factory.mktemp("workstation"))
        yield pair


def test_traffic_passes_the_kernels_wireguard(pair):
    wait_until_healthy(pair)
    for n in pair.all:
        assert "orcawg-" in n.sh("ip link show type wireguard") and not n.sh("command -v wireguard-go", check=False)
    pair.n2.sh("nft 'table ip watch { chain seen { type filter hook prerouting priority -400; iifname eth0 udp dport 6885 counter; iifname eth0 udp dport 6886 counter; }; }'")
    assert pair.works()
    plain, encrypted = (int(count) for count in re.findall(r"packets (\d+)", pair.n2.sh("nft list table ip watch && nft delete table ip watch")))
    assert plain == 0 and encrypted > 100


def test_doctor_finds_no_error(pair):
    assert "cgroup v2" in orcactl(pair, "doctor")


def test_limits_and_figures_are_those_of_cgroup_v2(pair):
    container = database(pair)
    limits = pair.n2.sh(f"cd /sys/fs/cgroup/system.slice/docker-{container['Id']}.scope && cat memory.max cpu.max pids.max")
    assert limits.split() == [str(32 << 20), "25000", "100000", "50"]
    assert in_database(pair, "/bin/busybox tail /dev/zero 2>&-; echo $?").split()[-1] == "137"

    def figures():
        return next(one for one in json.loads(orcactl(pair, "top -o json"))["services"] if one["service"] == "bank/db")["instances"][0]
    wait_for(lambda: 0 < figures()["memory"] < 32 << 20, PATIENCE, every=3, message="the use of memory is reported")


def build(pair, step):
    """Returns the output. The build fails after the step, so that nothing is rolled out."""
    pair.n1.write("/root/infra/services/made/service.toml", '[[service]]\nname = "made"\nstop_grace = "0s"\ndeploy = { min_ready = "0s" }\n[service.build]\n')
    pair.n1.write("/root/work/Dockerfile", f'FROM {CLIENT_IMAGE}\nRUN ["/bin/busybox", "sh", "-c", "{step}; exit 1"]\n')
    return pair.n1.sh("orcactl -C /root/infra deploy made/made --build /root/work 2>&1", check=False, timeout=PATIENCE)


def test_steps_of_builds_have_their_limits(pair):
    said = build(pair, "/bin/busybox head -c 200000000 /dev/zero | /bin/busybox tail >/dev/null || exit")
    assert "[build] memory (currently 64 MiB)" in said, said
    said = build(pair, "/bin/busybox time /bin/busybox timeout 10 /bin/busybox sh -c 'while :; do :; done'")
    real, user = (int(re.search(rf"{kind}\s+0m ?(\d+)", said)[1]) for kind in ("real", "user"))
    assert real >= 10 and user <= 0.6 * real, said
    pair.n1.sh("rm -r /root/infra/services/made")


def test_apparmor_confines_containers_and_refuses_orca_nothing(pair):
    assert pair.n2.sh(f"cat /proc/{database(pair)['State']['Pid']}/attr/current") == "docker-default (enforce)"
    assert in_database(pair, "/bin/busybox cat /run/secrets/password; echo first >/data/row") == "open sesame"
    backup = re.search(r"bank\.db\.\d+", orcactl(pair, "backup create bank/db"))[0]
    in_database(pair, "echo second >/data/row")
    orcactl(pair, f"backup restore --yes {backup}")
    wait_until_healthy(pair)
    assert in_database(pair, "/bin/busybox cat /data/row") == "first"
    for n in pair.all:
        assert not n.sh("journalctl -k -o cat | grep 'apparmor=\"DENIED\"'", check=False)


def test_a_worker_reboots(pair):
    pair.n2.persist_journal()
    wait_until_healthy(pair)
    boot = pair.n2.sh("cat /proc/sys/kernel/random/boot_id")
    in_database(pair, "echo before the reboot >/data/row")
    pair.n2.forget_connection()
    assert orcactl(pair, "node reboot n2", timeout=BOOT_SECONDS).endswith("n2: rebooted and schedulable again")
    assert "timed out. Killing" not in pair.n2.sh("journalctl --boot=-1 -o cat _PID=1"), "a unit delayed the shutdown"
    assert pair.n2.sh("cat /proc/sys/kernel/random/boot_id") != boot
    wait_until_healthy(pair)
    assert in_database(pair, "/bin/busybox cat /data/row /run/secrets/password") == "before the reboot\nopen sesame"
    assert not pair.n2.sh("systemctl list-units --failed --no-legend 'orca*'")


def test_what_was_acknowledged_outlasts_a_power_cut(pair):
    """The master's page cache is lost, which that of a container is not."""
    before = pair.n2.containers("orca.instance")  # the helper containers of a scheduled backup may start or stop at any time
    assert len(before) >= 2
    pair.n1.run("orcactl", "secrets", "set", "last_word", "-p", "bank", data=b"acknowledged")
    pair.n1.cut_power()
    pair.n1.power_on()
    wait_until_healthy(pair)
    assert "last_word" in orcactl(pair, "secrets list -p bank")
    assert pair.n2.containers("orca.instance") == before
