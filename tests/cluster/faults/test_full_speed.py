"""The load generator of bench/ at full speed through a kill of the master and through promotions: what was answered 250 is
there exactly once. ROOST_SEED chooses the moments."""
import json
import os
import random
import re
import subprocess

import pytest

import scratch
from local import LocalMurder
from roost import ROOST, SEED, wait_for

pytestmark = [pytest.mark.threads, pytest.mark.real_time]

LOAD = os.path.join(os.path.dirname(os.path.dirname(os.path.realpath(ROOST))), "bench", "load")
COUNT = 5000  # messages of a load
USERS = [f"user{i}" for i in range(8)]


class Load:
    def __init__(self, murder, directory, name):
        words, self.journal = directory / f"words-{name}", directory / f"journal-{name}"
        self.journal.touch()
        words.write_text("".join(u + "\n" for u in USERS))
        self.p = scratch.popen([LOAD, "lmtp", "--to", murder.info["frontends"][0]["lmtp"], "--connections", "24", "--count", str(COUNT),
                                   "--size", "6000", "--words", str(words), "--id", name, "--journal", str(self.journal)],
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def wait(self):
        out, err = self.p.communicate(timeout=150)
        assert self.p.returncode == 0, err
        return json.loads(out)

    def answered(self):
        return self.journal.read_bytes().count(b"\n")

    def wait_for_answers(self, count):
        wait_for(lambda: self.p.poll() is not None or self.answered() >= count, f"{count} are answered", 150, pause=0.01)

    def answers(self):
        """Mark, code (--- where the connection went), user."""
        return [line.split() for line in self.journal.read_text().splitlines()]


def found(murder, user):
    c = murder.imap(user, mailbox="INBOX")
    typ, data = c.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (X-Bench)])")
    assert typ == "OK"
    c.logout()
    counts = {}
    for item in data:
        if isinstance(item, tuple):
            mark = re.search(rb"X-Bench: (\S+)", item[1]).group(1).decode()
            counts[mark] = counts.get(mark, 0) + 1
    return counts


def check(murder, loads, seed):
    boxes = {u: found(murder, u) for u in USERS}
    good = 0
    for load in loads:
        for mark, code, user in load.answers():
            n = boxes[user].get(mark, 0)
            assert n == 1 if code == "250" else n <= 1, f"seed {seed}: {mark} to {user}, answered {code}, is there {n} times"
            good += code == "250"
    return good


def test_kill_the_master_at_full_speed(tmp_path):
    rng = random.Random(SEED)
    print("ROOST_SEED", SEED)
    with LocalMurder(USERS, restart=False) as m:
        old = m.wait_master("backenda")
        load = Load(m, tmp_path, "k")
        load.wait_for_answers(rng.randrange(COUNT // 10, COUNT // 3))  # the moment of the kill
        m.kill(old)
        result = load.wait()
        new = wait_for(lambda: m.master("backenda"), "a master", 20)
        assert new != old
        good = check(m, [load], SEED)
        assert good > 500, result
        m.revive(old)
        m.dumps_equal("backenda")
        m.dumps_equal("backendb")
        assert check(m, [load], SEED) == good
        print(result)


def test_promote_at_full_speed(tmp_path):
    rng = random.Random(SEED + 1)
    print("ROOST_SEED", SEED)
    with LocalMurder(USERS) as m:
        for s in ("backenda", "backendb"):
            m.wait_in_sync(s)
        loads = []
        for _ in range(8):
            # A hand-over can outlast a load, so a new load starts when the last one is almost complete.
            if not loads or loads[-1].answered() > COUNT * 2 // 3:
                loads.append(Load(m, tmp_path, f"p{len(loads)}"))
            loads[-1].wait_for_answers(loads[-1].answered() + rng.randrange(COUNT // 50, COUNT // 10))  # the moment of a hand-over
            m.roost("failover", rng.choice(["backenda", "backendb"]), "--murder", m.dir, check=False)
        results = [load.wait() for load in loads]
        assert all(r["refused"] == 0 and r["lost"] == 0 for r in results), results
        check(m, loads, SEED)
        m.dumps_equal("backenda")
        m.dumps_equal("backendb")
        print(results)
