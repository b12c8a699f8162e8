"""Mupdate servers that share an etcd of three nodes: nothing granted twice, nothing acknowledged lost, whoever dies."""
import math
import random
import re
import shutil
import signal
import threading
import time

import pytest

from etcd import At, Directories, Etcd, session, start_with_two_mupdate_servers
from mupdate import Mupdate, serves, state
from roost import SEED, send_signal, wait_for

pytestmark = pytest.mark.real_time


@pytest.fixture(scope="module")
def etcd():
    e = Etcd(3).start()
    yield e
    e.stop()


@pytest.fixture
def pair(etcd, request):
    d = Directories(etcd, 2, extra={"etcd_prefix": f"/{request.node.name}/"})
    try:
        yield d.start()
    finally:
        d.stop()


@pytest.mark.sanitized
def test_two_servers_are_one_directory(pair):
    a, b = session(pair, 0), session(pair, 1)
    follower = session(pair, 1)
    assert follower.follow() == []
    a.ok("RESERVE", "user.fred", "backenda!default")
    assert state(b, "user.fred") == ("RESERVE", "backenda!default")
    b.no("RESERVE", "user.fred", "backendb!default")
    a.ok("ACTIVATE", "user.fred", "backenda!default", "fred\tlrs\t")
    # Answered by one, so it is at the other, too.
    assert state(b, "user.fred") == ("MAILBOX", "backenda!default")
    b.ok("DEACTIVATE", "user.fred", "backenda!default")
    assert state(a, "user.fred") == ("RESERVE", "backenda!default")
    a.ok("DELETE", "user.fred")
    lines = [follower.record() for _ in range(4)]
    assert [x.split(" ")[1] for x in lines] == ["RESERVE", "MAILBOX", "RESERVE", "DELETE"], lines
    # Who deleted it may say so again, at either.
    for i in (0, 1):
        own = session(pair, i, "backenda")
        own.ok("DELETE", "user.fred") if i == 0 else None
        session(pair, i, "backendb").no("DELETE", "user.fred")


def test_an_answered_change_is_told_here_before(pair):
    a, follower = session(pair, 0), session(pair, 0)
    follower.follow()
    for i in range(50):
        a.ok("RESERVE", f"user.n{i}", "backenda!default")
        follower.send("n NOOP\r\n")
        lines, _ = follower.until("n")
        assert lines == [f'u RESERVE "user.n{i}" "backenda!default"'], lines


def test_many_in_one_go(pair):
    """More than a transaction of etcd's takes, in one pipeline, with answers in their order."""
    a = session(pair, 0)
    text = "".join(f't{i} RESERVE "user.p{i // 2}" "backenda!default"\r\n' if i % 2 == 0 else
                   f't{i} ACTIVATE "user.p{i // 2}" "backenda!default" "p lrs"\r\n' for i in range(2000))
    a.send(text)
    for i in range(2000):
        assert a.line().startswith(f"t{i} OK")
    wait_for(lambda: len(session(pair, 1).do("LIST")[0]) == 1000, "the other has them")


class Worker(threading.Thread):
    """Takes, activates and deletes names in the name of its server, at whichever mupdate server answers."""

    def __init__(self, d, names, server, seed, end):
        super().__init__()
        self.d, self.names, self.server, self.rng, self.end = d, names, server, random.Random(seed), end
        self.granted = []  # (when sent, when answered, name, verb)
        self.unknown = set()  # names whose last command went unanswered
        self.problem = None

    def connect(self):
        order = list(range(len(self.d.ports)))
        self.rng.shuffle(order)
        for i in order:
            try:
                return session(self.d, i, self.server, timeout=15)
            except (OSError, AssertionError, EOFError):
                continue
        time.sleep(0.05)
        return None

    def run(self):
        c = None
        try:
            while time.monotonic() < self.end:
                time.sleep(0.01)  # the rate of the load
                c = c or self.connect()
                if c is None:
                    continue
                name = self.rng.choice(self.names)
                verb = self.rng.choice(["RESERVE", "RESERVE", "DELETE"])
                args = (name,) if verb == "DELETE" else (name, self.server + "!default")
                sent = time.monotonic()
                try:
                    done = c.do(verb, *args)[1]
                    if not done.startswith(("OK", "NO")):
                        raise EOFError(done)
                except (OSError, EOFError, AssertionError):
                    self.granted.append((sent, None, name, verb))
                    c = None
                    continue
                if done.startswith("OK"):
                    self.granted.append((sent, time.monotonic(), name, verb))
                elif "cannot write now" in done:
                    self.granted.append((sent, None, name, verb))
        except Exception as e:  # told by the test's own thread
            self.problem = e


def check_own_names(d, worker):
    """A name that only one worker touches is at the end as its last answered command left it, unless one went unanswered
    after that."""
    def names_at(i):
        return {re.match(r'\S+ \S+ "([^"]*)"', line).group(1) for line in session(d, i).do("LIST")[0]}
    wait_for(lambda: names_at(0) == names_at(1), "both know the same")
    final = names_at(0)
    checked = 0
    for name in worker.names:
        mine = [g for g in worker.granted if g[2] == name]
        if not mine or mine[-1][1] is None:
            continue
        assert (name in final) == (mine[-1][3] != "DELETE"), f"seed {SEED}: {name}: {mine[-5:]}"
        checked += 1
    return checked


def run_workers(pair, disturb, seconds=6):
    """Workers with names of their own, and two rivals for each name of a common set; DISTURB does its worst meanwhile."""
    end = time.monotonic() + seconds
    owners = [Worker(pair, [f"user.own{k}x{i}" for i in range(20)], s, SEED + k, math.inf)
              for k, s in enumerate(["backenda", "backendb", "backenda", "backendb"])]
    for w in owners:
        w.start()
    try:
        disturb(end)
        wait_for(lambda: sum(1 for w in owners for g in w.granted if g[1]) > 200, "enough changes are acknowledged", 120)
    finally:
        for w in owners:
            w.end = 0
    for w in owners:
        w.join()
        assert w.problem is None, w.problem
    return owners


def test_nothing_acknowledged_is_lost_when_nodes_and_servers_die(etcd, pair):
    print("ROOST_SEED", SEED)
    rng = random.Random(SEED)

    def disturb(end):
        turn = 0
        while time.monotonic() < end - 2:
            time.sleep(0.2 + rng.random() * 0.4)  # between two blows
            if turn % 2 == 0:
                i = rng.randrange(3)
                etcd.kill(i)
                time.sleep(rng.random() * 0.8)  # how long it is away
                etcd.start_node(i)
                etcd.wait_healthy()
            else:
                i = rng.randrange(2)
                pair.daemons[i].kill()
                pair.daemons[i].start()
                pair.wait_ready(i)
            turn += 1
    owners = run_workers(pair, disturb, 12)
    for i in (0, 1):
        pair.wait_ready(i)
    assert sum(check_own_names(pair, w) for w in owners) > 20


def test_no_reservation_is_granted_twice(etcd, pair):
    """Rivals at both servers want the same names for different locations, while a node dies: each name has one winner."""
    print("ROOST_SEED", SEED)
    names = [f"user.r{i}" for i in range(150)]
    won = {}
    lock = threading.Lock()

    def rival(i, server):
        c, at = session(pair, i, server), 0
        while at < len(names):
            try:
                done = c.do("RESERVE", names[at], server + "!default")[1]
            except (OSError, EOFError, AssertionError):
                c = session(pair, i, server)
                continue
            if "cannot write now" in done:
                time.sleep(0.01)  # between two tries
                continue
            if done.startswith("OK"):
                with lock:
                    won.setdefault(names[at], set()).add(server)
            at += 1
    threads = [threading.Thread(target=rival, args=(i, s)) for i, s in ((0, "backenda"), (1, "backendb"))]
    for t in threads:
        t.start()
    moment = random.Random(SEED).randrange(1, len(names) // 3)
    wait_for(lambda: len(won) >= moment, "the moment of the kill", pause=0.005)
    etcd.kill(0)
    etcd.start_node(0)
    for t in threads:
        t.join(60)
        assert not t.is_alive()
    etcd.wait_healthy()
    assert sorted(won) == sorted(names)
    both = [n for n, w in won.items() if len(w) != 1]
    assert not both, f"seed {SEED}: granted twice: {both}"
    c = session(pair, 0)
    for n in names:
        assert state(c, n) == ("RESERVE", next(iter(won[n])) + "!default")


def test_cut_off_from_etcd(etcd, pair):
    """Without a majority no change is granted, those connected are sent away, and all goes on when it is back."""
    a = session(pair, 0, timeout=40)
    a.ok("RESERVE", "user.before", "backenda!default")
    etcd.pause(0, True)
    etcd.pause(1, True)
    try:
        done = "NO"
        try:
            done = a.do("RESERVE", "user.without", "backenda!default")[1]
        except EOFError:
            pass
        assert not done.startswith("OK")
        wait_for(lambda: not pair.is_ready(0) and not pair.is_ready(1), "both say that they cannot serve", 30)
        with pytest.raises((AssertionError, EOFError, OSError)):
            session(pair, 0)
    finally:
        etcd.pause(0, False)
        etcd.pause(1, False)
    for i in (0, 1):
        pair.wait_ready(i, 30)
    b = session(pair, 1)
    b.ok("RESERVE", "user.after", "backendb!default")
    assert state(b, "user.before") == ("RESERVE", "backenda!default")


def test_what_is_compacted_meanwhile_is_read_anew(etcd, pair):
    a, follower = session(pair, 0), session(pair, 1)
    follower.follow()  # a later list could overtake a change, which is then sent twice
    for i in range(20):
        a.ok("RESERVE", f"user.c{i}", "backenda!default")
        assert f'"user.c{i}"' in follower.record()
    send_signal(pair.daemons[1].process.pid, signal.SIGSTOP)
    try:
        for i in range(0, 20, 2):
            a.ok("DELETE", f"user.c{i}")
        a.ok("RESERVE", "user.new", "backenda!default")
        revision = int(re.search(r'"revision":(\d+)', etcd.ctl("get", "/x", "-w", "json").stdout).group(1))
        # What is left of the watch's stream would still come: its connection must go, too.
        assert etcd.ctl("compact", str(revision)).returncode == 0
        for i in range(3):
            etcd.kill(i)
            etcd.start_node(i)
            etcd.wait_healthy()
    finally:
        pair.daemons[1].process.send_signal(signal.SIGCONT)
    b = session(pair, 0)
    b.ok("RESERVE", "user.last", "backenda!default")
    seen = []
    while not seen or "user.last" not in seen[-1]:
        seen.append(follower.record())
        assert seen[-1] != "", seen
    assert sorted(x for x in seen if "DELETE" in x) == sorted(f'u DELETE "user.c{i}"' for i in range(0, 20, 2))
    assert not any(f'"user.c{i}"' in x for i in range(1, 20, 2) for x in seen), seen
    assert len(session(pair, 1).do("LIST")[0]) == 12


def test_a_second_process_at_the_other_server_is_refused(pair):
    """The first one is asked by the mupdate server that it is connected to."""
    joins = {"backenda1": (("backenda", "backenda1"), serves("backenda", "backenda1", ["192.0.2.1:1"] * 4)[:-1]),
             "front1": (("frontend", ""), serves("", "front1", ["192.0.2.1:1"] * 3)[:-1])}
    for name, (who, words) in joins.items():
        first, watcher = Mupdate(At(pair.ports[0]), *who), Mupdate(At(pair.ports[1]), "admin")
        first.ok(*words, "instance=aa host=mail1 pid=1")
        wait_for(lambda: any(f'"{name}"' in line and line.endswith('"up"') for line in watcher.ok("XWATCH")), "the other server knows of it")
        second = Mupdate(At(pair.ports[1]), *who)
        second.send("j " + words[0] + "".join(f' "{w}"' for w in [*words[1:], "instance=bb host=mail2 pid=2"]) + "\r\n")
        while "XALIVE" not in (line := first.record()):
            assert line, "the first session has ended"
        first.ok("NOOP")
        text = second.until("j")[1]
        assert text.startswith('NO "[XTAKEN]') and "host mail1, process 1, connected to another mupdate server" in text, text
        # When the first is gone the name is free.
        first.close()
        third = Mupdate(At(pair.ports[1]), *who)
        third.ok(*words, "instance=cc host=mail3 pid=3")
        for c in (second, third, watcher):
            c.close()


def servers(port):
    """What XWATCH says: server -> (epoch, master, in-sync set), member -> up or down."""
    c = Mupdate(At(port), "admin")
    c.send("w XWATCH\r\n")
    lines, done = c.until("w")
    assert done.startswith("OK")
    c.close()
    reigns, members = {}, {}
    for line in lines:
        words = re.findall(r'"([^"]*)"', line)
        if " XSERVER " in line:
            reigns[words[0]] = (int(words[1]), words[2], words[3])
        elif " XMEMBER " in line:
            members[words[1]] = words[6]
    return reigns, members


def test_a_pair_at_two_mupdate_servers(etcd):
    m = start_with_two_mupdate_servers(etcd, "/pair/")
    ports = [m.mupdate_port, m.second_port]
    try:
        in_sync = lambda: all(servers(p)[0].get("backenda", (0, "", ""))[2].split() in (["backenda1", "backenda2"], ["backenda2", "backenda1"])
                              for p in ports)
        wait_for(in_sync, "both mupdate servers know of both members")
        assert servers(ports[0])[1] == {"backenda1": "up", "backenda2": "up"} == servers(ports[1])[1]
        master = servers(ports[0])[0]["backenda"][1]
        other = "backenda2" if master == "backenda1" else "backenda1"
        # Asked for at the one that the master is not connected to.
        c = Mupdate(At(ports[1] if master == "backenda1" else ports[0]), "admin")
        c.ok("XPROMOTE", "backenda", other)
        wait_for(lambda: servers(ports[0])[0]["backenda"][1] == other == servers(ports[1])[0]["backenda"][1], "it reigns")
        wait_for(in_sync, "the old master follows")
        # The mupdate server of the new master dies: its member goes to the other, which has it in charge alone.
        m.second.kill() if other == "backenda2" else m.mupdate.kill()
        left = ports[0] if other == "backenda2" else ports[1]
        m.members[other].kill()
        wait_for(lambda: servers(left)[0]["backenda"][1] == master, "the other takes over", 20)
        i = wait_for(lambda: m.imap("admin", member=m.members[master]), "it serves")
        assert i.create("user/late")[0] == "OK"
        i.logout()
        m.members[other].start()
        (m.second if other == "backenda2" else m.mupdate).start()
        wait_for(in_sync, "all is well again", 30)
    finally:
        if m.second.process is not None:
            m.second.stop()
        m.expect_event("peer.mupdate.lost")
        m.stop()


@pytest.mark.parametrize("is_empty", [False, True], ids=["an old copy", "nothing"])
def test_etcd_has_lost_what_its_servers_know(is_empty):
    """The mupdate servers go on, and learn again from the members."""
    e = Etcd(1).start()
    m = start_with_two_mupdate_servers(e, "/lost/")

    def mailboxes(port):
        c = Mupdate(At(port), "admin")
        lines, _ = c.do("LIST")
        c.close()
        return {re.search(r'"([^"]*)"', x)[1] for x in lines}

    def reign():
        return servers(m.mupdate_port)[0]["backenda"]
    try:
        wait_for(lambda: len(reign()[2].split()) == 2, "both are in sync")
        c = m.imap("admin")
        assert c.create("user/early")[0] == "OK"
        e.kill(0, signal.SIGTERM)
        shutil.copytree(f"{e.dir}/n0", f"{e.dir}/copy")
        e.start_node(0)
        e.wait_healthy()
        wait_for(lambda: c.create("user/late")[0] == "OK", "it is in reach")
        c.logout()
        epoch = reign()[0]
        e.kill(0)
        shutil.rmtree(f"{e.dir}/n0")
        if not is_empty:
            shutil.move(f"{e.dir}/copy", f"{e.dir}/n0")
        e.start_node(0)
        e.wait_healthy()
        for port in (m.mupdate_port, m.second_port):
            wait_for(lambda: mailboxes(port) >= {"user.early", "user.late"}, "its mailboxes are known again", 40)
        wait_for(lambda: reign()[0] >= epoch and len(reign()[2].split()) == 2, "its configuration, too")
        c = wait_for(lambda: m.imap("admin", member=m.members[reign()[1]]), "it serves")
        wait_for(lambda: c.create("user/last")[0] == "OK", "a mailbox can be made")
        c.logout()
    finally:
        if m.second.process is not None:
            m.second.stop()
        for event in ("peer.mupdate.lost", "directory.etcd.out_of_reach", "directory.write.failed"):
            m.expect_event(event)
        m.stop()
        e.stop()
