"""What the tests of backups share: targets, a service that keeps words in a volume, and plain restic on its repository."""
import hashlib
import hmac
import json
import os
import subprocess

from orca import BIN, docker, wait_for

PROGRAMS = ("sh", "cp", "rm", "grep", "sleep", "tail", "cat", "false", "chown", "mkdir", "touch", "ls", "test")


def settings(*targets, more="enabled = false"):
    text = f'[cluster]\nname = "test"\n[backup]\n{more}\n'
    for target in targets:
        text += "[[backup.targets]]\n" + target
    return text


def local(path):
    return f'type = "local"\npath = "{path}"\n'


def s3(endpoint):
    return f'type = "s3"\nendpoint = "{endpoint}"\nbucket = "backups"\naccess_key = "${{secrets.S3_KEY}}"\nsecret_key = "${{secrets.S3_SECRET}}"\n'


def service(image, name="db", volumes=("data",), more=""):
    """It does nothing, and has each volume at /NAME."""
    mounts = json.dumps([f"{volume}:/{volume}" for volume in volumes])
    return f'[[service]]\nname = "{name}"\nimage = "{image}"\nvolumes = {mounts}\nstop_signal = "SIGKILL"\n{more}\n'


def deploy(c, cluster, services):
    (c.infra / "cluster.toml").write_text(cluster)
    c.deploy("shop", services)


def container(c, name="db", node=None):
    def find():
        return [one for one in c.running(f"shop/{name}") if node in (None, one["Config"]["Labels"]["orca.node"])]
    return wait_for(find, 60, every=0.1, message=f"shop/{name} runs")[0]


def inside(c, *command, name="db", node=None):
    return docker("exec", container(c, name, node)["Id"], *command)


def write(c, words, path="/data/words", **where):
    inside(c, "sh", "-c", f"echo {words} >{path}", **where)


def read(c, path="/data/words", **where):
    return inside(c, "cat", path, **where)


def folder_of(c, name):
    """Where Docker has the only copy of a volume of shop."""
    copy, = docker("volume", "ls", "-q", "--filter", f"label=orca.cluster={c.id}", "--filter", f"label=orca.volume={name}").split()
    return docker("volume", "inspect", "-f", "{{.Mountpoint}}", copy)


def backups(c, name=None):
    return [b for b in c.api("GET", "/api/v1/backups").json()["backups"] if b["project"] == "shop" and name in (None, b["service"])]


def states(c, name=None):
    return {b["id"]: b["state"] for b in backups(c, name)}


def wait_for_archived_backup(c):
    """Accepts any count, because a scheduled backup may follow the member's own first backup within seconds."""
    wait_for(lambda: "Earliest recovery point" in c.ctl("db", "status", "shop/db", check=False).stdout, 180, every=2, message="the first backup")


def in_background(c, *words):
    return subprocess.Popen([str(BIN / "orcactl"), *words], env=c.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def shell(c, script, text=None):
    """Runs lines of a page of docs/."""
    done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], input=text, capture_output=True, text=True, timeout=120, check=False,
                          env={**c.env, "PATH": f"{BIN}:{os.environ['PATH']}", "XDG_CACHE_HOME": str(c.dir / "cache")})
    assert done.returncode == 0, f"{script}{done.stdout}{done.stderr}"
    return done.stdout


def restic(repository, password, *words):
    done = subprocess.run(["restic", "--no-cache", "-r", str(repository), *words], env={**os.environ, "RESTIC_PASSWORD": password},
                          capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def password(c, target, path="shop/db"):
    """Of a service's repository. This makes a key for the cluster's backups."""
    key = c.ctl("backup", "key").stdout.split()[0]
    secret = restic(target / "_cluster" / key[:8], key, "dump", "latest", "/volumes/cluster/backup-secret")
    return hmac.new(secret.encode(), path.encode(), hashlib.sha256).hexdigest()
