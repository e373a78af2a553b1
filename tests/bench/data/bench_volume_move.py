"""1 GB of a PostgreSQL that takes rows all the time moves to another node: the longest time between two commits."""
import json
import sys

from figures import median, table
from orca import ROOT, docker
from servers.postgres_image import postgres_image
from servers.private_docker import PrivateDocker

sys.path.insert(0, str(ROOT / "tests/integration/data"))

from test_volume_move import IMAGE, move  # noqa: E402

ROUNDS = 3


def main():
    postgres_image(IMAGE)
    try:
        with PrivateDocker() as second:
            second.load(IMAGE)
            pauses = [move(1024, second) for _ in range(ROUNDS)]
    finally:
        docker("rmi", "-f", IMAGE, check=False)
    table("A move of 1 GB interrupts PostgreSQL", ["median", "longest"], [[f"{median(pauses):.1f} s", f"{max(pauses):.1f} s"]])
    return {"median_s": median(pauses), "most_s": max(pauses)}


if __name__ == "__main__":
    print(json.dumps(main()))
