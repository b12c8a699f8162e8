"""A server on small disks, and mail that fills them."""
import json
import os
import random

from local import Lmtp
from roost import Murder, http, wait_for


def incompressible(lines, seed=1):
    """A message that packing does not shrink. Small ones need different seeds, because they are compressed together."""
    noise = random.Random(seed).randbytes(76 * lines).translate(bytes.maketrans(b"\0\r\n.", b"abcd"))
    return b"Subject: large\r\n\r\n" + b"".join(noise[at:at + 76] + b"\r\n" for at in range(0, len(noise), 76))


LARGE = incompressible(2600)
LIMITS = {"log_level": "info", "journal_segment_size": "1M", "journal_checkpoint": "2M", "journal_keep": "1M"}


def leave(disk, octets):
    """Fill DISK until only OCTETS are free. With None, it is not filled."""
    def filled():
        v = os.statvfs(str(disk))
        if octets is not None and v.f_bavail * v.f_frsize > octets:
            try:
                os.posix_fallocate(f.fileno(), 0, v.f_bavail * v.f_frsize - octets)
            except OSError:  # the member has taken some meanwhile
                return False
        return True
    with open(f"{disk}/ballast", "wb") as f:
        wait_for(filled, "the disk is filled")


class Server:
    """One server of COUNT members, whose partitions are on DISKS, if there are any. A limit that is None keeps its default."""

    def __init__(self, count, disks=(), site=False, **limits):
        names = ["backenda1", "backenda2"][:count]
        self.m = Murder(users=["fred"], backends={"backenda": names}, limits={**LIMITS, **limits}, site=site)
        for daemon in self.m.mupdate, *self.m.members.values():
            daemon.values = {key: value for key, value in daemon.values.items() if value is not None}
        self.m.expect_event("driver.turn.refused")
        self.m.expect_event("driver.compaction.failed")
        for member, disk in zip(self.m.members.values(), disks):
            member.values["partition-default"] = f"{disk}/mail"
        if count == 2:
            self.m.start_pair()
        else:
            self.m.start()
            self.m.create_user("fred")

    def __enter__(self):
        return self

    def __exit__(self, failure, *rest):
        if failure:
            for d in [*self.m.members.values(), self.m.mupdate]:
                if d.process:
                    d.kill()
        else:
            self.m.stop()

    def deliver(self, message, most=1):
        """Until it is refused. How many were taken, and the last answer."""
        c = Lmtp(f"127.0.0.1:{self.m.first.lmtp}")
        for i in range(most):
            code, text = c.deliver("s@example.org", ["fred"], message)[0]
            if code != 250:
                break
        c.close()
        return i, code, text

    def problems(self):
        return json.loads(http(f"127.0.0.1:{self.m.first.admin}", "/status.json")[1])["problems"]

    def takes(self, message):
        return self.deliver(message)[1] == 250


def use_up(s, message, most):
    count, code, text = s.deliver(message, most)
    assert code == 452 and count > 10, (count, code, text)
    return count
