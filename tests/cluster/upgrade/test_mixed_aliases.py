"""Aliases and repeated deliveries while daemons of 0.5.0 are left, and mail that has waited through the upgrade."""
import contextlib

import pytest

import registry
import released
from addresses import AliasSite
from mta_queue import Queued, expand, mailbox_of, note
from roost import ROOST, reload, wait_for

pytestmark = pytest.mark.real_time
TEAM = "team@example.org"


def set_quota(m, limit):
    with m.imap("admin", member=m.front) as admin:
        assert admin.setquota("user/bob", limit)[0] == "OK"


@pytest.mark.parametrize("last", ["member", "frontend"])
def test_an_alias_is_split_when_the_last_daemon_is_upgraded(last):
    release = released.executable(released.LAST)
    m = AliasSite(backends={"backenda": ["backenda1", "backenda2"]}, setup=release)
    try:
        old = m.members["backenda2"]
        old.executable = release if last == "member" else ROOST
        m.open({"fred": "backenda", "bob": "backenda"})
        if last == "frontend":
            old = m.add_frontend(executable=release)
        reload(m.front, socketmap_splits_aliases="yes")
        m.alias("add", TEAM, "fred", "bob")
        m.send(TEAM)
        set_quota(m, "(MESSAGE 0)")
        waiting = Queued(m, note("waits"), [TEAM]).attempt()
        assert waiting.waiting == [TEAM]

        released.install(old, ROOST)
        wait_for(lambda: sorted(map(mailbox_of, expand(m, TEAM))) == ["bob", "fred"], "the alias is split")
        m.wait_master()
        set_quota(m, "()")
        assert not waiting.attempt().waiting and [m.copies(waiting.text, f"user/{user}") for user in ("fred", "bob")] == [1, 1]

        if last == "frontend":
            released.install(old, release)
            wait_for(lambda: expand(m, TEAM) == [TEAM], "the alias is whole again after a host has gone back")
    finally:
        m.stop()


def test_a_removed_older_daemon_changes_no_id_while_the_directory_is_away():
    m = AliasSite(backends={"backenda": ["backenda1"]}, setup=released.executable(released.LAST))
    try:
        m.open({"fred": "backenda", "bob": "backenda"})
        old = m.add_frontend(executable=released.executable(released.LAST))
        reload(m.front, socketmap_splits_aliases="yes")
        m.alias("add", TEAM, "fred", "bob")
        wait_for(lambda: expand(m, TEAM) == [TEAM], "the older frontend is known")
        old.stop()
        m.roost("frontend", "forget", old.name)
        wait_for(lambda: len(expand(m, TEAM)) == 2, "the alias is split")
        with contextlib.closing(registry.connect(m)) as directory:
            wait_for(lambda: directory.get(f"naming//{m.front.name}").get("removed_older_daemons"), "the frontend has noted the removal")
        registry.wait_for_copies(m)
        queued = Queued(m, note("repeated"), ["fred@example.org"]).attempt(loses_replies=True)
        m.mupdate.stop()
        released.install(m.front, ROOST)
        wait_for(lambda: not queued.attempt().waiting, "the frontend delivers without the directory")
        assert m.copies(queued.text, "user/fred") == 1
    finally:
        m.stop()
