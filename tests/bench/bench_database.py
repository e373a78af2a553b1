"""A PostgreSQL with three members: how long writes pause at a switchover and a power cut, and what its name costs beside its address."""
import datetime
import json
import re
import subprocess
import time

from databases.cluster import Databases, cut_power, three_members
from figures import median, table
from machines import Machines
from orca import ROOT

ROUNDS = 3
PGBENCH_ROUNDS = 7


def pause_of(databases: Databases, since: float) -> tuple[float, float]:
    databases.wait_for_writes(time.time())
    begin, end = databases.longest_pause(since)
    return end - begin, end


def switch_over(databases: Databases) -> float:
    began = time.time()
    databases.ctl("db switchover shop/db")
    pause, _ = pause_of(databases, began)
    databases.wait_until_well()
    return pause


def lose_primary(databases: Databases) -> tuple[float, float]:
    """Seconds without writes, and from Patroni's promotion until the last writer has one acknowledged."""
    node = databases.nodes[databases.primary()["node"]]
    databases.away, began = {node.name}, time.time()
    cut_power(node)
    pause, end = pause_of(databases, began)
    log = databases.ctl(f"logs shop/db --member {databases.primary()['name'][-1]} --tail 2000")
    promoted = datetime.datetime.fromisoformat(re.findall(r"(\d+-\d+-\d+ [\d:,]+) INFO: promoted self", log)[-1].replace(",", ".") + "+00:00")
    node.power_on()
    databases.wait_until_well()
    databases.away = set()
    return pause, end - promoted.timestamp()


def pgbench(databases: Databases, *options: str) -> float:
    """From a writer's container on another node than the primary's: the ratio of by name to by address."""
    def instances(name: str) -> list[dict[str, str]]:
        return list(json.loads(databases.ctl(f"inspect shop/{name} -o json"))["instances"])
    primary = next(one for one in instances("db") if "db" in one["roles"])
    client = next(one["id"].rpartition(".")[2] for one in instances("writer") if one["node"] != primary["node"])

    def run(host: str, *words: str) -> str:
        return databases.ctl(f"exec shop/writer --instance {client} -- pgbench -h {host} -U postgres {' '.join(words)} postgres 2>&1")

    def rate(host: str) -> float:
        return float(re.findall(r"tps = ([\d.]+)", run(host, "-c 4 -T 5", *options))[0])
    run("db", "-i -s 4 -q")
    ratios = []
    for round_number in range(PGBENCH_ROUNDS):
        rates = {host: rate(host) for host in ["db", primary["address"]][::-1 if round_number % 2 else 1]}
        ratios.append(rates["db"] / rates[primary["address"]])
    return float(median(ratios))


def main() -> dict[str, float]:
    subprocess.run(["make", "-s", "deb"], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    with Machines(keep_addresses=True) as machines:
        databases = three_members(machines)
        result = {"pgbench_ratio": pgbench(databases), "pgbench_select_ratio": pgbench(databases, "-S"),
                  "switchover_s": max(switch_over(databases) for _ in range(ROUNDS))}
        cuts = [lose_primary(databases) for _ in range(ROUNDS)]
        databases.check_rows()
    result |= {"power_cut_s": max(pause for pause, _ in cuts), "after_promotion_s": max(late for _, late in cuts)}
    table(f"PostgreSQL with three members; times are the longest of {ROUNDS}", ["", "measured", "aim"], [
        ["no writes after a power cut", f"{result['power_cut_s']:.1f} s", "30 s"],
        ["of that after Patroni's promotion", f"{result['after_promotion_s']:.1f} s", "2 s"],
        ["no writes at a switchover", f"{result['switchover_s']:.1f} s", "5 s"],
        ["pgbench by name / by address", f"{result['pgbench_ratio']:.2f}", "0.95"],
        ["the same, only reading", f"{result['pgbench_select_ratio']:.2f}", "0.95"]])
    return result
