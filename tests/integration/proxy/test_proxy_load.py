"""What orca-proxy reports for scaling and rollouts, and what requests get that no instance can take now."""
import threading
import time

from proxy_util import HOST, Origin, Proxy, answering, wait_for, with_gateway


def at(origin, revision):
    return f"{origin.to}@{revision}"


def last(gateway, kind):
    found = [line.split()[2:] for line in gateway.lines if line.startswith(f"{kind} shop/api ")]
    return found[-1] if found else None


def test_requests_wait_for_a_service_that_wakes_up():
    with with_gateway(workers=2) as (p, g), Origin() as a:
        g.push("version 5", f"route shop/api domain={HOST} wake")
        g.wait_ack(5)
        wires = [p.connect() for _ in range(101)]
        for w in wires:
            w.send(f"POST / HTTP/1.1\r\nHost: {HOST}\r\nContent-Length: 2\r\n\r\nhi")
        wait_for(lambda: int((last(g, "waiting") or [0])[0]) > 0, 2, message="a report that requests wait")
        refused = wait_for(lambda: [w for w in wires if w.sock in ready(wires)], 5, message="a refusal")
        assert len(refused) == 1, "at most 100 wait"
        m = refused[0].answer()
        assert m.status == 503 and m.get("Retry-After")
        g.push("version 6", f"route shop/api domain={HOST} wake {at(a, 3)}")
        for w in wires:
            if w is not refused[0]:
                assert w.answer().json()["size"] == 2
        wait_for(lambda: last(g, "waiting") == ["0"] and last(g, "revision") == ["3", "100", "0", "0"], 5, message="counters of the revision")


def ready(wires):
    import select
    poll = select.poll()
    for w in wires:
        poll.register(w.sock, select.POLLIN)
    files = {fd for fd, _ in poll.poll(0)}
    return [w.sock for w in wires if w.sock.fileno() in files]


def test_failures_are_counted_for_their_revision():
    def cut(wire, origin):
        origin.requests.append(wire.request())
        wire.close()

    with with_gateway(workers=1) as (p, g), Origin(name="shop/api.1") as good, Origin(cut, name="shop/api.2") as bad, \
            Origin(answering("HTTP/1.1 500 No\r\nContent-Length: 0\r\n\r\n"), name="shop/api.3") as wrong:
        g.push("version 5", f"route shop/api domain={HOST} watched {at(good, 1)} {at(bad, 2)} {at(wrong, 3)}")
        g.wait_ack(5)
        for _ in range(9):
            p.get()

        def counted():
            found = {}
            for line in g.lines:
                if line.startswith("revision shop/api "):
                    revision, requests, errors, failed = map(int, line.split()[2:])
                    found[revision] = requests, errors, failed
            return len(found) == 3 and found[1][0] > 0 and found[1][1:] == (0, 0) and found[2][2] == len(bad.requests) and found[3][:2] == (len(wrong.requests),) * 2
        wait_for(counted, 5, message="counters of three revisions")


def test_more_than_an_instance_can_do_is_refused_early():
    """One thread that takes 10 ms for each request, and 60 clients that ask all the time."""
    lock = threading.Lock()

    def single(wire, origin):
        while True:
            wire.request()
            with lock:
                time.sleep(0.01)
            wire.send("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    with Origin(single) as a, Proxy([f"route shop/api domain={HOST} overload=529 {a.to}"], workers=1) as p:
        w = p.connect()
        for _ in range(20):
            assert p.get(wire=w).status == 200
        end, answers = time.monotonic() + 2, []

        def ask():
            wire = p.connect()
            while time.monotonic() < end:
                began = time.monotonic()
                m = p.get(wire=wire)
                answers.append((m.status, time.monotonic() - began, began, m.get("Retry-After")))
                if m.status != 200:
                    time.sleep(0.05)
        threads = [threading.Thread(target=ask) for _ in range(60)]
        for t in threads:
            t.start()
        for t in threads:
            t.join()
        late = [a for a in answers if a[2] > end - 0.7]
        served = sorted(a[1] for a in late if a[0] == 200)
        assert {a[0] for a in late} == {200, 529} and all(a[3] for a in late if a[0] == 529)
        assert len(served) > 20 and served[len(served) // 2] < 0.4, "without a limit it is 0.6 s"
