"""A cluster with an archive: the pair backenda and the single member backendb1."""
import imaplib
import random
import secrets
from pathlib import Path

from imap_commands import must
from packed_mail import message
from restoring import master, wait_for_first_erasure
from roost import PASSWORD, Murder, status, wait_for
from s3 import S3Server
from tools import roost

ARCHIVE_LEVEL = 8
USERS = ("fred", "bob", "ann", "cleo", "dan", "eve", "gus", "ida", "joe", "kim", "lea", "max")


def archive_status(member):
    return status(member)["archive"]


def problem(member):
    return archive_status(member).get("problem", "")


def packed_bytes(member):
    return sum(path.stat().st_blocks * 512 for path in Path(member.values["partition-default"], "journal", "packs").glob("*.pack"))


class ArchiveWorld:
    """Old mail is archived only by compact(), unless a test lowers archive_after_s. `mail` has the messages by user and folder."""

    def __init__(self, own_directories=False, partitions=(), sieve=False, **values):
        """With OWN_DIRECTORIES, each member has a directory instead of the bucket."""
        self.s3 = S3Server()
        self.m = Murder(users=USERS, backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, partitions=partitions, sieve=sieve)
        self.key_file = Path(self.m.dir, "archive.key")
        self.key_file.write_text(secrets.token_hex(32) + "\n")
        self.key_file.chmod(0o600)
        for member in self.m.members.values():
            url = f"{self.m.dir}/{member.name}.archive" if own_directories else self.s3.url("site")
            member.values.update({**self.s3.settings, "archive_url": url, "archive_key_file": self.key_file, "verify_rate": 0,
                                  "digest_interval_s": 0, "log_level": "info", **values})
        *self.pair, self.other = self.m.members.values()
        self.m.start()
        for member in self.m.members.values():
            wait_for(lambda: status(member)["format_level"] >= ARCHIVE_LEVEL and not archive_status(member)["checking"], f"{member.name} can archive")
        self.front = self.m.add_frontend()
        wait_for_first_erasure(self.m)
        self.config = self.m.config
        self.mail, self.count = {}, 0

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with self.s3:
            self.m.stop()

    def at(self, user):
        return self.m.raw(self.front.imap).login(user)

    def run(self, user, *commands):
        c = self.at(user)
        for command in commands:
            must(c, command)
        c.close()

    def admin(self, *words, **options):
        return roost(*words, "-C", self.config, **options)

    def add(self, user, count, folder="INBOX", old=True, attachment=0):
        """Append messages, each with an attachment of that size. A new user is created on backenda."""
        if user not in self.mail:
            self.run("admin", f"CREATE user/{user} backenda")
            self.mail[user] = {"INBOX": []}
        if folder not in self.mail[user]:
            self.run(user, f"CREATE {folder}")
        numbers = range(self.count, self.count + count)
        texts = [message(n, random.Random(-n).randbytes(attachment) if attachment else None) for n in numbers]
        date = b'"01-Feb-2020 12:00:00 +0000" ' if old else b""
        self.run(user, b"APPEND " + folder.encode() + b"".join(b" %s{%d+}\r\n%s" % (date, len(text), text) for text in texts))
        self.mail[user].setdefault(folder, []).extend(texts)
        self.count += count

    def expunge(self, user, count, folder="INBOX"):
        self.run(user, f"SELECT {folder}", rf"STORE 1:{count} +FLAGS.SILENT (\Deleted)", "EXPUNGE")
        del self.mail[user][folder][:count]

    def roles(self):
        """The master and the replica of the pair, once it is in sync."""
        one = master(self)
        return one, next(member for member in self.pair if member is not one)

    def compact(self, *members):
        for member in members or self.roles():
            roost("compact", member)

    def fail_over(self):
        _, replica = self.roles()
        self.admin("failover", "backenda")
        wait_for(lambda: self.roles()[0] is replica, "the replica takes over")

    def objects(self, kind="mail"):
        """The keys in the bucket."""
        return {key for key in list(self.s3.objects) if key.startswith(f"site/{kind}/")}

    def check(self, *users):
        """Compare the mail of these users, or of all, with what they should have."""
        for user in users or self.mail:
            with imaplib.IMAP4("127.0.0.1", self.front.imap, timeout=60) as c:
                c.login(user, PASSWORD)
                for folder, expected in self.mail[user].items():
                    assert c.select(folder, readonly=True)[0] == "OK"
                    result, data = c.uid("FETCH", "1:*", "(BODY.PEEK[])")
                    assert result == "OK", data
                    assert [part[1] for part in data if isinstance(part, tuple)] == expected, (user, folder)
