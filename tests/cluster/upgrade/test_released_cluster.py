"""This version opens the clusters that released versions stored (tests/released/make_cluster.py), and restores and continues their backups."""
import json
import os
import shutil

import pytest

import released_cluster
from local import Lmtp
from released import unpack
from roost import Raw, roost


def assert_unchanged(frontend, shown):
    for user, lines in released_cluster.seen_by_users(frontend).items():
        assert lines == released_cluster.with_shared_folders_subscribed(shown["users"][user]), user


@pytest.fixture(params=["level-5", "level-6"])
def stored(request):
    """The cluster, not started, and what the released version showed of it."""
    m = released_cluster.cluster()
    os.rmdir(f"{m.dir}/mupdate")
    for daemon in m.mupdate, *m.members.values():
        daemon.write()
    unpack(request.param, m)
    with open(f"{m.dir}/shown.json") as f:
        yield m, json.load(f)
    m.stop()


def test_users_find_everything_and_can_be_moved_back(stored):
    m, shown = stored
    assert roost(m.mupdate, "mupdate", "export").stdout == shown["export"]
    for name, member in m.members.items():
        assert roost(member, "dump").stdout == shown["dumps"][name]
        roost(member, "verify")
    m.start()
    frontend = m.add_frontend()
    assert_unchanged(frontend, shown)

    tools = released_cluster.tools(m)
    roost(tools, "user", "move", "bob", "backenda")
    roost(tools, "user", "move", "eve", "--partition", "default")
    assert_unchanged(frontend, shown)

    lmtp = Lmtp(f"127.0.0.1:{frontend.lmtp}")
    assert [code for code, _ in lmtp.deliver("zoe@example.org", released_cluster.USERS, b"Subject: list five\r\n\r\nx\r\n")] == [250] * 3
    lmtp.close()
    for user in released_cluster.USERS:
        assert Raw(frontend.imap).login(user).cmd("STATUS Lists (MESSAGES)")[0] == ["* STATUS Lists (MESSAGES 5)"]
    roost(m.first, "backup", f"{m.dir}/backup")
    roost("backup", "--verify", f"{m.dir}/backup")


def test_indexes_are_rebuilt(stored):
    m, shown = stored
    for member in m.members.values():
        roost(member, "rebuild")
    m.start()
    assert_unchanged(m.add_frontend(), shown)


def test_backup_is_restored(stored):
    m, shown = stored
    roost("backup", "--verify", f"{m.dir}/backup")
    shutil.rmtree(f"{m.dir}/backenda1")
    roost(m.first, "restore", "--from", f"{m.dir}/backup", "--exact")
    assert roost(m.first, "dump").stdout == shown["dumps"]["backenda1"]
