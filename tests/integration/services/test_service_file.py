"""From what people write in a service.toml to the container that Docker runs."""
import urllib.request

from orca import APP, wait_for
from servers.ports import free_port


SERVICE = """
[[service]]
name = "web"
image = "%s"
command = ["--listen", "$${PORT:-8080}"]
port = 8080
extra_ports = ["127.0.0.1:%d:8080", "%d-%d:9000-9004/udp"]
domains = ["tenants.test", "*.tenants.test", "bücher.test"]
labels = { rule = "$${x}" }
[service.deploy]
min_ready = "0s"
[service.env]
"discovery.type" = "single-node"
my-key = "x"
"""


def test_a_container_is_what_the_file_says(cluster):
    port = free_port(11)
    said = cluster.deploy("shop", SERVICE % (APP, port, port + 1, port + 5)).stdout
    assert f" 127.0.0.1:{port}\n" in said and f":{port + 1}-{port + 5}/udp" in said
    container = cluster.containers("shop/web")[0]
    assert container["Config"]["Cmd"] == ["--listen", "${PORT:-8080}"] and container["Config"]["Labels"]["rule"] == "${x}"
    assert {"discovery.type=single-node", "my-key=x"} <= set(container["Config"]["Env"])
    published = container["HostConfig"]["PortBindings"]
    assert published["8080/tcp"] == [{"HostIp": "127.0.0.1", "HostPort": str(port)}]
    node = published["9000/udp"][0]["HostIp"]
    assert [published[f"{9000 + n}/udp"] for n in range(5)] == [[{"HostIp": node, "HostPort": str(port + 1 + n)}] for n in range(5)]
    assert wait_for(lambda: urllib.request.urlopen(f"http://127.0.0.1:{port}/", timeout=5).status) == 200
    for host in ("tenants.test", "a.tenants.test", "b.a.tenants.test", "xn--bcher-kva.test"):
        assert cluster.get(host).status == 200, host
    assert cluster.get("xtenants.test").status == 404
    assert "bücher.test" in cluster.ctl("explain", "web").stdout
    # A second one that wants a port of the range finds no node, and says which port.
    other = SERVICE.replace('"web"', '"other"').replace(".test", ".late") % (APP, port + 10, port + 5, port + 9)
    cluster.deploy("late", other, "--no-wait")
    wait_for(lambda: f"port: {port + 5}/udp is in use" in cluster.ctl("explain", "other").stdout)


def test_projects_share_a_network_that_is_declared(cluster):
    service = """
[[service]]
name = "%s"
image = "%s"
network = "backbone"
aliases = ["%s"]
deploy = { min_ready = "0s" }
"""
    cluster.write("one", service % ("db", APP, "database"))
    alone = cluster.deploy("two", service % ("client", APP, "asker"))
    assert 'projects = ["two", "one"]' in alone.stderr or 'projects = ["one", "two"]' in alone.stderr, alone.stderr

    def networks():
        return {name: set(end["Aliases"]) for c in cluster.running("one/db") + cluster.running("two/client") for name, end in c["NetworkSettings"]["Networks"].items()}

    assert len(networks()) == 2
    # Declared from another directory, which does not have these services: they are made anew all the same.
    admin = cluster.dir / "admin"
    admin.mkdir()
    (admin / "cluster.toml").write_text('[[network]]\nname = "backbone"\nprojects = ["one", "two"]\n')
    cluster.ctl("-C", str(admin), "deploy")
    wait_for(lambda: len(networks()) == 1)
    ends = [end for c in cluster.running("one/db") for end in c["NetworkSettings"]["Networks"].values()]
    assert {"database", "db", "db.one"} <= set(ends[0]["Aliases"])
    again = cluster.ctl("-C", str(cluster.infra), "deploy")
    assert "Nothing to change" in again.stdout and "[[network]]" not in again.stderr


def test_a_service_that_ends_well_is_told_to_be_a_job(cluster):
    failed = cluster.deploy("shop", """
[[service]]
name = "migrate"
image = "%s"
env = { EXIT_AFTER_MS = "1", EXIT_CODE = "0" }
deploy = { timeout = "8s" }
""" % APP, check=False)
    assert failed.returncode == 1, failed.stdout
    wait_for(lambda: "exit code 0; use a [[job]] for a program that runs to completion" in cluster.ctl("explain", "migrate").stdout)
