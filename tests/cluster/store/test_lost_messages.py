"""A message without a good copy stops no snapshot and no compaction, and whatever finds damage starts its repair."""
from pathlib import Path

import pytest

import damage
from damaged_mail import DamagedWorld, damaged_uids, named_uids
from imap_commands import must
from packed_mail import flip
from roost import status, wait_for
from tools import dump, roost


@pytest.fixture
def world():
    with DamagedWorld() as w:
        yield w


def spoil_head(member, text, offset):
    """Flip a bit of the entry that has TEXT, OFFSET bytes from its beginning."""
    path, at = damage.find(member, text)[-1]
    flip(path, Path(path).read_bytes().rindex(b"RNT1", 0, at) + offset)


def has_text(member, text):
    return any(text in path.read_bytes() for path in Path(member.values["partition-default"]).rglob("*") if path.is_file())


@pytest.mark.sanitized
def test_verify_starts_the_repair(world):
    _, replica = world.roles()
    world.spoil(3, replica)
    shown = roost("verify", "--rate", "0", replica, status=1)
    assert named_uids(shown) == {3} and "reported to the member" in shown
    wait_for(lambda: status(replica)["mended"] == 1, "it is repaired")
    assert "damaged entries were found" in roost("status", "-C", world.config, status=None)
    roost("verify", replica)

    replica.stop()
    world.spoil(4, replica)
    assert damaged_uids(replica) == {4}
    replica.start()
    wait_for(lambda: "driver.entry.mended" in replica.text() and status(replica)["mended"] == 1, "the report has waited for the member")


def test_a_new_replica_gets_everything_else(world):
    master, replica = world.stop_replica()
    roost("resync", "--yes", replica)
    world.spoil(3, master)
    world.spoil(5, master)
    spoil_head(master, b"end of 7.", 0)
    replica.start()
    world.roles()
    wait_for(lambda: dump(replica) == dump(master), "both have applied the same entries")
    assert damaged_uids(master) == damaged_uids(replica) == {3, 5, 7}
    assert damage.find(replica, b"End of 3.")
    wait_for(lambda: status(replica)["not_mended"] >= 3, "the replica's status shows the damage")

    world.spoil(3, master)
    replica.stop()
    assert damaged_uids(replica) == {3, 5, 7}
    replica.start()
    wait_for(lambda: status(replica)["mended"] == 1, "a good copy replaces the placeholder")
    world.roles()
    master.stop()
    wait_for(lambda: world.m.is_master(replica.name), "the replica takes over")
    assert world.readable(replica) == set(world.mail) - {5, 7}
    fred = world.m.raw(replica.imap).login("fred")
    must(fred, "SELECT INBOX")
    assert "".join(fred.cmd("FETCH 1:* (ENVELOPE BODYSTRUCTURE)")[0]).count("ENVELOPE") >= len(world.mail) - 1


@pytest.mark.smoke
def test_a_snapshot_first_fetches_what_only_its_receiver_has(world):
    master, replica = world.stop_replica()
    world.add(3)
    world.spoil(2, master)
    world.spoil(12, master)
    replica.start()
    world.roles()
    assert "driver.copy.taken" in replica.text()
    assert damaged_uids(master) == damaged_uids(replica) == {12}


def test_compaction_erases_everything_around_the_damage():
    with DamagedWorld(expunge_delay=0) as world:
        master, replica = world.roles()
        world.spoil(3, master, replica)
        world.spoil(4, master)
        fred = world.at("fred")
        for command in "SELECT INBOX", r"UID STORE 2 +FLAGS (\Deleted)", "EXPUNGE":
            must(fred, command)
        del world.mail[2]
        world.roles()
        assert named_uids(roost("compact", master, status=1)) == {3}
        assert not has_text(master, b"end of 2.") and damage.find(master, b"End of 3.") and not damage.find(master, b"end of 6.")
        assert status(master)["not_mended"] >= 1
        assert world.readable() == set(world.mail) - {3}

        for command in r"UID STORE 3 +FLAGS (\Deleted)", "EXPUNGE":
            must(fred, command)
        world.roles()
        roost("compact", master)
        assert not has_text(master, b"End of 3.")
        roost("verify", master)


def test_verify_has_a_damaged_checkpoint_replaced(world):
    master, _ = world.roles()
    roost("compact", master)
    flip(max(Path(master.values["partition-default"]).glob("journal/*.ckp")), -50)
    assert "reported to the member" in roost("verify", "--rate", "0", master, status=1)
    wait_for(lambda: status(master)["verify_passes"] >= 1, "the member checks its partition")
    assert status(master)["verified_age_s"] >= 0
    wait_for(lambda: "ok: " in roost("verify", "--rate", "0", master, status=None), "the checkpoint is replaced")


def test_undelete_and_a_purge_handle_damaged_messages(world):
    pair = world.roles()
    world.spoil(3, *pair)
    fred = world.at("fred")
    for command in "SELECT INBOX", r"UID STORE 3:4 +FLAGS (\Deleted)", "EXPUNGE":
        must(fred, command)
    fred.close()
    world.undelete("user.fred", "--messages")
    world.mail[11], world.mail[12] = world.mail.pop(3), world.mail.pop(4)
    assert world.readable() == set(world.mail) - {11}
    assert damaged_uids(pair[0]) == {11}

    roost("user", "delete", "fred", "--purge", "--wait", "-C", world.config)
    for member in pair:
        wait_for(lambda m=member: not has_text(m, b"End of 3."), "the damaged message is erased")
    wait_for(lambda: status(pair[0])["not_mended_gone"] == status(pair[0])["not_mended"] == 1, "the status counts it once, and as gone")
