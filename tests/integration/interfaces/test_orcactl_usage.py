"""What orcactl says to who uses it wrongly, without any cluster: what is wrong, and what to do."""
import fcntl
import json
import os
import pathlib
import pty
import shutil
import socket
import struct
import subprocess
import termios

import pytest
from orca import BIN, ROOT, loopback_address
from servers.mock_api import run_against

ORCACTL = str(BIN / "orcactl")


def orcactl(home, *args, **more):
    env = {**os.environ, "ORCA_HOME": str(home), "LC_ALL": "C.UTF-8"}
    for name in ("ORCA_DIR", "ORCA_CONTEXT"):
        env.pop(name, None)
    return subprocess.run([ORCACTL, *args], capture_output=True, text=True, env=env, timeout=20, check=False, cwd=home, **more)


def test_the_default_help_fits_one_screen(tmp_path):
    alone = orcactl(tmp_path)
    assert alone.returncode == 2 and alone.stdout == orcactl(tmp_path, "--help").stdout and "\n  deploy " in alone.stdout
    lines = alone.stdout.splitlines()
    assert len(lines) < 24 and max(map(len, lines)) < 80
    assert "  deploy [NAME...] " in orcactl(tmp_path, "help", "--all").stdout
    assert "expected one of list, run" in orcactl(tmp_path, "job", "x").stderr
    assert "Usage: orcactl token create [options]\n" in orcactl(tmp_path, "token", "create").stderr


def test_words_of_other_tools_lead_to_the_right_verb(tmp_path):
    for words, verb in ((("up", "-C", "x"), "deploy"), (("apply",), "deploy"), (("describe",), "inspect"), (("diff", "--prune=x", "-C", "x"), "plan")):
        assert f"`{verb}`" in orcactl(tmp_path, *words, "--help").stdout or f"orcactl {verb} " in orcactl(tmp_path, *words, "--help").stdout
    for word, said in (("get", "`orcactl status` to list services"), ("delete", "`orcactl rm --purge NAME`"), ("destroy", "`orcactl down`"),
                       ("shutdown", "`systemctl stop orca-master.target`"), ("server", "`systemctl start orca-master.target`"), ("rollout", "`orcactl rollback`")):
        done = orcactl(tmp_path, word, "pods")
        assert done.returncode == 2 and f"unknown command `{word}`: " in done.stderr and said in done.stderr
    for words in (("job", "ls"), ("jobs",), ("secret", "ls"), ("token", "delete", "x", "-y"), ("nodes", "ls"), ("scale", "web", "--replicas=2"), ("scale", "web=2"), ("rollback", "web", "2"),
                  ("rm", "-f", "web"), ("ps", "-a")):
        assert "not logged in" in orcactl(tmp_path, *words).stderr, words
    assert orcactl(tmp_path, "contexts").returncode == 0
    for words in (("--context", "", "stop", "--all", "-y"), ("secrets", "set", "X", "y", "-p", ""), ("secrets", "rm", "X", "-y", "--project=")):
        assert orcactl(tmp_path, *words).returncode == 2, words
    assert "web.1 is an instance, but `restart` applies to the whole service: specify web" in orcactl(tmp_path, "restart", "web.1").stderr
    assert orcactl(tmp_path, "logs", "web.1", "--instance", "2").returncode == 2 and orcactl(tmp_path, "ps", "--instance", "2").returncode == 2


@pytest.mark.parametrize("typed, hint", [
    ("invite", "user invite"), ("user add", "user invite"), ("console", "shell NAME"), ("ssh", "shell NAME"), ("pull", "orcactl export"),
    ("secrets get", "cannot be read"), ("env set", "environment variables"), ("config", "environment variables"), ("config:set", "environment variables"),
    ("cron", "job list"), ("releases", "history"), ("domains", "cert list"), ("pg:backups:capture", "backup create"), ("help destroy", "rm --purge"),
    ("statsu", "did you mean `status`"), ("volumes", "did you mean `volume`"), ("secrets lst", "did you mean `secrets list`")])
def test_a_guessed_command_gets_a_hint(tmp_path, typed, hint):
    done = orcactl(tmp_path, *typed.split())
    assert done.returncode == 2 and hint in done.stderr


def test_unrelated_words_get_no_suggestion(tmp_path):
    for word in ("lock", "hello", "save", "commit", "rename", "task", "pop", ":", ""):
        done = orcactl(tmp_path, word)
        assert done.returncode == 2 and "did you mean" not in done.stderr, word


def test_released_names_are_aliases(tmp_path):
    for old, new in (("env", "preview"), ("env create", "preview create"), ("undo", "undelete")):
        expected = orcactl(tmp_path, *new.split(), "--help").stdout
        assert expected.startswith(f"Usage: orcactl {new} ")
        assert orcactl(tmp_path, *old.split(), "--help").stdout == orcactl(tmp_path, "help", *old.split()).stdout == expected


def test_help_fits_a_narrow_terminal(tmp_path):
    ours, theirs = pty.openpty()
    fcntl.ioctl(ours, termios.TIOCSWINSZ, struct.pack("HHHH", 24, 60, 0, 0))
    for verb in ("--help", "exec", "logs", "secrets", "init"):
        subprocess.run([ORCACTL, *([verb] if verb == "--help" else [verb, "--help"])], stdout=theirs, check=True, timeout=20, cwd=tmp_path)
        text = b""
        while (b"examples." if verb == "--help" else b"show help for a command") not in text or not text.endswith(b"\n"):
            text += os.read(ours, 65536)
        lines = [line for line in text.decode().splitlines() if len(line) > 60]
        assert not lines, lines
    os.close(ours)
    os.close(theirs)


def test_each_verb_has_its_section(tmp_path):
    assert "\nOther:" not in orcactl(tmp_path, "help", "--all").stdout


def test_init_says_what_is_in_its_way(tmp_path):
    other = orcactl(tmp_path, "init", "--root", "node", "--address", "192.0.2.10")
    assert other.returncode == 1 and "is not assigned to this server" in other.stderr
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        refused = orcactl(tmp_path, "init", "--root", "node", "--address", "127.0.0.1", "--http-port", port)
        assert refused.returncode == 1 and "is already in use on 127.0.0.1: " in refused.stderr and "--free-ports" in refused.stderr
    assert not (tmp_path / "node/node.toml").exists()


def test_init_leaves_the_context_of_a_cluster_elsewhere(tmp_path):
    home = tmp_path / ".orca"
    (home / "tokens").mkdir(parents=True)
    (home / "config.json").write_text(json.dumps({"current": "default", "contexts": {"default": {"url": "https://10.0.0.1:6880", "ca": "x"}}}))
    (home / "tokens/default").write_text("orca_far")
    refused = subprocess.run([ORCACTL, "init", "--root", "node", "--address", loopback_address()], cwd=tmp_path, env={**os.environ, "ORCA_HOME": str(home)}, capture_output=True,
                             text=True, check=False, timeout=20)
    assert refused.returncode == 1 and "context default already points to https://10.0.0.1:6880: " in refused.stderr and "--context NAME" in refused.stderr
    assert (home / "tokens/default").read_text() == "orca_far" and not (tmp_path / "node/node.toml").exists()


def test_two_clusters_on_one_machine_have_a_context_each(tmp_path):
    def contexts():
        return {c["name"]: c["current"] for c in json.loads(orcactl(tmp_path, "context", "list", "-o", "json").stdout)["contexts"]}

    (tmp_path / "a").mkdir()
    (tmp_path / "b").mkdir()
    first = json.loads(orcactl(tmp_path, "init", "--root", "a/run", "--context", "run", "--free-ports", "--use", "-o", "json").stdout)
    token = (tmp_path / "tokens/run").read_text()
    taken = orcactl(tmp_path, "init", "--root", "b/run", "--context", "run", "--address", loopback_address(), "--http-port", "18080", "--https-port", "18443")
    assert first["context"] == "run" and taken.returncode == 1 and "choose another name with --context" in taken.stderr
    second = json.loads(orcactl(tmp_path, "init", "--root", "b/run", "--context", "run", "--free-ports", "--use", "-o", "json").stdout)
    assert second["context"] == "run-2" and contexts() == {"run": False, "run-2": True}
    assert "The current context is run\n" in orcactl(tmp_path, "context", "rm", "run-2").stdout
    assert contexts() == {"run": True} and (tmp_path / "tokens/run").read_text() == token
    # One whose cluster was removed gives way; the new cluster may take over the old one's volumes.
    cluster = (tmp_path / "a/run/node.toml").read_text().split('id = "')[1].split('"')[0]
    shutil.rmtree(tmp_path / "a/run")
    assert orcactl(tmp_path, "init", "--root", "b/other", "--context", "run", "--free-ports", "--cluster-id", cluster).returncode == 0
    assert f'id = "{cluster}"' in (tmp_path / "b/other/node.toml").read_text()


def test_an_infra_directory_that_is_none(tmp_path):
    (tmp_path / "empty").mkdir()
    refused = orcactl(tmp_path, "-C", "empty", "plan")
    assert refused.returncode == 2 and refused.stderr.startswith("orcactl: empty is not an infra directory: it has neither cluster.toml nor services/\n")
    assert "no cluster.toml found in this directory" in orcactl(tmp_path, "plan").stderr
    (tmp_path / "empty/services/shop").mkdir(parents=True)
    (tmp_path / "empty/services/shop/service.toml").write_text('[[service]]\nname = "x"\nimage = "x"\nprot = 1\n')
    assert orcactl(tmp_path, "-C", "empty", "plan").stderr == "services/shop/service.toml:4:1: service[0].prot: unknown key: did you mean `port`?\norcactl: 1 error in empty: nothing was changed\n"


def test_files_that_only_look_like_service_files_are_named(tmp_path):
    text = '[[service]]\nname = "api"\nimage = "app:1"\nmounts = ["./services/shop/config:/config"]\n'
    infra = tmp_path / "infra"
    for path in ("services.toml", "services/api.toml", "services/app/services.toml", "services/db/service.yml", "web/service.toml", "services/shop/service.toml",
                 "services/shop/config/service.toml", "services/shop/extra.toml", "web/deep/service.toml"):
        (infra / path).parent.mkdir(parents=True, exist_ok=True)
        (infra / path).write_text(text if path != "services/shop/extra.toml" else "[[job]]\n")
    (infra / "services/shop/notes.toml").write_text("[notes]\n")
    (infra / "cluster.toml").write_text('[cluster]\nname = "c"\n')
    expected = [f"warning: {line}" for line in (
        "services/api.toml is ignored: rename it to services/api/service.toml",
        "services/app/services.toml is ignored: rename it to services/app/service.toml",
        "services/db/service.yml is ignored: convert it to TOML in services/db/service.toml",
        "services/shop/extra.toml is ignored: move its services into services/shop/service.toml",
        "services.toml is ignored: rename it to services/PROJECT/service.toml",
        "web/service.toml is ignored: rename it to services/web/service.toml")]
    assert sorted(orcactl(tmp_path, "-C", "infra", "plan").stderr.splitlines()[:-1]) == sorted(expected)
    refused = orcactl(tmp_path, "-C", "infra", "--yes", "deploy", "--prune")
    assert refused.returncode == 1 and "--prune would remove the services of a file that was not read: nothing was changed" in refused.stderr


def test_prune_refuses_an_empty_infra_directory(tmp_path):
    (tmp_path / "cluster.toml").write_text('[cluster]\nname = "c"\n')
    for verb in ("deploy", "plan"):
        refused = orcactl(tmp_path, "-C", ".", "--yes", verb, "--prune")
        assert refused.returncode == 1 and "nothing was changed; to confirm, use --prune=all" in refused.stderr
    assert "not logged in" in orcactl(tmp_path, "-C", ".", "--yes", "deploy", "--prune=all").stderr
    assert orcactl(tmp_path, "-C", ".", "deploy", "--prune=some").returncode == 2


def test_doctor_without_a_cluster(tmp_path):
    done = orcactl(tmp_path, "doctor")
    assert done.returncode == 1 and "✗ not logged in: run `orcactl login HOST`" in done.stdout and "systemctl" not in done.stdout
    env = {**os.environ, "ORCA_HOME": str(tmp_path), "LC_ALL": "C"}
    assert "  x not logged in" in subprocess.run([ORCACTL, "doctor"], capture_output=True, text=True, env=env, check=False).stdout
    assert orcactl(tmp_path, "context", "list").stdout.startswith("No contexts.")


def test_contexts_and_logins_that_lead_nowhere(tmp_path):
    assert orcactl(tmp_path, "login", "127.0.0.1", stdin=subprocess.DEVNULL).stderr == "orcactl: no token was given: pass one on stdin, or use --web to log in with a browser\n"
    nobody = orcactl(tmp_path, "login", "127.0.0.1:1", input="orca_x\n")
    assert nobody.returncode == 3 and "Check `listen` and `tls` under `[api]`" in nobody.stderr and "systemctl" not in nobody.stderr
    for blind in (("--yes",), ()):  # which CA is right nobody has said
        done = orcactl(tmp_path, *blind, "login", "192.0.2.1", input="orca_x\n")
        assert done.returncode == 2 and "pass --ca-hash" in done.stderr and "confirm with --yes" not in done.stderr
    (tmp_path / "config.json").write_text('{"contexts": {"one": {"url": "http://127.0.0.1:1"}, "two": {"url": "http://127.0.0.1:2"}}}')
    (tmp_path / "config.json").chmod(0o600)
    none = orcactl(tmp_path, "status")
    assert none.returncode == 1 and "no current context: run `orcactl context list`, then `orcactl context use NAME`" in none.stderr
    assert json.loads(orcactl(tmp_path, "context", "use", "two", "-o", "json").stdout) == {"current": "two"}
    assert json.loads(orcactl(tmp_path, "context", "rm", "two", "-o", "json").stdout) == {"removed": ["two"]}


def test_make_says_at_once_what_is_missing():
    done = subprocess.run([ROOT / "deploy/local/check-build", "no-such-compiler"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "no-such-compiler: not found" in done.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to be another user")
def test_make_up_names_the_group_that_may_use_docker():
    text = (ROOT / "deploy/local/rights").read_text()
    assert subprocess.run(["bash", "-s"], input=text, text=True, check=False).returncode == 0
    nobody = subprocess.run(["bash", "-s"], input=text, capture_output=True, text=True, check=False, cwd="/", user=65534, group=65534, extra_groups=[])
    assert nobody.returncode == 1 and "cannot access Docker: " in nobody.stderr


@pytest.mark.parametrize("installed", ["0.2.1-1", "0.2.1-12"])
def test_an_update_to_the_printed_version_keeps_the_installed_revision(tmp_path, installed):
    replies = {"nodes": (200, {"nodes": [{"name": "n1", "packages": installed}]}), "cluster/update": (200, {})}
    assert f"All nodes are running version {installed}." in run_against(replies, tmp_path, "update", "--to", "0.2.1").stdout


@pytest.mark.parametrize(("installed", "status"), [(["0.10-1", "0.10-1"], 0), (["0.9-1", "0.10-1"], 1), (["0.8-1", "0.10-1"], 1)])
def test_an_update_without_a_version_downgrades_no_node(tmp_path: pathlib.Path, installed: list[str], status: int) -> None:
    replies = {"nodes": (200, {"nodes": [{"name": f"n{i + 1}", "packages": version} for i, version in enumerate(installed)]}),
               "cluster/update": (200, {"newest": "0.9-1", "newer": False, "channel": "stable"})}
    done = run_against(replies, tmp_path, "update")
    assert done.returncode == status and "orcactl update --to 0.9-1" in done.stderr and "All nodes" not in done.stdout
    assert "older than 0.10-1" in run_against(replies, tmp_path, "update", "--check").stdout


@pytest.mark.parametrize(("installed", "options", "updated"), [(["0.10-1", "0.10-1"], [], "0.10-1"), (["0.9-1", "0.10-1"], [], None),
                                                               (["0.9-1", "0.8-1"], ["--to", "0.9-1"], None)])
def test_an_update_reports_only_a_version_that_all_nodes_run(tmp_path: pathlib.Path, installed: list[str], options: list[str], updated: str | None) -> None:
    replies = {"nodes": (200, {"nodes": [{"name": f"n{i + 1}", "packages": version} for i, version in enumerate(installed)]}),
               "cluster/update": (200, {"newest": "0.9-1"})}
    done = run_against(replies, tmp_path, "update", *options, "-o", "json")
    assert (done.returncode, json.loads(done.stdout or "{}").get("updated")) == (0 if updated else 1, updated)


def test_a_node_without_packages_is_not_taken_for_an_older_one(tmp_path: pathlib.Path) -> None:
    replies = {"nodes": (200, {"nodes": [{"name": "n1", "packages": "0.10-1"}, {"name": "n2", "packages": ""}]}),
               "cluster/update": (200, {"newest": "0.9-1"})}
    done = run_against(replies, tmp_path, "update")
    assert done.returncode == 1 and "a node was not installed from packages" in done.stderr


def test_an_up_to_date_cluster_reports_no_earlier_update(tmp_path: pathlib.Path) -> None:
    replies = {"nodes": (200, {"nodes": [{"name": "n1", "packages": "0.9-1", "reboot": {"version": "0.9-1", "state": "done"}}]}),
               "cluster/update": (200, {"newest": "0.9-1"})}
    done = run_against(replies, tmp_path, "update")
    assert done.stderr + done.stdout == "Nothing to install: every node already has version 0.9-1.\nAll nodes are running version 0.9-1.\n"
