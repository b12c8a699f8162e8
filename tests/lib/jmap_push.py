"""Clients for JMAP's EventSource and WebSocket, and a push service on loopback."""
import base64
import collections
import contextlib
import errno
import hmac
import json
import os
import queue
import select
import socket
import ssl
import struct
import threading
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from certificates import certificate
from http_wire import Http1
from jmap import USING
from roost import wait_for

Event = collections.namedtuple("Event", "name data id")
Post = collections.namedtuple("Post", "fields body")
TEXT, CLOSE, PING, PONG = 1, 8, 9, 10


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def from_base64url(text):
    return base64.urlsafe_b64decode(text + "==")


def state_of(client, type, account=None):
    return client.call(f"{type}/get", accountId=account or client.account, ids=[])["state"]


def request_ticket(client):
    return json.loads(client.http("POST", "/jmap/ws/ticket").body)["value"]


class Follower:
    """For a class with change(), which returns the member `changed` of the next StateChange."""

    def until_current(self, client, type="Email", account=None):
        """Read until the state that TYPE has now is reported."""
        state = state_of(client, type, account)
        while self.change().get(account or client.account, {}).get(type) != state:
            pass


class EventSource(Follower, contextlib.AbstractContextManager):
    def __init__(self, client, types="*", closeafter="no", ping=0, last_id=None, ticket=None):
        """A TICKET replaces the credentials."""
        self.connection = HTTPConnection("127.0.0.1", client.frontend.http, timeout=30)
        self.connection.request("GET", f"/jmap/eventsource?types={types}&closeafter={closeafter}&ping={ping}" + (f"&ticket={ticket}" if ticket else ""),
                                headers={**({} if ticket else {"Authorization": client.authorization}), **({"Last-Event-ID": last_id} if last_id else {})})
        self.response = self.connection.getresponse()

    def __exit__(self, *_):
        self.response.close()
        self.connection.close()

    def event(self):
        """None after the last."""
        fields = dict(line.decode().rstrip("\n").split(": ", 1) for line in iter(lambda: self.response.readline() or b"\n", b"\n"))
        return Event(fields.get("event"), json.loads(fields.get("data", "null")), fields.get("id")) if fields else None

    def change(self):
        event = self.event()
        assert (event.name, event.data["@type"]) == ("state", "StateChange")
        return event.data["changed"]


class WebSocket(Follower, Http1):
    """.handshake is the server's response. A field whose value is None is omitted."""

    def __init__(self, client, query="", **fields):
        super().__init__(client.frontend.http)
        fields = {"Authorization": client.authorization, "Connection": "keep-alive, Upgrade", "Upgrade": "websocket", "Sec_WebSocket_Version": "13",
                  "Sec_WebSocket_Key": "dGhlIHNhbXBsZSBub25jZQ==", "Sec_WebSocket_Protocol": "chat, jmap", **fields}
        self.handshake = self.get("/jmap/ws" + query, *(f"{name.replace('_', '-')}: {value}" for name, value in fields.items() if value is not None))

    def send_frame(self, opcode, data=b"", is_final=True, size=None):
        size = len(data) if size is None else size
        length = bytes([0x80 | size]) if size < 126 else struct.pack("!BH", 0xfe, size) if size < 65536 else struct.pack("!BQ", 0xff, size)
        mask = os.urandom(4)
        masked = int.from_bytes(data, "big") ^ int.from_bytes((mask * (len(data) // 4 + 1))[:len(data)], "big")
        self.send(bytes([0x80 * is_final | opcode]) + length + mask + masked.to_bytes(len(data), "big"))

    def frame(self):
        first, size = self.read(2)
        assert first & 0xf0 == 0x80 and size < 0x80
        return first & 0xf, self.read(size if size < 126 else int.from_bytes(self.read(2 if size == 126 else 8), "big"))

    def put(self, type, **members):
        self.send_frame(TEXT, json.dumps({"@type": type, **members}).encode())

    def message(self):
        opcode, data = self.frame()
        assert opcode == TEXT, data
        return json.loads(data)

    def echo(self, **members):
        """The next message after a request for Core/echo."""
        self.put("Request", **{"using": USING, "methodCalls": [["Core/echo", {}, "0"]], **members})
        return self.message()

    def change(self):
        self.last = self.message()
        assert self.last["@type"] == "StateChange"
        return self.last["changed"]

    def close_status(self):
        opcode, data = self.frame()
        assert opcode == CLOSE and self.is_closed()
        return int.from_bytes(data[:2], "big")


class Endpoint(Follower):
    """A URL of a PushService. Its next responses are the (status, fields) in .replies, and then 201. They wait for .is_open."""

    def __init__(self, url, has_keys):
        self.url, self.posts, self.replies, self.is_open = url, queue.Queue(), [], threading.Event()
        self.is_open.set()
        self.key, self.auth = ec.generate_private_key(ec.SECP256R1()), os.urandom(16)
        self.point = self.key.public_key().public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)
        self.keys = {"p256dh": base64url(self.point), "auth": base64url(self.auth)} if has_keys else None

    def decrypt(self, body):
        def derive(salt, secret, info):
            return hmac.digest(hmac.digest(salt, secret, "sha256"), info + b"\1", "sha256")
        salt, sender = body[:16], body[21:86]
        shared = self.key.exchange(ec.ECDH(), ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), sender))
        material = derive(self.auth, shared, b"WebPush: info\0" + self.point + sender)
        cipher = AESGCM(derive(salt, material, b"Content-Encoding: aes128gcm\0")[:16])
        return cipher.decrypt(derive(salt, material, b"Content-Encoding: nonce\0")[:12], body[86:], None).removesuffix(b"\2")

    def message(self):
        self.last = self.posts.get(timeout=30)
        return json.loads(self.decrypt(self.last.body) if self.keys else self.last.body)

    def change(self):
        message = self.message()
        assert message["@type"] == "StateChange"
        return message["changed"]

    def create(self, client, **properties):
        """The response of PushSubscription/set for the creation id "p"."""
        wait_for(lambda: client.responses(("PushSubscription/get", {}))[0][0] != "error", "the VAPID key has reached the master")
        return client.call("PushSubscription/set", create={"p": {"deviceClientId": "phone", "url": self.url, "keys": self.keys, **properties}})

    def subscribe(self, client, **properties):
        """Create a subscription, whose id becomes .id, and verify it."""
        self.id = self.create(client, **properties)["created"]["p"]["id"]
        assert client.call("PushSubscription/set", update={self.id: {"verificationCode": self.message()["verificationCode"]}})["updated"]
        return self


class PushHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        endpoint = self.server.endpoints[int(self.path[1:])]
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status, fields = endpoint.replies.pop(0) if endpoint.replies else (201, {})
        endpoint.posts.put(Post(self.headers, body))
        endpoint.is_open.wait(30)
        self.send_response(status)
        for name, value in {**fields, "Content-Length": "0"}.items():
            self.send_header(name, value)
        self.end_headers()

    def log_message(self, *_):
        pass


class PushService(ThreadingHTTPServer):
    """A backend with the keys in .values sends to it. .connections counts those that it has accepted."""

    def __init__(self, directory):
        super().__init__(("127.0.0.1", 0), PushHandler)
        cert, key = certificate(directory)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(cert, key)
        self.endpoints, self.connections = [], 0
        self.origin = f"https://127.0.0.1:{self.server_port}"
        self.values = {"jmap_push_networks": "127.0.0.1", "jmap_push_ca_file": cert, "jmap_push_contact": "mailto:postmaster@example.org"}
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def get_request(self):
        s, peer = super().get_request()
        self.connections += 1
        return self.tls.wrap_socket(s, server_side=True, do_handshake_on_connect=False), peer

    def handle_error(self, *_):
        """A backend that stops closes its connections abruptly."""

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    @contextlib.contextmanager
    def occupy_ipv6(self):
        """Listen at the same port of ::1, which "localhost" also names, and require that no connection arrives there."""
        try:
            listener = socket.create_server(("::1", self.server_port), family=socket.AF_INET6)
        except OSError as e:
            if e.errno not in (errno.EAFNOSUPPORT, errno.EADDRNOTAVAIL):
                raise
            yield
            return
        with listener:
            yield
            poll = select.poll()
            poll.register(listener, select.POLLIN)
            assert not poll.poll(0)

    def endpoint(self, has_keys=False):
        self.endpoints.append(Endpoint(f"{self.origin}/{len(self.endpoints)}", has_keys))
        return self.endpoints[-1]
