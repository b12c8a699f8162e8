"""The daemons read the backups at backup_url back, replace what is damaged, and test them on a schedule."""
import json
import re
from pathlib import Path

import pytest

from backed_up import LONG_AGO, Site, backup_problems, flip_bit, past_second
from full_disk import leave
from roost import wait_for
from s3 import S3Server

DAILY_BUDGET = 1 << 40


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    settings = {"backup_verify_budget": DAILY_BUDGET, "backup_test_directory": tmp_path_factory.mktemp("tests")}
    with S3Server() as s3, Site(tmp_path_factory.mktemp("storage"), s3, settings, pairs=1) as s:
        s.add("fred", LONG_AGO)
        s.add("fred", lines=2000)
        s.compact("backenda")
        s.run("backup")
        yield s


def completeness(site):
    return [row["is_complete"] for row in json.loads(site.run("backup", "--list", "--json"))["backups"]]


def restore_test(site):
    return json.loads(site.run("status", "--json"))["servers"][0]["backup"].get("restore_test", {})


def damage(site, name):
    site.s3.objects[name] = flip_bit(site.s3.objects[name])


def add_chunk(site, lines=20):
    """Back up a new message, and return the object that has it."""
    before = set(site.names("data/"))
    site.add("fred", lines=lines)
    site.run("backup")
    return max(set(site.names("data/")) - before, key=lambda name: len(site.s3.objects[name]))


def test_a_damaged_pack_and_a_damaged_copy_of_the_archive_are_replaced_in_all_backups(site):
    first = past_second()
    damage(site, max(site.names("data/"), key=lambda name: len(site.s3.objects[name])))
    damage(site, site.names("archive/")[0])
    site.run("backup")
    assert completeness(site) == [True, True] and not backup_problems(site)
    assert "warning" not in site.run("backup", "--test", "--until", first)


def test_backups_that_cannot_be_repaired_are_marked_and_not_continued(site):
    chunk, count = add_chunk(site), len(completeness(site))
    site.add("fred")  # a new full backup has both messages in one chunk, which cannot replace the damaged one
    site.run("backup")
    intact = site.s3.objects[chunk]
    damage(site, chunk)
    assert "earlier backups of backenda are damaged" in site.run("backup")
    assert completeness(site)[count - 2:] == [True, False, False, True]
    assert chunk in wait_for(lambda: backup_problems(site).get("backup_damaged"), "the warning")
    assert "2 of the" in site.run("backup", "--test")
    site.run("backup")
    wait_for(lambda: not backup_problems(site), "known damage is not reported again")
    site.s3.objects[chunk] = intact
    site.run("backup")
    assert all(completeness(site))


@pytest.mark.parametrize("prefix", ["points/", "data/"])
def test_damage_in_an_old_backup_is_found(site, prefix):
    site.add("fred")
    site.run("backup", "--full")
    # A chunk whose content is stored again would be repaired.
    hashes = [name.rpartition("-")[2] for name in site.names(prefix)]
    name = next(name for name, digest in zip(site.names(prefix), hashes) if hashes.count(digest) == 1 or prefix == "points/")
    serial, intact = int(name.rpartition("/")[2].partition("-")[0]), site.s3.objects[name]
    damage(site, name)
    site.run("backup")
    site.s3.objects[name] = intact
    assert not completeness(site)[serial - 1] and all(completeness(site)[-2:])
    site.run("backup", "--full")
    site.run("backup")
    assert all(completeness(site))
    wait_for(lambda: not backup_problems(site), "the warning ends")


def test_the_budget_is_kept_until_a_test_fails(site):
    chunk = add_chunk(site)
    damage(site, chunk)
    with site.setting("backup_verify_budget", 0):
        site.s3.requests.clear()
        site.run("backup")
        assert not [r for r in site.s3.requests if r.method == "GET" and r.key == chunk]
        site.run("backup", "--test", status=1)
        site.run("backup")
        site.run("backup", "--test")


def test_scheduled_tests_are_shown_and_follow_a_failover(site):
    def passes_again():
        before = restore_test(site).get("last_passed")
        return wait_for(lambda: (t := restore_test(site)).get("last_passed") != before and t, "a test passes", 60)

    with site.setting("backup_test_interval_s", 1):
        assert passes_again()["state"] == "passed"
        assert "the backup of backenda last passed a restore test at" in site.run("status")
        assert "roost_backup_test_age_seconds" in str(site.http(site.daemon("backenda1")["admin"], "/metrics"))
        held = site.s3.hold("GET", "data/")
        held.wait()
        tester = re.search(r"\w+$", next(Path(site.settings["backup_test_directory"]).iterdir()).name)[0]
        site.kill(tester)
        held.release()
        site.run("backup")
        passes_again()
        site.revive(tester)
        site.wait_master("backenda")
    site.run("backup")
    wait_for(lambda: not list(Path(site.settings["backup_test_directory"]).iterdir()), "no restored mail is left")


def test_a_test_that_cannot_run_is_a_problem(site, tmp_path):
    with site.setting("backup_test_directory", tmp_path / "missing"), site.setting("backup_test_interval_s", 1):
        assert "missing" in wait_for(lambda: backup_problems(site).get("backup_test_failed"), "the warning")
        assert restore_test(site)["state"] == "failed"
        (tmp_path / "missing").mkdir()
        wait_for(lambda: not backup_problems(site), "the next test passes", 60)


def test_a_running_test_is_stopped_when_its_disk_gets_full(site, small_disk, tmp_path):
    disk = small_disk("64m", tmp_path)
    held = site.s3.hold("GET", "data/")
    with site.setting("backup_test_directory", disk), site.setting("backup_test_interval_s", 1):
        held.wait()
        leave(disk, 4 << 20)
        assert "too little space" in wait_for(lambda: backup_problems(site).get("backup_test_failed"), "the warning")
        held.release()
        wait_for(lambda: [path.name for path in Path(str(disk)).iterdir()] == ["ballast"], "no restored mail is left")
        leave(disk, None)
        wait_for(lambda: not backup_problems(site), "the next test passes", 60)


@pytest.mark.parametrize("error", [-7200, 7200])
def test_a_wrong_time_does_not_change_the_order(site, error):
    def chosen(until):
        return re.search(r"testing the backup of (\S+)", site.run("backup", "--test", "--until", until))[1]

    times = []
    for _ in range(3):
        site.run("backup")
        times.append(past_second())
    first, _, last = map(chosen, times)
    name = [name for name in site.names("points/") if "damaged" not in name][-2]
    misdated = re.sub(r"-(\d+)-", lambda m: f"-{int(m[1]) + error}-", name, count=1)
    site.s3.objects[misdated] = site.s3.objects.pop(name)
    try:
        assert (chosen(times[0]), chosen(times[2])) == (first, last)
    finally:
        site.s3.objects[name] = site.s3.objects.pop(misdated)


def test_backups_that_need_lost_objects_of_the_archive_are_reported(tmp_path):
    with Site(tmp_path, pairs=1, settings={"backup_copies_archive": "no"}) as site:
        member, place = site.replica("backenda"), tmp_path / "directory"
        site.add("fred", LONG_AGO)
        site.compact("backenda")
        site.run("backup")
        site.run("backup", place, on=member)
        old = list(site.archive.glob("mail/*/*"))
        site.add("fred", LONG_AGO, lines=5)  # its object absorbs the first one
        site.compact("backenda")
        site.run("backup")
        site.run("backup", place, on=member)
        site.run("backup", "--test", place, on=member)
        for path in old:
            path.unlink()
        site.run("backup")
        assert completeness(site) == [False, True, True]
        assert "archived mail" in wait_for(lambda: backup_problems(site).get("backup_damaged"), "the warning")
        assert "but not to entry" in site.run("backup", "--test", place, on=member, status=1)


def test_a_full_disk_is_pruned(tmp_path, small_disk):
    disk = small_disk("8m")
    with Site(tmp_path, pairs=1, settings={"backup_url": f"{disk}/backups"}) as site:
        site.add("fred", lines=500)
        for _ in range(4):
            site.run("backup", "--full")
        leave(disk, 20000)
        site.run("backup", "--full", status=1)
        assert len(completeness(site)) == 4
        assert "backup_keep_s" in wait_for(lambda: backup_problems(site) and site.run("status"), "the warning")
        with site.setting("backup_keep_s", 0):
            site.run("backup", "--full")
        site.run("backup", "--test")
