"""SIGTERM to a backend: it says so, finishes what is under way, and hands over or drains."""
import contextlib

import pytest

from partitioned import Server, said
from relay import Relay
from roost import PASSWORD, Raw, status, terminate, wait_for

pytestmark = [pytest.mark.threads, pytest.mark.sanitized]

LONG = {"drain_at_stop": "yes", "drain_commands_ms": 600000}


@pytest.fixture(scope="module")
def pair():
    s = Server(partitions=("two",), lease_ms=2000, site=True, **LONG).begin()
    yield s
    s.stop()


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:
        yield lambda port: stack.enter_context(contextlib.closing(Raw(port)))


def begin_delivery(c):
    c.send("LHLO mta\r\nMAIL FROM:<>\r\nRCPT TO:<fred>\r\nDATA\r\n")
    assert [c.reply()[0] for _ in range(5)] == [220, 250, 250, 250, 354]
    c.send("Subject: late\r\n\r\n")
    return c


def end_delivery(c):
    c.send("text\r\n.\r\n")
    assert c.reply()[0] == 250


def ends(d):
    assert d.process.wait(30) == 0
    d.process = None


def test_a_master_finishes_commands_then_hands_over(pair, connect):
    master, replica = pair.all_in_sync()
    front = pair.add_frontend()
    through = connect(front.imap).login("fred")
    assert through.cmd("SELECT INBOX")[1].startswith("OK")
    mta, append, idle = begin_delivery(connect(master.lmtp)), connect(master.imap).login("fred"), connect(master.imap).login("bob")
    for c, command in (append, "a APPEND INBOX {17}\r\n"), (idle, "a IDLE\r\n"):
        c.send(command)
        assert c.line().startswith("+")
    terminate(master)
    end_delivery(mta)
    assert pair.offer(master, "bob") == 250, "others are served meanwhile"
    append.send("Subject: late\r\n\r\n\r\n")
    assert append.until("a")[1].startswith("OK")
    assert idle.line().startswith("* BYE")
    ends(master)
    assert f"master={replica.name}" in said(master).partition("role.stop.begun")[2].partition("backend.role.stopping")[0]
    assert through.cmd("NOOP")[1].startswith("OK")
    assert "* SEARCH 2 3" in through.cmd("SEARCH SUBJECT late")[0]
    front.kill()


def test_nobody_waits_for_a_member_that_has_stopped():
    """Without its request to leave, the others would accept no mail for a quarter of a lease, or for a whole one."""
    s = Server(3, partitions=("two",), lease_ms=60000).begin()
    first, *replicas = s.all_in_sync()
    with s.load():
        assert first.stop() == 0
        wait_for(lambda: first.name not in status(s.master())["in_sync"], "the master has left the set", 10)
        last = s.master()
        assert next(d for d in replicas if d is not last).stop() == 0
        wait_for(lambda: status(last)["in_sync"] == last.name, "the replica has left the set", 10)
    s.check()
    s.stop()


def test_a_master_waits_for_a_replica_that_reconnects():
    s = Server(partitions=(), lease_ms=60000)
    master, replica = s.members.values()
    line = Relay(int(master.values["sync_listen"].split(":")[1]))
    replica.values["sync_peers"] = replica.values["sync_peers"].replace(master.values["sync_listen"], f"127.0.0.1:{line.port}")
    s.start_pair()
    port = line.target
    line.move(None)
    wait_for(lambda: not status(master)["peers"][replica.name]["connected"], "the connection is lost")
    terminate(master)
    wait_for(lambda: "driver.successor.awaited" in said(master), "it waits")
    line.move(port)
    ends(master)
    assert wait_for(lambda: status(replica).get("last_failover"), "the replica has the term")["why"] == "handed_over"
    s.stop()
    line.close()


def test_a_lone_master_drains_until_a_partner_is_back(pair, connect):
    master, replica = pair.all_in_sync()
    assert replica.stop() == 0
    pair.deliver()
    c = connect(master.imap).login("fred")
    terminate(master)
    assert c.cmd("CREATE Late")[1].startswith("OK")
    replica.start()
    ends(master)
    assert connect(pair.master().imap).login("fred").cmd("SELECT Late")[1].startswith("OK")


@pytest.mark.parametrize("end", ["last session", "second signal"])
def test_a_lone_master_drains(end, connect):
    s = Server(1, partitions=(), **LONG).begin()
    mta, pop = begin_delivery(connect(s.first.lmtp)), connect(s.first.pop3)
    assert pop.line().startswith("+OK")
    terminate(s.first)
    wait_for(lambda: "role.drain.begun" in said(s.first), "it drains")
    with pytest.raises(ConnectionRefusedError):
        connect(s.first.imap)
    if end == "last session":
        end_delivery(mta)
        assert mta.reply()[0] == 421
        pop.send(f"USER fred\r\nPASS {PASSWORD}\r\nDELE 2\r\nQUIT\r\n")
        assert [pop.line()[:3] for _ in range(4)] == ["+OK"] * 4
    else:
        s.first.process.terminate()
        assert mta.reply()[0] == 421
    ends(s.first)
    s.stop()


@pytest.mark.parametrize("limits", [{"drain_commands_ms": 100}, {**LONG, "drain_timeout_s": 0}], ids=["commands", "sessions"])
def test_a_stalled_client_is_waited_for_only_so_long(limits, connect):
    s = Server(1, partitions=(), **limits).begin()
    mta = begin_delivery(connect(s.first.lmtp))
    s.stop()
    assert mta.reply()[0] == 421
