"""An admin's own machine, with orcactl from the build. Its ssh and scp reach machines that are containers by Docker."""
import os
import shlex
import subprocess

from orca import BIN

SSH = """#!/usr/bin/python3
import os, subprocess, sys
words = sys.argv[sys.argv.index("--") + 1:]
machines, inner = MACHINES
if "-G" in sys.argv:
    print(f"user root\\nhostname {words[0].removeprefix('root@')}")
    sys.exit()
if sys.argv[0].endswith("scp"):
    host, folder = words.pop().removeprefix("root@").split(":")
    for file in words:
        subprocess.run(["docker", "exec", "-i", machines[host], "sh", "-c", f"cat >{folder}{os.path.basename(file)}"], stdin=open(file), check=True)
    sys.exit()
host = words[0].removeprefix("root@")
if host not in machines:
    sys.exit(f"ssh: connect to host {host} port 22: No route to host")
os.execvp("docker", ["docker", "exec", "-i", "-e", f"SSH_CONNECTION=192.0.2.1 5000 {inner.get(host, host)} 22", machines[host], *words[1:]])
"""


class Workstation:
    def __init__(self, folder, machines=(), inner=None, ssh_options=()):
        """inner: {address: the machine's own one} for those behind NAT. ssh_options: for the real ssh, which virtual machines have."""
        self.folder, self.home = folder, folder / "home"
        (folder / "bin").mkdir()
        for name in ("ssh", "scp"):
            by_docker = SSH.replace("MACHINES", repr(({m.address: m.container for m in machines}, inner or {})))
            (folder / "bin" / name).write_text(f'#!/bin/sh\nexec /usr/bin/{name} {shlex.join(ssh_options)} "$@"\n' if ssh_options else by_docker)
            (folder / "bin" / name).chmod(0o755)
        self.env = {**os.environ, "PATH": f"{folder}/bin:{BIN}:{os.environ['PATH']}", "ORCA_HOME": str(self.home)}

    def sh(self, script, check=True, timeout=300):
        done = subprocess.run(["sh", "-ec", script], cwd=self.folder, env=self.env, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout, check=False)
        assert not (check and done.returncode), f"{script}: exit status {done.returncode}\n{done.stdout}{done.stderr}"
        return done
