"""A cluster whose mail is in packs, and ways to damage them."""
import base64
import random
import shutil
import struct
from pathlib import Path

from imap_commands import must
from restoring import World, master
from roost import status, wait_for
from tools import roost

FOLDERS = ("INBOX", "Work", "Old")
ATTACHMENT = random.Random(1).randbytes(60000)


def message(number, attachment=None):
    text = b"Subject: number %d\r\nMessage-ID: <%d@example.org>\r\n" % (number, number)
    filler = base64.encodebytes(random.Random(number).randbytes(900)).replace(b"\n", b" \r\n")
    if attachment is None:
        return text + b"\r\n" + filler
    return (text + b"MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=x\r\n\r\n--x\r\n\r\n" + filler +
            b"--x\r\nContent-Type: application/pdf\r\nContent-Transfer-Encoding: base64\r\n\r\n" +
            base64.encodebytes(attachment).replace(b"\n", b"\r\n") + b"--x--\r\n")


class PackedWorld(World):
    """Fred's folders are on the pair. `mail` has their messages, and each folder has one with the same attachment."""

    def __init__(self, **limits):
        # A periodic digest would change the LSN between a backup and the dump that it is compared with.
        super().__init__(**{"journal_segment_size": "128K", "journal_keep": "128K", "verify_rate": 0, "search_index": "no", "digest_interval_s": 0,
                            **limits})
        self.mail, self.count = {name: [] for name in FOLDERS}, 0
        self.pair = [self.m.members[name] for name in ("backenda1", "backenda2")]
        master(self)
        fred = self.at("fred")
        for name in FOLDERS[1:]:
            must(fred, f"CREATE {name}")
        self.add(40)
        for name in FOLDERS:
            self.append(fred, name, ATTACHMENT)
        fred.close()
        self.compact()

    def append(self, client, folder, attachment=None):
        self.count += 1
        self.mail[folder].append(text := message(self.count, attachment))
        must(client, b"APPEND %s {%d+}\r\n%s" % (folder.encode(), len(text), text))

    def add(self, count):
        """Add so many messages to each folder, in turns."""
        fred = self.at("fred")
        for folder in FOLDERS * count:
            self.append(fred, folder)
        fred.close()

    def expunge(self, folder, count):
        fred = self.at("fred")
        for command in f"SELECT {folder}", rf"STORE 1:{count} +FLAGS.SILENT (\Deleted)", "EXPUNGE":
            must(fred, command)
        fred.close()
        del self.mail[folder][:count]

    def roles(self):
        """The master and the replica, once both have applied everything."""
        one = master(self)
        wait_for(lambda: len({member.applied() for member in self.pair}) == 1, "both have applied everything")
        return one, next(member for member in self.pair if member is not one)

    def compact(self):
        for member in self.roles():
            roost("compact", member)
            assert packs(member)

    def read(self, daemon=None, user="fred"):
        """The user's messages by folder, from the frontend or from a member."""
        with self.m.imap(user, member=daemon or self.front) as c:
            mail = {}
            for name in FOLDERS:
                assert c.select(name, readonly=True)[0] == "OK"
                result, data = c.uid("FETCH", "1:*", "(BODY.PEEK[])")
                assert result == "OK", data
                mail[name] = [part[1] for part in data if isinstance(part, tuple)]
            return mail

    def read_from(self, member):
        """Make MEMBER the master, and read all mail there while the other is stopped."""
        one, other = self.roles()
        other = other if one is member else one
        other.stop()
        wait_for(lambda: status(member)["in_sync"] == member.name and self.m.is_master(member.name), "it serves alone")
        mail = self.read(member)
        other.start()
        self.roles()
        return mail


def packs_dir(member):
    return Path(member.values["partition-default"], "journal", "packs")


def packs(member):
    return sorted(packs_dir(member).glob("*.pack"))


def remove_catalog(member):
    shutil.rmtree(packs_dir(member) / "catalog")


def flip(path, offset):
    """Change one bit. A negative OFFSET counts from the end."""
    with open(path, "r+b") as f:
        f.seek(offset, 0 if offset >= 0 else 2)
        byte, = f.read(1)
        f.seek(-1, 1)
        f.write(bytes([byte ^ 4]))


def find_attachment(member):
    """The pack and the offset of the shared attachment, which cannot be compressed."""
    (found,) = [(path, at) for path in packs(member) if (at := path.read_bytes().find(ATTACHMENT[1000:1100])) >= 0]
    return found


def find_text(paths):
    """A pack among PATHS and an offset within a compressed block of it."""
    return next((path, at + 100) for path in paths if (at := path.read_bytes().find(struct.pack("<I", 0xFD2FB528))) >= 0)
