"""The model clients notice what they are there to notice: each contradiction, and no word that is right."""
import pytest

from model_ledger import Ledger, is_intact, mark_of, message
from model_mailbox import Mailbox, Wrong


def mailbox(*features, exists=4, told=4):
    """UIDs 11 to 14, of which the first TOLD are known."""
    m = Mailbox("INBOX", features)
    m.apply(b"* %d EXISTS" % exists, "SELECT")
    for i in range(told):
        m.apply(b"* %d FETCH (UID %d FLAGS () MODSEQ (5))" % (i + 1, 11 + i), "FETCH")
    return m


RIGHT = [
    ((), "NOOP", ["* 2 EXPUNGE", "* 2 EXPUNGE", "* 2 FETCH (UID 14 FLAGS (a))", "* 3 EXISTS"]),
    ((), "UID FETCH", ["* 1 EXPUNGE", r"* 3 FETCH (FLAGS (\Seen) MODSEQ (6) UID 14)"]),
    ((), None, ["* 5 EXISTS", "* 5 RECENT", r"* 1 FETCH (FLAGS (\Seen) MODSEQ (6))"]),
    (("QRESYNC",), "NOOP", ["* VANISHED 11,13:14", "* 1 FETCH (UID 12 FLAGS () MODSEQ (5))"]),
    (("UIDONLY",), "NOOP", ["* VANISHED 11", r"* 14 UIDFETCH (FLAGS (\Seen) MODSEQ (6))"]),
]
WRONG = [
    ((), "FETCH", "* 1 EXPUNGE", "while FETCH"),
    ((), None, "* 1 EXPUNGE", "while no command"),
    ((), "NOOP", "* 5 EXPUNGE", "message 5 of 4"),
    ((), "NOOP", "* 3 EXISTS", "3 EXISTS"),
    ((), "NOOP", "* 5 FETCH (FLAGS ())", "message 5 of 4"),
    ((), "NOOP", "* 2 FETCH (UID 13 FLAGS ())", "has UID 13; it had 12"),
    ((), "NOOP", "* 2 FETCH (UID 12 FLAGS () MODSEQ (4))", "MODSEQ 4 after 5"),
    ((), "NOOP", "* 2 FETCH (UID 12 FLAGS (a) MODSEQ (5))", "other flags"),
    ((), "NOOP", "* VANISHED 11", "not enabled"),
    (("QRESYNC",), "NOOP", "* 1 EXPUNGE", "where VANISHED"),
    (("QRESYNC",), "NOOP", "* VANISHED 15", "none of the 4"),
    (("QRESYNC",), "STORE", "* VANISHED 11", "while STORE"),
]


@pytest.mark.parametrize("features, command, lines", RIGHT)
def test_what_is_right_is_believed(features, command, lines):
    m = mailbox(*features)
    assert all(m.apply(line.encode(), command) for line in lines)


@pytest.mark.parametrize("features, command, line, words", WRONG)
def test_what_contradicts_is_noticed(features, command, line, words):
    with pytest.raises(Wrong, match=words):
        mailbox(*features).apply(line.encode(), command)


def test_uids_grow_with_numbers():
    m = mailbox(told=2)
    with pytest.raises(Wrong, match="between 12 and"):
        m.apply(b"* 4 FETCH (UID 10)", "FETCH")
    with pytest.raises(Wrong, match="two messages"):
        m.apply(b"* 4 FETCH (UID 12)", "FETCH")


def test_texts_tell_whether_they_are_intact():
    text = message("a-1", 5000)
    assert mark_of(text) == "a-1" and is_intact(b"Received: by somebody\r\n" + text)
    assert not is_intact(text[:-1]) and not is_intact(text.replace(b"nothing", b"Nothing", 1))


def test_a_ledger_knows_what_is_lost_and_what_is_there_twice():
    ledger, none = Ledger("fred"), frozenset()
    for uid in (1, 2, 3):
        ledger.added("INBOX", uid, f"m{uid}")
    ledger.flagged("INBOX", [1], ["a"], True)
    ledger.removed_all("INBOX", [3])
    ledger.came("INBOX", "lmtp")
    there = {1: ("m1", frozenset("a")), 2: ("m2", none), 4: ("lmtp", none)}
    kinds = lambda **changes: [kind for kind, _ in ledger.compare("INBOX", {**there, **{int(k[1:]): v for k, v in changes.items()}})]
    assert kinds() == []
    assert kinds(u1=("m1", none)) == ["lost"], "a flag"
    assert kinds(u3=("m3", none)) == ["lost"], "a removal"
    assert kinds(u5=("m2", none)) == ["twice"] and kinds(u5=("lmtp", none)) == ["twice"]
    assert [kind for kind, _ in ledger.compare("INBOX", {1: there[1]})] == ["lost", "lost"], "UID 2, and what came by LMTP"
    ledger.maybe_added("INBOX", "unanswered")
    assert kinds(u5=("unanswered", none)) == [] and kinds(u5=("unanswered", none), u6=("unanswered", none)) == ["twice"]
    ledger.named("Work", True)
    ledger.named("Old", False)
    assert ledger.compare_names({"Work"}, set()) == [] and len(ledger.compare_names({"Old"}, set())) == 2
