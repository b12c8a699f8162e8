"""Undelete and restore follow the account, and never give one person's mail to the next user of the name."""
import os
import re
import time

import pytest

import registry
from imap_commands import must, rights
from restoring import World, count_of, fill
from roost import wait_for
from tools import roost


@pytest.fixture(scope="module", name="w")
def world():
    w = World(users=("fred", "bob", "ann", "anne", "cal", "dan", "eve", "eva"))
    w.registry = registry.connect(w.m)
    yield w
    w.registry.close()
    w.m.stop()


def tool(w, *words, status=0):
    return roost(*words, "-C", w.config, status=status)


def create(w, name):
    """The id of the new user's account."""
    must(w.admin, f"CREATE user/{name} backendb")
    return wait_for(lambda: w.registry.account(name), f"{name} has an account")["id"]


def back_up(w, name):
    path = os.path.join(w.m.dir, name)
    roost("backup", path, w.m.members["backendb1"])
    return path


def next_second():
    """A time after all that has happened, and before all that happens next."""
    now = int(time.time())
    wait_for(lambda: time.time() >= now + 1, "the clock advances")
    return now


def folders(w, user):
    return sorted(line.split()[-1].strip('"') for line in must(w.admin, f'LIST "" user/{user}/*'))


def test_undelete_revives_the_account_unless_the_name_is_taken(w):
    first = create(w, "cal")
    fill(w.at("cal"), "Secret", 2)
    tool(w, "user", "delete", "cal")
    assert "its owner is deleted" in w.undelete("user.cal.Secret", rc=1)
    assert "user.cal.Secret is back" in w.undelete("user.cal")
    assert w.registry.account("cal")["id"] == first
    tool(w, "user", "delete", "cal")
    next_second()
    assert create(w, "cal") != first
    for name in "user.cal", "user.cal.Secret":
        assert "--as" in w.undelete(name, rc=1)
    cal = w.at("cal")
    fill(cal, "Own")
    must(cal, "DELETE Own")
    assert w.undelete("user.cal") == "user.cal.Own is back, with 1 messages\n"
    assert "as user.dan.Secret, with 2 messages" in w.undelete("user.cal", "--as", "user.dan")
    assert w.registry.account("dan")["id"] == first and list(rights(w.admin, "user/dan/Secret")) == ["dan"]
    assert folders(w, "cal") == ["user/cal/Own"] and count_of(w.at("dan"), "Secret") == "2"


def test_restore_follows_renames_and_refuses_another_person(w):
    first = create(w, "ann")
    create(w, "eve")
    ann, eve = w.at("ann"), w.at("eve")
    fill(ann, "Work", 2)
    for command in ("SETACL Work eve lrs", "SETACL Work bob lr", "SUBSCRIBE Work", "SUBSCRIBE INBOX", 'SETMETADATA Work (/private/comment "mine")',
                    "SELECT Work", 'STORE 2 ANNOTATION (/comment (value.priv "note"))', "UNSELECT"):
        must(ann, command)
    for command in 'SELECT "Other Users/ann/Work"', r"STORE 1 +FLAGS (\Seen)", "UNSELECT":
        must(eve, command)
    wait_for(lambda: w.registry.account("bob"), "bob has an account")
    backup = back_up(w, "renamed")
    for command in "DELETE Work", "UNSUBSCRIBE Work":
        must(ann, command)
    for words in ("rename", "ann", "anne"), ("rename", "eve", "eva"), ("delete", "bob"):
        tool(w, "user", *words)
    assert create(w, "ann") != first
    assert "user.ann in the backup is restored as user.anne\n" in tool(w, "restore", "--from", backup, "--user", "anne")
    assert folders(w, "ann") == [] and sorted(rights(w.admin, "user/anne/Work")) == ["anne", "eva"]
    anne = w.at("anne")
    assert "mine" in "".join(must(anne, "GETMETADATA Work /private/comment")) and "Work" in "".join(must(anne, 'LSUB "" *'))
    assert "UNSEEN 2" in must(anne, "STATUS Work (UNSEEN)")[0] and "UNSEEN 1" in must(w.at("eva"), 'STATUS "Other Users/anne/Work" (UNSEEN)')[0]
    must(anne, "SELECT Work")
    assert "note" in "".join(must(anne, "FETCH 2 (ANNOTATION (/comment value.priv))"))
    assert "another account" in tool(w, "restore", "--from", backup, "--user", "ann", status=1)
    tool(w, "user", "delete", "anne", "--purge")
    assert "restore the user first" in tool(w, "restore", "--from", backup, "--mailbox", "user.anne.Work", status=1)
    tool(w, "restore", "--from", backup, "--user", "anne")
    assert w.registry.account("anne")["id"] == first and folders(w, "anne") == ["user/anne/Work"] and folders(w, "ann") == []
    tool(w, "restore", "--from", backup, "--user", "ann", "--as", "ann")
    assert folders(w, "ann") == ["user/ann/Work"]


def test_restore_until(w):
    create(w, "late")
    backup = back_up(w, "until")
    fill(w.admin, "user/late/Early", 2)
    before = next_second()
    must(w.admin, "DELETE user/late/Early")
    fill(w.admin, "user/late/Later")
    back_up(w, "until")
    must(w.admin, "DELETE user/late/Later")
    assert "no full backup is as old" in tool(w, "restore", "--from", backup, "--user", "late", "--until", "2001-01-01", status=1)
    until = time.strftime("%Y-%m-%dT%H:%M:%S+01:00", time.gmtime(before + 3600))
    shown = tool(w, "restore", "--from", backup, "--user", "late", "--until", until)
    assert re.findall(r"(\S+) was created: (\d)", shown) == [("user.late.Early", "2")]


def test_missing_account_is_restored(w):
    """This ends the server backendb."""
    account = create(w, "lost")
    fill(w.admin, "user/lost/Work", 2)
    backup = back_up(w, "lost")
    w.m.members["backendb1"].kill()
    wait_for(lambda: "are forgotten" in tool(w, "server", "forget", "backendb", "--yes", status=None), "the server is forgotten")
    wait_for(lambda: w.registry.get(f"missing/{account}"), "the account is missing")
    tool(w, "restore", "--from", backup, "--user", "lost")
    wait_for(lambda: not w.registry.get(f"missing/{account}"), "the account is found")
    assert w.registry.account("lost")["id"] == account and count_of(w.admin, "user/lost/Work") == "2"
