"""Mail that a frontend has for a mailbox which moves meanwhile. The test is the servers."""
import socketserver
import threading

import pytest

from local import Lmtp
from moving import Moving


class Deliveries(socketserver.StreamRequestHandler):
    """A backend's LMTP. What is in LEFT is at another server by now; MOVE is called when it says so."""

    def say(self, line):
        self.wfile.write(line.encode() + b"\r\n")

    def handle(self):
        accepted = []
        self.say("220 hello")
        while line := self.rfile.readline().decode().strip():
            if line.startswith("LHLO"):
                self.say("250-here\r\n250 XROOST-OP")
            elif line.startswith("MAIL"):
                accepted = []
                self.say("250 go on")
            elif line.startswith("RCPT"):
                user = line[len("RCPT TO:<"):line.index(">")]
                if user in self.server.left:
                    self.say("450 4.3.2 [XNOTMASTER] the mailbox is at another server now")
                    self.server.move()
                else:
                    accepted.append(user)
                    self.say("250 go on")
            elif line == "DATA" and accepted:
                self.say("354 go on")
                while self.rfile.readline() != b".\r\n":
                    pass
                for user in accepted:
                    self.server.delivered.append(user)
                    self.say("250 delivered")
            else:
                self.say("503 nobody" if line == "DATA" else "250 done")


class Backend(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True

    def __init__(self, move=None, left=()):
        super().__init__(("127.0.0.1", 0), Deliveries)
        self.move, self.left, self.delivered = move, left, []
        self.thread = threading.Thread(target=self.serve_forever)
        self.thread.start()

    def end(self):
        self.shutdown()
        self.server_close()
        self.thread.join()


@pytest.fixture
def moving():
    m = Moving()
    yield m
    m.close()
    m.m.stop()


def test_each_recipient_gets_it_where_he_is(moving):
    moved = []

    def move():
        if not moved:
            moved.append(moving.begin())
            moving.b.ok("XUSERMOVED", "user.fred", moved[0], "1", "1", "backendb!default")
    old, new = Backend(move, ["fred"]), Backend()
    for name, backend in ("backenda", old), ("backendb", new):
        moving.master(name).close()
        setattr(moving, name[-1], moving.join(name, services=f" lmtp=127.0.0.1:{backend.server_address[1]}"))
    for user in "fred", "ann", "eve":
        moving.a.ok("ACTIVATE", "user." + user, "backenda!default", "")
    f = moving.m.add_frontend()
    c = Lmtp(f"127.0.0.1:{f.lmtp}")
    c.say("MAIL FROM:<x@example.org>")
    assert c.reply()[0] == 250
    for user in "ann", "fred", "eve":
        c.say(f"RCPT TO:<{user}>")
        assert c.reply()[0] == 250
    c.say("DATA")
    assert c.reply()[0] == 354
    c.say("Subject: x\r\n\r\ntext\r\n.")
    assert [c.reply()[0] for _ in range(3)] == [250, 250, 250]
    assert (old.delivered, new.delivered) == (["ann", "eve"], ["fred"])
    c.s.close()
    old.end()
    new.end()
