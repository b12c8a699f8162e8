"""The frontends that have the requests decide whether the role moves. Here one of three has most clients, as behind a service address."""
import re
import time

import pytest

import schedule
from full_disk import leave
from promise_clients import Temporary, Web, deliver, imap, literal, text_of
from promise_cluster import until_empty
from roost import PASSWORD, reload
from served_site import USERS, create, moves, partner_of, read, row, site, timed, traffic

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")

READERS = "dan", "eve", "fay", "gus"
LARGE = text_of("m1", 400_000)


def receive_large(frontend, user):
    assert deliver(frontend, user, LARGE)


def append(frontend, user):
    with imap(frontend, user, PASSWORD) as session:
        try:
            session.must(f"APPEND INBOX {literal(LARGE)}")
        except AssertionError as error:
            raise Temporary(error) from error


def upload(frontend, user):
    with Web(frontend.http, user, PASSWORD) as web:
        if web.try_upload(f"{time.time()}{LARGE}".encode()).status != 200:
            raise Temporary(user)


def browse(frontend, user):
    with Web(frontend.http, user, PASSWORD) as web:
        web.results(("Email/query", {}))


def defer_large_mail(cluster):
    """Only at the present master, whose probes still pass."""
    reload(cluster.master("backenda"), maxmessagesize=20000)


def slow_round_trips(master):
    """Each takes 2.5 s, as when a turn of an overloaded loop is that long."""
    return f"freeze,backend:{master.name}/loop*,2500,5", f"delay,frontend:*,backend:{master.name},100"


def lagging_partner(cluster):
    return f"freeze,backend:{partner_of(cluster, cluster.master('backenda')).name}/loop*,450,1"


def assert_role_stays(cluster, seconds=60):
    time.sleep(seconds)
    assert moves(cluster) == 0 and "frontend.server.unserved" in cluster.frontends[0].text()


@pytest.mark.parametrize("store", [receive_large, append, upload])
def test_readers_and_idle_frontends_do_not_outvote_those_who_store_mail(store, small_disk):
    """The master does not yield, like one of an earlier release."""
    disks = [small_disk("80m") for _ in range(2)]
    with site(frontends=3, disks=disks) as cluster:
        master, busy = cluster.master("backenda"), cluster.frontends[0]
        for user in READERS:
            create(cluster, user, "backenda")
        reload(master, failover_if_unserved="no")
        leave(disks[cluster.members.index(master)], 0)
        with traffic(cluster.frontends[:2], READERS, [read, browse]):
            until_empty(lambda: timed(store, busy, "ann")[0], "the reserves are used up", 30)
            with traffic([busy], requests=[store], pause=1):
                until_empty(lambda: moves(cluster) != 1, "the role moves", 15)
        assert timed(store, busy, "ann")[0]


@pytest.mark.smoke
def test_a_frontend_whose_requests_are_served_keeps_its_vote():
    with site(frontends=3) as cluster:
        defer_large_mail(cluster)
        with traffic(cluster.frontends[:1], requests=[receive_large]):
            with traffic(cluster.frontends[1:2], pause=1):
                assert_role_stays(cluster, 30)
            until_empty(lambda: moves(cluster) != 1, "the role moves when those requests have ended", 90)


def test_one_user_at_the_busy_frontend_moves_nothing():
    with site(frontends=3) as cluster:
        defer_large_mail(cluster)
        with traffic(cluster.frontends[:1], USERS[:1], [receive_large], 1):
            time.sleep(60)
            assert row(cluster.frontends[0], "lmtp")["state"] == "failing"
        assert moves(cluster) == 0


@pytest.mark.parametrize("fault", ["mute,frontend:frontend1,MASTER", pytest.param("mute,MASTER,frontend:frontend1", marks=pytest.mark.slow)])
def test_a_broken_link_of_the_busy_frontend_moves_nothing(fault):
    with site(frontends=3) as cluster, traffic(cluster.frontends[:1]):
        for seconds in 8, 60:
            with schedule.faults(fault.replace("MASTER", f"backend:{cluster.master('backenda').name}")):
                time.sleep(seconds)
            assert_role_stays(cluster, 20)


def test_nobody_abstains_for_a_frontend_whose_link_has_just_failed():
    """Its old connections can remain stalled while its probes pass again, and the deferrals simulate that. No request waits during the
    fault, because its late answer would excuse the master as overloaded."""
    def failing_probes():
        return [service for service in ("imap", "lmtp") if row(busy, service).get("probe_fails")]

    with site(frontends=3) as cluster:
        busy = cluster.frontends[0]
        with schedule.faults(f"mute,frontend:frontend1,backend:{cluster.master('backenda').name}"):
            until_empty(lambda: row(busy, "imap")["why"] in ("", "no answer"), "a probe times out", 120)
        until_empty(failing_probes, "the probes pass", 30)
        defer_large_mail(cluster)
        with traffic([busy], requests=[receive_large], pause=1):
            assert_role_stays(cluster, 15)
            until_empty(lambda: moves(cluster) != 1, "the role moves when the link has worked for 30 s", 60)


@pytest.mark.parametrize("frontends, seconds", [(1, 600), (3, 120)])
def test_overload_everywhere_moves_nothing(frontends, seconds):
    """The lease is longer than the delays. A loop may hold a lock that the writer needs, and a member that pauses for a lease is replaced."""
    with site(frontends=frontends, lease_ms=2000) as cluster:
        with traffic(cluster.frontends[:1]), schedule.faults("slow,backend:*/loop*,1500"):
            time.sleep(seconds)
        assert moves(cluster) == 0
        assert re.search(r'outcome="late"\S* [1-9]', cluster.frontends[0].get("/metrics")[1]), "the fault has had no effect"


@pytest.mark.slow
@pytest.mark.parametrize("sync_ms", [3000, 9000])
def test_slow_disks_everywhere_move_nothing(sync_ms):
    with site(frontends=3) as cluster:
        with traffic(cluster.frontends[:1]), schedule.faults(f"disk,backend:*/*,{sync_ms}"):
            time.sleep(120)
        assert moves(cluster) == 0


@pytest.mark.parametrize("frontends", [1, 3])
def test_an_overload_moves_nothing_before_its_first_late_answer(frontends):
    """The partner is quick, because it has no clients yet."""
    with site(frontends=frontends) as cluster:
        with schedule.faults(*slow_round_trips(cluster.master("backenda"))), traffic(cluster.frontends[:1], requests=[read]):
            time.sleep(60)
            assert moves(cluster) == 0 and row(cluster.frontends[0], "imap")["late"] > 0


@pytest.mark.parametrize("frontends", [1, 3])
def test_a_master_that_only_lets_logins_advance_is_replaced(frontends):
    """A lagging partner does not add its own wait."""
    with site(frontends=frontends) as cluster:
        faults = *slow_round_trips(cluster.master("backenda")), lagging_partner(cluster)
        defer_large_mail(cluster)
        with schedule.faults(*faults), traffic(cluster.frontends[:1], requests=[receive_large]):
            until_empty(lambda: moves(cluster) != 1, "the role moves", 30)


@pytest.mark.parametrize("seconds, expected", [(10, 0), (25, 1)])
def test_a_partner_whose_threads_lag_gives_the_master_more_time(seconds, expected):
    with site() as cluster:
        faults = f"mute,backend:{cluster.master('backenda').name},frontend:*", lagging_partner(cluster)
        with traffic(cluster.frontends), schedule.faults(*faults):
            time.sleep(seconds)
        assert moves(cluster) == expected and "frontend.server.unserved" in cluster.frontends[0].text()


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_clients_outlast_a_forced_move_to_a_lagging_partner(mode):
    with site(sync_mode=mode) as cluster:
        cuts = [f"mute,{sender}:*,backend:{cluster.master('backenda').name}" for sender in ("frontend", "mupdate")]
        with schedule.faults(*cuts, lagging_partner(cluster)):
            is_served, seconds = timed(read, cluster.frontends[0], "ann")
        assert is_served and seconds < 30 and moves(cluster) == 1


def test_requests_that_wait_for_the_directory_move_nothing():
    def create_folder(frontend, user):
        with imap(frontend, user, PASSWORD) as session:
            session.attempt(f"CREATE Folder{time.monotonic_ns()}")

    with site(frontends=3) as cluster:
        with schedule.faults("stuck,mupdate:*/committer"), traffic(cluster.frontends[:1], requests=[create_folder]):
            time.sleep(40)
            assert timed(read, cluster.frontends[1], "ann")[0]
        assert_role_stays(cluster, 20)


def test_uploads_that_wait_for_their_rate_move_nothing():
    """Each waits for a minute, during which the master sends reports of progress."""
    with site(frontends=3) as cluster:
        master, busy = cluster.master("backenda"), cluster.frontends[0]
        for user in READERS:
            create(cluster, user, "backenda")
        reload(master, imap_append_rate=7000, maxmessagesize="500K")
        with traffic([busy], READERS, pause=0.5), traffic([busy], requests=[append], pause=0):
            time.sleep(40)
        assert moves(cluster) == 0 and "frontend.server.unserved" not in busy.text()


def test_a_frontend_that_cannot_reach_the_partner_does_not_abstain():
    with site(frontends=3) as cluster:
        partner = partner_of(cluster, cluster.master("backenda"))
        defer_large_mail(cluster)
        with traffic(cluster.frontends[:1], requests=[receive_large]):
            with schedule.faults(f"mute,backend:{partner.name},frontend:frontend3"):
                assert_role_stays(cluster, 40)
            until_empty(lambda: moves(cluster) != 1, "the role moves", 30)
