"""A changed value of the index is never served or copied: the member rebuilds its index, and the status names the file."""
import os
import re
from pathlib import Path

import pytest

import released
from packed_mail import flip
from repair import Pair, bodies
from roost import ROOST, status, wait_for
from tools import dump_without_lsn, roost, run_on

NOTE = "the archive key is in drawer 7"
WITHOUT_CHECKSUMS = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"  # release 0.3.0


@pytest.fixture
def pair():
    m = Pair(search_index="no", digest_interval_s=0).start()
    m.expect_event("kv.store.damaged")
    m.fill(bodies(3)).logout()
    assert m.raw(m.first.imap).login("fred").cmd(f'SETMETADATA INBOX (/private/comment "{NOTE}")')[1].startswith("OK")
    yield m
    m.stop()


def index_of(member):
    return Path(member.values["partition-default"], "index", "data.mdb")


def damage(member, text):
    """Free pages have older copies of the record."""
    places = [found.end() - 1 for found in re.finditer(re.escape(text.encode()), index_of(member).read_bytes())]
    assert places
    for at in places:
        flip(index_of(member), at)


def read_note(m, member):
    return "".join(m.raw(member.imap).login("fred").cmd("GETMETADATA INBOX /private/comment")[0])


@pytest.mark.smoke
@pytest.mark.sanitized
def test_a_master_that_meets_damage_leaves_the_answer_to_its_replica(pair):
    master, replica = pair.first, pair.replica
    damage(master, NOTE)
    assert "wrong checksum" in run_on(master, "dump", status=1)
    with pytest.raises((EOFError, OSError)):
        read_note(pair, master)
    assert master.process.wait(30) == 1
    wait_for(lambda: pair.master() is replica, "the replica serves")
    assert NOTE in read_note(pair, replica)
    master.start()
    pair.wait_in_sync()
    wait_for(lambda: dump_without_lsn(master) == dump_without_lsn(replica), "the members agree")

    aside = f"{index_of(master)}.damaged"
    assert status(master)["damaged_files"] == [aside]
    assert aside in run_on(master, "status", status=None)
    os.unlink(aside)
    wait_for(lambda: "damaged_files" not in status(master), "the warning ends")


def test_the_periodic_check_finds_what_nobody_reads(pair):
    replica = pair.replica
    replica.stop()
    replica.values.update(verify_rate="100M", verify_interval_s=1)
    replica.start()
    pair.wait_in_sync()
    wait_for(lambda: NOTE.encode() in index_of(replica).read_bytes(), "the replica has the note")
    damage(replica, NOTE)
    assert replica.process.wait(30) == 1 and "kv.store.damaged" in replica.text()
    replica.start()
    pair.wait_in_sync()
    wait_for(lambda: dump_without_lsn(pair.first) == dump_without_lsn(replica), "the members agree")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_an_earlier_release_rebuilds_the_index_and_this_one_converts_it(pair):
    member = pair.replica
    for executable, event in (released.executable(WITHOUT_CHECKSUMS), "store.index.rebuilding"), (ROOST, "kv.checksums.added"):
        member.stop()
        member.executable = executable
        member.start()
        pair.wait_in_sync()
        assert event in member.text()[member.said:]
        wait_for(lambda: dump_without_lsn(pair.first) == dump_without_lsn(member), "the members agree")
        roost("verify", member)
    assert "kv.store.damaged" not in member.text() and "store.index.rebuilding" not in member.text()[member.said:]


@pytest.mark.real_time
@pytest.mark.older_layout
def test_an_index_that_cannot_be_converted_is_used_and_named(pair):
    member = pair.replica

    def restart(executable):
        member.stop()
        member.executable = executable
        member.start()
        pair.wait_in_sync()

    restart(released.executable(WITHOUT_CHECKSUMS))
    obstacle = index_of(member).with_name("next")
    obstacle.touch()
    restart(ROOST)
    assert "an index without checksums" in run_on(pair.first, "status", status=None)
    wait_for(lambda: dump_without_lsn(pair.first) == dump_without_lsn(member), "the members agree")
    obstacle.unlink()
    restart(ROOST)
    assert "index_unchecked" not in status(member)
