"""Assigns pytest's tests to the tiers and shards, for the conftest.py of both suites."""
import os

import pytest
from shards import load


def add_markers(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "main(PAGE, ...): the main path of the features on these pages of the manual; run by `make test`")
    config.addinivalue_line("markers", "sanitized: `make test-risk` runs it with the API server, proxy and store under ASan and UBSan")
    config.addinivalue_line("markers", "alone: a cluster test that `make test-risk` runs while no other test has machines")
    config.addinivalue_line("markers", "long: takes long or repeats what another test has once; run by `make test-long`")


def keep_shard(config: pytest.Config, items: list[pytest.Item], suite: os.PathLike[str]) -> None:
    """Deselects the tests that do not belong to the shard in ORCA_TEST_SHARD."""
    name = os.environ.get("ORCA_TEST_SHARD")
    if not name:
        return

    shard = next((shard for shard in load() if shard.name == name), None)
    if shard is None:
        raise pytest.UsageError(f"ORCA_TEST_SHARD={name} is not a shard: list the shards with `make test-long-status`")

    kept: list[pytest.Item] = []
    others: list[pytest.Item] = []
    for item in items:
        (kept if shard.has(f"{item.path.relative_to(suite)}::{item.name}") else others).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = kept
