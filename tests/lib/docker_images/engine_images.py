"""Images of real database servers that behave like the official ones: VOLUME, variables, generated users, init scripts and a first-start server.

PostgreSQL, MariaDB and Redis come from this machine's Debian packages. MySQL, MongoDB and Valkey need micromamba, so only long tests use them."""
import dataclasses
import fcntl
import hashlib
import json
import os
import pathlib
import re
import subprocess
import tarfile
import tempfile

from docker_images.package_image import add_entry, output_of, package_files, shared_libraries

ENTRYPOINTS = pathlib.Path(__file__).with_name("entrypoints")
SERVER_UID = 999
MONGOSH = "mongosh@2.5.10"
MY_CNF = """[client]
socket=/run/mysqld/mysqld.sock
[mysqld]
socket=/run/mysqld/mysqld.sock
pid-file=/run/mysqld/mysqld.pid
datadir=/var/lib/mysql
skip-name-resolve
"""
UNUSED = re.compile(r"/bitcode/|llvmjit|^/etc/|/bin/(aria_|myisam|mysql|innochecksum|mariadb-(?!admin$|dump$|install-db$))|postgresql.conf.sample")


@dataclasses.dataclass(frozen=True)
class Recipe:
    name: str
    user: str
    server: str
    port: int
    entrypoint: str
    volumes: tuple[str, ...]
    debian: tuple[str, ...] = ()
    conda: tuple[str, ...] = ()
    programs: tuple[str, ...] = ()  # of the conda packages
    changes: tuple[str, ...] = ()


RECIPES = {
    "postgres": Recipe("postgres:15", "postgres", "postgres", 5432, "postgres.sh", ("/var/lib/postgresql/data",), debian=("postgresql-15", "postgresql-client-15"),
                       changes=("ENV PGDATA=/var/lib/postgresql/data", "STOPSIGNAL SIGINT")),
    "mariadb": Recipe("mariadb:10.11", "mysql", "mariadbd", 3306, "mysql.sh", ("/var/lib/mysql",), debian=("mariadb-server-core", "mariadb-client-core", "mariadb-client")),
    "redis": Recipe("redis:7", "redis", "redis-server", 6379, "redis.sh", ("/data",), debian=("redis-server", "redis-tools"), changes=("WORKDIR /data",)),
    "mysql": Recipe("mysql:8.4", "mysql", "mysqld", 3306, "mysql.sh", ("/var/lib/mysql",), conda=("mysql-server=8.4", "mysql-client=8.4"),
                    programs=("mysqld", "mysql", "mysqladmin", "mysqldump")),
    "mongodb": Recipe("mongo:7", "mongodb", "mongod", 27017, "mongodb.sh", ("/data/db", "/data/configdb"), conda=("mongodb=7", "mongo-tools", "nodejs=22"),
                      programs=("mongod", "mongodump", "mongorestore", "node"), changes=("ENV HOME=/data/db",)),
    "valkey": Recipe("valkey:9", "redis", "valkey-server", 6379, "redis.sh", ("/data",), conda=("valkey-server=9",), programs=("valkey-server", "valkey-cli"),
                     changes=("WORKDIR /data",)),
}


def _install_conda(recipe: Recipe, prefix: pathlib.Path) -> list[str]:
    """Returns the paths that the image needs. The programs contain their prefix, so it is the same in the image."""
    subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", *recipe.conda], check=True, timeout=900)
    if recipe.server == "mongod":
        subprocess.run([prefix / "bin/npm", "install", "--silent", "--ignore-scripts", "--omit=optional", "--prefix", prefix / "mongosh", MONGOSH],
                       env={**os.environ, "PATH": f"{prefix}/bin:{os.environ['PATH']}"}, check=True, timeout=900)

    programs = [str(prefix / "bin" / name) for name in recipe.programs]
    directories = [str(prefix / name) for name in ("share/mysql", "mongosh") if (prefix / name).exists()]
    return [*programs, *directories, *(os.path.normpath(path) for path in shared_libraries(programs))]


def _generated_files(recipe: Recipe, prefix: pathlib.Path) -> dict[str, str]:
    files = {
        "etc/passwd": f"root:x:0:0::/root:/bin/sh\n{recipe.user}:x:{SERVER_UID}:{SERVER_UID}::/tmp:/bin/sh\n",
        "etc/group": f"root:x:0:\n{recipe.user}:x:{SERVER_UID}:\n",
        "usr/local/bin/docker-entrypoint.sh": (ENTRYPOINTS / "common.sh").read_text() + (ENTRYPOINTS / recipe.entrypoint).read_text(),
    }
    if recipe.server == "postgres":
        sample = "usr/share/postgresql/15/postgresql.conf.sample"
        files[sample] = pathlib.Path("/", sample).read_text() + "listen_addresses = '*'\n"
    elif recipe.server == "mysqld":
        files["etc/my.cnf"] = MY_CNF + "innodb_redo_log_capacity=8M\n"
    elif recipe.server == "mariadbd":
        files["etc/my.cnf"] = MY_CNF + "innodb_log_file_size=8M\n"
        files["usr/local/bin/healthcheck.sh"] = (ENTRYPOINTS / "healthcheck.sh").read_text()
    elif recipe.server == "mongod":
        files["usr/local/bin/mongosh"] = f'#!/bin/sh\nexec node --no-warnings {prefix}/mongosh/node_modules/mongosh/bin/mongosh.js "$@"\n'
        files["etc/mongosh.conf"] = "mongosh:\n  forceDisableTelemetry: true\n  updateURL: ''\n  snippetIndexSourceURLs: ''\n"
    return files


def _write_root(tar: tarfile.TarFile, recipe: Recipe, prefix: pathlib.Path) -> None:
    tools = ["/bin/dash", "/usr/bin/setpriv", "/usr/bin/printenv"]
    paths = _install_conda(recipe, prefix) if recipe.conda else package_files(recipe.debian, UNUSED)
    for directory in ("tmp", "run/mysqld", "var/run/postgresql", "docker-entrypoint-initdb.d"):
        add_entry(tar, directory, tarfile.DIRTYPE, 0o1777)
    for directory in recipe.volumes:
        add_entry(tar, directory[1:], tarfile.DIRTYPE, 0o755, owner=SERVER_UID)

    for path in sorted({*paths, *tools, *shared_libraries(tools), "/bin/busybox", "/usr/share/zoneinfo/Etc/UTC", "/usr/share/zoneinfo/UTC"}):
        tar.add(path)
    for name, text in _generated_files(recipe, prefix).items():
        add_entry(tar, name, tarfile.REGTYPE, 0o755, text.encode())

    # The official images have dash, and their Alpine variants have BusyBox's shell.
    add_entry(tar, "bin/sh", tarfile.SYMTYPE, 0o777, target="busybox" if recipe.server == "valkey-server" else "dash")
    for applet in set(output_of("busybox", "--list").split()) - {"sh", "busybox"}:
        add_entry(tar, f"bin/{applet}", tarfile.SYMTYPE, 0o777, target="busybox")


def _build(recipe: Recipe, image: str) -> None:
    with tempfile.TemporaryDirectory() as directory:
        prefix, context = pathlib.Path(directory, "conda"), pathlib.Path(directory, "context")
        context.mkdir()
        with tarfile.open(context / "root.tar", "w", dereference=True) as tar:
            _write_root(tar, recipe, prefix)

        changes = [f"ENV PATH=/usr/local/bin:{prefix}/bin:/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin:/bin", 'ENTRYPOINT ["docker-entrypoint.sh"]',
                   f'CMD ["{recipe.server}"]', f"EXPOSE {recipe.port}", f"VOLUME {json.dumps(recipe.volumes)}", *recipe.changes]
        (context / "Dockerfile").write_text("\n".join(["FROM scratch", "ADD root.tar /", *changes]))
        subprocess.run(["docker", "build", "-qt", image, context], stdout=subprocess.DEVNULL, check=True, timeout=600)


def engine_image(engine: str) -> str:
    """Returns the name of an image that orca recognizes as this engine. Tests share the image, so they must not remove it."""
    recipe = RECIPES[engine]
    sources = pathlib.Path(__file__).read_text() + pathlib.Path(__file__).with_name("package_image.py").read_text() + repr(_generated_files(recipe, pathlib.Path()))
    image = f"orca-test/{hashlib.sha256(sources.encode()).hexdigest()[:12]}/{recipe.name}"

    with open(pathlib.Path(tempfile.gettempdir(), f"orca-test-{engine}.lock"), "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if subprocess.run(["docker", "image", "inspect", image], capture_output=True, check=False, timeout=60).returncode != 0:
            _build(recipe, image)
    return image
