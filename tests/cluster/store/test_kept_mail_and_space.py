"""A full disk costs expunged mail and deleted folders only after a warning, and only as far as that makes room."""
import os
import re

import pytest

from full_disk import LARGE, Server, leave, use_up
from imap_commands import must
from roost import reload, status, wait_for
from tools import dump
from watched import problems


def expunge(s, messages):
    c = s.m.raw().login("fred")
    for command in "SELECT INBOX", rf"STORE {messages} +FLAGS.SILENT (\Deleted)", "CLOSE", "CREATE Old", "DELETE Old":
        must(c, command)


def kept(s):
    text = dump(s.m.first)
    return len(re.findall(r"(?m)^expunged ", text)), len(re.findall(r"(?m)^mailbox .*DELETED\.", text))


def stay_full(s, seconds):
    """Mail is refused for SECONDS in a row. Compaction may make some room before that."""
    began = status(s.m.first)["uptime_s"]

    def has_lasted():
        nonlocal began
        if s.takes(LARGE):
            began = status(s.m.first)["uptime_s"]
        return status(s.m.first)["uptime_s"] > began + seconds
    wait_for(has_lasted, "the disk stays full", 60, pause=0.2)


@pytest.mark.smoke
@pytest.mark.sanitized
def test_kept_mail_that_would_make_no_room_stays(small_disk):
    disk = small_disk("24m")
    with Server(1, [disk], full_disk_grace_s=0) as s:
        assert s.deliver(b"Subject: small\r\n\r\nx\r\n", 5)[1] == 250 and s.deliver(LARGE, 20)[1] == 250
        must(c := s.m.raw().login("fred"), "CREATE Filed")
        must(c, "SELECT INBOX")
        must(c, "COPY 6:* Filed")  # these bodies stay in use
        expunge(s, "1:*")
        leave(disk, 0)
        stay_full(s, 3)
        assert kept(s) == (25, 1) and "driver.expunged.endangered" not in s.m.first.text()


def test_a_warning_comes_first_and_only_the_necessary_mail_is_dropped(small_disk):
    disk = small_disk("32m")
    with Server(1, [disk], full_disk_grace_s=3600) as s:
        assert s.deliver(LARGE, 60)[1] == 250
        expunge(s, "1:*")
        leave(disk, 0)
        stay_full(s, 3)
        assert "will drop the oldest" in wait_for(lambda: problems(s.m.first)["kept_mail_endangered", "backenda1"], "the status warns")
        os.unlink(f"{disk}/ballast")
        wait_for(lambda: s.takes(LARGE) and "kept_mail_dropped_in_s" not in status(s.m.first), "the warning is withdrawn")
        assert kept(s) == (60, 1)
        reload(s.m.first, full_disk_grace_s=1)
        use_up(s, LARGE, 900)
        wait_for(lambda: s.takes(LARGE) and "driver.expunged.early" in s.m.first.text(), "kept mail has made room")
        expunged, folders = kept(s)
        assert 20 <= expunged < 60 and folders == 1


@pytest.mark.parametrize("expunge_delay", [0, 3600])
def test_a_small_partition_needs_room_for_only_a_small_segment(small_disk, expunge_delay):
    """The deleted mail is less than half of the largest segment."""
    defaults = {"journal_segment_size": None, "journal_checkpoint": None, "journal_keep": None}
    with Server(1, [small_disk("64m")], full_disk_grace_s=0, expunge_delay=expunge_delay, compact_rate="1G", **defaults) as s:
        use_up(s, LARGE, 900)
        stay_full(s, 2)
        expunge(s, "1:100")
        for _ in range(50):  # more than fit into the open segment
            wait_for(lambda: s.takes(LARGE), "the deleted mail has made room", 60)
