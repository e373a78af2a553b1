"""Both backends of the store answer alike: the same random history of calls goes to a store on Raft and to one on etcd."""
import itertools
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from orca import BIN
from store_group import Member


def answers(store, seed, steps):
    """Every line of the history: calls and their answers."""
    store.start()
    lines = []
    with subprocess.Popen([BIN.parent / "tests/store-history", "-c", store.toml, str(seed), str(steps)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True, errors="replace") as history:
        for line in history.stdout:
            lines.append(line.rstrip("\n"))
            if line.endswith("restart\n"):
                store.kill(signal.SIGTERM if len(lines) % 2 else signal.SIGKILL)
                store.start()
                history.stdin.write("\n")
                history.stdin.flush()
    assert history.returncode == 0, f"the history ended early: {lines[-5:]}"
    return lines


def compare(monkeypatch, seed, steps):
    stores = []
    try:
        for backend in ("raft", "etcd"):
            monkeypatch.setenv("ORCA_TEST_STORE", backend)
            stores.append(Member("n1"))
        with ThreadPoolExecutor() as pool:
            raft, etcd = pool.map(lambda store: answers(store, seed, steps), stores)
    finally:
        for store in stores:
            store.close()
    for i, (a, b) in enumerate(itertools.zip_longest(raft, etcd)):
        before = "\n".join(raft[max(0, i - 12):i])
        assert a == b, f"seed {seed}, line {i}, after\n{before}\n raft: {a}\n etcd: {b}"


def test_a_random_history_has_the_same_answers(monkeypatch):
    compare(monkeypatch, int(os.environ.get("ORCA_SEED", "1")), 200)


@pytest.mark.long
def test_more_random_histories_have_the_same_answers(monkeypatch):
    for seed in range(100, 110):
        compare(monkeypatch, seed, 600)


@pytest.mark.main("cluster/etcd")
def test_a_copy_of_the_state_on_etcd_is_restored_with_either_backend(monkeypatch, tmp_path):
    monkeypatch.setenv("ORCA_TEST_STORE", "etcd")
    store, copy = Member("n1"), tmp_path / "copy"

    def keys():
        return [(kv["key"], kv["value"]) for kv in store.json("range", "/", "--prefix")["kvs"]]

    try:
        store.start()
        store.ctl("put", "/cluster", "a")
        store.ctl("put", "/services/shop/web", "b")
        wanted = keys()
        store.ctl("snapshot", "save", copy)
        assert "the store is not empty" in store.ctl("snapshot", "restore", copy, check=False).stderr
        store.ctl("del", "/", "--prefix")
        store.ctl("snapshot", "restore", copy)
        assert keys() == wanted
        store.kill()

        store.toml.write_text(store.toml.read_text().split("[store]")[0])
        damaged = tmp_path / "damaged"
        damaged.write_bytes(copy.read_bytes().replace(b"shop", b"ship"))
        assert "is corrupt" in store.ctl("snapshot", "restore", damaged, check=False).stderr
        store.ctl("snapshot", "restore", copy)
        store.start()
        assert keys() == wanted
    finally:
        store.close()
