"""Machines that lose power or their network close no connection, and a frozen process does not answer: whoever talks to them has to notice by
itself."""
import time

import pytest

from cluster import Cluster
from network import has_namespaces
from pop3 import Pop3
from roost import Raw, reload, wait_for
from threads import stopped
from waiting import KINDS, large_message

pytestmark = [pytest.mark.real_time, pytest.mark.skipif(not has_namespaces(), reason="needs network namespaces")]


def deliver(cluster, message):
    mta = cluster.lmtp()
    assert mta.deliver("s@example.org", ["fred"], message)[0][0] == 250
    mta.close()


@pytest.fixture(scope="module")
def cluster():
    c = Cluster(["fred"], others=["laptop"], journal_segment_size="64M", journal_checkpoint="1M", copy_rate="4M")
    for m in c.machines.values():
        m.values.update({"peer_timeout_ms": 2000, "client_timeout_s": 3})
    c.frontends[0].values.update({"imap_listen": "0.0.0.0:143", "pop3_listen": "0.0.0.0:110", "lmtp_listen": "0.0.0.0:24"})
    c.start()
    try:
        deliver(c, large_message())
    except BaseException:
        c.destroy()
        raise
    yield c
    heal(c)
    problems = c.stop()
    c.remove()
    assert not problems, "\n".join(problems)


def heal(cluster):
    cluster.net.heal()
    for m in cluster.machines.values():
        m.freeze(False)


def sessions(machine):
    s = machine.status()
    return [s[f"{protocol}_sessions"] for protocol in ("imap", "pop3", "lmtp")]


def test_sessions_of_a_vanished_client_are_freed(cluster):
    """Whether nothing is under way, the server's words wait for an acknowledgement, or the rest of a message is to come."""
    front, master = cluster.frontends[0], cluster.wait_in_sync()
    wait_for(lambda: sessions(front) == [0, 0, 0] and sessions(master)[:2] == [0, 0], "no session is left")
    with cluster.net.inside("laptop"):
        host = cluster.net.address(front.name)
        silent, told = (Raw(143, host=host).login("fred") for _ in range(2))
        pop3 = Pop3(110, "fred", host=host)
        lmtp = Raw(24, host=host)
    told.cmd("SELECT INBOX")
    for c in silent, told:
        c.send("i IDLE\r\n")
        assert c.line().startswith("+")
    lmtp.reply()
    for line in "LHLO laptop", "AUTH PLAIN " + pop3.plain("admin"), "MAIL FROM:<>", "RCPT TO:<fred>", "DATA":
        lmtp.send(line + "\r\n")
        code = lmtp.reply()[0]
    assert code == 354
    lmtp.send("Subject: the first half\r\n")
    assert sessions(front) == [2, 1, 1] and sessions(master)[:2] == [1, 1]
    cluster.net.cut("laptop", front.name)
    deliver(cluster, b"Subject: news\r\n\r\n")
    wait_for(lambda: sessions(front) == [0, 0, 0] and sessions(master)[:2] == [0, 0], "the sessions are freed", 20)
    cluster.net.heal()
    for c in silent, told, pop3, lmtp:
        c.close()


def vanish(cluster, machine, how):
    if how == "frozen":
        machine.freeze()
    else:
        cluster.net.cut(machine.name, [m.name for m in cluster.machines.values() if m not in (machine, *cluster.logins)])


HOWS = ["frozen", "cut off"]


def who_is_up(cluster):
    """As the directory tells it."""
    s = cluster.machines["mupdate"].status()
    daemons = [*s["frontends"].items(), *(m for server in s["servers"].values() for m in server["members"].items())]
    return {name for name, of in daemons if of["up"]}


@pytest.mark.parametrize("how", HOWS)
@pytest.mark.parametrize("role", ["replica", "frontend", "mupdate"])
def test_others_notice_a_machine_that_vanishes(cluster, role, how):
    master = cluster.wait_in_sync()
    mupdate, front = cluster.machines["mupdate"], cluster.frontends[0]
    replica = next(m for m in cluster.members if m is not master)
    gone = {"replica": replica, "frontend": front, "mupdate": mupdate}[role]
    all_up = {m.name for m in (front, *cluster.members)}
    wait_for(lambda: who_is_up(cluster) == all_up, "all are up")
    vanish(cluster, gone, how)
    try:
        if gone is mupdate:
            wait_for(lambda: not front.status()["directory"], "the frontend notices", 20)
            wait_for(lambda: all(m.status()["directory"] for m in cluster.members), "the members notice, and say why", 20)
        else:
            wait_for(lambda: who_is_up(cluster) == all_up - {gone.name}, "the directory calls it down", 20)
        if gone is replica:
            wait_for(lambda: master.status()["in_sync"] == master.name, "the master goes on alone", 20)
    finally:
        heal(cluster)
    cluster.wait_in_sync()


def count(cluster, message_id):
    c = cluster.imap("fred")
    c.cmd("SELECT INBOX")
    found = c.cmd(f"SEARCH HEADER Message-Id {message_id}")[0]
    c.close()
    return len(found[-1].split()) - 2


def heard_by(sessions):
    for s in sessions:
        s.start()
    for s in sessions:
        s.join(90)
        s.close()
    return [s.heard for s in sessions]


def ended_and_comes_back(cluster, machine, last_words):
    assert machine.process.wait(60) == 1 and last_words in machine.tail(3)
    machine.process = None
    machine.start()
    cluster.dumps()


@pytest.mark.parametrize("how", HOWS)
def test_sessions_that_wait_for_a_vanished_master_are_answered(cluster, how):
    """Nothing closes their connections; the other member takes over."""
    master = cluster.wait_in_sync()
    before = {name: count(cluster, name) for name in ("append@a", "lmtp@a")}
    sessions = {name: kind(cluster, "fred", timeout=25) for name, kind in KINDS.items()}
    vanish(cluster, master, how)
    heard = dict(zip(sessions, heard_by(sessions.values())))
    heal(cluster)
    cluster.dumps()
    assert "nothing" not in heard.values(), heard
    assert heard["IDLE"].endswith("EXISTS") and heard["FETCH"] == "complete", heard
    assert all(heard[name].startswith("t OK") for name in ("NOOP", "STATUS")) and heard["LMTP"].startswith("250"), heard
    assert count(cluster, "lmtp@a") == before["lmtp@a"] + 1, heard
    if "OK" in heard["APPEND"]:
        assert count(cluster, "append@a") == before["append@a"] + 1, heard


@pytest.mark.parametrize("who, how", [("the sender", "frozen"), ("the receiver", "cut off")])
def test_a_snapshot_whose_transfer_is_interrupted_arrives(cluster, who, how):
    master = cluster.wait_in_sync()
    replica = next(m for m in cluster.members if m is not master)
    replica.stop()
    wait_for(lambda: master.status()["in_sync"] == master.name, "the master goes on alone")
    deliver(cluster, b"Subject: enough for a new checkpoint\r\n\r\n" + b"0123456789abcdef" * (1 << 17))
    wait_for(lambda: master.status()["checkpoint"] > master.status()["lsn"] - 5, "a checkpoint is made")
    r = replica.run("resync", "--yes")
    assert r.returncode == 0, r
    seen = len(replica.text())
    replica.start()
    wait_for(lambda: "driver.copy.begun" in replica.text()[seen:], "the transfer begins", pause=0.02)
    vanish(cluster, master if who == "the sender" else replica, how)
    try:
        if who == "the receiver":
            deliver(cluster, b"Subject: meanwhile\r\n\r\n")
        wait_for(lambda: replica.name not in who_is_up(cluster) or master.name not in who_is_up(cluster), "it is noticed")
    finally:
        heal(cluster)
    cluster.dumps()


def test_a_master_whose_disk_hangs_is_replaced(cluster):
    """It answers the others all the time: only what is to be written waits."""
    master = cluster.wait_in_sync()
    before = count(cluster, "lmtp@a")
    sessions = [KINDS[name](cluster, "fred", timeout=60) for name in ("IDLE", "APPEND", "LMTP")]
    cluster.expected.add("driver.journal.hangs")
    near = master.imap("fred")  # without a frontend, which would know who is master
    master.disk.rule("sync", delay_us=18000000, match=".seg")
    near.send('t APPEND INBOX {3+}\r\na:b\r\n')
    idle, append, lmtp = heard_by(sessions)
    assert idle.endswith("EXISTS") and "nothing" not in append and lmtp.startswith("250"), (idle, append, lmtp)
    assert cluster.master() is not master
    while not (line := near.line()).startswith(("t ", "* BYE")):
        assert line.startswith("* OK [INPROGRESS"), line
    assert "whether the command was done is not known" in line
    master.disk.heal()
    ended_and_comes_back(cluster, master, "the disk has not taken the journal")
    assert count(cluster, "lmtp@a") == before + 1


@pytest.mark.parametrize("relief", ["no", "yes"])
def test_a_master_whose_threads_hang_is_replaced(cluster, relief):
    """As those do that read from a disk which does not answer. It ends, unless its partner has relieved it before."""
    for member in cluster.members:
        reload(member, failover_if_unserved=relief)
    master = cluster.wait_in_sync()
    sessions = [KINDS[name](cluster, "fred", timeout=60) for name in ("IDLE", "NOOP", "LMTP")]
    cluster.expected.add("backend.loop.hangs")
    with stopped(master.process.pid, "loop-"):
        idle, noop, lmtp = heard_by(sessions)
        assert cluster.master() is not master
    assert idle.endswith("EXISTS") and noop.startswith("t OK") and lmtp.startswith("250"), (idle, noop, lmtp)
    if relief == "no":
        ended_and_comes_back(cluster, master, "the disk has kept clients waiting")
    else:
        cluster.dumps()


def test_a_master_without_a_partner_is_waited_for_only_while_it_lives(cluster):
    master = cluster.wait_in_sync()
    replica = next(m for m in cluster.members if m is not master)
    replica.stop()
    wait_for(lambda: master.status()["in_sync"] == master.name, "the master goes on alone")
    idle, noop = KINDS["IDLE"](cluster, "fred", timeout=25), KINDS["NOOP"](cluster, "fred", timeout=25)
    # It lives, and only the directory has lost it.
    cluster.net.cut(master.name, "mupdate")
    wait_for(lambda: master.name not in who_is_up(cluster), "the directory calls it down", 20)
    time.sleep(4)  # in which nothing may happen
    assert noop.tagged(b"NOOP").startswith("t OK")
    deliver(cluster, b"Subject: news\r\n\r\n")
    assert idle.c.line().endswith("EXISTS")
    cluster.net.heal()
    wait_for(lambda: master.name in who_is_up(cluster), "it is back", 20)
    master.freeze()
    try:
        for line in heard_by([idle, noop]):
            assert line.startswith("* BYE [UNAVAILABLE]"), line
    finally:
        heal(cluster)
    replica.start()
    cluster.dumps()
