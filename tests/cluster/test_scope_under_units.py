"""The cases of tests/integration/access/test_project_scope.py, against the packages under their units."""
import json
import os
import pathlib
import sys

import pytest
from servers.git_host import GitHost
from orca import ROOT, Answer, wait_for
from systemd_node import SystemdNode

sys.path[:0] = map(str, (ROOT / "tests/integration").glob("[a-z]*/"))

import test_project_scope as scope  # noqa: E402

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))


class Master:
    """What those cases use of orca.Cluster."""
    ports = {"api": 6880}

    def __init__(self, node):
        self.node = node
        self.admin = json.loads(node.sh("orcactl token create --name test --role admin -o json"))["value"]

    def ctl(self, *args):
        return self.node.run("orcactl", *args)

    def api(self, method, path, body=None, token=""):
        sending = () if body is None else ("-H", "Content-Type: application/json", "--data-binary", "@-")
        done = self.node.run("curl", "-sm", "10", "-X", method, "-H", f"Authorization: Bearer {token or self.admin}", "-w", "\n%{http_code}", *sending,
                             f"http://127.0.0.1:6880{path}", data=json.dumps(body).encode())
        text, _, status = done.stdout.rpartition(b"\n")
        return Answer(int(status), {}, text)

    def service(self, name):
        return self.api("GET", f"/api/v1/services/{name}").json()


class World(scope.World):
    def edit_repository(self, commit):
        self.c.node.copy(self.repo.path, "/root/infra")
        self.c.ctl("-C", "/root/infra", "deploy", "--no-wait")


@pytest.fixture
def master():
    with SystemdNode() as n:
        n.install(DEBS)
        n.sh(f"orcactl init --name n1 --address {n.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 30, every=0.2, message="the node is ready")
        yield Master(n)


@pytest.mark.long
def test_a_deployer_is_refused_by_every_way(master, tmp_path):
    with GitHost(master.node.gateway()) as host:
        world = World(master, host, tmp_path)
        for key in scope.CASES:
            scope.test_a_deployer_is_refused_by_every_way(world, key)
        scope.test_masking_confirms_no_guess_of_another_projects_secret(world)


@pytest.mark.long
@pytest.mark.parametrize("case", [scope.test_a_preview_and_a_project_are_never_each_other, scope.test_the_secrets_of_a_preview_count_for_the_limit])
def test_previews_stay_within_their_project(master, case):
    case(master)
