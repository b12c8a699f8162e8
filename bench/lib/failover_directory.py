"""What a failover costs the mupdate server, by the size of the directory: the --directory part of bench/failover.

A pair with its own mailboxes and a frontend join a directory whose other mailboxes are on 100 servers that do not run."""
import contextlib
import json
import os
import re
import shutil
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import filled
from local import Lmtp
from mupdate import Mupdate, join
from registry import Registry, request
from roost import PASSWORD, Daemon, Murder, is_sealing, processor_time, scram_line, status
from scale_site import PATIENCE_S, kilobytes, logged, login, timed, until

Figures = dict[str, float]
CREATORS = 16
ACCOUNTS_A_BATCH = 1000
AFTERMATH_S = 1  # counted after the report, for work that the mupdate server does in the background


class Cluster(Murder):
    VALUES = {"log_level": "info", "index_map_size": filled.MAP_SIZE}

    def __init__(self, store: str, count: int) -> None:
        super().__init__(backends={"backenda": ["backenda1", "backenda2"]}, limits={**self.VALUES, "search_index": "no"})
        self.count = count
        self.mupdate.values.update(self.VALUES)
        self.etcd = filled.filled_etcd(count) if store == "etcd" else None
        if self.etcd:
            self.mupdate.values.update(directory_store="etcd", etcd_endpoints=self.etcd.endpoints[0])
        else:
            filled.fill_lmdb(self.mupdate.values["configdirectory"], count)

    def close(self) -> None:
        for d in (*self.frontends, *self.members.values(), self.mupdate):
            if d.process:
                d.kill()
        shutil.rmtree(self.dir)
        if self.etcd:
            self.etcd.stop()
            shutil.rmtree(self.etcd.dir)

    def start_directory(self) -> float:
        """Seconds until it accepts clients. Returns once the index is complete."""
        begun = time.monotonic()
        logged(self.mupdate.start(), "directory.etcd.reached" if self.etcd else "directory.role.started", self.mupdate.said)
        took = time.monotonic() - begun
        if "directory.index.building" in self.mupdate.text()[self.mupdate.said:]:
            logged(self.mupdate, "directory.index.built", self.mupdate.said)
        return took

    def store_figures(self) -> Figures:
        """Before any daemon has connected."""
        self.register_servers()
        figures = {"start, s": self.start_directory()}
        data = self.mupdate.values["configdirectory"] + ("/directory-copy" if self.etcd else "/directory") + "/data.mdb"
        figures["mupdate server: file, bytes a mailbox"] = os.path.getsize(data) / self.count
        figures["mupdate server: private memory, MB"] = kilobytes(f"/proc/{self.mupdate.process.pid}/status", "RssAnon") / 1e3
        if self.etcd:
            figures["etcd: file, bytes a mailbox"] = os.path.getsize(self.etcd.dir + "/n0/member/snap/db") / self.count
            for key, name in ("RssAnon", "private"), ("VmRSS", "resident"):
                figures[f"etcd: {name} memory, bytes a mailbox"] = kilobytes(f"/proc/{self.etcd.processes[0].pid}/status", key) * 1024 / self.count
        c = Mupdate(self, "admin")
        before = processor_time(self.mupdate)
        for i in range(filled.SERVERS):
            c.ok("XDIGEST", f"filler{i}")
        figures[f"digests of {filled.SERVERS} servers: processor time, ms"] = (processor_time(self.mupdate) - before) * 1000
        c.close()
        return figures

    def create_mailboxes(self, count: int) -> None:
        """Users with ten mailboxes each, whose names lie among those of the other servers."""
        def create(first: int) -> None:
            c = login(self.in_sync_master(), "admin")
            for n in range(first, count // 10, CREATORS):
                user = f"user/u{n * (self.count // 5) // (count // 10):07}x{n}"
                c.send("".join(f"c CREATE {user}{f'/Folder{i}' if i else ''}\r\n" for i in range(10)))
                if refused := [done for _ in range(10) if not (done := c.until("c")[1]).startswith("OK")]:
                    raise SystemExit(f"bench: CREATE {user}: {refused[0]}")
            c.close()
        with ThreadPoolExecutor(CREATORS) as pool:
            list(pool.map(create, range(CREATORS)))

    def register_servers(self) -> None:
        """Give the other servers a term, or a frontend would look up their names as hosts. They are not configured afterwards, so nobody waits for them."""
        servers = [f"filler{i}" for i in range(filled.SERVERS)]
        with open(self.users, "a") as f:
            f.writelines(scram_line(server, PASSWORD) for server in servers)
        self.mupdate.values["servers"] = " ".join(servers)
        self.start_directory()
        for server in servers:
            c = join(self, server, "one", server)[0]
            logged(self.mupdate, f"server={server} epoch=1", self.mupdate.said)
            c.close()
        self.mupdate.stop()
        self.mupdate.values["servers"] = "backenda"

    def add_accounts(self) -> None:
        c = Registry(self)
        for first in range(0, self.count // 5, ACCOUNTS_A_BATCH):
            c.ask("XREGOFFER", "".join(
                request(f"name/u{n:07}", 1, {"account": f"{n:032x}"}) +
                request(f"account/{n:032x}", 1, {"name": f"u{n:07}", "state": "active", "server": f"filler{n % filled.SERVERS}", "partition": "default"})
                for n in range(first, min(first + ACCOUNTS_A_BATCH, self.count // 5))))
        c.close()

    def open(self, own: int, has_accounts: bool) -> None:
        if has_accounts:
            self.add_accounts()
        self.start_pair()
        self.create_mailboxes(own)
        with contextlib.suppress(AssertionError):  # a long list takes more time than a test waits
            self.add_frontend(self.VALUES)
        logged(self.frontends[0], "frontend.list.complete", 0)
        until(self.frontends[0], lambda: is_sealing(status(self.frontends[0])), "the backends are restricted")
        logged(self.mupdate, "directory.accounts.scanned", self.mupdate.said)
        until(self.first, lambda: status(self.first)["registry_journaled"], "the accounts are journaled")
        until(self.mupdate, self.is_idle, "the mupdate server and the frontend are idle")

    def is_idle(self) -> bool:
        before = {d: processor_time(d) for d in (self.mupdate, *(d for front in self.frontends for d in front.daemons()))}
        time.sleep(1)
        return all(processor_time(d) - used < 0.01 for d, used in before.items())

    def start_pair(self) -> None:
        for d in self.members.values():
            d.start()
        self.first: Daemon = until(self.mupdate, self.in_sync_master, "both members are in sync")
        self.create_user("fred")

    def fail_over(self) -> Figures:
        master = until(self.mupdate, self.in_sync_master, "both members are in sync")
        successor, = (d for d in self.members.values() if d is not master)
        offsets = os.path.getsize(self.mupdate.log), os.path.getsize(successor.log)
        c = Lmtp(f"127.0.0.1:{self.frontends[0].lmtp}", PATIENCE_S)

        def deliver() -> None:
            answer, = c.deliver("a@example.org", ["fred"], b"Subject: %d\r\n\r\ntext\r\n" % time.time_ns())
            if answer[0] != 250:
                raise SystemExit(f"bench: a delivery was refused: {answer}")

        def kill_and_deliver() -> None:
            master.kill()
            deliver()
        deliver()
        before = processor_time(self.mupdate)
        first, later = timed(kill_and_deliver), [timed(deliver)]
        while "directory.server.told" not in self.mupdate.text()[offsets[0]:]:
            later.append(timed(deliver))
        end = time.monotonic() + AFTERMATH_S
        while time.monotonic() < end:
            later.append(timed(deliver))
        used = processor_time(self.mupdate) - before
        c.close()
        master.start()
        rows = re.findall(r"driver.mailboxes.compared .*?(?:rows=(\d+))?\n", successor.text()[offsets[1]:])[0]
        return {"failover: processor time of the mupdate server, ms": used * 1000, "  first delivery, ms": first,
                "  longest later delivery, ms": max(later), "  rows sent to the new master": float(rows or "nan")}

    def changes_a_second(self) -> float:
        """RESERVE and ACTIVATE each count, on 8 connections that pipeline. The other daemons have ended."""
        for d in (*self.frontends, *self.members.values()):
            d.kill()
        argv = [filled.LOAD, "pairs", "--to", f"127.0.0.1:{self.mupdate_port}", "--user", f"admin:{PASSWORD}", "--connections", "8", "--depth", "64",
                "--seconds", "3"]
        return 2 * json.loads(subprocess.run(argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=True).stdout)["rate"]


def measure(store: str, count: int, args: Any) -> Figures:
    cluster = Cluster(store, count)
    try:
        figures = cluster.store_figures()
        cluster.open(args.own, args.accounts)
        rounds = [cluster.fail_over() for _ in range(args.rounds)]
        figures.update({name: statistics.median(r[name] for r in rounds) for name in rounds[0]})
        figures["changes a second"] = cluster.changes_a_second()
        return figures
    finally:
        cluster.close()


def run(args: Any) -> dict[str, Figures]:
    """Prints the figures of each directory in ARGS. Those of a failover are medians."""
    results = {}
    for directory in args.directory:
        store, _, count = directory.partition(":")
        if store not in ("lmdb", "etcd") or not count.isdigit():
            raise SystemExit(f"bench: --directory {directory}: write lmdb:COUNT or etcd:COUNT")
        results[directory] = measure(store, int(count), args)
        print(f"{int(count):,} mailboxes in {store}")
        for name, value in results[directory].items():
            print(f"  {name:<56} {value:>12,.1f}", flush=True)
    return results
