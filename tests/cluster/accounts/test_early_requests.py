"""Requests that arrive before a record has reached the registry, or before a daemon has its copy."""
import contextlib
import shutil
import signal

import pytest

import recovering
from imap_commands import must, refused
from mupdate import Mupdate
from registry import connect
from roost import OPEN_BACKENDS, Murder, send_signal, status, wait_for
from site_cluster import Site
from threads import stopped
from tools import dump

GET = 'GETMETADATA "" /private/comment'


def test_a_new_inbox_has_its_account():
    m = Murder(users=["ann", "bob"]).start()
    try:
        wait_for(lambda: status(m.first)["keeps_accounts"], "the cluster keeps accounts")
        admin, records = m.raw().login("admin"), connect(m)
        with stopped(m.first.process.pid, "registry", anywhere=True):
            assert "account follows later" in admin.cmd("CREATE user/ann")[1]
        done = admin.cmd("CREATE user/bob")[1]
        assert done.startswith("OK") and ("account follows later" in done or records.account("bob")["state"] == "active")
    finally:
        m.stop()


@pytest.fixture
def site():
    """A frontend of an earlier release holds the accounts back, so backenda has the server's entries in its store."""
    m = Site(("ann", "bob", "cleo"), rules=OPEN_BACKENDS)
    m.mupdate.start()
    old = wait_for(lambda: Mupdate(m, "frontend"), "the mupdate server listens")
    old.ok("XFRONTEND", "old", "127.0.0.1:1", "", "127.0.0.1:2")
    for member in m.members.values():
        member.start()
    m.wait_until_ready()
    m.add_frontend()
    for user in "ann", "bob":
        m.place(user, "backendb")
        must(m.login(user), f'SETMETADATA "" (/private/comment "of {user}")')
    old.close()
    m.other = m.members["backendb1"]
    yield m
    m.stop()


def begin_accounts(m):
    wait_for(lambda: Mupdate(m, "admin").do("XFORGET", "old")[1].startswith("OK"), "the frontend is forgotten")
    wait_for(lambda: status(m.other)["keeps_accounts"], "the cluster keeps accounts")


def test_a_server_that_lacks_the_entries_does_not_deny_them(site):
    ann = site.raw(site.other.imap).login("ann")
    with stopped(site.first.process.pid, "registry", anywhere=True):
        begin_accounts(site)
        assert "UNAVAILABLE" in refused(ann, GET)
    lines = wait_for(lambda: ann.cmd(GET)[0], "the entries are in the registry")
    assert "of ann" in lines[0]


def test_entries_follow_users_who_changed_while_their_server_was_down(site):
    wait_for(lambda: site.record("daemon/backenda/backenda1"), "the directory knows that backenda is upgraded")
    site.first.stop()
    begin_accounts(site)
    wait_for(lambda: site.record("name/ann") and site.record("name/bob"), "the users have accounts")
    site.run("user", "rename", "ann", "cleo")
    site.run("user", "delete", "bob")
    with contextlib.ExitStack() as stack:
        send_signal(site.mupdate.process.pid, signal.SIGSTOP)
        try:
            site.first.values["lease_ms"] = 6000  # a loop may stand still for ten leases
            wait_for(site.first.start().has_started, "it has started")
            stack.enter_context(stopped(site.first.process.pid, "loop-"))  # which would apply the changes
        finally:
            send_signal(site.mupdate.process.pid, signal.SIGCONT)
        began = wait_for(lambda: (page := status(site.first))["role"] == "master" and page["keeps_accounts"] and page, "it serves")["uptime_s"]
        wait_for(lambda: status(site.first)["uptime_s"] >= began + 2, "it has had time for the migration")
    wait_for(lambda: (site.record("site/metadata") or {}).get("migrated"), "the entries are in the registry")
    assert site.record("name/ann") is None and site.record("name/bob") is None
    assert "of ann" in must(site.login("cleo"), GET)[0]
    assert all("NIL" in must(site.login(user), GET)[0] for user in ("ann", "bob"))


def test_a_member_whose_disk_fills_before_it_has_the_registry_deletes_users(small_disk):
    s = recovering.Site(["ann", "bob"])
    disk = small_disk("4M")
    s.a.values["configdirectory"] = disk.path
    s.m.expect_event("registry.copy.failed")
    try:
        s.start()
        for user in "ann", "bob":
            s.create(user, "backenda", user)
        s.a.stop()
        shutil.rmtree(f"{disk}/registry-backend")
        send_signal(s.m.mupdate.process.pid, signal.SIGSTOP)
        try:
            s.a.start()
            wait_for(s.a.has_started, "it has created an empty copy")
            disk.fill()
        finally:
            send_signal(s.m.mupdate.process.pid, signal.SIGCONT)
        s.m.wait_until_ready()
        assert "problem" in status(s.a)["registry"]
        s.roost("user", "delete", "ann", "--purge")
        assert "user.ann" not in dump(s.a) and s.subjects("bob") == ["bob"]
        disk.resize("64M")
        s.wait_until_caught_up(s.a)
        assert s.subjects("bob") == ["bob"] and not s.copies()
    finally:
        s.m.stop()
