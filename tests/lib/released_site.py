"""The cluster of tests/released/0.3.0.tar.xz, shared by the script that wrote it and the tests that open it."""
import contextlib
import json

import dav
import released_cluster
from roost import Murder
from tools import roost, write_admin_config

USERS = ["ann", "bob"]  # on backenda and backendb. Their logins are in the registry


class ReleasedSite(Murder):
    """Two servers with an archive and a backup_url, not started."""

    def __init__(self):
        super().__init__(users=[], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, sieve=True)
        self.naming = {"defaultdomain": "example.org"}
        storage = {"backup_url": f"{self.dir}/backups", "archive_url": f"{self.dir}/archive", "archive_key_file": f"{self.dir}/key"}
        for member in self.members.values():
            member.values.update(self.naming, **storage, journal_segment_size="128K", journal_checkpoint="128K", expunge_delay=1 << 32,
                                 backup_interval_s=0, archive_after_s=5 * 365 * 86400, sendmail="/bin/true")
            member.write()
        self.mupdate.write()
        self.config, self.front = f"{self.dir}/admin.conf", None
        write_admin_config(self.config, self.mupdate_port)
        with open(self.config, "a") as f:
            f.writelines(f"{key}: {value}\n" for key, value in {**self.naming, **storage}.items())

    def start(self):
        super().start()
        self.front = self.add_frontend(self.naming, web=True)
        return self

    def tool(self, *words, **options):
        return roost(*words, "-C", self.config, **options)

    def client(self, user):
        return contextlib.closing(dav.Client(self.front, user))

    def seen_by(self, user):
        """Everything that the user's clients read, except for states and tokens."""
        with self.client(user) as c:
            ids = c.mail.call("Email/query")["ids"]
            resources = [path for home in (c.calendar, c.addressbook) for path in sorted(c.members(home))]
            return {"imap": released_cluster.seen_by(self.front, user),
                    "emails": sorted(c.mail.call("Email/get", ids=ids, properties=["threadId", "mailboxIds", "keywords", "subject"])["list"], key=str),
                    "identities": c.mail.call("Identity/get")["list"],
                    "resources": {path: [(r := c.get(path)).etag, r.text] for path in resources}}

    def seen_by_users(self):
        return {user: self.seen_by(user) for user in USERS}

    def seen_by_operator(self):
        commands = "alias list", "group show staff", "domain list", "user vacation ann", "user forward bob"
        return {words: json.loads(self.tool(*words.split(), "--json")) for words in commands}
