"""Three machines with systemd, made from the packages; n1 is the master of a cluster."""
import contextlib
import json
import os
import pathlib
import time

from orca import APP, ROOT, wait_for
from systemd_node import FIREWALL, SYSTEM, SystemdNode

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
NEWER = pathlib.Path(os.environ.get("ORCA_DEBS_NEXT", ROOT / "build/deb-next"))
SPEC = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "NAME.test"
replicas = 3
[service.deploy]
min_ready = "100ms"
"""


def version_of(debs: pathlib.Path) -> str:
    """The version of the packages in a directory, including the package revision."""
    package, = debs.glob("orca-common_*.deb")
    return package.name.split("_")[1]


class Machines:
    def __init__(self, volumes=(), keep_addresses=False, debs=DEBS, system=SYSTEM, firewall=FIREWALL):
        self.debs = debs
        self.n1, self.n2, self.n3 = (SystemdNode(name, volumes, keep_addresses, system, firewall) for name in ("n1", "n2", "n3"))
        self.all = [self.n1, self.n2, self.n3]
        for n in self.all:
            n.validates_responses &= debs == DEBS  # an earlier release has other schemas

    def __enter__(self):
        try:
            self._begin()
        except BaseException:
            self.__exit__()
            raise
        return self

    def _begin(self):
        for n in self.all:
            n.__enter__()
            n.load()
        self.n1.install(self.debs)
        self.n1.sh(f"orcactl init --name n1 --address {self.n1.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in self.n1.sh("orcactl nodes", check=False), 30, every=0.2, message="the master is ready")
        self.n1.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n')

    def __exit__(self, *_):
        with contextlib.ExitStack() as stack:
            for n in self.all:
                stack.callback(n.__exit__)

    def add_by_ssh(self, node):
        """The line that ssh would run goes to a shell on the machine."""
        self.n1.write("/root/bin/ssh", '#!/bin/sh\n[ "$*" = "-- root@n3 sh" ] && cat >/root/line\n')
        self.n1.sh("chmod 755 /root/bin/ssh && PATH=/root/bin:$PATH orcactl node add -y root@n3")
        line = self.n1.run("cat", "/root/line").stdout
        assert node.run("sh", data=line.replace(b"curl", b"false"), check=False).returncode == 1
        node.run("sh", data=line)

    def join(self, node, *options):
        line = self.n1.sh(f"orcactl token create --join --yes {' '.join(options)}").splitlines()[-1]
        assert line.startswith("curl ")
        began = time.monotonic()
        print(node.sh(line.replace("sudo ", "") + " 2>&1"))
        return time.monotonic() - began

    def add_masters(self):
        """n2 and n3 join as masters, and orcactl works on all three."""
        self.n1.sh("systemctl enable -q orca-master.target")
        for node in (self.n2, self.n3):
            line = self.n1.sh("orcactl token create --join --master --yes").splitlines()[-1]
            print(node.sh(line.replace("sudo ", "") + " 2>&1"))
            # The first master's context leads to 127.0.0.1, where every master has its API.
            node.sh("mkdir -p /root/.orca/tokens")
            for file in ("config.json", "tokens/default"):
                node.write(f"/root/.orca/{file}", self.n1.sh(f"cat /root/.orca/{file}"))
            node.sh("chmod 600 /root/.orca/tokens/default")
        wait_for(lambda: self.n1.sh("orcactl master list").count("voter") == 2, 30, every=0.2, message="three voting stores")

    def deploy(self, project):
        self.n1.write(f"/root/infra/services/{project}/service.toml", SPEC.replace("NAME", project))
        return self.n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)

    def restart(self, project):
        """Replaces all instances. Returns a worker that has one then."""
        def is_done():
            service = json.loads(self.n1.sh(f"orcactl inspect {project}/web -o json"))
            return service["rollout"]["state"] == "complete" and len(service["instances"]) == 3
        self.n1.sh(f"orcactl restart {project}/web 2>&1", timeout=90)
        wait_for(is_done, 60, every=0.2, message=f"the restart of {project} is complete")
        return next(n for n in (self.n2, self.n3) if n.name in self.ready_on(project))

    def ready_on(self, project):
        """The nodes of the ready instances."""
        instances = json.loads(self.n1.sh(f"orcactl inspect {project}/web -o json"))["instances"]
        return sorted(i["node"] for i in instances if i["ready"])
