"""Addresses in LDAP beside the registry's aliases, at LMTP and in the socketmap."""
import socket

import pytest

from addresses import AliasSite, AuthClient, exchange, netstring
from mta_queue import mailbox_of
from slapd import Slapd, person


@pytest.fixture(scope="module")
def ldap():
    server = Slapd(entries=[person("cleo", mail="cleo@example.org", userPassword="hers"), person("dora", mail="dora@example.org"),
                            person("eve", mail="eve@example.org", description=["eve@example.org", "team@example.org", "fred@outside.test"]),
                            person("gil", mail="gil@example.org", description=["+One@example.org", "+Two@example.org"])])
    yield server
    server.stop()


@pytest.fixture(scope="module")
def site(ldap):
    m = AliasSite().open({"fred": "backenda"}, account_source="ldap", ldap_uri=ldap.url, ldap_base="dc=example", ldap_filter="(uid=%u)",
                         ldap_forward_attribute="description", defaultdomain="example.org", sasl_mech_list="PLAIN LOGIN")
    m.alias("add", "team@example.org", "fred")
    m.alias("add", "@example.org", "fred")
    yield m
    m.stop()


def test_pipelined_lookups_wait_for_ldap(site):
    with socket.create_connection(("127.0.0.1", site.socketmap), timeout=60) as s:
        replies = exchange(s, b"".join(map(netstring, ["senders cleo@example.org", "aliases eve@example.org", "aliases cleo@example.org"])))
    outside, *targets = replies.pop(1).split(",")
    assert replies == ["OK cleo", "NOTFOUND "] and outside == "OK fred@outside.test" and list(map(mailbox_of, targets)) == ["fred", "eve"]


def test_forwarding_gives_no_right_to_send(site):
    assert site.ask("senders", "eve@example.org") == "OK eve"


def test_delivery_and_login(site):
    message, replies = site.send("eve@example.org", "eve=roost-local@example.org", "cleo+x@example.org")
    assert [code for code, _ in replies] == [451, 250, 250]
    assert [site.copies(message, f"user/{name}") for name in ("eve", "fred", "cleo")] == [1, 1, 1]
    with AuthClient(site.auth) as c:
        assert c.plain("cleo", "hers") == ["OK", "1", "user=cleo"]


def test_forwarding_to_shared_folders(site):
    with site.imap("admin", member=site.front) as admin:
        for name in "One", "Two":
            assert admin.create(name)[0] == admin.setacl(name, "anyone", "p")[0] == "OK"
    message, [(code, _)] = site.send("gil@example.org")
    assert (code, site.copies(message, "One"), site.copies(message, "Two")) == (250, 1, 1)


def test_the_catch_all_waits_while_ldap_is_down(site, ldap):
    assert site.codes("nobody@example.org") == [250]
    site.expect_event("source.server.down")
    ldap.stop()
    try:
        assert site.codes("dora@example.org", "team@example.org", "fred@example.org") == [451, 250, 250]
        assert site.ask("recipients", "dora@example.org").startswith("TEMP")
        assert {site.ask(table, "dora@outside.test") for table in ("aliases", "senders")} == {site.ask("domains", "outside.test")} == {"NOTFOUND"}
        with AuthClient(site.auth) as c:
            assert c.plain("dora")[:3] == ["FAIL", "1", "temp"]
    finally:
        ldap.start()
