"""Five days of mail for random aliases and forwards, with full mailboxes, renamed folders, lost replies and dead masters. tests/internet runs the same
model with Postfix."""
import collections
import re
import time

import pytest

import managesieve
import mta
from addresses import AliasSite
from alias_model import ROUNDS, AliasModel
from mta_queue import Queued, mailbox_of, note
from roost import SEED, status, wait_for
from wrong_clock import DAY, Clock


class SiteWithQueue(AliasSite):
    def __init__(self, **options):
        self.relay, self.queue, self.relayed, self.skipped_s = mta.Smtp(), [], 0, 0
        super().__init__(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]},
                         limits={"smtp_backend": "host", "smtp_host": self.relay.address, "sieve_max_sent_per_hour": 0}, rules={"defaultdomain": "example.org"},
                         **options)
        self.companions.append(self.relay)
        self.clock = Clock(*self.members.values())

    def admin(self):
        return self.imap("admin", member=self.front)

    def send(self, subject, recipients):
        self.queue.append(Queued(self, note(subject), recipients))
        return recipients

    def waiting(self):
        for mail in self.relay.mails()[self.relayed:]:
            self.queue.append(Queued(self, mail.text, mail.recipients))
            self.relayed += 1
        return [message for message in self.queue if message.waiting]

    def pass_time(self, random):
        victim = self.wait_master() if random.random() < 0.3 else None
        for number, message in enumerate(reversed(self.waiting())):
            some = random.sample(message.waiting, random.randint(1, len(message.waiting)))
            message.attempt(some, victim.kill if victim and number == 0 else None, loses_replies=random.random() < 0.3)
        if victim:
            victim.start()
        self.skipped_s += 5 * DAY // ROUNDS
        self.clock.set(self.skipped_s)

    def drain(self, stuck):
        def is_drained():
            left = {mailbox_of(address) for message in self.waiting() for address in message.attempt().waiting}
            return left <= {stuck} and not self.has_jobs() and len(self.relay.mails()) == self.relayed
        wait_for(is_drained, "all other mail is delivered", 300)

    def has_jobs(self):
        """The status counts them a moment later, but the trace has each one before the reply."""
        logs = "".join(member.all_logs() for member in self.members.values())
        return any(status(self.wait_master(server))["outbox_jobs"] for server in self.servers) or \
            set(re.findall(r" mail\.message\.queued .* job=(\w+)", logs)) - set(re.findall(r" mail\.message\.redirected .* job=(\w+)", logs))

    def expire(self):
        bounces = collections.defaultdict(set)
        for message in self.queue:
            bounces[re.search(rb"Subject: (\S+)", message.text)[1].decode()] |= set(map(mailbox_of, [*message.waiting, *message.bounced]))
        return bounces


@pytest.mark.parametrize("run", [0, *(pytest.param(run, marks=pytest.mark.slow) for run in range(1, 6))])
def test_each_mailbox_has_each_of_its_messages_once(run):
    site = SiteWithQueue()
    try:
        model = AliasModel(site, SEED + run)
        site.open({user: ("backenda", "backendb")[i % 3 == 0] for i, user in enumerate(model.users)})
        model.run()
    finally:
        site.stop()


def test_a_copy_that_was_held_for_long_arrives_although_another_was_discarded():
    site = SiteWithQueue(sieve=True)
    try:
        site.open({"fred": "backendb"})
        for alias in "noise", "news":
            site.alias("add", f"{alias}@example.org", "fred")
        managesieve.install(site.front.sieve, "fred", 'require "envelope"; if envelope :contains "to" "noise" { discard; }')
        held = Queued(site, note("held"), ["noise@example.org", "news@example.org"]).attempt(["noise@example.org"])
        site.clock.set(8 * DAY)
        wait_for(lambda: status(site.members["backendb1"])["time"] > time.time() + 7 * DAY, "the backend has the time")
        for number in range(30):  # each removes some memories whose time is over
            Queued(site, note(f"noise{number}"), ["noise@example.org"]).attempt()
        assert not held.attempt(loses_replies=True).attempt().waiting and site.copies(held.text, "user/fred") == 1
    finally:
        site.stop()
