"""Addresses of services, and services on several networks, on two machines with the packages.

n1 has Debian 12, whose Docker sends bridged packets through netfilter; n2 has Debian 13 with ufw, and that switched off, as Docker 27 leaves it."""
import json
import os
import pathlib
import re
import subprocess

import pytest
from agent_node import IMAGE, make_image
from orca import APP, ROOT, wait_for
from systemd_node import SystemdNode

pytestmark = pytest.mark.long

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
CLUSTER = """[cluster]
name = "test"
[overlay]
ipv6 = true
[[network]]
name = "data"
projects = ["shop", "rep"]
[[network]]
name = "vault"
projects = ["shop"]
internal = true
"""
QUICK = 'stop_grace = "0s"\ndeploy = { min_ready = "100ms" }\n'
# Its pages say which instance has answered, and to whom.
SERVE = ("/bin/mkdir -p /www/cgi-bin && /bin/busybox hostname >/www/index.html && "
         "printf '#!/bin/sh\\necho; echo $REMOTE_ADDR' >/www/cgi-bin/client && /bin/busybox chmod +x /www/cgi-bin/client && "
         "/bin/httpd -p 9090 -h /www && exec /bin/httpd -f -p 8080 -h /www")


def service(name, more=""):
    return f'[[service]]\nname = "{name}"\nimage = "{IMAGE}"\ncommand = ["/bin/sh", "-c", {json.dumps(SERVE)}]\nport = 8080\n{QUICK}{more}\n'


def on(node):
    return f'placement = {{ node = "{node}" }}\n'


SHOP = (service("web", "replicas = 2") + service("one", on("n1")) + service("two", on("n2"))
        + service("db", on("n2") + 'networks = ["default", "data", "vault"]') + service("safe", on("n2") + 'network = "vault"')
        + service("api", on("n1") + "internal = true"))
REP = (service("report", on("n2") + 'networks = ["default", "data"]') + service("db", on("n1"))
       + service("bot", on("n1") + 'internal = true\nnetwork = "bots"\negress = { allow = [] }'))


class Cluster:
    def __init__(self, n1, n2):
        self.n1, self.n2 = self.all = n1, n2

    def deploy(self, cluster=CLUSTER, **projects):
        self.n1.write("/root/infra/cluster.toml", cluster)
        for name, text in projects.items():
            self.n1.write(f"/root/infra/services/{name}/service.toml", text)
        return self.n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=180)

    def container(self, name):
        project, name = name.split("/")
        for node in self.all:
            if found := node.sh(f"docker ps -q --filter label=orca.project={project} --filter label=orca.service={name}"):
                return Container(node, found.split()[0])
        raise AssertionError(f"{project}/{name} has no container")

    def instances(self, name):
        return json.loads(self.n1.sh(f"orcactl inspect {name} -o json"))["instances"]


class Container:
    def __init__(self, node, id_):
        self.node, self.id = node, id_
        [network] = json.loads(node.sh(f"docker inspect {id_}"))[0]["NetworkSettings"]["Networks"].values()
        self.address, self.address6 = network["IPAddress"], network["GlobalIPv6Address"]

    def command(self, script):
        return self.node.command(("docker", "exec", self.id, "/bin/sh", "-c", script), False)

    def sh(self, script):
        return subprocess.run(self.command(script), capture_output=True, text=True, timeout=120, check=False).stdout.strip()

    def resolve(self, name):
        return sorted(re.findall(r"Address: (\S+)", self.sh(f"/bin/nslookup -type=a {name}.").partition("Name:")[2]))

    def get(self, host, path="", port=8080, times=1, seconds=10):
        """The answers; an error is one too."""
        return self.sh(f"for i in {'x ' * times}; do /bin/busybox timeout {seconds} /bin/wget -qO- http://{host}:{port}/{path} 2>&1; done").splitlines()

    def reaches(self, host, port=8080):
        return self.sh(f"printf 'GET / HTTP/1.0\\r\\n\\r\\n' | /bin/busybox timeout 1 /bin/nc {host} {port}").startswith("HTTP/")


@pytest.fixture(scope="module", name="c")
def cluster():
    make_image()
    with SystemdNode("n1", system="debian12", keeps_address=True) as n1, SystemdNode("n2", keeps_address=True) as n2:
        for n in (n1, n2):
            n.load(IMAGE)
            n.write("/etc/sysctl.d/ipv6.conf", "net.ipv6.conf.all.disable_ipv6 = 0\nnet.ipv6.conf.default.disable_ipv6 = 0\n")  # the engine around it gives it none
            n.sh("sysctl -qp /etc/sysctl.d/ipv6.conf")
        n1.install(DEBS)
        n2.install(DEBS, ("orca-common", "orcactl", "orca-worker"))
        n1.sh(f"orcactl init --name n1 --address {n1.address} && systemctl enable -q --now orca-master.target")
        wait_for(lambda: "ready" in n1.sh("orcactl nodes", check=False), 30, every=0.2, message="n1 is ready")
        n2.sh(f"orcactl join --name n2 --address {n2.address} {n1.sh('orcactl token create --join --yes').split()[-1]} 2>&1")
        c = Cluster(n1, n2)
        c.deploy(shop=SHOP, rep=REP)
        n1.sh("sysctl -qw net.bridge.bridge-nf-call-iptables=1")
        n2.sh("sysctl -qw net.bridge.bridge-nf-call-iptables=0")
        yield c


def host_of(instance):
    return instance["id"].split("/")[1].replace(".", "-")


def hosts(c, name):
    return sorted(map(host_of, c.instances(name)))


def test_an_address_leads_to_each_instance_in_turn_on_every_port(c):
    web = hosts(c, "shop/web")
    for name in ("one", "two"):
        client = c.container(f"shop/{name}")
        [address] = client.resolve("web")
        assert address.startswith("10.64.128.") and client.resolve("web.shop") == [address]
        assert [found[:6] for found in client.resolve("tasks.web")] == ["10.65.", "10.66."]
        assert sorted(client.get("web", times=4)) == sorted(web * 2)
        assert sorted(client.get("web", port=9090, times=2)) == web
        wait_for(lambda: client.get(f"{name}.shop", seconds=2) == [f"{name}-1"], 20, message=f"{name} reaches itself by its service's address")
    one = c.container("shop/one")
    assert one.get("web", "cgi-bin/client", times=2) == [f"[::ffff:{one.address}]"] * 2, "on its own node too"


def test_networks_decide_who_reaches_whom(c):
    """By the service's address, and by both of the instance's."""
    names = ("shop/two", "shop/db", "shop/safe", "shop/api", "rep/report", "rep/db", "rep/bot")
    pairs = {"shop/two shop/db", "shop/two shop/api", "shop/db shop/api", "shop/db shop/safe", "shop/db rep/report", "rep/report rep/db", "shop/api rep/bot"}
    without_ipv6 = {"shop/safe", "rep/bot"}
    boxes = {name: c.container(name) for name in names}
    addresses = {name: box.resolve(".".join(reversed(name.split("/"))))[0] for name, box in boxes.items()}
    for source, box in boxes.items():
        ways = {f"{target} {way}": host for target in names if target != source
                for way, host in (("service", addresses[target]), ("ipv4", boxes[target].address), ("ipv6", boxes[target].address6))}
        expected = {way for way in ways if {f"{source} {way.split()[0]}", f"{way.split()[0]} {source}"} & pairs
                    and not (way.endswith("ipv6") and {source, way.split()[0]} & without_ipv6)}
        script = "".join(f"(printf 'GET / HTTP/1.0\\r\\n\\r\\n' | /bin/busybox timeout {20 if way in expected else 2} /bin/nc {host} 8080 | /bin/busybox grep -q ^HTTP "
                         f"&& echo {way}) & " for way, host in ways.items())
        assert set(box.sh(script + "wait").splitlines()) == expected, source


def test_names_on_several_networks(c):
    report, bot, two = (c.container(name) for name in ("rep/report", "rep/bot", "shop/two"))
    own, shared = report.resolve("db.rep"), report.resolve("db.shop")
    assert own and shared == two.resolve("db") != own
    assert report.resolve("db") == own, "the project's own hides the other"
    assert not report.resolve("web.shop") and not two.resolve("report.rep")
    assert bot.get("api.shop") == ["api-1"] and not bot.resolve("api")


def test_a_network_without_a_way_out(c):
    safe, db = c.container("shop/safe"), c.container("shop/db")
    assert db.reaches(c.n1.address, 80) and not safe.reaches(c.n1.address, 80) and not safe.reaches(c.n2.address, 80)
    assert "NXDOMAIN" in safe.sh("/bin/nslookup -type=a example.test. 2>&1")


def test_a_plan_warns_of_a_dependency_out_of_reach(c):
    c.n1.write("/root/other/services/shop/service.toml", service("front", 'depends_on = ["safe", "db"]'))
    said = c.n1.sh("orcactl -C /root/other plan 2>&1", check=False)
    assert "shop/front depends on shop/safe, but shares no network with it" in said and "shop/db, but" not in said, said


def test_an_address_that_was_looked_up_once_survives_rollouts(c):
    two = c.container("shop/two")
    [address], before = two.resolve("web"), hosts(c, "shop/web")
    two.sh("/bin/busybox rm -f /stop")
    with subprocess.Popen(two.command(f"until [ -e /stop ]; do /bin/wget -qO- http://{address}:8080/ 2>&1; /bin/sleep 0.02; done"), stdout=subprocess.PIPE, text=True) as client:
        try:
            c.deploy(shop=SHOP.replace("replicas = 2", 'replicas = 2\nenv = { V = "2" }'))
            wait_for(lambda: len(hosts(c, "shop/web")) == 2, 60, every=0.3, message="the old instances are gone")
        finally:
            two.sh("/bin/touch /stop")
        answers = client.communicate(timeout=60)[0].splitlines()
    after = hosts(c, "shop/web")
    assert set(before) <= set(answers) <= {*before, *after} and sorted(two.get(address, times=2)) == after != before


def test_a_stopped_service_refuses_and_a_removed_one_comes_back_with_its_address(c):
    two = c.container("shop/two")
    address = two.resolve("one")
    c.n1.sh("orcactl stop shop/one")
    wait_for(lambda: "Connection refused" in "".join(two.get("one", seconds=2)), 30, message="connections are refused")
    assert two.resolve("one") == address and not two.resolve("tasks.one")
    c.n1.sh("orcactl rm --purge shop/one --yes")
    wait_for(lambda: not two.resolve("one"), 30, message="the name is gone")
    c.deploy(blog=service("new"))
    assert two.resolve("one") == address and two.reaches("one")


def test_datagrams_of_one_socket_follow_a_rollout(c):
    for n in c.all:
        n.load()
    echo = f'[[service]]\nname = "echo"\nimage = "{APP}"\nport = 8080\n{QUICK}env = {{ UDP_PORT = "7000" }}\n'
    c.deploy(shop=SHOP + echo)
    two = c.container("shop/two")
    pid = c.n2.sh(f"docker inspect -f '{{{{.State.Pid}}}}' {two.id}")
    talk = f"exec 3<>/dev/udp/{two.resolve('echo')[0]}/7000; until [ -e /root/stop ]; do echo hello >&3; timeout 0.2 head -n1 <&3; sleep 0.1; done >/root/said 2>&1"
    with subprocess.Popen(c.n2.command(("nsenter", "-t", pid, "-n", "bash", "-c", talk), False)):
        try:
            wait_for(lambda: "echo-1 " in c.n2.sh("cat /root/said", check=False), 20, message="the first instance answers")
            c.n1.sh("orcactl restart shop/echo")
            wait_for(lambda: "echo-2 " in c.n2.sh("cat /root/said"), 25, message="the second one answers")  # an idle flow would last 30 s
        finally:
            c.n2.sh("touch /root/stop")


def test_a_deleted_table_returns_and_a_node_that_cannot_write_it_says_so(c):
    table = re.search(r"table (ip orca-\w+-svc)", c.n2.sh("nft list tables"))[1]
    two = c.container("shop/two")
    for damage in (f"flush chain {table} to-{two.resolve('web')[0]}", f"flush map {table} services", f"flush table {table}", f"delete table {table}"):
        c.n2.sh(f"nft {damage}")
        wait_for(lambda: two.reaches("web"), 10, message=f"the table is repaired after `nft {damage}`")
    c.n2.sh("mv /usr/sbin/nft /usr/sbin/nft.away")
    try:
        c.n1.sh("orcactl restart shop/web")
        wait_for(lambda: "service address routing is out of date" in c.n1.sh("orcactl status 2>&1; orcactl doctor 2>&1", check=False), 60, every=1, message="the fault is shown")
    finally:
        c.n2.sh("mv /usr/sbin/nft.away /usr/sbin/nft")
    wait_for(lambda: "Healthy" in c.n1.sh("orcactl status 2>&1", check=False) and len(hosts(c, "shop/web")) == 2, 90, every=1, message="the fault has ended")
    assert sorted(c.container("shop/two").get("web", times=2)) == hosts(c, "shop/web")


def test_the_cluster_may_choose_the_addresses_of_instances(c):
    two = c.container("shop/two")
    address = two.resolve("web")
    c.deploy(CLUSTER.replace("ipv6", "service_addresses = false\nipv6"))
    wait_for(lambda: two.resolve("web") == two.resolve("tasks.web") and "-svc" not in c.n2.sh("nft list tables"), 20, message="names give instances")
    c.deploy()
    wait_for(lambda: two.resolve("web") == address and two.reaches("web"), 20, message="the address is back")


def test_without_masters(c):
    """After a reboot the node has the addresses from its disk; then it leaves out the instances of a node that dies."""
    c.deploy(shop=SHOP.replace("replicas = 2", 'replicas = "per-node"'))
    wait_for(lambda: sorted(i["node"] for i in c.instances("shop/web")) == ["n1", "n2"], 60, every=0.3, message="web runs on both nodes")
    web = {i["node"]: host_of(i) for i in c.instances("shop/web")}
    wait_for(lambda: all(name.replace("-", ".") in c.n2.sh("cat /var/lib/orca/agent/targets") for name in web.values()), 20, message="n2 has saved them")
    c.n1.sh("systemctl stop orca-apiserver orca-scheduler orca-store")
    two = c.container("shop/two")
    c.n2.sh("sync")
    c.n2.cut_power()
    c.n2.power_on()
    wait_for(lambda: sorted(two.get("web", times=2, seconds=2)) == sorted(web.values()), 90, every=0.5, message="both instances answer after the reboot")
    c.n1.cut_power()
    wait_for(lambda: two.get("web", times=4, seconds=1) == [web["n2"]] * 4, 60, message="only the instance of the living node answers")
