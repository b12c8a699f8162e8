"""trash_expire and junk_expire expunge what has been in those folders for too long, and nothing else."""
import time

import pytest

from imap_commands import messages, must
from roost import Murder, reload, status, wait_for
from tools import roost
from wrong_clock import DAY, Clock, wait_for_doubt, wait_for_trust


@pytest.fixture(name="m")
def server_with_clock():
    m = Murder(limits={"specialuse_trash": "Trash", "specialuse_junk": "Junk"}, site=False)
    m.clock = Clock(m.mupdate, m.first)
    m.start().create_user("fred")
    wait_for(lambda: status(m.first)["keeps_accounts"], "accounts are kept")
    yield m
    m.stop()


def add(c, folder, count=1):
    c.cmd(f"CREATE {folder}")
    must(c, f"APPEND {folder}".encode() + b' "01-Jan-2001 00:00:00 +0000" {4+}\r\nA: b' * count)


def test_only_folders_with_the_special_use_expire_and_their_mail_is_kept(m):
    c = m.raw().login("fred")
    must(c, "CREATE Bin (USE (\\Trash))")
    others = "INBOX", "Bin/Project", "Trash", "Junk"
    for folder in others:
        add(c, folder)
    for _ in range(11):
        add(c, "Bin", 100)
    reload(m.first, trash_expire="1s")
    wait_for(lambda: messages(c, "Bin") == 0, "the trash is empty")
    add(c, "Bin")
    wait_for(lambda: messages(c, "Bin") == 0, "a later walk has passed")
    assert [messages(c, folder) for folder in others] == [1, 1, 1, 1]

    reload(m.first, trash_expire=None, junk_expire="1s")
    wait_for(lambda: messages(c, "Junk") == 0, "the junk is gone")
    roost("undelete", "user.fred.Bin", "--messages", m.first)
    assert messages(c, "Bin") == 1101


def test_the_age_counts_from_the_move_and_a_doubted_clock_expires_nothing(m):
    c = m.raw().login("fred")
    add(c, "INBOX")
    add(c, "Junk")
    for command in "CREATE Trash", "SELECT INBOX", "MOVE 1 Trash":
        must(c, command)
    m.clock.set(40 * DAY)
    wait_for_doubt(m.first, "jump")
    reload(m.first, trash_expire="30d", junk_expire="1s")
    wait_for(lambda: "backend.expiry.waits" in m.first.text(), "a walk is due")
    assert (messages(c, "Trash"), messages(c, "Junk")) == (1, 1)

    m.clock.set(0)
    wait_for_trust(m.first)
    for _ in range(2):
        wait_for(lambda: messages(c, "Junk") == 0, "a walk has passed")
        add(c, "Junk")
    assert messages(c, "Trash") == 1


@pytest.mark.smoke
@pytest.mark.parametrize("command, folder", [("RENAME Old Trash", "Trash"), ('SETMETADATA Old (/private/specialuse "\\\\Trash")', "Old")], ids=["name", "use"])
def test_old_mail_gets_the_whole_time_when_its_folder_becomes_the_trash(m, command, folder):
    c = m.raw().login("fred")
    add(c, "Old")
    add(c, "Junk")
    reload(m.first, trash_expire="2s", junk_expire="2s")
    wait_for(lambda: messages(c, "Junk") == 0, "the mail is old enough")
    began = time.monotonic()
    must(c, command)
    wait_for(lambda: messages(c, folder) == 0, "the trash is empty")
    assert time.monotonic() - began >= 2
