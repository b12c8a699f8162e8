"""A COPY, MOVE or REPLACE between two partitions is done completely or not at all."""
import itertools
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest

from move_workload import login, start
from operation import Proxy, literal, session_id
from partitions import BATCH, SMALL_BATCHES, fill, hear, locations, mail, numbers, said, status
from roost import wait_for

pytestmark = pytest.mark.sanitized

COUNT = 24  # batches: enough for a test to act between the first and the last
ALL = list(range(COUNT))
SERIAL = itertools.count()
both_commands = pytest.mark.parametrize("verb", ["COPY", "MOVE"])


def start_cluster():
    return start(partitions=("two", "three"), limits={**SMALL_BATCHES, "imap_progress_ms": "1"})


class Boxes:
    """Two shared mailboxes on different partitions. Fred may add messages to the target, but not expunge them."""

    def __init__(self, m):
        self.m, self.admin, serial = m, login(m, "admin"), next(SERIAL)
        self.source, self.target = f"source{serial}", f"target{serial}"
        for box, partition, rights in (self.source, "two", "lrswite"), (self.target, "three", "lri"):
            said(self.admin, f"CREATE {box} backenda!{partition}")
            said(self.admin, f"SETACL {box} admin lrswipkxtea")
            said(self.admin, f"SETACL {box} fred {rights}")
        fill(self.admin, self.source, COUNT, BATCH)
        self.selected, self.named = f'"Shared Folders/{self.source}"', f'"Shared Folders/{self.target}"'

    def begin(self, c, verb, prefix=""):
        """Return when the first batch has arrived."""
        watcher = Proxy(self.m.first.imap, "fred", self.named)
        said(c, f"SELECT {self.selected}")
        watcher.send("i IDLE\r\n")
        hear(watcher, "+ ")
        c.send(f"{prefix}c UID {verb} 1:* {self.named}\r\n")
        hear(watcher, "EXISTS")
        watcher.close()

    def counts(self):
        return status(self.admin, self.source), status(self.admin, self.target)

    def contents(self):
        return numbers(self.admin, self.source), numbers(self.admin, self.target)

    def was_interrupted(self):
        return status(self.admin, self.target, "UIDNEXT") <= COUNT


def attempts(m):
    """On a busy machine the command may be complete before the test can interrupt it."""
    for _ in range(10):
        yield Boxes(m)
    pytest.fail("the command was never interrupted")


def leave(c):
    """Reset the connection, so that the server's next progress report fails."""
    c.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    c.close()


def completed(verb):
    return ALL if verb == "COPY" else [], ALL


@both_commands
def test_quota_is_reached_in_a_later_batch(m, verb):
    for boxes in attempts(m):
        c, admin = login(m, "fred"), m.raw().login("admin")
        boxes.begin(c, verb)
        said(admin, f"SETQUOTA {boxes.target} (MESSAGE 1)")
        end = c.until("c")[1]
        if not end.startswith("OK"):
            break
    assert end.startswith("NO [OVERQUOTA]") and boxes.contents() == (ALL, [])
    said(admin, f"SETQUOTA {boxes.target} (MESSAGE {COUNT})")
    said(c, f"UID {verb} 1:* {boxes.named}")
    assert boxes.contents() == completed(verb)


@both_commands
def test_client_leaves_midway(m, verb):
    for boxes in attempts(m):
        c = m.raw().login("fred")
        boxes.begin(c, verb)
        leave(c)
        wait_for(lambda: boxes.counts() in ((COUNT, 0), tuple(map(len, completed(verb)))), "all or nothing is done")
        if boxes.was_interrupted():
            break
    assert boxes.contents() == (ALL, [])


def test_client_leaves_its_frontend_midway(m):
    boxes, c = Boxes(m), login(m, "fred")
    boxes.begin(c, "MOVE")
    leave(c)
    wait_for(lambda: boxes.counts() in ((COUNT, 0), (0, COUNT)), "all or nothing is done")
    assert boxes.contents() in ((ALL, []), ([], ALL))


def test_resent_move_does_not_continue_after_its_copies_were_removed(m):
    for boxes in attempts(m):
        c, session = Proxy(m.first.imap, "fred"), session_id()
        boxes.begin(c, "MOVE", f"FO XOPERATION {session} 1\r\n")
        leave(c)
        wait_for(lambda: boxes.counts() in ((COUNT, 0), (0, COUNT)), "all or nothing is done")
        if boxes.was_interrupted():
            break
    assert Proxy(m.first.imap, "fred", boxes.selected).once(session, 1, f"UID MOVE 1:* {boxes.named}")[1].startswith("NO")
    assert boxes.contents() == (ALL, [])


def test_failed_move_keeps_a_copy_whose_original_is_gone(m):
    for boxes in attempts(m):
        c, admin = login(m, "fred"), m.raw().login("admin")
        said(admin, f"SELECT {boxes.source}")
        said(admin, r"UID STORE 1 +FLAGS (\Deleted)")
        boxes.begin(c, "MOVE")
        said(admin, "UID EXPUNGE 1")
        said(admin, f"SETACL {boxes.target} fred lr")
        if c.until("c")[1].startswith("NO [NOPERM]"):
            break
    assert boxes.contents() == (ALL[1:], [0])


def test_replace_whose_client_leaves(m):
    boxes = Boxes(m)
    for uid in range(1, 9):
        c = Proxy(m.first.imap, "fred", boxes.selected)
        c.send(f"c UID REPLACE {uid} {boxes.named} {literal(mail(uid - 1))}\r\n")
        c.close()
        wait_for(lambda: boxes.counts() == (COUNT - uid, uid), "the message is replaced")
    assert boxes.contents() == (ALL[8:], ALL[:8])


@pytest.mark.parametrize("to", ["backendb!two", "backenda!default"])
def test_mailbox_moves_meanwhile(m, to):
    boxes, c = Boxes(m), login(m, "admin")
    here, there = boxes.source, boxes.target
    with ThreadPoolExecutor() as pool:
        move = pool.submit(said, boxes.admin, f"XFER {boxes.source} {to}")
        while not move.done():
            said(c, f"SELECT {here}")
            said(c, f"UID MOVE 1:* {there}")
            here, there = there, here
        move.result()
    assert locations(m, boxes.source) == {to}
    assert (numbers(c, here), numbers(c, there)) == (ALL, [])
