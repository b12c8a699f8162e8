"""Deleted folders follow their user, scattered folders are gathered, and a drained server stays empty."""
import json
import re

import pytest

import registry
from full_disk import incompressible
from imap_commands import must
from recovering import Site
from restoring import World, count_of, fill, master
from roost import status, wait_for
from tools import dump, roost


@pytest.fixture(scope="module", name="w")
def world():
    w = World(partitions=("two", "three"))
    w.registry = registry.connect(w.m)
    wait_for(lambda: w.registry.account("fred") and w.registry.account("bob"), "the users have accounts")
    yield w
    w.registry.close()
    w.m.stop()


def tool(w, *words, status=0):
    return roost(*words, "-C", w.config, status=status)


def kept(w, server):
    """The partition of each deleted mailbox on SERVER, by its former name."""
    master = next(d for name, d in w.m.members.items() if name.startswith(server) and w.m.is_master(name))
    c = w.m.raw(master.imap).login("admin")
    rows = must(c, 'XKEPT "LIST" "DELETED." "" ""')
    c.close()
    return dict(re.match(r'\* XKEPT "DELETED\.(.*)\.[0-9A-F]{8}" "(\w+)"', row).groups() for row in rows)


def place(w, name):
    return re.findall(r'"([^"]*)"', w.registry.ok("FIND", name)[0])[1]


def add_large(c, name, count):
    for i in range(count):
        large = incompressible(5128, i)
        must(c, b"APPEND %s {%d+}\r\n%s" % (name.encode(), len(large), large))


def test_gather(w):
    scattered = {"A": "backendb!two", "A/B": "backendb!three", "C": "backenda!two", "D": "backenda!three"}
    for name, location in scattered.items():
        must(w.admin, f"CREATE user/fred/{name} {location}")
        must(w.admin, f"APPEND user/fred/{name} {{14+}}\r\nSubject: a\r\n\r\n")
    moves = json.loads(tool(w, "user", "gather", "fred", "--json"))["moves"]
    assert [(m["mailbox"], m["error"]) for m in moves] == [(f"user.fred.{name}", None) for name in ("D", "C", "A.B", "A")]
    fred = w.at("fred")
    for name in scattered:
        assert (place(w, "user.fred." + name.replace("/", ".")), count_of(fred, name)) == (place(w, "user.fred"), "1")
    assert w.registry.account("fred")["server"] == "backenda"
    assert tool(w, "user", "gather", "--all") == "all folders are with their INBOX\n"
    assert "no mailbox user.nobody" in tool(w, "user", "gather", "nobody", status=1)


def test_deleted_folders_and_expunged_messages_follow_a_move(w):
    fred = w.at("fred")
    fill(fred, "Work", 3)
    fill(fred, "Old", 2)
    add_large(fred, "Old", 6)
    must(fred, "SETACL Old bob lr")
    identity = must(fred, "STATUS Old (UIDVALIDITY MAILBOXID UIDNEXT SIZE)")
    for command in "DELETE Old", "SELECT Work", r"STORE 1:2 +FLAGS (\Deleted)", "CLOSE":
        must(fred, command)
    tool(w, "user", "move", "fred", "--partition", "two")
    assert kept(w, "backenda") == {"user.fred.Old": "two"}
    tool(w, "user", "move", "fred", "backendb!three")
    assert (kept(w, "backenda"), kept(w, "backendb")) == ({}, {"user.fred.Old": "three"})
    # XFER leaves the folder behind, and undelete fetches it.
    must(w.admin, "XFER user/fred backenda!default")
    assert json.loads(w.undelete("user.fred.Old", "--json")) == {
        "mailboxes": [{"name": "user.fred.Old", "restored_as": "user.fred.Old", "messages": 8}]}
    assert (place(w, "user.fred.Old"), kept(w, "backendb")) == ("backenda!default", {})
    assert count_of(fred, "Old") == "8" and must(fred, "STATUS Old (UIDVALIDITY MAILBOXID UIDNEXT SIZE)") == identity
    assert "bob lr" in "".join(must(fred, "GETACL Old"))
    assert [m["uid"] for m in json.loads(w.undelete("user.fred.Work", "--list", "--json"))["messages"]] == [1, 2]
    assert json.loads(w.undelete("user.fred.Work", "--uid", "2", "--json")) == {
        "mailbox": "user.fred.Work", "restored": 1, "first_uid": 4, "last_uid": 4, "may_have_more": False}
    assert "no deleted mailbox" in w.undelete("user.fred.Work", "--folders", rc=1)
    assert w.undelete("user.fred.Work") == "restored 1 message with the UIDs 5:5\n"
    assert "no matching expunged message" in w.undelete("user.fred.Work", "--messages", rc=1)


def test_many_deleted_folders_move_in_one_copy(w):
    must(w.admin, "CREATE user/many backenda!default")
    names = [f"user/many/f{i // 2}" + "/below" * (i % 2) for i in range(250)]
    for name in names:
        must(w.admin, f"CREATE {name}")
    must(w.admin, "APPEND user/many/f7/below {14+}\r\nSubject: a\r\n\r\n")
    for name in reversed(names):
        must(w.admin, f"DELETE {name}")

    def requests():
        return sum(len(re.findall(r"imap\.command\.done|directory\.session\.authenticated", d.text())) for d in (w.m.mupdate, *w.m.members.values()))
    for place_now, server in ("backendb!two", "backendb"), ("backenda!three", "backenda"):
        before = requests()
        assert "have not moved" not in tool(w, "user", "move", "many", place_now)
        assert 0 < requests() - before < len(names) // 3, "the work does not grow with the folders"
        moved = {name: partition for name, partition in kept(w, server).items() if name.startswith("user.many.")}
        assert moved == {name.replace("/", "."): place_now.partition("!")[2] for name in names}
    assert not any(name.startswith("user.many.") for name in kept(w, "backendb"))
    assert "user.many.f7.below is back, with 1 message" in w.undelete("user.many.f7")
    tool(w, "user", "delete", "many", "--purge")


def test_a_copy_of_deleted_folders_fails_if_one_is_removed_meanwhile(w):
    must(w.admin, "CREATE user/gone backenda!default")
    for name in "user/gone/first", "user/gone/large":
        must(w.admin, f"CREATE {name}")
    add_large(w.admin, "user/gone/large", 60)  # more than the sockets hold
    for name in "user/gone/first", "user/gone/large":
        must(w.admin, f"DELETE {name}")
    reader, remover = (w.m.raw(master(w).imap).login("admin") for _ in range(2))
    reader.send('r XKEPT "READ" "DELETED.user.gone." "default"\r\n')
    line = reader.line()
    name = re.search(r'"DELETED[^"]*"', must(remover, 'XKEPT "LIST" "DELETED.user.gone.first" "" ""')[0])[0]
    must(remover, f'XKEPT "REMOVE" {name} "default"')
    while size := re.fullmatch(r"\* XCARRY \{(\d+)\}", line):
        reader.read(int(size[1]) + 2)
        line = reader.line()
    assert line.startswith("r NO"), line
    reader.close()
    remover.close()
    tool(w, "user", "delete", "gone", "--purge")


def test_drained_server_keeps_nothing_and_gets_nothing(w):
    must(w.admin, "CREATE user/bob/Spread backendb!two")
    must(w.admin, "CREATE user/gone backendb")
    gone = wait_for(lambda: w.registry.account("gone"), "the account exists")
    tool(w, "user", "delete", "gone")
    assert "backendb: 1 deleted folders were moved" in tool(w, "server", "drain", "backendb")
    assert kept(w, "backendb") == {} and place(w, "user.bob.Spread") == place(w, "user.bob")
    assert "backendb is drained" in tool(w, "status") and "backendb is drained, and is skipped" in tool(w, "rebalance")
    assert "roost server undrain backendb" in tool(w, "user", "move", "fred", "backendb", status=1)
    assert "no other server" in tool(w, "server", "drain", "backenda", status=1)
    for name in "user/new", "shared":
        assert "is drained" in w.admin.cmd(f"CREATE {name} backendb")[1]
    for i in range(8):
        must(w.admin, f"CREATE news{i}")
        assert place(w, f"news{i}").startswith("backenda!")
    assert w.undelete("user.gone") == "user.gone is back, with 0 messages\n"
    assert place(w, "user.gone").startswith("backenda!") and w.registry.account("gone")["id"] == gone["id"]
    tool(w, "server", "undrain", "backendb")
    assert [s["drained"] for s in json.loads(tool(w, "status", "--json"))["servers"]] == [False, False]
    must(w.admin, "CREATE shared backendb")


def test_a_failover_during_the_copy_loses_nothing(w):
    tool(w, "user", "move", "bob", "backendb!default")
    must(w.admin, "CREATE user/bob/Large")
    add_large(w.admin, "user/bob/Large", 40)
    must(w.admin, "DELETE user/bob/Large")
    must(w.admin, "XFER user/bob backenda")
    name = json.loads(w.undelete("user.bob.Large", "--list", "--json"))["mailboxes"][0]["kept_as"]
    must(w.m.raw(w.m.members["backendb1"].imap).login("admin"), f'XKEPT "OFFER" "{name}" "backenda"')
    old = master(w)
    before = status(old)["applied"]
    c = w.m.raw(old.imap).login("admin")
    c.send(f'a XKEPT "FETCH" "{name}" "" "backendb" "default"\r\n')
    wait_for(lambda: status(old)["applied"] > before, "the copy has begun", pause=0.001)
    old.kill()
    wait_for(lambda: any(w.m.is_master(n) for n in w.m.servers["backenda"] if n != old.name), "the replica takes over")
    wait_for(lambda: "is back, with 40" in tool(w, "undelete", "user.bob.Large", "--folders", status=None), "the folder is restored")
    assert (count_of(w.at("bob"), "Large"), kept(w, "backendb")) == ("40", {}) and place(w, "user.bob.Large").startswith("backenda!")


def test_a_deleted_folder_stays_if_the_target_has_no_room(small_disk):
    s = Site(["ann"])
    s.b.values["partition-default"] = small_disk("32m").path + "/mail"
    s.m.expect_event("driver.turn.refused")
    try:
        s.start().create("ann", "backenda")
        ann = s.at("ann")
        must(ann, "CREATE Large")
        add_large(ann, "Large", 90)
        must(ann, "DELETE Large")
        assert "some deleted folders have not moved" in s.roost("user", "move", "ann", "backendb")
        assert "run the command again" in s.roost("server", "drain", "backenda", status=1)
        assert "messages 90 " in s.roost("undelete", "user.ann.Large", "--list") and "Large" not in dump(s.b)
    finally:
        s.m.stop()
