"""Accidents. The company recovers with orca's advice, and with docs/cluster/recovery.md where no cluster is left to give any."""
import random
import re
import signal
import subprocess
import time
from typing import Any

from year import advice, checks, team
from year.company import Company, eventually, on_each
from year.daily import RESTART_SECONDS, SWITCHOVER_SECONDS, apply_api_key, prepare_blog_deploy, push
from year.ledger import HOME, ORDERS, PAGES, POSTS, STATEFUL, STREAMS, UPLOADS, Stream, with_dependents
from year.server import Server
from year.steps import step

UNTIL_REPAIRED = float("inf")
REROUTING_SECONDS = 10  # docs/cluster/servers.md: traffic shifts after about a second, and instances move after 3 to 4
ARCHIVE_LAG_SECONDS = 90  # docs/services/databases.md: "about a minute"
FAILOVER_SECONDS = 30  # docs/services/databases.md
START_SECONDS = 5  # until a request that was sent just before a signal appears as an operation


def _streams_on(company: Company, server: Server) -> list[Stream]:
    return [stream for stream in STATEFUL if stream.volume and company.server_of(stream.volume) is server]


def _allow_outage_of(company: Company, server: Server) -> None:
    """Only services that need a volume on this server stay unavailable."""
    pinned = _streams_on(company, server)
    company.ledger.allow_downtime(REROUTING_SECONDS, HOME)
    company.ledger.allow_downtime(FAILOVER_SECONDS, ORDERS)
    company.ledger.allow_downtime(REROUTING_SECONDS, POSTS, UPLOADS, PAGES)
    company.ledger.allow_downtime(UNTIL_REPAIRED, *with_dependents(*pinned))


def _server_of_primary(company: Company) -> Server:
    primary = next(member for member in company.office.query("orcactl db status shop/db")["members"] if member["role"] == "primary")
    return next(server for server in company.state.servers if server.name == primary["node"])


def _server_with_data(company: Company, chance: random.Random) -> Server:
    stream = chance.choice(STATEFUL)
    return company.server_of(stream.volume) if stream.volume else _server_of_primary(company)


def _await_rescheduling(company: Company, victim: Server) -> None:
    def incomplete() -> list[str]:
        details = [company.office.query(f"orcactl inspect shop/{name}") for name in ("web", "worker")]
        return [violation for detail in details for violation in checks.not_rescheduled(detail, victim.name)]

    eventually("stateless services regain their instances", 180, incomplete)


@step()
def power_cut(company: Company, chance: random.Random) -> None:
    victim = _server_with_data(company, chance)
    _allow_outage_of(company, victim)
    company.cut_power([victim])
    time.sleep(chance.uniform(45, 75))  # longer than a failover may take
    _await_rescheduling(company, victim)
    victim.boot()


@step()
def blackout(company: Company, chance: random.Random) -> None:
    company.ledger.allow_downtime(UNTIL_REPAIRED, *STREAMS)
    company.cut_power(company.state.servers)
    for server in chance.sample(company.state.servers, len(company.state.servers)):
        server.boot()
        time.sleep(chance.uniform(0, 10))


@step()
def full_disk(company: Company, chance: random.Random) -> None:
    victim = _server_with_data(company, chance)
    _allow_outage_of(company, victim)
    if victim is _server_of_primary(company):
        company.ledger.allow_downtime(UNTIL_REPAIRED, ORDERS)  # docs/reference/postgresql.md: it keeps its role while it runs
    victim.disk.fill()
    try:
        problem = advice.await_problem(company, f"node {victim.name}: .*disk")
        code, output = company.office.attempt(advice.first_command(problem))
        checks.require("the cleanup works, or asks for free space", [output] if code and "free a few megabytes" not in output else [])

        for _ in range(chance.randrange(40, 60)):  # the runaway file keeps growing
            victim.disk.fill()
            time.sleep(1)
    finally:
        victim.disk.free()

    if code:
        advice.follow(company, problem)


def _interrupt(company: Company, chance: random.Random, command: str, within: float, where: str = ".") -> None:
    """As with Ctrl-C, a lost SSH connection or an empty laptop battery."""
    cause, delay = chance.choice([signal.SIGINT, signal.SIGHUP, signal.SIGKILL]), chance.uniform(0.2, within)
    sent = None
    with company.office.start(command, where) as process:
        try:
            output = process.communicate(timeout=delay)[0]
        except subprocess.TimeoutExpired:
            sent = cause
            process.send_signal(cause)
            output = process.communicate(timeout=60)[0]

    company.office.log(f"$ {command}\n{output}{cause.name if sent else 'no signal'} after {delay:.1f} s, exit code {process.returncode}")
    checks.require(f"`{command}` works until it is interrupted", checks.failed_command(process.returncode, sent, output))


def _operations(company: Company, kind: str) -> dict[str, Any]:
    return {one["id"]: one for one in company.office.query("orcactl operations list")["operations"] if one["kind"] == kind}


def _interrupt_operation(company: Company, chance: random.Random, command: str, within: float, kind: str) -> Any:
    """Returns the command's operation once it has ended. Repeats a command that was interrupted before it started one."""
    earlier = _operations(company, kind)

    def started() -> list[Any]:
        return [one for name, one in _operations(company, kind).items() if name not in earlier]

    _interrupt(company, chance, command, within)
    time.sleep(START_SECONDS)
    repeated = "" if started() else company.office.attempt(command).text  # the caller judges the result

    eventually("interrupted work finishes", 600, lambda: [f"{one['id']} is {one['state']}" for one in started() if not one["ended"]])
    operations = started()
    checks.require(f"`{command}` starts one operation", [] if len(operations) == 1 else [f"it started {len(operations)}. {repeated}"])
    return operations[0]


@step()
def interrupted_deploy(company: Company, chance: random.Random) -> None:
    prepare_blog_deploy(company)
    _interrupt(company, chance, "orcactl deploy", 4, where="blog")
    company.run("orcactl deploy", where="blog")


def _require_volume_on(company: Company, stream: Stream, server: Server) -> None:
    found = company.server_of(stream.volume)
    checks.require("the volume is where orca reported", [] if found is server else [f"{stream.volume} is on {found.name} instead of {server.name}"])


@step()
def interrupted_move(company: Company, chance: random.Random) -> None:
    stream = chance.choice([POSTS, UPLOADS, PAGES])
    home = company.server_of(stream.volume)
    target = chance.choice([server for server in company.state.servers if server is not home])

    company.ledger.allow_downtime(RESTART_SECONDS, *with_dependents(stream))
    command = f"orcactl volume move {stream.volume} {target.name} --yes"
    move = _interrupt_operation(company, chance, command, 6, "move")
    if move["state"] != "succeeded":  # an interruption cancels the move unless the service has already stopped
        checks.require("only the interruption ends the move", [] if move["error"] == "the client disconnected" else [f"{move['id']}: {move['error']}"])
        _require_volume_on(company, stream, home)
        company.run(command)

    _require_volume_on(company, stream, target)


def _unready_members(company: Company) -> list[str]:
    instances = company.office.query("orcactl inspect shop/db")["instances"]
    return [f"the member on {instance['node']} is not ready" for instance in instances if not instance["ready"]]


@step()
def interrupted_drill(company: Company, chance: random.Random) -> None:
    pinned = {server.name: len(_streams_on(company, server)) for server in company.state.servers}
    drained = chance.choice([name for name, count in pinned.items() if not count] or list(pinned))

    company.ledger.allow_downtime(SWITCHOVER_SECONDS, ORDERS)

    # Move the PostgreSQL primary off the node before the drill drains it. Otherwise the drain triggers a switchover,
    # which can fail the database's readiness checks and make the drill report an outage.
    if _server_of_primary(company).name == drained:
        company.run("orcactl db switchover shop/db")
        eventually("all members are ready after a switchover", 120, lambda: _unready_members(company))

    drill = _interrupt_operation(company, chance, f"orcactl drill node {drained} --yes", 10, "drill-node")
    checks.require("the drill has the documented result", checks.wrong_drill_result(drill, pinned[drained]))

    nodes = company.office.query("orcactl nodes")["nodes"]
    checks.require("no node stays drained", [f"{node['name']} is {node['state']}" for node in nodes if node["state"] != "ready"])


def _recover_volume(company: Company, stream: Stream, lost_at: float) -> None:
    problem = advice.await_problem(company, f"^volume {stream.volume} .*`")
    output = advice.follow(company, problem)
    since = advice.start_of_loss(problem, output, company.state.backed_up[stream.service], lost_at)
    company.ledger.allow_loss(stream, since, lost_at)


@step()
def lost_server(company: Company, chance: random.Random) -> None:
    victim = _server_with_data(company, chance)
    streams = _streams_on(company, victim)
    _allow_outage_of(company, victim)
    company.cut_power([victim])
    lost_at = time.time()
    company.discard(victim)

    _await_rescheduling(company, victim)
    for stream in streams:
        _recover_volume(company, stream, lost_at)
    company.add_master(*company.new_servers(1))

    # During a PostgreSQL failover, `status` says to wait for another member. The pattern matches only after that warning is gone.
    advice.follow(company, advice.await_problem(company, f"^member .* {victim.name}\\b(?!.*wait for another member)"))
    advice.follow(company, advice.await_problem(company, f"^node {victim.name} .*`"))


def _restore_cluster(company: Company, first: Server) -> str:
    company.office.packages.add_to(first)
    done = first.run("sh", "-c", f"orcactl restore-cluster /mnt/backups --address {first.address} --yes 2>&1", data=company.state.recovery_key.encode(),
                     check=False, timeout=1800)
    output: str = done.stdout.decode()
    company.office.log(f"restore-cluster on {first.name}: exit code {done.returncode}\n{output}")
    checks.require("commands succeed", [f"restore-cluster exited with {done.returncode}:\n{output}"] if done.returncode else [])
    return output


def _repeat_changes(company: Company, chance: random.Random) -> None:
    """Step 6 of the runbook."""
    apply_api_key(company)
    company.run("orcactl deploy")
    company.run("orcactl deploy", where="blog")
    if company.state.greeting:
        company.edit_greeting(company.state.servers[0])
    push(company, chance)


def _finish_recovery(company: Company, chance: random.Random, plan: str) -> None:
    state = company.state
    first, *others = state.servers
    company.log_in(first)
    first.name = next(node["name"] for node in company.office.query("orcactl nodes")["nodes"] if node["address"] == first.address)  # a lost master's

    for node in re.findall(r"^Node (\S+) is not responding", plan, re.M):
        advice.follow(company, advice.await_problem(company, f"^node {node} .*`"))
    for server in others:
        company.add_master(server)
    advice.follow(company, plan.rpartition("The recovery continues")[2])

    state.dns[:] = state.servers
    if state.changes[-1].until > advice.time_after("state is from", plan):
        _repeat_changes(company, chance)


@step()
def total_loss(company: Company, chance: random.Random) -> None:
    state, old = company.state, company.state.servers.copy()
    company.ledger.allow_downtime(UNTIL_REPAIRED, *STREAMS)
    company.cut_power(old)
    lost_at = time.time()
    for stream in STATEFUL:
        company.ledger.allow_loss(stream, state.backed_up[stream.service] if stream.volume else lost_at - ARCHIVE_LAG_SECONDS, lost_at)

    first = company.new_servers(3)[0]
    on_each(old, company.discard)
    plan = _restore_cluster(company, first)
    saved = advice.time_after("state is from", plan)
    checks.require("the restored state is recent", checks.outdated_state(saved, state.backed_up["_/cluster"], state.changes, lost_at))
    _finish_recovery(company, chance, plan)
    for colleague in state.employees():
        team.log_in(company, first, colleague)
