"""A router that gives machines a private network and translates a public address to each, as the large clouds do."""
import os
import subprocess
from typing import Any

PRIVATE = "172.16.77"  # outside Docker's address pools: the host masquerades packets from its Docker networks' subnets


def docker(*args: str, check: bool = True) -> None:
    done = subprocess.run(["docker", *args], capture_output=True, text=True, check=False, timeout=120)
    assert not (check and done.returncode), f"docker {args[0]}: {done.stderr}"


class NatRouter:
    """with NatRouter(…) as router: router.hide(machine, ADDRESS), for machines on that Docker network, a /24."""

    def __init__(self, image: str, network: str, address: str) -> None:
        self.image, self.network, self.address = image, network, address
        self.container = f"orca-test-router-{os.getpid()}"
        self.inner: dict[str, str] = {}  # public address: private address

    def __enter__(self) -> "NatRouter":
        docker("run", "-d", "--name", self.container, "--label", "orca.test=node", "--cap-add", "NET_ADMIN", "--sysctl", "net.ipv4.ip_forward=1",
               "--ip", self.address, "--network", self.network, self.image, "sleep", "infinity")
        try:
            self.sh(f"""ip address add {PRIVATE}.1/24 dev eth0
                nft 'add table ip router
                add chain ip router inward {{ type nat hook prerouting priority -100; }}
                add chain ip router outward {{ type nat hook postrouting priority 100; }}
                add chain ip router closed {{ type filter hook prerouting priority -200; }}
                add chain ip router own {{ type filter hook output priority 0; }}
                add rule ip router own icmp type redirect drop'""")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        docker("rm", "-f", self.container, check=False)

    def sh(self, script: str) -> None:
        docker("exec", self.container, "sh", "-ec", script)

    def hide(self, machine: Any, public: str) -> None:
        """machine.address becomes this free address of the network, which the machine itself neither has nor reaches."""
        inner = f"{PRIVATE}.{11 + len(self.inner)}"
        self.sh(f"""ip address add {public}/24 dev eth0
            nft add rule ip router inward ip daddr {public} dnat to {inner}
            nft add rule ip router outward ip saddr {inner} snat to {public}
            nft add rule ip router closed ip saddr {inner} ip daddr {public} drop""")
        machine.sh(f"ip -4 address flush dev eth0 && ip address add {inner}/24 dev eth0 && ip route add default via {PRIVATE}.1")
        machine.address = public
        self.inner[public] = inner
