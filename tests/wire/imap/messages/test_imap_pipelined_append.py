"""APPENDs that one client pipelines, at a backend or through a frontend, share commits, and each is answered as if it had come alone."""
import contextlib
import socket
import struct
import subprocess

import pytest

from operation import Proxy
from partitioned import metric
from pipelined import answers, append, appends, send_aside, subjects, uids
from recovering import paused
from roost import ROOST, Murder, wait_for

PAIR = {"backenda": ["backenda1", "backenda2"]}
BUDGET = {"max_inflight": "3M", "max_inflight_user_percent": "0", "maxmessagesize": "200K"}


@pytest.fixture(scope="module")
def pair():
    m = Murder(backends=PAIR, limits={"lease_ms": "60000", **BUDGET, "defaultpartition": "default"})
    m.start_pair()
    m.add_frontend(BUDGET)
    wait_for(lambda: "XOPERATION" in Proxy(m.first.imap).capabilities, "the format level is in force")
    yield m
    m.stop()


@pytest.fixture(params=["backend", "frontend"])
def port(pair, request):
    """The test's mailboxes go afterwards."""
    yield (pair.first if request.param == "backend" else pair.frontends[0]).imap
    with pair.imap("fred") as c:
        for line in c.list()[1]:
            c.delete(line.split()[-1])


def client(m, box, port=None):
    c = m.raw(port).login("fred")
    assert c.cmd(f"CREATE {box}")[1].startswith("OK")
    return c


def await_held(m, size):
    wait_for(lambda: metric(m.first, "roost_inflight_octets", "default") == size, f"{size} bytes wait for a commit")


def no_commits(m):
    return paused(m.members["backenda2"])


@pytest.mark.parametrize("count,size,held", [(300, 30, 257), (30, 100000, 21)])
def test_a_bounded_number_waits_for_one_commit(pair, port, count, size, held):
    box = f"many{count}"
    c = client(pair, box, port)
    held = held if port == pair.first.imap else min(held, 255)
    with no_commits(pair):
        send_aside(c, appends(box, count, size))
        await_held(pair, held * size)
    assert uids(answers(c, count)) == list(range(1, count + 1))
    assert subjects(c, box) == list(range(count))


def test_without_room_the_next_waits_and_is_not_refused(pair, port):
    one, two = client(pair, "one", port), client(pair, "two", port)
    with no_commits(pair):
        one.send(appends("one", 20, 100000))
        await_held(pair, 2000000)
        # A frontend also counts what it has yet to pass on, so a burst could find the budget used up much earlier.
        for i in range(5):
            two.send(append(i, "two", 100000))
            await_held(pair, 2100000 + i * 100000)
        send_aside(two, "".join(append(i, "two", 100000) for i in range(5, 15)))
        # Users leave room for one delivery, and the input that waits counts, too.
        wait_for(lambda: 2500000 <= metric(pair.first, "roost_inflight_octets", "default") <= 2900000, "the budget is used up")
    assert uids(answers(one, 20))[-1] == 20 and uids(answers(two, 15))[-1] == 15


def test_each_has_its_own_result_and_others_wait(pair, port):
    c = client(pair, "mixed", port)
    assert pair.raw().login("admin").cmd("SETQUOTA user/fred/mixed (STORAGE 4)")[1].startswith("OK")
    c.cmd("SELECT mixed")
    between = [('a0 APPEND mixed CATENATE (URL "/mixed/;UID=1")\r\n', "OK"),
               ("a0 FETCH 3 UID\r\n", "OK"),
               (append(0, "mixed", 3000), "OK"),
               (append(0, "mixed", 3000), "NO [OVERQUOTA]"),
               (append(0, "later"), "NO [TRYCREATE]"),
               ("a0 CREATE later\r\n", "OK"),
               (append(0, "later", 150000), "OK"),
               (append(0, "later", 250000), "NO [TOOBIG]"),
               (append(0, "later ("), "BAD"),
               ("a0 APPEND later {1+}\r\n\0\r\n", "NO [CANNOT]"),
               ("a0 APPEND later {1+}\r\nx {1+}\r\ny\r\n", "OK"),
               ("a0 LOGOUT\r\n", "OK")]
    send_aside(c, "".join(append(2 * i, "mixed") + f"a{2 * i + 1}{text[2:]}" for i, (text, _) in enumerate(between)))
    found = answers(c, 2 * len(between))
    assert uids(found[::2]) == [1, 3, 4, *range(6, 15)]
    assert [done[:len(want)] for done, (_, want) in zip(found[1::2], between)] == [want for _, want in between]


def test_a_synchronizing_literal_is_asked_for_after_the_answers(pair, port):
    c = client(pair, "asked", port)
    c.send(appends("asked", 3) + "b APPEND asked {1}\r\n")
    assert uids(answers(c, 3)) == [1, 2, 3] and c.line().startswith("+ ")
    c.send("x\r\n")
    assert uids([c.until("b")[1]]) == [4]


@pytest.mark.parametrize("end", ["shutdown", "reset"])
def test_the_client_ends_within_a_message(pair, end):
    c = client(pair, end)
    with no_commits(pair):
        c.send(appends(end, 6)[:-10])
        if end == "shutdown":
            c.s.shutdown(socket.SHUT_WR)
        await_held(pair, 5 * 30)
        if end == "reset":
            c.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            c.close()
    if end == "shutdown":
        assert uids(answers(c, 5)) == [1, 2, 3, 4, 5] and c.f.read() == b""
    await_held(pair, 0)
    assert subjects(pair.raw().login("fred"), end) == list(range(5))


def test_a_frontend_frees_what_a_client_leaves(pair):
    def held():
        return metric(pair.frontends[0], "roost_frontend_inflight_octets", "default")
    c = client(pair, "left", pair.frontends[0].imap)
    with no_commits(pair):
        c.send(appends("left", 6))
        await_held(pair, 6 * 30)
        assert held() == 5 * len(append(1, "left"))
        c.close()
        wait_for(lambda: held() == 0, "the queue is gone")
    await_held(pair, 0)


def test_a_master_that_hands_over_answers_what_it_has_done(pair):
    """The last of this file: the first member is a replica afterwards. The client stays 20 commands ahead until it is told to go."""
    c, lines = client(pair, "lost"), []
    c.send(appends("lost", 20))
    with subprocess.Popen([ROOST, "failover", "backenda", "-C", pair.first.config]) as failover:
        while not (line := c.line()).startswith("* BYE [UNAVAILABLE]"):
            assert line and not failover.poll()
            if not line.startswith("* OK"):
                with contextlib.suppress(ConnectionError):
                    c.send(append(20 + len(lines), "lost"))
                lines.append(line)
    c.close()
    assert lines and [line.split()[0] for line in lines] == [f"a{i}" for i in range(len(lines))]
    wait_for(lambda: pair.is_master("backenda2"), "the other member serves")
    other = pair.raw(pair.members["backenda2"].imap).login("fred")
    assert subjects(other, "lost") == [i for i, line in enumerate(lines) if line.split()[1] == "OK"]
