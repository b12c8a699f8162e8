"""A user with calendars as Cyrus 3 sends them, and the checks that they are hidden."""
import re
import struct

from receiving import Receiving, guid, mail
from roost import Raw
from undumping import literal, xfer

DAV = "/vendor/cmu/cyrus-httpd/"
EVENT = b'Content-Type: text/calendar\r\nContent-Disposition: attachment; filename="e.ics"\r\n\r\nBEGIN:VCALENDAR\r\nEND:VCALENDAR\r\n'
PROPERTIES = {"<DAV:>displayname": "Private", "<http://example.org/ns>Colour": "red", "<http://example.org/ns>colour": "blue"}
# name: MBOXTYPE, the rights of anyone, the type
TYPED = {"#calendars": ("c", "9", "calendar"), "#calendars.Default": ("cl", "9", "calendar"), "#calendars.Attachments": ("b", "r", "collection"),
         "#addressbooks.Default": ("a", "", "addressbook"), "Work.Agenda": ("c", "lrswipkxtea789", "calendar")}


def acl_of(user, anyone):
    return f"{user}\tlrswipkxtecdan9\t" + (f"anyone\t{anyone}\t" if anyone else "")


def push_user(sender, user):
    """TYPED, and the mail folders Work and #drive."""
    notes = " ".join(f'%(ENTRY "{DAV}{name}" USERID "" VALUE {value})' for name, value in PROPERTIES.items())
    for folder in "", ".Work", ".#drive":
        sender.push(f"user.{user}{folder}", mail("a"), ACL=f'"{user}\tlrswipkxtecdan\t"')
    for name, (letters, anyone, _) in TYPED.items():
        sender.push(f"user.{user}.{name}", EVENT, MBOXTYPE=letters, ACL=f'"{acl_of(user, anyone)}"',
                    ANNOTATIONS=f"({notes if name == '#calendars.Default' else ''})")
        sender.ok(f'APPLY SUB %(USERID {user} MBOXNAME "user.{user}.{name}")')
    sender.ok("RESTART")


def types_of(listing, user):
    """From the output of `roost mailbox list`."""
    return dict(re.findall(rf"(?m)^user\.{user}\.(\S+)\t\S+\tactive\t-type:([\w-]+)\t", listing))


def listed(port, user, command='LIST "" *'):
    client = Raw(port).login(user)
    lines, done = client.cmd(command)
    client.close()
    assert done.startswith("OK"), done
    return sorted(line.split('"/" ')[1].strip('"') for line in lines if "\\NonExistent" not in line and "\\Noselect" not in line)


def stored_properties(dump):
    """The names of DAV properties in the output of `roost dump`, with their values."""
    return sorted(re.findall(rf'(?m)^attribute .* name="?/shared{DAV}([^" ]*)"? value="?(\w*)', dump))


def dump_of(name, body):
    """What Cyrus 2.5 sends by UNDUMP for a mailbox with one message: it has no type."""
    index = struct.pack(">8x4I4xI12xI20xQ20x", 10, 96, 88, 1, 1, 77, 2) + struct.pack(">II4xI16xII40xQ", 1, 10**9, len(body), 0, 0, 2)
    files = {"cyrus.header": b"\xa1\x02\x8b\rCyrus mailbox header\n\n\n\t%s\n\n\n" % guid(name.encode()).encode(), "cyrus.index": index, "1.": body}
    return b"(NIL %s)" % b" ".join(literal(k) + b" " + literal(v) for k, v in files.items()), [name.split(".")[1].encode(), b"lrs9"]


def undump_user(murder, user):
    """A calendar, and mail in a folder that only has the name of an address book."""
    folders = {".#calendars.Default": EVENT, ".#addressbooks": mail("b"), "": mail("a")}
    assert xfer(murder, {f"user.{user}{folder}": dump_of(f"user.{user}{folder}", body) for folder, body in folders.items()}) == ""


def cluster():
    """The cluster of tests/released/calendars.tar.xz, not started."""
    return Receiving(["ann", "bob", "cat", "dan", "eve", "fay"], journal_segment_size="128K", expunge_delay=1 << 32)
