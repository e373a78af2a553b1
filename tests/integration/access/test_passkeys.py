"""Passkey responses that a browser would never send, and the algorithms that Chromium's virtual authenticator does not choose."""
import base64
import hashlib
import json
import os

import pytest
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa

from accounts.person import Person
from orca import Cluster

PRESENT, VERIFIED, SYNCED, ATTESTED = 0x01, 0x04, 0x18, 0x40
ES256, EDDSA, RS256 = -7, -8, -257


@pytest.fixture(scope="module")
def c():
    with Cluster() as cluster:
        yield cluster


def generate(algorithm):
    """Returns a COSE key (RFC 9053, RFC 8230) and its signing function."""
    if algorithm == ES256:
        key = ec.generate_private_key(ec.SECP256R1())
        point = key.public_key().public_numbers()
        return bytes.fromhex(f"a5010203262001215820{point.x:064x}225820{point.y:064x}"), lambda data: key.sign(data, ec.ECDSA(hashes.SHA256()))
    if algorithm == EDDSA:
        key = ed25519.Ed25519PrivateKey.generate()
        return bytes.fromhex("a4010103272006215820") + key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw), key.sign
    key = rsa.generate_private_key(65537, 2048)
    return bytes.fromhex(f"a401030339010020590100{key.public_key().public_numbers().n:0512x}2143010001"), lambda data: key.sign(data, padding.PKCS1v15(), hashes.SHA256())


def encode(**fields):
    return {name: base64.b64encode(value).decode() for name, value in fields.items()}


class Authenticator:
    def __init__(self, person, algorithm=ES256):
        self.person, self.algorithm, self.id = person, algorithm, os.urandom(16)
        self.public_key, self.sign = generate(algorithm)

    def data(self, ceremony, attested, hostname=None, flags=PRESENT | VERIFIED | SYNCED, count=0, **overrides):
        c = self.person.cluster
        challenge = base64.urlsafe_b64encode(self.person.request("POST", "session/challenge").json()["challenge"].encode()).decode().rstrip("=")
        client = {"type": ceremony, "challenge": challenge, "origin": f"http://{c.address}:{c.ports['api']}", **overrides}
        return json.dumps(client).encode(), hashlib.sha256((hostname or c.address).encode()).digest() + bytes([flags | attested]) + count.to_bytes(4, "big")

    def registration(self, **faults):
        client, data = self.data("webauthn.create", ATTESTED, **faults)
        return {"algorithm": self.algorithm, **encode(client_data=client, authenticator_data=data + bytes(16) + b"\0\x10" + self.id + self.public_key)}

    def assertion(self, **faults):
        client, data = self.data("webauthn.get", 0, **faults)
        return encode(id=self.id, client_data=client, authenticator_data=data, signature=self.sign(data + hashlib.sha256(client).digest()))

    def log_in(self, **faults):
        return self.person.request("POST", "session/passkey", self.assertion(**faults))


@pytest.mark.parametrize("algorithm", [ES256, EDDSA, RS256])
def test_an_assertion_without_a_counter_works_once(c, algorithm):
    person = Person(c, f"user{algorithm}")
    key = Authenticator(person, algorithm)
    assert person.accept(passkey=key.registration()).status == 200

    assertion = key.assertion()
    assert [person.request("POST", "session/passkey", assertion).status for _ in range(2)] == [200, 401]
    assert key.log_in().status == 200
    key.sign = generate(algorithm)[1]
    assert "signature is invalid" in key.log_in().text


def test_invalid_responses_are_rejected(c):
    anna = Person(c, "anna")
    key = Authenticator(anna)
    faults = [{"origin": "https://evil.test"}, {"origin": f"http://{c.address}:1"}, {"crossOrigin": True}, {"hostname": "evil.test"}, {"flags": PRESENT},
              {"flags": VERIFIED}, {"challenge": "MS4yLjM"}, {"type": "payment.get"}]
    for fault in faults:
        assert anna.accept(passkey=key.registration(**fault)).status in (400, 403), fault
    assert anna.accept(passkey=key.registration()).status == 200
    assert Person(c, "bob").accept(passkey=key.registration()).status == 409

    for fault in faults:
        assert key.log_in(**fault).status in (400, 401, 403), fault
    other_port = {"Orca-Page": "1", "Host": f"{c.address}:1"}
    assert c.api("POST", "/api/v1/session/passkey", key.assertion(**faults[1]), token=None, headers=other_port).status == 403
    assert [key.log_in(count=count).status for count in (5, 5, 0, 6)] == [200, 401, 401, 200]


def test_a_password_cannot_replace_a_required_passkey(c):
    carl = Person(c, "carl")
    key = Authenticator(carl)
    assert carl.accept().status == 200 and carl.request("POST", "account/passkeys", {"passkey": key.registration()}).status == 200
    c.ctl("user", "update", "carl", "--second-factor", "required")
    assert "log in with your passkey" in carl.log_in().text and not carl.is_logged_in()

    assert key.log_in().status == 200
    [passkey] = carl.request("GET", "account").json()["user"]["passkeys"]
    assert carl.request("DELETE", f"account/passkeys/{passkey['id']}").status == 409
    c.ctl("user", "update", "carl", "--second-factor", "optional")
    assert carl.request("DELETE", f"account/passkeys/{passkey['id']}").status == 200 and key.log_in().status == 401
