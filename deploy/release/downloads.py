"""Builds one architecture's downloads: `downloads.py ARCHITECTURE DIRECTORY BUILD CACHE`.

DIRECTORY has deb/ (the packages) and stage/ (`make install PREFIX=/usr/local`), and gets downloads/. BUILD has the unstripped programs."""
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

import sbom
from debian_root import Apt, Package, Root, output

HERE = pathlib.Path(__file__).resolve().parent
EPOCH = int(os.environ.get("SOURCE_DATE_EPOCH") or output(HERE / "version", "--epoch"))
CLIENT_PACKAGES = ("ca-certificates", "ncurses-base", "libc-bin", "tzdata", "dash", "coreutils", "tar", "git", "openssh-client")
# Dependencies of the packages above that only their maintainer scripts and Git's Perl commands use.
UNUSED_IN_IMAGE = re.compile(r"(perl.*|lib.*perl.*|git-man|dpkg|debconf|adduser|passwd|libpam.*|libdb5.*|libgdbm.*|libsemanage.*)_")
GLIBC = re.compile(r"lib(c|m|pthread|dl|rt|resolv)\.so|ld-linux")


def write_tar(directory: pathlib.Path, target: pathlib.Path, *names: str) -> None:
    compression = ["--use-compress-program", "gzip -n"] if target.suffix == ".gz" else []
    output("tar", "-C", directory, "--sort=name", "--owner=0", "--group=0", "--numeric-owner", f"--mtime=@{EPOCH}", *compression, "-cf", target, *names)


def copy(source: pathlib.Path, target: pathlib.Path, mode: int = 0o644) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(source, target)
    target.chmod(mode)


def copy_licenses(root: Root, packages: set[Package], target: pathlib.Path) -> None:
    copy(HERE / "../../LICENSE", target / "orca")
    for package in packages:
        copy(root.resolve(root.path / "usr/share/doc" / package.name) / "copyright", target / package.name)


def write_ca_bundle(root: Root, target: pathlib.Path) -> None:
    """Contains only Mozilla's list, and no CA that was added to the build machine."""
    target.parent.mkdir(parents=True, exist_ok=True)
    certificates = sorted(root.path.glob("usr/share/ca-certificates/mozilla/*.crt"))
    target.write_text("".join(certificate.read_text().rstrip() + "\n" for certificate in certificates))


def build_bundle(root: Root, work: pathlib.Path, target: pathlib.Path) -> set[Package]:
    """The standalone orcactl. Debian has no static Kerberos libraries for its libcurl, which rules out a single static file."""
    bundle = work / "orcactl"
    program = root.path / "usr/bin/orcactl"
    libraries = root.libraries_of([program])
    for name, path in libraries.items():
        if name.startswith("ld-linux"):
            copy(path, bundle / "libexec/orcactl", 0o755)
        else:
            copy(path, bundle / "lib" / name)
    copy(program, bundle / "lib/orcactl")
    copy(HERE / "orcactl-launcher.sh", bundle / "bin/orcactl", 0o755)

    write_ca_bundle(root, bundle / "share/ca-certificates.crt")
    shutil.copytree(root.path / "usr/share/orca/templates", bundle / "share/orca/templates")
    shutil.copytree(root.path / "usr/lib/locale/C.utf8", bundle / "share/locale/C.utf8")
    shutil.copytree(next(root.path.glob("**/terminfo/x")).parent, bundle / "share/terminfo")

    packages = {root.owners[path] for path in libraries.values()}
    packages |= {package for package in root.owners.values() if package.name in ("ca-certificates", "ncurses-base", "libc-bin")}
    copy_licenses(root, packages, bundle / "share/licenses")
    write_tar(work, target, "orcactl")
    return packages


def build_image(root: Root, client: Package, work: pathlib.Path, target: pathlib.Path) -> set[Package]:
    """An archive for `docker load`. Modifies the root."""
    for unused in ("man", "info", "locale", "lintian"):
        shutil.rmtree(root.path / "usr/share" / unused, ignore_errors=True)
    for changelog in list(root.path.glob("usr/share/doc/**/*.gz")):
        changelog.unlink()

    write_ca_bundle(root, root.path / "etc/ssl/certs/ca-certificates.crt")
    (root.path / "usr/lib/ssl/cert.pem").unlink(missing_ok=True)
    (root.path / "usr/lib/ssl/cert.pem").symlink_to("/etc/ssl/certs/ca-certificates.crt")
    (root.path / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
    for name, mode in (("root", 0o700), ("tmp", 0o1777), ("var/tmp", 0o1777), ("scratch", 0o1777)):
        (root.path / name).mkdir(parents=True, exist_ok=True)
        (root.path / name).chmod(mode)

    work.mkdir(parents=True)
    write_tar(root.path, work / "layer.tar", ".")
    config = json.dumps({
        "architecture": client.architecture,
        "os": "linux",
        "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH)),
        "config": {"Entrypoint": ["/usr/bin/orcactl"], "Env": ["PATH=/usr/bin:/bin", "LANG=C.UTF-8"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{sbom.sha256(work / 'layer.tar')}"]},
    })
    config_name = f"{hashlib.sha256(config.encode()).hexdigest()}.json"
    tag = f"orcactl:{re.sub('[+~]', '_', client.version)}-{client.architecture}"
    (work / config_name).write_text(config)
    (work / "manifest.json").write_text(json.dumps([{"Config": config_name, "RepoTags": [tag], "Layers": ["layer.tar"]}]))

    write_tar(work, target, "manifest.json", config_name, "layer.tar")
    return set(root.owners.values()) - {client}


def build_server_archive(root: Root, stage: pathlib.Path, target: pathlib.Path) -> set[Package]:
    """All programs, for distributions without Debian packages, with every library except glibc."""
    commands = sorted((stage / "usr/local/bin").iterdir())
    daemons = sorted((stage / "usr/local/libexec/orca").iterdir())
    libraries = {name: path for name, path in root.libraries_of(commands + daemons).items() if not GLIBC.match(name)}
    directory = stage / "usr/local/libexec/orca/lib"

    for name, path in libraries.items():
        copy(path, directory / name)
        output("patchelf", "--set-rpath", "$ORIGIN", directory / name)
    for program in commands:
        output("patchelf", "--set-rpath", "$ORIGIN/../libexec/orca/lib", program)
    for program in daemons:
        output("patchelf", "--set-rpath", "$ORIGIN/lib", program)

    packages = {root.owners[path] for path in libraries.values()}
    copy_licenses(root, packages, stage / "usr/local/share/doc/orca/licenses")
    write_tar(stage, target, "usr")
    return packages


def main(architecture: str, directory: pathlib.Path, build: pathlib.Path, cache: pathlib.Path) -> None:
    debs = {Package.of_file(deb): deb for deb in sorted(directory.glob("deb/*.deb"))}
    client = next(package for package in debs if package.name == "orcactl")
    work, out = directory / "work", directory / "downloads"
    out.mkdir()

    print(f"building the downloads for {architecture}", file=sys.stderr)
    apt = Apt(architecture, cache)
    client_debs = [deb for deb in apt.download([*client.libraries(), *CLIENT_PACKAGES]) if not UNUSED_IN_IMAGE.match(deb.name)]
    client_root = Root(work / "client", [*client_debs, debs[client]])
    server_root = Root(work / "server", apt.download(name for package in debs for name in package.libraries()))

    bill = sbom.Bill(client.version, architecture, EPOCH, build)
    for package, deb in debs.items():
        bill.add_package(package, deb)
    bundle, image, archive = out / "orcactl.tar.gz", out / "orcactl-image.tar.gz", out / "orca.tar.gz"
    bill.add_download(bundle, [client], build_bundle(client_root, work / "bundle", bundle))
    bill.add_download(image, [client], build_image(client_root, client, work / "image", image))
    bill.add_download(archive, list(debs), build_server_archive(server_root, directory / "stage", archive))
    bill.write(out / "sbom.cdx.json")

    shutil.rmtree(work)
    shutil.rmtree(directory / "stage")


if __name__ == "__main__":
    os.umask(0o022)
    try:
        main(sys.argv[1], *(pathlib.Path(argument).resolve() for argument in sys.argv[2:5]))
    except subprocess.CalledProcessError as error:
        sys.exit(f"release: {error.cmd[0]} failed, see above")
