"""A message from Cyrus keeps its EMAILID and THREADID, wherever it goes."""
import contextlib
import os
import re
import subprocess

import pytest

from imap_commands import append, must
from receiving import Sender, guid, mail, mailbox, record
from roost import FORMAT_LEVEL, OPEN_BACKENDS, ROOST, Murder, free_port, http, wait_for

A, B = mail("in a thread"), mail("alone")
THREAD = "00ab54a98ceb1f0a"
IDS = [("M" + guid(A)[:24], f"(T{THREAD})"), ("M" + guid(B)[:24], "NIL")]


@pytest.fixture(name="m", scope="module")
def cluster(request):
    m = Murder(["ann", "bob", "cleo", "dave", "eve"], {"backenda": ["a1", "a2"], "backendb": ["b1"]}, partitions=["fast"],
               rules=getattr(request, "param", None))
    for member in m.members.values():
        member.csync = free_port()
        member.values["csync_listen"] = f"127.0.0.1:{member.csync}"
    m.start()
    wait_for(lambda: m.in_sync_master() and all(f'"format_level":{FORMAT_LEVEL}' in http(f"127.0.0.1:{d.admin}", "/status.json")[1].replace(" ", "")
                                                for d in m.members.values()), "the format level is in force")
    m.add_frontend()
    yield m
    m.stop()



def arrive(m, user):
    thread = f'ANNOTATIONS (%(ENTRY /vendor/cmu/cyrus-imapd/thrid USERID "" VALUE {THREAD}))'
    with contextlib.closing(Sender(m.in_sync_master())) as s:
        s.upload(A, B)
        s.ok(mailbox(f"user.{user}", 2, [record(1, A, more=thread), record(2, B)]))
        s.ok("EXIT")
    c = m.raw(m.frontends[0].imap).login(user)
    wait_for(lambda: c.cmd("SELECT INBOX")[1].startswith("OK"), "the frontend knows the user")
    return c


def ids(c, name="INBOX"):
    assert any("[UIDVALIDITY 77]" in line for line in must(c, f"SELECT {name}")) or name != "INBOX"
    return re.findall(r"EMAILID \((\w+)\) THREADID (NIL|\(\w+\))", str(must(c, "FETCH 1:* (EMAILID THREADID)")))


def test_fetch_search_and_copy(m):
    c = arrive(m, "ann")
    assert ids(c) == IDS
    must(c, "CREATE Kept")
    must(c, "COPY 1:2 Kept")
    append(c, "INBOX", "new")
    for key, found in (f"EMAILID {IDS[1][0]}", " 2"), (f"THREADID T{THREAD}", " 1"), ("THREADID NIL", ""), (f"NOT THREADID T{THREAD}", " 2 3"):
        assert "* SEARCH" + found in must(c, "SEARCH " + key)
    assert re.search(r"EMAILID \(S\S+\) THREADID NIL", str(must(c, "FETCH 3 (EMAILID THREADID)")))
    assert ids(c, "Kept") == IDS


@pytest.mark.parametrize("tag, fields, letter", [("I1", {"SYNC_CRC": 0}, "M"), ("S1", {}, "S")])
def test_the_checksum_tells_cyrus_from_an_import(m, tag, fields, letter):
    c = m.raw(m.in_sync_master().imap).login("admin")
    for command in f"APPLY MESSAGE (%{{default {guid(A)} {len(A)}}}\r\n{A.decode()})", mailbox(tag, 1, [record(1, A)], **fields), "RESTART":
        c.send(f"{tag} SYNC{command}\r\n".encode())
        assert c.line().startswith(f"{tag} OK")
    must(c, f"SELECT {tag}")
    assert f"EMAILID ({letter}" in str(must(c, "FETCH 1 EMAILID"))


def test_failover_and_moves(m):
    c = arrive(m, "bob")
    for command in ["failover", "backenda"], ["user", "move", "bob", "backenda!fast"], ["user", "move", "bob", "backendb"]:
        m.roost(*command)
        wait_for(m.in_sync_master, "both members are in sync")
        assert ids(c) == IDS


@pytest.mark.parametrize("place", ["backenda!fast", "backendb"])
def test_copy_and_move_to_another_partition_or_server(m, place):
    user = "cleo" if "!" in place else "dave"
    c, admin = arrive(m, user), m.raw(m.frontends[0].imap).login("admin")
    must(admin, f"CREATE for{user} {place}")
    must(admin, f"SETACL for{user} {user} lrswi")
    name = f'"Shared Folders/for{user}"'
    wait_for(lambda: c.cmd(f"COPY 1:2 {name}")[1].startswith("OK"), "the frontend knows the rights")
    must(c, f"MOVE 1:2 {name}")
    assert ids(c, name) == IDS * 2


def test_restore_adds_only_what_is_missing_with_its_ids(m):
    c, backup = arrive(m, "eve"), m.dir + "/backup"
    os.mkdir(backup)
    subprocess.run([ROOST, "backup", backup, "-C", m.in_sync_master().config], check=True, capture_output=True)
    must(c, r"STORE 1 +FLAGS (\Deleted)")
    must(c, "EXPUNGE")
    assert "1 of 2 messages added" in m.roost("restore", "--from", backup, "--user", "eve").stdout
    assert ids(c) == IDS[::-1]


@pytest.mark.parametrize("m", [OPEN_BACKENDS], indirect=True, ids=["open backends"])
def test_users_cannot_choose_ids(m):
    for port in m.frontends[0].imap, m.in_sync_master().imap:
        assert m.raw(port).login("ann").cmd(f"APPEND INBOX XCYRUSIDS T{THREAD} {{1+}}\r\nx")[1].startswith("BAD XCYRUSIDS is for")
