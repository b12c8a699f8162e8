"""A client that pipelines APPENDs through a frontend does not notice that the master is lost or the mailbox moves: each message is
there once and in order, and each answer has its UID."""
import re
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from operation import Proxy
from partitioned import Server, admin, homes, metric
from partitions import status
from pipelined import answers, append, appends, send_aside, subjects, uids
from relay import Relay
from roost import send_signal, wait_for

AT_ONCE = 255  # that a frontend sends
COUNT = 600


class Detours(Relay):
    """Stands before the mupdate server, and tells a frontend of a relay in place of each member's IMAP port."""

    def __init__(self, m):
        super().__init__(m.mupdate_port)
        self.to = {d: Relay(d.imap) for d in m.members.values()}

    def passed(self, data):
        for d, relay in self.to.items():
            assert len(str(d.imap)) == len(str(relay.port))
            data = data.replace(b":%d" % d.imap, b":%d" % relay.port)
        return data


@pytest.fixture(scope="module")
def server():
    s = Server(partitions=("two",), lease_ms=1000, site=True).begin()
    s.detours = Detours(s)
    s.add_frontend({"mupdate_port": s.detours.port})
    wait_for(lambda: "XOPERATION" in Proxy(s.master().imap).capabilities, "the format level is in force")
    yield s
    s.all_in_sync()
    s.stop()
    for relay in s.detours, *s.detours.to.values():
        relay.close()


def client(s, box):
    c = s.raw(s.frontends[0].imap).login("fred")
    assert c.cmd(f"CREATE {box}")[1].startswith("OK") and c.cmd(f"SELECT {box}")[1].startswith("OK")
    return c


def move(s):
    admin(s, "user", "move", "fred", "--partition", "default" if homes(s).get("fred") != "default" else "two")


def commit_unanswered(s, master, c, box):
    """The master has committed all that the frontend sends at once, and the frontend knows of none."""
    s.detours.to[master].hold(b"XTICKET")
    send_aside(c, appends(box, COUNT))
    beside = s.raw(master.imap).login("fred")
    wait_for(lambda: status(beside, box) == AT_ONCE, "they are committed")
    beside.close()


def check(c, box):
    found = [c.until(f"a{i}") for i in range(COUNT)]
    assert uids(done for _, done in found) == list(range(1, COUNT + 1))
    told = [int(m[1]) for lines, _ in found for line in lines if (m := re.fullmatch(r"\* (\d+) EXISTS", line))]
    assert told == sorted(told) and told[-1] == COUNT
    assert subjects(c, box) == list(range(COUNT))


@pytest.mark.parametrize("event", [pytest.param("kill", marks=pytest.mark.smoke), "cut", "move"])
def test_answers_are_lost(server, event):
    master = server.all_in_sync()[0]
    c, relay = client(server, event), server.detours.to[master]
    commit_unanswered(server, master, c, event)
    if event == "kill":
        master.kill()
    if event == "move":
        move(server)
    relay.cut()
    relay.hold(None)
    check(c, event)


def test_the_master_is_killed_before_it_has_committed(server):
    master = server.all_in_sync()[0]
    c = client(server, "early")
    send_signal(master.process.pid, signal.SIGSTOP)
    send_aside(c, appends("early", COUNT))
    wait_for(lambda: metric(server.frontends[0], "roost_frontend_inflight_octets", "default") > 0, "they are sent")
    master.kill()
    check(c, "early")


def test_commands_that_lose_five_connections_are_given_up_in_order(server):
    master = server.all_in_sync()[0]
    c, relay, beside = client(server, "never"), server.detours.to[master], server.raw(master.imap).login("fred")
    relay.hold(b"APPENDUID")
    c.send(appends("never", 10))
    wait_for(lambda: status(beside, "never") == 10, "they are committed")
    for _ in range(5):
        wait_for(lambda: relay.holds, "an answer is on its way")
        relay.hold(b"APPENDUID")
        relay.cut()
    assert set(answers(c, 10)) == {"NO [UNAVAILABLE] the server was lost; whether the command was done is not known"}
    relay.hold(None)
    assert subjects(c, "never") == list(range(10))


@pytest.mark.parametrize("event", ["move", "kill", "failover"])
def test_it_happens_in_full_flow(server, event):
    """The client stays 100 commands ahead until the event is over."""
    master, box = server.all_in_sync()[0], "flow" + event
    c, found = client(server, box), []
    c.send(appends(box, 100))
    with ThreadPoolExecutor() as pool:
        happening = pool.submit({"kill": master.kill, "failover": lambda: admin(server, "failover", "backenda"), "move": lambda: move(server)}[event])
        while not happening.done() and len(found) < 1500:  # a move would chase it for long
            c.send(append(100 + len(found), box))
            found.append(c.until(f"a{len(found)}")[1])
    happening.result()
    found += [c.until(f"a{i}")[1] for i in range(len(found), len(found) + 100)]
    assert uids(found) == list(range(1, len(found) + 1))
    assert subjects(c, box) == list(range(len(found)))
