"""Several names for one mailbox in a script, and expressions that meet long or foreign mail."""
import contextlib
import re

import pytest

from local import Lmtp
from managesieve import install
from roost import Murder, wait_for

REQUIRE = 'require ["fileinto", "copy", "imap4flags", "mailbox", "regex", "body"];'
USERS = [f"u{i}" for i in range(12)]


@pytest.fixture(name="m", scope="module")
def start():
    m = Murder(users=USERS, backends={"backenda": ["backenda1"]}, partitions=["two"], sieve=True).start()
    m.front, m.unused = m.add_frontend(), iter(USERS)
    m.root = m.raw(m.front.imap).login("admin")
    yield m
    m.stop()


def ok(c, command):
    lines, end = c.cmd(command)
    assert end.startswith("OK"), (command, end)
    return " ".join(lines)


def flags(c, mailbox):
    ok(c, f"EXAMINE {mailbox}")
    return [text.replace("\\Recent", "").strip() for text in re.findall(r"UID \d+ FLAGS \((.*?)\)", ok(c, "UID FETCH 1:* (FLAGS)"))]


@pytest.mark.parametrize("script, mailbox, expected", [
    ('fileinto :flags "a" "INBOX"; keep :flags "b"; fileinto :flags "c" "inbox";', "INBOX", "c"),
    (r'fileinto :flags "\\Seen a" "INBOX"; keep;', "INBOX", ""),
    ('fileinto :copy :flags "a" "INBOX";', "INBOX", "a"),
    ('fileinto :flags "a" "Café"; fileinto :flags "b" "Caf&AOk-";', "Caf&AOk-", "b"),
    (r'fileinto :flags "a" "Old"; fileinto :flags "b" "\\archive";', "Old", "b"),
    (r'if allof (mailboxexists "\\Archive", not mailboxexists "\\Junk") { fileinto :flags "a" "\\Inbox"; }', "INBOX", "a"),
    (r'fileinto "\\Junk";', "INBOX", "$SieveFailed"),
    ('if body :regex "Größe.*Farbe.*[0-9]" { stop; } if body :regex "^gr[öo].e " { fileinto "Old"; }', "Old", "")])
def test_the_message_is_stored_once_with_the_last_flags(m, script, mailbox, expected):
    name = next(m.unused)
    ok(m.root, f"CREATE user/{name} backenda")
    ok(m.root, f"CREATE user/{name}/Caf&AOk- backenda!two")
    c = m.raw(m.front.imap).login(name)
    ok(c, r"CREATE Old (USE (\Archive))")
    install(m.front.sieve, name, REQUIRE + script)
    text = "Content-Type: text/plain; charset=utf-8\r\n\r\n" + "Größe und Farbe nach Wahl.\r\n" * 3000
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.front.lmtp}")) as lmtp:
        assert lmtp.deliver("ann@example.com", [f"{name}@example.org"], text.encode())[0][0] == 250
    assert wait_for(lambda: flags(c, mailbox), "the message") == [expected]
    assert mailbox == "INBOX" or not flags(c, "INBOX")
