"""What the senders of Cyrus 2.4 to 3.12 do differently, from a scripted sender."""
import contextlib
import json

import pytest

from cyrus_murder import ok, records
from mupdate import Mupdate
from receiving import Receiving, Sender, guid, mail, mailbox, record
from roost import http, wait_for

A, B = mail("a"), mail("bb")
HERE = ("MAILBOX", "roost!default")


def start_cluster():
    return Receiving(["fred"]).start().wait_receiving()


@pytest.fixture
def s(murder):
    with contextlib.closing(Sender(murder.first)) as sender:
        yield sender


def at_cyrus(murder, verb, *names, server="backendb"):
    with contextlib.closing(Mupdate(murder, "admin")) as c:
        for name in names:
            c.ok(f'{verb} "{name}" "{server}!default"' + (' ""' if verb == "ACTIVATE" else ""))


def homes(murder, user):
    return {name: home for name, home in records(murder).items() if f"user.{user}" in name}


def uids(murder, name):
    return ok(murder.imap("fred", mailbox=name).uid("SEARCH", "ALL"))[0]


@pytest.mark.parametrize("user, again, step", [("sent", [1], -1), ("Inbox1", [0], -1), ("all", range(5), -1), ("first", range(5), 1)])
def test_xfer_takes_mailboxes_that_cyrus_has_activated_again(murder, s, user, again, step):
    mailboxes = [f"user.{user}", f"user.{user}.Sent", f"user.{user}.Work"]
    names = [*mailboxes, f"DELETED.user.{user}.Old.5F000000", f"user.{user}.#sieve"]
    at_cyrus(murder, "ACTIVATE", *names)
    for name in names[:4]:
        s.push(name, A)
    at_cyrus(murder, "DEACTIVATE", *names)
    s.ok(f"GET ANNOTATION {names[0]}")
    at_cyrus(murder, "ACTIVATE", *(names[i] for i in again))
    for name in names[::step]:
        s.ok(f'MUPDATEPUSH "{name.replace(".", "/")}"')
    assert homes(murder, user) == dict.fromkeys(mailboxes, HERE)
    assert uids(murder, f"user/{user}/Sent") == b"1"
    assert f"user.{user}" not in murder.verb("standby", "list")


def test_xfer_of_one_folder_leaves_the_others(murder, s):
    names = ["user.part", "user.part.Sent", "user.part.Work"]
    at_cyrus(murder, "ACTIVATE", *names)
    for name in names:
        s.push(name, A)
    at_cyrus(murder, "DEACTIVATE", names[1])
    s.ok("MUPDATEPUSH user/part/Sent")
    assert [name for name, home in homes(murder, "part").items() if home == HERE] == ["user.part.Sent"]


def test_an_active_user_is_not_taken_outside_an_xfer(murder, s):
    at_cyrus(murder, "ACTIVATE", "user.stays")
    s.push("user.stays", A)
    s.ok("GET ANNOTATION user.stays")
    assert "is active at another server" in s.ask("MUPDATEPUSH user/stays")
    s.ok("RESTART")
    with contextlib.closing(Sender(murder.first)) as other:
        for _ in range(2):
            assert "is active at another server" in other.ask("MUPDATEPUSH user/stays")
    with contextlib.closing(Mupdate(murder, "roost")) as c, pytest.raises(AssertionError, match="location is another server"):
        c.ok('DEACTIVATE "user.stays" "backendb!default"')
    assert homes(murder, "stays") == {"user.stays": ("MAILBOX", "backendb!default")}


def test_xfer_is_not_confirmed_while_a_folder_is_invisible(murder, s):
    at_cyrus(murder, "ACTIVATE", "user.split")
    at_cyrus(murder, "ACTIVATE", "user.split.Far", server="third")
    s.push("user.split", A)
    s.push("user.split.Far", A)
    at_cyrus(murder, "DEACTIVATE", "user.split")
    assert "user.split.Far is active at third, and would not move" in s.ask("GET ANNOTATION user.split")
    assert "user.split.Far is still a standby copy" in s.ask("MUPDATEPUSH user/split")
    assert "is active at another server" in s.ask("MUPDATEPUSH user/split/Far")
    assert homes(murder, "split") == {"user.split": HERE, "user.split.Far": ("MAILBOX", "third!default")}
    s.ok("RESTART")
    assert unfinished(murder) == 1
    s.ok("APPLY XDROP user.split")
    s.push("user.split.Far", A)
    s.ok("RESTART")
    assert unfinished(murder) == 0


def unfinished(murder):
    return json.loads(http(f"127.0.0.1:{murder.first.admin}", "/status.json")[1])["unfinished_xfers"]


def last_pass(murder, s, *names):
    at_cyrus(murder, "ACTIVATE", *names)
    for name in names:
        s.push(name, A)
    at_cyrus(murder, "DEACTIVATE", *names)
    return s.ask(f"GET ANNOTATION {names[0]}")


@pytest.mark.parametrize("user, then", [("back1", "RESTART"), ("back2", "GET USER back2")])
def test_an_xfer_that_was_backed_out_gives_no_right_to_the_user(murder, s, user, then):
    assert last_pass(murder, s, f"user.{user}").startswith("OK")
    at_cyrus(murder, "ACTIVATE", f"user.{user}")
    s.ok(then)
    assert "is active at another server" in s.ask(f"MUPDATEPUSH user/{user}")
    s.ok("RESTART")
    assert unfinished(murder) == 0


def test_an_incomplete_copy_is_refused_while_cyrus_has_the_user(murder, s):
    s.upload(A)
    assert s.ask(mailbox("user.rest.Gone", 1001, [record(uid, A) for uid in range(1, 1001)] + [record(1001, B)])).startswith("NO")
    assert "user.rest.Gone is incomplete; run roost standby drop" in last_pass(murder, s, "user.rest")
    s.ok("RESTART")


def test_a_user_moves_although_cyrus_has_another_separator(murder, s):
    assert last_pass(murder, s, "user.dots", "user.dots.Sent").startswith("OK")
    s.ask("MUPDATEPUSH user.dots.Sent")
    assert homes(murder, "dots") == dict.fromkeys(["user.dots", "user.dots.Sent"], HERE)


def test_an_xfer_that_breaks_off_is_in_the_status_and_its_mail_is_kept(murder, s):
    with contextlib.closing(Sender(murder.first)) as broken:
        assert last_pass(murder, broken, "user.cut", "user.cut.Sent").startswith("OK")
        assert unfinished(murder) == 0
        at_cyrus(murder, "ACTIVATE", "user.cut.Sent")
    wait_for(lambda: unfinished(murder) == 1, "the connection has ended")
    assert "invisible mailboxes from 1 unfinished XFER, such as those of user.cut" in murder.roost("status", status=None).stdout
    assert "may be its only copy" in s.ask("APPLY UNMAILBOX user.cut.Sent")
    murder.verb("standby", "adopt", "user.cut")
    assert uids(murder, "user/cut/Sent") == b"1" and unfinished(murder) == 0


def test_records_on_indented_lines(murder, s):
    s.upload(A, B)
    s.ok(mailbox("indented", 2, ["\r\n  " + record(1, A), "\r\n  " + record(2, B, r"\Seen")]))
    s.ok("RESTART")
    assert uids(murder, "indented") == b"1 2"


def test_recent_uid_is_kept(murder, s):
    s.push("recent", A, B, RECENTUID=1)
    s.ok("RESTART")
    assert ok(murder.imap("fred").status("recent", "(RECENT)")) == [b"recent (RECENT 1)"]


def test_force_is_accepted_and_overwrites_nothing(murder, s):
    s.ok("APPLY FORCE %()")
    s.push("forced", A, B)
    assert "a newer state" in s.ask(mailbox("forced", 1, [record(1, A)]))


def test_a_file_that_cyrus_withholds_is_named_with_the_cure(murder, s):
    s.ok(b"APPLY MESSAGE (%%{default %s %d}\r\n%s NIL)" % (guid(A).encode(), len(A), A))
    s.ok(mailbox("expunged", 2, [record(1, A), record(2, B, r"\Expunged")]))
    answer = s.ask(mailbox("damaged", 2, [record(1, A), record(2, B)]))
    assert "damaged: UID 2 was not sent: its file is lost or damaged; run reconstruct -G" in answer
