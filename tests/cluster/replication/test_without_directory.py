"""Members that restart while the directory is down find each other, check each other's disks, and continue the term."""
import contextlib
import os
import shutil
import signal

import pytest

from partitioned import Server, put_disk, said, take_disk
from relay import Relay
from roost import Daemon, free_port, kill_together, send_signal, status, wait_for
from tools import run_on


@contextlib.contextmanager
def server(count=2, partitions=("two",), **limits):
    s = Server(count, partitions, site=True, **limits)
    try:
        yield s.begin()
    finally:
        s.stop()


def seen_by(d):
    with contextlib.suppress(FileNotFoundError), open(d.values["partition-default"] + "/peers") as f:
        return dict(word.split("=") for word in f.read().split())
    return {}


def acquainted(s):
    """All members, the master first, once the master and each replica have stored what they know of each other."""
    master, *replicas = s.all_in_sync()
    wait_for(lambda: all(seen_by(master).get(name, "") == seen_by(d).get(name) for d in replicas for name in (master.name, d.name)),
             "the members have noted each other")
    return master, *replicas


def check_copies(s):
    s.check()
    wait_for(lambda: len({run_on(d, "dump") for d in s.members.values()}) == 1, "the members are the same")


def wait_for_objection(d, why):
    wait_for(lambda: why in said(d), f"{d.name} is not admitted")
    assert "driver.rollcall.admitted" not in said(d) and "driver.role.changed" not in said(d)


@pytest.mark.parametrize("count, mode", [(2, "sync"), (3, "async")])
def test_any_member_restarts_under_load(count, mode):
    with server(count, sync_mode=mode) as s:
        master, *replicas = acquainted(s)
        epoch = status(master)["epoch"]
        with s.load():
            s.mupdate.kill()
            for victims in ([replicas[0]], [master], [master, *replicas]):
                kill_together(*victims)
                for d in victims:
                    d.start()
                wait_for(lambda: all("driver.rollcall.admitted" in said(d) for d in victims), "the members are admitted")
                s.mail_flows()
                assert s.master() is master and status(master)["epoch"] == epoch
            assert "every member" in " ".join(wait_for(lambda: status(master)["problems"], "the status names the risk"))
            s.mupdate.start()
            wait_for(lambda: status(master)["epoch"] > epoch and not status(master)["problems"], "the directory renews the term")
            s.all_in_sync()[0].kill()
            s.mail_flows()
        s.all_in_sync()
        check_copies(s)


def test_mail_flows_through_a_frontend_after_a_restart_with_accounts():
    with server(partitions=()) as s:
        frontend = s.add_frontend()
        master, replica = acquainted(s)
        wait_for(lambda: status(master)["registry_journaled"], "the cluster keeps accounts")
        kill_together(s.mupdate, master)
        master.start()
        wait_for(lambda: s.offer(frontend, "fred") == 250, "the frontend delivers")
        check_copies(s)


def test_a_resumed_master_needs_a_member_that_is_not_in_sync():
    with server() as s:
        master, replica = acquainted(s)
        s.leave_alone(master)
        kill_together(s.mupdate, master)
        master.start()
        wait_for(lambda: "driver.sync.unreachable" in said(master), "the master calls the replica")
        assert not s.is_master(master.name)
        replica.start()
        s.deliver()
        assert s.master() is master
        check_copies(s)
        replica.kill()
        wait_for(lambda: not s.is_master(master.name), "the master stops serving")
        s.mupdate.start()
        s.deliver()


@pytest.mark.smoke
def test_a_master_does_not_resume_without_a_member_that_was_removed():
    with server(3, partitions=()) as s:
        master, replica, removed = acquainted(s)
        assert removed.stop() == 0
        wait_for(lambda: removed.name not in status(master)["in_sync"], "it has left the set")
        s.deliver()
        kill_together(s.mupdate, master, replica)
        for d in master, replica:
            d.values["sync_peers"] = " ".join(peer for peer in d.values["sync_peers"].split() if not peer.startswith(removed.name))
            d.start()
        wait_for_objection(master, "lacks a member that has followed")
        s.mupdate.start()
        s.deliver()
        wait_for(lambda: removed.name not in seen_by(master), "the member is forgotten")


def test_joining_does_not_replace_a_lost_record_of_moves():
    """Until the directory grants a new epoch, it can commit a move that the previous process froze."""
    s = Server(2, ())
    with contextlib.closing(Relay(s.mupdate_port)) as line, contextlib.ExitStack() as stack:
        stack.callback(s.stop)
        for d in s.members.values():
            d.values["mupdate_port"] = line.port
        master, replica = acquainted(s.begin())
        line.hold(b"XREIGN")
        master.kill()
        record = master.values["partition-default"] + "/moves"
        os.remove(record)
        master.start()
        wait_for(lambda: "driver.reign.asked" in said(master) and os.path.exists(record), "it has joined, and has the jobs")
        s.mupdate.kill()
        line.cut()
        for _ in "this process", "the next":
            wait_for(lambda: "has no record of the moves" in said(master), "it does not resume")
            assert "driver.serving.began" not in said(master)
            master.kill()
            master.start()


def test_a_former_master_learns_who_has_taken_over():
    with server() as s:
        former, successor = acquainted(s)
        former.kill()
        s.deliver()
        kill_together(s.mupdate, successor)
        former.start()
        successor.start()
        s.deliver()
        assert s.master() is successor and "driver.serving.began" not in said(former)
        check_copies(s)


def test_a_takeover_that_is_granted_late_loses_nothing():
    s = Server(2, ("two",), peer_timeout_ms=1000)
    relays = {name: Relay(s.mupdate_port) for name in s.members}
    for name, d in s.members.items():
        d.values["mupdate_port"] = relays[name].port
    try:
        master, replica = acquainted(s.begin())
        # The request waits in the socket of the stopped server, long after the replica has given it up.
        relays[replica.name].hold(b"XREIGN")
        master.kill()
        wait_for(lambda: relays[replica.name].holds, "the replica asks for the term")
        send_signal(s.mupdate.process.pid, signal.SIGSTOP)
        for relay in relays.values():
            relay.target = free_port()
        relays[replica.name].hold(None)
        master.start()
        with s.load():
            assert s.master() is master
            send_signal(s.mupdate.process.pid, signal.SIGCONT)
            wait_for(lambda: f"master={replica.name}" in s.mupdate.text(), "the request is granted")
            s.mail_flows()
            assert s.master() is master
            relays[replica.name].target = s.mupdate_port
            wait_for(lambda: s.is_master(replica.name), "the replica learns of its term")
            s.mail_flows()
            relays[master.name].target = s.mupdate_port
        s.all_in_sync()
        check_copies(s)
    finally:
        s.stop()
        for relay in relays.values():
            relay.close()


@pytest.mark.smoke
def test_an_old_copy_and_a_second_process_are_not_admitted():
    with server(partitions=()) as s:
        master, replica = acquainted(s)
        replica.stop()
        old = take_disk(replica, "default", "old")
        acquainted(s)
        s.deliver()
        s.mupdate.kill()

        values = {**replica.values, **{key: f"127.0.0.1:{free_port()}" for key in replica.values if key.endswith("_listen")},
                  "configdirectory": s.dir + "/twin", "partition-default": take_disk(replica, "default", "twin")}
        os.mkdir(values["configdirectory"])
        twin = Daemon(s.dir, "backend", "twin", values).start()
        try:
            wait_for_objection(twin, "another process with this member's name")
        finally:
            twin.kill()
            shutil.rmtree(values["partition-default"])
        s.deliver()

        replica.kill()
        newest = take_disk(replica, "default", "newest")
        put_disk(replica, "default", old)
        replica.start()
        wait_for_objection(replica, "with a newer copy of this one")
        assert not s.is_master(master.name)

        replica.kill()
        put_disk(replica, "default", newest)
        replica.start()
        s.deliver()
        check_copies(s)


def test_the_directory_ends_members_that_were_both_put_back():
    with server(partitions=()) as s:
        master, replica = acquainted(s)
        kill_together(master, replica)
        copies = {d: take_disk(d, "default", "old") for d in (master, replica)}
        s.all_in_sync()
        kill_together(s.mupdate, master, replica)
        for d, copy in copies.items():
            put_disk(d, "default", copy)
            d.start()
        s.master()
        s.mupdate.start()
        for d in copies:
            assert d.process.wait(60) == 1 and "which now rejects its disk" in said(d), d.tail()
            d.process = None
            assert d.name not in seen_by(d)
