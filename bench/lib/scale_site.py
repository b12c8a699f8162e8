"""The murder of bench/scale: a mupdate server, a frontend and a pair whose second member runs only for snapshot and failover. Times are in ms."""
import contextlib
import os
import re
import shutil
import signal
import statistics
import subprocess
import time
from typing import Any, Callable

from local import Lmtp
from roost import Murder, Raw, free_port, http, status, wait_for

PATIENCE_S = 1800
NEVER = "16384G"  # of journal: a checkpoint is written only when it is measured


def timed(work: Callable[[], Any], repeat: int = 1) -> float:
    times = []
    for _ in range(repeat):
        begun = time.perf_counter()
        work()
        times.append((time.perf_counter() - begun) * 1000)
    return statistics.median(times)


def ask(c: Raw, command: str | bytes) -> list[str]:
    lines, done = c.cmd(command)
    if not done.startswith("OK"):
        raise SystemExit(f"bench: {command[:60]!r}: {done}")
    return lines


def login(daemon: Any, user: str = "fred") -> Raw:
    return Raw(daemon.imap, PATIENCE_S).login(user)


def until(daemon: Any, condition: Callable[[], Any], what: str) -> Any:
    def look() -> Any:
        if daemon.process.poll() is not None:
            raise SystemExit(f"bench: {daemon.name} has ended:\n{daemon.tail(5)}")
        return condition()
    return wait_for(look, what, PATIENCE_S)


def logged(daemon: Any, pattern: str, offset: int) -> re.Match:
    """Wait for a line behind OFFSET of its log."""
    def find() -> re.Match | None:
        with open(daemon.log, errors="replace") as f:
            f.seek(offset)
            return re.search(pattern + ".*\n", f.read())
    return until(daemon, find, pattern)


def kilobytes(path: str, key: str) -> int:
    with open(path) as f:
        return next(int(line.split()[1]) for line in f if line.startswith(key + ":"))


def private_mb(daemon: Any) -> float:
    return kilobytes(f"/proc/{daemon.process.pid}/status", "RssAnon") * 1024 / 1e6


def disk_mb(path: str) -> float:
    total = 0
    for top, _, names in os.walk(path):
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # the daemons are running
                total += os.stat(f"{top}/{name}").st_blocks * 512
    return total / 1e6


class Site(Murder):
    VALUES = {"log_level": "info", "index_map_size": "256G", "max_connections": "1M", "max_connections_per_user": "0"}

    def __init__(self) -> None:
        super().__init__(backends={"backenda": ["backenda1", "backenda2"]}, limits={**self.VALUES, "copy_rate": 0, "journal_checkpoint": NEVER})
        self.mupdate.values.update(self.VALUES)
        self.second = self.members["backenda2"]
        self.second.values["search_index"] = "no"  # it would begin one at each size
        self.partition = self.first.values["partition-default"]
        self.imaps = free_port()

    def open(self) -> None:
        cert, key = self.dir + "/cert.pem", self.dir + "/key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost", "-keyout", key, "-out", cert],
                       check=True, capture_output=True)
        self.mupdate.start()
        self.serve()
        self.create_user("fred")
        self.front = self.add_frontend({**self.VALUES, "tls_server_cert": cert, "tls_server_key": key, "imaps_listen": f"127.0.0.1:{self.imaps}"})
        self.second.start()  # the format level rises only after both members have run
        until(self.first, lambda: (page := status(self.first))["format_level"] == page["format_level_max"] and page["conversion"] == "done", "it has converted")
        self.remove_second()

    def close(self) -> None:
        for d in (*self.frontends, *self.members.values(), self.mupdate):
            if d.process:
                d.kill()
        shutil.rmtree(self.dir)

    def serve(self) -> None:
        self.first.start()
        until(self.first, lambda: self.is_master(self.first.name), "it serves")

    def settle(self) -> None:
        logged(self.first, "driver.mailboxes.compared", self.first.said)
        until(self.first, lambda: re.search(r"^roost_search_lag\S* 0$", http(f"127.0.0.1:{self.first.admin}", "/metrics")[1], re.M), "all is indexed")

    def deliver(self, repeat: int) -> float:
        c = Lmtp(f"127.0.0.1:{self.front.lmtp}", PATIENCE_S)

        def one() -> None:
            answer, = c.deliver("a@example.org", ["fred"], b"Subject: %d\r\n\r\n" % time.time_ns() + (b"x" * 78 + b"\r\n") * 128)
            if answer[0] != 250:
                raise SystemExit(f"bench: a delivery was refused: {answer}")
        took = timed(one, repeat)
        c.close()
        return took

    def checkpoint_after(self, size: str) -> None:
        self.first.values["journal_checkpoint"] = size
        self.first.write()
        self.first.process.send_signal(signal.SIGHUP)

    def checkpoint(self) -> float:
        """At least 64 KiB must have been written since the last one."""
        offset = os.path.getsize(self.first.log)
        self.checkpoint_after("64K")
        made = logged(self.first, r"driver.checkpoint.made .*dur=([0-9.]+)", offset)
        self.checkpoint_after(NEVER)
        return float(made[1]) * 1000

    def compact(self) -> float:
        return timed(lambda: subprocess.run([self.first.executable, "compact", "-C", self.first.config], stdout=subprocess.DEVNULL, check=True))

    def crash(self, of_machine: bool) -> float:
        self.first.kill()
        if of_machine:
            with open(self.partition + "/index.boot", "w") as f:
                f.write("another boot")
        return timed(self.serve)

    def snapshot(self) -> float:
        self.second.start()
        taken = logged(self.second, r"driver.copy.taken .*dur=([0-9.]+)", self.second.said)
        filled = timed(lambda: until(self.second, self.in_sync_master, "it has its old mail"))
        until(self.second, lambda: self.in_sync_master() and http(f"127.0.0.1:{self.second.admin}", "/readyz")[0] == 200, "it is in sync")
        until(self.second, lambda: status(self.second)["registry"]["current"], "it has the accounts that it has missed")
        return float(taken[1]) * 1000 + filled

    def failover(self) -> tuple[float, float]:
        """Until the first delivery; the longest one until the new master has compared its mailboxes with the directory's."""
        self.deliver(1)
        offset = os.path.getsize(self.second.log)
        first = timed(lambda: (self.first.kill(), self.deliver(1)))
        longest = self.deliver(1)
        while "driver.mailboxes.compared" not in self.second.text()[offset:]:
            longest = max(longest, self.deliver(1))
        return first, max(longest, self.deliver(1))

    def fail_back(self) -> None:
        self.first.start()
        until(self.first, self.in_sync_master, "it is in sync")
        self.remove_second()

    def remove_second(self) -> None:
        self.deliver(1)
        self.second.kill()
        self.deliver(1)
        shutil.rmtree(self.second.values["partition-default"])

    def read_list(self) -> float:
        self.front.kill()
        for daemon in self.front.daemons():
            shutil.rmtree(daemon.values["configdirectory"] + "/mailboxes")
        return timed(lambda: [logged(d, "frontend.list.complete", d.said) for d in self.front.start().daemons()])
