"""Clients that change one account concurrently. history.py checks the effects of their operations, and model_mailbox.py each session's responses.

An IMAP session changes the messages that it has appended. All clients also add keywords to one message, the tally, and the IMAP sessions
compete to move some others, the prizes."""
import contextlib
import functools
import itertools
import random
import re
import time

import schedule
from clients import uid_set
from history import Checker, Op
from model_mailbox import Mailbox, Message
from promise_clients import Temporary, Web, connection_errors, deliver, imap, literal, text_of
from promise_cluster import is_disturbed
from promise_model import address_of
from promise_story import concurrently

INBOX, KEPT = "INBOX", "Kept"
FLAGS = ("\\flagged", "\\answered", "\\draft")
PRIZES = 6
MAX_KEYWORDS = 100


class Writer:
    """One client. A subclass has actions(), which lists the methods that may run next."""

    def __init__(self, shared, frontend):
        self.shared, self.frontend, self.rng = shared, frontend, random.Random(shared.story.rng.random())
        self.name = f"{type(self).__name__}{next(shared.story.numbers)}@{frontend.name}"

    def close(self):
        pass

    def attempt(self, action):
        """Clients must not notice a failover or a move, so only an injected fault excuses a temporary error."""
        try:
            with connection_errors():
                action()
        except Temporary as error:
            assert is_disturbed(), f"{self.name}: {error}"
            self.close()

    def work(self, steps=2):
        for _ in range(steps):
            self.attempt(self.rng.choice(self.actions()))

    @contextlib.contextmanager
    def operation(self, kind, **args):
        """Records an operation on the INBOX. It has succeeded unless the block sets its answer; after an exception, its outcome is unknown."""
        self.shared.ops.append(op := Op(self.name, kind, INBOX, time.monotonic(), args=args))
        yield op
        op.t1, op.answer = time.monotonic(), "no" if op.answer == "no" else "ok"


class LmtpWriter(Writer):
    def actions(self):
        return [self.deliver]

    def deliver(self):
        with self.operation("deliver", mark=(subject := self.shared.new_subject())):
            assert deliver(self.frontend, address_of(self.shared.name), text_of(subject)), f"{subject} has bounced"
        self.shared.permanent.add(subject)


class JmapWriter(Writer):
    def __init__(self, shared, frontend):
        """The tally must still be the only message."""
        super().__init__(shared, frontend)
        self.client = Web(frontend.http, shared.name, shared.account.password)
        results = self.client.results(("Mailbox/query", {"filter": {"role": "inbox"}}), ("Email/query", {}))
        (self.inbox,), (self.tally,) = (result["ids"] for result in results)

    def close(self):
        self.client.close()

    def actions(self):
        return [self.create, self.add_keyword]

    def create(self):
        with self.operation("append", mark=(subject := self.shared.new_subject())):
            email = {"mailboxIds": {self.inbox: True}, "subject": subject, "textBody": [{"partId": "1"}], "bodyValues": {"1": {"value": f"text of {subject}\n"}}}
            result, = self.client.results(("Email/set", {"create": {"new": email}}))
            assert result["created"], result
        self.shared.permanent.add(subject)

    def add_keyword(self):
        if keyword := next(self.shared.unused_keywords, None):
            with self.operation("store", uids=[self.shared.tally], mode="+", flags=[keyword]):
                result, = self.client.results(("Email/set", {"update": {self.tally: {f"keywords/{keyword}": True}}}))
                assert result["updated"], result
            self.shared.keywords.add(keyword)


class ImapWriter(Writer):
    def __init__(self, shared, frontend, extension="CONDSTORE"):
        super().__init__(shared, frontend)
        self.extension, self.connection = extension, contextlib.ExitStack()
        self.session = self.view = None
        self.own = []  # UIDs

    def close(self):
        self.connection.close()
        self.session = None

    def actions(self):
        if not self.session:
            return [self.select]
        return [self.append, self.append, self.add_keyword, self.add_keyword, self.move_prize, self.read,
                *([self.store, self.copy, self.move, self.expunge] if self.own else [])]

    def command(self, text):
        """Checks the responses, and returns them together with the final one."""
        untagged, done = self.session.attempt(text)
        assert done.startswith("OK"), f"{self.name}: {text}: {done}"
        for line in untagged.splitlines():
            message = self.view.apply(line.encode(), re.match(r"(UID )?\w+", text)[0])
            if isinstance(message, Message) and message.uid and "MODSEQ" in line and "FLAGS" in line and self.view.name == INBOX:
                self.shared.observe(message)
        return f"{untagged}\n{done}"

    def select(self, folder=INBOX):
        self.close()
        self.session = self.connection.enter_context(imap(self.frontend, self.shared.name, self.shared.account.password))
        self.view, seen = Mailbox(folder, [self.extension]), self.shared.highest_modseq()
        self.command(f"ENABLE {self.extension}")
        text = self.command(f"SELECT {folder}")
        self.view.validity = int(re.search(r"UIDVALIDITY (\d+)", text)[1])
        assert folder != INBOX or int(re.search(r"HIGHESTMODSEQ (\d+)", text)[1]) >= seen, f"{self.name}: MODSEQ {seen} was seen before {text}"

    def append(self):
        with self.operation("append", mark=(subject := self.shared.new_subject())) as op:
            found = re.search(r"APPENDUID (\d+) (\d+)", self.command(f"APPEND INBOX {literal(text_of(subject, self.rng.choice([0, 6000])))}"))
            op.data = {"uidvalidity": int(found[1]), "uid": int(found[2])}
        self.own.append(op.data["uid"])
        return op.data["uid"]

    def change_flag(self, uid, mode, flag):
        with self.operation("store", uids=[uid], mode=mode, flags=[flag]):
            self.command(f"UID STORE {uid} {mode}FLAGS ({flag})")

    def store(self):
        self.change_flag(self.rng.choice(self.own), self.rng.choice("++-"), self.rng.choice(FLAGS))

    def expunge(self):
        self.change_flag(uid := self.own.pop(0), "+", "\\deleted")
        with self.operation("expunge", uids=[uid]):
            self.command(f"UID EXPUNGE {uid}")

    def transfer(self, kind, uid, is_contested=False):
        with self.operation(kind, uids=[uid], to=KEPT) as op:
            if found := re.search(r"COPYUID (\d+) (\S+) (\S+)\]", self.command(f"UID {kind.upper()} {uid} {KEPT}")):
                op.data = {"uidvalidity": int(found[1]), "uids": dict(zip(uid_set(found[2]), uid_set(found[3])))}
            elif is_contested:
                op.answer = "no"

    def copy(self):
        self.transfer("copy", self.rng.choice(self.own))

    def move(self):
        self.transfer("move", self.own.pop())

    def move_prize(self):
        if uid := min(self.shared.prizes, default=None):
            self.transfer("move", uid, is_contested=True)
            self.shared.prizes.discard(uid)

    def add_keyword(self):
        """It replaces all flags of the tally, so a STORE that overlooks a concurrent change loses a keyword."""
        if not (keyword := next(self.shared.unused_keywords, None)):
            return
        self.command(f"UID FETCH {self.shared.tally} (FLAGS MODSEQ)")
        tally, seen = self.view.by_uid[self.shared.tally], self.shared.highest_modseq()
        with self.operation("store", uids=[tally.uid], mode="+", flags=[keyword]) as op:
            if "[MODIFIED" in self.command(f"UID STORE {tally.uid} (UNCHANGEDSINCE {tally.modseq}) FLAGS ({' '.join(sorted({*tally.flags, keyword}))})"):
                op.answer = "no"
            else:
                assert tally.modseq > seen, f"{self.name}: {keyword} got MODSEQ {tally.modseq} after {seen} was seen"
                self.shared.keywords.add(keyword)

    def content(self):
        """The data of a read for history.py. The story checks its own deliveries, so they are omitted."""
        rows = re.findall(r'(?m)^\* \d+ FETCH (?=.*UID (\d+))(?=.*FLAGS \((.*?)\))(?=.*"(m\d+)")', self.command("UID FETCH 1:* (FLAGS MODSEQ ENVELOPE)"))
        return {"uidvalidity": self.view.validity,
                "messages": {int(uid): (subject, flags.split(), None) for uid, flags, subject in rows if subject in self.shared.subjects}}

    def read(self):
        due = self.shared.permanent | self.shared.keywords
        with self.operation("read", own=frozenset(FLAGS)) as op:
            self.command("NOOP")
            op.data = self.content()
        missing = due - {word for subject, flags, _ in op.data["messages"].values() for word in (subject, *flags)}
        assert not missing, f"{self.name} does not see the acknowledged {sorted(missing)}"

    def check_view(self, final):
        """A session that is still open must have received every change. FINAL has the flags of each UID."""
        if self.session:
            self.command("NOOP")
            stale = {uid: flags for uid, flags in self.view.flags().items() if uid and (uid not in final or flags not in (None, final[uid]))}
            assert len(self.view.messages) == len(final) and not stale, f"{self.name} has {len(self.view.messages)} messages and {stale}, instead of {final}"


class SharedAccount:
    """The clients of the new user NAME. As a context, it checks their history at its end."""

    def __init__(self, story, name):
        self.story, self.name, self.account = story, name, story.model.accounts[name]
        self.ops, self.subjects = [], set()
        self.permanent, self.keywords = set(), set()  # acknowledged subjects and keywords, which no client removes
        self.unused_keywords = iter([f"k{number}" for number in range(MAX_KEYWORDS)])
        self.flags = {}  # by MODSEQ and UID
        frontends = story.cluster.frontends
        with contextlib.closing(ImapWriter(self, frontends[0])) as first:
            first.select()
            first.command(f"CREATE {KEPT}")
            self.tally = first.append()
            others = [kind(self, story.frontend()) for kind in (JmapWriter, LmtpWriter)]
            self.prizes = {first.append() for _ in range(PRIZES)}
        self.sessions = [ImapWriter(self, *row) for row in itertools.product(frontends, ("CONDSTORE", "QRESYNC"))]
        self.writers = self.sessions + others
        for session in self.sessions:
            session.select()
            session.append()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        try:
            if kind is None:
                self.check()
        finally:
            print(*self.ops, sep="\n")
            for writer in self.writers:
                writer.close()

    def new_subject(self):
        self.subjects.add(subject := self.story.model.ledger.offer(self.account))
        return subject

    def highest_modseq(self):
        return max(self.flags.copy(), default=(0, 0))[0]

    def observe(self, message):
        known = self.flags.setdefault((message.modseq, message.uid), message.flags)
        assert known == message.flags, f"UID {message.uid} has both {sorted(known)} and {sorted(message.flags)} at MODSEQ {message.modseq}"

    def compete(self, action):
        """All IMAP sessions begin this method of ImapWriter at the same moment."""
        schedule.begin_operation()
        concurrently([functools.partial(session.attempt, functools.partial(action, session)) for session in self.sessions if session.session])

    def work(self, steps):
        schedule.begin_operation()
        concurrently([functools.partial(writer.work, steps) for writer in self.writers])

    @contextlib.contextmanager
    def working(self):
        """All clients work during the block, and briefly after it."""
        with contextlib.ExitStack() as stack:
            for writer in self.writers:
                stack.enter_context(self.story.in_background(writer.work))
            yield
        self.work(2)

    def check(self):
        final, began = {}, time.monotonic()
        with contextlib.closing(ImapWriter(self, self.story.frontend())) as reader:
            for folder in KEPT, INBOX:
                reader.select(folder)
                final[folder] = Op(reader.name, "read", folder, began, began, "ok", data=reader.content())
        problems = Checker(self.ops, common=[INBOX, KEPT]).run(final)
        assert not problems, "\n".join(problems)
        for session in self.sessions:
            session.attempt(functools.partial(session.check_view, reader.view.flags()))
