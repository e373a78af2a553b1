"""Images of real applications for their templates. Gitea comes from conda-forge and Keycloak from Maven Central, so only long tests use them."""
import hashlib
import os
import pathlib
import shutil
import subprocess
import tarfile
import tempfile
from typing import Callable

from docker_images.package_image import add_entry, output_of, shared_libraries

# Like the official image, this turns the variables GITEA__SECTION__KEY into app.ini, and runs the server as the user git.
GITEA_ENTRYPOINT = r"""#!/bin/dash -e
mkdir -p /data/gitea/conf /data/git
env | sed -n 's/^GITEA__\([a-z]*\)__\(.*\)/[\1]\n\2/p' >/data/gitea/conf/app.ini
chown -R git /data
exec su-exec git gitea web
"""
SU_EXEC = """#!/bin/dash
user=$1
shift
HOME=/data/git USER=$user exec /usr/bin/setpriv --reuid "$user" --regid 1000 --clear-groups "$@"
"""


def _image(name: str, changes: list[str], fill: Callable[[tarfile.TarFile, pathlib.Path], list[str]]) -> str:
    """`fill` gets a scratch directory, adds the application, and returns the files of this machine that it needs."""
    image = f"orca-test/{hashlib.sha256(pathlib.Path(__file__).read_bytes()).hexdigest()[:12]}/{name}"
    if output_of("docker", "images", "-q", image):
        return image

    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory, "root.tar")
        with tarfile.open(root, "w", dereference=True) as tar:
            tools = ["/bin/dash", "/usr/bin/setpriv", "/usr/bin/xargs"]
            needed = [os.path.normpath(path) for path in fill(tar, root.parent)]
            for path in sorted({*needed, *tools, *shared_libraries(tools), "/bin/busybox"}):
                tar.add(path)
            for applet in set(output_of("busybox", "--list").split()) - {"busybox"}:
                add_entry(tar, f"bin/{applet}", tarfile.SYMTYPE, 0o777, target="dash" if applet == "sh" else "busybox")
            add_entry(tar, "tmp", tarfile.DIRTYPE, 0o1777)
            add_entry(tar, "etc/passwd", tarfile.REGTYPE, 0o644, b"root:x:0:0::/:/bin/sh\ngit:x:1000:1000::/data/git:/bin/sh\n")

        options = [f"--change={change}" for change in ["ENV PATH=/usr/bin:/bin", *changes]]
        subprocess.run(["docker", "import", *options, root, image], stdout=subprocess.DEVNULL, check=True, timeout=600)
    return image


def gitea_image() -> str:
    def fill(tar: tarfile.TarFile, scratch: pathlib.Path) -> list[str]:
        subprocess.run(["micromamba", "create", "-qy", "--no-deps", "-p", scratch / "conda", "-c", "conda-forge", "gitea=1.25"], check=True, timeout=900)
        program = str(scratch / "conda/bin/gitea")
        tar.add(program, "usr/bin/gitea")
        add_entry(tar, "usr/bin/entrypoint", tarfile.REGTYPE, 0o755, GITEA_ENTRYPOINT.encode())
        add_entry(tar, "usr/bin/su-exec", tarfile.REGTYPE, 0o755, SU_EXEC.encode())
        return ["/usr/bin/git", *shared_libraries(["/usr/bin/git", program])]

    return _image("gitea:1.25", ['ENTRYPOINT ["entrypoint"]', "ENV GITEA_CUSTOM=/data/gitea GITEA_WORK_DIR=/data/gitea"], fill)


def keycloak_image(version: str) -> str:
    java = shutil.which("java")
    assert java, "Keycloak needs a JDK and Maven"
    jdk = pathlib.Path(java).resolve().parents[1]

    def fill(tar: tarfile.TarFile, scratch: pathlib.Path) -> list[str]:
        subprocess.run(["mvn", "-q", "dependency:copy", f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{version}:tar.gz", f"-DoutputDirectory={scratch}"],
                       cwd=scratch, check=True, timeout=900)
        subprocess.run(["tar", "-xf", f"keycloak-quarkus-dist-{version}.tar.gz"], cwd=scratch, check=True, timeout=300)
        tar.add(scratch / f"keycloak-{version}", "opt/keycloak")

        files = [str(path) for part in ("bin", "conf", "lib") for path in (jdk / part).rglob("*") if path.is_file()]
        return [*files, *shared_libraries([str(jdk / "bin/java"), str(jdk / "lib/server/libjvm.so")])]

    return _image(f"keycloak:{version}", ['ENTRYPOINT ["/opt/keycloak/bin/kc.sh"]', f"ENV JAVA_HOME={jdk} JAVA_OPTS_APPEND=-XX:TieredStopAtLevel=1"], fill)
