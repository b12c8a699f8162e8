"""A takeover of queue copies neither loses nor doubles mail if a sync fails or hangs, or if the service crashes between two steps."""
import signal
import time

import pytest

import schedule
from queue_copies import cluster, contents
from roost import wait_for

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")

KEEPERS = "command:queue*/keeper"


def failing_syncs(host):
    return schedule.faults(f"broken,{KEEPERS},EIO,syncfs:{host.dir}")


def hanging_syncs(*hosts):
    return schedule.faults(*(f"blocked,{KEEPERS},syncfs:{host.dir}" for host in hosts))


def wait_for_error(host, text):
    wait_for(lambda: text in host.status()["upkeep_error"], f"the status reports: {text}", 60)


def arriving(host):
    return list((host.dir / "roost/arriving").iterdir())


def is_known(host, queue_id):
    return (host.dir / "roost/known" / queue_id).exists()


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_a_message_is_accepted_only_after_the_replica_has_synced_its_copy(mode):
    with cluster(sync_mode=mode) as m:
        one = m.host("one")
        replica = next(name for name, member in m.members.items() if member is not m.master())
        one.receive()
        one.settle()
        with schedule.faults(f"disk,backend:{replica}/*,2000"):
            began = time.monotonic()
            one.receive()
            assert time.monotonic() - began >= 2


def test_a_claimed_message_enters_the_queue_only_after_an_asynchronous_replica_has_synced_the_claim():
    with cluster(sync_mode="async") as m:
        one, two = m.host("one"), m.host("two")
        replica = next(name for name, member in m.members.items() if member is not m.master())
        one.receive()
        with schedule.faults(f"disk,backend:{replica}/*,2000"):
            one.stop()
            wait_for(lambda: arriving(two) or two.files(), "the copy is fetched", 60)
            began = time.monotonic()
            wait_for(two.files, "the takeover")
            assert time.monotonic() - began >= 1


def test_a_former_owner_cannot_store_a_copy_again_that_was_taken_over():
    with cluster(queue_takeover_s=60) as m:
        one, two = m.host("one"), m.host("two")
        queue_id = one.receive()
        one.stop()
        content = contents(one)[queue_id]
        wait_for(two.files, "the takeover", 120)
        two.files()[queue_id].unlink()
        with hanging_syncs(one):
            one.boot()
            wait_for(lambda: not one.files(), "the owner has removed its file, but not told the server")
            (one.dir / "incoming" / queue_id).write_bytes(content)
            assert one.ask_milter(queue_id) == "c"  # as a request that was delayed in the network
            one.stop()
        time.sleep(90)  # of the scheduler's clock, and more than queue_takeover_s
        assert not two.files() and "queue.copy.damaged" not in two.log.read_text()


def test_a_copy_is_claimed_only_after_its_file_is_synced():
    with cluster() as m:
        one, two = m.host("one"), m.host("two")
        queue_id = one.receive()
        with failing_syncs(two):
            one.stop()
            wait_for_error(two, "cannot sync the queue")
            assert not two.files()
            one.boot()
            one.settle()
            assert list(one.files()) == [queue_id], "the owner has yielded a message that no other disk has"
        one.stop()
        wait_for(lambda: contents(two) == contents(one), "the takeover", 60)


def test_a_file_that_a_power_failure_has_truncated_is_fetched_again():
    with cluster() as m:
        one, two = m.host("one"), m.host("two")
        one.receive()
        with schedule.faults(f"crash,{KEEPERS},1,syncfs:{two.dir}"):
            one.stop()
            wait_for(two.process.poll, "the crash at the sync", 60)
        (path,) = arriving(two)
        path.write_bytes(b"")
        two.boot()
        wait_for(two.files, "the takeover", 60)
        assert contents(two) == contents(one)


def test_a_crash_after_the_claim_leaves_the_message_with_the_new_owner():
    with cluster() as m:
        one, two = m.host("one"), m.host("two")
        one.receive()
        waiting = contents(one)
        with schedule.faults(f"crash,{KEEPERS},1,rename:roost/arriving/*"):
            one.stop()
            wait_for(two.process.poll, "the crash before the message enters the queue", 60)
        two.boot()
        one.boot()
        wait_for(lambda: (contents(one), contents(two)) == ({}, waiting), "only the new owner has the message", 60)


def test_only_one_of_two_hosts_that_have_fetched_a_copy_sends_it():
    with cluster() as m:
        one, others = m.host("one"), [m.host("two"), m.host("three")]
        queue_id = one.receive()
        with hanging_syncs(*others):
            one.stop()
            wait_for(lambda: all(map(arriving, others)), "both have fetched the copy", 60)
        wait_for(lambda: not any(map(arriving, others)), "both have claimed it")
        assert [name for host in others for name in host.files()] == [queue_id]


def test_an_owner_that_returns_before_the_claim_keeps_its_mail():
    with cluster() as m:
        one, two = m.host("one"), m.host("two")
        queue_id = one.receive()
        with hanging_syncs(two):
            one.stop()
            wait_for(lambda: arriving(two), "the copy is fetched", 60)
            one.boot()
            one.settle()
        wait_for(lambda: not arriving(two), "the claim has ended")
        assert not two.files() and one.places() == {queue_id: "incoming"}


@pytest.mark.parametrize("direction", ["backend:*,command:queue*", "command:queue*,backend:*"], ids=["answer", "claim"])
def test_a_claim_that_times_out_ends_with_the_message_in_the_queue(direction):
    with cluster() as m:
        one, two = m.host("one"), m.host("two")
        one.receive()
        earlier = len(schedule.fired())
        with hanging_syncs(two):
            one.stop()
            wait_for(lambda: arriving(two) and schedule.fired()[earlier:], "the copy is fetched, and the sync before the claim hangs", 60)
        with schedule.faults(f"mute,{direction}"):
            wait_for(lambda: "cannot be taken over" in two.log.read_text(), "the claim times out", 60)
            assert not two.files()
        wait_for(lambda: contents(two) == contents(one), "the takeover", 60)


def test_a_new_master_counts_the_whole_silence_again():
    with cluster(queue_takeover_s=60) as m:
        one, two = m.host("one"), m.host("two")
        one.receive()
        one.process.send_signal(signal.SIGSTOP)
        m.master().kill()
        began = time.monotonic()
        wait_for(two.files, "the takeover", 120)
        assert time.monotonic() - began >= 60


def test_a_host_with_a_full_disk_leaves_the_mail_to_others():
    with cluster() as m:
        one, two = m.host("one"), m.host("two")
        two.stop()
        (two.dir / "message_size_limit").write_text(f"{1 << 50}\n")
        two.start()
        one.receive()
        one.stop()
        wait_for_error(two, "too full")
        assert not two.files()


def test_yielded_mail_does_not_return_with_a_power_failure():
    with cluster() as m:
        one, two = m.host("one"), m.host("two")
        queue_id = one.receive()
        one.stop()
        path, content = one.files()[queue_id], contents(one)[queue_id]
        wait_for(two.files, "the takeover", 60)
        with schedule.faults(f"crash,{KEEPERS},1,syncfs:{one.dir}"):
            one.launch()
            wait_for(one.process.poll, "the crash at the sync of the removal")
        path.write_bytes(content)
        path.chmod(0o700)
        one.boot()
        wait_for(lambda: not one.files(), "the owner yields again")


def test_the_copy_of_a_delivered_message_stays_until_its_removal_is_synced():
    with cluster() as m:
        one = m.host("one")
        queue_id = one.receive()
        one.settle()
        with schedule.faults(f"broken,{KEEPERS},EIO,fsync:{one.dir}/active"):
            one.files()[queue_id].unlink()
            wait_for_error(one, "active")
            assert is_known(one, queue_id)
        wait_for(lambda: not is_known(one, queue_id), "the copy is dropped")


def test_recovered_mail_enters_the_queue_only_after_a_sync():
    with cluster(queue_takeover_s=300) as m:
        one = m.host("one")
        queue_id = one.receive()
        one.stop()
        waiting = contents(one)
        for path in one.files()[queue_id], one.dir / "roost/known" / queue_id:
            path.unlink()
        with failing_syncs(one):
            one.boot()
            wait_for_error(one, "cannot be recovered")
            assert not one.files()
        wait_for(lambda: contents(one) == waiting, "the recovery")


def test_the_list_of_parked_mail_is_written_before_and_removed_after_the_moves():
    """Without the list, parked mail would stay on hold for ever."""
    with cluster() as m:
        one = m.host("one")
        queue_id = one.receive()
        one.settle()
        with schedule.faults(f"broken,{KEEPERS},ENOSPC,*:*roost/parked*"):
            for member in m.members.values():
                member.kill()
            wait_for(lambda: "parked" in one.log.read_text(), "the attempt to park")
            one.stop()
        assert one.places() == {queue_id: "active"}
        one.boot()
        assert one.places() == {queue_id: "hold"}
        with failing_syncs(one):
            for member in m.members.values():
                member.start()
            wait_for_error(one, "cannot sync the queue")
            assert (one.dir / "roost/parked").exists()
        wait_for(lambda: one.status()["parked"] == 0, "the list is removed")
        assert one.places() == {queue_id: "incoming"}
