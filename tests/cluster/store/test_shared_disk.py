"""A full disk is freed by whichever partition has garbage, on both members, and kept mail is the last to go."""
import contextlib
import itertools
import os
import re

import pytest

from full_disk import LARGE, leave
from imap_commands import must
from roost import Murder, reload, roost, status, wait_for


@pytest.fixture(name="cluster")
def cluster_on_small_disks(small_disk):
    """A function that starts the pair "small", each member on a disk of SIZE, and the server "large"."""
    made = []

    def start(size, partitions=(), **keys):
        m = Murder(backends={"small": ["small1", "small2"], "large": ["large1"]}, partitions=partitions,
                   limits={"journal_segment_size": "1M", **keys}, site=False)
        made.append(m)
        m.disks = [small_disk(size), small_disk(size)]
        for d, disk in zip(m.members.values(), m.disks):
            d.values.update({key: f"{disk}/{key}" for key in d.values if key.startswith("partition-")})
        for event in "driver.turn.refused", "driver.follow.refused", "driver.compaction.failed":
            m.expect_event(event)
        m.start()
        m.master = wait_for(lambda: m.in_sync_master("small"), "the pair is in sync")
        return m
    yield start
    for m in made:
        m.stop()


def append(c):
    return c.cmd(b"APPEND INBOX {%d+}\r\n%s" % (len(LARGE), LARGE))[1].startswith("OK")


def make_user(m, member, name, partition=""):
    must(m.raw(member.imap).login("admin"), f"CREATE user/{name} {partition}".strip())
    return m.raw(member.imap).login(name)


def expunge_all(c):
    for command in "SELECT INBOX", r"STORE 1:* +FLAGS.SILENT (\Deleted)", "CLOSE":
        must(c, command)


def checkpoints(log, partition):
    return [int(lsn) for lsn in re.findall(rf"checkpoint.made .*partition={partition} lsn=(\d+) ", log)]


def has_checkpoint_of_removal(member, master, partition):
    """Without it, a rebuild stops before the removal, as it cannot know that it was committed. Entries of later terms do not matter."""
    needed = checkpoints(master.text().rpartition("driver.expunged.reclaimed")[2], partition)
    return needed and max(checkpoints(member.text(), partition), default=0) >= needed[0]


def free_megabytes(disk):
    v = os.statvfs(str(disk))
    return v.f_bavail * v.f_frsize >> 20


@pytest.mark.parametrize("smaller_by", [0, 4])
def test_a_move_that_does_not_fit_returns_its_space_and_costs_no_kept_mail(cluster, smaller_by):
    """A replica whose disk is SMALLER_BY some megabytes is sure to run out of room before its master."""
    m = cluster("24m")
    bob, fred = make_user(m, m.master, "bob"), make_user(m, m.members["large1"], "fred")
    assert append(bob)
    expunge_all(bob)
    assert all(append(fred) for _ in range(130))
    m.disks[m.master is m.members["small1"]].resize(f"{24 - smaller_by}m")
    before = min(map(free_megabytes, m.disks))
    assert "no room" in m.raw(m.members["large1"].imap).login("admin").cmd("XFER user/fred small")[1]
    wait_for(lambda: min(map(free_megabytes, m.disks)) >= before - 4, "both members have their space back")
    wait_for(lambda: append(bob), "mail is accepted")
    master = wait_for(lambda: m.in_sync_master("small"), "the pair is in sync")
    assert len(re.findall(r"(?m)^expunged ", roost(master, "dump").stdout)) == 1
    assert "driver.expunged.early" not in master.text()


@pytest.mark.parametrize("is_alone", [False, True])
def test_a_user_leaves_a_server_that_refuses_mail(cluster, is_alone):
    """The source has to journal the freeze. It is full, or has fewer members than min_copies."""
    m = cluster("24m")
    fred = make_user(m, m.master, "fred")
    assert append(fred)
    if is_alone:
        reload(m.master, min_copies=2)
        m.kill_replica(m.master, next(m.members[name] for name in m.servers["small"] if m.members[name] is not m.master))
    else:
        for disk in m.disks:
            leave(disk, 0)
    fred = m.raw(m.master.imap).login("fred")
    count = next(n for n in range(1, 100) if not append(fred))
    admin = m.raw(m.master.imap).login("admin")
    assert admin.cmd("XFER user/fred large")[1] == "OK done on all servers"
    assert f"MESSAGES {count})" in must(m.raw(m.members["large1"].imap).login("fred"), "STATUS INBOX (MESSAGES)")[0]
    assert status(m.master)["quarantined"] == 0


@pytest.mark.parametrize("delay", [0, 86400])
def test_one_partition_makes_room_for_another(cluster, delay):
    m = cluster("32m", ["other"], expunge_delay=delay)
    pair, bob = [m.members[name] for name in m.servers["small"]], make_user(m, m.master, "bob", "other")
    make_user(m, m.master, "fred", "default").close()
    assert all(append(bob) for _ in range(60))
    expunge_all(bob)

    def append_at_master():
        """A full master hands over if its replica has packed sooner."""
        master = wait_for(lambda: next((d for d in pair if m.is_master(d.name)), None), "there is a master")
        with contextlib.closing(m.raw(master.imap).login("fred")) as fred:
            return append(fred)
    for _ in range(75):
        wait_for(append_at_master, "there is room")
    removers = [d for d in pair if "driver.expunged.early" in d.text()]
    assert bool(removers) == (delay > 0)
    wait_for(lambda: m.in_sync_master("small"), "the replica has room, too")
    for d, remover in itertools.product(pair, removers):
        wait_for(lambda d=d, remover=remover: has_checkpoint_of_removal(d, remover, "other"), "a checkpoint follows the early removal")
    for d in pair:
        assert d.stop() == 0
        assert roost(d, "rebuild").stdout.count("rebuilt: ") >= 2


@pytest.mark.parametrize("was_master", [False, True])
def test_a_nearly_full_master_keeps_the_entries_that_its_replica_has_just_missed(cluster, was_master):
    """The replica would have no room for a snapshot beside its own copy."""
    m = cluster("32m")
    replica = next(m.members[name] for name in m.servers["small"] if m.members[name] is not m.master)
    fred = make_user(m, m.master, "fred")
    assert all(append(fred) for _ in range(60))
    if was_master:
        m.master, replica = replica, m.master
        replica.kill()
        wait_for(lambda: m.is_master(m.master.name), "the other member takes over")
    else:
        m.kill_replica(m.master, replica)
    fred = m.raw(m.master.imap).login("fred")
    for _ in range(15):
        wait_for(lambda: append(fred), "the master continues alone")
    for disk in m.disks:
        leave(disk, 5 << 20)
    wait_for(lambda: "driver.journal.compacted" in m.master.text() and status(m.master)["packs"] >= 8, "the master packs")
    # Urgent packing ends with a checkpoint, if there is a new entry.
    wait_for(lambda: fred.cmd("SUBSCRIBE INBOX")[1].startswith("OK"), "a change is accepted")
    wait_for(lambda: "driver.checkpoint.made" in m.master.text().partition("driver.journal.compacted")[2], "packing has ended")
    for disk in m.disks:
        disk.resize("36m")
    replica.start()
    wait_for(lambda: m.in_sync_master("small"), "the replica has caught up")
    assert "driver.copy." not in replica.text()
