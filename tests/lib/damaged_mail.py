"""A cluster in which fred has a few messages in the journal, for tests that damage some of them."""
import imaplib
import random
import re

import damage
from imap_commands import must
from restoring import World, master
from roost import status, wait_for
from tools import roost

EVENTS = ("driver.entry.damaged", "driver.entry.not_mended", "driver.stream.unreadable", "backend.move.damaged",
          "imap.command.failed", "store.body.damaged", "store.pack.damaged", "driver.pack.not_repaired")


def text_of(uid: int, lines: int = 40) -> bytes:
    """Its last line is "end of UID."."""
    rng = random.Random(uid)
    return b"Subject: number %d\r\n\r\n" % uid + b"".join(rng.randbytes(30).hex().encode() + b"\r\n" for _ in range(lines)) + b"end of %d.\r\n" % uid


class DamagedWorld(World):
    """`mail` has the messages of fred's INBOX by UID. UID 5 has several blocks."""

    def __init__(self, **limits):
        super().__init__(**{"journal_segment_size": "512K", "verify_rate": 0, "search_index": "no", "digest_interval_s": 0, **limits})
        for event in EVENTS:
            self.m.expect_event(event)
        self.mail: dict[int, bytes] = {}
        self.pair = [self.m.members[name] for name in ("backenda1", "backenda2")]
        master(self)
        self.add(10)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.m.stop()

    def add(self, count: int) -> None:
        fred = self.at("fred")
        for uid in range(len(self.mail) + 1, len(self.mail) + 1 + count):
            self.mail[uid] = text = text_of(uid, 2500 if uid == 5 else 40)
            must(fred, b"APPEND INBOX {%d+}\r\n%s" % (len(text), text))
        fred.close()

    def roles(self):
        """The master and the replica, once both have applied everything."""
        one = master(self)
        wait_for(lambda: len({member.applied() for member in self.pair}) == 1, "both have applied everything")
        return one, next(member for member in self.pair if member is not one)

    def stop_replica(self):
        one, other = self.roles()
        other.stop()
        wait_for(lambda: status(one)["in_sync"] == one.name, "the master continues alone")
        return one, other

    def spoil(self, uid: int, *members) -> None:
        """Change "end of UID." to "End of UID.", or back."""
        for member in members:
            text = b"nd of %d." % uid
            damage.spoil(member, text, -1)

    def readable(self, daemon=None) -> set[int]:
        """The UIDs that can be fetched. Each of them must have its original text."""
        found = set()
        for uid, text in self.mail.items():
            try:
                with self.m.imap("fred", member=daemon or self.front) as c:
                    assert c.select("INBOX", readonly=True)[0] == "OK"
                    result, data = c.uid("FETCH", str(uid), "(BODY.PEEK[])")
            except imaplib.IMAP4.abort:  # the damage was found in the middle of the literal
                continue
            if result == "OK":
                assert data[0][1] == text
                found.add(uid)
        return found


def named_uids(output: str) -> set[int]:
    """The UIDs of fred's INBOX that OUTPUT names as damaged."""
    found = re.search(r"mailbox user\.fred: \d+ damaged messages?, UID ([\d,]+)", output)
    return {int(uid) for uid in found[1].split(",")} if found else set()


def damaged_uids(*member_or_options) -> set[int]:
    return named_uids(roost("verify", "--rate", "0", *member_or_options, status=None))
