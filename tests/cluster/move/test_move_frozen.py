"""What happens elsewhere in the last moments of a move, while the source is frozen. A relay that holds the commit back makes them last."""
import threading
import time

import pytest

from imap_commands import append, must, rights
from relay import Relay
from retrying import command
from roost import Murder, wait_for, wait_for_level
from tools import tool


@pytest.fixture(scope="module")
def m():
    m = Murder(users=["late", *(f"{who}{i}" for who in ("owner", "reader", "heir") for i in range(2))],
               backends={"backenda": ["backenda1"], "backendb": ["backendb1"]})
    m.relay = Relay(m.mupdate_port)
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
