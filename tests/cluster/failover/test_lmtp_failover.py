"""An MTA does not notice that masters die, hand over or freeze: its connection goes on, each recipient is answered 250, and has the message
once.

ROOST_SEED replays a seed.
"""
import collections
import random
import re
import threading

import pytest

from lmtp_commands import stuffed
from local import LocalMurder
from model_faults import Faults
from roost import SEED, SMALL_SEGMENTS, wait_for

USERS = [f"u{i}" for i in range(6)]
LARGE = 16 << 20


def start_cluster():
    print("ROOST_SEED", SEED)
    # With a longer lease a busy machine keeps it while a large message goes from member to member.
    return LocalMurder(USERS, restart=False, settings={**SMALL_SEGMENTS, "lease_ms": 3000}).start()


def message(name, size=0):
    return b"Subject: %s\r\n\r\n" % name.encode() + b"0123456789abcdef0123456789abcdef\r\n.\r\n" * (size // 37)


def copies(m, user, names):
    """How often each of them is there."""
    c = m.imap(user, mailbox="INBOX")
    data = c.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1]
    c.logout()
    found = collections.Counter(re.search(rb"Subject: (\S+)", row[1])[1].decode() for row in data if isinstance(row, tuple))
    return {n: found[n] for n in names}


def check(m, names):
    for user in USERS:
        assert copies(m, user, names) == dict.fromkeys(names, 1), (user, SEED)


@pytest.mark.sanitized
@pytest.mark.parametrize("how", Faults.HOWS)
def test_an_mta_goes_on(murder, how):
    """Several connections, each with one message after the other for users on both servers.
    A delivery that loses two masters is deferred on purpose, so those of one fault end before the next."""
    faults, is_over, names, wrong = Faults(murder, SEED, [how]), threading.Event(), [], []

    def deliver(number):
        mta, rng, count = murder.lmtp(), random.Random(f"{SEED}/{number}"), 0
        while not is_over.wait(0.02):  # there is a message under way most of the time; more would only be work
            name, count = f"{how}-{number}-{count}", count + 1
            codes = mta.deliver("s@example.org", USERS, message(name, rng.choices([100, 10000, 300000], [5, 4, 1])[0]))
            names.append(name)
            wrong.extend((name, c) for c in codes if c[0] != 250)
        mta.close()

    def watched(number):
        try:
            deliver(number)
        except (EOFError, OSError) as e:
            wrong.append((number, repr(e)))
    threads = [threading.Thread(target=watched, args=(i,)) for i in range(4)]
    for t in threads:
        t.start()
    try:
        for _ in range(4):
            print(faults.one())
            before = len(names)
            wait_for(lambda: wrong or len({name.split("-")[1] for name in names[before:]}) == len(threads), "each connection has delivered", 90)
    finally:
        is_over.set()
        for t in threads:
            t.join(90)
    assert not wrong, (wrong[:5], SEED)
    check(murder, names)


@pytest.mark.parametrize("how, part", [("kill", 0.5), *((how, 1) for how in Faults.HOWS)])
def test_a_large_message(murder, how, part):
    """The master ends when the frontend has a part of it, or is about to give all of it to the backend."""
    faults, mta, name = Faults(murder, SEED, [how]), murder.lmtp(timeout=300), f"large-{how}-{part}"
    text = stuffed(message(name, LARGE))
    mta.s.sendall(b"MAIL FROM:<>\r\n" + b"".join(b"RCPT TO:<%s>\r\n" % u.encode() for u in USERS) + b"DATA\r\n")
    assert [mta.reply()[0] for _ in range(len(USERS) + 2)] == [250] * (len(USERS) + 1) + [354]
    mta.s.sendall(text[:int(len(text) * part)])
    thread = threading.Thread(target=faults.one)
    thread.start()
    mta.s.sendall(text[int(len(text) * part):])
    assert [mta.reply()[0] for _ in USERS] == [250] * len(USERS), SEED
    thread.join()
    check(murder, [name])
