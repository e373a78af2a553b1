"""Three masters with systemd, of which one is away for a moment, loses Docker, has a full disk or dies: status and alerts say so, and what can move does."""
import concurrent.futures
import hashlib
import hmac
import json
import re
import time
import urllib.parse

import pytest
from load import Load
from machines import Machines
from orca import APP, wait_for
from servers.hooks import Hooks

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]
PROMISED_SECONDS = 30
STORE = "/var/lib/orca/store"
SECRETS = 50
CLUSTER = '[cluster]\nname = "test"\n'
WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\nstop_grace = "1s"\ndeploy = {{min_ready = "100ms"}}\n'


@pytest.fixture(scope="module")
def cluster():
    """Docker's data of n3 is on a small disk of its own."""
    with Machines(keep_addresses=True) as m, Hooks(m.n1.gateway()) as m.hooks:
        m.n3.write("/etc/docker/daemon.json", '{"data-root": "/srv/docker"}')
        m.n3.sh("mkdir /srv/docker && mount -t tmpfs -o size=128m tmpfs /srv/docker && systemctl restart docker")
        m.n3.load()
        m.add_masters()
        m.n1.write("/root/infra/cluster.toml", f'{CLUSTER}[observability.alerts]\nwebhook = "{m.hooks.url}/alerts"\n')
        orcactl(m, "deploy")
        yield m


@pytest.fixture
def m(cluster):
    wait_for(lambda: status(cluster)["well"], 90, every=0.5, message="healthy at first")
    yield cluster
    cluster.n1.sh("rm -rf /root/infra/services/shop; orcactl rm --purge -y shop/web", check=False)  # not every test has one


def orcactl(m, words, check=True):
    return m.n1.sh(f"orcactl -C /root/infra {words} 2>&1", check=check)


def status(m):
    return json.loads(m.n1.sh("orcactl status -o json"))


def deploy(m, keys="", check=True):
    m.n1.write("/root/infra/services/shop/service.toml", WEB + keys)
    return orcactl(m, "deploy", check)


def deploy_on(m, node, keys=""):
    others = " ".join(n.name for n in m.all if n is not node)
    orcactl(m, f"node drain {others}")
    deploy(m, keys)
    orcactl(m, f"node undrain {others}")
    assert m.ready_on("shop") == [node.name]


def instances(m):
    return json.loads(orcactl(m, "inspect shop/web -o json"))["instances"]


def wait_until_told(m, alert, cause, since):
    def is_told():
        return any(one["id"] == alert and one["state"] == "begun" and cause in one["text"] for one in m.hooks.json_of("/alerts"))
    wait_for(is_told, since + PROMISED_SECONDS - time.monotonic(), every=0.2, message=f"the alert {alert}")
    print(f"{alert} was told after {time.monotonic() - since:.0f} s")


def test_five_seconds_without_network_end_no_healthy_instance(m):
    deploy_on(m, m.n2, 'domain = "web.test"\nenv = {START_DELAY_MS = "25000"}\nreadiness = {path = "/healthz", interval_secs = 1}\n')
    before = m.n2.containers()
    m.n2.cut_network()
    time.sleep(5)
    m.n2.heal_network()
    wait_for(lambda: status(m)["well"] and len(instances(m)) == 1, PROMISED_SECONDS, every=0.5, message="no replacement is left")
    with Load(m.n1, 2, pause_ms=50) as load:
        time.sleep(3)
    assert m.n2.containers() == before and load.answered and not load.failed, load.text
    kinds = [event["kind"] for event in map(json.loads, orcactl(m, "events -o json").splitlines()) if event["node"] == "n2"]
    assert kinds.count("node.suspected") <= 1 and kinds.count("node.unreachable") <= 1, orcactl(m, "events")


@pytest.mark.parametrize("harm, repair, check, cause", [
    ("systemctl stop docker.socket docker", "systemctl start docker", "docker", "Docker is not responding"),
    ("cat /dev/zero >/srv/docker/ballast; truncate -s -256K /srv/docker/ballast", "rm /srv/docker/ballast", "disk", "/srv/docker is full")], ids=["docker", "disk"])
def test_a_node_that_cannot_run_containers_gives_them_up(m, harm, repair, check, cause):
    deploy_on(m, m.n3)
    m.n3.sh(harm)
    try:
        wait_until_told(m, f"node-{check}.n3", cause, time.monotonic())
        assert cause in status(m)["summary"]
        findings = json.loads(m.n1.sh("orcactl doctor -o json", check=False))["nodes"][2]["findings"]
        assert any(one["check"] == check and one["level"] == "wrong" for one in findings), findings
        wait_for(lambda: m.ready_on("shop") in (["n1"], ["n2"]), 60, every=0.5, message="it has moved")
        orcactl(m, "scale shop/web 3")
        wait_for(lambda: len(m.ready_on("shop")) == 3, 60, every=0.5, message="three instances")
        assert "n3" not in m.ready_on("shop")
    finally:
        m.n3.sh(repair)
    wait_for(lambda: status(m)["well"] and not m.n3.containers(), 60, every=0.5, message="healthy, and the old instance is gone")


def test_requests_that_wait_for_a_silent_node_go_elsewhere(m):
    def get(_):
        return m.n1.sh("curl -s -m 20 -o /dev/null -w '%{http_code}' -H 'Host: web.test' 'http://127.0.0.1/slow?4000'", check=False)
    deploy(m, 'domain = "web.test"\nreplicas = 3\n')
    with concurrent.futures.ThreadPoolExecutor(9) as pool:
        answers = pool.map(get, range(9))
        wait_for(lambda: m.n1.sh("ss -Htn state established dst 10.66.0.0/16 dport 8080"), message="requests wait for n2")
        m.n2.cut_network()
        try:
            assert set(answers) == {"200"}
        finally:
            m.n2.heal_network()


def test_a_slow_repair_of_the_firewall_is_no_failure_of_the_node(m):
    def log(node, daemon):
        return node.sh(f"journalctl -o cat -u orca-{daemon} --since @{since}")
    # After an earlier test's partition, TCP retransmits messages on the agent's closed connections.
    # A delayed AgentHello makes the API server close the current connection, which would fail this test.
    wait_for(lambda: {line.split()[2] for line in m.n2.sh("ss -Htn dport 6881").splitlines()} == {"0"}, 60, every=0.2, message="n2's send queues are empty")
    since = int(time.time()) + 2
    m.n2.write("/usr/local/sbin/nft", '#!/bin/sh\nsleep 1.2\nexec /usr/sbin/nft "$@"\n')
    m.n2.sh("sleep 2 && chmod 755 /usr/local/sbin/nft && /usr/sbin/nft flush chain ip $(/usr/sbin/nft list tables | grep -o -m 1 'orca-[^-]*$') forward")
    try:
        wait_for(lambda: "firewall=restored" in log(m.n2, "agent"), 60, every=0.5, message="the rules are repaired")
    finally:
        m.n2.sh("rm /usr/local/sbin/nft")
    assert "peer=agent@n2" not in log(m.n1, "apiserver")


def test_who_has_a_node_port_is_named(m):
    m.n2.sh("systemd-run --unit other --uid nobody systemd-socket-activate -l 5432 true")
    wait_for(lambda: m.n2.sh("ss -Hltn sport 5432"), message="the other program listens")
    deploy(m, "node_port = 5432\n")
    cause = "n2 can't listen on port 5432: Address already in use by "
    wait_for(lambda: cause in status(m)["summary"], PROMISED_SECONDS, every=0.5, message=cause)
    for said in (status(m)["summary"], orcactl(m, "doctor", check=False)):
        assert cause in said and "running as nobody" in said, said
    m.n2.sh("systemctl stop other")
    wait_for(lambda: status(m)["well"], PROMISED_SECONDS, every=0.5, message="the proxy has the port")
    assert "not managed by orca" not in "".join(line for line in orcactl(m, "doctor", check=False).splitlines() if ":53" in line or ":5432" in line)


def test_a_service_cannot_have_the_ports_between_nodes(m):
    for keys in ('extra_ports = ["6884:9/udp"]\n', 'node_ports = ["6885-6886:9-10/udp"]\n'):
        said = deploy(m, keys, check=False)
        assert "688" in said and not json.loads(orcactl(m, "status -o json"))["services"], said


def test_a_further_node_would_get_an_instance_of_a_per_node_service(m):
    deploy(m, 'replicas = "per-node"\n')
    assert "create shop/web.4 on new-node" in orcactl(m, "whatif node-add")


def test_a_webhook_may_be_a_form(m):
    deploy(m)
    secret = "0123456789abcdef-of-the-test"
    hook = json.dumps({"repo": "acme/shop", "service_name": "shop/web", "secret": secret})
    token, api = m.n1.sh("cat /root/.orca/tokens/default"), "http://127.0.0.1:6880/api/v1/webhooks"
    m.n1.run("curl", "-sf", "-H", f"Authorization: Bearer {token}", "--json", hook, api)
    form = urllib.parse.urlencode({"payload": json.dumps({"ref": "refs/heads/main", "before": "0" * 40, "after": "1" * 40, "repository": {"full_name": "acme/shop"}})})
    signature = hmac.new(secret.encode(), form.encode(), hashlib.sha256).hexdigest()
    answer = json.loads(m.n1.run("curl", "-sf", "-H", f"X-Hub-Signature-256: sha256={signature}", "-d", form, f"{api}/github").stdout)
    assert [one["result"] for one in answer["deliveries"]] == ["deployed"]


def test_a_dead_node_has_no_running_service_and_its_task_runs_elsewhere(m):
    def run():
        return json.loads(orcactl(m, "job history once -o json"))["job"]["runs"][0]
    orcactl(m, "node drain n1 n3")
    orcactl(m, f"run --detach --name once {APP}")
    wait_for(lambda: run()["state"] == "running", every=0.5, message="the task runs")
    deploy_on(m, m.n2, 'volumes = ["data:/data"]\n')
    assert "1. ! blocked shop/web.1 on n2: unavailable because its volume is on this node" in orcactl(m, "whatif node-down n2")
    m.n2.cut_power()
    try:
        wait_until_told(m, "node-gone.n2", "n2", time.monotonic())
        said = orcactl(m, "status", check=False)
        assert "0/1" in said and "shop/web: its node n2 is unreachable: cannot be rescheduled because its volume is on that node" in said, said
        assert "  receiving traffic" not in orcactl(m, "explain shop/web")
        wait_for(lambda: run()["state"] == "running" and run()["node"] != "n2", 90, every=0.5, message="the task runs elsewhere")
        wait_for(lambda: "service-down.shop.web" in orcactl(m, "alerts"), 90, every=1, message="the service's alert")
    finally:
        m.n2.power_on()
    wait_for(lambda: m.ready_on("shop") == ["n2"], 60, every=0.5, message="the service is back")


def leader(m):
    return getattr(m, next(line.split()[0] for line in orcactl(m, "master list").splitlines() if "leader" in line))


def wait_for_stores(m):
    wait_for(lambda: "not connected" not in (said := orcactl(m, "master list", check=False)) and "leader" in said, 60, every=0.5, message="all stores")


def write_secrets(m):
    """Writes 3 MB, which is more than a store reserves. Returns the errors."""
    output = m.n1.sh(f"for i in $(seq {SECRETS}); do head -c 45000 /dev/urandom | base64 -w0 | orcactl secrets set large$i -p other 2>&1 >/dev/null; done; true", timeout=90)
    return [line for line in output.splitlines() if line.startswith("orcactl:")]


def fill_leader_until_rejected(m):
    """Returns the master whose disk is full, and the client's errors.

    If the leader first rejects a daemon's write, it transfers its leadership and the client sees no error. The next leader is then tried."""
    for _ in range(3):
        full = leader(m)
        full.sh(f"! cat /dev/zero >{STORE}/ballast")
        errors = write_secrets(m)
        if errors:
            return full, errors

        full.sh(f"rm {STORE}/ballast")
        wait_for_stores(m)
        assert leader(m) is not full, "the leader accepted every write on a full disk"
        assert orcactl(m, "secrets list -p other").count("large") == SECRETS
    pytest.fail("no leader rejected a client's write")


def test_a_leader_with_a_full_disk_lets_another_lead(m):
    """The stores are copied to small disks as a person would do it, with holes. They stay there, and a power cut would empty them."""
    for n in m.all:
        n.sh(f"systemctl stop orca-store && cp -a --sparse=always {STORE} /root/ && mount -t tmpfs -o size=256m tmpfs {STORE} && "
             f"cp -a --sparse=always /root/store/. {STORE} && systemctl start orca-store && systemctl restart orca-agent")  # in a container, units see no later mounts
        wait_for_stores(m)

    full, refused = fill_leader_until_rejected(m)
    assert len(refused) <= 3 and f"master {full.name}: " in refused[0], refused
    other = next(n for n in m.all if n is not full)
    assert not re.search(f"{full.name} +leader", other.sh("orcactl master list"))
    cause = f"node {full.name}: the disk containing {STORE} is full"
    wait_for(lambda: cause in other.sh("orcactl status -o json", check=False), PROMISED_SECONDS, every=0.5, message="status names the machine")
    assert not json.loads(full.sh("orcactl status -o json", check=False))["well"]
    full.sh(f"rm {STORE}/ballast")


def test_a_removed_node_leaves_status(m):
    m.n3.cut_power()
    wait_for(lambda: "n3 is unreachable" in status(m)["summary"], PROMISED_SECONDS, every=0.5, message="n3 is missed")
    orcactl(m, "master rm n3 --yes")
    wait_for(lambda: "n3" not in status(m)["summary"], PROMISED_SECONDS, every=0.5, message="n3 is forgotten")
