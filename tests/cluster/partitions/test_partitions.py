"""Members with several partitions lose no acknowledged mail, whichever process or disk goes."""
import os
import shutil
import threading

import pytest

import released
from certificates import certificate
from partitioned import HOMES, Server, metric, put_disk, said, start_on_faulty_disk, status, take_disk
from relay import Gate
from roost import ROOST, kill_together, wait_for


@pytest.fixture(scope="module")
def pair():
    s = Server(digest_interval_s=1, site=True).begin()
    yield s
    s.stop()


@pytest.mark.threads
@pytest.mark.parametrize("how", ["kill", "stop"])
def test_the_master_goes_under_load(pair, how):
    with pair.load():
        master, replica = pair.all_in_sync()
        assert not getattr(master, how)()
        pair.mail_flows()
        if how == "stop":
            assert any("driver.reign.asked" in x and f"master={replica.name}" in x for x in said(master).splitlines())
        pair.all_in_sync()
    pair.check()


def test_digests_of_all_partitions_are_compared(pair):
    replica = pair.all_in_sync()[1]
    before = {name: metric(replica, "roost_lsn", name) for name in HOMES.values()}
    pair.deliver()
    for name, lsn in before.items():
        wait_for(lambda: status(replica)["partitions"][name]["digest"] > lsn, f"{name} is compared")
        assert metric(replica, "roost_digest_differences_total", name) == 0


@pytest.mark.sanitized
@pytest.mark.parametrize("lost", ["default", "two"])
def test_a_replica_loses_one_disk(pair, lost):
    replica = pair.all_in_sync()[1]
    replica.kill()
    put_disk(replica, lost, None)
    pair.deliver()
    pair.leave_alone(replica)


@pytest.mark.parametrize("old", [["two"], ["default", "two", "three"]], ids=["one", "all"])
def test_old_copies_catch_up_and_the_only_member_in_sync_takes_no_other_disk(pair, old):
    d = pair.all_in_sync()[1]
    assert d.stop() == 0
    copies = {name: take_disk(d, name, "old") for name in old}
    pair.all_in_sync()
    pair.deliver()
    assert d.stop() == 0
    displaced = take_disk(d, "two", "displaced")  # its count of runs is what that of the old copy comes to
    for name, copy in copies.items():
        put_disk(d, name, copy)
    pair.deliver()
    pair.leave_alone(d)
    assert d.stop() == 0
    right = take_disk(d, "two", "right")
    for wrong in (None, copies["two"], displaced):
        put_disk(d, "two", wrong)
        assert "backend.partition.other" in pair.refusal(d)
    put_disk(d, "two", right)
    d.start()
    pair.check()
    assert d.stop() == 0
    newest = take_disk(d, "two", "newest")
    put_disk(d, "two", right)  # one run behind
    assert "backend.partition.other" in pair.refusal(d)
    put_disk(d, "two", newest)


def test_partitions_that_are_swapped_reordered_or_left_out(pair):
    d = pair.all_in_sync()[1]
    assert d.stop() == 0
    rest = {k: v for k, v in d.values.items() if not k.startswith("partition-")}
    dirs = {name: d.values["partition-" + name] for name in HOMES.values()}

    def configure(names, disks):
        d.values = {**rest, **{"partition-" + name: dirs[disk] for name, disk in zip(names.split(), disks.split())}}
    for names, disks, why in [("default two three", "default three two", "use the right disk"),
                              ("default two three", "two default three", "use the right disk"),
                              ("two default three", "two default three", "not the first partition"),
                              ("default two", "default two", "which is not given")]:
        configure(names, disks)
        assert why in pair.refusal(d)
    configure("default three two", "default three two")  # the members know the others by their names
    pair.leave_alone(d)


def test_the_directory_is_lost(pair):
    pair.all_in_sync()
    pair.mupdate.kill()
    shutil.rmtree(pair.dir + "/mupdate")
    os.mkdir(pair.dir + "/mupdate")
    pair.deliver()
    pair.mupdate.start()
    front = pair.add_frontend()
    for user in HOMES:
        wait_for(lambda: pair.offer(front, user) == 250, f"the directory knows {user}")
    pair.master().kill()
    pair.deliver()
    pair.check()


@pytest.mark.threads
def test_three_members_with_tls_and_a_snapshot(tmp_path):
    cert, key = certificate(tmp_path, "127.0.0.1")
    s = Server(3, tls_server_cert=cert, tls_server_key=key, tls_client_ca_file=cert, journal_checkpoint="64K").begin()
    with s.load():
        s.all_in_sync()[0].kill()
    master, one, two = s.all_in_sync()
    last = status(master)["partitions"]["two"]["lsn"]
    s.deliver(["bob"] * 2, lines=6000)
    wait_for(lambda: status(master)["partitions"]["two"]["checkpoint"] > last, "a checkpoint")
    kill_together(one, two)
    put_disk(one, "two", None)
    s.deliver()
    s.leave_alone(one)
    assert "driver.copy.taken" in said(one)
    s.stop()


@pytest.mark.smoke("same")
@pytest.mark.real_time("released")
@pytest.mark.older_layout("released")
@pytest.mark.parametrize("version", ["same", "released"])
def test_a_partition_is_added_by_a_rolling_restart(version):
    def restart(d, directory):
        assert d.stop() == 0
        d.executable = ROOST
        d.values["partition-two"] = f"{s.dir}/{d.name}/{directory}"
        s.deliver()
        s.all_in_sync()
    s = Server(partitions=())
    for d in s.members.values():
        del d.values["lastlogin_interval_s"]
        d.executable = ROOST if version == "same" else released.executable()
    s.mupdate.start()
    master, replica = s.all_in_sync()
    s.place_users()
    restart(replica, "mistaken")
    restart(replica, "two")
    assert master.stop() == 0
    s.place_users()
    master.start()  # as it was: it follows the first partition, and must not count as in sync
    wait_for(lambda: status(replica)["peers"][master.name]["connected"] and status(replica)["peers"][master.name]["lag"] == 0, "it follows")
    s.deliver()
    assert status(replica)["in_sync"] == replica.name
    restart(master, "two")
    s.leave_alone(master)
    s.stop()


def test_a_partition_that_loses_its_files_after_its_first_run_is_not_new():
    s = Server().begin()
    master, replica = s.all_in_sync()
    with_list = master.values["partition-default"] + "/partitions"
    wait_for(lambda: open(with_list).read().count(" used") == 2, "the partitions are listed as used")
    kill_together(master, replica)
    for entry in os.scandir(master.values["partition-two"]):
        if entry.name not in ("identity", "name"):
            (shutil.rmtree if entry.is_dir() else os.unlink)(entry.path)
    master.start()
    wait_for(lambda: "it does not act" in said(master), "it knows that it lacks mail")
    replica.start()
    s.check()
    s.stop()


def test_one_disk_is_full(monkeypatch):
    s = Server()
    disks = {d: start_on_faulty_disk(d, "two", monkeypatch) for d in s.members.values()}
    s.expected.update(["driver.turn.refused", "driver.follow.refused", "driver.sync.dropped"])
    master, replica = s.begin().all_in_sync()
    with disks[master].full():
        wait_for(lambda: s.offer(master, "bob", 6000) == 452, "no room for bob")
        s.deliver(["fred", "mary"], 6000)
    with disks[replica].full():
        wait_for(lambda: s.offer(master, "bob", 6000) == 250 and status(master)["in_sync"] == master.name, "the replica is dropped")
        s.deliver()
    assert replica.stop() == 0  # else it looks for room only after some seconds
    s.leave_alone(replica)
    s.stop()


@pytest.mark.parametrize("role", ["master", "replica"])
def test_one_disk_hangs(role, monkeypatch):
    s = Server(lease_ms=1000)
    disks = {d: start_on_faulty_disk(d, "two", monkeypatch) for d in s.members.values()}
    s.expect_event("driver.journal.hangs")
    master, replica = s.begin().all_in_sync()
    sick, well = (master, replica) if role == "master" else (replica, master)
    disks[sick].rule("sync", delay_us=100_000_000, match=".seg")
    sender = threading.Thread(target=s.offer, args=(master, "bob"))
    sender.start()
    wait_for(lambda: status(well)["in_sync"] == well.name, "the other member goes on alone")
    s.deliver()
    sick.kill()
    sender.join()
    s.check()
    s.stop()


def test_mail_that_only_the_lost_master_had_is_salvaged_on_each_partition():
    s = Server(sync_mode="async", lease_ms=4000)
    gates = {d: Gate() for d in s.members.values()}
    for d, gate in gates.items():
        gate.target = int(d.values["sync_listen"].rsplit(":", 1)[1])
        d.values["sync_peers"] = " ".join(f"{x.name}=127.0.0.1:{g.port}" for x, g in gates.items())
    master, replica = s.begin().all_in_sync()
    for name in HOMES.values():
        wait_for(lambda: metric(replica, "roost_lsn", name) >= 4, "the replica has the user")
    gates[master].is_shut = True
    s.deliver()
    master.kill()
    gates[master].open_again()
    tail = {user: marks[-1] for user, marks in s.acknowledged.items()}
    s.deliver()
    assert not any(s.counts(user)[mark] for user, mark in tail.items())
    s.all_in_sync()
    wait_for(lambda: all(s.counts(user)[mark] for user, mark in tail.items()), "all is salvaged")
    s.check()
    s.stop()
    for gate in gates.values():
        gate.close()
