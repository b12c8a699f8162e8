"""An idle daemon sleeps, and its status is current nevertheless."""
import pathlib
import re
import time

import pytest

import schedule
from roost import Murder, status, wait_for

pytestmark = pytest.mark.real_time

WINDOW_S = 5  # the period of the remaining timers


def count_wakeups(daemon):
    tasks = pathlib.Path(f"/proc/{daemon.process.pid}/task").glob("*/status")
    return sum(int(re.search(r"\nvoluntary_ctxt_switches:\s*(\d+)", task.read_text())[1]) for task in tasks)


@pytest.fixture
def site():
    schedule.require_real_time("this test counts the kernel's context switches")
    m = Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1", "backendb2"]}).start()
    yield m
    m.stop()


def test_idle_daemons_rarely_wake_up(site):
    site.create_user("fred")
    wait_for(lambda: site.in_sync_master("backendb"), "the pair is in sync")
    # For each second. A master wakes up twice for each of its five beacons.
    limits = {site.first: 4, site.add_frontend(): 2, site.mupdate: 5, site.members["backendb1"]: 18, site.members["backendb2"]: 18}

    def are_resting():
        before, began = {daemon: count_wakeups(daemon) for daemon in limits}, time.monotonic()
        time.sleep(WINDOW_S)
        rates = {daemon.name: (count_wakeups(daemon) - before[daemon]) / (time.monotonic() - began) for daemon in limits}
        print(rates)
        return all(rates[daemon.name] <= limit for daemon, limit in limits.items())
    wait_for(are_resting, "all daemons rest", 60)

    mailboxes = status(site.first)["mailboxes"]
    site.create_user("bob")
    wait_for(lambda: status(site.first)["mailboxes"] > mailboxes, "the status shows the new mailbox")
