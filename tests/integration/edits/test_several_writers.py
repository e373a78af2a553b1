"""Deploys of files keep web UI edits and report what they replace. `export` and `drift` lead from the cluster back to the files."""
import concurrent.futures

import pytest
from earlier_release import programs_of
from orca import APP, BIN, Cluster, wait_for
from servers.git_host import GitHost, git
from writers import CRASHES, Directory, Repository, edit_in_ui, encrypt, service_text

IDLE = "replicas = 0\n"
JOB = f'[[job]]\nname = "nightly"\nimage = "{APP}"\nschedule = "@yearly"\n'


@pytest.fixture
def files(cluster, tmp_path):
    return Directory(cluster, tmp_path / "first")


def idle(**env):
    return service_text(env, IDLE)


def env_of(cluster):
    return cluster.service("web")["spec"].get("env", {})


def set_in_ui(cluster, **env):
    return edit_in_ui(cluster, lambda spec: spec.setdefault("env", {}).update(env))


def create_in_ui(cluster, name, **keys):
    response = cluster.api("POST", "/api/v1/deploy?edit=true", {"services": [{"project": "shop", "name": name, "image": APP, "replicas": 0, **keys}]})
    assert response.status == 200, response.text


@pytest.mark.main("services/edits")
def test_edits_survive_until_the_file_changes_the_same_field(cluster, files):
    text = service_text({"A": "1", "GONE": "1"}, 'domain = "a.test"')
    files.deploy(text)
    edit_in_ui(cluster, lambda spec: spec.update(env={"A": "ui", "B": "ui"}, domains=["ui.test", "a.test"]))

    plan = files.run("plan")
    assert "Nothing to do" in plan.stdout and "omits env.GONE" in plan.stderr
    assert "keeps env.A, env.B" in plan.stderr.replace("domains[ui.test], ", "") and "domains[ui.test]" in plan.stderr

    warnings = files.deploy(text.replace('A = "1"', 'A = "2"').replace("a.test", "b.test"))
    assert "overrides env.A, edited in the web UI by admin" in warnings
    assert env_of(cluster) == {"A": "2", "B": "ui"}
    assert [cluster.get(host, "/env?B").text.strip() for host in ("ui.test", "b.test")] == ["ui", "ui"]

    assert "discards domains[ui.test], env.B" in files.run("deploy", "--overwrite").stderr
    assert env_of(cluster) == {"A": "2", "GONE": "1"}


def test_a_stale_checkout_reports_what_it_reverts(cluster, files, tmp_path):
    files.deploy(idle(A="1"))
    assert not files.deploy(idle(A="2"))

    warnings = Directory(cluster, tmp_path / "second").deploy(idle(A="1"))
    assert "reverts env.A, deployed by admin from " in warnings and str(files.path) in warnings
    assert str(tmp_path / "second") in cluster.ctl("history", "shop/web", "-o", "json").stdout


def test_plain_requests_replace_the_spec(cluster, files):
    files.deploy(idle(A="1"))
    spec = cluster.service("web")["spec"]
    set_in_ui(cluster, A="ui")

    assert "discards env.A" in cluster.api("POST", "/api/v1/deploy", {"services": [spec]}).text
    assert env_of(cluster) == {"A": "1"}


def test_jobs_and_prune(cluster, files):
    files.deploy(JOB)
    edit_in_ui(cluster, lambda spec: spec.update(retries=3), "jobs/nightly")
    create_in_ui(cluster, "extra")

    warnings = files.deploy(JOB + "history = 5\n", "--prune", "--yes")
    assert "keeps retries" in warnings and "shop/extra is not pruned" in warnings
    assert cluster.api("GET", "/api/v1/jobs/nightly").json()["spec"]["retries"] == 3
    assert "shop/extra  removed" in files.run("deploy", "--prune", "--yes", "--overwrite").stdout


def test_an_invalid_merge_is_refused(cluster, files):
    files.deploy(idle())
    edit_in_ui(cluster, lambda spec: spec.update(domains=["ui.test"]))
    files.file.write_text(idle().replace("port = 8080\n", ""))

    refused = files.run("deploy", check=False)
    assert refused.returncode and "conflicts with edits in the web UI" in refused.stderr
    assert cluster.service("web")["spec"]["port"] == 8080


def test_a_kept_edit_gets_no_global_secret_from_an_admins_deploy(cluster, files):
    files.deploy(idle())
    token = cluster.ctl("token", "create", "--name", "dev", "--role", "deployer", "--project", "shop").stdout.strip()
    edit_in_ui(cluster, lambda spec: spec.update(env={"A": "${secrets.LATER}"}), token=token)
    assert "keeps env.A" in files.deploy(idle(B="1"))

    settings = {"git": {"repo": f"http://{cluster.address}:{cluster.ports['http']}/absent.git", "host": "gitea", "status_token": "${secrets.LATER}"}}
    assert cluster.api("POST", "/api/v1/deploy", {"cluster": settings}).status == 200
    cluster.ctl("secrets", "set", "LATER", "of-the-cluster", "--all-projects")
    assert "secret shop/LATER is missing" in files.run("plan").stderr


@pytest.mark.long
def test_only_the_edit_that_failed_is_discarded(cluster, files):
    files.deploy(service_text({}))
    cluster.ctl("deploys", set_in_ui(cluster, A="good")["deploy"], "--wait")
    assert cluster.ctl("deploys", set_in_ui(cluster, A="bad", **CRASHES)["deploy"], "--wait", check=False).returncode
    assert "its last rollout failed" in files.run("export", check=False).stderr

    assert "because that rollout failed" in files.run("deploy").stderr
    assert env_of(cluster) == {"A": "good"}


@pytest.mark.long
def test_services_of_the_previous_release(tmp_path):
    with Cluster(programs=programs_of("2da409d9", tmp_path)) as cluster:
        files = Directory(cluster, tmp_path / "files")
        cluster.programs = BIN
        files.deploy(idle(A="1"))
        assert cluster.api("POST", "/api/v1/deploy", {"services": [cluster.service("web")["spec"] | {"env": {"A": "old UI"}}]}).status == 200

        cluster.stop()
        cluster.start()
        set_in_ui(cluster, B="ui")
        warnings = files.run("plan").stderr
        assert "keeps env.B" in warnings and "replaces env.A, deployed by admin from an unknown source" in warnings

        files.run("export", "--overwrite")
        assert files.file.read_text() == idle(A="old UI", B="ui")
        assert "Nothing to change" in files.run("deploy").stdout


def test_compose_files_keep_edits_and_are_not_rewritten(cluster, files):
    compose = files.file.with_name("compose.yaml")
    text = f"services:\n  web:\n    image: {APP}\n    scale: 0\n    environment: {{A: one}}\n"
    compose.write_text(text)
    files.run("deploy")
    set_in_ui(cluster, B="ui")
    create_in_ui(cluster, "extra")

    for options in (["--dry-run"], []):
        exported = files.run("export", *options, check=False)
        assert exported.returncode == 1 and "env.B differs" in exported.stderr and "x-orca: {}" in exported.stderr
        assert compose.read_text() == text and not files.file.exists()

    compose.write_text(text.replace("one", "two") + "x-orca: {}\n")
    assert files.run("export", check=False).returncode == 1
    assert "keeps env.B" in files.run("deploy").stderr
    assert env_of(cluster) == {"A": "two", "B": "ui"} and 'name = "extra"' in files.file.read_text()


def test_prune_is_not_advised_for_a_service_of_the_web_ui(cluster, files):
    files.file.with_name("compose.yaml").write_text(f"services:\n  web: {{image: '{APP}', scale: 0}}\n")
    files.run("deploy")
    create_in_ui(cluster, "extra")

    warnings = files.run("deploy").stderr
    assert "stays deployed: it was created in the web UI" in warnings and "--prune" not in warnings


def test_a_push_keeps_services_whose_profile_is_off(cluster, tmp_path):
    def push(profile, *tools):
        services = f"services:\n  web: {{image: '{APP}', scale: 0}}\n"
        services += "".join(f"  {name}: {{image: '{APP}', scale: 0, profiles: [debug]}}\n" for name in tools)
        commit = repository.checkout.push({"services/shop/compose.yaml": services, "services/shop/.env": f"COMPOSE_PROFILES={profile}\n"})
        cluster.ctl("webhooks", "test", repository.hook)

        assert repository.wait(commit)["result"] == "deployed"
        return {service["name"] for service in cluster.api("GET", "/api/v1/status").json()["services"]}

    with GitHost() as host:
        repository = Repository(cluster, host, tmp_path / "repository")
        assert push("debug", "shell", "trace") == {"web", "shell", "trace"}
        assert push("", "shell", "trace") == {"web", "shell", "trace"}
        assert push("", "shell") == {"web", "shell"}


def test_export_of_a_compose_project_succeeds_only_with_all_edits(cluster, tmp_path):
    def run(*args):
        return cluster.ctl(*args, cwd=tmp_path, check=False)

    keys = "scale: 0, volumes: ['data:/data', './site:/www'], environment: {A: one, DB_PASSWORD: confidential}"
    text = f"name: shop\nvolumes: {{data: }}\nservices:\n  web: {{image: '{APP}', {keys}}}\n"
    (tmp_path / "site").mkdir()
    (tmp_path / "compose.yaml").write_text(text)
    assert run("deploy").returncode == 0 and run("export").returncode == 0

    set_in_ui(cluster, A=None, B="ui")
    exported = run("export")
    assert exported.returncode == 1 and 'the cluster has "ui"' in exported.stderr and "the cluster has no value" in exported.stderr

    (tmp_path / "compose.yaml").write_text(text.replace("A: one", "B: ui"))
    assert run("export", "--overwrite").returncode == 0 and "Nothing to do" in run("plan", "--overwrite").stdout

    create_in_ui(cluster, "extra")
    exported = run("export")
    assert exported.returncode == 1 and "shop/extra was not exported" in exported.stderr


def test_a_dry_run_of_export_has_the_same_result(cluster, files, tmp_path):
    (files.path / "app.ini").write_text("x")
    files.deploy(service_text({}, IDLE + 'mounts = ["app.ini:/app.ini"]\n') + JOB)
    for name in ("one", "two"):
        create_in_ui(cluster, name, project="other")

    empty = Directory(cluster, tmp_path / "empty")
    dry = empty.run("export", "--dry-run", "-o", "json", check=False)
    assert dry.returncode == 1 and "app.ini" in dry.stdout and not list(empty.path.rglob("*.toml"))
    assert dry.stdout == empty.run("export", "-o", "json", check=False).stdout


def test_export_and_drift(cluster, files):
    cluster.env["TOKEN"] = "confidential"
    (files.path / "app.ini").write_text("x")
    text = service_text({"A": "1", "T": "${env.TOKEN}"}, IDLE + 'mounts = ["app.ini:/app.ini"]\n')
    files.deploy(text + JOB)
    edit_in_ui(cluster, lambda spec: spec["env"].update(KEY="${secrets.KEY}"), secrets={"shop": {"KEY": "confidential"}})
    edit_in_ui(cluster, lambda spec: spec.update(retries=3), "jobs/nightly")
    create_in_ui(cluster, "blog", project="other", volumes=["data:/data"])

    drift = files.run("drift").stdout
    assert "shop/web  env.KEY: edited in the web UI by admin" in drift and "other/blog  only in the cluster" in drift
    assert "update shop/web: env.KEY" in files.run("export", "--dry-run").stdout and files.file.read_text() == text + JOB

    files.file.write_text(text.replace('"1"', '"local"') + JOB)
    assert "env.A keeps its undeployed local value" in files.run("export").stderr and '"local"' in files.file.read_text()
    files.run("export", "--overwrite")
    assert files.file.read_text() == text + 'KEY = "${secrets.KEY}"\n' + JOB + "retries = 3\n"
    assert "Nothing to do: 3 unchanged" in files.run("plan", "--overwrite").stdout
    assert "match the files" in files.run("drift").stdout

    # Once a file has been deployed with an edit, the file can remove it.
    files.run("deploy")
    files.deploy(text + JOB)
    assert "KEY" not in env_of(cluster) and "retries" not in cluster.api("GET", "/api/v1/jobs/nightly").json()["spec"]

    cluster.env["TOKEN"] = "other"
    assert files.run("export", "--overwrite", check=False).returncode == 1 and files.file.read_text() == text + JOB


def test_export_keeps_references_and_environments(cluster, files):
    cluster.env["TOKEN"] = "confidential"
    files.deploy(idle(OLD="${env.TOKEN}"))
    edit_in_ui(cluster, lambda spec: spec.update(env={"NEW": "confidential"}))
    files.file.with_name("service.staging.toml").write_text("")

    assert "shared by all environments" in files.run("export", check=False).stderr
    files.run("export", "--all-environments")
    assert files.file.read_text() == idle(NEW="${env.TOKEN}")


def test_undo_restores_edits_and_project_tokens_see_them(cluster, files):
    files.deploy(idle())
    set_in_ui(cluster, A="ui")
    cluster.ctl("rm", "--purge", "--yes", "shop/web")
    cluster.ctl("undo")
    assert "keeps env.A" in files.run("deploy").stderr

    cluster.env["ORCA_TOKEN"] = cluster.ctl("token", "create", "--name", "dev", "--role", "deployer", "--project", "shop").stdout.strip()
    cluster.env["ORCA_URL"] = f"http://{cluster.address}:{cluster.ports['api']}"
    assert files.run("git", "status", check=False).returncode
    assert "env.A: edited in the web UI" in files.run("drift").stdout


def test_a_local_build_has_the_kept_edits(cluster, files):
    (files.path / "Dockerfile").write_text(f"FROM {APP}\nARG MODE\nENV MODE=$MODE\n")
    text = service_text({}, 'domain = "a.test"\nbuild.args.MODE = "file"').replace(f'image = "{APP}"\n', "")
    files.deploy(text, "--build", str(files.path))
    edit_in_ui(cluster, lambda spec: spec["build"]["args"].update(MODE="ui"))

    assert "keeps build.args.MODE" in files.deploy(text, "--build", str(files.path))
    assert cluster.get("a.test", "/env?MODE").text.strip() == "ui"

    edit_in_ui(cluster, lambda spec: spec["build"].update(dockerfile="other"))
    assert "build.dockerfile was edited" in files.run("deploy", "--build", str(files.path), check=False).stderr


def test_pushes_keep_edits_and_commits_are_conditional(cluster, tmp_path):
    deployer = cluster.api("POST", "/api/v1/tokens", {"name": "dora", "role": "deployer"}).json()["value"]

    def commit(**env):
        body = {"toml": idle(**env).replace(" # public", ""), "secrets": {"KEY": "value"}}
        return cluster.api("POST", "/api/v1/git/services/web", body, deployer, headers={"If-Match": cluster.service("web")["etag"]})

    with GitHost() as host:
        repo = Repository(cluster, host, tmp_path / "repo")
        repo.push(idle(A="1"))
        set_in_ui(cluster, B="ui")
        assert "keeps env.B" in repo.push(idle(A="2"))
        assert env_of(cluster) == {"A": "2", "B": "ui"}
        for value in ("3", "2", "2"):  # the last commit changes no file
            repo.wait(commit(A=value).json()["commit"])
            assert env_of(cluster) == {"A": value}
            set_in_ui(cluster, B="ui")

        cluster.ctl("git", "deploy")
        assert env_of(cluster) == {"A": "2"}

        git("pull", "--quiet", "origin", "main", cwd=repo.checkout.path)
        assert cluster.api("DELETE", "/api/v1/secrets/KEY?project=shop").status == 200
        unannounced = repo.checkout.push({"services/shop/service.toml": idle(A="${env.STAGE}")})
        stale = commit(A="2", C="ui")
        assert stale.status == 412, stale.text
        assert not cluster.api("GET", "/api/v1/secrets").json()["secrets"]
        repo.wait(unannounced)

        repo.wait(commit(A="blue", C="ui").json()["commit"])
        assert cluster.api("GET", "/api/v1/secrets/KEY?project=shop").status == 200
        git("pull", "--quiet", "origin", "main", cwd=repo.checkout.path)
        assert (repo.checkout.path / "services/shop/service.toml").read_text() == idle(A="${env.STAGE}", C="ui")


def test_only_the_accepted_deploy_creates_secrets(cluster, files):
    files.deploy(idle())
    current = cluster.service("web")

    def deploy(name):
        body = {"services": [current["spec"] | {"env": {"A": f"${{secrets.{name}}}"}}], "secrets": {"shop": {name: "value"}}}
        return cluster.api("POST", "/api/v1/deploy", body, headers={"If-Match": current["etag"]}).status

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        assert sorted(pool.map(deploy, "ABCDEF")) == [200] + [412] * 5
    assert len(cluster.api("GET", "/api/v1/secrets").json()["secrets"]) == 1


def test_a_refused_deploy_creates_no_secrets(cluster):
    too_many = [{"project": "shop", "name": f"s{i}", "image": APP, "replicas": 0, "env": {"A": "${secrets.NEW}"}} for i in range(251)]
    assert cluster.api("POST", "/api/v1/deploy?atomic=true", {"services": too_many, "secrets": {"shop": {"NEW": "value"}}}).status == 422
    assert not cluster.api("GET", "/api/v1/secrets").json()["secrets"]


@pytest.mark.parametrize("committed", [False, pytest.param(True, marks=pytest.mark.long)])
def test_previews_of_a_project_from_the_ui_get_no_production_secrets(cluster, tmp_path, committed):
    cluster.ctl("secrets", "set", "KEY", "live", "-p", "shop")
    env = {"KEY": "${secrets.KEY}"}
    with GitHost() as host:
        if committed:
            repo = Repository(cluster, host, tmp_path / "repo")
            body = {"files": {"service.toml": service_text(env, 'domain = "shop.test"')}}
            repo.wait(cluster.api("POST", "/api/v1/git/projects/shop?edit=true", body).json()["commit"])
        else:
            create_in_ui(cluster, "web", replicas=1, port=8080, domain="shop.test", env=env, deploy={"min_ready": "0s"})

        wait_for(lambda: cluster.get("shop.test", "/env?KEY").text.strip() == "live")
        cluster.ctl("env", "create", "try", "--from", "shop")
        assert len(cluster.get("try.shop.test", "/env?KEY").text.strip()) == 32


def test_a_push_repairs_the_secrets_that_a_stale_checkout_has_reverted(cluster, files, tmp_path):
    def versions():
        return {secret["name"]: secret["version"] for secret in cluster.api("GET", "/api/v1/secrets").json()["secrets"]}

    names = ["STALE", "ROTATED", "REPLACED", "REMOVED"]
    with GitHost() as host:
        repo = Repository(cluster, host, tmp_path / "repo")
        for value in ("first", "second"):
            repo.push(idle(), encrypt(cluster, **dict.fromkeys(names, value)))
        for name in ("ROTATED", "REPLACED"):
            cluster.ctl("secrets", "set", name, "rotated", "-p", "shop")
        assert "The cluster matches commit" in cluster.ctl("drift").stdout

        files.file.with_name("secrets.enc.toml").write_text(encrypt(cluster, STALE="first", ROTATED="first", REPLACED="new"))
        assert "shop/STALE: will be updated" in files.deploy(idle())
        drift = cluster.ctl("drift").stdout
        assert "~ secret shop/STALE" in drift and "The cluster matches commit" not in drift

        assert cluster.api("DELETE", "/api/v1/secrets/REMOVED?project=shop").status == 200
        before = versions()
        repo.push(idle(A="1"))
        assert versions() == before | {"STALE": before["STALE"] + 1}
        assert "STALE" not in cluster.ctl("drift").stdout

        cluster.ctl("git", "key", "--new")
        assert cluster.ctl("git", "deploy", check=False).returncode == 1
        repo.push(idle(A="2"))
        assert "secrets.enc.toml  not compared" in cluster.ctl("drift").stdout


def test_a_deploying_commit_does_not_show_the_previous_cause(cluster, tmp_path):
    with GitHost() as host:
        repo = Repository(cluster, host, tmp_path / "repo")
        repo.checkout.push({"services/shop/service.toml": "broken"})
        assert "Cause" in cluster.ctl("git", "deploy", check=False).stdout

        repo.checkout.push({"services/shop/service.toml": service_text({"START_DELAY_MS": "60000"})})
        cluster.ctl("webhooks", "test", repo.hook)
        wait_for(lambda: "deploying" in cluster.ctl("git", "status").stdout)
        assert "Cause" not in cluster.ctl("git", "status").stdout
