"""An ACME server (Let's Encrypt's pebble) that validates at a test cluster's own address, whatever name is asked for. Every second nonce is refused."""
import contextlib
import json
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import urllib.request

from certificates import CA_EXTENSIONS
from orca import wait_for


def _openssl(*args):
    subprocess.run(["openssl", *args], check=True, capture_output=True)


class Resolver(threading.Thread):
    """A recursive DNS server for the master. pebble-challtestsrv has the answers, but says that it does no recursion, and libc ignores such a server."""

    def __init__(self, address, server):
        super().__init__(daemon=True)
        self.socket, self.server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM), server
        self.socket.bind(address)

    def run(self):
        while True:
            question, client = self.socket.recvfrom(4096)
            if not question:
                return
            with contextlib.suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as to_server:
                to_server.settimeout(2)
                to_server.sendto(question, self.server)
                answer = bytearray(to_server.recv(4096))
                answer[3] |= 0x80  # recursion is available
                self.socket.sendto(answer, client)

    def end(self):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as last:
            last.sendto(b"", self.socket.getsockname())
        self.join(5)
        self.socket.close()


class Pebble:
    """with Pebble(cluster) as acme: …; cluster.toml needs acme.settings(). The cluster's proxies get ports 80 and 443, which authorities ask.
    account_keys: key identifiers with their HMAC keys, one of which a new account needs. dns_server: ADDRESS:PORT of a real one, in place
    of pebble's own; then no nonce is refused, since lego gives up after a few. queued: for many concurrent orders, see _start_queue()."""

    def __init__(self, cluster, http_port=80, account_keys=None, dns_server=None, queued=False):
        self.dns_server, self.queued = dns_server, queued
        self.address, self.http_port, self.account_keys = cluster.address, http_port, account_keys
        cluster.ports.update(http=80, https=443)
        self.dir = tempfile.mkdtemp(prefix="orca-pebble-")
        os.chmod(self.dir, 0o755)
        self.ca = f"{self.dir}/ca.pem"
        self.directory = f"https://{self.address}:14000/dir"
        self.processes = []

    def __enter__(self):
        self._certificate()
        listen = f"{self.address}:{14001 if self.queued else 14000}"
        config = {"listenAddress": listen, "managementListenAddress": f"{self.address}:15000", "certificate": f"{self.dir}/server.pem",
                  "privateKey": f"{self.dir}/server.key", "httpPort": self.http_port, "tlsPort": 443, "ocspResponderURL": "", "externalAccountBindingRequired": bool(self.account_keys), "externalAccountMACKeys": self.account_keys or {}}
        with open(f"{self.dir}/config.json", "w") as f:
            json.dump({"pebble": config}, f)
        dns = f"{self.address}:8053"
        self._start("pebble-challtestsrv", "-defaultIPv4", self.address, "-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", "", "-management",
                    f"{self.address}:8055", "-dns01", dns)
        self.resolver = Resolver((self.address, 8054), (self.address, 8053))
        self.resolver.start()
        self._start("pebble", "-config", f"{self.dir}/config.json", "-strict", "-dnsserver", self.dns_server or dns)
        wait_for(self.root, 10, message="pebble")
        if self.queued:
            self._start_queue(listen)
        return self

    def _start_queue(self, server):
        """HAProxy passes on one request at a time, because concurrent requests can deadlock pebble 2.4.

        Its Authz handler locks an authorization and then the store, and FindValidAuthorization locks them in the opposite order."""
        with open(f"{self.dir}/haproxy.cfg", "w") as f:
            f.write(f"""
                global
                    maxconn 200
                listen acme
                    mode http
                    timeout client 60s
                    timeout connect 10s
                    timeout queue 60s
                    timeout server 60s
                    bind {self.address}:14000 ssl crt {self.dir}/server.pem
                    server pebble {server} ssl ca-file {self.ca} maxconn 1
                \n""")
        os.symlink("server.key", f"{self.dir}/server.pem.key")

        self._start("haproxy", "-f", f"{self.dir}/haproxy.cfg")
        wait_for(lambda: self._get(self.directory), 10, message="HAProxy")

    def _certificate(self):
        """Of the server itself: a root and a certificate for its address."""
        new_key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
        _openssl("req", "-x509", *CA_EXTENSIONS, *new_key, "-keyout", f"{self.dir}/ca.key", "-out", self.ca, "-subj", "/CN=test", "-days", "2")
        _openssl("req", *new_key, "-keyout", f"{self.dir}/server.key", "-out", f"{self.dir}/server.csr", "-subj", "/CN=pebble")
        with open(f"{self.dir}/names", "w") as f:
            f.write(f"subjectAltName=IP:{self.address}")
        _openssl("x509", "-req", "-in", f"{self.dir}/server.csr", "-CA", self.ca, "-CAkey", f"{self.dir}/ca.key", "-CAcreateserial", "-out", f"{self.dir}/server.pem", "-days", "2",
                 "-extfile", f"{self.dir}/names")

    def _start(self, *command):
        log = open(f"{self.dir}/log", "a")  # the process keeps it
        env = {**os.environ, "PEBBLE_WFE_NONCEREJECT": "0" if self.dns_server else "50", **({"PEBBLE_AUTHZREUSE": "0"} if self.dns_server else {}), "PEBBLE_VA_NOSLEEP": "1"}
        self.processes.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=env))
        log.close()

    def settings(self, *more):
        """For cluster.toml, with these lines in [acme]."""
        return "\n".join(['[cluster]\nname = "test"\n[proxy]\nhttp_port = 80\nhttps_port = 443\n[acme]\nemail = "ops@example.com"', f'directory = "{self.directory}"',
                          f'ca_file = "{self.ca}"', f'resolver = "{self.dns_server or self.address + ":8054"}"', *more, ""])

    def dns(self, command, **what):
        """Changes the answers of this server's DNS: dns("add-a", host="a.test.", addresses=["127.0.0.1"])."""
        urllib.request.urlopen(f"http://{self.address}:8055/{command}", json.dumps(what).encode(), timeout=5).close()

    def dns_hook(self):
        """A program for [acme] dns_hook that sets records in this server's DNS."""
        path = f"{self.dir}/dns-hook"
        with open(path, "w") as f:
            f.write('#!/usr/bin/python3\nimport json, sys, urllib.request\n'
                    'what = {"host": sys.argv[2] + ".", "value": sys.argv[3]}\n'
                    f'url = "http://{self.address}:8055/" + ("set-txt" if sys.argv[1] == "present" else "clear-txt")\n'
                    'urllib.request.urlopen(url, json.dumps(what).encode(), timeout=5)\n')
        os.chmod(path, 0o755)
        return path

    def root(self):
        """The certificate that its own are signed with: for clients."""
        return self._get(f"https://{self.address}:15000/roots/0")

    def _get(self, url):
        with urllib.request.urlopen(url, context=ssl.create_default_context(cafile=self.ca), timeout=2) as answer:
            return answer.read().decode()

    def __exit__(self, *_):
        self.resolver.end()
        for process in self.processes:
            process.terminate()
            process.wait(10)
        shutil.rmtree(self.dir, ignore_errors=True)
