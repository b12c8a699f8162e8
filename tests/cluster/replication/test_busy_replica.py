"""A replica that gets no turn for a while, on a busy machine or one that stands still, does not take its master for dead."""
import os
import signal
import time

from roost import http, send_signal
from server import Server

LEASE = 2.0


def stop_and_wake(server):
    """The machine stands still for some leases. Then it has the replica run first."""
    master = server.master()
    replica = next(m for m in server.members.values() if m is not master)
    all_of_them = [server.mupdate, replica, master]
    for d in all_of_them:
        send_signal(d.process.pid, signal.SIGSTOP)
    time.sleep(1.5 * LEASE)
    for d in all_of_them:
        os.kill(d.process.pid, signal.SIGCONT)
        if d is replica:
            http(f"127.0.0.1:{d.admin}", "/role")
    return master, replica


def test_machine_that_stood_still_keeps_its_masters():
    with Server(2, limits={"lease_ms": int(LEASE * 1000), "log_level": "info"}) as server:
        server.begin(*server.members.values())
        for _ in range(2):
            server.wait_in_sync(2)
            master, replica = stop_and_wake(server)
            server.wait_in_sync(2)
            assert server.master() is master
            assert "driver.reign.asked" not in replica.text()
        # Nor does the master go on without it.
        assert master.text().count("driver.reign.asked") == 1
