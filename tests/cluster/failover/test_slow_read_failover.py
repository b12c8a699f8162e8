"""A frontend's client gets its message exactly once if the master is killed while it waits for the disk."""
import pytest

from imap_commands import literal, must
from pop3 import Pop3
from roost import Murder, wait_for
from slow_reads import SlowReads

MESSAGE = b"Subject: slow\r\n\r\n" + b"".join(b"line %d\r\n" % i for i in range(30_000))


@pytest.fixture(name="m")
def pair():
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]})
    m.reads = SlowReads()
    with m.reads.environment():
        m.start_pair()
    m.front = m.add_frontend()
    m.fred = m.raw(m.front.imap).login("fred")
    must(m.fred, b"APPEND INBOX " + literal(MESSAGE))
    yield m
    m.fred.close()
    m.stop()


def kill_during(m, client, request):
    master = wait_for(m.in_sync_master, "both members are in sync")
    with m.reads.slow(1), m.reads.held(client, request):
        master.kill()


def test_fetch(m):
    must(m.fred, "SELECT INBOX")
    kill_during(m, m.fred, b"a FETCH 1 BODY.PEEK[]\r\nb LOGOUT\r\n")
    answer = m.fred.f.read()
    assert answer.count(b"{%d}\r\n%s)" % (len(MESSAGE), MESSAGE)) == 1 and b"\r\na OK" in answer


def test_retr(m):
    p = Pop3(m.front.pop3, "fred")
    kill_during(m, p, "RETR 1\r\nQUIT\r\n")
    assert p.line().startswith("+OK") and p.rest() == MESSAGE and p.line() == "+OK bye"
    p.close()
