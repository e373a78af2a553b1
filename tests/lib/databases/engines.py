"""Database services of the project `shop` on real servers, and clients that do not depend on orca's knowledge of the engines."""
import contextlib
import dataclasses
import pathlib
import re
import subprocess
import threading
from typing import Any, Iterator

from docker_images.engine_images import engine_image
from docker_images.package_image import package_image
from orca import wait_for

PASSWORD = "s3cret-word"
FAST_DEPLOY = 'deploy = { min_ready = "0s" }\n'
PADDING = "x" * 200
SQL_WRITE = f"insert into orders values (NUMBER, '{PADDING}'); update orders set note = 'NUMBER{PADDING}' where id % 50 = NUMBER % 50; select 'ack NUMBER';"


@dataclasses.dataclass(frozen=True)
class Dialect:
    directory: str
    settings: str
    client: str  # reads statements from standard input, and connects over TCP, which excludes the server of the first start
    create: str = "create table orders (id int primary key, note varchar(250)); create index by_note on orders (note);"
    write: str = SQL_WRITE
    read: str = "select id from orders;"
    ping: str = "select 'pong';"


def _mysql(client: str) -> Dialect:
    return Dialect("/var/lib/mysql", 'env = { MYSQL_ROOT_PASSWORD = "${secrets.PASSWORD}", MYSQL_DATABASE = "app" }',
                   f"MYSQL_PWD={PASSWORD} {client} -h 127.0.0.1 -BNn -u ${{MARIADB_USER:-${{MYSQL_USER:-root}}}} $MARIADB_DATABASE $MYSQL_DATABASE")


def _redis(client: str, options: str) -> Dialect:
    return Dialect("/data", f'command = ["--requirepass", "${{secrets.PASSWORD}}"{options}]', f"REDISCLI_AUTH={PASSWORD} {client}", create="del orders",
                   write="eval \"redis.call('sadd', 'orders', ARGV[1]); return 'ack ' .. ARGV[1]\" 0 NUMBER", read="smembers orders", ping="eval \"return 'pong'\" 0")


DIALECTS = {
    "postgres": Dialect("/var/lib/postgresql/data", 'env = { POSTGRES_PASSWORD = "${secrets.PASSWORD}" }',
                        f"PGPASSWORD={PASSWORD} psql -h 127.0.0.1 -U ${{POSTGRES_USER:-postgres}} -XqAt -v ON_ERROR_STOP=1"),
    "mariadb": _mysql("mariadb"),
    "mysql": _mysql("mysql"),
    "mongodb": Dialect("/data/db", 'env = { MONGO_INITDB_ROOT_USERNAME = "root", MONGO_INITDB_ROOT_PASSWORD = "${secrets.PASSWORD}" }',
                       f"mongosh --quiet --host $(hostname) -u root -p {PASSWORD} --authenticationDatabase admin app", create="db.orders.createIndex({note: 1})",
                       write=f"db.orders.insertOne({{_id: NUMBER, note: '{PADDING}'}}); print('ack', NUMBER)",
                       read="print(db.orders.distinct('_id').join(' '))", ping="print('pong')"),
    "redis": _redis("redis-cli", ""),
    "valkey": _redis("valkey-cli", ', "--appendonly", "yes"'),
    "sqlite": Dialect("/data", 'command = ["sleep", "86400"]\nstop_signal = "SIGKILL"', "sqlite3 -bail -cmd '.timeout 20000' /data/app.db",
                      create="pragma journal_mode = wal; " + Dialect.create),
}


class Database:
    def __init__(self, cluster: Any, engine: str, name: str = "") -> None:
        self.cluster, self.engine, self.name = cluster, engine, name or engine
        self.id = f"shop/{self.name}"
        self.dialect = DIALECTS[engine]
        self.image = package_image("orca-test/sqlite:3", "sqlite3") if engine == "sqlite" else engine_image(engine)
        cluster.ctl("secrets", "set", "PASSWORD", PASSWORD, "-p", "shop")

    def service(self, settings: str | None = None, dump: bool = False) -> str:
        """Returns a service without hooks or probes. `settings` replaces the default credentials."""
        volumes = [f"{self.name}-data:{self.dialect.directory}", *([f"{self.name}-dump:/dump"] if dump else [])]
        backup = f'backup = {{ dump_volume = "{self.name}-dump" }}\n' if dump else ""
        return (f'[[service]]\nname = "{self.name}"\nimage = "{self.image}"\nvolumes = {volumes}\n{FAST_DEPLOY}{backup}'
                f"{self.dialect.settings if settings is None else settings}\n")

    def service_with_template_hooks(self) -> str:
        services = pathlib.Path(__file__).with_name("template_hooks.toml").read_text().split("\n\n")
        text, = (service for service in services if f'name = "{self.name}"' in service)
        return re.sub("image = .*\n", f'image = "{self.image}"\n{FAST_DEPLOY}', text) + "\n"

    def container(self) -> Any:
        return wait_for(lambda: self.cluster.running(self.id), 120, every=0.1, message=f"{self.id} runs")[0]

    def _client(self, options: str = "") -> list[str]:
        return ["docker", "exec", "-i", self.container()["Id"], "sh", "-c", self.dialect.client + options]

    def query(self, statements: str, check: bool = True) -> list[str]:
        """Returns the words of the output."""
        client = self._client(' --eval "$(cat)"' if self.engine == "mongodb" else "")
        done = subprocess.run(client, input=statements + "\n", capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0 or not check, f"{statements}\n{done.stdout}{done.stderr}"
        return done.stdout.split()

    def wait(self) -> None:
        wait_for(lambda: self.query(self.dialect.ping, check=False) == ["pong"], 180, every=0.3, message=f"{self.id} accepts clients")

    def create_orders(self, count: int = 0) -> None:
        self.wait()
        self.query("\n".join([self.dialect.create, *(self.dialect.write.replace("NUMBER", str(number)) for number in range(count))]))

    def orders(self) -> set[int]:
        self.wait()
        return set(map(int, self.query(self.dialect.read)))

    def back_up(self) -> str:
        """Returns the backup's ID."""
        output = self.cluster.ctl("backup", "create", self.id, timeout=300).stdout
        return str(re.findall(rf"shop\.{self.name}\.\d+", output)[0])

    def restore(self, backup: str) -> None:
        self.cluster.ctl("backup", "restore", backup, "--yes", timeout=400)
        self.wait()

    @contextlib.contextmanager
    def writing(self) -> Iterator[list[int]]:
        """Inserts orders continuously. Yields the growing list of those that the server has acknowledged."""
        acknowledged: list[int] = []
        stop = threading.Event()

        def write() -> None:
            assert client.stdin and client.stdout
            while not stop.wait(0.005):
                number = len(acknowledged)
                print(self.dialect.write.replace("NUMBER", str(number)), file=client.stdin, flush=True)
                if not any(line.rstrip().endswith(f"ack {number}") for line in client.stdout):
                    return
                acknowledged.append(number)

        with subprocess.Popen(self._client(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            writer = threading.Thread(target=write, daemon=True)
            writer.start()
            try:
                yield acknowledged
                assert writer.is_alive(), "the writer lost its connection"
            finally:
                stop.set()
                writer.join(30)
                client.kill()
