"""The parts of bench/jmap that show whether the size of an account matters. Each figure is the master's mean processor time."""
import argparse
import json
import random
import time
from typing import Callable

from api_idle import private_kb
from jmap_client import LISTED, Jmap, fill, inbox_query, result_of
from jmap_costs import Pair, cluster, processor_s
from local import Lmtp
from mailbox import Client  # type: ignore[attr-defined]
from roost import PASSWORD, Daemon

USUAL = 2000  # messages
CACHE_BYTES_PER_MESSAGE = 250
OTHERS = [f"other{i}" for i in range(10)]
ORDERS = {"subject": "SUBJECT", "from": "DISPLAYFROM", "sentAt": "DATE", "size": "SIZE", "receivedAt": "ARRIVAL"}
QUIET = {"search_index": "no"}


def cost_ms(master: Daemon, task: Callable[[], object]) -> float:
    time.sleep(0.005)  # the kernel adds a thread's time when it stops running
    before = processor_s([master])
    task()
    time.sleep(0.005)
    return (processor_s([master]) - before) * 1000


class Reader:
    """A user with SIZE messages in the inbox."""

    def __init__(self, front: Daemon, name: str, corpus: list[bytes], size: int) -> None:
        fill(front.imap, name, PASSWORD, corpus, size)
        self.front, self.name, self.size, self.rng = front, name, size, random.Random(1)
        self.jmap = Jmap(front.http, name, PASSWORD)
        self.inbox = self.jmap.inbox()
        self.archive = self.jmap.request(("Mailbox/set", {"create": {"new": {"name": "Old"}}}))[0]["created"]["new"]["id"]
        self.old = ""
        self.states: dict[str, str] = {}
        self.jmap.connection.close()  # it would time out while others are filled, and the next request opens it again

    def first_page(self) -> None:
        self.jmap.request(("Mailbox/get", {}), ("Email/query", {**inbox_query(self.inbox), "limit": 50}),
                          ("Email/get", {"#ids": result_of(1, "Email/query", "/ids"), "properties": LISTED}),
                          ("Thread/get", {"#ids": result_of(2, "Email/get", "/list/*/threadId")}))

    def listen(self) -> None:
        """Notes the states, and opens an EventSource."""
        self.states = {kind: self.jmap.request((f"{kind}/get", {"ids": []}))[0]["state"] for kind in ("Mailbox", "Email", "Thread")}
        self.listener = Jmap(self.front.http, self.name, PASSWORD)
        self.events = self.listener.listen()

    def receive(self) -> None:
        """Delivers a reply to an old message."""
        parent, lmtp = self.rng.randrange(self.size), Lmtp(f"127.0.0.1:{self.front.lmtp}")
        text = f"Subject: Re: Topic {parent}\r\nMessage-ID: <{self.rng.random()}@example.org>\r\nReferences: <{parent}@example.org>\r\n\r\nYes.\r\n"
        assert lmtp.deliver("ann@example.org", [self.name], text.encode())[0][0] == 250
        lmtp.close()

    def follow(self) -> None:
        """Delivers a message, waits for its push, and asks for the changes."""
        self.receive()
        changes = (json.loads(line[5:])["changed"][self.jmap.account] for line in self.events if line.startswith(b"data:"))
        pushed = next(states["Email"] for states in changes if states.get("Email") not in (None, self.states["Email"]))
        self.listener.connection.close()
        _, emails, _ = self.jmap.request(*((f"{kind}/changes", {"sinceState": state}) for kind, state in self.states.items()))
        assert len(emails["created"]) == 1 and emails["newState"] == pushed

    def choose_old(self) -> None:
        query = {"filter": {"inMailbox": self.inbox}, "position": self.rng.randrange(self.size // 2), "limit": 1}
        self.old, = self.jmap.request(("Email/query", query))[0]["ids"]

    def file_old(self) -> None:
        assert self.jmap.request(("Email/set", {"update": {self.old: {"keywords/$flagged": True, "mailboxIds": {self.archive: True}}}}))[0]["updated"]


def crowded_cache(corpus: list[bytes], a: argparse.Namespace) -> dict[str, Pair]:
    """The cache holds one usual account. Ten others open their inboxes before each task, which displaces its account."""
    tasks: dict[str, tuple[Callable[[Reader], None], ...]] = {
        "a delivery and its push": (Reader.listen, Reader.follow), "flagging and moving": (Reader.choose_old, Reader.file_old),
        "the first page": (Reader.first_page, Reader.first_page)}
    sizes = {"large": a.large, "usual": USUAL, **dict.fromkeys(OTHERS, USUAL)}
    costs, rounds = {name: [0.0, 0.0] for name in tasks}, 5 * a.rounds
    with cluster(list(sizes), keys={**QUIET, "pack_cache": "16M", "jmap_cache": str(USUAL * CACHE_BYTES_PER_MESSAGE)}) as (m, front):
        readers = [Reader(front, name, corpus, size) for name, size in sizes.items()]
        for _ in range(rounds):
            for name, (prepare, task) in tasks.items():
                for number, reader in enumerate(readers[:2]):
                    prepare(reader)
                    for other in readers[2:]:
                        other.first_page()
                    costs[name][number] += cost_ms(m.first, lambda: task(reader)) / rounds
        memory = private_kb(m.first) / 1024
    return {**{f"{name} at {a.large:,} / at {USUAL:,}, ms": (large, usual) for name, (large, usual) in costs.items()},
            "the master's private memory afterwards, MB": (memory, 0)}


def further_pages(corpus: list[bytes], a: argparse.Namespace) -> dict[str, Pair]:
    """Each page follows a change of a flag, or a delivery."""
    figures: dict[str, Pair] = {}
    with cluster(["large"], keys=QUIET) as (m, front):
        reader = Reader(front, "large", corpus, a.large)
        imap = Client(front.imap, "large", PASSWORD)
        imap.cmd("SELECT INBOX")
        for order, has_new_mail in [*((order, False) for order in ORDERS), ("subject", True)]:
            costs = []
            for page in range(1 + a.rounds):
                if has_new_mail:
                    reader.receive()
                imap.cmd(rf"STORE 1 {'+-'[page % 2]}FLAGS.SILENT (\Flagged)")
                query = {**inbox_query(reader.inbox), "sort": [{"property": order}], "position": 50 * page, "limit": 50}
                costs.append((cost_ms(m.first, lambda: reader.jmap.request(("Email/query", query))),
                              cost_ms(m.first, lambda: imap.cmd(f"UID SORT RETURN (MIN) ({ORDERS[order]}) UTF-8 ALL"))))
            jmap_ms, imap_ms = (sum(column) / a.rounds for column in zip(*costs[1:]))
            figures[f"a further page by {order}{', with new mail' * has_new_mail} / IMAP, ms"] = jmap_ms, imap_ms
    return figures
