"""What tests and tools need to use orca's web page with a Browser."""
import json
import os
import re
import subprocess

from browser import Browser
from orca import BIN, ROOT, Cluster, wait_for

WEB = ROOT / "orca-apiserver/web"
HOSTILE = "<img src=x onerror=alert(1)>"
EDITOR = "document.querySelector('.editor-text')?.shadowRoot?.querySelector('.cm-content')"


def build_page() -> None:
    subprocess.run(["make", "-s", "web", f"B={os.path.relpath(BIN.parent, ROOT)}"], cwd=ROOT, check=True, timeout=600)


def url(c: Cluster) -> str:
    return f"http://{c.address}:{c.ports['api']}/"


def token_of(c: Cluster, role: str, name: str = "", *options: str) -> str:
    return str(json.loads(c.ctl("token", "create", "--name", name or role, "--role", role, *options, "-o", "json").stdout)["value"])


def log_in(b: Browser, token: str) -> None:
    b.fill("#token", token)
    b.press("Enter")
    wait_for(lambda: b.run("!!document.querySelector('.frame main h1')"), message="the first page")


def go(b: Browser, address: str) -> None:
    """Opens `#/ADDRESS`, and waits until the page has its heading and nothing on it is loading."""
    b.run(f"location.hash = {json.dumps('#/' + address)}; new Promise(done => setTimeout(done, 50))")
    wait_for(lambda: b.run("!!document.querySelector('main h1') && !document.querySelector('.loading')"), 30, 0.05, f"#/{address}")


def addresses(**names: str) -> list[str]:
    """Of all pages in routes.ts, with `names` for their parts, as in project="shop". Optional parts are left out; a required one must be named."""
    found = re.findall(r'^  \{ address: "([^"]+)"', (WEB / "src/routes.ts").read_text(), re.M)
    assert found
    return ["/".join(names[part[1:]] if part.startswith(":") else part for part in address.split("/") if not part.endswith("?")) for address in found]


def tabs(b: Browser) -> list[str]:
    """The addresses of the other tabs of the open page."""
    return list(b.run("[...document.querySelectorAll('.tabs a:not([aria-current])')].map(a => a.hash.slice(2))"))


def write_in_editor(b: Browser, text: str) -> None:
    """Replaces the text of CodeMirror, as by pasting."""
    wait_for(lambda: b.run(f"!!{EDITOR}"), message="the editor")
    b.run(f"{EDITOR}.focus()")
    for kind in ("keyDown", "keyUp"):
        b.call("Input.dispatchKeyEvent", type=kind, key="a", code="KeyA", windowsVirtualKeyCode=65, modifiers=2)
    b.run(f"(data => (data.setData('text/plain', {json.dumps(text)}), {EDITOR}.dispatchEvent(new ClipboardEvent('paste', {{clipboardData: data}}))))(new DataTransfer())")


def editor_shows(b: Browser, text: str) -> None:
    wait_for(lambda: b.run(f"!!{EDITOR}") and text in editor_text(b), message=f"{text} in the editor")


def editor_text(b: Browser) -> str:
    """Of a short text: CodeMirror draws only the lines near the screen."""
    return str(wait_for(lambda: b.run(f"[...{EDITOR}?.querySelectorAll('.cm-line') ?? []].map(line => line.textContent).join('\\n')"), message="the editor"))


def axe_findings(b: Browser) -> list[str]:
    """All that axe-core finds on the open page."""
    if not b.run("'axe' in window"):
        b.run((WEB / "node_modules/axe-core/axe.min.js").read_text())
    return list(b.run("axe.run({resultTypes: ['violations'], preload: false}).then(r => r.violations.map(v => v.id + ': ' + v.nodes.map(n => n.html).join(' ').slice(0, 300)))"))
