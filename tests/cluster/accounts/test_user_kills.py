"""Users are renamed and deleted while daemons are killed: each command has its whole effect on all servers, or none. At the end names, rights,
subscriptions and messages are what a model says."""
import os
import random
import re
import threading

from imap_commands import append, must
from retrying import command, retried
from roost import FORMAT_LEVEL, Murder, Raw, http, wait_for
from tools import tool

STEPS = 12
SHARED = {"news": "backenda", "plans": "backendb"}
FOLDERS = {"INBOX": "backenda", "Work": "backenda", "Work/2026": "backendb", "Far": "backendb"}


class Model:
    """Who there is, and what belongs to each."""

    def __init__(self, murder):
        self.m, self.free, self.people, self.count = murder, [f"u{i}" for i in range(40)], {}, 0

    def login(self, user):
        return Raw(self.m.frontends[0].imap).login(user)

    def make(self):
        name = self.free.pop(0)
        admin = self.login("admin")
        for box, server in FOLDERS.items():
            must(admin, f"CREATE user/{name}{'' if box == 'INBOX' else '/' + box} {server}")
        for box in SHARED:
            must(admin, f"SETACL {box} {name} lrs")
        c = self.login(name)
        for box in FOLDERS:
            self.count += 1
            append(c, box, f"mail-{self.count}")
        must(c, "SUBSCRIBE Far")
        must(c, "SUBSCRIBE news")
        self.people[name] = self.seen(name)
        assert len(self.people[name]["mail"]) == len(FOLDERS)

    def seen(self, name):
        """What there is of NAME, as he and the administrator see it."""
        c, admin = self.login(name), self.login("admin")
        boxes = re.findall(r'LIST .* "/" "?([^"\n]+)"?$', "\n".join(must(admin, f'LIST "" "user/{name}/*"') + must(admin, f"LIST \"\" user/{name}")), re.M)
        mail = {}
        for box in boxes:
            must(admin, f"EXAMINE {box}")
            mail[box.replace(f"user/{name}", "", 1)] = re.findall(r"mail-\d+", "".join(must(admin, "FETCH 1:* BODY.PEEK[HEADER]")))
        rights = {box: name in re.split(r"\s+", "".join(must(admin, f"GETACL {box}"))) for box in SHARED}
        return {"mail": mail, "subscriptions": sorted(must(c, 'LSUB "" *')), "rights": rights}


NOTHING = {"mail": {}, "subscriptions": [], "rights": {box: False for box in SHARED}}


def step(m, model, chance, seed):
    old, new = chance.choice(sorted(model.people)), model.free.pop(0)
    is_rename, answers = chance.random() < 0.6, []
    victim = chance.choice([*m.members.values(), m.mupdate, m.frontends[0]])
    line = f"RENAME user/{old} user/{new}" if is_rename else f"DELETE user/{old}"
    thread = threading.Thread(target=command, args=(m, line, answers))
    thread.start()
    chance_ms = chance.random() * 0.06
    thread.join(chance_ms)
    victim.kill()
    victim.start()
    thread.join()
    admin = retried(lambda: model.login("admin"))
    wait_for(lambda: "no user is" in tool(m, "jobs")[1], "all servers have done their part", 60)
    was = model.people.pop(old)
    now_old, now_new = retried(lambda: model.seen(old)), retried(lambda: model.seen(new))
    where = f"ROOST_SEED={seed}: {line}, {victim.name} killed after {chance_ms:.3f} s, answered {answers}"
    if now_old == was:
        assert now_new == NOTHING and not answers[0].startswith("OK"), where
        model.people[old] = was
    else:
        assert now_old == NOTHING, (where, now_old)
        assert now_new == (was if is_rename else NOTHING), (where, now_new)
        if is_rename:
            model.people[new] = was
    admin.close()


def test_killed_daemons_leave_nobody_half_renamed_or_deleted():
    seed = int(os.environ.get("ROOST_SEED", random.SystemRandom().randrange(1 << 30)))
    m = Murder(users=[f"u{i}" for i in range(40)], backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]})
    chance = random.Random(seed)
    try:
        m.mupdate.start()
        m.first.start()
        wait_for(lambda: m.imap("admin"), "the first serves").logout()
        for d in list(m.members.values())[1:]:
            d.start()
        wait_for(lambda: all(f'"format_level":{FORMAT_LEVEL}' in http(f"127.0.0.1:{d.admin}", "/status.json")[1].replace(" ", "")
                             for d in m.members.values()), "the format level is in force")
        m.add_frontend()
        model = Model(m)
        admin = model.login("admin")
        for box, server in SHARED.items():
            must(admin, f"CREATE {box} {server}")
        for _ in range(STEPS):
            while len(model.people) < 3:
                retried(model.make)
            step(m, model, chance, seed)
        for name, what in model.people.items():
            assert retried(lambda name=name: model.seen(name)) == what, (seed, name)
    finally:
        m.stop()
