"""The archive of year.py: its S3 server, that server's faults, and the keys."""
import collections
import contextlib
import re
import secrets
import signal
from pathlib import Path

from s3 import S3Server
from seaweed import Seaweed

# Objects are uploaded, rewritten and deleted within seconds, so that this happens beside all other steps.
TIMING = {"archive_after_s": 1, "archive_grace_s": 2, "archive_cache_size": 0}


class Archive:
    faults = ("down", "slow", "hang", "full", "5xx", "expired", "lost")
    new_server = S3Server

    def __init__(self, directory):
        self.dir, self.server = Path(directory), self.new_server()
        self.keys, self.counts = [], collections.Counter()
        self.add_key()
        self.settings = {**self.server.settings, **TIMING, "archive_url": self.server.url("year"), "archive_key_file": self.dir / "archive.key"}

    def add_key(self):
        self.keys.insert(0, secrets.token_hex(32) + "\n")
        new = self.dir / "archive.key.new"
        new.touch(0o600)
        new.write_text("".join(self.keys))
        new.replace(self.dir / "archive.key")

    def switch(self, fault, is_on):
        if fault == "slow":
            self.server.delay = 0.2 if is_on else 0
        else:
            self.server.fault = fault if is_on else None

    @contextlib.contextmanager
    def failing(self, fault):
        self.counts[f"faults ({fault})"] += 1
        self.switch(fault, True)
        try:
            yield
        finally:
            self.switch(fault, False)

    def summary(self):
        logs = "".join(path.read_text(errors="replace") for path in self.dir.glob("log/backend*.log"))
        events = {"objects uploaded": "uploaded", "objects deleted": "deleting"}
        return {**{what: len(set(re.findall(rf"archive\.object\.{event} .*name=(\S+)", logs))) for what, event in events.items()},
                **dict(sorted(self.counts.items()))}


class SeaweedArchive(Archive):
    faults = ("down", "hang")
    new_server = Seaweed

    def switch(self, fault, is_on):
        if fault == "hang":
            self.server.process.send_signal(signal.SIGSTOP if is_on else signal.SIGCONT)
        elif is_on:
            self.server.kill()
        else:
            self.server.start()


ARCHIVES = {"s3": Archive, "seaweed": SeaweedArchive, "none": None}
