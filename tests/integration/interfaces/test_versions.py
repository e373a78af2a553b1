"""docs/cluster/versions.md: the version of clones, worktrees and archives, and how it gets into the programs."""
import itertools
import os
import pathlib
import re
import shutil
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[3]
FILES = [
    ".gitattributes", "Makefile", "common/packages/version.c", "common/packages/version.h",
    "deploy/local/compiler", "deploy/release/archived-commit", "deploy/release/changes", "deploy/release/version",
]
NOON = 1798545600  # 2026-12-29 12:00:00 UTC
ENV = {
    "PATH": os.environ["PATH"], "TZ": "XXX-13", "GIT_CONFIG_NOSYSTEM": "1",
    "GIT_AUTHOR_NAME": "test", "GIT_AUTHOR_EMAIL": "test@example.test", "GIT_COMMITTER_NAME": "test", "GIT_COMMITTER_EMAIL": "test@example.test",
}


def run(directory: pathlib.Path, *argv: str | pathlib.Path, **env: str) -> str:
    return subprocess.run(argv, cwd=directory, env=ENV | env, stdout=subprocess.PIPE, text=True, check=True, timeout=30).stdout.strip()


def version(tree: pathlib.Path) -> str:
    return run(tree.parent, tree / "deploy/release/version")


def commit(tree: pathlib.Path, seconds: int, subject: str = "change") -> str:
    """Returns the new version."""
    run(tree, "git", "commit", "-q", "--allow-empty", "-m", subject, GIT_COMMITTER_DATE=f"{seconds} +0530")
    return version(tree)


def assert_increasing(*versions: str) -> None:
    for older, newer in itertools.pairwise(versions):
        run(ROOT, "dpkg", "--compare-versions", older, "lt", newer)


def unpack_archive(tree: pathlib.Path, to: pathlib.Path) -> pathlib.Path:
    to.mkdir()
    run(tree, "git", "archive", "-o", to / "source.tar", "HEAD")
    run(to, "tar", "-xf", "source.tar")
    return to


@pytest.fixture
def tree(tmp_path: pathlib.Path) -> pathlib.Path:
    """A repository with one commit, made at NOON."""
    tree = tmp_path / "the source"
    for name in FILES:
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, tree / name)
    (tree / "deploy/release/archived-commit").write_text("$Format:%ct %H$\n")  # ROOT may be an unpacked archive

    run(tree, "git", "init", "-q", "-b", "main")
    run(tree, "git", "add", ".")
    commit(tree, NOON, "first")
    return tree


@pytest.mark.main("cluster/versions")
def test_the_version_has_the_utc_time_and_the_hash(tree: pathlib.Path) -> None:
    assert version(tree) == "0.9.0.20261229120000.0.g" + run(tree, "git", "rev-parse", "HEAD")[:8]
    assert_increasing("0.1.0-99", "0.2.20270101000000.0.g67d55396-1", version(tree) + "-1", version(tree) + "-2", "0.9.1")
    run(tree, "deploy/release/version", "--check", version(tree))


def test_versions_increase_within_one_second_and_despite_a_slow_clock(tree: pathlib.Path) -> None:
    times = [*[NOON] * 11, NOON + 1, NOON - 3600, NOON - 7200, NOON + 1, NOON + 86400 * 3]
    assert_increasing(version(tree), *(commit(tree, seconds) for seconds in times))


@pytest.mark.parametrize("seconds", [NOON, NOON + 5, NOON + 9])
def test_a_merge_is_newer_than_both_parents(tree: pathlib.Path, seconds: int) -> None:
    run(tree, "git", "checkout", "-q", "-b", "side")
    side = [commit(tree, NOON + 5, "side") for _ in range(3)][-1]
    run(tree, "git", "checkout", "-q", "main")
    main = commit(tree, NOON + 5)

    run(tree, "git", "merge", "-q", "--no-commit", "side")
    merge = commit(tree, seconds)
    assert_increasing(main, side, merge)


def test_every_kind_of_checkout_has_the_same_version(tree: pathlib.Path, tmp_path: pathlib.Path) -> None:
    expected = commit(tree, NOON + 1)
    run(tree, "git", "clone", "-q", "--depth", "1", tree.as_uri(), tmp_path / "shallow")
    run(tree, "git", "worktree", "add", "-q", "--detach", tmp_path / "worktree")
    unpack_archive(tree, tmp_path / "archive")
    unpack_archive(tree, tree / "nested")
    commit(tree, NOON + 2)

    for checkout in (tmp_path / "shallow", tmp_path / "worktree", tmp_path / "archive", tree / "nested"):
        assert version(checkout) == expected, checkout


def test_an_archive_lacks_only_the_sequence_number(tree: pathlib.Path, tmp_path: pathlib.Path) -> None:
    full = commit(tree, NOON)
    assert version(unpack_archive(tree, tmp_path / "archive")) == full.replace(".1.g", ".0.g") != full


def test_a_clone_of_another_user_has_its_version(tree: pathlib.Path) -> None:
    other_owner = {"GIT_TEST_ASSUME_DIFFERENT_OWNER": "1"}
    with pytest.raises(subprocess.CalledProcessError):
        run(tree, "git", "log", **other_owner)

    assert run(tree, "deploy/release/version", **other_owner) == version(tree)


def test_a_plain_copy_has_an_unknown_version(tree: pathlib.Path) -> None:
    copy = shutil.copytree(tree, tree / "copy", ignore=shutil.ignore_patterns(".git"))
    assert version(copy) == "0.9.0.0.unknown"
    assert_increasing("0.1.0-99", version(copy), version(tree))

    (copy / ".git").write_text("gitdir: missing\n")
    assert version(copy) == "0.9.0.0.unknown"


def test_make_compiles_the_version_only_when_it_changes(tree: pathlib.Path) -> None:
    for included in ("deploy/packages.mk", "tests/tests.mk", "tests/lint/lint.mk"):
        (tree / included).parent.mkdir(parents=True, exist_ok=True)
        (tree / included).touch()

    def compiles(*options: str) -> bool:
        return "CC" in run(tree, "make", "build/version.o", *options)

    def contains(text: str) -> bool:
        return f"orca/{text}\0".encode() in (tree / "build/version.o").read_bytes()

    first = version(tree)
    assert compiles() and contains(first) and not compiles()

    second = commit(tree, NOON + 1)
    assert compiles() and contains(second) and not compiles()
    assert compiles("VERSION=1.2.3~rc1") and contains("1.2.3~rc1")

    for invalid in ("", "v1", "1.0RC1", "1 2", "1" * 57):
        with pytest.raises(subprocess.CalledProcessError):
            compiles(f"VERSION={invalid}")


def test_a_release_lists_its_changes_without_tags(tree: pathlib.Path) -> None:
    def changes(source: pathlib.Path, since: str) -> list[str]:
        return re.findall("^- (.*)", run(source, "deploy/release/changes", version(source), since), re.M)

    previous = version(tree)
    commit(tree, NOON + 1, "second")
    assert changes(tree, "") == ["first", "second"]
    assert changes(tree, previous) == changes(tree, f"{previous}-1") == changes(tree, "HEAD~") == ["second"]
    assert changes(unpack_archive(tree, tree / "nested"), "") == []


def test_only_a_committed_tree_is_published(tree: pathlib.Path, tmp_path: pathlib.Path) -> None:
    def refusal(source: pathlib.Path) -> str:
        done = subprocess.run([source / "deploy/release/version", "--check-tree"], env=ENV, capture_output=True, text=True, check=False, timeout=30)
        assert bool(done.returncode) == bool(done.stderr)
        return done.stderr

    archive = unpack_archive(tree, tmp_path / "archive")
    assert refusal(tree) == refusal(archive) == ""
    assert run(archive, "deploy/release/version", "--epoch") == str(NOON)

    (tree / "new.c").touch()
    assert "uncommitted changes" in refusal(tree)
    shutil.rmtree(tree / ".git")
    assert "no Git information" in refusal(tree)
