"""What a mounted directory of 20,000 files with one change adds to a deploy, beside rsync for the same change."""
import pathlib
import subprocess
import time
from collections.abc import Callable

import volume_users as users
from figures import median, require, table
from orca import Cluster

FILES = 20_000
ROUNDS = 15
AIM = 2.0
MOUNT = 'volumes = [{ source = "site", target = "/www", seed = "services/shop/site" }]'


def create_site(cluster: Cluster, count: int) -> pathlib.Path:
    site: pathlib.Path = cluster.infra / "services/shop/site"
    for number in range(count):
        path = site / f"d{number // 100}" / f"{number}.html"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{number:8}" * 256)
    return site


def main() -> dict[str, float]:
    require("rsync")
    users.make_image()
    try:
        with Cluster() as large, Cluster() as small:
            times = measure(large, small)
    finally:
        users.remove_image()

    result = {name: median(values) for name, values in times.items()}
    result["sync"] = median([a - b for a, b in zip(times["deploy"], times["rollout"])])
    table(f"one changed file among {FILES} (ms)", ["", "median"], [[name, f"{value:.0f}"] for name, value in result.items()])

    ratio = result["sync"] / result["rsync"]
    print(f"  sync (deploy minus rollout) over rsync: {ratio:.2f} (aim: at most {AIM})")
    return {**result, "ratio": ratio, "aim": AIM}


def measure(large: Cluster, small: Cluster) -> dict[str, list[float]]:
    """The baseline is the same service with a changed variable, and an unchanged directory of one file, for which no sync request is sent."""
    large.env["XDG_CACHE_HOME"] = str(large.dir / "cache")
    site = create_site(large, FILES)
    create_site(small, 1)
    service = users.service(more=MOUNT)
    steps: dict[str, Callable[[int], object]] = {
        "deploy": lambda _: large.deploy("shop", service, timeout=600),
        "rollout": lambda number: small.deploy("shop", f'{service}env.N = "{number}"\n'),
        "rsync": lambda _: subprocess.run(["rsync", "-a", f"{site}/", large.dir / "copy"], check=True, timeout=600),
    }

    times: dict[str, list[float]] = {name: [] for name in steps}
    for number in range(-2, ROUNDS):  # two rounds fill the volume and the caches
        content = "x" * (number + 3)
        (site / "d0/0.html").write_text(content)
        for name in sorted(steps, reverse=bool(number % 2)):
            began = time.monotonic()
            steps[name](number)
            if number >= 0:
                times[name].append((time.monotonic() - began) * 1000)
        assert users.shell(large, "cat /www/d0/0.html") == content
    return times
