"""The login process creates the account of a user in LDAP. Its answer reaches the frontend before the directory's report of that account."""
import contextlib
import http.client
import re
import time

import pytest

from addresses import AliasSite, AuthClient
from api import basic
from managesieve import ManageSieve
from pop3 import Pop3
from relay import Relay
from roost import PASSWORD, Daemon, Raw, free_port, status, wait_for
from slapd import Slapd, person

USERS = "direct", "ann", "ben", "detail", "selects", "lists", "appends", "pop", "sieve", "smtp", "jmap", "dav", "cutoff"


class LateChanges(Relay):
    """Leads to the directory, and delays its reports of mailboxes and accounts."""

    def passed(self, data):
        if re.search(rb"MAILBOX|RESERVE|\* XREG ", data):
            time.sleep(0.2)
        return data


@pytest.fixture(scope="module")
def site():
    with contextlib.ExitStack() as cleanup:
        ldap = Slapd(entries=[*(person(name, mail=f"{name}@example.org", userPassword=PASSWORD) for name in USERS),
                              person("bob", mail="robert@example.org"),
                              person("team", mail="team@example.org", description=["fred@example.org", "ann@example.org", "ben@example.org"])])
        cleanup.callback(ldap.stop)
        m = AliasSite(sieve=True)
        m.relay = LateChanges(m.mupdate_port)
        cleanup.callback(m.relay.close)
        cleanup.callback(m.stop)
        m.http = free_port()
        m.open({"fred": "backenda"}, account_source="ldap", ldap_uri=ldap.url, ldap_base="dc=example", ldap_filter="(uid=%u)",
               ldap_forward_attribute="description", defaultdomain="example.org", sasl_mech_list="PLAIN", http_listen=f"127.0.0.1:{m.http}")
        # Only the frontend is restarted, so the login process keeps its direct connection.
        assert Daemon.stop(m.front) == 0
        m.front.values["mupdate_port"] = m.relay.port
        m.front.start()
        wait_for(lambda: (page := status(m.front))["ready"] and not page["loading"], "the frontend has both copies")
        yield m


@pytest.mark.parametrize("address, users", [("direct", ["direct"]), ("detail+news", ["detail"]), ("team", ["fred", "ann", "ben"])])
def test_the_first_message_reaches_every_recipient(site, address, users):
    message, [(code, text)] = site.send(f"{address}@example.org")
    assert code == 250, text
    assert [site.copies(message, f"user/{name}") for name in users] == [1] * len(users)


def test_no_inbox_is_awaited_for_a_user_with_a_local_password(site):
    assert site.codes("robert@example.org") == [550]


@pytest.mark.parametrize("user, command, expected", [("selects", "SELECT INBOX", "0 EXISTS"), ("lists", 'LIST "" *', "INBOX"),
                                                     ("appends", "APPEND INBOX {8+}\r\na: b\r\n\r\n", "APPENDUID")])
def test_the_first_imap_session_has_an_inbox(site, user, command, expected):
    with contextlib.closing(Raw(site.front.imap).login(user)) as client:
        lines, done = client.cmd(command)
    assert done.startswith("OK") and expected in "".join([*lines, done])


def test_the_first_pop3_session(site):
    assert not Pop3(site.front.pop3, "pop").many("LIST")


def test_the_first_managesieve_session(site):
    assert not ManageSieve(site.front.sieve, "sieve").names()


def test_the_first_smtp_login(site):
    with AuthClient(site.auth) as client:
        assert client.plain("smtp")[0] == "OK"
    assert site.ask("senders", "smtp@example.org") == "OK smtp"


@pytest.mark.parametrize("user, method, path, expected", [("jmap", "GET", "/jmap/session", 200), ("dav", "PROPFIND", "/dav/calendars/user/dav/", 207)])
def test_the_first_http_request(site, user, method, path, expected):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.http, timeout=60)) as client:
        client.request(method, path, headers={**basic(user, PASSWORD), "Depth": "1"})
        response = client.getresponse()
        assert response.status == expected, response.read()


def test_mail_waits_while_only_the_login_process_reaches_the_directory(site):
    site.relay.move(1)
    assert site.codes("cutoff@example.org", "fred@example.org") == [451, 250]
    site.relay.move(site.mupdate_port)
    wait_for(lambda: site.codes("cutoff@example.org") == [250], "the frontend has caught up")
