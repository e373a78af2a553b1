"""Services of busybox, and what their programs see: for the tests of Docker's options and of names, on one machine or several."""
import json
from collections.abc import Callable

APPLETS = ("sh", "cat", "sleep", "hostname", "httpd", "wget", "nc", "od", "mkdir", "test")
SERVE = "mkdir -p /www; hostname >/www/index.html; exec httpd -f -p 8080 -h /www"
# Knot with the name printer.corp.test, in package_image(TAG, "knot"); and a query for that name over TCP.
ZONE = r"@ 60 SOA ns hm 1 60 60 60 60\n@ 60 NS ns\nprinter 60 A 192.0.2.99\n"
KNOT = r"server:\n rundir: /tmp\n listen: 0.0.0.0@53\ndatabase:\n storage: /tmp\nzone:\n - domain: corp.test\n   file: /tmp/zone\n"
DNS_SERVER = f"printf '{ZONE}' >/tmp/zone; printf '{KNOT}' >/tmp/knot.conf; exec knotd -c /tmp/knot.conf"
TCP_QUERY = r"\0\043\0\1\1\0\0\1\0\0\0\0\0\0\7printer\4corp\4test\0\0\1\0\1"
REFUSED = 5


def service(image: str, name: str, more: str = "", script: str = "exec sleep 9999") -> str:
    command = f'command = ["/bin/sh", "-c", {json.dumps(script)}]\n' if script else ""
    return f'[[service]]\nname = "{name}"\nimage = "{image}"\npull = "never"\n{command}stop_grace = "0s"\ndeploy.min_ready = "0s"\n{more}\n'


def named_services(image: str, first: str = "", second: str = "") -> str:
    """first, second: further keys, such as the nodes of the two groups."""
    never_ready = 'readiness = { exec = ["sh", "-c", "exit 1"], interval_secs = 1 }\n'
    own_name = 'readiness = { exec = ["sh", "-c", "wget -qO- http://self:8080/ && wget -qO- http://my_self:8080/"], interval_secs = 1 }\n'
    return (service(image, "db", first + 'aliases = ["Shop_DB", "db.Shop_Net"]\nhostname = "queue.example.com"\nport = 8080', SERVE)
            + service(image, "self", first + own_name + 'aliases = ["my_self"]', SERVE)
            + service(image, "early", first + never_ready + "names_before_ready = true", SERVE)
            + service(image, "late", first + never_ready, SERVE)
            + service(image, "resolver", second, DNS_SERVER) + service(image, "client", second))


def check_names(run: Callable[[str, str], str], wait: Callable[..., object]) -> None:
    """run(service, script) returns the output of a script in the service's container."""
    def fetch(name: str) -> str:
        return run("client", f"timeout 3 wget -qO- http://{name}:8080/ 2>&1").strip()

    for name in ("shop_db", "SHOP_db", "db.shop_net", "queue.example.com"):
        wait(lambda name=name: fetch(name) == "queue.example.com", message=f"{name} leads to db")
    wait(lambda: fetch("self").startswith("self-"), message="a probe of its own names makes it ready")
    wait(lambda: fetch("early").startswith("early-"), message="names_before_ready")
    wait(lambda: run("late", "wget -qO- http://late:8080/ 2>&1").startswith("late-"), message="it finds itself")
    assert not fetch("late").startswith("late-")


def check_own_servers(run: Callable[[str, str], str], name: str) -> None:
    """The service has the address of `resolver` in `dns`."""
    found = run(name, "busybox nslookup -type=a printer.corp.test 2>&1")
    assert "192.0.2.99" in found, found
    assert run(name, "wget -qO- http://db:8080/ 2>&1").strip() == "queue.example.com"
    answer = run(name, f"(printf '{TCP_QUERY}'; sleep 1) | nc 169.254.53.53 53 | od -An -tu1").split()
    assert int(answer[5]) & 15 == REFUSED, answer
