"""XRESUME and XMARK, with which a frontend goes on with a POP3 session at another master (docs/internals/formats.md)."""
import pytest

from fixtures import with_rules
from pop3 import Pop3
from roost import OPEN_BACKENDS, Murder


def start_cluster(rules=None):
    m = Murder(users=["fred", "bob"], limits={"pop3_max_messages": "5"}, rules=rules).start()
    m.add_frontend()
    for u in ("fred", "bob"):
        m.create_user(u)
    return m


@pytest.fixture
def uids(murder):
    """Fred has eight messages, and a session is shown five."""
    c = murder.imap("fred", mailbox="INBOX")
    c.uid("STORE", "1:*", "+FLAGS.SILENT", "\\Deleted")
    c.expunge()
    for i in range(8):
        assert c.append("INBOX", None, None, b"Subject: %d\r\n\r\n" % i + b"x" * 100 * i)[0] == "OK"
    found = c.uid("SEARCH", "ALL")[1][0].decode().split()
    c.logout()
    return found


def of_frontend(murder, user="fred"):
    p = Pop3(murder.first.pop3)
    p.ok("AUTH PLAIN " + p.plain("frontend", authzid=user))
    return p


def expunge(murder, uids):
    c = murder.imap("fred", mailbox="INBOX")
    c.uid("STORE", ",".join(uids), "+FLAGS.SILENT", "\\Deleted")
    c.expunge()
    assert c.append("INBOX", None, None, b"Subject: new\r\n\r\n")[0] == "OK"
    c.logout()


def test_the_maildrop_is_as_it_was(murder, uids):
    p = of_frontend(murder)
    ticket, ids, sizes, total = p.ok("XRESUME"), p.rows("UIDL"), p.rows("LIST"), p.ok("STAT")
    assert [i.split(".")[1] for i in ids.values()] == uids[3:]
    expunge(murder, [uids[1], uids[2], uids[4]])
    p = of_frontend(murder)
    assert p.rows("UIDL") != ids
    p.ok("XRESUME " + ticket)
    assert p.rows("UIDL") == ids and p.rows("LIST") == sizes and p.ok("STAT") == total and p.ok("XRESUME") == ticket
    p.err("RETR 2")
    expunge(murder, [uids[7], uids[0]])
    p = of_frontend(murder)
    p.ok("XRESUME " + ticket)
    assert p.rows("UIDL") == ids and p.ok("STAT") == total, "sizes of what is gone are shared out"
    p.ok("XMARK 1 2")
    p.ok("XMARK 2 1")
    p.ok("XMARK 5 4294967295")
    p.ok("XMARK 9 1")
    assert list(p.rows("UIDL")) == [3, 4]
    p.ok("QUIT")
    assert [i.split(".")[1] for i in Pop3(murder.first.pop3, "fred").rows("UIDL").values()][:2] == uids[5:7]


def test_an_empty_maildrop(murder):
    p = of_frontend(murder, "bob")
    ticket = p.ok("XRESUME")
    p = of_frontend(murder, "bob")
    p.ok("XRESUME " + ticket)
    assert p.ok("STAT") == "0 0"
    p.ok("QUIT")


def test_tickets_that_are_wrong(murder, uids):
    numbers = of_frontend(murder).ok("XRESUME").split(".")
    for at, value in (0, "1"), (1, uids[5]), (3, "9"), (3, "4"), (3, "18446744073709551615"), (5, "1"):
        p = of_frontend(murder)
        p.err("XRESUME " + ".".join([*numbers[:at], value, *numbers[at + 1:]]))
        assert p.line() == "", "its messages have no numbers"
    for text in "x", "1.2.3", "1.2.3.4.5.6.7":
        assert of_frontend(murder).err("XRESUME " + text) == "-ERR not a ticket"
    p = of_frontend(murder)
    for text in "XRESUME 1 2", "XMARK", "XMARK 1", "XMARK x 1":
        p.err(text)
    p.ok("STAT")


@with_rules(OPEN_BACKENDS)
def test_only_frontends_may(murder, uids):
    for port in murder.first.pop3, murder.frontends[0].pop3:
        p = Pop3(port)
        for text in "XRESUME", "XMARK 1 1":
            p.err(text)
        p = Pop3(port, "fred")
        for text in "XRESUME", "XRESUME 1.1.1.1.1.1", "XMARK 1 1":
            assert p.err(text) == "-ERR unknown command"
        assert p.ok("STAT").startswith("5 ") and b"XRESUME" not in p.many("CAPA")
