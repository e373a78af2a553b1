"""The packages on machines with systemd: a master is lost, and an empty machine takes its place; folders of each node, and mounted ones."""
import os
import pathlib
import shutil

import pytest
from doc_pages import command_blocks
from orca import APP, ROOT, wait_for
from systemd_node import SystemdNode

DEBS = pathlib.Path(os.environ.get("ORCA_DEBS", ROOT / "build/deb"))
SERVICE = f'''[[service]]
name = "web"
image = "{APP}"
port = 8080
domain = "web.test"
volumes = ["data:/data"]
env = {{ TEXT = "hello" }}
'''


def machine(n):
    n.install(DEBS)
    n.copy(shutil.which("restic"), "/usr/bin/restic")
    n.load()


def answers(n):
    return n.sh(f"curl -s -m 2 -H 'Host: web.test' http://{n.address}/", check=False) == "hello"


def volume(n, service="web"):
    """The folder of the copy that the service uses."""
    found = wait_for(lambda: n.sh(f"docker ps -q --filter label=orca.service={service}"), 60, every=0.2, message=f"{service} runs on {n.name}")
    return n.sh(f"docker inspect -f '{{{{(index .Mounts 0).Source}}}}' {found}")


def start_master(n):
    machine(n)
    n.sh(f"orcactl init --name n1 --address {n.address} && systemctl start orca-master.target")
    wait_for(lambda: "ready" in n.sh("orcactl nodes", check=False), 30, every=0.2, message="the node is ready")
    n.write("/root/infra/cluster.toml", '[cluster]\nname = "test"\n[backup]\nenabled = false\n[[backup.targets]]\ntype = "local"\npath = "/mnt/backups"\n')


def join(master, worker):
    machine(worker)
    worker.sh(master.sh("orcactl token create --join --yes").splitlines()[-1].replace("sudo ", "") + " 2>&1")


def deploy(master, **nodes):
    """A service with a volume of its own name on each of these nodes."""
    master.write("/root/infra/services/shop/service.toml", "".join(
        f'[[service]]\nname = "{name}"\nimage = "{APP}"\nvolumes = ["{name}:/data"]\n' + (f'placement = {{ node = "{node}" }}\n' if node else "")
        for name, node in nodes.items()))
    master.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)


@pytest.mark.long
def test_an_empty_machine_becomes_the_lost_master():
    with SystemdNode() as lost:
        start_master(lost)
        lost.write("/root/infra/services/shop/service.toml", SERVICE)
        lost.sh("orcactl -C /root/infra deploy 2>&1", timeout=90)
        lost.write(f"{volume(lost)}/words", "precious")
        lost.sh("orcactl backup create shop/web 2>&1")
        key = lost.sh("orcactl backup key 2>&1").split()[0]
        disk = lost.run("tar", "-C", "/mnt", "-c", "backups").stdout
    with SystemdNode() as new:
        machine(new)
        new.run("tar", "-C", "/mnt", "-x", data=disk)
        restore = command_blocks("cluster/recovery.md", "All servers are lost", {"192.0.2.20": new.address, "https://s3.example.com/my-backups": "/mnt/backups"})[0]
        done = new.run("sh", "-c", restore, data=key.encode(), check=False, timeout=240)
        assert done.returncode == 0, (done.stdout + done.stderr).decode() + new.sh("journalctl -u 'orca-*' -n 60 --no-pager", check=False)
        wait_for(lambda: answers(new), 60, every=0.2, message="the service answers")
        assert new.sh(f"cat {volume(new)}/words") == "precious"
        assert "ready" in new.sh("orcactl nodes")


@pytest.mark.long  # tests/integration/data/test_restore_cluster.py does it without the packages
def test_the_master_is_lost_and_a_worker_keeps_its_volume():
    with SystemdNode("n1") as n1, SystemdNode("n2") as n2:
        start_master(n1)
        join(n1, n2)
        deploy(n1, db="n1", files="n2")
        n1.write(f"{volume(n1, 'db')}/words", "precious")
        n1.sh("orcactl backup create shop/db 2>&1 && orcactl backup create shop/files 2>&1")
        key = n1.sh("orcactl backup key 2>&1").split()[0]
        n2.write(f"{volume(n2, 'files')}/words", "living")
        running = n2.sh("docker ps -q --filter label=orca.service=files")
        n1.sh("systemctl stop orca-master.target 'orca-*.service'")  # stopping only the target does not wait for its services
        n1.sh("rm -rf /etc/orca/* /var/lib/orca/* /root/.orca && docker rm -f $(docker ps -aq) && docker volume rm $(docker volume ls -q)")
        restore, = command_blocks("cluster/recovery.md", "The only master is lost, and workers still run")
        done = n1.run("sh", "-c", restore, data=key.encode(), check=False, timeout=200)
        assert done.returncode == 0 and b"kept on n2" in done.stdout, (done.stdout + done.stderr).decode()
        assert n1.sh(f"cat {volume(n1, 'db')}/words") == "precious"
        assert n2.sh(f"cat {volume(n2, 'files')}/words") == "living" and n2.sh("docker ps -q --filter label=orca.service=files") == running


@pytest.mark.long
def test_a_folder_of_each_node_follows_a_move_and_a_mounted_one_must_be_mounted():
    with SystemdNode("n1") as n1, SystemdNode("n2") as n2:
        start_master(n1)
        deploy(n1, db=None)
        join(n1, n2)
        n1.write(f"{volume(n1, 'db')}/words", "first")
        n1.sh("orcactl backup create shop/db 2>&1 && orcactl volume move shop/db n2 --yes 2>&1 && orcactl backup create shop/db 2>&1")
        assert n1.sh("orcactl backup list").count("complete") == 2
        assert "mount the directory that n1 used" in n1.sh("orcactl backup restore shop.db.1 --yes 2>&1", check=False)
        n1.sh("orcactl backup restore shop.db.1 --node n1 --yes 2>&1")
        assert n1.sh(f"cat {volume(n1, 'db')}/words") == "first"

        n1.sh("mkdir /mnt/disk && mount --make-rshared / && systemctl restart orca-agent && mount -t tmpfs disk /mnt/disk && sed -i s,/mnt/backups,/mnt/disk/orca, /root/infra/cluster.toml")
        deploy(n1, db=None, files="n2")
        n1.sh("orcactl backup create shop/db 2>&1")
        assert "no disk is mounted for this directory on n2" in n1.sh("orcactl backup create shop/files 2>&1", check=False)
        assert n2.sh("ls /mnt") == "backups"
        n1.sh("orcactl backup init /mnt/disk/orca --node n2 --yes 2>&1 && orcactl backup create shop/files 2>&1")
