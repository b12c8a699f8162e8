"""Mail and background work compete for a disk that is nearly full, or hangs. No daemon gives up, no acknowledged mail is lost, and the cluster heals."""
import base64
import concurrent.futures
import contextlib
import signal
import time

import pytest

import schedule
from full_disk import leave
from promise_clients import Temporary, connection_errors, imap, literal, text_of
from promise_cluster import HEALING, PATIENCE, PromiseCluster, is_disturbed, until_empty
from promise_story import Story
from slow_reads import SlowReads

KB = 1 << 10
SMALL_JOURNAL = {"journal_segment_size": "256K", "journal_checkpoint": "1M"}
LACK_OF_SPACE = {"driver.turn.refused", "driver.follow.refused", "driver.compaction.failed"}
READERS = 10
LETTING_GO_S = 30 if schedule.IS_ACTIVE else PATIENCE  # after which a former master must have no sessions left


def as_ann(s):
    return imap(s.cluster.frontends[0], "ann", s.model.accounts["ann"].password)


def append(s, count, size=0):
    """Adds messages that packing cannot shrink to the INBOX of ann, and returns their subjects."""
    def message(subject):
        head, body = text_of(subject).split("\r\n\r\n")
        return literal(f"{head}\r\n\r\n" + base64.encodebytes(s.rng.randbytes(size * 3 // 4)).decode().replace("\n", "\r\n") + body)
    subjects = [s.model.ledger.offer(s.model.accounts["ann"]) for _ in range(count)]
    with as_ann(s) as session:
        if not (answer := session.attempt("APPEND INBOX " + " ".join(map(message, subjects)))[1]).startswith("OK"):
            raise Temporary(answer)
    s.model.ledger.acknowledged.update(subjects)
    return subjects


@contextlib.contextmanager
def story_on_small_disks(small_disk, members):
    """Yields a story in which ann has more mail than a nearly full disk has room, and a function that leaves so many bytes free on each member's disk."""
    def fill(free):
        s.report(f"bytes left on the disks: {free}")
        for disk in disks:
            leave(disk, free)
    cluster, disks = PromiseCluster({"backenda": members}, frontends=1), [small_disk("32m") for _ in range(members)]
    cluster.expected_errors |= LACK_OF_SPACE
    for member, disk in zip(cluster.members, disks):
        member.values.update({**SMALL_JOURNAL, "partition-default": f"{disk}/mail"})
    with cluster:
        s = Story(cluster)
        s.create("ann", "backenda")
        for _ in range(s.rng.randint(8, 12)):
            append(s, 1, 500 * KB)
        s.has_outage = True
        yield s, fill


@contextlib.contextmanager
def reading_tools(s):
    """During the block, the operator runs a command that reads a member's files. It may fail for lack of space."""
    words = s.rng.choice([["verify"], ["dump"], ["backup", f"{s.cluster.dir}/backup"]])
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        future = pool.submit(s.cluster.run, *words, at=s.rng.choice(s.cluster.members))
        yield
        future.result()


@pytest.mark.parametrize("members", [1, 2])
def test_a_user_cleans_up_on_a_full_disk(small_disk, members):
    with story_on_small_disks(small_disk, members) as (s, fill):
        first_uid, subjects = len(s.model.ledger.acknowledged) + 1, append(s, 80)
        with s.faults():
            try:
                fill(s.rng.choice([0, 100, 500]) * KB)
                with s.change("clean up") as model, reading_tools(s), as_ann(s) as session:
                    s.start_traffic(["ann"], model)
                    session.must("SELECT INBOX")
                    for uid, subject in enumerate(subjects, first_uid):
                        s.model.ledger.acknowledged.remove(subject)
                        session.must(f"UID STORE {uid} +FLAGS.SILENT (\\Deleted)")
                        session.must(f"UID EXPUNGE {uid}")
            finally:
                fill(None)


def test_a_member_restarts_while_the_disks_are_nearly_full(small_disk):
    """The mail still fits, so the pair must heal without more room, unless a fault has kept a member away for longer."""
    with story_on_small_disks(small_disk, 2) as (s, fill), s.faults():
        try:
            fill(s.rng.randint(1500, 3500) * KB)
            with s.down(s.rng.choice(s.cluster.members), s.rng.choice([signal.SIGTERM, signal.SIGKILL])):
                for _ in range(s.rng.randint(3, 6)):
                    append(s, 1, 100 * KB)
                time.sleep(s.rng.choice([3, 5]))
        finally:
            if is_disturbed():
                fill(None)


def test_a_failover_frees_the_clients_of_a_master_whose_reads_hang():
    """Each client reads a new message of its own, at a random moment around the failover. A fault may make the frontend return to that master."""
    def read(session, number, delay_s):
        time.sleep(delay_s)
        with contextlib.suppress(Temporary), connection_errors():
            text, answer = session.attempt(f"FETCH {number + 1} BODY[]")
            assert f"text of {subjects[number]}" in text or not answer.startswith("OK"), text

    def is_still_master():
        if cluster.master("backenda") is hanging:
            cluster.run("failover", "backenda")
        return cluster.master("backenda") in (None, hanging)
    cluster, reads = PromiseCluster({"backenda": 2}, frontends=1), SlowReads()
    hanging = cluster.members[0]
    hanging.start = reads.environment()(hanging.start)
    with cluster, contextlib.ExitStack() as stack:
        s = Story(cluster)
        s.create("ann", "backenda")
        if cluster.master("backenda") is not hanging:
            s.fail_over("backenda")
        subjects, span_s = append(s, READERS), s.rng.choice([0.02, 0.05, 0.2])
        daemons = [s.rng.choice([hanging, *cluster.frontends]) for _ in subjects]
        sessions = [stack.enter_context(imap(daemon, "ann", s.model.accounts["ann"].password)) for daemon in daemons]
        for session in sessions:
            session.must("SELECT INBOX")
        with concurrent.futures.ThreadPoolExecutor(READERS) as pool, reads.hanging():
            with schedule.faults():
                futures = {pool.submit(read, sessions[n], n, s.rng.uniform(0, span_s)): daemons[n] for n in range(READERS)}
                cluster.run("failover", "backenda")
            until_empty(is_still_master, "the other member takes over", HEALING)
            waiting = [futures[future] for future in concurrent.futures.wait(futures, LETTING_GO_S).not_done]
            assert not waiting or (hanging not in waiting and is_disturbed()), f"clients still wait at {[daemon.name for daemon in waiting]}"
        for future in futures:
            future.result()
        cluster.heal()
        s.check_outcome()
