"""Clients do not notice that a user moves: not while watching, not while changing folders, and not at a frontend that learns of it late."""
import re
import threading

import pytest

from imap_commands import append, must
from relay import Relay
from roost import Murder, wait_for, wait_for_level
from tools import tool

pytestmark = pytest.mark.smoke

USERS = [f"u{i}" for i in range(24)]
UNUSED = iter(USERS)


@pytest.fixture(name="m", scope="module")
def cluster():
    m = Murder(users=USERS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits={"imap_url_hosts": "*"})
    m.source_line, m.target_line, m.late_line = (Relay(m.mupdate_port) for _ in range(3))
    m.members["backenda1"].values["mupdate_port"] = m.source_line.port
    m.members["backendb1"].values["mupdate_port"] = m.target_line.port
    m.start()
    wait_for_level(m)
    m.admin = m.raw(m.add_frontend().imap).login("admin")
    m.late = m.add_frontend({"mupdate_port": m.late_line.port})
    yield m
    m.stop()
    for line in m.source_line, m.target_line, m.late_line:
        line.close()


def connect(m, user, frontend=None):
    return m.raw((frontend or m.frontends[0]).imap).login(user)


def new_user(m):
    """On backenda, with one message in the folder Work."""
    user = next(UNUSED)
    must(m.admin, f"CREATE user/{user} backenda")
    c = connect(m, user)
    must(c, r"CREATE Work (USE (\Archive))")
    append(c, "Work", "first")
    return user, c


def begin_move(m, user):
    """Returns a function that waits for the move to succeed."""
    answers = []
    thread = threading.Thread(target=lambda: answers.append(tool(m, "move", user, "backendb")))
    thread.start()

    def finish():
        thread.join()
        assert answers[0][0] == 0, answers
    return finish


def folders_on(m, member, user):
    lines = must(m.raw(m.members[member].imap).login("admin"), f'LIST "" user/{user}/*')
    return sorted(line.rpartition("/")[2] for line in lines)


def lines_until(c, pattern):
    lines = []
    while not re.search(pattern, line := c.line()):
        assert line.startswith("* ") and "BYE" not in line, lines + [line]
        lines.append(line)
    return lines


@pytest.mark.parametrize("watched", ["personal", "subscribed", "other"])
def test_notify_continues(m, watched):
    user, owner = new_user(m)
    must(owner, "SUBSCRIBE Work")
    watcher = user
    if watched == "other":  # the watcher's own mailboxes keep it connected to the former server
        watcher = new_user(m)[0]
        must(owner, f"SETACL Work {watcher} lr")
    c, events = connect(m, watcher), "(MessageNew MessageExpunge MailboxName)"
    must(c, f"NOTIFY SET ({watched} {events})" if watcher == user else f'NOTIFY SET (personal {events}) (subtree "Other Users/{user}" {events})')
    must(m.admin, f"XFER user/{user} backendb")
    append(owner, "Work", "second")
    lines = lines_until(c, r'STATUS .*Work"? .*MESSAGES 2')
    append(owner, "Work", "third")
    lines += lines_until(c, r'STATUS .*Work"? .*MESSAGES 3')
    assert not [line for line in lines if "NonExistent" in line or "OVERFLOW" in line]
    must(owner, "DELETE Work")
    lines_until(c, r"NonExistent.*Work")


@pytest.mark.parametrize("reader", ["owner", "other"])
def test_a_watcher_at_a_late_frontend_sees_no_deletion(m, reader):
    user, owner = new_user(m)
    watcher, own = (user, owner) if reader == "owner" else new_user(m)
    must(owner, f"SETACL Work {watcher} +lr")
    must(m.admin, f"CREATE stays{user} backenda")
    must(m.admin, f"SETACL stays{user} {watcher} lri")
    c, stays = connect(m, watcher, m.late), f'"Shared Folders/stays{user}"'
    work = "Work" if reader == "owner" else f'"Other Users/{user}/Work"'
    must(c, f"NOTIFY SET (mailboxes ({work} {stays}) (MessageNew MessageExpunge MailboxName))")
    m.late_line.hold(f"user.{user}".encode())
    must(m.admin, f"XFER user/{user} backendb")
    append(own, stays, "behind the move")
    lines = lines_until(c, r"STATUS .*stays.*MESSAGES 1")
    m.late_line.hold(None)
    append(owner, "Work", "second")
    lines += lines_until(c, r'STATUS .*Work"? .*MESSAGES 2')
    assert not [line for line in lines if "NonExistent" in line]


@pytest.mark.parametrize("text, expected", [
    ('LIST (SPECIAL-USE) "" *', r"\\Archive.* Work"),
    ("ESEARCH IN (personal) ALL", r"Work.* ALL 1"),
    ("ESEARCH IN (subtree Work) ALL", r"Work.* ALL 1"),
    ('URLFETCH "{authorized}"', "Subject: first"),
    ('GENURLAUTH "{url}" INTERNAL', ":internal:"),
    ('APPEND "Shared Folders/{shared}" CATENATE (URL "/Work/;UID=1")', "APPENDUID")])
def test_a_late_frontend_gives_the_whole_answer(m, text, expected):
    user, owner = new_user(m)
    must(m.admin, f"CREATE to{user} backenda")
    must(m.admin, f"SETACL to{user} {user} lri")
    url = f"imap://{user}@example.org/Work/;UID=1;URLAUTH=authuser"
    authorized = must(owner, f'GENURLAUTH "{url}" INTERNAL')[0].split('"')[1]
    reader = new_user(m)[0] if text.startswith("URLFETCH") else user  # such a URL has the owner's name for the mailbox
    c = connect(m, reader, m.late)
    must(c, 'LIST "" *')
    m.late_line.hold(f"user.{user}".encode())
    must(m.admin, f"XFER user/{user} backendb")

    def logins():
        return len(re.findall(rf"login.accepted .*user={reader}\b", m.first.text()))
    before = logins()
    c.send(f"x {text.format(url=url, authorized=authorized, shared='to' + user)}\r\n")
    try:
        wait_for(lambda: logins() > before + 1, "the former server is asked again")
    finally:
        m.late_line.hold(None)
    lines, done = c.until("x")
    assert done.startswith("OK") and re.search(expected, "\n".join([*lines, done])), (lines, done)


def test_create_and_rename_wait_for_the_end_of_a_move(m):
    user, renaming = new_user(m)
    creating = connect(m, user)
    m.target_line.hold(b"XUSERMOVED")
    finish = begin_move(m, user)
    wait_for(lambda: m.target_line.holds, "the source is frozen")
    before = m.first.text().count(f"user={user}")
    renaming.send("x RENAME Work Done\r\n")
    creating.send("x CREATE New\r\n")
    wait_for(lambda: m.first.text().count(f"user={user}") > before, "the commands go to the source")
    m.target_line.hold(None)
    finish()
    for c in renaming, creating:
        assert c.until("x")[1].startswith("OK")
    assert (folders_on(m, "backenda1", user), folders_on(m, "backendb1", user)) == ([], ["Done", "New"])
    assert must(creating, "STATUS Done (MESSAGES)") == ["* STATUS Done (MESSAGES 1)"]


@pytest.mark.parametrize("text, folders", [("CREATE Latecomer", ["Latecomer", "Work"]), ("RENAME Work Latecomer", ["Latecomer"])])
def test_a_change_that_has_begun_is_moved_too(m, text, folders):
    user, c = new_user(m)
    m.source_line.hold(b"Latecomer")
    c.send(f"x {text}\r\n")
    wait_for(lambda: m.source_line.holds, "the name is being reserved")
    finish = begin_move(m, user)
    wait_for(lambda: re.search(rf"backend.move.frozen .*user.{user}\b", m.first.text()), "the source is frozen")
    m.source_line.hold(None)
    assert c.until("x")[1].startswith("OK")
    finish()
    assert (folders_on(m, "backenda1", user), folders_on(m, "backendb1", user)) == ([], folders)


@pytest.mark.parametrize("is_renamed_first", [True, False])
def test_a_selected_mailbox_is_renamed_and_moved(m, is_renamed_first):
    user, other = new_user(m)
    c = connect(m, user)
    must(c, "SELECT Work")
    steps = [(other, "RENAME Work Done"), (other, "CREATE Work"), (m.admin, f"XFER user/{user} backendb")]
    for client, text in steps if is_renamed_first else steps[2:] + steps[:2]:
        must(client, text)
    append(other, "Done", "second")
    assert "* 2 EXISTS" in must(c, "NOOP")
    must(c, "MOVE 1 Work")
    assert "Subject: second" in must(c, "FETCH 1 BODY.PEEK[]")
    assert must(other, "STATUS Work (MESSAGES)") == ["* STATUS Work (MESSAGES 1)"]
