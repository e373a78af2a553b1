"""This member's etcd. Patroni reaches it on loopback; other members need a certificate that follows from POSTGRES_MEMBER_KEY."""
import base64
import dataclasses
import hashlib
import json
import secrets
import shutil
import ssl
import subprocess
from typing import Any

from .guards import EtcdState, Facts
from .settings import RUN, VOLUME, Failure, Settings, derived
from .tools import request, run, write

LOCAL_PORT, PEER_PORT, TLS_PORT = 2379, 2380, 2381
ED25519_KEY_HEAD = bytes.fromhex("302e020100300506032b657004220420")  # PKCS #8, before the 32 bytes of the key
CA, CERTIFICATE, KEY = (str(RUN / name) for name in ("ca.crt", "member.crt", "member.key"))


def make_certificates(name: str) -> None:
    ca_key = RUN / "ca.key"
    ca_key.write_bytes(ED25519_KEY_HEAD + derived("certificate authority"))
    common = ("openssl", "req", "-x509", "-config", "/dev/null", "-not_before", "20200101000000Z", "-not_after", "21200101000000Z",
              "-addext", "subjectKeyIdentifier=hash")
    run(*common, "-key", str(ca_key), "-subj", "/O=members", "-addext", "basicConstraints=critical,CA:true", "-addext", "keyUsage=keyCertSign", "-out", CA)
    run(*common, "-newkey", "ed25519", "-noenc", "-keyout", KEY, "-subj", f"/O={name}", "-CA", CA, "-CAkey", str(ca_key),
        "-addext", f"subjectAltName=DNS:{name}", "-addext", "authorityKeyIdentifier=keyid", "-out", CERTIFICATE)
    ca_key.unlink()


def peer_url(name: str) -> str:
    return f"https://{name}:{PEER_PORT}"


def token_of(founders: dict[str, str]) -> str:
    return hashlib.sha256(json.dumps(founders, sort_keys=True).encode()).hexdigest()


def is_healthy() -> bool:
    return request("127.0.0.1", LOCAL_PORT, "/health")[0] == 200


def knows_database(service: str) -> bool:
    status, body = request("127.0.0.1", LOCAL_PORT, "/v3/kv/range", {"key": base64.b64encode(f"/service/{service}/initialize".encode()).decode()})
    if status != 200:
        raise Failure("waiting for etcd quorum")
    return any(one.get("value") for one in body.get("kvs", []))


def _call(host: str, path: str, body: dict[str, Any]) -> Any:
    tls = ssl.create_default_context(cafile=CA)
    tls.load_cert_chain(CERTIFICATE, KEY)
    status, answer = request(host, TLS_PORT, f"/v3/cluster/member/{path}", body, timeout=10, tls=tls)
    if status != 200:
        raise Failure(f"waiting for etcd on {host} to accept this member: {answer.get('message') if isinstance(answer, dict) else answer}")
    return answer


class Etcd:
    def __init__(self, settings: Settings) -> None:
        self.name = settings.name
        self.folder = VOLUME / "etcd" / settings.name  # a volume that another service takes over gets a new etcd
        self.state = EtcdState("")
        self.load()

    def load(self) -> None:
        try:
            state = EtcdState(**json.loads((self.folder / "state.json").read_text()))
        except (FileNotFoundError, ValueError):
            return self.discard()
        if state.token and not any(self.folder.glob("member/wal/*.wal")):
            return self.discard()
        self.state = state

    def discard(self) -> None:
        if self.folder.exists():
            shutil.rmtree(self.folder)
        self.folder.mkdir(mode=0o700, parents=True)
        self._store(EtcdState(secrets.token_hex(16)))

    def _store(self, state: EtcdState) -> None:
        write(self.folder / "state.json", json.dumps(dataclasses.asdict(state)))
        self.state = state

    def found(self, founders: dict[str, str]) -> "subprocess.Popen[bytes]":
        self._store(EtcdState(self.state.nonce, token_of(founders), founders))
        return self._start(sorted(founders), "new")

    def join(self, through: Facts) -> "subprocess.Popen[bytes]":
        """Under a new id: a member must not vote again after it has forgotten its votes."""
        url = peer_url(self.name)
        members = _call(through.name, "list", {})["members"]
        mine = [one for one in members if url in one["peerURLs"]]
        if mine and mine[0].get("name"):
            _call(through.name, "remove", {"ID": mine.pop()["ID"]})
        if not mine:
            members = _call(through.name, "add", {"peerURLs": [url]})["members"]
        self._store(EtcdState(self.state.nonce, through.etcd.token, through.etcd.founders))
        return self._start([one["peerURLs"][0].removeprefix("https://").rpartition(":")[0] for one in members], "existing")

    def resume(self) -> "subprocess.Popen[bytes]":
        return self._start([self.name], "existing")  # etcd has the members in its data

    def _start(self, names: list[str], state: str) -> "subprocess.Popen[bytes]":
        options = {
            "name": self.name, "data-dir": self.folder, "log-level": "error", "auto-compaction-retention": "1h", "snapshot-count": 1000,
            "initial-cluster": ",".join(f"{name}={peer_url(name)}" for name in names), "initial-cluster-state": state,
            "initial-cluster-token": self.state.token, "initial-advertise-peer-urls": peer_url(self.name),
            "listen-peer-urls": f"https://0.0.0.0:{PEER_PORT}", "advertise-client-urls": f"https://{self.name}:{TLS_PORT}",
            "listen-client-urls": f"http://127.0.0.1:{LOCAL_PORT},https://0.0.0.0:{TLS_PORT}",
            "experimental-peer-skip-client-san-verification": "true",  # a member's name does not lead to the address that it sends from
        }
        for side in ("", "peer-"):
            options |= {f"{side}cert-file": CERTIFICATE, f"{side}key-file": KEY, f"{side}trusted-ca-file": CA, f"{side}client-cert-auth": "true"}
        return subprocess.Popen(["etcd", *(f"--{name}={value}" for name, value in options.items())])
