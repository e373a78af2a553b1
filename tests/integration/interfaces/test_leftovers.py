"""A test run removes what earlier runs left in Docker, and nothing else."""
import subprocess
import sys
import uuid

from cleanup import cluster_ledger
from orca import ROOT, docker, docker_get, remove_from_docker, remove_leftovers


def test_only_the_networks_of_exited_test_processes_are_removed(tmp_path):
    abandoned, in_use, real = clusters = [uuid.uuid4().hex[:16] for _ in range(3)]
    program = "import pathlib, sys; from cleanup import cluster_ledger; cluster_ledger.record(sys.argv[1], pathlib.Path(sys.argv[2]))"
    subprocess.run([sys.executable, "-Bc", program, abandoned, tmp_path], cwd=ROOT / "tests/lib", check=True, timeout=60)
    cluster_ledger.record(in_use, tmp_path)

    try:
        for cluster in clusters:
            docker("network", "create", "--label", f"orca.cluster={cluster}", f"orca-{cluster}")

        cluster_ledger.remove_abandoned(remove_leftovers, tmp_path)

        assert [cluster for cluster in clusters if docker_get(f"/networks/orca-{cluster}")] == [in_use, real]
        assert [path.read_text() for path in tmp_path.iterdir()] == [f"{in_use}\n"]
    finally:
        for cluster in clusters:
            remove_from_docker(cluster)
