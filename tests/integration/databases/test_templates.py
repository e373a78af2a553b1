"""Templates do not hand an application to its first visitor without a warning, and have the settings that their images need."""
import subprocess
import tomllib

import pytest
from orca import BIN


def run(directory, *words):
    """Returns the first service that the command writes, and the command's output."""
    done = subprocess.run([BIN / "orcactl", "-C", directory, *words, "-p", "shop"], capture_output=True, text=True, check=True, timeout=30)
    return tomllib.loads((directory / "services/shop/service.toml").read_text())["service"][0], done.stdout + done.stderr


def add(directory, template):
    return run(directory, "template", "add", template, "--domain", "shop.test")


def test_nextcloud_has_an_administrator_and_accepts_large_uploads(tmp_path):
    env = add(tmp_path, "nextcloud")[0]["env"]
    assert env["NEXTCLOUD_ADMIN_USER"] == "admin" and env["APACHE_BODY_LIMIT"] == "0"
    assert "NEXTCLOUD_ADMIN_PASSWORD=" in (tmp_path / "services/shop/.env").read_text()


def test_gitea_has_neither_an_installer_nor_open_registration(tmp_path):
    service, output = add(tmp_path, "gitea")
    assert service["env"]["GITEA__security__INSTALL_LOCK"] == service["env"]["GITEA__service__DISABLE_REGISTRATION"] == "true"
    assert "gitea admin user create" in output


@pytest.mark.parametrize("template", ["ghost", "metabase", "n8n", "plausible", "uptime-kuma", "wordpress"])
def test_an_open_setup_is_announced(tmp_path, template):
    assert "the first visitor" in add(tmp_path, template)[1]


def test_two_versions_of_keycloak_never_run_together(tmp_path):
    assert add(tmp_path, "keycloak")[0]["deploy"] == {"max_surge": 0, "max_unavailable": 1, "checkpoint": True}


@pytest.mark.main("start/templates")
def test_db_create_refers_to_the_engine_and_prints_the_url(tmp_path):
    service, output = run(tmp_path, "db", "create", "mariadb", "host-db")
    assert service["backup"] == {"engine": "mariadb"}
    assert "mysql://root:${secrets.HOST_DB_PASSWORD}@host-db:3306/app" in output
