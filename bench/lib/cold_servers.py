"""Roost and its peers behind one interface, each with its mail on a disk of its own."""
import abc
import collections
import contextlib
import pathlib
import subprocess
import time
from typing import Iterator

import cold_cache
import cyrus
import dovecot
import layout
from cold_disk import Disk
from roost import PASSWORD, Murder, free_port, processor_time, status, wait_for

# The scrubber's reads would count as a task's.
SETTINGS = {"verify_rate": "0", "log_level": "info", "index_map_size": "8G"}


class Server(abc.ABC):
    name: str
    password = "pw"
    KINDS: dict[str, str]  # of files, by a pattern of their paths; the first match counts

    def __init__(self, disk: Disk) -> None:
        self.disk, self.imap, self.lmtp = disk, free_port(), free_port()
        self.files: set[str] = set()
        self.kept: dict[str, set[int]] = {}  # the pages that empty_caches() could not evict, such as locked ones

    @abc.abstractmethod
    def create(self) -> None:
        """The first start, which creates the users."""

    @abc.abstractmethod
    def resume(self) -> None:
        """A later start."""

    @abc.abstractmethod
    def halt(self) -> None:
        """Ends the processes and keeps the files."""

    def settle(self, quiet_s: float = 1, delivered: int = 0) -> None:
        """Waits for the end of background work."""
        self.disk.sync()

    def empty_caches(self) -> None:
        """Evicts the pages that the start has read."""
        self.disk.sync()
        cold_cache.evict([*self.files, self.disk.device])

    @contextlib.contextmanager
    def running(self, is_slow: bool = False) -> Iterator[None]:
        """New processes on a newly mounted disk."""
        with self.disk.mounted(is_slow):
            try:
                self.resume() if self.files else self.create()
                yield
            finally:
                self.halt()
            self.files = {str(path) for path in self.disk.path.rglob("*") if path.is_file()}

    def space(self) -> dict[str, int]:
        """Bytes on disk, by kind of file."""
        kinds: collections.Counter[str] = collections.Counter()
        for path, size in self.disk.allocated().items():
            kinds[next((kind for pattern, kind in self.KINDS.items() if path.match(pattern)), "other")] += size
        return dict(kinds)


class Roost(Server):
    name, password = "Roost", PASSWORD
    KINDS = {"*.pack": "messages", "*.sum": "summaries", "catalog/*": "catalog", "*.seg": "journal", "*.starts": "journal", "*.ckp": "checkpoints",
             "index/*": "index", "search/*": "search index", "journal/reserve": "reserves", "journal/spare": "reserves"}

    def __init__(self, disk: Disk, users: list[str], executable: str, settings: dict[str, str], site: bool = False) -> None:
        """SITE: it has a new site's rules, for a caller that adds a frontend."""
        super().__init__(disk)
        self.users = users
        self.murder = Murder(users=users, notes_logins=True, limits={**SETTINGS, "partition-default": f"{disk.path}/roost", **settings},
                             separated=layout.has_login_command(executable), site=site, setup=executable)
        self.member = self.murder.first
        self.member.executable = self.murder.mupdate.executable = executable
        self.imap, self.lmtp = self.member.imap, self.member.lmtp

    def create(self) -> None:
        self.murder.start()
        for user in self.users:
            self.murder.create_user(user)

    def resume(self) -> None:
        self.murder.mupdate.start()
        self.member.start()
        wait_for(lambda: self.murder.is_master(self.member.name) and status(self.member)["ready"], "Roost serves", 120)

    def halt(self) -> None:
        codes = [daemon.stop(120) for daemon in (self.member, self.murder.mupdate)]
        if any(codes):
            raise SystemExit(f"cold: Roost's daemons ended with {codes}:\n{self.member.tail()}")

    def is_quiet_for(self, seconds: float) -> bool:
        """On a busy host, a thread with work may get little processor time, so the threads' states count too."""
        counts, used = self.disk.counts(), processor_time(self.member)
        waiting = 0
        for _ in range(10):
            time.sleep(seconds / 10)
            stats = pathlib.Path(f"/proc/{self.member.process.pid}/task").glob("*/stat")
            waiting += any(stat.read_text().rpartition(") ")[2][0] in "RD" for stat in stats)
        return waiting < 8 and self.disk.counts().reads == counts.reads and processor_time(self.member) - used < seconds / 50

    def settle(self, quiet_s: float = 1, delivered: int = 0) -> None:
        wait_for(lambda: status(self.member).get("search_texts", delivered) >= delivered, "Roost has indexed all mail", 3600)
        wait_for(lambda: self.is_quiet_for(quiet_s), "Roost is idle", 3600)
        self.disk.sync()

    def cached(self) -> dict[str, set[int]]:
        found = cold_cache.cached(self.files | cold_cache.files_in_use(self.member.process.pid, self.disk.path))
        return {path: {page for pages in ranges for page in pages} for path, ranges in found.items()}

    def newly_cached(self) -> dict[str, set[int]]:
        return {path: new for path, pages in self.cached().items() if (new := pages - self.kept.get(path, set()))}

    def empty_caches(self) -> None:
        (self.disk.path / "roost/index/data.mdb").read_bytes()  # background work after a start reads single pages, which takes minutes on the slow disk
        self.settle()
        if any(path.endswith((".pack", ".sum")) for path in self.cached()):
            print("warning: Roost has read packs after its start and may have kept their blocks, so its figures may be too low")
        for _ in range(3):
            self.disk.sync()
            cold_cache.page_out(self.member.process.pid, self.disk.path)
            cold_cache.evict([*self.files, *cold_cache.files_in_use(self.member.process.pid, self.disk.path), self.disk.device])
        self.kept = self.cached()

    def can_compact(self) -> bool:
        return subprocess.run([self.member.executable, "compact", "--help"], capture_output=True, check=False).returncode == 0

    def compact(self) -> None:
        subprocess.run([self.member.executable, "compact", "-C", self.member.config], stdout=subprocess.DEVNULL, check=True)


class Dovecot(Server):
    name = "Dovecot"
    KINDS = {"m.*": "messages", "dovecot.index.cache": "summaries", "dovecot.*": "index"}

    def __init__(self, disk: Disk, users: list[str], directory: pathlib.Path) -> None:
        super().__init__(disk)
        self.peer = dovecot.Dovecot(str(directory / "dovecot"), users, self.imap, self.lmtp, compresses=True, storage="mdbox",
                                    spool=str(disk.path / "dovecot"), spare=34)

    def create(self) -> None:
        self.peer.start()

    def resume(self) -> None:
        self.peer.resume()
        self.settle()

    def halt(self) -> None:
        self.peer.halt()

    def settle(self, quiet_s: float = 1, delivered: int = 0) -> None:
        wait_for(lambda: len(self.peer.pids()) > self.peer.spare + 32, "Dovecot has started its spare processes", 120)
        self.disk.sync()


class Cyrus(Server):
    name = "Cyrus"
    KINDS = {"*[0-9].": "messages", "cyrus.cache": "summaries", "cyrus.*": "index"}

    def __init__(self, disk: Disk, users: list[str]) -> None:
        super().__init__(disk)
        self.peer = cyrus.Cyrus(str(disk.path / "cyrus"), users, self.imap, self.lmtp)

    def create(self) -> None:
        self.peer.start()

    def resume(self) -> None:
        self.peer.resume()

    def halt(self) -> None:
        self.peer.halt()
