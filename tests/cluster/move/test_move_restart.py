"""A pair restarts in the last moments of a move, and resumes its term while it is cut off from the directory."""
import contextlib
import os
import threading

import pytest

from disk import Disk
from imap_commands import append, must, subjects
from local import delivery_code
from partitioned import said
from relay import Relay
from retrying import command
from roost import Murder, kill_together, status, wait_for


def connect(site, server, port):
    """The server's next processes reach the directory through a new relay, so an old one can still deliver what it holds."""
    site.companions.append(line := Relay(port))
    site.lines[server] = line
    for name in site.servers[server]:
        site.members[name].values["mupdate_port"] = line.port


def move_until_commit(site, target, where=None):
    """Returns the relay that holds the commit back."""
    line = site.lines[target]
    line.hold(b"XUSERMOVED")
    threading.Thread(target=command, args=(site, f"XFER user/fred {where or target}", []), daemon=True).start()
    wait_for(lambda: line.holds, "the target asks for the commit")
    return line


def restart_cut_off(site, server):
    members = [site.members[name] for name in site.servers[server]]
    epoch = status(site.wait_master(server))["epoch"]
    kill_together(*members)
    connect(site, server, None)
    for d in members:
        site.disks[d.name].lose_power()
        start_on_disk(site, d)
    master = wait_for(lambda: next((d for d in members if site.is_master(d.name)), None), "the term is resumed")
    assert status(master)["epoch"] == epoch
    return master


def start_on_disk(site, d):
    with pytest.MonkeyPatch.context() as patch:
        for key, value in site.disks[d.name].environment().items():
            patch.setenv(key, value)
        d.start()


def mail_of_fred(site):
    c = site.at("fred")
    must(c, "SELECT INBOX")
    return subjects(c)


@pytest.fixture
def site():
    s = Murder(users=["fred", "nina", "bob"], backends={name: [name + "1", name + "2"] for name in ("backenda", "backendb")},
               partitions=["two"], limits={"log_level": "info"})
    s.lines = {}
    for server in s.servers:
        connect(s, server, s.mupdate_port)
    try:
        s.disks = {name: Disk(d.values["configdirectory"]) for name, d in s.members.items()}
        s.mupdate.start()
        for d in s.members.values():
            start_on_disk(s, d)
        wait_for(lambda: all(s.wait_master(server) for server in s.servers), "both servers serve")
        admin = s.raw(s.add_frontend().imap).login("admin")
        wait_for(lambda: all(status(d)["format_level"] == status(d)["format_level_max"] for d in s.members.values()), "users can move")
        for user, server in ("fred", "backenda"), ("nina", "backenda"), ("bob", "backendb"):
            must(admin, f"CREATE user/{user} {server}")
        append(admin, "user/fred", "before")
        yield s
    finally:
        s.stop()


def begin_append(site, master):
    """Returns the session whose APPEND waits, while another user is served."""
    c = site.raw(master.imap).login("fred")
    c.send("a APPEND INBOX {17+}\r\nSubject: late\r\n\r\n\r\n")
    assert [delivery_code(master, "nina") for _ in range(5)] == [250] * 5
    assert c.is_unanswered()
    return c


@pytest.mark.smoke
def test_the_target_commits_while_the_restarted_source_serves(site):
    held = move_until_commit(site, "backendb")
    source = restart_cut_off(site, "backenda")
    waiting = begin_append(site, source)
    held.hold(None)
    wait_for(lambda: "backend.move.arrived" in said(site.wait_master("backendb")), "the move is committed")
    append(site.at("fred", site.wait_master("backendb")), "INBOX", "after")
    assert waiting.is_unanswered()
    site.lines["backenda"].move(site.mupdate_port)
    with contextlib.suppress(EOFError):
        assert not waiting.until("a")[1].startswith("OK")
    wait_for(lambda: "backend.move.removed" in said(source), "the copy is removed")
    assert mail_of_fred(site) == ["before", "after"]


def test_a_move_between_partitions_stays_frozen_until_the_directory_answers(site):
    move_until_commit(site, "backenda", "backenda two")
    source = restart_cut_off(site, "backenda")
    waiting = begin_append(site, source)
    site.lines["backenda"].move(site.mupdate_port)
    answer = waiting.until("a")[1]
    assert answer.startswith(("OK", "NO [UNAVAILABLE]"))  # the next attempt may freeze the tree before the APPEND runs
    wait_for(lambda: "directory.move.done" in site.mupdate.text(), "the next attempt succeeds")
    assert mail_of_fred(site) == ["before"] + ["late"] * answer.startswith("OK")


def test_a_restarted_target_does_not_deny_the_mailboxes(site):
    move_until_commit(site, "backendb")
    target = restart_cut_off(site, "backendb")
    assert delivery_code(target, "bob") == 250
    assert delivery_code(target, "fred") // 100 == 4
    with contextlib.suppress(EOFError):
        assert "NONEXISTENT" not in site.raw(target.imap).login("admin").cmd("STATUS user/fred (MESSAGES)")[1]
    site.lines["backendb"].move(site.mupdate_port)
    wait_for(lambda: "directory.move.done" in site.mupdate.text(), "the next attempt succeeds")
    assert delivery_code(target, "fred") == 250


def test_a_source_that_cannot_record_the_freeze(site):
    """It gives up resuming its term instead. If it cannot even do that, the target is not told of the freeze."""
    source = site.wait_master("backenda")
    record = source.values["partition-default"] + "/moves"
    os.mkdir(f"{record}.new.{source.process.pid}")
    os.remove(record)
    os.mkdir(record)
    threading.Thread(target=command, args=(site, "XFER user/fred backendb", []), daemon=True).start()
    wait_for(lambda: "cannot record the freeze" in said(site.wait_master("backendb")), "the freeze is refused")
    assert delivery_code(source, "fred") == 250
    with open(record + ".old", "w"):
        os.rmdir(record)
    os.rename(record + ".old", record)
    wait_for(lambda: "directory.move.done" in site.mupdate.text(), "the user moves")
    assert "backend.move.unrecorded" in said(source) and not os.path.exists(record)
