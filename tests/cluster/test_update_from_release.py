"""A cluster that an earlier release has made and filled is updated to the packages of this tree, under load. Afterwards all that it had works.

To cover something more: a function with @before_update makes it with the earlier release, through orcactl or REST; a test checks it. The tests run in
their order on one cluster, and those that change it come last."""
import contextlib
import hashlib
import hmac
import json
import os
import pathlib
import shlex
import shutil
import ssl
import types

import pytest
from docker_images.engine_images import engine_image
from earlier_release import LATEST, packages_of
from load import Load
from machines import DEBS, NEWER, Machines, version_of
from orca import APP, ROOT, busybox_image, docker, wait_for
from servers.package_repo import PackageRepo
from servers.pebble import Pebble
from writer import Writer, https_get

pytestmark = pytest.mark.timeout(2400)
CLUSTERS = [  # release, masters
    pytest.param(("e7d9312", 3), id="e7d9312-3", marks=pytest.mark.long),
    pytest.param(("e7d9312", 1), id="e7d9312-1", marks=pytest.mark.long),
    pytest.param((LATEST, 3), id=f"{LATEST}-3"),
]
BOX = f"orca-test/update:run-{os.getpid()}"
HOOK_SECRET = "0123456789abcdef-of-the-test"
QUICK = 'deploy = { min_ready = "100ms" }\nstop_grace = "1s"\n'
# Appends the query to /data/rows, and answers once that is on the disk.
LEDGER = r"""mkdir -p /www/cgi-bin
printf '#!/bin/sh\necho "$QUERY_STRING" >>/data/rows && sync /data/rows && printf "Content-Type: text/plain\\r\\n\\r\\nstored"\n' >/www/cgi-bin/add
chmod 755 /www/cgi-bin/add
exec httpd -f -p 8080 -h /www"""
PREPARATIONS = []


def before_update(prepare):
    PREPARATIONS.append(prepare)
    return prepare


class Cluster(Machines):
    """Three machines; orcactl runs on n1. `facts` is for what a preparation hands to its tests."""

    def __init__(self, debs):
        super().__init__(keep_addresses=True, debs=debs, system="debian12", firewall="none")  # the release does not work behind ufw
        self.facts = types.SimpleNamespace()

    def ctl(self, line, data=None, timeout=180):
        done = self.n1.run("sh", "-c", f"orcactl -C /root/infra {line}", check=False, data=data and data.encode(), timeout=timeout)
        assert done.returncode == 0, f"orcactl {line}: exit status {done.returncode}\n{done.stdout.decode()}{done.stderr.decode()}"
        return done.stdout.decode().strip()

    def json(self, line):
        return json.loads(self.ctl(f"{line} -o json"))

    def deploy_project(self, project, text):
        self.n1.write(f"/root/infra/services/{project}/service.toml", text)
        self.ctl(f"deploy -p {project}")

    def inside(self, service, script):
        return self.ctl(f"exec {service} -- sh -c {shlex.quote(script)}")

    def instances(self, service):
        return self.json(f"inspect {service}")["instances"]

    def wait_ready(self, service, without=()):
        """Until it has instances, all of them ready and none with one of these ids."""
        wait_for(lambda: (found := self.instances(service)) and all(i["ready"] and i["id"] not in without for i in found), 90, every=0.5, message=f"{service} is ready")

    def containers(self):
        """Of services; those of backups and jobs come and go."""
        return {name: facts for n in self.all for name, facts in n.containers().items() if n.sh(f"docker inspect -f '{{{{index .Config.Labels \"orca.service\"}}}}' {name}", check=False)}

    def volumes_on_disks(self, project):
        return [name for n in self.all for name in n.sh(f"docker volume ls -q --filter label=orca.project={project}").split()]

    def backups(self, service):
        return self.json(f"backup list {service}")["backups"]


def box(name, more="", kind="service"):
    """A service of busybox with the volume NAME at /data."""
    return f'[[{kind}]]\nname = "{name}"\nimage = "{BOX}"\npull = "never"\nvolumes = ["{name}:/data"]\n{QUICK if kind == "service" else ""}{more}\n'


# ---- what the earlier release makes

@before_update
def services_with_certificates(c):
    c.ctl("secrets set TEXT -p shop", data="precious")
    c.deploy_project("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "shop.example.test"\nreplicas = 3\n{QUICK}'
                     'env = { TEXT = "${secrets.TEXT}" }\nproxy = { redirect_https = false }\n'
                     + box("ledger", f'port = 8080\ndomain = "ledger.example.test"\ncommand = ["sh", "-c", {json.dumps(LEDGER)}]'))
    for node in c.all:
        for name in ("shop", "ledger"):
            wait_for(lambda n=node, host=f"{name}.example.test": https_get(n.address, host, "/", c.trust), 90, every=0.5, message=f"{node.name} has a certificate of {name}")


@before_update
def volumes(c):
    c.deploy_project("data", box("moved") + box("files") + box("each", 'replicas = "per-node"')
                     + box("count", 'schedule = "0 0 1 1 *"\ncommand = ["sh", "-c", "echo run >>/data/runs; echo runs: $(wc -l </data/runs)"]', "job"))
    c.inside("data/moved", "echo before the move >/data/words")
    source = c.instances("data/moved")[0]["node"]
    c.facts.moved = source, "n3" if source != "n3" else "n2"
    c.ctl(f"volume move data/moved {c.facts.moved[1]}")
    c.wait_ready("data/moved")
    c.inside("data/moved", "echo after the move >>/data/words")
    for instance in c.instances("data/each"):
        c.inside(instance["id"], f"echo {instance['node']} >/data/words")
    assert "runs: 1" in c.ctl("job run data/count")


@before_update
def backups(c):
    for words in ("first", "second"):
        c.inside("data/files", f"echo {words} >/data/words")
        c.ctl("backup create data/files")
    c.inside("data/files", "echo third >/data/words")
    c.ctl("backup create data/moved")
    c.facts.backup_key = c.ctl("backup key 2>&1").split()[0]
    c.facts.backups = {b["id"] for b in c.json("backup list")["backups"]}


@before_update
def webhook_and_preview(c):
    c.deploy_project("blog", box("pages") + f'[[service]]\nname = "site"\nimage = "{APP}"\nport = 8080\ndomain = "blog.example.test"\n{QUICK}')
    c.ctl("webhooks add --repo acme/blog --service blog/site --secret-stdin", data=HOOK_SECRET)
    c.ctl("env create draft --from blog")
    c.wait_ready("draft/pages")
    c.inside("draft/pages", "echo a draft >/data/words")


def sql(c, statement, database="postgres", service="crm/postgres"):
    return c.inside(service, f"psql -U postgres -XqAt -d {database} -c {shlex.quote(statement)}")


@before_update
def databases(c):
    """One has the hooks of the released template. The other is a Compose service with its data in the image's VOLUME."""
    if c.release == "e7d9312":  # it has neither restore_hook nor Compose deploys
        return
    image = engine_image("postgres")
    for node in c.all:
        node.load(image)

    template, = (text for text in (ROOT / "tests/lib/databases/template_hooks.toml").read_text().split("\n\n") if 'name = "postgres"' in text)
    c.ctl("secrets set PASSWORD -p crm", data="of-the-test")
    c.deploy_project("crm", template.replace("postgres:16", image) + "\n")
    sql(c, "create database crm")
    for database in ("postgres", "crm"):
        sql(c, "create table customers as select generate_series(1, 1000)", database)
    c.ctl("backup create crm/postgres")

    compose = {"image": image, "environment": {"POSTGRES_HOST_AUTH_METHOD": "trust"}, "healthcheck": {"test": "pg_isready -h 127.0.0.1", "interval": "2s"}}
    c.n1.write("/root/infra/services/wiki/compose.yaml", json.dumps({"services": {"db": compose}}))
    c.ctl("deploy -p wiki")
    sql(c, "create table pages as select generate_series(1, 50)", service="wiki/db")


def certificates(c):
    return {one["name"]: one["issued"] for one in c.json("cert list")["certificates"] if one["name"] in ("shop.example.test", "ledger.example.test")}


# ---- the update

def form_cluster(c, masters, acme):
    for node in c.all:
        node.load(BOX)
        node.copy(shutil.which("restic"), "/usr/bin/restic")
        node.sh("mkdir /mnt/backups")
        node.write("/etc/orca/acme-ca.pem", pathlib.Path(acme.ca).read_text())
    for node in c.all[1:]:
        c.join(node, *(["--master"] if masters == 3 else []))
    wait_for(lambda: c.ctl("master list").count("voter") == masters - 1, 30, every=0.2, message="all stores vote")
    acme.dns("set-default-ipv4", ip=c.n1.address)
    c.trust = ssl.create_default_context(cadata=acme.root())
    c.n1.write("/root/infra/cluster.toml", acme.settings().replace(acme.ca, "/etc/orca/acme-ca.pem") + '[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "/mnt/backups"\n')
    c.ctl("deploy")


def update_under_load(c, repo, masters):
    repo.publish(NEWER)
    for node in c.all:
        repo.add_to(node, "orca-master" if node is c.n1 or masters == 3 else "orca-worker")
    assert {n["packages"] for n in c.json("nodes")["nodes"]} == {version_of(c.debs)}
    c.facts.containers = c.containers()
    c.facts.certificates = certificates(c)
    with contextlib.ExitStack() as clients:
        c.facts.loads = [clients.enter_context(Load(n, 4, "shop.example.test", pause_ms=20)) for n in c.all]
        c.facts.writer = clients.enter_context(Writer([n.address for n in c.all], "ledger.example.test", "/cgi-bin/add", c.trust))
        c.facts.said = c.ctl("update", timeout=600)
        enough = len(c.facts.writer.stored) + 200  # also while the new version takes over what it finds
        wait_for(lambda: len(c.facts.writer.stored) > enough or c.facts.writer.failed, 120, every=0.5, message="writes after the update")


@pytest.fixture(scope="module", params=CLUSTERS)
def c(request):
    release, masters = request.param
    debs = packages_of(release)
    busybox_image(BOX, "sh", "cat", "chmod", "httpd", "mkdir", "sync", "wc")
    try:
        with Cluster(debs) as cluster, PackageRepo(cluster.n1.gateway()) as repo, Pebble(types.SimpleNamespace(address=cluster.n1.gateway(), ports={})) as acme:
            cluster.release, cluster.repo = release, repo
            cluster.masters = cluster.all[:masters]
            form_cluster(cluster, masters, acme)
            for prepare in PREPARATIONS:
                prepare(cluster)
            update_under_load(cluster, repo, masters)
            yield cluster
    finally:
        docker("image", "rm", BOX, check=False)


# ---- afterwards

def test_all_nodes_have_the_new_version(c):
    assert [n["packages"] for n in c.json("nodes")["nodes"]] == [version_of(NEWER)] * 3, c.facts.said


def test_no_request_has_failed(c):
    for load in c.facts.loads:
        assert load.answered > 100 and not load.failed, load.text
    assert not c.facts.writer.failed


def test_no_container_was_restarted(c):
    assert len(c.facts.containers) == (13 if c.release == "e7d9312" else 15) and c.containers() == c.facts.containers


def test_certificates_are_served_and_not_ordered_again(c):
    assert [https_get(n.address, "shop.example.test", "/", c.trust) for n in c.all] == [(200, "precious\n")] * 3
    assert certificates(c) == c.facts.certificates


def test_the_stores_are_marked(c):
    for master in c.masters:
        master.sh("ls /etc/orca/keys/store/existed /etc/orca/keys/apiserver/state-existed")


def test_the_same_files_change_nothing(c):
    assert "Nothing to do" in c.ctl("plan")


def restart(c, service):
    before = {i["id"] for i in c.instances(service)}
    c.ctl(f"restart {service}")
    c.wait_ready(service, without=before)


def test_every_acknowledged_write_is_there_also_for_a_new_container(c):
    restart(c, "shop/ledger")
    assert [int(row) for row in c.inside("shop/ledger", "cat /data/rows").split()] == c.facts.writer.stored


def test_a_moved_volume_keeps_the_copy_that_was_in_use(c):
    source, target = c.facts.moved
    copies = {v["node"]: v["in_use"] for v in c.json("volume list -p data")["volumes"] if v["name"] == "moved"}
    assert copies == {source: False, target: True}
    restart(c, "data/moved")
    assert c.instances("data/moved")[0]["node"] == target
    assert c.inside("data/moved", "cat /data/words") == "before the move\nafter the move"


def test_each_instance_of_a_per_node_service_keeps_its_volume(c):
    restart(c, "data/each")
    assert {i["node"]: c.inside(i["id"], "cat /data/words") for i in c.instances("data/each")} == {n.name: n.name for n in c.all}


def test_a_job_finds_its_volume(c):
    assert "runs: 2" in c.ctl("job run data/count")


def test_the_key_is_rotated_and_opens_what_was_there(c):
    c.ctl("secrets rotate-key")
    restart(c, "shop/web")
    assert [https_get(n.address, "shop.example.test", "/", c.trust) for n in c.all] == [(200, "precious\n")] * 3


def test_old_backups_are_listed_proven_and_restored(c):
    assert {"data.files.1", "data.files.2", "data.moved.1"} <= c.facts.backups <= {b["id"] for b in c.json("backup list")["backups"]}
    for backup in ("data.files.1", "data.moved.1"):
        assert c.json(f"backup verify {backup}")["verify"]["depth"] == "application"
    assert c.inside("data/files", "cat /data/words") == "third"
    c.ctl("backup restore data.files.1 --yes")
    c.wait_ready("data/files")
    assert c.inside("data/files", "cat /data/words") == "first"


def test_new_backups_are_made_beside_the_old_ones(c):
    c.inside("data/files", "echo fourth >/data/words")
    for service in ("data/files", "shop/ledger"):
        c.ctl(f"backup create {service}")
    assert sorted(b["id"] for b in c.backups("data/files")) == ["data.files.1", "data.files.2", "data.files.3"]
    for backup, words in (("data.files.2", "second"), ("data.files.3", "fourth")):
        c.ctl(f"backup restore {backup} --yes")
        c.wait_ready("data/files")
        assert c.inside("data/files", "cat /data/words") == words


def test_template_hooks_make_complete_backups_and_the_earlier_one_is_partial(c):
    if c.release == "e7d9312":
        pytest.skip("this release has no restore_hook")
    old, = c.backups("crm/postgres")
    assert old["state"] == "incomplete" and "partial" in old["incomplete"]
    c.ctl("backup create crm/postgres")
    assert c.json("backup verify crm.postgres.2")["verify"]["checks"] == ["postgres"]

    for backup, database in (("crm.postgres.1", "postgres"), ("crm.postgres.2", "crm")):
        sql(c, "drop table customers", database)
        c.ctl(f"backup restore {backup} --yes")
        assert [sql(c, "select count(*) from customers", name) for name in ("postgres", "crm")] == ["1000", "1000"]


def test_the_image_volume_of_a_running_container_is_adopted(c):
    if c.release == "e7d9312":
        pytest.skip("this release does not deploy Compose files")
    c.ctl("backup create wiki/db")
    assert c.json("backup verify wiki.db.1")["verify"]["checks"] == ["postgres"]

    restart(c, "wiki/db")
    assert sql(c, "select count(*) from pages", service="wiki/db") == "50"


def test_the_old_backup_of_the_cluster_is_proven_whichever_master_leads(c):
    c.ctl("backup verify _.cluster.1")


def test_the_old_key_opens_the_backup_of_the_cluster(c):
    holder = next(n for n in c.masters if n.sh(f"ls /mnt/backups/_cluster/{c.facts.backup_key[:8]}", check=False))
    done = holder.run("orcactl", "restore-cluster", "/mnt/backups", "--dry-run", data=c.facts.backup_key.encode(), check=False)
    assert done.returncode == 0, (done.stdout + done.stderr).decode()


def test_a_webhook_deploys(c):
    before = {i["id"] for i in c.instances("blog/site")}
    body = json.dumps({"repo": "acme/blog", "ref": "refs/heads/main", "sha": "7" * 40})
    signature = hmac.new(HOOK_SECRET.encode(), body.encode(), hashlib.sha256).hexdigest()
    answer = c.n1.sh(f"curl -sS -m 30 -H 'X-Hub-Signature-256: sha256={signature}' -d {shlex.quote(body)} http://127.0.0.1:6880/api/v1/webhooks/generic")
    assert [d["result"] for d in json.loads(answer)["deliveries"]] == ["deployed"], answer
    c.wait_ready("blog/site", without=before)


def test_the_preview_runs_and_goes_with_its_volumes(c):
    assert c.inside("draft/pages", "cat /data/words") == "a draft"
    wait_for(lambda: https_get(c.n1.address, "draft.blog.example.test", "/", c.trust)[0] == 200, 30, every=0.5, message="the preview answers")
    assert c.volumes_on_disks("draft")
    c.ctl("env rm draft --yes")
    wait_for(lambda: not c.volumes_on_disks("draft"), 120, every=1, message="its volumes are removed")
    assert "draft" not in c.ctl("env list") and c.volumes_on_disks("blog")


@pytest.mark.parametrize("c", CLUSTERS[:1], indirect=True)  # reuses a cluster of the long tests
def test_the_next_update_obtains_the_packages_that_the_release_did_not_keep(c: Cluster) -> None:
    kept, version = "/var/lib/orca/update/packages", version_of(DEBS)
    for node in c.all:
        node.sh(f"test ! -e {kept} && apt-get clean")

    c.repo.publish(DEBS)
    c.ctl(f"update --to {version}", timeout=600)
    assert [n["packages"] for n in c.json("nodes")["nodes"]] == [version] * 3
    assert all(f"orca-common_{version}_" in node.sh(f"ls {kept}") for node in c.all)
