"""A pair restarts in the last moments of a move, and resumes its term while it is cut off from the directory."""
import contextlib
import os
import threading

import pytest

from disk import Disk
from imap_commands import append, must, subjects
from local import Lmtp
from partitioned import said
from relay import Relay
from retrying import command
from roost import Murder, kill_together, status, wait_for


class Site(Murder):
    def __init__(self):
        super().__init__(users=["fred", "nina", "bob"], backends={s: [s + "1", s + "2"] for s in ("backenda", "backendb")},
                         partitions=["two"], limits={"log_level": "info"})
        self.relays, self.lines = [], {}
        for server in self.servers:
            self.connect(server, self.mupdate_port)

    def connect(self, server, port):
        """The server's next processes reach the directory through a new relay, so an old one can still deliver what it holds."""
        self.relays.append(line := Relay(port))
        self.lines[server] = line
        for name in self.servers[server]:
            self.members[name].values["mupdate_port"] = line.port

    def at(self, server, user):
        return self.raw(self.wait_master(server).imap).login(user)

    def move_until_commit(self, target, where=None):
        """Returns the relay that holds the commit back."""
        line = self.lines[target]
        line.hold(b"XUSERMOVED")
        threading.Thread(target=command, args=(self, f"XFER user/fred {where or target}", []), daemon=True).start()
        wait_for(lambda: line.holds, "the target asks for the commit")
        return line

    def restart_cut_off(self, server):
        members = [self.members[name] for name in self.servers[server]]
        epoch = status(self.wait_master(server))["epoch"]
        kill_together(*members)
        self.connect(server, None)
        for d in members:
            self.disks[d.name].lose_power()
            self.start_on_disk(d)
        master = wait_for(lambda: next((d for d in members if self.is_master(d.name)), None), "the term is resumed")
        assert status(master)["epoch"] == epoch
        return master

    def start_on_disk(self, d):
        with pytest.MonkeyPatch.context() as patch:
            for key, value in self.disks[d.name].environment().items():
                patch.setenv(key, value)
            d.start()

    def begin(self):
        self.disks = {name: Disk(d.values["configdirectory"]) for name, d in self.members.items()}
        self.mupdate.start()
        for d in self.members.values():
            self.start_on_disk(d)
        wait_for(lambda: all(self.wait_master(server) for server in self.servers), "both servers serve")
        admin = self.raw(self.add_frontend().imap).login("admin")
        wait_for(lambda: all(status(d)["format_level"] == status(d)["format_level_max"] for d in self.members.values()), "users can move")
        for user, server in ("fred", "backenda"), ("nina", "backenda"), ("bob", "backendb"):
            must(admin, f"CREATE user/{user} {server}")
        append(admin, "user/fred", "before")

    def mail_of_fred(self):
        c = self.raw(self.frontends[0].imap).login("fred")
        must(c, "SELECT INBOX")
        return subjects(c)


@pytest.fixture
def site():
    s = Site()
    try:
        s.begin()
        yield s
    finally:
        s.stop()
        for relay in s.relays:
            relay.close()


def deliver(d, user):
    with contextlib.closing(Lmtp(f"127.0.0.1:{d.lmtp}")) as c:
        return c.deliver("s@example.org", [user], b"Subject: x\r\n\r\nx\r\n")[0][0]


def begin_append(site, master):
    """Returns the session whose APPEND waits, while another user is served."""
    c = site.raw(master.imap).login("fred")
    c.send("a APPEND INBOX {17+}\r\nSubject: late\r\n\r\n\r\n")
    assert [deliver(master, "nina") for _ in range(5)] == [250] * 5
    assert c.is_unanswered()
    return c


@pytest.mark.smoke
def test_the_target_commits_while_the_restarted_source_serves(site):
    held = site.move_until_commit("backendb")
    source = site.restart_cut_off("backenda")
    waiting = begin_append(site, source)
    held.hold(None)
    wait_for(lambda: "backend.move.arrived" in said(site.wait_master("backendb")), "the move is committed")
    append(site.at("backendb", "fred"), "INBOX", "after")
    assert waiting.is_unanswered()
    site.lines["backenda"].move(site.mupdate_port)
    with contextlib.suppress(EOFError):
        assert not waiting.until("a")[1].startswith("OK")
    wait_for(lambda: "backend.move.removed" in said(source), "the copy is removed")
    assert site.mail_of_fred() == ["before", "after"]


def test_a_move_between_partitions_stays_frozen_until_the_directory_answers(site):
    site.move_until_commit("backenda", "backenda two")
    source = site.restart_cut_off("backenda")
    waiting = begin_append(site, source)
    site.lines["backenda"].move(site.mupdate_port)
    answer = waiting.until("a")[1]
    assert answer.startswith(("OK", "NO [UNAVAILABLE]"))  # the next attempt may freeze the tree before the APPEND runs
    wait_for(lambda: "directory.move.done" in site.mupdate.text(), "the next attempt succeeds")
    assert site.mail_of_fred() == ["before"] + ["late"] * answer.startswith("OK")


def test_a_restarted_target_does_not_deny_the_mailboxes(site):
    site.move_until_commit("backendb")
    target = site.restart_cut_off("backendb")
    assert deliver(target, "bob") == 250
    assert deliver(target, "fred") // 100 == 4
    with contextlib.suppress(EOFError):
        assert "NONEXISTENT" not in site.raw(target.imap).login("admin").cmd("STATUS user/fred (MESSAGES)")[1]
    site.lines["backendb"].move(site.mupdate_port)
    wait_for(lambda: "directory.move.done" in site.mupdate.text(), "the next attempt succeeds")
    assert deliver(target, "fred") == 250


def test_a_source_that_cannot_record_the_freeze(site):
    """It gives up resuming its term instead. If it cannot even do that, the target is not told of the freeze."""
    source = site.wait_master("backenda")
    record = source.values["partition-default"] + "/moves"
    os.mkdir(f"{record}.new.{source.process.pid}")
    os.remove(record)
    os.mkdir(record)
    threading.Thread(target=command, args=(site, "XFER user/fred backendb", []), daemon=True).start()
    wait_for(lambda: "cannot record the freeze" in said(site.wait_master("backendb")), "the freeze is refused")
    assert deliver(source, "fred") == 250
    with open(record + ".old", "w"):
        os.rmdir(record)
    os.rename(record + ".old", record)
    wait_for(lambda: "directory.move.done" in site.mupdate.text(), "the user moves")
    assert "backend.move.unrecorded" in said(source) and not os.path.exists(record)
