"""How long `orcactl deploy` takes for a change of one service, from its start to its exit, beside the release. The two clusters take turns."""
import pathlib
import tempfile
import time

from earlier_release import programs_of
from figures import median, table
from orca import APP, Cluster

RELEASE = "2da409d9"
ROUNDS = 31
AIM = 1.0
# No `min_ready`, whose wait would hide what orca adds.
SERVICE = f'[[service]]\nname = "one"\nimage = "{APP}"\nport = 8080\ndomains = ["one.test"]\ndeploy.min_ready = "0s"\n'


def deploy_ms(cluster: Cluster, number: int) -> float:
    cluster.write("shop", f'{SERVICE}env.N = "{number}"\n')
    began = time.monotonic()
    cluster.ctl("-C", str(cluster.infra), "deploy")
    return (time.monotonic() - began) * 1000


def main() -> dict[str, float]:
    times: dict[str, list[float]] = {"now": [], RELEASE: []}
    with tempfile.TemporaryDirectory() as folder, Cluster(programs=programs_of(RELEASE, pathlib.Path(folder))) as released, Cluster() as current:
        clusters = {"now": current, RELEASE: released}
        for cluster in clusters.values():
            deploy_ms(cluster, -1)  # makes the project's network
        for number in range(ROUNDS):
            for name in sorted(clusters, reverse=bool(number % 2)):
                times[name].append(deploy_ms(clusters[name], number))
    ratio = median([a / b for a, b in zip(times["now"], times[RELEASE])])
    table("orcactl deploy of one changed service (ms)", ["", "median"], [[name, f"{median(values):.0f}"] for name, values in times.items()])
    print(f"  over {RELEASE}: {ratio:.2f} (aim: at most {AIM})")
    return {**{name: median(values) for name, values in times.items()}, "ratio": ratio, "aim": AIM}
