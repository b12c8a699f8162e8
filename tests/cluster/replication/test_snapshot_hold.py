"""The master keeps the journal that follows an interrupted snapshot, also while one of its own reads is slow."""
import time

import pytest

import schedule
import sync_peer as sync
from roost import wait_for
from server import Server
from snapshots import LIMITS, fill, offered

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler stops threads")

COMPACTS_AT_ONCE = {**LIMITS, "journal_keep": "0", "expunge_delay": "0", "compression_level": 0, "compact_rate": "1G", "copy_rate": "0"}
STUCK_READS = "stuck,backend:backenda1/work-pool"


def invite_compaction(s):
    """Expunged mail and newer checkpoints make a compaction due. Its steps have priority over the next checkpoint."""
    for _ in range(3):
        with s.imap("fred", mailbox="INBOX") as c:
            c.store("1:*", "+FLAGS", "\\Deleted")
            c.expunge()
        last_entry = s.status(s.first)["lsn"]
        fill(s, 12)
        wait_for(lambda after=last_entry: s.status(s.first)["checkpoint"] > after, "a checkpoint is made")


def begin_snapshot(s):
    """The fake member's connection, and the LSN of its checkpoint, which is no longer the newest."""
    s.begin()
    fill(s, 40)
    peer, lsn, _ = offered(s)
    peer.say(sync.TAKE, rest=sync.copy(lsn, 0, 1))
    peer.hear(sync.PIECE)
    invite_compaction(s)
    return peer, lsn


def disconnect_during_read(s, peer, lsn):
    with schedule.faults(STUCK_READS):
        peer.say(sync.TAKEN, rest=sync.copy(lsn))
        peer.close()
        invite_compaction(s)


def resume_during_read(s, peer, lsn):
    peer.close()
    peer, newer, _ = offered(s)
    assert newer > lsn
    with schedule.faults(STUCK_READS):
        peer.say(sync.TAKE, rest=sync.copy(lsn, 0, 1))
        invite_compaction(s)
    assert peer.hear(sync.PIECE, sync.OFFER)[0] == sync.PIECE
    peer.close()


def disconnect_while_resuming(s, peer, lsn):
    peer.close()
    peer, _, _ = offered(s)
    with schedule.faults(STUCK_READS):
        peer.say(sync.TAKE, rest=sync.copy(lsn, 0, 1))
        peer.close()
        invite_compaction(s)
    invite_compaction(s)


@pytest.mark.parametrize("interrupt", [disconnect_during_read, resume_during_read, disconnect_while_resuming])
def test_the_journal_is_kept_without_a_gap(interrupt):
    with Server(2, COMPACTS_AT_ONCE) as s:
        master, replica = s.members.values()
        peer, lsn = begin_snapshot(s)
        interrupt(s, peer, lsn)
        assert s.status(master)["journal_first"] <= lsn + 1
        replica.start()
        s.wait_in_sync(2)
        wait_for(lambda: s.status(master)["journal_first"] > lsn + 1, "the journal is released")


def test_the_journal_is_released_ten_minutes_after_a_member_has_left():
    schedule.extend(700)
    with Server(2, COMPACTS_AT_ONCE) as s:
        peer, lsn = begin_snapshot(s)
        left = time.monotonic()
        disconnect_while_resuming(s, peer, lsn)
        wait_for(lambda: s.status(s.first)["journal_first"] > lsn + 1, "the journal is released", 660, pause=5)
        assert time.monotonic() - left >= 600
