"""A cluster of bench/archive: a pair that has all mail, and a single member to which users move."""
import contextlib
import imaplib
import pathlib
import re
import shutil
import subprocess
import time
from typing import Callable, Iterator

from cold_mail import Delivery, user_name
from cold_servers import SETTINGS
from mailbox import Client  # type: ignore[attr-defined]
from roost import PASSWORD, ROOST, Daemon, Murder, Raw, processor_time, status, wait_for

DAY_S = 86400
PATIENCE_S = 600
APPEND_BATCH = 50


def compact(member: Daemon) -> None:
    subprocess.run([ROOST, "compact", "-C", member.config], stdout=subprocess.DEVNULL, check=True)


class Site:
    def __init__(self, users: int, settings: dict[str, str]) -> None:
        self.users = [user_name(user) for user in range(users)]
        self.cluster = Murder(users=self.users, backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]},
                              limits={**SETTINGS, "imap_append_rate": "0", **settings}, site=False)
        self.master, self.replica, self.target = self.members = list(self.cluster.members.values())
        self.admin_conf = pathlib.Path(self.cluster.dir, "admin.conf")
        self.admin_conf.write_text(f"mupdate_server: 127.0.0.1\nmupdate_port: {self.cluster.mupdate_port}\n"
                                   f"mupdate_authname: admin\nmupdate_password: {PASSWORD}\n", encoding="ascii")

    def start(self) -> None:
        self.cluster.start()
        self.find_master()
        for user in self.users:
            self.cluster.create_user(user)

    def close(self) -> None:
        try:
            self.cluster.stop()
        finally:
            shutil.rmtree(self.cluster.dir)

    def find_master(self) -> None:
        if wait_for(self.cluster.in_sync_master, "the pair is in sync", PATIENCE_S) is self.replica:
            self.master, self.replica = self.replica, self.master
        self.cluster.first = self.master

    def restart_pair(self) -> None:
        """This empties Roost's own caches."""
        for member in self.replica, self.master:
            member.stop()
        for member in self.master, self.replica:
            member.start()
        self.find_master()

    def is_idle(self) -> bool:
        used = sum(map(processor_time, self.members))
        time.sleep(0.5)
        return bool(sum(map(processor_time, self.members)) - used < 0.03) and not any(status(m).get("search_lag") for m in self.members)

    def settle(self) -> None:
        wait_for(self.is_idle, "the members are idle", PATIENCE_S, 0.01)

    @contextlib.contextmanager
    def session(self, user: int) -> Iterator[Client]:
        c = Client(self.master.imap, user_name(user), PASSWORD)
        with c.s:
            c.cmd("SELECT INBOX")
            yield c

    def append(self, mail: list[Delivery], age_days: int) -> None:
        date = imaplib.Time2Internaldate(time.time() - age_days * DAY_S).encode()
        with self.session(mail[0].user) as c:
            for at in range(0, len(mail), APPEND_BATCH):
                messages = (d.message() for d in mail[at:at + APPEND_BATCH])
                line, _, rest = b"".join(b" %s {%d+}\r\n%s" % (date, len(m), m) for m in messages).partition(b"\r\n")
                c.cmd("APPEND INBOX" + line.decode(), rest + b"\r\n")

    def fetch(self, mail: list[Delivery]) -> float:
        """Returns the seconds for fetching MAIL, which is a range of one mailbox."""
        with self.session(mail[0].user) as c:
            c.transcript = bytearray()
            began = time.monotonic()
            c.cmd(f"FETCH {mail[0].number + 1}:{mail[-1].number + 1} (BODY.PEEK[])")
            seconds = time.monotonic() - began
        bodies = [c.transcript[m.end():m.end() + int(m[1])] for m in re.finditer(rb"BODY\[\] \{(\d+)\}\r\n", c.transcript)]
        if bodies != [d.message() for d in mail]:
            raise SystemExit("archive: the fetched mail differs from the stored mail")
        return seconds

    def compact(self) -> None:
        for member in self.master, self.replica:
            compact(member)

    def disk_use(self) -> int:
        """The bytes that both members of the pair occupy, including indexes and reserves."""
        paths = [member.values["configdirectory"] for member in (self.master, self.replica)]
        return int(subprocess.check_output(["du", "-scB1", *paths]).split()[-2])

    def replace_replica(self) -> float:
        """Returns the seconds from its start on an empty disk until it is in sync."""
        self.replica.stop()
        wait_for(lambda: status(self.master)["in_sync"] == self.master.name, "the master is alone")
        shutil.rmtree(self.replica.values["configdirectory"])
        began = time.monotonic()
        self.replica.start()
        wait_for(self.cluster.in_sync_master, "the new member is in sync", PATIENCE_S, 0.01)
        return time.monotonic() - began

    def move(self, number: int, messages: int) -> float:
        """Returns the seconds that `roost user move` takes for the user with that number."""
        user, began = user_name(number), time.monotonic()
        subprocess.run([ROOST, "user", "move", user, "backendb", "-C", self.admin_conf], stdout=subprocess.DEVNULL, check=True)
        seconds = time.monotonic() - began
        with self.cluster.imap(user, member=self.target) as c:
            if int(c.select()[1][0]) != messages:
                raise SystemExit(f"archive: {user} has lost mail in the move")
        # Compaction pauses long enough to look idle, and would otherwise run during the next measurement.
        compact(self.target)
        return seconds

    def deliver(self, user: int, messages: Iterator[bytes], is_over: Callable[[], bool]) -> list[float]:
        """Returns the seconds of each delivery."""
        times: list[float] = []
        with contextlib.closing(Raw(self.master.lmtp)) as c:
            c.reply()
            c.send("LHLO bench.example.org\r\n")
            c.reply()
            while not is_over():
                data, began = next(messages).replace(b"\n.", b"\n..") + b".\r\n", time.monotonic()
                c.send(f"MAIL FROM:<bench@example.org>\r\nRCPT TO:<{user_name(user)}>\r\nDATA\r\n")
                replies = [c.reply() for _ in range(3)]
                c.send(data)
                if (reply := c.reply())[0] != 250:
                    raise SystemExit(f"archive: a delivery failed: {replies} {reply}")
                times.append(time.monotonic() - began)
        return times
