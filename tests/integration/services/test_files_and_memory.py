"""What programs expect of their container: secret files that their workers can read, with every byte, and enough shared memory."""
import json
import os
import subprocess
import tomllib

import pytest
from docker_images.crafted_images import Image
from orca import BIN, Cluster, docker, wait_for
from servers.postgres_image import postgres_image

IMAGE = f"orca-test/workers:{os.getpid()}"
USERS = {"etc/passwd": b"root:x:0:0::/:\nwww-data:x:33:33::/:\n"}


@pytest.fixture(scope="module")
def c():
    Image(USERS).load(IMAGE)
    with Cluster() as cluster:
        yield cluster
    docker("rmi", IMAGE, check=False)


def service(name, more, image=IMAGE):
    return f'[[service]]\nname = "{name}"\nimage = "{image}"\ndeploy = {{ min_ready = "0s" }}\n{more}\n'


def read(c, name, user, path):
    """None: the user may not."""
    done = subprocess.run(["docker", "exec", "-u", user, c.running(name)[0]["Id"], "/busybox", "cat", path], capture_output=True, check=False)
    assert done.returncode == 0 or b"Permission denied" in done.stderr, done.stderr
    return None if done.returncode else done.stdout


def set_secret(c, project, name, value):
    return subprocess.run([BIN / "orcactl", "secrets", "set", name, "-p", project], input=value, env=c.env, stdout=subprocess.PIPE, check=True).stdout.decode()


@pytest.mark.long
def test_workers_read_templates_and_secret_files(c):
    set_secret(c, "blog", "KEY", b"key")
    (c.infra / "open").write_text("${secrets.KEY}")
    files = 'secret_files = ["KEY"]\nmounts = [{ source = "./open", target = "/open", template = true }]\n'
    keys = {"plain": "", "owner": 'secret_files_user = "www-data"', "mode": 'secret_files_mode = "0444"', "closed": 'secret_files_mode = "0400"'}
    c.deploy("blog", "".join(service(name, files + more) for name, more in keys.items()), "-p", "blog")
    both = ["/open", "/run/secrets/KEY"]
    assert {name: [path for path in both if read(c, f"blog/{name}", "33", path) == b"key"] for name in keys} == {"plain": ["/open"], "owner": both, "mode": both, "closed": []}
    assert read(c, "blog/owner", "34", "/run/secrets/KEY") is None
    on_node = next(mount["Source"] for mount in c.running("blog/mode")[0]["Mounts"] if mount["Destination"] == "/open")
    assert b"Permission denied" in subprocess.run(["cat", on_node], user=33, capture_output=True, check=False).stderr


@pytest.mark.long
def test_secrets_arrive_byte_for_byte(c, tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "id"], check=True)
    whole = [(tmp_path / "id").read_bytes(), b"\x00\xff\x01\x02\x03\r\n", b"\x00\xff\r", b"\xff\xfe\n", b"text\r", b"text\n\n"]
    values = [*((value, value) for value in whole), (b"text\n", b"text"), ("t\u00e4xt\t \r\n".encode(), "t\u00e4xt\t ".encode())]
    for number, (sent, _) in enumerate(values):
        assert set_secret(c, "shop", f"S{number}", sent) == f"S{number}: created, version 1\n"
    c.deploy("shop", service("user", f"secret_files = {json.dumps([f'S{number}' for number in range(len(values))])}") + service("other", ""), "-p", "shop")
    assert [read(c, "shop/user", "0", f"/run/secrets/S{number}") for number in range(len(values))] == [stored for _, stored in values]
    assert set_secret(c, "shop", "S0", b"new") == "S0: changed, version 2\nshop/user still uses the previous value: run `orcactl restart shop/user` to apply the new one\n"
    assert "previous value" not in set_secret(c, "elsewhere", "S0", b"new")
    for verb in ("plan", "deploy"):
        assert "shop/user is running with an outdated secret: run `orcactl restart shop/user`" in c.ctl("-C", str(c.infra), verb, "-p", "shop").stderr
    assert read(c, "shop/user", "0", "/run/secrets/S0") != b"new"
    assert "outdated secret" not in c.ctl("-C", str(c.infra), "deploy", "shop/user").stderr
    assert read(c, "shop/user", "0", "/run/secrets/S0") == b"new"
    wait_for(lambda: "previous value" not in set_secret(c, "shop", "S0", b"new"))


@pytest.mark.long
def test_postgres_has_shared_memory_for_a_parallel_join(c):
    image = f"orca-test/postgres-shm:{os.getpid()}"
    c.ctl("-C", str(c.infra), "db", "create", "postgres", "db", "-p", "made")
    size = tomllib.loads((c.infra / "services/made/service.toml").read_text())["service"][0]["shm_size"]
    postgres_image(image)
    try:
        ready = 'readiness = { exec = ["pg_isready", "-h", "127.0.0.1"] }\nstop_signal = "SIGKILL"\n'
        c.deploy("join", service("small", ready, image) + service("large", ready + f'shm_size = "{size}"', image), "-p", "join")
        small, large = (c.ctl("exec", f"join/{name}", "--", "psql", "-U", "postgres", "-tA", "-c",
                              "create unlogged table u as select generate_series(1, 3000000) a; analyze u", "-c",
                              "set work_mem = '64MB'; select count(*) from u x join u y using (a)", check=False, timeout=300) for name in ("small", "large"))
        assert "could not resize shared memory" in small.stderr
        assert large.returncode == 0 and large.stdout.split()[-1] == "3000000", large.stderr
    finally:
        c.ctl("rm", "-y", "join/small", "join/large", check=False)
        docker("rmi", "-f", image, check=False)
