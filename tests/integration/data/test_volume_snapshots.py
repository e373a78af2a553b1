"""The snapshots behind checkpoints: several nodes, interruptions, full disks, and storage outside Docker's directory."""
import concurrent.futures
import json
import os
import pathlib
import re
import shutil
import threading

import pytest
from backups import PROGRAMS, container, in_background, local, read, service, settings, write
from file_trees import small_disk
from orca import BIN, Cluster, busybox_image, docker, docker_get, wait_for
from servers.private_docker import PrivateDocker
from volume_users import deploy_on, inspect, shell

IMAGE = f"orca-test/volume-snapshots-{os.getpid()}:1"
MIB = 1 << 20
WRITER = 'command = ["sh", "-c", "while :; do echo >>/data/a; busybox usleep 5000; done"]\n'


@pytest.fixture(scope="module", autouse=True)
def image():
    busybox_image(IMAGE, *PROGRAMS)
    yield
    docker("rmi", "-f", IMAGE, check=False)


@pytest.fixture
def allowed_tmp_path(cluster, tmp_path):
    (cluster.infra / "cluster.toml").write_text(settings() + f'[policy]\nallow_host_paths = ["{tmp_path}"]\n')


def db(version, more="", volumes=("data",)):
    return service(IMAGE, volumes=volumes, more=f'env = {{ VERSION = "{version}" }}\ndeploy = {{ checkpoint = true, min_ready = "0s" }}\n{more}')


def copies(c, role, volume="data"):
    names = [copy["docker_name"] for copy in inspect(c, f"shop/{volume}")["copies"] if copy["role"] == role]
    return [pathlib.Path(docker("volume", "inspect", "-f", "{{.Mountpoint}}", name)) for name in names]


def roll_back(c, *words, check=True):
    return c.ctl("rollback", "shop/db", "--with-data", "--yes", *words, check=check, timeout=200)


def undo(c, rollback):
    roll_back(c, "--checkpoint", re.findall(r"--checkpoint (\w+)", rollback.stdout)[-1])


def wait_for_cleanup(c, volumes):
    def is_clean():
        label = f"label=orca.cluster={c.id}"
        containers = docker("ps", "-a", "--filter", label, "--format", "{{.Names}} {{.State}}")
        return not re.search("-move-|-pause-|-copy |paused", containers) and len(docker("volume", "ls", "-q", "--filter", label).split()) == volumes
    wait_for(is_clean, 90, every=0.5, message="no helper container, pause or surplus volume is left")


def test_a_checkpoint_works_between_a_package_upgrade_and_the_agent_restart(tmp_path):
    programs = shutil.copytree(BIN, tmp_path / "bin")
    with Cluster(programs=programs) as c:
        c.deploy("shop", db(1))
        write(c, "kept")

        (programs / "orca-agent").unlink()
        shutil.copy(BIN / "orca-agent", programs)
        c.deploy("shop", db(2))

        (snapshot,) = copies(c, "snapshot")
        assert (snapshot / "words").read_text() == "kept\n"


@pytest.mark.usefixtures("allowed_tmp_path")
def test_volumes_on_two_nodes_are_from_one_moment(cluster, tmp_path):
    """Two services take turns in appending a byte, so at every moment their files differ by at most one."""
    def player(name, node, turn):
        command = ["sh", "-c", f"exec 3<>/turns/ping 4<>/turns/pong; while :; do {turn}; busybox usleep 2000; done"]
        return service(IMAGE, name, [name], f'command = {json.dumps(command)}\nplacement = {{ node = "{node}" }}\ndeploy = {{ min_ready = "0s" }}\n'
                       f'mounts = [{{ source = "{tmp_path}", target = "/turns", read_only = false, shared = true }}]')

    c = cluster
    c.join("n2")
    os.mkfifo(tmp_path / "ping")
    os.mkfifo(tmp_path / "pong")
    players = player("a", "n1", "echo >>/a/log; echo >&3; read x <&4") + player("b", "n2", "read x <&3; echo >>/b/log; echo >&4")
    for version in (1, 2):
        c.deploy("shop", players + db(version, 'depends_on = ["a", "b"]', volumes=()))

    (first,), (second,) = copies(c, "snapshot", "a"), copies(c, "snapshot", "b")
    assert os.listdir(first) == os.listdir(second) == ["log"]
    assert (first / "log").stat().st_size - (second / "log").stat().st_size in (0, 1)
    wait_for_cleanup(c, 4)

    for name in "ab":
        write(c, "later", f"/{name}/later", name=name)
    roll_back(c)
    assert [os.listdir(copies(c, "current", name)[0]) for name in "ab"] == [["log"], ["log"]]


@pytest.mark.long
@pytest.mark.parametrize("victim", ["agent", "apiserver", "helper"])
def test_a_snapshot_that_is_interrupted_in_its_pause_starts_over(cluster, victim):
    c = cluster
    c.deploy("shop", db(1, WRITER))
    write(c, "old")
    identity = container(c)["Id"]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        pool.submit(c.deploy, "shop", db(2, WRITER), check=False)
        helper = wait_for(lambda: docker("ps", "-q", "--filter", f"label=orca.cluster={c.id}", "--filter", "label=orca.operation"), 60)
        wait_for(lambda: docker_get(f"/containers/{identity}/json")["State"]["Paused"], 60, every=0.002)
        if victim == "helper":
            docker("kill", helper)
        else:
            c.kill(victim)

    wait_for(lambda: "VERSION=2" in container(c)["Config"]["Env"], 120, every=0.5)
    wait_for_cleanup(c, 2)
    write(c, "new")
    roll_back(c)
    assert read(c) == "old"


@pytest.mark.long
def test_a_container_resumes_despite_concurrent_execs(cluster):
    """See blocked_execs.h. With six loops, about one pause in three coincides with a starting exec."""
    def run_execs():
        while not done.is_set():
            docker("exec", identity, "sleep", "0", check=False)

    c, done = cluster, threading.Event()
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    c.deploy("shop", db(1, WRITER))
    identity = container(c)["Id"]

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        loops = [pool.submit(run_execs) for _ in range(6)]
        try:
            for _ in range(10):
                c.ctl("backup", "create", "shop/db", timeout=60)
        finally:
            done.set()

    assert not any(loop.exception() for loop in loops)
    assert not docker_get(f"/containers/{identity}/json")["State"]["Paused"]


@pytest.mark.long
def test_a_pause_over_the_limit_fails_the_deploy(cluster):
    c, more = cluster, WRITER + 'backup = { max_pause = "10ms" }'
    c.deploy("shop", db(1, more))
    failed = c.deploy("shop", db(2, more), check=False)
    assert failed.returncode == 1 and "raise `max_pause`" in failed.stdout + failed.stderr
    wait_for_cleanup(c, 1)


@pytest.mark.long
@pytest.mark.usefixtures("allowed_tmp_path")
def test_a_driver_and_a_host_path_are_written_back(cluster, tmp_path):
    c, files = cluster, [tmp_path / "device/words", tmp_path / "path/words"]
    for file in files:
        file.parent.mkdir()
        file.write_text("old")
    more = (f'volumes = [{{ source = "data", target = "/data", options = {{ type = "none", o = "bind", device = "{tmp_path}/device" }} }}]\n'
            f'mounts = ["{tmp_path}/path:/path:rw"]\nbackup = {{ host_paths = ["{tmp_path}/path"] }}')
    for version in (1, 2):
        c.deploy("shop", db(version, more, volumes=()).replace("volumes = []\n", ""))
    for file in files:
        file.write_text("new")

    rollback = roll_back(c)
    assert [file.read_text() for file in files] == ["old", "old"]
    undo(c, rollback)
    assert [file.read_text() for file in files] == ["new", "new"]


@pytest.mark.long
def test_a_checkpoint_beside_a_backup_a_standby_copy_and_a_move(cluster):
    def replicated(version):
        return db(version, WRITER).replace('"data:/data"', '{ source = "data", target = "/data", replicate = "1m" }')

    c = cluster
    c.join("n2")
    (c.infra / "cluster.toml").write_text(settings(local(c.dir / "disk")))
    deploy_on(c, "n1", replicated(1))
    shell(c, "echo old >/data/words")  # `orcactl exec` waits during a standby sync's pause, while `docker exec` fails
    with in_background(c, "backup", "create", "shop/db") as backup:
        c.deploy("shop", replicated(2))
        assert backup.wait(120) == 0, backup.stdout.read()

    shell(c, "echo new >/data/words")
    c.ctl("volume", "move", "shop/data", "n2", "--yes", timeout=120)
    assert "run `orcactl volume move shop/data n1` first" in roll_back(c, check=False).stderr
    c.ctl("volume", "move", "shop/data", "n1", "--yes", timeout=120)
    roll_back(c)
    assert shell(c, "cat /data/words") == "old"
    wait_for(lambda: [(copy / "words").read_text() for copy in copies(c, "standby")] == ["old\n"], 90, every=1)


@pytest.mark.long
def test_an_image_volume_and_a_seeded_volume_are_rolled_back(cluster, tmp_path):
    c, name = cluster, IMAGE + "-volume"
    (tmp_path / "Dockerfile").write_text(f"FROM {IMAGE}\nVOLUME /state\n")
    docker("build", "-qt", name, str(tmp_path))
    seed = c.infra / "services/shop/site"
    seed.mkdir(parents=True)

    def deploy(version, *words):
        (seed / "page").write_text(str(version))
        text = db(version, "keep_image_volumes = true").replace('"data:/data"', '{ source = "data", target = "/data", seed = "services/shop/site" }')
        c.deploy("shop", text.replace(IMAGE, name), *words, timeout=200)

    def state():
        return read(c, "/state/words"), read(c, "/data/page")

    try:
        deploy(1)
        write(c, "old", "/state/words")
        wait_for(lambda: "db.state" in c.ctl("volume", "list").stdout, 60, every=0.5)
        deploy(2, "--rehearse")
        write(c, "new", "/state/words")

        rollback = roll_back(c)
        assert state() == ("old", "1")
        undo(c, rollback)
        assert state() == ("new", "2")
        deploy(3)
        assert state() == ("new", "3")
    finally:
        docker("rmi", "-f", name, check=False)


@pytest.mark.long
def test_a_full_disk_refuses_a_checkpoint_and_a_rollback():
    engine = PrivateDocker()
    with small_disk(engine.dir / "data", 400, "mkfs.ext4") as disk, engine, Cluster(docker_socket=engine.socket) as c:
        engine.load(IMAGE)
        c.deploy("shop", db(1))
        data, = disk.glob("volumes/*-shop.data/_data")
        (data / "large").write_bytes(b"x" * 115 * MIB)
        c.deploy("shop", db(2))

        for failed in (roll_back(c, check=False), c.deploy("shop", db(3), check=False)):
            assert failed.returncode == 1 and "not enough disk space" in failed.stdout + failed.stderr, failed.stdout + failed.stderr
        wait_for(lambda: len(list(disk.glob("volumes/*shop.data"))) == 2, 60, message="the partial copies are deleted")


@pytest.mark.long
@pytest.mark.skipif("xfs" not in pathlib.Path("/proc/filesystems").read_text(), reason="the kernel has no XFS")
def test_with_reflinks_a_checkpoint_and_a_rollback_need_no_space():
    engine = PrivateDocker()
    with small_disk(engine.dir / "data", 500, "mkfs.xfs") as disk, engine, Cluster(docker_socket=engine.socket) as c:
        engine.load(IMAGE)
        c.deploy("shop", db(1))
        data, = disk.glob("volumes/*-shop.data/_data")
        (data / "large").write_bytes(b"x" * 230 * MIB)
        assert shutil.disk_usage(disk).free < 230 * MIB

        c.deploy("shop", db(2))
        roll_back(c)
        assert [file.read_bytes().count(b"x") for file in disk.glob("volumes/*/_data/large")] == [230 * MIB] * 3
