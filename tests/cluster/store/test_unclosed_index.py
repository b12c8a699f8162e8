"""A volume can drop out and return without a reboot. Unsynced pages of the index are then outdated, although their checksums are right."""
import re
from pathlib import Path

import pytest

from imap_commands import must
from packed_mail import flip
from roost import Murder

PAGE = 4096
COUNT = 20

pytestmark = pytest.mark.smoke


@pytest.fixture
def killed():
    """A cluster whose only member was killed after COUNT messages. Its .versions are those of the index file after each message."""
    m = Murder(site=False).start()
    m.create_user("fred")
    m.partition, m.versions, client = Path(m.first.values["partition-default"]), [], m.imap("fred")
    for number in range(COUNT):
        assert client.append("INBOX", None, None, b"Subject: s\r\n\r\ntext %d.\r\n" % number)[0] == "OK"
        m.versions.append((m.partition / "index/data.mdb").read_bytes())
    m.first.kill()
    yield m
    m.stop()


def stored_numbers(m):
    m.first.start()
    m.wait_until_ready()
    client = m.raw().login("fred")
    must(client, "EXAMINE INBOX")
    return [int(number) for number in re.findall(r"text (\d+)\.", "".join(must(client, "FETCH 1:* BODY[]")))]


def has_rebuilt(member):
    return "store.index.rebuilding" in member.text()[member.said:]


@pytest.mark.parametrize("age", [0, 1, 3, 6])
def test_outdated_pages_lose_no_mail(killed, age):
    killed.expect_event("kv.store.damaged")
    with open(killed.partition / "index/data.mdb", "r+b") as index:
        index.seek(2 * PAGE)  # the first two pages name the newest commit
        index.write(killed.versions[-1 - age][2 * PAGE:])
    assert stored_numbers(killed) == list(range(COUNT)) and has_rebuilt(killed.first)
    assert killed.first.stop() == 0
    assert stored_numbers(killed) == list(range(COUNT)) and not has_rebuilt(killed.first)


def test_a_damaged_last_entry_is_not_dropped(killed):
    segment = max(killed.partition.glob("journal/*.seg"))
    place = segment.read_bytes().index(b"text %d." % (COUNT - 1))
    killed.expect_event("backend.role.failed")
    flip(segment, place)
    for _ in range(2):
        assert killed.first.start().process.wait(30) == 1
        assert "the journal's end is missing or damaged" in killed.first.text()[killed.first.said:]
    flip(segment, place)
    assert stored_numbers(killed) == list(range(COUNT))
