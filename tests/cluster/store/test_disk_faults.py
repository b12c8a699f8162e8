"""A disk that loses what was not synced, or fails: what a daemon has told stays true. Each test takes away all that it may."""
import errno
import glob
import os
import pathlib
import re
import subprocess
import time

import pytest

import damage
from cluster import Cluster
from roost import ROOT, wait_for

pytestmark = [pytest.mark.disk, pytest.mark.real_time]

MESSAGE = "Subject: x\r\n\r\nbody\r\n"


def start_quiet(**options):
    """A new site and a new account cause journal entries and an erasure in the background. A disk fault that is meant for a command must not hit those."""
    def is_quiet():
        master = c.wait_in_sync()
        # The erasure removes the first entries from the journal.
        index = pathlib.Path(master.values["partition-default"], "index", "data.mdb").read_bytes()
        return all(key in index for key in (b"site/scripts", b"site/metadata", b"name/fred")) and master.status()["registry_journaled"]
    c = Cluster(["fred"], **options).start()
    version = c.frontends[0].status()["login_process"]["sealing"]["converted"]
    wait_for(lambda: all(m.status()["purge_erased"] >= version for m in c.members), "the first erasure has ended")
    wait_for(is_quiet, "the account is stored")
    return c


@pytest.fixture
def alone():
    """A server of one member, so that nobody else has what it loses."""
    c = start_quiet(members=1)
    yield c
    problems = c.stop()
    assert not problems, "\n".join([*problems, c.interleaved()])
    c.remove()


def append(c, box="INBOX"):
    """The tagged answer; "" where the connection ended without one."""
    try:
        return c.cmd(f"APPEND {box} {{{len(MESSAGE)}+}}\r\n{MESSAGE}")[1]
    except (EOFError, ConnectionResetError):
        return ""


def use_last_segment(member):
    """The first erasure can leave an empty segment, which a new one would replace. The next entry then causes a checkpoint, which syncs the directory."""
    assert append(member.imap("fred")).startswith("OK")
    wait_for(lambda: member.text().count("driver.checkpoint.made") >= 2, "the second checkpoint is written")


def start_append(member):
    c = member.imap("fred")
    c.send(f"x1 APPEND INBOX {{{len(MESSAGE)}+}}\r\n{MESSAGE}\r\n")
    return c


def seen(cluster, user="fred"):
    """UIDs and UIDVALIDITY of the INBOX, once the member serves."""
    member = cluster.members[0]

    def look():
        c = member.imap(user)
        lines, done = c.cmd("SELECT INBOX")
        if not done.startswith("OK"):
            return None
        validity = re.search(r"UIDVALIDITY (\d+)", " ".join(lines))[1]
        uids = c.cmd("UID SEARCH ALL")[0]
        c.close()
        return validity, next(u for u in uids if u.startswith("* SEARCH")).split()[2:]
    return wait_for(look, "the member serves", 30)


def test_power_lost_everywhere_right_after_the_first_start(alone):
    """The names of directories and files are as durable as what is in them."""
    c = alone.members[0].imap("fred")
    assert append(c).startswith("OK")
    before = seen(alone)
    for m in alone.machines.values():
        m.lose_power()
    for m in alone.machines.values():
        m.start()
    assert seen(alone) == before
    wait_for(lambda: alone.imap("fred").cmd("SELECT INBOX")[1].startswith("OK"), "the frontend finds it", 30)
    assert alone.members[0].run("mailbox", "check").returncode == 0


def test_what_a_killed_process_left_unsynced_is_lost_before_it_is_shown_or_never(alone):
    m = alone.members[0]
    before = seen(alone)
    m.disk.rule("sync", delay_us=3000000, match="/journal/")
    c = start_append(m)
    wait_for(lambda: damage.find(m, MESSAGE.encode()), "the entry is written")
    m.kill()
    m.disk.heal()
    c.close()
    m.start()
    shown = seen(alone)
    assert len(shown[1]) == len(before[1]) + 1, "the entry was in the file"
    m.lose_power()
    m.start()
    assert seen(alone) == shown


def test_what_a_failed_sync_left_is_written_again_before_it_is_shown(alone):
    """After EIO Linux takes the pages for written: another sync says nothing about them."""
    alone.expected.add("driver.journal.failed")
    m = alone.members[0]
    before = seen(alone)
    m.disk.rule("sync", errno.EIO, countdown=1, match="/journal/")
    c = m.imap("fred")
    assert append(c) == "", "no answer, as the outcome is not known"
    assert m.process.wait(20) == 1, "the process has failed"
    assert re.search(r"roost backend: .*journal.*sync", m.text())
    m.process = None
    m.start()
    shown = seen(alone)
    assert len(shown[1]) == len(before[1]) + 1, "the entry was in the file"
    m.lose_power()
    m.start()
    assert seen(alone) == shown


def test_a_failed_index_leaves_no_answer_rather_than_a_wrong_one(alone):
    """What cannot be shown here may be in effect elsewhere: it was durable."""
    alone.expected |= {"driver.commit.failed", "kv.access.failed"}
    m = alone.members[0]
    before = seen(alone)
    c = m.imap("fred")
    m.disk.rule("write", errno.EIO, per_million=1000000, match="/index/")
    assert append(c) == ""
    m.disk.heal()
    assert m.process.wait(20) == 1
    m.process = None
    m.start()
    assert len(seen(alone)[1]) == len(before[1]) + 1


@pytest.mark.parametrize("op", ["write", "sync", "allocate", "truncate", "open"])
def test_each_kind_of_failure_as_the_daemon_starts(alone, op):
    """It says so and ends, or it copes; and starts again when the disk is well."""
    m = alone.members[0]
    before = seen(alone)
    m.kill()
    m.disk.rule(op, errno.EIO, per_million=1000000, match="/mail/")
    m.start()
    try:
        wait_for(lambda: not m.is_up() or m.status().get("role") == "master", "it has ended or serves", 20)
        if not m.is_up():
            assert m.process.returncode == 1 and "Input/output error" in m.text(), m.tail()
    finally:
        m.disk.heal()
        alone.expected |= {"driver.journal.failed", "driver.turn.refused"}
        if m.is_up():
            m.kill()
        m.process = None
    m.start()
    assert seen(alone) == before


def test_nothing_is_written_before_a_new_segment_whose_name_could_not_be_synced(alone):
    """The name may survive a crash, and the next start would then not find later entries in the segment before it."""
    alone.expected |= {"driver.journal.failed", "driver.turn.refused", "imap.command.failed"}
    m = alone.members[0]
    use_last_segment(m)
    before = seen(alone)
    segments = f"{m.values['partition-default']}/journal/*.seg"
    count = len(glob.glob(segments))
    m.disk.rule("sync", errno.EIO, countdown=1, match="/journal$")
    c, big = m.imap("fred"), MESSAGE + ("x" * 998 + "\r\n") * 4500
    with pytest.raises((EOFError, ConnectionResetError)):
        c.cmd(f"APPEND INBOX {{{len(big)}+}}\r\n{big}")
    assert m.process.wait(20) == 1 and len(glob.glob(segments)) == count + 1
    m.process = None
    m.start()
    assert seen(alone) == before
    assert append(m.imap("fred")).startswith("OK")
    m.lose_power()
    m.start()
    assert len(seen(alone)[1]) == len(before[1]) + 1


def calls_of(path):
    with open(path) as f:
        return set(re.findall(r"(?m)^(?:static )?[a-z_ *]+\b(\w+)\(", f.read()))


def test_a_large_message_on_a_slow_disk_costs_no_master():
    """The disk takes it for longer than one that hangs may, at some megabytes each second."""
    lease_ms = 2000  # with a shorter one a busy machine changes masters by itself
    c = start_quiet(lease_ms=lease_ms)
    try:
        master = c.wait_in_sync()
        message, delay_s = b"Subject: x\r\n\r\n" + (b"x" * 78 + b"\r\n") * 400_000, 10 * lease_ms // 1000 + 1
        # The member also makes small changes of its own, for which such a delay would rightly count as a hang.
        master.disk.rule("sync", delay_us=delay_s * 1_000_000, match=".seg", min_bytes=len(message))
        began = time.monotonic()
        answers = c.lmtp().deliver("s@example.org", ["fred"], message)
        assert time.monotonic() - began >= delay_s, "the sync was not delayed"
        assert answers[0][0] == 250 and wait_for(c.master, "a master answers") is master and "driver.journal.hangs" not in master.text()
    finally:
        problems = c.stop()
    assert not problems, "\n".join(problems)
    c.remove()


def test_a_new_segment_on_a_slow_disk_costs_no_master():
    """Its file and its name need several syncs, and each of them takes longer than a lease."""
    lease_ms = 2000
    c = start_quiet(lease_ms=lease_ms, journal_segment_size="1M")
    try:
        master = c.wait_in_sync()
        use_last_segment(master)
        segments = f"{master.values['partition-default']}/journal/*.seg"
        before = len(glob.glob(segments))
        master.disk.rule("sync", delay_us=lease_ms * 1100, match="journal/new")
        answers = c.lmtp().deliver("s@example.org", ["fred"], b"Subject: x\r\n\r\n" + (b"x" * 78 + b"\r\n") * 15_000)
        assert answers[0][0] == 250 and len(glob.glob(segments)) > before
        assert wait_for(c.master, "a master answers") is master and "driver.serving.ended" not in master.text()
    finally:
        problems = c.stop()
    assert not problems, "\n".join(problems)
    c.remove()


def test_the_shim_knows_every_call_that_changes_files():
    """A new one in src would bypass it. (sync_file_range() makes nothing durable.)"""
    known = calls_of(os.path.join(ROOT, "tests/lib/disk_shim.c"))
    dangerous = {"openat", "creat", "pwrite", "pwritev2", "truncate", "copy_file_range", "sendfile", "splice", "renameat", "renameat2", "link",
                 "linkat", "symlink", "unlinkat", "rmdir", "mkdirat", "msync", "syncfs", "fopen", "mknod"}
    roost = os.environ.get("ROOST", os.path.join(ROOT, "build/src/roost"))
    # The verbs' own files (an export, the state of an import) are no partition's.
    layers = [a for a in glob.glob(os.path.dirname(os.path.realpath(roost)) + "/libroost_*.a") if not os.path.basename(a).startswith("libroost_cli")]
    undefined = subprocess.run(["nm", "--undefined-only", *layers], capture_output=True, text=True, check=True).stdout
    names = set(re.findall(r"(?m) U (\w+?)(?:64)?$", undefined))
    assert "fdatasync" in names
    sources = {os.path.basename(path): pathlib.Path(path).read_text() for path in glob.glob(ROOT + "/src/**/*.c", recursive=True) if "/cli/" not in path}
    # Archives and the cluster's backups are no partition's either. Only they are changed through descriptors of directories.
    assert {name for name, text in sources.items() if re.search(r"\b(link|rename|mkdir)at\(", text)} == {"object_directory.c"}
    del sources["object_directory.c"]
    # The only links are in the cache of attachments' texts, and in the scratch directory from which a backup is read.
    assert {name for name, text in sources.items() if re.search(r"\b(sym)?link\(", text)} == {"text_cache.c", "backup_packs.c"}
    # openat() is used only to list directories.
    assert {("O_RDONLY | O_DIRECTORY" in line) for text in sources.values() for line in re.findall(r"\bopenat\(.*", text)} == {True}
    known |= {"link", "symlink", "openat", "linkat", "renameat", "mkdirat"}
    assert not (names & dangerous) - known, (names & dangerous) - known
