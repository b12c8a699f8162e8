"""No two servers give the same UIDVALIDITY, so a reused name never shows that of its earlier mailbox."""
import re

from imap_commands import must
from roost import Murder


def test_servers_never_give_the_same_uidvalidity():
    m = Murder(backends={"backendc": ["c"], "backenda": ["a"], "backendb": ["b"]}, site=False)
    m.start()
    try:
        sessions = [m.raw(d.imap).login("admin") for d in m.members.values()]
        given = []

        def create(c, name):
            must(c, f"CREATE {name}")
            given.append(re.search(r"UIDVALIDITY (\d+)", "".join(must(c, f"STATUS {name} (UIDVALIDITY)")))[1])

        for turn in range(8):  # the counters get ahead of the clock, and advance together
            for index, c in enumerate(sessions):
                create(c, "reused")
                must(c, "DELETE reused")
                create(c, f"kept{turn}x{index}")  # any of these may be renamed to that name
        assert len(set(given)) == len(given), given
    finally:
        m.stop()
