"""The maps with which the signer rewrites envelope senders and reads authors."""
import socket

import pytest

from addresses import AliasSite, exchange, netstring
from lmtp_commands import say
from roost import Raw, free_port, reload, wait_for

SITE = {"virtdomains": "userid", "defaultdomain": "example.org"}


def start_cluster():
    return AliasSite(("fred",), None, SITE).open({"fred": "backenda"}, **SITE)


def rewritten(m, sender):
    status, address = m.ask("srs", sender).split(" ", 1)
    assert status == "OK", address
    return address


def test_every_frontend_returns_a_bounce_to_the_sender(m):
    address, port = rewritten(m, "Pat+x@example.net"), free_port()
    assert address.startswith("SRS0=") and address.endswith("=example.net=Pat+x@" + m.ask("srs-domain", "").split()[1])
    assert m.ask("aliases", rewritten(m, address)) == "OK Pat+x@example.net", "the site's own address is not wrapped again"
    assert m.ask("aliases", rewritten(m, '"a, b"@example.net')) == 'OK "a, b"@example.net'
    assert m.ask("srs", "a" * 230 + "@example.net") == "NOTFOUND"

    def ask_other():
        with socket.create_connection(("127.0.0.1", port), timeout=30) as s:
            return exchange(s, netstring("aliases " + address))[0]
    m.add_frontend({"socketmap_listen": f"127.0.0.1:{port}", **SITE})
    assert wait_for(lambda: (reply := ask_other())[:4] != "TEMP" and reply, "the second frontend") == "OK Pat+x@example.net"


@pytest.mark.smoke
def test_a_forged_address_does_not_reach_the_catch_all(m):
    m.alias("add", "@example.org", "fred", "all@example.net")
    forged = rewritten(m, "pat@example.net").replace("=pat@", "=sam@")
    assert [m.ask(table, forged) for table in ("aliases", "recipients", "senders")] == ["NOTFOUND"] * 3
    assert m.ask("recipients", "anybody@example.org").startswith("OK")


@pytest.mark.smoke
def test_a_local_copy_has_the_real_sender(m):
    address = rewritten(m, "pat@example.net")
    forged = address.replace("=pat@", "=sam@")
    c = Raw(m.front.lmtp, timeout=90)
    c.reply()
    say(c, "LHLO mta")
    for sender in address, forged:
        codes = [say(c, line)[0] for line in (f"MAIL FROM:<{sender}>", "RCPT TO:<fred@example.org>", "DATA", "Subject: restored\r\n\r\ntext\r\n.")]
        assert codes == [250, 250, 354, 250]
    c.close()
    with m.imap("fred", member=m.front, mailbox="INBOX") as fred:
        paths = [part[1].split()[1].decode() for part in fred.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (Return-Path)])")[1] if isinstance(part, tuple)]
    assert paths == ["<pat@example.net>", f"<{forged}>"]


@pytest.mark.smoke
def test_authors_are_read_only_from_unambiguous_fields(m):
    assert m.ask("authors", '"boss@example.org" <fred@example.org>, (c@d) ann@example.org') == "OK fred@example.org\nann@example.org"
    for field in "", "Fred", "boss@example.org <fred@example.org>", "<fred@example.org boss@example.org>":
        assert m.ask("authors", field) == "NOTFOUND", field


@pytest.mark.smoke
def test_bounces_return_from_each_domain_that_the_site_has_had(m):
    addresses = [rewritten(m, "pat@example.net")]
    for domain in "example.com", "example.edu":
        m.roost("domain", "create", domain, "-C", m.config)
        reload(m.front, site_domain=domain)
        addresses.append(rewritten(m, "pat@example.net"))
        assert addresses[-1].endswith(f"@{domain}") and m.ask("srs-domain", "") == f"OK {domain}"
    assert [m.ask("aliases", address) for address in addresses] == ["OK pat@example.net"] * 3
    assert m.ask("aliases", addresses[0].replace("@example.org", "@foreign.example")) == "NOTFOUND"
    assert [m.ask("aliases", address.replace("=pat@", "=sam@")) for address in addresses[1:]] == ["NOTFOUND"] * 2
    reload(m.front, site_domain=None)
