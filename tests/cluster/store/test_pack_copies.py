"""Snapshots, backups, restores, salvage, moves, undelete and export with packed mail."""
import contextlib
import mailbox
import re
import shutil
from pathlib import Path

import pytest

from async_pair import Pair, held_files
from damage import find
from imap_commands import must
from packed_mail import ATTACHMENT, PackedWorld, find_attachment, find_text, flip, message, packs
from roost import status, wait_for
from tools import dump, roost


@pytest.fixture(scope="module")
def world():
    w = PackedWorld()
    yield w
    w.m.stop()


def size_of(paths):
    return sum(path.stat().st_size for path in paths)


def restore_elsewhere(world, backup, *options, code=0):
    """Restore into a new directory; the output, and the configuration for it."""
    member, target = world.pair[0], Path(world.m.dir, "restored")
    shutil.rmtree(target, ignore_errors=True)
    config = Path(world.m.dir, "restored.conf")
    config.write_text(Path(member.config).read_text().replace(f"{world.m.dir}/{member.name}", str(target)))
    return roost("restore", "--from", backup, "--exact", *options, "-C", config, status=code), config


def test_a_snapshot_sends_packs_resumes_and_keeps_damage_as_damage(world):
    for event in "driver.copy.unreadable", "driver.pack.not_repaired", "store.pack.damaged":
        world.m.expect_event(event)
    for _ in range(2):
        world.add(10)
        world.compact()
    world.add(1)
    master, replica = world.roles()
    assert len(packs(master)) > 1
    replica.stop()
    wait_for(lambda: status(master)["in_sync"] == master.name, "the master continues alone")
    roost("resync", "--yes", replica)
    master.stop()  # its cache may have an intact copy of the block
    damage = find_text(reversed(packs(master)))
    flip(*damage)
    master.start()
    wait_for(lambda: world.m.is_master(master.name), "the master serves again")
    replica.start()
    # The first attempt ends at the damage. On a busy machine, that may happen before the replica has stored a pack.
    staging, inodes = Path(replica.values["partition-default"], "filling", "staged"), set()

    def is_taken():
        with contextlib.suppress(FileNotFoundError):
            inodes.update(path.stat().st_ino for path in staging.glob("*-*"))
        return "driver.fill.finished" in replica.text()
    wait_for(is_taken, "the snapshot is complete", 60)
    world.roles()
    assert inodes <= {path.stat().st_ino for path in packs(replica)}
    assert re.search(rf"(?s)driver.copy.unreadable [^\n]*{damage[0].name}.*driver.pack.not_repaired.*driver.copy.given", master.text())
    assert status(master)["packs_damaged"] == 1
    received = int(re.search(r"driver.copy.taken .*octets=(\d+)", replica.text())[1])
    received += int(re.search(r"driver.fill.finished .*bytes=(\d+)", replica.text())[1])
    assert received < sum(len(text) for folder in world.mail.values() for text in folder)
    lost = [re.findall("mailbox .*", roost("verify", "--rate", "0", member, status=1)) for member in (master, replica)]
    assert lost[0] and lost[0] == lost[1]
    replica.stop()  # its first attempt at a repair may still be running
    flip(*damage)
    replica.values["verify_rate"] = "100M"
    replica.start()
    wait_for(lambda: "driver.pack.repaired" in replica.text(), "the replica gets the messages after all", 60)
    replica.stop()
    replica.values["verify_rate"] = 0
    replica.start()
    world.roles()
    wait_for(lambda: dump(master) == dump(replica), "the replica has applied everything")
    roost("verify", replica)
    assert world.read_from(replica) == world.mail


def test_backups_have_packs_and_restore(world):
    backup = Path(world.m.dir, "backup")
    master, replica = world.roles()
    base = re.search(r"full backup (\d+): wrote", roost("backup", backup, master))[1]
    before = dump(master)
    copies = sorted(backup.glob("*/packs/*"))
    assert copies and all(path.suffix == ".pack" for path in copies)
    assert size_of(copies) <= size_of(packs(master))
    world.add(1)
    world.roles()
    assert f"full backup {base}: added entries" in roost("backup", backup, replica)  # its packs are different
    assert "complete" in roost("backup", "--verify", backup)
    for options, expected in ((), dump(replica)), (("--lsn", base), before):
        _, config = restore_elsewhere(world, backup, *options)
        assert roost("dump", "-C", config).splitlines()[2:] == expected.splitlines()[2:]  # background work can advance the LSN
        roost("verify", "-C", config)

    must(fred := world.at("fred"), "DELETE Old")
    fred.close()
    count = len(world.mail["Old"])
    assert f"{count} of {count} messages added" in roost("restore", "--from", backup, "--user", "fred", "-C", world.config)
    assert world.read() == world.mail


def test_damage_in_and_before_a_backup_is_named(world):
    backup = Path(world.m.dir, "second")
    for event in "driver.pack.not_repaired", "store.pack.damaged", "driver.entry.damaged", "driver.entry.not_mended", "imap.command.failed":
        world.m.expect_event(event)
    for member in world.pair:
        member.stop()  # its cache may have an intact copy of the block
    places = {member: find_attachment(member) for member in world.pair}
    for member in world.pair:
        flip(*places[member])
        member.start()
    master, replica = world.roles()
    damage = places[replica]
    for progress in "wrote the index", "nothing to add":
        shown = roost("backup", backup, replica, status=1)
        assert progress in shown and "mailbox user.fred.Work: 1 damaged message, UID 41" in shown
        assert damage[0].name in shown or progress == "nothing to add"
    _, config = restore_elsewhere(world, backup, "--force", code=1)
    assert re.findall(r"mailbox \S+ (\d+) damaged", roost("verify", "--rate", "0", "-C", config, status=1)) == ["1"] * len(world.mail)
    assert "everything else was restored" in roost("restore", "--from", backup, "--user", "fred", "-C", world.config, status=1)
    flip(*damage)
    flip(*places[master])
    assert "is damaged: making a new full backup" in roost("backup", backup, replica)
    newest = max(backup.glob("[0-9a-f]" * 16))
    for earlier in {path for path in backup.iterdir() if path.is_dir()} - {newest}:  # it was set aside only if it has the same LSN
        shutil.rmtree(earlier)
    copy = newest / "packs" / damage[0].name
    flip(copy, copy.read_bytes().index(ATTACHMENT[1000:1100]))
    assert f"{copy}: the block at" in roost("backup", "--verify", backup, status=1)
    assert f"{copy}: the block at" in restore_elsewhere(world, backup, code=1)[0]
    shown, config = restore_elsewhere(world, backup, "--force", code=1)
    assert f"warning: {copy}: the block at" in shown
    assert re.findall(r"mailbox \S+ (\d+) damaged", roost("verify", "--rate", "0", "-C", config, status=1)) == ["1"] * len(world.mail)
    flip(copy, -40)
    assert f"{copy}: the table of contents" in restore_elsewhere(world, backup, code=1)[0]
    assert "its messages are lost" in restore_elsewhere(world, backup, "--force", code=1)[0]
    copy.unlink()
    assert f"{copy} is missing" in roost("backup", "--verify", backup, status=1)
    assert f"{copy} is missing" in roost("backup", backup, replica, status=1)
    shown = roost("restore", "--from", backup, "--user", "fred", "--as", "other", "-C", world.config, status=1)
    assert f"{copy} is missing" in shown and "created" not in shown
    assert f"{copy} is missing" in restore_elsewhere(world, backup, code=1)[0]
    assert "its messages are lost" in restore_elsewhere(world, backup, "--force", code=1)[0]
    shutil.rmtree(copy.parent)
    (copy.parent.parent / "packs.list").unlink()
    assert "messages are missing" in roost("backup", "--verify", backup, status=1)
    assert "messages are missing" in restore_elsewhere(world, backup, code=1)[0]
    assert "messages are missing" in restore_elsewhere(world, backup, "--force", code=1)[0]


def test_an_entry_that_was_repaired_from_a_pack_is_backed_up(world):
    world.m.expect_event("driver.entry.damaged")
    backup = Path(world.m.dir, "third")
    master, replica = world.roles()
    roost("backup", backup, master)
    world.add(1)
    world.roles()
    roost("compact", replica)
    (path, place), = find(master, world.mail["Old"][-1])
    flip(path, place + 200)
    assert world.read() == world.mail
    assert "added entries" in roost("backup", backup, master)
    assert roost("dump", "-C", restore_elsewhere(world, backup)[1]) == dump(master)


def test_undelete_export_and_moves(world):
    first = world.mail["Work"][0]
    world.expunge("Work", 1)
    world.compact()
    roost("user", "move", "fred", "backendb", "-C", world.config)
    assert world.read() == world.mail
    roost("compact", world.m.members["backendb1"])
    roost("undelete", "user.fred.Work", "--messages", "-C", world.config)
    world.mail["Work"].append(first)
    assert world.read() == world.mail
    roost("export", "fred", "--maildir", target := Path(world.m.dir, "maildir"), "-C", world.config)
    exported = mailbox.Maildir(target)
    assert sorted(exported.get_bytes(key).replace(b"\r", b"") for key in exported.keys()) == sorted(
        text.replace(b"\r", b"") for text in world.mail["INBOX"])
    roost("user", "move", "fred", "backenda", "-C", world.config)
    assert world.read() == world.mail


def test_salvage_of_copies_of_packed_messages():
    texts = [message(1), message(2, ATTACHMENT)]
    with Pair() as p:
        p.m.create_user("fred")
        c = p.imap(p.one, "fred")
        for answer in c.create("Copies"), *(c.append("INBOX", None, None, text) for text in texts):
            assert answer[0] == "OK"
        p.wait_in_sync(p.one, p.two)
        p.roost(p.one, "compact")
        assert packs(p.one)
        p.wait_in_sync(p.one, p.two)
        p.cut()
        c.noop()
        assert c.copy("1:2", "Copies")[0] == "OK"
        p.take_over(p.two, p.one)
        assert "wrote 1 salvage file " in p.roost(p.two, "salvage", "take", p.one.values["partition-default"]).stdout
        wait_for(lambda: held_files(p.two) == [], "all is merged")
        _, data = p.imap(p.two, "fred", "Copies").fetch("1:*", "(BODY.PEEK[])")
        assert [part[1] for part in data if isinstance(part, tuple)] == texts
