"""Backups and `db shell` find the credentials of a database wherever its official image accepts them."""
import subprocess

import pytest
from backups import deploy, local, settings
from databases.engines import PASSWORD, Database
from orca import BIN, wait_for

SECRET_FILE = 'secret_files = ["PASSWORD"]\nsecret_files_mode = "0444"\n'
AWKWARD_PASSWORD = r"""a'b"c $d\n#: e"""
CURRENT_USER = {
    "postgres": "select current_user || '@' || current_database();",
    "mariadb": "select current_user();",
    "mysql": "select current_user();",
    "mongodb": "print('users=' + db.runCommand({connectionStatus: 1}).authInfo.authenticatedUsers.map(one => one.user) + '.')",
    "redis": "acl whoami",
    "valkey": "acl whoami",
}
SERVERS = {
    "redis-argument": ("redis", None, "default"),
    "valkey-argument": ("valkey", None, "default"),
    "redis-open": ("redis", 'command = ["--port", "7000"]', "default"),
    "redis-variable": ("redis", """command = ["sh", "-c", 'exec redis-server --requirepass "$WORD"']\nenv.WORD = "${secrets.PASSWORD}" """, "default"),
    "redis-file": ("redis", SECRET_FILE + """command = ["sh", "-c", 'exec redis-server --requirepass "$(cat /run/secrets/PASSWORD)"']""", "default"),
    "redis-configuration": ("redis", 'command = ["/etc/redis.conf"]\nmounts = ["./redis.conf:/etc/redis.conf"]', "default"),
    "postgres-file": ("postgres", SECRET_FILE + 'env = { POSTGRES_USER = "app", POSTGRES_DB = "crm", POSTGRES_PASSWORD_FILE = "/run/secrets/PASSWORD", '
                      'POSTGRES_INITDB_ARGS = "--auth=scram-sha-256" }', "app@crm"),
    "mariadb-file": ("mariadb", SECRET_FILE + 'env.MYSQL_ROOT_PASSWORD_FILE = "/run/secrets/PASSWORD"', "root@"),
    "mariadb-random": ("mariadb", 'env = { MARIADB_RANDOM_ROOT_PASSWORD = "1", MYSQL_USER = "app", MYSQL_DATABASE = "app", MYSQL_PASSWORD = "${secrets.PASSWORD}" }', "app@"),
    "mysql-open": ("mysql", 'env.MYSQL_ALLOW_EMPTY_PASSWORD = "1"', "root@"),
    "mongodb-file": ("mongodb", SECRET_FILE + 'env = { MONGO_INITDB_ROOT_USERNAME = "boss", MONGO_INITDB_ROOT_PASSWORD_FILE = "/run/secrets/PASSWORD" }', "users=boss."),
    "mongodb-open": ("mongodb", 'command = ["--port", "27100"]', "users=."),
}


@pytest.mark.timeout(600)
@pytest.mark.parametrize("server", [pytest.param(name, marks=() if name == "redis-argument" else pytest.mark.long) for name in SERVERS])
def test_the_backup_and_the_shell_log_in(cluster, server):
    engine, credentials, user = SERVERS[server]
    db = Database(cluster, engine)
    dump = engine not in ("redis", "valkey") and server != "mariadb-random"
    cluster.ctl("secrets", "set", "PASSWORD", AWKWARD_PASSWORD, "-p", "shop")
    (cluster.infra / "redis.conf").write_text('# requirepass other\nrequirepass "two words"\n')
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service(credentials, dump))

    def shell():
        return subprocess.run([BIN / "orcactl", "db", "shell", db.id], input=CURRENT_USER[engine] + "\n", env=cluster.env, capture_output=True,
                              text=True, timeout=60, check=False).stdout
    wait_for(lambda: user in shell(), 90, every=1, message="the shell logs in")
    backup = db.back_up()
    if server == "mongodb-open":  # its dump has no users
        cluster.ctl("backup", "restore", backup, "--yes", timeout=300)
    assert AWKWARD_PASSWORD not in cluster.logs()


def test_redis_of_a_compose_file_is_saved_before_its_backup(cluster):
    db = Database(cluster, "redis")
    (cluster.infra / "cluster.toml").write_text(settings(local(cluster.dir / "disk")))
    cluster.ctl("-C", str(cluster.infra), "deploy")
    (cluster.dir / ".env").write_text(f"REDIS_PASSWORD={PASSWORD}\n")
    (cluster.dir / "compose.yaml").write_text(f"""
services:
  redis:
    image: {db.image}
    pull_policy: never
    command: busybox env redis-server --requirepass ${{REDIS_PASSWORD}}
    volumes: ["data:/data"]
    x-orca: {{ backup: {{ engine: redis }}, deploy: {{ min_ready: 0s }} }}
volumes: {{ data: }}
""")
    cluster.ctl("deploy", "-f", "compose.yaml", "-p", "shop")
    db.create_orders(3)

    backup = db.back_up()
    db.query("flushall")
    db.restore(backup)
    assert db.orders() == {0, 1, 2}


@pytest.mark.long
def test_redis_with_an_unknown_password_gets_an_incomplete_backup(cluster):
    db = Database(cluster, "redis")
    deploy(cluster, settings(local(cluster.dir / "disk")), db.service())
    db.wait()
    db.query("config set requirepass changed")

    done = cluster.ctl("backup", "create", db.id, check=False)
    assert done.returncode == 1 and "was saved" in done.stderr and "set REDIS_PASSWORD" in done.stderr
