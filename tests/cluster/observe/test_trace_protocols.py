"""How `roost trace` reaches a daemon: POST /trace, TLS from another host, and the line protocol of release 0.2.0.

The cluster runs in a network namespace of its own, in which REMOTE is a second address of the loopback device."""
import base64
import contextlib
import json
import shutil
import socket
import ssl
import subprocess

import pytest

from certificates import certificate
from hosts import add_address, own_network
from local import Lmtp
from roost import PASSWORD, ROOST, Daemon, Murder, reload, wait_for

REMOTE = "10.99.0.1"
TERM = b"name traced@x\r\n"
TUNNEL = b"CONNECT trace.roost.invalid:443 HTTP/1.1\r\n\r\n"


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    with own_network():
        add_address(REMOTE)
        cert, key = certificate(tmp_path_factory.mktemp("tls"), REMOTE)
        m = Murder(users=["fred"], limits={"search_index": "no", "tls_server_cert": cert, "tls_server_key": key}, site=False)
        disk = shutil.disk_usage(m.dir)
        if disk.free < min(disk.total / 5, 2 << 30):
            pytest.skip("the record pauses on a disk that is nearly full")
        m.cert = cert
        m.first.values["admin_listen"] = f"{REMOTE}:{m.first.admin} 127.0.0.1:{m.first.admin}"
        m.start().create_user("fred")
        with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as c:
            c.deliver("ann@example.org", ["fred"], b"Message-ID: <traced@x>\r\n\r\ntext\r\n")
        yield m
        m.stop()


@contextlib.contextmanager
def reloaded(daemon, **values):
    before = dict(daemon.values)
    reload(daemon, **values)
    yield
    daemon.values = before
    reload(daemon)


def trace(m, **values):
    """The state of the only host, its reason, and the events that were found."""
    tool = Daemon(m.dir, "tool", "tool", {**{k: v for k, v in m.first.values.items() if k.startswith("mupdate_")}, "mupdate_authname": "admin", **values})
    tool.write()
    done = subprocess.run([ROOST, "trace", "--json", "traced@x", "-C", tool.config], capture_output=True, text=True, timeout=90)
    result = json.loads(done.stdout)
    host, = result["hosts"]
    assert done.returncode == (0 if host["state"] == "answered" else 3), done
    return host["state"], host.get("why"), [e["event"] for e in result["events"]]


def head(user="admin", password=PASSWORD, length=len(TERM), expect="Expect: 100-continue\r\n"):
    credentials = f"Authorization: Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}\r\n" if user else ""
    return f"POST /trace HTTP/1.1\r\nHost: x\r\n{credentials}Content-Length: {length}\r\n{expect}\r\n".encode()


def read_head(s):
    text = b""
    while not text.endswith(b"\r\n\r\n") and (byte := s.recv(1)):
        text += byte
    return text.decode()


def connect(m, host="127.0.0.1", tls=False):
    s = socket.create_connection((host, m.first.admin), timeout=60)
    if not tls:
        return s
    s.sendall(TUNNEL)
    assert read_head(s).startswith("HTTP/1.1 200")
    return ssl.create_default_context(cafile=m.cert).wrap_socket(s, server_hostname=host)


def exchange(s, request, body=TERM):
    """The status, the head and the body of the final response. BODY is sent only if the daemon asks for it."""
    with s:
        s.sendall(request)
        response = read_head(s)
        if response.startswith("HTTP/1.1 100"):
            s.sendall(body)
            response = read_head(s)
        length = int(response.partition("Content-Length: ")[2].split()[0])
        with s.makefile("rb") as f:
            return int(response.split()[1]), response, f.read(length)


@pytest.mark.parametrize("host,tls", [("127.0.0.1", False), (REMOTE, True)])
def test_only_an_administrators_request_is_served(m, host, tls):
    status, fields, body = exchange(connect(m, host, tls), head())
    assert status == 200 and "Roost-Lost: 0\r\nRoost-Cut: no\r\n" in fields and b"mail.message.delivered" in body
    refused = m.first.text().count("login.attempt.refused")
    for request in head(user=None), head(user="fred"), head(password="wrong"):
        status, fields, body = exchange(connect(m, host, tls), request)
        assert status == 401 and 'WWW-Authenticate: Basic realm="Roost trace"' in fields and b"traced@x" not in body
    wait_for(lambda: m.first.text().count("login.attempt.refused") == refused + 2, "both failed logins are logged")


def test_malformed_requests_are_rejected(m):
    too_many = b"".join(b"name %d\n" % i for i in range(4097))
    for body in b"what\r\n", too_many, b"name " + b"x" * 20000:
        assert exchange(connect(m), head(length=len(body)), body)[0] == 400
    assert exchange(connect(m), head(expect=""))[0] == 400
    assert exchange(connect(m, tls=True), head(length="many"))[0] == 411
    assert exchange(connect(m, tls=True), b"GET /metrics HTTP/1.1\r\n\r\n")[0] == 400
    assert exchange(connect(m, tls=True), b"POST /trace HTTP/1.1\r\nX: ".ljust(16384, b"x"))[0] == 431
    assert exchange(connect(m), f"CONNECT 127.0.0.1:{m.first.imap} HTTP/1.1\r\nHost: x\r\n\r\n".encode())[0] == 405


def test_a_tunnel_without_a_complete_request_gets_408(m):
    with reloaded(m.first, trace_login_timeout_s=3), connect(m, tls=True) as silent, connect(m, tls=True) as slow:
        slow.sendall(b"POST /trace HTTP/1.1\r\n")
        assert read_head(silent).split()[1] == read_head(slow).split()[1] == "408"


def test_another_host_needs_verified_tls(m, tmp_path):
    answered = ("answered", None, ["mail.message.delivered"])
    assert exchange(connect(m, REMOTE), head())[::2] == (403, b"a password is accepted only over TLS\n")
    assert trace(m, tls_client_ca_file=m.cert) == answered
    # The tool may use plain text, but the daemon does not accept it.
    assert trace(m, tls_client_ca_file=m.cert, allowplaintext="yes") == answered
    state, why, events = trace(m, tls_client_ca_file=certificate(tmp_path, REMOTE)[0])
    assert state == "failed" and "certificate" in why and not events
    with reloaded(m.first, allowplaintext="yes"):
        assert trace(m, allowplaintext="yes") == answered
        assert trace(m)[0] == "failed"
    state, why, _ = trace(m, tls_client_ca_file=m.cert, mupdate_authname="frontend")
    assert state == "failed" and why.endswith("says: wrong name or password, or not one of admins")


def test_every_kind_of_request_waits_for_the_lookup_of_admin_networks(m):
    """The C library resolves these names without DNS: 10.99.1 is REMOTE. Each new value causes a lookup."""
    requests = {b"GET /healthz HTTP/1.0\r\n\r\n": 200, TUNNEL: 200, b"GET /trace HTTP/1.1\r\nUpgrade: roost-trace\r\n\r\n": 101, head(): 100}
    for request, admitted in requests.items():
        for names, status in ("10.99.2 10.99.1", admitted), ("10.99.2", 403):
            with reloaded(m.first, admin_networks=names, allowplaintext="yes"), connect(m, REMOTE) as s:
                s.sendall(request)
                assert read_head(s).startswith(f"HTTP/1.1 {status} ")


def test_the_line_protocol_works_at_both_ends(m):
    """Without PLAIN the daemon cannot check Basic credentials, so the tool does what it does with release 0.2.0."""
    with reloaded(m.first, sasl_mech_list="LOGIN SCRAM-SHA-256"):
        assert exchange(connect(m), head())[0] == 501
        assert trace(m, tls_client_ca_file=m.cert) == ("answered", None, ["mail.message.delivered"])
        state, why, _ = trace(m)
        assert state == "failed" and "certificate" in why


def test_failed_logins_are_throttled_across_connections(m):
    with reloaded(m.first, login_delay_ms=600000, login_delay_max_ms=600000, login_trusted_networks="::1"), contextlib.ExitStack() as stack:
        refused = m.first.text().count("login.attempt.refused")
        stack.enter_context(connect(m)).sendall(head(password="first"))
        wait_for(lambda: m.first.text().count("login.attempt.refused") > refused, "the failure is counted")
        stack.enter_context(reloaded(m.first, login_delay_max_ms=1000))  # attempts no longer wait for the end of this pause
        for i in range(4):
            stack.enter_context(connect(m)).sendall(head(password=f"guess{i}"))
        wait_for(lambda: "login.attempt.turned_away" in m.first.text(), "further attempts are not checked")
        assert m.first.text().count("login.attempt.refused") == refused + 1
