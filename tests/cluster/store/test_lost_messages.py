"""A message without a good copy stops no snapshot and no compaction, and whatever finds damage starts its repair."""
from pathlib import Path

import pytest

import damage
from damaged_mail import DamagedWorld, damaged_uids, named_uids
from imap_commands import must
from roost import status, wait_for
from tools import roost


@pytest.fixture
def world():
    with DamagedWorld() as w:
        yield w


def has_text(member, text):
    return any(text in path.read_bytes() for path in Path(member.values["partition-default"]).rglob("*") if path.is_file())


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
