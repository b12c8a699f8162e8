"""The replica's disk is full, the master's is not: mail goes on without it, and it comes back when there is room."""
from full_disk import LARGE, LIMITS, incompressible
from imap_commands import must
from local import Lmtp
from roost import Murder, status, wait_for
from tools import dump_without_lsn, roost
from watched import problems


def test_full_replica(small_disk):
    small = small_disk("10m")
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, limits={"journal_segment_size": "1M", "log_level": "info"})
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
               limits={**LIMITS, "journal_keep": "1G", "journal_checkpoint": "1G", "expunge_delay": 0})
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
