"""docs/services/releases.md: a rollout that stops first gets the new image while the old instance still runs."""
import socket
import time

import pytest
from docker_images.crafted_images import Image
from orca import APP, Cluster, docker, wait_for
from servers.private_docker import PrivateDocker
from servers.registry import Registry

SERVICE = '[[service]]\nname = "web"\nimage = "{}"\nvolumes = ["data:/data"]\nstop_signal = "SIGKILL"\ndeploy = {{ min_ready = "0s" }}\n'
CRASHES = 'env = { EXIT_AFTER_MS = "1", START_DELAY_MS = "60000" }\nport = 8080\n'


def containers(c: Cluster) -> list[str]:
    return [container["Id"] for container in c.running("shop/web")]


@pytest.mark.long
def test_a_missing_tag_leaves_the_old_instance_and_can_be_retried() -> None:
    with Registry() as registry, Cluster() as c:
        login = {"host": registry.name, "username": registry.user, "password": registry.password}
        assert c.api("POST", "/api/v1/registries?project=shop", login).status < 300
        c.deploy("shop", SERVICE.format(APP))
        before = containers(c)
        image = f"{registry.name}/shop/web:2"

        failed = c.deploy("shop", SERVICE.format(image), check=False)

        assert failed.returncode == 1 and f"node n1 cannot get image {image}" in failed.stdout + failed.stderr
        assert containers(c) == before

        registry.push("shop/web:2", APP)
        c.deploy("shop", SERVICE.format(image))
        assert containers(c) not in ([], before)


@pytest.mark.long
def test_a_failed_rollback_is_retried_by_the_same_command() -> None:
    with Registry() as registry, Cluster() as c:
        login = {"host": registry.name, "username": registry.user, "password": registry.password}
        assert c.api("POST", "/api/v1/registries?project=shop", login).status < 300
        source = docker("create", APP).strip()
        own_image = docker("commit", source).strip()
        docker("rm", "-v", source)
        image = registry.push("shop/web:1", own_image)
        c.deploy("shop", SERVICE.format(image))
        c.deploy("shop", SERVICE.format(APP))

        mistyped = c.deploy("shop", SERVICE.format(image + "x"), check=False)
        assert mistyped.returncode == 1 and mistyped.stdout.count("cannot get image") == 1, mistyped.stdout
        assert "does not change" in c.ctl("rollback", "shop/web", "--wait").stderr

        before = containers(c)
        docker("rmi", "-f", own_image, check=False)
        assert c.api("POST", "/api/v1/registries?project=shop", login | {"password": "wrong"}).status < 300
        for attempt in range(2):
            failed = c.ctl("rollback", "shop/web", "--wait", check=False)
            assert failed.returncode == 1 and ("retrying revision 1" in failed.stderr) == (attempt > 0), failed
            assert "orcactl registry login" in failed.stdout and "rebuild" not in failed.stdout, failed.stdout
            assert containers(c) == before

        assert c.api("POST", "/api/v1/registries?project=shop", login).status < 300
        c.ctl("rollback", "shop/web", "--wait")
        assert [one["revision"] for one in c.instances("web") if one["ready"]] == [1]
    docker("rmi", "-f", own_image, check=False)


@pytest.mark.long
def test_the_old_instance_outlasts_a_stalled_pull() -> None:
    service = SERVICE + 'placement.node = "n2"\n'
    with socket.create_server(("127.0.0.1", 0)) as stalled, Cluster() as c:
        def waits() -> bool:
            return "waiting for the new image" in c.api("GET", "/api/v1/services/web?project=shop").text

        n2 = c.join("n2")
        c.deploy("shop", service.format(APP))
        c.deploy("shop", service.format(f"127.0.0.1:{stalled.getsockname()[1]}/shop/web:2"), "--no-wait")
        wait_for(waits)

        n2.cut_power()
        wait_for(lambda: n2.state() != "ready", 30)
        time.sleep(2)  # two rounds of the pull controller
        assert waits()

        n2.start()
        restarted = wait_for(lambda: containers(c), 30)
        assert waits()

        c.deploy("shop", service.format(APP))
        assert containers(c) == restarted


@pytest.mark.long
def test_an_atomic_deploy_stops_no_service_if_one_image_is_missing() -> None:
    def services(image: str, version: int) -> str:
        database = SERVICE.format(APP).replace("web", "db").replace("data:", "db:") + f'env = {{ VERSION = "{version}" }}\n'
        release = 'depends_on = ["db"]\n[service.release]\ncommand = ["migrate"]\n' if image != APP else ""
        return database + SERVICE.format(image) + release

    with Registry() as registry, Cluster() as c:
        c.deploy("shop", services(APP, 1))
        before = containers(c), c.running("shop/db")[0]["Id"]
        image = f"{registry.name}/shop/web:2"

        failed = c.deploy("shop", services(image, 2), "--atomic", check=False)

        output = failed.stdout + failed.stderr
        assert failed.returncode == 1 and f"node n1 cannot get image {image}" in output
        assert "volume db keeps" not in output
        assert (containers(c), c.running("shop/db")[0]["Id"]) == before

        c.deploy("shop", services(APP, 3), "--atomic")
        assert c.running("shop/db")[0]["Id"] != before[1]


@pytest.mark.long
def test_deploys_fail_with_the_stalled_atomic_deploy_that_they_overlap() -> None:
    def services(image: str, version: int) -> str:
        database = SERVICE.format(APP).replace("web", "db").replace("data:", "db:") + f'env = {{ VERSION = "{version}" }}\n'
        return database + SERVICE.format(image).replace('min_ready = "0s"', 'min_ready = "0s", timeout = "15s"')

    with socket.create_server(("127.0.0.1", 0)) as stalled, Cluster() as c:
        image = f"127.0.0.1:{stalled.getsockname()[1]}/shop/web:2"
        c.deploy("shop", services(APP, 1))
        before = containers(c), c.running("shop/db")[0]["Id"]

        c.deploy("shop", services(image, 2), "--atomic", "--no-wait")
        second = c.deploy("shop", services(image, 3), "--atomic", check=False)

        assert second.returncode == 1 and "The atomic deploy was rolled back" in second.stdout, second.stdout
        assert "waiting for the new image" in second.stdout.split("shop/web: ")[1]
        assert (containers(c), c.running("shop/db")[0]["Id"]) == before

        c.deploy("shop", services(image, 2), "--atomic", "--no-wait")
        unchanged = c.deploy("shop", services(image, 2), "db", check=False)

        assert unchanged.returncode == 1 and "shop/db: rolled back: atomic deploy" in unchanged.stdout, unchanged.stdout


@pytest.mark.long
def test_a_failed_pull_does_not_show_the_output_of_an_earlier_crash() -> None:
    with Registry() as registry, Cluster() as c:
        crashed = c.deploy("shop", SERVICE.format(APP) + CRASHES, check=False)
        assert "    | " in crashed.stdout, crashed.stdout

        missing = c.deploy("shop", SERVICE.format(f"{registry.name}/shop/web:2"), check=False)

        assert missing.returncode == 1 and "    | " not in missing.stdout, missing.stdout


@pytest.mark.long
def test_the_old_instance_outlasts_a_successor_that_cannot_start() -> None:
    service = SERVICE.format(APP).replace('min_ready = "0s"', 'min_ready = "0s", timeout = "10s"')
    with_secret = service + 'env.KEY = "${secrets.KEY}"\n'

    with Cluster() as c:
        c.deploy("shop", service)
        before = containers(c)

        too_large = c.deploy("shop", service + 'resources.memory = "512GiB"\n', check=False)
        assert too_large.returncode == 1 and "no node fits" in too_large.stdout + too_large.stderr
        assert containers(c) == before

        atomic = c.deploy("shop", with_secret, "--atomic", check=False)
        assert atomic.returncode == 1 and "secret shop/KEY is missing" in atomic.stdout + atomic.stderr
        assert containers(c) == before

        blocked = c.deploy("shop", with_secret, check=False)
        assert blocked.returncode == 1 and "will start automatically" in blocked.stdout + blocked.stderr
        time.sleep(12)  # longer than deploy.timeout
        assert "secret shop/KEY is missing" in c.ctl("explain", "shop/web").stdout
        assert containers(c) == before

        c.ctl("secrets", "set", "KEY", "value", "-p", "shop")
        wait_for(lambda: containers(c) not in ([], before), message="the new instance")
        c.deploy("shop", with_secret)

        assert c.deploy("shop", with_secret.replace("secrets.KEY", "secrets.TYPO"), check=False).returncode == 1
        c.deploy("shop", with_secret + 'env.FIXED = "1"\n', "--atomic")


@pytest.mark.long
def test_a_deploy_is_blocked_by_the_missing_secret_of_a_dependency() -> None:
    database = f'[[service]]\nname = "db"\nimage = "{APP}"\ndeploy.min_ready = "0s"\nenv.KEY = "${{secrets.KEY}}"\n'
    with Cluster() as c:
        c.deploy("shop", SERVICE.format(APP))
        before = containers(c)

        blocked = c.deploy("shop", database + SERVICE.format(APP) + 'depends_on = ["db"]\n', check=False)

        assert blocked.returncode == 1 and "waiting for db" in blocked.stdout, blocked.stdout
        assert containers(c) == before


@pytest.mark.long
def test_a_manual_build_on_another_node_is_found() -> None:
    with Registry() as registry, PrivateDocker() as engine, Cluster() as c:
        c.deploy("shop", SERVICE.format(APP))
        before = containers(c)
        c.join("n2", docker_socket=engine.socket)
        image = f"{registry.name}/shop/manual:1"
        (c.dir / "image.tar").write_bytes(Image().archive(image))
        engine.docker("load", "-i", str(c.dir / "image.tar"))

        c.deploy("shop", SERVICE.format(image))

        assert containers(c) not in ([], before)
