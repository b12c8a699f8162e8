"""A command is sent to the next master after a failover, unless it has crashed a master or two masters in a row have died during it."""
import ctypes
import itertools
import pathlib
import resource
import signal
import subprocess

import pytest

from imap_commands import ok
from local import Lmtp
from pop3 import Pop3
from relay import DirectoryRelay, Relay
from roost import ROOST, Murder, Raw, wait_for
from slow_commands import SLOW_SEARCH, fill_mailboxes, wait_until_busy
from threads import stopped, threads

pytestmark = pytest.mark.real_time

PROTOCOLS = ("imap", "lmtp", "pop3")
NUMBERS = itertools.count()


class Filter(Relay):
    """Leads to a member, and drops the data that contains WORD. The command then stays unanswered until the member leaves."""

    word, dropped = None, 0

    def passed(self, data):
        if self.word is None or self.word not in data:
            return data
        self.dropped += 1
        return b""


class Pair:
    def __init__(self):
        self.m = Murder(users=["fred", "bob"], backends={"backenda": ["backenda1", "backenda2"]}, loops=1,
                        limits={"search_index": "no", "sieve_max_steps": 1 << 40})
        self.m.start_pair()
        self.m.create_user("bob")
        self.m.expect_event("backend.command.crashed")
        self.filters = {(d, p): Filter(getattr(d, p)) for d in self.m.members.values() for p in PROTOCOLS}
        self.directory = DirectoryRelay(self.m.mupdate_port, self.filters.values())
        self.front = self.m.add_frontend({"mupdate_port": self.directory.port})

    def master(self):
        """Starts the members that are down, and waits until both are in sync."""
        for d in self.m.members.values():
            if d.process is None or d.process.poll() is not None:
                d.start()
        return wait_for(self.m.in_sync_master, "both are in sync", 60)

    def imap(self, user):
        return Raw(self.front.imap, timeout=60).login(user)

    def lose_masters(self, hows, words, send):
        """Calls SEND, and ends a master in each of the ways HOWS while the requests with WORDS, by protocol, are unanswered."""
        master = self.master()
        for (_, protocol), f in self.filters.items():
            f.word, f.dropped = words[protocol], 0
        send()
        for n, how in enumerate(hows):
            assert self.master() is master
            partner = next(d for d in self.m.members.values() if d is not master)
            wait_for(lambda: all(self.filters[master, p].dropped for p in PROTOCOLS), "the requests are on their way to the master")
            for p in PROTOCOLS:
                self.filters[partner, p].word, self.filters[partner, p].dropped = words[p] if n + 1 < len(hows) else None, 0
            if how == "death":
                master.kill()
                if n + 1 < len(hows):
                    wait_for(lambda: all(self.filters[partner, p].dropped for p in PROTOCOLS), "the requests are sent again")
            else:
                subprocess.run([ROOST, "failover", "backenda", "-C", master.config], check=True, capture_output=True)
            master = partner
        for f in self.filters.values():
            f.word = None


@pytest.fixture(scope="module")
def pair():
    p = Pair()
    c = p.imap("fred")
    fill_mailboxes(c)
    ok(c.cmd("APPEND INBOX {10+}\r\nSubject: x"))
    c.close()
    yield p
    p.master()
    p.m.stop()
    for relay in p.directory, *p.filters.values():
        relay.close()


def begin_delivery(mta, user, message):
    mta.s.sendall(f"MAIL FROM:<>\r\nRCPT TO:<{user}>\r\nDATA\r\n".encode())
    assert [mta.reply()[0] for _ in range(3)] == [250, 250, 354]
    mta.s.sendall(message + b".\r\n")


def copies(pair, subject):
    c = pair.imap("bob")
    ok(c.cmd("EXAMINE INBOX"))
    found = ok(c.cmd(f"SEARCH SUBJECT {subject}"))[0].split()[2:]
    c.close()
    return len(found)


@pytest.mark.parametrize("hows, is_refused", [
    (["death"], False),
    (["hand-over", "hand-over", "hand-over"], False),
    (["death", "hand-over", "death"], False),
    (["hand-over", "death", "death"], True),
], ids=lambda value: ",".join(value) if isinstance(value, list) else "")
def test_only_two_deaths_in_a_row_end_a_command(pair, hows, is_refused):
    pair.master()
    subject = f"mail{next(NUMBERS)}x"
    message = f"Subject: {subject}\r\n\r\ntext\r\n".encode()
    imap, pop3, mta = pair.imap("fred"), Pop3(pair.front.pop3, "fred", timeout=60), Lmtp(f"127.0.0.1:{pair.front.lmtp}")
    ok(imap.cmd("SELECT INBOX"))

    def send():
        imap.send("a FETCH 1 (RFC822.SIZE)\r\n")
        pop3.send("UIDL 1\r\n")
        begin_delivery(mta, "bob", message)
    pair.lose_masters(hows, {"imap": b"RFC822.SIZE", "pop3": b"UIDL", "lmtp": subject.encode()}, send)
    (lines, done), uidl, (code, text) = imap.until("a"), pop3.line(), mta.reply()
    if is_refused:
        assert lines == [] and done.startswith("NO [UNAVAILABLE] the connection to the server was lost twice"), (lines, done)
        assert uidl.startswith("-ERR [SYS/TEMP] the connection to the server was lost twice"), uidl
        assert code == 451 and "the connection to the server was lost twice" in text, text
        # The same connections can try again.
        (lines, done), uidl, [(code, text)] = imap.cmd("FETCH 1 (RFC822.SIZE)"), pop3.cmd("UIDL 1"), mta.deliver("", ["bob"], message)
    assert lines == ["* 1 FETCH (RFC822.SIZE 10)"] and done.startswith("OK"), (lines, done)
    assert uidl.startswith("+OK 1 "), uidl
    assert code == 250, text
    assert copies(pair, subject) == 1
    for c in imap, pop3, mta:
        c.close()


def crash_reports(member):
    return [line for line in member.text()[member.said:].splitlines() if " backend.command.crashed " in line]


def crash(member, name):
    """Sends SIGABRT to a thread with that name while it computes."""
    pid = member.process.pid
    resource.prlimit(pid, resource.RLIMIT_CORE, (0, 0))

    def send():
        with stopped(pid, name, anywhere=True):
            busy = [t for t in threads(pid, name) if pathlib.Path(f"/proc/{pid}/task/{t}/syscall").read_text().startswith("-1 ")]
            return busy and ctypes.CDLL(None).tgkill(pid, busy[0], signal.SIGABRT) == 0
    wait_until_busy(pid, name)
    wait_for(send, "a thread is outside system calls")
    assert member.process.wait(30) != 0


@pytest.mark.parametrize("mailbox, thread", [("Small", "loop-"), ("Large", "user-pool")])
def test_a_command_that_crashes_its_master_is_not_sent_again(pair, mailbox, thread):
    master = pair.master()
    guilty, innocent = pair.imap("fred"), pair.imap("bob")
    ok(guilty.cmd(f"EXAMINE {mailbox}"))
    ok(innocent.cmd("EXAMINE INBOX"))
    waiting = pair.filters[master, "imap"]
    waiting.word, waiting.dropped = b"UNDRAFT", 0
    innocent.send("b SEARCH UNDRAFT\r\n")
    wait_for(lambda: waiting.dropped, "the other command is under way")
    guilty.send(f"a {SLOW_SEARCH}\r\n")
    crash(master, thread)
    waiting.word = None
    if not crash_reports(master):  # rarely, the signal arrives between two steps of the command
        master = pair.master()
        crash(master, thread)
    assert guilty.until("a")[1].startswith("NO [UNAVAILABLE] the server crashed")
    report = crash_reports(master)
    assert len(report) == 1 and "user=fred" in report[0] and "command=SEARCH" in report[0], report
    ok(innocent.until("b"))
    assert ok(guilty.cmd("FETCH 1 (UID)")) == ["* 1 FETCH (UID 1)"]
    guilty.close()
    innocent.close()


def test_a_delivery_that_crashes_its_master_is_deferred(pair):
    master = pair.master()
    # The script must run until the crash. With :contains, an index of the body would end it within a moment.
    script = 'require "body";\r\n' + "".join(f'if body :matches "*?????????q{n}*" {{ stop; }}\r\n' for n in range(500))
    c = Raw(master.imap).login("admin")
    ok(c.cmd(f"XADDSCRIPT user/fred slow {{{len(script)}+}}\r\n{script} ACTIVE"))
    c.close()
    mta = Lmtp(f"127.0.0.1:{pair.front.lmtp}")
    begin_delivery(mta, "fred", b"Subject: slow\r\n\r\n" + b"some ordinary words\r\n" * 300_000)
    crash(master, "user-pool")
    code, text = mta.reply()
    assert code == 451 and "the server crashed" in text, text
    assert mta.deliver("", ["bob"], b"Subject: next\r\n\r\n")[0][0] == 250
    mta.close()
