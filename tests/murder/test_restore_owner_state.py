"""Tools that log in as an administrator restore and show the owner's state, not their own."""
import re

import pytest

from test_restore_mail import run
from test_undelete_folders import World, must


@pytest.fixture(scope="module", name="w")
def world():
    w = World()
    yield w
    w.m.stop()


def add_read_and_unread(c, name):
    must(c, f"APPEND {name} (\\Seen \\Flagged) {{14+}}\r\nSubject: a\r\n\r\n")
    must(c, f"APPEND {name} {{14+}}\r\nSubject: b\r\n\r\n")


def unseen(c, name):
    return int(re.search(r"UNSEEN (\d+)", "".join(must(c, f"STATUS {name} (UNSEEN)")))[1])


def test_user_show_counts_what_the_owner_has_not_read(w):
    bob = w.at("bob")
    must(bob, "CREATE B")
    must(bob, "SETACL B fred lrs")
    for name in "INBOX", "B":
        add_read_and_unread(bob, name)
    shown = run("user", "show", "bob", "-C", w.config)
    assert re.findall(r"(\d+) +\d+  user/bob", shown) == ["1", "1"] and "administrator" not in shown
    assert unseen(w.admin, "user/bob/B") == 2
    for port in w.front.imap, w.m.members["backendb1"].imap:
        fred = w.m.raw(port).login("fred")
        assert must(fred, "ENABLE XOWNERSEEN") == ["* ENABLED"]
        assert unseen(fred, '"Other Users/bob/B"') == 2
