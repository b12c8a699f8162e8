"""A second cluster is restored from the backups of one that keeps running, and uses the same archive and backup_url."""
import contextlib
import json
import os
import shutil
from pathlib import Path

import pytest

from backed_up import LONG_AGO, Site, past_second
from local import partition_of
from roost import ROOST, ports, wait_for
from tools import roost

SETTINGS = {"archive_grace_s": 0, "archive_cache_size": 0, "expunge_delay": 0, "backup_keep_s": 0}


def stored(folder):
    return {path.relative_to(folder) for path in folder.glob("*/**/*") if path.is_file() and not path.name.startswith(".")}


def problems(site):
    return {p["kind"]: p for p in json.loads(site.run("status", "--json"))["health"]["problems"]}


def erase_mail(site):
    with site.imap("fred", mailbox="INBOX") as c:
        assert c.store("1:*", "+FLAGS", r"\Deleted")[0] == c.expunge()[0] == "OK"


@contextlib.contextmanager
def restored_copy(folder, *options, **settings):
    copy = Site(folder, settings={**SETTINGS, **settings}, pairs=1)
    copy.port_base = ports.block()
    copy.configure([ROOST, "murder", "--separate", "--dir", copy.dir, "--pairs", "1", "--port-base", str(copy.port_base)], os.environ)
    for member in "backenda1", "backenda2":
        copy.run("restore", *options, on=member)
    with copy:
        copy.run("user", "confirm", "--all")
        yield copy


@pytest.fixture
def live(tmp_path):
    with Site(tmp_path, settings=SETTINGS, pairs=1) as site:
        site.message = site.add("fred", LONG_AGO)
        site.compact("backenda")
        site.run("backup")
        yield site


def test_a_restored_copy_deletes_nothing(live, tmp_path):
    assert "storage_not_adopted" not in problems(live)
    with restored_copy(tmp_path) as copy:
        before, label = stored(tmp_path), Path(live.archive, "label").read_bytes()
        assert copy.mail("fred") == [live.message]
        assert "roost adopt-storage --yes" in problems(copy)["storage_not_adopted"]["advice"]
        assert "Add --yes" in copy.run("adopt-storage", status=1)
        erase_mail(copy)
        for _ in range(3):
            past_second()
            copy.run("backup")
        copy.compact("backenda")
        assert "adopt-storage" in copy.run("archive", "drop-holds", "--before", past_second(), status=1, on="backenda1")
        assert stored(tmp_path) >= before and Path(live.archive, "label").read_bytes() == label
        assert live.mail("fred") == [live.message]

        # The original's next backup shows that it is still running.
        live.run("backup")
        points = stored(tmp_path / "backups/points")
        assert "another cluster has made backups" in copy.run("backup", status=1)
        assert stored(tmp_path / "backups/points") == points
    assert "ok: 1 archived messages" in live.run("backup", "--test")


def test_a_new_key_of_a_restored_copy_locks_nobody_out(live, tmp_path):
    own_key = shutil.copy(live.key, tmp_path / "own.key")
    roost("archive", "new-key", own_key)
    labels = {path: path.read_bytes() for path in (live.archive / "label", tmp_path / "backups/repository")}
    with restored_copy(tmp_path, archive_key_file=own_key) as copy:
        before = stored(tmp_path / "backups")
        copy.compact("backenda")
        assert "has a new key" in copy.run("backup", status=1)
        assert "has a new key" in copy.run("archive", "init", status=1, on="backenda1")
        assert stored(tmp_path / "backups") == before and labels == {path: path.read_bytes() for path in labels}
        live.run("backup")

        copy.run("adopt-storage", "--yes")
        copy.run("backup")
        assert "key" in live.run("backup", "--list", status=1)


def test_the_backups_of_a_restored_copy_replace_none_of_the_original(live, tmp_path):
    points = tmp_path / "backups/points"
    own = stored(points)
    with restored_copy(tmp_path) as copy:
        erase_mail(copy)
        copy.run("backup")
    past_second()
    live.run("backup")
    assert stored(points) > own
    past_second()
    live.run("backup")
    assert len(stored(points)) == 2 and not stored(points) & own


def test_an_adoption_passes_the_storage_on_and_is_not_inherited(live, tmp_path):
    objects = stored(live.archive / "mail")
    live.run("adopt-storage", "--yes")
    live.run("backup")
    with restored_copy(tmp_path, "--exact") as copy:
        assert "storage_not_adopted" in problems(copy)
        copy.run("adopt-storage", "--yes")
        copy.run("backup")
        wait_for(lambda: Path(live.archive, "owners").read_text().count("\n") == 2, "the archive is adopted")
        wait_for(lambda: "storage_not_adopted" not in problems(copy), "the warning ends")

        assert "has adopted" in live.run("backup", status=1)
        for hold in live.archive.glob("holds/*/*"):
            hold.unlink()
        erase_mail(live)
        assert "has adopted" in live.run("compact", on=live.wait_master("backenda"), status=1)
        assert "has adopted" in problems(live)["archive_failing"]["text"]
        assert stored(live.archive / "mail") == objects and copy.mail("fred") == [live.message]

        erase_mail(copy)
        copy.compact("backenda")
        assert not stored(live.archive / "mail")


def test_a_server_that_is_restored_into_the_cluster_needs_no_adoption(live):
    first, members = live.wait_master("backenda"), live.member_names("backenda")
    live.kill_together(*members)
    for member in members:
        shutil.rmtree(partition_of(live, member))
        shutil.rmtree(Path(live.dir, member), ignore_errors=True)
    live.run("restore", on=first)
    for member in sorted(members, key=lambda name: name != first):
        live.revive(member)
    live.wait_master("backenda")
    assert live.mail("fred") == [live.message]
    assert "storage_not_adopted" not in problems(live)
    assert "dropped" in live.run("archive", "drop-holds", "--before", past_second(), on=first)


def test_after_a_disaster_the_schedule_begins_with_the_adoption(live, tmp_path):
    live.wipe_and_restore()
    assert live.mail("fred") == [live.message]
    points = stored(tmp_path / "backups/points")
    with live.setting("backup_interval_s", 1):
        past_second()
        past_second()
        assert "storage_not_adopted" in problems(live) and stored(tmp_path / "backups/points") == points
        live.run("adopt-storage", "--yes")
        wait_for(lambda: not stored(tmp_path / "backups/points") & points, "new backups replace the old ones")
