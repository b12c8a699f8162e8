"""The directory loses a move that its target may have committed. Whatever follows, the source must not change the mailboxes until the
target has reported or is given up. The tests play the target."""
import re
import shutil
import signal

import pytest

from imap_commands import must
from mupdate import Mupdate, serves
from recovering import Site
from registry import writes_blocked
from roost import free_port, send_signal, wait_for


class LostMove(Site):
    def __init__(self):
        super().__init__(["fred", "nina"])
        self.target = self.source = None

    def join_as_target(self):
        self.target = Mupdate(self.m, "backendb", "b")
        self.target.ok(*serves("backendb", "b", [f"127.0.0.1:{free_port()}"] * 4, options="level=4"))

    def begin(self, options="move=backendb"):
        return Mupdate(self.m, "admin").do("XUSER", "user.fred", "user.fred", options)[1].split('"')[1]

    def freeze(self, job):
        """Returns the attempt and the epoch."""
        return wait_for(lambda: re.search(r"XFROZEN (\d+) (\d+)", self.source.cmd(f'XCARRY "FREEZE" "{job}"')[1]), "the source has frozen").groups()

    def lose_directory(self):
        self.m.mupdate.kill()
        shutil.rmtree(self.m.dir + "/mupdate")
        log = len(self.m.mupdate.text())
        self.m.mupdate.start()
        wait_for(lambda: "directory.server.told" in self.m.mupdate.text()[log:], "the source has reported")
        self.join_as_target()

    def check_is_closed(self):
        self.at("admin", self.a).send("a APPEND user/fred {3+}\r\nx\r\n\r\n")
        must(self.at("nina", self.a), "APPEND INBOX {3+}\r\nx\r\n")
        assert "MESSAGES 1" not in "".join(self.at("admin", self.a).cmd("STATUS user/fred (MESSAGES)")[0])

    def check_opens(self):
        self.roost("mailbox", "give-up", "backendb")
        wait_for(lambda: self.at("admin", self.a).cmd("APPEND user/fred {3+}\r\nx\r\n")[1].startswith("OK"), "the source serves fred")


@pytest.fixture
def site():
    s = LostMove()
    try:
        s.start()
        s.create("fred")
        s.create("nina")
        s.b.stop()
        s.lose_directory()  # so that the test's member gets a term
        s.source = s.at("admin", s.a)
        yield s
    finally:
        s.m.stop()


def test_the_thaw_of_the_next_move_does_not_end_the_freeze(site):
    site.freeze(site.begin())
    site.lose_directory()
    job = site.begin()
    site.freeze(job)
    must(site.source, f'XCARRY "THAW" "{job}"')
    wait_for(lambda: "backend.move.thawed" in site.a.text(), "the second freeze has ended")
    site.check_is_closed()
    site.check_opens()


def test_a_cancelled_move_between_partitions_does_not_end_the_freeze(site):
    site.freeze(site.begin())
    site.lose_directory()
    send_signal(site.a.process.pid, signal.SIGSTOP)
    try:
        Mupdate(site.m, "admin").ok("XUSERDONE", "user.fred", site.begin("move=backenda partition=slow"), "")
    finally:
        send_signal(site.a.process.pid, signal.SIGCONT)
    must(site.at("nina", site.a), "CREATE Work")  # the directory's answer follows its news of the move
    site.check_is_closed()
    site.check_opens()


def test_the_next_move_does_not_open_a_tree_that_has_left(site):
    job = site.begin()
    attempt, epoch = site.freeze(job)
    with writes_blocked(site.m.dir + "/mupdate/registry-mupdate"):
        site.target.ok("XUSERMOVED", "user.fred", job, attempt, epoch, "backendb!default")
        wait_for(lambda: "backend.move.left" in site.a.text(), "the source has heard of the commit")
        site.lose_directory()
    job = site.begin()
    wait_for(lambda: site.source.cmd(f'XCARRY "THAW" "{job}"')[1].startswith("OK"), "the source knows the next move")
    site.check_is_closed()
    site.check_opens()
