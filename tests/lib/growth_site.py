"""A site of any size, which runs the rows of growth_table.py. For test_two_sizes.py and bench/growth."""
import base64
import contextlib
import json
import os
import re
import shlex
import shutil
import string
import subprocess
import time
import uuid
from http.client import HTTPConnection
from pathlib import Path

import dav
import jmap
from postfix_queue import PostfixQueue
from registry import connect, request, wait_for_copies
from roost import PASSWORD, ROOST, Murder, free_port, metric, scram_line, status, wait_for, wait_for_level

ANN, BOSS = "ann@one.example", "boss@one.example"
HASH = scram_line("", PASSWORD).strip()[1:]
FAMILY_NAMES = "Smith", "Müller", "García", "Кузнецова", "Nguyễn", "O'Brien", "Παπαδόπουλος"
REQUEST = re.compile(r"(?:(boss|anybody) )?([A-Z]+) (/\S*) ?(.*)", re.S)
USERS_PER_COMMAND = 20_000
GROUPS_PER_UPDATE = 25
IDLE_READS = 400  # while the site is observed once


def filler(number, prefix="user"):
    return f"{prefix}{number:07}@big.example"


class Site:
    """The pair backenda has all users. A page has PAGE items, and anything may take PATIENCE seconds."""

    def __init__(self, page, patience=120, map_size="1G"):
        common = {"log_level": "info", "index_map_size": map_size}
        self.settings = {**common, "virtdomains": "userid", "defaultdomain": "example.org", "login_delay_ms": 0, "jmap_list_users": "yes"}
        self.m = Murder((), {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]},
                        {**self.settings, "new_user_folders": "INBOX", "defaultacl": "admin lrswipkxtea"}, sieve=True)
        self.m.mupdate.admin = free_port()
        self.m.mupdate.values.update(common, admin_listen=f"127.0.0.1:{self.m.mupdate.admin}")
        self.dir, self.patience, self.queue = Path(self.m.dir), patience, None
        key = subprocess.run(["openssl", "genrsa", "1024"], capture_output=True, text=True, check=True).stdout
        files = {"script": "keep;", "logins": f"lena:{HASH}\n", "virtual": "imported@one.example x@far.example\n",
                 "calendar": dav.event(), "addressbook": dav.card(), "key": key}
        files = {name: text.decode() if isinstance(text, bytes) else text for name, text in files.items()}
        for name, text in files.items():
            (self.dir / name).write_text(text)
        self.values = {**files, "key": json.dumps(key), "n": 0, "page": page, "ann": ANN, "filler": filler(1), "hash": HASH, "password": PASSWORD,
                       "dir": self.dir, "member": self.m.first.config, "mupdate": self.m.mupdate.config}

    def start(self):
        """It may follow stop()."""
        is_new = not self.m.frontends
        shutil.rmtree(self.dir / "queue", ignore_errors=True)
        self.queue = PostfixQueue(self.dir / "queue")
        (self.dir / "workers").write_text("")
        self.worker_log = b""
        for daemon in self.m.mupdate, *self.m.members.values():
            daemon.start()
        wait_for(self.m.in_sync_master, "the pair is in sync", self.patience)
        os.environ["ROOST_WORKER_COSTS"] = str(self.dir / "workers")
        try:
            settings = {**self.settings, "queue_socket": self.queue.socket, "dns_resolver": f"127.0.0.1:{free_port()}"}
            self.front = self.m.add_frontend(settings, web=True) if is_new else self.front.start()
        finally:
            del os.environ["ROOST_WORKER_COSTS"]
        wait_for(lambda: all(status(daemon)["ready"] for daemon in self.daemons() if daemon.role != "login"), "all daemons are ready", self.patience)
        wait_for_level(self.m)
        if is_new:
            for domain in "one.example", "big.example":
                self.must(f"roost domain create {domain}")

    def stop(self):
        if self.queue:
            self.queue.close()
        self.queue = None
        self.m.stop()

    def daemons(self):
        return [self.m.mupdate, *self.m.members.values(), *self.front.daemons()]

    # Filling.

    def add_users(self, count, prefix="user"):
        """Every second one has a quota."""
        for first in range(0, count, USERS_PER_COMMAND):
            lines = (f"{filler(n, prefix)},{HASH},Person{n} {FAMILY_NAMES[n % len(FAMILY_NAMES)]},{'1G' if n % 2 else ''},backenda\n"
                     for n in range(first, min(first + USERS_PER_COMMAND, count)))
            (self.dir / "users.csv").write_text("name,hash,display_name,quota,server\n" + "".join(lines))
            self.must("roost user create --csv $dir/users.csv")

    def add_groups(self, count):
        """Each has a member, an alias, and a folder that others cannot see. The records are written directly, because no command adds many."""
        with contextlib.closing(connect(self.m)) as registry:
            for first in range(0, count, GROUPS_PER_UPDATE):
                records = {}
                for n in range(first, min(first + GROUPS_PER_UPDATE, count)):
                    member = registry.get("name/" + filler(n))["account"]
                    records.update({f"group/course{n}@big.example": {"id": member[::-1], "members": 1}, f"member/{member[::-1]}/{member}": {},
                                    f"alias/course{n}@big.example": {"forwards": ["x@far.example"]}})
                assert registry.ask("XREGPUT", "".join(request(key, 0, value) for key, value in records.items())) == "OK\n"
        wait_for_copies(self.m)
        commands = "CREATE course{0}@big.example", "SETACL course{0}@big.example group:course{0}@big.example lr"
        self.imap("admin", (command.format(n) for n in range(count) for command in commands), self.m.in_sync_master())

    def add_small_domain(self):
        for words in (f"user create {ANN} backenda --password-stdin --hash --quota 1G --display-name 'Ann Flintstone'", f"user create {BOSS} backenda --password-stdin --hash",
                      f"domain set one.example --add-admin {BOSS}", "user create hall@one.example backenda --room", "user disable hall@one.example",
                      "domain create example.org", "folder create Sales@one.example backenda", f"alias add info@one.example {ANN}", f"calendar create {ANN} home"):
            self.must("roost " + words)

    def delete_things(self):
        """Gives Ann something of each kind to restore."""
        folder = uuid.uuid4().hex
        self.imap(ANN, ["APPEND INBOX (\\Deleted) {6+}\r\nA: b\r\n", "SELECT INBOX", "EXPUNGE", f"CREATE {folder}", f"DELETE {folder}"])
        with contextlib.closing(dav.Client(self.front, ANN)) as client:
            client.delete(client.add(dav.event()))

    # Rows. Each kind returns whether it has succeeded, and its output.

    def imap(self, user, commands, daemon=None):
        with contextlib.closing(self.m.raw((daemon or self.front).imap).login(user)) as session:
            for command in commands:
                assert (answer := session.cmd(command)[1]).startswith("OK"), (command, answer)
        return True, ""

    def command(self, words):
        done = subprocess.run([ROOST, *words, *([] if "-C" in words else ["-C", self.m.config])], input=HASH.encode() + b"\n", capture_output=True,
                              timeout=self.patience)
        return done.returncode == 0, done.stdout + done.stderr if done.returncode else done.stdout

    def request(self, caller, method, path, body=""):
        is_own = path.startswith("/account")
        login = base64.b64encode(f"{ANN if is_own else BOSS if caller else 'admin'}:{PASSWORD}".encode()).decode()
        port = self.front.http if is_own or caller == "anybody" else self.front.api
        with contextlib.closing(HTTPConnection("127.0.0.1", port, timeout=self.patience)) as connection:
            connection.request(method, "/api/v1" + path, body.encode(), {} if caller == "anybody" else {"Authorization": "Basic " + login})
            response = connection.getresponse()
            content = response.read()
        wait_for(self.workers, "the worker has ended", self.patience)
        if response.status != 202:
            return response.status < 300, content
        job = self.request(caller, "GET", "/jobs/" + json.loads(content)["id"])[1]
        return json.loads(job)["state"] == "succeeded", job

    def search_principals(self, text):
        with contextlib.closing(dav.Client(self.front, filler(1))) as client:
            search = f"<D:property-search>{dav.prop('C:calendar-user-address-set')}<D:match>{text}</D:match></D:property-search>"
            return len(client.report("/dav/principals/", "D:principal-property-search", search + dav.prop("D:displayname"), depth=0)) == 1, ""

    def call(self, method, arguments):
        with contextlib.closing(jmap.Client(self.front, filler(1))) as client:
            return len(client.call(method, json.loads(arguments))["ids"]) == 1, ""

    def attempt(self, text):
        text = string.Template(text).substitute(self.values)
        kind, _, rest = text.partition(" ")
        kinds = {"roost": lambda: self.command(shlex.split(rest)), "imap": lambda: self.imap(filler(1), [rest]), "dav": lambda: self.search_principals(rest),
                 "jmap": lambda: self.call(*rest.split(" ", 1)), "site": lambda: (True, getattr(self, rest)())}
        return kinds[kind]() if kind in kinds else self.request(*REQUEST.fullmatch(text).groups())

    def must(self, text, succeed=True):
        has_succeeded, output = self.attempt(text)
        assert has_succeeded == succeed, (text, output[-600:])
        return output

    def run(self, row):
        is_refused = "!" in row.marks or ("?" in row.marks and not self.m.is_restricted)
        output = self.must(row.text, not is_refused)
        if row.keeps:
            name, member = row.keeps.split("=")
            result = json.loads(output)
            value = result.get("items", [result])[0][member]
            self.values[name] = value.rpartition("/")[2] if member == "url" else value

    # Costs.

    def workers(self):
        """The records and the processor microseconds of all API workers so far. None while one runs.
        Only the new part of the file is read, because this process's reads count as the rows' cost."""
        with open(self.dir / "workers", "rb") as f:
            f.seek(len(self.worker_log))
            self.worker_log += f.read()
        lines = self.worker_log.splitlines()
        ended = [line.split() for line in lines if line]
        return [sum(int(costs[i]) for costs in ended) for i in (0, 1)] if 2 * len(ended) == len(lines) else None

    def records_read(self):
        """A login process reports only those of its workers."""
        return sum(metric(daemon, "roost_records_read_total") for daemon in self.daemons() if daemon.role != "login") + self.workers()[0]

    def settle(self):
        """Waits for the end of the daemons' background work."""
        def is_idle():
            before = self.records_read()
            time.sleep(0.3)
            return self.records_read() - before < IDLE_READS
        wait_for(lambda: (master := self.m.in_sync_master()) and status(master)["registry_journaled"] and is_idle(), "the site is idle", self.patience)
