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
from unnamed_faults import PAUSE_S, PROCESSES, USERS, endure, endure_each, files, links, site, terms, threads, visit_all, working

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")


@pytest.mark.parametrize("member", ["MASTER", "REPLICA"])
def test_a_member_that_receives_nothing_leaves_the_server_to_its_partner(member):
    with site() as parts:
        assert endure(f"mute,*,backend:{member}", True, *parts) == "served"


def test_a_stalled_pool_does_not_block_the_loops():
    """Scripts are compiled there, by threads of low priority."""
    with site() as (cluster, clients, names):
        with schedule.faults(f"freeze,backend:{names['MASTER']}/user-pool,500,1"):  # so that it gets several threads
            for _ in range(2):
                concurrently([functools.partial(upload_script, cluster.frontends[0], user) for user in USERS])
        upload_script(cluster.frontends[0], USERS[-1])
        with schedule.faults(f"stuck,backend:{names['MASTER']}/user-pool"):
            for _ in range(4):
                with pytest.raises((Temporary, TimeoutError)):
                    upload_script(cluster.frontends[0], USERS[-1])
                assert not visit_all(clients[:-1])
        assert set(terms(cluster)) == {names["MASTER"]}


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
