"""The install scripts wait for apt's locks, and publishing keeps a repository consistent."""
import fcntl
import os
import pathlib
import re
import shutil
import subprocess

import pytest
from orca import ROOT
from servers.package_repo import PackageRepo


def function_of_header():
    text = (ROOT / "common/packages/apt_script.h").read_text()
    return "".join(re.findall(r'^ +"(.*)"', text, re.M)).encode().decode("unicode_escape")


def function_of_script():
    return re.search(r"^apt_get\(\) \{.*?^\}\n", (ROOT / "deploy/release/install.sh").read_text(), re.M | re.S)[0]


def test_both_copies_of_the_function_are_equal():
    assert function_of_header() == function_of_script()


def test_apt_is_retried_only_while_it_is_locked(tmp_path):
    (tmp_path / "partial").mkdir()
    options = f"-o Dir::State::lists={tmp_path} -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts=- -o Dir::Cache={tmp_path}"
    with open(tmp_path / "lock", "w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        assert subprocess.run(f"apt-get update {options}", shell=True, capture_output=True, check=False).returncode == 100
        waiting = subprocess.Popen(["sh", "-ec", f"{function_of_script()}apt_get update {options}"])
        with pytest.raises(subprocess.TimeoutExpired):
            waiting.wait(2)
    assert waiting.wait(60) == 0

    failed = subprocess.run(["sh", "-ec", f"{function_of_script()}apt_get no-such-command"], capture_output=True, text=True, timeout=30, check=False)
    assert failed.returncode == 1 and "Invalid operation" in failed.stderr


def test_a_published_package_or_key_cannot_be_replaced(tmp_path):
    def build(description):
        (tmp_path / "package/DEBIAN").mkdir(0o755, parents=True, exist_ok=True)
        (tmp_path / "package/DEBIAN/control").write_text(f"Package: orca-common\nVersion: 1-1\nArchitecture: amd64\nMaintainer: test\nDescription: {description}\n")
        subprocess.run(["dpkg-deb", "-b", tmp_path / "package", tmp_path], check=True, capture_output=True, env={**os.environ, "SOURCE_DATE_EPOCH": "1"})

    with PackageRepo("127.0.0.1") as repo:
        build("first")
        repo.publish(tmp_path)
        repo.publish(tmp_path)
        build("second")
        with pytest.raises(AssertionError, match="already published with different contents"):
            repo.publish(tmp_path)

        with PackageRepo("127.0.0.1") as other:
            shutil.copytree(repo.folder / "www", other.folder / "www", dirs_exist_ok=True)
            with pytest.raises(AssertionError, match="nodes would reject key"):
                other.publish(tmp_path)


def small_release(directory: pathlib.Path, version: str, architecture: str) -> pathlib.Path:
    """Like build/release-input, with empty packages and downloads that contain only the version."""
    built = directory / version
    for name in ("deb", "downloads"):
        (built / architecture / name).mkdir(parents=True)
    for name in ("CHANGES.md", "TESTS.txt"):
        (built / name).write_text(version)
    for name in ("orcactl.tar.gz", "orcactl-image.tar.gz"):
        (built / architecture / "downloads" / name).write_text(version)

    control = directory / "package/DEBIAN/control"
    control.parent.mkdir(0o755, parents=True, exist_ok=True)
    for package, of in (("orca-common", "all"), ("orcactl", architecture)):
        control.write_text(f"Package: {package}\nVersion: {version}\nArchitecture: {of}\nMaintainer: test\nDescription: empty\n")
        subprocess.run(["dpkg-deb", "-b", directory / "package", built / architecture / "deb"], check=True, capture_output=True)
    return built


def test_a_release_keeps_earlier_ones_and_a_failed_one_changes_nothing(tmp_path: pathlib.Path) -> None:
    with PackageRepo("127.0.0.1") as repo:
        www = repo.folder / "www"
        repo.release(small_release(tmp_path, "9-1", "arm64"), "9-1")
        first = repo.verify()

        second = small_release(tmp_path, "10-1", "amd64")
        (second / "amd64/deb/truncated.deb").touch()
        with pytest.raises(AssertionError):
            repo.release(second, "10-1")
        assert repo.verify() == first

        (second / "amd64/deb/truncated.deb").unlink()
        repo.release(second, "10-1")
        assert repo.verify() > first
        assert re.findall("^Version: (.*)", (www / "dists/stable/main/binary-arm64/Packages").read_text(), re.M) == ["9-1", "9-1"]
        for script in ("install.sh", "orcactl-docker.sh"):
            assert re.search("='amd64:10-1:[0-9a-f]{64} arm64:9-1:[0-9a-f]{64} '", (www / script).read_text())
        for page in www.rglob("index.html"):
            assert all((page.parent / link).is_file() for link in re.findall('href="(.*?)"', page.read_text()))


@pytest.mark.parametrize("settings, remedy", [((), "URL=https://"), (("URL=https://packages.example.com",), "gpg --quick-generate-key")])
def test_missing_settings_stop_a_release_before_it_builds(tmp_path: pathlib.Path, settings: tuple[str, ...], remedy: str) -> None:
    environment = {"PATH": os.environ["PATH"], "GNUPGHOME": str(tmp_path)}
    done = subprocess.run(["make", "-j2", "release", f"B={tmp_path}/build", *settings], cwd=ROOT, env=environment, capture_output=True, text=True, timeout=100, check=False)
    subprocess.run(["gpgconf", "--kill", "all"], env=environment, check=False)
    assert done.returncode and remedy in done.stderr and not (tmp_path / "build").exists()
