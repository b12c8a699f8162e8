"""A webhook or OpenTelemetry collector on loopback, which answers as a test tells it."""
import http.server
import json
import ssl
import threading

from roost import http as get, wait_for, without_own_labels


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        r = self.server
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])).decode("utf-8"))
        status = r.status
        r.requests.append((status, self.headers, body))
        if status is None:
            self.rfile.read()
            return
        self.send_response(status)
        for key, value in {"Content-Length": len(r.answer), **r.headers}.items():
            self.send_header(key, value)
        self.end_headers()
        self.wfile.write(r.answer)

    def log_message(self, *_):
        pass


class Receiver(http.server.ThreadingHTTPServer):
    """With .status None it is silent."""

    def __init__(self, status=200, certificate=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.status, self.headers, self.answer, self.requests = status, {}, b"", []
        self.url = f"http{'s' if certificate else ''}://127.0.0.1:{self.server_port}/hush-path"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def events(self, name, **values):
        """Those that a webhook has accepted."""
        return [e for status, _, body in self.requests if status == 200 for e in body if e["event"] == name and values.items() <= e.items()]

    def wait(self, name, **values):
        return wait_for(lambda: self.events(name, **values), f"{name} {values}")[0]


def samples(daemon):
    lines = without_own_labels(get(daemon.values["admin_listen"], "/metrics")[1]).splitlines()
    return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[0] != "#")}
