"""The replica's disk is full, the master's is not: mail goes on without it, and it comes back when there is room."""
import shutil

import pytest

import damage
from full_disk import LARGE, LIMITS, Server, incompressible, leave
from imap_commands import literal, must
from local import Lmtp
from roost import Murder, reload, status, wait_for
from tools import dump_without_lsn, roost
from watched import problems


def test_full_replica(small_disk):
    small = small_disk("10m")
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, limits={"journal_segment_size": "1M", "log_level": "info"}, site=False)
    try:
        one, two = m.members.values()
        two.values["partition-default"] = f"{small}/mail"
        m.start_pair()
        m.expect_event("driver.follow.refused")
        m.expect_event("driver.sync.dropped")
        c = Lmtp(f"127.0.0.1:{one.lmtp}")
        for i in range(200):
            assert c.deliver("s@example.org", ["fred"], incompressible(1500, i))[0][0] == 250
        c.close()
        wait_for(lambda: status(one)["in_sync"] == "backenda1", "it goes on alone")
        assert status(one)["role"] == "master"
        lines = [x for x in two.text().splitlines() if "driver.follow.refused" in x]
        assert lines and str(small) in lines[0] and len(lines) < 600, len(lines)
        small.resize("200m")
        wait_for(lambda: len(status(one)["in_sync"].split()) == 2 and status(one)["applied"] == status(two)["applied"], "it has caught up", 60)
        m.stop()
        m = None
    finally:
        if m:
            for d in [*m.members.values(), m.mupdate]:
                if d.process:
                    d.kill()


def test_a_full_replica_keeps_its_copy_until_the_mail_fits_and_then_starts_again(small_disk):
    """The master's journal still has all entries, which would never fit."""
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]},
               limits={**LIMITS, "journal_keep": "1G", "journal_checkpoint": "1G", "expunge_delay": 0}, site=False)
    one, two = m.members.values()
    two.values["partition-default"] = f"{small_disk('16m')}/mail"
    m.expect_event("driver.follow.refused")
    m.start_pair()
    try:
        c = Lmtp(f"127.0.0.1:{one.lmtp}")
        for _ in range(100):
            wait_for(lambda: c.deliver("s@example.org", ["fred"], LARGE)[0][0] == 250, "mail is accepted")
        wait_for(lambda: status(two)["replica_lacks_bytes"] > 0, "the replica has found that the mail does not fit")
        assert ("replica_full", "backenda2") in problems(one) and "driver.copy.discarded" not in two.text()
        c = m.raw().login("fred")
        for command in "SELECT INBOX", r"STORE 3:* +FLAGS.SILENT (\Deleted)", "CLOSE":
            must(c, command)
        wait_for(m.in_sync_master, "the replica is back", 60)
        assert two.text().count("driver.copy.discarded") == 1 and "replica_lacks_bytes" not in status(two)
        wait_for(lambda: dump_without_lsn(one) == dump_without_lsn(two), "both have the same mail")
        roost("verify", two)
        one.stop()
        wait_for(lambda: m.is_master(two.name), "it takes over")
        assert [part[1].endswith(LARGE) for part in m.imap("fred", member=two, mailbox="INBOX").fetch("1:*", "(BODY[])")[1][::2]] == [True] * 2
    finally:
        m.stop()


@pytest.fixture(name="pair")
def pair_with_a_small_replica(small_disk):
    """A function that starts a pair whose replica has all its partitions on one disk of 16 MB. Bob lives on the last one."""
    made = []

    def start(partitions=(), **limits):
        m = Murder(users=["fred", "bob"], backends={"backenda": ["backenda1", "backenda2"]}, partitions=partitions,
                   limits={**LIMITS, "journal_keep": "1G", "journal_checkpoint": "1G", "expunge_delay": 0, "verify_rate": 0, **limits}, site=False)
        made.append(m)
        m.one, m.two = m.members.values()
        m.disk = small_disk("16m")
        m.two.values.update({key: f"{m.disk}/{key}" for key in m.two.values if key.startswith("partition-")})
        for event in "driver.follow.refused", "driver.compaction.failed":
            m.expect_event(event)
        m.start_pair()
        must(m.raw().login("admin"), " ".join(["CREATE user/bob", *partitions[-1:]]))
        return m
    yield start
    for m in made:
        m.stop()


def deliver(m, user, count, message=LARGE):
    c = Lmtp(f"127.0.0.1:{m.one.lmtp}")
    for _ in range(count):
        wait_for(lambda: c.deliver("s@example.org", [user], message)[0][0] == 250, "mail is accepted")
    c.close()


def keep_first(m, user, count):
    c = m.raw().login(user)
    for command in "SELECT INBOX", rf"STORE {count + 1}:* +FLAGS.SILENT (\Deleted)", "CLOSE":
        must(c, command)


def texts(m, user, member):
    return [part[1] for part in m.imap(user, member=member, mailbox="INBOX").fetch("1:*", "(BODY.PEEK[])")[1][::2]]


def lacking(member):
    """For each partition that is full: by how much the master's mail is too large."""
    page = status(member)
    return [p["replica_lacks_bytes"] for p in page.get("partitions", {"": page}).values() if "replica_lacks_bytes" in p]


def trials(m):
    return m.one.text().count("driver.copy.offered")


def fail_over(m):
    wait_for(m.in_sync_master, "the replica is back", 90)
    m.one.stop()
    wait_for(lambda: m.is_master(m.two.name), "it takes over")


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_the_only_good_copy_of_a_message_reaches_the_master_before_it_is_discarded(pair, mode):
    m = pair(sync_mode=mode, full_disk_grace_s=3600)
    for event in "driver.entry.damaged", "driver.entry.not_mended":
        m.expect_event(event)
    precious = b"Subject: precious\r\n\r\nonly one member has this\r\n"
    deliver(m, "bob", 1, precious)
    deliver(m, "fred", 100)
    wait_for(lambda: lacking(m.two), "the replica is full")
    damage.spoil(m.one, b"only one member has this")
    keep_first(m, "fred", 2)
    began = status(m.two)["uptime_s"]
    wait_for(lambda: status(m.two)["uptime_s"] > began + 6, "the shortest pause before a trial is over")
    assert trials(m) == 0
    reload(m.two, full_disk_grace_s=0)
    fail_over(m)
    assert "driver.copy.discarded" in m.two.text() and "driver.entry.mended" in m.one.text()
    assert [text.endswith(precious) for text in texts(m, "bob", m.two)] == [True]


def test_a_master_that_dies_during_the_trial_or_after_the_discard_costs_no_mail(pair):
    m = pair(full_disk_grace_s=3600, copy_rate="1M")
    deliver(m, "fred", 100)
    wait_for(lambda: lacking(m.two), "the replica is full")
    keep_first(m, "fred", 20)
    mail = texts(m, "fred", m.one)
    reload(m.one, copy_rate="16K")
    reload(m.two, full_disk_grace_s=0)
    wait_for(lambda: "driver.copy.begun" in m.one.text(), "the trial has begun", 60)
    m.one.kill()
    m.one.values["copy_rate"] = "2M"
    assert "driver.copy.discarded" not in m.two.text() and status(m.two)["lsn"] > 20
    m.one.start()
    wait_for(lambda: "driver.copy.discarded" in m.two.text(), "a later trial succeeds", 90, pause=0.05)
    m.one.kill()
    m.one.start()
    master = wait_for(m.in_sync_master, "the replica is back", 90)
    assert texts(m, "fred", master) == mail
    wait_for(lambda: dump_without_lsn(m.one) == dump_without_lsn(m.two), "both have the same mail")


def test_no_partition_is_discarded_until_all_that_share_the_disk_fit(pair):
    m = pair(["two"], full_disk_grace_s=3600)
    deliver(m, "fred", 30)
    deliver(m, "bob", 100)
    deliver(m, "fred", 20)
    wait_for(lambda: len(lacking(m.two)) == 2, "both partitions are full")
    reload(m.two, full_disk_grace_s=0)
    wait_for(lambda: sum(map(bool, lacking(m.two))) == 2, "neither fits", 60)
    keep_first(m, "fred", 2)
    before = trials(m)
    wait_for(lambda: trials(m) >= before + 4, "both have tried again", 90)
    assert "driver.copy.discarded" not in m.two.text()
    keep_first(m, "bob", 3)
    fail_over(m)
    assert [[text.endswith(LARGE) for text in texts(m, user, m.two)] for user in ("fred", "bob")] == [[True] * 2, [True] * 3]


def test_a_replica_applies_what_it_has_stored_when_another_program_fills_its_disk(pair):
    m = pair()
    deliver(m, "fred", 1)
    wait_for(lambda: m.one.applied() == m.two.applied(), "the replica has the message")
    leave(m.disk, 0)
    for i in range(100):
        deliver(m, "fred", 1, incompressible(1, seed=i))
    wait_for(lambda: m.one.applied() == m.two.applied(), "the replica has all messages")
    leave(m.disk, None)
    fail_over(m)
    assert len(texts(m, "fred", m.two)) == 101


def test_an_empty_replica_whose_snapshot_did_not_fit_returns_when_the_mail_does(pair):
    m = pair(journal_checkpoint="2M", journal_keep="1M")
    m.expect_event("driver.copy.failed")
    m.two.stop()
    deliver(m, "fred", 160)
    shutil.rmtree(m.two.values["partition-default"])
    m.two.start()
    wait_for(lambda: "driver.copy.failed" in m.two.text(), "the snapshot does not fit")
    keep_first(m, "fred", 2)
    fail_over(m)
    assert [text.endswith(LARGE) for text in texts(m, "fred", m.two)] == [True] * 2


def enlarge_index(m):
    """Store 18 MB in the index, which take very little in a compressed checkpoint. Returns the session."""
    c = m.raw().login("fred")
    for i in range(600):
        must(c, f'SETMETADATA INBOX (/private/note{i} {literal("x" * 30000).decode()})')
    roost("compact", m.first)
    return c


def test_a_rebuild_without_room_does_not_blame_the_checkpoint(small_disk):
    disk = small_disk("100m")
    with Server(1, [disk], max_user_metadata=0) as server:
        member = server.m.first
        enlarge_index(server.m)
        member.stop()
        shutil.rmtree(f"{disk}/mail/index")
        leave(disk, 4 << 20)
        said = roost("rebuild", member, status=1)
        assert "the checkpoint is intact" in said and "damaged" not in said
        leave(disk, None)
        roost("rebuild", member)
        member.start()
        wait_for(lambda: server.m.is_master(member.name), "it serves again")
        assert server.takes(LARGE)


@pytest.mark.parametrize("cure", ["more space", "less data"])
def test_a_replica_with_room_for_a_snapshot_but_not_for_its_index_waits(pair, cure):
    m = pair(journal_checkpoint="2M", journal_keep="1M", max_user_metadata=0)
    m.expect_event("driver.copy.failed")
    m.two.stop()
    deliver(m, "fred", 2)
    c = enlarge_index(m)
    shutil.rmtree(m.two.values["partition-default"])
    m.two.start()
    wait_for(lambda: "the snapshot's index may need" in m.two.text(), "the index does not fit", 60)
    wait_for(lambda: any(lacking(m.two)), "the replica has found how much it lacks", 60)
    assert ("replica_full", "backenda2") in problems(m.one) and "driver.copy.discarded" not in m.two.text()
    if cure == "more space":
        m.disk.resize("400m")
    else:
        for i in range(600):
            must(c, f"SETMETADATA INBOX (/private/note{i} NIL)")
    fail_over(m)
    assert [text.endswith(LARGE) for text in texts(m, "fred", m.two)] == [True] * 2
