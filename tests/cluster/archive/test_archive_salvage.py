"""An asynchronous master fails after copying and moving archived messages, before its replica has these changes."""
import pytest

from archiving import ARCHIVE_LEVEL, archive_status
from async_pair import Pair, message
from roost import status, wait_for
from s3 import S3Server
from tools import roost

COPIED, MOVED, RECENT = message("copied", 20_000), message("moved", 300_000), message("recent")


def texts(p, folder):
    with p.imap(p.two, "fred", folder) as c:
        result, data = c.uid("FETCH", "1:*", "(BODY.PEEK[])")
    assert result == "OK", data
    return sorted(part[1] for part in data if isinstance(part, tuple))


def items(p, reason):
    return [line.split()[0] for line in p.roost(p.one, "salvage", "list").stdout.splitlines() if reason in line]


@pytest.mark.parametrize("fault", [None, "down"])
def test_copies_are_salvaged_when_the_archive_has_their_messages(tmp_path, fault):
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
        assert fred.create("Work")[0] == fred.create("Old")[0] == fred.uid("MOVE", "1:2", "Old")[0] == fred.select("Old")[0] == "OK"
        p.wait_in_sync(p.one, p.two)

        p.cut()
        assert fred.uid("COPY", "1", "Work")[0] == fred.uid("MOVE", "2", "Work")[0] == "OK"
        assert fred.select("Work")[0] == fred.uid("STORE", "1", "ANNOTATION", '(/comment (value.shared "note"))')[0] == "OK"
        assert fred.delete("Old")[0] == fred.append("INBOX", None, None, RECENT)[0] == "OK"
        p.take_over(p.two, p.one)
        s3.fault = fault
        p.one.start()
        wait_for(lambda: len(items(p, "would remove mail")) == 2, "the expunge and the deletion are kept", 60)
        p.roost(p.one, "salvage", "apply", *items(p, "would remove mail"))
        if fault:
            wait_for(lambda: len(items(p, "the archive cannot provide")) == 2, "the copies are kept", 60)
            wait_for(lambda: texts(p, "INBOX") == [RECENT], "other mail does not wait for them")
            assert texts(p, "Work") == []
            with p.imap(p.two, "fred", "Old") as c:
                assert c.uid("SEARCH", "ALL") == ("OK", [b"1 2"])
            s3.fault = None
        p.wait_salvaged(p.one, 0)
        assert texts(p, "Work") == [COPIED, MOVED]
        with p.imap(p.two, "fred", "Work") as c:
            assert "note" in str(c.uid("FETCH", "1:*", "(ANNOTATION (/comment value.shared))"))
            assert c.select("Old")[0] == "NO"
        p.settle()
