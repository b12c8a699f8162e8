#!/usr/bin/python3
"""make.py [TAR [EXECUTABLE]]: what a released version stores, made by itself: a partition that is compacted, with all kinds of things in it, its backup, the
mupdate server's directory, a frontend's copy of it, and a users file; and what its own `dump` and `export` say of them.

tests/cluster/upgrade/test_released.py has today's version open it all. Each is made once: stored.tar.xz by the first release, and
level-4.tar.xz, which also has a search index and a second reader, by commit 16d3b741."""
import imaplib
import json
import os
import shutil
import sys
import tarfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "lib"))

import released  # noqa: E402
from local import Lmtp  # noqa: E402
from roost import PASSWORD, Murder, http, roost, wait_for  # noqa: E402

imaplib.Commands["SETMETADATA"] = ("AUTH", "SELECTED")
IS_LATER = len(sys.argv) > 2
OLD = sys.argv[2] if IS_LATER else released.executable()
LIMITS = {"journal_segment_size": "128K", "journal_checkpoint": "128K", "journal_keep": "256K", "expunge_delay": "0",
          "search_index": "yes" if IS_LATER else "no"}


def ok(answer):
    assert answer[0] == "OK", answer
    return answer[1]


def fill(m):
    member = m.first
    c = m.imap("fred", mailbox="INBOX")
    ok(c.create("Work"))
    ok(c.subscribe("Work"))
    lmtp = Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")
    for turn in range(20):
        for i in range(10):
            text = b"From: =?utf-8?q?Zo=C3=AB?= <zoe@example.org>\r\nSubject: %d\r\n\r\n" % (turn * 10 + i) + b"line\r\n" * 1000
            assert lmtp.deliver("zoe@example.org", ["fred", "bob"][:1 + (i == 9)], text)[0][0] == 250
        c.noop()
        if turn == 0:
            ok(c.copy("1:3", "Work"))
        ok(c.store("1:9", "+FLAGS.SILENT", r"(\Deleted)"))
        ok(c.expunge())
    lmtp.close()
    wait_for(lambda: json.loads(http(f"127.0.0.1:{member.admin}", "/status.json")[1])["journal_first"] > 1, "the journal is compacted")
    c.logout()
    # From here on what is expunged can be had back.
    member.stop()
    member.values["expunge_delay"] = str(1 << 32)
    member.start()
    c = wait_for(lambda: m.imap("fred", mailbox="INBOX"), "it serves again")
    ok(c.store("3", "+FLAGS.SILENT", r"(\Deleted)"))
    ok(c.expunge())
    ok(c.store("1:2", "+FLAGS", r"(\Seen \Flagged kept $Forwarded)"))
    ok(c._simple_command("SETMETADATA", "Work", '(/private/comment "mine" /shared/comment "ours")'))
    ok(c.store("2", "ANNOTATION", '(/comment (value.priv "a note"))'))
    ok(c.setacl("Work", "bob", "lrs"))
    ok(c.append("Work", r"(\Draft)", None, b"Subject: large\r\n\r\n" + b"0123456789abcdef\r\n" * 6000))  # of several blocks
    c.logout()
    if IS_LATER:
        with m.imap("bob", mailbox='"Other Users/fred/Work"') as c:
            ok(c.store("2:3", "+FLAGS", r"(\Seen)"))
    admin = m.imap("admin")
    ok(admin.setquota("user/fred", "(STORAGE 100000 MESSAGE 5000)"))
    ok(admin._simple_command("SETMETADATA", '""', '(/shared/comment "the server")'))
    ok(admin.create("user/bob/Gone"))
    ok(admin.delete("user/bob/Gone"))
    admin.logout()


def main():
    m = Murder(users=["bob"], notes_logins=True, limits=LIMITS, separated=False)
    m.mupdate.executable = m.first.executable = OLD
    m.mupdate.write()
    roost("user", "add", "fred", "-C", m.mupdate.config, input=PASSWORD + "\n", program=[OLD])
    try:
        store(m)
    finally:
        for d in [*m.frontends, *m.members.values(), m.mupdate]:
            if d.process is not None:
                d.kill()
        shutil.rmtree(m.dir)


def store(m):
    m.start()
    m.create_user("fred")
    m.create_user("bob")
    frontend = m.add_frontend(executable=OLD)
    fill(m)
    roost("backup", f"{m.dir}/backup", "-C", m.first.config, program=[OLD])
    roost("dump", "-C", m.first.config, program=[OLD])
    c = m.imap("fred", mailbox="INBOX")
    ids = "\n".join(line.decode() for line in ok(c.fetch("1:*", "(UID EMAILID)")))
    c.logout()
    m.stop()
    files = {"dump": roost("dump", "-C", m.first.config, program=[OLD]).stdout, "export": roost("mupdate", "export", "-C", m.mupdate.config, program=[OLD]).stdout, "emailids": ids}
    for name, text in files.items():
        with open(f"{m.dir}/{name}", "w") as f:
            f.write(text)
    target = sys.argv[1] if len(sys.argv) > 1 else os.path.join(os.path.dirname(os.path.abspath(__file__)), "stored.tar.xz")
    with tarfile.open(target, "w:xz", preset=9) as tar:
        for name in ("users", "mupdate", m.first.name, frontend.name, "backup", *files):
            tar.add(f"{m.dir}/{name}", name)


main()
