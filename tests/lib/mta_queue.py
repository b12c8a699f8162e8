"""Plays Postfix beside an AliasSite: it expands aliases by the socketmap, and repeats the recipients that LMTP has deferred."""
import contextlib
import dataclasses
import itertools

from lmtp_commands import say, stuffed
from roost import Raw

QUEUE_IDS = itertools.count(0x1000)


def note(subject, body="text"):
    return f"From: pat@example.net\r\nMessage-ID: <{subject}@test>\r\nSubject: {subject}\r\n\r\n{body}\r\n".encode()


def expand(site, address):
    status, _, value = site.ask("aliases", address).partition(" ")
    assert status in ("OK", "NOTFOUND"), value
    targets = value.split(",") if value else [address]
    return [final for target in targets for final in ([target] if target == address else expand(site, target))]


def mailbox_of(address):
    """The name by which a bounce shows who has not got the message."""
    return address.split("=")[1] if address.startswith("roost=") else address.partition("@")[0]


@dataclasses.dataclass
class Queued:
    """One message. Without ASKS, the MTA does not ask Roost for aliases."""
    site: object
    text: bytes
    waiting: list
    asks: bool = True
    bounced: dict = dataclasses.field(default_factory=dict)
    replies: dict = dataclasses.field(default_factory=dict)

    def __post_init__(self):
        self.text = b"Received: from mx.example.net by mail.example.org (Postfix) id %X;\r\n\tFri, 8 Jan 2027 10:00:00 +0000\r\n" % next(QUEUE_IDS) + self.text
        if self.asks:
            self.waiting = [target for address in self.waiting for target in expand(self.site, address)]

    def attempt(self, only=None, meanwhile=None, loses_replies=False):
        """Tries the recipients ONLY, or all. MEANWHILE runs when the message has been sent."""
        recipients = list(only or self.waiting)
        with contextlib.closing(Raw(self.site.front.lmtp, timeout=120)) as c:
            c.reply()
            assert say(c, "LHLO mta")[0] == say(c, "MAIL FROM:<pat@example.net>")[0] == 250
            c.send("".join(f"RCPT TO:<{address}>\r\n" for address in recipients) + "DATA\r\n")
            replies = {address: c.reply() for address in recipients}
            if c.reply()[0] == 354:
                c.send(stuffed(self.text))
                if meanwhile:
                    meanwhile()
                replies.update({address: c.reply() for address in recipients if replies[address][0] == 250})
        if not loses_replies:
            self.replies.update(replies)
            self.waiting = [address for address in self.waiting if address not in replies or replies[address][0] // 100 == 4]
            self.bounced.update({address: reply for address, reply in replies.items() if reply[0] >= 500})
        return self
