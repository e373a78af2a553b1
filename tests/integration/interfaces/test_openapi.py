"""openapi.json describes the API's responses. Every Cluster validates its own; see tests/lib/api_responses/."""
import json
import pathlib
import re

import pytest
from api_responses.recording import Recording, report
from api_responses.validation import Validator
from docker_images.crafted_images import Image
from orca import APP, Cluster, docker, wait_for
from servers.git_host import Checkout, GitHost
from servers.registry import Registry

FAST = 'deploy = { min_ready = "0s" }\nstop_signal = "SIGKILL"\n'
SERVICES = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
depends_on = ["db"]
env = {{ KEY = "${{secrets.KEY}}" }}
replicas = "auto"
scale = {{ min = 1, max = 2, cpu_percent = 90 }}
resources = {{ cpu = 0.5, memory = "64Mi" }}
{FAST}[[service.containers]]
name = "side"
image = "side:1"
[[service]]
name = "db"
image = "side:1"
volumes = ["data:/data"]
{FAST}[[service]]
name = "gone"
image = "side:1"
{FAST}[[job]]
name = "once"
image = "side:1"
"""
BROKEN = '[[service]]\nname = "crash"\nimage = "side:1"\ncommand = ["/busybox", "ls", "/none"]\n[[service]]\nname = "built"\n[service.build]\n'
# By the segment before {name}.
NAMES = {"services": ["web", "db", "crash", "built"], "jobs": ["once"], "certificates": ["web.test"], "tokens": ["admin"], "secrets": ["KEY"], "volumes": ["data"],
         "backups": ["shop.db.1"], "join": ["n2"], "projects": ["shop"]}
QUERIES = {"/api/v1/services/{name}/whatif": "replicas=3", "/api/v1/whatif": "drain=n1", "/api/v1/secrets/{name}": "project=shop",
           "/api/v1/volumes/{name}": "project=shop"}
NEEDS_PACKAGES = {"/api/v1/cluster/update"}  # asks a node that was installed from a package repository


def fill(c, host, registry, folder):
    """Returns the query for /modules."""
    settings = f'[cluster]\nname = "test"\n[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "{folder}/backups"\n'
    settings += f'[git]\nrepo = "{host.create("acme/infra")}"\n'
    (folder / "backups").mkdir()
    (folder / "side.tar").write_bytes(Image().archive("side:1"))
    for project in ("shop", "broken"):
        c.ctl("image", "push", "side:1", "-p", project, "--archive", str(folder / "side.tar"))
    c.ctl("secrets", "set", "KEY", "value", "-p", "shop")
    c.api("POST", "/api/v1/registries", {"host": registry.name, "username": registry.user, "password": registry.password})
    Checkout(host, "acme/infra", folder / "infra").push({"cluster.toml": settings, "services/shop/service.toml": SERVICES})
    (c.infra / "cluster.toml").write_text(settings)
    c.deploy("shop", SERVICES)
    wait_for(lambda: c.api("GET", "/api/v1/git").json()["result"] == "deployed", 60)
    c.deploy("broken", BROKEN, "-p", "broken", "--no-wait")
    (folder / "context").mkdir()
    (folder / "context/Dockerfile").write_text("NONSENSE\n")
    c.ctl("-C", str(c.infra), "deploy", "broken/built", "--build", str(folder / "context"), check=False)
    c.ctl("backup", "create", "shop/db", timeout=120)
    c.ctl("webhooks", "add", "--repo", "acme/shop", "--service", "shop/web", "--branch", "main")
    c.ctl("run", "-p", "shop", "side:1", "--", "/busybox", "true")
    c.ctl("restart", "shop/web")
    c.ctl("rm", "-y", "shop/gone")
    c.api("POST", "/api/v1/environments", {"name": "pr-7", "from": "broken"})
    application = host.create("acme/app")
    Checkout(host, "acme/app", folder / "app").push({"service.toml": '[[service]]\nname = "linked"\nimage = "side:1"\nreplicas = 0\n'})
    c.ctl("repo", "connect", application, "-p", "shop", timeout=120)
    c.join("n2")
    return "project=shop&image=" + registry.push_artifact("module:1", [("application/wasm", b"\0asm\1\0\0\0")]).removeprefix("oci://")


def start_recovery(c):
    """Returns the ID of its operation."""
    c.stop()
    (c.run / "keys/apiserver/restored-state").touch()
    c.start()
    return wait_for(lambda: c.api("POST", "/api/v1/recovery", {}).json()["operation"], 120, every=1)


@pytest.mark.long
def test_answers_match_their_schemas(tmp_path):
    """Requests each GET route of a cluster that has something of everything. Closing the cluster validates the responses."""
    with Cluster() as c, GitHost() as host, Registry() as registry:
        queries = {**QUERIES, "/api/v1/modules": fill(c, host, registry, tmp_path)}
        names = {**NAMES, "deploys": [deploy["id"] for deploy in c.api("GET", "/api/v1/deploys").json()["deploys"]]}
        names["operations"] = [start_recovery(c)]
        document = c.api("GET", "/api/v1/openapi.json").json()
        for path, methods in document["paths"].items():
            content = methods.get("get", {}).get("responses", {}).get("200", {}).get("content", {}).get("application/json")
            collection = re.search(r"([^/]+)/\{name\}", path)
            for name in () if not content or path in NEEDS_PACKAGES else names[collection[1]] if collection else [""]:
                project = "project=broken&" if name in ("crash", "built") else ""
                url = f"{path.replace('{name}', name)}?{project}{queries.get(path, '')}"
                answer = c.api("GET", url, timeout=60)
                assert answer.status == 200, f"{url}: {answer.text}"
        pushed = [image["id"] for image in c.api("GET", "/api/v1/images").json()["images"]]
    docker("rmi", "-f", *pushed, check=False)


def test_mismatches_fail_the_test_that_received_them(monkeypatch, tmp_path):
    """Alters the document, so that the real server's responses to orcactl and to direct requests violate it."""
    monkeypatch.delenv("ORCA_TEST_SCHEMA_REPORT", raising=False)
    with pytest.raises(AssertionError, match="do not match") as failure, Cluster() as c:
        document = c.api("GET", "/api/v1/openapi.json").json()
        schemas, paths = document["components"]["schemas"], document["paths"]
        assert [name for name in ("Status", "ServiceSpec") if '"additionalProperties": false' in json.dumps(schemas[name])] == []

        schemas["Node"]["properties"]["instances"] = {"type": "string"}
        schemas["Node"]["properties"]["name"]["format"] = "date-time"
        schemas["Session"]["required"].append("email")
        del schemas["Status"]["properties"]["summary"]
        schemas["Token"]["properties"]["role"]["enum"].remove("admin")
        del paths["/api/v1/jobs"]["get"]["responses"]["200"]
        paths["/metrics"]["get"]["responses"]["200"]["content"] = {"text/html": {}}
        schemas["DeployEnd"]["properties"]["ok"] = {"type": "integer"}
        del paths["/api/v1/deploy"]["post"]["responses"]["200"]["content"]["text/event-stream"]["x-events"]["plan"]
        monkeypatch.setattr(Recording, "validator", Validator(document))

        c.ctl("status")
        for path in ("/api/v1/session", "/api/v1/tokens", "/api/v1/jobs", "/metrics", "/api/v1/unknown"):
            c.api("GET", path)
        c.api("POST", "/api/v1/deploy?wait=true", {"services": [{"project": "shop", "name": "web", "image": APP, "replicas": 0}]})

    assert str(failure.value).splitlines()[1:] == [
        "GET /api/v1/jobs 200: undeclared status",
        "GET /api/v1/nodes 200: $.nodes[].instances: 0 is not of type 'string'",
        "GET /api/v1/nodes 200: $.nodes[].name: 'n1' is not a 'date-time'",
        "GET /api/v1/session 200: $: 'email' is a required property",
        "GET /api/v1/status 200: $: Additional properties are not allowed ('summary' was unexpected)",
        "GET /api/v1/tokens 200: $.tokens[].role: 'admin' is not one of ['deployer', 'viewer', 'node']",
        "GET /metrics 200: undeclared content type 'text/plain'",
        "POST /api/v1/deploy 200: event done: $.ok: True is not of type 'integer'",
        "POST /api/v1/deploy 200: event plan: undeclared event",
    ]

    monkeypatch.setenv("ORCA_TEST_SCHEMA_REPORT", str(tmp_path / "report"))
    report(["a mismatch"])
    assert (tmp_path / "report").read_text().startswith("a mismatch\t")


@pytest.mark.measures_memory
def test_the_document_does_not_stay_in_memory(cluster):
    def kibibytes():
        return int(re.search(r"RssAnon:\s+(\d+)", pathlib.Path(f"/proc/{cluster.pid('apiserver')}/status").read_text())[1])

    old = cluster.kill("apiserver")  # it may have served the document already
    wait_for(lambda: cluster.pid("apiserver") != old)
    cluster.wait_healthy()

    before = kibibytes()
    assert cluster.api("GET", "/api/v1/openapi.json").status == 200
    assert kibibytes() - before < 1500  # the parsed document takes 3 MB
