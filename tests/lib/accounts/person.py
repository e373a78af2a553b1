"""A user who sends the web UI's requests, and keeps the session cookie."""
import hashlib
import secrets
from typing import Any, Optional

from orca import Answer, Cluster

PASSWORD = "correct horse battery"


def invitation_of(link: str) -> str:
    return link.strip().split("/#invite=")[1]


class Person:
    def __init__(self, cluster: Cluster, name: str, role: str = "deployer", *options: str) -> None:
        self.cluster, self.name, self.cookie = cluster, name, ""
        self.invitation = invitation_of(cluster.ctl("user", "invite", name, "--role", role, *options).stdout)

    def request(self, method: str, path: str, body: Any = None, address: Optional[str] = None) -> Answer:
        response: Answer = self.cluster.api(method, f"/api/v1/{path}", body, token=None, timeout=60, address=address, headers={"Orca-Page": "1", "Cookie": self.cookie})
        self.cookie = response.headers.get("Set-Cookie", self.cookie).split(";")[0]
        return response

    def accept(self, **fields: Any) -> Answer:
        password = {} if "passkey" in fields else {"password": PASSWORD}
        return self.request("POST", "session/invitation/accept", {"invitation": self.invitation, **password, **fields})

    def log_in(self, address: Optional[str] = None, **fields: str) -> Answer:
        return self.request("POST", "session/password", {"name": self.name, "password": PASSWORD, **fields}, address)

    def is_logged_in(self, address: Optional[str] = None) -> bool:
        status = self.request("GET", "session", address=address).status
        assert status in (200, 401), status
        return bool(status == 200)

    def start_cli_login(self) -> tuple[str, dict[str, str]]:
        """Returns the token, and the body that approves it."""
        token = "orca_" + secrets.token_hex(32)
        login = self.request("POST", "session/cli", {"hash": hashlib.sha256(token.encode()).hexdigest(), "device": "laptop"}).json()
        return token, {"ticket": login["ticket"], "code": login["code"]}

    def personal_token(self) -> str:
        token, approval = self.start_cli_login()
        response = self.request("POST", "account/tokens", approval)
        assert response.status == 200, response.text
        return token
