"""A preview gets neither production's archive nor its external servers, and only the secrets that the project allows."""
import http.server
import ipaddress
import os
import socket
import threading
import tomllib

import pytest
from agent_node import IMAGE, make_image
from orca import APP, docker, wait_for

WEB = f'[[service]]\nname = "web"\nimage = "{APP}"\nport = 8080\ndomain = "shop.test"\ndeploy.min_ready = "0s"\n'


def variable(c, name, domain="try.shop.test"):
    return c.get(domain, f"/env?{name}").text.strip()


def test_a_replicated_database_becomes_one_member_without_an_archive(cluster):
    """Only the spec matters here. test_member_image.py runs the database."""
    c = cluster
    c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "-p", "shop", "--replicas", "1", "--archive", "/srv/orca-test")
    [db] = tomllib.loads((c.infra / "services/shop/service.toml").read_text())["service"]
    del db["build"]
    db |= {"project": "shop", "image": APP, "placement": {"labels": {"absent": "true"}}}
    db["env"] |= {"POSTGRES_MEMBERS": "3", "POSTGRES_RESTORE_STANZA": "old-17", "POSTGRES_RESTORE_TO": "latest"}
    deployed = c.api("POST", "/api/v1/deploy", {"services": [db], "cluster": {"policy": {"allow_host_paths": ["/srv/orca-test"]}}})
    assert deployed.status == 200, deployed.text

    c.api("POST", "/api/v1/environments", {"name": "try", "from": "shop"})
    spec = wait_for(lambda: c.api("GET", "/api/v1/services/db?project=try").json().get("spec"))
    assert spec["env"]["POSTGRES_MEMBERS"] == "1"
    assert not [name for name in spec["env"] if name.startswith(("PGBACKREST_", "POSTGRES_RESTORE_"))]
    assert not spec.get("mounts") and [check["name"] for check in spec["checks"]] == ["disk", "limits"]


def test_a_process_may_reach_what_its_parent_allows(cluster):
    """Only the specs matter here, so nothing is placed and no host is looked up."""
    c = cluster
    absent = {"project": "shop", "placement": {"labels": {"absent": "true"}}}
    env = {f"{name.upper()}_URL": f"https://{name}.invalid:443" for name in ("pay", "mail", "data")}
    services = [absent | {"name": "web", "image": APP, "env": env, "preview": {"allow": ["pay.invalid"]}},
                absent | {"name": "worker", "inherit": "web", "preview": {"allow": ["mail.invalid"]}},
                absent | {"name": "other", "image": APP}]
    deployed = c.api("POST", "/api/v1/deploy", {"services": services})
    assert deployed.status == 200, deployed.text

    def denied(name):
        spec = wait_for(lambda: c.api("GET", f"/api/v1/services/{name}?project=try").json().get("spec"))
        return sorted(server.partition(".")[0] for server in spec["egress"]["deny"])

    c.api("POST", "/api/v1/environments", {"name": "try", "from": "shop"})
    assert [denied(name) for name in ("web", "worker", "other")] == [["data", "mail"], ["data"], ["data", "mail", "pay"]]


def test_preview_values_and_withheld_secrets(cluster):
    c = cluster
    for name in ("OWN", "PAY", "PAY.preview", "ARCHIVE"):
        c.ctl("secrets", "set", name, f"value-of-{name}", "-p", "shop")
    c.ctl("secrets", "set", "GLOBAL", "value-of-GLOBAL", "--all-projects")
    text = WEB + '[service.env]\nMODE = "live"\nPGBACKREST_REPO1_CIPHER_PASS = "${secrets.ARCHIVE}"\n'
    text += "".join(f'{name} = "${{secrets.{name}}}"\n' for name in ("OWN", "PAY", "ARCHIVE", "GLOBAL"))
    c.deploy("shop", text)
    container = variable(c, "HOSTNAME", "shop.test")

    c.ctl("env", "create", "copy", "--from", "shop")
    assert [variable(c, name, "copy.shop.test") for name in ("OWN", "GLOBAL", "PAY")] == ["value-of-OWN", "value-of-GLOBAL", "value-of-PAY.preview"]
    assert len(variable(c, "ARCHIVE", "copy.shop.test")) == 32

    c.deploy("shop", text + '[service.preview]\ncopy_secrets = false\nenv = { MODE = "test", EXTRA = "${secrets.PAY}" }\n')
    assert [variable(c, name, "shop.test") for name in ("HOSTNAME", "MODE", "PAY")] == [container, "live", "value-of-PAY"]

    c.ctl("env", "create", "try", "--from", "shop")
    assert [variable(c, name) for name in ("MODE", "PAY", "EXTRA")] == ["test", "value-of-PAY.preview", "value-of-PAY.preview"]
    assert [len(variable(c, name)) for name in ("OWN", "GLOBAL")] == [32, 32]

    c.write("shop", text.replace("secrets.PAY", "secrets.OWN"))
    assert "no longer uses secret PAY, which has a preview value" in c.ctl("-C", str(c.infra), "plan", check=False).stderr


def test_only_an_explicit_true_copies_secrets_again(cluster):
    c = cluster
    c.ctl("secrets", "set", "KEY", "live", "-p", "shop")
    text = WEB + 'env.KEY = "${secrets.KEY}"\n'

    def key_in_preview(name):
        c.ctl("env", "create", name, "--from", "shop")
        return variable(c, "KEY", f"{name}.shop.test")

    c.deploy("shop", text + "preview.copy_secrets = true\n")
    c.deploy("shop", text + 'env.VERSION = "2"\npreview.copy_secrets = false\n')
    c.ctl("rollback", "shop/web")
    assert len(key_in_preview("reverted")) == 32

    c.deploy("shop", text)
    assert len(key_in_preview("omitted")) == 32

    done = c.deploy("shop", text + "preview.copy_secrets = true\n")
    assert "gives production's secrets" in done.stdout + done.stderr
    assert key_in_preview("explicit") == "live"


def test_a_secret_of_one_service_falls_back_to_the_shared_preview_value(cluster):
    c = cluster
    for name in ("web.A", "web.B", "other.A", "A.preview", "B.preview", "web.B.preview"):
        c.ctl("secrets", "set", name, name, "-p", "shop")
    c.deploy("shop", WEB + 'env = { A = "${secrets.web.A}", B = "${secrets.web.B}", C = "${secrets.other.A}" }\n')

    c.ctl("env", "create", "try", "--from", "shop")
    assert [variable(c, name) for name in "ABC"] == ["A.preview", "web.B.preview", "other.A"]


def test_release_commands_are_scanned_and_tokens_are_not_hosts(cluster):
    c = cluster
    c.ctl("secrets", "set", "TOKEN", "9f86d081884c7d65", "-p", "shop")
    web = {"project": "shop", "name": "web", "image": APP, "placement": {"labels": {"absent": "true"}}}
    web |= {"env": {"API_TOKEN_SERVER": "${secrets.TOKEN}"}, "release": {"command": ["migrate", "--url=postgres://db.invalid:5432/shop"]}}
    deployed = c.api("POST", "/api/v1/deploy", {"services": [web]})
    assert deployed.status == 200, deployed.text

    c.api("POST", "/api/v1/environments", {"name": "try", "from": "shop"})
    spec = wait_for(lambda: c.api("GET", "/api/v1/services/web?project=try").json().get("spec"))
    assert spec["egress"]["deny"] == ["db.invalid:5432"]


def test_a_mounted_env_file_is_copied_only_with_permission(cluster):
    c = cluster
    text = WEB + 'mounts = ["./app.env:/app.env:ro"]\n'
    c.write("shop", text)
    (c.infra / "app.env").write_text("DB_HOST=192.0.2.7\n")
    c.deploy("shop", text)

    refused = c.ctl("env", "create", "refused", "--from", "shop", check=False)
    assert refused.returncode == 1 and "web mounts /app.env" in refused.stderr, refused.stderr

    c.deploy("shop", text + 'preview.allow = ["0.0.0.0/0"]\n')
    c.ctl("env", "create", "allowed", "--from", "shop")


class Recorder(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.paths.append(self.path)
        self.send_response(200)
        self.end_headers()


@pytest.fixture
def servers():
    """Three HTTP servers outside the cluster."""
    # Docker lists no gateway after its first start on a machine.
    address = str(ipaddress.ip_network(docker("network", "inspect", "bridge", "-f", "{{(index .IPAM.Config 0).Subnet}}"))[1])
    started = [http.server.HTTPServer((address, 0), Recorder) for _ in range(3)]
    for server in started:
        server.paths = []
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    yield started
    for server in started:
        server.shutdown()
        server.server_close()


@pytest.mark.skipif(os.geteuid() != 0, reason="nftables needs root")
@pytest.mark.parametrize("by", ["address", pytest.param("hostname", marks=pytest.mark.long), pytest.param("extra_hosts", marks=pytest.mark.long)])
def test_a_preview_cannot_reach_the_servers_of_production(cluster, servers, by):
    c = cluster
    make_image()
    database, live, test = servers
    address = database.server_address[0]
    # orca takes the hexadecimal form for a hostname, and the C library resolves it without DNS.
    host = {"address": address, "hostname": "0x" + socket.inet_aton(address).hex(), "extra_hosts": "database.invalid"}[by]
    c.ctl("secrets", "set", "DATABASE_URL", f"http://{host}:{database.server_port}", "-p", "shop")

    def command(path, then):
        return f'command = ["/bin/busybox", "sh", "-c", "for url in $DATABASE_URL $API; do busybox timeout 8 busybox wget -qO- $url/{path}; done; {then}"]\n'

    common = f'image = "{IMAGE}"\nextra_hosts = ["database.invalid:{address}"]\n'
    common += f'env = {{ DATABASE_URL = "${{secrets.DATABASE_URL}}", API = "http://{address}:{live.server_port}" }}\n'
    text = '[[job]]\nname = "migrate"\n' + common + command("job", "true") + f'preview.allow = ["{address}:{live.server_port}"]\n'
    text += '[[service]]\nname = "web"\ndepends_on = ["migrate"]\ndeploy.min_ready = "0s"\n' + common + command("service", "busybox sleep 1000")
    text += f'preview.env.API = "http://{address}:{test.server_port}"\n[service.release]\n' + command("release", "true")
    c.deploy("shop", text)
    wait_for(lambda: len(live.paths) == 3)
    assert sorted(database.paths) == ["/job", "/release", "/service"]
    database.paths.clear()
    live.paths.clear()

    c.ctl("env", "create", "try", "--from", "shop")
    wait_for(lambda: test.paths == ["/release", "/service"], 20)
    assert live.paths == ["/job"] and not database.paths


@pytest.mark.skipif(os.geteuid() != 0, reason="nftables needs root")
def test_isolation_needs_no_configuration(cluster, servers):
    make_image()
    database = servers[0]
    cluster.ctl("secrets", "set", "URL", f"http://{database.server_address[0]}:{database.server_port}", "-p", "shop")
    text = f'[[service]]\nname = "web"\nimage = "{IMAGE}"\ndeploy.min_ready = "0s"\nenv.URL = "${{secrets.URL}}"\n'
    text += 'command = ["/bin/busybox", "sleep", "1000"]\n'
    text += 'release.command = ["/bin/busybox", "sh", "-c", "busybox timeout 8 busybox wget -qO- $URL/migrate; true"]\n'
    cluster.deploy("shop", text)
    assert database.paths == ["/migrate"]

    cluster.ctl("env", "create", "try", "--from", "shop")
    assert database.paths == ["/migrate"]
