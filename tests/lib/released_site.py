"""The cluster of tests/released/RELEASE.tar.xz, from 0.3.0 on, shared by the script that wrote them and the tests that open them."""
import contextlib
import getpass
import json
import re
import shutil
from pathlib import Path

import dav
import released_cluster
import released_layout
from authenticator import Person
from jmap import basic
from machines import Machine
from roost import Murder
from tools import roost, write_admin_config

USERS = ["ann", "bob"]  # on backenda and backendb. Their logins are in the registry
# The rest does not describe 0.3.0. Only 0.4.0 has LEDGER_USER and the killed member.
FACTOR_USER, LEDGER_USER = "cleo", "dan"  # on backenda, which was stopped in order, and on backendb, which was killed
ORIGINAL_HOST, ORIGINAL_DIR = "mail.example.org", Path("/dev/shm/roost-released-site")  # as the backups name them


class ReleasedSite(Murder):
    """Two servers with an archive and a backup_url, not started. Since 0.4.0, the frontend has a login process.
    Since 0.5.0, logins are strict, the backends are restricted, and backenda is a pair, as the copies of a mail queue require."""
    password = "secret"  # as the stored logins have it

    def __init__(self, release):
        self.release = release
        backends = {"backenda": ["backenda1", "backenda2"] if release == "0.5.0" else ["backenda1"], "backendb": ["backendb1"]}
        super().__init__(users=[], backends=backends, sieve=True, separated=release != "0.3.0")
        self.path, self.second = Path(self.dir), self.members["backendb1"]
        self.naming = {"defaultdomain": "example.org"}
        self.signing = {"dkim_secret": "a-dkim-secret-that-only-the-tests-use", "dkim_signer": getpass.getuser(),
                        "dkim_socket": f"{self.dir}/dkim"} if self.separated else {}
        storage = {"backup_url": f"{self.dir}/backups", "archive_url": f"{self.dir}/archive", "archive_key_file": f"{self.dir}/key"}
        self.config, self.front, self.frontend_keys = f"{self.dir}/admin.conf", None, {**self.naming, **self.signing}
        write_admin_config(self.config, self.mupdate_port, self.password, **self.keys_of("commands"), **self.naming, **self.signing, **storage)
        if self.is_restricted:
            for member in self.members.values():
                member.values["queue_takeover_s"] = 5
        for member in self.members.values():
            member.values.update(self.naming, **storage, journal_segment_size="128K", journal_checkpoint="128K", expunge_delay=1 << 32,
                                 backup_interval_s=0, archive_after_s=5 * 365 * 86400, sendmail="/bin/true")
            member.write()
        self.mupdate.write()

    def rules_of(self, role):
        return released_layout.RULES[role] if self.release == "0.5.0" else {}

    def start(self):
        super().start()
        self.front = self.add_frontend(self.frontend_keys, web=True)
        return self

    def tool(self, *words, **options):
        return roost(*words, "-C", self.config, **options)

    def client(self, user):
        c = dav.Client(self.front, user, basic(user, self.password))
        c.mail.imap_password = self.password
        return contextlib.closing(c)

    def person(self):
        return Person(f"127.0.0.1:{self.front.http}", FACTOR_USER, self.password)

    def setup(self, *options):
        return roost("setup", "--dir", self.path / "setup", "--files-only", *options)

    def machine(self, name):
        """It has no role in the plan, and reaches this cluster's directory. Its .setup is a copy of the setup directory NAME."""
        machine = Machine(ORIGINAL_HOST)
        shutil.copytree(self.path / name, machine.setup)
        shutil.copy(self.config, machine.etc / "admin.conf")
        return machine

    def bin(self):
        return json.loads(self.tool("undelete", "ann", "--list", "--all", "--items", "--json"))["items"]

    def ledger_images(self):
        """The start of each image's root in backendb's journal. It contains the image's random number."""
        segments = self.path.glob("backendb1/mail/journal/*.seg")
        return {root for segment in segments for root in re.findall(rb"(?s)~own/(?![0-9a-f]+\.[0-9a-f]{6}).{12}", segment.read_bytes())}

    def seen_in_ledger(self):
        with self.client(LEDGER_USER) as c:
            ids = c.mail.call("Email/query", sort=[{"property": "receivedAt"}])["ids"]
            emails = c.mail.call("Email/get", ids=ids, properties=["threadId", "mailboxIds", "keywords"])
            return {"state": emails["state"], "emails": emails["list"]}

    def seen_by(self, user):
        """Everything that the user's clients read, except for states and tokens."""
        with self.client(user) as c:
            ids = c.mail.call("Email/query")["ids"]
            resources = [path for home in (c.calendar, c.addressbook) for path in sorted(c.members(home))]
            return {"imap": released_cluster.seen_by(self.front, user, self.password),
                    "emails": sorted(c.mail.call("Email/get", ids=ids, properties=["threadId", "mailboxIds", "keywords", "subject"])["list"], key=str),
                    "identities": c.mail.call("Identity/get")["list"],
                    "resources": {path: [(r := c.get(path)).etag, r.text] for path in resources}}

    def seen_by_users(self):
        return {user: self.seen_by(user) for user in USERS}

    def seen_by_operator(self):
        commands = "alias list", "group show staff", "domain list", "user vacation ann", "user forward bob"
        return {words: json.loads(self.tool(*words.split(), "--json")) for words in commands}
