"""The search index gathers single messages, and searches find them meanwhile."""
import pathlib
import time

import pytest

from imap_commands import ok
from roost import Murder, status, wait_for

OLD = 300


class Inbox:
    """A mailbox whose first messages are indexed."""

    def __init__(self, murder):
        self.member = murder.first
        murder.create_user("fred")
        self.client = murder.raw().login("fred")
        ok(self.client.cmd("SELECT INBOX"))
        self.append("horse", OLD)
        self.wait_until_indexed(OLD)

    def append(self, text, count):
        for _ in range(count):
            ok(self.client.cmd(f"APPEND INBOX {{{len(text) + 10}+}}\r\nA: b\r\n\r\n{text}\r\n"))

    def count_zebras(self):
        line, = (line for line in ok(self.client.cmd("SEARCH BODY zebra")) if line.startswith("* SEARCH"))
        return len(line.split()) - 2

    def wait_until_indexed(self, count):
        wait_for(lambda: status(self.member)["search_texts"] == count, "the mail is indexed")

    def index_log(self):
        """A request for the status would wake the indexer."""
        return tuple(path.read_bytes() for path in pathlib.Path(self.member.values["partition-default"]).glob("search/*-wal"))


@pytest.fixture(name="inbox")
def fixture_inbox():
    m = Murder(site=False).start()
    yield Inbox(m)
    m.stop()


def test_only_a_search_of_many_recent_messages_causes_a_commit(inbox):
    before = inbox.index_log()
    for count in range(1, 11):
        time.sleep(1)  # the pace of the trickle
        inbox.append("zebra", 1)
        assert inbox.count_zebras() == count
    assert inbox.index_log() == before
    inbox.append("zebra", 10)
    assert inbox.count_zebras() == 20
    wait_for(lambda: inbox.index_log() != before, "the search has woken the indexer")


def test_mail_that_follows_a_commit_without_a_pause_is_gathered_too(inbox):
    count, logs = 100, set()
    for number in range(count):
        time.sleep(0.05)  # the pace of the trickle
        inbox.append("zebra", 1)
        if number == 10:
            status(inbox.member)
        logs.add(inbox.index_log())
    assert len(logs) <= 8  # a commit in each of the indexer's short pauses would give 25
    assert inbox.count_zebras() == count
    inbox.wait_until_indexed(OLD + count)
