#!/usr/bin/python3
"""make_calendars.py EXECUTABLE: write calendars.tar.xz with the executable of commit 65d68b50, which stored Cyrus's calendars as mail.

ann came by replication. bob has a folder "#calendars" of his own. cat has put mail into one calendar and deleted another. dan came by
UNDUMP. eve is a standby copy. fay has created folders below a calendar that already had its type, as after a failover to this version,
and has made a prefix of ordinary entries. The archive has the stopped cluster and a backup, for
tests/cluster/upgrade/test_released_calendars.py."""
import os
import subprocess
import sys
import tarfile

HERE = os.path.dirname(os.path.abspath(__file__))
os.environ.update(ROOST=os.path.abspath(sys.argv[1]), ROOST_IS_RELEASED="yes")
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "lib"))

import calendars  # noqa: E402
from cyrus_murder import ok  # noqa: E402
from mupdate import Mupdate  # noqa: E402
from receiving import Sender, mail  # noqa: E402
from roost import ROOST  # noqa: E402

m = calendars.cluster().start().wait_receiving()
try:
    Mupdate(m, "backendb").ok('ACTIVATE "user.eve" "backendb!default" ""')
    sender = Sender(m.first)
    for user in "ann", "cat", "eve":
        calendars.push_user(sender, user)
    for entry in "<DAV:>owner", "<http://example.org/ns>Later":
        sender.ok(f'APPLY ANNOTATION %(MBOXNAME "user.ann.#calendars" ENTRY "{calendars.DAV}{entry}" USERID "" VALUE separate)')
    sender.push("user.fay", mail("a"), ACL='"fay\tlrswipkxtean\t"')
    sender.push("user.fay.Agenda", calendars.EVENT, MBOXTYPE="c", ACL=f'"-type:calendar\t\t-anyone\tlrswipkxtean\t{calendars.acl_of("fay", "r")}"')
    sender.push("user.fay.Forged", mail("a"), ACL='"-type:calendar\t0\t-anyone\tlrswipkxtean\tfay\tlrswipkxtean\t"')
    sender.ok("EXIT")
    ok(m.imap("fay").setacl("INBOX/Forged", "eve", "l"))
    ok(m.imap("fay").create("INBOX/Agenda/Empty"))
    ok(m.imap("fay").rename("INBOX", "INBOX/Agenda/Old"))
    calendars.undump_user(m, "dan")
    m.create_user("bob")
    ok(m.imap("bob").create("INBOX/#calendars"))
    ok(m.imap("cat").append("INBOX/#calendars/Attachments", None, None, mail("mine")))
    ok(m.imap("cat").delete("INBOX/#addressbooks/Default"))
    subprocess.run([ROOST, "backup", f"{m.dir}/backup", "-C", m.first.config], check=True)
    for daemon in m.first, m.mupdate:
        daemon.stop()
    with tarfile.open(f"{HERE}/calendars.tar.xz", "w:xz", preset=9) as tar:
        for name in "users", "mupdate", *m.members, "backup":
            tar.add(f"{m.dir}/{name}", name)
finally:
    m.stop()
