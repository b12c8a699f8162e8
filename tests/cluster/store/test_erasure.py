"""Removed mail leaves every file of every member: by the deadline, and immediately after a purge."""
import os
import shutil
import time

import pytest

from imap_commands import append, must
from local import Lmtp
from move_workload import login, start
from recovering import Site
from registry import wait_until_journaled
from restoring import wait_for_first_erasure
from roost import Murder, metric, reload, status, wait_for
from tools import dump, run_on, tool
from traces import Secret, traces
from watched import problems

SERVERS = {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}


def start_cluster():
    m = start(SERVERS, limits={"expunge_delay": 0})
    wait_for(m.in_sync_master, "the pair is in sync")
    wait_for_first_erasure(m)
    create(m, "bob")
    return m


def create(m, user, server="backenda"):
    must(login(m, "admin"), f"CREATE user/{user} {server}")


def pair(m):
    master = wait_for(m.in_sync_master, "the pair is in sync")
    return master, next(m.members[name] for name in SERVERS["backenda"] if name != master.name)


def restart(member, **values):
    member.stop()
    member.values.update(values)
    member.start()
    wait_for(lambda: status(member).get("has_applied_changes"), "it serves")


def deliver(m, user, word):
    secret, lmtp = Secret(word), Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")
    assert lmtp.deliver("s@example.org", [user], secret.message)[0][0] == 250
    lmtp.close()
    return secret


def assert_stored(members, secret):
    for member in members:
        wait_for(lambda d=member: {kind for kind, _ in traces(d, secret.needles)} == set(secret.needles), "all of it is found")


def expunge_last(m, user):
    c = login(m, user)
    for line in "SELECT INBOX", r"STORE * +FLAGS (\Deleted)", "EXPUNGE":
        must(c, line)


@pytest.mark.sanitized
def test_a_server_whose_second_member_joins_late_erases_the_unencrypted_credentials():
    """Its format level allows no erasure until then."""
    m = Murder(backends={"backenda": SERVERS["backenda"]})
    first, second = m.members.values()
    try:
        for daemon in m.mupdate, first:
            daemon.start()
        m.wait_until_ready()
        m.add_frontend()
        wait_until_journaled(m, first)
        second.start()
        wait_for_first_erasure(m)
    finally:
        m.stop()


def test_purge_erases_packed_and_new_mail(m):
    members = pair(m)
    create(m, "fred")
    packed, kept = deliver(m, "fred", "packed"), deliver(m, "bob", "kept")
    must(login(m, "fred"), 'SETMETADATA INBOX (/private/comment "a private remark")')
    for member in members:
        run_on(member, "compact")
    new = deliver(m, "fred", "new")
    assert_stored(members, packed)
    assert_stored(members, new)
    assert any(name.endswith(".pack") for _, name in traces(members[0], packed.needles))
    with open(members[0].values["partition-default"] + "/journal/0000000000000001.seg.damaged-1", "wb") as f:
        f.write(new.message)

    cleanups = m.members["backendb1"].text().count("driver.cleanup.started")
    code, text = tool(m, "delete", "fred", "--purge", "--wait")
    assert code == 0 and "backenda1: erased" in text and "backenda2: erased" in text, text
    assert m.members["backendb1"].text().count("driver.cleanup.started") == cleanups, "a server that never had the user is left alone"
    deliver(m, "bob", "later")
    for member in members:
        assert not traces(member, packed.needles) and not traces(member, {**new.needles, "metadata": [b"a private remark"]})
        run_on(member, "verify")
    assert_stored(members, kept)


@pytest.mark.smoke
def test_former_home_and_absent_member_erase_too(m):
    master, replica = pair(m)
    create(m, "ann")
    secret = deliver(m, "ann", "moved")
    assert_stored([master, replica], secret)
    assert tool(m, "move", "ann", "backendb")[0] == 0
    replica.stop()
    reload(master, purge_grace_s=0)
    aside = master.values["partition-default"] + "/set-aside-1"
    os.mkdir(aside)

    code, text = tool(m, "delete", "ann", "--purge", "--wait")
    assert code == 1 and f"not erased yet on {replica.name} (down)" in text, text
    assert "backendb1: erased" in text and f"{master.name}: erased, except in set-aside-1" in text, text
    assert not traces(master, secret.needles) and not traces(m.members["backendb1"], secret.needles)
    os.rmdir(aside)
    code, text = tool(m, "delete", "ann", "--purge", "--wait")
    assert code == 1 and f"not erased yet on {replica.name} (down)" in text, text
    replica.start()
    wait_for(lambda: status(replica)["purge_erased"] == status(master)["purge_requested"], "the member erases when it is back")
    assert not traces(replica, secret.needles)


def test_deleted_user_is_purged_and_the_wait_can_be_repeated(m):
    member = m.members["backendb1"]
    restart(member, expunge_delay=3600)
    create(m, "finn", "backendb")
    secret = deliver(m, "finn", "deleted")
    assert tool(m, "delete", "finn")[0] == 0
    assert "DELETED" in dump(member)
    obstacle = member.values["partition-default"] + "/journal/checkpoint.new"
    os.makedirs(obstacle + "/in-the-way")
    assert tool(m, "delete", "finn", "--purge")[0] == 0
    wait_for(lambda: "checkpoint.new" in problems(m.frontends[0]).get(("erasure_pending", member.name), ""), "the status shows the obstacle")
    shutil.rmtree(obstacle)
    run_on(member, "compact")
    assert not traces(member, secret.needles)
    code, text = tool(m, "delete", "finn", "--purge", "--wait")
    assert code == 0 and "backendb1: erased" in text, text
    code, text = tool(m, "delete", "nobody", "--purge", "--wait")
    assert code == 1 and "no such user" in text, text
    restart(member, expunge_delay=0)


def test_purge_waits_for_a_member_that_restarts(m):
    master, replica = pair(m)
    create(m, "eve")
    secret = deliver(m, "eve", "restart")
    snapshots = master.text().count("driver.copy.begun")
    reload(master, purge_grace_s=600)
    replica.stop()
    assert tool(m, "delete", "eve", "--purge")[0] == 0
    wait_for(lambda: "may be restarting" in status(master)["cleanup"], "the master waits")
    replica.start()
    for member in master, replica:
        wait_for(lambda d=member: status(d)["purge_erased"] == status(master)["purge_requested"], "it is erased")
        assert not traces(member, secret.needles)
    assert master.text().count("driver.copy.begun") == snapshots
    reload(master, purge_grace_s=None)


def test_deadline_holds_on_an_idle_server_across_a_restart(m):
    master, replica = members = pair(m)
    secret = deliver(m, "bob", "expunged")
    assert_stored(members, secret)
    expunge_last(m, "bob")
    replica.stop()
    assert traces(master, secret.needles)
    replica.values["erase_within"] = 2
    replica.start()
    pair(m)
    reload(master, erase_within=2)
    for member in members:
        wait_for(lambda d=member: not traces(d, secret.needles), "it is erased")
        wait_for(lambda d=member: metric(d, "roost_erasure_overdue_seconds") == 0, "nothing is overdue")
        reload(member, erase_within=None)


def test_overdue_erasure_is_reported(m):
    member = m.members["backendb1"]
    create(m, "carl", "backendb")
    secret = deliver(m, "carl", "late")
    expunge_last(m, "carl")
    obstacle = member.values["partition-default"] + "/journal/checkpoint.new"
    os.makedirs(obstacle + "/in-the-way")
    reload(member, erase_within=1)
    wait_for(lambda: metric(member, "roost_erasure_overdue_seconds") > 0 and "checkpoint.new" in status(member)["cleanup"], "it is overdue")
    assert "late in erasing removed mail" in run_on(m.frontends[0], "status", "--check", status=1)
    shutil.rmtree(obstacle)
    run_on(member, "compact")
    assert not traces(member, secret.needles)
    reload(member, erase_within=None)


def test_deadline_leaves_the_journal_to_backups_until_a_purge(m):
    member = m.members["backendb1"]
    create(m, "dora", "backendb")
    secret = deliver(m, "dora", "delayed")
    purge = status(member)["purge_erased"]
    member.stop()
    with open(member.values["partition-default"] + "/journal/erased", "w") as f:
        f.write(f"0 {int(time.time()) - 8 * 86400} {purge}\n")
    member.start()
    wait_for(lambda: status(member)["cleanup"].startswith("keeping the journal"), "the erasure has started, and waits")
    assert any(name.endswith(".seg") for _, name in traces(member, secret.needles))
    assert tool(m, "delete", "dora", "--purge")[0] == 0
    wait_for(lambda: status(member)["purge_erased"] > purge, "the purge does not wait")
    assert not traces(member, secret.needles)


def test_purge_names_a_quarantined_copy_whose_deletion_erases_it():
    site = Site(["sam", "samuel"])
    try:
        site.start()
        account, needles = site.create("sam"), {"subject": [b"quarantinedsecret"]}
        append(site.at("sam"), "INBOX", "quarantinedsecret")
        backup = site.back_up(site.a, f"{account} 1")
        site.roost("user", "move", "sam", "backendb")
        site.restore(site.a, backup)
        site.a.start()
        site.wait_until_caught_up(site.a)
        copy = site.copies()["user.sam"]["id"]
        site.roost("user", "rename", "sam", "samuel")
        text = site.roost("user", "delete", "samuel", "--purge", "--wait", status=1)
        assert f"`roost quarantine delete {copy}` (on backenda)" in text and "erased" not in text, text
        wait_for(lambda: ("erasure_pending", "a") not in problems(site.front), "the purge is over")
        assert traces(site.a, needles)
        site.roost("quarantine", "delete", copy)
        wait_for(lambda: not traces(site.a, needles), "the copy is erased")
        assert "a: erased" in site.roost("user", "delete", "samuel", "--purge", "--wait")
        assert not traces(site.b, needles)
    finally:
        site.m.stop()
