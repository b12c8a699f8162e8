"""What happens elsewhere in the last moments of a move, while the source is frozen. A relay that holds the commit back makes them last."""
import re
import threading
import time

import pytest

from imap_commands import append, must, rights
from relay import FailingWrites, Relay
from retrying import command
from roost import Murder, wait_for, wait_for_level
from tools import tool

pytestmark = pytest.mark.smoke


@pytest.fixture(scope="module")
def m():
    m = Murder(users=["late", "busy", *(f"{who}{i}" for who in ("owner", "reader", "heir") for i in range(2))],
               backends={"backenda": ["backenda1"], "backendb": ["backendb1"]})
    m.relay = FailingWrites(m.mupdate_port)
    m.members["backendb1"].values["mupdate_port"] = m.relay.port
    m.start()
    wait_for_level(m)
    m.add_frontend()
    yield m
    m.stop()
    m.relay.close()


def begin(m, line, answers):
    thread = threading.Thread(target=command, args=(m, line, answers))
    thread.start()
    return thread


@pytest.mark.parametrize("i, is_rename", [(0, True), (1, False)])
def test_reader_is_renamed_or_deleted_meanwhile(m, i, is_rename):
    owner, reader, heir, answers = f"owner{i}", f"reader{i}", f"heir{i}", []
    admin = m.raw(m.frontends[0].imap).login("admin")
    must(admin, f"CREATE user/{owner} backenda")
    must(admin, f"CREATE user/{reader} backenda")
    must(admin, f"SETACL user/{owner} {reader} lrs")
    append(admin, f"user/{owner}", "secret")
    c = m.raw(m.frontends[0].imap).login(reader)
    must(c, f'SELECT "Other Users/{owner}"')
    must(c, r"STORE 1 +FLAGS (\Seen)")
    m.relay.hold(b"XUSERMOVED")
    threads = [begin(m, f"XFER user/{owner} backendb", answers)]
    wait_for(lambda: m.relay.holds, "the move has come so far")
    threads.append(begin(m, f"RENAME user/{reader} user/{heir}" if is_rename else f"DELETE user/{reader}", answers))
    wait_for(lambda: answers or reader in tool(m, "jobs")[1], "the job has begun")
    m.relay.hold(None)
    for thread in threads:
        thread.join()
    assert [a[:2] for a in answers] == ["OK", "OK"], answers
    there = m.raw(m.members["backendb1"].imap).login("admin")
    assert set(rights(there, f"user/{owner}")) == ({owner, heir} if is_rename else {owner})
    for user, unseen in (reader, 1), (heir, 0 if is_rename else 1):
        must(admin, f"SETACL user/{owner} {user} lrs")
        assert f"UNSEEN {unseen}" in must(m.raw(m.frontends[0].imap).login(user), f'STATUS "Other Users/{owner}" (UNSEEN)')[0], user


def test_every_kind_of_change_waits_and_is_done_at_the_target(m):
    changes = [("APPEND Box {14+}\r\nSubject: x\r\n\r\n", "STATUS Box (MESSAGES)", "MESSAGES 1"),
               ("STORE 1 +FLAGS (late)", "FETCH 1 FLAGS", "late"),
               ("SUBSCRIBE Box", 'LSUB "" *', "Box"),
               ("SETACL Box late lr", "GETACL Box", "late"),
               ('SETMETADATA Box (/private/comment "late")', "GETMETADATA Box /private/comment", "late"),
               ("SETQUOTA user/busy (MESSAGE 77)", "GETQUOTAROOT INBOX", "77")]
    admin, answers = m.raw(m.frontends[0].imap).login("admin"), []
    for name in "busy", "busy/Box", "busybody":
        must(admin, f"CREATE user/{name} backenda")
    append(admin, "user/busy", "one")
    clients = [m.raw(m.frontends[0].imap).login("admin" if "QUOTA" in change else "busy") for change, _, _ in changes]
    must(clients[1], "SELECT INBOX")
    m.relay.hold(b"XUSERMOVED")
    thread = begin(m, "XFER user/busy backendb", answers)
    try:
        wait_for(lambda: m.relay.holds, "the target asks for the commit")
        for c, (change, _, _) in zip(clients, changes):
            c.send(f"x {change}\r\n")
            append(admin, "user/busybody", "not frozen")
    finally:
        m.relay.hold(None)
        thread.join()
    answers += [c.until("x")[1] for c in clients]
    assert all(answer.startswith("OK") for answer in answers), answers
    there = m.raw(m.members["backendb1"].imap).login("busy")
    must(there, "SELECT INBOX")
    for change, question, word in changes:
        assert word in "".join(must(there, question)), change
    assert f"MESSAGES {len(changes)}" in must(m.raw().login("admin"), "STATUS user/busybody (MESSAGES)")[0]


def test_a_frontend_that_hears_late_of_the_move_tells_all_subscriptions(m):
    admin = m.raw(m.frontends[0].imap).login("admin")
    must(admin, "CREATE user/late backenda")
    append(admin, "user/late", "one")
    must(m.raw(m.frontends[0].imap).login("late"), "SUBSCRIBE INBOX")
    line = Relay(m.mupdate_port)
    slow = m.add_frontend({"mupdate_port": line.port})
    clients = {text: m.raw(slow.imap).login("late") for text in ('LSUB "" *', 'LIST (SUBSCRIBED) "" *', "ESEARCH IN (subscribed) ALL")}
    line.hold(b"user.late")
    must(admin, "XFER user/late backendb")
    logins = m.first.text().count("user=late")
    for text, c in clients.items():
        c.send(f"x {text}\r\n".encode())
    wait_for(lambda: m.first.text().count("user=late") > logins + len(clients), "the former server is asked again")
    line.hold(None)
    for text, c in clients.items():
        lines, done = c.until("x")
        assert done.startswith("OK") and "INBOX" in "".join(lines), (text, lines, done)
    line.close()


@pytest.mark.parametrize("user", ["written", "unwritten"])
def test_mail_stays_visible_when_the_directory_cannot_write_the_commit(m, user):
    admin, target, answers = m.raw(m.frontends[0].imap).login("admin"), m.members["backendb1"], []
    must(admin, f"CREATE user/{user} backenda")
    append(admin, f"user/{user}", "before")
    m.relay.fail(b"XUSERMOVED", is_written=user == "written")
    thread = begin(m, f"XFER user/{user} backendb", answers)
    wait_for(lambda: re.search(rf"backend.move.delayed .*mbox=user.{user} .*cannot write", target.text()), "the commit has failed")
    if user == "written":  # otherwise the source must thaw, although no commit can be written
        m.relay.fail(None)
    append(admin, f"user/{user}", "after")
    assert "MESSAGES 2" in must(admin, f"STATUS user/{user} (MESSAGES)")[0]
    m.relay.fail(None)
    thread.join()
    assert answers[0].startswith("OK"), answers
    assert "MESSAGES 2" in must(m.raw(target.imap).login("admin"), f"STATUS user/{user} (MESSAGES)")[0]


def test_the_target_renames_nobody_until_it_knows_the_outcome_of_its_commit(m):
    """If the commit has taken effect, the rename would miss the rights in the mailboxes that have no names yet."""
    admin, there, answers = m.raw(m.frontends[0].imap).login("admin"), m.raw(m.members["backendb1"].imap).login("admin"), []
    for user, server in ("guest", "backenda"), ("mover", "backenda"), ("resident", "backendb"):
        must(admin, f"CREATE user/{user} {server}")
        must(admin, f"SETACL user/{user} guest lrsa")
    m.relay.fail(b"XUSERMOVED")
    m.relay.hold(b"XUSERMOVED")
    threads = [begin(m, "XFER user/mover backendb", answers)]
    try:
        wait_for(lambda: m.relay.holds, "the target asks for the commit")
        threads.append(begin(m, "RENAME user/guest user/visitor", answers))
        wait_for(lambda: "guest" in tool(m, "jobs")[1], "the rename has begun")
        m.relay.hold(None)
        wait_for(lambda: m.relay.refusals >= 3, "the target has repeated the commit")
        assert set(rights(there, "user/resident")) == {"resident", "guest"}
    finally:
        m.relay.fail(None)
        m.relay.hold(None)
        for thread in threads:
            thread.join()
    assert [a[:2] for a in answers] == ["OK", "OK"], answers
    for user in "mover", "resident":
        assert set(rights(there, f"user/{user}")) == {user, "visitor"}


def test_the_target_asks_again_if_it_hears_of_the_move_first(m):
    target, results = m.members["backenda1"], []
    must(m.raw(m.frontends[0].imap).login("admin"), "CREATE user/early backendb")
    m.relay.hold(b"user.early")
    thread = threading.Thread(target=lambda: results.append(tool(m, "move", "early", "backenda")))
    began = time.monotonic()
    thread.start()
    try:
        wait_for(lambda: "backend.move.delayed" in target.text(), "the first attempt ends")
        assert time.monotonic() - began > 0.5, "it has not waited for the source"
    finally:
        m.relay.hold(None)
        thread.join()
    assert results[0][0] == 0, results
