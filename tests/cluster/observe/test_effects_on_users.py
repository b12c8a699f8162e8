"""The status reports what users get, also without a known cause, and is not OK if it could not check. tests/unit/observe/test_health.c has the rules."""
import contextlib
import json
import signal

import pytest

import schedule
from api import Api, basic
from local import Lmtp
from roost import PASSWORD, wait_for
from watched import WatchedMurder, get, problems, wait_problems

needs_scheduler = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="the scheduler injects the fault")
USERS = "fred", "bob"


@pytest.fixture
def m():
    m = WatchedMurder(["backenda"], 0, limits={"lease_ms": 5000})
    try:
        front = m.add_frontend(web=True)
        m.pair()
        with m.imap("admin", member=front) as admin:
            assert [admin.create(f"user/{user}")[0] for user in USERS] == ["OK", "OK"]
        wait_problems(front)
        yield m
    finally:
        m.stop()


def run_status(m, *options):
    return m.roost("status", *options, m.first, status=None)


def reconfigure(daemons, **values):
    for d in daemons:
        d.values.update(values)
        d.write()
        d.process.send_signal(signal.SIGHUP)


def select(m, user):
    with contextlib.closing(m.at(user)) as c:
        return c.cmd("SELECT INBOX")[1].startswith("OK")


def deliver(m, user):
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")) as c:
        assert c.deliver("pat@example.net", [user], b"Subject: x\r\n\r\ntext\r\n")[0][0] == 250


def problems_after_deliveries(m):
    for user in USERS:
        deliver(m, user)
    return problems(m.frontends[0])


@needs_scheduler
def test_an_unreadable_status_is_not_ok(m):
    for d in m.frontends[0], *m.pair():
        with schedule.faults(f"mute,command:*,*:{d.name}"):
            result = run_status(m, "--check")
        assert result.returncode == 1 and f"cannot be read\n          {d.name} is connected, but its status cannot be read" in result.stdout


def test_a_frontend_without_a_status_port_is_not_ok(m):
    front = m.frontends[0]
    assert front.stop() == 0
    del front.values["admin_listen"]
    front.start()
    wait_problems(m.first, ("status_unreadable", front.name))
    result = run_status(m, "--check")
    assert result.returncode == (1 if "disk free" in result.stdout else 3) and "frontend1 was not checked" in result.stdout
    assert json.loads(get(m.first, "/health.json")[1])["complete"] is False and "verdict ok" not in get(m.first, "/")[1]


@pytest.mark.parametrize("key, explanation", [("ticket_key", "). Likely cause: The tickets of frontend1/login"), ("frontend_accounts", ") next: The last failure: ")],
                         ids=["known cause", "unknown cause"])
def test_a_wrong_key_that_fails_every_select_is_critical(m, key, explanation):
    def is_reported():
        for user in USERS:
            clients.append(m.at(user))
            clients[-1].send("a SELECT INBOX\r\n")  # the frontend may keep trying for half a minute
        return "IMAP" in problems(m.frontends[0]).get(("users_not_served", "backenda"), "")
    m.expected |= {"frontend.imap.auth_refused", "frontend.lmtp.auth_refused"}
    right, clients = m.first.values[key], []
    reconfigure(m.members.values(), **{key: right[::-1]})
    wait_for(is_reported, "the status reports it", 15)
    for result in run_status(m), m.roost("top", m.first), (check := run_status(m, "--check")):
        assert result.stdout.startswith("CRITICAL: The users of backenda are not served\n          The users of backenda have not been served for")
    assert check.stdout.count("CRITICAL:") == 1 and "EFFECT:   Users are not served. Mail may be delayed, but none is lost." in check.stdout
    assert check.returncode == 2 and explanation in " ".join(check.stdout.split()), check.stdout
    reconfigure(m.members.values(), **{key: right})
    for c in clients:
        with contextlib.closing(c):
            assert any(line.startswith(b"a ") for line in c.f)
    wait_for(lambda: all([select(m, user) for user in USERS]), "both are served")
    wait_problems(m.frontends[0])


def test_the_failures_of_one_user_are_a_warning(m):
    def fail_deliveries(user):
        with contextlib.closing(Lmtp(f"127.0.0.1:{m.frontends[0].lmtp}")) as c:
            for _ in range(5):
                assert c.deliver("pat@example.net", [user], b"Subject: x\r\n\r\n" + b"text\r\n" * 1000)[0][0] // 100 == 4
    reconfigure(m.members.values(), maxmessagesize=2048)
    wait_for(lambda: all("maxmessagesize" in get(d, "/status.json")[1] for d in m.members.values()), "the backends have reloaded")
    fail_deliveries("fred")
    result = run_status(m, "--check")
    assert result.returncode == 1 and result.stdout.startswith("WARNING:  Some users of backenda are not served"), result.stdout
    assert "Only one user is known to be affected" in " ".join(result.stdout.split()) and "its disks" not in result.stdout
    fail_deliveries("bob")
    wait_for(lambda: ("users_not_served", "backenda") in problems(m.frontends[0]), "two users are critical")


@needs_scheduler
def test_an_overload_that_comes_and_goes_is_one_steady_problem(m):
    def is_slow():
        return ("service_slow", "backenda") in problems_after_deliveries(m)
    with schedule.faults("disk,backend:*/*,3000"):
        wait_for(is_slow, "the delay is reported")
    wait_for(lambda: not is_slow(), "its first end is reported")
    for _ in range(3):
        with schedule.faults("disk,backend:*/*,3000"):
            wait_for(is_slow, "the delay is reported again")
            assert is_slow()
        assert all(is_slow() for _ in range(5))
    assert "on and off" in problems(m.frontends[0])["service_slow", "backenda"]
    wait_for(lambda: not is_slow(), "the warning ends", 90, pause=5)


@needs_scheduler
def test_slow_disks_on_both_members_are_reported_and_move_nothing(m):
    front, master = m.frontends[0], m.pair()[0]
    deliver(m, "fred")
    for text in run_status(m).stdout, m.roost("top", m.first).stdout:
        assert "\n100% of " in text
    with schedule.faults("disk,backend:*/*,3000"):
        text = wait_for(lambda: problems_after_deliveries(m).get(("service_slow", "backenda")), "the delay is reported")
        assert "deliveries through frontend1" in text and "mean wait" in text
        result = run_status(m, "--check")
        assert result.returncode == 1 and result.stdout.startswith("WARNING:  backenda is slow\n          The users of backenda have been served slowly")
        assert "served in time" in get(front, "/")[1]
        report = Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD)).get("/status")
        assert report["requests"]["total"] > report["requests"]["late"] == report["servers"][0]["requests"]["late"] > 0
        for user in 5 * USERS:
            deliver(m, user)
    assert m.pair()[0] is master and "last_failover" not in get(master, "/status.json")[1]
    wait_for(lambda: not problems_after_deliveries(m), "the warning ends", 90)
