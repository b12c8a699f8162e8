"""`roost user move`, `roost server drain` and `roost rebalance`. The test is the servers, which have mailboxes and no mail."""
import json
import re
import subprocess

import pytest

from moving import SERVERS, Moving
from relay import Relay
from roost import ROOST, wait_for
from tools import write_admin_config


@pytest.fixture
def moving():
    m = Moving()
    for server, master in zip(SERVERS, (m.a, m.b, m.c)):
        master.ok("XTOLD", server)
    yield m
    m.close()
    m.m.mupdate.stop()
    assert not re.findall(r"^\S+ error .*", m.m.mupdate.text(), re.M)


class Tool:
    """`roost WORDS` of an administrator."""

    def __init__(self, moving, *words, port=None):
        config = moving.m.dir + "/cli.conf"
        write_admin_config(config, port or moving.m.mupdate_port)
        self.moving = moving
        self.process = subprocess.Popen([ROOST, *words, "-C", config], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def end(self):
        """Status, what it says, and what it complains of; but for sizes, which the test does not tell."""
        out, err = self.process.communicate(timeout=60)
        return self.process.returncode, out, re.sub(r"(?m)^\w+ does not report sizes.*\n", "", err)

    def end_served(self):
        """The same while the servers do what they are told. Also how many moves were open at once."""
        most = 0
        while self.process.poll() is None:
            most = max(most, self.moving.carry_out())
        return *self.end(), most


def servers(moving):
    """How many mailboxes each has."""
    lines = moving.admin.ok("LIST")
    return {s: sum(f'"{s}!default"' in line for line in lines) for s in ("backenda", "backendb", "backendc")}


def test_the_end_of_an_earlier_move_is_not_taken_for_that_of_the_command(moving):
    moving.a.ok("ACTIVATE", "user.fred", "backenda!default", "")
    earlier, line = moving.begin(), Relay(moving.m.mupdate_port)
    line.hold(b" XUSER ")
    tool = Tool(moving, "user", "move", "fred", "backendb", port=line.port)
    wait_for(lambda: line.holds, "the command asks for its move")
    moving.admin.ok("XUSERDONE", "user.fred", earlier, "")
    line.hold(None)
    wait_for(moving.moves, "the second move has begun")
    moving.carry_out()
    status, out, err = tool.end()
    line.close()
    assert status == 0 and "user.fred is on backendb" in out, err


def test_user_is_moved_and_waited_for(moving):
    moving.a.ok("ACTIVATE", "user.fred", "backenda!default", "")
    tool = Tool(moving, "user", "move", "fred", "backendb")
    wait_for(moving.moves, "it has begun")
    moving.b.ok("XUSERSTATE", "user.fred", job_of(moving), "1048576", "4194304", "backenda is slow")
    status, out, err = Tool(moving, "user", "jobs").end()
    assert (status, err) == (0, "") and "user.fred\tfrom backenda to backendb\t1.0 of 4.0 MB copied; backenda is slow\n" in out
    job, = json.loads(Tool(moving, "user", "jobs", "--json").end()[1])["jobs"]
    assert job.items() >= {"mailbox": "user.fred", "action": "move", "new_name": None, "source": "backenda", "target": "backendb",
                           "copied_bytes": 1048576, "total_bytes": 4194304, "moved": False, "note": "backenda is slow"}.items()
    assert "user.fred is being moved to backendb" in Tool(moving, "user", "move", "fred", "backendc").end()[2]
    assert "user.fred is being moved to backendb" in Tool(moving, "user", "delete", "fred").end()[2]
    status, out, err, _ = tool.end_served()
    assert (status, err) == (0, "") and out.endswith("user.fred is on backendb\n") and "backenda is slow" in out
    assert moving.where("user.fred") == ["backendb!default"]


def job_of(moving):
    return re.search(r'"([0-9a-f]{16})"', moving.b.do("XWATCH", "4")[0][-2])[1]


def test_what_cannot_be_moved_is_said_in_a_line(moving):
    moving.a.ok("ACTIVATE", "user.fred", "backenda!default", "")
    for words, line in {("fred", "backenda"): "user.fred is on backenda already", ("nobody", "backendb"): "there is no mailbox user.nobody",
                        ("fred", "backendx"): "there is no server backendx", ("--cancel", "fred"): "user.fred is not being moved"}.items():
        assert Tool(moving, "user", "move", *words).end() == (1, "", f"roost user: {line}\n")
    assert Tool(moving, "user", "move", "fred").end()[0] == 2
    assert Tool(moving, "server", "drain", "backendx").end() == (1, "", "roost server: there is no server backendx\n")


def test_a_move_is_given_up(moving):
    moving.a.ok("ACTIVATE", "user.fred", "backenda!default", "")
    tool = Tool(moving, "user", "move", "fred", "backendb")
    wait_for(moving.moves, "it has begun")
    assert Tool(moving, "user", "move", "--cancel", "fred").end()[0] == 0
    status, _, err = tool.end()
    assert (status, err) == (1, "roost user: the move was given up\n")
    assert moving.moves() == [] and moving.where("user.fred") == ["backenda!default"]


def test_server_is_emptied_and_folders_go_to_their_user(moving):
    for i in range(7):
        moving.a.ok("ACTIVATE", f"user.u{i}", "backenda!default", "")
    moving.a.ok("ACTIVATE", "news.comp.x", "backenda!default", "")
    moving.b.ok("ACTIVATE", "user.bob", "backendb!default", "")
    moving.a.ok("ACTIVATE", "user.bob.Far", "backenda!default", "")
    tool = Tool(moving, "server", "drain", "backenda", "--at-once", "3")
    wait_for(lambda: len(moving.moves()) == 3, "three have begun")
    tool.process.kill()  # what has begun goes on, and the next one waits for it
    tool.end()
    moving.c.ok("ACTIVATE", "user.carl", "backendc!default", "")  # which would have it go elsewhere
    status, out, err, most = Tool(moving, "server", "drain", "backenda", "--at-once", "4").end_served()
    unasked = "cannot check whether jobs are waiting in the outbox of backenda: admin_listen does not respond\n"  # its member is a mock
    assert status == 0 and "cannot check whether backenda keeps deleted folders" in err and err.endswith(unasked)
    assert out.endswith("backenda has no mailboxes\n") and most <= 4
    assert servers(moving)["backenda"] == 0 and abs(servers(moving)["backendb"] - servers(moving)["backendc"]) <= 3
    assert moving.where("user.bob.Far") == ["backendb!default"]
    status, out, err = Tool(moving, "server", "drain", "backenda").end()
    assert (status, out) == (0, "backenda has no mailboxes\n") and err.endswith(unasked)


def test_servers_become_even(moving):
    for i in range(30):
        moving.a.ok("ACTIVATE", f"user.u{i}", "backenda!default", "")
    status, out, err, most = Tool(moving, "rebalance").end_served()
    assert (status, err) == (0, "") and most <= 2 and "backenda has 30 mailboxes\n" in out and "backendb now has 10 mailboxes\n" in out
    assert servers(moving) == {"backenda": 10, "backendb": 10, "backendc": 10}
    assert "the servers are even\n" in Tool(moving, "rebalance").end()[1]
