r"""What each reader of a shared folder has seen, across failovers: the next master says the same, also to sessions that were there before, to a client that
comes back, and at a member that takes a copy."""
import re
import shutil

from imap_commands import Picture, ok
from local import LocalMurder, connect, partition_of, take_over

BOX = '"Other Users/fred/Box"'


def seen(c):
    flags = dict(re.match(r"\* (\d+) FETCH .*FLAGS \(([^)]*)\)", x).groups() for x in ok(c.cmd("FETCH 1:* FLAGS")) if "FLAGS" in x)
    return [int(n) for n in flags if r"\Seen" in flags[n]]


def test_readers_find_what_they_had_seen_at_the_next_master():
    with LocalMurder(["fred", "bob", "ann"], pairs=1, restart=False) as m:
        fred, bob, ann = (connect(m, u) for u in ("fred", "bob", "ann"))
        ok(fred.cmd("CREATE Box"))
        for u in ("bob", "ann"):
            ok(fred.cmd(f"SETACL Box {u} lrswi"))
        text = "Subject: x\r\n\r\nx\r\n"
        for _ in range(6):
            ok(fred.cmd(f"APPEND Box {{{len(text)}}}\r\n{text}"))
        away = connect(m, "bob")
        ok(away.cmd("ENABLE QRESYNC"))
        known = Picture()
        known.take(ok(away.cmd("SELECT " + BOX)) + ok(away.cmd("UID FETCH 1:* FLAGS")))
        away.close()
        for c, box, number in ((fred, "Box", 1), (bob, BOX, 2), (ann, BOX, 3)):
            ok(c.cmd("SELECT " + box))
            ok(c.cmd(rf"STORE {number}:{number + 1} +FLAGS (\Seen)"))
        old = take_over(m)
        # Their sessions go on; and what comes now comes behind what was.
        assert [seen(c) for c in (fred, bob, ann)] == [[1, 2], [2, 3], [3, 4]]
        ok(bob.cmd(r"STORE 2 -FLAGS (\Seen)"))
        ok(ann.cmd(r"STORE 5 +FLAGS (\Seen \Flagged)"))
        back = connect(m, "bob")
        ok(back.cmd("ENABLE QRESYNC"))
        known.take(ok(back.cmd(f"SELECT {BOX} (QRESYNC ({known.validity} {known.modseq}))")))
        assert known.flags == {1: set(), 2: set(), 3: {r"\Seen"}, 4: set(), 5: {r"\Flagged"}, 6: set()}
        m.revive(old)
        dump = m.dumps_equal("backenda")
        assert "reader user=ann seen=3 " in dump and "reader user=bob seen=1 " in dump
        # One that has nothing takes a copy, and is master next.
        m.kill(old)
        shutil.rmtree(partition_of(m, old))
        m.revive(old)
        m.dumps_equal("backenda")
        take_over(m)
        assert [seen(c) for c in (fred, bob, ann)] == [[1, 2], [3], [3, 4, 5]]
