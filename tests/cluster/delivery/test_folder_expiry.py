"""trash_expire and junk_expire, or the days of a domain, expunge what has been in those folders for too long, and nothing else."""
import contextlib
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


def test_a_domain_has_its_own_ages():
    def counts(user):
        with contextlib.closing(m.raw(master.imap).login_by_proxy(user)) as c:
            return messages(c, "Trash"), messages(c, "Junk")

    def fill(user):
        with contextlib.closing(m.raw(master.imap).login_by_proxy(user)) as c:
            add(c, "Trash")
            add(c, "Junk")

    def skip(seconds):
        nonlocal skipped
        skipped += seconds
        uptime = status(master)["uptime_s"]
        clock.set(skipped)
        wait_for(lambda: status(master)["uptime_s"] >= uptime + seconds, "the time has passed")
        wait_for_trust(master)

    limits = {"specialuse_trash": "Trash", "specialuse_junk": "Junk", "virtdomains": "userid", "defaultdomain": "example.org"}
    users = ann, bob, fred = "ann@short.example", "bob@keep.example", "fred"
    m = Murder(users, backends={"backenda": ["backenda1", "backenda2"]}, limits=limits, site=False)
    clock, skipped = Clock(m.mupdate, *m.members.values(), uptime=True), 0
    with m:
        master = m.wait_master()
        wait_for(lambda: status(master)["keeps_accounts"], "accounts are kept")
        m.roost("domain", "create", "short.example", "--trash-expire", "1")
        m.roost("domain", "create", "keep.example", "--trash-expire", "never", "--junk-expire", "3650d")
        for user in users:
            must(m.at("admin", master), f"CREATE user/{user}")
            fill(user)
        for days in "0", "3651", "12h", "1.5", "d":
            assert "from 1 to 3650" in m.roost("domain", "set", "short.example", "--trash-expire", days, status=2)
        assert "Trash expires: after 1 day\nmail in Junk expires: by the site's default" in m.roost("domain", "show", "short.example")

        # The keys apply only where a domain has no age, including the default domain.
        wait_for(lambda: "example.org" in m.roost("domain", "list"), "the default domain has its record")
        m.roost("domain", "set", "example.org", "--junk-expire", "never")
        reload(master, trash_expire="1s", junk_expire="1s")
        wait_for(lambda: counts(fred) == (0, 1), "the key applies")
        fill(fred)
        wait_for(lambda: counts(fred) == (0, 2), "a later walk has passed")
        assert (counts(ann), counts(bob)) == ((1, 0), (1, 1))

        # Without the directory, the master cannot know whether a domain has chosen "never" meanwhile.
        waits = master.text().count("backend.expiry.waits")
        m.mupdate.stop()
        wait_for(lambda: master.text().count("backend.expiry.waits") > waits, "expiry waits")
        fill(fred)
        waits = master.text().count("backend.expiry.waits")
        wait_for(lambda: master.text().count("backend.expiry.waits") > waits + 10, "ten walks were due")
        assert counts(fred) == (1, 3)
        m.mupdate.start()
        wait_for(lambda: m.master() and "changed" in m.roost("domain", "set", "keep.example", "--trash-expire", "default", check=False), "the directory is back")
        wait_for(lambda: (counts(bob), counts(fred)) == ((0, 1), (0, 3)), "the key applies again")

        # The other member has no keys, so only the domains' ages apply after a failover.
        m.wait_master().stop()
        master = wait_for(m.master, "the replica has taken over")
        fill(fred)
        skip(DAY)
        skip(3600 - 10)  # a walk that is due during a jump is dropped, because the lease lapses
        wait_for(lambda: counts(ann) == (0, 0), "the hourly walk has passed")
        assert (counts(bob), counts(fred)) == ((0, 1), (1, 4))
        roost("undelete", "user/ann/Trash@short.example", "--messages", master)
        assert counts(ann) == (1, 0)

        m.roost("domain", "delete", "keep.example", "--purge", "--yes")
        m.roost("domain", "create", "keep.example")
        assert m.json("domain", "show", "keep.example")["junk_expire_days"] is None
