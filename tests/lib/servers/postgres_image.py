"""A small image of this machine's own PostgreSQL, used like the official one: its data is in /var/lib/postgresql/data, and `postgres` may do everything."""
import io
import os
import pathlib
import subprocess
import tarfile

from docker_images.package_image import shared_libraries

FOLDER = pathlib.Path("/usr/lib/postgresql/15")
START = ("[ -s $PGDATA/PG_VERSION ] || { initdb -U postgres -A trust -E UTF8 --no-sync && echo host all all all trust >>$PGDATA/pg_hba.conf; }; "
         "exec postgres -c listen_addresses=* -c fsync=off")
USER = 999


def _folder(tar, name, owner=0, mode=0o755):
    info = tarfile.TarInfo(name)
    info.type, info.mode, info.uid, info.gid = tarfile.DIRTYPE, mode, owner, owner
    tar.addfile(info)


def postgres_image(tag):
    programs = [str(p) for p in (FOLDER / "bin").iterdir()]
    image = io.BytesIO()
    with tarfile.open(fileobj=image, mode="w") as tar:
        for path in [*programs, *(str(FOLDER / f"lib/{name}.so") for name in ("plpgsql", "dict_snowball", "amcheck"))]:
            tar.add(os.path.realpath(path), path)
        for library in shared_libraries(programs):
            tar.add(os.path.realpath(library), library)
        tar.add("/usr/share/postgresql/15", "usr/share/postgresql/15")
        tar.add("/usr/share/zoneinfo/Etc/UTC", "usr/share/zoneinfo/Etc/UTC")
        tar.add("/bin/busybox", "bin/busybox")
        for name in ("sh", "rm", "cat", "test"):
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
        users = f"root:x:0:0::/:/bin/sh\npostgres:x:{USER}:{USER}::/var/lib/postgresql:/bin/sh\n".encode()
        info = tarfile.TarInfo("etc/passwd")
        info.size = len(users)
        tar.addfile(info, io.BytesIO(users))
        _folder(tar, "tmp", mode=0o1777)
        for name in ("var/run/postgresql", "var/lib/postgresql/data", "dump"):
            _folder(tar, name, USER, 0o700)
    changes = [f"ENV PATH={FOLDER}/bin:/bin", "ENV PGDATA=/var/lib/postgresql/data", f"USER {USER}", f'ENTRYPOINT ["sh", "-c", "{START}"]']
    subprocess.run(["docker", "import", *[w for change in changes for w in ("--change", change)], "-", tag], input=image.getvalue(), check=True, stdout=subprocess.DEVNULL)
