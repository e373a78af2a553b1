"""A git host on loopback: bare repositories over HTTP by git's own `http-backend`, downloads of Git LFS, and the API for commit statuses."""
import http.server
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import threading

from orca import wait_for
from servers.ports import free_port


def git(*args, cwd=None):
    env = {**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null", "GIT_AUTHOR_NAME": "Ada", "GIT_AUTHOR_EMAIL": "ada@test", "GIT_COMMITTER_NAME": "Ada", "GIT_COMMITTER_EMAIL": "ada@test"}
    done = subprocess.run(["git", *args], cwd=cwd, env=env, capture_output=True, text=True, check=False)
    if done.returncode:
        raise AssertionError(f"git {' '.join(args)}: {done.stderr}")
    return done.stdout.strip()


class GitHost:
    """with GitHost() as host: url = host.create('acme/infra'); …; host.statuses"""

    def __init__(self, address="127.0.0.1", port=0, root=None):
        """root: a directory that outlives the server, instead of a temporary one."""
        self.dir = tempfile.TemporaryDirectory(prefix="orca-git-host-")
        self.root = pathlib.Path(root or self.dir.name)
        self.statuses, self.private = [], set()
        self.serves_git = threading.Event()  # while it is clear, fetches wait
        self.serves_git.set()
        host = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def log_message(self, *_):
                pass

            def body(self):
                if self.headers.get("Transfer-Encoding") == "chunked":
                    data = bytearray()
                    while size := int(self.rfile.readline(), 16):
                        data += self.rfile.read(size)
                        self.rfile.readline()
                    self.rfile.readline()
                    return bytes(data)
                return self.rfile.read(int(self.headers.get("Content-Length", 0)))

            def reply(self, status, data, headers=()):
                self.send_response(status)
                for name, value in headers:
                    self.send_header(name, value)
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

            def answer_lfs(self, repo, rest, body):
                """Objects are where git-lfs puts them when it pushes to a folder."""
                def file(oid):
                    return host.root / repo / "lfs/objects" / oid[:2] / oid[2:4] / oid

                def offer(oid):
                    if not file(oid).exists():
                        return {"error": {"code": 404, "message": "Object does not exist"}}
                    return {"authenticated": True, "actions": {"download": {"href": f"{host.url}/{repo}/info/lfs/{oid}", "header": {"X-Lfs": "granted"}}}}

                if rest == "objects/batch":
                    objects = [{**one, **offer(one["oid"])} for one in json.loads(body)["objects"]]
                    self.reply(200, json.dumps({"objects": objects}).encode(), [("Content-Type", "application/vnd.git-lfs+json")])
                else:
                    self.reply(200, file(rest).read_bytes())

            def answer(self):
                body = self.body()
                path, _, query = self.path.partition("?")
                if "/statuses/" in path:
                    host.statuses.append({"path": path, "authorization": self.headers.get("Authorization"), **json.loads(body)})
                    self.reply(201, b"{}")
                    return
                repo, lfs, rest = path[1:].partition("/info/lfs/")
                private = any(path.startswith(f"/{name}") for name in host.private)
                if lfs and (not private or self.headers.get("X-Lfs") == "granted"):
                    self.answer_lfs(repo, rest, body)
                    return
                if private:
                    self.reply(401, b"", [("WWW-Authenticate", 'Basic realm="git"')])
                    return
                host.serves_git.wait(60)
                env = {**os.environ, "GIT_PROJECT_ROOT": str(host.root), "GIT_HTTP_EXPORT_ALL": "1", "PATH_INFO": path, "QUERY_STRING": query,
                       "REQUEST_METHOD": self.command, "CONTENT_TYPE": self.headers.get("Content-Type", ""), "CONTENT_LENGTH": str(len(body)),
                       "HTTP_CONTENT_ENCODING": self.headers.get("Content-Encoding", ""), "GIT_PROTOCOL": self.headers.get("Git-Protocol", "")}
                done = subprocess.run(["git", "http-backend"], input=body, env=env, capture_output=True, check=False)  # it answers with its errors
                head, _, data = done.stdout.partition(b"\r\n\r\n")
                headers = [tuple(line.split(": ", 1)) for line in head.decode().split("\r\n")]
                status = next((int(value.split()[0]) for name, value in headers if name == "Status"), 200)
                self.reply(status, data, [h for h in headers if h[0] != "Status"])

            do_GET = do_POST = answer

        self.server = http.server.ThreadingHTTPServer((address, port), Handler)
        self.url = f"http://{address}:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def create(self, name):
        git("init", "--quiet", "--bare", "--initial-branch=main", str(self.root / f"{name}.git"))
        git("config", "http.receivepack", "true", cwd=self.root / f"{name}.git")
        return f"{self.url}/{name}.git"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()
        self.dir.cleanup()


class Checkout:
    """A user's clone, from which files are pushed."""

    def __init__(self, host, name, path):
        self.path, self.bare, self.signing = path, str(host.root / f"{name}.git"), []
        git("clone", "--quiet", self.bare, str(path))

    def push(self, files, message="change", force=False, amend=False, ref="main"):
        """files: path → text, None: removed. Returns the commit."""
        for name, text in files.items():
            file = self.path / name
            if text is None:
                file.unlink()
            else:
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_text(text)
        git("add", "--all", cwd=self.path)
        git(*self.signing, "commit", "--quiet", "--allow-empty", "-m", message, *(["--amend"] if amend else []), cwd=self.path)
        git("push", "--quiet", *(["--force"] if force else []), "origin", f"HEAD:{ref}", cwd=self.path)
        return git("rev-parse", "HEAD", cwd=self.path)

    def add_submodule(self, path, url, commit):
        """For the next push."""
        (self.path / path).mkdir(parents=True, exist_ok=True)
        git("update-index", "--add", "--cacheinfo", f"160000,{commit},{path}", cwd=self.path)
        for key, value in (("path", path), ("url", url)):
            git("config", "--file", ".gitmodules", f"submodule.{path}.{key}", value, cwd=self.path)

    def use_lfs(self, pattern):
        git("lfs", "install", "--local", cwd=self.path)
        git("lfs", "track", pattern, cwd=self.path)

    def sign_with(self, key):
        self.signing = ["-c", "gpg.format=ssh", "-c", f"user.signingKey={key}", "-c", "commit.gpgSign=true"]


class SshServer:
    """An sshd on loopback that lets in the keys it is given."""

    def __init__(self, folder):
        self.dir = folder / "sshd"
        self.dir.mkdir(mode=0o700)
        pathlib.Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)  # of Debian's sshd, which its service makes
        self.port = free_port()
        (self.dir / "authorized").touch(mode=0o600)
        self.server = None
        self.restart_with_another_key()

    def accept(self, line):
        (self.dir / "authorized").write_text(line)

    def restart_with_another_key(self):
        self.stop()
        (self.dir / "host").unlink(missing_ok=True)
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(self.dir / "host")], check=True)
        options = ["ListenAddress=127.0.0.1", f"Port={self.port}", f"HostKey={self.dir}/host", f"AuthorizedKeysFile={self.dir}/authorized", "StrictModes=no",
                   "PermitRootLogin=prohibit-password", "PasswordAuthentication=no", "UsePAM=no", "PidFile=none"]
        command = ["/usr/sbin/sshd", "-D", "-e", "-f", "/dev/null", *(f"-o{option}" for option in options)]
        self.server = subprocess.Popen(command, stderr=(self.dir / "log").open("a"))
        wait_for(lambda: socket.create_connection(("127.0.0.1", self.port), timeout=1).close() or True)

    def stop(self):
        if self.server:
            self.server.terminate()
            self.server.wait(5)
            self.server = None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
