"""A member starts although its disk has no free byte, and lets users delete mail."""
import os

import pytest

from full_disk import LARGE, Server, leave
from imap_commands import must
from roost import wait_for


@pytest.mark.parametrize("end", ["stop", "crash", "reboot"])
def test_a_member_starts_on_a_full_disk(small_disk, end):
    disk = small_disk("32m")
    with Server(1, [disk], expunge_delay=0) as s:
        member = s.m.first
        assert s.deliver(LARGE, 7)[1] == 250
        assert os.path.exists(f"{disk}/mail/journal/reserve"), "room for compaction is set aside with the second segment"
        assert s.deliver(LARGE, 33)[1] == 250
        if end == "stop":
            member.stop()
        else:
            member.kill()
        if end == "reboot":
            os.unlink(f"{disk}/mail/index.boot")  # the index is not trusted
        leave(disk, 0)
        member.start()
        wait_for(lambda: member.process.poll() is not None or s.m.is_master(member.name), "it serves")
        assert member.process.poll() is None, member.tail()
        c = s.m.raw().login("fred")
        assert "* 40 EXISTS" in must(c, "SELECT INBOX")
        for command in r"STORE 1:* +FLAGS.SILENT (\Deleted)", "CLOSE":
            must(c, command)
        wait_for(lambda: s.takes(LARGE), "there is room again")
