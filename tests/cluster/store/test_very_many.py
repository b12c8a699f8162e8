"""One command over very many messages while the disk is nearly full: it is done or refused, as a whole, and the member goes on; so at a replica whose
disk is fuller than the master's. What makes room is always done."""
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from full_disk import leave
from imap_commands import ok
from roost import ROOST, Murder, Raw, status, wait_for

COUNT = 1 << 16
LIMITS = {"journal_segment_size": "1M", "log_level": "info", "index_map_size": "4G", "expunge_delay": "0"}
TEXT = b"Subject: x\r\n\r\nx\r\n"


def fill(c, mailbox, count=COUNT):
    """Messages of one body: each COPY doubles them."""
    ok(c.cmd(b"APPEND %s {%d+}\r\n%s" % (mailbox.encode(), len(TEXT), TEXT)))
    ok(c.cmd(f"SELECT {mailbox}"))
    for _ in range(count.bit_length() - 1):
        ok(c.cmd(f"COPY 1:* {mailbox}"))


def exists(c, mailbox):
    return int(re.search(r"MESSAGES (\d+)", "\n".join(ok(c.cmd(f"STATUS {mailbox} (MESSAGES)")))).group(1))


def until_it_fits(m, disk, run):
    """RUN with more and more room until it is done: before that it is refused."""
    refused, process = 0, m.first.process
    for room in (256 << 10, 1 << 20, 3 << 20, 10 << 20, 30 << 20, 60 << 20, 100 << 20, None):
        leave(disk, room)
        done = run()[1]
        assert m.first.process is process and process.poll() is None, f"{room}: {done}"
        if done.startswith("OK"):
            leave(disk, None)
            return refused
        assert done.startswith("NO "), done
        refused += 1
    raise AssertionError("it is never done")


def connect(m):
    return Raw(m.first.imap, timeout=120).login("fred")


@pytest.mark.slow
def test_a_nearly_full_disk(small_disk):
    count = 1 << 15
    small = small_disk("200m")
    m = Murder(users=["fred"], limits=LIMITS, site=False)
    m.first.values["partition-default"] = f"{small}/mail"
    m.expect_event("driver.turn.refused")
    m.expect_event("store.index.no_room")
    m.start()
    m.create_user("fred")
    c = connect(m)
    ok(c.cmd("CREATE Other"))
    fill(c, "INBOX", count)
    assert exists(c, "INBOX") == count
    assert until_it_fits(m, small, lambda: c.cmd(r"STORE 1:* +FLAGS.SILENT (\Flagged)")) > 1
    assert until_it_fits(m, small, lambda: c.cmd("COPY 1:* Other")) > 1
    assert exists(c, "Other") == count
    ok(c.cmd("SELECT Other"))
    ok(c.cmd(r"STORE 1:* +FLAGS.SILENT (\Deleted)"))
    assert until_it_fits(m, small, lambda: c.cmd("EXPUNGE")) == 0
    assert exists(c, "Other") == 0 and exists(c, "INBOX") == count
    ok(c.cmd("UNSELECT"))
    assert until_it_fits(m, small, lambda: c.cmd("RENAME INBOX Old")) > 1
    assert exists(c, "Old") == count and exists(c, "INBOX") == 0
    ok(c.cmd("SELECT Old"))
    assert until_it_fits(m, small, lambda: c.cmd("MOVE 1:* Other")) > 1
    assert exists(c, "Old") == 0 and exists(c, "Other") == count
    ok(c.cmd("UNSELECT"))
    assert until_it_fits(m, small, lambda: c.cmd("DELETE Other")) == 0
    # A few at a time go on a full disk.
    fill(c, "Old", count)
    leave(small, 4 << 20)
    ok(c.cmd(r"STORE 1:200 +FLAGS.SILENT (\Deleted)"))
    ok(c.cmd("EXPUNGE"))
    assert exists(c, "Old") == count - 200
    c.close()
    m.stop()
    subprocess.run([ROOST, "verify", "-C", m.first.config], check=True, timeout=60)


@pytest.mark.slow
def test_a_deletion_on_a_full_disk_waits_for_a_reader_of_the_index(small_disk):
    """A dump whose output nobody reads keeps its view open, as a slow checkpoint does."""
    small = small_disk("100m")
    m = Murder(users=["fred"], limits=LIMITS, site=False)
    m.first.values["partition-default"] = f"{small}/mail"
    m.expect_event("driver.turn.delayed")
    m.expect_event("driver.turn.refused")
    m.start()
    m.create_user("fred")
    c = connect(m)
    ok(c.cmd("CREATE Other"))
    fill(c, "Other", 1 << 17)
    ok(c.cmd("UNSELECT"))
    process = m.first.process
    with ThreadPoolExecutor() as pool, subprocess.Popen([ROOST, "dump", "-C", m.first.config], stdout=subprocess.PIPE) as dump:
        assert dump.stdout.read(1)
        leave(small, 256 << 10)
        deletion = pool.submit(c.cmd, "DELETE Other")
        wait_for(lambda: deletion.done() or "driver.turn.delayed" in m.first.text(), "the deletion waits", 60)
        assert not deletion.done(), deletion.result()
        # Other changes do not wait for it. They succeed only if packing has made room.
        assert connect(m).cmd(b"APPEND INBOX {%d+}\r\n%s" % (len(TEXT), TEXT))[1].startswith(("NO ", "OK "))
        dump.kill()
        ok(deletion.result())
    assert process.poll() is None
    leave(small, None)
    m.stop()


def test_a_replica_on_a_full_disk_waits_for_a_reader_of_the_index(small_disk):
    small = small_disk("100m")
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, limits={**LIMITS, "lease_ms": "8000"}, site=False)
    one, two = m.members.values()
    two.values["partition-default"] = f"{small}/mail"
    m.start_pair()
    m.expect_event("driver.follow.refused")
    m.expect_event("driver.sync.dropped")
    c = connect(m)
    fill(c, "INBOX", 1 << 12)
    last = one.applied()
    wait_for(lambda: status(two)["applied"] >= last, "both have it", 60)
    process = two.process

    def is_refused():
        ok(c.cmd(r"STORE 1:200 +FLAGS.SILENT (\Flagged)"))
        ok(c.cmd(r"STORE 1:200 -FLAGS.SILENT (\Flagged)"))
        return "still reads the freed pages" in two.text()
    with subprocess.Popen([ROOST, "dump", "-C", two.config], stdout=subprocess.PIPE) as dump:
        assert dump.stdout.read(1)
        leave(small, 768 << 10)
        wait_for(is_refused, "the replica refuses an entry", 60)
        dump.kill()
    wait_for(lambda: status(one)["applied"] == status(two)["applied"], "it catches up while its disk is still full", 60)
    assert two.process is process and process.poll() is None
    leave(small, None)
    c.close()
    m.stop()


@pytest.mark.slow
def test_a_replica_whose_disk_is_fuller(small_disk):
    small = small_disk("400m")
    # One command of so many messages may hold a busy machine's writers for longer than the usual lease.
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, limits={**LIMITS, "lease_ms": "8000"}, site=False)
    one, two = m.members.values()
    two.values["partition-default"] = f"{small}/mail"
    m.start_pair()
    m.expect_event("driver.follow.refused")
    m.expect_event("driver.sync.dropped")
    c = connect(m)
    ok(c.cmd("CREATE Other"))
    fill(c, "INBOX")
    last = one.applied()
    wait_for(lambda: status(two)["applied"] >= last, "both have it", 60)
    leave(small, 5 << 20)
    process = two.process
    ok(c.cmd(r"STORE 1:* +FLAGS.SILENT (\Flagged)"))
    ok(c.cmd("COPY 1:* Other"))
    wait_for(lambda: status(one)["in_sync"] == "backenda1", "it goes on alone")
    assert two.process is process and process.poll() is None
    assert any("driver.follow.refused" in x and "messages in one command may need" in x for x in two.text().splitlines())
    leave(small, None)
    wait_for(lambda: len(status(one)["in_sync"].split()) == 2 and status(one)["applied"] == status(two)["applied"], "it has caught up", 60)
    dumps = [subprocess.run([ROOST, "dump", "-C", d.config], check=True, capture_output=True, timeout=60).stdout for d in (one, two)]
    assert dumps[0] == dumps[1]
    c.close()
    m.stop()


@pytest.mark.slow
def test_what_was_expunged_is_let_go_of_on_a_nearly_full_disk(small_disk):
    """That is what makes room: it goes in small steps, which are never refused."""
    small = small_disk("200m")
    m = Murder(users=["fred"], limits={**LIMITS, "expunge_delay": "3600"}, site=False)
    m.first.values["partition-default"] = f"{small}/mail"
    m.start()
    m.create_user("fred")
    c = connect(m)
    ok(c.cmd("CREATE Other"))
    fill(c, "INBOX", 1 << 17)
    ok(c.cmd("COPY 1:2000 Other"))
    ok(c.cmd("SELECT Other"))
    ok(c.cmd(r"STORE 1:* +FLAGS.SILENT (\Deleted)"))
    ok(c.cmd("EXPUNGE"))
    c.close()
    m.first.stop()
    leave(small, 2 << 20)
    m.first.values["expunge_delay"] = "1"
    m.first.start()

    def kept():
        r = subprocess.run([ROOST, "dump", "-C", m.first.config], capture_output=True, text=True, check=True, timeout=60)
        return r.stdout.count("\nexpunged ")
    wait_for(lambda: kept() == 0, "all are let go of", 60)
    m.stop()
