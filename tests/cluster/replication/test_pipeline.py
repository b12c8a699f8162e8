"""A master whose replica is far away begins a turn before the earlier ones are committed."""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
import registry
from load import marks_of
from network import FaultyRelay
from roost import status, wait_for
from server import Server

DELAY_S = 0.05


def deliver(s, mark):
    c = s.lmtp()
    [(code, _)] = c.deliver("s@example.org", ["fred"], f"X-Roost-Test: {mark}\r\n\r\ntext\r\n".encode())
    c.close()
    return code


def visible(s):
    c, found = marks_of(s, "fred")
    c.logout()
    return found


@pytest.mark.parametrize("master_dies", [False, True])
@pytest.mark.smoke
def test_turns_are_sent_without_waiting_and_stay_hidden_until_they_are_acknowledged(master_dies):
    with Server(2, {"lease_ms": 15000}) as s, ThreadPoolExecutor() as pool:
        one, two = s.members.values()
        line = FaultyRelay(None)
        s.relay(two, one, line)
        s.begin()
        two.start()
        s.wait_in_sync(2)
        # A new server's migration commits a barrier, behind which no turn may begin.
        with contextlib.closing(registry.connect(s)) as r:
            wait_for(lambda: all((r.get(key) or {}).get("migrated") for key in ("site/scripts", "site/metadata")), "the server has finished its start")
        wait_for(lambda: "driver.level.raised" in one.text() and status(one)["registry_journaled"], "the master has nothing left to write")

        def deliver_unacknowledged(mark):
            before = status(one)["lsn"]
            answer = pool.submit(deliver, s, mark)
            wait_for(lambda: status(one)["durable"] > before and status(two)["durable"] > before, f"both disks have {mark}")
            return answer

        def hold_acknowledgements():
            wait_for(lambda: (page := status(one))["applied"] == page["lsn"] == status(two)["durable"], "everything is committed")
            line.set("C", True, DELAY_S)

        # The first turn shows the master how far away its replica is.
        hold_acknowledgements()
        first = deliver_unacknowledged("first")
        line.set("C", False, DELAY_S)
        assert first.result() == 250
        hold_acknowledgements()
        answers = [deliver_unacknowledged(mark) for mark in "abc"]
        assert not any(a.done() for a in answers) and visible(s) == {"first": [1]}

        if master_dies:
            one.kill()
        line.set("C", False, 0)
        assert [a.result() for a in answers] == [250] * 3
        assert visible(s) == {"first": [1], "a": [2], "b": [3], "c": [4]}
        if master_dies:
            one.start()
        s.dumps_equal()
        line.close()
