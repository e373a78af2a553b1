"""orcactl adopt changes nothing before its question, and every attempt runs on the data that the container has then."""
import os
import pathlib
import re
import signal
import subprocess

import pytest
from orca import BIN, busybox_image, docker, wait_for

BOX = f"orca-test/adopt:run-{os.getpid()}"
OLD = f"orca-test-adopt-{os.getpid()}"
SCRIPT = 'trap "exit 0" TERM; while :; do sleep 0.1; done'


@pytest.fixture(autouse=True)
def old():
    busybox_image(BOX, "sh", "sleep", "cat")
    docker("run", "-d", "--name", OLD, "--label", "com.docker.compose.project=old", "--label", "com.docker.compose.service=db", "-v", f"{OLD}:/data",
           "-e", "DB_PASSWORD=of-the-container", BOX, "sh", "-c", SCRIPT)
    in_old("echo first >/data/words")
    yield
    docker("rm", "-fv", OLD, check=False)
    docker("volume", "rm", OLD, check=False)
    docker("image", "rm", BOX, check=False)


def in_old(script):
    docker("exec", OLD, "sh", "-c", script)


def adopt(cluster, *options):
    return cluster.ctl("-C", str(cluster.infra), "adopt", "--force", OLD, *options, check=False, timeout=60)


def adopt_and_fail(cluster):
    """Its deploy ends after the data was copied; one that fails by itself takes minutes. Returns what adopt says."""
    with subprocess.Popen([BIN / "orcactl", "-C", cluster.infra, "adopt", OLD, "--yes"], env=cluster.env, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as run:
        wait_for(lambda: cluster.running("old/db"), 40, message="the new container runs")
        os.kill(int(pathlib.Path(f"/proc/{run.pid}/task/{run.pid}/children").read_text()), signal.SIGKILL)
        said = run.communicate(timeout=60)[1]
    assert run.returncode == 1, said
    return said


def words(cluster):
    return cluster.ctl("exec", "old/db", "--", "cat", "/data/words").stdout.split()


def test_a_secret_stays_until_the_question_is_answered(cluster):
    cluster.ctl("secrets", "set", "DB_PASSWORD", "of-the-cluster", "-p", "old")
    asked = adopt(cluster)
    assert asked.returncode == 2 and "confirm with --yes" in asked.stderr, asked
    assert "DB_PASSWORD" in (cluster.infra / "services/old/.env").read_text()
    assert [s["version"] for s in cluster.api("GET", "/api/v1/secrets?project=old").json()["secrets"]] == [1]


@pytest.mark.parametrize("again", ["adopt", pytest.param("deploy", marks=pytest.mark.long)])
def test_what_was_written_after_a_failed_attempt_is_there(cluster, again):
    assert "The original containers were restarted" in adopt_and_fail(cluster)
    in_old("echo second >>/data/words")
    if again == "adopt":
        done = adopt(cluster, "--yes")
    else:
        docker("stop", OLD)
        done = cluster.ctl("-C", str(cluster.infra), "deploy", check=False, timeout=60)
    assert done.returncode == 0, done
    assert words(cluster) == ["first", "second"]


@pytest.mark.long
def test_a_service_that_runs_on_its_copy_keeps_it(cluster):
    assert adopt(cluster, "--yes").returncode == 0
    cluster.ctl("exec", "old/db", "--", "sh", "-c", "echo of-the-service >>/data/words")
    docker("start", OLD)
    in_old("echo second >>/data/words")
    refused = adopt(cluster, "--yes")
    assert refused.returncode == 1 and "orcactl stop old/db" in refused.stderr, refused
    assert words(cluster) == ["first", "of-the-service"]

    cluster.ctl("stop", "old/db")
    done = adopt(cluster, "--yes")
    assert done.returncode == 0, done
    assert words(cluster) == ["first", "second"]
    kept = re.search(r"kept as volume old/(\S+-attempt-1)", done.stderr).group(1)
    cluster.deploy("old", f'[[service]]\nname = "look"\nimage = "{BOX}"\nvolumes = ["{kept}:/data"]\ndeploy = {{ min_ready = "0s" }}\n')
    wait_for(lambda: cluster.ctl("exec", "old/look", "--", "cat", "/data/words", check=False).stdout.split() == ["first", "of-the-service"])
