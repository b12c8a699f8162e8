"""Files of a member's journal are gone, empty or unreadable when it starts: they are named, and made again from the other member's."""
import contextlib
import os
import re
import socket
import subprocess
import threading

import pytest

import sync_peer as sync
from damage import segments
from repair import Pair, bodies
from roost import ROOST, kill_together, status, wait_for
from sync_peer import SyncPeer


def remove(path):
    os.unlink(path)


def empty(path):
    os.truncate(path, 0)


def spoil(path):
    with open(path, "r+b") as f:
        f.write(b"\0" * 512)


def make_directory(path):
    os.unlink(path)
    os.mkdir(path)


@pytest.fixture(scope="module")
def pair():
    p = Pair(journal_checkpoint="128K").start()
    for event in ("store.segment.missing", "driver.gap.not_mended", "driver.core.reported"):
        p.expect_event(event)
    p.mails = bodies(150)
    p.fill(p.mails).logout()
    yield p
    p.stop()


def read_all(p, member):
    c = p.imap("fred", member=member, mailbox="INBOX")
    answer = c.fetch("1:*", "(BODY.PEEK[])")[1]
    c.logout()
    return [x[1] for x in answer if isinstance(x, tuple)]


@pytest.mark.parametrize("harm,which", [(remove, [0]), (remove, [2, 3]), (empty, [1]), (spoil, [-2]), (make_directory, [1])])
def test_a_file_is_made_again(pair, harm, which):
    p, member = pair, pair.replica
    assert len(segments(member)) > 5
    member.stop()
    before = member.text().count("driver.gap.mended")
    for path in [segments(member)[i] for i in which]:
        harm(path)
    member.start()
    wait_for(lambda: member.text().count("driver.gap.mended") > before, "it is made again")
    assert "store.segment.missing" in member.text() and os.path.basename(path)[:8] in member.text()
    master = p.wait_in_sync()
    # It has all, and may be master.
    master.stop()
    wait_for(lambda: p.master() is member, "it takes over")
    assert read_all(p, member) == p.mails
    next(m for m in p.members.values() if m is not member).start()
    p.wait_in_sync()


class Busy:
    """Between a replica and its master. Each entry that the replica wants it is refused at first; a few times the connection ends instead."""

    def __init__(self, master):
        self.target = int(master.values["sync_listen"].rsplit(":", 1)[1])
        self.master, self.refused, self.ended = master.name, set(), 0
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                replica = SyncPeer(self.listener.accept()[0])
            except OSError:
                return
            threading.Thread(target=self.talk, args=(replica,), daemon=True).start()

    def talk(self, replica):
        name, lock = replica.accept_login(), threading.Lock()
        master = SyncPeer.dial(self.target)
        assert master.login("backenda", name) == b"O" + self.master.encode()
        replica.frame(b"O" + self.master.encode())
        threading.Thread(target=self.back, args=(master, replica, lock), daemon=True).start()
        while (frame := replica.read_frame()) is not None:
            lsn = int.from_bytes(frame[9:17], "little")
            if frame[0] != sync.WANTED or lsn in self.refused:
                master.frame(frame)
                continue
            self.refused.add(lsn)
            if self.ended < 3:
                self.ended += 1
                break
            with lock:
                replica.say(sync.NONE, lsn=lsn)
        for end in (replica, master):
            with contextlib.suppress(OSError):
                end.s.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def back(master, replica, lock):
        while (frame := master.read_frame()) is not None:
            with lock:
                replica.frame(frame)


def test_a_busy_master_and_a_bad_line_delay_it_only(pair):
    p, member = pair, pair.replica
    master = p.wait_in_sync()
    busy, peers = Busy(master), member.values["sync_peers"]
    member.stop()
    os.unlink(segments(member)[1])
    before = member.text().count("driver.gap.mended")
    member.values["sync_peers"] = re.sub(rf"({master.name}=127.0.0.1:)\d+", rf"\g<1>{busy.port}", peers)
    member.start()
    wait_for(lambda: member.text().count("driver.gap.mended") > before, "it is made again", 60)
    assert len(busy.refused) > 5 and busy.ended == 3
    member.stop()
    busy.listener.close()
    wait_for(lambda: status(master)["in_sync"] == master.name, "the master goes on alone")
    member.values["sync_peers"] = peers
    member.start()
    p.wait_in_sync()
    assert p.is_whole(member)


def test_a_killed_member_without_its_newer_entries_names_the_cause_and_its_partner_serves():
    """Its index has to be rebuilt, and no checkpoint covers the missing segment."""
    with contextlib.ExitStack() as stack:
        p, mails = Pair().start(), bodies(80)
        stack.callback(p.stop)
        p.fill(mails).logout()
        master, replica = p.master(), p.replica
        master.kill()
        os.unlink(segments(master)[1])
        start = subprocess.run([ROOST, "backend", "-C", master.config], capture_output=True, text=True, timeout=60)
        assert start.returncode != 0 and "restore this member from another member" in start.stderr
        wait_for(lambda: p.master() is replica, "the partner takes over")
        assert read_all(p, replica) == mails


@pytest.mark.smoke
def test_a_member_with_gaps_is_no_master(pair):
    p, master, replica = pair, pair.master(), pair.replica
    wait_for(lambda: status(master)["checkpoint"] > len(p.mails) // 2, "a checkpoint covers the first segments")
    kill_together(replica, master)
    os.unlink(segments(master)[1])
    master.start()
    wait_for(lambda: status(master).get("role") == "replica", "it has joined")
    replica.start()
    wait_for(lambda: p.master() is replica, "the other is master", 30)
    wait_for(lambda: len(status(replica).get("in_sync", "").split()) == 2, "both are in sync", 30)
    wait_for(lambda: p.is_whole(master) and p.is_whole(replica), "both are complete")
    assert read_all(p, replica) == p.mails
