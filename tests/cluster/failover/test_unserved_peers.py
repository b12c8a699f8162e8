"""Complaints about a master pass between mupdate servers that share an etcd, and do no harm to released daemons."""
import contextlib

import pytest

import released
from etcd import Etcd, start_with_two_mupdate_servers
from promise_clients import Temporary, deliver, text_of
from roost import ROOST, Murder, reload, status, wait_for

RELEASE = "ed245a5d475742a55e821a2836ce9afa35f38c1e"
USERS = "fred", "bob"

pytestmark = pytest.mark.real_time


def count_served(frontend):
    served = 0
    for user in USERS:
        with contextlib.suppress(Temporary):
            served += deliver(frontend, user, text_of("m1", 30000))
    return served


def deliver_until(m, is_done, what):
    """Only the present master defers this mail. IS_DONE gets the number of users who have just been served."""
    reload(m.wait_master(), maxmessagesize=20000)
    wait_for(lambda: is_done(count_served(m.frontends[0])), what, 90, pause=0.3)


def test_the_partner_hears_complaints_through_another_mupdate_server():
    """So does one of two idle frontends, whose abstention travels the other way too."""
    with contextlib.ExitStack() as stack:
        etcd = Etcd(1).start()
        stack.callback(etcd.stop)
        m = start_with_two_mupdate_servers(etcd, "/unserved/")
        stack.callback(m.second.stop)
        stack.callback(m.stop)
        for user in USERS:
            m.create_user(user)
        for port in m.mupdate_port, m.mupdate_port, m.second_port:
            m.add_frontend({"mupdate_port": port})
        deliver_until(m, lambda served: served == len(USERS), "the users are served")
        last = status(m.members["backenda2"])["last_failover"]
        assert last["unserved"] and last["to"] == "backenda2"


def start_mixed(m, old):
    """Returns the master."""
    if old == "mupdate":
        m.first = m.start().wait_master()  # with that server, an empty member waits for its partner, and either can be the master
        m.create_user("fred")
    else:
        m.start_pair()
    m.create_user("bob")
    return m.wait_master()


def has_failed_for_long(m):
    return any(row["state"] == "failing" and row["since_s"] >= 15 for row in status(m.frontends[0])["outcomes"])


@pytest.mark.older_layout
@pytest.mark.parametrize("old, is_moved", [("backenda1", True), ("backenda2", False), ("mupdate", False), ("frontend1", False), ("frontend2", False)])
def test_daemons_of_the_last_release_count_every_frontend(old, is_moved):
    """The second frontend is idle at first. When both complain, any release moves the role."""
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, setup=released.executable(released.LAST))
    if not old.startswith("frontend"):
        m.members.get(old, m.mupdate).executable = m.setup_program
    try:
        master = start_mixed(m, old)
        for name in "frontend1", "frontend2":
            m.add_frontend(executable=m.setup_program if name == old else ROOST)
        deliver_until(m, lambda served: served == len(USERS) or has_failed_for_long(m), "the role moves, or the time for that has passed")
        assert (m.wait_master() is not master) == is_moved
        wait_for(lambda: min(map(count_served, m.frontends)) == len(USERS), "the users are served", 30, pause=0.3)
    finally:
        m.stop()


@pytest.mark.parametrize("old", ["backenda1", "backenda2", "mupdate"])
def test_a_released_master_is_relieved_and_other_released_daemons_leave_the_role_alone(old):
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, setup=released.executable(RELEASE))
    m.members.get(old, m.mupdate).executable = m.setup_program
    try:
        master = start_mixed(m, old)
        m.add_frontend()
        if old == "backenda1":
            deliver_until(m, lambda served: served == len(USERS), "the users are served")
        else:
            deliver_until(m, lambda _: has_failed_for_long(m), "the time for a move has passed")
        assert (m.wait_master() is master) == (old != "backenda1")
        assert deliver(m.frontends[0], "fred", text_of("m2"))
    finally:
        m.stop()
