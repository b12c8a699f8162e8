"""A cluster with one Roost server and one Cyrus server."""
import imaplib
import os
import re
import subprocess
from unittest import mock

import pytest

from cyrus_murder import TRIES, CyrusMurder, is_unavailable, message, ok, records
from local import Lmtp
from relay import Relay
from roost import PASSWORD, ROOST, Murder, Raw, free_port, wait_for
from tools import write_admin_config

USERS = ["fred", "bob", "busy", "odd", "twin", "late", "native", "wiped", "frozen", "cut", "orphan", "undecided", "torn", "thread"]
SCRIPT = 'require "fileinto"; if header :contains "subject" "filed" { fileinto "INBOX/Work"; }'


class Mixed(Murder):
    """backenda is Roost's, backendb Cyrus's. Relays can hold what backenda says to Cyrus and to the directory."""

    def __init__(self, web=False):
        """WEB: the frontend serves HTTP, and Cyrus serves CalDAV and CardDAV at .b.ports["http"]."""
        both = {"proxy_authname": "murder", "proxy_password": PASSWORD, "altnamespace": "no"}
        super().__init__([*USERS, "murder", "backendb"], {"backenda": ["backenda1", "backenda2"]}, {**both, "proxyservers": "murder"}, site=False)
        self.why_no_site = "it has the keys of a migration from Cyrus"
        self.mupdate.values["members-backendb"] = "backendb=backendb"
        self.cyrus = CyrusMurder(self.mupdate_port, users=USERS, extra="sievedir: {dir}/sieve\n")
        self.b = self.cyrus.b
        if web:
            self.b.extra += "httpmodules: caldav carddav\n"
            self.b.more_services = ' http cmd="httpd {c}" listen="here:http" prefork=1\n'
            self.b.ports["http"] = free_port()
        self.cyrus.write()
        self.to_cyrus, self.to_directory = Relay(self.b.ports["imap"]), Relay(self.mupdate_port)
        self.to_cyrus.acks_at_once = True
        for member in self.members.values():
            member.values["mupdate_port"] = self.to_directory.port
        with open(self.dir + "/names", "w") as f:
            f.write(f"backendb 143 127.0.0.1 {self.to_cyrus.port}\nbackendb 2003 127.0.0.1 {self.b.ports['lmtp']}\n")
        write_admin_config(self.dir + "/cli.conf", self.mupdate_port)
        with self.names():
            self.start_pair()
            self.front = self.add_frontend({**both, "proxyservers": "murder"} if web else both, web=web)
        self.start_cyrus()

    def names(self):
        return mock.patch.dict(os.environ, LD_PRELOAD=f"{self.cyrus.base}/names.so", CYRUS_TEST_NAMES=self.dir + "/names")

    def start_cyrus(self):
        self.b.start()
        wait_for(lambda: self.b.imap().logout(), "Cyrus serves", 30)

    def say(self, user, *commands, at_cyrus=False):
        c = Raw(self.b.ports["imap"] if at_cyrus else self.wait_master().imap).login(user)
        lines = []
        for command in commands:
            for _ in range(TRIES if at_cyrus else 1):  # see cyrus_murder.Session
                untagged, done = c.cmd(command)
                if not is_unavailable((done[:2], [done.encode()])):
                    break
            assert done.startswith("OK"), (command[:80], done)
            lines += untagged
        c.close()
        return "\n".join(lines)

    def make(self, user):
        self.say("admin", f"CREATE user/{user}", add_script(user, "main", SCRIPT) + " ACTIVE")
        self.say(user, "CREATE INBOX/Work", *(append(box, f"m{i}") for box in ("INBOX", "INBOX/Work") for i in range(3)))

    def begin(self, *args):
        return subprocess.Popen([ROOST, "user", *args, "--murder", self.dir], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def move(self, *args, status=0):
        for _ in range(TRIES):  # Cyrus now and then fails to connect to the directory: see cyrus_murder.Session
            failures = self.b.text().count("mupdate_connect failed")
            process = self.begin("move", *args)
            if process.wait(30) == status or self.b.text().count("mupdate_connect failed") == failures:
                break
            process.communicate()
        return ended(process, status)

    def held_move(self, user, relay, word):
        relay.hold(word)
        move = self.begin("move", user, "backendb")
        wait_for(lambda: relay.holds, f"the move is at {word}")
        return move

    def deliver(self, user, subject):
        c = Lmtp(f"127.0.0.1:{self.front.lmtp}")
        answer = c.deliver("s@example.org", [user], message(subject))[0]
        c.close()
        return answer

    def picture(self, user, at_cyrus=False, pattern="INBOX*"):
        """What a client can tell of the mailboxes."""
        c, found = self.b.imap(user) if at_cyrus else self.imap(user, member=self.wait_master()), {}
        for name in (x.split(b'"/" ')[1].decode() for x in ok(c.list('""', pattern))):
            status = ok(c.status(name, "(MESSAGES UIDNEXT UIDVALIDITY HIGHESTMODSEQ)"))[0].split(b" (", 1)[1]
            ok(c.select(name, readonly=True))
            fetched = [x for x in ok(c.uid("FETCH", "1:*", "(FLAGS MODSEQ INTERNALDATE BODY.PEEK[])")) if isinstance(x, tuple)]
            found[name.strip('"')] = [sorted(re.findall(rb"[A-Z]+ \d+", status)) + c.response("MAILBOXID")[1]] + [
                (re.search(rb"UID \d+", head)[0], set(imaplib.ParseFlags(head)) - {b"\\Recent"}, imaplib.Internaldate2tuple(head), body,
                 name.startswith("INBOX") and re.search(rb"MODSEQ \(\d+", head)[0]) for head, body in fetched]
        c.logout()
        return found

    def servers_of(self, user):
        return {at.split("!")[0] for name, (_, at) in records(self).items() if f"{name}.".startswith(f"user.{user}.")}

    def assert_moved(self, user, before):
        wait_for(lambda: f"user.{user}" not in ended(self.begin("jobs")), "the job is over")
        assert self.picture(user, True) == before
        assert self.servers_of(user) == {"backendb"}
        assert self.say("admin", f'LIST "" user/{user}*') == ""
        subject = f"filed{len(before['INBOX/Work'])}"
        wait_for(lambda: self.deliver(user, subject)[0] == 250, "Cyrus takes mail")
        assert subject.encode() in self.picture(user, True)["INBOX/Work"][-1][3]


def ended(process, status=0):
    text = process.communicate(timeout=30)[0]
    assert process.returncode == status, text
    return text


def append(mailbox, subject, more=""):
    return f"APPEND {mailbox} {more}{{{len(message(subject))}+}}\r\n{message(subject).decode()}"


def add_script(user, name, text):
    return f"XADDSCRIPT user/{user} {name} {{{len(text)}+}}\r\n{text}"


@pytest.fixture(scope="module")
def mixed():
    m = Mixed()
    yield m
    try:
        m.stop()
    finally:
        m.to_cyrus.close()
        m.to_directory.close()
        m.cyrus.stop()
