"""The install scripts wait for apt's locks, and a repository refuses a rebuilt package."""
import fcntl
import os
import re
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


def test_a_published_package_cannot_be_replaced(tmp_path):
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
