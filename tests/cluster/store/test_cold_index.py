"""With none of a pair's files in memory, commands give the right answers, and neither an event loop nor a writer waits for the disk."""
import contextlib
import os
import pathlib
import re
import subprocess
import time

import pytest

import cold_cache
from imap_commands import literal, must
from local import Lmtp
from managesieve import ManageSieve, install
from pop3 import Pop3
from roost import ROOST, Murder, metric, status, wait_for

pytestmark = [pytest.mark.optimized, pytest.mark.disk, pytest.mark.real_time]

USERS = [f"user{i:02}" for i in range(12)]
ROUNDS, BATCH = 4, 100
MESSAGES = ROUNDS * BATCH
REMEMBERED_S = 0.15  # a member trusts that a page is in memory for up to 0.13 s after it has checked
SCRIPT = 'require ["fileinto"]; if header :contains "subject" "file" { fileinto "Folder07"; }'


def message(number):
    return b"From: sender%d@example.org\r\nSubject: number %d\r\nMessage-ID: <%d@x>\r\n\r\nneedle%d\r\n" % ((number,) * 4)


def is_loop(task):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return (task / "comm").read_text().startswith(("loop-", "writer"))
    return False


def fill(site):
    """The users get their mail in turns, so that the pages of one mailbox are scattered."""
    admin = site.at("admin")
    for user in USERS:
        must(admin, f"CREATE user/{user}")
        must(admin, f"SETQUOTA user/{user} (STORAGE 100000)")
    sessions = [site.at(user) for user in USERS]
    for c in sessions:
        for i in range(10):
            must(c, f"CREATE Folder{i:02}")
            must(c, f"SUBSCRIBE Folder{i:02}")
            must(c, f'SETMETADATA Folder{i:02} (/private/comment "{"x" * 900}")')
    for at in range(0, MESSAGES, BATCH):
        for c in sessions:
            must(c, b"APPEND INBOX " + b" ".join(literal(message(at + i + 1)) for i in range(BATCH)))
    install(site.front.sieve, USERS[1], SCRIPT)


def master_lsn(site):
    return status(site.first)["lsn"]


def select(site, c):
    """Also waits until the claim of recent messages is stored, which can take a second and relies on pages that SELECT has read."""
    lsn = master_lsn(site)
    lines = must(c, "SELECT INBOX")
    wait_for(lambda: "* 0 RECENT" in lines or master_lsn(site) > lsn, "the claim is stored")
    return lines


def wait_for_replica(site):
    wait_for(lambda: len({status(d)[key] for d in site.members.values() for key in ("lsn", "applied")}) == 1, "the replica has applied everything")


def evict(site):
    """Returns whether most of the master's index has left the memory, with no commit meanwhile that could have moved its roots."""
    wait_for_replica(site)
    before = master_lsn(site), disk_waits(site)
    time.sleep(REMEMBERED_S)
    for d in site.members.values():
        top = pathlib.Path(d.values["configdirectory"])
        files = [str(path) for path in top.rglob("*") if path.is_file()]
        for _, fd in cold_cache.open_cached(files):
            os.fdatasync(fd)
        cold_cache.page_out(d.process.pid, top)
        cold_cache.evict(files)
    index = pathlib.Path(site.first.values["partition-default"], "index", "data.mdb")
    left = sum(len(pages) for pages in cold_cache.cached([str(index)]).get(str(index), []))
    time.sleep(REMEMBERED_S)
    return left * 4096 < index.stat().st_size / 2 and (master_lsn(site), disk_waits(site)) == before


def disk_waits(site):
    return [metric(d, "roost_loop_disk_waits_total") for d in site.members.values()]


def disk_reads(site):
    """The bytes that each member's loops and writer have read from the disk."""
    return [sum(int(re.search(r"(?m)^read_bytes: (\d+)", (task / "io").read_text())[1]) for task in tasks) for tasks in site.tasks]


def cold(site, action):
    cold_cache.load_code(site.first.process.pid)
    wait_for(lambda: evict(site), "the index is evicted")
    waits, reads = disk_waits(site), disk_reads(site)
    result = action()
    wait_for_replica(site)
    # The kernel also counts a major fault if another thread holds the page's lock, as the flusher does while it writes.
    for i, member in enumerate(site.members.values()):
        assert disk_waits(site)[i] == waits[i] or disk_reads(site)[i] == reads[i], member.name
    return result


@pytest.fixture(name="site", scope="module")
def filled_site():
    site = Murder(users=USERS + ["fred"], backends={"backenda": ["backenda1", "backenda2"]}, loops=1, notes_logins=True, sieve=True,
                  limits={"log_level": "info", "verify_rate": 0})
    site.start_pair()
    site.front = site.add_frontend({"log_level": "info"})
    site.tasks = [[task for task in pathlib.Path(f"/proc/{d.process.pid}/task").iterdir() if is_loop(task)] for d in site.members.values()]
    fill(site)
    wait_for(lambda: status(site.first).get("search_texts", 0) >= len(USERS) * MESSAGES, "the indexer is idle", 120)
    try:
        if not any(evict(site) for _ in range(6)):
            pytest.skip("this file system keeps its files in memory")
    except PermissionError:
        pytest.skip("evicting another process's pages needs CAP_SYS_NICE")
    else:
        yield site
    finally:
        site.stop()


def test_login_and_select(site):
    c = cold(site, lambda: site.at(USERS[2]))
    assert f"* {MESSAGES} EXISTS" in cold(site, lambda: select(site, c))
    must(c, "ENABLE QRESYNC")
    must(c, "STORE 7,300 +FLAGS (\\Flagged)")
    valid = re.search(r"UIDVALIDITY (\d+)", " ".join(must(c, "SELECT INBOX")))[1]
    assert sum(" FETCH " in line for line in cold(site, lambda: must(c, f"SELECT INBOX (QRESYNC ({valid} 1))"))) == MESSAGES


@pytest.mark.parametrize("command, pattern, count", [
    ("NOOP", ".", 0),
    ("STATUS Folder03 (MESSAGES RECENT UNSEEN)", "MESSAGES 0", 1),
    ('LIST "" * RETURN (SUBSCRIBED STATUS (MESSAGES))', r"\\Subscribed", 10),
    ("GETQUOTAROOT Folder01", "STORAGE", 1),
    ("GETMETADATA Folder05 /private/comment", "xxx", 1),
    ("FETCH 1:* (FLAGS ENVELOPE)", '"number ', MESSAGES),
    ("FETCH 9,222 (BODY[TEXT])", "needle(9|222)$", 2),
    ("SEARCH BODY needle333", r"SEARCH 333$", 1),
    ("SEARCH SUBJECT number UID 400", r"SEARCH 400$", 1),
    ("SORT (SUBJECT) UTF-8 ALL", r"SORT 1 10 100 101 ", 1),
    ("THREAD REFERENCES UTF-8 ALL", r"\(400\)", 1),
    ("ESEARCH IN (personal) RETURN (COUNT) FROM sender77@", "COUNT 1$", 1),
    ("STORE 1:* +FLAGS (\\Answered)", "Answered", MESSAGES),
    ("COPY 5,150:160 Folder02", ".", 0),
    ("MOVE 390 Folder04", "390 EXPUNGE", 1),
    (b"APPEND Folder06 " + literal(message(0)), ".", 0),
    ("CREATE Folder03/New", ".", 0),
    ("RENAME Folder08 Other", ".", 0),
    ("DELETE Folder02", ".", 0),
], ids=lambda value: str(value)[:20])
def test_imap_command(site, command, pattern, count):
    c = site.at(USERS[5])
    select(site, c)
    lines = cold(site, lambda: must(c, command))
    assert sum(bool(re.search(pattern, line)) for line in lines) == count, lines[:5]


def test_expunge_reaches_an_idling_session(site):
    c, idler = site.at(USERS[7]), site.at(USERS[7])
    select(site, c)
    must(c, "STORE 3,250 +FLAGS (\\Deleted)")
    must(idler, "SELECT INBOX")
    idler.send("i IDLE\r\n")
    assert idler.line().startswith("+")
    assert cold(site, lambda: (must(c, "EXPUNGE"), idler.line()))[1] == "* 250 EXPUNGE"


def test_pipelined_appends_keep_their_order(site):
    """Only the first needs a mailbox that is not in memory when they arrive."""
    c = site.at(USERS[8])

    def append():
        must(c, "STATUS Folder00 (MESSAGES)")
        c.send(b"".join(b"a%d APPEND %s %s\r\n" % (i, b"INBOX" if i % 3 == 0 else b"Folder00", literal(message(i))) for i in range(9)))
        return [int(re.search(r"APPENDUID \d+ (\d+)", c.until(f"a{i}")[1])[1]) for i in range(9)]
    assert cold(site, append) == [MESSAGES + 1, 1, 2, MESSAGES + 2, 3, 4, MESSAGES + 3, 5, 6]


def test_delivery(site):
    lmtp = Lmtp(f"127.0.0.1:{site.front.lmtp}")
    replies = cold(site, lambda: lmtp.deliver("a@example.org", [USERS[1], USERS[9], USERS[10] + "+Folder01"], b"Subject: file\r\n\r\ntext\r\n"))
    assert [code for code, _ in replies] == [250] * 3
    assert "MESSAGES 1" in must(site.at(USERS[1]), "STATUS Folder07 (MESSAGES)")[0]


def test_pop3(site):
    c = cold(site, lambda: Pop3(site.front.pop3, USERS[11]))
    assert cold(site, lambda: c.ok("STAT")).split()[0] == str(MESSAGES)
    assert len(cold(site, lambda: c.rows("UIDL"))) == MESSAGES
    assert b"needle200" in cold(site, lambda: c.many("RETR 200"))
    cold(site, lambda: (c.ok("DELE 200"), c.ok("QUIT")))


def test_managesieve(site):
    c = cold(site, lambda: ManageSieve(site.front.sieve, USERS[1]))
    assert "Folder07" in str(cold(site, lambda: c.get("main")))


def test_large_change_with_many_free_pages(site):
    """A dump that nobody reads keeps the replica from reusing pages, so its list of free pages outgrows the locked root."""
    c = site.at(USERS[3])
    select(site, c)
    with subprocess.Popen([ROOST, "dump", "-C", site.members["backenda2"].config], stdout=subprocess.PIPE) as dump:
        assert dump.stdout.read(1)
        for uid in range(1, 51):
            must(c, f"STORE {uid} +FLAGS.SILENT (\\Flagged)")
            wait_for_replica(site)
        dump.stdout.read()
    assert len(cold(site, lambda: must(c, "STORE 1:* +FLAGS (\\Draft)"))) == MESSAGES
