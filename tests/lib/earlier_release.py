"""Debian packages and programs of an earlier commit of this repository. They are built once, and kept in build/releases/COMMIT."""
import contextlib
import fcntl
import os
import shutil
import subprocess

import pytest
from orca import ROOT

LATEST = "2da409d9"  # CI tests the upgrade from this release
C17_COMPILER = "/usr/bin/gcc"  # Debian's, which built the releases before C23
BUILD_SECONDS = 3600  # in CI the build has a low priority, and makes little progress until the integration tests have ended


def packages_of(commit):
    """The folder with its packages, whose Debian revision is 1."""
    home = ROOT / "build/releases" / commit
    home.mkdir(parents=True, exist_ok=True)
    with open(home / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (home / "deb").exists():
            _build(commit, home, "deb", "build/deb")
    return home / "deb"


def programs_of(commit, directory):
    """Unpacks its packages into the directory, and returns the subdirectory with all programs."""
    for package in packages_of(commit).glob("*.deb"):
        subprocess.run(["dpkg-deb", "-x", package, directory], check=True, timeout=120)
    programs = directory / "usr/libexec/orca"
    (programs / "orcactl").hardlink_to(directory / "usr/bin/orcactl")
    return programs


def program_of(commit, name):
    """The path of one program, which builds much faster than the packages."""
    home = ROOT / "build/releases" / commit
    home.mkdir(parents=True, exist_ok=True)
    with open(home / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (home / name).exists():
            _build(commit, home, name, f"build/bin/{name}")
    return home / name


def unpack(commit, source):
    """Replaces the directory `source` with the commit's files."""
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode:
        end_test = pytest.fail if os.environ.get("ORCA_TEST_REQUIRE_HISTORY") else pytest.skip
        end_test(f"this clone lacks commit {commit}, whose packages the test needs: if it is shallow, `git fetch --unshallow`")
    shutil.rmtree(source, ignore_errors=True)
    source.mkdir(parents=True)
    subprocess.run(["tar", "-x", "-C", source], input=archive.stdout, check=True)


def make(source, *arguments):
    env = {name: value for name, value in os.environ.items() if not name.startswith("MAKE")}  # not the options of a make that runs the tests
    compiler = [] if (source / "deploy/local/compiler").exists() else [f"CC={C17_COMPILER}"]
    built = subprocess.run(["make", f"-j{os.cpu_count()}", *compiler, *arguments], cwd=source, env=env, capture_output=True, text=True, timeout=BUILD_SECONDS, check=False)
    assert built.returncode == 0, f"`make {' '.join(arguments)}` failed in {source}:\n{built.stdout[-2000:]}{built.stderr[-2000:]}"


def _build(commit, home, goal, product):
    """Runs `make goal`, and moves the product to home/goal."""
    source = home / "source"
    unpack(commit, source)
    make(source, goal)
    (source / product).rename(home / goal)
    shutil.rmtree(source)


if __name__ == "__main__":  # builds ahead of the tests
    with contextlib.suppress(pytest.skip.Exception):
        packages_of(LATEST)
