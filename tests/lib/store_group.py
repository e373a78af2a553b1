"""Several stores on addresses of this machine, as the masters of one cluster would run them; nothing else of orca runs."""
import json
import pathlib
import re
import signal
import subprocess

from orca import BIN, Cluster, wait_for


class Member:
    """One store. The first founds the cluster, the others wait to be added."""

    def __init__(self, name, first=None):
        self.name = name
        self.cluster = Cluster(start=False)  # keys and node.toml of its own
        self.toml = self.cluster.run / "node.toml"
        self.address = self.cluster.address
        self.process = None
        (self.cluster.run / "log").mkdir(exist_ok=True)
        self.log_path = self.cluster.run / "log/store.log"
        text = self.toml.read_text().replace('"n1"', f'"{name}"')
        own = re.search(r"masters = \[(.*)\]", text).group(1)
        self.key = re.search(r"store_key = '([^']+)'", own).group(1)
        if first:
            founder = re.search(r"masters = \[(.*)\]", first.toml.read_text()).group(1)
            text = text.replace(own, f"{founder}, {own}").replace(self.cluster.id, first.cluster.id)
        self.toml.write_text(text)

    def start(self):
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen([str(BIN / "orca-store"), "-c", str(self.toml)], stderr=log)

    def kill(self, signo=signal.SIGKILL):
        self.process.send_signal(signo)
        return self.process.wait(20)

    def cut_power(self):
        """The next start finds another boot ID, and rebuilds the map."""
        self.kill()
        (self.dir() / "mark").write_text("boot 00000000-0000-0000-0000-000000000000 running\n")

    def close(self):
        if self.process and self.process.poll() is None:
            self.process.kill()
            self.process.wait(20)
        self.cluster.close()

    def ctl(self, *args, check=True, timeout=30):
        done = subprocess.run([str(BIN / "orca-storectl"), "-c", str(self.toml), *args], capture_output=True, text=True, check=False, timeout=timeout)
        if check:
            assert done.returncode == 0, f"{self.name}: storectl {args}: {done.stdout}{done.stderr}"
        return done

    def json(self, *args):
        return json.loads(self.ctl(*args, "-o", "json").stdout)

    def log(self):
        return self.log_path.read_text() if self.log_path.exists() else ""

    def dir(self):
        return pathlib.Path(re.search(r'state_dir = "([^"]+)"', self.toml.read_text()).group(1)) / "store"


class StoreGroup:
    """with StoreGroup(3) as stores: stores.leader().ctl(...)"""

    def __init__(self, count):
        self.members = [Member("m1")]
        try:
            self.members[0].start()
            for i in range(1, count):
                self.add(f"m{i + 1}")
        except BaseException:
            self.show()
            self.close()
            raise

    def add(self, name):
        member = Member(name, self.members[0])
        self.members.append(member)
        member.start()
        self.members[0].ctl("members", "add", "--", name, member.address, member.key)
        return member

    def __enter__(self):
        return self

    def __exit__(self, kind, value, trace):
        if kind:
            self.show()
        self.close()

    def __getitem__(self, i):
        return self.members[i]

    def alive(self):
        return [m for m in self.members if m.process.poll() is None]

    def leader(self, timeout=10):
        """The one that the others follow, too."""
        def find():
            for m in self.alive():
                done = m.ctl("status", "-o", "json", "--timeout", "1", check=False)
                if done.returncode == 0 and json.loads(done.stdout)["leader"]:
                    return m
            return None
        return wait_for(find, timeout, message="a leader")

    def voters(self):
        return [m["name"] for m in self.leader().json("members") if m["role"] != "learner"]

    def show(self):
        for m in self.members:
            print(f"--- {m.name}\n" + "\n".join(m.log().splitlines()[-30:]))

    def close(self):
        for m in self.members:
            m.close()
