"""The test tiers: `make test` covers every guide, every test has one shard, and `make test-long` resumes and reports only what it has seen pass."""
import re
import shutil
import signal
import subprocess
import sys

import pytest
import shards
from orca import ROOT, wait_for

pytestmark = pytest.mark.main
GUIDES_WITHOUT_A_FEATURE = {"start/concepts", "start/production", "start/heroku", "cluster/cloudflare", "cluster/tailscale"}  # they combine other guides
DEFINITION = """
[first]
run = "first"
[second]
run = "second"
slices = 2
[year]
run = "year"
release_only = true
"""
# Logs its call. A file named fail-SUITE or hang-SUITE in build/ decides its result.
RUNNER = """#!/bin/sh
cd "$(dirname "$0")/../build"
echo "$1 ${ORCA_TEST_SLICE:-whole}" >>calls
[ ! -e "edit-$1" ] || echo edited >../file
[ ! -e "commit-$1" ] || git -c user.name=test -c user.email=test@example.test commit -q --allow-empty -m change
[ ! -e "hang-$1" ] || { trap 'touch cleaned; exit 1' TERM; touch hanging; sleep 60; }
[ ! -e "fail-$1" ]
"""


def test_every_guide_has_a_test_of_its_main_path():
    guides = {f"{page.parent.name}/{page.stem}" for section in ("start", "services", "cluster") for page in (ROOT / "docs" / section).glob("*.md")}
    marks = [mark for file in (ROOT / "tests").rglob("test_*.py") for mark in re.findall(r"pytest\.mark\.main\((.*?)\)", file.read_text())]
    assert {page for mark in marks for page in re.findall(r'"([\w/-]+)"', mark)} == guides - GUIDES_WITHOUT_A_FEATURE


@pytest.mark.parametrize("test", ["data/test_backups.py::test_one", "data/test_seeds.py::test_one[a]", "test_update_from_release.py::test_one[e7d9312-3]", "new/test_new.py::test_new"])
def test_a_test_is_in_exactly_one_part_of_each_suite(test):
    suites = {}
    for shard in shards.load():
        if "ORCA_TEST_SHARD" in shard.env:
            suites.setdefault(tuple(shard.arguments), []).append(shard.has(test))
    assert len(suites) >= 3 and all(found.count(True) == 1 for found in suites.values())


@pytest.mark.parametrize("text, error", [('[a]\nrun = "x"\nparts = { b = ["b*"] }', "could leave tests out"), ('[a]\nrun = "x"\nslice = 2', "has the keys run, slice")])
def test_a_definition_that_would_lose_tests_is_refused(text, error):
    with pytest.raises(ValueError, match=error):
        shards.parse(text)


class Tree:
    """A repository with the real shard runner, and RUNNER as its tests/run."""

    def __init__(self, root):
        self.root, self.build = root, root / "build"
        self.command = [sys.executable, "-B", root / "tests/tiers/long.py"]
        shutil.copytree(ROOT / "tests/tiers", root / "tests/tiers", ignore=shutil.ignore_patterns("results.json"))
        shutil.copytree(ROOT / "deploy/release", root / "deploy/release")
        (root / "deploy/release/archived-commit").write_text("")
        (root / "tests/tiers/shards.toml").write_text(DEFINITION)
        (root / "tests/run").write_text(RUNNER)
        (root / "tests/run").chmod(0o755)
        (root / ".gitignore").write_text("build\n")
        self.build.mkdir()
        self.git("init")
        self.commit()

    def git(self, *arguments):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@example.test", *arguments], cwd=self.root, check=True, capture_output=True, timeout=30)

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-m", "change")

    def change(self, name="README.md"):
        with (self.root / name).open("a") as file:
            file.write("\n")
        self.commit()

    def save(self):
        assert self.run("--save")[::2] == (0, [])
        self.commit()

    def remove_local_results(self):
        shutil.rmtree(self.build / "test-long")

    def run(self, *arguments):
        """The exit status, the output and the calls of tests/run."""
        (self.build / "calls").write_text("")
        done = subprocess.run([*self.command, *arguments], capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, done.stdout + done.stderr, (self.build / "calls").read_text().splitlines()


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


def test_only_shards_that_have_not_passed_at_this_commit_run(tree):
    (tree.build / "fail-first").touch()
    status, output, calls = tree.run()
    assert (status, calls) == (1, ["first whole", "second 1/2", "second 2/2"]) and output.endswith("2 passed, 1 failed\n")
    assert tree.run("--status")[0] == 1

    (tree.build / "fail-first").unlink()
    assert tree.run()[::2] == (0, ["first whole"])
    assert tree.run("--status")[::2] == (0, [])

    tree.change()
    status, output, _ = tree.run("--status")
    assert status == 1 and output.count("not run; last passed at 0.") == 3 and "0 of 3 shards" in output
    assert tree.run("second-*")[::2] == (0, ["second 1/2", "second 2/2"])

    status, output, calls = tree.run("first", "typo")
    assert (status, calls) == (2, []) and "no shard matches typo" in output


def test_a_failure_replaces_a_pass_at_the_same_commit(tree):
    assert tree.run()[0] == 0
    (tree.build / "fail-first").touch()
    assert tree.run("--again", "first")[0] == 1
    assert tree.run("--status")[0] == 1


def test_a_changed_tree_records_nothing(tree):
    (tree.build / "edit-first").touch()
    assert tree.run("first")[0] == 0
    assert tree.run()[2] == ["first whole", "second 1/2", "second 2/2"]

    (tree.root / "file").unlink()
    assert "0 of 3 shards" in tree.run("--status")[1]


def test_another_machine_continues_from_saved_results(tree):
    (tree.build / "fail-first").touch()
    assert tree.run("first", "second-1")[0] == 1
    tree.save()
    tree.remove_local_results()
    assert re.search("^first +FAILED", tree.run("--status")[1], re.M)

    (tree.build / "fail-first").unlink()
    assert tree.run()[::2] == (0, ["first whole", "second 2/2"])
    tree.save()
    tree.remove_local_results()
    assert tree.run("--status")[0] == 0


@pytest.mark.parametrize("name", ["README.md", "tests/run", "results.json", "tests/tiers/results.json.old"])
def test_a_change_to_any_other_file_invalidates_saved_results(tree, name):
    assert tree.run()[0] == 0
    tree.save()
    tree.change(name)
    assert "0 of 3 shards" in tree.run("--status")[1]
    assert "results of 0 shards" in tree.run("--save")[1]


def test_a_saved_failure_replaces_an_earlier_local_pass(tree):
    assert tree.run()[0] == 0
    local = tree.build / "test-long/first.json"
    earlier_pass = local.read_text()

    (tree.build / "fail-first").touch()
    assert tree.run("--again", "first")[0] == 1
    tree.save()
    local.write_text(earlier_pass)
    assert "2 of 3 shards" in tree.run("--status")[1]


def test_shards_after_a_commit_are_recorded(tree):
    (tree.build / "commit-first").touch()
    assert "2 of 3 shards" in tree.run()[1]


def test_a_changed_tree_saves_nothing(tree):
    assert tree.run()[0] == 0
    (tree.root / "file").touch()
    status, output, _ = tree.run("--save")
    assert status == 1 and "uncommitted changes" in output and not (tree.root / "tests/tiers/results.json").exists()


def test_an_interrupted_run_cleans_up_and_resumes(tree):
    (tree.build / "hang-second").touch()
    with subprocess.Popen(tree.command, stdout=subprocess.DEVNULL) as running:
        wait_for((tree.build / "hanging").exists, message="the second shard runs")
        running.send_signal(signal.SIGTERM)
        assert running.wait(30) == 1
    assert (tree.build / "cleaned").exists()

    (tree.build / "hang-second").unlink()
    assert tree.run()[::2] == (0, ["second 1/2", "second 2/2"])


def test_a_stable_release_requires_every_shard_at_its_commit(tree):
    def gate(*arguments):
        done = subprocess.run([tree.root / "deploy/release/gate", *arguments], capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, done.stdout, done.stderr

    assert tree.run()[0] == 0
    status, _, error = gate("stable")
    assert status == 1 and "3 of 4 shards" in error and "make test-release" in error
    for arguments in (("stable", "1"), ("beta",)):
        status, report, error = gate(*arguments)
        assert status == 0 and re.search("^year +not run$", report, re.M) and error.startswith("Warning: 3 of 4 shards")

    assert tree.run("--release")[::2] == (0, ["year whole"])
    assert gate("stable")[::2] == (0, "")
    tree.save()
    tree.remove_local_results()
    assert gate("stable")[::2] == (0, "")

    tree.change()
    assert gate("stable")[0] == 1
