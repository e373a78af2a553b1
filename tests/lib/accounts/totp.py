"""An authenticator app, with codes from oathtool."""
import base64
import os
import subprocess
import time

from orca import wait_for


class TotpApp:
    def __init__(self, key: str = "") -> None:
        self.key = key or base64.b32encode(os.urandom(20)).decode()
        self.step = 0

    def code_at(self, step: int) -> str:
        return subprocess.run(["oathtool", "--totp", "--base32", f"--now=@{step * 30}", self.key], capture_output=True, text=True, check=True, timeout=30).stdout.strip()

    def next_code(self) -> str:
        """Returns an unused code. The server accepts the next step early, so only a third code within a step has to wait."""
        wait_for(lambda: time.time() // 30 >= self.step, 40, 0.2, "the next TOTP step")
        self.step = max(self.step + 1, int(time.time() // 30))
        return self.code_at(self.step)

    def enrollment(self) -> dict[str, str]:
        return {"totp_key": self.key, "code": self.next_code()}
