"""The secrets of a Compose project survive a missing .env file, new services and rollbacks."""
import json
import os

import pytest
from earlier_release import programs_of
from orca import APP, BIN, Cluster, busybox_image, docker, wait_for


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        yield cluster


class Project:
    def __init__(self, cluster, directory):
        self.cluster, self.directory, self.name = cluster, directory, directory.name
        self.keys = {}  # further Compose keys, by service
        directory.mkdir()

    def write(self, **environments):
        common = {"image": APP, "expose": [8080], "x-orca": {"deploy": {"min_ready": "0s"}}}
        services = {name: {**common, "environment": environment, **self.keys.get(name, {})} for name, environment in environments.items()}
        (self.directory / "compose.yaml").write_text(json.dumps({"services": services, "volumes": {"data": {}}}))

    def variables(self, **values):
        (self.directory / ".env").write_text("".join(f"{name}={value}\n" for name, value in values.items()))

    def ctl(self, *args, **options):
        return self.cluster.ctl(*args, cwd=self.directory, **options)

    def version(self, secret):
        return self.cluster.api("GET", f"/api/v1/secrets/{secret}?project={self.name}").json()["version"]

    def container(self, service):
        return max(self.cluster.containers(f"{self.name}/{service}", everything=False), key=lambda container: container["Created"])

    def environment(self, service):
        return dict(entry.split("=", 1) for entry in self.container(service)["Config"]["Env"])


def test_unset_variables_keep_the_deployed_values(c, tmp_path):
    project = Project(c, tmp_path / "defaults")
    forms = {"A": "${DB_PASSWORD:-changeme}", "B": "${S_KEY:-}", "MAIL_PASSWORD": None, "C": "${DATABASE_URL}", "D": "${CACHE_URL:-memory}?pool=${POOL:-5}",
             "E_PASSWORD": "${E:-changeme}", "F": "db://u:${P}@db", "G": "${DB_PASSWORD:-other}", "H": "${H_TOKEN:-${OTHER_TOKEN}}", "NEVER_SET_TOKEN": None}
    values = {"DB_PASSWORD": "Real-1", "S_KEY": "Real-2", "MAIL_PASSWORD": "Real-3", "DATABASE_URL": "db://u:Real-4@db", "CACHE_URL": "db://u:Real-5@db",
              "E": "Real-6", "P": "Real-7", "H_TOKEN": "Real-8"}
    project.write(web=forms)
    project.variables(**values)
    project.ctl("deploy")
    before = project.environment("web")

    (project.directory / ".env").unlink()
    again = project.ctl("deploy")
    assert "Nothing to change" in again.stdout
    assert "secret defaults/DB_PASSWORD: the cluster's value is kept" in again.stderr

    del forms["B"]
    project.write(web=forms)
    project.variables(POOL="9", MAIL_PASSWORD="Real-9")
    for verb in ("plan", "deploy"):
        done = project.ctl(verb)
        assert "secret defaults/MAIL_PASSWORD: will be updated" in done.stderr and done.stderr.count("will be updated") == 1
        assert "Real-" not in done.stdout + done.stderr

    after = project.environment("web")
    assert "B" not in after and "NEVER_SET_TOKEN" not in after
    assert {key: after.get(key) for key in forms} == {key: before.get(key) for key in forms} | {"D": "db://u:Real-5@db?pool=9", "MAIL_PASSWORD": "Real-9"}


def test_a_new_service_does_not_take_over_a_secret(c, tmp_path):
    project = Project(c, tmp_path / "names")
    project.write(orders={"DB_PASSWORD": "orders-pw-1"})
    project.ctl("deploy")
    container = project.container("orders")["Id"]

    project.write(audit={"DB_PASSWORD": "audit-pw-2"}, orders={"DB_PASSWORD": "orders-pw-1"})
    project.ctl("deploy")
    assert project.container("orders")["Id"] == container
    assert project.environment("audit")["DB_PASSWORD"] == "audit-pw-2"


def test_names_from_earlier_releases_are_kept(c, tmp_path):
    project = Project(c, tmp_path / "earlier")
    project.write(orders={"DB_PASSWORD": "${DB_PASSWORD}"}, audit={"DB_PASSWORD": "${AUDIT_DB_PASSWORD}"})  # the names that those releases generate
    project.variables(DB_PASSWORD="orders-pw-1", AUDIT_DB_PASSWORD="audit-pw-2")
    project.ctl("deploy")

    project.write(audit={"DB_PASSWORD": "${DB_PASSWORD}"}, orders={"DB_PASSWORD": "orders-pw-1"})
    project.variables(DB_PASSWORD="audit-pw-2")
    assert "Nothing to change" in project.ctl("deploy").stdout

    project.write(audit={"DB_PASSWORD": "audit-pw-2"}, orders={"DB_PASSWORD": "orders-pw-3"})
    project.variables()
    plan = json.loads(project.ctl("plan", "-o", "json").stdout)
    assert plan["deployed"] == ["earlier/orders"]
    assert any("secret earlier/orders.DB_PASSWORD: will be updated, replacing the secret DB_PASSWORD" in warning for warning in plan["warnings"])


@pytest.mark.parametrize("mode", ["atomic", "plain", pytest.param("revision", marks=pytest.mark.long)])
def test_a_failed_deploy_restores_the_previous_value(c, tmp_path, mode):
    atomic = mode == "atomic"
    project = Project(c, tmp_path / mode)
    project.keys["api"] = {"volumes": ["data:/data"], "x-orca": {"deploy": {"min_ready": "1s", "timeout": "6s"}}}  # the old instance stops first
    project.write(api={"EXIT_AFTER_MS": "${API_TOKEN}"}, other={"TEXT": "${API_TOKEN}"})
    project.variables(API_TOKEN="900000")
    project.ctl("deploy")
    version = project.version("API_TOKEN")

    if mode == "revision":
        project.write(api={"EXIT_AFTER_MS": "${API_TOKEN}", "TEXT": "new"}, other={"TEXT": "${API_TOKEN}"})
    project.variables(API_TOKEN="2")
    failed = project.ctl("deploy", *["--atomic"] * atomic, check=False)
    output = failed.stdout + failed.stderr
    assert failed.returncode == 1 and "did not succeed" not in output
    if mode == "plain":
        wait_for(lambda: any("EXIT_AFTER_MS=900000" in one["Config"]["Env"] for one in c.containers("plain/api", everything=False)), message="the previous value")
    assert project.environment("api")["EXIT_AFTER_MS"] == "900000"
    assert ("secret API_TOKEN is restored" in output) != atomic
    assert project.environment("other")["TEXT"] == ("900000" if atomic else "2")
    assert (f"`orcactl restart {mode}/other`" in output) != atomic

    project.variables(API_TOKEN="900000")
    plan = project.ctl("plan")
    assert "will be updated" not in plan.stderr
    assert ("Nothing to do" in plan.stdout) == atomic

    project.ctl("secrets", "set", "API_TOKEN", "800000", "-p", project.name)
    assert project.version("API_TOKEN") == version + 2  # the reverted version is not reused


def test_a_rollback_restores_only_values_that_deploys_set(c, tmp_path):
    project = Project(c, tmp_path / "back")
    names = ["OWN_TOKEN", "ROTATED_TOKEN", "CONFIRMED_TOKEN", "SHARED_TOKEN"]
    for value in ("first", "second"):
        project.write(api={"TEXT": value, **dict.fromkeys(names)}, other=["SHARED_TOKEN"])
        project.variables(**dict.fromkeys(names, value))
        project.ctl("deploy")
    project.ctl("secrets", "set", "ROTATED_TOKEN", "rotated", "-p", "back")
    project.ctl("secrets", "set", "CONFIRMED_TOKEN", "second", "-p", "back")
    project.ctl("secrets", "rotate-key")

    done = project.ctl("rollback", "back/api", "--wait")
    assert [project.environment("api")[name] for name in names] == ["first", "rotated", "second", "second"]
    assert "secret SHARED_TOKEN is not restored: service other also uses it" in done.stdout + done.stderr

    project.ctl("rollback", "back/api", "--to", "2", "--wait")
    assert [project.environment("api")[name] for name in names] == ["second", "rotated", "second", "second"]


def test_an_empty_default_in_a_command_restarts_nothing(c, tmp_path):
    project = Project(c, tmp_path / "empty")
    project.keys["cache"] = {"scale": 0, "command": ["run", "--requirepass", ""]}  # as earlier releases deploy it
    project.write(cache={})
    project.ctl("deploy")

    project.keys["cache"]["command"][2] = "${REDIS_PASSWORD:-}"
    project.write(cache={})
    assert "Nothing to do" in project.ctl("plan").stdout


@pytest.mark.long
def test_a_failed_deploy_keeps_the_value_that_an_earlier_one_rolled_out(c, tmp_path):
    project = Project(c, tmp_path / "shared")
    project.keys["api"] = {"x-orca": {"deploy": {"min_ready": "1s", "timeout": "10s", "auto_rollback": False}}}
    project.write(api={"EXIT_AFTER_MS": "${API_TOKEN}"}, other={"TEXT": "${API_TOKEN}"})
    project.variables(API_TOKEN="900000")
    project.ctl("deploy")
    project.variables(API_TOKEN="2")
    assert project.ctl("deploy", check=False).returncode == 1
    version = project.version("API_TOKEN")

    failed = project.ctl("deploy", "api", "--atomic", check=False, timeout=120)
    assert failed.returncode == 1 and project.version("API_TOKEN") == version
    assert "an earlier deploy gave its value to service other" in failed.stdout + failed.stderr


def test_a_stale_env_file_keeps_a_rotated_value(c, tmp_path):
    project = Project(c, tmp_path / "rotated")
    project.keys["api"] = {"scale": 0}
    project.write(api=["API_TOKEN"])
    project.variables(API_TOKEN="first")
    project.ctl("deploy")
    for value in ("second", "third"):
        project.ctl("secrets", "set", "API_TOKEN", value, "-p", project.name)
    project.ctl("secrets", "rotate-key")
    version = project.version("API_TOKEN")

    for value in ("first", "second"):
        project.variables(API_TOKEN=value)
        assert "ignoring the outdated value" in project.ctl("deploy").stderr
        assert project.version("API_TOKEN") == version

    assert "ignoring the outdated value" in project.ctl("deploy", "--overwrite").stderr
    assert project.version("API_TOKEN") == version


def test_only_an_unset_variable_in_the_same_place_prevents_removing_a_secret(c, tmp_path):
    project = Project(c, tmp_path / "removal")
    command = "run --password ${DB_PASSWORD}"
    project.keys = {"my_api": {"scale": 0, "command": command}, "other": {"scale": 0, "command": command.split()}}
    project.write(my_api=["A=${DB_PASSWORD:-x}", "B=${DB_PASSWORD}", "C=${DB_PASSWORD:+Bearer ${DB_PASSWORD}}"], other={})
    project.variables(DB_PASSWORD="Real-1")
    project.ctl("deploy")
    project.variables()

    def is_refused(*environment, **keys):
        project.keys["my_api"] = {"scale": 0, **keys}
        project.write(my_api=["A=${MODE:-x}", "B=${DB_PASSWORD}", *environment], other={})
        plan = project.ctl("plan", check=False)
        assert (plan.returncode != 0) == ("would lose the secret DB_PASSWORD" in plan.stderr), plan.stderr
        return plan.returncode != 0

    (project.directory / "base.yaml").write_text(json.dumps({"services": {"base": {"command": command}}}))
    assert not is_refused(command="run")
    assert is_refused(command=command)
    assert is_refused(extends={"file": "base.yaml", "service": "base"})
    assert is_refused("C=${DB_PASSWORD:+Bearer ${DB_PASSWORD}}")


def test_every_password_in_a_value_counts(c, tmp_path):
    project = Project(c, tmp_path / "markers")
    project.keys["api"] = {"scale": 0, "command": ["sh", "-c", "run --password $$FROM_SHELL"]}
    project.write(api={"A": "-Dssl.password= -Ddb.password=Real1", "B": "password=&token=Real2", "C": "Password=$$Real3",
                       "D": "db://u:@a/x,db://u:Real4@b/x", "E": "password=${P:-x};token=${T}", "STRIPE_SK": "sk_live_Real",
                       "CHAT_WEBHOOK_URL": "https://chat.test/services/T00/B00/Real", "WEBHOOK_URL": "https://public.test/"})
    project.variables(T="Real5")
    project.ctl("deploy")
    shown = c.api("GET", "/api/v1/services/api?project=markers").text
    assert "Real" not in shown and "$FROM_SHELL" in shown and "public.test" in shown

    project.variables(T="Real6")
    assert "secret markers/api.E: will be updated" in project.ctl("plan").stderr

    project.write(api={})
    assert "to the Compose file" in project.ctl("drift").stdout
    assert "export does not write Compose files" in project.ctl("export", "--overwrite", check=False).stderr


def test_a_stale_env_file_keeps_a_value_from_the_web_ui(c, tmp_path):
    project = Project(c, tmp_path / "edited")
    project.keys["api"] = {"scale": 0}
    project.write(api=["API_TOKEN"])
    project.variables(API_TOKEN="first")
    project.ctl("deploy")

    body = {"services": [c.api("GET", "/api/v1/services/api?project=edited").json()["spec"]], "secrets": {"edited": {"API_TOKEN": "second"}}}
    assert c.api("POST", "/api/v1/deploy?edit=true", body).status == 200
    version = project.version("API_TOKEN")
    assert "ignoring the outdated value" in project.ctl("deploy").stderr and project.version("API_TOKEN") == version


@pytest.mark.long
def test_rotations_of_the_previous_release_are_kept(tmp_path):
    names = ["SET_TOKEN", "IMPORTED_TOKEN", "DEPLOYED_TOKEN", "DEFAULT_TOKEN"]
    variables = {name: f"${{{name}:-default}}" for name in names}
    stale = dict.fromkeys(names[:3], "first")

    with Cluster(programs=programs_of("2da409d9", tmp_path)) as cluster:
        project = Project(cluster, tmp_path / "upgraded")
        project.write(api=variables)
        for value in ("first", "second"):
            project.variables(**stale | {"DEPLOYED_TOKEN": value, "DEFAULT_TOKEN": "first"})
            project.ctl("deploy")

        (tmp_path / "new.env").write_text("IMPORTED_TOKEN=rotated\nDEFAULT_TOKEN=rotated\n")
        project.ctl("secrets", "import", "-f", str(tmp_path / "new.env"), "-p", project.name)
        project.ctl("secrets", "set", "SET_TOKEN", "rotated", "-p", project.name)

        cluster.stop()
        cluster.programs = BIN
        cluster.start()
        project.variables(**stale)
        assert project.ctl("deploy").stderr.count("ignoring the outdated value") == 2
        assert [project.environment("api")[name] for name in names] == ["rotated", "rotated", "first", "rotated"]

        project.write(api=variables | {"TEXT": "new"})
        project.variables(**stale | {"SET_TOKEN": "unknown"})
        assert "SET_TOKEN: will be updated" in project.ctl("deploy").stderr
        project.ctl("rollback", "upgraded/api", "--wait")
        assert project.environment("api")["SET_TOKEN"] == "rotated"

        project.variables(**stale)
        assert "SET_TOKEN: ignoring the outdated value" in project.ctl("plan").stderr


@pytest.mark.long
def test_a_deploy_starts_an_exited_database_and_warns_of_a_new_password(c, tmp_path, request):
    def is_healthy():
        return c.api("GET", "/api/v1/status?project=ledger").json()["well"]

    image = f"orca-test-ledger:{os.getpid()}"
    busybox_image(image, "sh", "sleep", "test", "touch")
    request.addfinalizer(lambda: docker("rmi", "-f", image, check=False))

    project = Project(c, tmp_path / "ledger")
    project.keys["db"] = {"image": image, "expose": [], "volumes": ["data:/data"],
                          "entrypoint": ["sh", "-c", "until test -e /end; do sleep 0.1; done"],
                          "stop_grace_period": "1s", "healthcheck": {"test": "true"},
                          "x-orca": {"backup": {"engine": "postgres"}, "deploy": {"min_ready": "0s"}}}
    project.write(db={"POSTGRES_PASSWORD": "${DB_PASSWORD}"})
    project.variables(DB_PASSWORD="Real-1")
    assert "db shell" not in project.ctl("deploy").stderr

    project.ctl("exec", "ledger/db", "--", "touch", "/end", check=False)
    wait_for(lambda: "the server exited with code 0" in project.ctl("status", check=False).stdout)
    assert not is_healthy()
    assert "db shell" not in project.ctl("deploy").stderr
    assert c.running("ledger/db") and is_healthy()

    project.variables(DB_PASSWORD="Real-2")
    for verb in ("plan", "deploy"):
        assert "`orcactl db shell ledger/db`" in project.ctl(verb).stderr
