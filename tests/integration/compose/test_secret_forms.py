"""Secrets that are not plain variables: in options, connection strings, mounted files and init jobs."""
import json

import pytest
from agent_node import make_image
from orca import docker
from test_compose_commands import IDLE, Project, box


@pytest.fixture(scope="module", autouse=True)
def image():
    make_image()


def test_a_missing_variable_does_not_turn_authentication_off(cluster, tmp_path):
    project = Project(cluster, tmp_path / "auth", db=box(": ${DB_PASSWORD:+--requirepass ${DB_PASSWORD}}; " + IDLE))
    (project.directory / ".env").write_text("DB_PASSWORD=Real-value-1\n")
    project.ctl("deploy")

    (project.directory / ".env").unlink()
    assert "auth/db would lose the secret DB_PASSWORD" in project.ctl("deploy", check=False)
    assert "auth/db would lose the secret DB_PASSWORD" in project.ctl("deploy", "--overwrite", check=False)
    assert "Real-value-1" in project.container("db")["Config"]["Cmd"][-1]

    (project.directory / ".env").write_text("DB_PASSWORD=\n")
    assert "removes its use of secret DB_PASSWORD" in project.ctl("deploy")


def test_a_missing_variable_does_not_empty_a_password_in_a_config(cluster, tmp_path):
    project = Project(cluster, tmp_path / "config")
    web = box(environment={"X_PASSWORD": "${X_PASSWORD:-changeme}"}, configs=["settings"])
    (project.directory / "compose.yaml").write_text(json.dumps({"services": {"web": web}, "configs": {"settings": {"content": "x=${X_PASSWORD};"}}}))
    (project.directory / ".env").write_text("X_PASSWORD=Real-value-1\n")
    project.ctl("deploy")

    (project.directory / ".env").unlink()
    assert "config/web would lose the secret X_PASSWORD" in project.ctl("deploy", check=False)
    assert project.sh("web", "busybox cat /settings") == "x=Real-value-1;"


def test_a_preview_gets_no_passwords_from_connection_strings_or_files(cluster, tmp_path):
    web = box(env_file=".env", volumes=["./.env:/app/.env:ro", "./conf:/conf:ro"])
    web["x-orca"]["preview"] = {"copy_secrets": False}
    project = Project(cluster, tmp_path / "forms", web=web)
    forms = ["jdbc:postgresql://db/x?user=u&password=Real1", "Server=db;Password=Real2", "u:Real3@tcp(db)/x", "-Ddb.password=Real4", "--requirepass Real5"]
    (project.directory / ".env").write_text("".join(f"V{n}='{form}'\n" for n, form in enumerate(forms)))
    (project.directory / "conf").mkdir()
    (project.directory / "conf/prod.env").write_text("Real6")
    (project.directory / "conf/gcp-service-account.json").write_text("Real7")
    (project.directory / "conf/credentials.json").write_text("Real8")
    (project.directory / "conf/app.ini").write_text("harmless")
    project.ctl("deploy")
    assert "Real" not in cluster.api("GET", "/api/v1/services/web").text

    project.ctl("env", "create", "copy", "--from", "forms")
    seen = docker("exec", cluster.running("copy/web")[0]["Id"], "/bin/sh", "-c", "busybox cat /app/.env /conf/*; busybox env")
    assert "harmless" in seen and "Real" not in seen


def test_an_init_job_runs_when_its_secret_changes(cluster, tmp_path):
    init = box("echo $$DB_PASSWORD >/data/password", volumes=["data:/data"], environment=["DB_PASSWORD"]) | {"x-orca": {}}
    web = box(volumes=["data:/data"], depends_on={"init": {"condition": "service_completed_successfully"}})
    project = Project(cluster, tmp_path / "init", init=init, web=web)

    for password in ("First-1", "Second-2"):
        (project.directory / ".env").write_text(f"DB_PASSWORD={password}\n")
        project.ctl("deploy")
        assert project.sh("web", "busybox cat /data/password").strip() == password


def test_a_service_gets_a_new_secret_only_after_its_job_has_succeeded(cluster, tmp_path):
    job = box("busybox sleep 1; [ $${#API_KEY} = 4 ]", environment=["API_KEY"]) | {"x-orca": {}}
    web = box(environment=["API_KEY"], depends_on={"migrate": {"condition": "service_completed_successfully"}})
    project = Project(cluster, tmp_path / "order", migrate=job, web=web)
    (project.directory / ".env").write_text("API_KEY=Good\n")
    project.ctl("deploy")
    before = project.container("web")["Id"]

    (project.directory / ".env").write_text("API_KEY=Mistyped\n")
    assert "API_KEY is restored" in project.ctl("deploy", check=False)
    assert project.container("web")["Id"] == before


@pytest.mark.long
def test_a_secret_that_one_job_has_applied_stays_when_another_fails(cluster, tmp_path):
    done = {"condition": "service_completed_successfully"}
    apply = box("true", environment=["API_KEY"]) | {"x-orca": {}}
    migrate = box("[ $${#API_KEY} = 4 ]", environment=["API_KEY"], depends_on={"apply": done}) | {"x-orca": {}}
    project = Project(cluster, tmp_path / "jobs", apply=apply, migrate=migrate, web=box(depends_on={"apply": done, "migrate": done}))
    (project.directory / ".env").write_text("API_KEY=Good\n")
    project.ctl("deploy")

    (project.directory / ".env").write_text("API_KEY=Longer\n")
    assert "API_KEY is not restored: job apply has succeeded" in project.ctl("deploy", check=False)
    assert cluster.api("GET", "/api/v1/secrets/API_KEY?project=jobs").json()["version"] == 2
