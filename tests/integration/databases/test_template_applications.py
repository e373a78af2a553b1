"""The real applications run on their templates."""
import re

import pytest
from backups import container, in_background
from docker_images.application_images import gitea_image, keycloak_image
from docker_images.engine_images import engine_image
from orca import docker, wait_for

pytestmark = [pytest.mark.long, pytest.mark.timeout(2400)]


def deploy_template(c, name, image):
    """Returns the service file. It has local images, and publishes nothing."""
    c.ctl("-C", str(c.infra), "template", "add", name, "--domain", "shop.test", "-p", "shop")
    file = c.infra / "services/shop/service.toml"
    images = iter([image, engine_image("postgres")])
    text = re.sub(r"(?m)^image = .*", lambda _: f'image = "{next(images)}"', file.read_text())
    file.write_text(re.sub(r"(?m)^(domain|host_ports) = .*\n", "", text))

    c.ctl("secrets", "import", "-f", str(file.with_name(".env")), "-p", "shop")
    c.ctl("-C", str(c.infra), "deploy", timeout=900)
    return file


def test_the_first_visitor_of_gitea_gets_no_installer_and_no_account(cluster):
    file = deploy_template(cluster, "gitea", gitea_image())
    password, = re.findall(r"GITEA_DB_PASSWORD=(.+)", file.with_name(".env").read_text())

    def get(path, credentials=""):
        return docker("exec", container(cluster, "gitea")["Id"], "wget", "-qO-", f"http://{credentials}127.0.0.1:3000{path}")

    assert password not in get("/"), "the installer shows the database password"
    assert "Registration is disabled" in get("/user/sign_up")

    command, = re.findall(r"(?m)^# orcactl (exec .*)", file.read_text())
    generated, = re.findall(r"password is '(.+)'", cluster.ctl(*command.split(), timeout=120).stdout)
    assert '"is_admin":true' in get("/api/v1/user", f"root:{generated}@")


def test_keycloak_stops_before_its_next_version_starts(cluster):
    old, new = keycloak_image("26.5.6"), keycloak_image("26.7.3")
    file = deploy_template(cluster, "keycloak", old)
    first = container(cluster, "keycloak")["Id"]

    file.write_text(file.read_text().replace(old, new))
    deploy = in_background(cluster, "-C", str(cluster.infra), "deploy")
    try:
        wait_for(lambda: [one for one in cluster.running("shop/keycloak") if one["Id"] != first], 300, every=0.5, message="the new version runs")
        assert not docker("ps", "-q", "--filter", f"id={first}"), "both versions use the database"
        output, _ = deploy.communicate(timeout=900)
        assert deploy.returncode == 0, output
    finally:
        deploy.kill()
