"""offlineimap with a local Maildir tree."""
import mailbox
import os
import re
import subprocess

from local import password_of


def address(murder):
    return murder.info["frontends"][0]["imap"].rsplit(":", 1)


def box_names(c):
    return sorted(x.decode().rsplit(' "/" ', 1)[1].strip('"') for x in c.list()[1] if x and rb"\NonExistent" not in x)


def content(murder, user):
    """Mailbox to the sorted (mark, flags) of its messages."""
    c, found = murder.imap(user), {}
    for name in box_names(c):
        assert c.select(f'"{name}"', readonly=True)[0] == "OK", name
        rows = []
        for part in c.fetch("1:*", "(FLAGS BODY.PEEK[HEADER.FIELDS (X-Roost-Test)])")[1]:
            if isinstance(part, tuple):
                flags = re.search(rb"FLAGS \(([^)]*)\)", part[0])[1].decode().split()
                mark = re.search(rb"X-Roost-Test: (\S+)", part[1])
                assert mark, part
                rows.append((mark[1].decode(), tuple(sorted(set(flags) - {r"\Recent"}))))
        found[name] = sorted(rows)
    c.logout()
    return found


def add(c, name, source, flags):
    mark, data = source.take()
    typ, why = c.append(f'"{name}"', f"({' '.join(flags)})", None, data)
    assert typ == "OK", why
    return mark


def all_marks(boxes):
    return [m for rows in boxes.values() for m, _ in rows]


class Offline:
    """A Maildir tree and offlineimap's configuration."""

    def __init__(self, murder, user, directory):
        directory.mkdir()
        host, port = address(murder)
        self.root, self.rc = directory / "Mail", directory / "rc"
        self.home = directory
        self.rc.write_text(f"""[general]
accounts = a
metadata = {directory}/meta
fsync = False
[Account a]
localrepository = near
remoterepository = far
[Repository near]
type = Maildir
localfolders = {self.root}
[Repository far]
type = IMAP
remotehost = {host}
remoteport = {port}
remoteuser = {user}
remotepass = {password_of(user)}
auth_mechanisms = PLAIN
ssl = no
starttls = no
sync_deletes = yes
expunge = yes
""")

    def run(self):
        r = subprocess.run(["offlineimap", "-c", str(self.rc), "-o", "-u", "basic"], capture_output=True, text=True, timeout=240, env=dict(os.environ, HOME=str(self.home)))
        assert r.returncode == 0 and "ERROR" not in r.stdout + r.stderr, r.stdout + r.stderr

    def boxes(self):
        return {name: mailbox.Maildir(str(self.root / name), create=False) for name in sorted(os.listdir(self.root))}

    def content(self):
        found = {}
        for name, box in self.boxes().items():
            rows = [(re.search(rb"X-Roost-Test: (\S+)", box.get_bytes(k))[1].decode(), box.get_message(k).get_flags()) for k in box.keys()]
            found[name] = sorted(rows)
        return found
