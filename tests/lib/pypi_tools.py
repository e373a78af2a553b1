"""Checkers from PyPI that Debian lacks, each in a folder of its own below build/."""
import fcntl
import os
import subprocess
import sys

from orca import ROOT


def run_python(requirement: str, *args: str) -> "subprocess.CompletedProcess[str]":
    """requirement: "NAME==VERSION", which is installed at its first use."""
    folder = ROOT / "build/tests/pypi" / sys.implementation.cache_tag / requirement  # wheels are specific to a Python version
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(folder.parent / "lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--only-binary", ":all:", "--target", f"{folder}.new", requirement], check=True)
            os.rename(f"{folder}.new", folder)
    return subprocess.run([sys.executable, *args], env={**os.environ, "PYTHONPATH": str(folder)}, capture_output=True, text=True,
                          timeout=300, check=False)


def run_module(requirement: str, module: str, *args: str) -> "subprocess.CompletedProcess[str]":
    return run_python(requirement, "-m", module, *args)


def check_jsonschema(*args: str) -> "subprocess.CompletedProcess[str]":
    return run_module("check-jsonschema==0.40.0", "check_jsonschema", *args)
