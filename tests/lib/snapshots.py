"""Settings and mail that make a member need a snapshot, and a fake member that asks for it."""
import sync_peer as sync
from load import USERS
from roost import wait_for
from sync_peer import SyncPeer, port

LIMITS = {"journal_segment_size": "1M", "journal_checkpoint": "1M"}
MESSAGE = b"Subject: x\r\n\r\n" + (b"x" * 76 + b"\r\n") * 2000


def fill(s, count=100):
    """So many messages of 156 kB, and a checkpoint that has most of them."""
    c = s.lmtp()
    for i in range(count):
        assert c.deliver("s@example.org", [USERS[i % 4]], MESSAGE)[0][0] == 250
    c.close()
    wait_for(lambda: s.status(s.master())["checkpoint"] > count * 3 // 4, "a checkpoint is made")


def offered(s, have=0):
    """Up to the OFFER of what the empty member lacks: the connection, and its LSN and octets in all."""
    peer = SyncPeer.dial(port(s.first))
    assert peer.login("backenda", "backenda2") == b"Obackenda1"
    peer.say(sync.HELLO, 0, have, 0, 0, sync.history())
    m = peer.hear(sync.OFFER, sync.WELCOME)
    assert m[0] == sync.OFFER and m[2] == 0
    lsn, offset, following, left, total = (int.from_bytes(m[5][i:i + 8], "little") for i in range(0, 40, 8))
    assert (offset, following) == (0, 0) and left == total > 1000000
    return peer, lsn, total
