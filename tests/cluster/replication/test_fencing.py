"""A master without its lease serves nobody, because another member may already have newer mail."""
import contextlib
import signal

import pytest

from imap_commands import must
from managesieve import ManageSieve
from pop3 import Pop3
from roost import Murder, Raw, send_signal, wait_for

pytestmark = pytest.mark.smoke


@pytest.fixture
def pair():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={"lease_ms": 2000}, sieve=True, site=False)
    m.start_pair()
    yield m
    m.stop()


def open_readers(member):
    """A session for each protocol, with a command that only reads."""
    imap = Raw(member.imap).login("fred")
    must(imap, "EXAMINE INBOX")
    return {imap: "a SEARCH ALL", Pop3(member.pop3, "fred"): "STAT", ManageSieve(member.sieve, "fred"): "LISTSCRIPTS"}


def assert_refused(client):
    with contextlib.suppress(ConnectionResetError):
        line = client.line()
        assert not line or line.startswith(("* BYE", "a NO", "-ERR", "BYE", "NO", "4")), line


def test_a_master_that_is_cut_off_ends_its_sessions_and_accepts_none(pair):
    master = pair.wait_master()
    readers = open_readers(master)
    pair.mupdate.kill()
    next(m for m in pair.members.values() if m is not master).kill()
    for client in readers:
        assert_refused(client)
    for port in master.imap, master.pop3, master.sieve, master.lmtp:
        assert_refused(Raw(port))


def test_a_replaced_master_answers_nothing_when_it_wakes_up(pair):
    master = pair.wait_master()
    readers = open_readers(master)
    send_signal(master.process.pid, signal.SIGSTOP)
    try:
        wait_for(lambda: any(pair.is_master(name) for name in pair.members if name != master.name), "the replica has taken over")
        for client, command in readers.items():
            client.send(command + "\r\n")
    finally:
        send_signal(master.process.pid, signal.SIGCONT)
    for client in readers:
        assert_refused(client)
