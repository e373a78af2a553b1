"""Lists of tags as large registries give them: in many pages, with absolute links, and behind a redirect. orca-git reads them."""
import contextlib
import http.server
import json
import subprocess
import threading
import urllib.parse

import pytest
from orca import BIN

PATH = "/v2/shop/api/tags/list"


@contextlib.contextmanager
def server(answer):
    """answer(own URL, page, Authorization) returns the status, the headers and the tags."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def log_message(self, *_):
            pass

        def do_GET(self):
            page = int(urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query).get("page", ["0"])[0])
            status, headers, tags = answer(url, page, self.headers.get("Authorization"))
            self.send_response(status)
            for name, value in headers.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(json.dumps({"tags": tags}).encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as listening:
        url = f"http://127.0.0.1:{listening.server_port}"
        threading.Thread(target=listening.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield url
        finally:
            listening.shutdown()


def read_tags(url):
    request = {"tags": {"registry": url.removeprefix("http://"), "path": "shop/api", "username": "ada", "password": "s3cret"}}
    return json.loads(subprocess.run([BIN / "orca-git"], input=json.dumps(request), capture_output=True, text=True, check=True, timeout=60).stdout)


def page_of(prefix, page, last):
    return 200, {"Link": f'<{prefix}{PATH}?page=0>; rel="first", <{prefix}{PATH}?page={page + 1}>; rel="next"'} if page < last else {}, [f"1.{page}"]


ASK = 401, {"WWW-Authenticate": 'Basic realm="test"'}, []


@pytest.mark.parametrize("absolute", [False, True])
def test_all_pages_are_read(absolute):
    with server(lambda url, page, login: page_of(url if absolute else "", page, 29) if login else ASK) as url:
        assert read_tags(url) == {"tags": [f"1.{page}" for page in range(30)]}


def test_a_redirect_is_followed_without_the_login():
    logins = []

    def mirror(_, page, login):
        logins.append(login)
        return page_of("", page, 2)

    with server(mirror) as other, server(lambda _, page, login: (307, {"Location": other + PATH}, []) if login else ASK) as url:
        assert read_tags(url) == {"tags": ["1.0", "1.1", "1.2"]}
    assert logins == [None] * 3


def test_a_list_that_is_too_long_is_an_error():
    with server(lambda _, page, login: (*page_of("", page, 1000)[:2], ["1"] * 20000)) as url:
        assert "more than 100000 tags" in read_tags(url)["error"]
