"""A master and a worker with a busybox web server each, of one project: what its containers reach, and which faults the agents have found."""
import re
from typing import Any

CLIENT_IMAGE = "orca-test/busybox:1"
SERVICE = """[[service]]
name = "on-{node}"
image = "{image}"
command = ["/bin/busybox", "httpd", "-f", "-p", "8080", "-h", "/bin"]
port = 8080
domain = "{node}.test"
stop_grace = "0s"
[service.placement]
node = "{node}"
[service.deploy]
min_ready = "100ms"
"""
FAULT = re.compile(r'msg="node check (failed|recovered|is flapping)" fault="(.*?)"(?: peer=(\S+))?(?: remedy="(.*)")?(?: failures=\d+)?$', re.MULTILINE)


class NodePair:
    """n1, n2: a Machine each."""

    def __init__(self, n1: Any, n2: Any) -> None:
        self.n1, self.n2 = n1, n2
        self.all = (n1, n2)

    def join(self, address: str) -> None:
        line = self.n1.sh("orcactl token create --join --yes").splitlines()[-1].split()[-1]
        self.n2.sh(f"orcactl join --name n2 --address {address} {line} 2>&1")

    def deploy(self, cluster: str = "", timeout: int = 120) -> None:
        """cluster: more of cluster.toml."""
        self.n1.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n{cluster}')
        self.n1.write("/root/infra/services/shop/service.toml", "".join(SERVICE.format(node=n.name, image=CLIENT_IMAGE) for n in self.all))
        self.n1.sh("orcactl -C /root/infra deploy 2>&1", timeout=timeout)

    @staticmethod
    def container(node: Any) -> str:
        return str(node.sh(f"docker ps -q --filter label=orca.service=on-{node.name}"))

    def fetches(self, node: Any, host: str) -> bool:
        """Whether the node's container gets a file of many packets."""
        command = f"docker exec {self.container(node)} /bin/busybox timeout 5 /bin/busybox wget -q -O /dev/null http://{host}/busybox"
        return bool(node.run("sh", "-c", command, check=False).returncode == 0)

    def works(self) -> bool:
        """Whether each container reaches the other by name, and each proxy the other node's container."""
        for node, other in (self.all, self.all[::-1]):
            status = node.sh(f"curl -s -m 3 -o /dev/null -w '%{{http_code}}' -H 'Host: {other.name}.test' http://127.0.0.1/busybox", check=False)
            if status != "200" or not self.fetches(node, f"on-{other.name}:8080"):
                return False
        return True

    @staticmethod
    def findings(node: Any) -> list[tuple[str, str, str, str]]:
        """All that the agent's present process has logged: ("failed", "recovered" or "is flapping", text, peer, remedy)."""
        return FAULT.findall(node.sh(f"journalctl -o cat _PID={node.pid('agent')}"))

    def faults(self, node: Any, flapping: bool = True) -> str:
        """The text and remedy of each fault that holds now, one a line. A flapping fault's state is unknown until it has been stable for a minute."""
        states = {peer or text: (state, text, remedy) for state, text, peer, remedy in self.findings(node)}
        listed = ("failed", "is flapping") if flapping else ("failed",)
        return "\n".join(f"{text}: {remedy}" for state, text, remedy in states.values() if state in listed)
