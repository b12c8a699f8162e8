"""`writers`: one line gives a server several partitions on one disk, and new users are spread over them."""
import collections
import contextlib
import os
import re
import shutil

import pytest

from cyrus_murder import records
from local import LocalMurder
from partitioned import Server, admin, homes, status
from receiving import Receiving, Sender, mail
from released import unpack
from roost import Murder, wait_for
from tools import headings, run_on

USERS = ["fred", "bob", "mary"]


def names(writers):
    return ["default", *(f"default-{n}" for n in range(2, writers + 1))]


def create(s, users):
    with wait_for(lambda: s.imap("admin", member=s.master()), "the master serves") as c:
        for user in users:
            assert c.create("user/" + user)[0] == "OK"


def pair(writers):
    """Its users are made without a partition."""
    s = Server(partitions=(), writers=writers)
    s.mupdate.start()
    s.all_in_sync()
    create(s, USERS)
    s.acknowledged = {user: [] for user in USERS}
    s.deliver()
    return s


def stop_both(s):
    for d in reversed(s.all_in_sync()):
        assert d.stop() == 0


def test_a_murder_on_many_cores_spreads_its_users_and_fails_over():
    users = [f"u{i}" for i in range(12)]
    with LocalMurder(users, pairs=1, restart=False, cores=12) as m:
        rows = re.findall(r"backenda!(\S+) +(\d+)", m.roost("partition", "list", "--murder", m.dir).stdout)
        assert [name for name, count in rows if count != "0"] == names(3)
        with contextlib.closing(m.lmtp()) as c:
            assert {code for code, _ in c.deliver("s@example.org", users, b"Subject: 1\r\n\r\n")} == {250}
            m.kill(m.wait_master("backenda"))
            assert {code for code, _ in c.deliver("s@example.org", users, b"Subject: 2\r\n\r\n")} == {250}
        for user in users:
            with m.imap(user) as c:
                assert c.select("INBOX")[1] == [b"2"]


def test_users_are_spread_evenly_and_disks_keep_their_shares():
    s = Server(count=1, partitions=("far",), writers=3, defaultpartition="default far", **{"placement-default": "user.v*"})
    s.mupdate.start()
    s.all_in_sync()
    create(s, [f"{letter}{i}" for letter in "uv" for i in range(90)])
    counts = collections.Counter(re.findall(r"(?m)^([uv])\d+(?: +\S+){4} +(\S+)", admin(s, "user", "list")))
    shares = {("u", "far"): 45, **{(letter, name): share for letter, share in (("u", 15), ("v", 30)) for name in names(3)}}
    assert counts.keys() == shares.keys() and all(share / 2 < counts[key] < share * 1.5 for key, share in shares.items()), counts
    s.stop()


def test_users_from_the_default_partition_of_cyrus_are_spread():
    m = Receiving([], writers=2).start().wait_receiving()
    with contextlib.closing(Sender(m.first)) as sender:
        for i in range(6):
            sender.push(f"user.u{i}.Sent", mail("a"))
            sender.push(f"user.u{i}", mail("b"))
        sender.ok("RESTART")
    found = records(m)
    assert {where for _, where in found.values()} == {"roost!default", "roost!default-2"}
    assert all(found[f"user.u{i}"] == found[f"user.u{i}.Sent"] for i in range(6))
    m.stop()


def test_the_tools_know_all_writers():
    s = pair(3)
    assert len(set(homes(s).values())) > 1
    master, replica = s.all_in_sync()
    assert list(status(master)["partitions"]) == names(3)
    os.mkdir(f"{s.dir}/backup")
    assert headings(run_on(master, "backup", f"{s.dir}/backup"))[:3] == names(3)
    assert replica.stop() == 0
    s.deliver()
    for verb in "verify", "dump", "rebuild":
        assert headings(run_on(replica, verb)) == names(3)
    wait_for(lambda: status(master)["in_sync"] == master.name, "the master is alone")
    assert run_on(replica, "resync", "--yes").count("the old data is now in") == 3
    s.leave_alone(replica)

    # Both disks are lost.
    assert replica.stop() == 0
    for d in master, replica:
        shutil.rmtree(d.values["partition-default"])
    replica.values["writers"] = 2
    replica.write()
    assert "as many writers" in run_on(replica, "restore", "--from", f"{s.dir}/backup", status=1)
    replica.values["writers"] = 3
    replica.write()
    assert headings(run_on(replica, "restore", "--from", f"{s.dir}/backup")) == names(3)
    assert run_on(replica, "replace", "--yes").count("from now on") == 3
    s.acknowledged = {user: marks[:1] for user, marks in s.acknowledged.items()}
    s.leave_alone(master)
    s.stop()


def test_the_number_is_raised_by_a_rolling_restart_and_lowered_without_hiding_mail():
    s = pair(1)
    master, replica = s.all_in_sync()
    assert replica.stop() == 0
    replica.values["writers"] = 3
    s.all_in_sync()
    assert master.stop() == 0
    s.deliver()
    create(s, [f"u{i}" for i in range(12)])
    assert {homes(s)[user] for user in USERS} == {"default"} and set(homes(s).values()) == set(names(3))
    admin(s, "user", "move", "fred", "--partition", "default-3")
    master.start()  # with one writer: it must not be able to take over
    wait_for(lambda: status(replica)["peers"][master.name]["connected"] and status(replica)["peers"][master.name]["lag"] == 0, "it follows")
    s.deliver()
    assert status(replica)["in_sync"] == replica.name
    assert "lacks the partition default-2" in admin(s, "status", status=None)
    assert master.stop() == 0
    master.values["writers"] = 3
    stop_both(s)

    replica.values["writers"] = 1
    assert '"default-3", which is not given: set writers to 3' in s.refusal(replica).replace("\\", "")
    for d in master, replica:
        d.values.update({"writers": 2, "partition-default-3": d.values["partition-default"] + "/default-3"})
    s.all_in_sync()
    s.check()
    create(s, [f"v{i}" for i in range(12)])
    assert {home for user, home in homes(s).items() if user[0] == "v"} == set(names(2))
    admin(s, "partition", "drain", "backenda!default-3", "backenda!default-2")
    stop_both(s)
    for d in master, replica:
        assert "Delete partition-default-3 from the configuration" in run_on(d, "partition", "remove", "default-3")
        del d.values["partition-default-3"]
    assert "default-2 was not removed" in run_on(master, "partition", "remove", "default-2", status=1)
    s.all_in_sync()
    s.check()
    s.stop()


@pytest.mark.parametrize("writers", [4, 32])
def test_stored_data_gets_writers_by_one_line(writers):
    m = Murder(users=["bob"], limits={"journal_segment_size": "128K", "index_map_size": "16M", "writers": writers}, site=False)
    os.rmdir(f"{m.dir}/mupdate")
    unpack("level-4", m)
    m.start()
    for i in range(8):
        m.create_user(f"u{i}")
    found = homes(m)
    assert found.pop("fred") == "default" and len(set(found.values())) > 2
    with m.imap("fred") as c, open(f"{m.dir}/emailids") as before:
        assert int(c.select("INBOX")[1][0]) == len(before.readlines())
    admin(m, "user", "move", "fred", "--partition", f"default-{writers}")
    assert m.first.stop() == 0
    assert f"Set writers below {writers}" in run_on(m.first, "partition", "remove", f"default-{writers}", "--yes")
    m.stop()
