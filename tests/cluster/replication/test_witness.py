"""The witness: a process beside each backend that sees it end, and tells its followers, so that they need not wait for its lease."""
import os
import signal
import socket
import struct
import time

import pytest

from roost import is_running, wait_for
from server import Server

pytestmark = pytest.mark.smoke

LEASE = 60  # seconds: longer than any test waits


@pytest.fixture
def server():
    with Server(2, limits={"lease_ms": LEASE * 1000}) as s:
        yield s


def witness_of(member):
    """The number of its process; None: there is none."""
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            with open(f"/proc/{pid}/stat") as f:
                name, rest = f.read().rsplit(")", 1)
            if name.endswith("(roost-witness") and int(rest.split()[1]) == member.process.pid:
                return int(pid)
        except OSError:
            pass  # it has ended
    return None


def other_than(server, member):
    return next(m for m in server.members.values() if m is not member)


def test_partner_of_a_killed_master_does_not_wait_for_its_lease():
    """Not even if it has just started, and does not know what an earlier process of it has acknowledged."""
    lease = 20  # seconds
    with Server(2, limits={"lease_ms": lease * 1000}) as server:
        server.begin(*server.members.values())
        for turn in range(2):
            server.wait_in_sync(2)
            master = server.master()
            partner = other_than(server, master)
            assert server.imap("fred").subscribe(f"turn{turn}")[0] == "OK"
            server.dumps_equal()  # the partner has heard that something of this term is committed
            witness = witness_of(master)
            master.kill()
            wait_for(lambda: server.master() is partner, "the partner serves before the lease is over", lease)
            wait_for(lambda: f"driver.witness.told name={partner.name} member={master.name}" in partner.text(), "the witness has told")
            wait_for(lambda: not is_running(witness), "the witness has ended")
            server.wait_out(master)
            master.start()
        server.wait_in_sync(2)


def test_witness_has_nothing_of_the_daemon_and_ends_with_it(server):
    server.begin(server.first)
    pid = wait_for(lambda: witness_of(server.first), "there is a witness")
    files = {int(n): os.readlink(f"/proc/{pid}/fd/{n}") for n in os.listdir(f"/proc/{pid}/fd")}
    assert set(files) == {0, 1, 2, 3}
    assert files[0].startswith("pipe:") and files[1] == files[2] == "/dev/null" and files[3] == "anon_inode:[pidfd]"
    for signo in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):  # as a supervisor sends them to all of a service
        os.kill(pid, signo)
    assert is_running(pid)
    server.first.stop()
    assert not is_running(pid)


def test_without_a_witness_the_lease_counts():
    with Server(2, limits={"lease_ms": 2000}) as server:
        server.begin(*server.members.values())
        server.wait_in_sync(2)
        master = server.master()
        partner = other_than(server, master)
        os.kill(wait_for(lambda: witness_of(master), "there is a witness"), signal.SIGKILL)
        began = time.monotonic()
        master.kill()
        wait_for(lambda: server.master() is partner, "the partner serves")
        assert time.monotonic() - began > 2
        assert "driver.witness.told" not in partner.text()


def test_who_knows_no_secret_ends_no_master(server):
    server.begin(*server.members.values())
    server.wait_in_sync(2)
    master = server.master()
    partner = other_than(server, master)
    port = int(partner.values["sync_listen"].rsplit(":", 1)[1])
    for secret in (bytes(32), b"", b"x" * 31, b"x" * 33, b"x" * 4000):
        with socket.create_connection(("127.0.0.1", port), 20) as s:
            s.sendall(b"ROOSTSY1" + struct.pack("<I", len(secret) + 1) + b"W" + secret)
            assert s.recv(1) == b""
    assert server.master() is master
    assert "driver.witness.told" not in partner.text()
