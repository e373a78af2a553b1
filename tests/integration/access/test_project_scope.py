"""docs/reference/threat-model.md: a token for one project reaches that project and nothing else, by whatever way its text comes in.

The keys that reach further are read from docs/reference/configuration.md, which is made from the table of keys: one without a case here fails."""
import hashlib
import json
import pathlib
import re
import subprocess
import tomllib
from dataclasses import dataclass

import pytest

from servers.git_host import Checkout, GitHost, SshServer, git
from orca import APP, ROOT, Cluster, wait_for
from test_infra_repository import ended
from test_previews import SECRET, pull_request

pytestmark = pytest.mark.xdist_group("project-scope")

KEY = "the-key-of-all-backups"
FILE = hashlib.sha256(b"of the bank").hexdigest()
BUILT = "orca.internal/bank/admin:1@sha256:" + "ab" * 32
POLICY = '[policy]\nallow_privileged = true\nallow_host_network = true\nallow_devices = ["/dev/null"]\nallow_caps = ["NET_ADMIN"]\n' \
         'allow_host_paths = ["/srv/orca-test"]\nallow_volume_drivers = ["local", "other"]\n' \
         'allow_host_namespaces = ["pid", "ipc", "uts", "cgroup", "userns"]\nallow_security_opts = ["seccomp=unconfined"]\nallow_priority = true\n' \
         'allow_device_rules = ["c 1:11 r"]\nallow_oci_runtimes = ["other"]\nallow_sysctls = ["net.ipv4.ip_forward"]\nallow_mac_address = true\n'
SIDECAR = f'[[service.containers]]\nname = "side"\nimage = "{APP}"\n'
VOLUME = '[[service.volumes]]\nsource = "d"\ntarget = "/d"\n'


@dataclass
class Case:
    """text: added to a service. refusal: part of the answer to a deployer; None: it may, because nodes have the guard.
    gone: who does not get the key from a service that an admin gave it: every "preview", or a "fork"."""
    text: str
    refusal: str | None
    gone: str = ""
    task: dict | None = None  # the same in a task, where tasks have the key


CASES = {
    "image": Case(f'image = "{BUILT}"', "does not belong to this project", task={"image": "sha256:" + "ab" * 32}),
    "containers.image": Case('[[service.containers]]\nname = "side"\nimage = "sha256:abab"', "does not belong to this project"),
    "starts_after": Case('starts_after = ["bank/admin"]', "service bank/admin does not exist"),
    "depends_on": Case('depends_on = ["bank/admin"]', "service bank/admin does not exist"),
    "anchor": Case('anchor = "bank/admin"', "service bank/admin does not exist"),
    "placement.avoid": Case('placement.avoid = ["bank/admin"]', "service bank/admin does not exist"),
    "placement.labels": Case('placement.labels = { "orca.service/bank/admin" = "true" }', "service bank/admin does not exist", task={"nodeSelectors": {"orca.service/bank/admin": "true"}}),
    "build.node": Case('build = { repo = "@APP_REPO@", node = { "orca.service/bank/admin" = "true" } }', "service bank/admin does not exist"),
    "domain": Case('domain = "bank.test"\nroutes = ["/x"]', "belongs to another project"),
    "domains": Case('domains = ["bank.test"]\nroutes = ["/y"]', "belongs to another project"),
    "proxy.forward_auth": Case('proxy.forward_auth = "http://admin.bank:8080/"', "must refer to a service in this project"),
    "mounts.files.sha256": Case(f'mounts = [{{ source = "./services/shop/f", target = "/f", files = [{{ sha256 = "{FILE}" }}] }}]', "was not uploaded"),
    "network": Case('network = "host"', "allow_host_network", "preview"),
    "networks": Case('networks = ["default", "bank"]', None),  # a network of its own project
    "internal": Case("internal = true", "allows access to services in other projects", "preview"),
    "privileged": Case("privileged = true", "allow_privileged", "fork"),
    "devices": Case('devices = ["/dev/null"]', "allow_devices", "fork"),
    "caps": Case('caps = ["NET_ADMIN"]', "allow_caps", "fork"),
    "resources.gpu": Case("resources.gpu.count = 1", None, "fork"),
    "mounts.source": Case(SIDECAR + 'mounts = ["/srv/orca-test:/m"]', "allow_host_paths", "fork"),
    "volumes.driver": Case(VOLUME.replace('"d"', '"d1"') + 'driver = "other"', "allow_volume_drivers", "preview"),
    "volumes.options": Case(VOLUME.replace('"d"', '"d2"') + 'options = { type = "none", o = "bind", device = "/srv/orca-test" }', "allow_host_paths", "preview"),
    "volumes.copy_from": Case(VOLUME + 'copy_from = "any"', "can read any volume", "preview"),
    "volumes.seed": Case(VOLUME + 'seed = "/srv/orca-test"', "subdirectory of the infra directory"),
    "volumes.seed_files.sha256": Case(VOLUME + f'seed = "services/shop/d"\nseed_files = [{{ folder = true }}, {{ path = "f", sha256 = "{FILE}" }}]', "was not uploaded"),
    "host_port": Case("host_port = @PORT@", "reserved for orca's API", "preview"),
    "extra_ports": Case('extra_ports = ["@PORT@:80"]', "reserved for orca's API", "preview", task={"portBindings": {"80/tcp": "@PORT@"}}),
    "node_port": Case("node_port = @PORT@", "reserved for orca's API", "preview"),
    "node_ports": Case('node_ports = ["@PORT@:80"]', "reserved for orca's API", "preview"),
    "assets.url": Case('assets = [{ url = "https://files.invalid/a", target = "/a" }]', None),
    "module": Case('runtime = "wasm"\nmodule = "./services/bank/f"', "module"),
    "env": Case('env.X = "${secrets.S3_KEY}"', "S3_KEY belongs to the cluster", task={"env": {"X": "${secrets.S3_KEY}"}}),
    "preview.env": Case('preview.env.X = "${secrets.S3_KEY}"', "S3_KEY belongs to the cluster", "preview"),
    "containers.env": Case(SIDECAR + 'env.X = "${secrets.S3_KEY}"', "S3_KEY belongs to the cluster"),
    "secret_files": Case('secret_files = ["S3_KEY"]', "S3_KEY belongs to the cluster"),
    "mounts.template_secrets": Case('mounts = [{ source = "./services/shop/f", target = "/f", template = true, template_secrets = ["S3_KEY"] }]', "S3_KEY belongs to the cluster"),
    "proxy.basic_auth": Case('proxy.basic_auth = "${secrets.S3_KEY}"', "S3_KEY belongs to the cluster"),
    "build.secrets": Case('build = { repo = "@APP_REPO@", secrets = ["S3_KEY"] }', "S3_KEY belongs to the cluster", "fork"),
    "build.repo": Case('build.repo = "@INFRA_REPO@"', "is the infra repository"),
    "mac_address": Case('mac_address = "02:00:00:00:00:01"', "allow_mac_address", "preview"),
    "command": Case('command = ["${secrets.S3_KEY}"]', "S3_KEY belongs to the cluster", task={"command": ["${secrets.S3_KEY}"]}),
    "entrypoint": Case('entrypoint = ["${secrets.S3_KEY}"]', "S3_KEY belongs to the cluster", task={"entrypoint": ["${secrets.S3_KEY}"]}),
    **{f"{probe}.exec": Case(f'{probe}.exec = ["${{secrets.S3_KEY}}"]', "S3_KEY belongs to the cluster") for probe in ("readiness", "startup", "liveness")},
    **{f"{key}.exec": Case(f'{key} = [{{ name = "probed", exec = ["${{secrets.S3_KEY}}"] }}]', "S3_KEY belongs to the cluster") for key in ("roles", "checks")},
}
OPTIONS = {
    "security_opt": ('["seccomp:unconfined"]', "allow_security_opts"),
    "ulimits": ("{ rtprio = 99 }", "allow_priority"),
    "sysctls": ('{ "net.ipv4.ip_forward" = "1" }', "allow_sysctls"),
    "oom_score_adj": ("-1", "allow_priority"),
    "oom_kill_disable": ("true", "allow_priority"),
    "device_cgroup_rules": ('["c 1:11 r"]', "allow_device_rules"),
    "oci_runtime": ('"other"', "allow_oci_runtimes"),
    **{key: ('"host"', "allow_host_namespaces") for key in ("pid", "ipc", "uts", "cgroup", "userns_mode")},
}
CASES |= {key: Case(f"{key} = {value}", refusal, "fork") for key, (value, refusal) in OPTIONS.items()}
CASES |= {f"containers.{key}": Case(SIDECAR + CASES[key].text, CASES[key].refusal, CASES[key].gone)
          for key in (*OPTIONS, "privileged", "devices", "caps", "command", "entrypoint", "secret_files")}


def reaching_keys():
    found, table = set(), None
    for line in (ROOT / "docs/reference/configuration.md").read_text().splitlines():
        if heading := re.match(r"### `\[+(?:service|job)\.?([a-z_.]*)\]+`", line):
            table = heading[1]
        elif line.startswith("## "):
            table = None
        elif "*Can access " in line:
            json_name = re.search(r"Alias: `(\w+)`", line) or re.match(r"\| `(\w+)`", line)
            found.add(".".join(filter(None, (table, json_name[1]))))
    return found


def service(name, more="", project="shop"):
    """No node has the label, so nothing of it runs."""
    image = "" if re.search(r"^(image|build|module)\b", more.split("[[service.")[0], re.M) else f'image = "{APP}"\n'
    port = "" if "wasm" in more else "port = 9000\n"
    return f'[[service]]\nname = "{name}"\nproject = "{project}"\n{image}{port}placement.node = "nowhere"\n{more}\n'


def body(text):
    return {"services": tomllib.loads(text)["service"]}


def make_token(c, role, *projects):
    return c.api("POST", "/api/v1/tokens", {"name": "-".join((role, *projects)), "role": role, "projects": list(projects)}).json()["value"]


def tool(c, token, name, **arguments):
    result = c.api("POST", "/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": name, "arguments": arguments}}, token).json()["result"]
    return result["isError"], result["content"][0]["text"]


def previews(c):
    return {p["name"]: p for p in c.api("GET", "/api/v1/environments").json()["environments"]}


def spec_of(c, project, name):
    answer = c.api("GET", f"/api/v1/services/{name}?project={project}")
    return answer.json()["spec"] if answer.status == 200 else None


class World:
    """A cluster with an infra repository, the projects shop and bank, and a deployer of shop."""

    def __init__(self, c, host, folder):
        self.c, self.host, self.folder = c, host, folder
        self.application = self.application_url = None
        self.url, self.app_url = host.create("acme/infra"), host.create("acme/shop")
        self.repo = Checkout(host, "acme/infra", folder / "infra")
        self.settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{self.url}"\nhost = "gitea"\nstatus_token = "${{secrets.S3_KEY}}"\nenv = {{ PRIVATE = "of-the-cluster" }}\n'
        c.ctl("secrets", "set", "S3_KEY", KEY, "--all-projects")
        commit = self.repo.push({"cluster.toml": self.settings, "services/shop/service.toml": service("web"), "services/shop/f": "of the shop", "services/bank/f": "of the bank",
                                 "services/bank/service.toml": service("admin", 'replicas = 0\ndomain = "bank.test"\nmounts = ["./services/bank/f:/f"]', "bank")})
        self.edit_repository(commit)
        self.token = make_token(c, "deployer", "shop")

    def edit_repository(self, commit):
        """Stores the repository's settings and services without waiting for instances, which never start."""
        self.c.ctl("-C", str(self.repo.path), "deploy", "--no-wait")
        wait_for(lambda: self.c.api("GET", "/api/v1/git").json()["commit"] == commit)

    def fill(self, text, port=None):
        return text.replace("@APP_REPO@", self.app_url).replace("@INFRA_REPO@", self.url).replace("@PORT@", str(port or self.c.ports["api"]))

    def head(self):
        return git("rev-parse", "main", cwd=self.repo.bare)

    def commit(self, text):
        return self.c.api("POST", "/api/v1/git/services/web?project=shop", {"toml": text}, self.token)

    def push_application(self, files):
        """Deploys these files, and no others, from shop's own repository. An admin connects it, which must not give the files an admin's rights."""
        if not self.application:
            self.application_url = self.host.create("acme/application")
            self.application = Checkout(self.host, "acme/application", self.folder / "application")
        git("rm", "-r", "--quiet", "--ignore-unmatch", ".", cwd=self.application.path)
        for name, target in files.items():
            if isinstance(target, pathlib.Path):
                (self.application.path / name).symlink_to(target)
        commit = self.application.push({name: text for name, text in files.items() if isinstance(text, str)})
        assert self.c.api("PUT", "/api/v1/projects/shop/repository", {"repo": self.application_url}).status == 200

        def result():
            link = self.c.api("GET", "/api/v1/projects/shop/repository").json()
            return link["commit"] == commit and link["state"] in ("failed", "held", "deployed") and link

        return wait_for(result, 30)


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    with Cluster() as c, GitHost() as host:
        yield World(c, host, tmp_path_factory.mktemp("scope"))


def test_every_key_that_reaches_further_has_a_case():
    assert reaching_keys() == set(CASES)


@pytest.mark.parametrize("key", CASES)
def test_a_deployer_is_refused_by_every_way(world, key):
    c, case, before = world.c, CASES[key], world.head()
    text = service("web", world.fill(case.text))
    if not case.refusal:
        assert c.api("POST", "/api/v1/deploy?dry_run=true", body(text), world.token).status == 200
        return
    deployed, committed = c.api("POST", "/api/v1/deploy", body(text), world.token), world.commit(text)
    assert deployed.status in (400, 422) and case.refusal in deployed.text, deployed.text
    assert committed.status == 422 and case.refusal in committed.text and world.head() == before, committed.text
    failed, said = tool(c, world.token, "deploy", toml=text)
    assert failed and case.refusal in said, said
    # Tasks have fewer keys, and refuse the others as unknown.
    first = "containers" if case.text.startswith(SIDECAR) else key.split(".")[0]
    given = json.loads(world.fill(json.dumps(case.task))) if case.task else {first: body(text)["services"][0][first]}
    task = c.api("POST", "/api/v1/tasks?project=shop", {"image": APP, **given}, world.token)
    assert task.status in (400, 403, 422) and (case.refusal if case.task else "unknown key") in task.text, task.text
    assert c.service("web")["service"]["revision"] == 1 and not c.api("GET", "/api/v1/tasks").json()["tasks"]


@pytest.mark.parametrize("text, refusal", [
    ('mounts = ["./services/bank:/m"]', "outside the project directory"),
    ('build = { in_infra = true, context = "services/bank" }', "outside the project directory"),
    ('mounts = ["./services/shop/../../cluster.toml:/m"]', "outside the project directory"),
    (SIDECAR + 'mounts = ["./cluster.toml:/m"]', "outside the project directory"),
    (VOLUME + 'seed = "services/bank"', "outside the project directory"),
    (CASES["module"].text, "outside the project directory"),
    ('env.X = "${env.PRIVATE}"', "[git] env"),
    ('mounts = [{ source = "./services/shop/service.toml", target = "/m", template = true }]\n# ${secrets.S3_KEY}', "S3_KEY belongs to the cluster"),
])
def test_a_commit_reads_nothing_else_of_the_repository(world, text, refusal):
    before, answer = world.head(), world.commit(service("web", text))
    assert answer.status == 422 and refusal in answer.text and world.head() == before, answer.text


def assert_only_the_infra_services(c):
    services = c.api("GET", "/api/v1/status").json()["services"]
    assert sorted((s["project"], s["name"], s["revision"]) for s in services) == [("bank", "admin", 1), ("shop", "web", 1)]
    assert not c.api("GET", "/api/v1/builds").json()["builds"]


@pytest.mark.long
@pytest.mark.parametrize("key", CASES)
def test_the_application_repository_is_refused_like_a_deployer(world, key):
    """What is allowed is held, because web did not come from this repository."""
    case = CASES[key]
    link = world.push_application({"service.toml": service("web", world.fill(case.text)), "services/shop/f": "of the shop"})
    refusal = "generated by orcactl" if key.endswith("files.sha256") else case.refusal
    assert link["state"] == ("failed" if refusal else "held") and (refusal or "did not come from") in link["message"], link
    assert_only_the_infra_services(world.c)


def compose(more, top=""):
    return f"services:\n  web:\n    image: {APP}\n    {more}\n{top}"


# @OUTSIDE@ is a file of this test, next to the checkouts. A path as a value is a symbolic link to it.
ESCAPES = {
    "other-project": ({"service.toml": service("admin", project="bank")}, "service.toml:1: project: this repository deploys only to project shop"),
    "cluster-toml": ({"cluster.toml": POLICY, "service.toml": service("web", "privileged = true")}, "service.toml:1: web.privileged"),
    "cluster-secret": ({"service.toml": service("web", 'build = { secrets = ["S3_KEY"] }')}, "S3_KEY belongs to the cluster"),
    "git-env": ({"service.toml": service("web", 'env.X = "${env.PRIVATE}"')}, "PRIVATE is not set"),
    "helper-env": ({"service.toml": service("web", 'env.X = "${env.HOME}"')}, "HOME is not set"),
    "parent-mount": ({"service.toml": service("web", 'mounts = ["../known_hosts:/m"]')}, "service.toml:"),
    "linked-mount": ({"service.toml": service("web", 'mounts = ["./f:/m"]'), "f": pathlib.Path("@OUTSIDE@")}, "symbolic link"),
    "linked-file": ({"service.toml": pathlib.Path("@OUTSIDE@")}, "symbolic links are not followed"),
    "compose-env": ({"compose.yaml": compose("hostname: ${HOME:?}")}, "HOME has no value"),
    "compose-env-file": ({"compose.yaml": compose("env_file: @OUTSIDE@")}, "outside the project directory"),
    "compose-extends": ({"compose.yaml": compose("extends: {file: ../outside.yaml, service: web}")}, "outside the project directory"),
    "compose-include": ({"compose.yaml": compose("init: true", "include: ['@OUTSIDE@']")}, "outside the project directory"),
    "compose-context": ({"compose.yaml": "services:\n  web:\n    build: ..\n"}, "outside the project directory"),
    "compose-host-path": ({"compose.yaml": compose("volumes: ['/srv/orca-test:/m']")}, "allow_host_paths"),
}


@pytest.mark.parametrize("name", ESCAPES)
def test_the_application_repository_reads_only_its_own_files(world, name):
    outside = world.folder / "outside.yaml"
    outside.write_text("services: {private-text: {image: private-text}}\n")
    files, refusal = ESCAPES[name]
    link = world.push_application({path: type(value)(str(value).replace("@OUTSIDE@", str(outside))) for path, value in files.items()})
    assert link["state"] == "failed" and refusal in link["message"] and "private-text" not in json.dumps(link), link
    assert_only_the_infra_services(world.c)


def test_a_repository_is_connected_with_the_rights_for_a_build(world):
    for token, project, repo, status in ((world.token, "bank", world.app_url, 404), (world.token, "shop", "git@git.invalid:acme/bank.git", 422), ("", "shop", world.url, 422)):
        for method, tail in (("PUT", ""), ("POST", "/inspect")):
            assert world.c.api(method, f"/api/v1/projects/{project}/repository{tail}", {"repo": repo}, token).status == status


@pytest.mark.parametrize("text", ['proxy.forward_auth = "http://127.0.0.1:8080/"', 'proxy.forward_auth = "http://[::1]:8080/"', 'image = "abab"',
                                  'image = "orca.internal/bank/admin:1"', 'build.repo = "git@git.invalid:acme/bank.git"'])
def test_other_spellings_are_refused(world, text):
    assert world.c.api("POST", "/api/v1/deploy?dry_run=true", body(service("web", text)), world.token).status == 422
    assert world.c.api("POST", "/api/v1/deploy?dry_run=true", body(service("web", text))).status == 200


def test_masking_confirms_no_guess_of_another_projects_secret(world):
    c = world.c
    c.ctl("secrets", "set", "PIN", "guessed-pin", "-p", "bank")
    assert "guessed-pin" in tool(c, world.token, "explain", service="shop/guessed-pin")[1]
    assert "guessed-pin" not in tool(c, "", "explain", service="shop/guessed-pin")[1]


def value_at(spec, key):
    values = [spec, *spec.get("containers", [])] if key.startswith("mounts") else [spec]
    for part in key.split("."):
        values = [one[part] for one in values if isinstance(one, dict) and part in one]
        values = [item for one in values for item in (one if isinstance(one, list) else [one])]
    return values


def test_previews_get_what_the_allow_list_has(cluster, tmp_path):
    """An admin has given shop every key; its deployer and a stranger's pull request make copies."""
    c = cluster
    with GitHost() as host:
        w = World(c, host, tmp_path)
        # These name files or modules, which only the infra directory has.
        keys = [key for key in CASES if key not in ("mounts.files.sha256", "mounts.template_secrets", "module", "volumes.seed", "volumes.seed_files.sha256")]
        keys.remove("roles.exec")  # roles need the proxy's DNS
        names = {key: re.sub(r"[._]", "-", key) for key in keys}
        text = "".join(service(names[key], w.fill(CASES[key].text, 21000 + n)) for n, key in enumerate(keys))
        text = text.replace('placement.node = "nowhere"\nanchor', "anchor")
        given = c.api("POST", "/api/v1/deploy", {**body(text), "cluster": tomllib.loads(w.settings + POLICY)})
        assert given.status == 200, given.text
        # The deployer can deploy what is there again, and bring none of it into another service.
        again = c.api("POST", "/api/v1/deploy?dry_run=true", body(text.replace("port = 9000", "port = 9001")), w.token)
        assert again.status == 200, again.text
        assert c.api("POST", "/api/v1/deploy", body(service("web", CASES["env"].text)), w.token).status == 422
        assert c.api("POST", "/api/v1/environments", {"name": "try", "from": "shop"}, w.token).status == 200
        c.api("POST", "/api/v1/webhooks", {"repo": "acme/shop", "previews": "shop", "secret": SECRET})
        pull_request(c, "opened", "ab" * 20, "feature", fork=True)
        for project, dropped in (("try", ("preview",)), ("shop-pr-7", ("preview", "fork"))):
            wait_for(lambda: spec_of(c, project, "web"), message=f"{project}: {previews(c)}")
            for key in keys:
                spec = spec_of(c, project, names[key])
                assert bool(value_at(spec, "domains" if key == "domain" else key)) == (CASES[key].gone not in dropped), (project, key, spec)
            assert spec_of(c, project, "domain")["domains"] == [f"{project}.bank.test"]
        assert value_at(spec_of(c, "try", "mounts-source"), "mounts.read_only") == [True]
        # Nothing is deployed into a preview.
        for token in (w.token, ""):
            into = c.api("POST", "/api/v1/deploy", body(service("web", project="try")), token)
            assert into.status == 422 and "try is a preview of shop" in into.text


def test_a_preview_and_a_project_are_never_each_other(cluster):
    c = cluster
    text = service("web", 'domain = "example.test"') + service("admin", 'domain = "bank.example.test"\nroutes = ["/admin"]', "other") + service("db", VOLUME, "old")
    cluster_toml = {"project": [{"name": "planned", "domains": ["reserved.test"]}]}
    assert c.api("POST", "/api/v1/deploy", {**body(text), "cluster": cluster_toml}).status == 200
    assert c.api("DELETE", "/api/v1/projects/old?purge=true").status == 200
    token = make_token(c, "deployer", "shop")
    make_token(c, "viewer", "expected")
    for name in ("other", "old", "planned", "expected"):
        assert c.api("POST", "/api/v1/environments", {"name": name, "from": "shop"}, token).status == 409, name
    # Its name is put before the project's domain, which gives another project's.
    assert c.api("POST", "/api/v1/environments", {"name": "bank", "from": "shop"}, token).status == 200
    wait_for(lambda: "belongs to another project" in json.dumps(previews(c)["bank"]), message=f"a refusal: {previews(c)}")
    assert not spec_of(c, "bank", "web")
    assert c.api("DELETE", "/api/v1/environments/bank", token=token).status == 200
    wait_for(lambda: not previews(c))
    assert c.api("POST", "/api/v1/deploy", body(service("web", project="bank"))).status == 200
    assert c.api("PUT", "/api/v1/certificates/reserved.test", {"chain": "x", "key": "x"}, token).status == 403


def test_the_secrets_of_a_preview_count_for_the_limit(cluster):
    c = cluster
    assert c.api("POST", "/api/v1/deploy", body(service("web"))).status == 200
    for n in range(30):  # more than half of the room
        assert c.api("PUT", f"/api/v1/secrets/S{n}?project=shop", {"value": "x" * 65000}).status == 200
    c.api("POST", "/api/v1/environments", {"name": "try", "from": "shop"}, make_token(c, "deployer", "shop"))
    wait_for(lambda: "the preview's secrets" in json.dumps(previews(c)["try"]), message="a refusal")
    assert c.api("PUT", "/api/v1/secrets/MORE?project=shop", {"value": "x"}).status == 200


def running(name, more):
    return service(name, f'{more}\ndeploy.min_ready = "0s"').replace('placement.node = "nowhere"\n', "").replace("port = 9000", "port = 8080")


def environment(c, name):
    return [value for container in c.running(name) for value in container["Config"]["Env"]]


def test_secrets_of_the_cluster_reach_no_service(cluster):
    c = cluster
    settings = '[cluster]\nname = "test"\n[observability.alerts]\nwebhook = "${secrets.HOOK}"\n'
    (c.infra / "cluster.toml").write_text(settings)
    c.ctl("secrets", "set", "HOOK", "http://hook.invalid/global", "--all-projects")
    c.ctl("secrets", "set", "HOOK", "own", "-p", "blog")
    c.deploy("shop", running("web", 'env.X = "${secrets.HOOK}"'))
    # What an admin gave goes on, and the doctor says how to end that.
    assert "X=http://hook.invalid/global" in environment(c, "shop/web")
    said = c.ctl("doctor", check=False).stdout
    assert "shop/web uses it" in said and "orcactl secrets set HOOK --cluster" in " ".join(said.split()), said
    # A project's own secret does not give way to the cluster's.
    token = make_token(c, "admin", "blog")
    assert c.api("POST", "/api/v1/deploy", body(service("web", 'env.X = "${secrets.HOOK}"', "blog")), token).status == 200
    assert c.api("DELETE", "/api/v1/secrets/HOOK?project=blog", token=token).status == 200
    assert c.api("GET", "/api/v1/secrets/HOOK").json()["used_by"] == ["shop/web", "cluster.toml"]
    assert c.api("PUT", "/api/v1/secrets/HOOK?cluster=true", {"value": "x"}, token).status == 403
    c.ctl("secrets", "set", "HOOK", "http://hook.invalid/cluster", "--cluster")
    c.ctl("secrets", "rm", "HOOK", "--all-projects", "-y")
    assert re.search(r"HOOK +\(cluster\).*cluster.toml", c.ctl("secrets", "list").stdout) and not c.api("GET", "/api/v1/secrets", token=token).json()["secrets"]
    assert "HOOK" not in c.ctl("doctor", check=False).stdout
    assert c.api("GET", "/api/v1/secrets/HOOK?cluster=true").json()["used_by"] == ["cluster.toml"]
    warnings = c.api("POST", "/api/v1/deploy?dry_run=true", {**body(service("new", 'env.X = "${secrets.HOOK}"')), "cluster": tomllib.loads(settings)}).json()["warnings"]
    assert [w.split(":")[0] for w in warnings] == ["secret shop/HOOK is missing"]


def test_a_replaced_value_stays_redacted(cluster):
    c = cluster
    c.ctl("secrets", "set", "PW", "the-first-value", "-p", "shop")
    c.deploy("shop", running("web", 'domain = "web.test"\nenv.X = "${secrets.PW}"'))
    token = make_token(c, "viewer", "shop")
    c.ctl("secrets", "set", "PW", "the-second-value", "-p", "shop")
    c.ctl("secrets", "rotate-key")
    c.ctl("secrets", "rm", "PW", "-p", "shop", "-y")
    for who in (token, ""):
        for value in ("the-first-value", "the-second-value"):
            assert "[redacted]" in tool(c, who, "explain", service=f"shop/{value}")[1]
    assert "No secrets" in c.ctl("secrets", "list").stdout


def encrypt(recipient, text, tmp_path):
    (tmp_path / "recipient").write_text(recipient)
    return subprocess.run(["age", "--armor", "-R", str(tmp_path / "recipient")], input=text, text=True, check=True, capture_output=True).stdout


def test_an_encrypted_file_belongs_to_its_project(cluster, tmp_path):
    c = cluster
    token = make_token(c, "deployer", "shop")
    files = {name: encrypt(c.ctl("git", "key", *flags).stdout, f'OF_{name} = "x"\n', tmp_path) for name, flags in (("cluster", ()), ("bank", ("-p", "bank")), ("shop", ("-p", "shop")))}

    def post(name, who):
        return c.api("POST", "/api/v1/secrets/encrypted?project=shop", {"file": files[name]}, who)

    for name in ("cluster", "bank"):
        assert post(name, token).status == 403 and "orcactl git key --project shop" in post(name, token).text
    assert [post("shop", token).status, post("cluster", "").status, post("bank", "").status] == [200, 200, 422]
    assert [s["name"] for s in c.api("GET", "/api/v1/secrets").json()["secrets"]] == ["OF_cluster", "OF_shop"]


def test_a_refused_push_sets_no_secret(cluster, tmp_path):
    c = cluster
    with GitHost() as host:
        url = host.create("acme/infra")
        repo = Checkout(host, "acme/infra", tmp_path / "infra")
        settings = f'[cluster]\nname = "test"\n[git]\nrepo = "{url}"\n'
        good = encrypt(c.ctl("git", "key").stdout, 'PW = "x"\n', tmp_path)
        first = repo.push({"cluster.toml": settings, "services/a/service.toml": service("web", "privileged = true", "a"), "services/a/secrets.enc.toml": good})
        assert "allow_privileged" in c.ctl("-C", str(repo.path), "deploy", check=False).stderr
        c.api("POST", "/api/v1/deploy", {"cluster": tomllib.loads(settings)})
        assert "allow_privileged" in ended(c, first)["message"]
        second = repo.push({"services/a/service.toml": service("web", "", "a"), "services/b/service.toml": service("web", "", "b"), "services/b/secrets.enc.toml": "broken"})
        c.ctl("git", "deploy", check=False)
        assert "services/b/secrets.enc.toml" in ended(c, second)["message"]
        assert not c.api("GET", "/api/v1/secrets").json()["secrets"]


def test_a_build_gets_its_projects_key_and_no_token_of_another_host(cluster, tmp_path):
    c = cluster
    with GitHost() as own, GitHost() as other, SshServer(tmp_path) as ssh:
        settings = {"git": {"repo": own.create("acme/infra"), "host": "gitea", "status_token": "${secrets.TOKEN}"}}
        c.ctl("secrets", "set", "TOKEN", "token-of-the-host", "--cluster")
        urls = {name: host.create("acme/shop") for name, host in (("own", own), ("other", other))}
        for name, host in (("own", own), ("other", other)):
            Checkout(host, "acme/shop", tmp_path / name).push({"Dockerfile": "FROM scratch\nCOPY missing /\n"})

        def build(name, repo, token=""):
            deployed = c.api("POST", "/api/v1/deploy", {**body(service(name, f'build.repo = "{repo}"')), **({} if token else {"cluster": settings})}, token)
            assert deployed.status == 200, deployed.text
            return wait_for(lambda: next((b for b in c.api("GET", f"/api/v1/services/{name}/builds?project=shop").json()["builds"] if b["state"] == "failed"), None), 40)

        build("other", urls["other"])
        build("own", urls["own"])
        wait_for(lambda: any(s["state"] == "failure" and s["authorization"] == "token token-of-the-host" for s in own.statuses))
        assert not other.statuses
        # The host lets in the cluster's key, which a deployer's build does not get.
        token, repo = make_token(c, "deployer", "shop"), f"ssh://root@127.0.0.1:{ssh.port}{other.root}/acme/shop.git"
        ssh.accept(c.ctl("git", "key").stdout)
        key = c.ctl("git", "key", "-p", "shop").stdout
        assert not build("denied", repo, token)["commit"]
        ssh.accept(key)
        assert build("allowed", repo, token)["commit"]
