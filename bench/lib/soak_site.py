"""The site and the load of bench/soak. Users delete as much as they add, so only the site's history grows."""
import contextlib
import random
import socket
import ssl

import customers
from jmap_client import Jmap
from local import Lmtp
from managesieve import install
from pop3 import Pop3
from roost import PASSWORD, Raw, wait_for
from scale_site import ask, login
from watched import WatchedMurder, get

USERS = [f"user{number}" for number in range(21)]
KEPT_MESSAGES = 20
# Caches, delays and the journal are small, so that the first half fills the caches and has many rounds of packing.
# `pack_cache` is not set: its smallest size would fill late, and by default it drains.
SETTINGS = {"log_level": "info", "lease_ms": 5000, "expunge_delay": 60,
            "journal_segment_size": "1M", "journal_checkpoint": "256K", "journal_keep": "256K",
            "mailbox_cache": "64K", "jmap_cache": "64K", "dav_cache": "64K", "sieve_cache": "16K"}


class SoakSite(WatchedMurder):
    def __init__(self, mail: list[bytes]) -> None:
        super().__init__(["backenda", "backendb"], 0, users=(), limits=SETTINGS, notes_logins=True, sieve=True)
        # A corpus may be sorted by kind. The heaviest moment comes early: each full inbox receives the largest message.
        self.mail = random.Random(0).sample(mail, len(mail))
        full = KEPT_MESSAGES * len(USERS)
        self.mail[full:full] = [max(mail, key=len)] * len(USERS)
        self.rounds = 0
        self.idlers: dict[str, Raw] = {}

    def open(self) -> None:
        pem = self.dir + "/tls.pem"
        self.tls = ssl.create_default_context(cafile=pem)
        self.front = self.add_frontend({"log_level": "info", "tls_server_cert": pem, "tls_server_key": pem}, web=True)
        self.api = customers.operator_api(self.front)
        wait_for(lambda: self.api.request("POST", "/groups", {"name": "staff"}).status == 201, "the cluster keeps accounts")
        for user in USERS:
            self.api.post("/users", {"name": user, "password": PASSWORD})
            self.idlers[user] = idler = login(self.front, user)
            ask(idler, "SELECT INBOX")
            idler.send(b"idle IDLE\r\n")

    def run_round(self) -> None:
        user = USERS[self.rounds % len(USERS)]
        self.rounds += 1
        self.deliver(user)
        self.use_imap(user)
        for period, work in (2, self.use_jmap), (4, self.use_dav), (5, self.use_pop3), (8, self.vanish), (20, self.use_sieve), (40, self.monitor):
            if self.rounds % period == 0:
                work(user)
        if self.rounds % 100 == 0:
            self.come_and_go()

    def deliver(self, user: str) -> None:
        with contextlib.closing(Lmtp(f"127.0.0.1:{self.front.lmtp}")) as lmtp:
            lmtp.deliver("ann@example.org", [user], b"X-Round: %d\r\n" % self.rounds + self.mail[self.rounds % len(self.mail)])

    def use_imap(self, user: str) -> None:
        with contextlib.closing(login(self.front, user)) as c:
            for command in ('LIST "" * RETURN (STATUS (UNSEEN))', "SELECT INBOX", "FETCH 1:* (ENVELOPE)", "FETCH * (BODY[])",
                            "SORT (SUBJECT) UTF-8 ALL", "SEARCH BODY mail"):
                ask(c, command)
            if self.rounds > KEPT_MESSAGES * len(USERS):
                for command in "MOVE 1 Trash", "SELECT Trash", "STORE 1:* +FLAGS (\\Deleted)", "EXPUNGE":
                    ask(c, command)
        self.idlers[user].send(b"DONE\r\nidle IDLE\r\n")
        self.idlers[user].until("idle")

    def use_jmap(self, user: str) -> None:
        client = Jmap(self.front.http, user, PASSWORD)
        with contextlib.closing(client.connection):
            client.open_inbox(client.inbox())
            client.search("mail")
            client.listen().close()

    def use_dav(self, user: str) -> None:
        event = customers.add_event(user)
        with socket.create_connection(("127.0.0.1", self.front.http)) as c:
            for request in customers.list_events(user), event, customers.Request(user, "DELETE", event.path):
                request.ok(c)

    def use_pop3(self, user: str) -> None:
        with contextlib.closing(Pop3(self.front.pop3)) as c:
            c.ok("STLS")
            c.tls(self.tls, "localhost")
            c.ok("USER " + user)
            c.ok("PASS " + PASSWORD)
            c.many("RETR 1")
            c.ok("QUIT")

    def use_sieve(self, user: str) -> None:
        install(self.front.sieve, user, f'if header :is "X-Round" "-{self.rounds}" {{ discard; }}')

    def vanish(self, user: str) -> None:
        with contextlib.closing(login(self.front, user)) as c:
            c.send(b"a EXAMINE INBOX\r\nb FETCH 1:* BODY[]\r\nc APPEND INBOX {5000+}\r\nSubject: unfinished")

    def monitor(self, user: str) -> None:
        self.api.get(f"/users/{user}")
        self.api.get("/status")
        for daemon in self.mupdate, self.front, *self.members.values():
            get(daemon, "/metrics")

    def come_and_go(self) -> None:
        name = f"guest{self.rounds}"
        self.api.post("/users", {"name": name, "password": PASSWORD, "server": "backenda"})
        self.deliver(name)
        self.api.post(f"/users/{name}/move", {"server": "backendb"})
        self.api.patch(f"/users/{name}", {"name": "former-" + name})
        self.api.delete(f"/users/former-{name}")

    def hand_over(self) -> None:
        for server in self.servers:
            self.pair(server)
            self.api.post(f"/servers/{server}/failover", {})
