"""`roost compact` makes a running member's partitions small, and reports when it cannot."""
import glob
import json
import os
import subprocess

import scratch
from full_disk import LARGE, Server
from imap_commands import must
from local import Lmtp
from registry import wait_until_journaled
from roost import FORMAT_LEVEL, ROOST, Murder, status, wait_for
from tools import run_on


def start_cluster():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, partitions=["fast"], limits={"journal_segment_size": "4M"}, site=False)
    m.start_pair()
    wait_for(lambda: all(page["format_level"] == FORMAT_LEVEL for page in status(m.first)["partitions"].values()), "the level is in force")
    wait_until_journaled(m, m.first, "fred")  # an entry that follows a compaction takes the reserved space again
    return m


def deliver(m, count):
    lmtp = Lmtp(f"127.0.0.1:{m.first.lmtp}")
    for i in range(count):
        assert lmtp.deliver("s@example.org", ["fred"], b"Subject: number %d\r\n\r\n" % i + b"a line of text\r\n" * 2000)[0][0] == 250
    lmtp.close()


def mail(m):
    c = m.raw().login("fred")
    must(c, "EXAMINE INBOX")
    return must(c, "FETCH 1:* (UID ENVELOPE BODYSTRUCTURE BODY.PEEK[])") + must(c, 'SEARCH TEXT "number 1"')


def disk_usage(directory):
    return int(subprocess.check_output(["du", "-sB1", directory]).split()[0])


def test_partitions_shrink_and_mail_stays(m):
    deliver(m, 60)
    before = mail(m)
    for member in m.members.values():
        sizes = {(row["partition"], row["files"]): row for row in json.loads(run_on(member, "compact", "--json"))["sizes"]}
        assert sizes["default", "total"]["before_bytes"] > 4 << 20 and ("fast", "total") in sizes
        assert sizes["default", "journal"]["after_bytes"] < 128 << 10 and sizes["default", "packs"]["after_bytes"] > 0
        assert sizes["default", "total"]["after_bytes"] < 1 << 20
        wait_for(lambda d=member: status(d)["pack_bytes"] > 0, "the status has the packs")
        run_on(member, "verify")
    assert mail(m) == before
    deliver(m, 5)
    assert os.path.exists(m.first.values["partition-default"] + "/journal/spare"), "the reserves are taken again"
    assert "driver.copy" not in m.members["backenda2"].text(), "the replica has followed without a snapshot"
    text = run_on(m.first, "compact", "--partition", "fast")
    assert "BEFORE" in text and "default" not in text


def start_held_up(m):
    """A command that is waiting for a dump, which does not finish reading the index."""
    dump = scratch.popen([ROOST, "dump", "-C", m.first.config, "--partition", "default"], stdout=subprocess.PIPE, pipesize=4096)
    dump.stdout.peek()
    deliver(m, 1)
    command = scratch.popen([ROOST, "compact", "-C", m.first.config], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert any("waiting: " in line and "dump" in line for line in command.stdout)
    return dump, command


def test_interruptions(m):
    deliver(m, 120)
    dump, command = start_held_up(m)
    assert "another roost compact is running" in run_on(m.first, "compact", "--partition", "default", status=1)
    command.kill()
    command.wait()
    wait_for(lambda: "driver.cleanup.cancelled" in m.first.text(), "the member notices it")

    command = scratch.popen([ROOST, "compact", "-C", m.first.config], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert any(line.startswith("default: ") for line in command.stdout)
    assert m.first.stop() == 0
    assert "the member has stopped" in command.stdout.read() and command.wait() == 1
    assert "no member is running" in run_on(m.first, "compact", status=1)
    dump.kill()
    dump.wait()
    m.first.start()
    wait_for(m.first.has_started, "it is back")
    run_on(m.first, "compact")


def test_full_disk(small_disk):
    """The command fails with the cause. Afterwards a full disk still allows changes, although the index has holes."""
    disk = small_disk("24M")
    with Server(1, [disk], expunge_delay=0, search_index="no") as s:
        s.m.expect_event("store.index.no_room")
        wait_until_journaled(s.m, s.m.first, "fred")
        s.deliver(LARGE, 5)
        c = s.m.raw().login("fred")
        must(c, "SELECT INBOX")
        for i in range(40):
            must(c, f'SETMETADATA INBOX (/private/vendor/x/{i} "{"x" * 30000}")')
        for i in range(40):
            must(c, f"SETMETADATA INBOX (/private/vendor/x/{i} NIL)")
        run_on(s.m.first, "compact")
        assert disk_usage(f"{disk}/mail/index") < os.path.getsize(f"{disk}/mail/index/data.mdb") / 2
        assert s.takes(LARGE)
        subprocess.run(["dd", "if=/dev/zero", f"of={disk}/filler", "bs=4k"], capture_output=True, check=False)
        assert "No space left" in run_on(s.m.first, "compact", status=1)
        for i in range(300):
            must(c, f"STORE 1 {'+-'[i % 2]}FLAGS.SILENT (\\Deleted)")
            if i % 50 == 0:
                subprocess.run(["dd", "if=/dev/zero", f"of={disk}/filler{i}", "bs=4k"], capture_output=True, check=False)


def test_no_room_for_the_search_index_and_missing_packs(small_disk):
    disk = small_disk("32M")
    with Server(1, [disk]) as s:
        member = s.m.first
        s.deliver(LARGE, 5)
        wait_for(lambda: status(member)["search_index"] == "full", "the search index has no room")
        assert "total" in run_on(member, "compact")
        for event in "store.pack.missing", "store.pack.damaged", "driver.pack.not_repaired":
            s.m.expect_event(event)
        member.stop()
        for path in glob.glob(f"{disk}/mail/journal/packs/*.pack"):
            os.remove(path)
        member.start()
        wait_for(lambda: status(member)["packs_missing"] > 0, "the member notices")
        assert "packs are missing" in run_on(member, "compact", status=1)
