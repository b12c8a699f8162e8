"""Large messages on their way in and out while the master dies, hands over or repairs them."""
import socket
import struct
import subprocess

import pytest

import damage
from partitioned import metric
from repair import Pair
from roost import ROOST, Murder, wait_for

MB = 1 << 20
# Far more than the system buffers between a master and a client.
LARGE = b"Subject: large\r\n\r\n" + b"".join(b"line %05d %s\r\n" % (i, b"x" * 987) for i in range(20000))


@pytest.fixture(scope="module")
def pair():
    p = Pair(journal_segment_size="64M", imap_progress_ms=1, site=True).start()
    p.add_frontend()
    p.fill([LARGE, b"Subject: small\r\n\r\n"]).logout()
    yield p
    p.stop()


def begin_fetch(pair, daemon):
    """A client that has read the first bytes of the large message, and then stops."""
    master = pair.wait_in_sync()
    c = pair.raw((daemon or master).imap).login("fred")
    assert c.cmd("EXAMINE INBOX")[1].startswith("OK")
    c.send("f FETCH 1:2 BODY.PEEK[]\r\n")
    while "INPROGRESS" in (line := c.line()):
        pass
    assert line == f"* 1 FETCH (BODY[] {{{len(LARGE)}}}"
    wait_for(lambda: metric(master, "roost_buffered_bytes", "default") > 0, "the master waits within the literal")
    return master, c


def finish_fetch(c):
    assert c.read(len(LARGE)) == LARGE
    lines, done = c.until("f")
    assert [line for line in lines if not line.startswith("* OK")] == [")", "* 2 FETCH (BODY[] {18}", "Subject: small", "", ")"]
    assert done.startswith("OK")
    c.close()


@pytest.mark.slow
def test_damage_is_repaired_within_a_literal(pair):
    master, c = begin_fetch(pair, None)
    damage.spoil(master, b"line 19990 ")
    finish_fetch(c)
    assert pair.is_whole(master)


def test_a_literal_continues_after_a_hand_over(pair):
    master, c = begin_fetch(pair, pair.frontends[0])
    subprocess.run([ROOST, "failover", "backenda", "-C", master.config], check=True, capture_output=True, timeout=60)
    finish_fetch(c)


def test_a_literal_continues_after_the_master_has_died(pair):
    master, c = begin_fetch(pair, pair.frontends[0])
    master.kill()
    master.start()
    finish_fetch(c)


@pytest.fixture(scope="module")
def member():
    m = Murder(users=["fred"]).start()
    m.create_user("fred")
    yield m
    m.stop()


def multipart(number, size):
    return (b"Subject: %d\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\n%s\r\n--b\r\n\r\npart %d\r\n--b--\r\n" %
            (number, b"filler\r\n" * (size // 8), number))


def test_large_messages_keep_their_order_and_get_their_structure(member):
    texts = [multipart(i, size) for i, size in enumerate([100, 3 * MB, 100, 3 * MB, 3 * MB, 100, MB, 100])]
    literals = [b"{%d+}\r\n%s" % (len(t), t) for t in texts]
    c = member.raw().login("fred")
    c.send(b"".join(b"a APPEND INBOX %s\r\n" % b" ".join(some) for some in (literals[:1], literals[1:2], literals[2:3], literals[3:6])))
    assert [c.until("a")[1].split()[3] for _ in range(4)] == ["1]", "2]", "3]", "4:6]"]
    lmtp = member.raw(member.first.lmtp)
    lmtp.send(b"LHLO test\r\n" + b"".join(b"MAIL FROM:<>\r\nRCPT TO:<fred>\r\nDATA\r\n%s.\r\n" % t for t in texts[6:]))
    assert [lmtp.reply()[0] for _ in range(10)] == [220, 250] + [250, 250, 354, 250] * 2
    assert c.cmd("EXAMINE INBOX")[1].startswith("OK")
    assert [line[:6] for line in c.cmd("FETCH 1:* BODY.PEEK[2]")[0] if line.startswith("part")] == [f"part {i}" for i in range(8)]
    c.close()
    lmtp.close()


def test_clients_that_leave_behind_a_large_message_return_its_memory(member):
    text = multipart(0, 2 * MB)
    imap, lmtp = member.raw().login("fred"), member.raw(member.first.lmtp)
    imap.send(b"a APPEND INBOX {%d+}\r\n%s" % (len(text), text))
    lmtp.send(b"LHLO test\r\nMAIL FROM:<>\r\nRCPT TO:<fred>\r\nDATA\r\n" + text)
    wait_for(lambda: metric(member.first, "roost_inflight_octets", "default") >= 2 * len(text), "both have arrived")
    for c, end in (imap, b"\r\n"), (lmtp, b".\r\n"):
        c.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        c.send(end)
        c.close()
    wait_for(lambda: metric(member.first, "roost_inflight_octets", "default") == 0, "nothing is held")
