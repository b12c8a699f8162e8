"""Settings and mail that make a member need a snapshot."""
from load import USERS
from roost import wait_for

LIMITS = {"journal_segment_size": "1M", "journal_checkpoint": "1M"}
MESSAGE = b"Subject: x\r\n\r\n" + (b"x" * 76 + b"\r\n") * 2000


def fill(s, count=100):
    """So many messages of 156 kB, and a checkpoint that has most of them."""
    c = s.lmtp()
    for i in range(count):
        assert c.deliver("s@example.org", [USERS[i % 4]], MESSAGE)[0][0] == 250
    c.close()
    wait_for(lambda: s.status(s.master())["checkpoint"] > count * 3 // 4, "a checkpoint is made")
