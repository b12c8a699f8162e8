"""A follower of the directory that resumes its stream, as a frontend does."""
import re

from mupdate import Mupdate
from roost import wait_for


def activate(c, names, acl="fred lr", location="!default"):
    """Activate many mailboxes, pipelined. By default they have no server, so that a frontend connects to none."""
    names = list(names)
    for first in range(0, len(names), 1000):
        part = names[first:first + 1000]
        c.send("".join(f'a ACTIVATE "{name}" "{location}" {{{len(acl)}+}}\r\n{acl}\r\n' for name in part))
        for _ in part:
            assert c.record().startswith("a OK")


def records(c):
    return {line.split('"')[1]: line.split(" ", 1)[1] for line in c.ok("LIST")}


class Follower:
    """A copy of the records, and its position."""

    def __init__(self, position=""):
        self.copy, self.position = {}, position
        self.c = None
        self.listed = None  # why the server has sent a full list on this connection
        self.names = []  # of the records and deletions on this connection

    def ask(self, server):
        if self.c:
            self.c.close()
        self.c = wait_for(lambda: Mupdate(server, "frontend"), "the mupdate server serves")
        self.listed, self.names = None, []
        self.c.send(f"u XUPDATE {{{len(self.position)}+}}\r\n{self.position}\r\n")
        return self

    def read_line(self):
        line = self.c.record()
        tag, word, text = re.match(r'(\S+) (\S+) "([^"]*)"', line).groups()
        if word == "XLIST":
            self.copy, self.position, self.listed = {}, "", text
        elif word == "XPOSITION":
            self.position = text
        elif word in ("MAILBOX", "RESERVE", "DELETE"):
            self.names.append(text)
            self.copy[text] = line.split(" ", 1)[1]
            if word == "DELETE":
                del self.copy[text]
        else:
            assert word == "OK", line
        return tag

    def sync(self):
        self.c.send("n NOOP\r\n")
        while self.read_line() != "n":
            pass
        return self

    def follow(self, server):
        return self.ask(server).sync()
