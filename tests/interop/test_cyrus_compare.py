"""A real Cyrus of any version moves users in, and `roost user compare` finds what differs, and nothing else."""
import pathlib
import re

import pytest

from cyrus_murder import available, message, ok
from fixtures import murder  # noqa: F401
from managesieve import install
from receiving import Receiving, cyrus_sender, sync_client
from roost import wait_for

pytestmark = pytest.mark.skipif(not available(), reason="no Cyrus murder is installed, or not root")
USERS = ["ann", "bob", "cleo", "dave", "eve"]
SCRIPT = 'if header :contains "subject" "junk" { discard; }\r\n'


def start_cluster():
    m = Receiving(USERS, altnamespace="yes").start().wait_receiving()
    pathlib.Path(m.dir, "secret").write_text("secret1234\n")
    return m


@pytest.fixture(scope="module")
def cyrus(murder):
    with cyrus_sender(murder, USERS, sieve=True, extra="conversations: yes\n") as c:
        yield c
        print(c.tail(60))


def furnish(cyrus, user, annotates=True):
    admin = cyrus.imap()
    ok(admin.create(f"user/{user}"))
    ok(admin.setquota(f"user/{user}", "(STORAGE 5000 X-ANNOTATION-STORAGE 40)"))
    install(cyrus.ports["sieve"], user, SCRIPT, "rules")
    c = cyrus.imap(user)
    offered = ok(c.capability())[0].decode().split()
    for name in "INBOX/Sent", "INBOX/a.b", "INBOX/a.b/&AOQ-", "INBOX/Gone":
        ok(c.create(name))
        ok(c.append(name, r"(\Seen)", None, message(user + str(len(name)))))
    ok(c.delete("INBOX/Gone"))
    ok(c.subscribe("INBOX/Sent"))
    ok(c.setacl("INBOX", "ann", "lrs"))
    if "METADATA" in offered:
        ok(c.xatom("SETMETADATA", r'INBOX/Sent (/private/specialuse "\\Sent")'))
        ok(c.xatom("SETMETADATA", 'INBOX (/shared/comment "ours")'))
    else:
        ok(c.setannotation('INBOX "/comment" ("value.shared" "ours")'))
    for i, flags in enumerate([r"\Seen $Label1", r"\Deleted", r"\Flagged", ""]):
        ok(c.append("INBOX", f"({flags})", '"01-Feb-2011 10:00:00 +0100"', message(f"m{i}")))
    ok(c.select())
    if annotates and "ANNOTATE-EXPERIMENT-1" in offered:
        ok(c.uid("STORE", "3", "ANNOTATION", '(/comment (value.shared "note"))'))
    ok(c.expunge())
    c.logout()
    return offered


def compare(murder, cyrus, name, *more):
    return murder.roost("user", "compare", name, f"imap://127.0.0.1:{cyrus.ports['imap']}", "--sieve", f"127.0.0.1:{cyrus.ports['sieve']}", "--no-tls",
                        "--master", "murder", "--password-file", murder.dir + "/secret", *more, status=None)


def check_equal(done, name, folders=4, messages=6):
    assert (done.stdout, done.stderr, done.returncode) == (f"{name} on roost: {folders} folders, {messages} messages, 0 differences\n", "", 0)


def test_sync_client_and_adopt(murder, cyrus):
    offered = furnish(cyrus, "bob")
    sync_client(cyrus, *(["-O"] if "OBJECTID" in offered else []), "-u", "bob")
    done = compare(murder, cyrus, "bob")
    assert done.returncode == 1 and "user.bob.Sent: the directory has it at backendb" in done.stdout and "user.bob.Sent: it is a standby" in done.stdout
    c = cyrus.imap("bob", "INBOX")
    ok(c.rename("INBOX/a.b", "INBOX/New"))
    ok(c.uid("STORE", "4", "+FLAGS", r"(\Deleted)"))
    ok(c.uid("STORE", "3", "+FLAGS", "(later)"))
    ok(c.expunge())
    ok(c.append("INBOX", None, None, message("late")))
    c.logout()
    # Cyrus 2.5 may give a renamed folder a new UIDVALIDITY, which takes another run.
    wait_for(lambda: cyrus.run("sync_client", "-o", "-u", "bob").returncode == 0, "the changes are sent")
    murder.verb("user", "adopt", "bob")
    check_equal(compare(murder, cyrus, "bob"), "user.bob")
    c = murder.imap("bob", mailbox="INBOX")
    assert "OBJECTID" not in offered or re.search(r"EMAILID \(M\w+\) THREADID \(T\w+\)", str(c.fetch("1", "(EMAILID THREADID)")))
    ok(murder.imap("bob").xatom("SETMETADATA", 'INBOX (/shared/comment "theirs")'))
    done = compare(murder, cyrus, "bob")
    assert done.returncode == 1 and done.stdout.splitlines()[:-1] == ['user.bob: /shared/comment: "ours" at the source, "theirs" here']


def test_xfer(murder, cyrus):
    """Before 3.0 it goes by UNDUMP, which has no annotations of messages."""
    furnish(cyrus, "cleo", annotates="X-REPLICATION" in str(cyrus.imap().capability()))
    saved = murder.dir + "/cleo"
    assert compare(murder, cyrus, "cleo", "--save", saved).stderr == ""
    ok(cyrus.imap().xatom("XFER", "user/cleo", "roost"))
    check_equal(murder.roost("user", "compare", "cleo", saved, status=None), "user.cleo")
    assert compare(murder, cyrus, "cleo").returncode == 1


def test_shared_tree(murder, cyrus):
    admin = cyrus.imap()
    for name in "news", "news/old":
        ok(admin.create(name))
        ok(admin.setacl(name, "anyone", "lrsi"))
        ok(admin.append(name, None, None, message("news")))
    sync_client(cyrus, "-m", "news", "news/old")
    murder.verb("standby", "adopt", "news")
    check_equal(compare(murder, cyrus, "news", "--shared"), "news", 2, 2)


def test_folder_whose_name_is_a_pattern(murder, cyrus):
    furnish(cyrus, "eve")
    c = cyrus.imap("eve")
    if c.create('"INBOX/*"')[0] != "OK":
        pytest.skip("this Cyrus allows no '*' in a name")
    ok(c.create("INBOX/other"))
    ok(c.xatom("SETMETADATA", 'INBOX/other (/shared/comment "other")'))
    sync_client(cyrus, "-u", "eve")
    murder.verb("user", "adopt", "eve")
    check_equal(compare(murder, cyrus, "eve"), "user.eve", 6)


def test_damaged_message_is_named(murder, cyrus):
    ok(cyrus.imap().create("user/dave"))
    ok(cyrus.imap("dave").append("INBOX", None, None, message("damaged")))
    [file] = [p for p in pathlib.Path(cyrus.dir, "spool").rglob("1.") if b"damaged" in p.read_bytes()]
    file.write_bytes(b"Subject: short\r\n\r\n")
    cyrus.run("sync_client", "-o", "-u", "dave")
    # Cyrus 2.4 gives up before it sends the mailbox.
    assert "user.dave: UID 1 was not sent: its file is lost or damaged" in murder.first.text() or "size mismatch user.dave 1" in cyrus.text()
