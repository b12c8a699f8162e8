"""The parts of bench/jmap that compare Roost's JMAP with its own IMAP and LMTP."""
import argparse
import contextlib
import http.client
import os
import pathlib
import resource
import shutil
import statistics
import tempfile
import threading
import time
from typing import Iterator

import cold_disk
import cold_servers
import cold_tasks
from api_idle import private_kb
from cold_mail import user_name
from jmap_client import Jmap, fill, messages
from local import Lmtp
from roost import PASSWORD, ROOST, Daemon, Murder, Raw, status, wait_for

SETTINGS = {"log_level": "warning", "max_connections_per_address": "0"}
SMALL = 1000  # messages
DELIVERIES_PER_ROUND = 200
WARM_UP = 50  # connections

Pair = tuple[float, float]  # a figure, and the one that it is compared with


@contextlib.contextmanager
def cluster(users: list[str], members: int = 1, keys: dict[str, str] | None = None) -> Iterator[tuple[Murder, Daemon]]:
    """A server with further KEYS, and a frontend."""
    limits = {**SETTINGS, "index_map_size": "8G", "journal_segment_size": "64M", **(keys or {})}
    m = Murder(["fred", *users], {"backenda": [f"backenda{i + 1}" for i in range(members)]}, limits)
    m.mupdate.values["log_level"] = "warning"
    try:
        m.start_pair() if members == 2 else m.start()
        admin = m.raw().login("admin")
        for user in users:
            assert admin.cmd(f"CREATE user/{user}")[1].startswith("OK")
        admin.close()
        yield m, m.add_frontend(SETTINGS, web=True)
    finally:
        m.stop()
        shutil.rmtree(m.dir, ignore_errors=True)


def processor_s(daemons: list[Daemon]) -> float:
    return sum(int(path.read_text().split()[0]) for d in daemons for path in pathlib.Path(f"/proc/{d.process.pid}/task").glob("*/schedstat")) / 1e9


def collect_events(stream: http.client.HTTPResponse, received: list[bytes]) -> None:
    with contextlib.suppress(OSError, http.client.HTTPException):
        while data := stream.read1():
            received.append(data)


def deliveries(corpus: list[bytes], a: argparse.Namespace) -> dict[str, Pair]:
    """Processor time of a frontend and a pair. The accounts take turns. One that uses JMAP asks for its changes after each round, so
    that deferred work counts."""
    users = ["plain", "jmap", "push"]
    texts = [text for _, text in messages(corpus, a.rounds * DELIVERIES_PER_ROUND)]
    costs: dict[str, list[float]] = {user: [] for user in users}
    with cluster(users, members=2) as (m, front):
        daemons, lmtp = [*front.daemons(), *m.members.values()], Lmtp(f"127.0.0.1:{front.lmtp}")
        clients = {user: Jmap(front.http, user, PASSWORD) for user in users[1:]}
        states = {user: client.state() for user, client in clients.items()}
        events: list[bytes] = []
        threading.Thread(target=collect_events, args=(Jmap(front.http, "push", PASSWORD).listen(), events), daemon=True).start()
        for number, first in enumerate(range(0, len(texts), DELIVERIES_PER_ROUND)):
            events.clear()
            for user in users[number % 3:] + users[:number % 3]:
                before = processor_s(daemons)
                for text in texts[first:first + DELIVERIES_PER_ROUND]:
                    assert lmtp.deliver("ann@example.org", [user], text)[0][0] == 250
                if user in clients:
                    states[user] = clients[user].request(("Email/changes", {"sinceState": states[user]}))[0]["newState"]
                time.sleep(0.3)  # for the last push, and so that one question for the status is usually enough
                wait_for(lambda: all(status(member)["search_lag"] == 0 for member in m.members.values()), "the mail is indexed", 600)
                costs[user].append((processor_s(daemons) - before) / DELIVERIES_PER_ROUND * 1e6)
            wait_for(lambda: b"StateChange" in b"".join(events), "the EventSource has reported the deliveries")
        lmtp.close()
    cost = {user: statistics.median(rounds) for user, rounds in costs.items()}
    return {"a delivery with JMAP / without, µs": (cost["jmap"], cost["plain"]), "the same with an EventSource": (cost["push"], cost["plain"])}


def begin_idle(front: Daemon, user: str) -> Raw:
    c = Raw(front.imap).login(user)
    assert c.cmd("SELECT INBOX")[1].startswith("OK")
    c.send("i IDLE\r\n")
    assert c.line().startswith("+")
    return c


def kb_per_connection(is_jmap: bool, count: int) -> float:
    """Each connection has a user of its own. The daemons are new, so they have no freed memory to reuse."""
    users = [user_name(i) for i in range(WARM_UP + count)]
    with cluster(users) as (m, front), contextlib.ExitStack() as stack:
        before = 0
        for number, user in enumerate(users):
            if number == WARM_UP:
                before = private_kb(front) + private_kb(m.first)
            if is_jmap:
                client = Jmap(front.http, user, PASSWORD)
                stack.callback(client.connection.close)
                stack.callback(client.listen().close)
            else:
                stack.callback(begin_idle(front, user).close)
        time.sleep(1)  # for the last subscriptions
        after = private_kb(front) + private_kb(m.first)
    return (after - before) / count


def idle_memory(corpus: list[bytes], a: argparse.Namespace) -> dict[str, Pair]:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    return {"an idle EventSource / IDLE, kB": (kb_per_connection(True, a.connections), kb_per_connection(False, a.connections))}


@contextlib.contextmanager
def with_frontend(roost: cold_servers.Roost) -> Iterator[Daemon]:
    with roost.running():
        front = roost.murder.add_frontend(SETTINGS, web=True)
        roost.imap = front.imap  # users cannot log in at a site's backend
        try:
            yield front
        finally:
            front.stop()


def count_reads(roost: cold_servers.Roost, user: int, size: int, inbox: str | None) -> int:
    """From the login on. Without an INBOX id, it is IMAP's."""
    with with_frontend(roost) as front:
        roost.empty_caches()
        before = roost.disk.counts_at_rest()
        if inbox:
            Jmap(front.http, user_name(user), PASSWORD).open_inbox(inbox)
        else:
            cold_tasks.ask(roost, user, cold_tasks.TASKS["newest 50"].command.format(newest=max(1, size - 49)))
        return roost.disk.counts_at_rest().reads - before.reads


def cold_reads(corpus: list[bytes], a: argparse.Namespace) -> dict[str, Pair]:
    """As in bench/cold, after `roost compact`."""
    sizes = dict(enumerate(sorted({min(SMALL, a.messages), a.messages})))
    cold_disk.make_mounts_private()
    with tempfile.TemporaryDirectory(prefix="roost-jmap.", dir="/var/tmp") as top:
        disk = cold_disk.Disk(pathlib.Path(top), (8 << 30) + a.messages * (32 << 10), read_ahead_kb=128)
        roost = cold_servers.Roost(disk, [user_name(user) for user in sizes], os.path.abspath(ROOST), {"search_index": "no"}, site=True)
        with with_frontend(roost) as front:
            for user, size in sizes.items():
                fill(roost.imap, user_name(user), PASSWORD, corpus, size)
            inboxes = [Jmap(front.http, user_name(user), PASSWORD).inbox() for user in sizes]
            roost.compact()
            roost.settle()
        with roost.running():  # the first start after new mail may have work left
            roost.settle()
        figures: dict[str, Pair] = {
            f"cold inbox of {size:,} / IMAP's newest 50, reads": (count_reads(roost, user, size, inboxes[user]), count_reads(roost, user, size, None))
            for user, size in sizes.items()}
        shutil.rmtree(roost.murder.dir, ignore_errors=True)
        return figures
