"""Clients that send HTTP/1.1 byte by byte and HTTP/2 frame by frame, and a frontend for them."""
import collections
import contextlib
import socket
import ssl

import h2.config
import h2.connection
import h2.events

from certificates import certificate
from roost import Murder, Raw

FILE = "/shared/style.css"
Response = collections.namedtuple("Response", "status fields body")


def start_web_cluster(**values):
    """Its frontend .front has a certificate, which the context .tls trusts."""
    m = Murder().start()
    m.create_user("fred")
    cert, key = certificate(m.dir)
    m.tls = ssl.create_default_context(cafile=cert)
    m.front = m.add_frontend({"tls_server_cert": cert, "tls_server_key": key, "loops": 1, **values}, web=True)
    return m


def head(path=FILE, *fields, method="GET", host="mail.test"):
    return "\r\n".join([f"{method} {path} HTTP/1.1", f"Host: {host}", *fields, "", ""])


class Http1(Raw, contextlib.AbstractContextManager):
    def __exit__(self, *_):
        self.close()

    def secure(self, context):
        self.f.close()
        self.s = context.wrap_socket(self.s, server_hostname="127.0.0.1")
        self.f = self.s.makefile("rb")
        return self

    def response(self, has_body=True):
        """The names of its fields are in lower case."""
        status = int(self.line().split()[1])
        fields = {name.lower(): value for name, _, value in (line.partition(": ") for line in iter(self.line, ""))}
        return Response(status, fields, self.read(int(fields.get("content-length", 0)) if has_body else 0))

    def get(self, *args, **options):
        self.send(head(*args, **options))
        return self.response(options.get("method") != "HEAD")

    def is_closed(self):
        with contextlib.suppress(ConnectionResetError):
            return self.read(1) == b""
        return True


class Http2(contextlib.AbstractContextManager):
    """Sends what the test puts into .h2, valid or not."""

    def __init__(self, port, tls=None, settings=None):
        self.s = socket.create_connection(("127.0.0.1", port), 20)
        if tls:
            self.s = tls.wrap_socket(self.s, server_hostname="127.0.0.1")
        self.h2 = h2.connection.H2Connection(h2.config.H2Configuration(
            header_encoding="utf-8", validate_outbound_headers=False, normalize_outbound_headers=False))
        self.h2.initiate_connection()
        self.h2.update_settings(settings or {})
        self.fields, self.bodies, self.ended, self.resets = {}, collections.defaultdict(bytes), set(), {}
        self.goaway = None

    def __exit__(self, *_):
        self.s.close()

    def request(self, path=FILE, *fields, method="GET", end=True):
        stream = self.h2.get_next_available_stream_id()
        self.h2.send_headers(stream, [(":method", method), (":scheme", "http"), (":authority", "mail.test"), (":path", path), *fields], end_stream=end)
        return stream

    def until(self, condition):
        while not condition():
            self.s.sendall(self.h2.data_to_send())
            data = self.s.recv(1 << 16)
            assert data, "the connection was closed"
            for event in self.h2.receive_data(data):
                self.note(event)

    def note(self, event):
        if isinstance(event, (h2.events.ResponseReceived, h2.events.InformationalResponseReceived)):
            self.fields[event.stream_id] = dict(event.headers)
        elif isinstance(event, h2.events.DataReceived):
            self.bodies[event.stream_id] += event.data
            self.h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
        elif isinstance(event, h2.events.StreamEnded):
            self.ended.add(event.stream_id)
        elif isinstance(event, h2.events.StreamReset):
            self.resets[event.stream_id] = event.error_code
        elif isinstance(event, h2.events.ConnectionTerminated):
            self.goaway = event.error_code

    def response(self, stream):
        self.until(lambda: stream in self.ended)
        return Response(int(self.fields[stream][":status"]), self.fields[stream], self.bodies[stream])

    def end(self):
        """The error code with which the server ends the connection."""
        self.until(lambda: self.goaway is not None)
        return self.goaway
