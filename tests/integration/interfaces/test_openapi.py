"""openapi.json describes what the API answers: each GET route of a cluster that has something of everything, against its schema."""
import json
import re

import pytest
from docker_images.crafted_images import Image
from orca import APP, Cluster, docker, wait_for
from pypi_tools import check_jsonschema
from servers.git_host import Checkout, GitHost
from servers.registry import Registry

pytestmark = pytest.mark.long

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
FREE_FORM = {"Document", "RpcMessage"}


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
    c.join("n2")
    return "project=shop&image=" + registry.push_artifact("module:1", [("application/wasm", b"\0asm\1\0\0\0")]).removeprefix("oci://")


def start_recovery(c):
    """Returns the ID of its operation."""
    c.stop()
    (c.run / "keys/apiserver/restored-state").touch()
    c.start()
    return wait_for(lambda: c.api("POST", "/api/v1/recovery", {}).json()["operation"], 120, every=1)


def closed(schema):
    """With no other properties than it names."""
    if isinstance(schema, list):
        return [closed(one) for one in schema]
    if not isinstance(schema, dict):
        return schema
    copy = {key: {name: closed(one) for name, one in value.items()} if key == "properties" else closed(value) for key, value in schema.items()}
    return {"additionalProperties": False, **copy} if "properties" in schema else copy


def untyped(schema, path):
    """The places of arrays without items and objects without properties."""
    kinds = schema.get("type", [])
    if ("array" in kinds and "items" not in schema) or ("object" in kinds and not {"properties", "additionalProperties"} & set(schema)):
        yield path
    for name, one in {**schema.get("properties", {}), **{key: schema[key] for key in ("items", "additionalProperties") if schema.get(key)}}.items():
        yield from untyped(one, f"{path}.{name}")


def test_answers_match_their_schemas(tmp_path):
    answers, expected = {}, {}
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
                answers[url], expected[url] = answer.json(), content["schema"]
        pushed = [image["id"] for image in answers["/api/v1/images?"]["images"]]
    docker("rmi", "-f", *pushed, check=False)
    schemas = document["components"]["schemas"]
    assert [place for name in set(schemas) - FREE_FORM for place in untyped(schemas[name], name)] == []
    (tmp_path / "answers.json").write_text(json.dumps(answers))
    (tmp_path / "schema.json").write_text(json.dumps({"properties": expected, "components": {"schemas": {name: closed(one) for name, one in schemas.items()}}}))
    done = check_jsonschema("--schemafile", str(tmp_path / "schema.json"), str(tmp_path / "answers.json"))
    assert done.returncode == 0, done.stdout + done.stderr
