"""XRESUME: what a backend makes of tickets, its own and others. ROOST_SEED replays the random ones."""
import contextlib
import random
import re

import pytest

from operation import Proxy
from receiving import Receiving, Sender, mailbox
from roost import SEED, Murder


def start_cluster():
    m = Murder(site=False).start()
    m.create_user("fred")
    return m


def told(c, command):
    """The ticket behind COMMAND, and the news with it."""
    lines, done = c.cmd(command)
    assert done.startswith("OK"), done
    at = max(i for i, x in enumerate(lines) if x.startswith("* XTICKET"))
    return re.match(r"\* XTICKET \((.*?)\)", lines[at])[1], lines[at + 1:]


@pytest.fixture
def ticket(murder):
    """For a mailbox of UIDs 2, 4 and 5, of which 4 is gone and that was not told."""
    a = Proxy(murder.first.imap)
    a.cmd("DELETE Box")
    a.must("CREATE Box")
    for _ in range(5):
        a.must("APPEND Box {3+}\r\na:b")
    a.must("ENABLE XRESUME")
    told(a, "SELECT Box")
    b = Proxy(murder.first.imap, box="Box")
    b.must(r"STORE 1,3:4 +FLAGS.SILENT (\Deleted)")
    b.must("UID EXPUNGE 1,3")
    _, news = told(a, "NOOP")
    assert [x for x in news if "EXPUNGE" in x] == ["* 3 EXPUNGE", "* 1 EXPUNGE"]
    b.must("UID EXPUNGE 4")
    text, news = told(a, "FETCH 1 (UID)")
    assert not any("EXPUNGE" in x for x in news)
    a.close()
    b.close()
    return text


def resume(m, text, saved="", user=Proxy):
    c = user(m.first.imap)
    return c, c.cmd(f'XRESUME {{{len(text)}+}}\r\n{text} "{saved}"')[1]


def test_numbers_are_as_they_were(murder, ticket):
    c, done = resume(murder, ticket, "2,5")
    assert done.startswith("OK")
    assert c.must("FETCH $ (UID)")[0] == ["* 1 FETCH (UID 2)", "* 3 FETCH (UID 5)"]
    assert "* 2 EXPUNGE" in c.must("NOOP")[0]
    assert c.must("FETCH 1:* (UID)")[0] == ["* 1 FETCH (UID 2)", "* 2 FETCH (UID 5)"]
    c.close()


def test_only_frontends_may(murder, ticket):
    c = murder.raw().login("fred")
    assert c.cmd(f'XRESUME "{ticket}" ""')[1].startswith("BAD")
    assert "XRESUME" not in " ".join(c.cmd("CAPABILITY")[0])
    assert "XRESUME" not in " ".join(c.cmd("ENABLE XRESUME")[0])
    c.close()


def test_a_mailbox_that_is_gone(murder, ticket):
    c = Proxy(murder.first.imap)
    c.must("DELETE Box")
    c.close()
    c, done = resume(murder, ticket)
    assert done.startswith("NO [NONEXISTENT]")
    assert c.cmd("NOOP")[1].startswith("OK")
    c.close()


def test_tickets_that_nobody_gave(murder, ticket):
    """Each word is changed, left out, or written twice: they are refused, or lead to a mailbox whose numbers are right."""
    print("ROOST_SEED", SEED)
    rng = random.Random(SEED)
    refused = 0
    for _ in range(300):
        words = ticket.split(" ")
        i = rng.randrange(len(words))
        words[i:i + 1] = rng.choice([[], [words[i]] * 2, ["-"], [str(rng.choice([0, 1, 2, 2**32 - 1, 2**64 - 1, 2**64]))], ["1:4294967295"], ["x"], [""]])
        c, done = resume(murder, " ".join(words))
        refused += not done.startswith("OK")
        assert done.startswith(("OK", "NO [", "BAD ")), done
        if done.startswith("OK"):
            numbers = [x.split()[1] for x in c.must("FETCH 1:* (UID)")[0] if "FETCH" in x]
            assert set(numbers) <= {"1", "2", "3"}, (words, numbers)
        c.close()
    assert refused > 100


def with_expunges(text, count):
    """Change the ticket of an empty mailbox, as if the client still knew the first COUNT UIDs."""
    products = ((uid + 1) * 0x9e3779b97f4a7c15 % 2**64 for uid in range(1, count + 1))
    head, _, _, keywords, _, recent = text.rsplit(" ", 5)
    return f"{head} {count} {sum(x ^ x >> 29 for x in products) % 2**64} {keywords} 1:{count} {recent}"


@pytest.mark.slow
def test_the_number_of_unreported_expunges_is_limited():
    with contextlib.ExitStack() as stack:
        m = Receiving(["fred"]).start()
        stack.callback(m.stop)
        sender = stack.enter_context(contextlib.closing(Sender(m.wait_receiving().first)))
        sender.ok(mailbox("user.fred", 4_000_000_000, []))
        sender.ok("RESTART")
        c = stack.enter_context(contextlib.closing(Proxy(m.first.imap)))
        c.must("ENABLE XRESUME")
        text, _ = told(c, "EXAMINE INBOX")
        for count, result in (1000, "OK"), (5_000_001, "NO [UNAVAILABLE]"):
            resumed, done = resume(m, with_expunges(text, count))
            resumed.close()
            assert done.startswith(result)
