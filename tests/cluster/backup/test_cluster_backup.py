"""Backups at backup_url. The tests share one cluster, whose archive is a directory and whose backups are in a bucket."""
import json
import os
import re
import time
from pathlib import Path

import pytest

from backed_up import LONG_AGO, Site, past_second
from local import LocalMurder, partition_of
from roost import SMALL_SEGMENTS, wait_for
from s3 import S3Server


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with S3Server() as s3, Site(tmp_path_factory.mktemp("storage"), s3, {"archive_cache_size": 0}) as s:
        s.add("fred", LONG_AGO)
        s.add("fred", lines=2000)
        s.compact(s.home("fred"))
        s.run("backup")
        yield s


def finish(process, status=0):
    printed = process.communicate(timeout=120)[0]
    assert process.returncode == status, printed
    return printed


def problems(site):
    return {(p["kind"], p["subject"]) for p in json.loads(site.run("status", "--json"))["health"]["problems"] if p["kind"].startswith("backup_")}


@pytest.mark.smoke
@pytest.mark.sanitized
def test_backups_are_incremental_encrypted_and_tested(site):
    server = site.home("fred")
    with site.imap("fred") as c:
        assert c.create("Other")[0] == c.append("Other", None, None, b"Subject: other\r\n\r\n")[0] == "OK"
    site.compact(server)
    printed = site.run("backup")
    assert int(re.search(rf"{server}: backed up at \S+ by \w+, (\d+) bytes", printed)[1]) < 50000 and "warning" not in printed
    assert not any(b"confidential" in content or b"mupdate_password" in content for content in site.s3.objects.values())
    site.s3.requests.clear()
    assert "ok: 1 archived messages" in site.run("backup", "--test")
    assert {request.method for request in site.s3.requests} <= {"GET", "HEAD", "LIST"}
    assert len(json.loads(site.run("backup", "--list", "--json"))["backups"]) == len(site.names("points/"))
    assert "min ago" in site.run("status") and "roost_backup_age_seconds" in str(site.http(site.daemon("backenda1")["admin"], "/metrics"))


def test_a_wrong_key_and_damage_are_named_and_repaired(site, tmp_path):
    (tmp_path / "wrong").write_text("ab" * 32)
    assert str(tmp_path / "wrong") in site.run("restore", "--cluster", "--key-file", tmp_path / "wrong", status=1, on=site.safe)
    objects, test = site.s3.objects, ("backup", "--test", "--server", site.home("fred"))
    for name in site.names("data/"):
        del objects[name]
    assert "the backup is damaged" in site.run(*test, status=1)
    site.run("backup")
    for name in site.names("archive/")[0], max(site.names("data/"), key=lambda name: len(objects[name])):
        objects[name] = objects[name][:-8] + bytes(8)
        assert name in site.run(*test, status=1)
    assert "may reuse damaged data" in site.run("backup")
    site.run("backup", "--full")
    wait_for(lambda: problems(site) == {("backup_test_failed", test[-1])}, "the warning outlasts a backup")
    site.run(*test)
    wait_for(lambda: not problems(site), "the warning ends")


def test_a_backup_that_lacks_archived_mail_is_marked(site):
    def completeness():
        return [row["is_complete"] for row in json.loads(site.run("backup", "--list", "--json", *server))["backups"][-2:]]
    server = "--server", site.home("fred")
    lost = {path: path.read_bytes() for path in site.archive.glob("mail/*/*")}
    for name in site.names("archive/"):  # its messages stay readable, but the members cannot use it for a repair
        site.s3.objects[name] = b"?" + site.s3.objects[name][1:]
    for path in lost:
        path.unlink()
    assert "with --as" in site.run("restore", "--user", "fred", *server, status=1)
    for name in site.names("archive/"):
        del site.s3.objects[name]
    site.run("backup", status=1)
    for path, content in lost.items():
        path.write_bytes(content)
    assert completeness() == [True, False]
    assert "may lack mail" in site.run("backup", "--test", *server, status=1)
    site.run("backup")
    assert completeness() == [False, True]


@pytest.mark.parametrize("fault, cause", [("full", "the bucket is full"), ("down", "unreachable")])
def test_a_failing_bucket_is_reported(site, fault, cause):
    site.s3.fault = fault
    try:
        assert cause in site.run("backup", status=1)
        wait_for(lambda: re.search(f"the last backup of .* has failed: .*{cause}", site.run("status", status=None)), "the warning")
        if fault == "down":
            wait_for(lambda: ("backup_files_failed", "murder") in problems(site), "the warning about the hosts")
    finally:
        site.s3.fault = None
    site.run("backup")
    wait_for(lambda: not {"backup_failed", "backup_files_failed"} & {kind for kind, _ in problems(site)}, "the warning ends")


def test_a_late_write_and_a_new_key_survive_pruning(site):
    uploading, held = site.s3.hold("PUT", "data/backenda"), site.s3.hold("PUT", "points/backenda")
    backup = site.begin_backup("--full")
    uploading.wait()
    member = site.working_member("backenda")
    uploading.release()
    held.wait()
    site.kill(member)
    assert f"by {member}" not in finish(backup)
    site.revive(member)
    site.wait_master("backenda")
    old, new_key = site.names("data/") + site.names("points/"), os.urandom(32).hex() + "\n"
    site.key.write_text(new_key + site.key.read_text())
    site.compact(site.home("fred"))
    with site.setting("backup_keep_s", 0):
        site.run("backup")
        site.run("backup")
        held.release()
        site.run("backup")
    assert len(site.names("points/")) == 4 and not set(old) & set(site.s3.objects)
    site.key.with_name("new").write_text(new_key)
    site.run("backup", "--test", "--key-file", site.key.with_name("new"))


def test_a_clock_that_jumps_expires_nothing(site):
    names = {name: re.sub(r"-(\d+)-", lambda m: f"-{int(m[1]) - 400 * 86400}-", name) for name in site.names("points/")}
    for name, earlier in names.items():
        site.s3.objects[earlier] = site.s3.objects.pop(name)
    site.run("backup")
    for name, earlier in names.items():
        site.s3.objects[name] = site.s3.objects.pop(earlier)


def test_the_schedule_survives_a_failover(site):
    with site.setting("backup_interval_s", 1):
        masters = [site.wait_master(server) for server in ("backenda", "backendb")]
        site.kill_together(*masters)
        count = len(site.names("points/backenda"))
        wait_for(lambda: len(site.names("points/backenda")) >= count + 2, "scheduled backups", 60)
        for member in masters:
            site.revive(member)
            site.wait_master(member[:-1])
    site.run("backup")


def test_a_renamed_and_moved_user_is_restored_to_a_time(site):
    site.run("user", "create", "ann", "--no-password")
    site.run("restore", "--user", "fred", "--as", "ann")
    assert site.mail("ann") == site.mail("fred")
    site.run("backup")
    then = past_second()
    site.run("user", "rename", "ann", "anna")
    site.move_away("anna")
    site.run("user", "delete", "anna")
    site.run("backup")
    assert "no server's backup has nobody" in site.run("restore", "--user", "nobody", status=1)
    assert "no backup that is so old" in site.run("restore", "--user", "anna", "--until", "2020-01-01", status=1)
    site.run("restore", "--user", "anna", "--until", then)
    assert site.mail("anna") == site.mail("fred")


def test_a_directory_backup_depends_on_the_archive(site, tmp_path):
    member, holds = site.wait_master(site.home("fred")), len(list(site.archive.glob("holds/*/*")))
    site.run("backup", site.key / "mistyped", status=1, on=member)
    site.run("backup", tmp_path / "backup", on=member)
    assert len(list(site.archive.glob("holds/*/*"))) == holds + 1
    then, count = past_second(), site.run("dump", on=member).count("\nmessage ")
    site.add("fred")
    site.run("backup", tmp_path / "backup", on=member)
    assert "archived messages" in site.run("backup", "--test", tmp_path / "backup")
    assert "can be restored to times" in site.run("backup", "--list", tmp_path / "backup")
    assert "0 of" in site.run("restore", "--from", tmp_path / "backup", "--user", "fred")

    other = tmp_path / "other.conf"
    other.write_text(Path(site.daemon(member)["config"]).read_text().replace(partition_of(site, member), f"{tmp_path}/mail")
                     .replace(str(site.archive), f"{tmp_path}/archive"))
    (tmp_path / "archive/mail").mkdir(parents=True)
    assert "archived mail is missing" in site.run("restore", "--from", tmp_path / "backup", "--until", then, status=1, on=other)
    assert site.run("dump", on=other).count("\nmessage ") == count
    admin = tmp_path / "admin.conf"
    admin.write_text(Path(site.dir, "cli.conf").read_text() + f"archive_url: {tmp_path}/archive\narchive_key_file: {site.key}\n")
    assert "1 archived messages are missing" in site.run("restore", "--from", tmp_path / "backup", "--user", "fred", status=1, on=admin)
    site.run("backup", on=admin)  # only the daemons have backup_url
    assert "objects to the archive" in site.run("restore", "--archive", on=other)


def test_an_archive_cannot_share_its_place_with_the_backups(site, tmp_path):
    member = Path(site.daemon("backenda1")["config"]).read_text() + "".join(f"{k}: {v}\n" for k, v in site.s3.settings.items())
    for url in site.s3.url(), site.s3.url("archive") + "/", site.s3.url("data/old"), site.s3.url().replace("s3:", "S3:"):
        (tmp_path / "member.conf").write_text(member.replace(str(site.archive), url))
        checked = site.roost("config", "check", str(tmp_path / "member.conf"), check=False)
        assert checked.returncode == 1 and "choose another bucket or prefix" in checked.stdout + checked.stderr
        assert "--drill needs a place" in site.run("restore", "--cluster", "--drill", url, status=1, on=site.safe)
    partition = partition_of(site, "backenda1")
    (tmp_path / "link").symlink_to(site.archive)
    for url, mail, error in [(f"{partition}/backups", partition, "is inside partition"), (tmp_path, f"{tmp_path}/data/a", "overlaps with partition"),
                             (tmp_path / "link", partition, "is the same as archive_url")]:
        (tmp_path / "member.conf").write_text(member.replace(site.s3.url(), str(url)).replace(partition, mail))
        checked = site.roost("config", "check", str(tmp_path / "member.conf"), check=False)
        assert checked.returncode == 1 and error in checked.stdout + checked.stderr


def test_holds_of_current_backups_cannot_be_dropped(site):
    assert "backup_keep_s" in site.run("archive", "drop-holds", "--before", int(time.time()) - 86400, status=1, on="backenda1")


def test_another_cluster_is_refused(site):
    points = site.names("points/")
    with LocalMurder(users=["bob"], pairs=1, settings={**SMALL_SEGMENTS, **site.storage}) as other:
        assert "the backups of another cluster" in other.roost("backup", "--murder", other.dir, check=False).stdout
    assert site.names("points/") == points


def test_lost_backups_are_reported_and_not_silently_replaced(site):
    for name in site.names("points/backendb"):
        del site.s3.objects[name]
    for config in "cli", site.safe:
        assert "backendb: FAILED" in site.run("backup", "--test", status=1, on=config)
    held = site.s3.hold("LIST", "data/backendb")
    count, backup = len(site.names("points/")), site.begin_backup()
    held.wait()
    wait_for(lambda: len(site.names("points/")) > count, "the other server is backed up")
    for name in *site.names("points/"), *site.names("repository"):  # while points exist, a host would replace the label
        del site.s3.objects[name]
    held.release()
    assert re.search("backendb: FAILED: .* lacks the cluster's latest backups", finish(backup, 1))
    for option in "--full", "--files":
        assert "--init" in site.run("backup", option, status=1)
    assert not site.names(("points/", "repository"))
    site.run("backup", "--init")


def test_a_user_who_moves_during_the_backup_survives_a_disaster(site):
    source = site.home("fred")
    target, = {"backenda", "backendb"} - {source}
    count, held = len(site.names(f"points/{target}")), site.s3.hold("LIST", f"data/{source}")
    backup = site.begin_backup()
    held.wait()
    wait_for(lambda: len(site.names(f"points/{target}")) > count, "the target is backed up")
    site.move_away("fred")
    held.release()
    finish(backup)
    mail = site.mail("fred")

    # The user moves back, but that server is down at the next backup.
    site.move_away("fred")
    site.kill_together(*site.member_names(source))
    assert f"{source}: FAILED: all its members are down" in site.run("backup", status=1)

    assert f"the backup of {target} at" in site.wipe_and_restore()
    assert site.mail("fred") == mail and site.home("fred") == target
    site.run("backup")
    site.run("backup", "--test")
