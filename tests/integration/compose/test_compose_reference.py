"""orca reads Compose files as Docker Compose does. ORCA_COMPOSE_SEEDS=FIRST:LAST chooses other projects."""
import concurrent.futures
import os
import shutil

import pytest
from compose import compare, generate, reference
from orca import ROOT

pytestmark = pytest.mark.long


def test_random_projects_mean_the_same(tmp_path):
    def one(seed):
        folder = tmp_path / f"seed-{seed}"
        result = compare.compare(folder, [], generate.generate(seed, folder))
        if result.verdict not in ("silent", "refused"):
            shutil.rmtree(folder)
        return result

    seeds = range(*map(int, os.environ.get("ORCA_COMPOSE_SEEDS", "0:1100").split(":")))
    reference.program()
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        results = dict(zip((f"{tmp_path}/seed-{seed}" for seed in seeds), pool.map(one, seeds)))
    compare.report(results, verbose="ORCA_COMPOSE_SEEDS" in os.environ)
    verdicts = [result.verdict for result in results.values()]
    assert not {"silent", "refused"} & set(verdicts)
    assert verdicts.count("invalid") <= len(seeds) // 11


def test_the_comparison_finds_a_difference(tmp_path):
    """Here orca reads another file than Compose."""
    (tmp_path / "a.yaml").write_text("services: {web: {image: a, user: b, ports: ['8080:80'], environment: {A: b}, volumes: [./a:/a]}}")
    (tmp_path / "b.yaml").write_text("services: {web: {image: a, user: c, ports: ['8081:80'], environment: {A: c}, volumes: ['./a:/a:ro']}}")
    result = compare.compare(tmp_path, ["a.yaml"], {}, ["b.yaml"])
    assert result.verdict == "silent" and sorted(line.split(":")[0] for line in result.details) == ["web.environment", "web.ports", "web.user", "web.volumes"]


def test_the_projects_of_the_unit_tests():
    results = {str(path): compare.compare_file(path) for path in compare.find_projects(ROOT / "tests/unit/orcactl/compose")}
    assert len(results) >= 30 and not {name: result for name, result in results.items() if result.verdict == "silent"}
