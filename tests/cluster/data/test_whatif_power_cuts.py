"""What `whatif node-down` predicts is what clients experience when that node loses power, for every kind of service and each of three masters."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import time

import pytest
from databases.cluster import CLUSTER, cut_power, three_members
from machines import Machines
from orca import APP, ROOT, busybox_image, docker, wait_for
from volume_users import MEMBER_PROGRAMS, members

pytestmark = pytest.mark.long
BUSYBOX = f"orca-test/whatif-{os.getpid()}:1"
WINDOW = 75  # seconds of observation after a power cut
SECONDS = 60  # the longest downtime that counts as "seconds"
NO_DOWNTIME = 10  # requests may go to the lost node until its loss is noticed
HOST_PORT, NODE_PORT = 9001, 31001
WEB = {
    "single": f'image = "{APP}"',
    "replicated": f'image = "{APP}"\nreplicas = 3',
    "built": 'build = { in_infra = true, context = "app" }',
    "pushed": 'image = "kinds/pushed:1"',
    "volume": f'image = "{APP}"\nvolumes = ["plain:/data"]',
    "standby": f'image = "{APP}"\nvolumes = [{{ source = "copied", target = "/data", replicate = "30s" }}]',
    "pinned": f'image = "{APP}"\nplacement = {{ node = "n2" }}',
    "labeled": f'image = "{APP}"\nplacement = {{ labels = {{ disk = "ssd" }} }}',
    "anchored": f'image = "{APP}"\nanchor = "volume"',
    "dependent": f'image = "{APP}"\ndepends_on = ["pinned"]\nplacement = {{ labels = {{ front = "yes" }} }}',
    "host-port": f'image = "{APP}"\nhost_port = {HOST_PORT}',
    "node-port": f'image = "{APP}"\nnode_port = {NODE_PORT}',
}
JOBS = {"anywhere": "", "bound": 'placement = { node = "n3" }'}


def spec():
    text = "".join(f'[[service]]\nname = "{name}"\nport = 8080\ndomain = "{name}.test"\ndeploy = {{ min_ready = "0s" }}\n{keys}\n' for name, keys in WEB.items())
    text += members(BUSYBOX, name="members", more='port = 8080\ndomain = "members.test"')
    return text + "".join(f'[[job]]\nname = "{name}"\nimage = "{BUSYBOX}"\ncommand = ["sleep", "0"]\nschedule = "*/15 * * * * *"\n{keys}\n' for name, keys in JOBS.items())


def responds(address, port, host, path="/"):
    with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(http.client.HTTPConnection(address, port, timeout=2)) as connection:
        connection.request("GET", path, headers={"Host": host})
        return connection.getresponse().status == 200
    return False


def downtime(probe, since):
    """Returns the longest time without a response, or None if there was none in the second half of the window."""
    times = [since]
    while time.time() < since + WINDOW:
        if probe():
            times.append(time.time())
        time.sleep(0.5)
    times.append(time.time())
    return max(b - a for a, b in zip(times, times[1:])) if times[-2] > since + WINDOW / 2 else None


def holds(prediction, seconds):
    if prediction.startswith("until"):
        return seconds is None
    if seconds is None:
        return False
    if prediction.startswith("no"):
        return seconds <= NO_DOWNTIME
    return seconds <= (30 if prediction == "up to 30 seconds" else SECONDS)


class Site:
    def __init__(self, machines, with_postgres):
        self.machines, self.lost = machines, None
        self.db = three_members(machines) if with_postgres else None
        if not self.db:
            machines.add_masters()
        self.floating_ip = machines.n1.address.rpartition(".")[0] + ".77"
        self.affected = set()

    def ctl(self, words, check=True):
        node = next(node for node in self.machines.all if node is not self.lost)
        return node.sh(f"orcactl -C /root/infra {words}", check=check, timeout=900)

    def json(self, words):
        return json.loads(self.ctl(f"{words} -o json", check=False) or "null")

    def deploy(self):
        n1 = self.machines.n1
        busybox_image(BUSYBOX, *MEMBER_PROGRAMS)
        for node in self.machines.all:
            node.load(BUSYBOX)
        docker("rmi", "-f", BUSYBOX)

        n1.write("/root/infra/app/Dockerfile", 'FROM scratch\nCOPY app /app\nENV TEXT=built\nENTRYPOINT ["/app"]\n')
        n1.copy(ROOT / "build/tests/image/app", "/root/infra/app/app")
        n1.sh("tar -C /root/infra/app -c app | docker import --change 'ENTRYPOINT [\"/app\"]' - kinds/pushed:1 && docker save -o /root/pushed.tar kinds/pushed:1 && docker rmi kinds/pushed:1")
        self.ctl("image push kinds/pushed:1 -p kinds --archive /root/pushed.tar")

        n1.write("/root/infra/cluster.toml", f'{CLUSTER}[[address]]\nip = "{self.floating_ip}"\n')
        n1.write("/root/infra/services/kinds/service.toml", spec())
        self.ctl("node label n3 disk=ssd")
        self.ctl("node label n2 front=yes")
        self.ctl("deploy 2>&1")
        self.ctl("node label n3 front=yes")  # `dependent` is on the node of `pinned`, and has another one to go to
        for node in self.machines.all:  # the other masters run the recovery commands
            node.write("/root/infra/cluster.toml", n1.sh("cat /root/infra/cluster.toml") + "\n")

    def wait_until_well(self):
        def is_well():
            said[:] = [self.ctl("status 2>&1", check=False)]
            return "Healthy:" in said[0] and "exists only on" not in said[0] and "standby copy" not in said[0]
        said = []
        if self.db:
            self.db.away = set()
            self.db.wait_until_well(seconds=300)
        try:
            wait_for(is_well, 300, every=2)
        except AssertionError as error:
            raise AssertionError(said[0]) from error

    def probes(self, survivors):
        first = survivors[0].address
        probes = {f"kinds/{name}": lambda name=name: responds(first, 80, f"{name}.test") for name in WEB}
        probes["kinds/members"] = lambda: responds(first, 80, "members.test", "/name")
        probes["kinds/node-port"] = lambda: responds(first, NODE_PORT, "any")
        probes["kinds/host-port"] = lambda: any(responds(node.address, HOST_PORT, "any") for node in survivors)
        probes["floating IP"] = lambda: responds(self.floating_ip, 80, "replicated.test")
        return probes

    def last_success(self, job):
        return next(one for one in self.json("job list")["jobs"] if one["name"] == job)["last_success"]

    def compare(self, lost):
        """Returns the wrong predictions."""
        whatif = self.json(f"whatif node-down {lost.name}")
        impact, note = {row["service"]: row for row in whatif["impact"]}, whatif["impact_note"]
        predicted = {name: row["away"] for name, row in impact.items() if name != "shop/writer"}
        predicted["floating IP"] = "seconds" if f"{self.floating_ip} moves to another node" in note else "no"
        for job in JOBS:
            predicted[f"job {job}"] = "until the node is back" if f"Job kinds/{job} cannot run" in note else "no"
        assert ("moves to another node" in note) == (self.floating_ip in lost.sh("ip -4 -o address"))
        host_port_was_here = responds(lost.address, HOST_PORT, "any")
        assert ("host ports move" in predicted["kinds/host-port"]) == host_port_was_here

        survivors = [node for node in self.machines.all if node is not lost]
        probes = self.probes(survivors)
        self.lost = lost
        cut_power(lost)
        since = time.time()
        with concurrent.futures.ThreadPoolExecutor(len(probes)) as pool:
            results = {name: pool.submit(downtime, probe, since) for name, probe in probes.items()}
            time.sleep(WINDOW / 2)
            halfway = {job: self.last_success(job) for job in JOBS}
        observed = {name: result.result() for name, result in results.items()}
        observed |= {f"job {job}": 0 if self.last_success(job) != halfway[job] else None for job in JOBS}
        if self.db:
            self.db.away = {lost.name}
            self.db.wait_for_writes(time.time())
            begin, end = self.db.longest_pause(since)
            observed["shop/db"] = end - begin

        print("".join(f"{lost.name}: {name}: {predicted[name]}: {observed[name]}\n" for name in predicted), flush=True)
        self.affected |= {name for name, prediction in predicted.items() if prediction != "no"}
        self.recover(impact["kinds/standby"], probes["kinds/standby"])
        return [f"{lost.name}: {name}: predicted '{prediction}', observed {observed[name]}" for name, prediction in predicted.items() if not holds(prediction, observed[name])]

    def recover(self, row, probe):
        if row["away"] == "no":
            return
        assert row["away"] == "until a failover" and re.fullmatch(r"the last \d+ (s|min) of kinds/copied", row["loses"]), row
        self.ctl(row["command"].removeprefix("orcactl ") + " --yes 2>&1")
        wait_for(probe, 60, every=0.5, message="the predicted command brings the service back")


@pytest.mark.timeout(3000)
@pytest.mark.parametrize("with_postgres", [False, True], ids=["plain", "postgres"])
def test_predictions_match_a_power_cut_of_each_node(with_postgres):
    with Machines(keep_addresses=True, firewall="none") as machines:
        site, wrong = Site(machines, with_postgres), []
        site.deploy()
        for lost in (machines.n1, machines.n3, machines.n2):
            site.wait_until_well()
            wrong += site.compare(lost)
            lost.power_on()
            site.lost = None

        site.wait_until_well()
        if with_postgres:
            site.db.check_rows()
            assert "shop/db" in site.affected
        assert not wrong, "\n".join(wrong)
        assert site.affected >= {*(f"kinds/{name}" for name in WEB), "kinds/members", "floating IP", "job bound"}
