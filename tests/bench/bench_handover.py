"""Failed requests while a domain moves under load: to another service, in an exchange, to a new name, and to a revision that fails."""
import json
import os
import sys
import types

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))

from figures import table  # noqa: E402
from load import Load  # noqa: E402
from orca import APP, Cluster  # noqa: E402

SLOW, CRASHES = 'START_DELAY_MS = "2000"', 'START_DELAY_MS = "60000", EXIT_AFTER_MS = "1"'


def service(name, domains, env=""):
    return f'[[service]]\nname = "{name}"\nimage = "{APP}"\nport = 8080\ndomains = {json.dumps(domains)}\nenv = {{ {env} }}\n[service.deploy]\nmin_ready = "0s"\n'


MOVES = {
    "to another service": (service("a", ["a.test"]) + service("b", ["b.test", "m.test"], SLOW), 0),
    "in an exchange": (service("a", ["b.test", "m.test"], SLOW) + service("b", ["a.test"]), 0),
    "to a new name": (service("c", ["m.test"], SLOW), 0),
    "to a revision that fails": (service("d", ["m.test"], CRASHES), 1),
}


def failures(load):
    return sum(int(word) for line in load.failed for word in line.replace(",", " ").split() if word.isdigit())


def main():
    moves = {}
    with Cluster() as cluster:
        proxy = types.SimpleNamespace(address=f"{cluster.address}:{cluster.ports['http']}")
        cluster.deploy("shop", service("a", ["a.test", "m.test"]) + service("b", ["b.test"]))
        for name, (files, exit_code) in MOVES.items():
            with Load(proxy, host="m.test", pause_ms=2) as load:
                done = cluster.deploy("shop", files, "--prune", "-y", check=False)
            assert done.returncode == exit_code and load.answered, done.stdout + done.stderr + load.text
            moves[name] = {"requests": load.answered, "failed": failures(load)}
    result = {"moves": moves, "failed": sum(move["failed"] for move in moves.values()), "aim_failed": 0}
    table("a domain moves under load", ["", "requests", "failed"], [[name, str(move["requests"]), str(move["failed"])] for name, move in moves.items()])
    print(f"  failed in all: {result['failed']} (aim: 0)")
    return result


if __name__ == "__main__":
    print(json.dumps(main(), indent=2))
