"""Runs seeded sequences of everyday steps under Docker Compose and under orca, and compares what the containers see.

A difference passes only if `orcactl deploy` has printed it. ORCA_COMPOSE_SEQUENCES=FIRST:LAST chooses other seeds."""
import collections
import concurrent.futures
import json
import os
import random
import re
import shlex
import urllib.request

import pytest
from compose import reference
from machines import DEBS
from orca import busybox_image, wait_for
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

IMAGE = "orca-test/differential:1"
STEPS = 4
MOUNTED = ["site/index.html", "site/app.py", "site/manual.pdf", "site/__pycache__/app.pyc", "site/uploads/a b.png", "conf/app.ini", "conf/sub/more.ini"]
VALUES = ["plain{}", "'single $quoted {}'", '"two words {}"', "value{} # comment", ""]

SERVER = r"""mkdir -p /www/cgi-bin /scratch
printf '#!/bin/sh\necho\necho $SERVICE $REMOTE_ADDR\n' >/www/cgi-bin/who
chmod +x /www/cgi-bin/who
exec httpd -f -p 0.0.0.0:8080 -h /www"""

# Prints KEY=VALUE lines. Its arguments are the names to connect to.
OBSERVER = r"""find /site /conf /data /scratch /version -name '.orca-seed*' -prune -o -type f -print 2>/dev/null | while read -r path; do
  read -r content <"$path"
  echo "file ${path#/}=$content $(test -x "$path" && echo executable)"
done
env | sed '/^HOSTNAME=/d; s/^/env /'
own=$(hostname -i)
for name; do
  echo "name $name=$(timeout 3 wget -qO- "http://$name:8080/cgi-bin/who" 2>/dev/null | sed "s/ $own\$/ own address/")"
done
echo "reverse lookup=$(timeout 3 nslookup "$own" | sed -n 's/.*name = //p')"
"""


class Side:
    """One copy of the project."""

    def __init__(self, node, project, port):
        self.node, self.project, self.port = node, project, port
        self.pending = [f"mkdir -p /root/{project}"]

    def write(self, path, text):
        path = f"/root/{self.project}/{path}"
        self.pending += [shlex.join(["mkdir", "-p", os.path.dirname(path)]), f"printf %s {shlex.quote(text)} >{shlex.quote(path)}"]

    def sh(self, script):
        commands, self.pending = [*self.pending, f"cd /root/{self.project}", f"export PORT={self.port} DOCKER_BUILDKIT=0", script], []
        return self.node.sh("set -e\n" + "\n".join(commands), timeout=300)

    def inside(self, service, script, *args):
        labels = f"-f label={self.labels}.project={self.project} -f label={self.labels}.service={service}"
        return self.sh(f"docker exec $(docker ps -q {labels} | head -1) {shlex.join(['sh', '-c', script, 'sh', *args])}")

    def observe(self, services):
        names = [form for name in services for form in (name, f"{self.project}-{name}-1", f"{name}.{self.project}_default")]
        seen = {}
        for service in services:
            for line in self.inside(service, OBSERVER, "backend", *sorted({"worker", *names})).replace(self.project, "PROJECT").splitlines():
                key, value = line.split("=", 1)
                seen[service, key] = value

        client = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with client.open(f"http://{self.node.address}:{self.port}/cgi-bin/who", timeout=10) as response:
            seen["web", "outside client"] = response.read().decode()
        return seen

    def running(self):
        template = '{{.Label "%s.service"}}' % self.labels
        return sorted(set(self.sh(f"docker ps -f label={self.labels}.project={self.project} --format '{template}'").split()))


class Compose(Side):
    labels = "com.docker.compose"


class Orca(Side):
    labels = "orca"


class Sequence:
    def __init__(self, node, seed):
        self.random = random.Random(seed)
        self.sides = self.compose, self.orca = Compose(node, f"compose{seed}x", 10000 + seed), Orca(node, f"orca{seed}x", 20000 + seed)
        self.variables = {"MODE": "first", "DB_PASSWORD": "First-password-1"}
        self.files, self.written_by_container = set(), set()
        self.has_worker = self.random.random() < 0.3
        self.log, self.printed, self.counts = [], "", collections.Counter()

    def write(self, path, text):
        self.log.append(f"write {path}")
        for side in self.sides:
            side.write(path, text)

    def token(self):
        return str(self.random.randrange(10**9))

    def write_project(self):
        def service(name, **keys):
            environment = {"SERVICE": name, "MODE": "${MODE:-default}", "DB_PASSWORD": "${DB_PASSWORD:-changeme}"}
            return {"command": ["sh", "-c", SERVER.replace("$", "$$")], "stop_signal": "SIGKILL", "expose": [8080], "environment": environment,
                    "x-orca": {"deploy": {"min_ready": "0s"}}, **keys}

        services = {"web": service("web", image=IMAGE, ports=["${PORT}:8080"], volumes=["./site:/site", "./conf:/conf:ro"]),
                    "app": service("app", build="app", volumes=["data:/data"], networks={"default": {"aliases": ["backend"]}})}
        if self.has_worker:
            services["worker"] = service("worker", image=IMAGE, volumes=["./site:/site", "data:/data:ro"])

        self.write("compose.yaml", json.dumps({"services": services, "volumes": {"data": {}}}))
        self.write(".env", "".join(f"{name}={value}\n" for name, value in self.variables.items()))

    def deploy(self, prune=False, build=False):
        self.compose.sh(f"docker-compose up -d {'--build' * build} {'--remove-orphans' * prune} 2>&1")
        command = f"orcactl deploy {'--prune --yes' * prune}"
        self.printed = self.orca.sh(f"{command} 2>&1 || echo FAILED")
        self.log.append(self.printed)
        if not self.printed.endswith("FAILED"):
            return

        # Under Compose the later write wins, which is the user's.
        conflicts = set(re.findall(r"^conflict: (.*?): ", self.printed, re.M))
        assert conflicts and conflicts <= self.written_by_container
        self.counts["conflicts"] += 1
        self.printed = self.orca.sh(f"{command} {' '.join('--use-local ' + shlex.quote(path) for path in conflicts)} 2>&1")
        self.log.append(self.printed)

    # ---- steps ----

    def edit_file(self):
        path = self.random.choice(MOUNTED + 4 * sorted(self.written_by_container & set(MOUNTED)))
        self.files.add(path)
        self.write(path, self.token())
        self.deploy()
        self.written_by_container.discard(path)

    def delete_file(self):
        path = self.random.choice(sorted(self.files))
        self.files.remove(path)
        self.log.append(f"delete {path}")
        for side in self.sides:
            side.sh(shlex.join(["rm", "-f", path]))
        self.deploy()

    def change_env(self):
        name = self.random.choice(["MODE", "DB_PASSWORD"])
        self.variables[name] = self.random.choice(VALUES).format(self.token())
        if self.random.random() < 0.25:
            del self.variables[name]

        self.log.append(str(self.variables))
        self.write_project()
        self.deploy()

    def write_from_container(self):
        service, path = self.random.choice([("app", "data/rows"), ("web", "scratch/file"), *(("web", path) for path in MOUNTED if path.startswith("site"))])
        script = self.random.choice(3 * [f'mkdir -p "${{1%/*}}"; echo {self.token()} >"$1"'] + ['rm -f "$1"'])
        self.written_by_container.add(path)
        self.log.append(f"{path}: {script}")
        for side in self.sides:
            side.inside(service, script, f"/{path}")

    def add_or_remove_service(self):
        self.has_worker = not self.has_worker
        self.write_project()
        self.deploy(prune=self.random.random() < 0.5)

    def rebuild(self):
        self.write("app/version", self.token())
        self.deploy(build=True)

    def restart(self):
        service = self.random.choice(["web", "app"])
        self.compose.sh(f"docker-compose restart {service} 2>&1")
        self.orca.sh(f"orcactl restart {self.orca.project}/{service} --wait 2>&1")

    # ---- the comparison ----

    def explanation(self, key, expected, actual):
        """Returns the kind of a difference that the latest deploy has printed, or None."""
        kind, name = key.split(" ", 1)
        if kind == "file" and expected is None and f"kept: {name}: " in self.printed:
            return "deleted file kept"
        if key == "file scratch/file" and actual is None and "files outside volumes" in self.printed:
            return "container replaced"
        if key == "env DB_PASSWORD" and expected == "changeme" and "DB_PASSWORD: the cluster's value is kept" in self.printed:
            return "secret kept"
        if key == "reverse lookup" and actual and "reverse DNS returns orca's" in self.printed:
            return "container name"
        return None

    def compare(self):
        services = self.compose.running()
        wait_for(lambda: self.orca.running() == services, 30, every=0.5, message=f"orca runs {services}")

        expected, actual = (side.observe(services) for side in self.sides)
        assert expected["web", "name backend"] == "app own address" and ("app", "file version") in expected

        differences = {key: (expected.get(key), actual.get(key)) for key in expected.keys() | actual.keys() if expected.get(key) != actual.get(key)}
        kinds = {key: self.explanation(key[1], *values) for key, values in differences.items()}
        assert all(kinds.values()), str({key: differences[key] for key, kind in kinds.items() if not kind})
        self.counts.update(kinds.values(), observations=len(expected))

    def run(self):
        self.files = {"site/index.html", "conf/app.ini", *self.random.sample(MOUNTED, STEPS)}
        for path in sorted(self.files):
            self.write(path, self.token())
        self.write("app/Dockerfile", f"FROM {IMAGE}\nCOPY version /\n")
        self.write_project()
        self.rebuild()

        steps = 2 * [self.edit_file, self.write_from_container] + [self.delete_file, self.change_env, self.add_or_remove_service, self.rebuild, self.restart]
        for step in self.random.choices(steps, k=STEPS):
            self.log.append(f"-- {step.__name__}")
            step()
            self.compare()

    def remove(self):
        self.compose.sh("docker-compose down -v --remove-orphans --rmi local 2>&1")
        self.orca.sh(f"orcactl rm --all --purge --yes -p {self.orca.project} 2>&1")


@pytest.fixture
def node():
    busybox_image(IMAGE, *"sh mkdir rm chmod httpd find env sed hostname timeout wget nslookup".split())
    with SystemdNode("n1", firewall="none") as machine:
        machine.load(IMAGE)
        machine.install(DEBS)
        machine.copy(reference.standalone(), "/usr/local/bin/docker-compose")
        machine.sh(f"orcactl init --name n1 --address {machine.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in machine.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")
        yield machine


@pytest.mark.parametrize("seed_range", os.environ.get("ORCA_COMPOSE_SEQUENCES", "0:50 50:100").split())
def test_containers_see_the_same_as_under_compose(node, seed_range):
    def run(seed):
        sequence = Sequence(node, seed)
        try:
            sequence.run()
        except (AssertionError, OSError) as error:
            print(f"==== seed {seed}", *sequence.log, f"seed {seed} failed: {error}", sep="\n", flush=True)
            sequence.counts["failed"] += 1

        sequence.remove()
        return sequence.counts

    seeds = range(*map(int, seed_range.split(":")))
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        totals = sum(pool.map(run, seeds), collections.Counter())

    print(dict(totals))
    assert totals["observations"] and not totals["failed"]
