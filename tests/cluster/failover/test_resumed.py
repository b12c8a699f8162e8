"""A client keeps its session when the master behind its frontend is lost or replaced: same numbers, and all news once."""
import itertools
import os
import re
import signal
import subprocess

import pytest

from imap_commands import ok
from roost import ROOST, Murder, send_signal, wait_for

NUMBERS = itertools.count()


def start_cluster():
    m = Murder(users=["fred", "bob"], backends={"backenda": ["backenda1", "backenda2"]}, limits={"journal_segment_size": "64M"})
    m.start_pair()
    m.add_frontend()
    return m


def both_in_sync(m):
    return wait_for(m.in_sync_master, "both are in sync", 60)


def by_kill(m):
    d = both_in_sync(m)
    d.kill()
    d.start()


def by_hand_over(m):
    both_in_sync(m)
    subprocess.run([ROOST, "failover", "backenda", "-C", m.first.config], check=True)


def by_freezing(m):
    """Its partner takes over; then it wakes up, and is told so."""
    d = both_in_sync(m)
    send_signal(d.process.pid, signal.SIGSTOP)
    try:
        wait_for(lambda: any(o is not d and m.is_master(n) for n, o in m.members.items()), "the other is master")
    finally:
        os.kill(d.process.pid, signal.SIGCONT)


@pytest.fixture(params=[by_kill, by_hand_over, by_freezing])
def lose(request, murder):
    return lambda: request.param(murder)


def append(c, mailbox, message):
    c.send(f"a APPEND {mailbox} {{{len(message)}+}}\r\n{message}\r\n")
    assert c.until("a")[1].startswith("OK")


def client(m, mailbox=None, command="SELECT"):
    c = m.raw(m.frontends[0].imap).login("fred")
    if mailbox:
        ok(c.cmd(f"{command} {mailbox}"))
    return c


def filled(m, count):
    """A new mailbox with messages, and a client that has not selected it."""
    c, name = client(m), f"box{next(NUMBERS)}"
    ok(c.cmd(f"CREATE {name}"))
    for i in range(count):
        append(c, name, f"Subject: {i}\r\n\r\n{i}\r\n")
    return c, name


@pytest.mark.smoke("by_hand_over")
@pytest.mark.sanitized
def test_numbers_stay_and_changes_are_told_once(murder, lose):
    other, box = filled(murder, 6)
    c = client(murder, box)
    lose()
    ok(other.cmd(f"SELECT {box}"))
    ok(other.cmd(r"UID STORE 2 +FLAGS (\Deleted)"))
    ok(other.cmd("UID EXPUNGE 2"))
    append(other, box, "Subject: new\r\n\r\nx\r\n")
    ok(other.cmd(r"UID STORE 4 +FLAGS (\Flagged)"))
    # FETCH may not tell that one is gone: number 3 is UID 3 still.
    lines = ok(c.cmd("FETCH 3 (UID)"))
    assert "* 3 FETCH (UID 3)" in lines and not any("EXPUNGE" in x for x in lines), lines
    lines += ok(c.cmd("NOOP"))
    assert [x for x in lines if "EXPUNGE" in x] == ["* 2 EXPUNGE"], lines
    assert lines.count("* 7 EXISTS") == 1 and sum("\\Flagged" in x for x in lines) == 1, lines
    assert ok(c.cmd("FETCH 2:* (UID)")) == [f"* {n} FETCH (UID {u})" for n, u in zip(range(2, 7), (3, 4, 5, 6, 7))]


def test_idle_goes_on(murder, lose):
    other, box = filled(murder, 2)
    c = client(murder, box)
    c.send("i IDLE\r\n")
    assert c.line().startswith("+ ")
    lose()
    append(other, box, "Subject: new\r\n\r\nx\r\n")
    assert c.line() == "* 3 EXISTS"
    c.send("DONE\r\n")
    assert c.until("i")[1].startswith("OK")


def test_a_saved_result_stays(murder, lose):
    box = filled(murder, 5)[1]
    c = client(murder, box)
    ok(c.cmd("SEARCH RETURN (SAVE) 2,4:5"))
    lose()
    assert ok(c.cmd("FETCH $ (UID)")) == [f"* {n} FETCH (UID {n})" for n in (2, 4, 5)]


def test_notify_goes_on(murder, lose):
    """Of the selected mailbox, and of another one, whose STATUS is told anew."""
    other, box = filled(murder, 2)
    c = client(murder, box)
    ok(other.cmd(f"CREATE {box}/x"))
    ok(c.cmd(f"NOTIFY SET (selected (MessageNew MessageExpunge)) (subtree {box} (MessageNew MessageExpunge))"))
    lose()
    append(other, box, "Subject: new\r\n\r\nx\r\n")
    append(other, f"{box}/x", "Subject: new\r\n\r\nx\r\n")
    lines = []
    while "* 3 EXISTS" not in lines or not any(f"{box}/x" in x and "MESSAGES 1" in x for x in lines):
        lines.append(c.line())
    assert not any("OVERFLOW" in x or "BYE" in x for x in lines), lines


def test_a_large_message_goes_on_where_it_was_cut(murder, lose):
    """The client has stopped reading in the midst of it."""
    other, box = filled(murder, 1)
    text = "Subject: large\r\n\r\n" + "".join(f"{i:06d} " * 73 + "\r\n" for i in range(1 << 15)) + "end"
    append(other, box, text)
    c = client(murder, box)
    c.send("f FETCH 1:2 (FLAGS BODY.PEEK[])\r\n")
    head = c.line()
    while "* 2 FETCH" not in head:
        head = c.line()
    begin = c.read(100000)
    lose()
    assert begin + c.read(len(text) - len(begin)) == text.encode()
    assert c.line().endswith(")") and c.until("f")[1].startswith("OK")
    assert ok(c.cmd("FETCH 2 (UID)")) == ["* 2 FETCH (UID 2)"]


def test_a_message_that_is_being_sent_arrives_once(murder, lose):
    other, box = filled(murder, 1)
    c = client(murder, box)
    text = "Subject: in two parts\r\n\r\n" + "x" * 100000
    c.send(f"a APPEND {box} {{{len(text)}+}}\r\n{text[:50000]}")
    lose()
    c.send(text[50000:] + "\r\n")
    lines, done = c.until("a")
    assert re.match(r"OK \[APPENDUID \d+ 2\]", done) and "* 2 EXISTS" in lines, (lines, done)
    c.send(f"a APPEND {box} {{{len(text)}+}}\r\n{text}\r\n")  # its answer is lost, perhaps
    lose()
    lines, done = c.until("a")
    assert re.match(r"OK \[APPENDUID \d+ 3\]", done), done
    assert ok(other.cmd(f"STATUS {box} (MESSAGES)")) == [f"* STATUS {box} (MESSAGES 3)"]


@pytest.mark.smoke
def test_a_mailbox_that_is_gone_ends_the_session(murder, lose):
    other, box = filled(murder, 1)
    c = client(murder, box)
    lose()
    ok(other.cmd(f"DELETE {box}"))
    c.send("n NOOP\r\n")
    assert c.line().startswith("* BYE [NONEXISTENT]")


def test_a_result_that_is_kept_up_to_date_ends(murder, lose):
    other, box = filled(murder, 2)
    c = client(murder, box)
    ok(c.cmd("SEARCH RETURN (UPDATE ALL) SEEN"))
    tag = f"x{c.tags}"
    lose()
    assert any(x.startswith(f'* NO [NOUPDATE "{tag}"]') for x in ok(c.cmd("NOOP")))
