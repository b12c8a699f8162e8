"""One bit flips in each kind of file in turn. The damage is repaired or named in the status, nothing wrong is served, and all other mail
stays usable. Each case starts from a copy of the same stopped cluster."""
import contextlib
import imaplib
import json
import random
import secrets
import shutil
import sqlite3
import subprocess
from pathlib import Path

import pytest

from file_kinds import KINDS, damage, files_of, unknown_files
from imap_commands import must
from local import Lmtp
from managesieve import ManageSieve
from roost import PASSWORD, Murder, agreed_master, free_port, http, status, wait_for
from tools import roost
from traces import ZSTD_MAGIC

USERS = ("fred", "bob")
AGES = ("archived", "packed", "recent")  # each user has a folder of each name
MESSAGES = 9  # in each folder, which is enough for summaries
DAMAGE_PROBLEMS = {"damaged", "packs_damaged", "file_damaged", "archive_damaged", "archive_unavailable", "backup_damaged", "backup_failed"}
DAMAGE_EVENTS = ("kv.store.damaged", "driver.entry.damaged", "driver.entry.not_mended", "imap.command.failed", "store.body.damaged",
                 "store.pack.damaged", "driver.pack.not_repaired")


def message(user, age, number):
    """Its end cannot be compressed, so it can be found in the files."""
    noise = bytes(byte for byte in random.Random(f"{user}{age}{number}").randbytes(3000) if byte not in b"\0\r\n")
    return b"Subject: word%d\r\n\r\n%s\r\n" % (number, noise)


def note(user):
    return f"the key of {user} is in drawer 7"


def script(user):
    return f'if header :contains "subject" "lottery for {user}" {{ discard; }}'


def newest_summary(directory):
    data = max(Path(directory).glob("mail/journal/packs/*.sum")).read_bytes()
    return data[data.rindex(ZSTD_MAGIC):][:30]


def search_filters(directory):
    path, = Path(directory).glob("mail/search/*.db")
    with contextlib.closing(sqlite3.connect(f"file:{path}?immutable=1", uri=True)) as database:
        return database.execute("SELECT substr(bits, 1, 100) FROM piece ORDER BY id DESC").fetchone()[0]


AIMS = {"recent": message("fred", "recent", 4)[-1500:-1480], "packed": message("fred", "packed", 4)[-1500:-1480], "note": note("fred").encode(),
        "script": b"lottery for fred", "mailbox": b"user.fred.packed", "reply": b"back on the 7", "catalog": b"next-pack",
        "summary": newest_summary, "filters": search_filters}


def flip_in(kind, directory):
    aim = AIMS.get(kind.aim)
    return damage(kind, directory, aim(directory) if callable(aim) else aim)


class Site(Murder):
    def __init__(self):
        super().__init__(users=USERS, backends={"backenda": ["backenda1", "backenda2"]}, sieve=True)
        self.root = Path(self.dir)
        key = self.root / "key"
        key.touch(0o600)
        key.write_text(secrets.token_hex(32) + "\n")
        storage = {"backup_url": self.root / "backups", "archive_key_file": key}
        for member in self.members.values():
            member.values.update({**storage, "archive_url": self.root / "archive", "backup_copies_archive": "yes", "backup_interval_s": 0,
                                  "backup_test_interval_s": 0, "verify_rate": "100M", "log_level": "info"})
        self.mupdate.admin = free_port()
        self.mupdate.values["admin_listen"] = f"127.0.0.1:{self.mupdate.admin}"
        with open(self.config, "a") as f:
            f.writelines(f"{key}: {value}\n" for key, value in storage.items())
        self.expected.update(DAMAGE_EVENTS)
        self.places = {"member": [self.root / name for name in self.members], "mupdate": [self.root / "mupdate"],
                       "frontend": [self.root / "frontend1"], "login": [self.root / "frontend1-login"],
                       "archive": [self.root / "archive"], "backup": [self.root / "backups"]}

    run = Murder.roost

    def add_mail(self, age):
        date = b'"01-Feb-2020 12:00:00 +0000" ' if age == "archived" else b""
        for user in USERS:
            c = self.raw(self.front.imap).login(user)
            must(c, f"CREATE {age}")
            for text in (message(user, age, number) for number in range(MESSAGES)):
                must(c, b"APPEND %s %s{%d+}\r\n%s" % (age.encode(), date, len(text), text))

    def fill(self):
        self.start()
        self.front = self.add_frontend()
        wait_for(lambda: all(status(d)["format_level"] >= 8 and not status(d)["archive"]["checking"] for d in self.members.values()), "mail can be archived")
        master = wait_for(self.in_sync_master, "the pair is in sync")
        for user in USERS:
            must(self.raw(self.front.imap).login("admin"), f"CREATE user/{user}")
            must(self.raw(self.front.imap).login(user), f'SETMETADATA INBOX (/private/comment "{note(user)}")')
            ManageSieve(self.front.sieve, user).put("main", script(user), activate=True)
        self.run("user", "vacation", "fred", "--text", "I am back on the 7th.")
        self.add_mail("archived")
        self.add_mail("packed")
        for member in sorted(self.members.values(), key=lambda d: d is not master):
            roost("compact", member)
        self.add_mail("recent")
        self.run("failover", "backenda")  # some files exist only on a member that has been the master
        self.wait_in_sync()
        self.run("backup")
        wait_for(lambda: all(status(d)["search_index"] == "current" for d in self.members.values()), "all mail is indexed")
        assert not self.names_damage()
        self.stop()
        for directory in self.directories_of_data():
            subprocess.run(["cp", "-a", directory, f"{directory}.intact"], check=True)

    def directories_of_data(self):
        return [directory for directories in self.places.values() for directory in directories]

    def daemons(self):
        return [self.mupdate, *self.members.values(), self.front]

    def reset(self):
        for daemon in self.daemons():
            if daemon.process is not None:
                daemon.kill()
        for directory in self.directories_of_data():
            shutil.rmtree(directory)
            subprocess.run(["cp", "-a", f"{directory}.intact", directory], check=True)

    def problems(self):
        report = wait_for(lambda: http(f"127.0.0.1:{self.front.admin}", "/health.json", 20)[1], "the frontend reports")
        return {problem["kind"] for problem in json.loads(report)["problems"]}

    def names_damage(self):
        return self.problems() & DAMAGE_PROBLEMS

    def wait_in_sync(self):
        wait_for(lambda: agreed_master([status(d) for d in self.members.values()], 2), "the pair is in sync", 60)
        wait_for(lambda: http(f"127.0.0.1:{self.front.admin}", "/readyz")[0] == 200, "the frontend serves")

    def unreadable(self, user):
        """Read all that the user has. Returns the messages that were refused; everything else must be right."""
        refused = set()
        with imaplib.IMAP4("127.0.0.1", self.front.imap, timeout=60) as c:
            c.login(user, PASSWORD)
            assert sorted(line.split()[-1].strip(b'"').decode() for line in c.list()[1]) == sorted(("INBOX", *AGES))
            for age in AGES:
                assert c.select(age, readonly=True) == ("OK", [b"%d" % MESSAGES])
                result, found = c.search(None, "TEXT", "word4")
                assert result != "OK" or found == [b"5"]
                for number in range(MESSAGES):
                    result, data = c.fetch(str(number + 1), "(BODY.PEEK[])")
                    if result == "OK":
                        assert data[0][1] == message(user, age, number)
                    else:
                        refused.add((age, number))
        assert f'"{note(user)}"' in "".join(must(self.raw(self.front.imap).login(user), "GETMETADATA INBOX /private/comment"))
        assert ManageSieve(self.front.sieve, user).get("main") == script(user)
        return refused

    def check_service(self, lost_age=""):
        """One folder of LOST_AGE may have unreadable messages."""
        def refused():
            return {(user, age) for user in USERS for age, _ in self.unreadable(user)}
        if lost_age:
            assert [age for _, age in refused()] in ([], [lost_age])
        else:
            wait_for(lambda: not refused(), "all mail is readable")
        assert Lmtp(f"127.0.0.1:{self.front.lmtp}").deliver("", ["bob"], b"Subject: new\r\n\r\ntext\r\n")[0][0] == 250


@pytest.fixture(scope="module")
def filled():
    m = Site()
    m.fill()
    return m


@pytest.fixture
def site(filled):
    filled.reset()
    yield filled
    filled.stop()


def test_every_file_is_of_a_known_kind(site):
    assert not [(place, name) for place, directories in site.places.items() for d in directories for name in unknown_files(place, d)]
    assert not [kind.name for kind in KINDS if not all(files_of(kind, d) for d in site.places[kind.place])]


def cases():
    for kind in KINDS:
        if kind.name != "directory":
            yield pytest.param(kind, 1, id=kind.name)
        if kind.place == "member" and kind.holds_data:
            yield pytest.param(kind, 2, id=kind.name + "-on-both")


@pytest.mark.slow
@pytest.mark.parametrize("kind, copies", cases())
def test_a_flipped_bit(site, kind, copies):
    def is_repaired():
        if kind.rebuilt:
            return all(kind.rebuilt in member.text()[member.said:] for member in list(site.members.values())[:copies])
        # The newest saved files of a host replace the older ones.
        return all(flip.is_gone() or (kind.name == "backup-host" and max(flip.path.parent.iterdir()) != flip.path) for flip in flips)

    flips = [flip for directory in site.places[kind.place][:copies] for flip in flip_in(kind, directory)]
    for daemon in site.daemons():
        daemon.start()
    site.wait_in_sync()
    for _ in site.members:
        site.check_service(kind.mail if copies == len(site.places[kind.place]) else "")
        site.run("failover", "backenda")
        site.wait_in_sync()
    assert "back on the 7th" in site.run("user", "vacation", "fred")
    if kind.place == "backup":
        site.run("backup", status=None)
    if kind.holds_data:
        wait_for(lambda: is_repaired() or site.names_damage(), "the damage is repaired or named")
    if kind.place == "backup" and not site.names_damage():
        site.run("backup", "--test")


def test_a_flipped_bit_in_the_directory(site):
    """The mupdate server refuses its file. Without the file, it learns the mailboxes from the members."""
    flip, *_ = flip_in(next(kind for kind in KINDS if kind.name == "directory"), site.places["mupdate"][0])
    for daemon in site.daemons():
        daemon.start()
    assert site.mupdate.process.wait(30) == 1 and "do not match their checksum" in site.mupdate.tail()
    wait_for(lambda: any("mupdate" in kind for kind in site.problems()), "the status names the mupdate server")
    flip.path.unlink()
    site.mupdate.start()
    site.wait_in_sync()
    site.check_service()
