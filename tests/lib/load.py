"""Requests to a service of a machine while something is done with it."""
import re
import subprocess
import tempfile
import time


class Load:
    """with Load(node) as load: …; then load.answered, load.failed (a list of wrk's complaints)

    pause_ms: of each connection after an answer, so that the load leaves the machine time for other work."""

    def __init__(self, node, connections=16, host="web.test", pause_ms=0, timeout=10):
        self.timeout = timeout
        self.node, self.connections, self.host, self.pause_ms = node, connections, host, pause_ms
        self.answered, self.failed, self.text = 0, [], ""

    def __enter__(self):
        self.script = tempfile.NamedTemporaryFile("w", suffix=".lua")  # wrk reads it more than once
        self.script.write(f'wrk.headers["Host"] = "{self.host}"\n' + (f"function delay() return {self.pause_ms} end\n" if self.pause_ms else ""))
        self.script.flush()
        self.process = subprocess.Popen(["wrk", "-t1", f"-c{self.connections}", "-d600s", "--timeout", f"{self.timeout}s", "-s", self.script.name, f"http://{self.node.address}/"],
                                        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        time.sleep(0.5)
        return self

    def __exit__(self, *_):
        time.sleep(0.5)
        self.process.send_signal(2)
        self.text = self.process.communicate(timeout=30)[0]
        self.script.close()
        found = re.search(r"(\d+) requests in", self.text)
        self.answered = int(found.group(1)) if found else 0
        self.failed = re.findall(r"(?:Socket errors|Non-2xx).*", self.text)
