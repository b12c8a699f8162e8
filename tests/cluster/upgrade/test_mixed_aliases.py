"""Aliases and repeated deliveries while daemons of 0.5.0 are left, and mail that has waited through the upgrade."""
import pytest

import released
from addresses import AliasSite
from mta_queue import Queued, expand, mailbox_of, note
from roost import ROOST, reload, wait_for

pytestmark = pytest.mark.real_time
TEAM = "team@example.org"


def set_quota(m, limit):
    with m.imap("admin", member=m.front) as admin:
        assert admin.setquota("user/bob", limit)[0] == "OK"


def upgrade(daemon):
    daemon.stop()
    for process in daemon.daemons():
        process.executable = ROOST
    daemon.start()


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

        upgrade(old)
        wait_for(lambda: sorted(map(mailbox_of, expand(m, TEAM))) == ["bob", "fred"], "the alias is split")
        m.wait_master()
        set_quota(m, "()")
        assert not waiting.attempt().waiting and [m.copies(waiting.text, f"user/{user}") for user in ("fred", "bob")] == [1, 1]
    finally:
        m.stop()
