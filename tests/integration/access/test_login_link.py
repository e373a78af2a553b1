"""orcactl web: a link that logs the web page in, once."""
import concurrent.futures
import json

import pytest

from orca import Cluster, wait_for


def code_of(link):
    return link.strip().split("/#login=")[1]


def use(c, code, address=None):
    return c.api("POST", "/api/v1/session/by-link", token=None, headers={"Orca-Link": code}, address=address)


def session(c, login, address=None):
    return c.api("GET", "/api/v1/session", token=None, headers={"Cookie": login.headers["Set-Cookie"].split(";")[0]}, address=address)


def test_a_link_logs_in_once_with_the_rights_of_its_token():
    with Cluster() as c:
        link = c.ctl("web").stdout
        assert link.startswith(f"http://{c.address}:{c.ports['api']}/#login=") and link.count("\n") == 1
        first = use(c, code_of(link))
        assert first.status == 200 and session(c, first).json()["role"] == "admin"
        again = use(c, code_of(link))
        assert again.status == 401 and "was already used" in again.text and "Set-Cookie" not in again.headers
        assert session(c, first).status == 200
        assert set(json.loads(c.ctl("web", "-o", "json").stdout)) == {"url", "expires"}

        token = c.api("POST", "/api/v1/tokens", {"name": "anna", "role": "viewer", "projects": ["shop"]}).json()["value"]
        used = c.api("POST", "/api/v1/session/link", token=token).json()["code"]
        login = use(c, used)
        unused = c.api("POST", "/api/v1/session/link", token=token).json()["code"]
        assert session(c, login).json() == {"name": "anna", "role": "viewer", "projects": ["shop"]}
        assert c.api("GET", "/api/v1/session", token=None, headers={"Cookie": f"orca={unused}"}).status == 401
        c.api("DELETE", "/api/v1/tokens/anna")
        assert session(c, login).status == 401 and use(c, unused).status == 401

        wait_for(lambda: "web UI login link" in c.ctl("audit", "--actor", "anna").stdout)
        audit = c.api("GET", "/api/v1/audit").text
        assert not any(code.split(".")[1] in audit + c.logs() + c.ctl("events").stdout for code in (code_of(link), used, unused))


@pytest.mark.long
def test_of_three_masters_only_one_takes_a_link():
    with Cluster() as c:
        masters = [c.address, *(c.join(name, "--master").address for name in ("n2", "n3"))]
        wait_for(lambda: all(c.api("GET", "/api/v1/nodes", address=master).status == 200 for master in masters), message="every master has reached the store")

        for _ in range(5):
            code = code_of(c.ctl("web").stdout)
            with concurrent.futures.ThreadPoolExecutor(3) as pool:
                answers = list(pool.map(lambda master, code=code: use(c, code, master), masters))
            assert sorted(answer.status for answer in answers) == [200, 401, 401], [answer.text for answer in answers]
            login = next(answer for answer in answers if answer.status == 200)
            assert [session(c, login, address).status for address in masters] == [200] * 3
