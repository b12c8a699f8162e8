"""A move commits and its target accepts mail, but the directory is lost before the registry has the commit. Then a master fails too."""
import contextlib
import json
import shutil

import pytest

import threads
from imap_commands import append, must
from mupdate import Mupdate
from recovering import Site, paused
from registry import writes_blocked
from roost import status, wait_for


def source_master(site):
    return wait_for(site.m.in_sync_master, "the source's members are in sync")


def commit_and_kill_directory(site):
    """The copy "old" of the directory has the job without its commit."""
    with contextlib.ExitStack() as registry_is_blocked:
        with threads.stopped(site.b.process.pid, "loop"):
            Mupdate(site.m, "admin").ok("XUSER", "user.fred", "user.fred", "move=backendb")
            shutil.copytree(site.m.dir + "/mupdate", site.m.dir + "/old")
            registry_is_blocked.enter_context(writes_blocked(site.m.dir + "/mupdate/registry-mupdate"))
        wait_for(lambda: "backend.move.arrived" in site.b.text(), "the move has committed")
        append(site.at("fred", site.b), "INBOX", "newest")
        site.m.mupdate.kill()


def replace_directory(site, is_old):
    shutil.rmtree(site.m.dir + "/mupdate")
    if is_old:
        shutil.copytree(site.m.dir + "/old", site.m.dir + "/mupdate")
    site.m.mupdate.start()


def fail_over_to_restarted_replica(site, replica):
    """It has never heard of the commit."""
    wait_for(lambda: status(replica)["role"] != "starting" and site.m.in_sync_master(), "the source has joined")
    if source_master(site) is not replica:
        site.retry("failover", "backenda")
    wait_for(lambda: site.m.is_master(replica.name) and status(replica)["has_applied_changes"], "the replica serves")


def offer(site, member, subject):
    """Returns the session with the APPEND, which may wait."""
    c, text = site.at("admin", member), f"Subject: {subject}\r\n\r\n"
    c.send(f"a APPEND user/fred {{{len(text)}+}}\r\n{text}\r\n")
    return c


def check_has_moved(site, *subjects):
    wait_for(lambda: site.account("fred")["server"] == "backendb" and not json.loads(site.roost("user", "jobs", "--json"))["jobs"], "fred has moved")
    site.wait_for_subjects("fred", "first", "newest", *subjects)
    assert site.copies() == {}


def is_accepted(c):
    with contextlib.suppress(EOFError, ConnectionError):
        return c.until("a")[1].startswith("OK")
    return False


@pytest.fixture
def site():
    s = Site(["fred"], backenda=["a", "a2"])  # the pair is the source
    try:
        s.start()
        s.create("fred", "backenda", "first")
        source_master(s)
        yield s
    finally:
        s.m.stop()


@pytest.mark.smoke("True")
@pytest.mark.parametrize("is_old", [False, True])
def test_a_restarted_target_reports_the_commit(site, is_old):
    commit_and_kill_directory(site)
    site.b.kill()
    replace_directory(site, is_old)
    site.b.start()
    check_has_moved(site)


@pytest.mark.smoke("False")
@pytest.mark.parametrize("is_old", [False, True])
def test_a_new_master_of_the_source_waits_for_the_target(site, is_old):
    replica, = (member for member in (site.a, site.m.members["a2"]) if member is not source_master(site))
    commit_and_kill_directory(site)
    with paused(site.b):
        replica.kill()
        replace_directory(site, is_old)
        replica.start()
        fail_over_to_restarted_replica(site, replica)
        late = offer(site, replica, "late")
        for name in "one", "two":  # the APPEND has had its turn
            must(site.at("admin", replica), f"CREATE {name}")
    check_has_moved(site, *["late"] * is_accepted(late))


def test_the_report_of_the_target_includes_the_moved_mailboxes(site):
    """The job stays open, because its source is down."""
    commit_and_kill_directory(site)
    source = site.a, site.m.members["a2"]
    for member in source:
        member.kill()
    log = len(site.m.mupdate.text())
    replace_directory(site, is_old=False)
    wait_for(lambda: "directory.server.told" in site.m.mupdate.text()[log:], "the target has reported")
    assert "backendb!default" in "".join(Mupdate(site.m, "admin").do("FIND", "user.fred")[0])
    for member in source:
        member.start()
    check_has_moved(site)


def test_the_user_is_not_renamed_before_the_target_has_reported(site):
    commit_and_kill_directory(site)
    site.b.kill()
    replace_directory(site, is_old=False)
    wait_for(lambda: site.registry().all("lost-move/") and "directory.server.told" in site.m.mupdate.text().rsplit("directory.servers.awaited", 1)[1],
             "the source has reported")
    assert "its target has not reported" in site.roost("user", "rename", "fred", "bert", status=1)
    site.b.start()
    check_has_moved(site)


def test_a_target_that_was_given_up_does_not_take_the_user_back(site):
    site.m.expect_event("driver.mailbox.conflict")
    commit_and_kill_directory(site)
    site.b.kill()
    replace_directory(site, is_old=False)
    wait_for(lambda: site.registry().all("lost-move/"), "the loss is on record")
    site.retry("mailbox", "give-up", "backendb")
    wait_for(lambda: not site.registry().all("lost-move/"), "the loss is settled")
    wait_for(lambda: is_accepted(offer(site, source_master(site), "later")), "the source serves fred", timeout=90, pause=1)
    log = len(site.b.text())
    site.b.start()
    wait_for(lambda: "driver.mailbox.conflict" in site.b.text()[log:], "the target's copy is reported")
    assert site.subjects("fred") == ["first", "later"]
