"""A frontend without a login process checks passwords and tokens itself, and serves every protocol."""
import contextlib
from pathlib import Path

import pytest

import dav
import jmap
import scratch
from issuer import AUDIENCE, ISSUER, Key, claims, jwks, token
from login import Client
from roost import PASSWORD

pytestmark = [pytest.mark.smoke, pytest.mark.older_layout]

# For each protocol, a command that needs the user's backend, and the start of its reply.
COMMANDS = {"imap": ("s STATUS INBOX (MESSAGES)", "* STATUS"), "pop3": ("STAT", "+OK 0 "), "sieve": ("LISTSCRIPTS", "OK")}


def start_cluster():
    key, path = Key("ES256", "e1"), Path(scratch.directory("roost-issuer."), "jwks.json")
    path.write_text(jwks(key))
    m = jmap.JmapCluster({"backenda": ["backenda1"]}, defaultdomain="example.org", oauth_issuer=ISSUER, oauth_audience=AUDIENCE,
                         oauth_jwks_file=path, login_delay_max_ms=20).start()
    m.key = key
    return m


@pytest.fixture
def name(m):
    return m.new_user().name


def assert_is_served(c):
    command, reply = COMMANDS[c.protocol]
    c.raw.send(command + "\r\n")
    assert c.line().startswith(reply)


@pytest.mark.parametrize("protocol", [*COMMANDS, "lmtp"])
@pytest.mark.parametrize("log_in", [Client.login, lambda *args: Client.scram(*args)[0]], ids=["plain", "scram"])
def test_passwords(m, name, protocol, log_in):
    account = "admin" if protocol == "lmtp" else name
    with contextlib.closing(Client(m, f"frontend-{protocol}")) as c:
        assert log_in(c, account, "wrong") == "no"
        assert log_in(c, account, PASSWORD) == "ok"
        if protocol in COMMANDS:
            assert_is_served(c)


@pytest.mark.parametrize("protocol", COMMANDS)
def test_tokens(m, name, protocol):
    with contextlib.closing(Client(m, f"frontend-{protocol}")) as c:
        for key, result in (Key("ES256", "e1"), "no"), (m.key, "ok"):
            assert c.auth("OAUTHBEARER", f"n,,\1auth=Bearer {token(key, claims(name))}\1\1".encode(), b"\1")[0] == result
        assert_is_served(c)


def test_jmap(m, name):
    for authorization in jmap.basic(name), f"Bearer {token(m.key, claims(name))}":
        with contextlib.closing(jmap.Client(m.front, name, authorization)) as c:
            assert [mailbox["role"] for mailbox in c.call("Mailbox/get")["list"]] == ["inbox"]
            assert c.http("GET", "/.well-known/jmap", fields={"Authorization": jmap.basic(name, "wrong")}).status == 401


def test_dav(m, name):
    with contextlib.closing(dav.Client(m.front, name)) as c:
        path = c.add(dav.event())
        assert c.members(c.calendar) == [path]
        assert c.get(path, authorization=jmap.basic(name, "wrong")).status == 401
