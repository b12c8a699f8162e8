"""The two servers of bench/day. Each has all its files and logs on a disk of its own, and both have the same certificate and password hash."""
import abc
import collections
import contextlib
import os
import pathlib
import re
import tempfile
import time
from typing import Iterator
from unittest import mock

import dovecot
import installed
import layout
from cold_disk import Disk, run
from roost import PASSWORD, Murder, free_port, scram_line, status, wait_for

TEST_SETTINGS = "log_level", "loops", "index_map_size", "login_delay_ms"  # which the tests change from their defaults


def make_certificate(directory: str) -> tuple[str, str]:
    """Its key is of the kind that `roost setup` makes."""
    certificate, key = f"{directory}/certificate.pem", f"{directory}/key.pem"
    run("openssl", "genpkey", "-quiet", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", key)
    run("openssl", "req", "-x509", "-days", 2, "-subj", "/CN=localhost", "-key", key, "-out", certificate)
    return certificate, key


def family(pid: int) -> Iterator[int]:
    """The process and its descendants."""
    yield pid
    with contextlib.suppress(OSError):  # it has ended
        for children in pathlib.Path(f"/proc/{pid}/task").glob("*/children"):
            for child in children.read_text().split():
                yield from family(int(child))


class Server(abc.ABC):
    name: str

    def __init__(self, disk: Disk) -> None:
        self.disk, self.imaps, self.lmtp = disk, free_port(), free_port()

    @abc.abstractmethod
    def create(self) -> None:
        """The first start, which creates the users."""

    @abc.abstractmethod
    def resume(self) -> None:
        """A later start."""

    @abc.abstractmethod
    def halt(self) -> None:
        """Ends the processes and keeps the files."""

    @abc.abstractmethod
    def daemons(self) -> dict[str, int]:
        """The processes from which all others descend, by name."""

    @abc.abstractmethod
    def tidy(self) -> None:
        """Does the work that new mail leaves for later."""

    def processes(self) -> Iterator[tuple[str, pathlib.Path]]:
        return ((name, pathlib.Path(f"/proc/{pid}")) for name, top in self.daemons().items() for pid in family(top))

    def processor_seconds(self) -> float:
        """Includes threads and children that have ended."""
        total = 0.0
        for _, process in self.processes():
            with contextlib.suppress(OSError):
                of_children = (process / "stat").read_text().rpartition(") ")[2].split()[13:15]
                own = time.clock_gettime(~int(process.name) << 3 | 2)  # the result of clock_getcpuclockid(3)
                total += own + sum(map(int, of_children)) / os.sysconf("SC_CLK_TCK")
        return total

    def private_bytes(self) -> collections.Counter[str]:
        """Memory without a file behind it, by daemon. A page that several processes share counts once."""
        sizes: collections.Counter[str] = collections.Counter()
        for name, process in self.processes():
            with contextlib.suppress(OSError):
                sizes[name] += 1024 * sum(map(int, re.findall(r"(?:Pss_Anon|Pss_Shmem|SwapPss): +(\d+)", (process / "smaps_rollup").read_text())))
        return sizes

    def threads(self) -> dict[str, tuple[str, int, int]]:
        """The name, the nanoseconds and the wake-ups of each thread, by its id."""
        found = {}
        for name, process in self.processes():
            with contextlib.suppress(OSError):
                for task in process.glob("task/*"):
                    facts = dict(line.split(":", 1) for line in (task / "status").read_text().splitlines())
                    nanoseconds = int((task / "schedstat").read_text().split()[0])
                    found[task.name] = f"{name} {facts['Name'].strip()}", nanoseconds, int(facts["voluntary_ctxt_switches"])
        return found

    def bytes_written(self) -> int:
        self.disk.sync()
        return self.disk.counts().bytes_written


class Roost(Server):
    """A mupdate server, one member and a frontend with its login process, with the default settings."""
    name = "Roost"

    def __init__(self, disk: Disk, users: list[str], certificate: tuple[str, str], executable: str) -> None:
        super().__init__(disk)
        self.users, self.certificate, self.executable = users, certificate, executable
        tempfile.tempdir = str(disk.path)
        self.murder = Murder(users=users, notes_logins=True, separated=layout.has_login_command(executable))
        self.member = self.murder.first
        self.all = [self.murder.mupdate, self.member]
        for daemon in self.all:
            daemon.executable = executable

    def create(self) -> None:
        self.murder.start()
        for user in self.users:
            self.murder.create_user(user)
        settings = {"tls_server_cert": self.certificate[0], "tls_server_key": self.certificate[1],
                    "imaps_listen": f"127.0.0.1:{self.imaps}", "lmtp_listen": f"127.0.0.1:{self.lmtp}"}
        self.all.append(self.murder.add_frontend(settings, self.executable))

    def resume(self) -> None:
        for daemon in self.all:
            daemon.values = {key: value for key, value in daemon.values.items() if key not in TEST_SETTINGS}
            with mock.patch.dict(os.environ, {**installed.environment(), **os.environ}):
                daemon.start()
        wait_for(lambda: all(status(daemon)["ready"] for daemon in self.all[1:]), "Roost serves", 120)

    def halt(self) -> None:
        if any(codes := [daemon.stop(120) for daemon in reversed(self.all)]):
            raise SystemExit(f"day: Roost's daemons ended with {codes}:\n{self.member.tail()}")

    def daemons(self) -> dict[str, int]:
        return {d.role: d.process.pid for daemon in self.all for d in daemon.daemons()}

    def tidy(self) -> None:
        wait_for(lambda: status(self.member)["search_lag"] == 0, "Roost has indexed all mail", 3600, pause=1)
        run(self.executable, "compact", "-C", self.member.config)


class Dovecot(Server):
    """It reuses its processes, and keeps no more spare ones than this load needs."""
    name = "Dovecot"

    def __init__(self, disk: Disk, users: list[str], certificate: tuple[str, str], hibernate: int, is_plain: bool) -> None:
        super().__init__(disk)
        scram = ",".join(re.split(r"[$:]", scram_line("", PASSWORD).strip())[2:])
        self.peer = dovecot.Dovecot(str(disk.path / "dovecot"), users, free_port(), self.lmtp, self.imaps, certificate, hibernate,
                                    compresses=True, storage="mdbox", spare=1, lmtp_spare=1,
                                    password="{PLAIN}" + PASSWORD if is_plain else "{SCRAM-SHA-256}" + scram)

    def create(self) -> None:
        self.peer.start()

    def resume(self) -> None:
        self.peer.resume()

    def halt(self) -> None:
        self.peer.halt()

    def daemons(self) -> dict[str, int]:
        return {"dovecot": self.peer.process.pid}

    def tidy(self) -> None:
        """It compresses on delivery, has no search index, and has nothing to purge, because the day deletes no mail."""
