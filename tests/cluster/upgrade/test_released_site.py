"""This version opens the packs, archive, registry, ledgers, calendars and backups of release 0.3.0 (tests/released/make_site.py)."""
import json
import os
import shutil
import tarfile

import pytest

import dav
import jmap
from released_site import USERS, ReleasedSite
from roost import ROOT
from tools import dump, roost


@pytest.fixture
def stored():
    """The cluster, not started, and what the release showed of it."""
    dav.require_calendars()
    m = ReleasedSite()
    os.rmdir(f"{m.dir}/mupdate")
    with tarfile.open(f"{ROOT}/tests/released/0.3.0.tar.xz") as tar:
        tar.extractall(m.dir)
    with open(f"{m.dir}/shown.json") as f:
        yield m, json.load(f)
    m.stop()


def test_clients_find_everything_and_keep_their_states(stored):
    m, shown = stored
    for name, member in m.members.items():
        assert dump(member) == shown["dumps"][name]
        roost("verify", "--archive", "read", member)
    m.start()
    assert m.seen_by_users() == shown["users"] and m.seen_by_operator() == shown["operator"]
    m.tool("user", "move", "ann", "backendb")
    assert m.seen_by_users() == shown["users"]
    for user in USERS:
        with m.client(user) as c:
            email, event = c.mail.append(jmap.message("New")), c.add(dav.event())
            changes = c.mail.call("Email/changes", sinceState=shown["states"][user])
            assert (changes["created"], changes["updated"], changes["destroyed"]) == ([email], [], [])
            assert [list(c.sync(path, shown["tokens"][path])) for path in (c.calendar, c.addressbook)] == [[event], []]


def test_indexes_are_rebuilt(stored):
    m, shown = stored
    for member in m.members.values():
        roost("rebuild", member)
    assert m.start().seen_by_users() == shown["users"]


def test_backups_are_tested_and_continued(stored):
    m, shown = stored
    m.start().tool("backup", "--test")
    with m.client("bob") as bob:
        bob.mail.imap("DELETE Old")
    m.tool("restore", "--user", "bob")
    with m.client("bob") as bob:
        assert bob.mail.imap("STATUS Old (MESSAGES)") == ["* STATUS Old (MESSAGES 6)"]
    m.tool("backup")
    m.tool("backup", "--test")


def test_a_server_is_restored(stored):
    m, shown = stored
    shutil.rmtree(m.first.values["partition-default"])
    roost("restore", "--exact", m.first)
    assert [line for line in dump(m.first).splitlines() if line.startswith(("mailbox ", "message "))] == \
        [line for line in shown["dumps"]["backenda1"].splitlines() if line.startswith(("mailbox ", "message "))]
    roost("verify", "--archive", "read", m.first)
