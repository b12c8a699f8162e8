"""A frontend's HTTP ports: pages, framing, HTTP/2, limits, balancers and the takeover by another process."""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import socket
import ssl

import pytest
from h2.errors import ErrorCodes
from h2.events import ConnectionTerminated
from h2.settings import SettingCodes

from http_wire import FILE, Http1, Http2, head, start_web_cluster
from roost import ROOT, metric, reload, status, wait_for

WEB = pathlib.Path(ROOT, "src/web")
CONTENT = (WEB / FILE[1:]).read_bytes()
BALANCER = "127.0.0.41"
RESPONSES = "roost_frontend_http_responses_total"


def start_cluster():
    return start_web_cluster(proxy_protocol_networks=BALANCER, proxy_protocol_services="http https api", http_max_body="32K")


@contextlib.contextmanager
def configured(m, **values):
    before = {key: m.front.values.get(key) for key in values}
    reload(m.front, **values)
    yield
    reload(m.front, **before)


def from_another_host(port, client="192.0.2.7"):
    c = Http1(port, source=BALANCER)
    c.send(f"PROXY TCP4 {client} 192.0.2.1 4711 80\r\n")
    return c


def offering(m, *protocols):
    context = ssl.create_default_context(cafile=m.front.values["tls_server_cert"])
    context.set_alpn_protocols(protocols)
    return context


def test_every_file_is_served_at_its_port(m):
    types = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
    with Http1(m.front.api) as admin, Http1(m.front.http) as user:
        for file in WEB.glob("*/*"):
            for c, folder in (admin, "console"), (user, "account"):
                r = c.get(f"/{file.relative_to(WEB)}")
                if file.parent.name in (folder, "shared"):
                    assert (r.status, r.body) == (200, file.read_bytes()), f"{file} must be listed in src/web/meson.build"
                    assert r.fields["content-type"].startswith(types[file.suffix])
                else:
                    assert r.status == 404
        for path in "/shared/../console/index.html", "/shared/%2e%2e/meson.build", "/shared/", "/meson.build":
            assert user.get(path).status == 404


def test_pages_have_a_strict_policy(m):
    with Http1(m.front.api) as admin, Http1(m.front.http) as user:
        for c, path, folder in (admin, "/?x=1", "console"), (user, "/account/", "account"):
            r = c.get(path)
            assert r.body == (WEB / folder / "index.html").read_bytes()
            assert {"default-src 'none'", "script-src 'self'", "frame-ancestors 'none'"} < set(r.fields["content-security-policy"].split("; "))
            assert (r.fields["x-content-type-options"], r.fields["referrer-policy"]) == ("nosniff", "no-referrer")
        assert user.get("/").fields["location"] == user.get("/account").fields["location"] == "/account/"


def test_methods_and_conditions(m):
    with Http1(m.front.http) as c:
        r = c.get(method="HEAD")
        assert int(r.fields["content-length"]) == len(CONTENT)
        assert c.get(FILE, f'If-None-Match: "x", W/{r.fields["etag"]}')[::2] == (304, b"")
        assert c.get(FILE, 'If-None-Match: "x"')[::2] == (200, CONTENT)
        r = c.get(method="DELETE")
        assert (r.status, r.fields["allow"], r.fields["content-type"]) == (405, "GET, HEAD", "application/problem+json")
        assert json.loads(r.body).keys() == {"type", "title", "status", "detail"}


def test_pipelined_requests_with_bodies(m):
    smuggled = head("/smuggled")
    with Http1(m.front.http) as c:
        c.send(head(FILE, f"Content-Length: {len(smuggled)}") + smuggled + "\r\n"
               + head(FILE, "Transfer-Encoding: chunked") + f"{len(smuggled):x}\r\n{smuggled}\r\n0\r\n\r\n" + head("/"))
        c.s.shutdown(socket.SHUT_WR)
        assert [c.response().status for _ in range(3)] == [200, 200, 307]
        assert c.is_closed()


def test_continue_and_close(m):
    with Http1(m.front.http) as c, Http1(m.front.http) as old:
        assert c.get(FILE, "Content-Length: 2", "Expect: 100-continue", "Connection: close").status == 100
        c.send("{}")
        old.send(f"GET {FILE} HTTP/1.0\r\n\r\n")
        for one in c, old:
            assert one.response().body == CONTENT and one.is_closed()


@pytest.mark.parametrize("request_head, code", [
    (head(FILE, "Content-Length: 5", "Transfer-Encoding: chunked") + "0\r\n\r\n", 400),
    (head(FILE, "Transfer-Encoding: gzip, chunked"), 501),
    (head(FILE, "Content-Length: 32769", "Expect: 100-continue"), 413),
    (head(FILE, "Transfer-Encoding: chunked") + "8001\r\n", 413),
    (head("/" * 9000), 414),
    (head(FILE, "Cookie: " + "x" * 40000), 431),
    ("\x16\x03\x01", 400),
], ids=range(7))
def test_a_refusal_ends_the_connection(m, request_head, code):
    refusals = metric(m.front, "roost_frontend_http_refusals_total")
    with Http1(m.front.http) as c:
        c.send(request_head + head())
        r = c.response()
        assert (r.status, json.loads(r.body)["status"], r.fields["connection"]) == (code, code, "close")
        assert c.is_closed()
    assert metric(m.front, "roost_frontend_http_refusals_total") == refusals + 1


def test_tls_and_alpn(m):
    for port in m.front.https, m.front.api:
        with Http1(port).secure(offering(m, "http/1.1")) as c, Http2(port, offering(m, "http/1.1", "h2")) as c2:
            assert (c.s.selected_alpn_protocol(), c2.s.selected_alpn_protocol()) == ("http/1.1", "h2")
            assert c.get().body == c2.response(c2.request()).body == CONTENT
    with Http1(m.front.imap) as c:
        c.cmd("STARTTLS")
        assert c.secure(offering(m, "h2")).s.selected_alpn_protocol() is None


def test_other_hosts_are_sent_to_https(m):
    f = m.front
    for port, host, path, location in [(f.http, f"mail.test:{f.http}", "/account/?a=b", f"https://mail.test:{f.https}/account/?a=b"),
                                       (f.http, "[2001:db8::1]", "/", "https://[2001:db8::1]/"),
                                       (f.api, "mail.test:8443", "/", "https://mail.test:8443/")]:
        with from_another_host(port) as c:
            assert c.get(path, host=host).fields["location"] == location
            assert c.get(FILE, "X-Forwarded-Proto: https").status == 200
    for port in f.https, f.api:
        with from_another_host(port).secure(m.tls) as c:
            assert c.get().status == 200


def test_connections_per_address(m):
    with configured(m, max_connections_per_address=1), from_another_host(m.front.http, "192.0.2.8") as first:
        assert first.get().status == 307
        assert status(m.front)["http_connections"] >= 1
        for port in m.front.http, m.front.api:
            with from_another_host(port, "192.0.2.8") as c:
                assert c.line() == "HTTP/1.1 503 Too Many Connections (max_connections_per_address)"


def test_deadlines(m):
    def trickle(start, piece):
        """The connection is never idle."""
        with Http1(m.front.http) as c:
            c.send(start)
            wait_for(lambda: not c.is_unanswered() or c.send(piece), "the deadline", pause=0.1)
            return c.response().status == 408 and c.is_closed()

    def stay_silent(port, start=""):
        with Http1(port) as c:
            c.send(start)
            return c.f.read().endswith(CONTENT if start.startswith("GET") else b"")

    def send_no_body():
        with Http2(m.front.http) as c:
            return c.response(c.request(method="POST", end=False)).status == 408

    def only_ping():
        def is_ended():
            c.h2.ping(b"12345678")
            c.s.sendall(c.h2.data_to_send())
            return not (data := c.s.recv(1 << 16)) or any(isinstance(e, ConnectionTerminated) for e in c.h2.receive_data(data))

        with Http2(m.front.http, settings={SettingCodes.INITIAL_WINDOW_SIZE: 0}) as c:
            c.request()
            return wait_for(is_ended, "the end", pause=0.1)

    with configured(m, http_request_timeout_s=1, http_idle_timeout_s=2), concurrent.futures.ThreadPoolExecutor(10) as pool:
        clients = [pool.submit(*client) for client in [
            (trickle, "GET /", "a"), (trickle, head(FILE, "Content-Length: 9999"), "a"), (send_no_body,), (only_ping,),
            (stay_silent, m.front.http), (stay_silent, m.front.https), (stay_silent, m.front.api), (stay_silent, m.front.http, "PRI"),
            (stay_silent, m.front.http, head())]]
        assert all([client.result() for client in clients])


def test_a_client_that_never_reads_holds_little_memory(m):
    count = 3000
    before = metric(m.front, RESPONSES)
    with Http1(m.front.http) as c:
        c.send(head() * count)
        wait_for(lambda: metric(m.front, "roost_frontend_buffered_bytes") >= 200_000, "the output is full")
        with Http1(m.front.http) as other:
            assert other.get().status == 200
        assert metric(m.front, "roost_frontend_buffered_bytes") < 600_000 and metric(m.front, RESPONSES) < before + count
        assert all(c.response().body == CONTENT for _ in range(count))


def test_bodies_count_against_the_memory_budget(m):
    with Http1(m.front.http) as c, Http2(m.front.http) as c2:
        c.send(head(FILE, "Content-Length: 30001") + "x" * 30000)
        stream = c2.request(end=False)
        for _ in range(2):
            c2.h2.send_data(stream, b"x" * 15000)
        c2.s.sendall(c2.h2.data_to_send())
        wait_for(lambda: metric(m.front, "roost_frontend_inflight_octets") >= 60000, "both bodies are counted")
    wait_for(lambda: metric(m.front, "roost_frontend_inflight_octets") == 0, "they are released")
    with configured(m, max_inflight="1M", maxmessagesize="64K", http_max_body="2M"), Http1(m.front.http) as c:
        with contextlib.suppress(ConnectionError):
            c.send(head(FILE, "Content-Length: 2000000") + "x" * 2000000)
        r = c.response()
        assert r.status == 503 and "max_inflight" in json.loads(r.body)["detail"]


def test_http2_holds_requests_back_while_windows_are_closed(m):
    with Http2(m.front.http, settings={SettingCodes.INITIAL_WINDOW_SIZE: 0}) as c:
        before = metric(m.front, RESPONSES)
        streams = [c.request() for _ in range(100)]
        c.until(lambda: len(c.fields) * len(CONTENT) >= 256 * 1024)
        assert metric(m.front, RESPONSES) - before == len(c.fields) < 100
        assert c.h2.remote_settings.max_concurrent_streams == 100
        c.h2.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: 65535})
        assert all(c.response(stream).body == CONTENT for stream in streams)


def test_http2_refuses_single_streams(m):
    with Http2(m.front.http) as c:
        assert c.response(c.request(FILE, *[("x", "y")] * 101)).status == 431
        assert c.response(c.request(FILE, ("host", "other.test"))).status == 400
        assert c.response(c.request(FILE, ("content-length", "32769"), end=False)).status == 413
        large = c.request(FILE, ("expect", "100-continue"), end=False)
        c.until(lambda: large in c.fields)
        for _ in range(3):
            c.h2.send_data(large, b"x" * 16000)
        assert c.response(large).status == 413
        ambiguous = [c.request(FILE, ("transfer-encoding", "chunked")), c.request(FILE, ("content-length", "1")), c.request(FILE, ("x", "a\r\nb: c"))]
        c.until(lambda: set(ambiguous) < c.resets.keys())
        assert [c.resets[s] for s in (large, *ambiguous)] == [ErrorCodes.NO_ERROR] + [ErrorCodes.PROTOCOL_ERROR] * 3
        assert c.response(c.request(method="HEAD"))[::2] == (200, b"")


def test_http2_ends_a_connection_that_resets_many_streams(m):
    with Http2(m.front.http) as c:
        for _ in range(300):
            c.h2.reset_stream(c.request(end=False))
        assert c.end() == ErrorCodes.ENHANCE_YOUR_CALM


def test_http2_ends_a_connection_that_expands_its_fields(m):
    with Http2(m.front.http) as c:
        c.request(FILE, *[("x", "y" * 4000)] * 100)
        with pytest.raises((AssertionError, ConnectionResetError)):
            c.end()
    wait_for(lambda: "more than 128 KiB of fields" in m.front.text(), "the log line")


def test_a_successor_takes_the_ports_over(m):
    old = m.front
    with Http1(old.http) as c, Http2(old.api) as c2, Http1(old.api) as unfinished:
        assert c.get().status == c2.response(c2.request()).status == 200
        assert unfinished.get(FILE, "Content-Length: 1", "Expect: 100-continue").status == 100
        m.front = m.frontends[0] = old.successor()
        vars(m.front).update(vars(old), log=os.path.join(m.dir, "successor.log"))
        m.front.start()
        wait_for(lambda: "role.drain.begun" in old.text(), "the takeover")
        unfinished.send("x")
        for r in c.get(), unfinished.response():
            assert (r.status, r.fields["connection"]) == (200, "close")
        assert c2.response(c2.request()).status == 200
        assert c2.end() == ErrorCodes.NO_ERROR
    assert old.process.wait(30) == 0
    for port in old.https, old.api:
        with Http1(port).secure(m.tls) as c:
            assert c.get().status == 200


def test_a_stop_answers_unfinished_requests(m):
    with Http1(m.front.http) as c, Http2(m.front.http) as c2, Http1(m.front.api) as silent:
        assert c.get(FILE, "Content-Length: 1", "Expect: 100-continue").status == 100
        stream = c2.request(FILE, ("expect", "100-continue"), end=False)
        c2.until(lambda: stream in c2.fields)
        assert m.front.stop() == 0
        assert c.response().status == c2.response(stream).status == 503
        assert silent.is_closed()
    m.front.start()
    wait_for(m.front.has_started, "it serves again")
