"""Reading archived mail through a frontend: the number of requests, and what clients see while the bucket fails.

Each test reads a folder that no other test reads, so its mail is not in the cache.
"""
import re
from contextlib import contextmanager

import pytest

from archiving import ArchiveWorld
from imap_commands import fetch, literal, messages, must, refused
from imap_urls import generate, rump
from local import Lmtp
from managesieve import install
from pop3 import Pop3
from roost import metric, reload, status, wait_for
from s3 import reads_mail
from tools import run

MEGABYTE = 1 << 20
FOLDERS = {"One": (4, 1_200_000), "Forwards": (60, 50_000), "Backwards": (100, 50_000), "Down": (3, 0), "Hang": (2, 0), "Seen": (520, 0),
           "Search": (520, 0), "Events": (1, 0), "Once": (1, 0), "Copy": (3, 300_000), "Unread": (12, 1_200_000), "Failover": (5, 1_200_000)}


@pytest.fixture(name="world", scope="module")
def archived_world():
    with ArchiveWorld(partitions=("two",), sieve=True, s3_timeout_s=60) as w:
        for folder, (count, attachment) in FOLDERS.items():
            w.add("fred", count, folder, attachment=attachment)
        w.add("fred", 1, "Down", attachment=1_200_000)
        w.add("fred", 1, "Down", old=False)
        w.add("bob", 1)
        w.add("bob", 1, attachment=300_000)
        w.add("cleo", 2)
        w.add("ann", 60, attachment=50_000)
        w.run("admin", "CREATE far backendb", "CREATE near backenda!two", "SETACL far fred lrswi", "SETACL near fred lrswi")
        w.compact()
        yield w


@pytest.fixture(name="w")
def world_without_requests(world):
    world.s3.requests.clear()
    return world


@pytest.fixture(name="c")
def fred(w):
    c = w.at("fred")
    yield c
    c.close()


def reads(w):
    return [r for r in w.s3.requests if r.method == "GET" and "/mail/" in r.key and reads_mail(r)]


def disturb_next_read(w, fault):
    """Members may still be verifying the objects that other tests have damaged."""
    return w.s3.inject(fault, "GET", "/mail/", only_mail=True)


@contextmanager
def failing(w, fault):
    intact = {key: w.s3.objects[key] for key in w.objects()}
    if fault == "missing":
        for key in intact:
            del w.s3.objects[key]
    elif fault == "changed":
        w.s3.objects.update({key: content[::-1] for key, content in intact.items()})
    else:
        w.s3.fault = fault
    try:
        yield
    finally:
        w.s3.objects.update(intact)
        w.s3.fault = None


def search(c, keys):
    return [int(n) for line in must(c, "SEARCH " + keys) if line.startswith("* SEARCH") for n in line.split()[2:]]


def word_of(text):
    return max(re.findall(rb"\w+", text[300:900]), key=len).decode()


def test_one_message_takes_one_request(w, c):
    must(c, "SELECT One")
    text = w.mail["fred"]["One"][1]
    assert fetch(c, "BODY[]", 2) == text == fetch(c, "BODY[]", 2)
    assert len(reads(w)) == 1 and reads(w)[0].size < len(text)
    assert b"Subject" in fetch(c, "BODY.PEEK[HEADER]", 4)
    assert len(reads(w)) == 2 and reads(w)[1].size < 140_000
    assert all(metric(w.roles()[0], f"roost_archive_cache_{name}") > 0 for name in ("hits_total", "misses_total", "bytes"))


@pytest.mark.parametrize("way", ["Forwards", "Backwards", "POP3"])
def test_a_download_takes_at_most_a_request_per_megabyte(w, c, way):
    texts = w.mail["ann"]["INBOX"] if way == "POP3" else w.mail["fred"][way]
    if way == "POP3":
        p = Pop3(w.front.pop3, "ann")
        assert [p.many(f"RETR {n + 1}") for n in range(len(texts))] == texts
        p.close()
    elif way == "Forwards":
        must(c, "SELECT Forwards")
        assert fetch(c, "BODY.PEEK[]", "1:*") == b"".join(texts)
    else:
        must(c, "SELECT Backwards")
        assert [fetch(c, "BODY.PEEK[]", n) for n in range(len(texts), 0, -1)] == texts[::-1]
    assert 0 < len(reads(w)) <= sum(map(len, texts)) / MEGABYTE


def test_each_response_reports_that_its_message_is_seen(c):
    must(c, "SELECT Seen")
    assert sum(r"\Seen" in line and "BODY[TEXT]" in line for line in must(c, "FETCH 1:* BODY[TEXT]")) == 520
    assert search(c, "UNSEEN") == []


def test_no_message_is_sent_without_being_seen(w, c):
    must(c, "SELECT Once")
    disturb_next_read(w, "denied")
    assert refused(c, "FETCH 1 BODY[]").startswith("NO [UNAVAILABLE]") and search(c, "UNSEEN") == [1]
    assert fetch(c, "BODY[]", 1) == w.mail["fred"]["Once"][0] and search(c, "UNSEEN") == []


def test_summaries_need_no_archive(w, c):
    with failing(w, "denied"):
        for command in ("SELECT Down", "FETCH 1:* (FLAGS ENVELOPE BODYSTRUCTURE PREVIEW EMAILID BODY.PEEK[HEADER.FIELDS (Subject From)])",
                        "SORT (SUBJECT DATE FROM) UTF-8 ALL", "THREAD REFERENCES UTF-8 ALL", "SEARCH FUZZY SUBJECT number", "CREATE Copies",
                        "COPY 1:* Copies"):
            must(c, command)
        assert search(c, "TEXT number SINCE 1-Jan-2021") == [5]
        p = Pop3(w.front.pop3, "bob")
        assert p.ok("STAT") and p.ok("LIST 1") and len(p.rows("LIST")) == len(p.rows("UIDL")) == 2
        p.close()
    assert not reads(w)


@pytest.mark.parametrize("fault", ["denied", "missing", "changed"])
def test_archived_mail_gets_a_temporary_error(w, c, fault):
    must(c, "SELECT Down")
    url, = generate(c, rump(what="/Down/;UID=4"))
    p = Pop3(w.front.pop3, "bob")
    with failing(w, fault):
        for command in ("FETCH 1 BODY[]", "FETCH 4 BODY[]", "FETCH 4 BODY.PEEK[]", "FETCH 4 BINARY[2]", "FETCH 4 BINARY.SIZE[2]", "SEARCH TEXT number",
                        "SEARCH 4 TEXT number", f'URLFETCH "{url}"', 'APPEND INBOX CATENATE (URL "/Down/;UID=1")',
                        'APPEND "Shared Folders/far" CATENATE (URL "/Down/;UID=1")', 'MOVE 1:* "Shared Folders/far"', 'MOVE 1:* "Shared Folders/near"'):
            assert refused(c, command).startswith("NO [UNAVAILABLE]"), command
        lines, done = c.cmd("FETCH 1:* BODY[]")
        assert done.startswith("NO [UNAVAILABLE]") and [line.split()[1] for line in lines if "BODY[]" in line] == ["5"]
        for command in ("RETR 1", "RETR 2", "TOP 2 0"):
            p.err(command, "SYS/TEMP")
        p.ok("NOOP")
    assert search(c, "UNSEEN") == [1, 2, 3, 4]
    p.close()


def test_an_export_is_complete_or_fails(w, tmp_path):
    with failing(w, "denied"):
        w.admin("export", "cleo", "--maildir", tmp_path / "failed", status=1)
    assert (tmp_path / "failed" / "INCOMPLETE").exists()
    w.admin("export", "cleo", "--maildir", tmp_path / "mail")
    assert len(list(tmp_path.glob("mail/[cn][ue][rw]/*"))) == 2


def test_watchers_learn_what_is_known(w, c):
    for command in ("CREATE Watched", "SELECT Watched", "SEARCH RETURN (UPDATE) TEXT number",
                    "NOTIFY SET (SELECTED (MessageNew (UID ENVELOPE BODY.PEEK[]) MessageExpunge))"):
        must(c, command)
    with failing(w, "denied"):
        w.run("fred", "SELECT Down", "COPY 1 Watched")
        news = ""
        while "NOUPDATE" not in news or "ENVELOPE" not in news:
            news += c.line() or pytest.fail(news)
    assert "BODY[]" not in news


def test_a_sieve_event_waits_for_the_archive(w, c):
    install(w.front.sieve, "fred", 'require ["imap4flags", "imapsieve"]; addflag "handled";', "events")
    for command in ("CREATE Filtered", 'SETMETADATA Filtered (/shared/imapsieve/script "events")', "SELECT Events"):
        must(c, command)
    with failing(w, "denied"):
        must(c, "COPY 1 Filtered")
        wait_for(lambda: reads(w), "the script needs the message")
    must(c, "SELECT Filtered")
    wait_for(lambda: search(c, "KEYWORD handled"), "the script runs")


def test_copies_to_other_partitions_and_servers(w, c):
    for target in ('"Shared Folders/near"', '"Shared Folders/far"'):
        for command in ("SELECT Copy", f"COPY 1:* {target}", f"SELECT {target}"):
            must(c, command)
        assert fetch(c, "BODY.PEEK[]", "1:*") == b"".join(w.mail["fred"]["Copy"])


def test_a_hanging_bucket_delays_no_recent_mail(w, c):
    waiting = [w.at("fred") for _ in range(12)]
    held = disturb_next_read(w, "hold")
    for other in waiting:
        must(other, "EXAMINE Hang")
        other.send("a FETCH 1 BODY[]\r\n")
    held.wait()
    waiting.pop().close()
    assert Lmtp(f"127.0.0.1:{w.front.lmtp}").deliver("a@example.org", ["fred"], b"Subject: new\r\n\r\nnew\r\n")[0][0] == 250
    must(c, b"APPEND INBOX " + literal(w.mail["fred"]["One"][0]))
    count = messages(c)
    must(c, "SELECT INBOX")
    assert fetch(c, "BODY[]", count) == w.mail["fred"]["One"][0] and search(c, "TEXT number") == [count]
    assert all(other.is_unanswered() for other in waiting)
    held.release()
    for other in waiting:
        assert other.until("a")[1].startswith("OK")
        other.close()
    assert len(reads(w)) == 1


def test_copies_keep_their_index_and_a_rebuilt_one_waits_for_a_search(w, c):
    master, _ = w.roles()

    def uses_of_archive():
        before = metric(master, "roost_archive_cache_hits_total")
        assert search(c, "BODY " + word_of(w.mail["fred"]["Search"][510])) == [511]
        return metric(master, "roost_archive_cache_hits_total") - before

    for command in ("CREATE Searched", "SELECT Search", "COPY 1:* Searched", "SELECT Searched"):
        must(c, command)
    wait_for(lambda: all(status(member)["search_lag"] == 0 for member in w.pair), "the indexers have seen the copies")
    assert not reads(w) and uses_of_archive() < 10
    w.s3.requests.clear()
    built = master.text().count("search.index.current")
    run("reindex", "-C", master.config)
    wait_for(lambda: status(master) and master.text().count("search.index.current") >= built + 2, "both partitions have a new index")
    assert not reads(w)
    assert uses_of_archive() > 500
    wait_for(lambda: uses_of_archive() < 10, "the copies are indexed", pause=0.3)


def test_a_failover_in_the_middle_of_a_download(w, c):
    w.add("fred", 1, "Mixed", old=False)
    for command in ("SELECT Failover", "COPY 1:* Mixed", "SELECT Mixed"):
        must(c, command)
    held = disturb_next_read(w, "hold")
    c.send("a FETCH 1:* BODY.PEEK[]\r\nb LOGOUT\r\n")
    held.wait()
    w.fail_over()
    answer = c.f.read()
    held.release()
    assert b"\r\na OK" in answer and all(answer.count(text) == 1 for text in w.mail["fred"]["Mixed"] + w.mail["fred"]["Failover"])


def test_a_client_that_never_reads_holds_no_cache(w, c):
    master, _ = w.roles()
    reload(master, archive_cache_size=0)
    must(c, "SELECT Unread")
    c.send("a FETCH 1:* (BODY.PEEK[] BODY.PEEK[TEXT] BODY.PEEK[2] BINARY.PEEK[2])\r\n" * 20)
    wait_for(lambda: reads(w), "the download begins")
    wait_for(lambda: metric(master, "roost_archive_cache_bytes") == 0, "the cache is empty", pause=0.2)
    assert sum(r.size for r in reads(w)) < sum(map(len, w.mail["fred"]["Unread"]))
    w.check("bob")
