"""A user moves to another server while he works: clients, synchronising ones among them, and senders notice nothing. Whatever is killed
meanwhile, he is complete on exactly one side."""
import os
import random
import re
import threading
import time

import pytest

from roost import FORMAT_LEVEL, Murder, http, wait_for
from test_user_kills import command, retried
from test_users import append, must, tool

SERVERS = {"backenda": ["backenda1"], "backendb": ["backendb1"]}
KILLS = 8
PEOPLE = ("fred", "bob", "ann", "carl", "dora", "eve", "finn", "gus", "hal")


def start(backends=None, **more):
    m = Murder(users=PEOPLE, notes_logins=True, backends=backends or SERVERS, **more)
    m.mupdate.start()
    m.first.start()
    wait_for(lambda: m.imap("admin"), "the first serves").logout()
    for d in list(m.members.values())[1:]:
        d.start()
    wait_for(lambda: all(f'"format_level":{FORMAT_LEVEL}' in http(f"127.0.0.1:{d.admin}", "/status.json")[1].replace(" ", "")
                         for d in m.members.values()), "the format level is in force")
    m.add_frontend()
    return m


@pytest.fixture(name="m", scope="module")
def murder():
    m = start()
    yield m
    m.stop()


def login(m, user):
    return m.raw(m.frontends[0].imap).login(user)


def server_of(m, box):
    """By the id of the job's record: who serves it."""
    return next(n for n, d in m.members.items() if any(box in line for line in must(m.raw(d.imap).login("admin"), f'LIST "" {box}')))


def person(m, name, server="backenda"):
    """With all that can be kept of mailboxes."""
    admin, c, bob = login(m, "admin"), None, login(m, "bob")
    must(admin, f"CREATE user/{name} {server}")
    c = login(m, name)
    for box in "Work", "Work/2026", "&AOQ-", "A.B":
        must(c, f'CREATE "{box}"')
        for i in range(4):
            append(c, f'"{box}"', f"{box}-{i}")
    for i in range(10):
        append(c, "INBOX", f"inbox-{i}")
    must(c, "SUBSCRIBE Work")
    must(c, "SUBSCRIBE A.B")
    must(c, 'SETMETADATA "" (/private/vendor/x/note "mine")')
    must(c, 'SETMETADATA Work (/private/comment "of work" /shared/comment "ours")')
    must(c, "SETACL Work bob lrswi")
    must(c, "SELECT INBOX")
    must(c, r"STORE 1:3 +FLAGS (\Seen $Important custom)")
    must(c, r"STORE 4:5 +FLAGS (\Deleted)")
    must(c, "EXPUNGE")
    must(c, 'STORE 1 ANNOTATION (/comment (value.priv "note" value.shared "all"))')
    must(admin, f"SETQUOTA user/{name} (STORAGE 10000000 MESSAGE 5000000)")
    must(bob, f'SELECT "Other Users/{name}/Work"')
    must(bob, r"STORE 2 +FLAGS (\Seen)")
    return admin, c, bob


def ask(c, line):
    """Without news of the selected mailbox."""
    return [x for x in must(c, line) if not re.match(r"\* \d+ (EXISTS|RECENT)$", x)]


def picture(m, name):
    """What clients see of NAME, and another reader of his folder."""
    admin, c, bob = login(m, "admin"), login(m, name), login(m, "bob")
    seen = {"subscribed": ask(c, 'LSUB "" *'), "note": ask(c, 'GETMETADATA "" /private/vendor/x/note'),
            "quota": ask(c, "GETQUOTAROOT INBOX")}
    for box in re.findall(r'"/" "?([^"\n]+)"?$', "\n".join(ask(c, 'LIST "" *')), re.M):
        if box.startswith(("Other Users", "Shared Folders")):
            continue
        seen[box] = [ask(c, f'STATUS "{box}" (MESSAGES UIDNEXT UIDVALIDITY UNSEEN HIGHESTMODSEQ MAILBOXID SIZE)'),
                     ask(c, f'GETMETADATA "{box}" (/private/comment /shared/comment)'),
                     ask(admin, f'GETACL "user/{name}{"" if box == "INBOX" else "/" + box}"')]
        ask(c, f'EXAMINE "{box}"')
        seen[box].append(sorted(line.replace(r"\Recent ", "").replace(r" \Recent", "").replace(r"\Recent", "") for line in ask(c, (
            "FETCH 1:* (UID FLAGS MODSEQ INTERNALDATE RFC822.SIZE EMAILID SAVEDATE ANNOTATION (/* (value.priv value.shared)) BODY.PEEK[])"))))
    ask(bob, f'EXAMINE "Other Users/{name}/Work"')
    seen["of bob"] = ask(bob, "FETCH 1:* (UID FLAGS)")
    return seen


def same(before, after, but=(), where=""):
    """What clients saw, but for the keys BUT."""
    lines = [{(what, str(line)) for what in seen if what not in but for line in seen[what]} for seen in (before, after)]
    assert before.keys() == after.keys() and lines[0] == lines[1], (where, lines[0] ^ lines[1])


def test_quiet_user_is_the_same_at_the_other_server(m):
    admin, c, _ = person(m, "fred")
    before = picture(m, "fred")
    must(admin, "XFER user/fred backendb")
    assert server_of(m, "user/fred") == "backendb1"
    same(before, picture(m, "fred"))
    append(c, "INBOX", "new")
    must(c, 'SETMETADATA "" (/private/vendor/x/note "newer")')
    must(c, "UNSUBSCRIBE Work")
    must(admin, "RENAME user/fred user/fred backenda")
    assert server_of(m, "user/fred") == "backenda1"
    after = picture(m, "fred")
    assert before["Work"] == after["Work"] and "MESSAGES 9" in after["INBOX"][0][0]
    assert "newer" in after["note"][0] and len(after["subscribed"]) == 1


def test_synchronising_client_has_no_news(m):
    admin, c, _ = person(m, "ann")
    must(c, "ENABLE QRESYNC")
    status = "".join(must(c, "SELECT Work"))
    known = re.search(r"UIDVALIDITY (\d+)", status)[1], re.search(r"HIGHESTMODSEQ (\d+)", status)[1]
    must(c, "UNSELECT")
    must(admin, "XFER user/ann backendb")
    again = login(m, "ann")
    must(again, "ENABLE QRESYNC")
    news = must(again, f"SELECT Work (QRESYNC ({known[0]} {known[1]}))")
    assert not [line for line in news if "FETCH" in line or "VANISHED" in line], news
    inbox = must(again, "SELECT INBOX (QRESYNC (%s 1))" % re.search(r"UIDVALIDITY (\d+)", "".join(must(again, "STATUS INBOX (UIDVALIDITY)")))[1])
    assert any(line.startswith("* VANISHED (EARLIER) 4:5") for line in inbox), inbox


class Worker(threading.Thread):
    """Does one thing again and again until it is stopped."""

    def __init__(self, step):
        super().__init__()
        self.step, self.done, self.error, self.ends = step, 0, None, False
        self.start()

    def run(self):
        try:
            while not self.ends:
                self.step(self.done)
                self.done += 1
        except Exception as e:  # pylint: disable=broad-except  # whoever waits for it is told
            self.error = e

    def wait_for_more(self, n):
        goal = self.done + n
        wait_for(lambda: self.error or self.done >= goal, "it goes on", 60)
        assert self.error is None, repr(self.error)

    def stop(self):
        self.ends = True
        self.join(60)
        assert self.error is None and not self.is_alive(), repr(self.error)


def deliver(m, user):
    """A step that has a message delivered."""
    c = m.raw(m.frontends[0].lmtp)
    assert c.reply()[0] == 220
    c.send("LHLO mta\r\n")
    assert c.reply()[0] == 250

    def step(n):
        c.send(f"MAIL FROM:<>\r\nRCPT TO:<{user}>\r\nDATA\r\n")
        assert [c.reply()[0] for _ in range(3)] == [250, 250, 354]
        c.send(f"Subject: mail-{n}-end\r\n\r\ntext\r\n.\r\n")
        code, text = c.reply()
        assert code == 250, text
    return step


def store(m, user, flags):
    """A step that sets another keyword of the first messages."""
    c = login(m, user)
    must(c, "SELECT Work")

    def step(n):
        flags[n % 4 + 1] = f"k{n % 20}"
        must(c, f"STORE {n % 4 + 1} FLAGS.SILENT (k{n % 20})")
    return step


def idle(m, user, heard):
    """A step that hears of a new message."""
    c = login(m, user)
    must(c, "SELECT INBOX")
    c.send("i IDLE\r\n")
    while not c.line().startswith("+"):
        pass

    def step(_):
        line = c.line()
        assert line.startswith("* ") and "BYE" not in line, line
        heard.append(line)
    return step


def test_user_works_and_gets_mail_while_he_moves(m):
    admin, c, _ = person(m, "carl")
    flags, heard = {}, []
    workers = [Worker(deliver(m, "carl")), Worker(store(m, "carl", flags)), Worker(idle(m, "carl", heard))]
    for server in "backendb", "backenda", "backendb":
        for w in workers:
            w.wait_for_more(20)
        must(admin, f"XFER user/carl {server}")
        assert server_of(m, "user/carl") == server + "1"
    for w in workers:
        w.wait_for_more(20)
    workers[2].ends = True
    for w in workers[1], workers[0]:
        w.stop()
    append(c, "INBOX", "last")
    workers[2].stop()
    must(c, "SELECT INBOX")
    found = [int(n) for n in re.findall(r"mail-(\d+)-end", "\n".join(must(c, "FETCH 1:* BODY.PEEK[HEADER]")))]
    assert found == list(range(workers[0].done))
    must(c, "SELECT Work")
    for number, keyword in flags.items():
        assert keyword in "".join(must(c, f"FETCH {number} FLAGS"))


def test_shared_tree_moves(m):
    admin = login(m, "admin")
    for box in "news", "news/comp", "newsletter":
        must(admin, f"CREATE {box} backenda")
        append(admin, box, box)
    before = must(admin, "STATUS news/comp (MESSAGES UIDVALIDITY MAILBOXID HIGHESTMODSEQ)")
    must(admin, "XFER news backendb")
    assert server_of(m, "news") == server_of(m, "news/comp") == "backendb1" and server_of(m, "newsletter") == "backenda1"
    assert before == must(admin, "STATUS news/comp (MESSAGES UIDVALIDITY MAILBOXID HIGHESTMODSEQ)")


def test_move_that_cannot_be_changes_nothing(m):
    admin = login(m, "admin")
    must(admin, "CREATE plans backendb")
    must(admin, "SETQUOTA plans (MESSAGE 1)")
    must(admin, "CREATE plans/big backenda")
    for i in range(3):
        append(admin, "plans/big", f"big-{i}")
    assert admin.cmd("XFER plans/big backendb")[1].startswith("NO")
    assert server_of(m, "plans/big") == "backenda1" and "MESSAGES 3" in "".join(must(admin, "STATUS plans/big (MESSAGES)"))
    append(admin, "plans/big", "more")
    for line in "XFER plans/big backendx", "XFER nothing backendb":
        assert admin.cmd(line)[1].startswith("NO"), line
    must(admin, "CREATE user/eve backenda")
    assert login(m, "eve").cmd("XFER INBOX backendb")[1].startswith("NO")


def test_only_the_target_is_given_mail(m):
    c = m.raw(m.first.imap).login("finn")
    for words in '"READ" "0123456789abcdef"', '"FREEZE" "0123456789abcdef"', '"THAW" ""', '"HAVE" "x" "0" "AAAA"', '"READ"':
        assert c.cmd(f"XCARRY {words}")[1].startswith("NO [NOPERM]"), words
    for words in '"HAVE" "x"', '"HAVE" "x" "-1" "AAAA"', '"OTHER" "x"', "":
        assert c.cmd(f"XCARRY {words}")[1].startswith("BAD"), words


class Mta:
    """Whose frontend may die: it knows what was accepted, and what may have been."""

    def __init__(self, m, user):
        self.m, self.user, self.step, self.accepted, self.unknown = m, user, None, [], []

    def __call__(self, n):
        time.sleep(0.002)  # each picture reads all that has come
        try:
            self.step = self.step or deliver(self.m, self.user)
            self.unknown.append(n)
            self.step(n)
            self.accepted.append(self.unknown.pop())
        except (OSError, EOFError, AssertionError):
            self.step = None


def places(m, box):
    """The servers that have BOX, as their masters say."""
    found = []
    for server, names in m.servers.items():
        master = wait_for(lambda names=names: [n for n in names if m.is_master(n)], f"{server} has a master")[0]
        if must(m.raw(m.members[master].imap).login("admin"), f'LIST "" {box}'):
            found.append(server)
    return found


def move_and_kill(m, server, victim, delay):
    """The answer, or "" where the connection was lost."""
    answers = []
    thread = threading.Thread(target=command, args=(m, f"XFER user/dora {server}", answers))
    thread.start()
    thread.join(delay)
    victim.kill()
    victim.start()
    thread.join()
    return answers[0]


def test_killed_daemons_leave_him_complete_on_one_side():
    seed = int(os.environ.get("ROOST_SEED", random.SystemRandom().randrange(1 << 30)))
    print(f"ROOST_SEED={seed}")
    chance = random.Random(seed)
    m = start(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]})
    try:
        person(m, "dora")
        before, mta = picture(m, "dora"), Mta(m, "dora")
        worker = Worker(mta)
        for _ in range(KILLS):
            here = places(m, "user/dora")
            target = "backendb" if here == ["backenda"] else "backenda"
            victim, delay = chance.choice([*m.members.values(), m.mupdate, m.frontends[0]]), chance.random() * 0.15
            answer = move_and_kill(m, target, victim, delay)
            where = f"ROOST_SEED={seed}: to {target}, {victim.name} killed after {delay:.3f} s, answered {answer!r}"
            wait_for(lambda: "no user is" in tool(m, "jobs")[1], f"the move is over; {where}", 20)
            now = places(m, "user/dora")
            assert len(now) == 1 and (now == [target] or not answer.startswith("OK")), (where, now)
            after = retried(lambda: picture(m, "dora"))
            same(before, after, ("INBOX", "quota"), where)
        worker.stop()
        c = login(m, "dora")
        must(c, "SELECT INBOX")
        found = [int(n) for n in re.findall(r"mail-(\d+)-end", "\n".join(must(c, "FETCH 1:* BODY.PEEK[HEADER]")))]
        assert len(found) == len(set(found)) and set(mta.accepted) <= set(found) <= set(mta.accepted + mta.unknown), seed
        assert len(mta.accepted) > KILLS
    finally:
        m.stop()
