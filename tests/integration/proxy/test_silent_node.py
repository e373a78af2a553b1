"""A machine falls silent under requests: those that wait for its instance are answered by another one."""
from concurrent.futures import ThreadPoolExecutor

import pytest
from orca import APP, Cluster, docker, wait_for

WEB = f"""[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
replicas = 3
[service.deploy]
min_ready = "100ms"
"""


@pytest.mark.long
def test_waiting_requests_go_elsewhere_once_the_node_is_suspected():
    with Cluster() as c, ThreadPoolExecutor(12) as pool:
        (c.infra / "cluster.toml").write_text('[cluster]\nname = "test"\nnode_ttl = "2m"\n')
        _, n3 = c.join("n2"), c.join("n3")
        c.deploy("shop", WEB)
        wait_for(lambda: len({c.get("web.test", "/env?HOSTNAME").text for _ in range(12)}) == 3, message="all instances get requests")
        container = next(i["container_id"] for i in c.instances("web") if i["node"] == "n3")
        docker("pause", container)
        try:
            asked = [pool.submit(c.get, "web.test", "/slow?200", 30) for _ in range(12)]
            wait_for(lambda: any(a.done() for a in asked))
            with n3.frozen("agent", "proxy"):
                assert not all(a.done() for a in asked)
                assert [a.result().status for a in asked] == [200] * 12
        finally:
            docker("unpause", container)
