"""Services on several networks where Docker answers names, and where a project or a volume may be. tests/cluster/test_service_networks.py has the private network."""
import contextlib
import json
import socket

import pytest
from agent_node import IMAGE, make_image
from orca import APP, docker, wait_for

QUICK = 'stop_grace = "0s"\ndeploy = { min_ready = "0s" }\n'


def server(name, more=""):
    return f'[[service]]\nname = "{name}"\nimage = "{IMAGE}"\ncommand = ["/bin/httpd", "-f", "-p", "8080", "-h", "/bin"]\nport = 8080\n{QUICK}{more}\n'


def reaches(cluster, service, host):
    [container] = cluster.running(service)
    script = f"/bin/busybox timeout 2 /bin/wget -qO /dev/null http://{host}:8080/busybox && echo yes || echo no"
    return docker("exec", container["Id"], "/bin/sh", "-c", script).strip() == "yes"


@pytest.mark.long
def test_a_shared_database_stays_on_the_network_of_its_project(cluster):
    make_image()
    (cluster.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[[network]]\nname = "data"\nprojects = ["shop", "rep"]\n')
    cluster.write("rep", server("report", 'network = "data"\ninternal = true'))
    web = server("web", 'depends_on = ["db"]') + server("api", "internal = true")
    assert "shop/web depends on shop/db, but shares no network" in cluster.deploy("shop", web + server("db", 'network = "data"')).stderr
    assert "shares no network" not in cluster.deploy("shop", web + server("db", 'networks = ["default", "data"]')).stderr
    wait_for(lambda: len(cluster.running("shop/db")) == 1, 30)
    for source, host in (("shop/web", "db"), ("shop/db", "web"), ("rep/report", "db.shop"), ("shop/db", "report.rep"), ("rep/report", "api.shop")):
        assert reaches(cluster, source, host), f"{source} to {host}"
    [web] = cluster.running("shop/web")
    [address] = (end["IPAddress"] for end in web["NetworkSettings"]["Networks"].values())
    for host in ("web", "web.shop", address, "api"):
        assert not reaches(cluster, "rep/report", host), host
    [before] = cluster.running("shop/db")
    docker("kill", before["Id"])
    wait_for(lambda: [c["State"]["StartedAt"] for c in cluster.running("shop/db")] not in ([], [before["State"]["StartedAt"]]), 30, message="it runs again")
    wait_for(lambda: reaches(cluster, "shop/web", "db") and reaches(cluster, "rep/report", "db.shop"), 30, message="it is on both networks again")


@pytest.mark.long
def test_a_service_on_several_internal_networks_starts(cluster, tmp_path):
    make_image()
    networks = "".join(f'[[network]]\nname = "{name}"\nprojects = ["shop"]\ninternal = true\n' for name in ("data", "cache"))
    (cluster.infra / "cluster.toml").write_text(f'[cluster]\nname = "test"\n{networks}')

    cluster.deploy("shop", server("worker", 'networks = ["data", "cache"]') + server("db", 'network = "data"') + server("redis", 'network = "cache"'))
    assert reaches(cluster, "shop/worker", "db") and reaches(cluster, "shop/worker", "redis")

    worker = {"image": IMAGE, "command": ["/bin/sleep", "9999"], "stop_signal": "SIGKILL", "networks": ["one", "two"]}
    compose = {"services": {"worker": worker}, "networks": {"one": {"internal": True}, "two": {"internal": True}}}
    (tmp_path / "compose.yaml").write_text(json.dumps(compose))
    cluster.ctl("deploy", "-f", str(tmp_path / "compose.yaml"), "-p", "blog")
    assert cluster.running("blog/worker")


@pytest.mark.long
def test_egress_rules_cannot_be_bypassed_through_a_second_network(cluster):
    """The mock server listens only on the host's address in one of the test cluster's own networks."""
    def reaches_host(service):
        [container] = cluster.running(service)
        for network in container["NetworkSettings"]["Networks"].values():
            with socket.create_server((network["Gateway"], 0)) as mock:
                mock.settimeout(0.2)
                url = "http://%s:%d/" % mock.getsockname()
                docker("exec", container["Id"], "/bin/busybox", "timeout", "2", "/bin/wget", "-qO", "/dev/null", url, check=False)
                with contextlib.suppress(TimeoutError):
                    mock.accept()[0].close()
                    return True
        return False

    make_image()
    others = server("open", 'networks = ["default", "data"]') + server("single", "egress.allow = []")
    cluster.deploy("shop", others)
    assert reaches_host("shop/open") and not reaches_host("shop/single")

    done = cluster.deploy("shop", others + server("both", 'networks = ["default", "data"]\negress.allow = []'), check=False)
    assert not cluster.running("shop/both") or not reaches_host("shop/both")
    assert done.returncode and "needs the private network" in done.stdout + done.stderr, done


def test_a_project_runs_only_on_nodes_with_its_labels(cluster):
    (cluster.infra / "cluster.toml").write_text('[cluster]\nname = "test"\n[[project]]\nname = "shop"\nnodes = { region = "eu" }\n')
    cluster.deploy("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\n{QUICK}', "--no-wait")
    wait_for(lambda: "[[project]] nodes" in cluster.ctl("explain", "web").stdout)
    cluster.ctl("node", "label", "n1", "region=eu")
    wait_for(lambda: cluster.running("shop/web"), 30)


@pytest.mark.long
def test_a_size_that_docker_cannot_enforce_fails_the_deploy(cluster):
    """This machine's Docker has no XFS with project quotas."""
    done = cluster.deploy("shop", f'[[service]]\nname = "web"\nimage = "{APP}"\nvolumes = [{{ source = "v", target = "/v", size = "10Mi" }}]\n'
                                  'deploy = { timeout = "8s" }\n', check=False)
    assert done.returncode and "no quota support" in done.stdout + done.stderr and not cluster.running("shop/web")


@pytest.mark.long
def test_a_change_to_one_instance_for_each_node_moves_the_second_of_a_node(cluster):
    web = f'[[service]]\nname = "web"\nimage = "{APP}"\n{QUICK}'
    cluster.deploy("shop", web + "replicas = 2\n")
    cluster.join("n2")
    wait_for(lambda: cluster.ctl("nodes").stdout.count("ready") == 2, 30)
    cluster.deploy("shop", web + 'replicas = "per-node"\n')
    wait_for(lambda: sorted(i["node"] for i in cluster.instances("web")) == ["n1", "n2"], 30)
