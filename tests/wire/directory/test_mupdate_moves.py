"""Moves of the mupdate server: one server gives a user's mailboxes to another. The test is both servers' masters."""
import re

import pytest

from moving import SERVERS, Moving
from mupdate import state
from roost import wait_for


@pytest.fixture
def moving():
    m = Moving()
    for name in "user.fred", "user.fred.Work", "user.fred-2", "user.fredy":
        m.a.ok("ACTIVATE", name, "backenda!default", "fred lrs")
    m.c.ok("ACTIVATE", "user.fred.Far", "backendc!default", "")
    yield m
    m.close()
    m.m.mupdate.stop()
    assert not re.findall(r"^\S+ (?:error .*|warning directory.mailbox.*)", m.m.mupdate.text(), re.M)


@pytest.mark.smoke
@pytest.mark.parametrize("restarts", [False, True])
def test_the_commit_gives_all_mailboxes_of_the_source_to_the_target(moving, restarts):
    def step():
        if restarts:
            moving.restart()
    job = moving.begin()
    assert re.fullmatch("[0-9a-f]{16}", job)
    step()
    assert moving.moves() == [["user.fred", "backenda", "backendb", "move=backendb", "backenda backendb", "", "1", "0", "0", "0", ""]]
    moving.a.ok("RESERVE", "user.fred.New", "backenda!default")  # he goes on working
    moving.b.ok("XUSERSTATE", "user.fred", job, "10", "30", "disk is slow")
    step()
    assert moving.moves()[0][6:] == ["1", "0", "10", "30", "disk is slow"]
    moving.b.ok("XUSERMOVED", "user.fred", job, "1", "1", "backendb!second")
    step()
    moved = "user.fred", "user.fred.Work", "user.fred.New"
    wait_for(lambda: moving.where(*moved) == ["backendb!second"] * 3, "all are at the target")
    assert moving.where("user.fred.Far", "user.fred-2", "user.fredy") == ["backendc!default", "backenda!default", "backenda!default"]
    assert state(moving.admin, "user.fred")[0] == "MAILBOX" and state(moving.admin, "user.fred.New")[0] == "RESERVE"
    assert moving.moves()[0][7] == "1"
    moving.b.ok("XUSERMOVED", "user.fred", job, "1", "1", "backendb!second")  # the answer was lost
    for verb, name in (("RESERVE", "user.fred.Late"), ("ACTIVATE", "user.fred.Late"), ("ACTIVATE", "user.fred.New"), ("ACTIVATE", "user.fred")):
        assert moving.a.do(verb, name, "backenda!default", *[""] * (verb == "ACTIVATE"))[1].startswith("NO"), (verb, name)
    moving.b.ok("RESERVE", "user.fred.Late", "backendb!second")
    moving.a.no("XUSERDONE", "user.fred", job, "backenda")  # its copy may be the only one that is served again
    moving.b.ok("XUSERDONE", "user.fred", job, "backendb")
    step()
    assert moving.moves()[0][4] == "backenda"
    moving.a.ok("XUSERDONE", "user.fred", job, "backenda")
    step()
    assert moving.moves() == []
    assert moving.where(*moved) == ["backendb!second"] * 3
    assert "XOVER" in moving.b.do("XUSERMOVED", "user.fred", job, "1", "1", "backendb!second")[1]


@pytest.mark.smoke
@pytest.mark.parametrize("restarts", [False, True])
def test_of_a_commit_and_a_thaw_one_is_granted(moving, restarts):
    job = moving.begin()
    moving.a.ok("XUSERTHAW", "user.fred", job, "1")
    if restarts:
        moving.restart()
    assert "XAGAIN" in moving.b.do("XUSERMOVED", "user.fred", job, "1", "1", "backendb!default")[1]
    moving.a.ok("XUSERTHAW", "user.fred", job, "1")  # the answer was lost
    assert moving.moves()[0][6:8] == ["2", "0"]
    assert moving.where("user.fred") == ["backenda!default"]
    assert "XAGAIN" in moving.b.do("XUSERMOVED", "user.fred", job, "2", "2", "backendb!default")[1], "another term"
    moving.b.ok("XUSERMOVED", "user.fred", job, "2", "1", "backendb!default")
    if restarts:
        moving.restart()
    assert "XMOVED" in moving.a.do("XUSERTHAW", "user.fred", job, "2")[1]
    assert "XMOVED" in moving.admin.do("XUSERDONE", "user.fred", job, "")[1], "it cannot be given up any more"


@pytest.mark.smoke
def test_a_directory_that_may_be_old_waits_for_the_target(moving):
    job = moving.begin()
    moving.restart()
    assert "has yet to report" in moving.a.do("XUSERTHAW", "user.fred", job, "1")[1]
    moving.b.no("XUSERDONE", "user.fred", job, "backendb")
    moving.b.ok("XUSER", "user.fred", "user.fred", f"move=backendb source=backenda job={job} moved=2 location=backendb!default")
    assert moving.moves()[0][6:8] == ["2", "1"]
    assert "XMOVED" in moving.a.do("XUSERTHAW", "user.fred", job, "1")[1]


@pytest.mark.smoke
def test_a_reported_commit_replaces_another_move(moving):
    job = moving.begin()
    moving.b.ok("XUSER", "user.fred", "user.fred", f"move=backendb source=backenda job={'1' * 16} moved=1 location=backendb!default")
    (move,) = moving.moves()
    assert job not in move and move[6:8] == ["1", "1"]


@pytest.mark.smoke
def test_the_steps_of_an_earlier_attempt_are_refused(moving):
    job = moving.begin()
    moving.b.ok("XUSERSTATE", "user.fred", job, "10", "30", "first", "1")
    moving.a.ok("XUSERTHAW", "user.fred", job, "1")
    moving.b.ok("XUSERSTATE", "user.fred", job, "20", "30", "second", "2")
    assert "XAGAIN" in moving.b.do("XUSERSTATE", "user.fred", job, "15", "30", "late", "1")[1]
    assert "XAGAIN" in moving.b.do("XUSERDONE", "user.fred", job, "", "1")[1]
    assert moving.b.do("XUSERDONE", "user.fred", job, "", "two")[1].startswith("BAD")
    assert moving.moves()[0][6:] == ["2", "0", "20", "30", "second"]
    moving.b.ok("XUSERDONE", "user.fred", job, "", "2")
    assert moving.moves() == []

    job = moving.begin()
    moving.a.ok("XUSERTHAW", "user.fred", job, "1")
    moving.b.ok("XUSERMOVED", "user.fred", job, "2", "1", "backendb!default")
    assert "XAGAIN" in moving.b.do("XUSERMOVED", "user.fred", job, "1", "1", "backendb!second")[1]


@pytest.mark.smoke
def test_a_new_term_of_the_source_undoes_its_freeze(moving):
    job = moving.begin()
    moving.a.ok("XREIGN", "backenda", "1", "backenda1", "backenda1")
    assert "XAGAIN" in moving.b.do("XUSERMOVED", "user.fred", job, "1", "1", "backendb!default")[1]
    moving.b.ok("XUSERMOVED", "user.fred", job, "1", "2", "backendb!default")


@pytest.mark.smoke
@pytest.mark.parametrize("who", ["admin", "a", "b"])
def test_a_move_is_given_up_before_the_commit(moving, who):
    job = moving.begin()
    moving.c.no("XUSERDONE", "user.fred", job, "")
    getattr(moving, who).ok("XUSERDONE", "user.fred", job, "")
    assert moving.moves() == []
    assert "XOVER" in moving.b.do("XUSERMOVED", "user.fred", job, "1", "1", "backendb!default")[1]
    moving.a.ok("XUSERTHAW", "user.fred", job, "1")
    assert moving.where("user.fred") == ["backenda!default"]
    assert moving.begin() != job


@pytest.mark.smoke
def test_only_the_two_servers_speak_of_a_move(moving):
    job = moving.begin()
    for c in moving.a, moving.c, moving.admin:
        assert c.do("XUSERMOVED", "user.fred", job, "1", "1", "backendb!default")[1].startswith("NO")
        assert c.do("XUSERSTATE", "user.fred", job, "1", "1", "")[1].startswith("NO")
    for c in moving.b, moving.c, moving.admin:
        assert c.do("XUSERTHAW", "user.fred", job, "1")[1].startswith("NO")
    assert moving.b.do("XUSERMOVED", "user.fred", job, "1", "1", "backendc!default")[1].startswith("NO")
    assert moving.b.do("XUSERMOVED", "user.fred", job, "one", "1", "backendb!default")[1].startswith("BAD")
    assert moving.moves()[0][6:8] == ["1", "0"]


def test_what_cannot_move_is_refused(moving):
    for server, master in zip(SERVERS, (moving.a, moving.b, moving.c)):
        master.ok("XTOLD", server, "failed")
        assert "[UNAVAILABLE] it is not known whether user.nobody exists" in moving.begin("user.nobody")
        master.ok("XTOLD", server)
        assert "[NONEXISTENT]" in moving.begin("user.nobody", f"move=backendb source={server}")
    for name, options, why in [("user.nobody", "move=backendb", "there is no mailbox user.nobody"), ("user.fred", "move=backendx", "no server backendx"),
                               ("user.fred", "move=backenda", "is on backenda already"), ("user.fred", "", "not the INBOXes"),
                               ("user.fred", "move=backendb source=backendx", "no server backendx"), ("user", "move=backendb", "no mailbox that could"),
                               ("", "move=backendb", "not the INBOXes"), ("user.fred.Work", "move=backendb source=backendc", "backendc has no mailbox")]:
        assert why in moving.begin(name, options), (name, options)
    one = moving.begin()
    assert moving.begin() == one, "asked for again, it is the same"
    assert "[INUSE] user.fred is being moved to backendb" in moving.begin(options="move=backendc")
    assert "[INUSE]" in moving.begin("user.fred.Work"), "one at a time for each user"
    assert "[INUSE]" in moving.admin.do("XUSER", "user.fred", "user.bob", "")[1]
    assert "[INUSE]" in moving.admin.do("XUSER", "user.fred", "", "")[1]
    assert re.fullmatch("[0-9a-f]{16}", moving.begin("user.fredy"))


def test_what_is_elsewhere_moves_if_its_server_is_named(moving):
    job = moving.begin(options="move=backendb source=backendc")
    moving.b.ok("XUSERMOVED", "user.fred", job, "1", "1", "backendb!default")
    wait_for(lambda: moving.where("user.fred.Far", "user.fred") == ["backendb!default", "backenda!default"], "only that has moved")


def test_a_server_that_knows_no_moves_takes_no_part(moving):
    moving.b.close()
    wait_for(lambda: "directory.member.left" in moving.m.mupdate.text(), "it has left")
    assert "backendb is down" in moving.begin()
    moving.b = moving.join("backendb", "3")
    assert "[XOLD] backendb" in moving.begin()
    moving.begin(options="move=backendc")
    moving.b.close()
    moving.b = moving.join("backendb", "3")
    assert not any("XUSERMOVE" in line for line in moving.b.told) and any("XUSERS" in line for line in moving.b.told)


@pytest.mark.smoke
@pytest.mark.parametrize("source_first", [False, True])
def test_a_lost_directory_hears_of_a_move_from_the_target(moving, source_first):
    """Both have the mailboxes under their names; the target's are newer."""
    again = "user.fred", "user.fred", "move=backendc source=backenda moved=3 location=backendc!default"
    moving.b.no("XUSER", *again)
    assert "XOVER" in moving.c.do("XUSER", *again)[1], "it has a mailbox of his, so this was not lost"
    moving.c.ok("DELETE", "user.fred.Far")
    if not source_first:
        for name in "user.fred", "user.fred.Work":
            moving.a.ok("DELETE", name)
    moving.c.ok("XUSER", *again)
    if source_first:
        wait_for(lambda: moving.where("user.fred", "user.fred.Work") == ["backendc!default"] * 2, "they follow")
    else:
        moving.a.no("RESERVE", "user.fred", "backenda!default")
        moving.c.ok("RESERVE", "user.fred", "backendc!default")
    assert moving.moves()[0][1:3] == ["backenda", "backendc"] and moving.moves()[0][6:8] == ["3", "1"]
