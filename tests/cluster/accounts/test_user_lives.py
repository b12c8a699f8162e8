"""Users are moved, renamed, deleted and restored, two at a time, while mail arrives for all of them and daemons are killed. After each step
every message, flag, UID and right is what a model says. ROOST_SEED repeats the choices; ROOST_STEPS makes the run longer."""
import itertools
import os
import random
import re
import subprocess
import threading
import time

import pytest

from imap_commands import append, must, rights
from local import Lmtp, Refused
from move_workload import Worker, login, start
from retrying import command, retried
from roost import ROOST, wait_for
from tools import dump, tool

pytestmark = pytest.mark.sanitized

FOLDERS = {"": "backenda", "/Work": "backenda", "/Far": "backendb"}


class Person:
    """The model of one user."""

    def __init__(self, name):
        self.name, self.is_deleted = name, False
        self.readers = set()  # who may read /Work, unless they are deleted
        self.folders = {}  # folder -> (UIDVALIDITY and MAILBOXID, [(UID, flags, subject)])
        self.tried, self.accepted = set(), set()  # subjects of deliveries


def folder(admin, box):
    ids = re.findall(r"UIDVALIDITY \d+|MAILBOXID \S+", "".join(must(admin, f"EXAMINE {box}")))
    rows = re.findall(r"UID (\d+) FLAGS \(([^)]*)\) BODY\[\] \S+ .*?Subject: (\S+)  text ", " ".join(must(admin, "FETCH 1:* (UID FLAGS BODY.PEEK[])")))
    return ids, [(int(uid), set(flags.split()) - {r"\Recent"}, subject) for uid, flags, subject in rows]


class World:
    def __init__(self, m, chance, partitions):
        self.m, self.chance, self.mta, self.partitions = m, chance, None, partitions
        self.names = (f"u{i}" for i in itertools.count())
        self.people = [Person(next(self.names)) for _ in range(4)]
        admin = login(m, "admin")
        for p in self.people:
            for name, server in FOLDERS.items():
                box = f"user/{p.name}{name}"
                must(admin, f"CREATE {box} {server}")
                for i in range(4):
                    append(admin, box + " " + chance.choice(["()", r"(\Flagged)", r"(\Answered own)"]), f"{box}-{i}")
                for line in f"SELECT {box}", r"STORE 2 +FLAGS (\Deleted)", "CLOSE":
                    must(admin, line)
                p.folders[name] = folder(admin, box)
                assert [row[0] for row in p.folders[name][1]] == [1, 3, 4]
            p.readers = set(self.people) - {p}
            for reader in p.readers:
                must(admin, f"SETACL user/{p.name}/Work {reader.name} lr")

    def deliver(self, n):
        p, subject = self.people[n % len(self.people)], f"mail-{n}"
        time.sleep(0.01)  # the rate of the load
        p.tried.add(subject)
        try:
            self.mta = self.mta or Lmtp(f"127.0.0.1:{self.m.frontends[0].lmtp}")
            if self.mta.deliver("", [p.name], f"Subject: {subject}\r\n\r\ntext\r\n".encode())[0][0] == 250:
                p.accepted.add(subject)
            self.mta.say("RSET")
            self.mta.reply()
        except (OSError, EOFError, Refused):
            self.mta = None

    def boxes(self):
        return retried(lambda: set(re.findall(r"user/[^\s\"]+", " ".join(must(login(self.m, "admin"), 'LIST "" user/*')))))

    def restore(self, p):
        return subprocess.run([ROOST, "undelete", f"user.{p.name}", "-C", self.m.config], capture_output=True, timeout=120, check=False)

    def act(self, what, p, to):
        """As an operator does: again, until it is done."""
        old = f"user/{p.name}"

        def is_done():
            answers = []
            if what == "restore":
                self.restore(p)
                return {old + name for name in FOLDERS} <= self.boxes()
            command(self.m, {"move": f"XFER {old} {to}", "rename": f"RENAME {old} user/{to}", "delete": f"DELETE {old}"}[what], answers)
            return answers[0].startswith("OK") or (what != "move" and old not in self.boxes())
        wait_for(is_done, f"{what} {p.name} {to}", 120)

    def step(self, kind, victim):
        here = [p for p in self.people if not p.is_deleted]
        mover, other = self.chance.sample(here, 2)
        other = next(p for p in self.people if p.is_deleted) if kind == "restore" else other
        away = "backendb" if re.search(rf"^{mover.name} +backenda", tool(self.m, "list")[1], re.M) else "backenda"
        to = away
        if self.partitions and self.chance.random() < 0.6:
            away = "backenda" if away == "backendb" else "backendb"
            to = away + "!" + self.chance.choice(self.partitions)
        name, delay = next(self.names), self.chance.random() * 0.1
        print(f"move {mover.name} to {to}, {kind} {other.name} ({name}), kill {victim.name} after {delay:.3f} s")
        threads = [threading.Thread(target=self.act, args=args) for args in (("move", mover, to), (kind, other, name))]
        for thread in threads:
            thread.start()
        threads[0].join(delay)
        victim.kill()
        victim.start()
        for thread in threads:
            thread.join()
        wait_for(lambda: "no user is" in tool(self.m, "jobs")[1], "all servers have done their part", 60)
        assert re.search(rf"^{mover.name} +{away}", tool(self.m, "list")[1], re.M)
        other.name, other.is_deleted = name if kind == "rename" else other.name, kind == "delete"
        if kind == "restore":  # a server that was down meanwhile gives the rights back when it serves again
            for p in (p for p in self.people if other in p.readers):
                wait_for(lambda p=p: other.name in retried(lambda: rights(login(self.m, "admin"), f"user/{p.name}/Work")), "the rights are back")

    def check(self):
        here = [p for p in self.people if not p.is_deleted]
        wanted = {f"user/{p.name}{name}" for p in here for name in FOLDERS}
        wait_for(lambda: self.boxes() == wanted, f"the frontend lists {sorted(wanted)}")
        for p, name in itertools.product(here, FOLDERS):
            box, accepted = f"user/{p.name}{name}", set(p.accepted)
            (ids, rows), acl = retried(lambda box=box: (folder(admin := login(self.m, "admin"), box), rights(admin, box)))
            known_ids, known = p.folders[name]
            assert ids == known_ids and (rows if name else rows[:len(known)]) == known, box
            assert "a" in acl.pop(p.name) and acl == {r.name: "lr" for r in p.readers if name == "/Work" and not r.is_deleted}, box
            if not name:
                delivered = [subject for _, _, subject in rows[3:]]
                assert len(delivered) == len(set(delivered)) and accepted <= set(delivered) <= p.tried, box
                p.folders[name] = ids, rows


@pytest.mark.parametrize("partitions", [(), ("two", "three")], ids=["one partition", "three partitions"])
def test_users_stay_complete(partitions):
    seed = int(os.environ.get("ROOST_SEED", random.SystemRandom().randrange(1 << 30)))
    print(f"ROOST_SEED={seed}")
    chance = random.Random(seed)
    m = start(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1", "backendb2"]}, partitions=partitions)
    world = World(m, chance, partitions)
    daemons = [*m.members.values(), m.mupdate, m.frontends[0]]
    victims = itertools.chain.from_iterable(chance.sample(daemons, len(daemons)) for _ in itertools.count())
    load = Worker(world.deliver)
    for kind in itertools.islice(itertools.cycle(["delete", "rename", "restore"]), int(os.environ.get("ROOST_STEPS", len(daemons)))):
        load.wait_for_more(8)
        world.step(kind, next(victims))
        world.check()
    load.stop()
    world.check()
    for member in m.members.values():
        wait_for(lambda member=member: sum(p.is_deleted for p in world.people) * len(FOLDERS) >= dump(member).count("\nmailbox DELETED."), "no old copy is left")
    assert all(p.accepted for p in world.people)
    m.stop()
