"""A murder that is upgraded from the released version while it is used: in whatever order, mail comes, is read and survives a failover at
each step; and what older members could not read begins with the last one's upgrade, without another restart.

One pair is upgraded master first, the other replica first; there is a frontend of each version all the time; and the mupdate server is
upgraded last, or before all others."""
import contextlib
import imaplib
import re
import shutil
import smtplib
import subprocess

import pytest

import released
from jmap import Client
from roost import FORMAT_LEVEL, PASSWORD, ROOST, Murder, http, status, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
LONG = "".join(f"X-{i}: {'x' * 900}\r\n" for i in range(12))  # so that few messages make a checkpoint
USERS = {"fred": "backenda", "bob": "backendb"}


def text(n):
    return f"From: <eve@example.org>\r\nSubject: {n}\r\n{LONG}\r\nmail {n}\r\n"


class Upgraded:
    def __init__(self, old, mupdate):
        self.count = {u: 0 for u in USERS}
        self.m = Murder(users=list(USERS), notes_logins=True, backends={s: [s + "1", s + "2"] for s in USERS.values()},
                        limits={"journal_segment_size": "64K", "journal_checkpoint": "64K"})
        self.m.mupdate.executable = mupdate
        self.m.mupdate.start()
        for second in "12":
            for s in USERS.values():
                member = self.m.members[s + second]
                member.executable = old
                member.start()
            for s in USERS.values():
                self.master(s)
        for u, s in USERS.items():
            c = self.m.imap("admin", member=self.master(s))
            assert c.create("user/" + u)[0] == "OK"
            c.logout()
        self.frontends = [self.m.add_frontend(executable=e, web=e == ROOST) for e in (old, ROOST)]
        self.wait_in_sync()

    def master(self, server):
        return wait_for(lambda: next((self.m.members[n] for n in self.m.servers[server] if self.m.members[n].process and self.m.is_master(n)),
                                     None), f"{server} has a master")

    def replica(self, server):
        master = self.master(server)
        return next(self.m.members[n] for n in self.m.servers[server] if self.m.members[n] is not master)

    def wait_in_sync(self):
        for d in self.m.members.values():
            wait_for(lambda d=d: http(f"127.0.0.1:{d.admin}", "/readyz")[0] == 200, f"{d.name} serves or follows")
        for s in USERS.values():
            wait_for(lambda s=s: len(status(self.master(s)).get("in_sync", "").split()) == 2, f"{s} is in sync")

    def upgrade(self, *daemons):
        for d in daemons:
            assert d.stop() == 0, d.tail()
            d.executable = ROOST
        for d in daemons:
            d.start()
        self.wait_in_sync()

    def deliver(self, frontend, user):
        def send():
            try:
                with smtplib.LMTP("127.0.0.1", frontend.lmtp, timeout=20) as c:
                    return c.sendmail("eve@example.org", [user], text(self.count[user])) == {}
            except smtplib.SMTPException as e:
                assert "451" in str(e) or "421" in str(e), e  # a moment without a master
                return False
        wait_for(send, f"{user} gets mail through {frontend.name}")
        self.count[user] += 1

    def read(self, frontend, user):
        """Everything is there, and can be changed."""
        def look():
            c = self.m.imap(user, member=frontend, mailbox="INBOX")
            try:
                typ, data = c.uid("FETCH", "1:*", "(BODY.PEEK[TEXT])")
                return typ == "OK" and [d[1] for d in data if isinstance(d, tuple)], c.store("1:*", "+FLAGS", "(\\Seen kept)")[0]
            finally:
                c.logout()
        want = [f"mail {n}\r\n".encode() for n in range(self.count[user])]
        wait_for(lambda: look() == (want, "OK"), f"{user} reads {len(want)} through {frontend.name}")

    def use(self):
        for f in self.frontends:
            for u in USERS:
                self.deliver(f, u)
                self.read(f, u)

    def fail_over(self):
        """Sessions go on where both members can put them back; else they end."""
        held = {s: self.m.imap(u, member=self.frontends[1], mailbox="INBOX") for u, s in USERS.items()}
        for s in USERS.values():
            before, replica = self.master(s), self.replica(s)
            with open(before.config + ".command", "w") as config:  # without the fixture's keys, which the release refuses
                config.writelines(f"{key}: {value}\n" for key, value in before.values.items())
            # Not while it has yet to join a mupdate server that was restarted.
            command = [replica.executable, "failover", s, "-C", config.name]
            wait_for(lambda command=command: subprocess.run(command, capture_output=True).returncode == 0, "it is handed over")
            assert self.master(s) is replica
            try:
                goes_on = held[s].noop()[0] == "OK"
            except imaplib.IMAP4.abort:
                goes_on = False
            assert goes_on == all(self.m.members[n].executable == ROOST for n in self.m.servers[s])
            held[s].shutdown()
        self.wait_in_sync()

    def replace_replica(self, server):
        """With an empty disk: it takes a copy of the other version's index."""
        d, master = self.replica(server), self.master(server)
        assert {d.executable, master.executable} == {ROOST, released.executable()}
        for _ in range(12):
            self.deliver(self.frontends[0], next(u for u in USERS if USERS[u] == server))
        wait_for(lambda: status(master)["checkpoint"] > status(master)["lsn"] // 2 + 5, "the master has a checkpoint")
        assert d.stop() == 0
        shutil.rmtree(d.values["partition-default"])
        d.start()
        wait_for(lambda: "driver.copy.taken" in d.text(), f"{d.name} takes a copy")
        self.wait_in_sync()

    def standbys(self):
        with open(self.m.dir + "/standby.conf", "w") as f:
            f.write(f"mupdate_server: 127.0.0.1\nmupdate_port: {self.m.mupdate_port}\nmupdate_authname: admin\nmupdate_password: {PASSWORD}\n")
        return subprocess.check_output([ROOST, "standby", "list", "-C", f.name]).splitlines()[1:]

    def status(self):
        return subprocess.run([ROOST, "status", "-C", self.m.first.config], capture_output=True, text=True, check=True).stdout

    def lose_directory(self):
        """An empty one learns from members of both versions."""
        def mailboxes():
            r = subprocess.run([ROOST, "mailbox", "list", "-C", self.m.members["backenda1"].config], capture_output=True, text=True)
            return {line.split("\t")[0] for line in r.stdout.splitlines() if "\tactive\t" in line}
        before = mailboxes()
        self.m.mupdate.stop()
        shutil.rmtree(self.m.mupdate.values["configdirectory"] + "/directory")
        self.m.mupdate.start()
        wait_for(lambda: mailboxes() == before, f"the directory has {before} again")
        self.m.expect_event("driver.mailbox.conflict")  # an old master tells before it is on record, and again
        self.wait_in_sync()

    def levels(self):
        return [status(self.master(s)).get("format_level", 0) for s in USERS.values()]

    def emailids(self):
        c = self.m.imap("fred", member=self.frontends[1], mailbox="INBOX")
        try:
            return re.findall(rb"EMAILID \(([\w-]+)\)", b"\n".join(c.fetch("1:*", "(EMAILID)")[1]))
        finally:
            c.logout()

    def jmap_session(self):
        with contextlib.closing(Client(self.frontends[1], "fred")) as c:
            return c.http("GET", "/.well-known/jmap")

    def assert_jmap_shows_all_mail(self):
        wait_for(lambda: self.jmap_session().status == 200, "the user has an account id")
        ids = [i.decode() for i in self.emailids()]
        with contextlib.closing(Client(self.frontends[1], "fred")) as c:
            assert sorted(c.call("Email/query")["ids"]) == sorted(ids)
            emails = c.call("Email/get", ids=ids, properties=["subject", "keywords"])["list"]
        assert {e["id"]: e["subject"] for e in emails} == {i: str(n) for n, i in enumerate(ids)}
        assert all(e["keywords"] == {"$seen": True, "kept": True} for e in emails)

    def create_odd_folders(self):
        """The released version cannot open these."""
        c = self.m.imap("fred", member=self.frontends[1])
        try:
            return [c.create(name)[0] for name in ('"* Urgent"', '"5%"')]
        finally:
            c.logout()

    def dumps_equal(self):
        def dump(name):
            return subprocess.run([ROOST, "dump", "-C", self.m.members[name].config], capture_output=True, check=True).stdout
        for s, names in self.m.servers.items():
            wait_for(lambda names=names: len({dump(n) for n in names}) == 1, f"the members of {s} are the same")


@pytest.mark.parametrize("mupdate", ["last", "first"])
def test_murder_is_upgraded_while_it_is_used(mupdate):
    old = released.executable()
    u = Upgraded(old, ROOST if mupdate == "first" else old)
    try:
        u.use()
        if mupdate == "first":
            u.lose_directory()
        u.upgrade(u.master("backenda"), u.replica("backendb"))
        for _ in range(2):  # old masters of new replicas, and the other way round
            u.use()
            assert u.standbys() == []
            assert u.levels() == [0, 0]
            wait_for(lambda: u.status().count("at format level 0: ") == len(USERS), "the status names the old member of each server")
            assert u.create_odd_folders() == ["NO", "NO"]
            refusal = u.jmap_session()
            assert refusal.status == 503 and b"when all daemons are upgraded" in refusal.body
            for s in USERS.values():
                u.replace_replica(s)
            u.fail_over()
        u.use()
        u.dumps_equal()
        before = u.emailids()
        assert {i[:1] for i in before} == {b"E"}
        u.upgrade(*(d for d in u.m.members.values() if d.executable == old))
        wait_for(lambda: u.levels() == [FORMAT_LEVEL, FORMAT_LEVEL], "the format level is raised")
        wait_for(lambda: "format level" not in u.status(), "nobody holds it back")
        assert u.create_odd_folders() == ["OK", "OK"]
        u.use()
        after = u.emailids()
        assert after[:len(before)] == before and {i[:1] for i in after[len(before):]} == {b"S"}
        if mupdate == "last":
            u.m.mupdate.stop()
            u.m.mupdate.executable = ROOST
            u.m.mupdate.start()
        u.fail_over()
        u.use()
        assert u.emailids()[:len(after)] == after
        u.upgrade(u.frontends[0])
        u.assert_jmap_shows_all_mail()
        u.dumps_equal()
    finally:
        u.m.stop()
