"""A frontend that reaches no backend leaves the load balancer, unless the backends are down for everybody."""
import contextlib

import pytest

import schedule
from roost import PASSWORD, Raw, wait_for
from watched import WatchedMurder, get, problems


def start_cluster():
    return WatchedMurder(["backenda", "backendb"], 2)


def attempt_select(front):
    with contextlib.closing(Raw(front.imap, timeout=300)) as c:
        c.line()
        c.cmd(f"LOGIN fred {PASSWORD}")
        return c.cmd("SELECT INBOX")[1]


@pytest.fixture(scope="module", autouse=True)
def fred(m):
    m.pair("backendb")
    with m.imap("admin", member=m.pair("backenda")[0]) as admin:
        assert admin.create("user/fred")[0] == "OK"


needs_scheduler = pytest.mark.skipif(not schedule.IS_ACTIVE, reason="only the scheduler can cut these connections")


@needs_scheduler
@pytest.mark.parametrize("lost", [["backend"], ["backend", "mupdate"]], ids="+".join)
def test_only_the_frontend_that_is_cut_off_is_not_ready(m, lost):
    front, other = m.frontends
    with schedule.faults(*(f"cut,frontend:{front.name},{role}:*,900000,1" for role in lost)):
        assert attempt_select(front).startswith("NO")
        wait_for(lambda: get(front, "/readyz") == (503, "not ready\nbackends: it reaches no backend\n"), "it is not ready", 60, pause=1)
        assert get(other, "/readyz")[0] == 200
        assert ("frontend_isolated", front.name) in problems(other)
    wait_for(lambda: get(front, "/readyz")[0] == 200, "it recovers without clients", pause=1)
    assert attempt_select(front).startswith("OK")


@needs_scheduler
def test_one_reachable_server_is_enough(m):
    front = m.frontends[1]
    with schedule.faults(f"cut,frontend:{front.name},backend:backenda*,900000,1"):
        for _ in range(3):
            assert attempt_select(front).startswith("NO")
            assert get(front, "/readyz")[0] == 200


@pytest.mark.smoke
def test_frontends_stay_ready_when_all_backends_are_down(m):
    front = m.frontends[1]
    for member in m.members.values():
        member.kill()
    rounds = 0

    def has_tried_three_times():
        nonlocal rounds
        rounds += '"probing":true' in get(front, "/status.json?probe")[1]
        assert get(front, "/readyz")[0] == 200
        return rounds == 3

    assert attempt_select(front).startswith("NO")
    wait_for(has_tried_three_times, "it has tried all servers repeatedly", 60, pause=1)
    assert "frontend.reach.lost" not in front.text()
