"""Planned work. It loses no data, and fails no request unless a step allows that for a service with a volume."""
import json
import random
import re

from year import advice, checks, team
from year.audit import wrong_help_site, wrong_sites
from year.clients import fetch
from year.company import Company, eventually
from year.ledger import ORDERS, PAGES, POSTS, STATEFUL, UPLOADS, with_dependents
from year.server import Server
from year.steps import step

BUILD_SECONDS = 600
RESTART_SECONDS = 60  # for a single instance with a volume, which stops before its replacement starts
SWITCHOVER_SECONDS = 10  # docs/services/databases.md: "a few seconds"


def _await_rollouts(company: Company) -> None:
    def unfinished() -> list[str]:
        worker = fetch(company.state.dns[0], "shop.test", "/activity")["worker"]
        return wrong_sites(company) + checks.wrong_identity("shop/worker", {"release": company.state.release}, worker)

    eventually("the expected release serves", BUILD_SECONDS, unfinished)
    eventually("rollouts finish", BUILD_SECONDS, lambda: re.findall(r".*\bdeploying\b.*", company.office.attempt("orcactl status", quiet=True).text))


@step(frequent=True)
def push(company: Company, chance: random.Random) -> None:
    company.state.release = company.commit()
    company.deliver_webhook(chance.choice(company.state.servers))
    _await_rollouts(company)


@step()
def broken_push(company: Company, chance: random.Random) -> None:
    company.commit("broken-")
    advice.refusal(company.office.attempt("orcactl build shop/web --wait"))
    checks.require("the previous release keeps serving", wrong_sites(company))
    push(company, chance)


@step(frequent=True)
def rollback(company: Company, chance: random.Random) -> None:
    previous = company.state.release
    push(company, chance)
    company.run("orcactl rollback shop/web --wait")
    company.state.release = previous
    checks.require("a finished rollback serves", wrong_sites(company))


@step(frequent=True)
def repository_push(company: Company, chance: random.Random) -> None:
    state = company.state
    previous = state.help_version
    company.commit_help()
    company.deliver_webhook(chance.choice(state.servers), "help")

    def unfinished() -> list[str]:
        return checks.wrong_identity("the repository", {"commit": company.head("help"), "state": "deployed"}, company.office.query("orcactl repo status -p help"))

    eventually("the push is deployed", BUILD_SECONDS, unfinished)
    eventually("all processes run the push", RESTART_SECONDS, lambda: wrong_help_site(company, state.help_version))

    company.run("orcactl rollback help/web --wait")
    eventually("all processes are rolled back", RESTART_SECONDS, lambda: wrong_help_site(company, previous))
    company.run("orcactl repo sync -p help")


@step()
def console(company: Company, chance: random.Random) -> None:
    code = chance.randrange(2, 100)
    script = f"import json, shop; shop.sql('select 1'); print(json.dumps(shop.IDENTITY)); exit({code})"
    result = company.office.attempt(f"orcactl run --service {chance.choice(['shop/web', 'shop/worker', 'shop/report'])} -i -- python3 -", stdin=script)
    checks.require("the console returns the command's exit code", [] if result.code == code else [f"{result.code} instead of {code}: {result.text}"])

    seen = json.loads(result.text[result.text.index("{"):])
    checks.require("the console is like its service", checks.wrong_identity("the console", {"release": company.state.release, "key": company.state.api_key}, seen))


@step()
def command_file(company: Company, chance: random.Random) -> None:
    def instances() -> set[str]:
        return {instance["id"] for instance in company.office.query("orcactl inspect shop/web")["instances"] if instance["ready"]}

    company.run("orcactl deploy")  # the first deploy after a restore runs no entries
    with open(company.office.directory / "infra/commands.toml", "a", encoding="utf-8") as file:
        print(f'[[command]]\nid = "{company.state.next_name("restart-")}"\nrestart = "shop/web"', file=file)

    before = instances()
    company.run("orcactl deploy")
    after = instances()
    checks.require("the entry replaces all instances", sorted(before & after))

    company.run("orcactl deploy")
    checks.require("the entry runs once", sorted(after ^ instances()))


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
        for colleague in company.state.employees():  # the rotation ends all sessions
            team.log_in(company, company.state.servers[0], colleague)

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
