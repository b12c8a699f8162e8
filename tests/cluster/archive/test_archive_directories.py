"""Members whose archives are directories that they do not share."""
import shutil
from pathlib import Path

import pytest

from archiving import ArchiveWorld, archive_status, packed_bytes, problem
from roost import wait_for
from tools import roost


@pytest.fixture(scope="module")
def world():
    with ArchiveWorld(own_directories=True, archive_grace_s=0, expunge_delay=0, archive_cache_size=0) as w:
        w.add("fred", 10, attachment=300_000)
        w.compact()
        yield w


def files(member):
    return {path.name: path.read_bytes() for path in Path(member.values["archive_url"]).glob("mail/*/[0-9a-f]*")}


def test_each_member_has_a_copy_and_deletes_it(world):
    before = files(world.pair[0])
    assert len(before) == 1 and files(world.pair[1]) == before
    assert all(packed_bytes(member) < 50_000 for member in world.pair)
    world.expunge("fred", 1)
    world.compact()
    after = files(world.pair[0])
    assert len(after) == 1 and after != before and files(world.pair[1]) == after


def test_a_new_member_gets_the_objects_from_the_master(world):
    master, replica = world.roles()
    replica.stop()
    roost("resync", "--yes", replica)
    shutil.rmtree(replica.values["archive_url"])
    replica.start()
    wait_for(lambda: files(replica) == files(master), "the objects are copied")
    world.fail_over()


def test_a_master_that_is_still_copying_reads_from_its_partner():
    with ArchiveWorld(own_directories=True, archive_cache_size=0) as w:
        for folder in "INBOX", "A", "B", "C":
            w.add("fred", 2, folder, attachment=1_000_000)
        w.compact()
        master, replica = w.roles()
        replica.stop()
        shutil.rmtree(replica.values["archive_url"])
        roost("archive", "init", replica)
        replica.values["copy_rate"] = 1000
        replica.start()
        w.fail_over()
        w.check()
        assert len(files(replica)) < len(files(master))


def test_a_missing_object_is_repaired_from_the_other_member(world):
    master, replica = world.roles()
    next(Path(master.values["archive_url"]).glob("mail/*/*")).unlink()
    world.check()
    wait_for(lambda: files(master) == files(replica), "it is back")
    world.check()


def test_a_member_repairs_what_verify_found_while_it_was_stopped(world):
    master, replica = world.roles()
    replica.stop()
    directory = Path(replica.values["archive_url"])
    path, = directory.glob("mail/*/*")
    path.write_bytes(path.read_bytes()[:-16] + bytes(16))
    (directory / "my notes").touch()
    text = roost("verify", replica, status=1)
    assert "was changed" in text and "foreign my notes\n1 foreign file," in text
    replica.start()
    wait_for(lambda: files(master) == files(replica), "it is repaired")


def test_nothing_is_written_to_a_disk_that_is_not_mounted(world):
    master, _ = world.roles()
    directory = Path(master.values["archive_url"])
    world.add("fred", 2)
    aside = directory.rename(f"{directory}.aside")
    directory.mkdir()
    assert "lost its label" in roost("compact", master, status=1)
    directory.rmdir()
    aside.rename(directory)
    world.compact()
    wait_for(lambda: not problem(master), "the problem is over")


def test_after_a_rotation_no_member_needs_the_old_key(world):
    roost("archive", "new-key", world.key_file)
    world.compact()
    for member in world.pair:
        line, = (line for line in roost("verify", "--archive=list", member).splitlines() if "keys in use" in line)
        assert "not the newest" not in line


def test_a_move_to_another_archive_copies_the_messages(world):
    world.admin("user", "move", "fred", "backendb")
    wait_for(lambda: not any(map(files, world.pair)), "the old home deletes its objects")
    assert archive_status(world.other)["objects"] == 0
    world.check()
