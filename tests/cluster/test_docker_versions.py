"""Nodes with different Dockers in one cluster: both image stores, other data folders, a restart without a master, an upgrade under running services."""
import contextlib
import json
import os
import pathlib
import re
import subprocess

import pytest
from orca import ROOT, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
REGISTRY = "localhost:5999"  # nothing listens there
DATA_ROOT, IMAGE_ROOT = "/srv/docker", "/srv/images"
CONTAINERD_STORE = {"features": {"containerd-snapshotter": True}}
RESTART_DOCKER = "systemctl reset-failed docker && systemctl restart docker"  # its unit allows three starts a minute
SERVE = json.dumps(["/busybox", "sh", "-c", "/busybox hostname >/www/index.html; echo serving; exec /busybox httpd -f -p 8080 -h /www"])
DOCKERFILE = f"FROM scratch\nCOPY busybox /\nCOPY origin /www/\nCMD {SERVE}\n"


def service(name, more):
    return f'[[service]]\nname = "{name}"\nport = 8080\nstop_signal = "SIGKILL"\ndeploy = {{ min_ready = "0s" }}\n{more}\n'


def configure(node, settings):
    """Adds to daemon.json."""
    old = json.loads(node.sh("cat /etc/docker/daemon.json", check=False) or "{}")
    node.write("/etc/docker/daemon.json", json.dumps({**old, **settings, "features": {**old.get("features", {}), **settings.get("features", {})}}))


class Cluster:
    """n1, the master: Docker 26 with the classic store. n2: with the containerd store, and both in small file systems of their own. n3: with the
    containerd store where it is by default. n4: Docker 20.10."""

    def __init__(self, stack):
        self.all = [stack.enter_context(SystemdNode(f"n{number}", ["/var/lib/containerd"], True, "debian12" if number == 4 else "debian13")) for number in (1, 2, 3, 4)]
        self.n1, self.n2, self.n3, self.n4 = self.all
        for node in self.all:  # the engine around them gives them no IPv6
            node.sh("sysctl -qw net.ipv6.conf.all.disable_ipv6=0")
        for folder in (DATA_ROOT, IMAGE_ROOT):
            self.n2.sh(f"mkdir {folder} && mount -t tmpfs -o size=150m,mode=711 none {folder}")
        self.n2.sh(f"""sed -i '1i root = "{IMAGE_ROOT}"' /etc/containerd/config.toml""")
        configure(self.n2, {**CONTAINERD_STORE, "data-root": DATA_ROOT})
        configure(self.n3, CONTAINERD_STORE)
        for node in (self.n2, self.n3):
            node.sh("systemctl stop docker && systemctl restart containerd && systemctl start docker")
        self.n1.install(DEBS)
        self.n1.sh(f"orcactl init --name n1 --address {self.n1.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in self.n1.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")
        self.n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[overlay]\nipv6 = true\n[gc]\nkeep_images = 0\ngrace = "0s"\n'
                      '[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "/srv/backups"\n')
        for node in self.all:
            node.sh("mkdir /root/image /srv/backups")
            node.copy("/bin/busybox", "/root/image/busybox")
            if node is not self.n1:
                node.sh(self.ctl("token create --join --yes").splitlines()[-1].replace("sudo ", "") + " 2>&1", timeout=300)
            self.ctl(f"node label {node.name} name={node.name}")
        self.ctl("deploy")
        self.built = 0

    def ctl(self, command, check=True):
        return self.n1.sh(f"orcactl -C /root/infra {command} 2>&1", check=check, timeout=300)

    def write(self, project, services):
        self.n1.write(f"/root/infra/services/{project}/service.toml", services)

    def deploy(self, project, services):
        self.write(project, services)
        self.ctl("deploy " + " ".join(f"{project}/{name}" for name in re.findall(r'^name = "(.*)"', services, re.M)))

    def remove(self, project, name):
        self.n1.sh(f"rm -r /root/infra/services/{project}")
        self.ctl(f"rm -y {project}/{name}")

    def new_files(self, node):
        """Writes what a new image is built of. Returns what that serves as /origin."""
        self.built += 1
        node.write("/root/image/Dockerfile", DOCKERFILE)
        node.write("/root/image/origin", str(self.built))
        return str(self.built)

    def build_by_hand(self, node):
        origin = self.new_files(node)
        node.sh(f"DOCKER_BUILDKIT=0 docker build -q -t {REGISTRY}/app:{origin} /root/image")
        return f"{REGISTRY}/app:{origin}", origin

    def instances(self, name):
        """The ready ones."""
        return [i for i in json.loads(self.n1.sh(f"orcactl inspect {name} -o json"))["instances"] if i["ready"]]

    def runs_everywhere(self, project, origin):
        for node in self.all:
            wait_for(lambda n=node: inside(n, f"{project}/web", "cat /www/origin") == origin, 120, every=0.5, message=f"{node.name} runs image {origin}")


def inside(node, name, command):
    """Runs a command of busybox in the node's instance of PROJECT/SERVICE."""
    project, name = name.split("/")
    return node.sh(f"docker exec $(docker ps -q -f label=orca.project={project} -f label=orca.service={name}) /busybox {command} 2>/dev/null", check=False)


def get(node, name, host):
    return inside(node, name, f"timeout 3 /busybox wget -qO- http://{host}:8080/")


def through_proxy(node, domain):
    return node.sh(f"curl -s -m 3 -H 'Host: {domain}' http://{node.address}/", check=False)


@pytest.fixture(scope="module")
def cluster():
    with contextlib.ExitStack() as stack:
        yield Cluster(stack)


# ---- image stores ----

def hand_built_image_reaches_all(c, source):
    """Only the source knows the tag, and the revision's first instance runs elsewhere."""
    image, origin = c.build_by_hand(source)
    c.ctl(f"node label {c.all[c.all.index(source) - 1].name} image=i{origin}")
    c.deploy("hand", service("web", f'image = "{image}"\nreplicas = "per-node"\nplacement = {{ labels = {{ image = "i{origin}" }} }}'))
    for node in c.all:
        c.ctl(f"node label {node.name} image=i{origin}")
    c.runs_everywhere("hand", origin)


def pushed_image_reaches_all(c, source, receiver):
    """Twice under one name, as from CI. The image has left the source's Docker when it is deployed."""
    project = f"push{c.built}"
    token = json.loads(c.n1.sh(f"orcactl token create --name {project} --role deployer -p {project} -o json"))["value"]
    settings = c.n1.sh("cat /root/infra/cluster.toml")
    if "[api]" not in settings:
        c.n1.write("/root/infra/cluster.toml", f'{settings}\n[api]\nlisten = ["{c.n1.address}:6880"]\ntls = true\n')
        c.ctl("deploy")
    ca_hash = re.search("sha256:[0-9a-f]{64}", c.ctl("keys show")).group()
    others = [node.name for node in c.all if node is not receiver]
    for layers in (2, 1):
        origin = c.new_files(source)
        source.sh("DOCKER_BUILDKIT=0 docker build -q -t app /root/image")
        for name in others if layers == 2 else ():
            c.ctl(f"node drain {name} --yes")
        said = json.loads(source.sh(f"ORCA_URL={c.n1.address} ORCA_TOKEN={token} ORCA_CA_HASH={ca_hash} orcactl image push app -o json"))
        for name in others if layers == 2 else ():
            c.ctl(f"node undrain {name}")
        assert (said["image"]["node"], said["layers_sent"]) == (receiver.name, layers)
        source.sh("docker rmi --no-prune app")
        c.ctl("cleanup")
        c.deploy(project, service("web", 'image = "app"\nreplicas = "per-node"'))
        c.runs_everywhere(project, origin)
    c.remove(project, "web")


def built_image_reaches_all(c, builder):
    origin = c.new_files(c.n1)
    c.write("built", service("web", f'replicas = "per-node"\n[service.build]\nnode = {{ name = "{builder.name}" }}'))
    c.ctl("deploy built/web --build /root/image")
    c.runs_everywhere("built", origin)
    assert [n.name for n in c.all if n.sh("docker image ls -q 'orca.internal/built/web'")].count(builder.name) == 1


@pytest.mark.parametrize("source", ["n4", "n3", "n1"])
def test_an_image_built_by_hand_reaches_every_store(cluster, source):
    hand_built_image_reaches_all(cluster, getattr(cluster, source))


@pytest.mark.parametrize("builder", ["n2", "n1"])
def test_an_image_that_orca_builds_reaches_every_store(cluster, builder):
    built_image_reaches_all(cluster, getattr(cluster, builder))


def test_a_new_agent_knows_the_images_that_were_fetched(cluster):
    def fetches():
        return [n.sh("journalctl -o cat -u orca-agent").count("copied an image from another node") for n in (cluster.n2, cluster.n4)]
    before = fetches()
    origins = {project: inside(cluster.n1, f"{project}/web", "cat /www/origin") for project in ("hand", "built")}
    for node in (cluster.n2, cluster.n4):
        node.sh("systemctl stop orca-agent && docker rm -f $(docker ps -q) && systemctl start orca-agent")
    for project, origin in origins.items():
        cluster.runs_everywhere(project, origin)
    assert fetches() == before and all(before)


def test_cleaning_keeps_the_copies_that_a_rollback_needs(cluster):
    """Of hand/web the first image is unused, and the second one is that of a rollback. Of built/web the first one is."""
    for node in cluster.all:
        wait_for(lambda n=node: len(n.containers()) == 2, 60, every=0.5, message="replaced instances have ended")
    cluster.ctl("cleanup")
    for node in cluster.all:
        gone = node.sh('for link in /var/lib/orca/agent/images/*; do docker image inspect "$(readlink $link)" >/dev/null 2>&1 || echo "$link"; done')
        assert len(gone.split()) == (node is not cluster.n4), f"{node.name}: only the copy of the first image, which n4 has built, goes: {gone}"
    cluster.remove("hand", "web")
    cluster.remove("built", "web")


@pytest.mark.parametrize("source, receiver", [("n4", "n3"), ("n3", "n4"), ("n1", "n2"), ("n2", "n1")])
def test_a_pushed_image_reaches_every_store(cluster, source, receiver):
    pushed_image_reaches_all(cluster, getattr(cluster, source), getattr(cluster, receiver))


# ---- other folders ----

def test_volumes_logs_and_backups_in_another_data_root(cluster):
    """The image is from the other store, so that verify_hook has to find its copy."""
    c, n2 = cluster, cluster.n2
    image, origin = c.build_by_hand(c.n1)
    identity = c.n1.sh(f"docker image inspect -f '{{{{.Id}}}}' {image}")
    c.deploy("data", service("db", f'image = "{identity}"\nvolumes = ["data:/data"]\nplacement = {{ node = "n2" }}\n'
                             f'backup = {{ verify_hook = "/busybox grep -x {origin} /data/origin" }}'))
    c.ctl("exec data/db -- /busybox cp /www/origin /data/")
    assert n2.sh(f"cat {DATA_ROOT}/volumes/orca-*/_data/origin") == origin
    assert "serving" in c.ctl("logs data/db")
    c.ctl("backup create data/db")
    c.ctl("backup verify data.db.1")
    c.ctl("exec data/db -- /busybox rm /data/origin")
    c.ctl("backup restore -y data.db.1")
    wait_for(lambda: inside(n2, "data/db", "cat /data/origin") == origin, 60, every=0.5, message="the file is restored")
    c.remove("data", "db")


@pytest.mark.parametrize("folder", [DATA_ROOT, IMAGE_ROOT])
def test_a_full_disk_is_named(cluster, folder):
    fault = f"the disk containing {folder} is full"
    cluster.n2.sh(f"fallocate -l $(($(df --output=avail {folder} | tail -n 1) - 2000))K {folder}/filler")
    try:
        wait_for(lambda: fault in cluster.ctl("status", check=False), 60, every=0.5, message=fault)
    finally:
        cluster.n2.sh(f"rm {folder}/filler")
    wait_for(lambda: fault not in cluster.ctl("status", check=False), 60, every=0.5, message="the fault is over")


# ---- Docker restarts ----

SERVICES = {"shop/a": "n1", "shop/b": "n3", "shop/c": "n3", "shop/d": "n3", "blog/e": "n3"}
PUBLISHED = 9080


@pytest.fixture(scope="module")
def services(cluster):
    """Those of SERVICES, each on its node with a domain. shop/b publishes its port, and shop/c has a bridge of its own."""
    image, _ = cluster.build_by_hand(cluster.n1)
    identity = cluster.n1.sh(f"docker image inspect -f '{{{{.Id}}}}' {image}")
    files = {}
    for name, node in SERVICES.items():
        project, short = name.split("/")
        more = f'image = "{identity}"\ndomain = "{short}.test"\nplacement = {{ node = "{node}" }}\n' + (f"host_port = {PUBLISHED}" if short == "b" else "")
        more += 'networks = ["default", "back"]' if short == "c" else ""
        files[project] = files.get(project, "") + service(short, more)
        cluster.deploy(project, files[project])  # one after the other: the order of their addresses is not that of their next starts
    return files


def all_is_reached(c, ignored=()):
    """By proxies, by name within a project, also over IPv6, and by the published port."""
    for name in set(SERVICES) - set(ignored):
        project, short = name.split("/")
        for node in (c.n1, c.n3):
            wait_for(lambda n=node, s=short: through_proxy(n, f"{s}.test").startswith(f"{s}-"), 90, every=0.5, message=f"the proxy of {node.name} leads to {name}")
        for node, client in ((c.n1, "shop/a"), (c.n3, "shop/d")) if project == "shop" else ():
            wait_for(lambda n=node, s=short, client=client: get(n, client, s).startswith(f"{s}-"), 30, every=0.5, message=f"{client} finds {name}")
    address6 = inside(c.n1, "shop/a", "nslookup -type=aaaa tasks.c.").split()[-1]
    wait_for(lambda: get(c.n1, "shop/a", f"[{address6}]").startswith("c-"), 30, every=0.5, message=f"shop/c answers at {address6}")
    if "shop/b" not in ignored:
        assert c.n4.sh(f"curl -s -m 3 http://{c.n3.address}:{PUBLISHED}/").startswith("b-")


def test_instances_are_routed_and_named_after_a_restart_without_a_master(cluster, services):
    c = cluster
    all_is_reached(c)
    c.ctl("stop shop/b")  # leaves a gap among the addresses
    wait_for(lambda: not inside(c.n3, "shop/b", "hostname"), 60, every=0.5, message="shop/b has ended")
    c.n1.sh("systemctl stop orca-store orca-apiserver orca-scheduler")
    try:
        for restart in (RESTART_DOCKER, f"systemctl stop orca-agent && {RESTART_DOCKER} && systemctl restart orca-proxy orca-agent"):
            c.n3.sh(restart)
            all_is_reached(c, ignored=["shop/b"])
    finally:
        c.n1.sh("systemctl start orca-master.target")
        wait_for(lambda: c.ctl("nodes", check=False).count(" ready ") == 4, 120, every=0.5, message="all nodes are back")
        c.ctl("start shop/b")


@pytest.fixture(scope="module")
def upgraded(cluster, services):
    """n1 and n3 get Docker 29 while the services run."""
    programs = pathlib.Path(subprocess.run([ROOT / "tests/cluster/newer-docker"], check=True, stdout=subprocess.PIPE, text=True).stdout.strip())
    all_is_reached(cluster)
    for node in (cluster.n1, cluster.n3):
        for program in ("dockerd", "docker-proxy"):
            node.copy(programs / program, "/root/")
            node.sh(f"mv /root/{program} $(command -v {program})")
        configure(node, {"features": {"time-namespaces": False}})  # Debian's runc stays, and has none
        node.sh(RESTART_DOCKER)
        assert node.sh("docker version -f '{{.Server.Version}}'").startswith("29.")
    return cluster


def everything_works(c, services, round_):
    all_is_reached(c)
    other = c.instances("blog/e")[0]["address"]
    assert get(c.n3, "blog/e", other).startswith("e-")
    assert not get(c.n1, "shop/a", other) and not get(c.n3, "shop/d", other) and not get(c.n3, "shop/d", "e"), "projects are apart"
    wait_for(lambda: all(c.instances(name) for name in SERVICES), 60, every=0.5, message="all instances are ready")
    for name in ("shop/a", "shop/b"):
        assert "serving" in c.ctl(f"logs {name}")
        assert c.ctl(f"exec {name} -- /busybox hostname").startswith(f"{name[-1]}-")
    c.deploy("shop", services["shop"].replace("port = 8080\n", f'port = 8080\nenv = {{ ROUND = "{round_}" }}\n'))
    wait_for(lambda: inside(c.n3, "shop/b", "env").count(f"ROUND={round_}"), 60, every=0.5, message="the new revision runs")
    all_is_reached(c)


@pytest.mark.timeout(2400)  # the first run builds Docker
def test_an_upgrade_under_running_services(upgraded, services):
    everything_works(upgraded, services, "upgraded")


def test_images_and_new_networks_after_the_upgrade(upgraded):
    c = upgraded
    for node in (c.n1, c.n3):
        hand_built_image_reaches_all(c, node)
        built_image_reaches_all(c, node)
    assert get(c.n1, "hand/web", next(i["address"] for i in c.instances("hand/web") if i["node"] == "n3")).startswith("web-")
    c.ctl("cleanup")
    c.remove("hand", "web")
    c.remove("built", "web")


@pytest.mark.parametrize("source, receiver", [("n4", "n3"), ("n3", "n1"), ("n1", "n4")])
def test_a_pushed_image_after_the_upgrade(upgraded, source, receiver):
    pushed_image_reaches_all(upgraded, getattr(upgraded, source), getattr(upgraded, receiver))


def test_the_nftables_backend(upgraded, services):
    c = upgraded
    for node in (c.n1, c.n3):
        configure(node, {"firewall-backend": "nftables"})
        # As Docker's guide to the migration says: its earlier rules have set this policy.
        node.sh(f"{RESTART_DOCKER} && iptables -P FORWARD ACCEPT")
        assert "filter-FORWARD" in node.sh("nft list table ip docker-bridges")
    everything_works(c, services, "nftables")
