"""Packed mail takes little space, on whichever way it came, and no client can tell that it is packed."""
import base64
import contextlib
import poplib
import random

import pytest

from local import Lmtp
from move_workload import start
from packed_mail import packs
from roost import PASSWORD, wait_for
from tools import roost

PAIRS = {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}
ATTACHMENT = random.Random(1).randbytes(300_001)


def text(word, lines=8000):
    return f"Subject: {word}\r\n\r\n".encode() + b"".join(b".%s is in line %d\r\n" % (word.encode(), n) for n in range(lines))


def with_attachment(word, *line_lengths):
    """The lines have these lengths in turn."""
    digits, lines = base64.b64encode(ATTACHMENT), []
    while digits:
        length = line_lengths[len(lines) % len(line_lengths)]
        lines.append(digits[:length] + b"\r\n")
        digits = digits[length:]
    return (f'Subject: {word}\r\nContent-Type: multipart/mixed; boundary="b"\r\n\r\n--b\r\n\r\n{word}\r\n--b\r\n'
            "Content-Type: application/octet-stream\r\nContent-Transfer-Encoding: base64\r\n\r\n").encode() + b"".join(lines) + b"--b--\r\n"


def pack(m):
    """Returns the bytes of the master's packs."""
    for name in PAIRS["backenda"]:
        roost("compact", m.members[name])
    master = wait_for(m.in_sync_master, "the pair is in sync")
    return sum(path.stat().st_blocks * 512 for path in packs(master))


def append(m, user, *messages):
    c = m.raw(m.frontends[0].imap).login(user)
    assert c.cmd(b"APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(t), t) for t in messages))[1].startswith("OK")


def bodies(m, user, item="BODY.PEEK[]"):
    with m.imap(user, member=m.frontends[0], mailbox="INBOX") as c:
        return [part[1] for part in c.fetch("1:*", f"({item})")[1] if isinstance(part, tuple)]


def start_cluster():
    m = start(PAIRS, limits={"journal_segment_size": "1M"})
    with m.imap("admin", member=m.frontends[0]) as admin:
        for user in "fred", "bob", "ann":
            assert admin.xatom("CREATE", f"user/{user}", "backenda")[0] == "OK"
    wait_for(m.in_sync_master, "the pair is in sync")
    return m


@pytest.mark.smoke
@pytest.mark.sanitized
def test_delivered_mail_is_compressed_and_read_in_all_ways(m):
    before = pack(m)
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")) as c:
        assert [code for code, _ in c.deliver("a@example.org", ["fred"], text("delivered"))] == [250]
    got, = bodies(m, "fred")
    assert 0 < pack(m) - before < len(got) / 5
    assert bodies(m, "fred") == [got]
    assert bodies(m, "fred", "BODY.PEEK[]<65000.70000>") == [got[65000:135000]]
    with m.imap("fred", member=m.frontends[0], mailbox="INBOX") as c:
        assert b'"delivered"' in c.fetch("1", "(ENVELOPE)")[1][0]
        assert c.search(None, "BODY", '"line 7999"')[1] == [b"1"]
    with contextlib.closing(poplib.POP3("127.0.0.1", m.frontends[0].pop3, 20)) as p:
        p.user("fred")
        p.pass_(PASSWORD)
        assert p.retr(1)[1] == got.splitlines()


def test_an_attachment_is_stored_once_and_survives_a_move_and_a_failover(m):
    bobs, anns = [with_attachment("one", 76), with_attachment("two", 57)], [with_attachment("three", 1000)]
    before = pack(m)
    append(m, "bob", *bobs)
    append(m, "ann", *anns)
    assert len(ATTACHMENT) < pack(m) - before < 1.2 * len(ATTACHMENT)
    anns.append(with_attachment("four", 76, 76, 3, 75))
    append(m, "ann", anns[-1])
    assert m.raw(m.frontends[0].imap).login("admin").cmd("XFER user/bob backendb")[1].startswith("OK")
    pack(m)
    master = wait_for(m.in_sync_master, "the pair is in sync")
    master.kill()
    assert bodies(m, "bob") == bobs and bodies(m, "ann") == anns
    assert bodies(m, "ann", "BINARY.PEEK[2]") == [ATTACHMENT] * 2
    roost("verify", master)
