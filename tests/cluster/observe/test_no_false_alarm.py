"""The status is read without a pause while masters hand over and daemons restart. tests/unit/observe/test_health.c has the rules."""
import contextlib
import json
import re
import threading

import pytest

from watched import WatchedMurder, get, wait_problems


@pytest.fixture(scope="module")
def m():
    m = WatchedMurder(["backenda"], 1, limits={"lease_ms": 5000})
    yield m
    m.stop()


@contextlib.contextmanager
def alarms(m):
    """The kinds of all problems above a notice that `roost status` or a daemon's metrics show during the block."""
    def read_status():
        found = json.loads(m.roost("status", "--json", m.first, status=None).stdout)["health"]["problems"]
        return {p["kind"] for p in found if p["severity"] != "notice"}

    def read_metrics():
        rows = [row for d in [*m.members.values(), *m.frontends] for row in re.findall(r"(?m)^roost_problem\{.*", get(d, "/metrics")[1])]
        return {re.search(r'kind="(\w+)"', row)[1] for row in rows if 'severity="notice"' not in row}

    def repeat(read):
        while not over.is_set():
            kinds.update(read() - {"disk_low"})
    m.pair()
    wait_problems(m.frontends[0])
    kinds, over = set(), threading.Event()
    readers = [threading.Thread(target=repeat, args=(read,)) for read in (read_status, read_metrics)]
    for reader in readers:
        reader.start()
    try:
        yield kinds
    finally:
        over.set()
        for reader in readers:
            reader.join()


def test_a_failover_raises_no_alarm(m):
    with alarms(m) as kinds:
        for _ in range(10):
            m.pair()
            assert m.roost("failover", "backenda", m.first).returncode == 0
    assert kinds == set()


def test_a_restart_is_reported_only_as_a_missing_copy(m):
    with alarms(m) as kinds:
        for role in 0, 1:
            d = m.pair()[role]
            assert d.stop() == 0
            d.start()
        m.pair()
    assert kinds <= {"member_down", "member_behind", "member_not_following"}
