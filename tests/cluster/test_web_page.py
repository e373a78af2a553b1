"""The web page of the packages, through a tunnel to the first master: its lines install two more masters, and it creates a PostgreSQL with three members."""
import contextlib
import json
import socketserver
import subprocess
import threading
import urllib.parse
import urllib.request

import pytest
from browser import Browser
from databases.cluster import prepare
from machines import Machines
from orca import APP, wait_for
from web_page import axe_findings, go

pytestmark = pytest.mark.long


@contextlib.contextmanager
def tunnel(node):
    """As `ssh -L`: yields a port of this machine that leads to the API on the node's loopback address."""
    class Forward(socketserver.BaseRequestHandler):
        def handle(self):
            script = "exec 3<>/dev/tcp/127.0.0.1/6880; cat <&0 >&3 & cat <&3; kill $!"
            subprocess.run(node.command(("bash", "-c", script), True), stdin=self.request, stdout=self.request, stderr=subprocess.DEVNULL, check=False)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forward) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def add_master(b, node, is_first):
    go(b, "nodes")
    b.click("Add a server")
    if is_first:
        b.click("Enable remote access")
    b.click_on("[name=master]", timeout=30)
    b.click("Generate join command")
    b.sees("to install orca and join")
    print(node.sh(b.run("document.querySelector('dialog .command code').innerText").replace("sudo ", "") + " 2>&1", timeout=240))
    b.sees(f"{node.name} has joined from {node.address}. ready", timeout=60)
    b.press("Escape")


def add_application(b, master):
    """Without a domain of the cluster, the proposed name has the master's address in it."""
    go(b, "new/image")
    b.fill("#image", APP)
    b.fill("#port", "8080")
    b.click("Review")
    b.click("Deploy")
    b.sees("Deployed", timeout=120)
    link = urllib.parse.urlsplit(b.run("document.querySelector('a.application-link').href"))
    assert (link.scheme, link.netloc) == ("http", f"app.{master.address.replace('.', '-')}.sslip.io")
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(urllib.request.Request(f"http://{master.address}/", headers={"Host": link.netloc}), timeout=10) as reply:
        assert reply.status == 200


def select(b, selector, value):
    element = f"document.querySelector({json.dumps(selector)})"
    wait_for(lambda: b.run(f"!!{element}"), 30, message=selector)
    b.run(f"(e => {{ e.value = {json.dumps(value)}; e.dispatchEvent(new Event('change', {{bubbles: true}})) }})({element})")


def add_database(b):
    go(b, "new/database")
    b.sees("Availability")
    select(b, "#application", "/")  # "None", which shows the project field
    select(b, "#members", "3")
    b.fill("#project", "shop")
    b.click("Review")
    b.click("Deploy")
    b.sees("Deployed", "Connection URL", timeout=900)


def roles(b):
    return dict(b.run("[...document.querySelectorAll('main tbody tr')].map(row => [row.cells[0].innerText, row.cells[1].innerText])"))


@pytest.mark.timeout(1800)
def test_from_one_server_to_a_database_on_three(tmp_path):
    with Machines(keep_addresses=True) as machines, tunnel(machines.n1) as port, Browser(tmp_path) as b:
        b.open(machines.n1.sh("orcactl web").replace(":6880", f":{port}"))
        b.sees("Deploy your first application", timeout=30)
        add_master(b, machines.n2, is_first=True)
        add_master(b, machines.n3, is_first=False)
        wait_for(lambda: machines.n1.sh("orcactl master list").count("voter") == 2, 30, every=0.2, message="three voting stores")
        add_application(b, machines.n1)

        prepare(machines.all)
        add_database(b)
        wait_for(lambda: machines.n1.sh("orcactl db status shop/db", check=False).count("synchronous replica") > 0, 120, every=1, message="a synchronous replica")
        go(b, "databases")
        b.sees("lag and archive as of", "synchronous replica", timeout=60)
        assert axe_findings(b) == []
        successor = next(name for name, role in roles(b).items() if role == "synchronous replica")
        b.click(f"Make primary: {successor}")
        b.click("Switch over")
        b.sees("shop/db has switched over", timeout=120)
        wait_for(lambda: [name for name, role in roles(b).items() if role == "primary"] == [successor], 30, message="the page shows the new primary")
        members = json.loads(machines.n1.sh("orcactl db status shop/db -o json", check=False))["members"]
        assert [one["name"] for one in members if one["role"] == "primary"] == [successor]
        assert not b.errors
