"""docs/services/ci.md and docs/reference/git.md: the CI jobs are valid for their hosts, and the commands of ci.md deploy from a machine that has only Docker."""
import json
import os
import pathlib
import re
import shlex

import pytest
import yaml
from doc_pages import section
from orca import ROOT, wait_for
from pypi_tools import check_jsonschema
from systemd_node import SystemdNode

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
DOCKERFILE = 'FROM scratch\nCOPY busybox /\nCOPY index.html /www/\nSTOPSIGNAL SIGKILL\nCMD ["/busybox", "httpd", "-f", "-p", "8080", "-h", "/www"]\n'
SERVICE = '[[service]]\nname = "web"\nimage = "web:main"\nport = 8080\ndomain = "shop.test"\ndeploy = { min_ready = "0s" }\n'


def jobs_in(text):
    return re.findall(r"```yaml\n(.*?)```", text, re.S)


@pytest.mark.parametrize("page", ["services/ci.md", "reference/git.md"])
def test_the_jobs_are_valid(page, tmp_path):
    """Gitea takes the format of GitHub."""
    jobs = jobs_in((ROOT / "docs" / page).read_text())
    assert len(jobs) >= 2
    for job in jobs:
        for text, is_valid in ((job, True), (job.replace("steps:", "step:").replace("script:", "scripts:"), False)):
            (tmp_path / "job.yml").write_text(text)
            done = check_jsonschema("--builtin-schema", "vendor.github-workflows" if "jobs:" in job else "vendor.gitlab-ci", str(tmp_path / "job.yml"))
            assert (done.returncode == 0) == is_valid, done.stdout + done.stderr


@pytest.fixture(scope="module")
def machines():
    with SystemdNode("n1") as master, SystemdNode("runner", system="debian13") as runner:
        master.install(DEBS)
        master.sh(f"orcactl init --name n1 --address {master.address} && systemctl start orca-master.target")
        wait_for(lambda: "ready" in master.sh("orcactl nodes", check=False), 60, every=0.2, message="the master is ready")
        master.write("/root/infra/cluster.toml", f'[cluster]\nname = "test"\n[api]\nlisten = ["{master.address}:6880"]\ntls = true\n')
        master.sh("orcactl -C /root/infra deploy")
        runner.apt_install("sudo")
        runner.write("/root/repo/Dockerfile", DOCKERFILE)
        runner.write("/root/repo/infra/cluster.toml", '[cluster]\nname = "test"\n')
        runner.write("/root/repo/infra/services/shop/service.toml", SERVICE)
        runner.copy("/bin/busybox", "/root/repo/busybox")
        runner.copy(next(DEBS.glob("orcactl_*.deb")), "/srv/orcactl.deb")
        runner.sh("systemd-run /root/repo/busybox httpd -f -p 127.0.0.1:8000 -h /srv")
        yield master, runner, {
            "ORCA_URL": master.address, "ORCACTL_DEB": "http://127.0.0.1:8000/orcactl.deb",
            "ORCA_TOKEN": json.loads(master.sh("orcactl token create --name ci --role deployer --project shop -o json"))["value"],
            "ORCA_CA_HASH": re.search("sha256:[0-9a-f]{64}", master.sh("orcactl keys show"))[0]}


def steps_of(text, variables):
    """(environment, script) of each, as the host's runner makes them. The machine's Docker stands for GitLab's service."""
    job = yaml.safe_load(re.sub(r"\$\{\{ (?:vars|secrets)\.(\w+) \}\}", lambda found: variables[found[1]], text))
    if "jobs" not in job:
        return [(variables, line) for line in job["deploy"]["script"]]
    job = job["jobs"]["deploy"]
    return [({**job["env"], **step.get("env", {})}, step["run"]) for step in job["steps"] if "run" in step]


@pytest.mark.parametrize("host", ["GitHub Actions", "Gitea and Forgejo", "GitLab"])
def test_the_commands_deploy(machines, host):
    master, runner, variables = machines
    (job,) = jobs_in(section("services/ci.md", host))
    runner.write("/root/repo/index.html", host)
    for environment, script in steps_of(job, variables):
        runner.sh(shlex.join(["env", "-C", "/root/repo", *(f"{name}={value}" for name, value in environment.items()), "bash", "-ec", script]), timeout=400)
    assert master.sh(f"curl -s -H 'Host: shop.test' http://{master.address}/") == host
    runner.sh("test ! -e /root/.orca && dpkg --purge orcactl")
