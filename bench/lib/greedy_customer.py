"""The clients of two customers for bench/fairness. One has 100 users who never pause, and the other has one user for each kind of request."""
import asyncio
import collections
import contextlib
import json
import multiprocessing
import os
import re
import socket
import threading
import time

import customers
from customers import Request
from local import Lmtp
from roost import PASSWORD, Daemon, wait_for

KINDS = ("JMAP", "DAV", "logins", "API")
GREEDY = [f"user{n}@greedy.example" for n in range(100)]
MODEST = {kind: f"{kind.lower()}@modest.example" for kind in KINDS}
GREEDY_ADDRESS = ("127.0.0.9", 0)
JMAP = ["urn:ietf:params:jmap:core", "urn:ietf:params:jmap:mail"]
PAUSE_S = 0.02  # between two requests of a modest user
Work = dict[str, dict[str, Request]]  # by user and kind


def read_newest_mail(user: str, connection: socket.socket) -> Request:
    account = {"accountId": json.loads(Request(user, "GET", "/.well-known/jmap").ok(connection))["primaryAccounts"][JMAP[1]]}
    calls = [["Email/query", {**account, "limit": 10}, "q"],
             ["Email/get", {**account, "#ids": {"resultOf": "q", "name": "Email/query", "path": "/ids"}}, "g"]]
    request = Request(user, "POST", "/jmap/api", json.dumps({"using": JMAP, "methodCalls": calls}), "application/json")
    wait_for(lambda: b'"subject"' in request.ok(connection), "JMAP finds the mail")
    return request


def login(user: str) -> bytes:
    return f'a LOGIN "{user}" "{PASSWORD}"\r\nb SELECT INBOX\r\nc LOGOUT\r\n'.encode()


def furnish(frontend: Daemon, mail: bytes) -> Work:
    """Creates the users with their mail and events, and returns their requests."""
    admin, users, work = customers.operator_api(frontend), [*GREEDY, *MODEST.values()], {}
    for domain in "greedy.example", "modest.example":
        admin.post("/domains", {"name": domain})
    admin.post("/user-imports", {"users": [{"name": user, "password": PASSWORD} for user in users]})
    with contextlib.closing(Lmtp(f"127.0.0.1:{frontend.lmtp}")) as lmtp, socket.create_connection(("127.0.0.1", frontend.http)) as c:
        for n in range(5):
            for group in GREEDY, list(MODEST.values()):
                lmtp.deliver("ann@example.org", group, b"X-Number: %d\r\n" % n + mail)
        for user in users:
            work[user] = {"JMAP": read_newest_mail(user, c), "DAV": customers.list_events(user),
                          "API": Request(user, "GET", "/api/v1/account/calendars")}
            work[user]["DAV"].ok(c)
            customers.add_event(user).ok(c)
        customers.add_event(GREEDY[0], customers.ENDLESS_RULE).ok(c)
        customers.add_event(GREEDY[1], "DESCRIPTION:" + os.urandom(2 << 20).hex()).ok(c)
    for user in GREEDY[::10]:
        work[user]["DAV"] = customers.busy_times(user, [GREEDY[0]] * 6)
    return work


class Modest(threading.Thread):
    """Repeats one kind of request, and records its times under the current phase. A failure ends the thread."""

    def __init__(self, frontend: Daemon, work: Work, kind: str) -> None:
        super().__init__(daemon=True)
        self.frontend, self.kind, self.request, self.phase = frontend, kind, work[MODEST[kind]].get(kind), ""
        self.times: dict[str, list[float]] = collections.defaultdict(list)

    def log_in(self) -> None:
        with socket.create_connection(("127.0.0.1", self.frontend.imap)) as c, c.makefile("rb") as responses:
            c.sendall(login(MODEST[self.kind]))
            assert b"\nb OK" in responses.read()

    def run(self) -> None:
        with socket.create_connection(("127.0.0.1", self.frontend.http)) as c:
            while self.phase != "over":
                phase, began = self.phase, time.monotonic()
                if self.request is None:
                    self.log_in()
                else:
                    assert b'["error"' not in self.request.ok(c)
                self.times[phase].append(time.monotonic() - began)
                time.sleep(PAUSE_S)


class Greedy:
    """Each user has one connection for each of KINDS. A single thread sends prepared bytes, so it needs little processor time."""

    def __init__(self, frontend: Daemon, work: Work, kinds: list[str]) -> None:
        self.frontend, self.work, self.kinds = frontend, work, kinds
        self.served = multiprocessing.RawArray("q", len(KINDS))  # successful requests

    async def converse(self, user: str, kind: str) -> None:
        port = self.frontend.imap if kind == "logins" else self.frontend.http
        reader, writer = await asyncio.open_connection("127.0.0.1", port, local_addr=GREEDY_ADDRESS)
        with contextlib.closing(writer):
            if kind == "logins":
                writer.write(login(user))
                responses = await reader.read()
                self.served[KINDS.index(kind)] += b"\nb OK" in responses
                return
            text = self.work[user][kind].text()
            while True:
                writer.write(text)
                head = await reader.readuntil(b"\r\n\r\n")
                body = await reader.readexactly(int(re.findall(rb"Content-Length: (\d+)", head)[0]))
                self.served[KINDS.index(kind)] += head.startswith(b"HTTP/1.1 2") and b'["error"' not in body

    async def persist(self, user: str, kind: str) -> None:
        while True:
            try:
                await self.converse(user, kind)
            except (OSError, EOFError):
                await asyncio.sleep(0.1)

    async def run(self) -> None:
        with contextlib.ExitStack() as unread:
            for _ in range(12 if "API" in self.kinds else 0):
                c = unread.enter_context(socket.create_connection(("127.0.0.1", self.frontend.http), source_address=GREEDY_ADDRESS))
                c.sendall(Request(GREEDY[1], "POST", "/api/v1/account/calendars/Default/export").text())
            await asyncio.gather(*(self.persist(user, kind) for user in GREEDY for kind in self.kinds))

    def __call__(self) -> None:
        asyncio.run(self.run())
