"""The ways in which a Compose file reaches the cluster: by itself, in the infra directory, by a push, and by REST."""
import json
import shutil

import pytest
from orca import APP, Cluster, Loop, docker, wait_for
from servers.git_host import Checkout, GitHost
from test_infra_repository import SECRET, ended, events, notify

WEB = f"""services:
  web:
    image: {APP}
    environment:
      TEXT: ${{GREETING:-hello}} ${{SHOP_TOKEN}}
    expose: [8080]
    x-orca:
      domain: ${{COMPOSE_PROJECT_NAME}}.test
      deploy: {{min_ready: 0s}}
"""


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        yield cluster


def project(folder, compose, **files):
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in {"compose.yaml": compose, **files}.items():
        (folder / name).write_text(text)
    return folder


@pytest.mark.main("start/compose")
def test_a_file_is_deployed_and_its_passwords_become_secrets(c, tmp_path):
    shop = project(tmp_path / "shop", WEB, **{".env": "SHOP_TOKEN=First-value-1\n"})
    plan = c.ctl("plan", "-f", "compose.yaml", cwd=shop)
    assert "create" in plan.stdout and "missing" not in plan.stderr and not c.api("GET", "/api/v1/secrets?project=shop").json()["secrets"]
    done = c.ctl("deploy", "-f", "compose.yaml", cwd=shop)
    assert "shop.test" in done.stdout and "hello First-value-1" in c.get("shop.test").text
    assert "First-value-1" not in plan.stdout + done.stdout + done.stderr + c.ctl("inspect", "shop/web").stdout + c.ctl("audit").stdout + c.logs()
    assert "Nothing to change" in c.ctl("deploy", cwd=shop).stdout

    (shop / ".env").write_text("SHOP_TOKEN=Second-value-2\n")
    assert "shop/web" in c.ctl("plan", "-f", str(shop)).stdout
    with Loop(c, "shop.test") as loop:
        c.ctl("deploy", cwd=shop)
    assert not loop.failed and "hello Second-value-2" in c.get("shop.test").text

    (shop / ".env").unlink()  # as in another checkout
    again = c.ctl("deploy", cwd=shop)
    assert "Nothing to change" in again.stdout and "compose.yaml:5: SHOP_TOKEN: this variable is not set" in again.stderr


def test_a_refused_deploy_names_the_line_and_sets_no_secret(c, tmp_path):
    folder = project(tmp_path / "refused", WEB + "    privileged: true\n", **{".env": "SHOP_TOKEN=First-value-1\n"})
    said = c.ctl("deploy", "-f", "refused/compose.yaml", cwd=tmp_path, check=False)
    assert said.returncode == 1 and "refused/compose.yaml:10: refused/web: privileged" in said.stderr and "allow_privileged = true" in said.stderr
    assert not c.api("GET", "/api/v1/secrets?project=refused").json()["secrets"]
    (folder / "compose.yaml").write_text(WEB.replace("    expose", "\texpose"))
    assert "compose.yaml:6: not valid YAML: this line has a tab" in c.ctl("plan", cwd=folder, check=False).stderr


def test_files_profiles_and_variables_are_chosen(c, tmp_path):
    folder = project(tmp_path / "chosen", WEB + f"  tools: {{image: '{APP}', profiles: [tools]}}\n", **{"prod.yaml": "services: {web: {scale: 3}}", "prod.env": "GREETING=ahoy"})
    plan = json.loads(c.ctl("plan", "-o", "json", "-f", "compose.yaml", "-f", "prod.yaml", "--env-file", "prod.env", "--profile", "tools", "-p", "other", cwd=folder).stdout)
    web, tools = plan["changes"]
    assert (web["service"], web["replicas"], tools["service"]) == ("other/web", 3, "other/tools") and "ahoy" in web["diff"] and "other.test" in web["diff"]


def test_the_data_of_compose_is_not_left_behind_unasked(c, tmp_path):
    name = f"earlier-{c.id[:8]}"
    folder = project(tmp_path / name, WEB + "    volumes: [data:/data]\nvolumes: {data: }\n")
    docker("volume", "create", f"{name}_data")
    try:
        assert "add --volumes copy" in c.ctl("deploy", cwd=folder, check=False).stderr
        assert f'copy_from = "{name}_data"' in c.ctl("plan", "--volumes", "copy", cwd=folder).stdout
        assert "copy_from" not in c.ctl("plan", "--volumes", "empty", cwd=folder).stdout
    finally:
        docker("volume", "rm", f"{name}_data")


def test_in_the_infra_directory(c, tmp_path):
    (tmp_path / "cluster.toml").write_text('[cluster]\nname = "test"\n')
    folder = project(tmp_path / "services/blog", WEB, **{"compose.staging.yaml": "services: {web: {scale: 2}}"})

    def plan(*words):
        done = c.ctl("-C", str(tmp_path), "plan", "-o", "json", *words, check=False)
        return {one["service"]: one["replicas"] for one in json.loads(done.stdout).get("changes", [])}, done.stderr

    assert plan()[0] == plan("-f", str(folder / "compose.yaml"))[0] == {"blog/web": 1} and plan("--env", "staging")[0] == {"blog/web": 2}
    assert "add the line `x-orca: {}`" not in c.ctl("-C", str(tmp_path), "db", "create", "redis", "cache", "-p", "blog").stderr
    assert plan()[0] == {"blog/web": 1, "blog/cache": 1}
    (folder / "compose.yaml").write_text(f"services: {{web: {{image: '{APP}'}}}}")  # what a service.toml was imported from
    changes, said = plan()
    assert changes == {"blog/cache": 1} and "the file is ignored because its directory also has a service.toml" in said
    (folder / "service.toml").unlink()
    assert "x-orca" in c.ctl("-C", str(tmp_path), "db", "create", "redis", "cache", "-p", "blog", check=False).stderr
    (tmp_path / "services/other.env").write_text("A=of-another-project\n")
    (folder / "linked.env").symlink_to("../other.env")
    for path, why in (("../other.env", "outside the project directory"), ("linked.env", "symbolic link")):
        (folder / "compose.yaml").write_text(WEB + f"    env_file: {path}\n")
        said = c.ctl("-C", str(tmp_path), "plan", check=False)
        assert said.returncode == 1 and why in said.stderr and "of-another-project" not in said.stdout


def test_by_rest(c):
    body = {"compose": {"project": "rest", "environment": {"GREETING": "hi"}, "files": {"compose.yaml": WEB + "    cgroup_parent: a\n", ".env": "SHOP_TOKEN=Of-the-request-3"}}}
    other, own = (c.api("POST", "/api/v1/tokens", {"name": name, "role": "deployer", "projects": [name]}).json()["value"] for name in ("other", "rest"))
    assert c.api("POST", "/api/v1/deploy", body, token=other).status == 403
    assert c.api("POST", "/api/v1/deploy", {"services": [], "secrets": {"rest": {"SHOP_TOKEN": "planted"}}}, token=other).status == 200
    assert not c.api("GET", "/api/v1/secrets?project=rest").json()["secrets"]
    answer = c.api("POST", "/api/v1/deploy", body, token=own)
    assert answer.json()["deployed"] == ["rest/web"] and any(text.startswith("compose.yaml:10: web.cgroup_parent") for text in answer.json()["warnings"])
    wait_for(lambda: "hi Of-the-request-3" in c.get("rest.test").text)
    for files, why in (({"compose.yaml": WEB + "    env_file: /etc/hostname\n"}, "outside the project directory"), ({"../compose.yaml": WEB}, "inside the project directory"),
                       ({"compose.yaml": WEB + "    privileged: true\n"}, "compose.yaml:10: rest/web.privileged")):
        refused = c.api("POST", "/api/v1/deploy", {"compose": {"project": "rest", "files": files}})
        assert refused.status in (400, 422) and why in refused.text, refused.text


@pytest.mark.long
def test_by_a_push(cluster, tmp_path):
    with GitHost() as host:
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{host.create("acme/infra")}"\nenv = {{ GREETING = "pushed" }}\n'
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        compose = WEB.replace(f"image: {APP}", "build: ./web") + "    cgroup_parent: a\n"
        first = repo.push({"cluster.toml": settings, "services/shop/compose.yaml": compose, "services/shop/.env": "SHOP_TOKEN=First-value-1\n",
                           "services/shop/web/Dockerfile": f"FROM {APP}\nLABEL built=yes\n"})
        shutil.copy(repo.path / "cluster.toml", cluster.infra)
        cluster.ctl("-C", str(cluster.infra), "deploy")
        assert ended(cluster, first, 120)["result"] == "deployed" and "pushed First-value-1" in cluster.get("shop.test").text
        assert cluster.running("shop/web")[0]["Config"]["Labels"]["built"] == "yes" and "cgroup_parent" in events(cluster, "git.differs")[0]
        second = repo.push({"services/shop/.env": "SHOP_TOKEN=Second-value-2\n"})
        cluster.api("POST", "/api/v1/webhooks", {"service_name": "__infra__", "secret": SECRET})
        notify(cluster, second)
        assert ended(cluster, second)["result"] == "deployed" and "pushed Second-value-2" in cluster.get("shop.test").text
        third = repo.push({"services/shop/compose.yaml": compose + "    env_file: ../../../../../../../../etc/hostname\n"})
        notify(cluster, third)
        assert "outside the project directory" in ended(cluster, third)["message"]
