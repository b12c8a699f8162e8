"""The search index gathers single messages, and searches find them meanwhile."""
import pathlib
import time

from imap_commands import ok
from roost import Murder, status, wait_for

OLD = 300


def test_only_a_search_of_many_recent_messages_causes_a_commit():
    def append(text, count):
        for _ in range(count):
            ok(c.cmd(f"APPEND INBOX {{{len(text) + 10}+}}\r\nA: b\r\n\r\n{text}\r\n"))

    def count_found():
        line, = (line for line in ok(c.cmd("SEARCH BODY zebra")) if line.startswith("* SEARCH"))
        return len(line.split()) - 2

    def index_log():
        """A request for the status would wake the indexer."""
        return [path.read_bytes() for path in pathlib.Path(m.first.values["partition-default"]).glob("search/*-wal")]

    m = Murder(site=False).start()
    m.create_user("fred")
    c = m.raw().login("fred")
    ok(c.cmd("SELECT INBOX"))
    append("horse", OLD)
    wait_for(lambda: status(m.first)["search_texts"] == OLD, "the old mail is indexed")
    before = index_log()
    for count in range(1, 11):
        time.sleep(1)  # the pace of the trickle
        append("zebra", 1)
        assert count_found() == count
    assert index_log() == before
    append("zebra", 10)
    assert count_found() == 20
    wait_for(lambda: index_log() != before, "the search has woken the indexer")
    m.stop()
