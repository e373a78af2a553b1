"""ORCA_URL, ORCA_TOKEN and ORCA_CA_HASH in place of a context: docs/services/ci.md."""
import subprocess

import pytest
from orca import APP, BIN
from test_api_tls import cluster_with_tls  # noqa: F401


@pytest.fixture
def ctl(c, tmp_path):
    def run(*args, **changes):
        env = {"PATH": c.env["PATH"], "HOME": str(tmp_path), "ORCA_URL": f"https://{c.host}:{c.tls_port}", "ORCA_TOKEN": c.token() + "\n",
               "ORCA_CA_HASH": f"sha256:{c.pin}", **changes}
        return subprocess.run([BIN / "orcactl", "-C", c.infra, *args], env={name: value for name, value in env.items() if value is not None}, cwd=tmp_path,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)
    yield run
    assert not list(tmp_path.iterdir()), "nothing is written"


def test_verbs_of_every_kind(c, ctl):
    c.write("shop", "".join(f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndeploy = {{ min_ready = "0s" }}\n' for name in ("web", "api")))
    for args in (("deploy", "-p", "shop"), ("status",), ("logs", "web"), ("logs", "-p", "shop"), ("secrets", "set", "A", "b", "-p", "shop"), ("events",),
                 ("token", "create", "--join", "--yes"), ("image", "list"), ("mcp",)):
        done = ctl(*args)
        assert done.returncode == 0, (args, done.stderr)
    assert c.pin in ctl("version").stdout
    done = ctl("exec", "web", "--", "none")  # a WebSocket
    assert "not found" in done.stdout + done.stderr
    assert ctl("status", HOME=None).returncode == 0


@pytest.mark.parametrize("changes, code, message", [
    ({"ORCA_CA_HASH": "0" * 64}, 4, "ORCA_CA_HASH"), ({"ORCA_CA_HASH": "zz"}, 1, "ORCA_CA_HASH"), ({"ORCA_CA_HASH": None}, 1, "set ORCA_CA_HASH"),
    ({"ORCA_TOKEN": ""}, 1, "ORCA_TOKEN is not"), ({"ORCA_TOKEN": "wrong"}, 4, "used ORCA_TOKEN"), ({"ORCA_TOKEN": "a\r\nX: b"}, 1, "invalid characters"),
    ({"ORCA_URL": ""}, 1, "ORCA_URL is empty"), ({"ORCA_URL": "a/b/c"}, 1, "ORCA_URL")])
def test_what_is_refused(ctl, changes, code, message):
    done = ctl("nodes", **changes)
    assert done.returncode == code and message in done.stderr, done.stderr


def test_the_token_needs_tls_away_from_loopback(c, ctl):
    assert "unencrypted" in ctl("nodes", ORCA_URL=f"http://{c.host}:{c.tls_port}").stderr


def test_a_named_context_comes_first(c, ctl):
    assert ctl("nodes", ORCA_HOME=c.env["ORCA_HOME"], ORCA_TOKEN="wrong").returncode == 4
    assert ctl("--context", "default", "nodes", ORCA_HOME=c.env["ORCA_HOME"], ORCA_TOKEN="wrong").returncode == 0


def test_a_token_without_a_url_replaces_the_saved_token(c, ctl) -> None:
    saved = {"ORCA_HOME": c.env["ORCA_HOME"], "ORCA_URL": None, "ORCA_CA_HASH": None}
    viewer = c.ctl("token", "create", "--name", "reader", "--role", "viewer").stdout.strip()
    assert "viewer" in ctl("whoami", ORCA_TOKEN=viewer, **saved).stdout
    assert ctl("token", "list", ORCA_TOKEN=viewer, **saved).returncode == 4

    assert "admin" in ctl("whoami", ORCA_TOKEN=viewer, ORCA_CONTEXT="default", **saved).stdout
    assert "only admin token" in ctl("logout", ORCA_TOKEN=viewer, **saved).stderr
