"""A user restore that loses its connection at any command shares nothing more than the backup does, and the next run finishes it."""
import itertools
import re
import subprocess
from pathlib import Path

from imap_commands import must, rights
from relay import Relay
from restoring import fill
from roost import ROOST, Murder
from tools import roost, write_admin_config

WRITES = re.compile(rb"(?m)^(?:R\d+ )?(CREATE|SETACL|DELETEACL|SETMETADATA|RENAME|APPEND) ")


class BreakingLine(Relay):
    """Lets LEFT writing commands through, and breaks at the next."""

    left, broke_at = 0, None

    def passed(self, data):
        if found := WRITES.search(data):
            if self.left == 0:
                self.broke_at = found[1].decode()
                raise ConnectionResetError
            self.left -= 1
        return data


class Redirect(Relay):
    """Leads to the directory, but names the port NEW where it names OLD."""

    def __init__(self, target, old, new):
        self.old, self.new = b":%d" % old, b":%d" % new
        super().__init__(target)

    def passed(self, data):
        return data.replace(self.old, self.new)


def tree(admin):
    """The rights, the number of messages and the comment of each of bob's mailboxes."""
    names = [line.split()[-1].strip('"') for line in must(admin, 'LIST "" user/bob*') if "Noselect" not in line and "NonExistent" not in line]
    return {name: (rights(admin, name), re.search(r"MESSAGES (\d+)", must(admin, f"STATUS {name} (MESSAGES)")[0])[1],
                   "private matters" in "".join(must(admin, f"GETMETADATA {name} /shared/comment"))) for name in names}


def test_a_user_restore_can_be_interrupted_at_every_command(tmp_path):
    m = Murder(limits={"delete_mode": "immediate"}, site=False).start()
    line = BreakingLine(m.first.imap)
    directory = Redirect(m.mupdate_port, m.first.imap, line.port)
    try:
        config = Path(m.dir, "admin.conf")
        write_admin_config(config, directory.port)
        m.create_user("bob")
        admin, bob = m.raw().login("admin"), m.raw().login("bob")
        for command in "SETACL INBOX anyone lr", "SETACL INBOX -fred r":
            must(bob, command)
        fill(bob, "INBOX/Diary", 2)
        for command in "DELETEACL INBOX/Diary anyone", "DELETEACL INBOX/Diary -fred", 'SETMETADATA INBOX/Diary (/shared/comment "private matters")':
            must(bob, command)
        original = tree(admin)
        roost("backup", tmp_path, m.first)
        restore = "restore", "--from", str(tmp_path), "--user", "bob", "-C", str(config)
        broken = set()
        for count in itertools.count():
            must(admin, "DELETE user/bob")
            line.left, line.broke_at = count, None
            run = subprocess.run([ROOST, *restore], capture_output=True, text=True, timeout=120, check=False)
            assert run.returncode == (1 if line.broke_at else 0), run.stdout + run.stderr
            for name, (acl, messages, has_comment) in tree(admin).items():
                if name == "user/bob":
                    assert "anyone" not in acl or "-fred" in acl
                elif "restoring-" in name:
                    assert messages == "0" and (not has_comment or list(acl) == ["bob"])
                else:
                    assert acl == original[name][0]
            line.left = -1
            roost(*restore)
            assert tree(admin) == original, line.broke_at
            if line.broke_at is None:
                break
            broken.add(line.broke_at)
        assert broken == {"CREATE", "SETACL", "DELETEACL", "SETMETADATA", "RENAME", "APPEND"}
    finally:
        line.close()
        directory.close()
        m.stop()
