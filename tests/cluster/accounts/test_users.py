"""A user is renamed or deleted with all that is kept under the name, and nothing else changes."""
import re

import pytest

import released
from imap_commands import append, must, refused, rights
from roost import FORMAT_LEVEL, PASSWORD, ROOST, Murder, scram_line, wait_for, wait_for_level
from tools import tool

TEXT = b"Subject: x\r\n\r\ntext\r\n"


@pytest.fixture(scope="module")
def single():
    m = Murder(users=("ann", "ann.lee", "annabel", "bea", "carl"))
    m.start()
    for user in "ann", "annabel", "carl":
        m.create_user(user)
    wait_for_level(m)
    yield m
    m.stop()


def test_renamed_user_has_all_and_the_old_name_nothing(single):
    m = single
    ann, annabel, carl, admin = (m.raw().login(u) for u in ("ann", "annabel", "carl", "admin"))
    for box in "Work", "Work/2026", "Old.Stuff":
        must(ann, f"CREATE {box}")
        must(ann, f"SUBSCRIBE {box}")
        append(ann, box, box)
    must(ann, 'SETMETADATA "" (/private/vendor/x/note "mine")')
    must(ann, 'SETMETADATA Work (/private/comment "of work")')
    must(ann, "SETACL Work carl lr")
    must(carl, "CREATE Shared")
    must(carl, "SETACL Shared ann lrs")
    must(carl, "SETACL Shared annabel l")
    must(carl, 'SUBSCRIBE "Other Users/ann/Work"')
    must(admin, "SETQUOTA user/ann (STORAGE 10 MESSAGE 20)")
    must(admin, "RENAME user/ann user/bea")
    assert "BYE" in ann.line()
    bea = m.raw().login("bea")
    assert sorted(re.findall(r'"/" (\S.*)$', "\n".join(must(bea, 'LSUB "" *')), re.M)) == ["Old.Stuff", "Work", "Work/2026"]
    assert "mine" in "".join(must(bea, 'GETMETADATA "" /private/vendor/x/note'))
    assert "of work" in "".join(must(bea, "GETMETADATA Work /private/comment"))
    assert "MESSAGES 1" in "".join(must(bea, "STATUS Work/2026 (MESSAGES)"))
    assert "MESSAGE 3 20" in "".join(must(bea, "GETQUOTAROOT INBOX"))
    assert rights(admin, "user/carl/Shared").keys() == {"carl", "bea", "annabel"}
    assert rights(admin, "user/bea/Work").keys() == {"bea", "carl"}
    assert "bea/Work" in "".join(must(carl, 'LSUB "" *'))
    assert not must(m.raw().login("ann"), 'LSUB "" *')
    assert not must(admin, 'LIST "" user/ann/*') and not must(admin, 'LIST "" user/ann')
    assert must(admin, 'LIST "" user/annabel')
    must(annabel, "NOOP")
    must(admin, "DELETE user/bea")
    assert rights(admin, "user/carl/Shared").keys() == {"carl", "annabel"}
    assert not must(carl, 'LSUB "" *')
    m.create_user("bea")
    bea = m.raw().login("bea")
    assert not must(bea, 'LSUB "" *')
    assert "mine" not in "".join(must(bea, 'GETMETADATA "" /private/vendor/x/note'))


def start_cluster():
    """Two servers and a frontend."""
    m = Murder(users=("dan", "dana", "eve", "eva", "finn", "gus", "gil"), backends={"backenda": ["backenda1"], "backendb": ["backendb1"]})
    m.start()
    wait_for_level(m)
    m.add_frontend()
    return m


def person(m, name, far):
    """With folders on both servers; FAR is at backendb."""
    admin = m.raw(m.frontends[0].imap).login("admin")
    must(admin, f"CREATE user/{name} backenda")
    must(admin, f"CREATE user/{name}/{far} backendb")
    c = m.raw(m.frontends[0].imap).login(name)
    append(c, far, "far")
    must(c, f"SUBSCRIBE {far}")
    return admin, c


def test_folders_on_both_servers_are_renamed_and_deleted(murder):
    m = murder
    admin, dan = person(m, "dan", "Archive")
    must(admin, "CREATE news backendb")
    must(admin, "SETACL news anyone l")
    must(admin, "SETACL news dan lr")
    must(admin, "RENAME user/dan user/dana")
    assert "BYE" in dan.line()
    dana = m.raw(m.frontends[0].imap).login("dana")
    assert "MESSAGES 1" in "".join(must(dana, "STATUS Archive (MESSAGES)"))
    assert "Archive" in "".join(must(dana, 'LSUB "" *'))
    assert rights(admin, "news").keys() == {"anyone", "dana"}
    assert not must(admin, 'LIST "" user/dan/*')
    must(admin, "DELETE user/dana")
    assert not must(admin, 'LIST "" user/dan*')
    assert rights(admin, "news").keys() == {"anyone"}
    assert "Mailbox does not exist" in refused(admin, "DELETE user/dana")


@pytest.mark.sanitized
def test_verbs_rename_and_delete(murder):
    m = murder
    admin, _ = person(m, "eve", "Far")
    status, text = tool(m, "rename", "eve", "eva")
    assert status == 1 and "has a user eva already" in text
    assert must(admin, 'LIST "" user/eve')
    status, text = tool(m, "rename", "eve", "ewa")
    assert status == 0 and {"backenda: done", "backendb: done"} < set(text.splitlines()), text
    assert "MESSAGES 1" in "".join(must(m.raw(m.frontends[0].imap).login("ewa"), "STATUS Far (MESSAGES)"))
    assert tool(m, "jobs") == (0, "no user is being renamed, deleted or moved\n")
    status, text = tool(m, "delete", "ewa", "--purge")
    assert status == 0 and "backendb: done" in text, text
    assert not must(admin, 'LIST "" user/ewa*')
    status, text = tool(m, "delete", "ewa")
    assert status == 1 and "no such user" in text


@pytest.mark.smoke
def test_server_that_is_down_does_its_part_when_it_is_back(murder):
    m = murder
    admin, _ = person(m, "gus", "Far")
    far = m.members["backendb1"]
    far.kill()
    wait_for(lambda: "member=backendb1" in "".join(re.findall("directory.member.left.*", m.mupdate.text())[-1:]), "the directory knows")
    end = admin.cmd("RENAME user/gus user/gil")[1]
    assert end.startswith("OK") and "when backendb is back" in end, end
    assert "backendb" in tool(m, "jobs")[1]
    refused(admin, "CREATE user/gil/New")
    refused(admin, "RENAME user/gil user/other")
    refused(admin, "DELETE user/gus")
    far.start()
    wait_for(lambda: "no user is" in tool(m, "jobs")[1], "the job is done")
    gil = m.raw(m.frontends[0].imap).login("gil")
    wait_for(lambda: "MESSAGES 1" in "".join(gil.cmd("STATUS Far (MESSAGES)")[0]), "the folder is there")
    must(admin, "CREATE user/gil/New")
    must(admin, "CREATE user/gus")


@pytest.mark.real_time
@pytest.mark.older_layout
def test_beside_an_older_daemon_only_mailboxes_are_renamed():
    """The older one cannot do its part, so nothing begins that would not end; once it is upgraded all goes along."""
    m = Murder(users=("ida", "ina", "iris"), notes_logins=True, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]})
    old = m.members["backendb1"]
    old.executable = released.executable()
    try:
        m.start()
        wait_for(lambda: f"level={FORMAT_LEVEL}" in m.first.text(), "the format level is in force")
        m.create_user("ida")
        ida, admin = m.raw().login("ida"), m.raw().login("admin")
        must(ida, "CREATE Work")
        must(ida, "SUBSCRIBE Work")
        must(admin, "RENAME user/ida user/ina")
        assert "ida" in rights(admin, "user/ina/Work") and "Work" in "".join(must(m.raw().login("ida"), 'LSUB "" *'))
        assert "does not know such jobs" in tool(m, "rename", "ina", "iris2")[1]
        must(admin, "RENAME user/ina user/ida")
        assert old.stop() == 0
        old.executable = ROOST
        old.start()
        wait_for(lambda: f"level={FORMAT_LEVEL}" in old.text() and m.is_master("backendb1"), "it is upgraded")
        must(admin, "RENAME user/ida user/ina")
        assert rights(admin, "user/ina/Work").keys() == {"ina"}
        assert "Work" in "".join(must(m.raw().login("ina"), 'LSUB "" *'))
    finally:
        m.stop()


def test_names_with_every_kind_of_character():
    """Of users with and without a domain; those whose names begin alike, or differ in `.` and `^` only, keep what they have."""
    names = ["o.neil@a.org", "o'b-x+1_~@a.org", "o.neil", "a b=c&d", "o", "o-neil"]
    m = Murder(users=("plain",), rules={"strict_accounts": None})  # which refuses some of these names
    with open(m.users, "a", encoding="utf-8") as f:
        f.writelines(scram_line(name, PASSWORD) for name in names)
    m.mupdate.values["virtdomains"] = "userid"

    def login(name):
        return m.raw().login(f'"{name}"')
    try:
        m.start()
        wait_for_level(m)
        admin = m.raw().login("admin")
        for name in names[0], names[2], names[4], names[5]:
            must(admin, f'CREATE "user/{name}"')
            must(login(name), "CREATE Box")
            must(login(name), "SUBSCRIBE Box")
        must(admin, f'SETACL "user/o" "{names[2]}" lr')
        must(admin, f'RENAME "user/{names[0]}" "user/{names[1]}"')
        must(admin, f'RENAME "user/{names[2]}" "user/a b=c"')
        for name in names[1], names[4], names[5]:
            assert "Box" in "".join(must(login(name), 'LSUB "" *')), name
            must(login(name), "STATUS Box (MESSAGES)")
        for name in names[0], names[2]:
            assert not must(login(name), 'LSUB "" *'), name
        assert '"a b=c" lr' in "".join(must(admin, "GETACL user/o"))
        must(admin, 'DELETE "user/a b=c"')
        assert "a b=c" not in "".join(must(admin, "GETACL user/o"))
    finally:
        m.stop()
