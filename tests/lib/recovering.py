"""A cluster whose servers are backed up, lost and restored."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal

import registry
from imap_commands import append, must
from retrying import retried
from roost import PASSWORD, Administered, Murder, http, send_signal, status, wait_for, wait_for_level
from tools import roost
from traces import contents


@contextlib.contextmanager
def paused(daemon):
    send_signal(daemon.process.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        send_signal(daemon.process.pid, signal.SIGCONT)


class Site(Administered):
    """Two servers of one member, "a" and "b", with the partitions "default" and "slow"; and a frontend. SERVERS adds or replaces servers."""

    def __init__(self, users, sieve=False, rules=None, **servers):
        self.m = Murder(users=users, backends={"backenda": ["a"], "backendb": ["b"], **servers}, partitions=("slow",), loops=1, sieve=sieve,
                        rules=rules)
        self.a, self.b = self.m.members["a"], self.m.members["b"]
        self.config = self.m.config

    def start(self):
        self.m.start()
        wait_for_level(self.m)
        self.front = self.m.add_frontend()
        wait_for(lambda: self.record("site/id"), "the cluster keeps accounts")
        return self

    def retry(self, *words):
        """Run a command that may fail temporarily, because a daemon has just started or stopped."""
        retried(lambda: self.roost(*words))

    def registry(self):
        return registry.connect(self.m)

    def record(self, key):
        return self.registry().get(key)

    def account(self, name):
        return self.registry().account(name)

    def at(self, user, daemon=None):
        return self.m.raw((daemon or self.front).imap).login(user)

    def create(self, user, where="backenda", *subjects):
        """An INBOX with these messages, once it has its account. Returns the account's id."""
        must(self.at("admin"), f"CREATE user/{user} {where}")
        for subject in subjects:
            append(self.at(user), "INBOX", subject)
        return wait_for(lambda: (a := self.account(user)) and a["state"] == "active" and a["id"], f"{user} has an account")

    def subjects(self, user):
        """Of all mail that USER can read, sorted."""
        c, found = self.at(user), []
        for name in re.findall(r'(?m)^\* LIST \(.*?\) "/" (.*)$', "\n".join(must(c, 'LIST "" *'))):
            if c.cmd(f"EXAMINE {name}")[1].startswith("OK"):
                found += re.findall(r"Subject: (\S+)", "\n".join(must(c, "UID FETCH 1:* BODY.PEEK[HEADER.FIELDS (Subject)]")))
        return sorted(found)

    def wait_for_subjects(self, user, *subjects):
        wait_for(lambda: retried(lambda: self.subjects(user)) == sorted(subjects), f"{user} has exactly {subjects}")

    def rcpt(self, user, daemon):
        """The code with which DAEMON answers RCPT."""
        c = self.m.raw(daemon.lmtp)
        c.reply()
        for line in "LHLO test", "MAIL FROM:<a@example.org>", f"RCPT TO:<{user}>":
            c.send(line + "\r\n")
            code = c.reply()[0]
        return code

    def wait_until_caught_up(self, daemon):
        wait_for(lambda: status(daemon).get("has_applied_changes"), f"{daemon.name} has applied all changes")

    def back_up(self, daemon, *texts):
        """Once its journal has all TEXTS. Returns the directory."""
        def has_texts():
            journal = daemon.values["partition-default"] + "/journal"
            data = b"".join(part for path in pathlib.Path(journal).glob("*.*") for part in contents(path.read_bytes()))
            return all(text.encode() in data for text in texts)
        wait_for(has_texts, f"{daemon.name} has journaled {texts}")
        wait_for(lambda: len({daemon.applied() for _ in range(2)}) == 1, "its index is up to date")
        backup = f"{self.m.dir}/backup{len(os.listdir(self.m.dir))}"
        os.mkdir(backup)
        roost("backup", backup, daemon)
        return backup

    def restore(self, daemon, backup, partition=None):
        """DAEMON loses its disks, or one partition, and is restored but not started."""
        if daemon.process is not None:
            daemon.kill()
        shutil.rmtree(daemon.values[f"partition-{partition}" if partition else "configdirectory"])
        roost("restore", "--from", backup, *(("--partition", partition) if partition else ()), daemon)

    def copies(self):
        """The quarantined copies, by mailbox."""
        return {c["mailbox"]: c for c in json.loads(self.roost("quarantine", "list", "--json"))["copies"]}

    def may_log_in(self, user, password=PASSWORD):
        c = self.m.raw(self.front.imap)
        c.line()
        return c.cmd(f"LOGIN {user} {password}")[1].startswith("OK")

    def wait_for_frontend(self):
        wait_for(lambda: http(f"127.0.0.1:{self.front.admin}", "/readyz")[0] == 200, "the frontend serves")
