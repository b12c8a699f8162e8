"""What a search and the indexer read: no message for a word, few for a part of the hits, and none after a move."""
import pathlib
import random
import re

import pytest

from imap_commands import ok
from roost import Murder, status, wait_for
from tools import roost

COUNT, SIZE = 120, 40_000


def message(number):
    """Its size is mostly an attachment, so that a read of it is obvious beside those of the index."""
    words = f"every number{number}end " + ("rare words" if number % 10 == 0 else "other") + " Äpfel 東京"
    filler = random.Random(number).randbytes(SIZE // 2).hex("\n", 38).replace("\n", " \r\n")  # no run of base64, which is packed apart
    return (f"Subject: test {number}\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Type: text/plain; charset=utf-8\r\n\r\n"
            f"{words}\r\n--b\r\nContent-Type: image/png\r\n\r\n{filler}\r\n--b--\r\n").encode()


def bytes_read(m, thread=None):
    """By the backend, or by one of its threads."""
    path = pathlib.Path(f"/proc/{m.first.process.pid}")
    if thread:
        path, = (task for task in path.glob("task/*") if (task / "comm").read_text().strip() == thread)
    return int(re.search(r"rchar: (\d+)", (path / "io").read_text())[1])


def summary_packs(m):
    return pathlib.Path(m.first.values["partition-default"]).glob("journal/packs/*.sum")


def wait_indexed(m, texts):
    wait_for(lambda: (s := status(m.first))["search_lag"] == 0 and s["search_texts"] == texts, "the mail is indexed")


@pytest.fixture(name="filled")
def filled_mailbox():
    m = Murder(users=["fred"], site=False, limits={"verify_rate": "0"}).start()
    m.create_user("fred")
    c = m.raw().login("fred")
    for number in range(1, COUNT + 1):
        c.send(b"a APPEND INBOX {%d+}\r\n%s\r\n" % (len(message(number)), message(number)))
        ok(c.until("a"))
    wait_indexed(m, COUNT)
    ok(c.cmd("SELECT INBOX"))
    yield m, c
    c.close()
    m.stop()


def search(m, c, command):
    """The answer's last item, and how many messages' worth of bytes it has cost."""
    before = bytes_read(m)
    c.send(f"s {command}\r\n".encode())
    line, = (line for line in ok(c.until("s")) if "SEARCH" in line)
    return line.split(None, 2)[2].rpartition('") ')[2], (bytes_read(m) - before) // SIZE


def literal(text):
    return f"{{{len(text.encode())}+}}\r\n{text}"


@pytest.mark.smoke
def test_a_word_costs_no_read_of_its_messages(filled):
    for key, count in ("every", COUNT), ("AR", COUNT // 10), ("mber77en", 1), ("äpf", COUNT), ("京", COUNT), ("apfel", 0), ("都", 0):
        answer, reads = search(*filled, f"SEARCH RETURN (COUNT) CHARSET UTF-8 BODY {literal(key)}")
        assert answer == f"COUNT {count}" and reads < 3, key
    answer, reads = search(*filled, 'SEARCH RETURN (COUNT) BODY "rare words"')
    assert answer == f"COUNT {COUNT // 10}" and COUNT // 10 <= reads < COUNT // 5


def test_a_search_stops_when_its_part_is_complete(filled):
    for options, expected in (("PARTIAL 1:5", "PARTIAL (1:5 1:5)"), ("PARTIAL -2:-5", f"PARTIAL (-2:-5 {COUNT - 4}:{COUNT - 1})"),
                              ("MIN", "MIN 1"), ("MAX", f"MAX {COUNT}")):
        answer, reads = search(*filled, f'SEARCH RETURN ({options}) BODY "every number"')
        assert answer == expected and reads < 10, options
    assert search(*filled, 'SEARCH RETURN (PARTIAL -1:-4) BODY "rare words"')[0] == "PARTIAL (-1:-4 90,100,110,120)"
    assert search(*filled, 'SEARCH RETURN (PARTIAL -11:-40) BODY "rare words"')[0] == "PARTIAL (-11:-40 10,20)"
    assert search(*filled, "SEARCH RETURN (PARTIAL -1:-9) 5:33 BODY rare")[0] == "PARTIAL (-1:-9 10,20,30)"


def test_moved_and_copied_mail_is_not_read_again(filled):
    m, c = filled
    before = bytes_read(m, "indexer")
    for command in "CREATE Moved", "CREATE Copied", "MOVE 1:* Moved":
        ok(c.cmd(command))
    wait_indexed(m, COUNT)
    for command in "SELECT Moved", "COPY 41:* Copied", "SELECT Copied":
        ok(c.cmd(command))
    wait_indexed(m, 2 * COUNT - 40)
    assert bytes_read(m, "indexer") - before < COUNT * SIZE // 10
    assert search(m, c, "SEARCH BODY number77end")[0] == "37"
    answer, reads = search(m, c, "SEARCH RETURN (COUNT) BODY rare")
    assert answer == "COUNT 8" and reads < 3


def test_the_summaries_of_moved_mail_are_made_without_reading_it(filled):
    m, c = filled
    items = "FETCH 1:* (BODYSTRUCTURE ENVELOPE EMAILID RFC822.SIZE)"
    listed = ok(c.cmd(items))
    roost("compact", m.first)
    m.first.stop()  # which empties the cache of blocks
    m.first.start()
    m.wait_until_ready()
    c = m.raw().login("fred")
    before, read = set(summary_packs(m)), bytes_read(m, "maintenance")
    for command in "SELECT INBOX", "CREATE Moved", "MOVE 1:* Moved", "SELECT Moved":
        ok(c.cmd(command))
    wait_for(lambda: set(summary_packs(m)) - before, "the new folder has summaries")
    assert bytes_read(m, "maintenance") - read < COUNT * SIZE // 10
    assert ok(c.cmd(items)) == listed
    c.close()


def test_a_large_copy_keeps_the_words_of_each_message(filled):
    """The indexer lists 500 messages at a time, so the second list continues within a block of the source."""
    m, c = filled
    texts = [b"Subject: small\r\n\r\nevery kind%dend own%dend\r\n" % (number % 7, number) for number in range(1, 1001)]
    for command in "CREATE Source", "CREATE Copied", "SELECT Source":
        ok(c.cmd(command))
    c.send(b"a APPEND Source" + b"".join(b" {%d+}\r\n%s" % (len(text), text) for text in texts) + b"\r\n")
    ok(c.until("a"))
    wait_indexed(m, COUNT + 1000)
    for command in "UID COPY 251:1000 Copied", "SELECT Copied":
        ok(c.cmd(command))
    wait_indexed(m, COUNT + 1750)
    assert search(m, c, "SEARCH RETURN (ALL) BODY every")[0] == "ALL 1:750"
    for kind in range(7):
        expected = [str(number - 250) for number in range(251, 1001) if number % 7 == kind]
        assert search(m, c, f"SEARCH BODY kind{kind}end")[0].split() == expected
    for number in 251, 750, 751, 1000:
        assert search(m, c, f"SEARCH BODY own{number}end")[0] == str(number - 250)
