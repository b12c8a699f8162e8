"""Who cannot have a connection asks ever more seldom, and the log says why, once."""
import re
import socket
import threading
import time

import pytest

from mupdate import Mupdate
from relay import Relay
from roost import Murder, wait_for


class Closing:
    """Accepts, says WORDS and closes. What comes between is no login."""

    def __init__(self, words=b""):
        self.words, self.times = words, []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        while True:
            try:
                c = self.listener.accept()[0]
            except OSError:
                return
            self.times.append(time.monotonic())
            try:
                c.sendall(self.words)
                c.shutdown(socket.SHUT_WR)
                c.settimeout(5)
                while c.recv(4096):
                    pass
            except OSError:
                pass
            c.close()

    def rate(self, since, seconds):
        """Connections in that time; SINCE counts from the first."""
        begin = wait_for(lambda: self.times, "it is called")[0] + since
        wait_for(lambda: time.monotonic() > begin + seconds, "the time is over")
        return sum(1 for t in self.times if begin <= t < begin + seconds)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


@pytest.mark.parametrize("words", [b"", b"220 not this protocol\r\n"])
def test_a_master_that_ends_each_connection(words):
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={"log_level": "info"})
    one, two = m.members.values()
    fake = Closing(words)
    two.values["sync_peers"] = f"backenda1=127.0.0.1:{fake.port} " + two.values["sync_peers"].split()[1]
    try:
        m.mupdate.start()
        one.start()
        wait_for(lambda: m.imap("admin"), "the first serves").logout()
        two.start()
        # The first come at once, for a new master needs its partner.
        wait_for(lambda: len(fake.times) >= 5 and fake.times[4] - fake.times[0] < 1, "quick tries at first")
        assert fake.rate(2, 3) <= 8
        lines = [x for x in two.text().splitlines() if " driver.sync." in x]
        assert len(lines) == 1 and " warning " in lines[0] and "why=" in lines[0], lines
    finally:
        fake.close()
        m.stop()


def test_a_master_that_does_not_know_the_member():
    """As while a member is renamed: both logs say which key is to be corrected."""
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={"log_level": "info"})
    one, two = m.members.values()
    one.values["sync_peers"] = one.values["sync_peers"].split()[0]
    m.expect_event("driver.sync.refused")
    m.expect_event("driver.sync.dropped")
    try:
        m.mupdate.start()
        one.start()
        wait_for(lambda: m.imap("admin"), "the first serves").logout()
        two.start()
        for d, event in (one, "refused"), (two, "dropped"):
            line = wait_for(lambda: next((x for x in d.text().splitlines() if f" driver.sync.{event} " in x), None), f"{event} is logged")
            assert "sync_peers" in line and "mupdate_authname" in line, line
    finally:
        m.stop()


class HandingOver(Closing):
    """A backend that is not the master any more when a frontend logs in."""

    def run(self):
        while True:
            try:
                c = self.listener.accept()[0]
            except OSError:
                return
            c.settimeout(10)
            try:
                c.sendall(b"* OK [CAPABILITY IMAP4rev1 AUTH=PLAIN SASL-IR] ready\r\n")
                if b"AUTHENTICATE" in c.recv(4096):
                    self.times.append(time.monotonic())
                    c.sendall(b"FA NO [UNAVAILABLE] not the master any more\r\n")
                c.recv(4096)
            except OSError:
                pass
            c.close()


def test_a_master_that_hands_over_refuses_no_account():
    """The frontend tries again, and tells nobody to correct proxy_authname."""
    m = Murder(limits={"log_level": "info"})
    fake = HandingOver()
    try:
        m.mupdate.start()
        member = wait_for(lambda: Mupdate(m, "backenda", "backenda1"), "the directory serves")
        member.ok("XJOIN", "backenda", "backenda1", f"127.0.0.1:{fake.port}", *["127.0.0.1:1"] * 3, "0", "", "")
        front = m.add_frontend()
        wait_for(lambda: len(fake.times) >= 2, "it is tried again")
        assert "auth_refused" not in front.text()
        member.close()
    finally:
        fake.close()
        m.stop()


class CutAfterLogin(Relay):
    """Ends each connection when its client, logged in, says what it is."""

    def __init__(self, target):
        self.times = []
        super().__init__(target)

    def pump(self, source, to, heard):
        try:
            while data := source.recv(65536):
                if b"XSERVE" in data:
                    self.times.append(time.monotonic())
                    break
                to.sendall(data)
        except OSError:
            pass
        for s in (source, to):
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass


def test_a_login_that_does_not_last():
    m = Murder(limits={"log_level": "info"})
    m.mupdate.start()
    relay = CutAfterLogin(m.mupdate_port)
    m.first.values["mupdate_port"] = relay.port
    try:
        m.first.start()
        begin = wait_for(lambda: len(relay.times) >= 3 and relay.times, "quick tries at first")[0] + 2
        wait_for(lambda: time.monotonic() > begin + 4, "the time is over")
        assert sum(1 for x in relay.times if begin <= x < begin + 4) <= 10
        # The first may be over before the client knows that it has logged in.
        assert len(re.findall(r" peer\.mupdate\.(lost|unreachable) ", m.first.text())) == 1
    finally:
        m.stop()
        relay.close()
