"""The directory loses a move that its target may have committed. Whatever follows, the source must not change the mailboxes until the
target has reported or is given up. The tests play the target."""
import re
import shutil
import signal

import pytest

from imap_commands import append, must
from mupdate import Mupdate, serves
from recovering import Site
from registry import writes_blocked
from roost import free_port, send_signal, status, wait_for
from slow_reads import SlowReads
from tools import run_on

READS_PER_USER = 8


def join_as_target(site):
    site.target = Mupdate(site.m, "backendb", "b")
    site.target.ok(*serves("backendb", "b", [f"127.0.0.1:{free_port()}"] * 4, options="level=4"))


def begin(site, options="move=backendb"):
    return Mupdate(site.m, "admin").do("XUSER", "user.fred", "user.fred", options)[1].split('"')[1]


def freeze(site, job):
    """Returns the attempt and the epoch."""
    return wait_for(lambda: re.search(r"XFROZEN (\d+) (\d+)", site.source.cmd(f'XCARRY "FREEZE" "{job}"')[1]), "the source has frozen").groups()


def lose_directory(site):
    site.m.mupdate.kill()
    shutil.rmtree(site.m.dir + "/mupdate")
    log = len(site.m.mupdate.text())
    site.m.mupdate.start()
    wait_for(lambda: "directory.server.told" in site.m.mupdate.text()[log:], "the source has reported")
    join_as_target(site)


def check_is_closed(site):
    site.at("admin", site.a).send("a APPEND user/fred {3+}\r\nx\r\n\r\n")
    must(site.at("nina", site.a), "APPEND INBOX {3+}\r\nx\r\n")
    assert "MESSAGES 1" not in "".join(site.at("admin", site.a).cmd("STATUS user/fred (MESSAGES)")[0])


def check_opens(site):
    site.roost("mailbox", "give-up", "backendb")
    wait_for(lambda: site.at("admin", site.a).cmd("APPEND user/fred {3+}\r\nx\r\n")[1].startswith("OK"), "the source serves fred")


@pytest.fixture
def site():
    s = Site(["fred", "nina"])
    try:
        s.start()
        s.create("fred")
        s.create("nina")
        s.b.stop()
        lose_directory(s)  # so that the test's member gets a term
        s.source = s.at("admin", s.a)
        yield s
    finally:
        s.m.stop()


def test_the_thaw_of_the_next_move_does_not_end_the_freeze(site):
    freeze(site, begin(site))
    lose_directory(site)
    job = begin(site)
    freeze(site, job)
    must(site.source, f'XCARRY "THAW" "{job}"')
    wait_for(lambda: "backend.move.thawed" in site.a.text(), "the second freeze has ended")
    check_is_closed(site)
    check_opens(site)


def test_a_restart_of_the_directory_does_not_end_the_freeze(site):
    job = begin(site)
    attempt, _ = freeze(site, job)
    lose_directory(site)
    wait_for(lambda: site.record(f"job/{job}") is None, "the registry has dropped the move")
    site.m.mupdate.kill()
    log = len(site.m.mupdate.text())
    site.m.mupdate.start()
    wait_for(lambda: "directory.server.told" in site.m.mupdate.text()[log:], "the source has reported")
    join_as_target(site)
    check_is_closed(site)
    assert "has yet to report" in site.target.do("XUSERTHAW", "user.fred", job, attempt)[1]
    check_opens(site)
    wait_for(lambda: site.registry().all("lost-move/") == {}, "the lost move is forgotten")


def test_a_cancelled_move_between_partitions_does_not_end_the_freeze(site):
    freeze(site, begin(site))
    lose_directory(site)
    send_signal(site.a.process.pid, signal.SIGSTOP)
    try:
        Mupdate(site.m, "admin").ok("XUSERDONE", "user.fred", begin(site, "move=backenda partition=slow"), "")
    finally:
        send_signal(site.a.process.pid, signal.SIGCONT)
    must(site.at("nina", site.a), "CREATE Work")  # the directory's answer follows its news of the move
    check_is_closed(site)
    check_opens(site)


def test_the_next_move_does_not_open_a_tree_that_has_left(site):
    job = begin(site)
    attempt, epoch = freeze(site, job)
    with writes_blocked(site.m.dir + "/mupdate/registry-mupdate"):
        site.target.ok("XUSERMOVED", "user.fred", job, attempt, epoch, "backendb!default")
        wait_for(lambda: "backend.move.left" in site.a.text(), "the source has heard of the commit")
        lose_directory(site)
    job = begin(site)
    wait_for(lambda: site.source.cmd(f'XCARRY "THAW" "{job}"')[1].startswith("OK"), "the source knows the next move")
    check_is_closed(site)
    check_opens(site)


@pytest.mark.smoke
def test_a_freeze_waits_for_a_change_whose_pages_are_being_loaded(site):
    """The trace of a COPY needs a summary, which is not in memory after a start. Its load queues behind fred's other reads."""
    reads, c = SlowReads(), site.at("fred", site.a)
    must(c, "CREATE Cold")
    append(c, "Cold", "cold")
    append(c, "INBOX", "slow")
    run_on(site.a, "compact")
    site.a.stop()
    with reads.environment():
        site.a.start()
    wait_for(lambda: site.m.is_master("a"), "the source serves again")
    site.source, nina, copier = (site.at(user, site.a) for user in ("admin", "nina", "fred"))
    readers = [site.at("fred", site.a) for _ in range(READS_PER_USER)]
    for c in readers:
        must(c, "SELECT INBOX")
    must(copier, "SELECT Cold")
    job, fetch = begin(site), "t FETCH 1 BODY.PEEK[TEXT]\r\n"
    wait_for(lambda: site.source.cmd(f'XCARRY "THAW" "{job}"')[1].startswith("OK"), "the source knows the move")
    with reads.slow(0), reads.held(readers[0], fetch):
        for c in readers[1:]:
            c.send(fetch)
        wait_for(lambda: len(reads.threads()) == READS_PER_USER, "fred's share of the threads is in use")
        copier.send("c COPY 1 INBOX\r\n")
        append(nina, "INBOX", "first")
        site.source.send(f'f XCARRY "FREEZE" "{job}"\r\n')
        for _ in range(10):
            append(nina, "INBOX", "later")
        assert copier.is_unanswered() and site.source.is_unanswered()
    assert "XFROZEN" in site.source.until("f")[1]
    assert "MESSAGES 2" in must(site.source, "STATUS user/fred (MESSAGES)")[0]


def test_a_former_server_cannot_delete_a_user_whom_an_old_record_lists_there(site):
    """The record is what an old copy of the directory has until that server has reported."""
    Mupdate(site.m, "admin").ok("ACTIVATE", "user.fred", "backendb!default", "fred\tlrswipkxtecdan\t")
    assert "this is an old copy" in site.target.do("XUSER", "user.fred", "", "")[1]
    assert site.account("fred")["state"] == "active"


@pytest.mark.smoke
def test_a_copy_that_has_changed_since_its_freeze_is_quarantined(site):
    """An old copy of the directory has forgotten the thaw, and lets the first attempt commit."""
    job = begin(site)
    attempt, epoch = freeze(site, job)
    shutil.copytree(site.m.dir + "/mupdate", site.m.dir + "/old")
    must(site.source, f'XCARRY "THAW" "{job}"')
    append(site.at("fred", site.a), "INBOX", "newest")
    site.m.mupdate.kill()
    shutil.rmtree(site.m.dir + "/mupdate")
    shutil.copytree(site.m.dir + "/old", site.m.dir + "/mupdate")
    log = len(site.m.mupdate.text())
    site.m.mupdate.start()
    wait_for(lambda: "directory.server.told" in site.m.mupdate.text()[log:], "the source has reported")
    join_as_target(site)
    site.target.ok("XUSERMOVED", "user.fred", job, attempt, epoch, "backendb!default")
    site.target.ok("XUSERDONE", "user.fred", job, "backendb")
    wait_for(lambda: "directory.move.done" in site.m.mupdate.text()[log:], "the move has ended")
    assert "backend.quarantine.added" in site.a.text() and status(site.a)["quarantined"] == 1
