"""Runs every code block of docs/start/tutorial.md against a bare server, and compares the output that the page shows."""
import contextlib
import pathlib
import re
import types

import pytest
from doc_pages import fenced_blocks
from docker_images.engine_images import engine_image
from docker_images.package_image import package_image
from machines import DEBS
from orca import APP, ROOT
from servers.git_host import Checkout, GitHost
from servers.pebble import Pebble
from servers.s3_server import S3Server
from systemd_node import SystemdNode, host_docker
from workstation import Workstation

PYTHON = "python3-minimal python3.11-minimal libpython3.11-minimal libpython3.11-stdlib python3-psycopg2".split()
BASE = "orca-test/tutorial-base:1"


def load_images(server):
    """Tests cannot pull images. The stand-in for debian:13 already has the packages that the Dockerfile installs."""
    postgres = engine_image("postgres")
    for image in (APP, postgres, package_image(BASE, *PYTHON)):
        server.load(image)
    host_docker("rmi", BASE)

    server.write("/root/base/Dockerfile", f"FROM {BASE}\nCOPY apt-get /bin/\n")
    server.write("/root/base/apt-get", "#!/bin/sh\n")
    server.sh(f"chmod +x /root/base/apt-get && docker build -qt debian:13 /root/base && docker tag {postgres} postgres:16")


def use_test_authority(acme, server, workstation):
    """`setup` keeps an existing infra directory, which selects Pebble instead of Let's Encrypt."""
    acme.dns("set-default-ipv4", ip=server.address)
    server.write("/etc/orca/acme-ca.pem", pathlib.Path(acme.ca).read_text())

    home = workstation.folder
    (home / "infra/services/hello").mkdir(parents=True)
    (home / "infra/services/hello/service.toml").write_text(f'[[service]]\nname = "hello"\nimage = "{APP}"\nport = 8080\ndomain = "hello.example.test"\n')
    (home / "infra/cluster.toml").write_text(acme.settings().replace(acme.ca, "/etc/orca/acme-ca.pem"))

    (home / "root.pem").write_text(acme.root())
    (home / ".curlrc").write_text(f'cacert = {home}/root.pem\nresolve = "*:443:{server.address}"\nnoproxy = "*"\nmax-time = 30\n')
    workstation.env["CURL_HOME"] = str(home)


def create_repository(host, workstation):
    host.create("acme/guestbook")
    checkout = Checkout(host, "acme/guestbook", workstation.folder / "guestbook")
    checkout.push({name: (ROOT / "examples/guestbook" / name).read_text() for name in ("Dockerfile", "app.py")})
    workstation.sh("cd guestbook; git config user.name test; git config user.email test@example.test")


def run_block(workstation, language, text):
    if language == "toml":
        with open(workstation.folder / "infra" / re.match(r"# Append to (\S+)", text)[1], "a") as file:
            file.write(text)
        return

    if language == "sh":
        print(text, workstation.sh(text if "cd infra" in text else f"cd infra\n{text}").stdout)
        return

    assert language == "console"
    for step in re.split(r"^\$ ", text, flags=re.M)[1:]:
        command, _, expected = step.partition("\n")
        assert workstation.sh(f"cd infra\n{command}").stdout == expected, command


@pytest.mark.timeout(600)
@pytest.mark.main("start/install", "start/tutorial")
def test_tutorial(tmp_path):
    (tmp_path / "s3/my-backups").mkdir(parents=True)

    with contextlib.ExitStack() as stack:
        server = stack.enter_context(SystemdNode("tutorial"))
        gateway = server.gateway()
        acme = stack.enter_context(Pebble(types.SimpleNamespace(address=gateway, ports={})))
        git_host = stack.enter_context(GitHost(gateway))
        s3 = stack.enter_context(S3Server(gateway, tmp_path / "s3", "access", "secret"))

        workstation = Workstation(tmp_path, [server])
        load_images(server)
        use_test_authority(acme, server, workstation)
        create_repository(git_host, workstation)

        blocks = fenced_blocks((ROOT / "docs/start/tutorial.md").read_text(), {
            "192.0.2.10": server.address,
            "build/deb": DEBS,
            "https://git.example.com": git_host.url,
            "https://s3.example.com": s3.endpoint,
            "example.com": "example.test",
            "orcactl secrets set S3_ACCESS_KEY": "echo access | orcactl secrets set S3_ACCESS_KEY",
            "orcactl secrets set S3_SECRET_KEY": "echo secret | orcactl secrets set S3_SECRET_KEY",
        })
        for language, text in blocks:
            run_block(workstation, language, text)

        assert workstation.sh("orcactl db shell db -- -Atc 'SELECT text FROM entries'").stdout == "First entry\n"
        assert list((tmp_path / "s3/my-backups/guestbook/db/snapshots").iterdir())
        assert workstation.sh("orcactl status").stdout.startswith("Healthy")
