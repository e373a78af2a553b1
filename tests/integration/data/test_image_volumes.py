"""Data in a VOLUME of an image: kept for Compose services, and never deleted silently for others."""
import os
import pathlib
import re
import subprocess
import time

import pytest
from backups import PROGRAMS, backups, container, inside, local, read, service, settings, write
from docker_images.engine_images import engine_image
from orca import busybox_image, docker, docker_get, docker_prune, wait_for

BASE, IMAGE = (f"orca-test/{name}-{os.getpid()}:1" for name in ("volume-base", "image-volume"))
WORDS = "/srv/data/words"
QUICK = 'deploy = { min_ready = "0s" }\n'
SLOW_AGENT_CLOCK = """
#define _GNU_SOURCE
#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = syscall(SYS_clock_gettime, clock, now);
  if (result == 0 && clock == CLOCK_REALTIME && strcmp(program_invocation_short_name, "orca-agent") == 0)
    now->tv_sec -= 600;
  return result;
}
"""


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(BASE, *PROGRAMS)
    recipe = f"FROM {BASE}\nRUN mkdir -p /srv/data/sub && echo shipped >/srv/data/sub/default\nVOLUME /srv/data\n"
    subprocess.run(["docker", "build", "-q", "--network=none", "-t", IMAGE, "-"], input=recipe, text=True, check=True, capture_output=True)
    yield
    docker("rmi", "-f", IMAGE, BASE, check=False)


@pytest.fixture
def c(cluster):
    (cluster.infra / "cluster.toml").write_text(settings(local(cluster.dir / "disk")))
    cluster.ctl("deploy", cwd=cluster.infra)
    return cluster


def compose(c, version, more="stop_signal: SIGKILL"):
    project = c.dir / "shop"
    project.mkdir(exist_ok=True)
    (project / "app.conf").write_text("setting")
    (project / "compose.yaml").write_text(f"""services:
  db:
    image: {IMAGE}
    environment: {{VERSION: "{version}"}}
    volumes: ["./app.conf:/srv/data/app.conf:ro"]
    x-orca: {{deploy: {{min_ready: 0s}}}}
    {more}
""")
    return c.ctl("deploy", "-f", "compose.yaml", cwd=project, timeout=120)


def plain(c, version, volumes=(), more=""):
    return c.deploy("shop", service(IMAGE, volumes=volumes, more=f'{QUICK}env = {{ VERSION = "{version}" }}\n{more}'))


def volumes(c):
    return sorted(v["name"] for v in c.api("GET", "/api/v1/volumes").json()["volumes"])


def anonymous(c):
    return next(m["Name"] for m in container(c)["Mounts"] if m["Destination"] == "/srv/data")


def settled(c):
    wait_for(lambda: len(c.containers("shop/db")) == 1 and len(c.instances("db")) == 1, 60)


def test_a_compose_service_keeps_and_backs_up_its_volume(c):
    compose(c, 1)
    first = container(c)["Id"]
    write(c, "saved", WORDS)
    wait_for(lambda: volumes(c) == ["db.srv.data"])
    assert "Nothing to change" in compose(c, 1).stdout
    assert ": complete" in c.ctl("backup", "create", "shop/db").stdout
    assert container(c)["Id"] == first

    write(c, "later", WORDS)
    compose(c, 2)
    assert container(c)["Id"] != first and read(c, WORDS) == "later"
    c.ctl("rollback", "shop/db", "--wait")
    assert read(c, WORDS) == "later"

    c.ctl("backup", "restore", "shop/db", "--yes")
    assert read(c, WORDS) == "saved"


def test_another_service_is_warned_and_gets_its_data_back(c):
    plain(c, 1, ["other"])
    write(c, "first", WORDS)
    kept = anonymous(c)
    wait_for(lambda: "has data in VOLUME /srv/data" in c.api("GET", "/api/v1/status").json()["summary"])
    assert kept in c.ctl("status").stdout
    assert "VOLUME" in c.ctl("backup", "create", "shop/db", check=False).stderr and backups(c)[0]["state"] == "incomplete"

    assert "has written to its image's VOLUME /srv/data" in plain(c, 2, ["other"]).stderr
    write(c, "second", WORDS)
    wait_for(lambda: anonymous(c) in c.ctl("status").stdout)

    c.deploy("shop", service(IMAGE, more=QUICK).replace(":/data", ":/srv/data"))
    assert read(c, WORDS) == "second" and "VOLUME /srv/data" not in c.ctl("status").stdout
    c.ctl("volume", "revert", "shop/data", "--yes")
    assert read(c, WORDS) == "first"

    c.ctl("rm", "shop/db", "--purge", "--yes")
    wait_for(lambda: c.ctl("volume", "rm", "shop/data", "--yes", check=False).returncode == 0)
    wait_for(lambda: not docker_get(f"/volumes/{kept}"))


def test_an_unwritten_volume_keeps_rolling_updates_and_leaves_nothing(c):
    compose(c, 1)
    inside(c, "sh", "-c", "chown -R 7 /srv/data/sub && mkdir /srv/data/cache")
    first, unused = container(c), anonymous(c)
    compose(c, 2)
    settled(c)

    now = f"{time.time():.9f}"  # Docker rounds "0s" down to a whole second
    events = docker("events", "--since", first["Created"], "--until", now, "--format", "{{.Action}}", "--filter", "event=start", "--filter", "event=die",
                    "--filter", f"label=orca.cluster={c.id}", "--filter", "label=orca.service=db")
    assert events.split()[-2:] == ["start", "die"]
    wait_for(lambda: not docker_get(f"/volumes/{unused}"))
    assert not volumes(c) and "VOLUME" not in c.ctl("status").stdout


def test_a_volume_below_a_named_one_is_kept(c):
    plain(c, 1, ["srv"])
    write(c, "nested", WORDS)
    plain(c, 2, ["srv"])
    assert read(c, WORDS) == "nested" and volumes(c) == ["db.srv.data", "srv"]


def adopt(c):
    plain(c, 1, more="keep_image_volumes = true")
    write(c, "kept", WORDS)
    wait_for(lambda: volumes(c) == ["db.srv.data"])


def refusal(result):
    assert result.returncode != 0
    return " ".join(result.stderr.split())


def test_an_adopted_volume_is_never_shared(c):
    adopt(c)
    first = container(c)["Id"]
    for more in ("replicas = 3", 'replicas = "per-node"', 'deploy = { strategy = "blue-green" }'):
        assert "keep_image_volumes = false" in refusal(c.deploy("shop", service(IMAGE, volumes=(), more=more), check=False))
    assert "single replica" in refusal(c.ctl("scale", "shop/db", "3", check=False))
    assert container(c)["Id"] == first

    plain(c, 2, more="replicas = 2\nkeep_image_volumes = false")
    assert "single replica" in refusal(c.ctl("rollback", "shop/db", check=False))


def test_a_new_volume_replaces_an_adopted_one_only_by_renaming(c):
    adopt(c)
    named = service(IMAGE, more=QUICK).replace(":/data", ":/srv/data")
    stop, rename = re.findall(r"`orcactl ([^`]+)`", refusal(c.deploy("shop", named, check=False)))

    c.ctl(*stop.split())
    wait_for(lambda: not c.instances("db"))
    c.ctl(*rename.split())
    c.deploy("shop", named)
    assert read(c, WORDS) == "kept"


def test_no_mount_hides_an_adopted_volume(c):
    with (c.infra / "cluster.toml").open("a") as file:
        file.write(f'[policy]\nallow_host_paths = ["{c.dir}"]\n')
    plain(c, 1, ["other"], "keep_image_volumes = true")
    write(c, "kept", WORDS)
    wait_for(lambda: volumes(c) == ["db.srv.data", "other"])

    bound = service(IMAGE, volumes=(), more=f'{QUICK}mounts = ["{c.dir}/box:/srv/data"]')
    existing = service(IMAGE, volumes=["other"]).replace(":/other", ":/srv/data")
    for spec in (bound, existing, service(IMAGE, volumes=(), more='tmpfs = ["/srv/data"]')):
        assert "would hide the data in /srv/data" in refusal(c.deploy("shop", spec, check=False))
    assert read(c, WORDS) == "kept"

    c.ctl("rm", "shop/db", "--yes")
    wait_for(lambda: not c.containers("shop/db"))
    assert "would hide" in refusal(c.deploy("shop", bound, check=False))
    c.deploy("shop", bound + "keep_image_volumes = false\n")
    assert "db.srv.data" in volumes(c)


def guards(c, **filters):
    return docker_get("/containers/json", label=[f"orca.cluster={c.id}"], name=["orca-keep-"], **filters)


def survives_system_prune(c, name):
    """That command removes the stopped containers, and then the dangling volumes."""
    docker_prune("container", "--filter", f"label=orca.cluster={c.id}")
    return docker_get(f"/volumes/{name}") and name not in docker("volume", "ls", "-q", "--filter", "dangling=true")


def test_adopted_and_kept_volumes_cannot_be_pruned_but_can_be_removed_and_copied(c):
    c.deploy("shop", service(IMAGE, volumes=(), more=QUICK + "keep_image_volumes = true") + service(IMAGE, "web", (), QUICK))
    write(c, "adopted", WORDS)
    write(c, "kept", WORDS, name="web")
    adopted, kept = anonymous(c), container(c, "web")["Mounts"][0]["Name"]
    wait_for(lambda: volumes(c) and kept in c.ctl("status").stdout)
    for name in ("shop/db", "shop/web"):
        c.ctl("rm", name, "--purge", "--yes")
    wait_for(lambda: not c.containers("shop/db") and not c.containers("shop/web") and len(guards(c)) == 1)
    wait_for(lambda: all(guards(c, volume=[name], status=["running"]) for name in (adopted, kept)))
    assert survives_system_prune(c, adopted) and survives_system_prune(c, kept)

    wait_for(lambda: c.ctl("volume", "rm", "shop/db.srv.data", "--yes", check=False).returncode == 0)
    wait_for(lambda: not docker_get(f"/volumes/{adopted}"))
    assert survives_system_prune(c, kept)

    copier = service(IMAGE, "copier", (), QUICK).replace("[]", f'[{{ source = "copy", target = "/copy", copy_from = "{kept}" }}]')
    c.deploy("shop", copier)
    assert read(c, "/copy/words", name="copier") == "kept"
    c.deploy("other", copier, "--no-wait")
    wait_for(lambda: "belongs to another project" in c.api("GET", "/api/v1/services/copier?project=other").text)


@pytest.mark.long
def test_a_stopped_guard_and_that_of_an_earlier_agent_are_replaced(c):
    adopt(c)
    name = anonymous(c)
    docker("stop", wait_for(lambda: guards(c, status=["running"]))[0]["Id"])
    docker("create", "--name", f"orca-keep-{name}", "--label", f"orca.cluster={c.id}", "-v", f"{name}:/volume", BASE)
    wait_for(lambda: [one["State"] for one in guards(c)] == ["running"], 60, every=1)


def test_redis_is_backed_up_before_its_first_save(c):
    project = c.dir / "shop"
    project.mkdir()
    redis = f"image: {engine_image('redis')}, x-orca: {{deploy: {{min_ready: 0s}}}}"
    (project / "compose.yaml").write_text(f'services:\n  db: {{{redis}}}\n  cache: {{{redis}, command: redis-server --save ""}}\n')
    c.ctl("deploy", "-f", "compose.yaml", cwd=project, timeout=120)
    inside(c, "redis-cli", "set", "word", "saved")
    assert ": complete" in c.ctl("backup", "create", "shop/db").stdout and volumes(c) == ["db.data"]

    inside(c, "redis-cli", "set", "word", "later")
    c.ctl("backup", "restore", "shop/db", "--yes")
    assert inside(c, "redis-cli", "get", "word") == "saved"


def test_compose_services_without_the_usual_keys_are_recognized(c):
    with (c.infra / "cluster.toml").open("a") as file:
        file.write('[policy]\nallow_host_network = true\n')
    as_released = 'network = "host"\nreadiness = { exec = ["ls"], interval_secs = 1 }'
    c.deploy("old", service(IMAGE, "host", (), QUICK + as_released))
    docker("exec", c.running("old/host")[0]["Id"], "touch", WORDS)

    project = c.dir / "shop"
    project.mkdir()
    (project / "compose.yaml").write_text(f"""services:
  db:
    image: {IMAGE}
    healthcheck: {{test: [CMD, ls], interval: 1s}}
    x-orca: {{names_before_ready: false, deploy: {{min_ready: 0s}}}}
""")
    c.ctl("deploy", "-f", "compose.yaml", cwd=project)
    write(c, "kept", WORDS)
    wait_for(lambda: volumes(c) == ["db.srv.data", "host.srv.data"])


@pytest.mark.parametrize("nodes", [1, pytest.param(2, marks=pytest.mark.long)])
def test_data_that_is_first_written_on_shutdown_reaches_the_successor(c, nodes):
    saves = f"""command: [sh, -c, "trap 'echo $$VERSION >{WORDS}; exit' TERM; while :; do sleep 0.1; done"]"""
    compose(c, 1, saves)
    if nodes == 2:
        c.join("n2")
    compose(c, 2, saves)
    assert read(c, WORDS) == "1" and "VERSION=2" in container(c)["Config"]["Env"]


@pytest.mark.long
def test_a_write_just_before_a_restart_is_kept(c):
    compose(c, 1)
    inside(c, "cp", "-p", "/srv/data/sub/default", WORDS)
    c.ctl("restart", "shop/db", "--wait")
    assert read(c, WORDS) == "shipped"


@pytest.mark.long
def test_an_adopted_volume_moves_and_survives_the_loss_of_the_agents_list(c):
    compose(c, 1)
    write(c, "kept", WORDS)
    wait_for(lambda: volumes(c))
    c.ctl("stop", "shop/db")
    wait_for(lambda: not c.instances("db"))

    ledger, = c.run.rglob("image-volumes")
    ledger.unlink()
    c.kill("agent")
    wait_for(ledger.exists)
    compose(c, 2)
    assert read(c, WORDS) == "kept"

    c.join("n2")
    c.ctl("volume", "move", "shop/db.srv.data", "n2")
    compose(c, 3)
    assert read(c, WORDS, node="n2") == "kept"


@pytest.mark.long
def test_replicas_do_not_share_a_volume_and_disposable_data_is_deleted(c):
    plain(c, 1, more="replicas = 2\nkeep_image_volumes = true")
    write(c, "own", WORDS)
    kept = wait_for(lambda: re.search(r"[0-9a-f]{64}", c.ctl("status").stdout))[0]
    assert not volumes(c)

    plain(c, 2, more="replicas = 1\nkeep_image_volumes = false")
    settled(c)
    write(c, "scratch", WORDS)
    scratch = anonymous(c)
    c.ctl("restart", "shop/db")
    wait_for(lambda: not docker_get(f"/volumes/{scratch}"))
    assert "VOLUME" not in c.ctl("status").stdout
    assert pathlib.Path(docker_get(f"/volumes/{kept}")["Mountpoint"], "words").read_text() == "own\n"


@pytest.mark.long
def test_a_protected_volume_is_deleted_when_it_expires(c):
    c.deploy("shop", f'[[job]]\nname = "once"\nimage = "{IMAGE}"\ncommand = ["touch", "{WORDS}"]\n')
    first, = (mount["Name"] for mount in wait_for(lambda: guards(c))[0]["Mounts"] if mount["Type"] == "volume")
    wait_for(lambda: not c.containers("shop/once"))

    for _ in range(20):
        c.ctl("job", "run", "shop/once")
    wait_for(lambda: not docker_get(f"/volumes/{first}"), 90, every=1)
    wait_for(lambda: [sum(mount["Type"] == "volume" for mount in guard["Mounts"]) for guard in guards(c)] == [20])


def test_a_new_volume_takes_over_the_last_containers_data_even_if_that_is_written_on_exit(c):
    plain(c, 1)
    write(c, "earlier", WORDS)
    saves_on_exit = f'command = ["sh", "-c", "trap \'echo late >{WORDS}; exit\' TERM; sleep 9999 & wait"]'
    c.deploy("shop", service(IMAGE, volumes=(), more=QUICK + saves_on_exit).replace("SIGKILL", "SIGTERM"))
    wait_for(lambda: "volume.image_kept" in c.ctl("events").stdout, 60, every=0.5)

    c.deploy("shop", service(IMAGE, more=QUICK).replace(":/data", ":/srv/data"))
    assert read(c, WORDS) == "late"


@pytest.mark.long
def test_a_new_volume_takes_over_data_from_a_node_with_a_slow_clock(c):
    c.stop()
    c.env = c.env_with_library("clock", SLOW_AGENT_CLOCK)
    c.start()

    plain(c, 1)
    write(c, "kept", WORDS)
    c.ctl("stop", "shop/db")
    wait_for(lambda: "volume.image_kept" in c.ctl("events").stdout and not c.instances("db"), 60, every=0.5)

    c.deploy("shop", service(IMAGE, more=QUICK).replace(":/data", ":/srv/data"))
    assert read(c, WORDS) == "kept"
