"""The role moves when the frontends get no service, and only then. Requests do not wait for a server that is known to fail."""
import concurrent.futures
import contextlib
import itertools
import os
import re
import signal
import time
from unittest import mock

import pytest

import schedule
from promise_clients import Denied, Temporary, connected, deliver, imap, managesieve, pop3, text_of
from promise_cluster import PAIR_AND_SINGLE, until_empty
from promise_story import concurrently
from roost import PASSWORD, RESTRICTED, SeparatedFrontend, reload, write_server_file
from served_site import USERS, create, moves, partner_of, read, receive, row, site, timed, traffic

pytestmark = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler injects these faults")


def counts(frontend, *names):
    found = row(frontend, *names)
    return [found[counter] for counter in ("served", "late", "failed", "unanswered")]


def test_requests_are_counted_without_the_clients_mistakes():
    with site({"backenda": 1}) as cluster:
        frontend = cluster.frontends[0]
        receive(frontend, "ann")
        assert not deliver(frontend, "nobody", text_of("m0"))
        with imap(frontend, "ann", PASSWORD) as session:
            session.must("SELECT INBOX")
            before = counts(frontend, "imap")
            for command in "FETCH 1 BODY[]", "FETCH 9 BODY[]", "CREATE INBOX", "NOOP":
                session.attempt(command)
            assert counts(frontend, "imap") == [before[0] + 2, 0, 0, 0]
        with pop3(frontend, "ann", PASSWORD) as ask, pytest.raises(Temporary):
            ask("DELE 9")
        with managesieve(frontend, "ann", PASSWORD) as ask:
            ask("LISTSCRIPTS")
            ask('GETSCRIPT "none"')
        with pytest.raises(Denied), imap(frontend, "ann", "wrong"):
            pass
        assert [counts(frontend, *names) for names in (["lmtp"], ["pop3"], ["sieve"], ["login", ""])] == [[n, 0, 0, 0] for n in (1, 2, 1, 3)]
        assert re.search(r"(?m)^roost_frontend_served_ratio\S* 1\.0+$", frontend.get("/metrics")[1])


@pytest.mark.parametrize("faults, is_forced", [
    pytest.param(["mute,frontend:*,M"], False, id="requests"),
    pytest.param(["mute,M,frontend:*"], False, id="answers"),
    pytest.param(["mute,frontend:*,M", "mute,mupdate:*,M"], True, id="lease"),
    pytest.param(["stuck,M/main"], False, id="accepts")])
def test_the_role_moves_within_15_seconds_and_clients_only_wait(faults, is_forced):
    """The second frontend has no clients, and has to find out for itself."""
    with site(frontends=2) as cluster:
        master, frontend = cluster.master("backenda"), cluster.frontends[0]
        with schedule.faults(*(fault.replace("M", f"backend:{master.name}") for fault in faults)):
            results = concurrently([lambda: timed(receive, frontend, "ann"), lambda: timed(read, frontend, "bob")])
        assert all(is_served and seconds < 15 for is_served, seconds in results), results
        assert moves(cluster) == 1 and ("driver.relief.forced" in partner_of(cluster, master).text()) == is_forced
        cluster.heal()
        assert f"{master.name} was replaced" in cluster.run("status").stdout
        assert len(read(frontend, "ann")) == 1


def test_an_idle_site_writes_nothing_and_still_notices():
    def files():
        return {path: os.stat(path).st_mtime_ns for top, _, names in os.walk(cluster.dir) for path in (f"{top}/{name}" for name in names)}

    def changes_of_two_minutes():
        before = files()
        time.sleep(120)
        return files().items() - before.items()

    with site() as cluster:
        until_empty(changes_of_two_minutes, "the site rests", 600)
        with schedule.faults(f"mute,frontend:*,backend:{cluster.master('backenda').name}"):
            until_empty(lambda: moves(cluster) != 1, "the role moves", 60)


@pytest.mark.parametrize("fault, frontends, seconds", [
    ("mute,frontend:frontend1,MASTER", 2, 60), ("mute,backend:*,frontend:*", 1, 60),
    ("disk,backend:*/*,3000", 1, 600), ("disk,backend:*/*,9000", 1, 90), ("disk,REPLICA/*,9000", 1, 90), ("stuck,REPLICA/flusher", 1, 60)])
def test_nothing_moves_unless_the_master_is_the_cause(fault, frontends, seconds):
    with site(frontends=frontends) as cluster:
        master = cluster.master("backenda")
        fault = fault.replace("MASTER", f"backend:{master.name}").replace("REPLICA", f"backend:{partner_of(cluster, master).name}")
        with traffic(cluster.frontends), schedule.faults(fault):
            time.sleep(seconds)
        assert moves(cluster) == 0
        assert re.search(r'outcome="(late|failed|unanswered)"\S* [1-9]', cluster.frontends[0].get("/metrics")[1]), "the fault has had no effect"


def test_the_end_of_an_outage_of_both_members_moves_nothing():
    """The partner's answers arrive first, as when TCP repeats the master's later."""
    with site() as cluster, traffic(cluster.frontends, ["ann"]):
        master = cluster.master("backenda")
        for seconds in 8, 11, 25:
            with schedule.faults("mute,backend:*,frontend:*"):
                time.sleep(seconds)
            with schedule.faults(f"mute,backend:{master.name},frontend:*"):
                time.sleep(3)
            time.sleep(65)
            assert moves(cluster) == 0


@pytest.mark.parametrize("silent", [0, 1])
def test_a_silent_third_member_costs_only_its_own_check(silent):
    with site({"backenda": 3}) as cluster:
        master = cluster.master("backenda")
        replicas = [member for member in cluster.members if member is not master]
        with schedule.faults(*(f"mute,backend:{member.name},frontend:*" for member in (master, replicas[silent]))):
            is_served, seconds = timed(read, cluster.frontends[0], "ann")
        assert is_served and seconds < 12 and cluster.master("backenda") is replicas[1 - silent]


@pytest.mark.parametrize("silent_s", [6.3, 6.8])
def test_a_late_first_greeting_of_the_partner_costs_little(silent_s):
    with site() as cluster, concurrent.futures.ThreadPoolExecutor() as pool:
        master = cluster.master("backenda")
        with schedule.faults("mute,backend:*,frontend:*", f"stuck,backend:{master.name}/main"):
            request = pool.submit(timed, read, cluster.frontends[0], "ann")
            time.sleep(silent_s)
        with schedule.faults(f"mute,backend:{master.name},frontend:*"):
            is_served, seconds = request.result()
        # The partner is checked after about 5 s, and trusted after twice its silence. The checks, which begin on a beat, add up to 3 s.
        assert is_served and seconds < silent_s + 2 * (silent_s - 5) + 3 and moves(cluster) == 1


@pytest.mark.parametrize("servers", [None, PAIR_AND_SINGLE], ids=["one server", "two servers"])
def test_a_wrong_proxy_password_and_its_correction_move_nothing(servers):
    with site(servers) as cluster, traffic(cluster.frontends):
        frontend = cluster.frontends[0]
        with mock.patch.dict(SeparatedFrontend.ACCOUNT, proxy_password="wrong"):
            reload(frontend, proxy_password=PASSWORD, log_level="debug")
        for _ in range(6):
            cluster.run("status")  # which causes probes
            time.sleep(15)
        assert "auth_refused" in frontend.text() and row(frontend, "imap")["state"] != "ok"
        reload(frontend, log_level="info")
        time.sleep(60)
        assert row(frontend, "imap")["state"] == "ok"
        assert moves(cluster) == 0 and "was replaced" not in cluster.run("status").stdout


def test_a_master_that_alone_rejects_the_frontend_is_replaced():
    with site(PAIR_AND_SINGLE) as cluster:
        broken = partner_of(cluster, cluster.master("backenda"))
        broken.end()
        broken.values["users_file"] = write_server_file(f"{cluster.dir}/other-users", "backenda", {**cluster.passwords, RESTRICTED: "other"})
        broken.start()
        until_empty(cluster.unpaired_servers, "the pair is in sync")
        cluster.run("failover", "backenda").check_returncode()
        with traffic(cluster.frontends):
            until_empty(lambda: moves(cluster) != 2, "the role moves back", 30)


def test_a_pause_of_the_frontend_moves_nothing():
    with site() as cluster, contextlib.ExitStack() as stack:
        frontend = cluster.frontends[0]
        sessions = [stack.enter_context(imap(frontend, user, PASSWORD)) for user in USERS]
        with schedule.faults("mute,backend:*,frontend:*"):
            for session in sessions:
                session.connection.send("a SELECT INBOX\r\n")
            time.sleep(1.5)
            frontend.send(signal.SIGSTOP)
        time.sleep(8)
        frontend.send(signal.SIGCONT)
        time.sleep(20)
        assert counts(frontend, "imap")[1] == len(USERS) and moves(cluster) == 0


def test_a_partner_that_only_greets_is_tried_once():
    with site() as cluster:
        with traffic(cluster.frontends), schedule.faults("mute,frontend:*,backend:*"):
            time.sleep(90)
        assert moves(cluster) == 1


def test_an_operator_can_turn_it_off():
    with site(failover_if_unserved="no") as cluster, schedule.faults(f"mute,frontend:*,backend:{cluster.master('backenda').name}"):
        assert not timed(read, cluster.frontends[0], "ann")[0]
        assert moves(cluster) == 0 and "frontend.server.unserved" in cluster.frontends[0].text()


def test_a_master_at_its_limit_of_connections_stays():
    with site(imap_login_timeout_s=900) as cluster, contextlib.ExitStack() as held:
        master = cluster.master("backenda")
        reload(master, max_connections=4)
        while held.enter_context(connected(master.imap)).line().startswith("* OK"):
            pass
        with traffic(cluster.frontends, requests=[read]):
            time.sleep(60)
            assert row(cluster.frontends[0], "imap")["state"] == "failing"
        assert moves(cluster) == 0


@pytest.mark.parametrize("users, expected", [(["ann", "Ann+x", "ann+y"], 0), (USERS, 1)])
def test_errors_move_the_role_only_for_several_users_and_not_again_soon(users, expected):
    """Both members defer this mail, so a move does not help."""
    with site() as cluster, contextlib.ExitStack() as stack:
        for member in cluster.members:
            reload(member, maxmessagesize=20000)
        stack.enter_context(traffic(cluster.frontends, users, [lambda frontend, user: deliver(frontend, user, text_of("m1", 30000))]))
        time.sleep(280)
        assert moves(cluster) == expected
        assert row(cluster.frontends[0], "lmtp")["since_s"] > 270
        assert all(("relief_wait_s" in member.page()) == bool(expected) for member in cluster.members)
        time.sleep(60)
        assert moves(cluster) == 2 * expected


def test_clients_that_idle_or_do_not_read_are_not_unserved():
    with site() as cluster, contextlib.ExitStack() as stack:
        frontend = cluster.frontends[0]
        for user, command in itertools.product(USERS, ("IDLE", "FETCH 1:* BODY[]")):
            assert deliver(frontend, user, text_of("m1", 6 << 20))
            session = stack.enter_context(imap(frontend, user, PASSWORD))
            session.must("SELECT INBOX")
            session.connection.send(f"a {command}\r\n")
        time.sleep(30)
        assert row(frontend, "imap")["state"] == "ok" and moves(cluster) == 0


def test_a_silent_server_is_refused_at_once_until_it_recovers():
    with site(PAIR_AND_SINGLE, home="backendb") as cluster:
        frontend = cluster.frontends[0]
        create(cluster, "dan", "backenda")
        with schedule.faults("mute,backend:backendb1,frontend:*"):
            until_empty(lambda: [s for s in ("imap", "lmtp") if not row(frontend, s, "backendb")["refusing"]], "it is known to fail", 80)
            for request, user in itertools.product((receive, read), ("ann", "dan")):
                is_served, seconds = timed(request, frontend, user)
                assert is_served == (user == "dan") and seconds < 0.5
        until_empty(lambda: not timed(receive, frontend, "ann")[0], "it is served again", 3)
        assert len(read(frontend, "ann")) == 1
        assert row(frontend, "lmtp", "backendb")["state"] == "ok"
        with schedule.faults("mute,backend:backendb1,frontend:*"):
            until_empty(lambda: row(frontend, "lmtp", "backendb")["state"] != "failing", "it fails again", 40)
            assert row(frontend, "lmtp", "backendb")["since_s"] < 15, "a second outage has its own duration"


def test_few_deliveries_hang_at_a_server_that_passes_its_probes():
    def is_refused():
        others.append(postfix.submit(timed, receive, frontend, "ann"))
        return bool(concurrent.futures.wait(others[-1:], 2).done)

    with site({"backenda": 1}) as cluster, concurrent.futures.ThreadPoolExecutor(20) as postfix:
        frontend = cluster.frontends[0]
        with schedule.faults("stuck,backend:*/flusher"):
            first = postfix.submit(timed, receive, frontend, "ann")
            until_empty(lambda: not row(frontend, "lmtp")["refusing"], "it is known to fail", 50)
            others = [postfix.submit(timed, receive, frontend, "ann") for _ in range(12)]
            assert len(concurrent.futures.wait(others, 2).not_done) <= 3
            until_empty(is_refused, "one more is let through", 40)
            assert is_refused()
        assert sum(job.result()[0] for job in (first, *others)) == len(read(frontend, "ann"))


def test_a_command_that_a_failing_master_has_received_waits_for_the_next_one():
    with site(failover_if_unserved="no") as cluster, imap(cluster.frontends[0], "ann", PASSWORD) as session:
        master, frontend, text = cluster.master("backenda"), cluster.frontends[0], text_of("m1")
        session.must("SELECT INBOX")
        with schedule.faults(f"mute,backend:{master.name},frontend:*"):
            session.connection.send(f"a APPEND INBOX {{{len(text)}+}}\r\n{text}\r\n")
            until_empty(lambda: not row(frontend, "imap")["refusing"], "it is known to fail", 80)
            master.end(signal.SIGKILL)
        while (line := session.connection.line()).startswith("* "):
            assert not line.startswith("* BYE")
        assert line.startswith("a OK") and len(read(frontend, "ann")) == 1
