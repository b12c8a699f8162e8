"""An asynchronous pair whose replication link can be interrupted."""
import json
import os

from local import Lmtp
from relay import Gate
from roost import Administered, Murder, agreed_master, http, wait_for

LEASE_MS = 4000


class Pair(Administered):
    """Two members; each calls the other through a gate."""

    def __init__(self, mode="async", users=("fred", "mary"), site=False):
        gates = [Gate(), Gate()]  # their ports are taken before others are chosen
        self.m = Murder(users=users, backends={"backenda": ["backenda1", "backenda2"]},
                        limits={"lease_ms": LEASE_MS, "sync_mode": mode, "log_level": "info", "journal_segment_size": "1M"}, site=site)
        self.members, self.config = dict(self.m.members), self.m.config
        self.gates = dict(zip(self.members, gates))
        for n, d in self.members.items():
            self.gates[n].target = int(d.values["sync_listen"].rsplit(":", 1)[1])
        peers = " ".join(f"{n}=127.0.0.1:{g.port}" for n, g in self.gates.items())
        for d in self.members.values():
            d.values["sync_peers"] = peers
        self.one, self.two = self.members.values()

    def __enter__(self):
        try:
            self.m.mupdate.start()
            self.one.start()
            wait_for(lambda: self.m.imap("admin"), "the first serves").logout()
            self.two.start()
            self.wait_in_sync(self.one, self.two)
        except BaseException as e:
            self.__exit__(type(e), e, None)
            raise
        return self

    def __exit__(self, kind, value, trace):
        try:
            if kind is None:
                self.m.stop()
            else:
                for d in [*self.members.values(), self.m.mupdate]:
                    print("---", d.name)
                    print(d.tail(40) if os.path.exists(d.log) else "")
                    if d.process:
                        d.kill()
        finally:
            for g in self.gates.values():
                g.close()

    def status(self, d):
        code, body = http(f"127.0.0.1:{d.admin}", "/status.json")
        return json.loads(body) if code == 200 else {}

    def wait_in_sync(self, *members, timeout=60):
        def same():
            states = [self.status(d) for d in members]
            return agreed_master(states, 2) and len({s["applied"] for s in states} | {d.applied() for d in members}) == 1
        wait_for(same, "in sync", timeout)

    def wait_salvaged(self, holder, kept, timeout=60, master=None):
        """The master (MASTER, or who is not HOLDER) has taken HOLDER in, so that what it had alone is put aside, and then nothing but KEPT
        items is left of it. Status pages may be of before that: the master's of when the other was it, and HOLDER's of before it put anything
        aside, when the files are there."""
        other = self.two if holder is self.one else self.one
        name = (master or other).name

        def done():
            master = self.status(other)
            is_held = held_files(holder) != []
            s = self.status(holder)
            return (master.get("master") == s.get("master") == name and master.get("epoch") == s.get("epoch")
                    and len(master.get("in_sync", "").split()) == 2 and is_held == (kept > 0) and s.get("salvage_pending") == 0
                    and s.get("salvage_kept") == kept)
        try:
            wait_for(done, f"salvaged, {kept} kept", timeout)
        except AssertionError as e:
            raise AssertionError(f"{e}: {self.status(holder)}") from None

    def cut(self):
        for g in self.gates.values():
            g.is_shut = True

    def heal(self):
        for g in self.gates.values():
            g.open_again()

    def take_over(self, new, old):
        """The old master dies, cut off; the new one takes over without what the old one has alone."""
        old.kill()
        self.heal()
        wait_for(lambda: self.status(new).get("role") == "master", "the other takes over", 30)

    def lmtp(self, d):
        return Lmtp(f"127.0.0.1:{d.lmtp}")

    def imap(self, d, user, mailbox="INBOX"):
        return self.m.imap(user, member=d, mailbox=mailbox)

    def settle(self):
        """Everything is the same, sound, and known to the directory."""
        self.wait_in_sync(self.one, self.two)

        def same():
            dumps = [self.roost(d, "dump").stdout for d in (self.one, self.two)]
            return dumps[0] if dumps[0] == dumps[1] else None
        dump = wait_for(same, "the dumps are equal", 20)
        for d in (self.one, self.two):
            assert self.roost(d, "verify").stdout.splitlines()[-1].startswith("ok"), d.name
        master = next(d for d in (self.one, self.two) if self.status(d)["role"] == "master")
        self.roost(master, "mailbox", "check")
        return dump


def message(mark, size=200):
    return f"Subject: {mark}\r\nX-Roost-Test: {mark}\r\n\r\n{'x' * size}\r\n".encode()


def held_files(d):
    path = d.values["partition-default"] + "/salvage"
    return sorted(os.listdir(path)) if os.path.isdir(path) else []
