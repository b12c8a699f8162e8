"""Scripts, and ManageSieve sessions at a frontend, while users and masters come and go."""
import os
import signal

import pytest

from imap_commands import must
from managesieve import ManageSieve
from restoring import World
from roost import send_signal, wait_for
from tools import run


@pytest.fixture(scope="module")
def world():
    w = World(sieve=True)
    yield w
    w.m.stop()


def session(w, user):
    return ManageSieve(w.front.sieve, "admin", acts_for=user)


def new_user(w, user):
    must(w.admin, f"CREATE user/{user} backendb")
    c = session(w, user)
    c.put("a", "keep;", activate=True)
    return c


def test_scripts_follow_their_user(world):
    c = new_user(world, "ann")
    run("user", "move", "ann", "backenda", "-C", world.config)
    c.ok('RENAMESCRIPT "a" "b"')
    direct = ManageSieve(wait_for(world.m.in_sync_master, "in sync").sieve, "admin", acts_for="ann")
    must(world.admin, "RENAME user/ann user/anne")
    assert c.answer()[1].startswith("BYE") and direct.answer()[1].startswith("BYE")
    c = session(world, "anne")
    assert c.names() == ['"b" ACTIVE']
    must(world.admin, "DELETE user/anne")
    assert c.answer()[1].startswith("BYE")
    world.undelete("user.anne")
    c = session(world, "anne")
    assert c.names() == ['"b" ACTIVE'] and c.get("b") == "keep;"


def test_restore_adds_the_scripts_that_are_missing(world):
    c = new_user(world, "eve")
    c.put("b", "keep;")
    backup = os.path.join(world.m.dir, "backup")
    os.mkdir(backup)
    run("backup", backup, "-C", world.m.members["backendb1"].config)
    c.put("b", "stop;", activate=True)
    c.ok('DELETESCRIPT "a"')
    assert "1 of 2 scripts added" in run("restore", "--from", backup, "--user", "eve", "-C", world.config)
    assert c.names() == ['"a"', '"b" ACTIVE'] and c.get("b") == "stop;"
    must(world.admin, "DELETE user/eve")
    run("restore", "--from", backup, "--user", "eve", "-C", world.config)
    assert session(world, "eve").names() == ['"a" ACTIVE', '"b"']


def test_global_scripts_reach_all_servers(world):
    c = ManageSieve(world.front.sieve, "admin")
    a, b = (ManageSieve(wait_for(lambda s=s: world.m.in_sync_master(s), "in sync").sieve, "admin") for s in world.m.servers)
    c.put("site", "keep;")
    wait_for(lambda: a.names() == b.names() == ['"site"'], "both servers have it")
    assert a.get("site") == b.get("site") == c.get("site") == "keep;"
    assert "line 1" in c.cmd('PUTSCRIPT "site" "nonsense;"')[1]
    b.ok('SETACTIVE "site"')
    wait_for(lambda: c.names() == ['"site" ACTIVE'], "it is active everywhere")
    assert c.status('DELETESCRIPT "site"') == "NO (ACTIVE)"
    c.ok('SETACTIVE ""')
    c.ok('DELETESCRIPT "site"')
    assert c.status('DELETESCRIPT "site"') == "NO (NONEXISTENT)"


def test_change_is_done_once_across_a_failover(world):
    master = wait_for(world.m.in_sync_master, "in sync")
    busy, idle = session(world, "fred"), session(world, "fred")
    busy.put("a", "keep;", activate=True)
    idle.put("x", "stop;")
    once = f'XOPERATION "{"ab" * 16}" 1\r\nRENAMESCRIPT "x" "y"'
    ManageSieve(master.sieve, "frontend", acts_for="fred").ok(once)
    send_signal(master.process.pid, signal.SIGSTOP)
    busy.send('RENAMESCRIPT "a" "b"\r\n')
    idle.ok("NOOP")
    master.kill()
    assert busy.answer()[1] == "OK"
    successor = next(world.m.members[n] for n in world.m.servers["backenda"] if n != master.name)
    ManageSieve(successor.sieve, "frontend", acts_for="fred").ok(once)
    assert idle.names() == ['"b" ACTIVE', '"y"']
