"""Every answer to a change rests on a state that is at least as new as the request, whichever master gives it."""
import concurrent.futures
import subprocess
import time

import pytest
from masters import three_masters
from orca import APP, BIN, Cluster, wait_for


@pytest.fixture(scope="module")
def masters():
    with Cluster() as cluster:
        three = three_masters(cluster)
        wait_for(lambda: all(master.api("GET", "/api/v1/health").status == 200 for master in three), message="every apiserver has the state")
        yield three


def spec(name, version="1", **more):
    return {"services": [{"name": name, "project": "shop", "image": APP, "replicas": 0, "env": {"VERSION": version}, **more}]}


def accepted(master, *request):
    reply = master.api(*request)
    assert reply.status // 100 == 2, reply.text
    return reply.json()


def behind(masters, change, request):
    """change(master) is acknowledged while another master hears nothing from its store. Returns that one's answer to request(master, change's result)."""
    states = {m["address"]: m["store"] for m in accepted(masters[0], "GET", "/api/v1/cluster/masters")["masters"]}
    late = next(m for m in masters if states[m.address] != "leader")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with late.frozen("store"):
            answer = pool.submit(request, late, change(next(m for m in masters if m is not late)))
            concurrent.futures.wait([answer], timeout=0.1)
        return answer.result()


def test_deploys_that_alternate_between_masters_all_count(masters):
    for number in range(60):
        plan = accepted(masters[number % 3], "POST", "/api/v1/deploy", spec("turns", str(number % 2)))
        assert [c["action"] for c in plan["changes"]] == ["update" if number else "create"], number


@pytest.mark.parametrize("name, query", [("deployed", ""), ("planned", "?dry_run=true")])
def test_a_change_back_is_not_taken_for_none(masters, name, query):
    for master in masters:
        accepted(master, "POST", "/api/v1/deploy", spec(name, "A"))
    plan = behind(masters, lambda m: accepted(m, "POST", "/api/v1/deploy", spec(name, "B")), lambda m, _: accepted(m, "POST", f"/api/v1/deploy{query}", spec(name, "A")))
    assert [c["action"] for c in plan["changes"]] == ["update"]


def test_a_new_service_is_found(masters):
    reply = behind(masters, lambda m: accepted(m, "POST", "/api/v1/deploy", spec("new")), lambda m, _: m.api("POST", "/api/v1/services/new/stop"))
    assert reply.status == 200, reply.text


def test_a_domain_that_was_given_up_is_free(masters):
    for master in masters:
        accepted(master, "POST", "/api/v1/deploy", spec("first", port=80, domain="one.test"))
    reply = behind(masters, lambda m: accepted(m, "DELETE", "/api/v1/services/first?purge=true"),
                   lambda m, _: m.api("POST", "/api/v1/deploy", spec("second", port=80, domain="one.test")))
    assert reply.status == 200, reply.text


def test_a_tool_of_an_assistant_sees_a_new_service(masters):
    call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "restart", "arguments": {"service": "shop/tool", "reason": "a test"}}}
    answer = behind(masters, lambda m: accepted(m, "POST", "/api/v1/deploy", spec("tool")), lambda m, _: accepted(m, "POST", "/mcp", call))
    assert not answer["result"]["isError"], answer


@pytest.mark.parametrize("name, call", [("writer", ("POST", "/api/v1/deploy", spec("by-token"))), ("reader", ("GET", "/api/v1/status"))])
def test_a_new_token_works(masters, name, call):
    reply = behind(masters, lambda m: accepted(m, "POST", "/api/v1/tokens", {"name": name, "role": "deployer"}), lambda m, made: m.api(*call, token=made["value"]))
    assert reply.status == 200, reply.text


def test_a_deleted_token_changes_nothing(masters):
    token = accepted(masters[0], "POST", "/api/v1/tokens", {"name": "gone", "role": "deployer"})["value"]
    for master in masters:
        wait_for(lambda m=master: m.api("POST", "/api/v1/deploy", spec("guarded"), token=token).status == 200)
    reply = behind(masters, lambda m: accepted(m, "DELETE", "/api/v1/tokens/gone"), lambda m, _: m.api("POST", "/api/v1/services/guarded/stop", token=token))
    assert reply.status == 401, reply.text


def test_a_write_to_keys_that_the_apiserver_does_not_know_delays_no_change(masters):
    accepted(masters[0], "POST", "/api/v1/deploy", spec("foreign"))
    for master in masters:
        subprocess.run([BIN / "orca-storectl", "-c", masters[0].run / "node.toml", "put", "/of-a-later-version", "x"], check=True, capture_output=True, timeout=10)
        began = time.monotonic()
        accepted(master, "POST", "/api/v1/deploy", spec("foreign"))
        assert time.monotonic() - began < 2


@pytest.mark.raft
def test_without_a_quorum_nothing_is_called_unchanged(masters):
    """The last test of this file: two masters stay off."""
    alone = masters[0]
    accepted(alone, "POST", "/api/v1/deploy", spec("same"))
    for master in masters[1:]:
        master.kill()
    for call in [("POST", "/api/v1/deploy", spec("same")), ("POST", "/api/v1/deploy?dry_run=true", spec("same")), ("POST", "/api/v1/services/none/stop")]:
        reply = alone.api(*call, timeout=20)
        assert reply.status == 503, reply.text
    assert alone.api("POST", "/api/v1/deploy", spec("same"), token="unknown", timeout=20).status == 503
    assert alone.api("GET", "/api/v1/status", token="unknown", timeout=20).status == 401
    assert "same" in [s["name"] for s in accepted(alone, "GET", "/api/v1/status")["services"]]
    accepted(alone, "POST", "/api/v1/session")  # the web page shows the last known state too
