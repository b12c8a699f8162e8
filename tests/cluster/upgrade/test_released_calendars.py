"""Calendars that commit 65d68b50 stored as mail (tests/released/calendars.tar.xz) get their types."""
import os
import re
import subprocess

import calendars
from calendars import PROPERTIES, TYPED, listed, stored_properties, types_of
from cyrus_murder import ok
from released import unpack
from roost import ROOST, Raw, wait_for

TYPES = {name: row[2] for name, row in TYPED.items()}
MAIL = ["INBOX", "INBOX/#drive", "INBOX/Work"]


def start_cluster():
    m = calendars.cluster()
    os.rmdir(f"{m.dir}/mupdate")
    unpack("calendars", m)
    m.mupdate.start()
    m.listed_before = listed(m.add_frontend({"altnamespace": "no"}).imap, "admin", 'LIST "" user/ann*')
    m.first.start()
    m.wait_receiving().verb("mailbox", "give-up", "backendb")
    wait_for(lambda: m.first.text().count("csync.type.converted") == 15, "all are converted")
    return m


def types(murder, user):
    return types_of(murder.verb("mailbox", "list"), user)


def properties(murder):
    return set(stored_properties(subprocess.run([ROOST, "dump", "-C", murder.first.config], check=True, capture_output=True, text=True).stdout))


def test_a_frontend_hides_calendars_before_their_conversion(murder):
    assert "user/ann/Work" in murder.listed_before and "#calendars" not in str(murder.listed_before)


def test_types_and_annotation_names_return(murder):
    wait_for(lambda: types(murder, "ann") == TYPES, "the directory has the types")
    assert listed(murder.first.imap, "ann", 'LIST "" INBOX*') == MAIL
    expected = {*PROPERTIES.items(), ("<DAV:>owner", "separate"), ("<http://example.org/ns>later", "separate")}
    wait_for(lambda: properties(murder) == expected, "the names have their case")


def test_mail_stays_visible(murder):
    assert listed(murder.first.imap, "bob") == ["INBOX", "INBOX/#calendars"]
    assert listed(murder.first.imap, "dan") == ["INBOX", "INBOX/#addressbooks"]
    assert ok(murder.imap("cat").select("INBOX/#calendars/Attachments")) == [b"2"]
    wait_for(lambda: re.search(r"csync\.type\.left .*user\.cat", murder.first.text()), "the folder with mail is reported")
    for owner in "ann", "cat":
        assert "[NONEXISTENT]" in Raw(murder.first.imap).login("bob").cmd(f"EXAMINE user/{owner}/#calendars/Attachments")[1]


def test_an_inherited_or_forged_type_is_removed(murder):
    wait_for(lambda: types(murder, "fay") == {"Agenda": "calendar"}, "only the calendar has a type")
    assert listed(murder.first.imap, "fay") == ["INBOX", "INBOX/Agenda/Empty", "INBOX/Agenda/Old", "INBOX/Forged"]
    assert ok(murder.imap("fay").select("INBOX/Agenda/Old")) == [b"1"]
    assert "[NONEXISTENT]" in Raw(murder.first.imap).login("bob").cmd("EXAMINE user/fay/Agenda/Old")[1]


def test_standby_copies_and_deleted_mailboxes_are_converted(murder):
    murder.verb("user", "adopt", "eve")
    assert types(murder, "eve") == TYPES
    murder.verb("undelete", "user.cat.#addressbooks.Default")
    assert types(murder, "cat")["#addressbooks.Default"] == "addressbook"


def test_an_old_backup_is_restored_with_types(murder):
    murder.verb("user", "delete", "ann", "--purge")
    murder.verb("restore", "--from", f"{murder.dir}/backup", "--user", "ann")
    assert types(murder, "ann") == TYPES
    assert ("<DAV:>owner", "separate") in properties(murder) and "<dav:>" not in str(properties(murder))
    murder.verb("user", "delete", "cat", "--purge")
    murder.verb("restore", "--from", f"{murder.dir}/backup", "--user", "cat")
    assert ok(murder.imap("cat").select("INBOX/#calendars/Attachments")) == [b"2"]
    assert b"anyone" not in ok(murder.imap("cat").getacl("INBOX/#calendars/Attachments"))[0]
