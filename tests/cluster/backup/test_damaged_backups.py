"""Backups of a damaged member, and restores from a damaged backup."""
import re
import shutil
from pathlib import Path

import pytest

from damaged_mail import DamagedWorld, damaged_uids, named_uids
from imap_commands import must
from packed_mail import flip
from tools import dump, roost


@pytest.fixture
def world():
    with DamagedWorld() as w:
        yield w


def restore(world, backup, *options, status=0):
    """Restore into a new directory. Returns the output, and the options that select that directory."""
    member, target = world.pair[0], Path(world.m.dir, "restored")
    shutil.rmtree(target, ignore_errors=True)
    config = Path(world.m.dir, "restored.conf")
    config.write_text(Path(member.config).read_text().replace(f"{world.m.dir}/{member.name}", str(target)))
    return roost("restore", "--from", backup, "--exact", *options, "-C", config, status=status), ("-C", config)


def erase(path, start, end):
    with open(path, "r+b") as f:
        f.seek(start)
        f.write(bytes(end - start))


@pytest.mark.smoke
def test_a_backup_has_damage_repaired_or_names_it(world, tmp_path):
    master, replica = world.roles()
    world.spoil(2, master)
    roost("backup", tmp_path, master)
    roost("verify", master)

    world.add(3)
    world.roles()
    world.spoil(12, master, replica)
    assert named_uids(roost("backup", tmp_path, master, status=1)) == {12}
    world.add(1)
    shown = roost("backup", tmp_path, master, status=1)
    assert "added entries" in shown and named_uids(shown) == {12}
    shown, restored = restore(world, tmp_path, status=1)
    assert "restored up to" in shown and named_uids(shown) == damaged_uids(*restored) == {12}
    assert roost("dump", *restored) == dump(master)
    assert any(b"End of 12." in path.read_bytes() for path in Path(world.m.dir, "restored").rglob("*.seg"))

    world.spoil(12, master)
    assert "making a new full backup" in roost("backup", tmp_path, master)
    roost("verify", *restore(world, tmp_path)[1])


def test_a_forced_restore_passes_over_holes(world, tmp_path):
    master, _ = world.roles()
    backup = tmp_path / "intact"
    roost("backup", backup, master)
    fred = world.at("fred")
    world.add(2)
    must(fred, "CREATE Lost")
    world.add(2)
    for command in "SELECT INBOX", "UID COPY 1 Lost", r"UID STORE 12:14 +FLAGS (\Flagged)", "CREATE Later", "UID COPY 14 Later":
        must(fred, command)
    roost("backup", backup, master)

    def damaged_copy():
        shutil.rmtree(copy := tmp_path / "copy", ignore_errors=True)
        shutil.copytree(backup, copy)
        return copy, *sorted(copy.glob("*/*.seg"))

    copy, bodies, entries = damaged_copy()
    erase(bodies, 0, bodies.read_bytes().index(b"end of 2."))
    flip(entries, entries.read_bytes().index(b"end of 13."))
    entries.write_bytes(entries.read_bytes()[:-40])
    assert "--force" in restore(world, copy, status=1)[0]
    shown, restored = restore(world, copy, "--force", status=1)
    assert named_uids(shown) == damaged_uids(*restored) == {1, 2, 13}
    assert len(roost("dump", *restored).splitlines()) == len(dump(master).splitlines())

    copy, _, entries = damaged_copy()
    erase(entries, entries.read_bytes().index(b"end of 11.") + 16, entries.read_bytes().index(b"user.fred.Lost"))
    assert "--force" in restore(world, copy, status=1)[0]
    shown, restored = restore(world, copy, "--force", status=1)
    assert re.search(r"entries \d+ to \d+ are lost", shown) and "2 later entries depend on the lost ones" in shown
    assert re.search(r"ok: .* 14 messages", roost("verify", *restored))
    assert "user.fred.Later" in roost("dump", *restored)

    copy, _, entries = damaged_copy()
    entries.write_bytes(b"")
    shown, restored = restore(world, copy, "--force", status=1)
    assert "are lost" in shown and re.search(r"ok: .* 10 messages", roost("verify", *restored))


def test_a_damaged_checkpoint_names_the_earlier_backup(world, tmp_path):
    master, _ = world.roles()
    roost("backup", tmp_path, master)
    before = dump(master)
    world.add(1)
    world.roles()
    roost("compact", master)
    assert "wrote the index" in roost("backup", tmp_path, master)
    flip(max(tmp_path.glob("*/*.ckp")), -50)
    lsn = re.search(r"--lsn (\d+) restores the previous", restore(world, tmp_path, "--force", status=1)[0])[1]
    assert roost("dump", *restore(world, tmp_path, "--lsn", lsn)[1]) == before


def test_a_user_is_restored_from_segments_without_headers(world, tmp_path):
    master, _ = world.roles()
    roost("backup", tmp_path, master)
    world.add(2)
    roost("backup", tmp_path, master)
    bodies, entries = sorted(tmp_path.glob("*/*.seg"))
    erase(bodies, 0, bodies.read_bytes().index(b"end of 2."))
    erase(entries, 0, 100)
    command = ("restore", "--from", tmp_path, "--user", "fred", "--as", "other", "-C", world.config)
    assert entries.name in roost(*command, status=1)
    shown = roost(*command, "--force", status=1)
    assert "10 of 12 messages added" in shown and named_uids(shown) == {1, 2}
