"""A minute after a fault without a name, the clients are served or the status is critical. If only one member has the fault, they are served."""
import functools
import signal
import time

import pytest

import schedule
from causes import upload_script
from promise_clients import Temporary
from promise_cluster import until_empty
from promise_story import concurrently
from roost import wait_for
from threads import threads as threads_named
from unnamed_faults import DEADLINE_S, PAUSE_S, PROCESSES, USERS, endure, endure_each, files, links, site, terms, threads, visit_all, working

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")


@pytest.mark.parametrize("member", ["MASTER", "REPLICA"])
def test_a_member_that_receives_nothing_leaves_the_server_to_its_partner(member):
    with site() as parts:
        assert endure(f"mute,*,backend:{member}", True, *parts) == "served"


def warm_pool(cluster, master):
    """Scripts are compiled there, by threads of low priority. A thread that starts during a fault runs until its first system call,
    which may be in the middle of waking a loop. So the pool gets a thread for each user first."""
    [member] = [member for member in cluster.members if member.name == master]
    uploads = [functools.partial(upload_script, cluster.frontends[0], user) for user in USERS]

    def is_full():
        concurrently(uploads)
        return len(list(threads_named(member.process.pid, "user-pool"))) >= len(USERS)

    with schedule.faults(f"freeze,backend:{master}/user-pool,500,1"):
        wait_for(is_full, "the pool has a thread for each user")
    upload_script(cluster.frontends[0], USERS[-1])


def test_a_stalled_pool_does_not_block_the_loops():
    with site() as (cluster, clients, names):
        warm_pool(cluster, names["MASTER"])
        with schedule.faults(f"stuck,backend:{names['MASTER']}/user-pool"):
            for _ in range(4):
                with pytest.raises((Temporary, TimeoutError)):
                    upload_script(cluster.frontends[0], USERS[-1])
                assert not visit_all(clients[:-1])
        assert set(terms(cluster)) == {names["MASTER"]}


def test_a_master_whose_pool_hangs_for_one_user_is_replaced():
    with site("one_busy") as (cluster, clients, names):
        warm_pool(cluster, names["MASTER"])
        assert not visit_all(clients)
        time.sleep(PAUSE_S)
        assert endure("stuck,backend:MASTER/user-pool", True, cluster, clients, names) == "served"
        assert terms(cluster)[-1] == names["REPLICA"]


def test_the_status_reports_a_hung_pool_that_no_partner_can_replace():
    with site("one_busy") as (cluster, clients, names):
        master = cluster.master("backenda")
        next(member for member in cluster.members if member is not master).end()
        until_empty(lambda: visit_all(clients), "the master serves alone")
        warm_pool(cluster, master.name)  # A new thread would run until its first system call, and block a loop.
        time.sleep(PAUSE_S)
        with schedule.faults(f"stuck,backend:{master.name}/user-pool"):
            with pytest.raises((Temporary, TimeoutError)):
                clients[-1].receive()
            assert "pool_stalled" not in cluster.alarms()
            time.sleep(DEADLINE_S)
            assert "user-pool" in cluster.alarms()["pool_stalled"]
        until_empty(lambda: visit_all(clients), "all are served after the fault")
        assert "pool_stalled" not in cluster.alarms() and not master.exits


def test_a_slow_pool_is_no_problem():
    with site("one_busy") as (cluster, clients, names):
        master = cluster.master("backenda")
        with schedule.faults(f"freeze,backend:{master.name}/*-pool,4000,1"), working(cluster, clients):
            for _ in range(2 * DEADLINE_S // PAUSE_S):
                time.sleep(PAUSE_S)
                assert "pool_stalled" not in cluster.alarms()
        assert "backend.pool.hangs" not in master.text()


@pytest.mark.parametrize("fault", ["blocked,mupdate:*,*/registry-*", "stuck,mupdate:*/registry*"])
def test_a_failover_does_not_wait_for_the_registry_of_the_directory(fault):
    with site() as (cluster, clients, _), schedule.faults(fault) as window, working(cluster, clients):
        time.sleep(PAUSE_S / 2)
        cluster.master("backenda").end(signal.SIGKILL)
        until_empty(lambda: not cluster.master("backenda"), "the partner takes over", 1)
        assert not visit_all(clients)
    assert window.fired


@pytest.mark.slow
@pytest.mark.parametrize("faults_of", [threads, files, links])
@pytest.mark.parametrize("daemon", PROCESSES)
def test_clients_are_served_or_the_status_is_critical(daemon, faults_of):
    endure_each("spread", daemon, faults_of)
