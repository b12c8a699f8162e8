"""What happens to the hosts of year.py: wrong clocks, full disks and damaged files."""
import contextlib
import os
import re
import subprocess
import types
from pathlib import Path

import schedule
from packed_mail import flip
from roost import ROOST, wait_for
from wrong_clock import Clock, has_faketime

PATIENCE = 900 if schedule.IS_ACTIVE else 90
DISK_SIZE = "4g"
# What members log while their disk is full or a file is damaged. An unused entry cannot be repaired once the partner has compacted it.
EVENTS = ("driver.turn.refused", "driver.follow.refused", "driver.sync.dropped", "driver.compaction.failed", "driver.checkpoint.failed", "store.index.no_room",
          "driver.entry.damaged", "driver.entry.not_mended", "driver.stream.unreadable", "store.body.damaged", "store.pack.damaged", "kv.store.damaged",
          "registry.copy.failed")


def mount(*words):
    return subprocess.run(["mount", *map(str, words)], capture_output=True).returncode == 0


def flip_text(paths, text):
    """Change the last byte of each TEXT in these files. Returns their number."""
    places = []
    for path in paths:
        with contextlib.suppress(FileNotFoundError):  # it was compacted meanwhile
            places += [(path, found.end() - 1) for found in re.finditer(re.escape(text.encode()), path.read_bytes())]
    for path, offset in places:
        with contextlib.suppress(FileNotFoundError):
            flip(path, offset)
    return len(places)


class Hosts:
    """The disks and clocks of the members of SITE. `disks` is empty where nothing can be mounted."""

    def __init__(self, site, members):
        self.site, self.has_clocks = site, has_faketime() and not schedule.IS_ACTIVE
        self.disks = {}
        for member in members:
            Path(site.dir, member).mkdir()
            if mount("-t", "tmpfs", "-o", f"size={DISK_SIZE},mode=700", "none", Path(site.dir, member)):
                self.disks[member] = Path(site.dir, member)
        for event in EVENTS:
            site.expect_event(event)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        """The disks are removed. Their files are kept beside them, in case the year has failed."""
        for path in self.disks.values():
            subprocess.run(["cp", "-a", path, f"{path}.kept"], check=False)
            subprocess.run(["umount", "-l", path], check=True)

    @contextlib.contextmanager
    def full_disk(self, member):
        usage = os.statvfs(self.disks[member])
        # A member may write between the two calls, and a file system cannot shrink below its content.
        for more in range(0, 1 << 30, 1 << 16):
            if mount("-o", f"remount,size={(usage.f_blocks - usage.f_bfree) * usage.f_frsize + more}", self.disks[member]):
                break
        try:
            yield
        finally:
            assert mount("-o", f"remount,size={DISK_SIZE}", self.disks[member])

    @contextlib.contextmanager
    def wrong_clock(self, member, seconds, is_master):
        """MEMBER is restarted, and its clock then jumps. It is corrected afterwards."""
        site, host = self.site, types.SimpleNamespace(directory=self.site.dir, name=member, executable=ROOST)
        clock = Clock(host)
        site.crash(member)
        site.down.remove(member)
        site.revive(member, host.executable)
        site.heal()
        server = site.own_status(member)["server"]
        if (site.wait_master(server) == member) != is_master:
            wait_for(lambda: [site.run("failover", server)], "the other member takes over", PATIENCE)
            site.heal()
        clock.set(seconds)
        wait_for(lambda: site.has_problem("expiry_waits"), "the status reports the clock", PATIENCE)
        try:
            yield
        finally:
            clock.set(0)
        wait_for(lambda: not site.has_problem("expiry_waits"), "the clocks agree again", PATIENCE)

    def files(self, member, pattern):
        return sorted(Path(self.site.dir, member).glob(f"mail*/{pattern}"))

    def damage_mail(self, member, subject):
        """A message in the journal, or else one in a pack. The member has repaired it when this returns."""
        if not flip_text(self.files(member, "journal/*.seg"), f"text of {subject}\r"):
            for pack in self.files(member, "journal/packs/*.pack")[-1:]:
                with contextlib.suppress(FileNotFoundError):
                    flip(pack, self.site.rng.randrange(pack.stat().st_size))

        def is_intact():
            check = self.site.begin_at(member, "verify")
            if "`roost compact` removes" in str(check.communicate(timeout=PATIENCE)):
                self.site.begin_at(member, "compact").communicate(timeout=PATIENCE)
            return check.returncode == 0
        wait_for(is_intact, f"{member} has repaired the damage that `roost verify` finds", PATIENCE)

    def damage_index(self, member, mailbox):
        """A member ends when it reads the record, and is started again as by systemd. The operator then removes the old file,
        unless an erasure has done that."""
        site, log = self.site, Path(self.site.dir, "log", f"{member}.log")
        site.crash(member)
        rebuilds = log.read_bytes().count(b"store.index.rebuilding")
        is_damaged = flip_text(self.files(member, "index/data.mdb"), mailbox)

        def has_rebuilt():
            if member in site.down or site.own[member].poll() is not None:
                site.down = [name for name in site.down if name != member]
                site.revive(member)
            if log.read_bytes().count(b"store.index.rebuilding") > rebuilds and (page := site.own_status(member)):
                return page.get("damaged_files") or not self.files(member, "index/data.mdb.damaged")
            site.begin_at(member, "verify").communicate(timeout=PATIENCE)
            return False
        if not is_damaged:
            return
        wait_for(has_rebuilt, f"{member} has rebuilt its index", PATIENCE)
        for path in self.files(member, "index/data.mdb.damaged"):
            assert site.has_problem("file_damaged") or not path.exists()
            path.unlink(missing_ok=True)
