"""docs/services/volumes.md: Docker's prune commands delete no data, and orca's own deletions still work."""
import json
import shutil
import subprocess

import pytest
import volume_users as users
from orca import Cluster, destroy_volumes, docker, docker_get, docker_prune, wait_for
from servers.private_docker import PrivateDocker
from volume_users import read, runs_on, service, write


@pytest.fixture(scope="module", autouse=True)
def image():
    users.make_image()
    yield
    users.remove_image()


def own(c):
    return "--filter", f"label=orca.cluster={c.id}"


def volumes(c, run=docker):
    return set(run("volume", "ls", "-q", *own(c)).split())


def guards(c, run=docker):
    """{ID: names of the volumes} of the running guard containers."""
    lines = run("ps", "--no-trunc", "--format", "{{.ID}},{{.Mounts}}", "--filter", "name=orca-keep-", *own(c)).split()
    return {line.split(",")[0]: {name for name in line.split(",") if name.startswith("orca-")} for line in lines}


def wait_until_guarded(c, names, run=docker):
    wait_for(lambda: list(guards(c, run).values()) == [names], 45, every=0.3, message=f"one guard mounts {names}")


def prune(c):
    named_too = ["--all"] if int(docker_get("/version")["Version"].split(".")[0]) >= 23 else []
    docker_prune("container", *own(c))
    docker_prune("volume", *named_too, *own(c))


def remove(c, volume):
    wait_for(lambda: c.ctl("volume", "rm", volume, "--yes", check=False).returncode == 0, every=0.2)


@pytest.mark.main("cluster/disks")
def test_stopped_and_old_copies_survive_a_prune_and_can_be_removed(cluster):
    c = cluster
    c.deploy("shop", service())
    write(c, "old")
    c.ctl("volume", "reset", "shop/data", "--yes")
    runs_on(c, "n1")
    write(c, "new")
    copies = volumes(c)
    assert len(copies) == 2

    mounted = docker("volume", "create", f"--label=orca.cluster={c.id}", "--label=orca.volume=tmp", "-o", "type=tmpfs", "-o", "device=tmpfs", f"orca-{c.id[:8]}-shop.tmp")
    docker("volume", "create", f"--label=orca.cluster={c.id}", f"orca-{c.id[:8]}-scratch")
    c.ctl("stop", "shop/db")
    wait_for(lambda: not c.containers("shop/db"))
    wait_until_guarded(c, copies)
    prune(c)
    assert volumes(c) == copies | {mounted}

    c.ctl("start", "shop/db")
    runs_on(c, "n1")
    assert read(c) == "new"
    c.ctl("volume", "revert", "shop/data")
    runs_on(c, "n1")
    assert read(c) == "old"

    c.ctl("rm", "shop/db", "--purge", "--yes")
    remove(c, "shop/data")
    wait_for(lambda: volumes(c) == {mounted} and not guards(c), every=0.2)


@pytest.mark.long
def test_a_deletion_removes_the_guard_of_a_former_node_name_but_no_other_container(cluster):
    c = cluster
    c.deploy("shop", service(more='volumes = ["data:/data", "used:/used"]'))
    data, used = sorted(volumes(c))
    wait_until_guarded(c, {data, used})
    [guard] = guards(c)
    docker("rename", guard, f"orca-keep-{c.id[:8]}-former.0")
    docker("create", f"--label=orca.cluster={c.id}", "-v", f"{used}:/used", users.IMAGE)

    c.ctl("rm", "shop/db", "--purge", "--yes")
    remove(c, "shop/data")
    wait_for(lambda: volumes(c) == {used}, every=0.2)
    wait_until_guarded(c, {used})

    remove(c, "shop/used")
    wait_for(lambda: "volume is in use" in c.log("agent"))
    assert volumes(c) == {used}


@pytest.mark.long
def test_the_guards_mounts_cannot_create_a_volume(cluster):
    c = cluster
    c.deploy("shop", service())
    wait_until_guarded(c, volumes(c))
    [guard] = guards(c)
    found = docker_get(f"/containers/{guard}/json")
    c.ctl("stop", "shop/db")
    [name] = volumes(c)
    destroy_volumes(name)

    body = json.dumps({**found["Config"], "HostConfig": found["HostConfig"]})
    reply = subprocess.check_output(["curl", "-s", "--unix-socket", "/run/docker.sock", "--json", body, "http://docker/containers/create"], text=True, timeout=60)
    assert "invalid option" in reply and not docker_get(f"/volumes/{name}")


@pytest.mark.long
def test_a_restart_of_docker_does_not_recreate_a_lost_volume():
    with PrivateDocker() as engine:
        engine.load(users.IMAGE)
        with Cluster(docker_socket=engine.socket) as c:
            c.deploy("shop", service(more='volumes = ["data:/data", "lost:/lost"]'))
            data, lost = sorted(volumes(c, engine.docker))
            c.ctl("stop", "shop/db")
            wait_until_guarded(c, {data, lost}, engine.docker)

            engine.stop()
            shutil.rmtree(engine.dir / "data/volumes" / lost)
            engine.start()
            wait_until_guarded(c, {data}, engine.docker)
            assert engine.docker("volume", "ls", "-q") == data
            wait_for(lambda: "shop/lost is lost" in c.ctl("status", check=False).stdout, 60, every=0.5)


@pytest.mark.long
def test_a_volume_is_deleted_although_no_container_fits_on_the_disk():
    with PrivateDocker() as engine:
        disk = engine.dir / "data/containers"
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2m", "tmpfs", disk], check=True)
        engine.load(users.IMAGE)
        with Cluster(docker_socket=engine.socket) as c:
            c.deploy("shop", service(more='volumes = ["data:/data", "kept:/kept"]'))
            data, kept = sorted(volumes(c, engine.docker))
            c.ctl("rm", "shop/db", "--purge", "--yes")
            wait_until_guarded(c, {data, kept}, engine.docker)
            wait_for(lambda: len(engine.docker("ps", "-aq").split()) == 1, every=0.2)

            with pytest.raises(OSError, match="No space"):
                (disk / "filler").write_bytes(bytes(4 << 20))
            remove(c, "shop/data")
            wait_for(lambda: volumes(c, engine.docker) == {kept}, 60, every=0.2)
            assert "not protected from pruning" in c.log("agent")

            (disk / "filler").unlink()
            wait_until_guarded(c, {kept}, engine.docker)
