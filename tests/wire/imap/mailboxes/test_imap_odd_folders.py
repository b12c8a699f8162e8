"""Folders as users really have them: any printable character in a name, levels that are no mailbox, mail with bare LFs."""
import contextlib
import poplib
import re
import smtplib

import pytest

from imap_commands import no, ok
from imap_metadata import entries
from mupdate import Mupdate
from roost import PASSWORD

NAMES = ["* Urgent", "50% off", 'say "hi"', "back\\slash", "x^2", "&AOQ-%&APY-*", "(a){1}[b]<c>|`;#~'$"]


def quote(name):
    return '"' + re.sub(r'(["\\])', r"\\\1", name) + '"'


def listed(c, pattern, verb="LIST"):
    names = (line.split(' "/" ', 1)[1] for line in ok(c.cmd(f'{verb} "" {quote(pattern)}')))
    return {re.sub(r"\\(.)", r"\1", name[1:-1]) if name[0] == '"' else name for name in names}


def append(c, box, message, form=""):
    return c.cmd(f"APPEND {box} {form}{{{len(message)}+}}\r\n{message}" + ")" * form.count("("))


def test_every_printable_character_is_a_name(session):
    c, admin = session("fred"), session("admin")
    for name in NAMES:
        box = quote(f"Odd/{name}")
        for line in (f"CREATE {box}", f"SUBSCRIBE {box}", f"EXAMINE {box}", "UNSELECT"):
            ok(c.cmd(line))
    assert listed(c, "Odd/%") == listed(c, "Odd/*", "LSUB") == {f"Odd/{name}" for name in NAMES}
    assert listed(c, "Odd/50% off") == {"Odd/50% off"}
    ok(admin.cmd('SETQUOTA "user/fred/Odd/50% off" (MESSAGE 7)'))
    assert ok(c.cmd('GETQUOTAROOT "Odd/50% off"'))[1] == '* QUOTA "Odd/50% off" (MESSAGE 0 7)'
    for name in NAMES:
        ok(c.cmd(f"UNSUBSCRIBE {quote('Odd/' + name)}"))
        ok(c.cmd(f"DELETE {quote('Odd/' + name)}"))
    for owner in ("*", "a%b", 'a"b'):
        no(admin.cmd(f"CREATE {quote('user/' + owner)}")[1], "user's name")


def test_a_shared_folder_may_begin_with_a_star(session):
    admin, c = session("admin"), session("fred")
    ok(admin.cmd('CREATE "** News"'))
    ok(admin.cmd('SETACL "** News" fred lrsi'))
    assert listed(c, "Shared Folders/*News") == {"Shared Folders/** News"}
    ok(append(c, '"Shared Folders/** News"', "x\r\n"))
    ok(admin.cmd('DELETE "** News"'))


def test_a_name_wins_over_a_pattern(session):
    c = session("fred")
    boxes = ('"* Urgent"', '"Very Urgent"')
    for box in boxes:
        ok(c.cmd(f"CREATE {box}"))
    ok(c.cmd('SETMETADATA "* Urgent" (/shared/comment "x")'))
    assert entries(c.cmd('GETMETADATA "*Urgent" /shared/comment')) == {"* Urgent": {"/shared/comment": "x"}, "Very Urgent": {"/shared/comment": None}}
    for box in boxes:
        ok(c.cmd(f"DELETE {box}"))


def test_a_level_is_renamed_with_the_rights_in_all_below_it(session):
    c, bob = session("fred"), session("bob")
    for line in ("CREATE Top", "CREATE Top/Old/a", "CREATE Top/Old/b/c", "CREATE Top/Older", "RENAME Top/Old Top/New"):
        ok(c.cmd(line))
    assert listed(c, "Top/*") == {"Top/New", "Top/New/a", "Top/New/b", "Top/New/b/c", "Top/Older"}
    rename = 'RENAME "Other Users/fred/Top/New" "Other Users/fred/Top/Bobs"'
    ok(c.cmd("SETACL Top bob lk"))
    no(bob.cmd(rename)[1], "NONEXISTENT")
    ok(c.cmd("SETACL Top/New/a bob lx"))
    refusal = no(bob.cmd(rename)[1], "NOPERM")
    ok(c.cmd("CREATE Top/New"))
    ok(c.cmd("DELETEACL Top/New bob"))
    assert no(bob.cmd(rename)[1], "NOPERM") == refusal, "a hidden mailbox looks like a level"
    ok(c.cmd("DELETE Top/New"))
    ok(c.cmd("SETACL Top/New/b/c bob lx"))
    ok(bob.cmd(rename))
    for box in ("Top/Bobs/a", "Top/Bobs/b/c", "Top/Older", "Top"):
        ok(c.cmd(f"DELETE {box}"))


def test_a_level_on_two_servers_is_refused_as_a_whole(team):
    ok(team.cmd("CREATE team/level/a backenda"))
    ok(team.cmd("CREATE team/level/b backendb"))
    no(team.cmd("RENAME team/level team/other")[1], "another server")
    ok(team.cmd("DELETE team/level/b"))
    ok(team.cmd("RENAME team/level team/other"))
    ok(team.cmd("DELETE team/other/a"))


def test_a_domain_is_not_below_a_level_that_it_begins_with(fronted, team):
    with contextlib.closing(Mupdate(fronted, "admin")) as directory:
        directory.ok('ACTIVATE "example.com!user.x" "elsewhere!default" ""')
        for line in ("CREATE example/a backenda", "RENAME example sample", "DELETE sample/a"):
            ok(team.cmd(line))
        directory.ok('DELETE "example.com!user.x"')


MIXED = "Content-Type: multipart/mixed; boundary=b\n\n--b\n\ntext\r\nmore\n--b\nContent-Transfer-Encoding: binary\n\n@\n--b--\n"


def body(c, number):
    c.send(f"t FETCH {number} BODY.PEEK[]\r\n")
    text = c.read(int(re.search(r"\{(\d+)\}$", c.line())[1])).decode()
    while not c.line().startswith("t "):
        pass
    return text


@pytest.fixture
def ann(session):
    c = session("ann")
    ok(c.cmd("SELECT INBOX"))
    yield c
    ok(c.cmd("SELECT INBOX"))
    c.cmd("STORE 1:* +FLAGS (\\Deleted)")
    ok(c.cmd("CLOSE"))


def test_bare_lfs_become_crlf_outside_of_binary_content(fronted, ann):
    message, want = MIXED.replace("@", "\1\n\2"), re.sub(r"\r?\n", "\r\n", MIXED).replace("@", "\1\n\2")
    ok(append(ann, "INBOX", message))
    ok(append(ann, "INBOX", message, "CATENATE (TEXT "))
    ok(append(ann, "INBOX", message, "~"))
    with smtplib.LMTP("127.0.0.1", fronted.frontends[0].lmtp) as lmtp:
        lmtp.sendmail("a@example.org", ["ann"], message.encode())
    ok(ann.cmd("NOOP"))
    assert [body(ann, "*").endswith(want + "\r\n"), *(body(ann, n) for n in (1, 2, 3))] == [True, want, want, message]
    no(append(ann, "INBOX", "\n" * 600000)[1], "TOOBIG")


def test_lmtp_counts_the_crs_that_it_adds(fronted):
    with smtplib.LMTP("127.0.0.1", fronted.first.lmtp) as lmtp, pytest.raises(smtplib.SMTPDataError, match="552.*maxmessagesize"):
        lmtp.sendmail("a@example.org", ["ann"], b"\n" * 600000)


def test_stored_bare_lfs_are_copied_and_counted(fronted, team):
    c = fronted.raw(fronted.frontends[0].imap).login("ann")
    messages = ["Subject: short\n\na\nb\n", "Subject: long\n\n" + "line\n" * 20000, "Subject: mixed\r\n\r\na\nb\r\n"]
    for message in messages:
        ok(append(team, "team", message, "~"))
    ok(team.cmd("SELECT team"))
    ok(team.cmd("MOVE 1:3 user/ann"))
    ok(c.cmd("SELECT INBOX"))
    assert [body(c, n) for n in (1, 2, 3)] == messages
    pop3 = poplib.POP3("127.0.0.1", fronted.frontends[0].pop3)
    pop3.user("ann")
    pop3.pass_(PASSWORD)
    sizes = [len(re.sub(r"\r?\n", "\r\n", message)) for message in messages]
    assert [int(row.split()[1]) for row in pop3.list()[1][:2]] + [int(pop3.list(3).split()[2])] == sizes and pop3.stat() == (3, sum(sizes))
    for number, size in enumerate(sizes, 1):
        status, _, sent = pop3.retr(number)
        assert int(status.split()[1]) == sent == size
        pop3.dele(number)
    pop3.quit()
    c.close()
