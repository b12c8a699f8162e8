"""Members read their archive back on a schedule, repair it, and keep their traffic within the settings."""
import json
from pathlib import Path

import pytest

from archiving import ArchiveWorld, archive_status, problem
from backed_up import LONG_AGO, Site
from roost import reload, wait_for
from tools import roost
from wrong_clock import DAY, YEAR, Clock


@pytest.fixture(scope="module")
def world():
    with ArchiveWorld(archive_grace_s=0, expunge_delay=0, archive_cache_size=0, verify_rate="100M") as w:
        yield w


def flip_last_bit(content):
    return content[:-1] + bytes([content[-1] ^ 1])


def archive_for(world, user, count=3):
    before = world.objects()
    world.add(user, count, attachment=100_000)
    world.compact()
    new, = world.objects() - before
    return new


def downloads(world):
    return [request for request in list(world.s3.requests) if request.method == "GET" and "/mail/" in request.key and request.range != "bytes=0-47"]


def configure(world, **values):
    for member in world.pair:
        reload(member, **values)


def test_the_budget_holds_across_a_restart_and_presence_is_checked_beyond_it(world):
    keys = [archive_for(world, user) for user in ("fred", "bob", "ann")]
    assert "(not yet found present, not yet read back)" in world.admin("status")
    master, replica = world.roles()
    replica.stop()
    world.s3.requests.clear()
    reload(master, verify_interval_s=1, archive_verify_budget=len(world.s3.objects[keys[0]]) * 5 // 2)

    def await_header_passes():
        start = len(world.s3.requests)
        wait_for(lambda: sum(r.key == keys[2] for r in world.s3.requests[start:]) >= 3, "all headers are checked repeatedly")
    await_header_passes()
    master.stop()
    master.start()
    await_header_passes()
    assert [request.key for request in downloads(world)] == keys[:2]
    assert "present_age_s" in archive_status(master) and "verified_age_s" not in archive_status(master)

    reload(master, archive_verify_budget="1G")
    wait_for(lambda: "verified_age_s" in archive_status(master), "the pass is complete")
    assert downloads(world)[2].key == keys[2]
    assert "ago, read back " in world.admin("status")
    row, = (row for row in json.loads(world.admin("archive", "status", "--json"))["members"] if row["member"] == master.name)
    assert row["verified_age_s"] >= 0
    reload(master, verify_interval_s=None)
    replica.start()


@pytest.mark.parametrize("damage", [flip_last_bit, lambda content: content[:-1], None], ids=["bit", "size", "lost"])
def test_damage_that_nobody_reads_is_reported_on_both_members(world, damage):
    world.add("cleo", 1)
    world.compact()
    key = min(world.objects())
    original = world.s3.objects.pop(key)
    if damage:
        world.s3.objects[key] = damage(original)
    configure(world, verify_interval_s=1)
    for member in world.pair:
        wait_for(lambda: key.removeprefix("site/") in problem(member), f"{member.name} reports it")
    world.admin("status", "--check", status=2)
    world.s3.objects[key] = original
    configure(world, verify_interval_s=None)
    for member in world.pair:
        wait_for(lambda: not problem(member) and not Path(member.values["partition-default"], "findings").exists(), "the problem ends", 120)


def test_a_damaged_object_is_read_again_only_within_the_budget():
    with ArchiveWorld(archive_cache_size=0, archive_verify_budget=1000, verify_rate="100M") as w:
        key = archive_for(w, "fred")
        master, replica = w.roles()
        replica.stop()
        original = w.s3.objects[key]
        w.s3.objects[key] = flip_last_bit(original)
        w.s3.requests.clear()
        reload(master, verify_interval_s=1)
        wait_for(lambda: problem(master), "it is reported")
        reload(master, verify_interval_s=None)
        start = len(w.s3.requests)
        wait_for(lambda: sum(r.key == "site/label" for r in w.s3.requests[start:]) >= 3, "the member makes further passes")
        assert len(downloads(w)) == 2 and problem(master)
        w.s3.objects[key] = original
        w.compact(master)
        assert not problem(master)


def test_a_new_master_continues_the_pass_and_warns_when_it_is_overdue():
    with ArchiveWorld(verify_rate="100M", archive_verify_budget=1000) as w:
        keys = [archive_for(w, user) for user in ("fred", "bob", "ann")]
        master, replica = w.roles()
        clock, w.s3.max_skew = Clock(replica), YEAR
        replica.stop()
        replica.start()
        w.roles()
        w.s3.requests.clear()
        configure(w, verify_interval_s=1)
        wait_for(lambda: downloads(w), "the pass begins")
        start = len(w.s3.requests)
        wait_for(lambda: sum(r.key == keys[2] for r in w.s3.requests[start:]) >= 3, "the master has reported its progress since")
        w.fail_over()
        assert "archive_check_overdue" not in w.admin("status", "--json")

        clock.set(181 * DAY)
        wait_for(lambda: len(downloads(w)) > 1, "the next day begins")
        assert [request.key for request in downloads(w)] == keys[:2]
        wait_for(lambda: "archive_check_overdue" in w.admin("status", "--json"), "the warning")
        reload(replica, archive_verify_budget="1G")
        wait_for(lambda: "archive_check_overdue" not in w.admin("status", "--json"), "the warning ends")


def test_a_lost_object_is_replaced_from_the_cache(world):
    key = archive_for(world, "dan")
    configure(world, archive_cache_size="64M")
    world.check("dan")
    original = world.s3.objects.pop(key)
    configure(world, verify_interval_s=1)
    wait_for(lambda: world.s3.objects.get(key) == original, "it is back")
    configure(world, verify_interval_s=None, archive_cache_size=0)


def test_a_replica_downloads_only_what_it_gives_up(world):
    first = len(world.s3.objects[archive_for(world, "eve", 6)])
    world.s3.requests.clear()
    merged = archive_for(world, "eve", 4)
    size = len(world.s3.objects[merged])
    assert size > first
    assert sum(request.size for request in downloads(world) if request.key == merged) < size + (size - first) + 150_000
    world.check("eve")


def test_young_objects_are_rewritten_only_to_erase_mail_and_have_the_storage_class(world):
    configure(world, archive_rewrite_after_s="30d", archive_storage_class="STANDARD_IA")
    keys = {archive_for(world, "gus"), archive_for(world, "gus")}
    assert keys <= world.objects()
    assert {key for key, name in world.s3.storage_classes.items() if name == "STANDARD_IA"} == keys
    world.expunge("gus", 1)
    world.compact()
    assert len(keys & world.objects()) == 1
    world.check("gus")


@pytest.mark.parametrize("name, error", [("DEEP_ARCHIVE", "without a restore"), ("standard ia", "in upper case")])
def test_an_unusable_storage_class_is_refused(world, tmp_path, name, error):
    (tmp_path / "member.conf").write_text("".join(f"{key}: {value}\n" for key, value in {**world.other.values, "archive_storage_class": name}.items()))
    assert error in roost("config", "check", tmp_path / "member.conf", status=1)


def test_the_backups_repair_the_archive_or_are_incomplete(tmp_path):
    with Site(tmp_path, settings={"verify_interval_s": 1, "archive_cache_size": 0}, pairs=1) as site:
        site.add("fred", LONG_AGO)
        site.compact("backenda")
        site.run("backup")
        path, = site.archive.glob("mail/*/*")
        copy, = tmp_path.glob("backups/archive/mail/*/*")
        original = path.read_bytes()
        path.write_bytes(flip_last_bit(original))
        wait_for(lambda: path.read_bytes() == original, "it is repaired")

        # The copy has the right size, so a backup does not replace it.
        copy.write_bytes(flip_last_bit(original))
        path.unlink()
        for member in site.member_names("backenda"):
            wait_for(lambda: site.own_status(member)["archive"]["damaged"], f"{member} reports it")
        assert f"{path.name} is missing" in site.run("backup", status=1)
        assert not json.loads(site.run("backup", "--list", "--json"))["backups"][-1]["is_complete"]
        assert f"{path.name} is missing" in site.run("backup", tmp_path / "directory", status=1, on="backenda2")
        path.write_bytes(original)
        site.run("backup", "--full")
