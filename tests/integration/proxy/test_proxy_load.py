"""What orca-proxy reports for scaling and rollouts, and what requests get that no instance can take now."""
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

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
    """One worker that takes 10 ms for each request, and 60 busy clients. The limit adapts with each response, so the test counts them."""
    clients, warm_up, adapting, measured = 60, 20, 130, 70
    waiting, queue_lengths = set(), []

    def single(wire, origin):
        while True:
            wire.request()
            waiting.add(wire)
            queue_lengths.append(len(waiting))
            worker.submit(time.sleep, 0.01).result(timeout=60)
            waiting.remove(wire)
            wire.send("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    def client(wire):
        """Returns the responses to the requests that it sent after the limit had adapted."""
        responses = []
        while len(queue_lengths) < warm_up + adapting + measured:
            assert time.monotonic() < deadline, "the instance gets no more requests"
            adapted = len(queue_lengths) >= warm_up + adapting
            response = p.get(wire=wire)
            if adapted:
                responses.append(response)
            if response.status != 200:
                time.sleep(0.05)
        return responses

    with ThreadPoolExecutor(1) as worker, Origin(single) as a, Proxy([f"route shop/api domain={HOST} overload=529 {a.to}"], workers=1) as p:
        wires = [p.connect() for _ in range(clients)]
        for _ in range(warm_up):
            assert p.get(wire=wires[0]).status == 200

        deadline = time.monotonic() + 60
        with ThreadPoolExecutor(clients) as pool:
            late = [response for responses in pool.map(client, wires) for response in responses]

    assert {response.status for response in late} == {200, 529}
    assert all(response.get("Retry-After") for response in late if response.status == 529)
    assert statistics.median(queue_lengths[-measured:]) < 40, "without a limit, all 60 requests wait in the instance"
