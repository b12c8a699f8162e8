"""Partitions of released formats are converted to packs while they serve, on one member at a time."""
import contextlib
import glob
import os
import re
import shutil
import tarfile
import threading

import pytest

from full_disk import leave
from imap_commands import must, refused
from local import Lmtp
from roost import ROOT, Murder, metric, status, wait_for
from tools import dump, run_on
from traces import Secret, traces
from watched import problems

LIMITS = {"journal_segment_size": "128K", "journal_checkpoint": "128K", "expunge_delay": 1 << 32}
FORMATS = {"stored": (), "level-4": (), "level-5": ["fast"], "level-6": ["fast"]}


def stored_pair(name, **limits):
    """The released server, not started, with a second member that is empty."""
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, partitions=FORMATS[name], limits={**LIMITS, **limits}, site=False)
    with tarfile.open(f"{ROOT}/tests/released/{name}.tar.xz") as tar:
        tar.extractall(m.dir, [entry for entry in tar if entry.name.split("/")[0] in ("backenda1", "mupdate")])
    for member in m.members.values():
        member.write()
    return m


def answers(m):
    c = m.raw().login("fred")
    seen = []
    for name in (line.split('"/" ')[1] for line in must(c, 'LIST "" *') if "\\No" not in line):
        must(c, f"EXAMINE {name}")
        seen += must(c, "UID FETCH 1:* (FLAGS INTERNALDATE RFC822.SIZE EMAILID PREVIEW ENVELOPE BODYSTRUCTURE BODY.PEEK[])")
        seen += must(c, "UID SORT (SUBJECT) UTF-8 ALL") + must(c, "UID SEARCH TEXT line")
    c.close()
    return [re.sub(r" \\Recent|\\Recent ?", "", line) for line in seen]


@contextlib.contextmanager
def load(m, expected):
    """Another user receives mail, and fred's answers must stay as EXPECTED."""
    done, failures = threading.Event(), []

    def work():
        try:
            with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as lmtp:
                while not done.wait(0.05):
                    assert lmtp.deliver("s@example.org", ["busy"], b"Subject: load\r\n\r\nx\r\n")[0][0] == 250
                    assert answers(m) == expected
        except (AssertionError, OSError) as e:
            failures.append(e)
    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        done.set()
        thread.join()
    assert not failures


def pages(member):
    page = status(member)
    return list(page.get("partitions", {"default": page}).values())


def spans(member):
    """The times at which the conversion of any partition has started and stopped."""
    lines = re.findall(r"^(\S+) info driver\.conversion\.(.*)", member.text(), re.M)
    partitions = ([time for time, rest in lines if ("partition=" in rest) == is_second] for is_second in (False, True))
    return [span for times in partitions for span in zip(times[::2], times[1::2])]


def start_alone(m):
    m.mupdate.start()
    m.first.start()
    wait_for(lambda: m.imap("fred"), "it serves").logout()


@pytest.mark.slow
@pytest.mark.parametrize("name", FORMATS)
def test_conversion_under_load(name):
    m = stored_pair(name)
    master, replica = m.members.values()
    start_alone(m)
    m.create_user("busy")
    before = answers(m)
    assert status(master)["conversion"] == "waiting" and not glob.glob(f"{m.dir}/backenda1/*/journal/packs/*.pack")
    with load(m, before):
        replica.start()
        wait_for(lambda: all(page["conversion"] == "done" and not page["cleanup"] for d in (replica, master) for page in pages(d)), "both convert", 90)
    assert answers(m) == before
    assert spans(replica) and spans(master)
    assert all(a[1] <= b[0] or b[1] <= a[0] for a in spans(master) for b in spans(replica)), "one member at a time"
    for member in master, replica:
        assert metric(member, "roost_pack_bytes") > 0 and metric(member, "roost_unconverted_bytes") == 0
        run_on(member, "verify")
    wait_for(lambda: dump(master) == dump(replica), "both have the same")
    m.stop()


def test_conversion_waits_for_a_second_copy_and_resumes():
    m = stored_pair("level-4")
    master, replica = m.members.values()
    obstacle = master.values["partition-default"] + "/journal/packs"
    start_alone(m)
    before = answers(m)
    assert "not all members have run this version" in run_on(master, "compact", status=1)
    # A file in place of the directory keeps the master from finishing.
    m.expect_event("driver.compaction.failed")
    open(obstacle, "w").close()
    replica.start()
    wait_for(lambda: status(master)["conversion"] == "running", "the master has its turn")
    replica.stop()
    wait_for(lambda: status(master)["conversion_waits_because"] == "no other member is in sync", "it pauses")
    assert re.search(r"waits to convert .*: no other member is in sync", run_on(master, "status", status=None))
    master.kill()
    os.remove(obstacle)
    master.start()
    wait_for(lambda: m.imap("fred"), "it serves").logout()
    assert "no other member is in sync" in run_on(master, "compact", status=1) and metric(master, "roost_pack_bytes") == 0
    replica.start()
    wait_for(lambda: status(master)["conversion"] == "done", "it resumes")
    assert answers(m) == before
    run_on(master, "verify")
    m.stop()


def test_a_conversion_that_fails_gives_up_its_turn():
    m = stored_pair("level-4")
    master, replica = m.members.values()
    shutil.copytree(master.values["partition-default"], replica.values["partition-default"], ignore=shutil.ignore_patterns("identity"))
    m.expect_event("driver.compaction.failed")
    m.mupdate.start()
    replica.start()
    wait_for(lambda: "store.partition.opened" in replica.text(), "the replica has opened its partition")
    open(replica.values["partition-default"] + "/journal/packs", "w").close()
    master.start()
    wait_for(lambda: status(replica)["conversion_stuck"], "the replica gives up")
    wait_for(lambda: ("conversion_stuck", "backenda2") in problems(master), "the status reports it")
    wait_for(lambda: status(master)["conversion"] == "done", "the master converts")
    assert status(replica)["unconverted_bytes"] > 0
    m.stop()


def test_erasure_before_the_conversion_leaves_no_segment_out():
    """Segments are rewritten in the order of their waste, so here the newest comes first."""
    m = stored_pair("level-4", expunge_delay=0)
    start_alone(m)
    secret, c = Secret("early"), m.raw().login("bob")
    first = int(re.search(r"UIDNEXT (\d+)", must(c, "STATUS INBOX (UIDNEXT)")[0])[1])
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as lmtp:
        for message in [secret.message] + [Secret(f"other{i}").message for i in range(8)]:
            assert lmtp.deliver("s@example.org", ["bob"], message)[0][0] == 250
    for line in "SELECT INBOX", rf"UID STORE {first},{first + 3}:* +FLAGS (\Deleted)", "EXPUNGE":
        must(c, line)
    assert traces(m.first, secret.needles)
    assert "not all members have run this version" in run_on(m.first, "compact", status=1)
    assert not traces(m.first, secret.needles)
    assert "format level" in refused(c, f"STORE 1 +FLAGS ({' '.join(f'k{i}' for i in range(65))})")
    m.stop()


def test_a_released_partition_opens_on_a_full_disk_and_is_converted_when_there_is_room(small_disk):
    m = stored_pair("level-4")
    master, replica = m.members.values()
    disk = small_disk("16m")
    shutil.move(master.values["partition-default"], f"{disk}/mail")
    master.values["partition-default"] = f"{disk}/mail"
    for event in "driver.turn.refused", "driver.compaction.failed":
        m.expect_event(event)
    start_alone(m)
    before = answers(m)
    master.kill()
    leave(disk, 0)
    master.start()
    wait_for(lambda: m.imap("fred"), "it serves on its full disk").logout()
    assert answers(m) == before
    os.remove(f"{disk}/ballast")
    replica.start()
    wait_for(lambda: status(master)["conversion"] == "done", "it converts")
    assert answers(m) == before
    m.stop()
