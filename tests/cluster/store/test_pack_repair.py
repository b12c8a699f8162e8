"""Damaged and missing packs are found, named and repaired from the other member."""
import random
import re
import shutil
from pathlib import Path

import pytest

from imap_commands import must
from packed_mail import FOLDERS, PackedWorld, find_attachment, find_text, flip, packs, packs_dir, remove_catalog
from roost import kill_together, status, wait_for
from tools import roost

EVENTS = ("store.pack.damaged", "store.pack.missing", "store.pack.unreadable", "driver.pack.not_repaired", "driver.entry.damaged",
          "driver.entry.not_mended", "imap.command.failed")


@pytest.fixture(scope="module")
def world():
    w = PackedWorld(expunge_delay=0, verify_rate="100M")
    for event in EVENTS:
        w.m.expect_event(event)
    yield w
    w.m.stop()


def verify(member, code=0):
    return roost("verify", "--rate", "0", member, status=code)


def wait_repaired(member):
    """MEMBER was started with damage."""
    def is_repaired():
        page = status(member)
        return "driver.pack.repaired" in member.text()[member.said:] and page["verify_passes"] and page["packs_missing"] + page["packs_damaged"] == 0
    wait_for(is_repaired, "the packs are repaired", 60)
    verify(member)


def fail_over(world):
    master, replica = world.roles()
    wait_for(lambda: replica.name in status(master)["in_sync"], "the replica may take over")
    master.stop()
    wait_for(lambda: world.m.is_master(replica.name), "it has taken over")
    master.start()
    wait_for(lambda: "driver.sync.connected" in master.text()[master.said:], "it is connected again")
    assert world.roles()[0] is replica


def test_a_flipped_bit_in_messages(world):
    _, replica = world.roles()
    world.expunge("INBOX", 2)  # so that a damaged block also has messages that no member would send
    world.expunge("Work", 2)
    world.expunge("Old", 2)
    world.roles()
    replica.stop()
    path, offset = find_text(packs(replica))
    flip(path, offset)
    shown = verify(replica, 1)
    assert f"{path}: the block at" in shown and "mailbox user.fred" in shown
    replica.start()
    wait_repaired(replica)
    assert status(replica)["mended"] > 0
    assert world.read_from(replica) == world.mail


def test_a_flipped_bit_in_a_shared_attachment(world):
    _, replica = world.roles()
    replica.stop()
    path, offset = find_attachment(replica)
    flip(path, offset)
    shown = verify(replica, 1)
    assert path.name in shown
    assert all(f"mailbox user.fred{name}: 1 damaged message, UID 41" in shown for name in ("", ".Work", ".Old")), shown
    replica.start()
    wait_repaired(replica)
    assert status(replica)["mended"] < len(FOLDERS)  # one user brings it back for all


def test_a_damaged_table_of_contents_needs_no_other_member(world):
    _, replica = world.roles()
    replica.stop()
    flip(path := find_attachment(replica)[0], -40)
    shown = verify(replica, 1)
    assert f"{path}: the table of contents is damaged" in shown and "mailbox" not in shown
    replica.start()
    wait_repaired(replica)
    assert status(replica)["mended"] == 0


def test_a_reader_gets_its_messages_and_the_pack_is_repaired(world):
    _, replica = world.roles()
    replica.stop()
    flip(*find_text(packs(replica)))
    rate, replica.values["verify_rate"] = replica.values["verify_rate"], 0
    replica.start()
    fail_over(world)
    assert world.read() == world.mail
    wait_for(lambda: "driver.pack.repaired" in replica.text()[replica.said:], "the rest of the pack is repaired", 60)
    verify(replica)
    replica.stop()
    replica.values["verify_rate"] = rate
    replica.start()


def test_a_query_repairs_a_structure_that_it_cannot_read(world):
    rates = {member: member.values["verify_rate"] for member in world.pair}
    for command in 'SEARCH SUBJECT "number"', "SORT (SUBJECT) UTF-8 ALL":
        _, replica = world.roles()
        roost("compact", replica)
        replica.stop()
        for path in packs_dir(replica).glob("*.sum"):
            path.unlink()
        flip(*find_text(packs(replica)))
        replica.values["verify_rate"] = 0
        replica.start()
        fail_over(world)
        with world.m.imap("fred", member=replica) as c:
            for name, mail in world.mail.items():
                c.select(name, readonly=True)
                result, (found,) = c.uid(*command.split())
                uids = [int(uid) for uid in found.split()]
                subjects = [text.split(b"\r\n")[0] for text in mail]
                by_uid = dict(zip(sorted(uids), subjects))
                assert result == "OK" and [by_uid[uid] for uid in uids] == (sorted(subjects) if "SORT" in command else subjects)
        wait_for(lambda member=replica: "driver.pack.repaired" in member.text()[member.said:], "the rest of the pack is repaired", 60)
        replica.stop()
        replica.values["verify_rate"] = rates[replica]
        replica.start()
        wait_for(lambda member=replica: "ok: " in verify(member, None), "the summaries are rebuilt")


@pytest.mark.parametrize("loss", ["pack", "pack and catalog", "directory"])
def test_missing_packs(world, loss):
    world.add(2)  # the other member has these in its journal
    _, replica = world.roles()
    roost("compact", replica)
    replica.stop()
    path = max(packs(replica), key=lambda p: p.stat().st_blocks)
    if loss == "directory":
        shutil.rmtree(packs_dir(replica))
        assert "messages are in no pack" in verify(replica, 1)
    else:
        path.unlink()
        assert path.name in (shown := verify(replica, 1)) and "mailbox user.fred" in shown
    if loss == "pack and catalog":
        remove_catalog(replica)
    replica.start()
    wait_repaired(replica)
    assert "store.pack.missing" in replica.text()[replica.said:]
    assert world.read_from(replica) == world.mail


def test_a_catalog_and_summaries_are_rebuilt(world):
    world.expunge("Old", len(world.mail["Old"]))  # the extents become holes, but stay in the tables of contents
    world.compact()
    _, replica = world.roles()
    for find_place in find_text, lambda paths: (paths[-1], -40):  # a block; a table of contents
        replica.stop()
        flip(*find_place(sorted(packs_dir(replica).glob("*.sum"))))
        assert "no mail is affected" in verify(replica, 1)
        replica.start()
        wait_for(lambda: "ok: " in verify(replica, None), "the summaries are rebuilt")
    replica.stop()
    max(packs_dir(replica).glob("*.sum"), key=lambda p: p.stat().st_blocks).unlink()
    assert "no mail is affected" in roost("rebuild", replica)
    remove_catalog(replica)
    roost("rebuild", replica)
    replica.start()
    assert world.read_from(replica) == world.mail
    assert status(replica)["damaged"] == 0


def test_damage_on_both_members_is_kept_until_one_has_the_message(world):
    master, replica = world.roles()
    kill_together(master, replica)
    damage = [find_attachment(member) for member in (master, replica)]
    for member, place in zip((master, replica), damage):
        flip(*place)
        member.start()
    for member in master, replica:
        wait_for(lambda member=member: "driver.pack.not_repaired" in member.text()[member.said:], "the repair fails", 60)
        wait_for(lambda member=member: status(member)["packs_damaged"] > 0, "the status shows it")
    master.stop()
    flip(*damage[0])
    master.start()
    wait_repaired(replica)
    page = status(replica)
    assert page["not_mended"] == page["not_mended_gone"] > 0
    assert "were found, 0 of them not repaired" in roost("status", "-C", world.config, status=None)
    assert world.read_from(replica) == world.mail


def test_a_member_without_a_pack_is_reported_and_lets_the_other_take_over(world):
    master, replica = world.roles()
    kill_together(master, replica)
    find_attachment(master)[0].unlink()
    master.start()
    wait_for(lambda: status(master)["packs_missing"] == 1, "it is noticed")
    wait_for(lambda: "packs: 1 missing" in roost("status", "-C", world.config, status=None), "roost status shows it")
    has_waited = not world.m.is_master(master.name)  # on a very slow machine its patience may have ended
    replica.start()
    wait_repaired(master)
    assert world.roles()[0] is replica or not has_waited
    assert world.read() == world.mail


def test_a_restore_adds_the_messages_that_are_damaged_on_both_members(world):
    # The server closes the connection when it finds the damage at the end of the large message.
    large, small = (random.Random(size).randbytes(size) for size in (3000000, 40000))
    backup = Path(world.m.dir, "backup")
    fred = world.at("fred")
    for attachment in large, small, None:
        world.append(fred, "Old", attachment)
    world.compact()
    roost("backup", backup, world.roles()[0])
    fred.close()
    kill_together(*world.pair)
    for member in world.pair:
        for attachment in large, small:
            flip(*next((path, at) for path in packs(member) if (at := path.read_bytes().find(attachment[-1000:-900])) >= 0))
        member.start()
    world.roles()
    for added in 2, 0:
        shown = roost("restore", "--from", backup, "--user", "fred", "-C", world.config)
        assert f"user.fred.Old: {added} of 3 " in shown and "user.fred: 0 of " in shown, shown
    uids = re.findall(r"damaged on the server: UID ([\d,]+);.*can be expunged", shown)
    fred = world.at("fred")
    for command in "SELECT Old", *(rf"UID STORE {uid} +FLAGS.SILENT (\Deleted)" for uid in uids), "EXPUNGE":
        must(fred, command)
    fred.close()
    assert sorted(world.read()["Old"]) == sorted(world.mail["Old"])


def test_a_missing_pack_does_not_block_snapshots_and_backups(world):
    world.m.expect_event("driver.copy.unreadable")
    world.compact()
    master, replica = world.roles()
    replica.stop()
    wait_for(lambda: status(master)["in_sync"] == master.name, "the master continues alone")
    master.stop()
    find_attachment(master)[0].unlink()
    for has_catalog in True, False:
        if not has_catalog:
            remove_catalog(master)
        master.start()
        wait_for(lambda: world.m.is_master(master.name), "it serves what it has", 60)
        roost("resync", "--yes", replica)
        replica.start()
        wait_for(lambda: "driver.copy.taken" in replica.text()[replica.said:], "the snapshot is complete", 60)
        world.roles()
        lost = re.findall("mailbox .*", verify(master, 1))
        assert lost and re.findall("mailbox .*", verify(replica, 1)) == lost
        assert "damaged message" in roost("backup", backup := Path(world.m.dir, f"damaged-{has_catalog}"), master, status=1)
        assert "made from a damaged member" in roost("backup", "--verify", backup, status=1)
        replica.stop()
        wait_for(lambda: status(master)["in_sync"] == master.name, "the master continues alone")
        master.stop()
