"""The rights, subscriptions and private state that a deletion keeps for an undelete, and messages that a restore must not double."""
import contextlib
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest

import damage
import dav
from jmap import Client, JmapCluster, message
from roost import wait_for
from tools import dump, roost


@pytest.fixture(name="m", scope="module")
def cluster() -> Iterator[JmapCluster]:
    m = JmapCluster().start()
    yield m
    m.stop()


def run(m: JmapCluster, *words: object, status: int = 0) -> str:
    return roost(*words, "-C", m.config, status=status)


def imap(m: JmapCluster, user: str, *commands: str) -> str:
    """The responses to the last command."""
    with contextlib.closing(Client(m.front, user)) as c:
        return "\n".join([c.imap(command) for command in commands][-1])


def new_user(m: JmapCluster, server: str = "backenda") -> str:
    with contextlib.closing(m.new_user(server)) as c:
        return c.name


def reader_and_owner(m: JmapCluster, messages: int = 1) -> tuple[str, str]:
    """The first has read a message in the folder Team of the second, who is on backendb and has subscribed to the first one's folder."""
    reader, owner = new_user(m), new_user(m, "backendb")
    text = b"Subject: x\r\n\r\nx\r\n"
    imap(m, owner, "CREATE Team", f"SETACL Team {reader} lrswn", b"APPEND Team" + (b" {%d+}\r\n" % len(text) + text) * min(messages, 100),
         "SELECT Team", *["COPY 1:100 Team"] * (messages // 100))
    imap(m, reader, "CREATE Mine", f"SETACL Mine {owner} lr", f'SELECT "Other Users/{owner}/Team"', "STORE 1 +FLAGS (\\Seen)")
    imap(m, owner, f'SUBSCRIBE "Other Users/{reader}/Mine"')
    return reader, owner


def test_remains_follow_renames_and_moves_of_everybody(m: JmapCluster) -> None:
    reader, owner = reader_and_owner(m)
    run(m, "user", "delete", reader, "--keep-file")
    imap(m, owner, "RENAME Team Crew", "CREATE Team")
    renamed, heir = m.new_name(), m.new_name()
    run(m, "user", "rename", owner, renamed)
    run(m, "user", "move", renamed, "backenda")
    m.admin(f"CREATE user/{owner} backendb")
    assert "left out" not in run(m, "undelete", f"user.{reader}", "--as", f"user.{heir}")
    assert f" {heir} lrswn" in imap(m, renamed, "GETACL Crew") and f" {heir} " not in imap(m, renamed, "GETACL Team")
    assert imap(m, heir, f'EXAMINE "Other Users/{renamed}/Crew"', "SEARCH SEEN") == "* SEARCH 1"
    assert f"{heir}/Mine" in imap(m, renamed, 'LSUB "" *') and "Mine" not in imap(m, owner, 'LSUB "" *')


def test_more_private_state_than_one_step_carries(m: JmapCluster) -> None:
    reader, owner = reader_and_owner(m, 5100)
    team = f'SELECT "Other Users/{owner}/Team"'
    imap(m, reader, team, 'STORE 1:5100 ANNOTATION (/comment (value.priv "noted"))')
    run(m, "user", "delete", reader, "--keep-file")
    run(m, "undelete", f"user.{reader}")
    assert imap(m, reader, team, "SEARCH SEEN") == "* SEARCH 1"
    assert "COUNT 5100" in imap(m, reader, team, 'SEARCH RETURN (COUNT) ANNOTATION /comment value.priv "noted"')
    heir = m.new_name()
    run(m, "user", "rename", reader, heir)
    assert imap(m, heir, team, "SEARCH SEEN") == "* SEARCH 1"


def test_a_server_that_was_down_gives_the_rights_back_later(m: JmapCluster) -> None:
    reader, owner = reader_and_owner(m)
    run(m, "user", "delete", reader, "--keep-file")
    other = m.members["backendb1"]
    other.stop()
    try:
        printed = run(m, "undelete", f"user.{reader}", "--json")
    finally:
        other.start()
    notes = json.JSONDecoder().raw_decode(printed)[0]["notes"]
    assert [note for note in notes if "on backendb are not back yet" in note["text"]]
    m.wait_until_ready()
    wait_for(lambda: f" {reader} lrswn" in imap(m, owner, "GETACL Team"), "the rights are back")


def test_a_restore_gives_back_no_revoked_rights(m: JmapCluster, tmp_path: Path) -> None:
    reader, owner = new_user(m), new_user(m)
    folders = "Kept", "Reduced", "Revoked"
    imap(m, owner, *(line for folder in folders for line in (f"CREATE {folder}", f"SETACL {folder} {reader} lrsw")))
    roost("backup", tmp_path / "backup", m.first)
    imap(m, owner, f"SETACL Reduced {reader} lr", f"DELETEACL Revoked {reader}")
    renamed = m.new_name()
    run(m, "user", "rename", reader, renamed)
    run(m, "user", "delete", renamed, "--keep-file")
    printed = run(m, "restore", "--from", tmp_path / "backup", "--user", renamed, "--json")
    assert [re.findall(rf" {renamed} (\w+)", imap(m, owner, f"GETACL {folder}")) for folder in folders] == [["lrsw"], ["lr"], []]
    report = json.JSONDecoder().raw_decode(printed)[0]
    assert (report["rights"], [note["mailbox"] for note in report["notes"]]) == (1, [f"user.{owner}.Reduced", f"user.{owner}.Revoked"])


def test_a_restore_into_another_account_keeps_its_identity(m: JmapCluster, tmp_path: Path) -> None:
    bcc = [{"name": None, "email": "private@example.net"}]
    with contextlib.closing(m.new_user()) as leaver, contextlib.closing(m.new_user()) as successor:
        assert leaver.call("Identity/set", update={leaver.call("Identity/get")["list"][0]["id"]: {"bcc": bcc}})["updated"]
        roost("backup", tmp_path / "backup", m.first)
        command = "restore", "--from", tmp_path / "backup", "--user", leaver.name, "--as"
        assert "left out: JMAP identities" in run(m, *command, successor.name)
        assert [identity["bcc"] for identity in successor.call("Identity/get")["list"]] == [None]
    assert "1 JMAP identities restored" in run(m, *command, m.new_name())


def test_a_damaged_address_book_does_not_prevent_an_export(tmp_path: Path) -> None:
    m = JmapCluster({"backenda": ["backenda1"]}).start()
    for event in "driver.entry.damaged", "driver.entry.not_mended":
        m.expect_event(event)
    try:
        name = new_user(m)
        with contextlib.closing(dav.Client(m.front, name)) as c:
            c.mail.append(message("intact"))
            c.add(dav.card("NOTE:" + "long " * 200 + "spoiled here"))
        damage.spoil(m.first, b"spoiled here")
        assert "left out: the content of the address book Default" in run(m, "export", name, "--mbox", tmp_path / "out", status=1)
        assert "intact" in (tmp_path / "out" / "INBOX.mbox").read_text() and not (tmp_path / "out" / "INCOMPLETE").exists()
    finally:
        m.stop()


def test_remains_expire(m: JmapCluster) -> None:
    reader, owner = reader_and_owner(m)
    other = m.members["backendb1"]
    run(m, "user", "delete", reader, "--keep-file")
    assert "-account-remains" in dump(other)
    other.stop()
    other.values["expunge_delay"] = 1
    other.write()
    other.start()
    wait_for(lambda: "-account-remains" not in dump(other), "the remains are discarded")
    run(m, "undelete", f"user.{reader}")
    assert f" {reader} " not in imap(m, owner, "GETACL Team")


def test_a_new_master_discards_the_remains_that_it_got_as_a_replica() -> None:
    """The first reader's remains arrive with a move, and the second one's with the deletion."""
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}).start()
    master, replica = m.members["backenda1"], m.members["backenda2"]
    replica.stop()
    replica.values["expunge_delay"] = 4
    replica.start()
    wait_for(lambda: m.in_sync_master() is master, "the pair is in sync")
    reader, owner = reader_and_owner(m)
    run(m, "user", "move", reader, "backendb")
    run(m, "user", "delete", reader, "--keep-file")
    second = new_user(m)
    imap(m, owner, f"SETACL Team {second} lrs")
    imap(m, second, f'SELECT "Other Users/{owner}/Team"', "STORE 1 +FLAGS (\\Seen)")
    run(m, "user", "move", owner, "backenda")
    run(m, "user", "delete", second, "--keep-file")
    assert len(set(re.findall(r"-account-remains:(\w+)", dump(master)))) == 2
    run(m, "failover", "backenda")
    wait_for(lambda: "-account-remains:" not in dump(replica), "the remains are discarded")
    m.stop()


def test_a_restore_does_not_double_filed_messages(m: JmapCluster, tmp_path: Path) -> None:
    with contextlib.closing(m.new_user()) as c:
        twice = message("twice")
        for text in message("filed"), message("lost"), twice:
            c.append(text)
        c.imap("CREATE Copies")
        c.append(twice, "Copies")
        roost("backup", tmp_path / "backup", m.first)
        for line in "CREATE Later", "SELECT INBOX", "MOVE 1 Later", "STORE 1:2 +FLAGS (\\Deleted)", "CLOSE":
            c.imap(line)
        for _ in range(2):
            assert "1 messages are in other folders now" in run(m, "restore", "--from", tmp_path / "backup", "--user", c.name)
            subjects = imap(m, c.name, "EXAMINE INBOX", "FETCH 1:* BODY.PEEK[HEADER.FIELDS (SUBJECT)]")
            assert [subjects.count(word) for word in ("filed", "lost", "twice")] == [0, 1, 1]
        run(m, "restore", "--from", tmp_path / "backup", "--mailbox", f"user.{c.name}")
        assert "MESSAGES 3" in imap(m, c.name, "STATUS INBOX (MESSAGES)")


def test_an_account_file_is_checked_like_a_request(m: JmapCluster, tmp_path: Path) -> None:
    name, other = new_user(m), new_user(m)
    run(m, "alias", "add", "taken@example.org", other)
    run(m, "export", name, "--maildir", tmp_path / "out")
    account = tmp_path / "out" / "roost-account.json"
    command = "import", "--maildir", tmp_path / "out", name, "--state", tmp_path / "state"
    account.write_text(json.dumps({
        "aliases": ["taken@example.org", other], "rules": {"forward": ["not an address"]},
        "identities": {"created": [{"id": "I1", "email": f"{other}@example.org"}, 7], "defaults": [{"id": "main", "name": "two\nlines"}]},
        "calendars": [{"id": "x", "file": "../../secret"}, None]}))
    printed = run(m, *command, status=1)
    for text in "has other recipients", f"the alias {other}", "forwarding address 1", "not one of the user's addresses", "one line", "not the name of a file":
        assert text in printed
    assert "example.org" not in run(m, "alias", "list", "--user", name)
    addresses = [f"pat{i}@example.net" for i in range(11)]
    for forward, text in (addresses, "the limit is 10"), ([addresses[0], 7, addresses[1]], "forwarding address 2"), (addresses[0], "not a list"):
        account.write_text(json.dumps({"rules": {"forward": forward}}))
        assert text in run(m, *command, status=1)
    assert "example.net" not in run(m, "user", "forward", name)
    account.write_text("{")
    assert "is not a JSON object" in run(m, *command, status=1)
