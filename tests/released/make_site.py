#!/usr/bin/python3
"""make_site.py EXECUTABLE: write 0.3.0.tar.xz with the executable of commit ed2704ed, at format level 8.

The archive has the files of a stopped cluster with two servers: packs with an attachment, archived mail, later mail in the journal, the registry
with logins, an alias and a group, JMAP's ledgers, calendars and address books, the key, and two backups at backup_url. It also records what that
version showed, with its states and sync tokens, for tests/cluster/upgrade/test_released_site.py to compare."""
import json
import os
import random
import shutil
import subprocess
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
os.environ.update(ROOST=os.path.abspath(sys.argv[1]), ROOST_IS_RELEASED="yes")
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "lib"))

import dav  # noqa: E402
import jmap  # noqa: E402
import packed_mail  # noqa: E402
from registry import wait_for_copies  # noqa: E402
from released_site import USERS, ReleasedSite  # noqa: E402
from roost import PASSWORD, ROOST, status, wait_for  # noqa: E402
from tools import roost  # noqa: E402


def add_accounts(m):
    wait_for(lambda: all(status(d)["keeps_accounts"] and status(d)["format_level"] == 8 for d in m.members.values()), "the cluster is ready")
    for user, server in zip(USERS, m.servers):
        subprocess.run([ROOST, "user", "create", user, server, "--password-stdin", "-C", m.config], input=PASSWORD + "\n", text=True, check=True)
    for words in ("alias add info ann", "group create staff", "group add staff bob", "user vacation ann --text Away", "user forward bob bob@example.net"):
        m.tool(*words.split())
    wait_for_copies(m)


def add_mail(c):
    c.mail.imap("CREATE Old")
    for number in range(6):
        c.mail.append(packed_mail.message(number), "Old", date="01-Feb-2001 12:00:00 +0000")
        c.mail.append(packed_mail.message(10 + number, random.Random(1).randbytes(30_000) if number < 2 else None), flags="\\Seen kept")
    c.mail.append(jmap.message("Question", Message_ID="<question@example.org>"))
    c.mail.append(jmap.message("Re: Question", In_Reply_To="<question@example.org>"))
    c.mail.call("Email/query")
    c.mail.call("Identity/set", create={"i": {"email": c.address, "textSignature": f"Regards, {c.name}"}})
    c.add(dav.event("RRULE:FREQ=WEEKLY;COUNT=4"))
    c.add(dav.card())


def record(m):
    m.start()
    add_accounts(m)
    with m.client("ann") as ann, m.client("bob") as bob:
        for c in ann, bob:
            add_mail(c)
        ann.mail.imap("SETACL Old group:staff lr")
        for member in m.members.values():
            roost("compact", member)
            wait_for(lambda: status(member)["packs"] > 0 and status(member)["archive"]["objects"] > 0, "it has packed and archived")
        m.tool("backup")
        for c in ann, bob:
            c.mail.append(jmap.message("After the packs"))
            c.add(dav.event())
        shown = {"users": m.seen_by_users(), "operator": m.seen_by_operator(), "states": {c.name: c.mail.call("Email/get", ids=[])["state"] for c in (ann, bob)},
                 "tokens": {path: c.sync(path).token for c in (ann, bob) for path in (c.calendar, c.addressbook)}}
    m.tool("backup")
    m.stop()
    shown["dumps"] = {name: roost("dump", member) for name, member in m.members.items()}
    with open(f"{m.dir}/shown.json", "w") as f:
        json.dump(shown, f, indent=1)
    with tarfile.open(f"{HERE}/0.3.0.tar.xz", "w:xz", preset=9) as tar:
        for name in ("users", "key", "mupdate", *m.members, m.front.name, "archive", "backups", "shown.json"):
            tar.add(f"{m.dir}/{name}", name)


def main():
    m = ReleasedSite()
    with open(os.open(f"{m.dir}/key", os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
        f.write(random.Random(3).randbytes(32).hex() + "\n")
    try:
        record(m)
    finally:
        for daemon in [*m.frontends, *m.members.values(), m.mupdate]:
            if daemon.process is not None:
                daemon.kill()
        shutil.rmtree(m.dir)


main()
