"""The XFER of a Cyrus without replication, scripted. Cyrus 3.6.1 crashes in its own, but its DUMP writes the same lists."""
import contextlib
import re
import socket

from imap_commands import literal
from mupdate import Mupdate
from roost import PASSWORD


def external(name):
    return literal(name.replace(".", "/").replace("^", "."))


class Link:
    def __init__(self, port, user, password=PASSWORD):
        with socket.create_connection(("127.0.0.1", port), 60) as s:
            self.file = s.makefile("rwb")
        self.close = self.file.close
        assert self.ask(f"LOGIN {user} {password}".encode()) == ""

    def ask(self, *words):
        """The refusal, or "". The last line before it is in .told, with literals as a client sends them."""
        self.file.write(b"t " + b" ".join(words) + b"\r\n")
        self.file.flush()
        while not re.match(rb"t (OK|NO|BAD) |$", line := self.file.readline()):
            self.told = b""
            while size := re.search(rb"\{(\d+)\}\r\n", line):
                self.told += line[:size.start()] + literal(self.file.read(int(size[1])))
                line = self.file.readline()
            self.told += line.rstrip()
        assert line
        return "" if line.startswith(b"t OK") else line.decode()


def dumps_of(cyrus, names):
    """name -> (list, words of the ACL), with the INBOX last."""
    found = {}
    with contextlib.closing(Link(cyrus.ports["imap"], "cyrus", PASSWORD)) as c:
        for name in sorted(names, key=len, reverse=True):
            assert c.ask(b"GETACL", external(name)) == ""
            acl = c.told.split()[3:]
            assert c.ask(b"DUMP", external(name)) == ""
            found[name] = c.told[c.told.index(b"("):], acl
    return found


def xfer(murder, dumps, before_push=lambda: None):
    """The first refusal, or ""."""
    with contextlib.closing(Mupdate(murder, "backendb")) as directory:
        for name in dumps:
            directory.ok(f'ACTIVATE "{name}" "backendb!default" ""')
            directory.ok(f'DEACTIVATE "{name}" "backendb!default"')
    with contextlib.closing(Link(murder.first.imap, "murder", PASSWORD)) as c:
        def for_all(verb):
            assert {c.ask(verb, external(name)) for name in dumps} == {""}

        for_all(b"LOCALCREATE")
        for name, (dump, acl) in dumps.items():
            if refusal := c.ask(b"UNDUMP", external(name), dump):
                for_all(b"LOCALDELETE")
                return refusal
            assert c.ask(b"GETACL", external(name)) == ""
            for entry in zip(acl[::2], acl[1::2]):
                assert c.ask(b"SETACL", external(name), *map(literal, entry)) == ""
        before_push()
        for_all(b"MUPDATEPUSH")
    return ""
