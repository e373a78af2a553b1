"""The company's first day: it sets up the cluster and deploys its applications."""
import json
import os
import pathlib
import re
import shutil

from docker_images.engine_images import engine_image
from orca import wait_for
from servers.git_host import git
from year import images, team
from year.company import WEBHOOK_SECRET, Company

APPS = pathlib.Path(__file__).with_name("apps")
POSTGRES_UID = 999


def prepare_host(directory: pathlib.Path) -> None:
    images.build()
    for part in ("backups", "archive"):
        (directory / "storage" / part).mkdir(parents=True)
    os.chown(directory / "storage/archive", POSTGRES_UID, POSTGRES_UID)


def _copy_records_app(to: pathlib.Path) -> None:
    to.mkdir()
    shutil.copy(APPS / "records.py", to)
    shutil.copy(APPS / "records.Dockerfile", to / "Dockerfile")


def _create_cluster(company: Company) -> None:
    state, infra = company.state, company.office.directory / "infra"
    company.publish_orca()

    first, *others = state.servers
    cluster = (APPS / "infra/cluster.toml").read_text().replace("@ADDRESS@", str(first.address))
    infra.mkdir()
    (infra / "cluster.toml").write_text(cluster)

    company.office.packages.add_to(first)
    first.sh(f"orcactl init --address {first.address} && systemctl enable --now orca-master.target")
    wait_for(lambda: "ready" in first.sh("orcactl nodes", check=False), 120, every=1, message="the first master is ready")
    first.write("/root/infra/cluster.toml", cluster)
    first.sh("orcactl -C /root/infra deploy")

    state.token = json.loads(first.sh("orcactl token create --name ada --role admin -o json"))["value"]
    company.log_in(first)
    for server in others:
        company.add_master(server)
    state.recovery_key = re.findall(r"^\w+-\w+$", company.run("orcactl backup key"), re.M)[0]


def _create_repository(company: Company, project: str) -> str:
    repository, checkout = str(company.office.git.create(f"acme/{project}")), company.office.directory / project
    git("clone", "--quiet", repository, str(checkout))
    shutil.copytree(APPS / project, checkout, dirs_exist_ok=True)
    return repository


def _add_webhook(company: Company, project: str) -> None:
    company.run(f"orcactl webhooks add --repo acme/{project} -p {project} --branch main --secret-stdin", stdin=WEBHOOK_SECRET)


def _deploy_shop_and_wiki(company: Company) -> None:
    state, office = company.state, company.office
    repository = _create_repository(company, "shop")
    state.release = company.commit()

    services = office.directory / "infra/services"
    shutil.copytree(APPS / "infra/services", services)
    _copy_records_app(services / "wiki/app")
    shop = services / "shop/service.toml"
    shop.write_text(shop.read_text().replace("@REPOSITORY@", repository))

    company.run("orcactl db create postgres db -p shop --replicas 3 --archive /mnt/archive --attach web")
    company.run("orcactl secrets import -f infra/services/shop/.env -p shop")
    (services / "shop/.env").unlink()
    state.api_key = state.next_name("key-")
    company.set_api_key()
    company.run("orcactl deploy")
    _add_webhook(company, "shop")


def _deploy_help(company: Company) -> None:
    repository = _create_repository(company, "help")
    company.commit_help()
    company.run(f"orcactl repo connect {repository} --domain help.test")
    _add_webhook(company, "help")


def _deploy_blog(company: Company) -> None:
    blog = company.office.directory / "blog"
    shutil.copytree(APPS / "blog", blog)
    _copy_records_app(blog / "app")
    company.change_theme()

    image = engine_image("mariadb")
    (blog / "compose.yaml").write_text((blog / "compose.yaml").read_text().replace("mariadb:10.11", image))
    company.run(f"orcactl image push {image} -p blog")
    company.run("orcactl deploy", where="blog")


def found(company: Company) -> None:
    _create_cluster(company)
    _deploy_shop_and_wiki(company)
    _deploy_blog(company)
    _deploy_help(company)
    team.add_colleague(company, company.state.servers[0])
    company.back_up()
