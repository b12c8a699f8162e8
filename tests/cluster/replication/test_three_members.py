"""Servers of three members: what the death of two leaves, hand-overs, and a remote member that nobody waits for.

ROOST_SEED replays a seed.
"""
import random
import shutil
import threading

from load import USERS, Load, check
from relay import Relay
from outages import assert_no_takeover
from roost import SEED, free_port, http, wait_for
from server import Server


def started(s, *members):
    s.begin()
    for m in members:
        m.start()
    return s.members.values()


def test_two_masters_die_one_after_the_other():
    print("ROOST_SEED", SEED)
    rng = random.Random(SEED)
    with Server(3) as s:
        one, two, three = started(s, *list(s.members.values())[1:])
        s.wait_in_sync(3)
        load = Load(s, SEED)
        dead = []
        for left in (2, 1):
            load.wait_for_more(rng.randrange(50, 200), f"deliveries (seed {SEED})")
            victim = s.master()
            victim.kill()
            load.slow_down()
            dead.append(victim)
            wait_for(s.master, "another takes over", 20)
            s.wait_in_sync(left, 20)
            load.wait_for_more(50, f"deliveries without {victim.name} (seed {SEED})")
        for m in rng.sample(dead, 2):
            m.start()
        load.wait_for_more(50, "deliveries when they are back")
        load.stop()
        s.wait_in_sync(3)
        s.dumps_equal()
        check(s, [load], SEED)


def test_hand_overs_among_three():
    """Orderly ones refuse nothing; the others follow the new master."""
    print("ROOST_SEED", SEED)
    with Server(3) as s:
        members = list(started(s, *list(s.members.values())[1:]))
        s.wait_in_sync(3)
        load = Load(s, SEED + 1)
        for to in (members[2], members[1], members[0]):
            load.wait_for_more(30, "deliveries")
            s.roost("promote", "backenda", to.name, s.first)
            wait_for(lambda: s.master() is to, f"{to.name} is master")
            load.slow_down()
            s.wait_in_sync(3)
        load.wait_for_more(30, "deliveries")
        before = s.master()
        s.roost("failover", "backenda", s.first)
        assert wait_for(s.master, "somebody is master") is not before
        load.stop()
        s.wait_in_sync(3)
        assert not [a for x in load.senders for a in x.answers if a[2] != 250]
        s.dumps_equal()
        check(s, [load], SEED + 1)
        wait_for(lambda: "erased" not in s.roost("status", s.first).stdout, "the new site's erasure has ended")
        out = s.roost("status", s.first).stdout
        assert all(len(line) <= 100 for line in out.splitlines()), out
        assert all(m.name in out for m in members) and out.count("in-sync") == 3, out


class Slow(Relay):
    """Lets RATE octets a second through from the master."""

    def __init__(self, rate):
        super().__init__()
        self.rate = rate

    def pump(self, source, to, heard):
        try:
            from_master = source.getpeername()[1] == self.target
            while data := source.recv(min(16384, self.rate // 25)):
                to.sendall(data)
                if from_master:
                    threading.Event().wait(len(data) / self.rate)
        except OSError:
            pass
        for x in (source, to):
            try:
                x.shutdown(2)
            except OSError:
                pass


def memory_kb(member):
    with open(f"/proc/{member.process.pid}/status") as f:
        return next(int(line.split()[1]) for line in f if line.startswith("VmRSS"))


def test_a_remote_member_costs_nobody_anything():
    print("ROOST_SEED", SEED)
    with Server(3, {"sync_remote": "backenda3", "lease_ms": 1000}) as s:
        one, two, three = s.members.values()
        s.mupdate.admin = free_port()
        s.mupdate.values["admin_listen"] = f"127.0.0.1:{s.mupdate.admin}"
        relay = Slow(400_000)
        for to in (one, two):
            s.relay(three, to, relay if to is one else Relay())
        started(s, two, three)
        s.wait_in_sync(2)
        wait_for(lambda: s.status(one)["peers"]["backenda3"]["connected"], "the remote one follows")
        wait_for(lambda: s.status(one)["problems"] == s.status(s.mupdate)["problems"] == [], "all is as it should be")
        c = s.lmtp()
        message = b"Subject: x\r\n\r\n" + (b"x" * 76 + b"\r\n") * 4000
        c.deliver("s@example.org", ["fred"], message)
        before = memory_kb(one)
        relay.rate = 50_000  # Even on a busy machine, the deliveries are much faster than this.
        for i in range(100):
            assert c.deliver("s@example.org", [USERS[i % 4]], message)[0][0] == 250
        assert s.status(three)["applied"] < s.status(one)["applied"] - 30, "the deliveries waited for the slow line"
        c.close()
        assert memory_kb(one) - before < 60_000, "what it has not got is kept in memory"
        lag = s.status(one)["peers"]["backenda3"]
        assert lag["connected"] and lag["lag"] > 30 and lag["catching_up"]["left"] > 30, lag
        relay.rate = 200_000
        # One message takes longer than a lease on this line, and the member still makes progress.
        wait_for(lambda: s.status(three)["applied"] > 8, "it gets on", 60)
        relay.cut()
        wait_for(lambda: s.in_sync() == {"backenda1", "backenda2"}, "it is not needed")
        # It does not take over, whoever dies; it follows who does.
        relay.rate = 1 << 30
        relay.cut()
        one.kill()
        wait_for(lambda: s.master() is two, "the partner takes over")
        s.dumps_equal(two, three)
        wait_for(lambda: s.in_sync() == {"backenda2"}, "the partner is alone")
        two.kill()
        assert_no_takeover(lambda: s.status(three), 3)  # three leases
        assert s.master() is None and http(f"127.0.0.1:{three.admin}", "/role") == (503, "replica\n")
        # Both are gone for good: what it has, in the name of who was in sync last, is the server.
        three.stop()
        two.values["partition-default"] = s.dir + "/restored"
        shutil.copytree(three.values["partition-default"], s.dir + "/restored")
        two.write()
        s.roost("replace", "--yes", two)
        two.start()
        wait_for(lambda: s.master() is two, "it serves again", 20)
        three.start()
        s.dumps_equal(two, three)
        assert len(s.imap("fred", mailbox="INBOX").search(None, "ALL")[1][0].split()) == 26
