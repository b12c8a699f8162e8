"""Complaints about a master pass between mupdate servers that share an etcd, and do no harm to daemons of 0.4.0."""
import contextlib

import pytest

import released
from etcd import Etcd, start_with_two_mupdate_servers
from promise_clients import Temporary, deliver, text_of
from roost import Murder, reload, status, wait_for

RELEASE = "ed245a5d475742a55e821a2836ce9afa35f38c1e"
USERS = "fred", "bob"

pytestmark = pytest.mark.real_time


def deliver_until(m, is_done, what):
    """Only the present master defers this mail. IS_DONE gets the number of users who have just been served."""
    def count_served():
        served = 0
        for user in USERS:
            with contextlib.suppress(Temporary):
                served += deliver(m.frontends[0], user, text_of("m1", 30000))
        return served

    reload(m.wait_master(), maxmessagesize=20000)
    wait_for(lambda: is_done(count_served()), what, 90, pause=0.3)


def test_the_partner_hears_complaints_through_another_mupdate_server():
    with contextlib.ExitStack() as stack:
        etcd = Etcd(1).start()
        stack.callback(etcd.stop)
        m = start_with_two_mupdate_servers(etcd, "/unserved/")
        stack.callback(m.second.stop)
        stack.callback(m.stop)
        for user in USERS:
            m.create_user(user)
        m.add_frontend()
        deliver_until(m, lambda served: served == len(USERS), "the users are served")
        last = status(m.members["backenda2"])["last_failover"]
        assert last["unserved"] and last["to"] == "backenda2"


@pytest.mark.parametrize("old", ["backenda1", "backenda2", "mupdate"])
def test_a_released_master_is_relieved_and_other_released_daemons_leave_the_role_alone(old):
    def has_failed_for_long(_):
        return any(row["state"] == "failing" and row["since_s"] >= 15 for row in status(m.frontends[0])["outcomes"])

    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, setup=released.executable(RELEASE))
    m.members.get(old, m.mupdate).executable = m.setup_program
    try:
        if old == "mupdate":
            m.first = m.start().wait_master()  # with that server, an empty member waits for its partner, and either can be the master
            m.create_user("fred")
        else:
            m.start_pair()
        master = m.wait_master()
        m.create_user("bob")
        m.add_frontend()
        if old == "backenda1":
            deliver_until(m, lambda served: served == len(USERS), "the users are served")
        else:
            deliver_until(m, has_failed_for_long, "the time for a move has passed")
        assert (m.wait_master() is master) == (old != "backenda1")
        assert deliver(m.frontends[0], "fred", text_of("m2"))
    finally:
        m.stop()
