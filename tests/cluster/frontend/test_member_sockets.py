"""A frontend reaches the members of its host through UNIX sockets, and uses TCP unless it can trust those."""
import contextlib
import os
import pathlib
import re
import socket
import subprocess
import sys

import pytest

import scratch
from certificates import certificate
from hosts import add_address, own_network
from local import Lmtp
from managesieve import ManageSieve
from pop3 import Pop3
from roost import RESTRICTED, RESTRICTED_PASSWORD, Murder, plain_response, wait_for

NOBODY, ADDRESS = 65534, "192.0.2.9"
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="another account needs root")


def new_cluster(members=("backenda1",), host="127.0.0.1", rules=None, **keys):
    sockets = pathlib.Path(scratch.directory("roost-members."))
    keys = {"member_socket_dir": sockets, "advertised_host": host, **keys}
    m = Murder(users=["fred"], backends={"backenda": list(members)}, sieve=True, limits=keys, rules=rules)
    m.sockets, m.host, m.host_keys = sockets, host, keys
    return m


def start_cluster():
    m = new_cluster().start()
    m.create_user("fred")
    m.add_frontend(m.host_keys)
    return m


def path_of(m, port):
    return m.sockets / f"{m.host}:{port}"


def last_peer(member, protocol, user="fred"):
    """The port of a client at a UNIX socket is 0."""
    return wait_for(lambda: re.findall(rf"{protocol}\.login\.accepted .* user={user} .*peer=(\S+)", member.text()), "the login is logged")[-1]


def uses_socket(m, front=None):
    with contextlib.closing(m.at("fred", front)) as c:
        assert c.cmd("SELECT INBOX")[1].startswith("OK")
    return last_peer(m.first, "imap").endswith(":0")


@contextlib.contextmanager
def moved_away(path):
    away = path.with_name("away")
    path.rename(away)
    try:
        yield away
    finally:
        away.replace(path)


@contextlib.contextmanager
def talk(path):
    """A function that sends a line, and returns the first line of the reply that matches a pattern."""
    with socket.socket(socket.AF_UNIX) as s:
        s.settimeout(20)
        s.connect(str(path))
        with s.makefile("r") as replies:
            def ask(line, last):
                s.sendall(line.encode() + b"\r\n")
                return next(reply for reply in replies if re.match(last, reply))
            yield ask


@pytest.mark.smoke
def test_every_protocol_uses_its_socket(m):
    front, text = m.frontends[0], b"Subject: large\r\n\r\n" + b"0123456789\r\n" * 100_000  # more than a socket's buffer
    with contextlib.closing(Lmtp(f"127.0.0.1:{front.lmtp}")) as lmtp:
        assert lmtp.deliver("s@example.org", ["fred"], text)[0][0] == 250
    assert last_peer(m.first, "lmtp", RESTRICTED) == "127.0.0.1:0"
    with m.imap("fred", member=front, mailbox="INBOX") as c:
        assert c.fetch("1", "BODY.PEEK[]")[1][0][1].endswith(text)
    assert last_peer(m.first, "imap") == "127.0.0.1:0"
    pop3 = Pop3(front.pop3, "fred")
    assert pop3.ok("STAT").startswith("1 ")
    pop3.ok("QUIT")
    assert last_peer(m.first, "pop3") == "127.0.0.1:0"
    with contextlib.closing(ManageSieve(front.sieve, "fred")) as sieve:
        sieve.ok("LISTSCRIPTS")
        # The kernel lists the listener and each accepted connection under the path.
        assert pathlib.Path("/proc/net/unix").read_text().count(f"{path_of(m, m.first.sieve)}\n") > 1


def test_a_missing_or_dead_socket_leads_to_tcp(m):
    path = path_of(m, m.first.imap)
    with moved_away(path), socket.socket(socket.AF_UNIX) as dead:
        assert not uses_socket(m)
        dead.bind(str(path))
        assert not uses_socket(m)
    assert uses_socket(m)


@needs_root
def test_the_socket_of_another_account_gets_nothing(m):
    path = path_of(m, m.first.imap)
    with moved_away(path), socket.socket(socket.AF_UNIX) as other:
        other.bind(str(path))
        # The kernel reports the account that has called listen().
        subprocess.run([sys.executable, "-I", "-S", "-c", "import _socket; _socket.socket(fileno=0).listen()"], stdin=other, user=NOBODY, check=True)
        assert not uses_socket(m)
        other.settimeout(20)
        with other.accept()[0] as c:
            assert c.recv(100) == b""
    assert re.search("net.member_socket.unused .*does not run as the owner", m.frontends[0].text())


@pytest.mark.parametrize("mode", [0o770, 0o1707], ids=["group", "others"])
def test_a_directory_that_others_can_write_is_not_used(m, mode):
    m.sockets.chmod(mode)
    try:
        assert not uses_socket(m)
    finally:
        m.sockets.chmod(0o700)
    assert re.search("net.member_socket.unused .*can write", m.frontends[0].text())


def test_no_socket_stands_for_a_member_of_another_host(m):
    """Otherwise one member could receive the sessions of all servers."""
    assert not uses_socket(m, m.add_frontend({**m.host_keys, "advertised_host": "other.example.org"}))


def test_a_client_of_the_socket_has_no_privileges(m):
    with talk(path_of(m, m.first.lmtp)) as ask:
        ask("LHLO test.example", "250 ")
        assert ask("MAIL FROM:<s@example.org>", r"\d{3} ").startswith("430 4.7.0 authentication")
    with talk(path_of(m, m.first.imap)) as ask:
        assert ask("a SELECT INBOX", "a ").startswith(("a BAD", "a NO"))
        assert not re.search("STARTTLS|-PLUS|EXTERNAL", ask("b CAPABILITY", r"\* CAPABILITY"))
        assert ask(f"c LOGIN fred {m.password}", "c ").startswith("c NO")
        assert ask(f"d AUTHENTICATE PLAIN {plain_response('fred', RESTRICTED, RESTRICTED_PASSWORD)}", "d ").startswith("d NO")


def test_a_session_follows_a_failover_and_a_restarted_member_has_its_socket():
    m = new_cluster(["backenda1", "backenda2"])
    first, second = m.members.values()
    try:
        m.start_pair()
        c = m.at("fred", m.add_frontend(m.host_keys))
        assert c.cmd("SELECT INBOX")[1].startswith("OK")
        first.kill()
        assert c.cmd("UID SEARCH ALL")[1].startswith("OK")
        assert last_peer(second, "imap") == "127.0.0.1:0"
        first.start()
        wait_for(first.has_started, "the member has started")
        with talk(path_of(m, first.imap)) as ask:
            assert ask("a NOOP", r"\* ").startswith("* BYE")
    finally:
        m.stop()


def test_the_socket_takes_the_place_of_tls(tmp_path):
    cert, key = certificate(tmp_path, ADDRESS)
    with own_network():
        add_address(ADDRESS)
        m = new_cluster(host=ADDRESS, rules={"privileged_networks": ADDRESS}, tls_server_cert=cert, tls_server_key=key, tls_client_ca_file=cert)
        m.first.values["imap_listen"] = f"{ADDRESS}:{m.first.imap} 127.0.0.1:{m.first.imap}"
        with m:
            m.create_user("fred")
            m.add_frontend(m.host_keys)
            assert uses_socket(m)
            assert last_peer(m.first, "imap") == f"{ADDRESS}:0"
            path_of(m, m.first.imap).unlink()
            assert not uses_socket(m)  # which works only with TLS
