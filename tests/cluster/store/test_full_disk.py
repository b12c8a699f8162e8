"""A disk, its inodes or the index's map are used up: mail waits, all else goes on, and deleting brings room back."""
import shutil
import subprocess

import pytest

from full_disk import LARGE, Server, leave, use_up
from packed_mail import packs
from roost import ROOST, wait_for
from tools import roost

pytestmark = [pytest.mark.disk, pytest.mark.real_time]

SMALL = b"Subject: small\r\n\r\nx\r\n"


def ok(answer):
    assert answer[0] == "OK", answer
    return answer[1]


def says_that_it_is_full(s):
    shown = subprocess.run([ROOST, "status", "-C", s.m.first.config], capture_output=True, text=True, check=True, timeout=60).stdout
    return "backenda has no room for mail: " in shown and any("no room for mail" in problem for problem in s.problems())


@pytest.mark.parametrize("what", ["octets", "inodes"])
def test_deleting_brings_room_back_on_a_full_disk(small_disk, what):
    """What was expunged would be kept for a week. With two members, both disks are full.
    The clients are at the first member, which would hand over if the other one got its room back first."""
    disks = [small_disk("32m") for _ in range(2)] if what == "octets" else [small_disk("200m,nr_inodes=45")]
    with Server(len(disks), disks, failover_if_unserved="no") as s:
        s.m.expect_event("driver.follow.refused")  # the replica may get its room back a moment after the master
        count = use_up(s, LARGE, 900)
        # Packing needs space for a moment, so the first refusal may not last.
        wait_for(lambda: not s.takes(LARGE) and says_that_it_is_full(s), "it says so")
        c = s.m.imap("fred", mailbox="INBOX")
        assert len(ok(c.fetch(str(count), "(BODY.PEEK[])"))[0][1]) > len(LARGE)
        ok(c.store(f"1:{count // 2}", "+FLAGS.SILENT", r"(\Deleted)"))
        ok(c.expunge())
        wait_for(lambda: s.takes(LARGE), "there is room again", 60)
        wait_for(lambda: s.problems() == [], "all is well")
        assert len(ok(c.uid("FETCH", str(count), "(BODY.PEEK[])"))[0][1]) > len(LARGE)
        c.logout()
        ok(s.m.imap("admin").delete("user/fred"))


def test_deleting_packed_mail_brings_room_back_on_a_full_disk(small_disk):
    with Server(1, [small_disk("32m")], search_index="no") as s:
        assert s.deliver(LARGE, 60)[1] == 250
        roost("compact", s.m.first)
        assert sum(path.stat().st_size for path in packs(s.m.first)) > 50 * len(LARGE)
        use_up(s, LARGE, 900)
        c = s.m.imap("fred", mailbox="INBOX")
        ok(c.store("1:9,11:29,31:59", "+FLAGS.SILENT", r"(\Deleted)"))  # the extents have to be written again
        ok(c.expunge())
        for _ in range(30):  # more than the journal alone could give back
            wait_for(lambda: s.takes(LARGE), "there is room again", 60)
        assert [part[1].endswith(LARGE[-100000:]) for part in ok(c.uid("FETCH", "1:60", "(BODY.PEEK[])"))[::2]] == [True] * 3
        c.logout()


@pytest.mark.parametrize("expunged", ["1:9,11:43", "1:42", "1:22,41:60"], ids=["small-first", "empty-first", "large-first"])
def test_a_sweep_uses_the_room_of_one_extent_for_the_next(small_disk, expunged):
    """The two extents have 40 and 20 messages. Those that stay in one of them do not fit in the reserve.
    Packing during the deliveries would divide them differently, so the journal keeps them all until then."""
    disk = small_disk("32m")
    with Server(1, [disk], search_index="no", expunge_delay=0, journal_keep="32M") as s:
        assert s.deliver(LARGE, 60)[1] == 250
        roost("compact", s.m.first)
        assert s.deliver(SMALL, 1)[1] == 250  # the reserves are taken again
        c = s.m.imap("fred", mailbox="INBOX")
        leave(disk, 200000)
        ok(c.store(expunged, "+FLAGS.SILENT", r"(\Deleted)"))
        ok(c.expunge())
        wait_for(lambda: shutil.disk_usage(str(disk)).free > 35 * len(LARGE), "there is room again", 60)
        assert [part[1].endswith(LARGE[-100000:]) for part in ok(c.fetch("1:18", "(BODY.PEEK[])"))[::2]] == [True] * 18
        c.logout()


def append_in_batches(s, limit, size=50):
    """Returns how many messages were accepted. Single deliveries would each wait for the disk."""
    c, count = s.m.raw().login("fred"), 0
    while count < limit and c.cmd(b"APPEND INBOX" + b" {%d+}\r\n%s" % (len(SMALL), SMALL) * size)[1].startswith("OK"):
        count += size
    c.close()
    return count


def test_index_map_that_is_used_up_is_a_full_disk():
    with Server(1, index_map_size="1M", expunge_delay=0) as s:
        count = append_in_batches(s, 30000)
        assert count > 1000 and s.deliver(SMALL, 1000)[1] == 452
        c = s.m.imap("fred", mailbox="INBOX")
        ok(c.fetch("1:*", "(FLAGS)"))
        ok(c.store("1:*", "+FLAGS.SILENT", r"(\Deleted)"))
        ok(c.expunge())
        wait_for(lambda: s.takes(SMALL), "there is room again", 20)
        assert append_in_batches(s, count // 4) >= count // 4 and s.takes(SMALL)
        c.logout()
