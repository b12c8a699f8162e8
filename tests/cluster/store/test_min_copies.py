"""With min_copies, a master acknowledges no delivery that fewer members have stored."""
import concurrent.futures
import signal

import pytest

from local import Lmtp
from registry import wait_until_journaled
from roost import Murder, reload, send_signal, status, wait_for
from tools import roost
from watched import problems

pytestmark = [pytest.mark.smoke, pytest.mark.sanitized]

MESSAGE = b"Subject: twice\r\n\r\nx\r\n"


def deliver(m):
    c = Lmtp(f"127.0.0.1:{m.first.lmtp}")
    answer = c.deliver("s@example.org", ["fred"], MESSAGE)[0]
    c.close()
    return answer


def is_deferred(answer):
    return answer[0] == 451 and "too few copies" in str(answer[1])


@pytest.mark.parametrize("mode", ["sync", "async"])
def test_mail_is_deferred_from_the_moment_that_the_replica_stops(mode):
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={"min_copies": 2, "sync_mode": mode, "lease_ms": 4000}, site=False)
    master, replica = m.members.values()
    m.start_pair()
    wait_for(lambda: status(master)["format_level"] > 0, "the format level is raised")
    assert deliver(m)[0] == 250
    wait_until_journaled(m, master, "fred")
    before = status(master)["lsn"]
    send_signal(replica.process.pid, signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        in_flight = pool.submit(deliver, m)
        wait_for(lambda: status(master)["lsn"] > before, "the master has journaled the delivery")
        m.kill_replica(master, replica)
        assert is_deferred(in_flight.result())
    c = m.imap("fred")
    stored = c.select("INBOX")
    assert is_deferred(deliver(m)) and c.select("INBOX") == stored
    assert "fewer than 2 members are in sync" in problems(master)["too_few_copies", "backenda1"]
    reload(master, min_copies=1)
    assert deliver(m)[0] == 250
    reload(master, min_copies=2)
    assert is_deferred(deliver(m))
    replica.start()
    wait_for(lambda: deliver(m)[0] == 250, "mail is accepted when the replica is back")
    wait_for(lambda: "lacks_copies" not in status(master), "the status agrees")
    m.stop()


def test_more_copies_than_members_are_refused():
    m = Murder(limits={"min_copies": 2}, site=False)
    m.first.write()
    assert "all mail would be deferred" in roost("backend", m.first, status=1)
