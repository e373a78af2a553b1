"""secrets.enc.toml: encrypted by age for the cluster's key, kept in git, set by each deploy."""
import shutil
import subprocess
import tomllib
import uuid

import pytest
from servers.git_host import Checkout, GitHost
from orca import APP, BIN, Loop, wait_for

SERVICE = f'[[service]]\nname = "api"\nimage = "{APP}"\nport = 8080\n[service.env]\nDB_URL = "${{secrets.DB_URL}}"\n[service.deploy]\nmin_ready = "0s"\n'
CRASHING = SERVICE.replace("[service.env]", '[service.env]\nEXIT_AFTER_MS = "1"\nSTART_DELAY_MS = "60000"')


def encrypt(cluster, text, tmp_path):
    (tmp_path / "recipients").write_text(cluster.ctl("git", "key").stdout)
    return subprocess.run(["age", "--armor", "-R", str(tmp_path / "recipients")], input=text, text=True, check=True, capture_output=True).stdout


def has(cluster, value):
    return [c for c in cluster.running("shop/api") if f"DB_URL={value}" in c["Config"]["Env"]]


@pytest.mark.main("services/secrets")
def test_secrets_come_with_the_files(cluster, tmp_path):
    c = cluster
    c.write("shop", SERVICE)
    file = c.infra / "services/shop/secrets.enc.toml"
    file.write_text(encrypt(c, 'DB_URL = "postgres://first"\n', tmp_path))
    c.ctl("-C", str(c.infra), "deploy")
    assert has(c, "postgres://first")
    # Faults are told by their place, without a value.
    for text, cause in (("not encrypted", "age failed to decrypt the file"), (encrypt(c, 'DB_URL = "x"\nOTHER = 7\n', tmp_path), "line 2: OTHER must be a string"),
                        (encrypt(c, "geheim\n", tmp_path), "not TOML")):
        file.write_text(text)
        refused = c.ctl("-C", str(c.infra), "deploy", check=False)
        assert refused.returncode == 1 and cause in refused.stderr and "geheim" not in refused.stderr, refused.stderr
    assert has(c, "postgres://first")
    # By a push.
    with GitHost() as host:
        url = host.create("acme/infra")
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\n'
        commit = repo.push({"cluster.toml": settings, "services/shop/service.toml": SERVICE.replace("[service.deploy]", 'ROUND = "2"\n[service.deploy]'),
                            "services/shop/secrets.enc.toml": encrypt(c, 'DB_URL = "postgres://second"\n', tmp_path)})
        (c.infra / "cluster.toml").write_text(settings)
        file.unlink()
        c.ctl("-C", str(c.infra), "deploy")
        wait_for(lambda: (s := c.api("GET", "/api/v1/git").json())["commit"] == commit and s["result"] == "deployed", 60)
        wait_for(lambda: has(c, "postgres://second"))
        wrong = repo.push({"services/shop/secrets.enc.toml": "broken"})
        c.ctl("git", "deploy", check=False)
        state = c.api("GET", "/api/v1/git").json()
        assert state["commit"] == wrong and state["result"] == "failed" and state["message"].startswith("services/shop/secrets.enc.toml: age failed to decrypt the file")
    assert "postgres://" not in c.logs() + c.api("GET", "/api/v1/events?since=0").text + c.api("GET", "/api/v1/audit").text


def version(cluster):
    return cluster.api("GET", "/api/v1/secrets/DB_URL?project=shop").json().get("version")


def deploy(cluster, tmp_path, value, text, *args):
    cluster.write("shop", text)
    (cluster.infra / "services/shop/secrets.enc.toml").write_text(encrypt(cluster, f'DB_URL = "{value}"\n', tmp_path))
    return cluster.ctl("-C", str(cluster.infra), "deploy", *args, check=False, timeout=120)


def stage(cluster, tmp_path, value):
    file = encrypt(cluster, f'DB_URL = "{value}"\n', tmp_path)
    assert cluster.api("POST", "/api/v1/secrets/encrypted?project=shop", {"file": file}).json()["changed"] == ["DB_URL"]


def test_a_changed_value_is_reported(cluster, tmp_path):
    idle = SERVICE.replace("port =", "replicas = 0\nport =")
    assert "will be updated" not in deploy(cluster, tmp_path, "first", idle).stderr
    assert "Nothing to do" in deploy(cluster, tmp_path, "first", idle, "--dry-run").stdout

    plan = deploy(cluster, tmp_path, "other", idle, "--dry-run").stdout
    assert "~ secret shop/DB_URL" in plan and "Nothing to do" not in plan
    assert "secret DB_URL" in cluster.ctl("-C", str(cluster.infra), "drift").stdout and version(cluster) == 1
    assert "secret shop/DB_URL: will be updated" in deploy(cluster, tmp_path, "other", idle).stderr


def test_a_rotation_survives_stale_files_and_failed_deploys(cluster, tmp_path):
    assert deploy(cluster, tmp_path, "first", SERVICE).returncode == 0
    cluster.ctl("secrets", "set", "DB_URL", "rotated", "-p", "shop")
    assert deploy(cluster, tmp_path, "new", CRASHING).returncode == 1 and version(cluster) == 2

    assert "ignoring the outdated value" in deploy(cluster, tmp_path, "first", SERVICE).stderr and version(cluster) == 2
    assert deploy(cluster, tmp_path, "new", SERVICE, "api").returncode == 0 and has(cluster, "new")

    cluster.ctl("secrets", "set", "DB_URL", "again", "-p", "shop")
    assert deploy(cluster, tmp_path, "first", SERVICE, "api", "--overwrite").returncode == 0 and has(cluster, "again")


@pytest.mark.long
def test_a_failed_deploy_does_not_hide_a_global_secret(cluster, tmp_path):
    cluster.ctl("secrets", "set", "DB_URL", "global", "--all-projects")
    cluster.deploy("shop", SERVICE)
    assert deploy(cluster, tmp_path, "own", CRASHING).returncode == 1 and version(cluster) is None

    body = {"services": [tomllib.loads(CRASHING)["service"][0] | {"project": "shop"}], "secrets": {"shop": {"DB_URL": "own"}}}
    failed = cluster.ctl("deploys", cluster.api("POST", "/api/v1/deploy", body).json()["deploy"], "--wait", check=False, timeout=120)
    assert failed.returncode == 1 and version(cluster) is None and has(cluster, "global")


@pytest.mark.long
def test_a_failed_job_or_build_leaves_the_previous_value(cluster, tmp_path):
    cluster.ctl("secrets", "set", "DB_URL", "first", "-p", "shop")
    (tmp_path / "Dockerfile").write_text("FROM scratch\nCOPY absent /\n")
    built = '[[service]]\nname = "api"\n[service.build]\n'
    assert deploy(cluster, tmp_path, "new", built, "--build", str(tmp_path)).returncode == 1 and version(cluster) == 1

    job = f'[[job]]\nname = "migrate"\nimage = "{APP}"\nenv = {{ URL = "${{secrets.DB_URL}}", EXIT_AFTER_MS = "1", EXIT_CODE = "1" }}\n'
    failed = deploy(cluster, tmp_path, "new", f'{job}[[service]]\nname = "api"\nimage = "{APP}"\ndepends_on = ["migrate"]\n')
    assert "secret DB_URL is restored" in failed.stdout + failed.stderr and version(cluster) == 1


@pytest.mark.long
def test_a_canary_that_fails_later_restores_the_previous_value(cluster, tmp_path):
    text = SERVICE.replace("port =", 'domain = "api.test"\nport =') + 'strategy = "canary"\nsteps = [50]\nanalysis = { after = "2s" }\n'
    assert deploy(cluster, tmp_path, "first", text).returncode == 0
    assert deploy(cluster, tmp_path, "new", text.replace("[service.env]", '[service.env]\nSTATUS = "500"')).returncode == 0
    assert version(cluster) == 2
    with Loop(cluster, "api.test", pause=0):
        wait_for(lambda: version(cluster) == 1, 60)


@pytest.mark.long
@pytest.mark.parametrize("keys", ['env.URL = "${secrets.DB_URL}"\n[service.build]', '[service.build]\nsecrets = ["DB_URL"]'], ids=["service", "build"])
def test_a_failed_build_restores_the_values_that_were_set_for_it(cluster, tmp_path, keys):
    cluster.ctl("secrets", "set", "DB_URL", "first", "-p", "shop")
    (tmp_path / "Dockerfile").write_text("FROM scratch\nCOPY absent /\n")
    built = f'[[service]]\nname = "api"\n{keys}\n'

    with GitHost() as host:
        url = host.create("acme/api")
        Checkout(host, "acme/api", tmp_path / "api").push({"Dockerfile": (tmp_path / "Dockerfile").read_text()})
        failed = deploy(cluster, tmp_path, "new", f'{built}repo = "{url}"\n')
        assert "DB_URL is restored" in failed.stdout + failed.stderr and failed.returncode == 1 and version(cluster) == 1

        corrected = deploy(cluster, tmp_path, "corrected", f'{built}repo = "{url}"\n[service.deploy]\nmin_ready = "1s"\n')
        assert "orcactl build shop/api" in corrected.stdout + corrected.stderr and version(cluster) > 1


def test_an_interrupted_build_changes_no_secret(cluster, tmp_path):
    context = tmp_path / "context"
    context.mkdir()
    shutil.copy("/bin/busybox", context)
    text = '[[service]]\nname = "api"\nreplicas = 0\n[service.build]\nsecrets = ["DB_URL"]\n'

    def write_step(end):
        step = f"echo has $(/busybox cat /run/secrets/DB_URL).; {end} # {uuid.uuid4()}"
        (context / "Dockerfile").write_text(f'FROM scratch\nCOPY busybox /\nRUN --mount=type=secret,id=DB_URL ["/busybox", "sh", "-c", "{step}"]\n')

    for value in ("first", "rotated"):
        cluster.ctl("secrets", "set", "DB_URL", value, "-p", "shop")

    write_step("exit 1")
    for value, expected in (("first", "rotated"), ("new", "new")):
        failed = deploy(cluster, tmp_path, value, text, "--build", str(context))
        assert f"has {expected}." in failed.stdout + failed.stderr and failed.returncode == 1 and version(cluster) == 2

    write_step("/busybox sleep 3")
    args = ["-C", str(cluster.infra), "deploy", "--build", str(context)]
    with subprocess.Popen([BIN / "orcactl", *args], env=cluster.env) as client:
        wait_for(lambda: len(cluster.api("GET", "/api/v1/builds").json()["builds"]) == 3)
        client.kill()

    wait_for(lambda: cluster.api("GET", "/api/v1/builds").json()["builds"][0]["state"] == "succeeded", 60)
    assert version(cluster) == 2
    cluster.ctl(*args)
    assert version(cluster) == 3


def test_an_unreadable_file_restores_the_values_of_other_projects(cluster, tmp_path):
    cluster.ctl("secrets", "set", "DB_URL", "first", "-p", "shop")
    stage(cluster, tmp_path, "of an earlier deploy")
    cluster.write("zoo", SERVICE)
    (cluster.infra / "services/zoo/secrets.enc.toml").write_text("broken")

    failed = deploy(cluster, tmp_path, "new", SERVICE)
    assert "DB_URL is restored" in failed.stderr and failed.returncode == 1 and version(cluster) == 2

    cluster.ctl("secrets", "set", "DB_URL", "rotated", "-p", "shop")
    assert cluster.api("POST", "/api/v1/secrets/encrypted?project=shop", {"revert": {"DB_URL": version(cluster)}}).json()["changed"] == []


@pytest.mark.long
def test_a_container_that_starts_between_the_secrets_and_their_deploy(cluster, tmp_path):
    job = f'[[job]]\nname = "report"\nimage = "{APP}"\nenv.URL = "${{secrets.DB_URL}}"\n'
    assert deploy(cluster, tmp_path, "first", job + SERVICE).returncode == 0

    stage(cluster, tmp_path, "new")
    cluster.ctl("job", "run", "shop/report", "--no-wait")
    wait_for(lambda: cluster.containers("shop/report", everything=False))
    assert deploy(cluster, tmp_path, "new", job + CRASHING).returncode == 1 and version(cluster) == 1

    assert deploy(cluster, tmp_path, "first", job + SERVICE).returncode == 0
    stage(cluster, tmp_path, "newer")
    cluster.ctl("restart", "shop/api", "--wait")
    failed = deploy(cluster, tmp_path, "newer", job + CRASHING)
    assert "secret DB_URL is not restored" in failed.stdout + failed.stderr and has(cluster, "newer")
