"""A master stalls at each step of a job in turn. The other member finishes the job, the name is reused, and the first member is the master
again when it continues. Without the scheduler nothing stalls, and one round is run."""
import contextlib
import itertools
import re

import pytest

import registry
import schedule
from imap_commands import append, must
from mupdate import Mupdate
from roost import Murder, status, wait_for

STRIDE = 4  # between the steps at which the master stalls


@pytest.fixture
def m():
    cluster = Murder(backends={"backenda": ["a1", "a2"]}, loops=1, site=False)
    try:
        cluster.start().expect_event("backend.loop.hangs")
        wait_for(lambda: registry.connect(cluster).get("site/id"), "the cluster keeps accounts")
        yield cluster
    finally:
        cluster.stop()


def admin_at(m, member):
    return m.raw(member.imap).login("admin")


def promote(m, member, timeout=30):
    """The member's status is not asked, because it may have stalled."""
    wait_for(m.in_sync_master, "both members are in sync", timeout)
    Mupdate(m, "admin").ok("XPROMOTE", "backenda", member.name)
    wait_for(lambda: re.findall(r"driver\.serving\.(\w+)", member.text())[-1:] == ["began"], f"{member.name} serves")


def restart_if_it_has_given_up(m, member):
    """If the stalled thread holds a lock that the writer needs, the member takes that for a hanging disk, and exits."""
    if "driver.journal.hangs" in member.text()[member.said:]:
        m.expect_event("driver.journal.hangs")
        assert member.process.wait(30) == 1
        member.start()


def reuse_name(m, first, second, threads, step, is_rename):
    """Returns whether the first member has done its part before it stalled."""
    def is_done():
        return "directory.user.done" in m.mupdate.text()[log:]

    name, log, earlier_faults = f"user{step}", len(m.mupdate.text()), len(schedule.fired())
    must(admin_at(m, first), f"CREATE user/{name}")
    with schedule.faults(f"stall,backend:{first.name}/{threads},600000,{step}"):
        Mupdate(m, "admin").ok("XUSER", f"user.{name}", f"user.renamed{step}" if is_rename else "", "")
        wait_for(lambda: len(schedule.fired()) > earlier_faults or is_done(), "the master has stalled or finished")
        is_in_time = bool(re.search(rf"backend\.user\.changed .*user={name} ", first.text()))
        promote(m, second)
        wait_for(is_done, "the job is done")
        must(admin := admin_at(m, second), f"CREATE user/{name}")
        append(admin, f"user/{name}", "new")
        with contextlib.suppress(AssertionError, TimeoutError):  # the loop may hold a lock that keeps the member from returning
            promote(m, first, timeout=2)
    restart_if_it_has_given_up(m, first)
    promote(m, first)
    wait_for(lambda: status(first)["has_applied_changes"] and m.is_master(first.name), "the first member has caught up")
    assert "MESSAGES 1" in must(admin_at(m, first), f"STATUS user/{name} (MESSAGES)")[0]
    assert any(f"user.{name}" in line for line in Mupdate(m, "admin").do("FIND", f"user.{name}")[0])
    return is_in_time


@pytest.mark.parametrize("threads", ["loop-0", "background"])
@pytest.mark.parametrize("is_rename", [False, True])
def test_a_stalled_part_spares_the_next_user_of_the_name(m, is_rename, threads):
    first = wait_for(m.in_sync_master, "both members are in sync")
    second, = (member for member in m.members.values() if member is not first)
    for step in itertools.count(1, STRIDE):
        if reuse_name(m, first, second, threads, step, is_rename):
            break
