"""Recent mail, which is in packs and still in the journal: backups, snapshots and repair."""
from pathlib import Path

import pytest

from packed_mail import PackedWorld, find_text, flip, packs
from roost import status, wait_for
from tools import dump, roost


@pytest.fixture(name="world")
def fixture_world():
    w = PackedWorld(journal_keep="2G", pack_recent="16K")
    yield w
    w.m.stop()


def add_recent_mail(world):
    """Returns the master's new packs."""
    before = {member: set(packs(member)) for member in world.pair}
    world.add(10)
    wait_for(lambda: all(set(packs(member)) - old for member, old in before.items()), "both have packed the new mail", 150)
    master, _ = world.roles()
    return sorted(set(packs(master)) - before[master])


def restored_dump(world, backup):
    member, config = world.pair[0], Path(world.m.dir, "restored.conf")
    config.write_text(Path(member.config).read_text().replace(f"{world.m.dir}/{member.name}", f"{world.m.dir}/restored"))
    roost("restore", "--from", backup, "--exact", "--force", "-C", config)
    return roost("dump", "-C", config)


def test_backups_stay_incremental_and_a_snapshot_has_all_mail(world):
    master, replica = world.roles()
    backup = Path(world.m.dir, "backup")
    roost("backup", backup, master)
    add_recent_mail(world)
    roost("backup", backup, master)
    assert len(list(backup.rglob("*.ckp"))) == 1
    assert restored_dump(world, backup) == dump(master)
    replica.stop()
    wait_for(lambda: status(master)["in_sync"] == master.name, "the master continues alone")
    roost("resync", "--yes", replica)
    replica.start()
    assert world.read_from(replica) == world.mail
    world.compact()
    assert world.read() == world.mail
    for member in world.pair:
        roost("verify", member)


def test_neither_a_rebuild_nor_a_damaged_pack_keeps_recent_mail_from_a_backup(world):
    damage = find_text(add_recent_mail(world))
    master, replica = world.roles()
    backup = Path(world.m.dir, "backup")
    for member in master, replica:
        member.kill()  # so that a message is the last entry
    roost("rebuild", master)
    flip(*damage)
    assert "wrong checksum" in roost("backup", backup, master, status=None)
    assert restored_dump(world, backup) == dump(master)
