"""A pair for tests that damage and repair journals."""
import subprocess

from roost import ROOST, Murder, agreed_master, status, wait_for


class Pair(Murder):
    def __init__(self, site=False, **limits):
        super().__init__(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, site=site,
                         limits={"journal_segment_size": "64K", "verify_rate": 0, **limits})
        for event in ("driver.entry.damaged", "imap.command.failed"):
            self.expect_event(event)

    def start(self):
        self.mupdate.start()
        for m in self.members.values():
            m.start()
        self.first = self.wait_in_sync()
        self.create_user("fred")
        return self

    def wait_in_sync(self):
        """Returns the master."""
        return self.members[wait_for(lambda: agreed_master([status(m) for m in self.members.values()], 2), "both are in sync", 60)]

    @property
    def replica(self):
        master = wait_for(self.master, "one is master")
        return next(m for m in self.members.values() if m is not master)

    def committed(self, member):
        """What MEMBER knows to be committed: in its index, not in its status, which is a tick behind."""
        r = subprocess.run([ROOST, "dump", "-C", member.config], capture_output=True, text=True, check=True)
        return int(r.stdout.splitlines()[1].split()[1])

    def fill(self, bodies):
        """Append BODIES, until the replica knows, too, that they are committed: before that it gives none of them to anybody."""
        c = self.imap("fred")
        for b in bodies:
            assert c.append("INBOX", None, None, b)[0] == "OK"
        c.select("INBOX")
        wait_for(lambda: len({self.committed(m) for m in self.members.values() if m.process}) == 1, "both have it")
        return c

    def is_whole(self, member):
        return subprocess.run([ROOST, "verify", "--rate", "0", "-C", member.config], capture_output=True, text=True).returncode == 0


def bodies(n):
    return [b"Subject: number %d\r\n\r\nbegin%d\r\n" % (i, i) + b"mail%d " % i * 300 + b"\r\n" for i in range(1, n + 1)]
