"""Limits on connections per address and per user, the login deadline, and the reserve of descriptors."""
import base64
import contextlib
import json
import re
import resource
import select

import pytest

from receiving import Receiving
from roost import OPEN_BACKENDS, PASSWORD, Raw, free_port, http, metric, reload, wait_for
from watched import WatchedMurder, get, problems

BALANCER = "127.0.0.77"
GREETINGS = {"imap": "* OK", "pop3": "+OK", "sieve": '"IMPLEMENTATION"'}
# The limits concern users' own logins, which the backends of a new site refuse.
at_each_role = pytest.mark.parametrize("murder, role", [(None, "frontend"), (OPEN_BACKENDS, "backend")], indirect=["murder"], scope="module",
                                       ids=["frontend", "backend"])


def start_cluster(rules=None):
    cluster = WatchedMurder(["backenda"], 0, sieve=True, rules=rules)
    backend, cluster.imaps = cluster.pair()[0], free_port()
    assert cluster.imap("admin", member=backend).create("user/fred")[0] == "OK"
    front = cluster.add_frontend({"tls_server_cert": cluster.dir + "/tls.pem", "tls_server_key": cluster.dir + "/tls.pem",
                                  "imaps_listen": f"127.0.0.1:{cluster.imaps}"})
    cluster.roles = {"backend": backend, "frontend": front}
    return cluster


@contextlib.contextmanager
def configured(daemon, **values):
    """Yields a function that opens connections, which are closed afterwards."""
    before = dict(daemon.values)
    daemon.values.update({"login_trusted_networks": "127.0.0.3", "proxy_protocol_networks": BALANCER,
                          "proxy_protocol_services": "imap pop3 sieve lmtp", **values})
    reload(daemon)
    with contextlib.ExitStack() as stack:
        def connect(service, source="127.0.0.1"):
            is_local = source.startswith("127.")
            c = Raw(getattr(daemon, service) if isinstance(service, str) else service, source=source if is_local else BALANCER)
            stack.callback(c.close)
            if not is_local:
                c.send(f"PROXY TCP6 {source} ::1 999 143\r\n")
            return c
        yield connect
    daemon.values = before
    reload(daemon)
    wait_for(lambda: not any(json.loads(get(daemon, "/status.json")[1])[s + "_sessions"] for s in ("imap", "pop3", "managesieve")),
             "the sessions have ended")


def log_in(c, service, user="fred", acts_as=""):
    """Returns the answer."""
    plain = base64.b64encode(f"{acts_as}\0{user}\0{PASSWORD}".encode()).decode()
    line = c.line()
    while service == "sieve" and line not in ("OK", ""):
        line = c.line()
    c.send({"imap": f"a AUTHENTICATE PLAIN {plain}", "pop3": f"AUTH PLAIN {plain}", "sieve": f'AUTHENTICATE "PLAIN" "{plain}"'}[service] + "\r\n")
    return c.line().removeprefix("a ").lstrip("+")


def refusals(daemon, limit):
    return metric(daemon, f'roost_connections_refused_total{{limit="{limit}"}}')


@at_each_role
def test_an_address_is_limited_until_it_logs_in(m, role):
    daemon = m.roles[role]
    before = refusals(daemon, "max_connections_per_address")
    with configured(daemon, max_connections_per_address=3) as connect:
        for _ in range(4):
            last = connect("imap", "127.0.0.2")
            assert log_in(last, "imap").startswith("OK")
        for service in "pop3", "sieve":
            assert connect(service, "127.0.0.2").line().startswith(GREETINGS[service])
        assert last.cmd("UNAUTHENTICATE")[1].startswith("OK")
        for service, greeting in GREETINGS.items():
            refused = connect(service, "127.0.0.2")
            assert re.search(r'\(max_connections_per_address\)"?$', refused.line()) and refused.line() == ""
            assert connect(service, "127.0.0.4").line().startswith(greeting)
            assert all(connect(service, "127.0.0.3").line().startswith(greeting) for _ in range(2)), "a trusted network"
        assert connect("lmtp", "127.0.0.2").line().startswith("220")
        assert refusals(daemon, "max_connections_per_address") == before + 3
        last.close()
        wait_for(lambda: connect("imap", "127.0.0.2").line().startswith("* OK"), "its place is free again")


def test_a_prefix_behind_a_balancer_is_one_address(m):
    with configured(m.roles["frontend"], max_connections_per_address=2) as connect:
        clients = "2001:db8:0:1::1", "2001:db8:0:1::2", "2001:db8:0:2::1", "2001:db8:0:1:ffff::3"
        assert [connect("imap", client).line()[:4] for client in clients] == ["* OK", "* OK", "* OK", "* BY"]


def test_frontends_and_proxies_are_exempt(m):
    backend = next(d for d in m.members.values() if d is not m.roles["backend"])
    with configured(backend, max_connections_per_address=1) as connect:
        first_lines = [connect("imap").line() for _ in range(3)]
        assert not any("per_address" in line for line in first_lines), "the frontend has never logged in at this member"
    with configured(m.roles["frontend"], max_connections_per_address=1) as connect:
        assert log_in(connect("imap", "127.0.0.5"), "imap", "frontend", "fred").startswith("OK")
        assert all(connect("imap", "127.0.0.5").line().startswith("* OK") for _ in range(3))


@at_each_role
def test_a_user_is_limited_across_protocols(m, role):
    daemon = m.roles[role]
    with configured(daemon, max_connections_per_user=3) as connect:
        held = {service: connect(service) for service in GREETINGS}
        assert all(log_in(c, service).startswith("OK") for service, c in held.items())
        for service, code in ("imap", "NO [UNAVAILABLE]"), ("pop3", "-ERR [SYS/TEMP]"), ("sieve", "NO (TRYLATER)"):
            answer = log_in(connect(service), service)
            assert answer.startswith(code) and "max_connections_per_user" in answer
        assert refusals(daemon, "max_connections_per_user") == 3
        for account, acts_as in ("bob", ""), ("admin", "fred"), ("frontend", "fred"):
            assert log_in(connect("imap"), "imap", account, acts_as).startswith("OK")
        held["sieve"].send("UNAUTHENTICATE\r\n")
        assert held["sieve"].line().startswith("OK")
        assert log_in(connect("imap"), "imap").startswith("OK")
        daemon.values["max_connections_per_user"] = 0
        reload(daemon)
        assert log_in(connect("imap"), "imap").startswith("OK")


def test_the_defaults_leave_room_and_a_full_port_is_reported(m):
    front = m.roles["frontend"]
    with configured(front, max_connections=10) as connect:
        assert [log_in(connect("imap"), "imap")[:2] for _ in range(6)] == ["OK"] * 5 + ["NO"]
        assert [connect("pop3", "127.0.0.6").line()[:3] for _ in range(6)] == ["+OK"] * 5 + ["-ER"]
        wait_for(lambda: "(max_connections)" in connect("imap", "127.0.0.3").line(), "the port is full")
        assert "imap_listen" in problems(front)["connections_full", front.name]
    wait_for(lambda: ("connections_full", front.name) not in problems(front), "the problem ends")


def test_the_status_port_answers_without_descriptors(m):
    front = m.roles["frontend"]
    before = resource.prlimit(front.process.pid, resource.RLIMIT_NOFILE)
    with configured(front) as connect:
        resource.prlimit(front.process.pid, resource.RLIMIT_NOFILE, (160, before[1]))
        try:
            wait_for(lambda: "(LimitNOFILE)" in connect("imap", "127.0.0.3").line(), "mail clients are refused")
            assert connect("lmtp").line().startswith("220")
            wait_for(lambda: "(LimitNOFILE)" in connect("lmtp").line(), "MTAs are refused")
            assert http(f"127.0.0.1:{front.admin}", "/healthz")[0] == 200
            wait_for(lambda: "lmtp_listen" in problems(front)["connections_full", front.name], "the status shows it")
        finally:
            resource.prlimit(front.process.pid, resource.RLIMIT_NOFILE, before)


def keep_talking(talkers):
    """TALKERS maps connections to what each sends repeatedly. Returns all that each has received when it is closed."""
    received, remaining = dict.fromkeys(talkers, b""), set(talkers)

    def all_are_closed():
        for c in list(remaining):
            try:
                c.send(talkers[c])
                data = c.s.recv(65536) if select.select([c.s], [], [], 0)[0] else None
            except OSError:
                data = b""
            received[c] += data or b""
            if data == b"":
                remaining.remove(c)
        return not remaining
    wait_for(all_are_closed, "the deadlines have passed")
    return received


@at_each_role
def test_commands_do_not_renew_the_deadline(m, role):
    daemon = m.roles[role]
    commands = {"imap": "a NOOP\r\n", "pop3": "CAPA\r\n", "sieve": "NOOP\r\n", "lmtp": "RSET\r\n"}
    with configured(daemon, **{f"{service}_login_timeout_s": 2 for service in commands}) as connect:
        user, local_mta, former_user = connect("imap"), connect("lmtp"), connect("sieve")
        assert log_in(user, "imap").startswith("OK") and log_in(former_user, "sieve").startswith("OK")
        former_user.send("UNAUTHENTICATE\r\n")
        strangers = {service: connect(service, "2001:db8::9") for service in commands}
        talkers = {former_user: "NOOP\r\n", **{strangers[service]: command for service, command in commands.items()}}
        if role == "frontend":
            handshake = connect(m.imaps)
            handshake.send(b"\x16\x03\x01\x3f\x00")  # a record of 16 kB, which then arrives byte by byte
            talkers[handshake] = b"\x01"
        received = keep_talking(talkers)
        for service, c in strangers.items():
            assert f"{service}_login_timeout_s".encode() in received[c].splitlines()[-1]
        assert metric(daemon, "roost_login_timeouts_total") == len(talkers)
        assert user.cmd("NOOP")[1].startswith("OK")
        local_mta.send("NOOP\r\n")
        assert [local_mta.reply()[0] for _ in range(2)] == [220, 250]


def test_csync_and_trace_have_a_deadline():
    cluster = Receiving(["fred"], imap_login_timeout_s=2, trace_login_timeout_s=2)
    try:
        cluster.start()
        cluster.wait_receiving()
        member, plain = cluster.first, base64.b64encode(f"\0admin\0{PASSWORD}".encode()).decode()
        with contextlib.ExitStack() as stack:
            def connect(port, text, awaited):
                c = stack.enter_context(contextlib.closing(Raw(port)))
                c.send(text)
                assert any(line.startswith(awaited) for line in iter(c.line, "")), awaited
                return c
            upgrade = "GET /trace HTTP/1.1\r\nHost: x\r\nUpgrade: roost-trace\r\n\r\n"
            replicator = connect(member.csync, f"AUTHENTICATE PLAIN {plain}\r\n", "OK logged in")
            tracer = connect(member.admin, upgrade, "Upgrade:")
            tracer.send(f"AUTH PLAIN {plain}\r\n")
            assert [tracer.line(), tracer.line()] == ["", "+OK"]
            silent, talking = connect(member.csync, "", "* OK"), connect(member.admin, upgrade, "Upgrade:")
            assert b"(trace_login_timeout_s)" in keep_talking({talking: "START\r\n"})[talking].splitlines()[-1]
            assert "(imap_login_timeout_s)" in silent.line() and silent.line() == ""
            replicator.send("NOOP\r\n")
            tracer.send("QUIT\r\n")
            assert replicator.line().startswith("OK") and tracer.line() == "+OK"
    finally:
        cluster.stop()
