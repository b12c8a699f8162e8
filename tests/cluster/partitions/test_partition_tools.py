"""The operator's tools on members with several partitions."""
import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from imap_commands import append, must
from roost import PASSWORD, Daemon, Murder, wait_for
from tools import headings, run_on

NAMES = ["default", "fast", "slow"]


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
    return [p for p in NAMES if re.search(rf'^mailbox "?{mailbox}"? ', run_on(daemon, "dump", "--partition", p), re.M)]


def stop_replica(m):
    d = replica(m)
    assert d.stop() == 0
    wait_for(lambda: m.in_sync_master() is None, "the master goes on alone")
    return d


def start_cluster():
    m = Murder(users=["fred", "bob", "ann", "eve", "joe", "kim"], backends={"backenda": ["backenda1", "backenda2"]}, partitions=NAMES[1:])
    m.cli = Daemon(m.dir, "", "cli", {"mupdate_server": "127.0.0.1", "mupdate_port": m.mupdate_port, "mupdate_authname": "admin",
                                      "mupdate_password": PASSWORD})
    m.cli.write()
    m.start_pair()
    make_user(m, "bob", "fast")
    m.add_frontend()
    return m


def test_lists_show_the_partition(m):
    assert re.search(r"^bob +backenda +1 +0 - +fast +\S+ +\S+$", run_on(m.cli, "user", "list"), re.M)
    assert "partition of the INBOX: fast\n" in run_on(m.cli, "user", "show", "bob")
    assert re.search(r"backenda!fast +1 +1\nbackenda!slow +0 +0\n", run_on(m.cli, "partition", "list"))
    wait_for(lambda: re.search(r"master +in-sync +0 +\d+ +2 ", run_on(m.cli, "status")), "mailboxes of all partitions are counted")


def test_tools_take_all_partitions_or_one(m):
    d = master(m)
    for words in (["dump"], ["verify"], ["salvage", "list"]):
        assert headings(run_on(d, *words)) == NAMES
    assert places(d, "user.bob") == ["fast"]
    assert "no partition-none" in run_on(d, "verify", "--partition", "none", status=1)
    assert "give --partition" in run_on(d, "salvage", "discard", "1-2/0", status=1)
    assert 'is the partition "fast"' in run_on(d, "salvage", "take", replica(m).values["partition-fast"], "--partition", "slow", status=1)
    assert run_on(d, "mailbox", "check") == "no difference\n"


def test_mail_comes_back_from_any_partition(m):
    make_user(m, "ann", "fast")
    must(login(m, "admin"), "CREATE user/ann/Old slow")
    c, backup = login(m, "ann"), m.dir + "/ann.backup"
    append(c, "Old", "old")
    run_on(master(m), "backup", backup)
    for command in ("SELECT INBOX", "STORE 1 +FLAGS (\\Deleted)", "CLOSE", "SELECT Old", "STORE 1 +FLAGS (\\Deleted)", "CLOSE"):
        must(c, command)
    run_on(master(m), "undelete", "user.ann")
    wait_for(lambda: "user/ann/Old" in run_on(m.cli, "user", "show", "ann", status=None), "the frontend knows the folder")
    restore = ("restore", "--from", backup, "--user", "ann")
    assert run_on(m.cli, *restore) == "user.ann: 0 of 1 messages added\nuser.ann.Old: 1 of 1 messages added\n"
    assert run_on(m.cli, *restore, "--partition", "slow") == "user.ann.Old: 0 of 1 messages added\n"
    assert "several partitions" in run_on(m.cli, "user", "move", "ann", "backenda!default", status=1)
    assert "user.ann is on backenda!fast" in run_on(m.cli, "user", "move", "ann", "--partition", "fast")
    assert "partition none" in run_on(m.cli, "user", "move", "ann", "backenda!none", status=1)
    run_on(m.cli, "user", "move", "ann", "backenda!slow", "--partition", "fast", status=2)


def test_a_backup_that_is_broken_off_is_restored_as_the_one_before(m):
    make_user(m, "eve", "slow")
    backup = m.dir + "/eve.backup"
    run_on(master(m), "backup", backup)
    assert headings(run_on(m.cli, "backup", "--verify", backup)) == NAMES
    run_on(m.cli, "user", "move", "eve", "backenda!default")
    lock = Path(backup, "partitions/slow/lock")
    lock.unlink()
    lock.mkdir()
    assert "repeat it" in run_on(master(m), "backup", backup, status=1)
    together, each = spare(m, "together"), spare(m, "each")
    run_on(together, "restore", "--from", backup)
    assert places(together, "user.eve") == ["slow"]
    assert Path(together.values["partition-slow"], "name").read_text() == "slow\n"
    for name in NAMES:
        run_on(each, "restore", "--from", backup, "--partition", name)
    assert "user.eve: here twice, on the partitions default and slow" in run_on(each, "mailbox", "check", status=1)
    found, _ = json.JSONDecoder().raw_decode(run_on(each, "mailbox", "check", "--json", status=1))  # the error message follows
    assert {"subject": "user.eve", "problem": "here twice, on the partitions default and slow"} in found["differences"]
    assert "user.eve is on the partitions default and slow" in run_on(each, "backup", m.dir + "/twice", status=1)
    few = spare(m, "few", NAMES[:2])
    assert "was completed" in run_on(few, "restore", "--from", m.dir + "/twice", status=1)
    assert "configure partition-slow" in run_on(few, "restore", "--from", backup, status=1)
    assert "needs --partition" in run_on(few, "restore", "--from", backup, "--lsn", "3", status=1)
    assert not os.path.exists(m.dir + "/few")
    shutil.rmtree(backup + "/partitions/fast")
    assert "1 problems" in run_on(m.cli, "backup", "--verify", backup, status=1)


def test_a_user_who_moves_during_backups_is_restored_once(m):
    make_user(m, "joe", "fast")
    wait_for(lambda: places(replica(m), "user.joe"), "the replica has him")
    with ThreadPoolExecutor() as pool:
        moves = pool.submit(lambda: [run_on(m.cli, "user", "move", "joe", "--partition", p) for p in NAMES])
        is_over = False
        while not is_over:
            is_over = moves.done()
            for d in m.members.values():
                to, backup = spare(m, "joe"), f"{m.dir}/{d.name}.backup"
                run_on(d, "backup", backup)
                run_on(to, "restore", "--from", backup)
                assert len(places(to, "user.joe")) == 1
                shutil.rmtree(m.dir + "/joe")
        moves.result()


def test_a_stopped_member_is_rebuilt_and_resynced(m):
    d = stop_replica(m)
    assert run_on(d, "rebuild").count("rebuilt: ") == 3
    run_on(d, "reindex")
    assert os.path.exists(d.values["partition-slow"] + "/search/anew")
    wait_for(lambda: "the old data is now in" in run_on(d, "resync", "--yes", "--partition", "fast", status=None), "one is set aside")
    assert run_on(d, "resync", "--yes").count("the old data is now in") == 2
    wait_for(lambda: run_on(d, "replace", status=None).count("from now on") == 3, "all get a new identity")
    d.start()
    master(m)
    wait_for(lambda: places(d, "user.bob") == ["fast"], "it has the mail again")


def test_a_partition_is_drained_and_removed(m):
    make_user(m, "kim", "slow")
    assert "stop the member" in run_on(master(m), "partition", "remove", "slow", status=1)
    assert "names no partition" in run_on(m.cli, "partition", "drain", "backenda", "backenda!fast", status=1)
    assert "backenda!slow has no mailboxes" in run_on(m.cli, "partition", "drain", "backenda!slow", "backenda!fast")
    wait_for(lambda: run_on(replica(m), "mailbox", "check", status=None) == "no difference\n", "the replica has applied it")
    one, two = master(m), stop_replica(m)
    assert one.stop() == 0
    assert "mailboxes, which" in run_on(one, "partition", "remove", "fast", status=1)
    assert "first partition" in run_on(one, "partition", "remove", "default", "--yes", status=1)
    run_on(one, "partition", "remove", "slow")
    shutil.rmtree(two.values["partition-slow"])
    assert "not the disk" in run_on(two, "partition", "remove", "slow", status=1)
    run_on(two, "partition", "remove", "slow", "--yes")
    for d in (one, two):
        del d.values["partition-slow"]
        d.start()
    assert messages(m, "kim") == 1


def test_a_lost_server_is_restored(m):
    one, two = master(m), stop_replica(m)
    run_on(one, "backup", m.dir + "/all")
    one.kill()
    for d in (one, two):
        shutil.rmtree(d.values["configdirectory"])
    run_on(one, "restore", "--from", m.dir + "/all")
    one.start()
    wait_for(lambda: m.is_master(one.name), "it serves")
    two.start()
    assert messages(m, "bob") == 1
