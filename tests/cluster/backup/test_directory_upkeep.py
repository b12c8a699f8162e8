"""`roost backup DIR` keeps full backups by age, checks them, and reports each directory in the status."""
import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from backed_up import Site, backup_problems, flip_bit
from full_disk import Server, incompressible, leave
from roost import SMALL_SEGMENTS, wait_for
from schedule import preload
from tools import roost

DAY = 86400


def back_up(site, place, *options, status=0):
    return site.run("backup", place, *options, status=status, on="backenda1")


def make_full_backup(site, place, *options, status=0):
    site.add("fred")
    site.run("compact", on="backenda1")
    return back_up(site, place, *options, status=status)


def extend_backup(site, place):
    """The next full backup then has another name. A replica applies an entry a moment after the master."""
    site.add("fred")
    wait_for(lambda: "added entries" in back_up(site, place), "the member has applied a new entry")


def retire(site, place):
    site.run("backup", "--retire", place, "--server", "backenda")
    wait_for(lambda: not backup_problems(site), "the status has forgotten it")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """A cluster without backup_url."""
    s = Site(tmp_path_factory.mktemp("storage"), pairs=1)
    s.settings = {**SMALL_SEGMENTS, "backup_directory_max_age_s": 0, "backup_keep_s": 7 * DAY, "backup_test_interval_s": DAY,
                  "backup_test_directory": "/nonexistent"}
    with s, s.setting("backup_test_directory", tmp_path_factory.mktemp("tests")):
        s.add("fred")
        yield s


def full_backups(place):
    return sorted(path for path in Path(place).glob("0*") if not path.suffix)


def make_older(base, days):
    then = time.time() - days * DAY
    os.utime(next(base.glob("*.ckp")), (then, then))


def test_missing_parents_cause_a_warning(site, tmp_path):
    assert "Check that the backup's disk is mounted" in back_up(site, tmp_path / "disk/roost")
    assert "warning" not in back_up(site, tmp_path / "disk/other")


def test_a_failure_is_not_hidden_by_another_directory(site, tmp_path):
    lost, other = tmp_path / "lost", tmp_path / "other"
    back_up(site, lost)
    shutil.rmtree(lost)
    lost.touch()
    back_up(site, lost, status=1)
    back_up(site, other)
    assert f"in {lost} on backenda1 has failed" in wait_for(lambda: backup_problems(site).get("backup_failed"), "the warning")
    site.run("status", "--check", status=1)
    assert "no backup" in site.run("backup", "--retire", tmp_path / "unknown", "--server", "backenda", status=1)
    retire(site, f"{lost}/")
    back_up(site, lost / "mistyped", status=1)
    wait_for(lambda: backup_problems(site), "the warning")
    back_up(site, other)
    wait_for(lambda: not backup_problems(site), "a success replaces a path that never worked")
    retire(site, other)


def test_a_backup_that_has_stopped_is_overdue(site, tmp_path):
    for name in "once", "regular", "regular":
        back_up(site, tmp_path / name)
    with site.setting("backup_directory_max_age_s", 1):
        assert "regular" in wait_for(lambda: backup_problems(site).get("backup_overdue"), "the warning")
        retire(site, tmp_path / "regular")


def test_retention_goes_by_age(site, tmp_path):
    for _ in range(4):
        make_full_backup(site, tmp_path, "--prune")
    bases = full_backups(tmp_path)
    assert len(bases) == 4
    make_older(bases[2], 30)  # as by a clock that was behind
    back_up(site, tmp_path, "--prune")
    assert full_backups(tmp_path) == bases
    for base, days in zip(bases, (20, 10, 5)):
        make_older(base, days)
    back_up(site, tmp_path, "--prune")
    assert full_backups(tmp_path) == bases[1:]
    back_up(site, tmp_path, "--keep", "2")
    assert full_backups(tmp_path) == bases[2:]
    retire(site, tmp_path)


def test_a_full_backup_with_a_wrong_time_is_not_chosen(site, tmp_path):
    for _ in range(2):
        make_full_backup(site, tmp_path)
    first, second = full_backups(tmp_path)
    make_older(first, 2)
    make_older(second, 4)
    assert "no full backup is as old" in site.run("backup", "--test", tmp_path, "--until", int(time.time()) - 3 * DAY, status=1)
    retire(site, tmp_path)


def test_the_check_tests_the_backup_and_replaces_a_damaged_one(site, tmp_path):
    assert "has passed a restore test" in back_up(site, tmp_path, "--check")
    assert json.loads(site.run("status", "--json"))["servers"][0]["backup"]["restore_test"]["state"] == "passed"
    assert "restore test" not in back_up(site, tmp_path, "--check")
    damaged, = full_backups(tmp_path)
    checkpoint = next(damaged.glob("*.ckp"))
    checkpoint.write_bytes(flip_bit(checkpoint.read_bytes()))
    extend_backup(site, tmp_path)
    with site.setting("backup_test_interval_s", 1):
        wait_for(lambda: "making a new full backup" in back_up(site, tmp_path, "--check", status=None), "the check is due")
    assert len(full_backups(tmp_path)) == 2
    wait_for(lambda: set(backup_problems(site)) == {"backup_damaged"}, "the warning")
    shutil.rmtree(damaged)
    site.run("backup", "--verify", tmp_path)
    wait_for(lambda: not backup_problems(site), "the warning ends")
    retire(site, tmp_path)


def test_the_check_replaces_known_damage_at_once(site, tmp_path):
    back_up(site, tmp_path, "--check")
    damaged, = full_backups(tmp_path)
    checkpoint = next(damaged.glob("*.ckp"))
    checkpoint.write_bytes(flip_bit(checkpoint.read_bytes()))
    extend_backup(site, tmp_path)
    site.run("backup", "--verify", tmp_path, status=1)
    assert "making a new full backup" in back_up(site, tmp_path, "--check", status=1)
    shutil.rmtree(damaged)
    back_up(site, tmp_path, "--check")
    wait_for(lambda: not backup_problems(site), "the warning ends")
    retire(site, tmp_path)


def test_a_restore_test_leaves_room_on_its_disk(site, tmp_path, small_disk):
    disk = small_disk("128k", tmp_path)
    with site.setting("backup_test_directory", disk):
        assert "too little space" in back_up(site, tmp_path, "--check")
    assert not os.listdir(str(disk))
    wait_for(lambda: "backup_test_failed" in backup_problems(site), "the warning")
    retire(site, tmp_path)


def test_a_concurrent_cleanup_does_not_fail_a_restore_test(site, tmp_path, monkeypatch):
    library, place = tmp_path / "early_cleanup.so", tmp_path / "backup"
    subprocess.run(["gcc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("early_cleanup.c")], check=True)
    monkeypatch.setenv("LD_PRELOAD", preload(library))
    printed = back_up(site, place, "--check")
    assert "the directory was removed" in printed and "has passed a restore test" in printed
    retire(site, place)


def test_a_full_disk_is_pruned(site, small_disk):
    disk = small_disk("16m")
    site.add("fred", lines=2000)
    place = f"{disk}/backup"
    for _ in range(4):
        make_full_backup(site, place)
    bases = full_backups(place)
    leave(disk, 20000)
    site.add("fred", lines=200)
    make_full_backup(site, place, status=1)
    assert full_backups(place) == bases
    assert re.search("deleted.*wrote the index", back_up(site, place, "--keep", "2"), re.S)
    assert full_backups(place)[0] == bases[-1]
    retire(site, place)


class Crowded:
    """Five full backups of 2 MB of mail, on DISK."""

    def __init__(self, server, disk):
        self.server, self.member, self.place = server, server.m.first, Path(f"{disk}/backup")
        assert server.takes(incompressible(26000))
        for _ in range(5):
            self.require_full_backup()
            self.back_up("--prune")
        self.bases = full_backups(self.place)
        assert len(self.bases) == 5

    def require_full_backup(self):
        assert self.server.takes(incompressible(1))
        roost("compact", self.member)

    def back_up(self, *options, status=0):
        return roost("backup", self.place, *options, self.member, status=status)

    def deleted(self):
        return [base for base in self.bases if not base.exists()]

    def let_a_day_pass(self):
        then = time.time() - DAY - 60
        os.utime(self.place / "short-of-space", (then, then))


def test_unexpired_backups_give_way_only_to_a_lasting_shortage(small_disk):
    disk = small_disk("32m")
    with Server(1) as server:
        c = Crowded(server, disk)
        c.require_full_backup()
        leave(disk, 1 << 20)
        assert "if that lasts for a day" in c.back_up("--prune", status=1)
        assert not (c.place / "new").exists()
        c.let_a_day_pass()
        c.back_up("--keep", "5", status=1)
        assert not c.deleted()

        leave(disk, None)
        c.back_up("--prune")
        c.require_full_backup()
        leave(disk, 1 << 20)
        assert "if that lasts for a day" in c.back_up("--prune", status=1)  # the day begins again
        c.let_a_day_pass()
        checkpoint = next(c.bases[-1].glob("*.ckp"))
        intact = checkpoint.read_bytes()
        checkpoint.write_bytes(flip_bit(intact))
        for options in ["--prune"], ["--keep", "2"]:
            assert f"{c.bases[-1]} is damaged" in c.back_up(*options, status=1)
        assert not c.deleted()

        checkpoint.write_bytes(intact)
        assert "short of space" in c.back_up("--prune")
        assert c.deleted() in (c.bases[:1], c.bases[:2], c.bases[:3])
        roost("backup", "--verify", c.place)


def test_nothing_is_deleted_unless_the_new_backup_then_fits(small_disk):
    disk = small_disk("32m")
    with Server(1) as server:
        c = Crowded(server, disk)
        leave(disk, 20000)
        assert server.takes(incompressible(120000, seed=2))
        (c.place / "short-of-space").touch()
        c.let_a_day_pass()
        assert "short of space" not in c.back_up("--prune", status=1)
        assert not c.deleted()


def test_backups_on_the_mail_disk_make_room_for_mail(small_disk):
    disk, reserve = small_disk("160m"), 16 << 20
    with Server(1, [disk]) as server:
        c = Crowded(server, disk)
        leave(disk, reserve - (8 << 20))  # three full backups are not enough
        c.back_up("--prune")
        leave(disk, reserve - (1 << 20))
        assert "if that lasts for a day" in c.back_up("--prune", status=1)
        assert not c.deleted()
        c.let_a_day_pass()
        c.back_up("--prune")
        assert c.deleted() == c.bases[:1]
