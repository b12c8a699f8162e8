"""The format level: what an older member cannot read is not written before every member can, and it is said who holds it back."""
import struct

import pytest

import sync_peer as sync
from archiving import ARCHIVE_LEVEL
from roost import FORMAT_LEVEL, Murder, status, wait_for
from sync_peer import FakeMaster, SyncPeer

LEVEL = 19


def types(raw):
    """Of the entries in RAW."""
    out = []
    while raw:
        head, body, kind = struct.unpack("<IIB", raw[4:13])
        out.append(kind)
        raw = raw[head + body:]
    return out


@pytest.fixture(scope="module")
def master():
    """backenda1 alone: a master whose partner, backenda2, is the test."""
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, limits={"digest_interval_s": 0}, site=False)
    m.mupdate.start()
    m.first.start()
    wait_for(lambda: m.imap("admin"), "the master serves").logout()
    m.create_user("fred")
    yield m
    m.stop()


def follower(m, reads):
    peer = SyncPeer.dial(int(m.first.values["sync_listen"].rsplit(":", 1)[1]))
    assert peer.login("backenda", "backenda2") == b"Obackenda1"
    peer.say(sync.HELLO, status(m.first)["epoch"], 0, 0, reads, sync.history())
    return peer


def entries_until(peer, lsn):
    seen = []
    while len(seen) < lsn:
        seen += types(peer.hear(sync.ENTRIES)[5])
    return seen


def test_level_is_raised_once_every_member_reads_it_and_who_does_not_is_refused(master):
    first = master.first
    wait_for(lambda: status(first)["format_level_held_by"] == "backenda2" and status(first)["format_level"] == 0, "the status names it")
    # The first release says nothing: it gets all there is, and no entry that it does not know.
    old = follower(master, 0)
    # The status may be a second old.
    last = wait_for(lambda: (lsn := status(first)["lsn"]) >= len((sync.EPOCH, sync.CREATE)) and lsn, "the status counts fred's INBOX")
    assert LEVEL not in entries_until(old, last)
    assert (status(first)["format_level"], status(first)["format_level_held_by"]) == (0, "backenda2")
    old.close()
    new = follower(master, FORMAT_LEVEL)
    wait_for(lambda: status(first)["format_level"] == FORMAT_LEVEL and status(first)["format_level_held_by"] == "", "the level is raised")
    seen = entries_until(new, last + 1)
    while LEVEL not in seen:  # the master also journals fred's account
        seen += entries_until(new, 1)
    assert seen.index(LEVEL) >= last
    new.close()
    master.expect_event("driver.level.refused")
    # Put back to the old version it would stop at that entry: it is not sent any.
    old = follower(master, 0)
    wait_for(lambda: status(first)["format_level_too_old"] == "backenda2", "the status names it")
    old.close()


def test_member_that_is_too_old_for_its_master_says_so(master):
    """Here the daemon is the follower, of a master of a version to come."""
    fake = FakeMaster()
    fake.m.expect_event("driver.level.unread")
    try:
        peer, last = fake.follow()
        peer.say(sync.WELCOME, fake.epoch, last, 0, ARCHIVE_LEVEL + 1 | ARCHIVE_LEVEL + 1 << 32)
        assert peer.ends()
        wait_for(lambda: status(fake.real).get("format_level_needed") == ARCHIVE_LEVEL + 1, "its status says so")
    finally:
        fake.stop()
