"""A thousand keywords in one mailbox survive a failover, moves, an undelete and a restore, and unused ones are freed."""
import os
import re

import pytest

from imap_commands import append, must, ok, refused
from managesieve import ManageSieve
from restoring import World, count_of, master
from roost import wait_for
from tools import dump, roost, run

LIMIT = 1024


@pytest.fixture(scope="module", name="w")
def world():
    w = World(sieve=True, partitions=("two",), journal_segment_size="256K")
    yield w
    w.m.stop()


def tags(first, end, prefix="tag"):
    return {f"{prefix}{i}" for i in range(first, end)}


def listed(keywords):
    return f"({' '.join(sorted(keywords))})"


def keywords_in(lines, response):
    """Without the system flags, of each line that has RESPONSE."""
    found = [re.search(response + r" \(([^)]*)\)", line) for line in lines]
    return [{word for word in m[1].split() if word[0] != "\\" or word == "\\*"} for m in found if m]


def keywords_of(c, box):
    must(c, f"EXAMINE {box}")
    found = keywords_in(must(c, "FETCH 1:* FLAGS"), r"FETCH \(FLAGS")
    must(c, "UNSELECT")
    return found


def fill(c, box, messages):
    must(c, f"CREATE {box}")
    for number, keywords in enumerate(messages):
        text = f"Subject: {number}\r\n\r\n"
        must(c, f"APPEND {box} {listed(keywords)} {{{len(text)}+}}\r\n{text}")


def test_keywords_follow_their_messages(w):
    c = w.at("fred")
    messages = [tags(0, 1000), {"tag3"}, {"tag5", "tag999"}, set(), tags(900, 1010)]
    fill(c, "Tags", messages)
    must(c, "SELECT Tags")
    assert must(c, "SEARCH KEYWORD TAG999 UNKEYWORD tag0") == ["* SEARCH 3 5"]
    assert must(c, "SORT (REVERSE SUBJECT) UTF-8 KEYWORD tag5") == ["* SORT 3 1"]
    for box, place in ("Near", "backenda"), ("Across", "backenda!two"), ("Far", "backendb"):
        must(w.admin, f"CREATE user/fred/{box} {place}")
        must(c, "SELECT Tags")
        wait_for(lambda box=box: c.cmd(f"COPY 3,5 {box}")[1].startswith("OK"), "the folder is known")
        must(c, f"COPY 1:2 {box}")
        assert keywords_of(c, box) == [messages[i] for i in (2, 4, 0, 1)]
        must(c, f"DELETE {box}")

    backup = os.path.join(w.m.dir, "backup")
    os.mkdir(backup)
    run("backup", backup, "-C", master(w).config)
    fill(c, "Deleted", messages)
    for command in "DELETE Deleted", "SELECT Tags", r"STORE 5 +FLAGS (\Deleted)", "CLOSE":
        must(c, command)
    for place in "backendb", "backenda":
        roost("user", "move", "fred", place, "-C", w.config)
        assert keywords_of(c, "Tags") == messages[:4]
    w.undelete("user.fred.Tags", "--messages")
    w.undelete("user.fred.Deleted")
    assert count_of(c, "Deleted") == "5" and keywords_of(c, "Tags") == keywords_of(c, "Deleted") == messages
    for box in "Tags", "Deleted":  # a restore skips messages that another folder still has
        must(c, f"DELETE {box}")
    run("restore", "--from", backup, "--user", "fred", "-C", w.config)
    assert count_of(c, "Tags") == "5" and keywords_of(c, "Tags") == messages


def test_a_session_learns_of_a_reused_slot_after_a_failover(w):
    c, watcher = w.at("fred"), w.at("fred")
    fill(c, "Full", [tags(0, LIMIT)])
    assert keywords_in(must(watcher, "SELECT Full"), "PERMANENTFLAGS") == [tags(0, LIMIT)]
    must(c, "SELECT Full")
    assert "imap_max_keywords = 1024" in refused(c, "STORE 1 +FLAGS (new)")
    must(c, "STORE 1 -FLAGS.SILENT (tag3 tag500)")
    assert "\\*" in keywords_in(must(c, "SELECT Full"), "PERMANENTFLAGS")[0]
    must(c, "STORE 1 +FLAGS.SILENT (new newer)")
    old = master(w)
    old.kill()
    expected = tags(0, LIMIT) - {"tag3", "tag500"} | {"new", "newer"}
    lines = must(watcher, "NOOP")
    assert keywords_in(lines, "FLAGS") == [expected] * 3, [line[:40] for line in lines]
    assert lines[0].startswith("* FLAGS") and not must(watcher, "NOOP")
    old.start()

    # The new master frees names in the background, because the mailbox is close to its limit.
    must(c, "STORE 1 FLAGS.SILENT (new tag1000)")
    wait_for(lambda: keywords_in(must(watcher, "NOOP"), "PERMANENTFLAGS") == [{"new", "tag1000", "\\*"}], "the unused keywords are freed")
    master(w)
    wait_for(lambda: dump(w.m.members["backenda1"]) == dump(w.m.members["backenda2"]), "the members agree")
    full = dump(old).split("user.fred.Full")[1].split("\nmailbox ")[0]
    assert "tag1000" in full and "tag999" not in full


def test_concurrent_stores_cross_the_end_of_a_segment(w):
    """Each STORE adds 64 combinations of 900 keywords, which is more than the writer has reserved journal for."""
    clients = [w.at("bob") for _ in range(8)]
    messages = [{f"own{i}"} for i in range(64)]
    fill(clients[0], "Many", messages)
    for c in clients:
        must(c, "SELECT Many")
    must(clients[0], f"STORE 1:* +FLAGS.SILENT {listed(tags(0, 900))}")
    for i, c in enumerate(clients):
        c.send(f"a STORE 1:* +FLAGS.SILENT (tag{900 + i})\r\n")
    for c in clients:
        ok(c.until("a"))
    assert keywords_of(clients[0], "Many") == [own | tags(0, 908) for own in messages]


def test_events_and_a_renamed_inbox(w):
    scripts = ManageSieve(w.front.sieve, "bob")
    scripts.put("events", 'require ["imapsieve", "environment", "imap4flags", "variables"];'
                'if allof (environment :is "imap.changedflags" "tag90", hasflag "tag80") { addflag "noticed"; }')
    scripts.close()
    c = w.at("bob")
    append(c, "INBOX", "one")
    for command in "SELECT INBOX", f"STORE 1 FLAGS {listed(tags(0, 100))}", 'SETMETADATA INBOX (/shared/imapsieve/script "events")', \
            "STORE 1 -FLAGS (tag90)":
        must(c, command)
    expected = [tags(0, 100) - {"tag90"} | {"noticed"}]
    wait_for(lambda: keywords_of(c, "INBOX") == expected, "the script has run")
    must(c, "RENAME INBOX Old")
    assert keywords_of(c, "Old") == expected
