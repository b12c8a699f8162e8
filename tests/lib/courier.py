"""Debian's Courier IMAP on loopback, with the package's settings, as the source of imports. Needs root."""
import imaplib
import os
import pwd
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

import scratch
from debian_trees import Tree
from dovecot_site import password_hash
from roost import PASSWORD, free_port, wait_for

TREE = Tree("Courier", "bookworm", ["courier-imap", "courier-authlib-userdb"])
# Its paths are fixed, so it gets a /run and an /etc/courier of its own.
START = """mount -t tmpfs tmpfs /run; mkdir -p /run/courier/authdaemon; mount --bind etc/courier /etc/courier
/usr/sbin/makeuserdb
set -a; . /etc/courier/imapd; SENDMAIL=/bin/false
/usr/lib/courier/courier-authlib/authdaemond &
exec /usr/sbin/couriertcpd -address=127.0.0.1 -maxperip=40 $TCPDOPTS "$0" /usr/lib/courier/courier/imaplogin /usr/bin/imapd Maildir"""


class Courier:
    """Use it in a `with` statement. USERS have PASSWORD."""

    def __init__(self, *users):
        if reason := TREE.why_unavailable():
            pytest.skip(reason)
        self.users, self.dir, self.port = users, Path(scratch.directory("roost-courier.")), free_port()
        self.url = f"imap://127.0.0.1:{self.port}"

    def write(self):
        self.dir.chmod(0o755)
        settings = shutil.copytree(TREE.fetch() / "etc/courier", self.dir / "etc/courier", symlinks=True)
        (settings / "authdaemonrc").write_text('authmodulelist="authuserdb"\ndaemons=2\n')
        account = pwd.getpwnam("mail")
        login = f"uid={account.pw_uid}|gid={account.pw_gid}|imappw={password_hash(PASSWORD).partition('}')[2]}"
        (settings / "userdb").touch(0o600)
        (settings / "userdb").write_text("".join(f"{user}\thome={self.dir}/{user}|{login}\n" for user in self.users))
        for user in self.users:
            for name in "cur", "new", "tmp":
                (self.dir / user / "Maildir" / name).mkdir(parents=True)
            subprocess.run(["chown", "-R", "mail:", self.dir / user], check=True)

    def __enter__(self):
        self.write()
        with open(self.dir / "log", "ab") as log:
            self.process = scratch.popen(TREE.command("sh", "-ec", START, self.port, etc=self.dir / "etc"), stdin=subprocess.DEVNULL, stdout=log,
                                         stderr=log, cwd=self.dir, env={"PATH": os.defpath}, start_new_session=True)
        try:
            wait_for(self.is_serving, "Courier serves", pause=0.2)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        os.killpg(self.process.pid, signal.SIGKILL)  # it has not been reaped, so its id is still reserved
        self.process.wait()

    def is_serving(self):
        try:
            return self.imap(self.users[0]).logout()
        except imaplib.IMAP4.error:
            return False

    def imap(self, user):
        client = imaplib.IMAP4("127.0.0.1", self.port, timeout=60)
        client.login(user, PASSWORD)
        return client
