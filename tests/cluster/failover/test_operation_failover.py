"""Commands that a frontend sends again to the next master (XOPERATION): it answers as the one that is lost did, or would have. And the
directory hears the end of what the lost one has begun."""
import re
import threading

import pytest

from async_pair import Pair as AsyncPair
from mupdate import Mupdate
from operation import COMMANDS, MAIL, Proxy, literal, messages, session_id, state
from relay import Relay
from roost import Murder, wait_for

pytestmark = pytest.mark.smoke


class Line(Relay):
    """A member's connection with the mupdate server. It can be made to break at a command: before the server has heard it, or before
    the member has heard the answer."""

    def __init__(self, target):
        self.word, self.is_answered, self.at_word, self.goes_on = None, False, threading.Event(), threading.Event()
        super().__init__(target)

    def break_at(self, word, is_answered):
        self.at_word.clear()
        self.goes_on.clear()
        self.word, self.is_answered = word, is_answered

    def mend(self):
        self.word = None
        self.at_word.clear()
        self.goes_on.set()

    def pump(self, source, to, heard):
        try:
            while data := source.recv(65536):
                if self.at_word.is_set():
                    self.goes_on.wait()
                    break
                if self.word and self.word in data:
                    if self.is_answered:
                        self.at_word.set()  # before the answer can come
                        to.sendall(data)
                        continue
                    self.at_word.set()
                    self.goes_on.wait()
                    break
                to.sendall(data)
        except OSError:
            pass
        self.shut(source, to)


def serving(pair):
    """The master, with its replica in sync and all that is new in force."""
    def find():
        # Status pages may be a second old, the directory's newest term is not.
        granted = [line for line in pair.mupdate.text().splitlines() if " directory.reign.granted " in line]
        master = next((n for n in pair.members if pair.members[n].process and pair.is_master(n)), None)
        return master if master and f'master={master} in_sync="backenda1 backenda2"' in granted[-1] and \
            "XOPERATION" in Proxy(pair.members[master].imap).capabilities else None
    return wait_for(find, "both are in sync")


def next_master(pair, lost):
    other = next(n for n in pair.members if n != lost)
    wait_for(lambda: pair.is_master(other), f"{other} takes over")
    return pair.members[other].imap


def listed(pair, name):
    """What the directory says of fred's mailbox: nothing, or one line."""
    c = Mupdate(pair, "admin")
    lines = c.ok("FIND", "user.fred." + name)
    c.close()
    return "".join(lines)


@pytest.fixture(scope="module")
def pair():
    m = Murder(users=["fred", "bob"], backends={"backenda": ["backenda1", "backenda2"]}, site=False)
    m.lines = {n: Line(m.mupdate_port) for n in m.members}
    for name, d in m.members.items():
        d.values["mupdate_port"] = m.lines[name].port
    m.companions += m.lines.values()
    m.start_pair()
    serving(m)
    yield m
    serving(m)  # the last one to start can be stopped in order
    m.stop()


def test_next_master_answers_as_the_lost_one_did(pair):
    lost = serving(pair)
    port, sent = pair.members[lost].imap, []
    for i, (command, selects, answer) in enumerate(COMMANDS):
        c = Proxy(port)
        for name in (f"Box{i}", f"Other{i}"):
            c.must("CREATE " + name)
        for _ in range(3):
            c.must(f"APPEND Box{i} " + literal(MAIL))
        c.must(f"SELECT Box{i}")
        c.must(r"UID STORE 3 +FLAGS (\Deleted)")
        c.close()
        again = (f"Box{i}" if selects else None, session_id(), i + 1, re.sub(r"\b(Box|Other|New)\b", rf"\g<1>{i}", command))
        c = Proxy(port, box=again[0])
        lines, done = c.once(*again[1:])
        assert re.match(answer, done), f"{command}: {done}"
        sent.append((again, [x for x in lines if "UID " in x and " OK " in x], done))
        c.close()
    before = state(port)
    pair.members[lost].kill()
    port = next_master(pair, lost)
    for (box, *again), told, done in sent:
        c = Proxy(port, box=box)
        lines, second = c.once(*again)
        assert (again, second) == (again, done)
        assert (again, [x for x in lines if "UID " in x and " OK " in x]) == (again, told)
        c.close()
    assert state(port) == before
    c = Proxy(port)
    for name in state(port)[0]:
        c.must(f"SETACL {name} fred lrswipkxtea")
        assert name == "INBOX" or c.must("DELETE " + name)
    pair.members[lost].start()


@pytest.mark.parametrize("is_answered", [False, True], ids=["unheard", "unanswered"])
@pytest.mark.parametrize("command,word,there", [
    ("CREATE New", b"RESERVE", {"Old", "New"}), ("CREATE New", b"ACTIVATE", {"Old", "New"}), ("RENAME Old New", b"RESERVE", {"New"}),
    ("RENAME Old New", b"ACTIVATE", {"New"}), ("RENAME Old New", b"DELETE", {"New"}), ("DELETE Old", b"DELETE", set()),
    ("SETACL Old bob lr", b"ACTIVATE", {"Old"})])
def test_directory_hears_what_the_lost_master_has_begun(pair, command, word, there, is_answered):
    lost = serving(pair)
    c, session, line = Proxy(pair.members[lost].imap), session_id(), pair.lines[lost]
    c.must("CREATE Old")
    line.break_at(word, is_answered)
    c.send(f"FO XOPERATION {session} 1\r\nx {command}\r\n")
    assert line.at_word.wait(20)
    pair.members[lost].kill()
    line.mend()
    try:
        c = Proxy(next_master(pair, lost))
        assert c.once(session, 1, command)[1].startswith("OK")
        assert {x.rsplit(" ", 1)[1] for x in c.must('LIST "" *')[0]} == there | {"INBOX"}
        for name in ("Old", "New"):
            assert (" MAILBOX " in listed(pair, name)) == (name in there) and " RESERVE " not in listed(pair, name)
        assert not command.startswith("SETACL") or "bob" in listed(pair, "Old")
    finally:
        for name in there:
            c.cmd("DELETE " + name)
        pair.members[lost].start()


def test_a_mailbox_stays_when_its_activation_is_lost(pair):
    """The directory may have published it. The command succeeds when it is sent again."""
    name = serving(pair)
    c, session, line = Proxy(pair.members[name].imap), session_id(), pair.lines[name]
    line.break_at(b"ACTIVATE", False)
    c.send(f"FO XOPERATION {session} 1\r\nx CREATE New\r\n")
    assert line.at_word.wait(20)
    line.mend()
    assert c.until("x")[1].startswith("NO [UNAVAILABLE]")
    assert c.must('LIST "" New')[0]
    made = wait_for(lambda: (done := c.once(session, 1, "CREATE New")[1]).startswith("OK") and done, "the directory is there again")
    assert " MAILBOX " in listed(pair, "New")
    assert c.once(session, 1, "CREATE New")[1] == made
    c.must("DELETE New")


def test_message_that_only_the_lost_master_had_comes_back_once():
    """In asynchronous mode the next one cannot know it."""
    with AsyncPair() as p:
        p.m.create_user("fred")
        p.wait_in_sync(p.one, p.two)
        wait_for(lambda: "XOPERATION" in Proxy(p.one.imap).capabilities, "the format level is in force")
        p.cut()
        session, command = session_id(), "APPEND INBOX " + literal(MAIL)
        assert Proxy(p.one.imap).once(session, 1, command)[1].startswith("OK")
        assert Proxy(p.one.imap).once(session, 2, command)[1].startswith("OK")
        p.take_over(p.two, p.one)
        c = wait_for(lambda: Proxy(p.two.imap), "it serves")
        assert messages(c, "INBOX") == 0
        assert c.once(session, 2, command)[1].startswith("OK")
        p.one.start()
        p.wait_salvaged(p.one, 0)
        assert messages(c, "INBOX") == 2, "the first comes back, the second is there"
        p.settle()
