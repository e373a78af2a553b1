"""A virtual machine with Debian 13 and its own kernel, made of tests/cluster/vm-image, in the network of the test's other machines.

It is reached by ssh. Without KVM qemu emulates the processor, and everything takes about ten times as long."""
import itertools
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
from typing import Optional, Union

from orca import ROOT, wait_for
from systemd_node import Machine, Network, host_docker

BOOT_SECONDS = 600
# loglevel=7 makes the kernel print the call traces of hung tasks. CPU vulnerability mitigations are off because they slow down emulated system calls.
KERNEL_OPTIONS = "root=/dev/vda rw console=ttyS0 quiet loglevel=7 net.ifnames=0 mitigations=off"
_numbers = itertools.count(1)


def _host(*argv: Union[str, pathlib.Path]) -> str:
    return subprocess.run(argv, check=True, stdout=subprocess.PIPE, text=True, timeout=1200).stdout.strip()


def _accelerator() -> str:
    has_kvm = re.search(r"\b(vmx|svm)\b", pathlib.Path("/proc/cpuinfo").read_text()) and os.access("/dev/kvm", os.R_OK | os.W_OK)
    return "kvm" if has_kvm else "tcg"


class VirtualMachine(Machine):
    """with VirtualMachine("n1") as n: n.prepare(); n.sh("uname -r")"""

    def __init__(self, name: str) -> None:
        self.name = name
        self.image = pathlib.Path(_host(ROOT / "tests/cluster/vm-image"))
        self.tap = f"orcavm{os.getpid() % 100000}-{next(_numbers)}"
        self.folder = tempfile.TemporaryDirectory(prefix="orca-vm-", dir="/var/tmp")
        self.disk, self.console = (pathlib.Path(self.folder.name, file) for file in ("disk.img", "console"))
        self.qemu: Optional[subprocess.Popen[bytes]] = None
        self.ssh_options = ["-F", "none", "-i", str(self.image / "key"), *(f"-o{option}" for option in (
            "BatchMode=yes", "StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "LogLevel=ERROR", "ConnectTimeout=20", "ServerAliveInterval=10"))]

    def __enter__(self) -> "VirtualMachine":
        try:
            self.address = Network.address()
            bridge = "br-" + host_docker("network", "inspect", "-f", "{{.Id}}", Network.name)[:12]
            _host("ip", "tuntap", "add", "mode", "tap", "name", self.tap)
            _host("ip", "link", "set", self.tap, "master", bridge, "up")
            _host("cp", "--sparse=always", self.image / "disk.img", self.disk)
            self._start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.cut_power()
        subprocess.run(["ip", "link", "delete", self.tap], capture_output=True, check=False)  # it may not have been made
        self.folder.cleanup()
        Network.remove()

    def _start(self) -> None:
        network, _, last = self.address.rpartition(".")
        kernel_options = f"{KERNEL_OPTIONS} systemd.hostname={self.name} ip={self.address}::{network}.1:255.255.255.0:{self.name}:eth0:off"
        self.qemu = subprocess.Popen([
            "qemu-system-x86_64", "-accel", _accelerator(), "-cpu", "Westmere", "-m", "2048", "-nodefaults", "-display", "none", "-serial", f"file:{self.console}",
            "-kernel", self.image / "vmlinuz", "-initrd", self.image / "initrd.img", "-append", kernel_options, "-device", "virtio-rng-pci",
            "-drive", f"file={self.disk},format=raw,if=virtio,cache=unsafe",  # the host is not cut off: what the guest has written stays
            "-netdev", f"tap,id=lan,ifname={self.tap},script=no,downscript=no", "-device", f"virtio-net-pci,netdev=lan,romfile=,mac=52:54:00:00:00:{int(last):02x}"],
            stdin=subprocess.DEVNULL)

    def prepare(self) -> None:
        """After the first boot: the host's name servers, ufw, and no further packages, since indexing the manuals would take minutes."""
        self.wait_until_up()
        resolver = next(path for path in map(pathlib.Path, ("/run/systemd/resolve/resolv.conf", "/etc/resolv.conf")) if path.exists())
        self.write("/etc/resolv.conf", resolver.read_text())
        self.write("/etc/apt/apt.conf.d/90tests", 'APT::Install-Recommends "false";\n')
        self.enable_firewall("ufw")

    def persist_journal(self) -> None:
        """Makes `journalctl --boot=-1` work after a reboot. The image stores the journal in memory."""
        self.write("/etc/systemd/journald.conf.d/zz-persistent.conf", "[Journal]\nStorage=persistent\n")
        self.sh("systemctl restart systemd-journald && journalctl --flush && ls /var/log/journal/*/system.journal")

    def wait_until_up(self) -> None:
        def is_up() -> bool:
            assert self.qemu and self.qemu.poll() is None, "qemu has ended"
            return self.sh("systemctl is-system-running --wait", check=False, timeout=BOOT_SECONDS) in ("running", "degraded")
        try:
            wait_for(is_up, BOOT_SECONDS, every=3, message=f"{self.name} has booted")
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.console.read_text(errors='replace')[-8000:]}") from None

    def cut_power(self) -> None:
        """What its kernel has not written to the disk is lost."""
        if self.qemu:
            self.qemu.kill()
            self.qemu.wait()
        self.qemu = None
        self.forget_connection()

    def power_on(self) -> None:
        self._start()
        self.wait_until_up()

    def forget_connection(self) -> None:
        """Commands share one connection, which would hang after a reboot."""
        subprocess.run(["ssh", "-F", "none", "-S", f"{self.folder.name}/ssh", "-O", "exit", self.name], capture_output=True, check=False)  # there may be none

    def command(self, args: tuple[str, ...], with_input: bool) -> list[str]:
        shared = ["-S", f"{self.folder.name}/ssh", "-oControlMaster=auto", "-oControlPersist=600"]
        return ["ssh", *self.ssh_options, *shared, *([] if with_input else ["-n"]), f"root@{self.address}", shlex.join(args)]

    def copy(self, source: Union[str, pathlib.Path], to: str) -> None:
        file = pathlib.Path(source)
        self.run("install", "-m", f"{file.stat().st_mode & 0o777:o}", "/dev/stdin", to + file.name if to.endswith("/") else to, data=file.read_bytes())
