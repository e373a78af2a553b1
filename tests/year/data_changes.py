"""Deploys that would damage data, and a preview on production's data."""
import hashlib
import random
import time

from year import advice, checks
from year.audit import wrong_sites
from year.clients import fetch
from year.company import Company
from year.daily import prepare_blog_deploy
from year.ledger import HOME, ORDERS, POSTS, UPLOADS, Stream
from year.steps import step

ROLLBACK_SECONDS = 300  # the application and its database stop and start, and the replicas are copied again


def _digest(content: str) -> str:
    return hashlib.md5(content.encode()).hexdigest()


@step()
def rehearsal(company: Company, chance: random.Random) -> None:
    company.commit("strict-", "unreviewed")
    result = company.office.attempt("orcactl deploy shop/web --build shop --rehearse")
    advice.refusal(result)
    checks.require("the rehearsal fails on production's rows", [] if "the rehearsal failed" in result.text and "null values" in result.text else [result.text])

    prepare_blog_deploy(company)
    company.run("orcactl deploy --rehearse", where="blog")
    checks.require("only the rehearsal that passed is deployed", wrong_sites(company))


def _roll_back_with_data(company: Company, service: str, deployed: float, *streams: Stream) -> None:
    for stream in streams:
        stored = fetch(company.state.dns[0], stream.host, f"/{stream.name}")
        checks.require("the deploy has damaged the data", [] if _digest("damaged") in stored.values() else [stream.name])

    company.run(f"orcactl rollback {service} --with-data --yes")
    for stream in streams:
        company.ledger.allow_loss(stream, deployed, time.time())
    checks.require("a finished rollback serves", wrong_sites(company))


@step()
def shop_data_rollback(company: Company, chance: random.Random) -> None:
    company.ledger.allow_downtime(ROLLBACK_SECONDS, HOME, ORDERS)
    deployed = time.time()
    company.commit("damaging-")
    company.run("orcactl build shop/web --wait")
    _roll_back_with_data(company, "shop/web", deployed, ORDERS)

    company.state.release = company.commit()
    company.run("orcactl build shop/web --wait")


@step()
def blog_data_rollback(company: Company, chance: random.Random) -> None:
    company.ledger.allow_downtime(ROLLBACK_SECONDS, POSTS, UPLOADS)
    variables = company.office.directory / "blog/.env"
    before, deployed = variables.read_text(), time.time()
    variables.write_text(before.replace("THEME=", "THEME=damaging-"))
    company.run("orcactl deploy", where="blog")

    variables.write_text(before)
    _roll_back_with_data(company, "blog/web", deployed, POSTS, UPLOADS)


@step()
def preview_with_data(company: Company, chance: random.Random) -> None:
    company.state.release = company.commit()  # an earlier step may have rolled back the masking script
    company.run("orcactl build shop/web --wait")

    name, server = company.state.next_name("masked-"), chance.choice(company.state.servers)
    orders = fetch(server, "shop.test", "/orders")
    company.run("orcactl preview data public -p shop")
    company.run(f"orcactl preview create {name} --from shop --with-data")

    copied = fetch(server, f"{name}.shop.test", "/orders")
    checks.require("the preview has production's orders", sorted(orders.keys() - copied.keys()))
    checks.require("all orders are masked", [order for order, digest in copied.items() if digest != _digest("masked")])
    company.run(f"orcactl preview rm {name} --yes")
