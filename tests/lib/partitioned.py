"""A server with several partitions and a user on each, which remembers the mail that it has acknowledged."""
import collections
import contextlib
import itertools
import re
import shutil
import threading

import disk
from local import Lmtp, Refused
from roost import Daemon, Murder, agreed_master, metrics_of, status, wait_for
from tools import run_on

HOMES = {"fred": "default", "bob": "two", "mary": "three"}


def metric(d, name, partition):
    label = "" if partition == "default" else f'{{partition="{partition}"}}'
    lines = metrics_of(d).splitlines()
    return int(dict(line.rsplit(" ", 1) for line in lines)[name + label])


def said(d):
    """What its newest process has logged."""
    return d.text().encode()[d.said:].decode()


def take_disk(d, partition, label):
    """A copy of it."""
    path = d.values["partition-" + partition]
    shutil.rmtree(f"{path}.{label}", ignore_errors=True)
    return shutil.copytree(path, f"{path}.{label}", ignore=shutil.ignore_patterns("*.sock"))


def put_disk(d, partition, copy):
    """COPY in its place; None: an empty one."""
    path = d.values["partition-" + partition]
    shutil.rmtree(path)
    if copy:
        shutil.copytree(copy, path)


def start_on_faulty_disk(d, partition, monkeypatch):
    faulty = disk.Disk(d.values["partition-" + partition])
    with monkeypatch.context() as patch:
        for key, value in faulty.environment().items():
            patch.setenv(key, value)
        d.start()
    return faulty


class Server(Murder):
    def __init__(self, count=2, partitions=("two", "three"), site=False, **limits):
        super().__init__(users=HOMES, backends={"backenda": [f"backenda{i + 1}" for i in range(count)]}, partitions=partitions, site=site,
                         limits={"log_level": "info", "lease_ms": 500, "journal_segment_size": "1M", "index_map_size": "64M", **limits})
        self.acknowledged, self.marks = {}, itertools.count()

    def begin(self):
        self.mupdate.start()
        self.all_in_sync()
        self.place_users()
        return self

    def place_users(self):
        self.wait_until_ready()
        for user, home in HOMES.items():
            if "partition-" + home in self.master().values and user not in self.acknowledged:
                with self.imap("admin", member=self.master()) as c:
                    typ, text = c._simple_command("CREATE", "user/" + user, home)
                assert typ == "OK", text
                self.acknowledged[user] = []
        self.deliver()

    def master(self):
        return wait_for(super().master, "a master")

    def all_in_sync(self):
        """Start the members that are down. All of them, the master first."""
        members = list(self.members.values())
        for d in members:
            if d.process is None:
                d.start()
        master = wait_for(lambda: agreed_master([status(d) for d in members], len(members)) and self.in_sync_master(), "all are in sync")
        return sorted(members, key=lambda d: d is not master)

    def offer(self, d, user, lines=1):
        """The code of its answer; 0: none. A connection that is made just as the process is killed may never hear of that."""
        mark = next(self.marks)
        try:
            with contextlib.closing(Lmtp(f"127.0.0.1:{d.lmtp}", timeout=5)) as c:
                code = c.deliver("s@example.org", [user], b"Subject: %d\r\n\r\n" % mark + (b"x" * 98 + b"\r\n") * lines)[0][0]
        except (OSError, EOFError, Refused):
            return 0
        if code == 250:
            self.acknowledged[user].append(mark)
        return code

    def deliver(self, users=None, lines=1):
        for user in users or self.acknowledged:
            wait_for(lambda: self.offer(self.master(), user, lines) == 250, f"mail for {user} is taken")

    @contextlib.contextmanager
    def load(self):
        """Mail for each user is offered to each member, whatever its role."""
        def send(user):
            for d in itertools.cycle(self.members.values()):
                if over.wait(0.003):
                    return
                self.offer(d, user)
        over = threading.Event()
        senders = [threading.Thread(target=send, args=(user,)) for user in self.acknowledged]
        for s in senders:
            s.start()
        try:
            self.mail_flows()
            yield
            self.mail_flows()
        finally:
            over.set()
            for s in senders:
                s.join()

    def mail_flows(self):
        before = {user: len(marks) for user, marks in self.acknowledged.items()}
        wait_for(lambda: all(len(self.acknowledged[user]) > n + 3 for user, n in before.items()), "mail flows to all partitions")

    def counts(self, user):
        with self.imap(user, member=self.master()) as c:
            c.select("INBOX")
            rows = c.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (Subject)])")[1]
        return collections.Counter(int(re.search(rb"\d+", row[1])[0]) for row in rows if isinstance(row, tuple))

    def check(self):
        """The master has each acknowledged message once."""
        for user, marks in self.acknowledged.items():
            counts = wait_for(lambda: self.counts(user), f"{user} has mail")
            assert {mark: counts[mark] for mark in marks if counts[mark] != 1} == {}, user

    def leave_alone(self, d):
        """Until D is all of the in-sync set, and has mail that no other has."""
        for other in self.all_in_sync():
            if other is not d:
                assert other.stop() == 0
        self.deliver()
        wait_for(lambda: status(d)["in_sync"] == d.name, "it is alone")
        self.check()

    def refusal(self, d):
        """What D says as it ends without having served."""
        assert d.start().process.wait(30) > 0, d.tail()
        d.process = None
        assert "driver.serving.began" not in said(d)
        self.expected.update(re.findall(r"(?m)^\S+ error (\S+)", said(d)))
        return said(d)


def admin(s, *words, status=0):
    """With a member's configuration and the administrator's account."""
    tool = Daemon(s.dir, "backend", "admin", {**s.first.values, "mupdate_authname": "admin"})
    tool.write()
    return run_on(tool, *words, status=status)


def homes(s):
    return dict(re.findall(r"(?m)^(\w+) +backenda(?: +\S+){3} +(default\S*)", admin(s, "user", "list")))
