"""orcactl import docker and swarm, on a stand-in for the Engine's socket."""
import base64
import http.server
import json
import os
import socketserver
import subprocess
import threading
import urllib.request

import pytest
from orca import APP, BIN, ROOT, docker
from servers.private_docker import PrivateDocker

IMAGE = {"Config": {"Env": ["PATH=/bin"], "Cmd": ["/app"], "Labels": {"vendor": "x"}}}
LABELS = {"com.docker.compose.project": "shop", "com.docker.compose.service": "web", "coolify.managed": "true", "vendor": "x"}
CONTAINER = {
    "Name": "/web-1", "Image": "sha256:1",
    "Config": {"Image": "shop/web:1", "Env": ["PATH=/bin", "API_TOKEN=s3cr3t-value"], "Cmd": ["/app"], "Labels": LABELS},
    "HostConfig": {"PortBindings": {"3000/tcp": [{"HostIp": "", "HostPort": "8080"}]}, "Memory": 67108864, "RestartPolicy": {"Name": "always"}},
    "Mounts": [{"Type": "volume", "Name": "shop_data", "Destination": "/data", "RW": True}],
}
SERVICE = {"ID": "s1", "Spec": {
    "Name": "blog_site", "Labels": {"com.docker.stack.namespace": "blog"}, "Mode": {"Replicated": {"Replicas": 3}},
    "TaskTemplate": {"ContainerSpec": {
        "Image": "shop/site:2@sha256:" + "a" * 64, "Args": ["serve"], "Env": ["MODE=full"], "StopGracePeriod": 20000000000,
        "Secrets": [{"File": {"Name": "key"}, "SecretName": "site_key"}],
        "Configs": [{"File": {"Name": "/etc/site.conf"}, "ConfigID": "c1", "ConfigName": "site_conf"}]}},
    "EndpointSpec": {"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8081}]}}}
ANSWERS = {
    "/containers/json": [{"Id": "c1", "Names": ["/web-1"], "Labels": LABELS}, {"Id": "c2", "Names": ["/n1.shop.api.1"], "Labels": {"orca.cluster": "x"}}],
    "/containers/c1/json": CONTAINER, "/images/sha256:1/json": IMAGE, "/services": [SERVICE],
    "/configs": [{"ID": "c1", "Spec": {"Data": base64.b64encode(b"port 80\n").decode()}}],
}


class Engine(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        found = ANSWERS.get(self.path)
        body = json.dumps({"message": "not found"} if found is None else found).encode()
        self.send_response(404 if found is None else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def address_string(self):
        return "local"

    def log_message(self, *args):
        pass


@pytest.fixture
def engine(tmp_path):
    path = str(tmp_path / "engine.sock")
    with socketserver.ThreadingUnixStreamServer(path, Engine) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield path
        server.shutdown()


def run(folder, *words):
    return subprocess.run([f"{BIN}/orcactl", *words], cwd=folder, capture_output=True, text=True, timeout=30, env={**os.environ, "ORCA_HOME": str(folder)})


@pytest.mark.main("start/moving")
def test_running_containers(engine, tmp_path):
    done = run(tmp_path, "import", "coolify", "--docker", engine)
    assert done.returncode == 0, done.stderr
    text = (tmp_path / "infra/services/shop/service.toml").read_text()
    for line in ['image = "shop/web:1"', "port = 3000", "host_port = 8080", 'copy_from = "shop_data"', 'API_TOKEN = "${secrets.API_TOKEN}"', 'memory = "64Mi"']:
        assert line in text
    assert "PATH" not in text and "command" not in text and "vendor" not in text  # the image says these itself
    assert "s3cr3t-value" not in text + done.stdout + done.stderr
    secrets = tmp_path / "infra/services/shop/.env"
    assert secrets.read_text() == 'API_TOKEN="s3cr3t-value"\n' and secrets.stat().st_mode & 0o777 == 0o600
    again = run(tmp_path, "import", "docker", "--docker", engine)
    assert again.returncode == 1 and "already exists" in again.stderr
    assert run(tmp_path, "import", "docker", "--docker", engine, "--force").returncode == 0
    assert "no matching container" in run(tmp_path, "import", "dokploy", "--docker", engine).stderr


def test_a_swarm(engine, tmp_path):
    done = run(tmp_path, "import", "swarm", "--docker", engine)
    assert done.returncode == 0, done.stderr
    text = (tmp_path / "infra/services/blog/service.toml").read_text()
    for line in ['name = "site"', 'image = "shop/site:2"', "replicas = 3", "node_port = 8081", 'stop_grace = "20s"', 'secret_files = ["key"]', ':/etc/site.conf"']:
        assert line in text
    assert (tmp_path / "infra/services/blog/site_conf").read_text() == "port 80\n"
    assert "orcactl secrets set key -p blog" in done.stdout


@pytest.mark.long
def test_a_container_moves_in_with_its_data(cluster):
    docker("run", "-d", "--name", "orca-test-old", "--label", "com.docker.compose.project=old", "--label", "com.docker.compose.service=db", "-v", "orca-test-old:/data",
           APP)
    try:
        docker("cp", str(ROOT / "README.md"), "orca-test-old:/data/README.md")
        cluster.ctl("-C", str(cluster.infra), "import", "docker", "orca-test-old")
        assert 'copy_from = "orca-test-old"' in (cluster.infra / "services/old/service.toml").read_text()
        early = cluster.ctl("-C", str(cluster.infra), "deploy", check=False)
        assert early.returncode == 1 and "`docker stop orca-test-old` so that its data can be copied" in early.stdout + early.stderr
        adopted = cluster.ctl("-C", str(cluster.infra), "-y", "adopt", "--force", "orca-test-old")
        assert "The original containers are stopped" in adopted.stdout
        new = cluster.containers("old/db")[0]["Id"]
        assert docker("cp", f"{new}:/data/README.md", "-")
    finally:
        docker("rm", "-fv", "orca-test-old", check=False)
        docker("volume", "rm", "orca-test-old", check=False)


def test_the_options_of_a_real_container(tmp_path):
    flags = ["--ulimit", "nofile=100:200", "--tmpfs", "/t:size=1m", "--tmpfs", "/u", "--hostname", "queue", "--tty", "--dns-search", "corp.test", "--ipc", "none",
             "--security-opt", "no-new-privileges", "--cpu-shares", "512", "--stop-timeout", "3", "--publish-all"]
    found = []
    for more in ([], flags):
        name = f"orca-test-options-{os.getpid()}"
        docker("run", "-d", "--name", name, *more, APP)
        try:
            done = run(tmp_path, "import", "docker", name, "--dry-run", "-o", "json")
        finally:
            docker("rm", "-fv", name)
        assert done.returncode == 0, done.stderr
        found.append(json.loads(done.stdout))
    plain, [service] = found[0]["services"][0], found[1]["services"]
    assert {key: value for key, value in service.items() if plain.get(key) != value and key != "aliases"} == {
        "ulimits": {"nofile": {"soft": 100, "hard": 200}}, "tmpfs": ["/t:size=1m", "/u"], "hostname": "queue", "tty": True, "dns_search": ["corp.test"], "ipc": "none",
        "security_opt": ["no-new-privileges"], "resources": {"cpu_shares": 512}, "stop_grace": "3s"}
    assert not {"hostname", "ipc", "oci_runtime", "security_opt"} & set(plain)
    assert [[note["key"] for note in one["notes"] if "Config." in note["key"]] for one in found] == [[], ["HostConfig.PublishAllPorts"]]


def test_no_engine(tmp_path):
    done = run(tmp_path, "import", "docker", "--docker", str(tmp_path / "none.sock"))
    assert done.returncode == 1 and "cannot connect to Docker at" in done.stderr


def test_templates(tmp_path):
    assert run(tmp_path, "template", "add", "wordpress", "--domain", "blog.example.com").returncode == 0
    assert run(tmp_path, "db", "create", "redis", "cache", "-p", "wordpress").returncode == 0
    text = (tmp_path / "infra/services/wordpress/service.toml").read_text()
    assert 'domain = "blog.example.com"' in text and 'name = "cache"' in text and "${secrets.CACHE_PASSWORD}" in text
    again = run(tmp_path, "db", "create", "redis", "cache", "-p", "wordpress")
    assert again.returncode == 1 and "already defines service cache" in again.stderr


COMPOSE = """
services:
  web:
    image: {image}
    pull_policy: never
    expose: [8080]
    depends_on: [my_store]
    environment: {{TEXT: "${{GREETING:-hello}}", API_TOKEN: s3cr3t-value}}
    volumes: ["./page.html:/page.html:ro", "data:/data"]
  my_store:
    image: {image}
    pull_policy: never
volumes: {{data: }}
"""


@pytest.mark.long
def test_what_is_imported_deploys(cluster, tmp_path):
    folder = tmp_path / "shop"
    folder.mkdir()
    (folder / "compose.yaml").write_text(COMPOSE.format(image=APP))
    (folder / "page.html").write_text("hello")
    infra = str(cluster.infra)
    cluster.ctl("-C", infra, "import", "compose", str(folder / "compose.yaml"))
    cluster.ctl("secrets", "import", "-f", f"{infra}/services/shop/.env", "-p", "shop")
    assert "create" in cluster.ctl("-C", infra, "plan").stdout
    cluster.ctl("-C", infra, "deploy")
    assert [i["id"] for i in cluster.instances("web")] == ["shop/web.1"]
    assert cluster.ctl("-C", infra, "plan").stdout.startswith("Nothing to do")


@pytest.mark.long
def test_a_real_swarm(cluster, tmp_path):
    """What an Engine answers, beside the stand-in above."""
    with PrivateDocker(pool=110) as d:
        d.load()
        d.docker("swarm", "init", "--advertise-addr", "127.0.0.1", "--listen-addr", "127.0.0.1:2377")
        d.docker("config", "create", "motd", "-", input="hello\n")
        d.docker("secret", "create", "site_key", "-", input="s3cr3t-value")
        d.docker("service", "create", "--detach", "--no-resolve-image", "--name", "blog_site", "--label", "com.docker.stack.namespace=blog", "--replicas", "2",
                 "--config", "source=motd,target=/etc/motd", "--secret", "site_key", "--mount", "type=volume,source=blog_data,target=/data", "--env", "MODE=full",
                 "--limit-memory", "64m", "--constraint", "node.labels.zone==eu", "--stop-grace-period", "5s", "--publish", "published=18087,target=8080", APP)
        done = run(tmp_path, "import", "swarm", "--docker", d.socket)
    assert done.returncode == 0, done.stderr
    text = (tmp_path / "infra/services/blog/service.toml").read_text()
    for line in ['name = "site"', f'image = "{APP}"', "replicas = 2", 'volumes = ["data:/data"]', 'MODE = "full"', 'memory = "64Mi"', 'zone = "eu"',
                 'secret_files = ["site_key"]', ':/etc/motd"', 'stop_grace = "5s"']:
        assert line in text, text
    assert (tmp_path / "infra/services/blog/motd").read_text() == "hello\n"
    assert "blog_data  ->  volume data in project blog" in done.stdout
    # What was imported runs here, and answers.
    with open(tmp_path / "infra/cluster.toml", "a", encoding="utf-8") as file:
        file.write('[[node]]\nname = "n1"\nlabels = { zone = "eu" }\n')
    cluster.ctl("secrets", "set", "site_key", "s3cr3t-value", "-p", "blog")
    cluster.ctl("-C", str(tmp_path / "infra"), "deploy")
    with urllib.request.urlopen(f"http://{cluster.address}:18087/", timeout=5) as answer:
        assert answer.status == 200
