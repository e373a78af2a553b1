"""docs/services/containers.md: what the program in a container sees of Docker's options, secrets in its arguments, and host paths."""
import os
import platform
import subprocess

import pytest
from container_probe import APPLETS, check_names, check_own_servers, named_services, service
from docker_images.package_image import package_image
from orca import Cluster, busybox_image, docker, wait_for

IMAGE = f"orca-test/options:run-{os.getpid()}"
WITH_CHECK = f"orca-test/options-check:run-{os.getpid()}"
WITH_KNOT = f"orca-test/options-knot:run-{os.getpid()}"
NATIVE, FOREIGN = ("amd64", "arm64") if platform.machine() == "x86_64" else ("arm64", "amd64")
VALUE = "it's \"$x\" ${y}"
PLAIN = f"""
ulimits = {{ nofile = 4096, core = 0, nproc = {{ soft = 1024, hard = 2048 }} }}
security_opt = ["no-new-privileges:true"]
read_only = true
init = true
tmpfs = ["/scratch", "/run:size=1m,mode=1777"]
extra_hosts = ["printer:192.0.2.7", "v6=[::1]"]
sysctls = {{ "net.core.somaxconn" = "2000", "kernel.msgmax" = "9000" }}
cap_drop = ["all"]
group_add = ["44"]
hostname = "queue"
domainname = "example.com"
dns_search = ["corp.test"]
dns_opt = ["timeout:2"]
oom_score_adj = 500
platform = "linux/{NATIVE}"
secret_files = ["WORD"]
mounts = [{{ source = "services/plain/conf", target = "/etc/conf", template = true }}]
resources = {{ memory = "64Mi", memory_swap = "128Mi", cpu_shares = 512, cpuset = "0" }}
"""


@pytest.fixture(scope="module")
def image():
    busybox_image(IMAGE, *APPLETS)
    yield
    docker("rmi", "-f", IMAGE, WITH_CHECK, WITH_KNOT, check=False)


@pytest.fixture(scope="module")
def c(image):
    with Cluster() as cluster:
        cluster.ctl("secrets", "set", "WORD", VALUE, "--all-projects")
        yield cluster


@pytest.fixture(autouse=True)
def own_services(c):
    yield
    for file in c.infra.glob("services/*/service.toml"):
        file.unlink()


def set_policy(c, text):
    (c.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n[policy]\n{text}\n')


def container(c, name, sidecar=None):
    return next(one for one in c.running(name) if one["Config"]["Labels"].get("orca.container") == sidecar)


def inside(c, name, script, sidecar=None):
    command = ["docker", "exec", container(c, name, sidecar)["Id"], "/bin/sh", "-c", script]
    return subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout


def status(c, name, sidecar=None):
    return {key: value.split() for key, value in (line.split(":") for line in inside(c, name, "cat /proc/self/status", sidecar).splitlines())}


@pytest.mark.main("services/containers")
def test_plain_options_reach_the_program(c):
    (c.infra / "services/plain").mkdir(parents=True)
    (c.infra / "services/plain/conf").write_text("word=${secrets.WORD}")
    c.deploy("plain", service(IMAGE, "app", PLAIN))
    facts = status(c, "plain/app")
    assert (facts["NoNewPrivs"], int(facts["CapBnd"][0], 16), facts["Cpus_allowed_list"]) == (["1"], 0, ["0"]) and "44" in facts["Groups"]
    seen = inside(c, "plain/app", "ulimit -n; ulimit -Su; ulimit -Hu; hostname; hostname -f; cd /proc; cat sys/net/core/somaxconn sys/kernel/msgmax "
                                  "1/oom_score_adj 1/comm; touch /x || echo read-only; touch /scratch/x /run/x && echo written")
    assert seen.split() == ["4096", "1024", "2048", "queue", "queue.example.com", "2000", "9000", "500", "docker-init", "read-only", "written"]
    assert inside(c, "plain/app", "cat /run/secrets/WORD /etc/conf") == f"{VALUE}word={VALUE}"
    files = inside(c, "plain/app", "cat /etc/hosts /etc/resolv.conf /proc/mounts")
    assert all(part in files for part in ("192.0.2.7\tprinter", "::1\tv6", "search corp.test", "timeout:2", "size=1024k")), files
    host = container(c, "plain/app")["HostConfig"]
    assert host["CpuShares"] == 512 and host["MemorySwap"] in (128 << 20, -1)  # -1: this kernel counts no swap


@pytest.mark.long
def test_a_platform_keeps_a_service_off_other_nodes(c):
    c.deploy("foreign", service(IMAGE, "app", f'platform = "linux/{FOREIGN}"'), "--no-wait")
    wait_for(lambda: any(FOREIGN in one["reason"] for one in c.instances("app?project=foreign")), message="it says which nodes it needs")
    assert not c.containers("foreign/app")


@pytest.mark.long
def test_what_weakens_isolation_runs_with_the_lines_that_the_refusal_prints(c):
    text = service(IMAGE, "vpn", """caps = ["net_admin"]
sysctls = { "net.ipv4.ip_forward" = "1" }
mac_address = "02:00:00:00:00:2a"
security_opt = ["seccomp:unconfined", "apparmor=unconfined", "label=disable", "systempaths=unconfined"]
device_cgroup_rules = ["c 1:11 r"]
devices = ["/dev/net"]
oci_runtime = "runc"
ipc = "none"
mounts = ["/dev/zero:/dev/blank", "/sys:/sys:ro"]
[[service.containers]]
name = "side"
image = "%s"
pid = "host"
uts = "host"
caps = ["CAP_SYS_PTRACE"]
workdir = "/bin"
shm_size = "1Mi"
read_only = true
secret_files = ["WORD"]
labels = { "traefik.http.routers.a.tls.domains[0].main" = "a" }
command = ["/bin/sh", "-c", 'echo "got $0"; exec sleep 9999', "${secrets.WORD}"]""" % IMAGE)
    refused = c.deploy("weak", text, check=False)
    lines = {line.split("cluster.toml: ")[1] for line in refused.stderr.splitlines() if "add to [policy]" in line}
    assert refused.returncode == 1 and 'allow_caps = ["NET_ADMIN", "SYS_PTRACE"]' in lines, refused.stderr
    set_policy(c, "\n".join(lines))
    c.deploy("weak", text)
    facts = status(c, "weak/vpn")
    assert int(facts["CapBnd"][0], 16) >> 12 & 1 and facts["Seccomp"] == status_of_host("Seccomp")
    seen = inside(c, "weak/vpn", "cat /proc/sys/net/ipv4/ip_forward; busybox ip link; test -c /dev/blank -a -c /dev/net/tun && echo devices; cat /proc/mounts")
    assert seen.startswith("1\n") and "02:00:00:00:00:2a" in seen and "\ndevices\n" in seen and "/dev/shm" not in seen and "/proc/sys " not in seen, seen
    seen = inside(c, "weak/vpn", "pwd; hostname; busybox readlink /proc/self/ns/pid; touch /x || echo read-only; cat /run/secrets/WORD", "side")
    assert seen.split("\n") == ["/bin", platform.node(), os.readlink("/proc/self/ns/pid"), "read-only", VALUE]
    assert "size=1024k" in inside(c, "weak/vpn", "busybox grep /dev/shm /proc/mounts", "side") and not inside(c, "weak/vpn", "cat /run/secrets/WORD")
    assert container(c, "weak/vpn", "side")["Config"]["Labels"]["traefik.http.routers.a.tls.domains[0].main"] == "a"
    wait_for(lambda: f"got {VALUE}" in c.ctl("logs", "weak/vpn", "--container", "side").stdout, message="the sidecar's argument")
    c.ctl("rm", "weak/vpn", "--yes")
    wait_for(lambda: not c.containers("weak/vpn"), message="its containers are gone")


@pytest.mark.long
def test_a_sidecar_that_keeps_crashing_fails_the_deploy_or_the_status(c):
    def with_worker(script):
        sidecar = f'[[service.containers]]\nname = "worker"\nimage = "{IMAGE}"\nstop_signal = "SIGKILL"\ncommand = ["/bin/sh", "-c", "{script}"]\n'
        return f'[[service]]\nname = "web"\nimage = "{IMAGE}"\nstop_signal = "SIGKILL"\ncommand = ["sleep", "9999"]\n{sidecar}'

    c.deploy("side", with_worker("exec sleep 9999"))
    old = container(c, "side/web", "worker")["Id"]

    failed = c.deploy("side", with_worker("sleep 1; exit 3"), check=False, timeout=200)
    assert failed.returncode == 1 and "sidecar worker: exit code 3" in failed.stdout + failed.stderr, failed
    assert docker("inspect", "-f", "{{.State.Running}}", old).strip() == "true"

    c.deploy("side", with_worker("sleep 8; exit 4"))
    wait_for(lambda: "the sidecar keeps crashing (exit code 4)" in c.ctl("status", check=False).stdout, 90, every=1, message="status names it")
    c.ctl("rm", "side/web", "--yes")


def status_of_host(key):
    with open("/proc/self/status") as lines:
        return next(line.split()[1:] for line in lines if line.startswith(key + ":"))


@pytest.mark.long
def test_a_terminal_keeps_a_shell_alive_and_has_a_log(c):
    script = "echo first; busybox printf '%040000d\\n' 7; echo last >&2; exec sh"
    c.deploy("tty", service(IMAGE, "console", 'tty = true\nstdin_open = true', script))
    wait_for(lambda: "last" in c.ctl("logs", "tty/console").stdout, message="its log")
    assert [line.split()[-1] for line in c.ctl("logs", "tty/console").stdout.splitlines()[:3]] == ["first", "7".zfill(40000), "last"]
    assert c.ctl("exec", "tty/console", "--", "busybox", "readlink", "/proc/1/fd/0").stdout == "/dev/pts/0\n"
    assert [(one["ready"], one["restarts"]) for one in c.instances("console?project=tty")] == [(True, 0)]


@pytest.mark.long
def test_the_check_and_the_entrypoint_of_an_image_can_be_taken_away(c):
    made = subprocess.run(["docker", "create", IMAGE], capture_output=True, text=True, check=True).stdout.strip()
    docker("commit", "--change", 'HEALTHCHECK --interval=1s CMD ["/bin/busybox", "false"]', "--change", 'ENTRYPOINT ["/missing"]', made, WITH_CHECK)
    docker("rm", made)
    text = service(WITH_CHECK, "off", 'entrypoint = [""]\nimage_healthcheck = false') + service(WITH_CHECK, "on", 'entrypoint = [""]')
    c.deploy("check", text, "--no-wait")
    wait_for(lambda: [one["ready"] for one in c.instances("off?project=check")] == [True], message="it is ready without a check")
    wait_for(lambda: any("exit" in one["reason"] and not one["ready"] for one in c.instances("on?project=check")), message="the other one's check fails")


@pytest.mark.long
def test_secrets_in_arguments_and_probes(c):
    c.ctl("secrets", "set", "OWN", VALUE, "-p", "args")
    assert c.api("PUT", "/api/v1/secrets/EMPTY?project=args", {"value": ""}).status == 200
    c.deploy("args", service(IMAGE, "app", """entrypoint = ["sh", "-c", 'busybox printf "[%s]" "$@" >/got; exec sleep 9999', "app"]
command = ["--password=${secrets.OWN}", "${secrets.EMPTY}", "$${secrets.OWN}"]
env = { P = "${secrets.OWN}" }
readiness = { exec = ["sh", "-c", 'test "$P" = "$0" -a -z "$1$2" -a "$3" = "$${4:-$3}" -a ! -e /fail || { echo "wrong: $0"; exit 1; }', \
"${secrets.OWN}", "${secrets.EMPTY}", "", "x"], interval_secs = 1, failure_threshold = 1 }""".replace("\\\n", ""), ""))
    assert inside(c, "args/app", "cat /got") == f"[--password={VALUE}][][${{secrets.OWN}}]"
    # The probe keeps the value of the container's creation, also in another agent.
    c.ctl("secrets", "set", "OWN", "second-value", "-p", "args")
    wait_for(lambda: "secrets have changed" in c.ctl("status", check=False).stdout, message="the instance is outdated")
    c.kill("agent")
    inside(c, "args/app", "touch /fail")
    wait_for(lambda: any("wrong: " + "*" * len(VALUE) in one["reason"] for one in c.instances("app?project=args")), 40, message="the probe fails, and hides the value")
    inside(c, "args/app", "busybox rm /fail")
    wait_for(lambda: c.instances("app?project=args")[0]["ready"], message="it passes with the first value")
    c.write("args", service(IMAGE, "broken", 'command = ["${secrets.OWN}"]', ""))
    c.ctl("-C", str(c.infra), "deploy", "--no-wait")
    wait_for(lambda: any("contains a secret" in one["reason"] for one in c.instances("broken?project=args")), message="it can't start")
    said = c.logs() + "".join(c.ctl(*words, check=False).stdout for name in ("args/app", "args/broken") for words in (("inspect", name), ("explain", name), ("events",)))
    assert "second-value" not in said and "it's \"$x" not in said and "it's \\\"$x" not in said


@pytest.mark.long
def test_a_missing_host_path_is_made_only_while_it_has_had_no_data(c, tmp_path):
    box = tmp_path / "allowed/deep/box"
    (tmp_path / "linked").mkdir()
    (tmp_path / "linked/link").symlink_to(tmp_path / "outside")
    set_policy(c, f'allow_host_paths = ["{tmp_path}/allowed", "{tmp_path}/linked"]')
    c.deploy("paths", service(IMAGE, "app", f'mounts = ["{box}:/box", "{tmp_path}/allowed/conf:/conf:ro"]', "echo data >/box/file; exec sleep 9999"))
    assert (tmp_path / "allowed/conf").is_dir()
    wait_for((box / "file").exists, message="its data")
    box.rename(box.with_name("away"))
    c.ctl("restart", "paths/app")
    wait_for(lambda: any("is not recreated" in one["reason"] for one in c.instances("app?project=paths")), message="a refusal")
    c.deploy("paths", service(IMAGE, "link", f'mounts = ["{tmp_path}/linked/link/new:/box"]'), "--no-wait")
    wait_for(lambda: any("prepare" in one["reason"] for one in c.instances("link?project=paths")), message="a link that leads nowhere is refused")
    assert not box.exists() and not (tmp_path / "outside").exists()


@pytest.mark.long
def test_names_where_the_proxy_answers_on_one_machine(image):
    with Cluster(start=False) as local:
        config = local.run / "node.toml"
        config.write_text(config.read_text().replace("[node]\n", "[node]\nlocal_dns = true\n"))
        local.start()
        try:
            def run(name, script):
                return inside(local, f"shop/{name}", script)

            local.deploy("shop", named_services(package_image(WITH_KNOT, "knot")), "--no-wait")
            wait_for(lambda: sum(one["State"]["Running"] for one in local.containers()) == 6, 60, every=0.2, message="all run")
            check_names(run, wait_for)
            address = wait_for(lambda: local.instances("resolver?project=shop")[0]["address"])
            local.deploy("shop", service(IMAGE, "own", f'dns = ["{address}"]\ndns_opt = ["ndots:2"]'))
            check_own_servers(run, "own")
        finally:
            local.stop()
            for line in subprocess.run(["nft", "list", "tables"], capture_output=True, text=True, check=True).stdout.splitlines():
                if f"orca-{local.id[:8]}" in line:
                    subprocess.run(["nft", "delete", *line.split()], check=True)
