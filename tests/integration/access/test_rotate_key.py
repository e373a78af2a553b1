"""`secrets rotate-key` on any master, repeatedly, with restarts: each key is new, and every master opens every secret."""
import concurrent.futures
import json
import os
import signal
import subprocess

import pytest
from masters import three_masters
from orca import BIN, wait_for

ROTATE = ("POST", "/api/v1/secrets/rotate-key")


@pytest.fixture
def masters(cluster):
    three = three_masters(cluster)
    assert three[0].api("PUT", "/api/v1/secrets/KEPT", {"value": "precious"}).status == 200
    return three


def key_file(master, name="master.key"):
    return master.run / "keys/apiserver" / name


def rotate(master):
    reply = master.api(*ROTATE)
    assert reply.status == 200, reply.text
    return reply.json()["key_id"]


def restart(master):
    pid = master.run / "run/apiserver.pid"
    before = pid.read_text()
    os.kill(int(before), signal.SIGTERM)
    wait_for(lambda: pid.read_text() != before and master.api("GET", "/api/v1/health").status == 200, message="the apiserver is back")


def opens(master, secrets):
    """A value is unchanged only for a master that can decrypt the stored one."""
    reply = master.api("POST", "/api/v1/secrets", {"secrets": secrets})
    assert reply.status != 200 or not reply.json()["changed"], reply.text
    return reply.status == 200


def all_open(masters, **more):
    for master in masters:
        wait_for(lambda m=master: opens(m, {"KEPT": "precious", **more}), 10, message=f"{master.address} opens the secrets")
    assert len({key_file(m).read_text().strip() for m in masters}) == 1


def test_every_rotation_has_a_new_key(masters):
    m1, m2, m3 = masters
    keys = [key_file(m1).read_text().strip()]
    for master, restarts in [(m2, True), (m2, False), (m2, False), (m3, True), (m1, True), (m1, False), (m2, True)]:
        session = master.api("POST", "/api/v1/session").headers["Set-Cookie"].split(";")[0]
        rotate(master)
        if restarts:
            restart(master)
        all_open(masters)
        keys.append(key_file(master).read_text().strip())
        assert master.cluster.api("GET", "/api/v1/session", token=None, address=master.address, headers={"Cookie": session}).status == 401
    assert len(set(keys)) == len(keys)
    assert not any(key_file(m, "master.key.next").exists() for m in masters)


def storectl(master, *args, data=None):
    return subprocess.run([BIN / "orca-storectl", "-c", master.run / "node.toml", *args], input=data, capture_output=True, timeout=30, check=True).stdout


@pytest.mark.parametrize("rotations", [pytest.param(1, marks=pytest.mark.long), 2])
def test_what_an_earlier_release_left_is_mended(masters, rotations):
    """It did not renew the record of the master that rotated, took the retired key from there as its next one, and lost the second new key."""
    m2 = masters[1]
    record = bytes.fromhex(json.loads(storectl(m2, "range", "/masters/m2", "-o", "json"))["kvs"][0]["value"].removeprefix("hex:"))
    retired = key_file(m2).read_text()
    rotate(m2)
    kept = key_file(m2).read_text()
    for _ in range(rotations - 1):
        rotate(masters[0])
    all_open(masters)
    m2.kill()
    with masters[0].frozen("apiserver"), masters[2].frozen("apiserver"):
        storectl(masters[0], "put", "/masters/m2", "-", data=record)
        for name, text in (("master.key", kept), ("master.key.next", retired)):
            key_file(m2, name).write_text(text)
            key_file(m2, name).chmod(0o400)
    m2.start()
    all_open(masters)
    rotate(m2)
    all_open(masters)
    assert key_file(m2).read_text() not in (retired, kept)


def test_secrets_that_are_set_on_other_masters_meanwhile_stay_readable(masters):
    def keep_setting(master, prefix):
        done = {}
        for number in range(100):
            if master.api("PUT", f"/api/v1/secrets/{prefix}{number}", {"value": "new"}).status == 200:
                done[f"{prefix}{number}"] = "new"
        return done

    with concurrent.futures.ThreadPoolExecutor() as pool:
        rotating = pool.submit(lambda: [masters[1].api(*ROTATE) for _ in range(20)])
        setting = pool.submit(keep_setting, masters[0], "A")
    assert {r.status for r in rotating.result()} <= {200, 409}, [r.text for r in rotating.result()]
    rotate(masters[2])
    all_open(masters, **setting.result())
