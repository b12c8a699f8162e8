"""Forms that tools for Cyrus and Kolab send: patterns in metadata commands, ANNOTATEMORE, -1 as a quota, long chains of NOT.
Also the answers that they read."""
import contextlib
import datetime
import re
import time

import pytest

from imap_commands import no, ok
from imap_metadata import entries, get
from mupdate import Mupdate

TYPE = "/vendor/kolab/folder-type"


@pytest.fixture
def c(session):
    """Fred with three folders, two of which have a type."""
    c = session("fred")
    boxes = {"K/Calendar": "event", "K/Calendar/Work": "task", "K/Mail": None}
    for box, kind in boxes.items():
        ok(c.cmd(f"CREATE {box}"))
        if kind:
            ok(c.cmd(f'SETMETADATA {box} (/shared{TYPE} "{kind}")'))
    yield c
    for box in reversed(boxes):
        ok(c.cmd(f"DELETE {box}"))


def values(c, pattern, entry="/shared" + TYPE):
    return {box: found[entry] for box, found in entries(c.cmd(f"GETMETADATA {pattern} ({entry})")).items()}


def test_a_pattern_reads_every_mailbox_that_matches(c):
    assert values(c, '"K/*"') == {"K/Calendar": "event", "K/Calendar/Work": "task", "K/Mail": None}
    assert values(c, "K/%") == {"K/Calendar": "event", "K/Mail": None}
    assert {"INBOX", "K/Calendar/Work"} <= set(values(c, "*"))
    no(c.cmd(f'GETMETADATA "Nothing*" /shared{TYPE}')[1], "NONEXISTENT")
    answer = c.cmd(f'GETMETADATA (MAXSIZE 4) "K/C*" /shared{TYPE}')
    assert "[METADATA LONGENTRIES 5]" in answer[1] and list(entries(answer)) == ["K/Calendar/Work"]


def test_wildcards_in_entries(c):
    assert entries(c.cmd('GETMETADATA "K/%" ("/shared/vendor/kolab/*" "/private/%")')) == {"K/Calendar": {"/shared" + TYPE: "event"}}
    assert not entries(c.cmd('GETMETADATA K/Calendar "/shared/%"'))
    no(c.cmd("GETMETADATA INBOX (" + " ".join(f'"/shared/{i}*"' for i in range(33)) + ")")[1], "more than 32")
    no(c.cmd("GETMETADATA INBOX (" + " ".join(['"/shared/' + "*" * 600 + '"'] * 2) + ")")[1], "bytes in all")
    no(c.cmd('SETMETADATA INBOX ("/shared/*" NIL)')[1], "wildcard")


def test_a_pattern_changes_all_mailboxes_or_none_for_lack_of_rights(c, session):
    bob = session("bob")
    ok(c.cmd('SETMETADATA "K/C*" (/shared/comment "ours")'))
    assert values(c, "K/*", "/shared/comment") == {"K/Calendar": "ours", "K/Calendar/Work": "ours", "K/Mail": None}
    theirs = '"Other Users/fred/K/*"'
    no(bob.cmd(f'SETMETADATA {theirs} (/private/comment "x")')[1], "NONEXISTENT")
    ok(c.cmd("SETACL K/Calendar bob lrw"))
    ok(c.cmd("SETACL K/Calendar/Work bob l"))
    no(bob.cmd(f'SETMETADATA {theirs} (/shared/comment "mine")')[1], "NOPERM")
    assert values(bob, theirs, "/shared/comment") == {"Other Users/fred/K/Calendar": "ours"}


def test_annotations_are_the_same_entries(c):
    assert "ANNOTATEMORE" in ok(c.cmd("CAPABILITY"))[0].split()
    ok(c.cmd(f'SETANNOTATION K/Calendar "{TYPE}" ("value.priv" "event.default")'))
    ok(c.cmd(f'SETANNOTATION K/M% ("{TYPE}" ("value.shared" {{4+}}\r\nmail) "/comment" ("value.priv" "a" "value.shared" NIL))'))
    assert values(c, "K/Mail") == {"K/Mail": "mail"} and values(c, "K/Mail", "/private/comment") == {"K/Mail": "a"}
    assert ok(c.cmd(f'GETANNOTATION "K/%" "{TYPE}" ("value.priv" "value.shared")')) == [
        f'* ANNOTATION "K/Calendar" "{TYPE}" ("value.priv" "event.default" "value.shared" "event")',
        f'* ANNOTATION "K/Mail" "{TYPE}" ("value.priv" NIL "value.shared" "mail")']
    assert ok(c.cmd('GETANNOTATION K/Mail "*" "*.priv"')) == ['* ANNOTATION "K/Mail" "/comment" ("value.priv" "a" "size.priv" "1")']
    assert '* ANNOTATION "K/Mail" "/vendor/cmu/cyrus-imapd/size" ("value.shared" "0")' in ok(c.cmd('GETANNOTATION K/Mail "*" "value.shared"'))
    assert "mailto:postmaster" in ok(c.cmd('GETANNOTATION "" "/admin" "value"'))[0]
    no(c.cmd('SETANNOTATION "" "/motd" ("value.shared" "x")')[1], "NOPERM")
    for bad in ('GETANNOTATION INBOX "/comment"', 'GETANNOTATION INBOX "comment" "value"', 'SETANNOTATION INBOX "/comment" ("size.priv" "1")',
                'SETANNOTATION INBOX "/*" ("value.priv" "1")', 'SETANNOTATION INBOX ("/comment" ("value.priv" "1")'):
        no(c.cmd(bad)[1], "BAD")


def test_a_pattern_spans_servers(fronted, team):
    boxes = [f"team/{i}" for i in range(60)]
    for i, box in enumerate(boxes):
        ok(team.cmd(f"CREATE {box} {'backenda' if i % 29 == 3 else 'backendb'}"))
    ok(team.cmd('SETANNOTATION "team/*" "/comment" ("value.shared" "all")'))
    assert values(team, "team*", "/shared/comment") == {"team": None} | dict.fromkeys(boxes, "all")
    servers = list(values(team, "team/%", "/shared/vendor/cmu/cyrus-imapd/server").values())
    assert (servers.count("backenda"), servers.count("backendb")) == (2, 58)
    for box in boxes:
        ok(team.cmd(f"DELETE {box}"))


def test_a_folder_that_its_owner_cannot_name_does_not_fail_a_pattern(c, session):
    admin = session("admin")
    ok(admin.cmd('CREATE "user/fred/Other Users"'))
    assert "K/Mail" in values(c, "*")
    ok(admin.cmd('DELETE "user/fred/Other Users"'))


def test_the_name_of_a_mailbox_on_its_way_is_no_pattern(fronted, team):
    with contextlib.closing(Mupdate(fronted, "admin")) as directory:
        directory.ok('RESERVE "tea*" "elsewhere!default"')
        no(team.cmd('SETMETADATA "tea*" (/shared/comment "x")')[1])
        directory.ok('DELETE "tea*"')
    assert values(team, "team", "/shared/comment") == {"team": None}


def test_minus_one_is_no_limit(session):
    admin = session("admin")
    assert re.search(r"\(MAILBOX \d+ 900\)", ok(admin.cmd("SETQUOTA user/ann (STORAGE -1 X-NUM-FOLDERS 900 X-ANNOTATION-STORAGE -1)"))[0])
    assert ok(admin.cmd("SETQUOTA user/ann (STORAGE -1)")) == ["* QUOTA user/ann ()"]


def test_a_chain_of_nots(c):
    """This cluster allows 100 search keys, and 10 levels of parentheses."""
    ok(c.cmd("APPEND K/Mail {3+}\r\nx\r\n"))
    ok(c.cmd("EXAMINE K/Mail"))
    assert ok(c.cmd("SEARCH " + "NOT " * 98 + "ALL")) == ["* SEARCH 1"]
    assert ok(c.cmd("SEARCH " + "NOT (" * 41 + "ALL" + ")" * 41)) == ["* SEARCH"]
    ok(c.cmd("UNSELECT"))


@pytest.mark.parametrize("user, command, words", [
    ("fred", "SELECT Absent", "[NONEXISTENT] Mailbox does not exist"),
    ("fred", "DELETE Absent", "[NONEXISTENT] Mailbox does not exist"),
    ("fred", "APPEND Absent {14+}\r\nSubject: a\r\n\r\n", "[TRYCREATE] Mailbox does not exist"),
    ("admin", "SETACL user/absent admin c", "[NONEXISTENT] Mailbox does not exist"),
    ("admin", "CREATE user/fred", "[ALREADYEXISTS] Mailbox already exists"),
    ("admin", "GETQUOTA user/fred/K", "Quota root does not exist"),
    ("admin", "SETQUOTA user/absent (STORAGE 1)", "Mailbox does not exist"),
    ("fred", "CREATE a//b", "[CANNOT] Invalid mailbox name"),
    ("fred", 'CREATE "Shared Folders/mine"', "[NOPERM] Permission denied"),
    ("fred", "DUMP INBOX", "[NOPERM] Permission denied"),
    ("admin", "DUMP user/fred", "[CANNOT] "),
])
def test_refusals_have_cyruss_words(session, user, command, words):
    done = session(user).cmd(command)[1]
    assert done.startswith("NO ") and words in done


def test_utf8_needs_no_quotes(session):
    c = session("fred")
    for command in "ENABLE UTF8=ACCEPT", "CREATE Entwürfe", 'STATUS "Entwürfe" (MESSAGES)', "DELETE Entwürfe":
        ok(c.cmd(command))


def test_the_entries_that_cyradm_shows(c):
    def shown(entry):
        return get(c, "K/Mail", prefix + entry)[prefix + entry]

    prefix = "/shared/vendor/cmu/cyrus-imapd/"
    before = time.time()
    ok(c.cmd('APPEND K/Mail "17-Jul-1996 02:44:25 -0700" {14+}\r\nSubject: a\r\n\r\n'))
    assert int(before) <= datetime.datetime.strptime(shown("lastupdate").strip(), "%d-%b-%Y %H:%M:%S %z").timestamp() <= time.time()
    no(c.cmd(f'SETMETADATA K/Mail ({prefix}lastupdate "never")')[1], "Permission denied")
    assert [shown(entry) for entry in ("duplicatedeliver", "pop3newuidl", "sharedseen")] == ["false", "true", "false"]
    ok(c.cmd(f'SETMETADATA K/Mail ({prefix}sharedseen "true")'))
    assert shown("sharedseen") == "true"
