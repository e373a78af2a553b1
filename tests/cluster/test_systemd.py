"""The packages on a machine with systemd: installed, started, restarted daemon by daemon and upgraded, under load."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import time

import pytest
from servers.acme_server import AcmeServer
from certificates import Authority
from servers.file_server import FileServer
from servers.git_host import Checkout, GitHost
from load import Load
from orca import APP, DAEMONS, ROOT, wait_for
from systemd_node import SystemdNode

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
NEWER = pathlib.Path(os.environ.get("ORCA_DEBS_NEXT", ROOT / "build/deb-next"))
SPEC = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
replicas = 2
domain = "web.test"
user = "1234:1234"
env = {{ TEXT = "one", PASSWORD = "${{secrets.in_env}}" }}
secret_files = ["in_file"]
[service.readiness]
path = "/healthz"
interval_secs = 1
[service.deploy]
min_ready = "100ms"
"""


HELPERS = ("git", "acme", "login", "credential", "chat", "notify", "fetch", "post")
SECRETS = {"in_env": "value-of-the-environment-93af", "in_file": "value-of-the-file-c071"}


def deploy(n, spec=SPEC):
    n.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n[api]\nlisten = ["{n.address}:6880"]\ntls = true\n')
    for name, value in SECRETS.items():
        n.run("orcactl", "secrets", "set", name, data=value.encode())
    n.write("/root/infra/services/shop/service.toml", spec)
    return n.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)


def answers(n):
    return n.sh(f"curl -s -m 2 -H 'Host: web.test' http://{n.address}/", check=False) == "one"


@pytest.fixture(scope="module")
def node():
    with SystemdNode() as n:
        n.install(DEBS)
        n.load()
        n.sh(f"orcactl init --name n1 --address {n.address}")
        n.sh("systemctl start orca-master.target")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 30, every=0.2, message="the node is ready")
        deploy(n)
        wait_for(lambda: answers(n), 20, every=0.1, message="the service answers")
        yield n


def restarts(n, daemon):
    return int(n.sh(f"systemctl show -p NRestarts --value orca-{daemon}"))


def test_all_daemons_run_as_their_own_users(node):
    for daemon in DAEMONS:
        assert node.sh(f"systemctl is-active orca-{daemon}") == "active"
        assert node.sh(f"ps -o user:32= -p {node.pid(daemon)}").strip() == f"orca-{daemon}"
    docker = node.sh("getent group docker").split(":")[2]
    for daemon in DAEMONS:
        groups = re.search(r"Groups:\s*(.*)", node.sh(f"cat /proc/{node.pid(daemon)}/status")).group(1).split()
        assert (docker in groups) == (daemon == "agent"), (daemon, groups)
        capabilities = int(re.search(r"CapBnd:\s*(\w+)", node.sh(f"cat /proc/{node.pid(daemon)}/status")).group(1), 16)
        assert capabilities == {"proxy": 1 << 10, "agent": 1 << 0 | 1 << 5 | 1 << 12 | 1 << 13}.get(daemon, 0), (daemon, hex(capabilities))
        assert re.search(r"Max core file size\s+0\s+0", node.sh(f"cat /proc/{node.pid(daemon)}/limits"))


@pytest.mark.long
def test_only_the_agent_itself_reads_dockers_log_files(node):
    """With the drop-in of docs/reference/logs.md. For forwarding; nothing listens there."""
    folder = "/etc/systemd/system/orca-agent.service.d"
    node.write(f"{folder}/logs.conf", re.search(r"```ini\n(.*?)```", (ROOT / "docs/reference/logs.md").read_text(), re.S)[1])
    node.sh("systemctl daemon-reload && systemctl restart orca-agent")
    path = "/root/infra/cluster.toml"
    text = node.sh(f"cat {path}")
    node.write(path, text + '\n[logs]\nforward = [{ type = "syslog", url = "tcp://127.0.0.1:5140" }]\n')
    node.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)
    pid = node.pid("agent")
    wait_for(lambda: "/local-logs/container.log" in node.sh(f"ls -l /proc/{pid}/fd", check=False), message="the log of a container is open")
    inherited = int(re.search(r"CapAmb:\s*(\w+)", node.sh(f"cat /proc/{pid}/status")).group(1), 16)
    assert inherited == 1 << 0 | 1 << 5 | 1 << 12 | 1 << 13
    seen = node.sh(f"nsenter -t {pid} -m find /etc/orca/keys /var/lib/orca/store /var/lib/orca/proxy /run/orca/api /root -type f -size +0", check=False).split()
    assert [f for f in seen if not f.endswith((".pub", "/ca.pem"))] == ["/etc/orca/keys/agent.key"]
    node.write(path, text + "\n[logs]\nforward = []\n")
    node.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)
    node.sh(f"rm -r {folder} && systemctl daemon-reload && systemctl restart orca-agent")


def test_files_have_their_owners(node):
    def owner(path):
        return node.sh(f"stat -c '%a %U %G' {path}")

    assert owner("/etc/orca/keys") == "750 root orca"
    assert owner("/etc/orca/keys/apiserver") == "700 orca-apiserver orca"
    assert owner("/etc/orca/keys/store/existed") == "600 orca-store orca"
    assert owner("/run/orca") == "3770 root orca"
    for name in ("master.key", "ca.key", "first-token"):
        assert owner(f"/etc/orca/keys/apiserver/{name}") == "400 orca-apiserver orca"
    for daemon in DAEMONS:
        assert owner(f"/etc/orca/keys/{daemon}.key") == f"400 orca-{daemon} orca"
    assert owner("/etc/orca/keys/admin.key") == "400 root root"
    assert owner("/var/lib/orca/store") == "700 orca-store orca"
    assert owner("/var/lib/orca/apiserver") == "700 orca-apiserver orca"
    wait_for(lambda: "15s-00" in node.sh("ls /var/lib/orca/apiserver/metrics").split(), 60, 1, "the metrics history is saved")
    assert owner("/run/orca/agent.sock") == "660 orca-agent orca"
    assert owner("/run/orca/api") == "2750 orca-apiserver orca-proxy"
    assert owner("/run/orca/api/rest.sock") == "660 orca-apiserver orca-proxy"


def test_only_the_proxy_speaks_for_others(node):
    for daemon in DAEMONS:
        ask = "curl -s -m 5 --unix-socket /run/orca/api/rest.sock http://orca/api/v1/health"
        seen = node.sh(f"nsenter -t {node.pid(daemon)} -m setpriv --reuid orca-{daemon} --regid orca {'--groups orca-proxy' if daemon == 'proxy' else '--init-groups'} {ask}", check=False)
        assert ('"ok"' in seen) == (daemon in ("proxy", "apiserver")), (daemon, seen)


def test_only_the_apiserver_reaches_master_key(node):
    for daemon in DAEMONS:
        seen = node.sh(f"nsenter -t {node.pid(daemon)} -m setpriv --reuid orca-{daemon} --regid orca --init-groups cat /etc/orca/keys/apiserver/master.key 2>&1 | wc -c", check=False)
        assert (seen == "64") == (daemon == "apiserver"), (daemon, seen)


def test_exposure(node):
    node.copy(ROOT / "tests/lint/units", "/root/units")
    assert node.sh("bash /root/units /lib/systemd/system") == ""


@pytest.mark.parametrize("daemon", DAEMONS)
def test_restart_under_load(node, daemon):
    before = node.containers()
    assert len(before) == 2
    pid = node.pid(daemon)
    with Load(node) as load:
        for _ in range(2):
            node.sh(f"systemctl restart orca-{daemon}")
            time.sleep(1)
    assert node.pid(daemon) not in (0, pid)
    assert node.containers() == before
    assert load.answered > 100 and not load.failed, load.text


@pytest.mark.parametrize("daemon", DAEMONS)
def test_killed_daemon_comes_back(node, daemon):
    before, pid, count = node.containers(), node.pid(daemon), restarts(node, daemon)
    node.sh(f"kill -9 {pid}")
    wait_for(lambda: node.sh(f"systemctl is-active orca-{daemon}", check=False) == "active" and node.pid(daemon) not in (0, pid), 15, every=0.1)
    assert restarts(node, daemon) == count + 1
    assert node.containers() == before
    wait_for(lambda: answers(node), 10, every=0.1)


@pytest.mark.long  # test_three_masters.py updates under load, too
def test_upgrade_under_load(node):
    before = node.containers()
    pids = {d: node.pid(d) for d in DAEMONS}
    with Load(node, 64) as load:
        said = node.install(NEWER)
    assert "failed to restart" not in said, said
    for daemon in DAEMONS:
        assert node.pid(daemon) not in (0, pids[daemon]), daemon
        assert "deleted" not in node.sh(f"readlink /proc/{node.pid(daemon)}/exe")
    started = {d: int(node.sh(f"systemctl show -p ExecMainStartTimestampMonotonic --value orca-{d}")) for d in DAEMONS}
    assert sorted(DAEMONS, key=started.get) == ["store", "apiserver", "scheduler", "agent", "keeper", "proxy"]
    assert node.containers() == before
    assert load.answered > 100 and not load.failed, load.text
    versions = set(node.sh("dpkg-query -W -f '${Version}\\n' 'orca*'").split())
    assert len(versions) == 1 and versions.pop().endswith("-2")


def test_target_stops_and_starts_all(node):
    before = node.containers()
    node.sh("systemctl stop orca-master.target")
    for daemon in DAEMONS:
        wait_for(lambda: node.sh(f"systemctl is-active orca-{daemon}", check=False) == "inactive", 30, every=0.1, message=daemon)
    assert node.containers() == before
    node.sh("systemctl start orca-master.target")
    wait_for(lambda: answers(node), 20, every=0.1)
    assert node.containers() == before


def test_the_sandbox_lets_the_daemons_work(node):
    """What needs more of the machine than a request does, under the units' restrictions."""
    web = f"curl -s -m 5 -H 'Host: web.test' http://{node.address}"
    assert node.sh(f"{web}/env?PASSWORD") == SECRETS["in_env"]
    assert node.sh(f"{web}/file?/run/secrets/in_file") == SECRETS["in_file"]
    assert "no progress" not in node.sh("orcactl status")
    assert "one starting" in node.sh("orcactl logs web --tail 5")
    found = node.sh("orcactl logs web --grep 'one start.ng' 2>&1")
    assert "one starting" in found and "has not stored" not in found
    assert "/file" in node.sh("orcactl logs web --requests --tail 5")
    assert node.sh("orcactl exec web -- /app no-such-way 2>&1 </dev/null; echo $?").endswith("1")
    assert '"ok"' in node.sh(f"curl -s -m 5 --cacert /etc/orca/keys/ca.pem https://{node.address}:6880/api/v1/health")
    assert "web" in node.sh("orcactl top")
    doctor = node.sh("orcactl doctor", check=False)
    assert "✓" in doctor and "✗" not in doctor, doctor
    denied = [line for line in node.sh("journalctl --no-pager -o cat -u 'orca*'").splitlines() if "not permitted" in line or "ermission denied" in line]
    assert not denied, denied


def test_no_secret_lies_about(node):
    secrets = {path: node.sh(f"cat {path}") for path in node.sh("find /etc/orca/keys -name '*.key' -o -name first-token").split()}
    secrets["token"] = node.sh("cat /root/.orca/tokens/default")
    secrets.update(SECRETS)
    text = node.sh("journalctl --no-pager -o cat; cat /proc/*/cmdline | tr '\\0' ' '; orcactl status -o json; orcactl inspect web -o json; orcactl events; orcactl audit; orcactl secrets list")
    for daemon in DAEMONS:
        text += node.sh(f"tr '\\0' '\\n' </proc/{node.pid(daemon)}/environ")
    for path, secret in secrets.items():
        lines = [line for line in secret.splitlines() if line and not line.startswith("-----")]
        assert lines and all(line not in text for line in lines), path
    # As tar sees it: without the gigabytes of holes of the store's map. The files of secrets themselves are on tmpfs.
    everything = "tar -cS --exclude=run/orca/agent-secrets -C / var/lib/orca etc/orca run/orca run/log var/log tmp root 2>/dev/null"
    for name, value in SECRETS.items():
        assert node.sh(f"{everything} | grep -acF {value}", check=False) == "0", name
    assert node.sh(f"{everything} | grep -acF {secrets['token']}") == "1"  # root's own, in ~/.orca: so it does find
    assert node.sh("find / -xdev -name 'core*' -newer /etc/orca/node.toml -size +64k -type f 2>/dev/null", check=False) == ""


def test_only_its_daemon_starts_a_helper(node):
    for helper in HELPERS:
        wanted = {"fetch": "600 orca-agent", "post": "660 root orca-post-callers"}.get(helper, "600 orca-apiserver")
        assert node.sh(f"stat -c '%a %U %G' /run/orca-helpers/{helper}").startswith(wanted)


def test_a_password_is_checked_in_the_helpers_sandbox(node):
    def post(path, **body):
        return node.sh(f"curl -sS -H 'Orca-Page: 1' -d '{json.dumps(body)}' http://127.0.0.1:6880/api/v1/session/{path}")

    invitation = json.loads(node.sh("orcactl user invite anna --role viewer -o json"))["invitation"]
    assert "recovery_codes" in post("invitation/accept", invitation=invitation, password="a long password")
    assert '"status":"ok"' in post("password", name="anna", password="a long password")
    assert "wrong username or password" in post("password", name="anna", password="a wrong password")


def install_git(n):
    """This machine's own, with the libraries that the node lacks."""
    programs = ["/usr/bin/git", "/usr/lib/git-core/git-remote-http"]
    libraries = re.findall(r"=> (/\S+)", subprocess.run(["ldd", *programs], check=True, capture_output=True, text=True).stdout)
    files = {*programs, "/usr/lib/git-core/git", *(os.path.realpath(os.path.dirname(f)) + "/" + os.path.basename(f) for f in libraries)}
    archive = subprocess.run(["tar", "-chP", "--hard-dereference", *files], check=True, capture_output=True).stdout
    n.run("tar", "-xP", "--skip-old-files", data=archive)


# Notes in the image what it can see. Its output is the context of the build.
NIXPACKS = """#!/bin/sh
cp -r "$2/." "$4" && mkdir "$4/.nixpacks" && mv "$4/plan" "$4/.nixpacks/Dockerfile" || exit
{
  echo "$(id -un) $(id -Gn) $(awk '/CapBnd/ { print $2 }' /proc/self/status)"
  for path in /etc/orca/keys /etc/orca/keys/apiserver/master.key /var/lib/orca /run/orca /run/docker.sock /run/orca-helpers/git; do
    [ ! -r $path ] || echo "reads $path"
  done
  ls -d /run/orca-helpers/*/waits /proc/*/root/run/orca-helpers/*/waits /proc/*/cwd/*/waits
} >"$4/seen" 2>/dev/null
[ ! -e "$2/waits" ] || { setsid sleep 1000 & sleep 1000; }
"""
BUILT = """[[service]]
name = "%s"
port = 8080
domain = "%s.test"
[service.deploy]
min_ready = "0s"
[service.build]
repo = "%s"
"""


def test_helpers_work_apart_from_the_keys(node, tmp_path):
    """A push of the infra repository, with a build by nixpacks and an asset; then an alert."""
    install_git(node)
    node.write("/usr/local/bin/nixpacks", NIXPACKS)
    node.sh("chmod 755 /usr/local/bin/nixpacks")
    with GitHost(node.gateway()) as host, FileServer(node.gateway(), Authority(tmp_path / "ca")) as server:
        node.sh("cat >>/etc/ssl/certs/ca-certificates.crt <<END\n" + server.authority.pem + "END")
        server.files["/model.txt"] = b"weights"
        urls = {name: host.create(name) for name in ("infra", "made", "slow")}
        made = Checkout(host, "made", tmp_path / "made")
        shutil.copy(ROOT / "build/tests/image/app", made.path)
        made.push({"plan": 'FROM scratch\nCOPY app seen /\nENTRYPOINT ["/app"]\n'})
        Checkout(host, "slow", tmp_path / "slow").push({"plan": "FROM scratch\n", "waits": ""})
        settings = node.sh("cat /root/infra/cluster.toml") + f'\n[git]\nrepo = "{urls["infra"]}"\ninterval = "1h"\n[observability.alerts]\nwebhook = "{server.url}/hook"\n'
        node.write("/root/infra/cluster.toml", settings)
        node.write("/root/infra/services/other/service.toml", BUILT % ("slow", "slow", urls["slow"]))
        node.sh("orcactl -C /root/infra deploy --no-wait 2>&1")
        wait_for(lambda: node.sh("pgrep -c -u orca-git -x sleep", check=False) == "2", 20, every=0.1, message="another project's task runs")
        asset = f'[[service.assets]]\nurl = "{server.url}/model.txt"\ntarget = "/models"\n'
        Checkout(host, "infra", tmp_path / "infra").push(
            {"cluster.toml": settings, "services/shop/service.toml": SPEC, "services/made/service.toml": BUILT % ("made", "made", urls["made"]) + asset})
        node.sh("orcactl git deploy 2>&1")
        ask = f"curl -sf -m 2 -H 'Host: made.test' http://{node.address}/file?"
        seen = wait_for(lambda: node.sh(f"{ask}/seen", check=False), 60, every=0.2, message="the built service answers")
        assert seen == "orca-git orca-git 0000000000000000"
        assert node.sh(f"{ask}/models/model.txt") == "weights"
        node.sh("orcactl alerts test")
        assert [path for path, _ in server.posted][:1] == ["/hook"]
        # Without its socket a helper is not started in another way.
        node.sh("systemctl stop orca-helper-notify.socket")
        assert "systemctl restart orca-helper-notify.socket" in node.sh("orcactl alerts test 2>&1", check=False)
        # A task ends with its connection, with all that it has started. The daemon brings its sockets along.
        assert node.sh("pgrep -c -u orca-git -x sleep") == "2"
        node.sh("systemctl restart orca-apiserver")
        wait_for(lambda: not node.sh("pgrep -u orca-git -x sleep", check=False), 10, every=0.1, message="the task has ended")
        assert node.sh("systemctl is-active orca-helper-notify.socket") == "active"
        node.write("/root/infra/cluster.toml", settings.partition("\n[git]")[0])
        node.sh("rm -r /root/infra/services/other && orcactl -C /root/infra deploy 2>&1 && orcactl rm --purge -y made/made other/slow 2>&1")
        wait_for(lambda: len(node.containers()) == 2, 30, every=0.2, message="the built service has gone")


class AsksForRecords(AcmeServer):
    """Wants one TXT record for each order, and believes in it."""
    told = False

    def answer(self, path, payload):
        if path == "/challenge":
            self.told = True
        if path in ("/authorization", "/challenge"):
            challenge = {"type": "dns-01", "token": "t", "url": f"{self.url}/challenge"}
            return 200, {"status": "valid" if self.told else "pending", "identifier": {"value": "web.test"}, "challenges": [challenge]}, {}
        status, content, headers = super().answer(path, payload)
        return status, {**content, "authorizations": [f"{self.url}/authorization"]} if path == "/newOrder" else content, headers


@pytest.mark.long
def test_dns_hook_and_forwarding_run_apart(node, tmp_path):
    """The hook is one that only the apiserver's user may read, and its credentials are the group's."""
    path = "/root/infra/cluster.toml"
    text = node.sh(f"cat {path}")
    node.write("/etc/orca/dns-hook", '#!/bin/sh\necho "hook $1 $2 $(id -un) $(cat /etc/orca/dns-login) $(ls /etc/orca/keys 2>/dev/null | wc -l)"\n')
    node.write("/etc/orca/dns-login", "login")
    node.sh("cd /etc/orca && chown orca-apiserver dns-hook && chmod 700 dns-hook && chgrp orca dns-login && chmod 640 dns-login")
    with AsksForRecords(node.gateway()) as acme, FileServer(node.gateway(), Authority(tmp_path / "ca")) as server:
        node.sh("cat >>/etc/ssl/certs/ca-certificates.crt <<END\n" + server.authority.pem + "END")
        node.write("/etc/orca/acme.pem", pathlib.Path(acme.ca).read_text())
        settings = acme.settings('challenge = "dns-01"', 'dns_hook = "/etc/orca/dns-hook"', f'resolver = "{node.address}:9"').replace(acme.ca, "/etc/orca/acme.pem")
        node.write("/root/infra/services/shop/service.toml", SPEC + "[service.proxy]\nredirect_https = false\n")
        node.write(path, text.partition("\n[logs]")[0] + f'\n{settings}[logs]\nforward = [{{ type = "loki", url = "{server.url}" }}]\n[observability]\notlp_endpoint = "{server.url}"\n')
        node.sh("orcactl -C /root/infra deploy 2>&1 && orcactl restart shop/web 2>&1")
        wait_for(lambda: "valid" in node.sh("orcactl cert list"), 60, every=0.5, message="a certificate")
        assert "hook present _acme-challenge.web.test orca-acme login 0" in node.sh("journalctl --no-pager -o cat -t orca-acme")
        wait_for(lambda: {"/loki/api/v1/push", "/v1/metrics"} <= {path for path, _ in server.posted}, 90, every=0.5, message="both daemons post")
        assert node.sh("ps -o user:32= -C orca-post").split() == ["orca-post"] * 2
        node.write(path, text.partition("\n[logs]")[0] + "\n[logs]\nforward = []\n")
        node.sh("orcactl -C /root/infra deploy 2>&1")


@pytest.mark.long
def test_without_packages(node):
    """Last: it takes the packages away. State stays on removal; the units that orcactl writes run on with it; purging leaves nothing."""
    before = node.containers()
    node.sh("cp /usr/libexec/orca/* /usr/bin/orcactl /usr/bin/orca-storectl /opt/")
    assert "package" in node.sh("orcactl install-service 2>&1", check=False)
    node.sh("dpkg -r orca-master orca-worker 2>&1")
    assert node.sh("systemctl is-active orca-agent", check=False) != "active"
    assert node.sh("ls /var/lib/orca/store /etc/orca/node.toml")
    assert node.containers() == before
    node.sh("mkdir -p /usr/local/bin /usr/local/libexec/orca && mv /opt/orca-storectl /usr/local/bin/ && mv /opt/orca-* /usr/local/libexec/orca/ && mv /opt/orcactl /usr/local/bin/")
    assert "/usr/local/libexec/orca/orca-agent" in node.sh("/usr/local/bin/orcactl install-service --print")
    node.sh("/usr/local/bin/orcactl install-service --start")
    assert node.sh("systemctl is-enabled orca-master.target") == "enabled"
    assert node.sh("ls /run/orca-helpers").split() == sorted(HELPERS)
    assert "/usr/local/libexec/orca/orca-helper orca-git" in node.sh("systemctl show -p ExecStart orca-helper-git@1.service")
    wait_for(lambda: answers(node), 20, every=0.1)
    assert node.containers() == before
    node.sh("systemctl disable --now orca-master.target; rm -r /etc/systemd/system/orca-*; systemctl daemon-reload")
    node.sh("dpkg -P orca-master orca-worker orcactl orca-common 2>&1")
    assert not node.sh("ls -d /var/lib/orca /etc/orca /run/orca", check=False)
    # And on a machine that never had a package: keys first, users after them, each file its owner's in the end.
    node.sh("for d in store apiserver scheduler agent keeper proxy; do userdel orca-$d; done; groupdel orca; rm -rf /root/.orca")
    node.sh(f"/usr/local/bin/orcactl init --name n1 --address {node.address}")
    assert node.sh("stat -c %U /etc/orca/keys/apiserver") == "root"
    node.sh("/usr/local/bin/orcactl install-service --start")
    assert node.sh("stat -c %U /etc/orca/keys/apiserver /etc/orca/keys/apiserver/master.key /etc/orca/keys/store.key").split() == ["orca-apiserver", "orca-apiserver", "orca-store"]
    wait_for(lambda: "ready" in node.sh("/usr/local/bin/orcactl nodes", check=False), 30, every=0.2, message="the node is ready")
