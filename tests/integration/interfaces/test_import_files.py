"""What `orcactl import compose` writes for a file from somebody else: only below the project's folder, and secrets only where git ignores them."""
import json
import subprocess

from orca import BIN


def imported(tmp_path, services, files=None, **sections):
    """Returns the output and service.toml. JSON is YAML."""
    for name, text in {"shop/compose.yaml": json.dumps({"services": services, **sections}), **(files or {})}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    done = subprocess.run([str(BIN / "orcactl"), "-C", str(tmp_path / "infra"), "import", "compose", "compose.yaml"], cwd=tmp_path / "shop", env={"NO_COLOR": "1"},
                          capture_output=True, text=True, timeout=20, check=True)
    return done.stdout + done.stderr, (tmp_path / "infra/services/shop/service.toml").read_text()


def mounted(tmp_path, toml, target):
    return (tmp_path / "infra" / toml.split(f":{target}")[0].rsplit('"', 1)[1]).read_text()


def test_no_file_is_written_outside_of_the_projects_folder(tmp_path):
    name = "a/../../../../outside"
    imported(tmp_path, {"web": {"image": "web", "configs": [{"source": name, "target": "/etc/x"}], "volumes": ["./conf/../../b.conf:/etc/b.conf"]}},
             {"shop/conf/a.conf": "a", "b.conf": "b"}, configs={name: {"content": "text"}})
    assert not (tmp_path / "outside").exists() and [path.name for path in (tmp_path / "infra/services").iterdir()] == ["shop"]


def test_different_files_get_different_places(tmp_path):
    volumes = ["./app.conf:/etc/one", "../app.conf:/etc/two", "./service.toml:/etc/three"]
    _, toml = imported(tmp_path, {"web": {"image": "web", "volumes": volumes}}, {"shop/app.conf": "one", "app.conf": "two", "shop/service.toml": "three"})
    assert [mounted(tmp_path, toml, f"/etc/{name}") for name in ("one", "two", "three")] == ["one", "two", "three"]


def test_secrets_are_ignored_by_git_beside_similar_lines(tmp_path):
    imported(tmp_path, {"web": {"image": "web", "environment": {"PASSWORD": "of-the-shop"}}}, {"infra/.gitignore": ".envrc\n# .env\n"})
    assert ".env" in (tmp_path / "infra/.gitignore").read_text().splitlines()


def test_a_secret_that_occurs_twice_stays_out_of_the_spec(tmp_path):
    test = ["CMD-SHELL", "check -p of-the-shop || again -p of-the-shop"]
    _, toml = imported(tmp_path, {"web": {"image": "web", "environment": {"PASSWORD": "of-the-shop"}, "healthcheck": {"test": test}}})
    assert "of-the-shop" not in toml and toml.count("-p ${secrets.PASSWORD}") == 2


def test_two_secrets_with_one_target_are_not_mixed_up(tmp_path):
    services = {name: {"image": name, "secrets": [{"source": name, "target": "password"}]} for name in ("db", "web")}
    _, toml = imported(tmp_path, services, {"shop/db.txt": "of-the-db", "shop/web.txt": "of-the-web"}, secrets={name: {"file": f"{name}.txt"} for name in services})
    kept = (tmp_path / "infra/services/shop/.env").read_text()
    assert 'password="of-the-db"' in kept and 'WEB_password="of-the-web"' in kept
    assert 'secret_files = ["password"]' in toml and 'source = "services/shop/secret-files/WEB_password"\ntarget = "/run/secrets/password"\ntemplate = true' in toml
    assert (tmp_path / "infra/services/shop/secret-files/WEB_password").read_text() == "${secrets.WEB_password}"


def test_names_of_files_do_not_control_the_terminal(tmp_path):
    said, _ = imported(tmp_path, {"web": {"image": "web", "volumes": ["./conf:/etc/conf"]}}, {"shop/conf/a\x1b[2Jb": "a"})
    assert "conf/a" in said and "\x1b" not in said
