"""An asynchronous master fails after copying and moving archived messages, before its replica has these changes."""
import pytest

from archiving import ARCHIVE_LEVEL, archive_status
from async_pair import Pair, message
from roost import status, wait_for
from s3 import S3Server
from tools import roost

COPIED, MOVED = message("copied", 20_000), message("moved", 300_000)


def texts(p, folder):
    with p.imap(p.two, "fred", folder) as c:
        result, data = c.uid("FETCH", "1:*", "(BODY.PEEK[])")
    assert result == "OK", data
    return sorted(part[1] for part in data if isinstance(part, tuple))


@pytest.mark.parametrize("fault", [None, "down"])
def test_copies_are_salvaged_if_the_archive_has_their_messages(tmp_path, fault):
    roost("archive", "new-key", tmp_path / "key")
    s3, p = S3Server(), Pair()
    for member in p.one, p.two:
        member.values.update(s3.settings, archive_url=s3.url("site"), archive_key_file=tmp_path / "key")
    with s3, p:
        p.m.create_user("fred")
        fred = p.imap(p.one, "fred")
        for text in COPIED, MOVED:
            assert fred.append("INBOX", None, '"01-Feb-2020 12:00:00 +0000"', text)[0] == "OK"
        wait_for(lambda: status(p.one)["format_level"] >= ARCHIVE_LEVEL and not archive_status(p.one)["checking"], "the master can archive")
        p.roost(p.one, "compact")
        assert fred.create("Work")[0] == "OK"
        p.wait_in_sync(p.one, p.two)

        p.cut()
        assert fred.uid("COPY", "1", "Work")[0] == fred.uid("MOVE", "2", "Work")[0] == "OK"
        p.take_over(p.two, p.one)
        s3.fault = fault
        p.one.start()
        p.wait_salvaged(p.one, 0 if fault else 1)  # an expunge is kept for the administrator
        s3.fault = None
        assert ("store.suffix.skipped" in p.one.text()) == bool(fault)
        assert texts(p, "Work") == ([] if fault else [COPIED, MOVED])
        assert texts(p, "INBOX") == [COPIED, MOVED]
        p.settle()
