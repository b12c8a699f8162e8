"""Masters, frontends and the MTA are killed during filtered deliveries. Every stored effect is there exactly once, every redirect at least
once, every reply at most once. ROOST_SEED repeats the choices."""
import collections
import itertools
import random
import re
import subprocess
import sys

import mta
from imap_commands import must
from local import Lmtp, Refused
from managesieve import install
from move_workload import Worker
from retrying import retried
from roost import SEED, Murder, free_port, metrics_of, wait_for

USERS = ("fred", "bob", "ann", "carl")
EACH = 500
SCRIPT = """require ["fileinto", "duplicate", "vacation", "imap4flags"];
fileinto :flags "filtered" "All";
if duplicate :header "X-Pair" { fileinto "Second"; } else { keep; }
if header :matches "subject" "*0" { redirect "away@example.org"; }
if header :matches "subject" "*00" { fileinto "Far"; }
vacation "I am away.";
"""


class Mta:
    """A process that notes what it accepts in a file."""

    def __init__(self, path):
        self.name, self.path, self.port = "the MTA", path, free_port()
        self.start()

    def start(self):
        self.process = subprocess.Popen([sys.executable, mta.__file__, str(self.port), self.path])

    def kill(self):
        self.process.kill()
        self.process.wait()


class Sender(Worker):
    """As an MTA: again until it is accepted. It stays behind ALLOWED, so that the kills fall among its deliveries."""

    def __init__(self, m, user):
        self.m, self.user, self.c, self.allowed = m, user, None, 0
        super().__init__(self.deliver)

    def is_accepted(self, n):
        text = f"To: {self.user}@example.org\r\nMessage-ID: <{self.user}-{n}@x>\r\nSubject: {n}\r\nX-Pair: {n // 2}\r\n\r\ntext\r\n"
        try:
            self.c = self.c or Lmtp(f"127.0.0.1:{self.m.frontends[0].lmtp}")
            (code, said), = self.c.deliver(f"{self.user}-{n // 5}@example.org", [f"{self.user}@example.org"], text.encode())
        except (OSError, EOFError, Refused):
            code, said = 400, ""
        assert code < 500, said
        self.c = self.c if code == 250 else None
        return code == 250

    def deliver(self, n):
        wait_for(lambda: n < self.allowed and self.is_accepted(n), "it is accepted", 120)
        self.ends = n == EACH - 1


def stored(m, user, box):
    c = m.raw(m.frontends[0].imap).login(user)
    must(c, f"EXAMINE {box}")
    text = " ".join(must(c, "UID FETCH 1:* (FLAGS BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))
    return sorted(map(int, re.findall(r"Subject: (\d+)", text))), text.count("filtered"), text.count("$SieveFailed")


def test_effects_are_had_once(tmp_path, request):
    print(f"ROOST_SEED={SEED}")
    chance, relay = random.Random(SEED), Mta(tmp_path / "accepted")
    request.addfinalizer(relay.kill)
    # A frontend that is killed takes the id of its delivery along: the Message-ID is what the sender's next try has.
    m = Murder(users=USERS, backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1", "backendb2"]}, sieve=True,
               limits={"smtp_backend": "host", "smtp_host": f"127.0.0.1:{relay.port}", "duplicatesuppression": "yes", "log_level": "info"}).start()
    front = m.add_frontend({"log_level": "info"})
    admin = m.raw(front.imap).login("admin")
    for user in USERS:
        for box in " backenda", "/All", "/Second", "/Far backendb":
            must(admin, f"CREATE user/{user}{box}")
        install(front.sieve, user, SCRIPT)
    senders = [Sender(m, user) for user in USERS]
    victims = chance.sample(["backenda"] * 4 + ["backendb", front, relay] * 2, 10)
    for begin, victim in zip(itertools.count(0, EACH // len(victims)), victims):
        if isinstance(victim, str):
            victim = wait_for(lambda server=victim: m.in_sync_master(server), "the pair is in sync", 60)
        for s in senders:
            s.allowed = begin + EACH // len(victims)
        senders[0].wait_for_more(max(0, begin + chance.randrange(1, 20) - senders[0].done))
        victim.kill()
        victim.start()
    for s in senders:
        s.join()
        assert s.error is None and s.done == EACH

    def redirected():
        return set(re.findall(r"^away@example.org <(\S+)@x>$", relay.path.read_text(), re.M))
    wait_for(lambda: redirected() == {f"{user}-{n}" for user in USERS for n in range(0, EACH, 10)}, "all redirects are sent", 120)
    wait_for(lambda: all("roost_outbox_jobs 0\n" in metrics_of(d) for d in m.members.values()), "the outbox is empty", 120)
    for user in USERS:
        for box, numbers in ("All", range(EACH)), ("INBOX", range(0, EACH, 2)), ("Second", range(1, EACH, 2)), ("Far", range(100, EACH, 100)):
            assert retried(lambda user=user, box=box: stored(m, user, box)) == (list(numbers), EACH if box == "All" else 0, 0), (user, box)
    replies = collections.Counter(re.findall(r"^(\w+-\d+)@", relay.path.read_text(), re.M))
    assert set(replies.values()) == {1} and len(replies) > len(USERS) * EACH // 5 * 0.8
    m.stop()
