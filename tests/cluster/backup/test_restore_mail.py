"""One user, or one folder, comes back from a backup into a murder that runs. What is there stays as it is, and nothing is doubled."""
import os
import re

import pytest

from imap_commands import must
from restoring import World, count_of, fill
from tools import run

pytestmark = pytest.mark.sanitized


@pytest.fixture(scope="module")
def world():
    w = World(delete_mode="immediate", expunge_delay=0)
    yield w
    w.m.stop()


@pytest.mark.smoke
def test_user_and_folder_come_back_from_a_backup(world):
    w = world
    fred = w.at("fred")
    backup = os.path.join(w.m.dir, "backup")
    os.mkdir(backup)
    binary = b"Content-Type: application/x\r\nContent-Transfer-Encoding: binary\r\n\r\n\1\2\xff"
    fill(fred, "Work", 3)
    must(fred, b"APPEND Work (\\Answered mine) \"07-Feb-2024 10:11:12 +0100\" ANNOTATION (/comment (value.shared \"seen\")) "
               b"~{%d+}\r\n%s" % (len(binary), binary))
    fill(fred, "Work/Old", 1)
    must(fred, "SETACL Work bob lr")
    must(fred, 'SETMETADATA Work (/shared/comment "plans")')
    run("backup", backup, "-C", w.m.first.config)
    must(fred, "SELECT INBOX")
    fill(fred, "Later", 1)  # only in what is added to the base
    run("backup", backup, "-C", w.m.first.config)
    # A folder that is gone, and one from which a message is.
    must(fred, "DELETE Work/Old")
    must(fred, "DELETE Later")
    must(fred, "SELECT Work")
    must(fred, r"STORE 2,4 +FLAGS.SILENT (\Deleted)")
    must(fred, "EXPUNGE")
    must(fred, r"STORE 1 FLAGS.SILENT (\Draft)")
    must(fred, "UNSELECT")
    shown = run("restore", "--from", backup, "--user", "fred", "-C", w.config)
    assert shown == ("user.fred: 0 of 0 messages added\nuser.fred.Later was created: 1 of 1 messages added\n"
                     "user.fred.Work: 2 of 4 messages added\nuser.fred.Work.Old was created: 1 of 1 messages added\n")
    assert (count_of(fred, "Work"), count_of(fred, "Work/Old"), count_of(fred, "Later")) == ("4", "1", "1")
    must(fred, "SELECT Work")
    assert r"FLAGS (\Draft" in must(fred, "FETCH 1 FLAGS")[0]
    last = "".join(must(fred, "FETCH 4 (FLAGS INTERNALDATE RFC822.SIZE ANNOTATION (/comment value.shared))"))
    assert r"\Answered" in last and "mine" in last and " 7-Feb-2024 09:11:12 +0000" in last and f"SIZE {len(binary)}" in last and "seen" in last, last
    must(fred, "UNSELECT")
    assert not re.search("[1-9][0-9]* of", run("restore", "--from", backup, "--user", "fred", "-C", w.config))
    # All of it is gone, and one folder is wanted.
    must(fred, "DELETE Work/Old")
    must(fred, "DELETE Work")
    assert "Later" not in run("restore", "--from", backup, "--mailbox", "user.fred.Work", "-C", w.config)
    assert count_of(fred, "Work") == "4"
    assert "bob lr" in "".join(must(fred, "GETACL Work")) and "plans" in "".join(must(fred, "GETMETADATA Work /shared/comment"))
    assert "no mailbox user.nobody" in run("restore", "--from", backup, "--user", "nobody", "-C", w.config, rc=1)
    # A user who is gone.
    must(w.admin, "DELETE user/fred")
    run("restore", "--from", backup, "--user", "fred", "-C", w.config)
    assert count_of(w.at("fred"), "Work") == "4"
