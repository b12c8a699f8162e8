"""A server that was down or restored applies the renames, deletions and moves that it has missed."""
import os
import shutil
import socket
import subprocess
import time

import pytest

import schedule
from addresses import exchange, netstring
from imap_commands import append, must, refused, rights
from mupdate import Mupdate
from recovering import Site
from roost import ROOST, free_port, status, wait_for
from tools import dump

USERS = "ann anna bob cleo dan daniel eve finn gus hal ida jon kim lea max ned olga pia quin".split()
HASH = "$6$salt$yiQ5VIcmVHifXXsl70WM0K2ObzzZldGUjk2a2F5CwbgpfKKkCMI00TPWZNYNSjMTm3VggroUdh0L6F2tp5pk50"  # of "in-the-cluster"


@pytest.fixture(scope="module")
def site():
    s = Site(USERS)
    try:
        yield s.start()
    finally:
        s.m.stop()


def share(site, owner, folder, reader):
    c = site.at(owner)
    must(c, f"CREATE {folder}")
    append(c, folder, folder)
    must(c, f"SETACL {folder} {reader} lrs")


@pytest.fixture(scope="module")
def restored(site):
    """After backenda's backup, ann becomes anna, cleo and finn are deleted and dan moves. Others get the names ann and cleo."""
    ids = {user: site.create(user, "backenda", f"old-{user}") for user in ("ann", "bob", "cleo", "dan", "finn")}
    share(site, "bob", "ForAnn", "ann")
    share(site, "bob", "ForCleo", "cleo")
    share(site, "cleo", "Private", "bob")
    must(site.at("admin"), "SETQUOTA user/finn (MESSAGE 9)")
    backup = site.back_up(site.a, *(f"{i} 1" for i in ids.values()))
    site.roost("user", "rename", "ann", "anna")
    site.roost("user", "delete", "cleo", "--purge")
    site.roost("user", "delete", "finn")
    site.roost("user", "move", "dan", "backendb")
    append(site.at("dan"), "INBOX", "new-dan")
    site.create("ann", "backendb", "new-ann")
    site.create("cleo", "backendb", "new-cleo")
    assert not site.copies(), "a move in its normal course leaves nothing"
    site.restore(site.a, backup)
    site.a.start()
    site.wait_until_caught_up(site.a)
    return ids


def test_a_restored_server_renames_and_gives_new_owners_nothing(site, restored):
    site.wait_for_subjects("anna", "old-ann", "ForAnn")
    site.wait_for_subjects("bob", "old-bob", "ForAnn", "ForCleo")
    assert site.subjects("ann") == ["new-ann"]
    assert site.subjects("cleo") == ["new-cleo"]
    assert site.subjects("dan") == ["new-dan", "old-dan"]
    assert rights(site.at("bob"), "ForCleo").keys() == {"bob"}
    assert must(site.at("admin", site.a), 'LIST "" user/cleo*') == []


def test_old_copies_are_quarantined_and_reported(site, restored):
    copies = site.copies()
    assert copies["user.dan"]["id"] in site.roost("quarantine", "list")
    assert {name: (c["reason"], c["server"], c["mailboxes"], c["messages"], c["account"]) for name, c in copies.items()} == {
        "user.cleo": ("deleted", "backenda", 2, 2, restored["cleo"]),
        "user.dan": ("moved", "backenda", 1, 1, restored["dan"]),
        "user.finn": ("deleted", "backenda", 1, 1, restored["finn"])}
    assert "roost quarantine list" in site.roost("status", "--check", status=1)
    assert "NOPERM" in refused(site.at("bob", site.a), 'XQUARANTINE "LIST"')
    assert "backendb" in refused(site.at("admin", site.a), "DELETE user/dan")
    assert site.account("dan")["state"] == "active"


def test_a_copy_does_not_replace_an_inbox_that_is_being_renamed(site, restored):
    copy = site.copies()["user.dan"]["id"]
    site.b.stop()
    subprocess.run([ROOST, "user", "rename", "dan", "daniel", "-C", site.config], capture_output=True, timeout=90)
    assert site.account("daniel")["id"] == restored["dan"]
    assert "is being renamed" in site.roost("quarantine", "release", copy, status=1)
    site.b.start()
    site.wait_for_subjects("daniel", "new-dan", "old-dan")
    site.retry("user", "rename", "daniel", "dan")


def test_a_copy_is_released_or_deleted(site, restored):
    ids = {name: c["id"] for name, c in site.copies().items()}
    assert "has an INBOX" in site.roost("quarantine", "release", ids["user.dan"], status=1)
    assert "name is taken" in site.roost("quarantine", "release", ids["user.cleo"], status=1)
    assert "no such copy" in site.roost("quarantine", "delete", "0" * 12, status=1)
    site.roost("quarantine", "release", ids["user.cleo"], "--user", "ann")
    site.wait_for_subjects("ann", "new-ann", "old-cleo", "Private")
    assert rights(site.at("ann"), f"Recovered-{ids['user.cleo']}/Private").keys() == {"ann"}
    site.roost("quarantine", "release", ids["user.finn"])
    site.wait_for_subjects("finn", "old-finn")
    assert site.account("finn")["id"] == restored["finn"]
    assert "MESSAGE 1 9" in "".join(must(site.at("finn"), "GETQUOTAROOT INBOX"))
    site.roost("quarantine", "delete", ids["user.dan"])
    assert site.subjects("dan") == ["new-dan", "old-dan"]
    assert "MOVING" not in dump(site.a)
    site.a.stop()
    site.a.start()
    site.wait_until_caught_up(site.a)
    assert not site.copies()
    site.wait_for_subjects("finn", "old-finn")


def test_the_copy_on_the_home_partition_is_served(site):
    """The log has eve's move, but not that of lea."""
    ids = [site.create(user, "backenda!default", "before") for user in ("eve", "lea")]
    backup = site.back_up(site.a, *(f"{i} 1" for i in ids))
    for user in "eve", "lea":
        site.roost("user", "move", user, "--partition", "slow")
        append(site.at(user), "INBOX", "after")
    site.registry().put(next(key for key, change in site.registry().all("change/").items() if change["mailbox"] == "user.lea"), None)
    site.a.kill()
    slow = site.a.values["partition-slow"]
    shutil.move(slow, site.m.dir + "/kept")
    site.restore(site.a, backup, "default")
    shutil.move(site.m.dir + "/kept", slow)
    site.a.start()
    site.wait_until_caught_up(site.a)
    copies = site.copies()
    for user, reason in ("eve", "moved"), ("lea", "duplicate"):
        site.wait_for_subjects(user, "before", "after")
        assert (copies[f"user.{user}"]["partition"], copies[f"user.{user}"]["reason"]) == ("default", reason)


def test_a_restore_spares_what_has_come_back(site):
    """max is deleted and undeleted, ned moves away and back, and only the shared folder stays away."""
    ids = [site.create(user, "backenda", user) for user in ("max", "ned")]
    must(site.at("admin"), "CREATE board backenda")
    must(site.at("admin"), "DELETEACL board anyone")
    backup = site.back_up(site.a, *(f"{i} 1" for i in ids))
    site.roost("user", "delete", "max")
    site.roost("undelete", "user.max")
    for server in "backendb", "backenda":
        site.roost("user", "move", "ned", server)
    must(site.at("admin"), "XFER board backendb")
    site.restore(site.a, backup)
    site.a.start()
    site.wait_until_caught_up(site.a)
    site.wait_for_subjects("max", "max")
    site.wait_for_subjects("ned", "ned")
    copies = site.copies()
    assert not copies.keys() & {"user.max", "user.ned"}
    assert "in use on another server" in site.roost("quarantine", "release", copies["board"]["id"], status=1)


def add_change(site, kind, **fields):
    """A change without a job. Returns its number."""
    r, number = site.registry(), int(time.time() * 1e6)
    r.put(f"change/{number:020}", {"kind": kind, **fields})
    r.put("site/changes", {"last": number})
    return number


def wait_until_applied(site, number):
    wait_for(lambda: all(status(d).get("applied_change", 0) >= number for d in (site.a, site.b)), "the change is applied")


def test_a_change_spares_a_newer_account_and_never_merges_two(site):
    gus, hal = site.create("gus", "backenda", "gus"), site.create("hal", "backenda", "hal")
    site.create("ida", "backenda", "ida")
    site.back_up(site.a, f"{gus} 1", f"{hal} 1")
    add_change(site, "delete", account="0" * 32, mailbox="user.gus", options="purge=1")
    wait_until_applied(site, add_change(site, "rename", account=hal, mailbox="user.hal", new_mailbox="user.ida"))
    assert site.subjects("gus") == ["gus"]
    assert "a newer account has the name" in site.a.text()
    assert site.subjects("ida") == ["ida"]
    assert site.copies()["user.hal"]["reason"] == "displaced"


def test_names_are_held_until_a_returning_server_has_applied_their_change(site):
    """The server waits a moment for the change's job, and must serve the name neither before nor after."""
    jon = site.create("jon", "backendb", "jon")
    site.create("kim", "backendb", "kim")
    share(site, "kim", "ForJon", "jon")
    site.back_up(site.b, f"{jon} 1")
    site.b.stop()
    site.registry().put(f"account/{jon}", {**site.record(f"account/{jon}"), "state": "deleted"})
    number = add_change(site, "delete", account=jon, mailbox="user.jon", options="purge=1")
    site.b.start()
    wait_for(lambda: site.m.is_master("b"), "it serves")
    assert site.rcpt("jon", site.b) >= 400
    assert site.rcpt("kim", site.b) == 250
    assert not site.at("jon", site.b).cmd('EXAMINE "Other Users/kim/ForJon"')[1].startswith("OK")
    wait_until_applied(site, number)
    assert "user.jon" not in dump(site.b) and "user.jon" not in site.copies(), "a server that was only down purges as ordered"
    assert rights(site.at("kim"), "ForJon").keys() == {"kim"}


def test_a_change_that_arrives_late_is_not_applied(site):
    pia = site.create("pia", "backenda", "pia")
    wait_until_applied(site, add_change(site, "delete", mailbox="user.nobody"))
    site.registry().put(f"change/{1:020}", {"kind": "delete", "account": pia, "mailbox": "user.pia", "options": "purge=1"})
    wait_for(lambda: "it arrived after later changes" in site.a.text(), "it is logged")
    assert site.subjects("pia") == ["pia"]


def test_without_a_job_only_the_inbox_of_the_changes_account_is_purged(site):
    """The INBOX has the stamp of another account, which is deleted too."""
    quin = site.create("quin", "backendb", "quin")
    site.back_up(site.b, f"{quin} 1")
    site.b.stop()
    site.registry().put(f"account/{quin}", {**site.record(f"account/{quin}"), "state": "deleted"})
    number = add_change(site, "delete", account="1" * 32, mailbox="user.quin", options="purge=1")
    site.b.start()
    wait_until_applied(site, number)
    assert site.copies()["user.quin"]["messages"] == 1


def test_a_forgotten_server_returns_after_its_user_was_restored_elsewhere():
    s = Site(["ann", "bob"])
    s.m.expect_event("driver.mailbox.conflict")  # if the audit is slow
    try:
        s.start()
        ids = [s.create(user, "backenda", user) for user in ("ann", "bob")]
        backup = s.back_up(s.a, *(f"{i} 1" for i in ids))
        append(s.at("ann"), "INBOX", "unsaved")
        s.a.stop()
        s.roost("server", "forget", "backenda", "--yes")
        wait_for(lambda: len(s.registry().all("missing/")) == 2, "its users are missing")
        s.roost("restore", "--from", backup, "--user", "ann")
        wait_for(lambda: len(s.registry().all("missing/")) == 1, "ann is back")
        s.a.start()
        s.wait_until_caught_up(s.a)
        s.wait_for_subjects("bob", "bob")
        assert s.subjects("ann") == ["ann"]
        assert {name: (c["reason"], c["messages"]) for name, c in s.copies().items()} == {"user.ann": ("moved", 2)}
        wait_for(lambda: status(s.a)["contested"] == 0, "no name is contested")
    finally:
        s.m.stop()


def block_changes_of_backenda(site, target):
    """A committed move waits for TARGET, which is stopped."""
    target.stop()
    move, job, server = {"mailbox": "board", "source": "backenda"}, "2" * 32, target.values["servername"]
    site.registry().put(f"job/{job}", {**move, "target": server, "waits_for": f"backenda {server}", "moved": True, "location": f"{server}!default"})
    wait_for(lambda: "board" in site.roost("user", "jobs"), "the directory has the job")
    add_change(site, "move", **move, server=server, job=job)


def test_the_old_record_of_a_held_name_gets_no_account():
    """The directory still lists a deleted user, whom the home leaves out of its report until it has applied the deletion."""
    s = Site(["ann", "bob"])
    try:
        s.start()
        ann = s.create("ann", "backenda", "ann")
        s.back_up(s.a, f"{ann} 1")
        block_changes_of_backenda(s, s.b)
        s.a.stop()
        s.registry().put(f"account/{ann}", {**s.record(f"account/{ann}"), "state": "deleted"})
        add_change(s, "delete", account=ann, mailbox="user.ann", options="purge=1")
        s.registry().put("name/ann", None)
        s.m.mupdate.stop()
        log = len(s.m.mupdate.text())
        s.m.mupdate.start()
        s.a.start()
        wait_for(lambda: "directory.server.told" in s.m.mupdate.text()[log:], "the home has reported")
        s.retry("user", "create", "bob", "backenda", "--no-password")
        assert s.account("ann") is None
        s.retry("server", "forget", "backendb", "--yes")
        wait_for(lambda: s.rcpt("ann", s.a) == 550, "the deletion is applied")
        assert s.account("ann") is None and not s.registry().all("missing/")
    finally:
        s.m.stop()


@pytest.mark.parametrize("has_old_inbox", [True, False])
def test_a_replica_serves_a_name_that_left_and_was_given_again(has_old_inbox):
    """The replica has heard of the move, but not of the deletion. If it has missed the old INBOX too, it cannot tell that the new one differs."""
    s = Site(["ann"], backenda=["a", "a2"])
    try:
        s.start()
        master = wait_for(s.m.in_sync_master, "the pair is in sync")
        with schedule.faults(*[] if has_old_inbox else ["cut,backend:a,backend:a2,60000,1"]):
            account = s.create("ann")
            s.roost("user", "move", "ann", "backendb")
        Mupdate(s.m, "admin").ok("DELETE", "user.ann")
        s.b.stop()
        s.registry().put(f"account/{account}", {**s.record(f"account/{account}"), "state": "deleted"})
        s.registry().put("name/ann", None)
        add_change(s, "delete", account=account, mailbox="user.ann")
        s.create("ann")
        wait_for(s.m.in_sync_master, "the pair is in sync")
        master.kill()
        append(s.at("ann"), "INBOX", "new")  # before CREATE, which makes a master look the name up
        must(s.at("ann"), "CREATE Work")
    finally:
        s.m.stop()


def test_a_pair_holds_only_the_names_behind_a_blocked_change():
    s = Site(["ann", "bob"], backenda=["a", "a2"])
    try:
        s.start()
        for user in "ann", "bob":
            s.create(user, "backenda", user)
        master = wait_for(s.m.in_sync_master, "the pair is in sync")
        partner = s.m.members["a2" if master is s.a else "a"]
        block_changes_of_backenda(s, s.b)
        admin = s.at("admin", master)
        admin.send("d DELETE user/ann\r\n")
        wait_for(lambda: status(master)["changes_stuck_s"] > 0, "the master reports that the deletion waits")
        master.kill()
        wait_for(lambda: s.m.is_master(partner.name) and s.rcpt("ann", partner) == 450, "the partner takes over")
        assert s.rcpt("bob", partner) == 250
        s.m.mupdate.kill()
        wait_for(lambda: not status(partner)["registry"]["current"], "it has noticed")
        assert (s.rcpt("ann", partner), s.rcpt("bob", partner)) == (450, 250)
        s.m.mupdate.start()
        s.retry("server", "forget", "backendb", "--yes")
        wait_for(lambda: s.rcpt("ann", partner) == 550, "the deletion is applied")
        s.wait_until_caught_up(partner)
        assert status(partner)["changes_stuck_s"] == 0 and "mailbox user.ann" not in dump(partner)
    finally:
        s.m.stop()


def test_a_move_waits_for_a_deletion_and_ends_without_its_job():
    s = Site(["ann"], backendc=["c"])
    try:
        s.start()
        ann = s.create("ann", "backenda", "ann")
        block_changes_of_backenda(s, s.m.members["c"])
        deletion = add_change(s, "delete", mailbox="user.nobody")
        wait_for(lambda: status(s.b)["applied_change"] >= deletion, "only the target has applied it")
        admin = s.at("admin", s.a)
        admin.send("m XFER user/ann backendb\r\n")
        wait_for(lambda: "has yet to rename or delete a user" in s.b.text(), "the source refuses to freeze")
        s.b.stop()
        r = s.registry()
        job = r.get("busy/ann")["job"]
        r.put(f"account/{ann}", {**r.get(f"account/{ann}"), "server": "backendb", "generation": 2})
        number = add_change(s, "move", account=ann, mailbox="user.ann", source="backenda", server="backendb", job=job)
        for key in f"job/{job}", "busy/ann":
            r.put(key, None)
        wait_for(lambda: "user.ann" not in s.roost("user", "jobs"), "the job is lost")
        s.roost("server", "forget", "backendc", "--yes")
        s.b.start()
        wait_until_applied(s, number)
        s.wait_for_subjects("ann", "ann")
        assert "mailbox user.ann" in dump(s.b) and status(s.a)["quarantined"] == 1
    finally:
        s.m.stop()


def test_a_new_partition_skips_the_log(site):
    site.create("olga", "backendb")
    site.roost("user", "delete", "olga")
    last = site.record("site/changes")["last"]
    site.b.stop()
    parts = site.b.text().count("backend.user.changed")
    site.b.values["partition-new"] = site.m.dir + "/new"
    site.b.start()
    wait_until_applied(site, last)
    assert site.b.text().count("backend.user.changed") == parts


def test_users_are_deleted_and_moved_while_the_registry_cannot_be_written(small_disk):
    s = Site(["ann", "bob", "cleo"])
    disk = small_disk("4M")
    s.a.values["configdirectory"] = disk.path
    s.m.expect_event("registry.copy.failed")
    try:
        s.start()
        for user in "ann", "bob", "cleo":
            s.create(user, "backenda", user)
        disk.fill()
        s.registry().put("alias/large@example.org", {"note": "x" * 150000})
        wait_for(lambda: "problem" in status(s.a)["registry"], "the copy cannot be written")
        s.roost("user", "delete", "ann", "--purge")
        assert "user.ann" not in dump(s.a)
        s.roost("user", "move", "bob", "backendb")
        s.roost("user", "rename", "cleo", "ann")
        os.unlink(f"{disk.path}/filler")
        wait_for(lambda: status(s.a)["registry"]["current"], "the copy is current again")
        s.wait_until_caught_up(s.a)
        s.wait_for_subjects("ann", "cleo")
        assert s.subjects("bob") == ["bob"] and not s.copies()
    finally:
        s.m.stop()


def test_a_deletion_does_not_wait_for_room(small_disk):
    s = Site(["ann"])
    disk = small_disk("32m")
    s.a.values["partition-default"] = disk.path + "/mail"
    s.m.expect_event("driver.turn.refused")
    s.m.expect_event("driver.compaction.failed")
    try:
        s.start().create("ann", "backenda!default")
        ann = s.at("ann")
        for i in range(30):
            must(ann, f"CREATE Folder{i}")
        disk.fill()
        for size in 100000, 100:
            message = "Subject: x\r\n\r\n" + "x" * size
            while ann.cmd(f"APPEND INBOX {{{len(message)}+}}\r\n{message}")[1].startswith("OK"):
                pass
        assert "backenda: done" in s.roost("user", "delete", "ann")
        assert "backend.user.delayed name=a user=ann mbox=DELETED." not in s.a.text()
    finally:
        s.m.stop()


def test_backups_bring_the_registry_back_after_the_loss_of_all_disks():
    def look_up(*keys, table="domains"):
        with socket.create_connection(("127.0.0.1", socketmap), timeout=60) as c:
            return exchange(c, b"".join(netstring(f"{table} {key}") for key in keys))

    s, socketmap = Site(["lea", "max"]), free_port()
    try:
        s.start()
        ids = s.create("lea", "backenda", "lea"), s.create("max", "backendb", "max")
        r = s.registry()
        subprocess.run([ROOST, "user", "passwd", "lea", "--hash", "-C", s.config], input=HASH, text=True, check=True, timeout=60)
        s.roost("user", "disable", "lea")
        r.put("domain/one.example", {"quota_kb": 5})
        r.put("alias/info@one.example", {"accounts": [ids[1]]})
        s.roost("dkim", "create", "one.example")
        for device in "fax", "scanner":
            s.roost("rule", "device", f"{device}@one.example", "--network", "192.0.2.40")
        s.roost("token", "create", "billing", "all:write")
        audit = s.roost("audit")
        wait_for(lambda: r.get("domain/example.org"), "the default domain has its record")
        before = {kind: r.all(kind) for kind in ("site/id", "name/", "login/", "domain/", "dkim/", "alias/", "audit/a")}
        secret = before["login/"][f"login/{ids[0]}"]["hash"]
        backups = s.back_up(s.a, secret, "PRIVATE KEY", "roost token create", '"name":"billing"', "info@one.example", '"disabled":true'), s.back_up(s.b, f"account/{ids[1]}", "name/max", "info@one.example")
        assert secret not in dump(s.a) and "PRIVATE KEY" not in dump(s.a)
        assert secret not in "".join(must(s.at("admin", s.a), 'GETMETADATA (DEPTH infinity) "" (/shared /private)'))
        for d in s.front.login, s.front, s.m.mupdate:
            d.kill()
            shutil.rmtree(d.values["configdirectory"])
        os.mkdir(s.m.mupdate.values["configdirectory"])
        for d, backup in zip((s.a, s.b), backups):
            s.restore(d, backup)
        s.front.values["socketmap_listen"] = f"127.0.0.1:{socketmap}"
        s.m.mupdate.values["admin_listen"] = f"127.0.0.1:{free_port()}"
        for d in s.m.mupdate, s.front:
            d.start()
        s.wait_for_frontend()
        wait_for(lambda: status(s.front)["registry"]["current"], "the frontend has the empty registry")
        assert [reply[:4] for reply in look_up("one.example", "outside.test")] == ["TEMP", "TEMP"]
        report = s.roost("status")
        assert "no accounts yet, and waits for backenda, backendb" in report and "Upgrade" not in report
        s.a.start()
        wait_for(lambda: look_up("one.example", "outside.test") == ["OK one.example", "NOTFOUND "], "one backup has the domains")
        s.b.start()
        s.wait_for_subjects("max", "max")
        wait_for(lambda: {kind: s.registry().all(kind) for kind in before} == before, "the records are back")
        assert s.roost("audit") == audit
        token, = wait_for(lambda: s.registry().all("token/"), "the token is back").values()
        assert token["expires"] == token["created"], "it may have been revoked since the backup"
        assert s.account("lea")["held"] and "held" not in s.account("max")
        assert not s.may_log_in("lea", "in-the-cluster")
        wait_for(lambda: status(s.a)["held_accounts"] == 1, "the master counts it")
        assert "such as lea" in s.roost("status", "--check", status=1)
        assert s.roost("user", "blocked").split()[3:] == ["lea", "yes", "yes"]
        devices = "192.0.2.40 fax@one.example", "192.0.2.40 scanner@one.example"
        s.roost("rule", "device", "fax@one.example", "--confirm")
        assert [reply[:2] for reply in look_up(*devices, table="device")] == ["OK", "NO"] and s.roost("rule", "device-list").count("held") == 1
        assert "1 confirmed, of which 1 still disabled" in s.roost("user", "confirm", "--all")
        assert [reply[:2] for reply in look_up(*devices, table="device")] == ["OK", "OK"]
        assert not s.may_log_in("lea", "in-the-cluster")
        s.roost("user", "enable", "lea")
        assert s.may_log_in("lea", "in-the-cluster")
        wait_for(lambda: status(s.a)["held_accounts"] == 0, "the warning is gone")
    finally:
        s.m.stop()
