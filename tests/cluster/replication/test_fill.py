"""A new member holds new mail while its old packs follow, and cannot take over before it is complete."""
import random
import re
import shutil
from pathlib import Path

import pytest

import move_workload
from imap_commands import must
from packed_mail import ATTACHMENT, message, packs
from roost import metrics_of, reload, status, wait_for
from server import Server
from tools import roost, tool
from traces import Secret, traces


def new_server(count=2, **limits):
    """Its last member, .new, will be replaced. Fred's INBOX should equal .mail."""
    s = Server(count, {"journal_segment_size": "128K", "copy_rate": "8K", **limits})
    s.new, s.mail, s.count = list(s.members.values())[-1], [], 0
    return s


def begin(s, bobs_mail=None):
    s.begin(*s.members.values())
    s.wait_in_sync(len(s.members))
    if s.master() is not s.first:
        roost("promote", "backenda", s.first.name, s.first)
        wait_for(lambda: s.master() is s.first, "the hand-over")
    if bobs_mail:
        with s.imap("bob") as c:
            assert c.append("INBOX", None, None, bobs_mail)[0] == "OK"
    for _ in range(3):
        add(s, 20)
        add(s, 1, ATTACHMENT + bytes([s.count]))
        roost("compact", s.first)


def add(s, count, attachment=None):
    with s.imap("fred") as c:
        for _ in range(count):
            s.count += 1
            s.mail.append(message(s.count, attachment))
            assert c.append("INBOX", None, None, s.mail[-1])[0] == "OK"


def read(s, mailbox="INBOX", numbers="1:*"):
    with s.imap("fred", mailbox=mailbox) as c:
        return [part[1] for part in c.fetch(numbers, "(BODY.PEEK[])")[1] if isinstance(part, tuple)]


def start_empty(s):
    s.new.stop()
    s.wait_out(s.new)
    shutil.rmtree(s.new.values["partition-default"])
    s.new.start()


def replace(s):
    start_empty(s)
    wait_for(lambda: staged(s), "a pack has arrived", 60)


def staged(s):
    return list(Path(s.new.values["partition-default"]).glob("**/filling/staged/*-*"))


def holds_new_mail(s):
    return (master := s.master()) and s.status(master)["peers"][s.new.name].get("holds_new_mail")


def finish(s):
    """Let the filling end, and make the new member the only one."""
    reload(s.master(), copy_rate=0)
    s.wait_in_sync(len(s.alive()))
    s.dumps_equal()
    assert not staged(s)
    for member in s.alive()[:-1]:
        member.stop()
    wait_for(lambda: s.master() is s.new, "the new member takes over")
    s.verify(s.new)
    assert read(s) == s.mail


@pytest.mark.smoke
def test_a_filling_member_is_no_complete_copy_and_resumes():
    with new_server() as s:
        begin(s)
        replace(s)
        wait_for(lambda: holds_new_mail(s), "commits wait for it")
        assert s.in_sync() == {s.first.name}
        assert Path(s.new.values["partition-default"], "floor").read_text() == "filling\n", "earlier releases accept any number"
        shown = roost("status", s.first, status=None)
        assert "has all new mail, but still lacks old mail" in shown and re.search(r"copy, filling: \d+%", shown), shown
        assert "\nroost_filling 1\n" in metrics_of(s.new)
        assert "still receiving old mail" in roost("wait", "in-sync", "0", s.new, status=1)
        assert "has not received all old mail" in roost("backup", s.dir + "/backup", "--force", s.new, status=1)
        roost("promote", "backenda", s.new.name, s.new, status=1)
        s.new.kill()
        add(s, 1)
        s.first.kill()
        s.new.start()
        wait_for(lambda: "incomplete" in roost("promote", "backenda", s.new.name, "--yes", s.new, status=1), "it is refused")
        s.first.start()
        wait_for(lambda: holds_new_mail(s), "commits wait for it again")
        wait_for(lambda: re.search(r"driver.fill.begun .*staged=[1-9]", s.new.text()), "it keeps its packs")
        finish(s)
        wait_for(lambda: s.status(s.new)["search_index"] == "current", "it indexes the old mail")


@pytest.mark.parametrize("limits", [{"sync_mode": "async"}, {"writers": 2}], ids=["async", "partitions"])
def test_old_mail_changes_meanwhile(limits):
    with new_server(expunge_delay=0, journal_keep=0, journal_checkpoint="64K", **limits) as s:
        begin(s)
        replace(s)
        with s.imap("fred", mailbox="INBOX") as c:
            for answer in c.create("Kept"), c.copy("15:25", "Kept"), c.store("1:30", "+FLAGS", r"\Deleted"), c.expunge():
                assert answer[0] == "OK"
        kept = s.mail[14:25]
        del s.mail[:30]
        add(s, 6, ATTACHMENT)
        assert staged(s)
        finish(s)
        roost("compact", s.new)
        assert (read(s), read(s, "Kept")) == (s.mail, kept)


def test_large_packs_and_a_long_journal():
    """The packs need direct I/O in several requests, and the entries several bursts."""
    with new_server(journal_segment_size="8M", copy_rate=0) as s:
        begin(s)
        for seed in range(12):
            add(s, 1, random.Random(seed).randbytes(600_000))
            if seed == 5:
                roost("compact", s.first)
        start_empty(s)
        finish(s)
        assert "driver.fill.finished" in s.new.text()


def test_users_move_in_and_out_meanwhile():
    m = move_workload.start({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]},
                            limits={"journal_segment_size": "128K", "copy_rate": "8K"})
    try:
        new = m.members["backenda2"]
        for user, server in ("fred", "backenda"), ("ann", "backendb"), ("carl", "backenda"):
            admin = move_workload.person(m, user, server)[0]
        with m.imap("fred") as c:
            for number in range(12):
                assert c.append("INBOX", None, None, message(number, ATTACHMENT + bytes([number])))[0] == "OK"
        before = {user: move_workload.picture(m, user) for user in ("fred", "ann", "carl")}
        roost("compact", m.first)
        new.stop()
        shutil.rmtree(new.values["partition-default"])
        new.start()
        wait_for(lambda: status(m.first)["peers"][new.name].get("holds_new_mail"), "commits wait for it", 60)
        for user, server in ("fred", "backendb"), ("ann", "backenda"), ("carl", "backendb"), ("carl", "backenda"):
            must(admin, f"XFER user/{user} {server}")
        assert status(new)["filling"]
        reload(m.first, copy_rate=0)
        wait_for(lambda: new.name in status(new)["in_sync"], "it is complete", 60)
        m.first.stop()
        wait_for(lambda: m.is_master(new.name), "the new member takes over")
        roost("verify", new)
        for user, picture in before.items():
            move_workload.same(picture, move_workload.picture(m, user))
    finally:
        m.stop()


def test_a_purge_reaches_the_packs_that_have_arrived():
    secret = Secret("staged")
    with new_server() as s:
        begin(s, secret.message)
        replace(s)
        wait_for(lambda: traces(s.new, secret.needles), "the message has arrived", 60, pause=1)
        assert tool(s, "delete", "bob", "--purge")[0] == 0
        purge = wait_for(lambda: s.status(s.first).get("purge_requested"), "the purge is journaled")
        s.dumps_equal()
        assert staged(s) and s.status(s.new)["purge_erased"] != purge
        reload(s.first, copy_rate=0)
        for member in s.alive():
            wait_for(lambda m=member: s.status(m)["purge_erased"] >= purge, "it has erased", 60, pause=1)
            assert not traces(member, secret.needles)
        finish(s)


def test_the_disk_fills_during_the_transfer(small_disk):
    disk = small_disk("64m")
    with new_server() as s:
        s.new.values["partition-default"] = f"{disk}/mail"
        begin(s)
        replace(s)
        wait_for(lambda: holds_new_mail(s), "commits wait for it")
        for event in "driver.fill.failed", "driver.follow.refused":
            s.expect_event(event)
        disk.fill()
        wait_for(lambda: "cannot store old mail" in roost("status", s.first, status=None), "the status names it", 60, pause=1)
        add(s, 6, ATTACHMENT)
        assert s.in_sync() == {s.first.name} and not holds_new_mail(s)
        disk.resize("128m")
        finish(s)


def test_the_next_master_has_not_packed_the_old_mail():
    with new_server(3) as s:
        begin(s)
        replace(s)
        s.first.kill()
        wait_for(s.master, "the other complete member takes over")
        add(s, 1)
        finish(s)
        assert packs(s.new) and s.status(s.new)["damaged"] == 0


def test_a_copy_of_old_mail_is_salvaged_when_that_mail_has_arrived():
    with new_server(3) as s:
        begin(s)
        other = s.members["backenda2"]
        replace(s)
        s.dumps_equal()
        assert holds_new_mail(s) is False, "two copies are enough"
        other.stop()
        s.wait_out(other)
        wait_for(lambda: holds_new_mail(s), "commits wait for it")
        with s.imap("fred", mailbox="INBOX") as c:
            assert c.copy("21", "INBOX")[0] == "OK"
        s.mail.append(s.mail[20])
        s.first.kill()
        other.start()
        wait_for(lambda: s.status(other).get("epoch"), "it has joined")
        roost("promote", "backenda", other.name, "--yes", other)
        wait_for(s.master, "it serves")
        wait_for(lambda: read(s) == s.mail, "the copy is salvaged", 60, pause=1)
        with s.imap("fred", mailbox="INBOX") as c:
            assert b"PDF" in c.fetch(str(len(s.mail)), "BODYSTRUCTURE")[1][0].upper()


@pytest.mark.parametrize("backup", ["directory", "backup_url", None])
def test_new_mail_survives_the_loss_of_the_master(backup, tmp_path):
    key, place = tmp_path / "key", tmp_path / "backup"
    key.write_text("5a" * 32 + "\n")
    key.chmod(0o600)
    with new_server(**({"backup_url": place, "archive_key_file": key} if backup == "backup_url" else {})) as s:
        begin(s)
        if backup == "backup_url":
            roost("backup", "--init", s.first)
            roost("backup", s.first)
        elif backup:
            roost("backup", place, s.first)
        add(s, 2)
        replace(s)
        wait_for(lambda: holds_new_mail(s), "commits wait for it")
        add(s, 3)
        s.first.kill()
        wait_for(lambda: "--fill" in roost("status", s.new, status=None), "the status has advice")
        wait_for(lambda: "restore --fill" in roost("promote", "backenda", s.new.name, "--yes", s.new, status=1), "the refusal has advice")
        s.new.kill()
        if backup == "directory":
            assert "keep it, and add the old mail with --fill" in roost("restore", "--from", place, s.new, status=1)
        if backup != "backup_url":
            shown = roost("restore", "--fill", s.new, status=1)
            assert "mailbox user.fred" in shown and "still missing" in shown
        roost("restore", "--fill", *{"directory": ["--from", place], "backup_url": [], None: ["--force"]}[backup], s.new,
              status=0 if backup else 1)
        if not backup:
            s.expect_event("store.pack.missing")
            s.expect_event("store.pack.damaged")
        s.new.start()
        wait_for(lambda: s.status(s.new).get("epoch"), "it has joined")
        roost("promote", "backenda", s.new.name, "--yes", s.new)
        wait_for(lambda: s.master() is s.new, "it serves")
        first = 0 if backup else len(s.mail) - 5
        assert read(s, numbers=f"{first + 1}:*") == s.mail[first:]
