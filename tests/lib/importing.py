"""Run `roost import` into a cluster of one backend, and look at the result."""
import imaplib
import itertools
import pathlib
import re
import subprocess

import pytest

from roost import PASSWORD, ROOST, Murder
from tools import write_admin_config

NUMBERS = itertools.count()


def write_cli_conf(m):
    write_admin_config(m.dir + "/cli.conf", m.mupdate_port)


def report_of(printed):
    """The report without its decisions, which repeat the failures, and without the progress."""
    return re.sub(r"(?m)^so far: .*\n", "", printed).partition("\nTo decide:\n")[0]


def decisions_of(printed):
    lines = printed.partition("\nTo decide:\n")[2].splitlines()
    return [line for line in lines if "so far: " not in line and not line.startswith("roost import: ")]


@pytest.fixture(scope="module")
def cluster():
    m = Murder(limits={"maxmessagesize": "10M"}, site=False).start()
    write_cli_conf(m)
    yield m
    m.stop()


class Importer:
    """A new user, and the state of the imports."""

    def __init__(self, cluster, path):
        self.cluster, self.state, self.user = cluster, pathlib.Path(path, "state"), f"u{next(NUMBERS)}"

    def argv(self, command, *words):
        state = ["--state", self.state] if command == "import" else []
        return list(map(str, [ROOST, command, *words, *state, "--murder", self.cluster.dir]))

    def run(self, *words, status=0, command="import", **more):
        r = subprocess.run(self.argv(command, *words), capture_output=True, text=True, errors="replace", timeout=120, **more)
        print(r.stdout + r.stderr)
        assert r.returncode == status
        return r.stdout + r.stderr

    def client(self, user=None):
        c = imaplib.IMAP4("127.0.0.1", self.cluster.first.imap, timeout=60)
        c.authenticate("PLAIN", lambda _: f"{user or self.user}\0admin\0{PASSWORD}")
        return c

    def messages(self, folder="INBOX", user=None):
        """(flags, date, text) by UID."""
        with self.client(user) as c:
            assert c.select(f'"{folder}"', readonly=True)[0] == "OK", folder
            parts = [p for p in c.uid("FETCH", "1:*", "(FLAGS INTERNALDATE BODY.PEEK[])")[1] if isinstance(p, tuple)]
        return {int(re.search(rb"UID (\d+)", head)[1]): (b" ".join(sorted(set(imaplib.ParseFlags(head)) - {rb"\Recent"})).decode(),
                                                         re.search(rb'INTERNALDATE "(.*?)"', head)[1].decode().strip(), text)
                for head, text in parts}

    def bodies(self, folder="INBOX", user=None):
        return {uid: text for uid, (_, _, text) in self.messages(folder, user).items()}

    def flags(self, folder="INBOX"):
        """The subject and the flags, by UID."""
        return {uid: f"{re.search(rb'Subject: (.*)', text)[1].decode().strip()} {flags}".strip()
                for uid, (flags, _, text) in self.messages(folder).items()}

    def folders(self, command="list", user=None):
        with self.client(user) as c:
            lines = [line.decode() for line in getattr(c, command)()[1] if line]
        return {line.split('"/" ')[1].strip('"') for line in lines if "noselect" not in line.lower() and "nonexistent" not in line.lower()}
