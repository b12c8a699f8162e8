"""LIST by the index of grants has the rows of a walk of the complete list. SEED= chooses other mailboxes."""
import os
import random
import re

import pytest

import released
from mupdate import Mupdate
from roost import ROOST, Murder, Raw, wait_for

LONG = "l" * 60
USERS = ["fred", "freddy", "fred-x", "Bob", "a.b", "r&d", "eve@example.org", LONG]
GRANTEES = [*USERS, "FRED", "bob", "r&-d", "fred&AAk-x", "anyone", "group:staff", "group:Staff", "group:staff2", "group:none"]
ROOTS = ["news", "news-x", "user.fred", "user.freddy", "user.Bob", "user.bob", "user.a^b", "user.r&d", "user.r&-d", "example.org!user.eve",
         "user.Fred", "user.fred-y", "user.fredd", "example.org!user.ann", "example.org!news", "z" * 460]
COMMANDS = ['LIST "" *', 'LIST "" %', 'LIST "" %/%/%', 'LIST "" "Other Users/*" RETURN (MYRIGHTS CHILDREN)']


def change(m, rng, count):
    c = Mupdate(m, "admin")
    for _ in range(count):
        name = ".".join([rng.choice(ROOTS), *rng.choices("abc", k=rng.randrange(4))])
        acl = "".join(f"{rng.choice(['', '', '', '-'])}{who}\t{rng.choice(['l', 'lr', 'r'])}\t" for who in rng.sample(GRANTEES, rng.randrange(5)))
        if rng.random() < 0.8:
            c.ok("ACTIVATE", name, "backenda!default", acl)
        else:
            c.do(*rng.choice([("DELETE", name), ("DEACTIVATE", name, "backenda!default")]))
    c.close()


def answers(frontend):
    found = {}
    for user in USERS:
        c = Raw(frontend.imap).login(f'"{user}"')
        c.cmd("STATUS nowhere (MESSAGES)")  # an unknown name makes the frontend catch up with the directory
        for command in COMMANDS:
            found[user, command], done = c.cmd(command)
            assert done.startswith("OK"), done
        c.close()
    return found


def test_the_index_finds_what_a_walk_finds(tmp_path):
    rng = random.Random(int(os.environ.get("SEED", 1)))
    (tmp_path / "groups").write_text("staff: fred r&d eve@example.org\nstaff2: fred a.b\n")
    values = {"virtdomains": "userid", "groups_file": tmp_path / "groups"}
    m = Murder(users=USERS, limits=values).start()
    wait_for(lambda: "driver.mailboxes.compared" in m.first.text(), "the backend leaves the directory alone")
    c = Mupdate(m, "admin")
    change(m, rng, 150)
    frontend = m.add_frontend(values)
    assert frontend.stop() == 0
    change(m, rng, 100)
    frontend.start()
    wait_for(lambda: "frontend.list.resumed" in frontend.text() and frontend.has_started(), "it has read the changes")
    change(m, rng, 150)
    # Users who are stored under another spelling, with rights in the tree of the usual one.
    for stored, usual in ("Bob", "bob"), ("r&-d", "r&d"):
        c.do("DELETE", f"user.{usual}")
        c.ok("ACTIVATE", f"user.{stored}", "backenda!default", f"{stored}\tl\t")
        c.ok("ACTIVATE", f"user.{usual}.x", "backenda!default", f"{usual}\tl\t")
    indexed = answers(frontend)
    assert all(indexed[user, COMMANDS[0]] for user in USERS)
    # No key can hold this grantee, so the index proposes every mailbox to every user.
    for name, acl in re.findall(r' MAILBOX "(.*?)" ".*?" "(.*?)"', "\n".join(c.ok("LIST"))):
        c.ok("ACTIVATE", name, "backenda!default", f"{acl}{'y' * 511}\tl\t")
    assert answers(frontend) == indexed
    assert "frontend.list.indexed" not in frontend.text()
    c.close()
    m.stop()


@pytest.mark.real_time
@pytest.mark.older_layout
def test_the_index_is_rebuilt_after_the_first_release_has_written_the_copy():
    m = Murder().start()
    wait_for(lambda: "driver.mailboxes.compared" in m.first.text(), "the backend leaves the directory alone")
    frontend = m.add_frontend()
    assert frontend.stop() == 0
    Mupdate(m, "admin").ok("ACTIVATE", "news", "backenda!default", "fred\tlr\t")
    frontend.executable = released.executable()
    frontend.start()
    wait_for(lambda: any("news" in row for row in Raw(frontend.imap).login("fred").cmd('LIST "" *')[0]), "it has the folder")
    assert frontend.stop() == m.mupdate.stop() == 0
    frontend.executable = ROOST
    for _ in range(2):
        frontend.start()
        rows, done = wait_for(lambda: Raw(frontend.imap), "it listens").login("fred").cmd('LIST "" *')
        assert done.startswith("OK") and any("news" in row for row in rows)
        assert frontend.stop() == 0
        assert frontend.text().count("frontend.list.indexed") == 1
    m.stop()


def test_a_backend_lists_what_its_frontend_lists(tmp_path):
    rng = random.Random(int(os.environ.get("SEED", 1)))
    (tmp_path / "groups").write_text("staff: fred r&d\nstaff2: fred a.b\n")
    values = {"virtdomains": "userid", "groups_file": tmp_path / "groups"}
    m = Murder(users=USERS, limits=values).start()
    frontend = m.add_frontend(values)
    c = Raw(m.first.imap).login("admin")
    roots = ["news", "news-x", "user/fred", "user/freddy", "user/bob", "user/a.b"]

    def name():
        return "/".join([rng.choice(roots), *rng.choices("abc", k=rng.randrange(3))])
    for _ in range(80):
        c.cmd(f"CREATE {name()}")
        for _ in range(3):
            c.cmd(f'SETACL {name()} "{rng.choice(["", "", "-"])}{rng.choice(GRANTEES)}" {rng.choice(["l", "lr", "r"])}')
        c.cmd(rng.choice([f"RENAME {name()}/a {name()}/b", f"DELETE {name()}/c"]))
    c.close()
    listed = answers(m.first)
    assert any("Other Users" in row for row in listed["fred", COMMANDS[0]])
    assert {key: sorted(rows) for key, rows in listed.items()} == {key: sorted(rows) for key, rows in answers(frontend).items()}
    m.stop()
