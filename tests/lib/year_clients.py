"""The clients that work during each step of year.py."""
import contextlib
import http.client
import random
import threading

from local import Lmtp, Refused as LmtpRefused
from year_model import ALIAS, NAMES, Message
from year_site import PATIENCE, text_of

CLIENT_OPERATIONS = 8  # of each client in one step, at most
FAILURES = (OSError, EOFError, LmtpRefused, http.client.HTTPException)


class Clients:
    """They work during one step. Their sessions are opened before it, so each belongs to a known account."""

    def __init__(self, year):
        self.model, self.is_over = year.model, threading.Event()
        self.holders = {name: self.model.holder(name) for name in (*NAMES, ALIAS)}
        self.delivered, self.read = [], []
        self.sessions = contextlib.ExitStack()
        work = [(self.deliver, Lmtp(f"127.0.0.1:{year.site.port('lmtp')}", PATIENCE), None)]
        self.sessions.callback(work[0][1].s.close)
        for method in (self.append, self.browse) if self.model.live else ():
            account = year.rng.choice(self.model.live)
            work.append((method, self.sessions.enter_context(year.site.session(account)), account))
        if account := year.somebody():
            work.append((self.write_resource, self.sessions.enter_context(year.site.dav(account)), year.devices[account]))
        self.threads = [threading.Thread(target=self.repeat, args=(*row, random.Random(year.rng.random())), daemon=True) for row in work]
        for thread in self.threads:
            thread.start()

    def repeat(self, method, connection, account, rng):
        for _ in range(CLIENT_OPERATIONS):
            with contextlib.suppress(*FAILURES):
                method(connection, account, rng)
            if self.is_over.wait(rng.choice([0, 0.002, 0.01, 0.05])):
                break

    def new_message(self, owners):
        subject = f"m{next(self.model.numbers)}"
        self.model.messages[subject] = Message(owners)
        return subject, self.model.messages[subject]

    def deliver(self, lmtp, _, rng):
        name = rng.choice(list(self.holders))
        subject, message = self.new_message(set())
        outcome = [name, message, 0]
        self.delivered.append(outcome)
        outcome[2] = lmtp.deliver("sender@example.org", [name], text_of(subject).encode())[0][0]
        message.is_due = outcome[2] == 250
        lmtp.say("RSET")
        lmtp.reply()

    def append(self, session, account, rng):
        subject, message = self.new_message({account})
        session.append(rng.choice(["INBOX", "Team"]), subject)
        message.is_due = True

    def browse(self, session, account, rng):
        folder = rng.choice(["INBOX", *(f"Other Users/{name}{below}" for name in NAMES for below in ("", "/Team"))])
        self.read += [(account, subject) for subject in session.subjects(folder) or ()]

    def write_resource(self, client, device, rng):
        device.write(client, rng)

    def finish(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join()
        self.sessions.close()
        for name, message, code in self.delivered:
            before, after = self.holders[name], self.model.holder(name)
            message.owners = {before, after} - {None}
            assert message.owners or code != 250, f"mail for {name}, who does not exist, was accepted"
            assert code < 500 or before is None or before is not after, f"mail for {before} was rejected with {code}"
