"""What is selected, by the client's idea and by the server's: after a SELECT that fails nothing is (RFC 3501 section 6.3.1, RFC 9051 section
6.3.2), so that what the client has sent behind it is done nowhere. On a backend, and through a frontend whose far server has `team`."""
import pytest

from imap_commands import ok

KEPT = b"Subject: kept\r\n\r\ntext\r\n"
BEHIND = [r"STORE 1:* +FLAGS.SILENT (\Deleted)", "EXPUNGE", "UID MOVE 1:* Elsewhere", "CLOSE"]


@pytest.fixture
def c(session):
    """Fred, with a message in Box."""
    c = session()
    for name in ("Box", "Other", "Elsewhere"):
        c.cmd(f"DELETE {name}")
        ok(c.cmd(f"CREATE {name}"))
    ok(c.cmd(b"APPEND Box {%d+}\r\n%s" % (len(KEPT), KEPT)))
    yield c
    c.cmd("UNSELECT")
    for name in ("Box", "Box2", "Other", "Elsewhere"):
        c.cmd(f"DELETE {name}")


def is_kept(c, name="Box"):
    return "MESSAGES 1 DELETED 0" in ok(c.cmd(f"STATUS {name} (MESSAGES DELETED)"))[0]


def pipeline(c, *commands):
    """All at once; the tagged answers."""
    c.send(b"".join(b"p%d %s\r\n" % (i, x if isinstance(x, bytes) else x.encode()) for i, x in enumerate(commands)))
    return [c.until(f"p{i}")[1] for i in range(len(commands))]


FAILING = {
    "a mailbox that is not there": "Nowhere",
    "one that may not be seen": '"Other Users/bob"',
    "one that may not be read": "team",
    "one of which nothing can be made": '"a//b"',
    "bad modified UTF-7": '"&"',
    "no name": "",
    "two names": "Box Other",
    "a parameter that is none": "Other (NONSENSE)",
    "QRESYNC that was not enabled": "Other (QRESYNC (1 1))",
    "a name that is too long": '"' + 600 * "x" + '"',
    "a line that is too long": '"' + 5000 * "x" + '"',
    "a literal that is too long": b"{9000+}\r\n" + 9000 * b"x",
}


@pytest.mark.parametrize("verb", ["SELECT", "EXAMINE"])
def test_nothing_is_selected_after_a_select_that_fails(c, team, verb):
    ok(team.cmd("SETACL team fred l"))
    for why, name in FAILING.items():
        ok(c.cmd("SELECT Box"))
        select = verb.encode() + b" " + (name if isinstance(name, bytes) else name.encode())
        first, *others = pipeline(c, select, *BEHIND, "NOOP")
        assert first.startswith(("NO", "BAD")), (why, first)
        assert all(x.startswith("BAD") for x in others[:-1]) and others[-1].startswith("OK"), (why, others)
        assert is_kept(c), why


def test_the_former_mailbox_says_nothing_more(c, session):
    """And the client is told where its news end (RFC 7162 section 3.2.11)."""
    ok(c.cmd("ENABLE QRESYNC"))
    ok(c.cmd("SELECT Box"))
    lines, done = c.cmd("SELECT Nowhere")
    assert done.startswith("NO") and [x for x in lines if "[CLOSED]" in x] == lines
    other = session()
    ok(other.cmd(b"APPEND Box {%d+}\r\n%s" % (len(KEPT), KEPT)))
    assert c.cmd("NOOP")[0] == []
    lines, done = c.cmd("SELECT Nowhere")
    assert done.startswith("NO") and lines == [], "nothing was selected"
    assert any("2 EXISTS" in x for x in ok(c.cmd("SELECT Box")))


def test_a_select_behind_one_that_fails_counts(c):
    ok(c.cmd("SELECT Other"))
    answers = pipeline(c, "SELECT Nowhere", "SELECT Box", r"STORE 1 +FLAGS.SILENT (\Flagged)", "SELECT Nowhere", r"STORE 1 +FLAGS.SILENT (\Deleted)")
    assert [x.split()[0] for x in answers] == ["NO", "OK", "OK", "NO", "BAD"]
    assert is_kept(c)


def test_leaving_and_losing_the_selected_mailbox(c):
    for leave in ("CLOSE", "UNSELECT"):
        ok(c.cmd("SELECT Box"))
        assert [x.split()[0] for x in pipeline(c, leave, *BEHIND)] == ["OK"] + ["BAD"] * 4
        assert is_kept(c)
    ok(c.cmd("SELECT Other"))
    assert [x.split()[0] for x in pipeline(c, "DELETE Other", "RENAME Box Other", *BEHIND)] == ["OK", "OK"] + ["BAD"] * 4
    assert is_kept(c, "Other"), "it is another mailbox of the same name"
    ok(c.cmd("RENAME Other Box"))
    # A mailbox that is renamed stays the selected one, by its new name.
    ok(c.cmd("SELECT Box"))
    ok(c.cmd("RENAME Box Box2"))
    ok(c.cmd("CREATE Box"))
    ok(c.cmd("DELETE Box"))
    assert any("FETCH" in x for x in ok(c.cmd("FETCH 1 FLAGS")))
    ok(c.cmd("DELETE Box2"))
    assert c.cmd("FETCH 1 FLAGS")[1].startswith("BAD")
