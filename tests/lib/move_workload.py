"""Users with every kind of data, and clients that keep working while these users move."""
import re
import threading
import time

from imap_commands import append, must
from retrying import command
from roost import Murder, wait_for, wait_for_level

SERVERS = {"backenda": ["backenda1"], "backendb": ["backendb1"]}
PEOPLE = ("fred", "bob", "ann", "carl", "dora", "eve", "finn", "gus", "hal")


def start(backends=None, **more):
    m = Murder(users=PEOPLE, notes_logins=True, backends=backends or SERVERS, **more)
    m.mupdate.start()
    m.first.start()
    m.wait_until_ready()
    for d in list(m.members.values())[1:]:
        d.start()
    wait_for_level(m)
    m.add_frontend()
    return m


def login(m, user):
    return m.raw(m.frontends[0].imap).login(user)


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


def without_recent(line):
    """The flag is stored only once a second, so a message can be recent again after a failover."""
    return line.replace(r"\Recent ", "").replace(r" \Recent", "").replace(r"\Recent", "")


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
        seen[box].append(sorted(without_recent(line) for line in ask(c, (
            "FETCH 1:* (UID FLAGS MODSEQ INTERNALDATE RFC822.SIZE EMAILID SAVEDATE ANNOTATION (/* (value.priv value.shared)) BODY.PEEK[])"))))
    ask(bob, f'EXAMINE "Other Users/{name}/Work"')
    seen["of bob"] = [without_recent(line) for line in ask(bob, "FETCH 1:* (UID FLAGS)")]
    return seen


def same(before, after, but=(), where=""):
    """What clients saw, but for the keys BUT."""
    lines = [{(what, str(line)) for what in seen if what not in but for line in seen[what]} for seen in (before, after)]
    assert before.keys() == after.keys() and lines[0] == lines[1], (where, lines[0] ^ lines[1])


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
