"""Every engine that people run: the agent works with it, or says by name why not."""
import itertools

import pytest
from agent_node import IMAGE, Agent, service
from servers.fake_engine import FakeEngine
from orca import Cluster, wait_for
from servers.private_docker import PrivateDocker


def test_docker_29_refuses_old_versions_and_gives_local_images_a_digest():
    with FakeEngine("docker-29.0", containerd=True) as engine, Agent(docker_socket=engine.socket) as a:
        a.spec(service(command='["/bin/busybox", "sh", "-c", "echo hello; sleep 1000"]'))
        a.assign("web")
        a.status("shop/web.1", phase="running")
        # A container is created from what was resolved; the real engine behind knows a local image by its id only.
        assert {path.split("/")[1] for _, path in engine.asked if path != "/version"} == {"v1.44"}
        assert ("POST", "/v1.44/images/create") not in [(m, p.split("?")[0]) for m, p in engine.asked]
        # After a reconnect the engine may be another one.
        engine.version = {"Version": "28.0.0", "ApiVersion": "1.43", "MinAPIVersion": "1.24"}
        engine.asked.clear()
        mark = a.mark()
        engine.hang_up()
        wait_for(lambda: any(path.startswith("/v1.43/") for _, path in engine.asked), message="the agent has reconnected")
        a.wait(lambda kind, v: kind == "node" and v["docker_ok"], mark)
        # The log history may poll just before the hangup.
        paths = itertools.dropwhile(lambda path: "/logs?" in path, [path for _, path in engine.asked])
        assert {path.split("/")[1] for path in paths if path != "/version"} == {"v1.43"}


@pytest.mark.parametrize("engine, words", [
    ({"kind": "podman"}, "Podman"),
    ({"kind": "docker-19.03"}, "install Docker 20.10"),
    ({"security": ["name=rootless"]}, "rootless"),
])
@pytest.mark.long
def test_engines_that_are_refused_by_name(engine, words):
    with FakeEngine(**engine) as e, Agent(docker_socket=e.socket) as a:
        error = a.wait(lambda kind, v: kind == "node" and v["docker_error"])
        assert words in error


def test_a_server_with_a_time_zone_and_remapped_users():
    """Logs of an engine that prints local time; files and secrets for a container whose users are others outside."""
    with PrivateDocker(remap=500000, zone="Asia/Kolkata") as d:
        d.load(IMAGE)
        with Cluster(docker_socket=d.socket) as c:
            c.ctl("secrets", "set", "KEY", "of-the-secret", "-p", "shop")
            (c.infra / "services/shop").mkdir(parents=True)
            (c.infra / "services/shop/app.conf").write_text("of-the-file")
            c.deploy("shop", service(command='["/bin/busybox", "sh", "-c", "id -u; cat /run/secrets/KEY; echo; cat /app.conf; echo; sleep 1000"]', extra="""
user = "1000"
secret_files = ["KEY"]
mounts = ["./services/shop/app.conf:/app.conf:ro"]
"""))
            said = c.ctl("logs", "web", "--since", "10m").stdout
            assert [line.split()[-1] for line in said.splitlines()] == ["1000", "of-the-secret", "of-the-file"]
