"""A mupdate server and the masters of three others, which are the test: mailboxes move from one to another, and none has any mail."""
import re

from mupdate import Mupdate, state
from roost import Murder, Raw, wait_for

SERVERS = ["backenda", "backendb", "backendc"]


class Moving:
    """A mupdate server, the masters of three others, and an administrator."""

    def __init__(self):
        self.m = Murder(users=["fred"], backends={s: [s + "1"] for s in SERVERS}, site=False)
        self.m.why_no_site = "its masters are scripted"
        self.m.mupdate.start()
        self.connect()

    def connect(self, level="4"):
        wait_for(lambda: Raw(self.m.mupdate_port).close() or True, "it listens")
        self.a, self.b, self.c = (self.join(s, level) for s in SERVERS)
        self.admin = Mupdate(self.m, "admin")

    def join(self, name, level="4", services=""):
        c = Mupdate(self.m, name, name + "1")
        c.told = c.ok("XSERVE", name, name + "1", "imap=127.0.0.1:1 sync=127.0.0.1:2" + services, "0", "", "", f"level={level}")
        while not any(re.match(rf'\* XSERVER "{name}" "\d+" "{name}1"', line) for line in c.told):
            c.told.append(c.record())
        return c

    def close(self):
        for c in self.a, self.b, self.c, self.admin:
            c.close()

    def restart(self):
        self.close()
        self.m.mupdate.kill()
        self.m.mupdate.start()
        self.connect()

    def begin(self, name="user.fred", options="move=backendb"):
        done = self.admin.do("XUSER", name, name, options)[1]
        return re.fullmatch(r'OK "([0-9a-f]{16})"', done)[1] if done.startswith("OK") else done

    def moves(self):
        """What who connects now is told: each move's fields behind its id."""
        c = Mupdate(self.m, "admin")
        lines = c.ok("XWATCH", "4")
        c.close()
        assert '* XUSERS' in lines
        return [re.findall(r'"([^"]*)"', line)[1:] for line in lines if line.startswith("* XUSERMOVE ")]

    def where(self, *names):
        return [state(self.admin, n)[1] for n in names]

    def master(self, server):
        return {"backenda": self.a, "backendb": self.b, "backendc": self.c}[server]

    def carry_out(self):
        """What the servers do for the moves that are open."""
        c = Mupdate(self.m, "admin")
        jobs = [re.findall(r'"([^"]*)"', line) for line in c.ok("XWATCH", "4") if line.startswith("* XUSERMOVE ")]
        c.close()
        for job, name, source, target, *_ in jobs:
            self.master(target).ok("XUSERMOVED", name, job, "1", "1", target + "!default")
            for server in target, source:
                self.master(server).ok("XUSERDONE", name, job, server)
        return len(jobs)
