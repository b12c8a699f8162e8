"""Calendars and other mailboxes that are not for mail: hidden from every protocol, and kept through every operation."""
import contextlib
import re
import subprocess

import pytest

import released
from calendars import DAV, EVENT, PROPERTIES, TYPED, dump_of, listed, push_user, stored_properties, types_of, undump_user
from cyrus_murder import ok
from fixtures import each_role as daemon  # noqa: F401
from local import Lmtp
from managesieve import ManageSieve
from mupdate import Mupdate
from receiving import Receiving, Sender, mail
from roost import ROOST, Raw, wait_for
from undumping import xfer

TYPES = {name: row[2] for name, row in TYPED.items()}
MAIL = ["INBOX", "INBOX/#drive", "INBOX/Work"]


def start_cluster():
    m = Receiving(["ann", "bob", "cat", "dan", "eve", "far"], members=2, partitions=["fast"], lmtp_fuzzy_mailbox_match="yes")
    m.start().wait_receiving()
    m.verb("mailbox", "give-up", "backendb")
    m.add_frontend({"altnamespace": "no"})
    with contextlib.closing(Sender(m.first)) as s:
        s.push("user.bob", mail("a"), ACL='"bob\tlrswipkxtean\tann\t9\tcat\tZ\t"')
        s.ok('APPLY SUB %(USERID bob MBOXNAME "user.ann.#calendars.Default")')
        s.ok("RESTART")
        push_user(s, "ann")
    wait_for(lambda: listed(m.frontends[0].imap, "ann") == MAIL, "the frontend knows the user")
    return m


def types(murder, user):
    return types_of(murder.verb("mailbox", "list"), user)


def at_master(murder, *args):
    return subprocess.run([ROOST, *args, "-C", murder.first.config], check=True, stdout=subprocess.PIPE, text=True).stdout


def test_operators_see_the_types(murder):
    assert types(murder, "ann") == TYPES
    assert dict(re.findall(r"quota: user\.ann\.(\S+) \((\w+)\)", murder.verb("user", "show", "ann"))) == TYPES
    assert "no difference" in at_master(murder, "mailbox", "check")
    assert set(stored_properties(at_master(murder, "dump"))) == set(PROPERTIES.items())


def test_nobody_lists_them(daemon):
    assert listed(daemon.imap, "bob") == ["INBOX"]
    assert listed(daemon.imap, "admin", 'LIST "" user/ann*') == [name.replace("INBOX", "user/ann") for name in MAIL]
    for user in "ann", "bob":
        c = Raw(daemon.imap).login(user)
        for command in ('LIST "" *', 'LIST "" */%', 'LSUB "" *', 'LSUB "" */%', 'LIST (SUBSCRIBED RECURSIVEMATCH) "" *',
                        'GETMETADATA "*" /shared/comment', 'GETANNOTATION "*" "/comment" "value.shared"',
                        "ESEARCH IN (personal subscribed) ALL", "NOTIFY SET STATUS (personal (MessageNew MessageExpunge))"):
            lines, done = c.cmd(command)
            assert done.startswith("OK") and not re.search("#calendars|#addressbooks|Agenda", str(lines)), (command, lines, done)
    assert "\\HasNoChildren" in Raw(daemon.imap).login("ann").cmd('LIST "" INBOX/Work RETURN (CHILDREN)')[0][0]


@pytest.mark.parametrize("user, name", [("ann", "INBOX/#calendars/Default"), ("bob", "user/ann/#calendars/Attachments"), ("bob", "user/ann/Work/Agenda")])
def test_users_get_the_answers_for_a_missing_mailbox(daemon, user, name):
    c = Raw(daemon.imap).login(user)
    for command in ("SELECT {}", "EXAMINE {}", "STATUS {} (MESSAGES)", "GETACL {}", "MYRIGHTS {}", "SETACL {} anyone lr", "DELETE {}", "COPY 1 {}",
                    "MOVE 1 {}", "RENAME {} INBOX/Mine", "GETMETADATA {} /shared/comment", 'SETMETADATA {} (/private/comment "x")',
                    "APPEND {} {{3+}}\r\na\r\n", "APPEND INBOX CATENATE (URL \"/{}/;UID=1\")"):
        c.cmd("SELECT INBOX")
        given = name.replace("#", "%23") if "URL" in command else name
        answer, missing = c.cmd(command.format(given))[1], c.cmd(command.format(given + "2"))[1]
        assert answer.startswith("NO") and answer == missing.replace(given + "2", given), command
    for command in f"CREATE {name}", f"CREATE {name}/Below", f"RENAME INBOX {name}/Below":
        assert c.cmd(command)[1].startswith("NO"), command


def test_administrators_only_manage_them(daemon):
    c, name = Raw(daemon.imap).login("admin"), "user/ann/#calendars/Default"
    assert c.cmd(f"GETACL {name}")[0][0].endswith(" ann lrswipkxtean9cd anyone 9")
    for command in f"EXAMINE {name}", f"STATUS {name} (MESSAGES)", f"CREATE {name}/Below", f"RENAME {name} user/new":
        assert c.cmd(command)[1].startswith("NO"), command


def test_digit_rights_of_a_mail_folder(daemon):
    c = Raw(daemon.imap).login("bob")
    assert c.cmd("GETACL INBOX")[0] == ["* ACL INBOX bob lrswipkxteancd ann 9"]
    assert c.cmd("SETACL INBOX ann +l0")[1].startswith("OK")
    assert c.cmd("GETACL INBOX")[0] == ["* ACL INBOX bob lrswipkxteancd ann l09"]
    c.cmd("SETACL INBOX ann 9")


def test_deliveries_go_to_the_inbox(murder, daemon):
    def count():
        return int(ok(murder.imap("ann").select("INBOX"))[0])

    before, lmtp, sieve = count(), Lmtp(f"127.0.0.1:{daemon.lmtp}"), ManageSieve(daemon.sieve, "ann")
    for i, action in enumerate(["keep", 'fileinto "INBOX/Work/Agenda"', 'fileinto :create "INBOX/#calendars/New"',
                                'if mailboxexists "INBOX/Work/Agenda" { discard; stop; } keep']):
        sieve.put("main", f'require ["fileinto", "mailbox"]; {action};', activate=True)
        assert lmtp.deliver("a@example.org", ["ann+work/agenda" if i == 0 else "ann+Work/Agenda"], mail(f"{daemon.name} {i}"))[0][0] == 250
        assert count() == before + i + 1, action


def test_scripts_for_imap_events_cannot_file_into_them(murder):
    c = murder.imap("ann")
    ManageSieve(murder.first.sieve, "ann").put("events", 'require ["imapsieve", "fileinto"]; fileinto "INBOX/Work/Agenda";')
    ok(c.xatom("SETMETADATA", 'INBOX/Work (/shared/imapsieve/script "events")'))
    ok(c.append("INBOX/Work", None, None, mail("b")))
    dump = wait_for(lambda: "event:" not in (text := at_master(murder, "dump")) and text, "the script has run")
    assert re.search(r"(?m)^mailbox user\.ann\.Work\.Agenda .* exists=1 ", dump)
    assert re.search(r"(?m)^mailbox user\.ann\.Work .* exists=2 .*deleted=0 ", dump)


def test_renaming_a_folder_leaves_them_alone(murder):
    c = murder.imap("ann")
    ok(c.rename("INBOX/Work", "INBOX/Play"))
    assert types(murder, "ann") == TYPES
    ok(c.rename("INBOX/Play", "INBOX/Work"))


@pytest.mark.real_time
@pytest.mark.older_layout
def test_a_released_frontend_does_not_show_them(murder, monkeypatch):
    monkeypatch.setattr(murder, "services", ("imap", "lmtp", "pop3", "admin"))
    monkeypatch.setattr(murder, "separated", False)
    old = murder.add_frontend({"altnamespace": "no"}, executable=released.executable())
    assert listed(old.imap, "ann") == MAIL
    assert Raw(old.imap).login("bob").cmd("EXAMINE user/ann/#calendars/Attachments")[1].startswith("NO")
    old.stop()


def test_mailboxes_of_cyrus_backends_are_known_by_name(murder):
    with contextlib.closing(Mupdate(murder, "backendb")) as directory:
        for name in "user.far.#calendars.Attachments", "user.far.#jmapnotification", "user.far.Work.#calendars":
            directory.ok(f'ACTIVATE "{name}" "backendb!default" "anyone\tlr\t"')
        ok(murder.imap("bob").subscribe("user/far/#calendars/Attachments"))
        port = murder.frontends[0].imap
        assert wait_for(lambda: listed(port, "bob", 'LIST "" user/far*'), "the frontend knows") == ["user/far/Work/#calendars"]
        assert listed(port, "bob", 'LSUB "" *') == []
        assert "[NONEXISTENT]" in Raw(port).login("bob").cmd("EXAMINE user/far/#calendars/Attachments")[1]
        for name in "user.far.#calendars.Attachments", "user.far.#jmapnotification", "user.far.Work.#calendars":
            directory.ok(f'DELETE "{name}"')


def test_no_rights_hide_a_mail_folder(murder):
    c, name = Raw(murder.frontends[0].imap).login("bob"), "INBOX/#calendars"
    for command in (f"CREATE {name}", f'SETACL {name} -type:calendar ""', f"SETACL {name} -type:calendar 0", f"SETACL {name} anyone 9",
                    f"SETACL {name} cat l"):
        assert c.cmd(command)[1].startswith("OK"), command
    wait_for(lambda: "user/bob/#calendars" in listed(murder.frontends[0].imap, "cat"), "the frontend shows the folder with its new rights")
    assert c.cmd(f"DELETE {name}")[1].startswith("OK")


def test_dumps_without_a_type(murder):
    undump_user(murder, "dan")
    assert types(murder, "dan") == {"#calendars.Default": "calendar"}
    assert listed(murder.first.imap, "dan") == ["INBOX", "INBOX/#addressbooks"]
    assert xfer(murder, {"#calendars": dump_of("shared.dan", b"Received: by example.org\r\n" + EVENT)}) == ""
    assert ok(murder.imap("admin").select("#calendars")) == [b"1"]


def test_scripts_are_known_by_their_type(murder):
    script = b'Subject: main\r\n\r\nrequire "fileinto"; fileinto "INBOX/#sieve";\r\n'
    with contextlib.closing(Sender(murder.first)) as s:
        for name in "user.eve", "user.eve.#sieve":
            s.push(name, mail("a"), ACL='"eve\tlrswipkxtean\t"')
        s.push("user.eve.Filters", script, MBOXTYPE="fl")
        s.ok("APPLY ACTIVATE_SIEVE %(USERID eve FILENAME main)")
        assert "MBOXTYPE" in s.ask('APPLY MAILBOX %(UNIQUEID q MBOXNAME user.eve.Q MBOXTYPE q UIDVALIDITY 1 LAST_UID 0 HIGHESTMODSEQ 1 ACL "")')
        assert s.ok("GET USER eve").count("user.eve.Filters") == s.ok("GET MAILBOXES (user.eve.Filters)").count("user.eve.Filters") == 1
        s.ok("APPLY XADOPT user.eve.Filters")
    assert listed(murder.first.imap, "eve") == ["INBOX", "INBOX/#sieve"]
    assert Lmtp(f"127.0.0.1:{murder.first.lmtp}").deliver("a@example.org", ["eve"], mail("b"))[0][0] == 250
    assert ok(murder.imap("eve").select("INBOX/#sieve")) == [b"2"]


def test_they_follow_their_user(murder, tmp_path):
    def check(user):
        assert types(murder, user) == TYPES
        assert listed(murder.first.imap, user) == MAIL

    with contextlib.closing(Sender(murder.first)) as s:
        push_user(s, "old")
    admin = murder.imap("admin")
    ok(admin.setquota("user/old", "(MESSAGE 100)"))
    assert b"MESSAGE 8 100" in ok(admin.getquota("user/old"))[0]
    murder.verb("user", "rename", "old", "cat")
    assert ok(admin.getacl("user/cat/#calendars"))[0].endswith(b" anyone 9 cat lrswipkxtean9cd")
    murder.verb("user", "move", "cat", "--partition", "fast")
    check("cat")
    at_master(murder, "backup", tmp_path / "backup")
    murder.verb("user", "delete", "cat")
    assert types(murder, "cat") == {}
    murder.verb("undelete", "user.cat")
    check("cat")
    assert murder.verb("export", "cat", "--maildir", tmp_path / "export").count("which is of the type") == 1
    assert sorted(path.name for path in (tmp_path / "export" / "roost-collections").iterdir()) == ["Default.ics", "Default.vcf"]

    murder.verb("user", "delete", "cat", "--purge")
    assert murder.verb("restore", "--from", tmp_path / "backup", "--user", "cat").count(") was created: 1 of 1") == len(TYPES)
    again = murder.verb("restore", "--from", tmp_path / "backup", "--user", "cat")
    assert (again.count("): 0 of 1 messages added"), again.count("is left unchanged")) == (2, len(TYPES) - 2)
    murder.verb("failover", "roost")
    murder.wait_receiving()
    check("cat")
    with contextlib.closing(Sender(murder.first)) as s:
        head = s.ok('GET MAILBOXES ("user.cat.#calendars.Default")')
    assert all(DAV + name in head for name in PROPERTIES)
    assert re.search(rf"(?m)^mailbox user\.cat\.#calendars\.Default .* exists=1 .* bytes={len(EVENT)} ", at_master(murder, "dump"))
