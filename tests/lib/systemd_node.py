"""A machine with systemd and Docker for a test: a container made of tests/cluster/node-image.

ORCA_TEST_SYSTEM (debian13, debian12) and ORCA_TEST_FIREWALL (ufw, firewalld, none) choose for the machines whose test does not."""
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import subprocess

from orca import APP, ROOT, wait_for

CAPABILITIES = (
    "AUDIT_CONTROL BLOCK_SUSPEND DAC_READ_SEARCH IPC_LOCK IPC_OWNER LEASE LINUX_IMMUTABLE NET_ADMIN NET_BROADCAST SYS_ADMIN SYS_BOOT SYS_MODULE SYS_NICE "
    "SYS_PACCT SYS_PTRACE SYS_RAWIO SYS_TIME SYS_TTY_CONFIG SYSLOG WAKE_ALARM"
).split()
PARTITION = """table inet partition {
  chain in { type filter hook prerouting priority -310; iifname "eth0" drop; }
  chain out { type filter hook postrouting priority 310; oifname "eth0" drop; }
}
"""
SYSTEM = os.environ.get("ORCA_TEST_SYSTEM", "debian13")
FIREWALL = os.environ.get("ORCA_TEST_FIREWALL", "ufw")
OPEN_PORTS = ("22/tcp", "80/tcp", "443/tcp", "6880/tcp", "6881/tcp", "6883/tcp", "6884-6886/udp")  # as the manual says
CGROUPS = pathlib.Path("/sys/fs/cgroup")
_numbers = itertools.count(1)


def host_docker(*args, check=True, timeout=180, **kwargs):
    done = subprocess.run(["docker", *args], capture_output=True, text=True, check=False, timeout=timeout, **kwargs)
    if check and done.returncode:
        raise AssertionError(f"docker {' '.join(args)}: {done.stderr.strip()}")
    return done.stdout.strip()


def image(system=SYSTEM):
    return subprocess.run([ROOT / "tests/cluster/node-image", system], check=True, capture_output=True, text=True).stdout.strip()


class Network:
    """A network of this process's machines. On the default one, a machine that is switched off and on may get another address.

    It lies outside the ranges from which Docker takes a /16 for each new network."""

    name = f"orca-test-{os.getpid()}"
    subnet = None
    used = 1  # the gateway's

    @classmethod
    def address(cls):
        """For the next machine."""
        first = os.getpid() % 250
        for third in range(first, first + 20) if not cls.subnet else ():
            if host_docker("network", "create", "--label", "orca.test=node", "--subnet", f"10.213.{third % 250}.0/24", cls.name, check=False):
                cls.subnet = f"10.213.{third % 250}"
                break
        assert cls.subnet, "no free subnet for the machines"
        cls.used += 1
        return f"{cls.subnet}.{cls.used}"

    @classmethod
    def remove(cls):
        """Once no machine is left."""
        if cls.subnet and subprocess.run(["docker", "network", "rm", cls.name], capture_output=True, check=False).returncode == 0:
            cls.subnet, cls.used = None, 1


class Machine:
    """What tests do with a machine. Its kind has name, address, command(), copy(), cut_power() and power_on()."""

    def run(self, *args, check=True, data=None, timeout=120):
        return subprocess.run(self.command(args, data is not None), check=check, capture_output=True, input=data, timeout=timeout)

    def sh(self, script, check=True, timeout=120):
        done = self.run("sh", "-c", script, check=False, timeout=timeout)
        if check and done.returncode:
            raise AssertionError(f"{script}: exit status {done.returncode}\n{done.stdout.decode(errors='replace')[-3000:]}{done.stderr.decode(errors='replace')[-3000:]}")
        return done.stdout.decode(errors="replace").strip()

    def write(self, path, text):
        self.run("sh", "-c", f'mkdir -p "$(dirname {path})" && cat >{path}', data=text.encode())

    def load(self, name=APP):
        with subprocess.Popen(["docker", "save", name], stdout=subprocess.PIPE) as saved:
            subprocess.run(self.command(("docker", "load", "-q"), True), stdin=saved.stdout, check=True, capture_output=True)

    def install(self, folder, packages=("orca-common", "orcactl", "orca-worker", "orca-master")):
        files = [str(f) for p in packages for f in pathlib.Path(folder).glob(f"{p}_*.deb")]
        assert len(files) == len(packages), f"{folder}: not one file per package: make deb"
        self.sh("rm -rf /root/debs && mkdir -p /root/debs")
        for f in files:
            self.copy(f, "/root/debs/")
        return self.sh("DEBIAN_FRONTEND=noninteractive dpkg -i /root/debs/*.deb 2>&1", timeout=180)

    def containers(self, label="orca.cluster"):
        """Of orca, without the prune guard: {name: (id, when it was started, pid)}"""
        ids = self.sh(f"docker ps -q --filter label={label}").split()
        if not ids:
            return {}
        found = json.loads(self.sh(f"docker inspect {' '.join(ids)}", check=False) or "[]")  # one may be gone by now
        return {c["Name"]: (c["Id"], c["State"]["StartedAt"], c["State"]["Pid"]) for c in found if not c["Name"].startswith("/orca-keep-")}

    def gateway(self):
        """The address of this machine's host, for servers that a test starts."""
        return self.sh("ip route show default").split()[2]

    def pid(self, daemon):
        return int(self.sh(f"systemctl show -p MainPID --value orca-{daemon}"))

    def enable_firewall(self, firewall):
        """With the documented ports open. ufw opens those of the cluster to the machine's own network only."""
        if firewall == "ufw":
            self.sh("ufw allow 22,80,443/tcp")
            self.admit_servers(self.sh("ip route show dev eth0 scope link").split()[0])
            self.sh("ufw --force enable")
        else:
            assert firewall == "firewalld", f"unknown firewall {firewall}: none, ufw or firewalld"
            self.apt_install("firewalld")
            self.sh(f"systemctl start firewalld && firewall-cmd --permanent {' '.join(f'--add-port={port}' for port in OPEN_PORTS)} && firewall-cmd --reload")

    def admit_servers(self, network):
        """In ufw, whether it is on or not."""
        self.sh(f"ufw allow from {network} to any port 6880,6881,6883 proto tcp && ufw allow from {network} to any port 6884:6886 proto udp")

    def apt_install(self, *arguments):
        self.sh(f"apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends {' '.join(arguments)}", timeout=400)

    def cut_network(self):
        """Nothing gets in or out any more. The machine goes on, and so do its open connections."""
        self.run("nft", "-f", "-", data=PARTITION.encode())

    def heal_network(self):
        self.sh("nft delete table inet partition")


class SystemdNode(Machine):
    """with SystemdNode() as n: n.install(FOLDER); n.sh('systemctl status'); n.load(IMAGE)"""

    def __init__(self, name="n1", volumes=(), keeps_address=False, system=SYSTEM, firewall=FIREWALL):
        """volumes: as `docker run -v` takes them. keeps_address: also when several machines are switched off at once."""
        self.name, self.volumes, self.keeps_address = name, volumes, keeps_address
        self.system, self.firewall = system, firewall
        self.container = f"orca-test-node-{os.getpid()}-{next(_numbers)}"
        self.address = None
        self.validates_responses = "PYTEST_CURRENT_TEST" in os.environ  # benchmarks run without the recorder
        self.is_recording = False

    def __enter__(self):
        args = ["run", "-d", "--name", self.container, "--hostname", self.name, "--cgroupns=host", "-v", "/sys/fs/cgroup:/sys/fs/cgroup:rw", "-v", "/var/lib/docker"]
        args += ["--tmpfs", "/run", "--tmpfs", "/tmp", "--label", "orca.test=node"]
        for option in ("seccomp=unconfined", "apparmor=unconfined", "systempaths=unconfined"):
            args += ["--security-opt", option]
        for capability in CAPABILITIES:
            args += ["--cap-add", capability]
        for volume in self.volumes:
            args += ["-v", volume]
        if pathlib.Path("/dev/net/tun").exists():  # for the agent's checks, and for wireguard-go
            args += ["--device", "/dev/net/tun"]
        name, boot = self.image(), ["/sbin/init"]
        # With cgroup v1 each machine's Docker needs its own parent cgroup: in a shared one, other machines starve its low-priority builds.
        if (CGROUPS / "cpu").is_dir():
            args += ["--cgroup-parent", "/orca-test"]
            boot += [f"systemd.setenv=DOCKER_OPTS=--cgroup-parent=/orca-test/{self.container}"]
        try:
            if self.keeps_address:
                args += ["--ip", Network.address(), "--network", Network.name]
            host_docker(*args, name, *boot)
            wait_for(lambda: self.sh("systemctl is-system-running", check=False) in ("running", "degraded"), 60, every=0.2, message="systemd in a container")
            self.wait_for_docker()
            self.address = host_docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", self.container)
            if self.firewall != "none":
                self.enable_firewall(self.firewall)
            if self.validates_responses:
                from api_responses.machine import start_recording  # benchmarks do not install jsonschema
                start_recording(self.container)
                self.is_recording = True
        except BaseException:
            self.__exit__()
            raise
        return self

    def image(self):
        return image(self.system)

    def wait_for_docker(self):
        wait_for(lambda: self.sh("docker version -f '{{.Server.Version}}'", check=False), 30, every=0.2, message="Docker in a container")

    def cut_power(self):
        """Every process of the machine ends at once, and its address answers nobody."""
        self.kill_with("kill")

    def kill_with(self, *docker_words, check=True):
        """With cgroup v1, a paused process dies only when it is thawed, and the machine's container waits for that."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            kill = pool.submit(host_docker, *docker_words, self.container, check=check)
            while concurrent.futures.wait([kill], 2).not_done:
                for state in CGROUPS.glob(f"freezer/orca-test/{self.container}/*/freezer.state"):
                    with contextlib.suppress(FileNotFoundError):
                        state.write_text("THAWED")
            kill.result()

    def is_off(self):
        """Commands fail a moment earlier, while power_on() would still do nothing."""
        return host_docker("inspect", "-f", "{{.State.Running}}", self.container) == "false"

    def power_on(self):
        host_docker("start", self.container)
        wait_for(lambda: self.sh("systemctl is-system-running", check=False) in ("running", "degraded"), 60, every=0.2, message="systemd in a container")

    def __exit__(self, *_):
        try:
            if self.is_recording:
                from api_responses.machine import collect_recording
                self.is_recording = False
                collect_recording(self.container).close()
        finally:
            self.remove()

    def remove(self):
        self.kill_with("rm", "-fv", check=False)
        for groups in CGROUPS.glob(f"*/orca-test/{self.container}"):
            for group, _, _ in os.walk(groups, topdown=False):
                with contextlib.suppress(OSError):  # a process that is still ending holds it; an empty group costs nothing
                    os.rmdir(group)
        Network.remove()

    def command(self, args, with_input):
        return ["docker", "exec", *(["-i"] if with_input else []), self.container, *args]

    def copy(self, source, to):
        host_docker("cp", str(source), f"{self.container}:{to}")


class BareServer(SystemdNode):
    """A new server with only systemd and curl."""

    def __init__(self, system: str) -> None:
        super().__init__(keeps_address=True, system=system, firewall="none")

    def image(self) -> str:
        return subprocess.run([ROOT / "tests/cluster/install/bare-image", self.system], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def wait_for_docker(self) -> None:
        pass
