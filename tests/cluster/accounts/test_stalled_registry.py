"""A stalled write of the registry delays nothing else."""
import contextlib
import os
import re
from unittest import mock

import pytest

import registry
from disk import Disk
from imap_commands import must
from local import Lmtp
from relay import Relay
from roost import PASSWORD, Murder, status, wait_for

PAIR = {"backenda": ["backenda1", "backenda2"]}


def start(m):
    m.add_frontend()
    wait_for(lambda: status(m.wait_master())["keeps_accounts"], "the cluster keeps accounts")
    for name in "ann", "eve", "old":
        m.create_account(name)


def deliver(m, user):
    return Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}").deliver("a@example.org", [user], b"Subject: x\r\n\r\nx\r\n")[0][0]


def is_served(m, user, password=PASSWORD):
    must(m.raw(m.frontends[0].imap).login(user, password), "SELECT INBOX")
    return deliver(m, user) == 250


def is_refused(m, user):
    sessions = [m.raw(daemon.imap) for daemon in (m.frontends[0], m.master())]
    return all(s.line() and "AUTHENTICATIONFAILED" in s.cmd(f"LOGIN {user} {PASSWORD}")[1] for s in sessions)


def copies(m):
    return [*m.members.values(), *m.frontends[0].daemons()]


@contextlib.contextmanager
def all_copies_stalled(m):
    with contextlib.ExitStack() as stack:
        for daemon in copies(m):
            stack.enter_context(registry.writes_blocked(registry.copy_path(daemon)))
        yield


def test_changes_take_effect_during_the_stall_and_reach_the_disk_afterwards():
    with Murder() as m:
        start(m)
        stolen = m.at("ann", m.frontends[0])
        with all_copies_stalled(m):
            m.roost("user", "passwd", "ann", text="another password\n")
            assert is_refused(m, "ann") and is_served(m, "ann", '"another password"')
            assert stolen.line().startswith("* BYE")
            m.roost("user", "rename", "old", "new")
            m.roost("user", "delete", "eve")
            m.create_account("joe")
            assert is_served(m, "new") and is_served(m, "joe")
            assert all(is_refused(m, name) and deliver(m, name) == 550 for name in ("old", "eve"))
            wait_for(lambda: "only in memory" in m.roost("status", check=False), "the status reports it", timeout=120, pause=10)
        wait_for(lambda: all("registry.disk.recovered" in d.text() for d in copies(m)), "all have returned to their files")
        m.mupdate.kill()
        m.frontends[0].kill()
        m.frontends[0].start()
        wait_for(m.frontends[0].has_started, "the frontend has started")
        assert is_refused(m, "ann") and is_refused(m, "eve")


def test_stalled_members_hand_over_and_reconnect():
    with Murder(backends=PAIR) as m:
        start(m)
        for name in "one", "two":
            with all_copies_stalled(m):
                m.create_account(name)
                for _ in range(2):
                    master = m.wait_master()
                    m.roost("failover", "backenda")
                    assert is_served(m, name) and m.wait_master() is not master
                m.mupdate.stop()
                m.mupdate.start()
                wait_for(lambda: m.mupdate.text()[m.mupdate.said:].count("directory.member.joined") == 2, "the members have joined")
                wait_for(lambda: all(status(d)["registry"]["current"] for d in [*m.members.values(), *m.frontends]), "the copies are compared")
                m.create_account(name + "more")
                assert is_served(m, name + "more")
            wait_for(lambda: not any(status(d)["registry"]["in_memory"] for d in m.members.values()), "the files are in use")


def test_a_change_whose_own_sync_stalls_takes_effect():
    with Murder() as m:
        m.first.stop()
        disk = Disk(m.first.values["configdirectory"])
        with mock.patch.dict(os.environ, disk.environment()):
            m.first.start()
        start(m)
        disk.rule("sync", delay_us=20_000_000, match="registry-backend")
        m.roost("user", "passwd", "ann", text="another-password\n")
        assert is_refused(m, "ann") and is_served(m, "ann", "another-password") and status(m.first)["registry"]["in_memory"]
        disk.heal()
        wait_for(lambda: not status(m.first)["registry"]["in_memory"], "the file is in use", timeout=60, pause=1)
        assert is_refused(m, "ann")


@pytest.mark.parametrize("size", ["16k", "76k", "88k"])
def test_without_room_in_memory_the_member_waits_for_its_disk(small_disk, size):
    with Murder(limits={"sandbox": "no"}) as m:
        m.first.stop()
        with mock.patch.dict(os.environ, MEMORY_TMPDIR=small_disk(size).path):
            m.first.start()
        start(m)
        with registry.writes_blocked(registry.copy_path(m.first)):
            assert "has not confirmed" in m.roost("user", "passwd", "ann", text="another-password\n").stderr
            wait_for(lambda: "registry.spare.failed" in m.first.text(), "the member has tried")
        assert is_refused(m, "ann") and is_served(m, "ann", "another-password")


def test_an_update_that_waits_at_the_directory_delays_no_other_command():
    def has_unanswered_update():
        talk = relay.talks[-1]
        return any(tag + b" OK" not in talk["S"] for tag in re.findall(rb"(?m)^(\w+) XREGPUT", bytes(talk["C"])))

    m = Murder()
    relay = Relay(m.mupdate_port, records=True)
    m.companions.append(relay)
    m.first.values["mupdate_port"] = relay.port
    with m:
        start(m)
        with registry.writes_blocked(m.dir + "/mupdate/registry-mupdate"):
            must(m.at("admin", m.first), "SETACL user/ann eve lr")
            wait_for(has_unanswered_update, "the member has sent its audit event")
            must(m.at("ann", m.frontends[0]), "CREATE folder")
            assert is_served(m, "ann") and deliver(m, "nobody") == 550 and has_unanswered_update()
        wait_for(lambda: not has_unanswered_update(), "the update is answered")
        assert len(relay.talks) == 1
