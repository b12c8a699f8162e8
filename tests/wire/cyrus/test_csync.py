"""Cyrus's replication from a scripted sender: live mailboxes, conflicts, bad input, kills."""
import base64
import contextlib
import signal
import struct
import subprocess
import time

import pytest

from cyrus_murder import ok, records
from local import Lmtp
from mupdate import Mupdate
from pop3 import Pop3
from receiving import Receiving, Sender, guid, mail, mailbox, record
from relay import Relay
from roost import PASSWORD, ROOST, Raw, wait_for
from undumping import Link, literal, xfer

A, B, C = mail("a"), mail("bb"), mail("ccc")


@pytest.fixture(scope="module")
def receiver():
    m = Receiving(["ann", "fred", "pop", "old", "reader", "heir"], members=2, partitions=["fast"],
                  uidl_format="dovecot", virtdomains="userid").start().wait_receiving()
    m.add_frontend()
    yield m
    m.stop()
    for member in m.members.values():
        subprocess.run([ROOST, "verify", "-C", member.config], check=True)


@pytest.fixture
def s(receiver):
    sender = Sender(receiver.first)
    yield sender
    sender.close()


def uids(receiver, name, key="ALL"):
    return [int(uid) for uid in ok(receiver.imap("fred", mailbox=name).uid("SEARCH", key))[0].split()]


def at_cyrus(receiver, command):
    c = Mupdate(receiver, "backendb")
    c.ok(command)
    c.close()


def test_old_letters_arrive_with_the_least_rights_and_quotas_complete(receiver, s):
    s.push("user.letters", A, ACL='"ann\tlrd\tfred\tlrc\tpop\tlrswipcda\t-old\td\t"')
    s.ok("APPLY QUOTA %(ROOT user.letters STORAGE 50 X-ANNOTATION-STORAGE 7)")
    s.ok("RESTART")
    with receiver.imap("admin") as admin:
        assert ok(admin.getacl("user/letters")) == [b"user/letters ann lrted fred lrkc pop lrswipkxteacd -old xted"]
        assert ok(admin.getquota("user/letters")) == [b"user/letters (STORAGE 0 50 ANNOTATION-STORAGE 0 7)"]


def test_who_may_replicate(receiver):
    for user in "fred", "frontend":
        assert Sender(receiver.first, user).ask("GET USER fred") == "NO log in first"
    backend, frontend = receiver.first.imap, receiver.frontends[0].imap
    for port, who, may in [(backend, "\0admin", True), (backend, "\0frontend", True), (backend, "\0fred", False),
                           (backend, "admin\0frontend", False), (backend, "fred\0admin", False), (frontend, "\0admin", False)]:
        c = Raw(port)
        assert "X-REPLICATION" not in c.line()
        done = c.cmd("AUTHENTICATE PLAIN " + base64.b64encode(f"{who}\0{PASSWORD}".encode()).decode())[1]
        assert done.startswith("OK") and ("X-REPLICATION" in done) == may
        assert c.cmd("SYNCGET USER fred")[1].startswith("OK" if may else "BAD")
        c.close()


@pytest.mark.smoke
def test_pushes_go_on_into_a_live_mailbox_and_spare_other_mail(receiver, s):
    s.push("user.live", A, B, PARTITION="fast")
    assert "user.live" not in records(receiver)
    s.ok("RESTART")
    assert records(receiver)["user.live"] == ("MAILBOX", "roost!fast")
    c = Raw(receiver.first.imap).login("fred")
    c.cmd("SELECT user/live")
    for keyword in "abcde":
        c.cmd(f"STORE 2 FLAGS ({keyword})")
    s.upload(C)
    s.ok(mailbox("user.live", 3, [record(1, A, r"\Expunged", 4), record(3, C)]))
    assert "* 1 EXPUNGE" in c.cmd("NOOP")[0]
    ok(receiver.imap("fred").append("user/live", None, None, mail("own")))
    assert "LAST_UID 3 HIGHESTMODSEQ 4 " in s.ok("GET MAILBOXES (user.live)")
    for command in (mailbox("user.live", 4, [record(4, C)]), mailbox("user.live", 4, [record(4, A, r"\Expunged")]),
                    mailbox("user.live", 5, [record(5, C)]), "APPLY UNMAILBOX user.live", "APPLY UNUSER live"):
        assert "came here in another way" in s.ask(command)
    assert "newer state" in s.ask(mailbox("user.live", 2, []))
    assert uids(receiver, "user/live") == [2, 3, 4]


@pytest.mark.smoke
def test_live_folders_are_renamed_and_deleted(receiver, s):
    for name in "user.ren", "user.ren.a", "user.ren.b":
        s.push(name, A)
    s.ok("RESTART")
    s.ok("APPLY RENAME %(OLDMBOXNAME user.ren.a NEWMBOXNAME user.ren.c PARTITION default)")
    s.ok("APPLY UNMAILBOX user.ren.b")
    assert {name for name in records(receiver) if "ren" in name} == {"user.ren", "user.ren.c"}
    assert "DELETED" not in s.ok("GET USER ren")
    s.ok("APPLY UNUSER ren")
    assert not [name for name in records(receiver) if "ren" in name]


@pytest.mark.smoke
def test_names_with_domains(receiver, s):
    deleted = f"ex.org!DELETED.user.j^o.Gone.{int(time.time()) - 3600:X}"
    for name in "ex.org!user.j^o", deleted, "user.fred", "user.fred.to a@b":
        s.push(name, A)
    assert deleted in s.ok("GET USER j.o@ex.org")
    assert uids(receiver, '"INBOX/to a@b"') == [1]
    receiver.verb("undelete", "ex.org!user.j^o.Gone")
    assert "ex.org!user.j^o.Gone" in records(receiver)


def old_dump(name, count, **more):
    """Version 10, with the header of lines. UID 1 is expunged; the others are flagged, and have the second keyword."""
    def index(numbers):
        head = struct.pack(">8x4I4xI12xI20xQ20x", 10, 96, 88, len(numbers), count, 77, count + 1)
        return head + b"".join(struct.pack(">II4xI16xII40xQ", uid, 10**9, len(A), 2, 2, uid + 1) for uid in numbers)

    files = {"cyrus.header": b"\xa1\x02\x8b\rCyrus mailbox header\n\n\n\t%s\none two \n\n" % name.encode(),
             "cyrus.index": index(range(2, count + 1)), "cyrus.expunge": index([1]), **{f"{uid}.": A for uid in range(count, 0, -1)}, **more}
    return b"(NIL %s)" % b" ".join(literal(k) + b" " + literal(v) for k, v in files.items()), [b"anyone", b"lrs"]


def test_undump_of_an_old_index(receiver):
    folder = {"user.ann.x@y_z": old_dump("at", 1100)}
    assert "has no \\Seen" in xfer(receiver, folder)
    assert "the seen file: it is no" in xfer(receiver, {**folder, "user.ann": old_dump("ann", 2, SEEN=b"\0")})
    assert xfer(receiver, {**folder, "user.ann": old_dump("ann", 2, SEEN="at\t1 0 0 0 1:3,1100\n", SUBS="user.ann.x@y_z\t\n")}) == ""
    c = receiver.imap("ann", mailbox="INBOX/x@y_z")
    assert c.uid("SEARCH", "SEEN FLAGGED KEYWORD two")[1] == [b"2 3 1100"]
    assert "x@y_z" in str(c.lsub())
    with contextlib.closing(Link(receiver.first.imap, "admin")) as link:
        assert "no LOCALCREATE" in link.ask(b"LOCALDELETE user/ann")
        assert "not reserved" in link.ask(b"LOCALCREATE user/ann")
    with contextlib.closing(Link(receiver.first.imap, "ann")) as link:
        assert "BAD" in link.ask(b"LOCALCREATE user/ann/x")


@pytest.mark.smoke
def test_user_who_exists_here(receiver, s):
    for name in "empty", "taken":
        receiver.create_user(name)
    s.push("user.empty", A)
    assert uids(receiver, "user/empty") == [1]
    assert Lmtp(f"127.0.0.1:{receiver.first.lmtp}").deliver("a@b", ["taken"], B)[0][0] == 250
    assert s.ok("GET USER taken") == ""
    assert "user.taken: it exists here with other mail" in s.ask(mailbox("user.taken", 0, []))
    assert "was made here" in s.ask("APPLY UNUSER taken")
    s.ok("RESTART")
    s.push("user.taken.Private", A)
    s.ok("RESTART")
    assert "user.taken.Private" not in records(receiver)


def test_two_senders(receiver, s):
    s.push("user.two", A)
    other = Sender(receiver.first)
    assert "IMAP_MAILBOX_LOCKED" in other.ask("GET USER two")
    s.close()
    wait_for(lambda: other.ask("GET USER two").startswith("OK"), "the first has gone")
    assert "another source" in other.ask(mailbox("user.two", 0, [], UNIQUEID="other"))
    other.ok("EXIT")
    assert "user.two" not in records(receiver)


def test_a_sender_that_is_silent_after_a_subscription_holds_nobody(receiver, s):
    s.ok("APPLY SUB %(USERID quiet MBOXNAME user.quiet)")
    with contextlib.closing(Sender(receiver.first)) as other:
        other.ok("GET USER quiet")


BAD = [
    (b"APPLY MESSAGE (%%{default %s 2}\r\nxx)" % guid(A).encode(), "another SHA-1"),
    (mailbox("bad1", 1, [record(1, A)]), "UID 1 is new, but its message was not sent"),
    (mailbox("bad2", 2, [record(2, A), record(1, A)]), "UID 1 is out of order"),
    (mailbox("bad3", 1, ["%(UID x)"]), "needs a valid UID"),
    (mailbox("bad4", 2**32 - 1, []), "LAST_UID"),
    (mailbox("bad5", 9, [], SINCE_MODSEQ=5), "a state that is not here"),
    (mailbox("bad6", 0, [], UNIQUEID='"a)b"'), "UNIQUEID"),
    (mailbox("bad7", 0, [], ANNOTATIONS="(%(ENTRY /x USERID -sieve VALUE y))"), "annotation"),
    *((mailbox(name, 0, []), "rename it at the source") for name in ("a..b", "*user.x", ".outbox", "a&b", "a\0b", "user")),
    (mailbox("x" * 600, 0, []), "1 to 479 bytes"),
    ("APPLY SEEN %(USERID fred UNIQUEID x SEENUIDS 1:x)", "no set of UIDs"),
    ("GET USER " + "x" * 600, "NO"), ("GET USER", "wrong arguments"), ("APPLY FROB x", "unknown command"), ("", "unknown command"),
]


@pytest.mark.smoke
def test_bad_commands_are_refused_with_the_cause(receiver, s):
    for command, cause in BAD:
        assert cause in s.ask(command), command
    s.ok("RESTART")
    assert not [name for name in records(receiver) if "bad" in name]
    for noun in "MAILBOX RENAME UNMAILBOX UNUSER QUOTA UNQUOTA SUB ANNOTATION SEEN SIEVE UNSIEVE ACTIVATE_SIEVE RESERVE XADOPT XDROP".split():
        for argument in '""', "(())", "%(USERID nobody)":
            assert s.ask(f"APPLY {noun} {argument}")
    assert "at byte 21: lists are nested too deeply" in s.ask("GET USER " + "(" * 50)
    assert s.line() == ""


@pytest.mark.smoke
def test_odd_messages_and_keywords_are_kept(receiver, s):
    bodies = [b"Subject: lf\n\nbare\n", b"Subject: nul\r\n\r\n\0\r\n", b""]
    s.upload(*bodies)
    flags = " ".join(f"k{i}" for i in range(1026)) + ' "a]b"'
    s.ok(mailbox("odd", 9, [record(i + 1, b, flags) for i, b in enumerate(bodies)] + [record(7, A, r"\Expunged")]))
    s.ok("EXIT")
    c = receiver.imap("fred", mailbox="odd")
    assert [part[1] for part in ok(c.fetch("1:2", "BODY.PEEK[]"))[::2]] == bodies[:2]
    assert uids(receiver, "odd", "KEYWORD k1023") == [1, 2, 3]
    assert b"k1024 k1025 a]b" in ok(c.fetch("1", "(ANNOTATION (/vendor/roost/keywords value.shared))"))[0]
    assert "3 messages have keywords" in wait_for(lambda: "have keywords" in receiver.first.text() and receiver.first.text(), "it is logged")
    raw = Raw(receiver.first.imap).login("fred")
    raw.cmd("ENABLE QRESYNC")
    assert "* VANISHED (EARLIER) 7" in raw.cmd("SELECT odd (QRESYNC (77 5))")[0]


def test_uidls_and_scripts_stay_after_a_move(receiver, s):
    s.upload(A, B)
    s.ok(mailbox("user.pop", 2, [record(1, A), record(2, B, more='ANNOTATIONS (%(ENTRY /vendor/roost/uidl USERID "" VALUE mine))')]))
    s.ok('APPLY SIEVE %(USERID pop FILENAME main.script CONTENT "keep;")')
    s.ok("APPLY ACTIVATE_SIEVE %(USERID pop FILENAME main.bc)")
    s.push("user.old", A, OPTIONS='""')
    s.ok("RESTART")
    receiver.verb("user", "move", "pop", "roost!fast")
    c = Pop3(receiver.first.pop3, "pop")
    assert (c.cmd("UIDL 1"), c.cmd("UIDL 2")) == ("+OK 1 000000010000004d", "+OK 2 mine")
    assert Pop3(receiver.first.pop3, "old").cmd("UIDL 1") == "+OK 1 1"
    assert f"main.bc LAST_UPDATE 0 GUID {guid(b'keep;')} ISACTIVE 1" in s.ok("GET USER pop")


@pytest.mark.smoke
def test_xfer_that_breaks_off_keeps_the_only_copy(receiver, s):
    at_cyrus(receiver, 'RESERVE "user.half" "backendb!default"')
    s.push("user.half", A)
    s.ok("RESTART")
    assert "only copy" in s.ask("APPLY UNUSER half")
    s.ok("RESTART")
    assert "only copy" in receiver.roost("standby", "drop", "user.half", status=None).stderr
    receiver.verb("user", "adopt", "half")
    s.ok("APPLY UNUSER half")
    assert uids(receiver, "user/half") == [1]


def test_copy_of_a_user_who_was_deleted_stays_hidden(receiver, s):
    at_cyrus(receiver, 'ACTIVATE "user.left" "backendb!default" ""')
    s.push("user.left", A)
    s.ok("RESTART")
    at_cyrus(receiver, 'DELETE "user.left"')
    assert s.ok("GET MAILBOXES (user.left)")
    s.ok("RESTART")
    assert "user.left" not in records(receiver)


def test_purge_leaves_nothing_of_a_user(receiver, s):
    receiver.create_user("purged")
    s.push("user.purged.Folder", A)
    s.ok("APPLY SEEN %(USERID purged UNIQUEID elsewhere SEENUIDS 1)")
    s.ok("RESTART")
    assert "user.purged" in receiver.verb("standby", "list")
    receiver.verb("user", "delete", "purged", "--purge")
    assert s.ok("GET USER purged") == ""
    assert b"purged" not in subprocess.check_output([ROOST, "dump", "-C", receiver.first.config, "--partition", "default"])


def test_seen_state_that_waits_follows_a_renamed_reader(receiver, s):
    receiver.create_user("reader")
    s.ok("APPLY SEEN %(USERID reader UNIQUEID board SEENUIDS 2)")
    receiver.verb("user", "rename", "reader", "heir")
    s.push("board", A, B, UNIQUEID="board")
    s.ok("RESTART")
    assert [ok(receiver.imap(user, mailbox="board").search(None, "SEEN")) for user in ("reader", "heir")] == [[b""], [b"2"]]


class LosesActivation(Relay):
    is_losing = True

    def pump(self, source, to, heard):
        with contextlib.suppress(OSError):
            while (data := source.recv(65536)) and not (self.is_losing and b" ACTIVATE " in data):
                to.sendall(data)
        self.shut(source, to)


def test_adoption_is_finished_after_a_crash():
    m = Receiving(["fred"])
    relay = LosesActivation(m.mupdate_port)
    m.first.values["mupdate_port"] = relay.port
    m.start().wait_receiving()
    frontend = m.add_frontend()
    at_cyrus(m, 'RESERVE "user.fred" "backendb!default"')
    wait_for(lambda: Lmtp(f"127.0.0.1:{frontend.lmtp}").deliver("a@b", ["fred"], B)[0][0] == 451, "mail is deferred")
    sender = Sender(m.first)
    sender.push("user.fred", A)
    assert "cannot be reached" in sender.ask("MUPDATEPUSH user/fred")
    m.first.kill()
    relay.is_losing = False
    m.first.start()
    wait_for(lambda: records(m)["user.fred"] == ("MAILBOX", "roost!default"), "the directory is told")
    assert uids(m, "INBOX") == [1]
    m.stop()
    relay.close()


@pytest.mark.parametrize("signo", [signal.SIGKILL, signal.SIGTERM])
def test_push_goes_on_at_the_next_master(receiver, s, signo):
    user, old = f"cut{signo:d}", receiver.first
    s.push(f"user.{user}", A, PARTITION="fast")
    many = [record(uid, A) for uid in range(1, 1501)]
    s.send(mailbox(f"user.{user}.big", 1500, many)[:-500])
    wait_for(lambda: "1001  incomplete" in receiver.verb("standby", "list"), "a batch is committed")
    if signo == signal.SIGKILL:
        old.kill()
    else:
        assert old.stop() == 0
        assert b"standby copies of 2" in subprocess.run([ROOST, "partition", "remove", "fast", "-C", old.config], capture_output=True).stderr
    wait_for(lambda: any(receiver.is_master(name) for name in receiver.members), "the other takes over")
    old.start()
    again = Sender(receiver.wait_receiving().first)
    assert "is incomplete" in receiver.roost("user", "adopt", user, status=None).stderr
    assert again.ok(f"GET USER {user}").count("* MAILBOX") == 1
    again.upload(A)
    again.ok(mailbox(f"user.{user}.big", 1500, many[1:]))
    again.ok("EXIT")
    assert uids(receiver, f"user/{user}/big") == list(range(2, 1501))
