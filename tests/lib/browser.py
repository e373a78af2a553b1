"""Headless Chromium for tests, driven over its DevTools protocol: `with Browser(folder) as b: b.open(url); b.click('Log in')`."""
import base64
import ctypes
import errno
import json
import os
import pathlib
import platform
import socket
import struct
import subprocess
import urllib.request

from orca import wait_for
from websocket import WebSocket

FLAGS = ["--headless=new", "--disable-gpu", "--disable-dev-shm-usage", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--hide-scrollbars", "--remote-debugging-port=0"]
KEYS = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "ArrowUp": 38, "ArrowDown": 40, "Backspace": 8, "/": 191, "k": 75}
CONTROL = 2


def refuse_netlink():
    """Chromium fails its requests (ERR_NETWORK_CHANGED) when it hears of a new address, such as that of another test's Docker network."""
    load, equal, give, socket_call = 0x20, 0x15, 0x06, {"x86_64": 41, "aarch64": 198}[platform.machine()]
    allow, refuse = 0x7FFF0000, 0x50000 | errno.EAFNOSUPPORT
    rules = [(load, 0, 0, 0), (equal, 0, 3, socket_call), (load, 0, 0, 16), (equal, 0, 1, socket.AF_NETLINK), (give, 0, 0, refuse), (give, 0, 0, allow)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *rule) for rule in rules))
    prctl, no_new_privileges, seccomp = ctypes.CDLL(None, use_errno=True).prctl, 38, 22
    if prctl(no_new_privileges, *map(ctypes.c_ulong, (1, 0, 0, 0))) or prctl(seccomp, ctypes.c_ulong(2), struct.pack("HP", len(rules), ctypes.addressof(code))):
        raise OSError(ctypes.get_errno(), "seccomp")


class Browser:
    def __init__(self, folder, width=1280, height=900, dark=False, flags=()):
        self.folder = pathlib.Path(folder) / "browser"
        self.size, self.dark, self.flags = (width, height), dark, flags
        self.errors, self.requests, self.number = [], [], 0
        self.changes = []  # the requests other than GET, as "METHOD URL"
        self.clicks = 0  # by click() and click_on()

    def __enter__(self):
        flags = [*FLAGS, *self.flags, f"--user-data-dir={self.folder}", f"--window-size={self.size[0]},{self.size[1]}"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")
        self.process = subprocess.Popen(["chromium", *flags, "about:blank"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                        preexec_fn=refuse_netlink)
        try:
            port = wait_for(lambda: int((self.folder / "DevToolsActivePort").read_text().splitlines()[0]), message="chromium")
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/json/list", timeout=10) as reply:
                target = next(t for t in json.load(reply) if t["type"] == "page")
            self.socket = WebSocket("127.0.0.1", port, f"/devtools/page/{target['id']}", "", {"Authorization": None, "Sec-WebSocket-Protocol": None}, timeout=120)
            for domain in ("Page", "Runtime", "Log", "Network"):
                self.call(f"{domain}.enable")
            self.resize(*self.size)
            self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if self.dark else "light"}])
        except BaseException:
            self.process.kill()
            raise
        return self

    def __exit__(self, *_):
        self.socket.close()
        self.process.terminate()
        self.process.wait(10)

    def _note(self, event):
        method, params = event.get("method"), event.get("params", {})
        if method == "Runtime.exceptionThrown":
            self.errors.append(json.dumps(params["exceptionDetails"])[:500])
        elif method == "Log.entryAdded" and params["entry"]["level"] == "error" and "ERR_NETWORK_CHANGED" not in params["entry"]["text"]:  # Docker makes networks
            self.errors.append(f"{params['entry']['text']} {params['entry'].get('url', '')}")
        elif method == "Runtime.consoleAPICalled" and params["type"] == "error":
            self.errors.append(json.dumps(params["args"])[:500])
        elif method == "Page.javascriptDialogOpening" and params["type"] == "beforeunload":  # it would block the navigation
            self.socket.send_raw(self.socket.frame(1, json.dumps({"id": 0, "method": "Page.handleJavaScriptDialog", "params": {"accept": True}}).encode()))
        elif method == "Network.requestWillBeSent":
            self.requests.append(params["request"]["url"])
            if params["request"]["method"] != "GET":
                self.changes.append(f"{params['request']['method']} {params['request']['url']}")

    def call(self, method, **params):
        self.number += 1
        self.socket.send_raw(self.socket.frame(1, json.dumps({"id": self.number, "method": method, "params": params}).encode()))
        while True:
            opcode, payload = self.socket.receive()
            message = json.loads(payload) if opcode == 1 else {}
            if message.get("id") == self.number:
                assert "error" not in message, message
                return message["result"]
            self._note(message)

    def run(self, script):
        """The value of a JavaScript expression, awaited."""
        done = self.call("Runtime.evaluate", expression=script, awaitPromise=True, returnByValue=True, userGesture=True)
        assert "exceptionDetails" not in done, done["exceptionDetails"]
        return done["result"].get("value")

    def resize(self, width, height):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def open(self, url):
        self.call("Page.navigate", url=url)
        if url == "about:blank":  # after a prompt about unsaved input, this navigation can end later than the next one
            wait_for(lambda: self.call("Target.getTargetInfo")["targetInfo"]["url"] == url, 10, 0.02, "a blank page")

    def text(self):
        return self.run("document.body ? document.body.innerText : ''")

    def sees(self, *texts, timeout=10):
        try:
            wait_for(lambda: (now := self.text()) and all(text in now for text in texts), timeout, 0.05, f"{texts} on the page")
        except AssertionError as error:
            raise AssertionError(f"{error}, which has {self.text()[-2500:]!r}") from None

    def click(self, label, timeout=10):
        """The last button or link with exactly this text or aria-label."""
        self.click_on("button, a, summary", label, timeout)

    def click_on(self, selector, label=None, timeout=10):
        """The last element of these that a person can click: it is shown, enabled, and not behind a dialog."""
        script = f"""((label) => {{
            const e = [...([...document.querySelectorAll('dialog:modal')].pop() ?? document).querySelectorAll({json.dumps(selector)})]
                .filter(e => e.checkVisibility() && !e.disabled && (label === null || e.innerText.trim() === label || e.ariaLabel === label)).pop();
            e?.click();
            return !!e
        }})({json.dumps(label)})"""
        wait_for(lambda: self.run(script), timeout, 0.05, f"a button {label or selector!r}")
        self.clicks += 1

    def fill(self, selector, text):
        """Selects and replaces an input's value in one step. If the page proposed a value in between, the text would be appended to it."""
        script = f"""(() => {{
            const e = document.querySelector({json.dumps(selector)});
            e?.focus();
            e?.select?.();
            return e && {{ replaced: e.matches("input") && document.execCommand("insertText", false, {json.dumps(text)}) }};
        }})()"""
        if not wait_for(lambda: self.run(script), message=selector)["replaced"]:
            self.call("Input.insertText", text=text)

    def press(self, key, times=1, control=False):
        for _ in range(times):
            text = {"Enter": "\r", " ": " "}.get(key, "")
            for kind in ("keyDown", "keyUp"):
                self.call("Input.dispatchKeyEvent", type=kind, key=key, code=key, windowsVirtualKeyCode=KEYS[key], modifiers=CONTROL if control else 0,
                          **({"text": text} if text and kind == "keyDown" else {}))

    def type(self, text):
        """Key by key, for what does not take a whole text."""
        for character in text:
            self.call("Input.dispatchKeyEvent", type="char", text=character)

    def picture(self, path):
        pathlib.Path(path).write_bytes(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))
