"""Publishing again, promoting and withdrawing, with empty packages and without servers."""
import pathlib
import subprocess

import pytest
from servers.package_repo import PackageRepo

pytestmark = pytest.mark.long


def build(directory: pathlib.Path, version: str) -> pathlib.Path:
    """Returns a directory like build/release-input."""
    built, root = directory / version, directory / "root"
    for path in (built / "amd64/deb", built / "amd64/downloads", root / "DEBIAN"):
        path.mkdir(parents=True, exist_ok=True)
    for name in ("CHANGES.md", "TESTS.txt", "orca-source.tar.gz", "amd64/downloads/orcactl.tar.gz"):
        (built / name).write_text(version)

    (root / "DEBIAN/control").write_text(f"Package: orcactl\nVersion: {version}\nArchitecture: amd64\nMaintainer: tests <tests@example.test>\nDescription: empty\n")
    subprocess.run(["dpkg-deb", "-b", root, built / "amd64/deb"], check=True, stdout=subprocess.DEVNULL)
    return built


def test_a_damaged_file_is_not_signed(tmp_path: pathlib.Path) -> None:
    with PackageRepo("127.0.0.1") as repo:
        built, www = build(tmp_path, "1-1"), repo.folder / "www"
        repo.release(built, "1-1")
        signed = (www / "SHA256SUMS").read_text()

        download = www / "archive/1-1/amd64/orcactl.tar.gz"
        download.write_text("")
        with pytest.raises(AssertionError, match="changed since they were signed:\n *archive/1-1/amd64/orcactl.tar.gz\n *Restore"):
            repo.release(built, "1-1")
        assert (www / "SHA256SUMS").read_text() == signed

        download.unlink()
        (www / "dists/stable/InRelease").write_text("")  # regenerated in any case
        repo.release(built, "1-1")
        assert download.read_text() == "1-1" and "archive/1-1/orca-source.tar.gz" in repo.verify()

        (www / "SHA256SUMS").write_text("")
        with pytest.raises(AssertionError, match="cannot be verified"):
            repo.release(built, "1-1")


def test_a_beta_is_promoted_and_withdrawn(tmp_path: pathlib.Path) -> None:
    with PackageRepo("127.0.0.1") as repo:
        www, beta = repo.folder / "www", build(tmp_path, "2-1")
        repo.release(build(tmp_path, "1-1"), "1-1")
        repo.release(beta, "2-1", "beta")
        repo.release(beta, "2-1")
        assert "amd64:2-1:" in (www / "install.sh").read_text()
        assert f"echo '{repo.url}/install-beta.sh' >" in (www / "install-beta.sh").read_text()

        repo.withdraw("2-1")
        assert "amd64:1-1:" in (www / "install.sh").read_text()
        assert "Version: 2-1" not in (www / "dists/stable/main/binary-amd64/Packages").read_text()
        assert "archive/2-1/amd64/orcactl.tar.gz" in repo.verify()

        with pytest.raises(AssertionError, match="cannot withdraw: channel stable has no version 2-1"):
            repo.withdraw("2-1")
        with pytest.raises(AssertionError, match="the only version"):
            repo.withdraw("2-1", "beta")

        repo.release(build(tmp_path, "3-1"), "3-1", "beta")
        repo.withdraw("2-1", "beta")
        assert {path for path in repo.verify() if "2-1" in path} == {f"withdrawn/{channel}/orcactl_2-1_amd64.deb" for channel in ("stable", "beta")}

        (beta / "amd64/deb/orcactl_2-1_amd64.deb").write_bytes((tmp_path / "3-1/amd64/deb/orcactl_3-1_amd64.deb").read_bytes())
        with pytest.raises(AssertionError, match="withdrawn/.* is already published with different contents"):
            repo.release(beta, "2-1")
