"""What a client is told of a command when the frontend loses the server that has just done it."""
import threading

import pytest

from imap_commands import ok
from relay import Relay
from roost import Murder, wait_for


class SlowDirectory(Relay):
    """What the directory says, and is asked, waits while IS_OPEN is not set."""

    def __init__(self, target):
        self.is_open = threading.Event()
        self.is_open.set()
        super().__init__(target, records=True)

    def pump(self, source, to, heard):
        try:
            while data := source.recv(65536):
                heard += data
                self.is_open.wait()
                to.sendall(data)
        except OSError:
            pass
        self.shut(source, to)

    def questions(self):
        """How often the frontend has asked whether its mailbox list is up to date."""
        return sum(bytes(talk["C"]).count(b" NOOP\r\n") for talk in self.talks)


@pytest.fixture
def slow_directory():
    m = Murder(users=["fred"]).start()
    directory = SlowDirectory(m.mupdate_port)
    m.add_frontend({"mupdate_port": directory.port, "peer_timeout_ms": "60000"})  # it neither asks by itself nor gives up
    m.create_user("fred")
    yield m, directory
    m.stop()
    directory.close()


def test_a_command_that_was_done_is_not_said_to_have_an_unknown_outcome(slow_directory):
    """The answer waits only for the frontend's mailbox list; the next command has its own."""
    m, directory = slow_directory
    c = m.raw(m.frontends[0].imap).login("fred")
    there = m.raw(m.first.imap).login("fred")
    ok(c.cmd("STATUS INBOX (MESSAGES)"))
    asked = directory.questions()
    directory.is_open.clear()
    c.send("a CREATE new\r\n")
    wait_for(lambda: there.cmd("STATUS new (MESSAGES)")[1].startswith("OK"), "it is made")
    wait_for(lambda: directory.questions() > asked, "the frontend has the answer, and asks for its list")
    ok(there.cmd("LIST \"\" *"))
    m.first.kill()
    c.s.settimeout(0.5)
    with pytest.raises(TimeoutError):
        c.s.recv(1)
    c.s.settimeout(20)
    directory.is_open.set()
    assert c.until("a")[1].startswith("OK")
    ok(c.cmd("LIST \"\" *"))


def test_list_shows_what_was_acknowledged_before(slow_directory):
    """The frontend's copy of the directory is behind when LIST arrives."""
    m, directory = slow_directory
    c = m.raw(m.frontends[0].imap).login("fred")
    there = m.raw(m.first.imap).login("fred")
    ok(c.cmd("CREATE old"))
    directory.is_open.clear()
    asked = directory.questions()
    ok(there.cmd("RENAME old new"))
    c.send('a LIST "" *\r\n')
    wait_for(lambda: directory.questions() > asked, "the frontend asks whether its list is up to date")
    directory.is_open.set()
    assert [line.split()[-1] for line in c.until("a")[0]] == ["INBOX", "new"]


def test_list_does_not_need_a_directory_that_hangs(slow_directory):
    m, directory = slow_directory
    clients = [m.raw(m.frontends[0].imap).login("fred") for _ in range(3)]
    ok(clients[0].cmd('LIST "" *'))
    directory.is_open.clear()
    asked = directory.questions()
    for c in clients:
        c.send('a LIST "" *\r\n')
    for c in clients:
        assert [line.split()[-1] for line in c.until("a")[0]] == ["INBOX"]
    assert directory.questions() <= asked + 1
    directory.is_open.set()
