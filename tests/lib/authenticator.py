"""Second factors in software, which behave like a browser with a passkey and like an authenticator app."""
import base64
import hashlib
import json
import os
import struct
import time

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.twofactor.totp import TOTP

from api import Api

ES256, EDDSA, RS256 = -7, -8, -257
HOST = "mail.example.org"
PRESENT, HAS_KEY = 0x01, 0x40


def base64url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def cbor(value):
    """Of the integers, bytes and maps in a COSE key."""
    def head(major, n):
        return bytes([major << 5 | n]) if n < 24 else bytes([major << 5 | 24, n]) if n < 256 else struct.pack(">BH", major << 5 | 25, n)
    if isinstance(value, int):
        return head(0, value) if value >= 0 else head(1, -1 - value)
    if isinstance(value, bytes):
        return head(2, len(value)) + value
    return head(5, len(value)) + b"".join(cbor(key) + cbor(item) for key, item in value.items())


class Passkey:
    def __init__(self, algorithm=ES256):
        self.algorithm, self.id = algorithm, os.urandom(32)
        if algorithm == ES256:
            self.key, self.scheme = ec.generate_private_key(ec.SECP256R1()), [ec.ECDSA(hashes.SHA256())]
            point = self.key.public_key().public_numbers()
            self.cose = {1: 2, 3: algorithm, -1: 1, -2: point.x.to_bytes(32, "big"), -3: point.y.to_bytes(32, "big")}
        elif algorithm == EDDSA:
            self.key, self.scheme = ed25519.Ed25519PrivateKey.generate(), []
            self.cose = {1: 1, 3: algorithm, -1: 6, -2: self.key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)}
        else:
            self.key, self.scheme = rsa.generate_private_key(65537, 2048), [padding.PKCS1v15(), hashes.SHA256()]
            self.cose = {1: 3, 3: algorithm, -1: self.key.public_key().public_numbers().n.to_bytes(256, "big"), -2: b"\1\0\1"}

    @staticmethod
    def data(challenge, host=HOST, flags=PRESENT, **client):
        """The data of the browser, and that of the authenticator."""
        client = {"type": "webauthn.get", "challenge": base64url(challenge.encode()), "origin": "https://" + host, **client}
        return json.dumps(client).encode(), hashlib.sha256(host.encode()).digest() + bytes([flags, 0, 0, 0, 0])

    def enrolment(self, offer, **changes):
        client, own = self.data(offer["challenge"], **{"type": "webauthn.create", "flags": PRESENT | HAS_KEY, **changes})
        own += bytes(16) + struct.pack(">H", len(self.id)) + self.id + cbor(self.cose)
        return {"kind": "passkey", "name": "key",
                "passkey": {"client_data": base64url(client), "authenticator_data": base64url(own), "algorithm": self.algorithm}}

    def proof(self, request, **changes):
        client, own = self.data(request["challenge"], **changes)
        signature = self.key.sign(own + hashlib.sha256(client).digest(), *self.scheme)
        return {"passkey": {"id": base64url(self.id), "client_data": base64url(client), "authenticator_data": base64url(own), "signature": base64url(signature)}}


class App:
    def __init__(self, secret=None):
        self.secret = secret

    def code(self, ahead=0):
        """The code for the time that is AHEAD seconds from now."""
        return TOTP(base64.b32decode(self.secret), 6, hashes.SHA1(), 30).generate(time.time() + ahead).decode()

    def enrolment(self, offer):
        self.secret = offer["secret"]
        return {"kind": "totp", "name": "phone", "secret": self.secret, "code": self.code()}

    def proof(self, request=None):
        """The next code, because the enrolment has used the current one."""
        return {"code": self.code(30)}


def session_of(address, response):
    assert response.status < 300, response
    return Api(address, {"Cookie": response.headers["Set-Cookie"].split(";")[0]})


class Person:
    """Uses the login form at ADDRESS. `factor` is their latest one, and `codes` are their recovery codes."""

    def __init__(self, address, name, password):
        self.address, self.name, self.password, self.factor, self.codes = address, name, password, None, []

    def send(self, proof=None, path="/login", at=None):
        return Api(at or self.address).request("POST", path, {"name": self.name, "password": self.password, **(proof or {})})

    def request(self, at=None):
        """The server's request for a second factor."""
        r = self.send(at=at)
        assert r.status == 401 and "Set-Cookie" not in r.headers, r
        return r.json["second_factor"]

    def prove(self, path="/login", at=None):
        return self.send(self.factor and self.factor.proof(self.request(at)), path, at)

    def log_in(self):
        return session_of(self.address, self.prove())

    def confirmed(self, session):
        return Api(self.address, {**session.headers, "Roost-Confirmation": self.prove("/login/confirmation").json["ticket"]})

    def enrol(self, factor):
        """Returns the session that continues. FACTOR gets its `factor_id`."""
        session = self.confirmed(self.log_in())
        r = session.request("POST", "/login/factors", factor.enrolment(session.get("/login/factor-offer")))
        assert r.status == 201, r
        self.factor, factor.factor_id, self.codes = factor, r.json["id"], r.json["recovery_codes"] or self.codes
        return session_of(self.address, r) if "Set-Cookie" in r.headers else session
