"""The operator's tools on members with several partitions."""
import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from roost import PASSWORD, ROOST, Daemon, Murder, wait_for
from test_users import append, must

NAMES = ["default", "fast", "slow"]


def roost(daemon, *words, status=0):
    """All that it says, with DAEMON's configuration. STATUS None: any."""
    r = subprocess.run([ROOST, *words, "-C", daemon.config], capture_output=True, text=True, timeout=60, check=False)
    print("$ roost", *words, "\n" + r.stdout[:1500] + r.stderr)
    assert status in (None, r.returncode)
    return r.stdout + r.stderr


def master(m):
    return wait_for(m.in_sync_master, "both members are in sync")


def replica(m):
    return next(d for d in m.members.values() if d is not master(m))


def login(m, user):
    return m.raw(master(m).imap).login(user)


def make_user(m, name, partition):
    must(login(m, "admin"), f"CREATE user/{name} {partition}")
    append(login(m, name), "INBOX", name)


def messages(m, user, box="INBOX"):
    return int(re.search(r"MESSAGES (\d+)", "".join(must(login(m, user), f"STATUS {box} (MESSAGES)")))[1])


def spare(m, name, partitions=NAMES):
    """A member's configuration with empty directories."""
    values = {k: v for k, v in m.first.values.items() if not k.startswith("partition-")}
    d = Daemon(m.dir, "backend", name, {**values, **{f"partition-{p}": f"{m.dir}/{name}/{p}" for p in partitions}})
    d.write()
    return d


def places(daemon, mailbox):
    return [p for p in NAMES if re.search(rf'^mailbox "?{mailbox}"? ', roost(daemon, "dump", "--partition", p), re.M)]


def headings(text):
    return re.findall(r"^partition (\S+)$", text, re.M)


def stop_replica(m):
    d = replica(m)
    assert d.stop() == 0
    wait_for(lambda: m.in_sync_master() is None, "the master goes on alone")
    return d


@pytest.fixture(name="m", scope="module")
def murder():
    m = Murder(users=["fred", "bob", "ann", "eve", "joe", "kim"], backends={"backenda": ["backenda1", "backenda2"]}, partitions=NAMES[1:])
    m.cli = Daemon(m.dir, "", "cli", {"mupdate_server": "127.0.0.1", "mupdate_port": m.mupdate_port, "mupdate_authname": "admin",
                                      "mupdate_password": PASSWORD})
    m.cli.write()
    m.start_pair()
    make_user(m, "bob", "fast")
    m.add_frontend()
    yield m
    m.stop()


def test_lists_show_the_partition(m):
    assert re.search(r"^bob +backenda +1 +0 - +fast$", roost(m.cli, "user", "list"), re.M)
    assert "partition of the INBOX: fast\n" in roost(m.cli, "user", "show", "bob")
    assert re.search(r"backenda!fast +1 +1\nbackenda!slow +0 +0\n", roost(m.cli, "partition", "list"))
    wait_for(lambda: re.search(r"master +in-sync +0 +\d+ +2 ", roost(m.cli, "status")), "mailboxes of all partitions are counted")


def test_tools_take_all_partitions_or_one(m):
    d = master(m)
    for words in (["dump"], ["verify"], ["salvage", "list"]):
        assert headings(roost(d, *words)) == NAMES
    assert places(d, "user.bob") == ["fast"]
    assert "no partition-none" in roost(d, "verify", "--partition", "none", status=1)
    assert "give --partition" in roost(d, "salvage", "discard", "1-2/0", status=1)
    assert 'is the partition "fast"' in roost(d, "salvage", "take", replica(m).values["partition-fast"], "--partition", "slow", status=1)
    assert roost(d, "mailbox", "check") == "no difference\n"


def test_mail_comes_back_from_any_partition(m):
    make_user(m, "ann", "fast")
    must(login(m, "admin"), "CREATE user/ann/Old slow")
    c, backup = login(m, "ann"), m.dir + "/ann.backup"
    append(c, "Old", "old")
    roost(master(m), "backup", backup)
    for command in ("SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "CLOSE", "SELECT Old", "STORE 1 +FLAGS (\\Deleted)", "CLOSE"):
        must(c, command)
    roost(master(m), "undelete", "user.ann")
    wait_for(lambda: "user/ann/Old" in roost(m.cli, "user", "show", "ann", status=None), "the frontend knows the folder")
    restore = ("restore", "--from", backup, "--user", "ann")
    assert roost(m.cli, *restore) == "user.ann: 0 of 1 messages added\nuser.ann.Old: 1 of 1 messages added\n"
    assert roost(m.cli, *restore, "--partition", "slow") == "user.ann.Old: 0 of 1 messages added\n"
    assert "several partitions" in roost(m.cli, "user", "move", "ann", "backenda!default", status=1)
    assert "user.ann is on backenda!fast" in roost(m.cli, "user", "move", "ann", "--partition", "fast")
    assert "partition none" in roost(m.cli, "user", "move", "ann", "backenda!none", status=1)
    roost(m.cli, "user", "move", "ann", "backenda!slow", "--partition", "fast", status=2)


def test_a_backup_that_is_broken_off_is_restored_as_the_one_before(m):
    make_user(m, "eve", "slow")
    backup = m.dir + "/eve.backup"
    roost(master(m), "backup", backup)
    assert headings(roost(m.cli, "backup", "--verify", backup)) == NAMES
    roost(m.cli, "user", "move", "eve", "backenda!default")
    lock = Path(backup, "partitions/slow/lock")
    lock.unlink()
    lock.mkdir()
    assert "repeat it" in roost(master(m), "backup", backup, status=1)
    together, each = spare(m, "together"), spare(m, "each")
    roost(together, "restore", "--from", backup)
    assert places(together, "user.eve") == ["slow"]
    assert Path(together.values["partition-slow"], "name").read_text() == "slow\n"
    for name in NAMES:
        roost(each, "restore", "--from", backup, "--partition", name)
    assert "user.eve: here twice, on the partitions default and slow" in roost(each, "mailbox", "check", status=1)
    assert "user.eve is on the partitions default and slow" in roost(each, "backup", m.dir + "/twice", status=1)
    few = spare(m, "few", NAMES[:2])
    assert "was completed" in roost(few, "restore", "--from", m.dir + "/twice", status=1)
    assert "give partition-slow" in roost(few, "restore", "--from", backup, status=1)
    assert "needs --partition" in roost(few, "restore", "--from", backup, "--lsn", "3", status=1)
    assert not os.path.exists(m.dir + "/few")
    shutil.rmtree(backup + "/partitions/fast")
    assert "1 problems" in roost(m.cli, "backup", "--verify", backup, status=1)


def test_a_user_who_moves_during_backups_is_restored_once(m):
    make_user(m, "joe", "fast")
    wait_for(lambda: places(replica(m), "user.joe"), "the replica has him")
    with ThreadPoolExecutor() as pool:
        moves = pool.submit(lambda: [roost(m.cli, "user", "move", "joe", "--partition", p) for p in NAMES])
        is_over = False
        while not is_over:
            is_over = moves.done()
            for d in m.members.values():
                to, backup = spare(m, "joe"), f"{m.dir}/{d.name}.backup"
                roost(d, "backup", backup)
                roost(to, "restore", "--from", backup)
                assert len(places(to, "user.joe")) == 1
                shutil.rmtree(m.dir + "/joe")
        moves.result()


def test_a_stopped_member_is_rebuilt_and_resynced(m):
    d = stop_replica(m)
    assert roost(d, "rebuild").count("rebuilt: ") == 3
    roost(d, "reindex")
    assert os.path.exists(d.values["partition-slow"] + "/search/anew")
    wait_for(lambda: "what was here" in roost(d, "resync", "--yes", "--partition", "fast", status=None), "one is set aside")
    assert roost(d, "resync", "--yes").count("what was here") == 2
    wait_for(lambda: roost(d, "replace", status=None).count("from now on") == 3, "all get a new identity")
    d.start()
    master(m)
    wait_for(lambda: places(d, "user.bob") == ["fast"], "it has the mail again")


def test_a_partition_is_drained_and_removed(m):
    make_user(m, "kim", "slow")
    assert "stop the member" in roost(master(m), "partition", "remove", "slow", status=1)
    assert "names no partition" in roost(m.cli, "partition", "drain", "backenda", "backenda!fast", status=1)
    assert "backenda!slow has no mailboxes" in roost(m.cli, "partition", "drain", "backenda!slow", "backenda!fast")
    wait_for(lambda: roost(replica(m), "mailbox", "check", status=None) == "no difference\n", "the replica has applied it")
    one, two = master(m), stop_replica(m)
    assert one.stop() == 0
    assert "mailboxes, which" in roost(one, "partition", "remove", "fast", status=1)
    assert "first partition" in roost(one, "partition", "remove", "default", "--yes", status=1)
    roost(one, "partition", "remove", "slow")
    shutil.rmtree(two.values["partition-slow"])
    assert "not the disk" in roost(two, "partition", "remove", "slow", status=1)
    roost(two, "partition", "remove", "slow", "--yes")
    for d in (one, two):
        del d.values["partition-slow"]
        d.start()
    assert messages(m, "kim") == 1


def test_a_lost_server_is_restored(m):
    one, two = master(m), stop_replica(m)
    roost(one, "backup", m.dir + "/all")
    one.kill()
    for d in (one, two):
        shutil.rmtree(d.values["configdirectory"])
    roost(one, "restore", "--from", m.dir + "/all")
    one.start()
    wait_for(lambda: m.is_master(one.name), "it serves")
    two.start()
    assert messages(m, "bob") == 1
