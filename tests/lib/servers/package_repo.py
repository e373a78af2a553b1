"""A package repository, as `make apt-repo` makes it, served to the machines of a test: with PackageRepo(node.gateway()) as repo: repo.publish(DEBS); repo.add_to(node)"""
import functools
import http.server
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading

from orca import ROOT


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


class PackageRepo:
    def __init__(self, address, port=0, kept=None):
        """kept: a directory that outlives the server, instead of a temporary one."""
        self.address, self.port, self.kept = address, port, kept

    def __enter__(self):
        self.folder = pathlib.Path(self.kept or tempfile.mkdtemp(prefix="orca-repo-"))
        self.env = {**os.environ, "GNUPGHOME": str(self.folder / "gnupg")}
        if not (self.folder / "www").exists():
            (self.folder / "www").mkdir(parents=True)
            (self.folder / "gnupg").mkdir(mode=0o700)
            self._run("gpg", "--batch", "--quiet", "--passphrase", "", "--quick-generate-key", "tests", "ed25519", "sign", "never")
        self.server = http.server.ThreadingHTTPServer((self.address, self.port), functools.partial(Quiet, directory=self.folder / "www"))
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        self.url = f"http://{self.address}:{self.server.server_port}"
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()
        subprocess.run(["gpgconf", "--kill", "all"], env=self.env, check=False)
        if not self.kept:
            shutil.rmtree(self.folder, ignore_errors=True)

    def _run(self, *command):
        done = subprocess.run(command, env=self.env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr

    def publish(self, folder, channel="stable"):
        self._run(ROOT / "deploy/release/apt-repo", self.folder / "www", self.url, channel, "", *pathlib.Path(folder).glob("*.deb"))

    def release(self, built: pathlib.Path, version: str, channel: str = "stable") -> None:
        """The last step of `make release`. built: like build/release-input."""
        self._run(ROOT / "deploy/release/publish", built, self.folder / "www", self.url, channel, "", version)

    def withdraw(self, version: str, channel: str = "stable") -> None:
        self._run("make", "-C", ROOT, "withdraw", f"RELEASE={self.folder}/www", f"URL={self.url}", f"CHANNEL={channel}", f"BROKEN={version}")

    def verify(self) -> set[str]:
        """Checks that the signed checksums match and cover every file. Returns the paths."""
        www = self.folder / "www"
        self._run("gpg", "--batch", "--verify", www / "SHA256SUMS.asc", www / "SHA256SUMS")
        subprocess.run(["sha256sum", "--quiet", "-c", "SHA256SUMS"], cwd=www, check=True)

        listed = {line.split()[1] for line in (www / "SHA256SUMS").read_text().splitlines()}
        assert {str(path.relative_to(www)) for path in www.rglob("*") if path.is_file()} == listed | {"SHA256SUMS", "SHA256SUMS.asc"}
        return listed

    def add_to(self, node, packages="orca-master"):
        """Runs its install.sh. Without the distribution's own lists, which the machine's packages don't need any more."""
        node.sh("rm -f /etc/apt/sources.list")
        return node.sh(f"curl -fsS {self.url}/install.sh | sh -s {packages} 2>&1")


def rebuild(folder, to, version, change=None):
    """Packages with another version; change(root) gets the folder with a package's files."""
    to.mkdir()
    for deb in pathlib.Path(folder).glob("*.deb"):
        root = to / "root"
        subprocess.run(["dpkg-deb", "-R", deb, root], check=True)
        control = (root / "DEBIAN/control").read_text()
        old = next(line.split()[1] for line in control.splitlines() if line.startswith("Version:"))
        (root / "DEBIAN/control").write_text(control.replace(old, version))
        if (root / "usr/share/orca/version").exists():
            (root / "usr/share/orca/version").write_text(f"{version}\n")
        if change:
            change(root)
        subprocess.run(["dpkg-deb", "-Zgzip", "-z1", "--root-owner-group", "-b", root, to / f"{deb.name.split('_')[0]}_{version}_{deb.name.split('_')[2]}"], check=True, stdout=subprocess.DEVNULL)
        shutil.rmtree(root)


def dummy(to, version):
    """A package of the distribution's, as far as orca knows."""
    root = to / "root"
    (root / "DEBIAN").mkdir(parents=True)
    (root / "DEBIAN/control").write_text(f"Package: other-tool\nVersion: {version}\nArchitecture: all\nMaintainer: tests <tests@example.test>\nDescription: nothing\n")
    subprocess.run(["dpkg-deb", "-b", root, to / f"other-tool_{version}_all.deb"], check=True, stdout=subprocess.DEVNULL)
    shutil.rmtree(root)
