"""Moves of users who have damaged messages."""
from pathlib import Path

import pytest

import damage
from archiving import ArchiveWorld
from damaged_mail import DamagedWorld, damaged_uids
from imap_commands import must
from packed_mail import PackedWorld, find_attachment, flip
from roost import status, wait_for
from tools import roost


@pytest.fixture
def world():
    with DamagedWorld() as w:
        yield w


def test_a_move_repairs_what_it_can_and_names_the_rest(world):
    master, replica = world.roles()
    target = world.m.members["backendb1"]
    world.spoil(2, master)
    world.spoil(3, master, replica)
    world.spoil(5, master, replica)
    shown = roost("user", "move", "fred", "backendb", "-C", world.config, status=1)
    assert "user.fred is on backendb" in shown and "user.fred UID 3, user.fred UID 5;" in shown
    wait_for(lambda: status(target)["not_mended"] == 2, "the target's status shows the damage")
    assert damaged_uids(target) == {3, 5} and damage.find(target, b"End of 3.")
    assert world.readable() == set(world.mail) - {3, 5}

    must(world.at("bob"), "CREATE Other")
    shown = roost("server", "drain", "backendb", "-C", world.config, status=1)
    assert "backendb has no mailboxes" in shown and "user.fred has damaged messages: user.fred UID 3, user.fred UID 5" in shown
    assert world.readable() == set(world.mail) - {3, 5}
    for member in world.roles():
        assert damage.find(member, b"\xdaSubject: number 3")


def test_a_move_ends_while_the_other_member_cannot_be_asked(world):
    master, replica = world.stop_replica()
    world.spoil(3, master)
    shown = roost("user", "move", "fred", "backendb", "-C", world.config, status=1)
    assert "user.fred UID 3 is damaged, and another member may have a good copy" in shown
    replica.start()
    world.roles()
    roost("user", "move", "fred", "backendb", "-C", world.config)
    assert world.readable() == set(world.mail)


def test_a_move_with_a_damaged_attachment():
    world = PackedWorld()
    try:
        for event in "driver.entry.damaged", "driver.entry.not_mended", "backend.move.damaged":
            world.m.expect_event(event)
        for member in world.pair:
            member.stop()  # its cache may have an intact copy of the block
        for member in world.pair:
            flip(*find_attachment(member))
            member.start()
        world.roles()
        assert roost("user", "move", "fred", "backendb", "-C", world.config, status=1).count(" UID 41") >= len(world.mail)
        assert roost("verify", "--rate", "0", world.m.members["backendb1"], status=1).count("1 damaged message, UID 41") == len(world.mail)
    finally:
        world.m.stop()


def test_a_move_names_a_message_that_the_archive_has_lost():
    with ArchiveWorld(own_directories=True, archive_cache_size=0) as world:
        world.add("fred", 2, attachment=50_000)
        world.compact()
        objects = {path: path.read_bytes() for member in world.pair for path in Path(member.values["archive_url"]).glob("mail/*/[0-9a-f]*")}
        for path in objects:
            flip(path, -100)
        shown = roost("user", "move", "fred", "backendb", "-C", world.config, status=1)
        assert "mailbox user.fred: 1 damaged message, UID " in shown and "roost restore --archive" in shown
        for path, content in objects.items():
            path.write_bytes(content)
        world.admin("user", "move", "fred", "backendb")
        world.check()
