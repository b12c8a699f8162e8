"""A local cluster with a backup_url, and with a directory as its archive."""
import contextlib
import hmac
import json
import os
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

from cryptography.hazmat.primitives.ciphers.aead import AESGCM

import scratch
from local import LocalMurder, partition_of
from roost import ROOST, SMALL_SEGMENTS, wait_for
from traces import frames

LONG_AGO = '"01-Jan-2020 00:00:00 +0000"'


def past_second():
    now = int(time.time())
    wait_for(lambda: time.time() > now + 1, "the next second")
    return now


def flip_bit(content):
    middle = len(content) // 2
    return content[:middle] + bytes([content[middle] ^ 1]) + content[middle + 1:]


def backup_problems(site):
    """The text of each problem with backups, by its kind."""
    problems = json.loads(site.run("status", "--json"))["health"]["problems"]
    return {p["kind"]: p["text"] for p in problems if p["kind"].startswith("backup_")}


def saved_contents(backups, key_file):
    """The path and content of each version of the hosts' files, as a daemon with the key of the backups sees them."""
    key, found = bytes.fromhex(re.search(r"(?m)^\w{64}", key_file.read_text())[0]), []
    for bundle in sorted(backups.glob("hosts/*/*/*")):
        sealed = bundle.read_bytes()
        cipher = AESGCM(hmac.digest(key, sealed[16:32] + f"name:{bundle.relative_to(backups)}".encode(), "sha256"))
        files = json.loads(b"".join(frames(cipher.decrypt(bytes(12), sealed[32:], None))))["files"]
        found += [(path, file["content"]) for path, file in files.items() if "content" in file]
    return found


class Site(LocalMurder):
    def __init__(self, folder, s3=None, settings=(), **more):
        """Without S3, the backups are in a directory."""
        self.s3, self.key, self.archive, self.safe = s3, folder / "key", folder / "archive", folder / "safe.conf"
        if not self.key.exists():
            self.key.write_text(os.urandom(32).hex() + "\n")
        self.storage = {"backup_url": s3.url() if s3 else folder / "backups", "archive_key_file": self.key}
        self.storage.update((f"backup_{k}", v) for k, v in (s3.settings if s3 else {}).items())
        self.safe.write_text("".join(f"{k}: {v}\n" for k, v in self.storage.items()))
        super().__init__(restart=False, settings={**SMALL_SEGMENTS, **self.storage, "archive_url": self.archive, "backup_copies_archive": "yes",
                                                  "backup_interval_s": 0, "backup_test_interval_s": 0,
                                                  "backup_keep_s": 7 * 86400, "s3_timeout_s": 60, "s3_retry_s": 0,
                                                  **dict(settings)}, **more)

    def run(self, *args, status=0, on="cli"):
        return self.roost(*args, "-C", on if isinstance(on, Path) else f"{self.dir}/{on}.conf", status=status)

    def begin_backup(self, *options):
        return scratch.popen([ROOST, "backup", *options, "--murder", self.dir], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def working_member(self, server):
        """The member that is uploading chunks."""
        member, = (name for name in self.member_names(server) if Path(partition_of(self, name), "upload").exists())
        return member

    def home(self, user):
        return re.search(rf"^{user} +(\w+)", self.run("user", "list"), re.M)[1]

    def add(self, user, date=None, lines=1):
        message = b"Subject: confidential\r\n\r\n" + b"".join(os.urandom(100).hex(" ").encode() + b"\r\n" for _ in range(lines))
        with self.imap(user) as c:
            assert c.append("INBOX", None, date, message)[0] == "OK"
        return message

    def mail(self, user):
        with self.imap("admin") as c:
            assert c.setacl(f"user/{user}", "admin", "lr")[0] == "OK" and c.select(f"user/{user}", readonly=True)[0] == "OK"
            return sorted(item[1] for item in c.uid("FETCH", "1:*", "BODY.PEEK[]")[1] if isinstance(item, tuple))

    def compact(self, server):
        for member in self.wait_master(server), self.replica(server):
            self.run("compact", on=member)

    def names(self, prefix):
        return sorted(name for name in list(self.s3.objects) if name.startswith(prefix))

    @contextlib.contextmanager
    def setting(self, key, value):
        def change(new):
            for path in Path(self.dir).glob("backend*.conf"):
                log = Path(self.dir, "log", path.stem + ".log")
                count = log.read_text().count("role.reloaded")
                path.write_text(re.sub(rf"(?m)^{key}: .*", f"{key}: {new}", path.read_text()))
                self.kill(path.stem, signal.SIGHUP)
                wait_for(lambda: log.read_text().count("role.reloaded") > count, "the reload")
        before = re.search(rf"(?m)^{key}: (.*)", Path(self.dir, "backenda1.conf").read_text())[1]
        change(value)
        try:
            yield
        finally:
            change(before)

    def wipe_and_restore(self, *options):
        self.stop(keep=True)
        shutil.rmtree(self.dir)
        shutil.rmtree(self.archive)
        printed = self.run("restore", "--cluster", *options, on=self.safe)
        assert self.config_hashes() == self.hashes
        assert "restored already" in self.run("restore", "--cluster", *options, on=self.safe)
        self.start()
        return printed
