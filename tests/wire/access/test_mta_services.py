"""SMTP logins by Dovecot's authentication protocol, and the socketmap of a site without `virtdomains` (docs/reference/mta.md)."""
import contextlib
import re
import socket

import pytest

from addresses import AliasSite, AuthClient, b64, exchange, netstring
from hosts import add_address, own_network
from roost import PASSWORD, free_port, reload, wait_for


def start_cluster():
    rules = dict.fromkeys(["virtdomains", "defaultdomain", "strict_accounts"])  # so that it has no domain records
    return AliasSite(("fred", "bob", "mta"), rules=rules).open({"fred": "backenda"}, lmtp_admins="mta", max_connections_per_user=1)


@pytest.mark.smoke
def test_plain_and_login(m):
    with AuthClient(m.auth) as c, AuthClient(m.dir + "/auth") as local:
        assert [line.split()[:2] for line in c.handshake[:3]] == [["VERSION", "1"], ["MECH", "PLAIN"], ["MECH", "LOGIN"]]
        assert c.plain("Fred") == local.plain("fred") == ["OK", "1", "user=fred"], "the MTA's connection does not count as the user's"
        assert c.ask("AUTH", "2", "LOGIN", "service=smtp")[:2] == ["CONT", "2"]
        assert c.ask("AUTH", "3", "LOGIN", "service=smtp", "resp=")[:2] == ["CONT", "3"]
        assert c.ask("CONT", "2", b64("fred"))[:3] == ["FAIL", "2", "temp"]
        assert c.ask("CONT", "3", b64("bob"))[:2] == ["CONT", "3"]
        assert c.ask("CONT", "3", b64(PASSWORD)) == ["OK", "3", "user=bob"]
        assert c.ask("AUTH", "4", "SCRAM-SHA-256")[:2] == c.ask("AUTH", "4", "PLAIN", "resp=!")[:2] == ["FAIL", "4"]


@pytest.mark.smoke
def test_privileged_accounts_are_no_senders(m):
    with AuthClient(m.auth) as c:
        for user, acts_as in ("admin", ""), ("frontend", ""), ("mta", ""), ("admin", "fred"), ("frontend", "fred"), ("bob", "fred"):
            assert c.plain(user, acts_as=acts_as, client="127.0.0.1") == ["FAIL", "1"], user


@pytest.mark.smoke
def test_failures_count_against_the_client(m):
    with AuthClient(m.auth) as c:
        for i, client in enumerate(["192.0.2.7", "192.0.2.7", "2001:db8::7"]):
            assert c.plain("fred", f"wrong{i}", client=client) == ["FAIL", "1"]
    pattern = r"refused .*protocol=smtp .*address=(\S+:7|\S+\.7) .*of_address=(\d)"
    wait_for(lambda: re.findall(pattern, m.front.login.text()) == [("192.0.2.7", "1"), ("192.0.2.7", "2"), ("2001:db8::7", "1")], "the log lines")


@pytest.mark.smoke
def test_temporary_failures(m):
    with m.imap("bob", member=m.front), AuthClient(m.auth) as c, AuthClient(m.auth, minor=0) as postfix:
        assert c.plain("bob")[:4] == ["FAIL", "1", "temp", "code=temp_fail"]
        assert postfix.plain("bob") == []


@pytest.mark.smoke
def test_protocol_violations_end_the_connection(m):
    for fields in ("USER", "1", "fred"), ("VERSION", "1", "2"), ("AUTH", "1", "PLAIN", "resp=" + "A" * 16384):
        with AuthClient(m.auth) as c:
            assert c.ask(*fields) == []


def test_local_parts_of_other_sites_do_not_match(m):
    m.alias("add", "info", "fred", "x@agency.test")
    m.alias("add", "sales@example.org", "fred@example.org")
    assert m.ask("recipients", "fred@example.org") == "OK fred@example.org", "without domain records, the MTA knows the domains"
    m.roost("domain", "create", "example.org")
    m.wait_for_frontend()
    for table, key in ("recipients", "fred"), ("senders", "fred"), ("senders", "info"), ("aliases", "info"):
        assert (m.ask(table, key + "@example.org")[:2], m.ask(table, key + "@outside.test")) == ("OK", "NOTFOUND")
    assert m.copies(m.send("sales@example.org")[0], "user/fred") == 1
    assert "address of the user" in m.alias("add", "fred@example.org", "info", status=1)
    assert "alias sales@DOMAIN" in m.roost("user", "create", "sales", "--no-password", status=1)


def test_other_hosts_need_mta_networks():
    def answers():
        with socket.create_connection(("192.0.2.1", m.socketmap), timeout=30) as s, contextlib.suppress(OSError):
            return exchange(s, netstring("users fred"))

    with own_network():
        add_address("192.0.2.1")
        m = AliasSite().start()
        try:
            m.socketmap, auth = free_port(), free_port()
            front = m.add_frontend({"socketmap_listen": f"192.0.2.1:{m.socketmap}", "dovecot_auth_listen": f"192.0.2.1:{auth}"})
            with socket.create_connection(("192.0.2.1", auth), timeout=30) as s, contextlib.suppress(ConnectionResetError):
                assert s.recv(100) == b""
            assert not answers()
            reload(front, mta_networks="192.0.2.0/24")
            assert answers()[0].startswith("PERM the maps are")
        finally:
            m.stop()
