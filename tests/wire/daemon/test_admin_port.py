"""The HTTP of admin_listen: hand-written health checks, the port's limits, and its independence of the other loops."""
import contextlib
import socket

import pytest

import threads
from roost import Murder, http, wait_for

CHECK = b"GET /healthz HTTP/1.1\r\n"
UPGRADE = b"GET /trace HTTP/1.1\r\nUpgrade: roost-trace\r\n\r\n"
MAX_HEAD = 32768


@pytest.fixture(scope="module")
def member():
    m = Murder(site=False)
    try:
        yield m.start().first
    finally:
        m.stop()


def send(member, request):
    s = socket.create_connection(("127.0.0.1", member.admin), timeout=60)
    s.sendall(request)
    return s


def response(s):
    """The status and the body. The daemon has to close the connection."""
    with s, s.makefile("rb") as f:
        head, _, body = f.read().partition(b"\r\n\r\n")
    assert b"Content-Type: text/plain" in head
    return int(head.split()[1]), body


@pytest.mark.smoke
def test_metrics_are_served_while_the_sessions_loops_are_stopped(member):
    with threads.stopped(member.process.pid, "loop-"):
        status, page = http(f"127.0.0.1:{member.admin}", "/metrics")
        assert status == 200 and "roost_build_info" in page
        assert response(send(member, b"POST /trace HTTP/1.1\r\n\r\n"))[0] == 401


def test_hand_written_checks_are_accepted(member):
    fields = b"Host:", b"Host: www HTTP/1.0", b"Host: a\r\nHost : b", b"A: b\r\n c", b"Expect: x", b"Content-Length: 5"
    for request in (b"GET /healthz HTTP/1.0\r\n\r\n", b"\n\r\nGET /%68ealthz?a b HTTP/1.1\n\n", (CHECK + b"\r\n") * 2,
                    *(CHECK + field + b"\r\n\r\n" for field in fields)):
        assert response(send(member, request)) == (200, b"ok\n"), request
    assert response(send(member, b"HEAD /role HTTP/1.0\r\n\r\n")) == (200, b"")
    assert response(send(member, b"OPTIONS * HTTP/1.0\r\n\r\n")) == (405, b"only GET is served here\n")


@pytest.mark.parametrize("path", ["/healthz", "/readyz?verbose"])
def test_a_half_closed_connection_gets_its_page(member, path):
    s = send(member, f"GET {path} HTTP/1.0\r\n\r\n".encode())
    s.shutdown(socket.SHUT_WR)
    assert response(s)[0] == 200


def test_malformed_and_long_heads_are_refused(member):
    assert response(send(member, b"GET /healthz\r\n\r\n"))[0] == 400
    assert response(send(member, b"PRI * HTTP/2.0\r\n\r\n"))[0] == 505
    for excess in range(5):
        request = (CHECK + b"A: ").ljust(MAX_HEAD - 4 + excess, b"x") + b"\r\n\r\n"
        assert response(send(member, request))[0] == (431 if excess else 200)


def test_a_client_beyond_the_limit_waits_for_its_turn(member):
    with contextlib.ExitStack() as stack:
        others = [stack.enter_context(send(member, CHECK)) for _ in range(256)]
        last = send(member, CHECK + b"\r\n")
        others[-1].sendall(b"\r\n")
        assert response(others[-1]) == response(last) == (200, b"ok\n")


def test_trace_sessions_are_limited(member):
    with contextlib.ExitStack() as stack:
        for _ in range(32):
            wait_for(lambda: b" 101 " in stack.enter_context(send(member, UPGRADE)).recv(4096), "a session begins")
        assert response(send(member, UPGRADE)) == (503, b"too many traces are running\n")
        assert response(send(member, CHECK + b"\r\n"))[0] == 200
    wait_for(lambda: response(send(member, b"POST /trace HTTP/1.1\r\n\r\n"))[0] == 401, "the sessions have ended")
