"""Senders of Cyrus's replication, a scripted one and Debian's Cyrus, and a murder that receives from them."""
import base64
import contextlib
import hashlib
import os
import subprocess

from cyrus_murder import CyrusMurder
from relay import Relay
from roost import PASSWORD, Murder, Raw, free_port, scram_line, wait_for


def guid(body):
    return hashlib.sha1(body).hexdigest()


def mail(text):
    return f"Subject: {text}\r\n\r\n{text}\r\n".encode()


def record(uid, body, flags="", modseq=None, more=""):
    return f"%(UID {uid} MODSEQ {modseq or uid + 1} FLAGS ({flags}) INTERNALDATE 1000000000 SIZE {len(body)} GUID {guid(body)} {more})"


def mailbox(name, last, records, **fields):
    head = {"UNIQUEID": guid(name.encode()), "MBOXNAME": f'"{name}"', "LAST_UID": last, "HIGHESTMODSEQ": last + 1, "UIDVALIDITY": 77,
            "PARTITION": "default", "ACL": '"anyone\tlrswipkxtean\t"', "OPTIONS": "P", **fields}
    return f"APPLY MAILBOX %({' '.join(f'{k} {v}' for k, v in head.items())} RECORD ({' '.join(records)}))"


class Sender(Raw):
    def __init__(self, member, user="admin"):
        super().__init__(member.csync, timeout=60)
        self.told = []
        self.logged_in = self.ask("AUTHENTICATE PLAIN " + base64.b64encode(f"\0{user}\0{PASSWORD}".encode()).decode())

    def ask(self, command):
        """The status line; what came before it is in .told."""
        self.send((command if isinstance(command, bytes) else command.encode()) + b"\r\n")
        self.told = []
        while (line := self.line()) and not line.startswith(("OK", "NO", "BYE")):
            self.told.append(line)
        return line

    def ok(self, command):
        answer = self.ask(command)
        assert answer.startswith("OK"), answer
        return "\n".join(self.told)

    def upload(self, *bodies):
        self.ok(b"APPLY MESSAGE (%s)" % b" ".join(b"%%{default %s %d}\r\n%s" % (guid(b).encode(), len(b), b) for b in bodies))

    def push(self, name, *bodies, **fields):
        self.upload(*bodies)
        self.ok(mailbox(name, len(bodies), [record(i + 1, b) for i, b in enumerate(bodies)], **fields))


class Receiving(Murder):
    """The server "roost", whose directory also takes Cyrus's "backendb"."""
    why_no_site = "it has the keys of a migration from Cyrus"

    def __init__(self, users, members=1, partitions=(), **limits):
        super().__init__(users, {"roost": [f"roost{i + 1}" for i in range(members)]}, partitions=partitions, sieve=True, site=False,
                         limits={"proxyservers": "frontend murder", "altnamespace": "no", **limits})
        with open(self.users, "a") as f:
            f.write(scram_line("murder", PASSWORD) + scram_line("backendb", PASSWORD))
        self.mupdate.values["servers"] += " backendb"
        for member in self.members.values():
            member.csync = free_port()
            member.values["csync_listen"] = f"127.0.0.1:{member.csync}"

    def wait_receiving(self):
        """The master becomes .first."""
        def receives():
            self.first = self.in_sync_master("roost") or self.first
            with contextlib.closing(Sender(self.first)) as s:
                return self.in_sync_master("roost") and s.ask("NOOP").startswith("OK")
        wait_for(receives, "the server receives")
        return self

    def verb(self, *args):
        return self.roost(*args).stdout


class WithoutReplication(Relay):
    """Makes Cyrus send by UNDUMP."""

    def __init__(self, *args):
        super().__init__(*args)
        self.changes = {b" X-REPLICATION": b""}

    def passed(self, data):
        for old, new in self.changes.items():
            data = data.replace(old, new)
        return data


SENDING = f"""sync_host: roost
sync_port: csync
sync_authname: admin
sync_password: {PASSWORD}
sync_log: yes
byimap_mechs: PLAIN
sievedir: {{dir}}/conf/sieve
annotation_allow_undefined: yes
"""


@contextlib.contextmanager
def cyrus_sender(murder, users, records=True, sieve=False, extra=""):
    """One Cyrus backend in MURDER. Its .wire records replication."""
    whole = CyrusMurder(murder.mupdate_port, users=users, extra=SENDING + extra)
    whole.all = [cyrus] = [whole.b]
    if sieve:
        cyrus.ports["sieve"], cyrus.more_services = free_port(), ' sieve cmd="timsieved {c}" listen="here:sieve"\n'
    cyrus.wire = Relay(murder.first.csync, True)
    cyrus.names.update({"roost csync": cyrus.wire.port if records else murder.first.csync, "roost imap": murder.first.imap,
                        "byimap csync": murder.first.imap})
    cyrus.old_way = WithoutReplication(murder.first.imap, True)
    cyrus.names["oldway imap"] = cyrus.old_way.port
    whole.start()
    try:
        yield cyrus
    finally:
        cyrus.wire.close()
        cyrus.old_way.close()
        whole.stop()


def sync_client(cyrus, *args):
    """What it has sent."""
    before = len(cyrus.wire.talks)
    done = cyrus.run("sync_client", "-o", *args)
    assert done.returncode == 0, done.stderr + cyrus.tail()
    return b"".join(bytes(talk["C"]) for talk in cyrus.wire.talks[before:])


def give_script(cyrus, user, name, text):
    """An active one, as files, which Cyrus takes into its mailbox of scripts."""
    folder = cyrus.run("mbpath", "-S", "-u", user).stdout.strip()
    os.makedirs(folder, exist_ok=True)
    with open(f"{folder}/{name}.script", "w") as f:
        f.write(text)
    os.symlink(f"{name}.bc", f"{folder}/defaultbc")
    subprocess.run(["chown", "-hR", "cyrus:mail", f"{cyrus.dir}/conf/sieve"], check=True)
    assert cyrus.run("sievec", f.name, f"{folder}/{name}.bc").returncode == 0
