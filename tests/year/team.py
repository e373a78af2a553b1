"""Colleagues join, lose their phones and leave. Every audit checks their access on all masters."""
import hashlib
import json
import random
import secrets
from typing import Any

from accounts.person import PASSWORD, invitation_of
from accounts.totp import TotpApp
from year import checks
from year.company import Colleague, Company
from year.server import Server
from year.steps import step


def _send(company: Company, server: Server, colleague: Colleague, path: str, body: dict[str, str], method: str = "POST") -> Any:
    """Sends a request of the web UI."""
    response = company.office.exchange(server, method, path, {"Orca-Page": "1", "Cookie": colleague.cookie}, json.dumps(body))
    checks.require("commands succeed", [f"{path} on {server.name} returned {response.status}: {response.text}"] if response.status != 200 else [])
    colleague.cookie = response.headers.get("Set-Cookie", colleague.cookie).split(";")[0]
    return response.json()


def log_in(company: Company, server: Server, colleague: Colleague) -> None:
    colleague.cookie = ""
    _send(company, server, colleague, "session/password", {"name": colleague.name, "password": PASSWORD, "code": colleague.app.next_code()})


def wrong_access(company: Company) -> list[str]:
    violations = []
    for colleague in company.state.colleagues:
        for server in company.state.servers:
            for header, value in (("Cookie", colleague.cookie), ("Authorization", f"Bearer {colleague.token}")):
                status = company.office.exchange(server, "GET", "session", {header: value}).status
                if status != (200 if colleague.employed else 401):
                    violations.append(f"{server.name} responds to the {header} of {colleague.name} with {status}")
    return violations


def add_colleague(company: Company, server: Server) -> Colleague:
    colleague = Colleague(company.state.next_name("user-"), "orca_" + secrets.token_hex(32), TotpApp())
    link = company.office.query(f"orcactl user invite {colleague.name} --role deployer -p shop --second-factor required")["url"]
    acceptance = {"invitation": invitation_of(link), "password": PASSWORD, **colleague.app.enrollment()}
    colleague.recovery_codes = _send(company, server, colleague, "session/invitation/accept", acceptance)["recovery_codes"]

    login = _send(company, server, colleague, "session/cli", {"hash": hashlib.sha256(colleague.token.encode()).hexdigest(), "device": "laptop"})
    _send(company, server, colleague, "account/tokens", {"ticket": login["ticket"], "code": login["code"]})
    company.state.colleagues.append(colleague)
    return colleague


@step()
def new_colleague(company: Company, chance: random.Random) -> None:
    colleague = add_colleague(company, chance.choice(company.state.servers))
    log_in(company, chance.choice(company.state.servers), colleague)

    company.run(f"env ORCA_TOKEN={colleague.token} orcactl restart shop/web --wait")
    entries = company.run(f"orcactl audit --actor {colleague.name}")
    checks.require("the audit log shows the user's name", [] if "shop/web" in entries else [entries])
    company.back_up_state()


@step()
def lost_phone(company: Company, chance: random.Random) -> None:
    colleague, server = chance.choice(company.state.employees()), chance.choice(company.state.servers)
    _send(company, server, colleague, "session/recovery", {"name": colleague.name, "recovery_code": colleague.recovery_codes.pop()})

    colleague.app = TotpApp()
    _send(company, server, colleague, "account/totp", colleague.app.enrollment(), "PUT")
    log_in(company, chance.choice(company.state.servers), colleague)
    company.back_up_state()


@step()
def colleague_leaves(company: Company, chance: random.Random) -> None:
    colleague = chance.choice(company.state.employees())
    add_colleague(company, chance.choice(company.state.servers))
    company.run(f"orcactl user rm {colleague.name} --yes")
    colleague.employed = False
    company.back_up_state()
