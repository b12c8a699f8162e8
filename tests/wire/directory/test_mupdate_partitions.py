"""With which partition a member may join, as the mupdate server has it on record."""
import errno

import pytest

from disk import Disk
from fixtures import own_directory as server  # noqa: F401
from mupdate import Mupdate, serves
from roost import wait_for

pytestmark = pytest.mark.smoke

AT = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"]


def joins(d, member, partition, epoch, in_sync=""):
    """The session, and what it was answered."""
    c = Mupdate(d, "backenda", member)
    return c, c.do(*serves("backenda", member, AT, epoch, in_sync.split(" ")[0], in_sync, f"instance={member} partition={partition}"))[1]


def begin(d):
    """Both members are in sync, and then the first one has a new disk."""
    one, answer = joins(d, "backenda1", "aa.1.t1", "0")
    assert answer.startswith("OK")
    two, answer = joins(d, "backenda2", "bb.1.t1", "0")
    assert answer.startswith("OK")
    one.ok("XREIGN", "backenda", "1", "backenda1", "backenda1 backenda2")
    one.close()
    two.close()
    wait_for(lambda: sum(x.endswith('"down"') for x in Mupdate(d, "admin").ok("XWATCH")) == 2, "both are down")


def test_who_waits_is_logged_once(server):
    begin(server)
    one, answer = joins(server, "backenda1", "cc.1.t1", "1", "backenda1 backenda2")
    for _ in range(3):
        assert answer.startswith('NO "[XWAIT]') and "roost replace --yes" in answer, answer
        answer = one.do(*serves("backenda", "backenda1", AT, "1", options="instance=backenda1 partition=cc.1.t1"))[1]
    assert server.mupdate.text().count("directory.partition.refused") == 1
    one.close()


def test_a_record_that_is_older_than_a_disk_keeps_nobody_away(server):
    """The directory was restored from a copy of before the disk was replaced: both members know a newer configuration, with both in sync."""
    begin(server)

    def is_taken_up():
        # The first to come shows that the records are old, and then all have to join again.
        sessions = [joins(server, member, partition, "8", "backenda1 backenda2")[0]
                    for member, partition in (("backenda2", "bb.2.t2,t1"), ("backenda1", "cc.2.t2,t1"))]
        lines = Mupdate(server, "admin").ok("XWATCH")
        for c in sessions:
            c.close()
        return any(x.startswith('* XSERVER "backenda" "9" "backenda1"') for x in lines)
    wait_for(is_taken_up, "the configuration that both know is taken up")


def test_a_new_disk_voids_a_request_to_add_the_previous_one(server):
    one, _ = joins(server, "backenda1", "aa.1.t1", "0")
    joins(server, "backenda2", "bb.1.t1", "0")[0].close()
    wait_for(lambda: joins(server, "backenda2", "cc.1.t1", "0")[1].startswith("OK"), "it has joined with the new disk")
    one.no("XREIGN", "backenda", "1", "backenda1", "backenda1 backenda2")
    one.ok("XREIGN", "backenda", "2", "backenda1", "backenda1 backenda2")


@pytest.mark.not_sanitized
def test_a_term_is_granted_only_after_it_is_synced(server, monkeypatch):
    server.expect_event("directory.write.failed")
    server.mupdate.stop()
    disk = Disk(server.dir + "/mupdate")
    for key, value in disk.environment().items():
        monkeypatch.setenv(key, value)
    one, _ = joins(server.start(), "backenda1", "aa.1.t1", "0")
    one.ok("XREIGN", "backenda", "1", "backenda1", "backenda1 backenda2")
    disk.rule("sync", errno.EIO, per_million=1000000, match="data.mdb")
    one.no("XREIGN", "backenda", "2", "backenda1", "backenda1")
    disk.heal()
    assert any(line.startswith('* XSERVER "backenda" "2"') for line in Mupdate(server, "admin").ok("XWATCH"))
