"""A machine with systemd whose installed agent gets its orders from tests/tools/agent-drive.c, for what two nodes do together without masters."""
import queue
import subprocess
import threading

from agent_node import parse_drive_line
from orca import ROOT, wait_for
from systemd_node import SystemdNode, host_docker

CLUSTER = "c0ffee00-0000-4000-8000-000000000001"
IMAGE = "orca-test/busybox:1"


class DrivenNode(SystemdNode):
    """with DrivenNode("n1") as n: n.begin(DEBS); n.send("overlay", …); n.running("shop/web.1")"""

    def __enter__(self):
        self.drive, self.lines, self.said = None, queue.Queue(), []
        return super().__enter__()

    def __exit__(self, *why):
        if self.drive:
            self.drive.kill()
            self.drive.wait()
        super().__exit__(*why)

    def begin(self, debs, image=IMAGE):
        self.install(debs, ("orca-common", "orca-worker"))
        self.load(image)
        self.copy(ROOT / "build/tests/agent-drive", "/root/agent-drive")
        self.drive = subprocess.Popen(["docker", "exec", "-i", self.container, "/root/agent-drive", "/root/drive", self.name, CLUSTER, self.address, "6881", "/run/docker.sock"],
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        threading.Thread(target=lambda: [self.lines.put(line) for line in self.drive.stdout], daemon=True).start()
        self.wait(lambda kind, _: kind == "listening", "the master listens")
        self.sh("sed -e 's#/root/drive/state#/var/lib/orca#; s#/root/drive/run#/run/orca#; s#/root/drive/keys#/etc/orca/keys#' /root/drive/node.toml >/etc/orca/node.toml && "
                "cp /root/drive/keys/agent* /etc/orca/keys/ && systemd-tmpfiles --create orca.conf && systemctl start orca-agent")

    def send(self, *words):
        self.drive.stdin.write(" ".join(str(w) for w in words) + "\n")
        self.drive.stdin.flush()

    def spec(self, project, text, revision=1):
        path = f"/root/{project}-{revision}.toml"
        self.write(path, text)
        self.send("spec", path, revision, project)

    def wait(self, match, message, timeout=30, since=0):
        def found():
            self._take()
            return next((found for line in self.said[since:] for kind, value in line.items() if (found := match(kind, value))), None)
        return wait_for(found, timeout, message=f"{self.name}: {message}")

    def mark(self):
        """What is said from here on."""
        self._take()
        return len(self.said)

    def _take(self):
        while not self.lines.empty():
            self.said.append(parse_drive_line(self.lines.get_nowait()))

    def running(self, instance, since=0, **want):
        """The instance's address, once it runs."""
        return self.wait(lambda kind, v: kind == "status" and v["id"] == instance and v["phase"] == "running" and all(v[k] == w for k, w in want.items()) and v["address"],
                         f"{instance} runs", since=since)

    def container_of(self, instance):
        return f"orca-{CLUSTER[:8]}-{self.name}.{instance.replace('/', '.')}"

    def inside(self, instance, *command, check=False):
        """Runs a command in an instance's container."""
        return self.run("docker", "exec", self.container_of(instance), *command, check=check, timeout=30)

    def reboot(self):
        """Without its master, which is not started again."""
        self.drive.kill()
        self.drive.wait()
        host_docker("restart", "-t", "20", self.container)
        wait_for(lambda: self.sh("systemctl is-system-running", check=False) in ("running", "degraded"), 60, every=0.2, message="systemd in a container")
        assert self.address in self.sh("hostname -I").split(), "a node that reboots needs keeps_address"
