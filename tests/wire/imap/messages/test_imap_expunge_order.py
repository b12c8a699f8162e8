"""A session that cannot be sent expunges yet collects them, in whatever order they happen."""
from imap_commands import ok


def test_expunges_in_any_order(session):
    watcher, other = session(), session()
    ok(other.cmd("CREATE Unordered"))
    ok(other.cmd("APPEND Unordered" + " {10+}\r\nSubject: x" * 12))
    for c in watcher, other:
        ok(c.cmd("SELECT Unordered"))
    ok(other.cmd(r"STORE 1:* +FLAGS.SILENT (\Deleted)"))
    for batch in (9, 7, 3), (12, 1, 8, 4), (5,):
        for uid in batch:
            ok(other.cmd(f"UID EXPUNGE {uid}"))
        assert not any("EXPUNGE" in line for line in ok(watcher.cmd("FETCH 2 (UID)")))
    assert ok(watcher.cmd("NOOP")) == [f"* {n} EXPUNGE" for n in (12, 9, 8, 7, 5, 4, 3, 1)]
    assert ok(watcher.cmd("UID SEARCH ALL")) == ["* SEARCH 2 6 10 11"]
    for c in watcher, other:
        ok(c.cmd("UNSELECT"))
    ok(other.cmd("DELETE Unordered"))
