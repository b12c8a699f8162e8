"""A backup reports whose mail it has and how current it is, and an unfinished restore is never taken for complete."""
import errno
import os
import random
import re
import shutil
import signal
from pathlib import Path

import pytest

from disk import Disk
from imap_commands import must, rights
from restoring import World, count_of, fill, master
from roost import Daemon, wait_for
from tools import roost

pytestmark = pytest.mark.smoke


@pytest.fixture(name="w", scope="module")
def world():
    w = World(writers=2, journal_segment_size="64K", delete_mode="immediate")
    w.a1, w.a2, w.b = w.m.members.values()
    assert master(w) is w.a1
    yield w
    w.m.stop()


def add_mail(c, mailbox, count):
    text = "Subject: padding\r\n\r\n" + "0123456789abcdef\r\n" * 2000
    for _ in range(count):
        must(c, f"APPEND {mailbox} {{{len(text)}+}}\r\n{text}")


def empty_copy(member, top):
    """The configuration of MEMBER with its partitions below TOP."""
    d = Daemon(str(top.parent), "backend", top.name, {**member.values, "configdirectory": top, "partition-default": top / "mail"})
    d.values.update({key: top / key for key in d.values if key.startswith("partition-") and key != "partition-default"})
    d.write()
    return d


@pytest.fixture(name="backup", scope="module")
def backup_of_b(w):
    """Two runs, with several segments each."""
    path = Path(w.m.dir, "b.backup")
    for _ in range(2):
        add_mail(w.at("bob"), "INBOX", 3)
        roost("backup", path, w.b)
    return path


def test_verify_notices_every_missing_file(backup, tmp_path):
    assert re.search(r"server backendb, made \S+Z \(.* ago\) from member backendb1, which was in sync", roost("backup", "--verify", backup))
    paths = [p for p in backup.rglob("*") if p.name != "lock"]
    assert sum(p.suffix == ".seg" for p in paths) >= 6
    for path in paths:
        path.rename(f"{path}-away")
        roost("backup", "--verify", backup, status=1)
        os.rename(f"{path}-away", path)
    copy = shutil.copytree(backup, tmp_path / "copy", ignore=shutil.ignore_patterns("cut", "partitions"))
    assert "cut is missing" in roost("backup", "--verify", copy, status=1)


def test_a_backup_with_a_hole_is_neither_restored_nor_continued(w, backup, tmp_path):
    copy = shutil.copytree(backup, tmp_path / "copy")
    segments = max((sorted(ckp.parent.glob("*.seg")) for ckp in copy.rglob("*.ckp")), key=len)
    segments[1].unlink()
    assert segments[1].name in roost("restore", "--from", copy, empty_copy(w.b, tmp_path / "to"), status=1)
    assert not (tmp_path / "to").exists()
    assert segments[1].name in roost("backup", copy, w.b, status=1)


def test_servers_are_not_mixed_up(w, backup, tmp_path):
    assert "backup of server backendb, not of backenda" in roost("backup", backup, "--force", w.a1, status=1)
    other = empty_copy(w.a1, tmp_path / "other")
    assert "backup of server backendb, not of backenda" in roost("restore", "--from", backup, other, status=1)
    assert "restored up to entry " in roost("restore", "--from", backup, "--force", other)
    old = shutil.copytree(backup, tmp_path / "old", ignore=shutil.ignore_patterns("manifest*"))
    assert "unknown server" in roost("backup", "--verify", old)
    assert "another server" in roost("backup", old, w.a1, status=1)
    assert "server backendb" in roost("backup", old, w.b)
    roost("backup", "--verify", old)


@pytest.mark.parametrize("syncs", [12, 25])
def test_a_restore_that_fails_and_loses_power_is_refused_until_it_is_repeated(w, backup, tmp_path, syncs):
    complete, to = empty_copy(w.b, tmp_path / "complete"), empty_copy(w.b, tmp_path / "to")
    roost("restore", "--from", backup, complete)
    disk = Disk(str(tmp_path / "to"))
    disk.rule("sync", errno.EIO, countdown=syncs + 2)
    roost("restore", "--from", backup, to, status=1, env={**os.environ, **disk.environment()})
    disk.lose_power(random.Random(syncs))
    for words in ("backend",), ("backup", tmp_path / "again"), ("verify",):
        assert 'run the same "roost restore" again' in roost(*words, to, status=1)
    roost("restore", "--from", backup, to)
    assert roost("dump", to) == roost("dump", complete)


def limit_metadata(w, size):
    w.b.values["metadata_max_value"] = size
    w.b.write()
    w.b.process.send_signal(signal.SIGHUP)
    wait_for(lambda: f"MAXSIZE {size}" in w.admin.cmd(f'SETMETADATA "user/bob" (/shared/comment {{4000+}}\r\n{"x" * 4000})')[1],
             "the limit is in force")


def test_an_interrupted_user_restore_shares_nothing_and_is_finished_by_the_next(w, tmp_path):
    bob = w.at("bob")
    must(bob, "SETACL INBOX fred lr")
    for name in "INBOX/Diary", "INBOX/Diary/Old":
        fill(bob, name, 2)
        must(bob, f"DELETEACL {name} fred")
    must(bob, f'SETMETADATA INBOX/Diary (/shared/comment "{"x" * 2000}")')
    roost("backup", tmp_path, w.b)
    must(bob, "DELETE INBOX/Diary")
    restore = "restore", "--from", tmp_path, "--user", "bob", "-C", w.config
    limit_metadata(w, 1024)
    assert "stopped at user.bob.INBOX.Diary and is incomplete" in roost(*restore, status=1)
    assert bob.cmd("STATUS INBOX/Diary (MESSAGES)")[1].startswith("NO")
    limit_metadata(w, 3000)
    assert "user.bob.INBOX.Diary was created: 2 of 2" in roost(*restore)
    assert list(rights(bob, "INBOX/Diary")) == ["bob"] and count_of(bob, "INBOX/Diary") == count_of(bob, "INBOX/Diary/Old") == "2"
    assert "restoring" not in "".join(must(bob, 'LIST "" *'))
    # As a run leaves it that ends right after it has created the INBOX, but with a new account.
    must(w.admin, "DELETE user/bob")
    must(w.admin, "CREATE user/bob backendb")
    restore += "--as", "bob"
    roost(*restore)
    assert rights(w.admin, "user/bob")["fred"] == "lr" and "fred" not in rights(w.admin, "user/bob/INBOX/Diary")
    must(w.admin, "DELETEACL user/bob fred")
    assert "user.bob: its rights differ" in roost(*restore)
    assert "fred" not in rights(w.admin, "user/bob")


def test_a_shared_folder_is_restored_without_the_default_rights(w, tmp_path):
    must(w.admin, "CREATE board backendb")
    must(w.admin, "SETACL board bob lrs")
    must(w.admin, "DELETEACL board anyone")
    add_mail(w.admin, "board", 1)
    roost("backup", tmp_path, w.b)
    must(w.admin, "DELETE board")
    assert "board was created: 1 of 1" in roost("restore", "--from", tmp_path, "--mailbox", "board", "-C", w.config)
    assert rights(w.admin, "board") == {"bob": "lrs"}


def test_keep_deletes_only_old_full_backups_and_only_after_success(w, backup, tmp_path):
    copy = shutil.copytree(backup, tmp_path / "copy")
    [newest] = copy.glob("0*")
    older = [shutil.copytree(newest, copy / f"{int(newest.name, 16) - n:016x}") for n in (1, 2)]
    roost("backup", copy, "--keep", "2", master(w), status=1)
    assert len(list(copy.glob("0*"))) == 3
    assert "deleted" in roost("backup", copy, "--keep", "2", w.b)
    assert sorted(copy.glob("0*")) == [older[0], newest] and not (copy / "base.deleting").exists()

    moved = shutil.copytree(newest, tmp_path / "moved")
    files = sorted(moved.rglob("*"))
    older[1].symlink_to(moved)
    assert "deleted" not in roost("backup", copy, "--keep", "2", w.b)
    (copy / "base.deleting").symlink_to(moved)
    assert "base.deleting: cannot list" in roost("backup", copy, "--keep", "2", w.b, status=1)
    assert sorted(moved.rglob("*")) == files


def test_only_a_member_with_all_mail_makes_a_good_backup(w, tmp_path):
    """The last test: it stops the servers."""
    good, stale = tmp_path / "good", tmp_path / "stale"
    wait_for(lambda: roost("dump", w.a2) == roost("dump", w.a1), "the replica has applied everything")
    assert "backenda2, which was in sync" in roost("backup", stale, w.a2)
    assert w.a2.stop() == 0
    add_mail(w.at("fred"), "INBOX", 1)
    assert "backenda2 is not running" in roost("backup", stale, w.a2, status=1)
    assert "NOT in sync" in roost("backup", stale, "--force", w.a2)
    assert "the last good run was" in roost("backup", "--verify", stale)
    assert "NOT in sync" in roost("restore", "--from", stale, empty_copy(w.a1, tmp_path / "to"))
    roost("backup", good, w.a1)
    assert "is behind the backup" in roost("backup", good, "--force", w.a2, status=1)
    assert "backenda1, which was in sync" in roost("backup", "--verify", good)
    assert w.a1.stop() == 0 and w.b.stop() == 0
    assert "when the server stopped" in roost("backup", tmp_path / "single", w.b)
    wait_for(lambda: "backenda has no master" in roost("status", "-C", w.config), "the directory has noticed")
    assert "when the server stopped" in roost("backup", good, w.a1)
    assert "not in sync (in sync: backenda1)" in roost("backup", stale, w.a2, status=1)
