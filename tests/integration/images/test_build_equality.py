"""The cluster's image has the files, modes, owners and configuration of the one that `docker build` makes with BuildKit from the same folder."""
import io
import os
import random
import subprocess
import tarfile

import pytest
from docker_images.built_images import configuration_of, files_of
from orca import Cluster, busybox_image, docker

pytestmark = pytest.mark.long
BASE = f"orca-test/equality:{os.getpid()}"
FROM = f"FROM {BASE}\n"
ALL = FROM + "COPY . /s\n"


def archive():
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w:gz") as tar:
        member = tarfile.TarInfo("packed/file")
        member.size, member.mode, member.uid = 2, 0o640, 7
        tar.addfile(member, io.BytesIO(b"hi"))
    return data.getvalue()


# Files are texts, bytes, (text, mode), ("->", target of a symbolic link), ("=", target of a hard link), or None for a folder.
# "keys" are those of [service.build] and the same as options of `docker build`.
CASES = {
    "modes": {"Dockerfile": ALL, "private": ("x", 0o600), "run": ("x", 0o755), "setuid": ("x", 0o4755), "shared/file": ("x", 0o666), "empty": "", "folder": None},
    "links": {"Dockerfile": ALL + "COPY relative /followed\n", "a/file": "x", "relative": ("->", "a/file"), "absolute": ("->", "/etc/none"), "hard": ("=", "a/file"),
              "long": ("->", "t" * 150)},
    "names": {"Dockerfile": ALL, "a b/ü €": "1", "a.b": "2", "a/b": "3", "a-b": "4", "-dash": "5", "new\nline": "6", "back\\slash": "7", "/".join(["d" * 90] * 4): "8"},
    "large": {"Dockerfile": ALL, "large": random.Random(1).randbytes(30_000_000), **{f"many/{i % 40}/{i}": str(i) for i in range(4000)}},
    "ignore": {"Dockerfile": ALL, ".dockerignore": "# comment\n**/*.log\n!keep/a.log\n/top\nnode_modules/\n*/*/?.tmp\n", "a.log": "", "keep/a.log": "", "keep/b.log": "", "top": "",
               "sub/top": "", "node_modules/x/y": "", "sub/deep/c.tmp": ""},
    "ignore_itself": {"Dockerfile": ALL, ".dockerignore": "Dockerfile\n.dockerignore\n", "file": "x"},
    "ignore_all_but": {"Dockerfile": ALL, ".dockerignore": "*\n!src/main\n!dist\n", "src/main": "x", "src/test": "x", "dist/a/b": "x", "other/main": "x"},
    "own_ignore": {"docker/web": ALL, "docker/web.dockerignore": ".env\ndocker\n", ".dockerignore": "file\n", ".env": "x", "file": "x",
                   "keys": ('dockerfile = "docker/web"', ["-f", "docker/web"])},
    "linked_dockerfile": {"Dockerfile": ("->", "docker/real"), "docker/real": ALL, "file": "x"},
    "small_letters": {"dockerfile": ALL},
    "stages": {"Dockerfile": f"FROM {BASE} AS a\nRUN echo a >/a\nFROM {BASE} AS b\nRUN echo b >/b\nFROM scratch\nCOPY --from=a /a /\nCOPY --from=1 /b /\n"
                             f"COPY --from={BASE} /bin /bin\n"},
    "unused_stage": {"Dockerfile": f"FROM {BASE} AS unused\nCOPY missing /\n" + FROM + "ENV USED=1\n"},
    "target": {"Dockerfile": f"FROM {BASE} AS first\nENV STAGE=1\nFROM first\nENV STAGE=2\n", "keys": ('target = "first"', ["--target", "first"])},
    "platform": {"Dockerfile": f'FROM --platform=$BUILDPLATFORM {BASE}\nARG TARGETARCH\nARG TARGETOS\nRUN test -n "$TARGETARCH" && echo $TARGETOS/$TARGETARCH >/r\n'},
    "arguments": {"Dockerfile": f'ARG IMAGE={BASE}\nFROM $IMAGE\nARG A=default\nARG B\nARG C=kept\nENV A=$A\nRUN echo "$A|$B|$C" >/r\n',
                  "keys": ("args = { A = 'a & \"b\" = ü', B = '' }", ["--build-arg", 'A=a & "b" = ü', "--build-arg", "B="])},
    "owners": {"Dockerfile": FROM + "RUN mkdir -p /etc && echo app:x:1000:1000::/:/bin/sh >/etc/passwd && echo app:x:1000: >/etc/group\nCOPY --chown=app:app d /d\n"
                                    "COPY --chown=5:6 --chmod=640 d/f /f\nUSER app\nRUN id -u >/d/id\n", "d/f": "x"},
    "configuration": {"Dockerfile": FROM + 'ENV A=1 B="two words"\nLABEL a=b\nEXPOSE 80 53/udp\nVOLUME /data\nWORKDIR /new/folder\nUSER 1:2\nSTOPSIGNAL SIGINT\n'
                                           'HEALTHCHECK --interval=7s CMD true\nONBUILD RUN true\nENTRYPOINT ["sleep"]\nCMD ["1000"]\n'},
    "shell": {"Dockerfile": "# escape=`\r\n" + FROM + 'SHELL ["/bin/busybox", "sh", "-ec"]\r\nRUN echo a `\r\n  b >/r\r\nCMD sleep 1000\r\n'},
    "add": {"Dockerfile": FROM + "ADD a.tar.gz /unpacked/\nCOPY a.tar.gz /\nADD plain /added\n", "a.tar.gz": archive(), "plain": "x"},
    "wildcards": {"Dockerfile": FROM + 'WORKDIR /app\nCOPY package*.json optional* ./\nCOPY ["with space", "src/", "/both/"]\n', "package.json": "1", "package-lock.json": "2",
                  "with space": "3", "src/a/b": "4", "other": "5"},
    "mounts": {"Dockerfile": FROM + "RUN --mount=type=bind,target=/src --mount=type=cache,target=/cache --mount=type=tmpfs,target=/scratch "
                                    "cp /src/file /cache/f && cp /cache/f /r && ls -A /src >/list\n", "file": "x", "hidden": "x", ".dockerignore": "hidden\nDockerfile"},
    "removals": {"Dockerfile": ALL + "RUN rm -r /s/gone && mv /s/file /s/moved && chmod 1777 /s && ln /s/moved /s/hard\n", "gone/a": "x", "file": "x"},
    "only_ignore_file": {"Dockerfile": FROM + "COPY .dockerignore /\n", ".dockerignore": "other", "other": "x"},
}


@pytest.fixture(scope="module", name="c")
def shared_cluster():
    busybox_image(BASE, "sh", "sleep", "mkdir", "id", "cp", "ls", "rm", "mv", "chmod", "ln")
    try:
        with Cluster() as cluster:
            yield cluster
    finally:
        docker("rmi", BASE, check=False)


def write(path, what):
    path.parent.mkdir(parents=True, exist_ok=True)
    match what:
        case None:
            path.mkdir()
        case ("->", target):
            path.symlink_to(target)
        case ("=", target):
            os.link(path.parent / target, path)
        case (text, mode):
            path.write_text(text)
            path.chmod(mode)
        case _:
            path.write_bytes(what if isinstance(what, bytes) else what.encode())


@pytest.mark.parametrize("case", CASES)
def test_the_image_equals_that_of_docker_build(c, tmp_path, case):
    files = dict(CASES[case])
    keys, options = files.pop("keys", ("", []))
    for name, what in files.items():
        write(tmp_path / name, what)
    service = 'name = "web"\nentrypoint = ["/bin/busybox"]\ncommand = ["sleep", "1000"]\nstop_grace = "0s"\ndeploy = { min_ready = "0s" }\n'
    c.write("shop", f"[[service]]\n{service}[service.build]\n{keys}\n")
    c.ctl("-C", str(c.infra), "deploy", "--build", str(tmp_path), timeout=200)
    ours = c.api("GET", "/api/v1/services/web/builds").json()["builds"][0]["image"].rpartition("@")[2]
    theirs = f"{BASE}-{case}"
    # The client that is packaged with the engine: a newer one in the PATH may lack the plugin buildx.
    done = subprocess.run(["/usr/bin/docker", "build", "--no-cache", "-t", theirs, *options, "."], cwd=tmp_path, env={**os.environ, "DOCKER_BUILDKIT": "1"},
                          capture_output=True, text=True, check=False, timeout=200)
    assert done.returncode == 0, done.stderr
    try:
        assert files_of(ours) == files_of(theirs)
        assert configuration_of(ours) == configuration_of(theirs)
    finally:
        docker("rmi", theirs, check=False)
