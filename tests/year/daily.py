"""Planned work. It loses no data, and fails no request unless a step allows that for a service with a volume."""
import random
import re

from year import advice, checks
from year.audit import wrong_sites
from year.clients import fetch
from year.company import PROCESSES, Company, eventually
from year.ledger import ORDERS, PAGES, POSTS, STATEFUL, UPLOADS, with_dependents
from year.server import Server
from year.steps import step

BUILD_SECONDS = 600
RESTART_SECONDS = 60  # for a single instance with a volume, which stops before its replacement starts
SWITCHOVER_SECONDS = 10  # docs/services/databases.md: "a few seconds"


def _await_rollouts(company: Company) -> None:
    def unfinished() -> list[str]:
        worker = fetch(company.state.dns[0], "shop.test", "/activity")["worker"]
        return wrong_sites(company) + checks.wrong_identity("shop/worker", {"release": company.state.releases["worker"]}, worker)

    eventually("the expected release serves", BUILD_SECONDS, unfinished)
    eventually("rollouts finish", BUILD_SECONDS, lambda: re.findall(r".*\bdeploying\b.*", company.office.attempt("orcactl status", quiet=True).text))


@step(frequent=True)
def push(company: Company, chance: random.Random) -> None:
    release = company.commit()
    company.deliver_webhook(chance.choice(company.state.servers))
    company.run("orcactl build shop/report")  # a job cannot have a webhook
    company.state.releases = dict.fromkeys(PROCESSES, release)
    _await_rollouts(company)


@step()
def broken_push(company: Company, chance: random.Random) -> None:
    company.commit("broken-")
    advice.refusal(company.office.attempt("orcactl build shop/web --wait"))
    checks.require("the previous release keeps serving", wrong_sites(company))
    push(company, chance)


@step(frequent=True)
def rollback(company: Company, chance: random.Random) -> None:
    if len(set(company.state.releases.values())) > 1:
        push(company, chance)

    previous = company.state.releases["web"]
    push(company, chance)
    for process in chance.sample(["web", "worker"], 2):
        company.run(f"orcactl rollback shop/{process} --wait")
        company.state.releases[process] = previous
    checks.require("a finished rollback serves", wrong_sites(company))


@step(frequent=True)
def ui_edit(company: Company, chance: random.Random) -> None:
    company.state.greeting = company.state.next_name("greeting-")
    company.edit_greeting(chance.choice(company.state.servers))
    checks.require("a finished deploy serves", wrong_sites(company))
    company.run("orcactl deploy")  # with files that lack the edit


def prepare_blog_deploy(company: Company) -> None:
    """docs/services/releases.md: the proxy holds requests while orca replaces an instance with a volume."""
    company.change_theme()
    company.ledger.allow_held_requests(*with_dependents(UPLOADS))


@step(frequent=True)
def compose_deploy(company: Company, chance: random.Random) -> None:
    prepare_blog_deploy(company)
    company.run("orcactl deploy", where="blog")
    checks.require("a finished deploy serves", wrong_sites(company))


@step()
def preview(company: Company, chance: random.Random) -> None:
    name = company.state.next_name("feature-")
    release, host, server = company.commit("unreviewed-", name), f"{name}.shop.test", chance.choice(company.state.servers)
    company.run(f"orcactl preview create {name} --from shop --branch {name}")

    identity = fetch(server, host, "/")
    checks.require("the preview serves its branch", checks.wrong_identity(name, {"release": release}, identity))
    checks.require("the preview has its own secrets", ["it has production's API_KEY"] if identity["key"] == company.state.api_key else [])

    fetch(server, host, f"/orders/{name}", "an order in the preview")
    checks.require("the preview has only its own data", checks.foreign_writes([name], fetch(server, host, "/orders")))
    intruders = [process for process, seen in fetch(server, "shop.test", "/activity").items() if seen["release"] == release]
    checks.require("the preview does not write to production", intruders)
    company.run(f"orcactl preview rm {name} --yes")


def apply_api_key(company: Company) -> None:
    """Sets the secret, and follows the advice for each service that uses it."""
    for line in company.set_api_key().splitlines()[1:]:
        advice.follow(company, line)


@step(frequent=True)
def rotate_secret(company: Company, chance: random.Random) -> None:
    if chance.random() < 0.5:
        company.run("orcactl secrets rotate-key --yes")

    company.state.api_key = company.state.next_name("key-")
    apply_api_key(company)
    _await_rollouts(company)


@step()
def backups(company: Company, chance: random.Random) -> None:
    company.back_up()
    company.run(f"orcactl backup verify {chance.choice(STATEFUL).service}")


@step(frequent=True)
def cleanup(company: Company, chance: random.Random) -> None:
    company.run("orcactl cleanup --yes")
    chance.choice(company.state.servers).sh("docker container prune --force && docker volume prune --all --force && docker image prune --force")


@step()
def upgrade_orca(company: Company, chance: random.Random) -> None:
    version = company.publish_orca()
    company.run("orcactl update --yes")

    installed = {server.name: server.sh("dpkg-query -W -f '${Version}' orca-master") for server in company.state.servers}
    checks.require("every server has the new version", [f"{name} has {found}" for name, found in installed.items() if found != version])


def _move_volumes(company: Company, old: Server, new: Server) -> None:
    """The refusal to remove a server lists its first few volumes."""
    volumes, _, remedy = advice.refusal(company.office.attempt(f"orcactl master rm {old.name} --yes")).rpartition(": ")
    listed = re.findall(r"(\S+/\S+) \(", volumes)
    checks.require("the refusal lists the volumes to move", [] if listed else [f"{volumes}: {remedy}"])

    for volume in listed:
        advice.follow(company, remedy, VOLUME=volume, NODE=new.name)
    if " more (" in volumes:
        _move_volumes(company, old, new)


@step()
def replace_server(company: Company, chance: random.Random) -> None:
    old = chance.choice(company.state.servers)
    new, = company.new_servers(1)
    company.add_master(new)

    company.ledger.allow_downtime(SWITCHOVER_SECONDS, ORDERS)
    company.ledger.allow_downtime(RESTART_SECONDS, POSTS, UPLOADS, PAGES)
    company.state.dns.remove(old)
    company.run(f"orcactl node drain {old.name}")
    _move_volumes(company, old, new)

    def instances() -> list[str]:
        return [f"{old.name} has {node['instances']} instances" for node in company.office.query("orcactl nodes")["nodes"]
                if node["name"] == old.name and node["instances"]]

    eventually("the drain finishes", BUILD_SECONDS, instances)
    company.run(f"orcactl master rm {old.name} --yes")
    company.cut_power([old])
    company.discard(old)
