"""A cluster and a browser for each file. A file fills the cluster by overriding the fixture: `def c(c): c.deploy(…); return c`."""
import pytest
from browser import Browser
from orca import Cluster
from web_page import build_page, url


@pytest.fixture(scope="module")
def c():
    build_page()
    with Cluster() as cluster:
        yield cluster


@pytest.fixture(scope="module")
def browser(tmp_path_factory):
    with Browser(tmp_path_factory.mktemp("web")) as b:
        yield b


@pytest.fixture
def b(browser, c):
    """The page, logged out. Chromium reports every refused request as an error: a test that causes one clears `errors`."""
    browser.open("about:blank")
    browser.call("Storage.clearDataForOrigin", origin=url(c), storageTypes="all")
    browser.resize(*browser.size)
    browser.errors.clear()
    browser.requests.clear()
    browser.changes.clear()
    browser.clicks = 0
    browser.open(url(c))
    browser.sees("Log in")
    yield browser
    assert not browser.errors
    assert all(r.startswith((url(c), "about:")) for r in browser.requests), browser.requests
    assert browser.run("document.querySelectorAll('img:not(.cm-widgetBuffer)').length") == 0  # CodeMirror's own have no source
