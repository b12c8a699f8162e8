"""Debian's Cyrus pushes users into Roost, by sync_client and by XFER, in one murder."""
import os
import re
import shutil

import pytest

from cyrus_murder import available, message, ok, records
from fixtures import murder  # noqa: F401
from local import Lmtp
from managesieve import ManageSieve
from receiving import Receiving, cyrus_sender, give_script, sync_client
from roost import Raw, wait_for
from undumping import dumps_of, xfer

pytestmark = pytest.mark.skipif(not available(), reason="no Cyrus murder is installed, or not root")
USERS = ["ann", "bob", "cleo", "dave", "eve", "v17", "v12", "v9", "loss", "again", "v6", "kept"]
SCRIPT = 'if header :contains "subject" "junk" { discard; }\r\n'


def start_cluster():
    m = Receiving(USERS).start().wait_receiving()
    m.add_frontend({"altnamespace": "no"})
    return m


@pytest.fixture(scope="module")
def cyrus(murder):
    with cyrus_sender(murder, USERS) as c:
        yield c
        print(c.tail())


def furnish(cyrus, user, annotates=True):
    admin = cyrus.imap()
    ok(admin.create(f"user/{user}"))
    ok(admin.setquota(f"user/{user}", "(MESSAGE 500)"))
    give_script(cyrus, user, "my rules", SCRIPT)
    c = cyrus.imap(user)
    for name in "INBOX/a.b", "INBOX/Gone":
        ok(c.create(name))
        ok(c.append(name, r"(\Seen)", None, message(name)))
    ok(c.delete("INBOX/Gone"))
    ok(c.subscribe("INBOX/a.b"))
    ok(c.xatom("SETMETADATA", r'INBOX/a.b (/shared/comment "ours" /private/specialuse "\\Archive")'))
    ok(c.setacl("INBOX", "ann" if user != "ann" else "bob", "lrs"))
    for i, flags in enumerate([r"\Seen $Label1", r"\Deleted", r"\Flagged", "", r"\Deleted"]):
        ok(c.append("INBOX", f"({flags})", '"01-Feb-2011 10:00:00 +0000"', message(f"m{i}")))
    ok(c.select())
    if annotates:
        ok(c.uid("STORE", "3", "ANNOTATION", '(/comment (value.shared "note"))'))
    ok(c.expunge())
    return c


def state(port, user, folder="INBOX/a.b", without="^$"):
    """The words of each answer, as the two servers differ in order and quoting."""
    c = Raw(port).login(user)
    c.cmd("ENABLE QRESYNC")
    commands = [f"GETMETADATA {folder} /shared/comment", f"GETMETADATA {folder} /private/specialuse"]
    for name in "INBOX", folder:
        commands += [f"STATUS {name} (MESSAGES UIDNEXT UIDVALIDITY UNSEEN HIGHESTMODSEQ)", f"EXAMINE {name}",
                     "UID FETCH 1:* (FLAGS MODSEQ INTERNALDATE SAVEDATE ANNOTATION (/comment value.shared) BODY.PEEK[])"]
    found = {}
    for i, command in enumerate(commands):
        lines, done = c.cmd(re.sub(without, "", command))
        assert done.startswith("OK"), done
        if command.startswith("EXAMINE"):
            found[i] = re.search(r"MAILBOXID \(.*?\)", " ".join(lines))[0]
        else:
            text = re.sub(r"\\Recent|\{\d+\}", "", re.sub(without, "", " ".join(lines)))
            found[i] = [sorted(w.lstrip("0") for w in re.findall(r"\w+", answer)) for answer in text.split("* ")]
    c.close()
    return found


def homes(murder, user):
    return {name: home for name, home in records(murder).items() if f"user.{user}" in name}


def check_arrived(murder, user):
    assert homes(murder, user) == {f"user.{user}{name}": ("MAILBOX", "roost!default") for name in ("", ".a^b")}
    c = murder.imap(user)
    assert b"a.b" in ok(c.lsub())[0]
    assert re.search(r"MESSAGE \d+ 500", str(c.getquotaroot("INBOX")))
    assert "Gone" in str(murder.imap("admin").list('""', f"DELETED/user/{user}/*"))
    assert re.search(r"yes +%d +my rules" % len(SCRIPT), wait_for(lambda: murder.roost("sieve", "list", user, status=None).stdout, "the frontend knows"))
    assert ManageSieve(murder.first.sieve, user).get("my rules") in (SCRIPT, SCRIPT.encode())


def roll(cyrus):
    log = f"{cyrus.dir}/conf/sync/log"
    os.rename(log, log + ".taken")
    shutil.chown(log + ".taken", "cyrus")
    return sync_client(cyrus, "-r", "-f", log + ".taken")


def test_standby_copy_follows_and_is_adopted(murder, cyrus):
    furnish(cyrus, "ann").logout()
    c = furnish(cyrus, "bob")
    reader = cyrus.imap("ann", "user/bob")
    ok(reader.uid("STORE", "4", "+FLAGS", r"(\Seen)"))
    reader.logout()
    assert b"APPLY SEEN" in sync_client(cyrus, "-A")
    assert re.findall(rb"APPLY (?!CAPABILITIES).*", sync_client(cyrus, "-u", "ann", "bob")) == []
    assert murder.imap("admin").list('""', "*bob*")[1] == [None]
    assert re.search(r"user.bob +roost +3 +5 +standby", murder.verb("standby", "list"))
    ok(c.uid("STORE", "3", "+FLAGS", "(later)"))
    ok(c.append("INBOX", None, None, message("new")))
    c.logout()
    assert sync_client(cyrus, "-u", "bob").count(b"%{") == 1
    before = state(cyrus.ports["imap"], "bob")
    murder.verb("user", "adopt", "bob")
    assert state(murder.first.imap, "bob") == before
    check_arrived(murder, "bob")
    assert murder.imap("ann", mailbox="user/bob").uid("SEARCH", "SEEN")[1] == [b"4"]
    murder.verb("standby", "drop", "user.ann")
    assert "user.ann" not in murder.verb("standby", "list")


def test_rolling_renames_and_forgotten_expunges(murder, cyrus):
    c = furnish(cyrus, "cleo")
    sync_client(cyrus, "-u", "cleo")
    ok(c.rename("INBOX/a.b", "INBOX/New"))
    assert "user.cleo.New has not been sent" in murder.roost("user", "adopt", "cleo", status=None).stderr
    assert b"APPLY RENAME" in roll(cyrus)
    ok(c.uid("STORE", "1", "+FLAGS", r"(\Deleted)"))
    ok(c.expunge())
    c.logout()

    def forgotten():
        return re.search(r"expunged [1-9]", cyrus.run("cyr_expire", "-v", "-X", "0", "-p", "user/cleo").stderr)
    wait_for(forgotten, "Cyrus forgets the expunges")
    before = state(cyrus.ports["imap"], "cleo", "INBOX/New")
    assert b"GET FULLMAILBOX" in sync_client(cyrus, "-u", "cleo")
    assert state(cyrus.ports["imap"], "cleo", "INBOX/New") == before
    murder.verb("user", "adopt", "cleo")
    assert state(murder.first.imap, "cleo", "INBOX/New") == before


@pytest.mark.parametrize("user", ["dave", "eve"], ids=["new", "after sync_client"])
def test_xfer_moves_a_user(murder, cyrus, user):
    furnish(cyrus, user).logout()
    if user == "eve":
        sync_client(cyrus, "-S", "byimap", "-u", user)
        assert "user.eve" in murder.verb("standby", "list")
    before = state(cyrus.ports["imap"], user)
    ok(cyrus.imap().xatom("XFER", f"user/{user}", "roost"))
    assert b"APPLY UNUSER" in roll(cyrus)
    assert state(murder.first.imap, user) == before
    check_arrived(murder, user)
    assert Lmtp(f"127.0.0.1:{murder.frontends[0].lmtp}").deliver("s@example.org", [user], message("x"))[0][0] == 250


def test_shared_folder_is_adopted(murder, cyrus):
    admin = cyrus.imap()
    ok(admin.create("news"))
    ok(admin.setacl("news", "anyone", "lrsi"))
    ok(admin.setquota("news", "(MESSAGE 9)"))
    ok(admin.append("news", None, None, message("news")))
    sync_client(cyrus, "-m", "news")
    roll(cyrus)  # -m sends no quota
    murder.verb("standby", "adopt", "news")
    assert records(murder)["news"] == ("MAILBOX", "roost!default")
    assert b"MESSAGE 1 9" in ok(murder.imap("admin").getquota("news"))[0]


@pytest.mark.parametrize("version, without", [(17, "^$"), (12, " SAVEDATE"), (9, " SAVEDATE"), (6, r" SAVEDATE| \w*MODSEQ( \(\d+\))?")])
def test_dumps_move_a_user(murder, cyrus, version, without):
    def converted():
        cyrus.run("reconstruct", "-V", str(version), "-r", f"user/{user}")
        found = dumps_of(cyrus, homes(murder, user))
        both = found[f"user.{user}"][0] + found[f"user.{user}.a^b"][0]
        return re.findall(rb"(?s)cyrus.index \{\d+\+\}\r\n.{11}(.)", both) == [bytes([version])] * 2 and found

    def check_unseen():
        assert murder.imap("admin").list('""', f"*{user}*")[1] == [None]

    user, shared = f"v{version}", f"wall{version}"
    c, admin = furnish(cyrus, user, annotates=False), cyrus.imap()
    ok(admin.create(shared))
    ok(admin.setacl(shared, "anyone", "lrsi"))
    for flags in None, r"(\Seen)":
        ok(c.append(shared, flags, None, message(shared)))
    ok(c.subscribe(shared))
    c.logout()
    before = state(cyrus.ports["imap"], user, without=without)
    dumps = wait_for(converted, "Cyrus converts the indexes")
    assert xfer(murder, dumps, check_unseen) == ""
    assert state(murder.first.imap, user, without=without) == before
    check_arrived(murder, user)
    assert murder.imap("ann", mailbox=f"user/{user}").uid("SEARCH", "UNSEEN")[1] == [b"1 3 4"]
    if version > 10:
        c = Raw(murder.first.imap).login(user)
        c.cmd("ENABLE QRESYNC")
        c.cmd("EXAMINE INBOX")
        assert "VANISHED (EARLIER) 2,5" in str(c.cmd("UID FETCH 1:5 FLAGS (CHANGEDSINCE 2 VANISHED)"))
    assert xfer(murder, dumps_of(cyrus, [shared])) == ""
    assert murder.imap(user, mailbox=shared).uid("SEARCH", "SEEN")[1] == [b"2"]
    assert shared in str(murder.imap(user).lsub())


def test_dumps_that_would_lose_something(murder, cyrus):
    c = furnish(cyrus, "loss")
    assert "its messages have annotations" in xfer(murder, dumps_of(cyrus, homes(murder, "loss")))
    ok(c.uid("STORE", "3", "ANNOTATION", "(/comment (value.shared NIL))"))
    c.logout()
    dumps = dumps_of(cyrus, homes(murder, "loss"))
    inbox, acl = dumps["user.loss"]
    for old, new, cause in [(b"Subject: m3", b"Subject: m?", "UID 4 has another SHA-1"), (b"\n4. {", b"\n9. {", "UID 4 was not sent"),
                            (b"SUBS", b"SOBS", "SOBS: no such file"), (b"rules.script", b"ruler.script", "without its text")]:
        assert cause in xfer(murder, {**dumps, "user.loss": (inbox.replace(old, new), acl)})
        assert "user.loss" not in murder.verb("standby", "list")


def test_dumps_replace_a_standby_copy(murder, cyrus):
    c = furnish(cyrus, "again", annotates=False)
    ok(c.rename("INBOX/a.b", "INBOX/Old"))
    sync_client(cyrus, "-u", "again")
    ok(c.rename("INBOX/Old", "INBOX/a.b"))
    ok(c.subscribe("INBOX/a.b"))
    c.logout()
    before = state(cyrus.ports["imap"], "again")
    assert "user.again.#sieve" in homes(murder, "again")
    assert xfer(murder, dumps_of(cyrus, homes(murder, "again"))) == ""
    assert state(murder.first.imap, "again") == before
    check_arrived(murder, "again")


def test_cyrus_backs_out_before_its_dumps(murder, cyrus):
    furnish(cyrus, "kept").logout()
    before = state(cyrus.ports["imap"], "kept")
    cyrus.old_way.changes[b"user/kept default"] = b"user/else default"
    assert cyrus.imap().xatom("XFER", "user/kept", "oldway")[0] == "NO"
    # Cyrus logs out after it has answered XFER, and tags both SETQUOTA and LOGOUT Q01.
    talk = cyrus.old_way.talks[-1]
    wait_for(lambda: talk["is_over"], "Cyrus has closed its connection")
    answers = re.findall(r"(?m)^(?:Q01|LC1|LD1) \w+", talk["S"].decode().partition("* BYE")[0])
    assert answers == ["Q01 OK", "LC1 OK", "LC1 OK", "LC1 NO", "LD1 OK", "LD1 OK"]
    assert state(cyrus.ports["imap"], "kept") == before
    assert set(homes(murder, "kept").values()) == {("MAILBOX", "backendb!default")}
