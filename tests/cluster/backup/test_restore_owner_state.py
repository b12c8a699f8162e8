"""Tools that log in as an administrator restore and show the owner's state, not their own."""
import os
import re

import pytest

from imap_commands import must
from restoring import World
from tools import run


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


def test_restore_brings_back_seen_quota_and_subscriptions(w):
    fred, backup = w.at("fred"), w.m.dir + "/backup"
    must(fred, "CREATE Locked")
    for name in "INBOX", "Locked":
        add_read_and_unread(fred, name)
        must(fred, f"SUBSCRIBE {name}")
    must(fred, 'SUBSCRIBE "Other Users/bob"')
    must(w.at("bob"), "SETACL INBOX fred l")
    must(w.admin, "SETACL user/fred/Locked fred lr")
    must(w.admin, "SETQUOTA user/fred (STORAGE 500 MESSAGE 70 ANNOTATION-STORAGE 9)")
    subscribed = must(fred, 'LSUB "" *')
    os.mkdir(backup)
    run("backup", backup, "-C", w.m.first.config)
    run("user", "delete", "fred", "--purge", "-C", w.config)
    shown = run("restore", "--from", backup, "--user", "fred", "-C", w.config)
    assert shown.endswith("user.fred: quota restored (STORAGE 500 MESSAGE 70 ANNOTATION-STORAGE 9)\nfred: 3 subscriptions restored\n")
    fred = w.at("fred")
    assert (unseen(fred, "INBOX"), unseen(fred, "Locked")) == (1, 1)
    assert re.search(r"STORAGE \d+ 500 MESSAGE 4 70 ANNOTATION-STORAGE 0 9", "".join(must(fred, "GETQUOTAROOT INBOX")))
    # The right in Bob's folder is not in this server's backup, and the subscription that it had caused ends with it.
    assert must(fred, 'LSUB "" *') == [line for line in subscribed if "bob/B" not in line]
    # Existing settings are kept, and an administrator's ordinary APPEND leaves the message unread for the owner.
    must(fred, "UNSUBSCRIBE Locked")
    must(w.admin, "SETQUOTA user/fred (STORAGE 900)")
    assert "restored" not in run("restore", "--from", backup, "--user", "fred", "-C", w.config)
    add_read_and_unread(w.admin, "user/fred")
    assert unseen(fred, "INBOX") == 3


def test_restore_keeps_the_choices_about_shared_folders(w):
    def subscribed():
        return re.findall(r"Shared Folders/(\w+)", "".join(must(w.at("fred"), 'LSUB "" *')))
    backup = w.m.dir + "/second-backup"
    run("group", "create", "staff", "fred", "-C", w.config)
    for name in "closed", "hidden", "shown":
        run("folder", "create", name, "backendb", "-C", w.config)
        run("acl", "set", name, "group:staff", "read", "-C", w.config)
        must(w.admin, f"DELETEACL {name} anyone")
    assert subscribed() == ["closed", "hidden", "shown"]
    must(w.at("fred"), 'UNSUBSCRIBE "Shared Folders/hidden"')
    os.mkdir(backup)
    run("backup", backup, "-C", w.m.first.config)
    run("user", "delete", "fred", "--purge", "--wait", "-C", w.config)
    run("acl", "remove", "closed", "group:staff", "-C", w.config)
    run("folder", "create", "later", "-C", w.config)
    run("acl", "set", "later", "group:staff", "read", "-C", w.config)
    run("restore", "--from", backup, "--user", "fred", "-C", w.config)
    assert subscribed() == ["later", "shown"]
