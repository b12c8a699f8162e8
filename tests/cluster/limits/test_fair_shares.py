"""One user's long commands do not hold up another user, and they end when their client has left."""
import os
import socket
import struct
import time

import pytest

from imap_commands import ok
from roost import Murder, wait_for
from slow_commands import SLOW_SEARCH, fill_mailboxes, ticks, wait_until_busy

pytestmark = pytest.mark.real_time

SESSIONS = 2 * os.cpu_count() + 8  # more than the pool has threads


@pytest.fixture(scope="module")
def cluster():
    m = Murder(loops=1, limits={"search_index": "no"}).start()
    m.add_frontend({"loops": 1})
    for user in "fred", "bob":
        m.create_user(user)
    fred, bob = m.raw().login("fred"), m.raw().login("bob")
    fill_mailboxes(fred)
    fred.send("".join(f"c CREATE {'a' * 440}{n}\r\n" for n in range(500)))
    ok(fred.cmd("NOOP"))
    text = "Subject: large\r\n\r\n" + "some ordinary words\r\n" * 20_000 + "needle\r\n"
    ok(bob.cmd(f"APPEND INBOX {{{len(text)}+}}\r\n{text}"))
    yield m
    m.stop()


def start_all(m, daemon, *commands):
    """Sessions of fred, which are running the last of COMMANDS."""
    sessions = [m.raw(daemon.imap).login("fred") for _ in range(SESSIONS)]
    for c in sessions:
        for command in commands[:-1]:
            ok(c.cmd(command))
    for c in sessions:
        c.send(f"slow {commands[-1]}\r\n")
    return sessions


def assert_bob_finishes_first(m, daemon, sessions):
    bob = m.raw(daemon.imap).login("bob")
    ok(bob.cmd("SELECT INBOX"))
    assert ok(bob.cmd("SEARCH BODY needle")) == ["* SEARCH 1"]
    assert [line.split()[-1] for line in ok(bob.cmd('LIST "" *'))] == ["INBOX"]
    bob.close()
    for c in sessions:
        c.s.setblocking(False)
        assert b"\nslow " not in b"\n" + (c.f.read() or b"")
        c.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # so that closing resets the connection
        c.close()


def wait_until_idle(pid):
    def is_idle():
        before = ticks(pid, "loop-") + ticks(pid, "user-pool")
        time.sleep(0.2)
        return ticks(pid, "loop-") + ticks(pid, "user-pool") == before
    wait_for(is_idle, "the work has ended")


@pytest.mark.parametrize("mailbox, thread", [("Small", "loop-"), ("Large", "user-pool")])
def test_searches(cluster, mailbox, thread):
    backend, frontend = cluster.first, cluster.frontends[0]
    sessions = start_all(cluster, frontend, f"EXAMINE {mailbox}", SLOW_SEARCH)
    wait_until_busy(backend.process.pid, thread)
    assert_bob_finishes_first(cluster, frontend, sessions)
    wait_until_idle(backend.process.pid)


@pytest.mark.parametrize("at", ["frontend", "backend"])
def test_lists(cluster, at):
    daemon = cluster.first if at == "backend" else cluster.frontends[0]
    patterns = " ".join(f'"{"*" * n}{"a*" * 400}b"' for n in range(1, 65))  # none matches, and they share no long prefix
    sessions = start_all(cluster, daemon, f'LIST "" ({patterns})')
    wait_until_busy(daemon.process.pid, "loop-")
    assert_bob_finishes_first(cluster, daemon, sessions)
    wait_until_idle(daemon.process.pid)


@pytest.mark.parametrize("at", ["frontend", "backend"])
def test_commands_that_wait_for_their_turn_are_answered_after_the_end_of_input(cluster, at):
    c = cluster.raw((cluster.first if at == "backend" else cluster.frontends[0]).imap).login("fred")
    c.send("n NAMESPACE\r\n" * 2000)
    c.s.shutdown(socket.SHUT_WR)
    assert c.f.read().count(b"\r\nn OK ") == 2000
    c.close()
