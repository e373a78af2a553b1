"""A PostgreSQL with three members outlives the machine of its primary."""
import time

import pytest
from databases.cluster import cut_power, three_members
from machines import Machines


@pytest.mark.timeout(900)
@pytest.mark.main("services/databases", "services/members")
def test_a_power_cut_of_the_primary_loses_no_row():
    with Machines(keep_addresses=True) as machines:
        databases = three_members(machines)
        old = databases.primary()
        assert "up to 30 seconds" in (said := databases.ctl(f"whatif node-down {old['node']}", check=False)) and "no acknowledged commit" in said
        databases.away = {old["node"]}
        cut_power(databases.nodes[old["node"]])
        databases.wait_for_writes(time.time())
        assert databases.primary()["name"] != old["name"]
        assert "Not healthy" in databases.ctl("status", check=False)

        databases.nodes[old["node"]].power_on()
        databases.wait_until_well()
        databases.away = set()
        assert {one["name"]: one["role"] for one in databases.status()["members"]}[old["name"]] == "synchronous replica"
        databases.check_rows()
