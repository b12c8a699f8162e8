"""A cluster for tests of backup, restore and undelete."""
import re
import subprocess

from imap_commands import must
from roost import ROOST, Murder, agreed_master, status, wait_for, wait_for_level


class World:
    """A pair and a server of one member, each with a user; and an administrator's configuration."""

    def __init__(self, sieve=False, users=("fred", "bob"), partitions=(), **limits):
        self.m = Murder(users=users, backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, limits=limits,
                        sieve=sieve, partitions=partitions)
        self.m.mupdate.start()
        for name in "backenda1", "backendb1", "backenda2":  # the first of a server is its master
            self.m.members[name].start()
            if name != "backenda2":
                wait_for(lambda name=name: self.m.is_master(name), f"{name} serves")
        wait_for_level(self.m)
        self.front = self.m.add_frontend()
        if self.m.is_restricted:
            wait_for_first_erasure(self.m)
        self.admin = self.at("admin")
        must(self.admin, "CREATE user/fred backenda")
        must(self.admin, "CREATE user/bob backendb")
        self.config = self.m.config

    def at(self, user, frontend=None):
        return self.m.raw((frontend or self.front).imap).login(user)

    def undelete(self, *args, rc=0):
        r = subprocess.run([ROOST, "undelete", *args, "-C", self.config], capture_output=True, text=True, timeout=120)
        assert r.returncode == rc, (args, r.stdout, r.stderr)
        return r.stdout if rc == 0 else r.stderr


def wait_for_first_erasure(m, frontend=None):
    """The encryption of a new site's credentials ends with an erasure, which packs the mail that has arrived by then."""
    version = wait_for(lambda: status(frontend or m.frontends[0])["login_process"]["sealing"]["converted"], "the credentials are encrypted")
    for member in m.members.values():
        wait_for(lambda: status(member)["purge_erased"] >= version, f"{member.name} has erased the earlier records")


def fill(c, name, count=1):
    must(c, f"CREATE {name}")
    for i in range(count):
        text = f"Subject: {name} {i}\r\n\r\ntext\r\n"
        must(c, f"APPEND {name} (\\Flagged) {{{len(text)}+}}\r\n{text}")


def count_of(c, name):
    return wait_for(lambda: re.search(r"MESSAGES (\d+)", "".join(c.cmd(f"STATUS {name} (MESSAGES)")[0])), f"{name} is known")[1]


def master(w):
    pair = [w.m.members[name] for name in w.m.servers["backenda"]]
    return wait_for(lambda: agreed_master([status(d) for d in pair], len(pair)) and w.m.in_sync_master("backenda"), "the pair is in sync")
