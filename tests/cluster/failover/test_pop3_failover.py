"""A POP3 client of a frontend does not notice that its backend's master dies, hands over or freezes: the same numbers, marks and bytes, and
QUIT deletes once.
"""
import json
import signal
import socket
import subprocess
import threading

import pytest

import released
from local import Lmtp
from mail import crlf
from pop3 import Pop3
from roost import ROOST, Murder, http, kill_together, send_signal, wait_for

LINES = [b"." * (i % 3) + b"line %07d %s\n" % (i, b"x" * (i % 70)) for i in range(200000)]
BIG = crlf(b"Subject: big\n\n" + b"".join(LINES))  # more than the sockets and queues on the way take


class Pair:
    """Two members and a frontend; whoever is ended comes back."""

    def __init__(self, second=ROOST):
        self.m = Murder(notes_logins=True, backends={"backenda": ["backenda1", "backenda2"]}, limits={"log_level": "info", "journal_segment_size": "64M"})
        self.m.members["backenda2"].executable = second
        self.m.start_pair()
        self.front = self.m.add_frontend({"log_level": "info"})
        self.lmtp = Lmtp(f"127.0.0.1:{self.front.lmtp}")
        self.frozen = []

    def status(self, member):
        return json.loads(http(f"127.0.0.1:{member.admin}", "/status.json")[1] or "{}")

    def heal(self):
        """All are up and in sync; the master."""
        while self.frozen:
            self.frozen.pop().process.send_signal(signal.SIGCONT)
        for d in self.m.members.values():
            if d.process is None or d.process.poll() is not None:
                d.start()

        def same():
            states = {n: self.status(d) for n, d in self.m.members.items()}
            return self.m.in_sync_master() if len({x["applied"] for x in states.values()}) == 1 else None
        return wait_for(same, "both are in sync", 60)

    def end(self, how):
        """Have the master end; the other member is up."""
        master = self.heal()
        if how == "killed":
            master.kill()
        elif how == "frozen":
            send_signal(master.process.pid, signal.SIGSTOP)
            self.frozen.append(master)
        else:
            r = subprocess.run([ROOST, "failover", "backenda", "-C", master.config], capture_output=True, text=True, timeout=60)
            assert r.returncode == 0, r
        return master

    def fill(self, bodies):
        """Fred's INBOX has these, and nothing else."""
        self.heal()
        p = self.login()
        for i in range(1, int(p.ok("STAT").split()[0]) + 1):
            p.ok(f"DELE {i}")
        p.ok("QUIT")
        for body in bodies:
            assert self.lmtp.deliver("s@example.org", ["fred"], body)[0][0] == 250

    def login(self, timeout=60):
        return Pop3(self.front.pop3, "fred", timeout=timeout)


HOWS = ["killed", "handed over", "frozen"]


@pytest.fixture(scope="module")
def pair():
    p = Pair()
    yield p
    p.heal()
    p.m.stop()


def small(i):
    return b"Subject: number %d\r\n\r\n.\r\n..body of %d\r\n" % (i, i)


def text_of(message):
    return message[message.index(b"Subject: "):]


@pytest.mark.smoke("frozen")
@pytest.mark.sanitized
@pytest.mark.parametrize("how", HOWS)
def test_numbers_marks_and_sizes_stay(pair, how):
    pair.fill([small(i) for i in range(20)])
    p, other = pair.login(), pair.login()
    ids, sizes, total = p.rows("UIDL"), p.rows("LIST"), p.ok("STAT")
    for i in 2, 3, 4, 9:
        p.ok(f"DELE {i}")
    assert pair.lmtp.deliver("s@example.org", ["fred"], small(20))[0][0] == 250
    other.ok("DELE 7")
    other.ok("QUIT")
    pair.end(how)
    left = {i: v for i, v in ids.items() if i not in (2, 3, 4, 9)}
    assert p.rows("UIDL") == left, "also of the message that somebody else has deleted, and not of the new one"
    assert p.rows("LIST") == {i: sizes[i] for i in left}
    assert text_of(p.many("RETR 12")) == small(11)
    assert "removed" in p.err("RETR 7") and "no such" in p.err("RETR 9")
    p.ok("RSET")
    assert p.ok("STAT") == total
    p.ok("DELE 1")
    p.ok("DELE 7")
    pair.end("killed")
    p.ok("QUIT")
    assert list(pair.login().rows("UIDL").values())[:-1] == [v for i, v in ids.items() if i not in (1, 7)]


@pytest.mark.smoke("frozen")
@pytest.mark.parametrize("how", HOWS)
def test_an_answer_goes_on_where_it_was_cut(pair, how):
    pair.fill([small(0), BIG, small(2)])
    p = pair.login()
    p.send(f"RETR 2\r\nTOP 2 {len(LINES)}\r\nRETR 3\r\nDELE 1\r\nSTAT\r\n")
    assert p.line().startswith("+OK")
    first = p.f.read(100001)
    pair.end(how)
    rest = p.rest()
    assert text_of(first.replace(b"\r\n..", b"\r\n.") + rest) == BIG
    assert p.line().startswith("+OK") and text_of(p.rest()) == BIG
    assert p.line().startswith("+OK") and text_of(p.rest()) == small(2)
    assert p.line() == "+OK marked" and p.line().startswith("+OK 2 ")
    p.ok("QUIT")


@pytest.mark.parametrize("how", HOWS)
def test_quit_deletes_once(pair, how):
    """Whatever became of the first one."""
    pair.fill([small(i) for i in range(12)])
    p = pair.login()
    ids = list(p.rows("UIDL").values())
    for i in range(1, 13, 2):
        p.ok(f"DELE {i}")
    master = pair.heal()
    thread = threading.Thread(target=pair.end, args=(how,))
    if how == "frozen":
        send_signal(master.process.pid, signal.SIGSTOP)
        pair.frozen.append(master)
        p.send("QUIT\r\n")
    else:
        thread.start()
        p.send("QUIT\r\n")
        thread.join()
    assert p.line() == "+OK bye" and p.f.read() == b""
    assert list(pair.login().rows("UIDL").values()) == ids[1::2]


def test_the_next_master_dies_too(pair):
    """While it is sending what the first one has begun to send."""
    pair.fill([BIG] * 3)
    p = pair.login()
    p.ok("DELE 3")
    p.send("RETR 1\r\nRETR 2\r\nLIST\r\nQUIT\r\n")
    assert p.line().startswith("+OK")
    text = p.f.read(1000)
    for _ in range(2):
        pair.end("killed").start()
        text += p.f.read(5000000)
    text = text.replace(b"\r\n..", b"\r\n.") + p.rest()
    assert text_of(text) == BIG
    assert p.line().startswith("+OK") and text_of(p.rest()) == BIG
    assert p.line().startswith("+OK") and len(p.rest().splitlines()) == 2
    assert p.line() == "+OK bye"
    assert len(pair.login().rows("UIDL")) == 2


def test_clients_that_do_not_read_or_leave(pair):
    pair.fill([BIG, small(1), small(2)])
    deaf, left, half = pair.login(), pair.login(), pair.login()
    half.ok("DELE 2")
    for p in deaf, left:
        p.send("RETR 1\r\n" * 100)
        assert p.line().startswith("+OK")
    pair.end("killed")
    half.send("QUIT\r\n")
    half.s.shutdown(socket.SHUT_WR)
    left.close()
    assert half.line() == "+OK bye"
    assert len(pair.login().rows("UIDL")) == 2
    for _ in range(3):
        assert text_of(deaf.rest()) == BIG
        assert deaf.line().startswith("+OK")
    deaf.close()
    wait_for(lambda: pair.status(pair.front)["pop3_sessions"] == 0, "all sessions have ended")


def test_hundreds_go_on(pair):
    pair.fill([small(i) for i in range(5)])
    sessions = [pair.login() for _ in range(300)]
    for p in sessions:
        p.ok("DELE 1")
    pair.end("killed")
    for p in sessions:
        p.send("STAT\r\nRETR 2\r\n")
    for p in sessions:
        assert p.line().startswith("+OK 4 ")
        assert p.line().startswith("+OK") and text_of(p.rest()) == small(1)
        p.close()


def test_no_master_comes(pair):
    """The open command gets a temporary error, and the session ends."""
    pair.fill([small(0), small(1)])
    quits, asks, idle = pair.login(), pair.login(), pair.login()
    quits.ok("DELE 1")
    kill_together(*pair.m.members.values())
    quits.send("QUIT\r\n")
    asks.send("STAT\r\n")
    assert quits.line().startswith("-ERR [SYS/TEMP]") and quits.f.read() == b""
    assert asks.line().startswith("-ERR [SYS/TEMP]") and asks.f.read() == b""
    pair.heal()
    assert idle.ok("STAT").startswith("2 "), "who has asked for nothing has not noticed"


def test_a_frontend_that_stops_answers_open_commands(pair):
    """Within a message there is no room for an error."""
    pair.fill([small(0), b"Subject: large\r\n\r\n" + (b"x" * 998 + b"\r\n") * 20_000])
    front = pair.m.add_frontend()
    asks, idle, reads = (Pop3(front.pop3, "fred") for _ in range(3))
    idle.ok("DELE 1")
    reads.ok("RETR 2")
    for member in pair.m.members.values():  # a kill can take longer than the frontend waits for a master
        send_signal(member.process.pid, signal.SIGSTOP)
        pair.frozen.append(member)
    asks.send("STAT\r\n")
    front.process.terminate()
    assert idle.f.read() == b"-ERR [SYS/TEMP] the frontend is stopping\r\n"
    assert asks.line().startswith("-ERR [SYS/TEMP]") and asks.f.read() == b""
    rest = reads.f.read()
    assert b"-ERR" not in rest.partition(b"\r\n.\r\n")[0]
    for p in asks, idle, reads:
        p.close()
    assert front.process.wait(60) == 0 and front.login.stop() == 0
    pair.m.frontends.remove(front)
    pair.heal()
    assert pair.login().ok("STAT").startswith("2 ")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_master_of_the_last_release():
    """It does not know how to go on: sessions end, and clients come again."""
    pair = Pair(released.executable())
    pair.fill([small(0), small(1)])
    p, quits = pair.login(), pair.login()
    quits.ok("DELE 1")
    pair.end("killed")
    p.send("RETR 1\r\n")
    assert p.line().startswith("-ERR [SYS/TEMP]") and p.f.read() == b""
    assert quits.cmd("QUIT").startswith("-ERR")
    p = pair.login()
    assert text_of(p.many("RETR 1")) == small(0)
    p.ok("DELE 1")
    assert "SASL" in p.many("CAPA").decode()
    p.ok("QUIT")
    p = pair.login()
    assert len(p.rows("UIDL")) == 1
    pair.end("killed")
    assert p.cmd("STAT") == "", "it gave no ticket"
    pair.heal()
    pair.m.stop()
