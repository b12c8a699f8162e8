"""`roost failover` succeeds although the request to the master is lost with the master's connection to the directory."""
import concurrent.futures
import contextlib

import pytest

from etcd import Etcd, start_with_two_mupdate_servers
from mupdate import Mupdate
from relay import Relay
from roost import Murder, status, wait_for


def fail_over_and_lose_the_request(m, relay, disconnect):
    assert m.wait_master() is m.first
    relay.hold(b"* XPROMOTE")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        command = pool.submit(m.roost, "failover", "backenda")
        wait_for(lambda: relay.holds, "the request is on its way")
        disconnect()
        relay.hold(None)
        assert "backenda2 is the master now" in command.result()


def test_the_master_joins_the_same_mupdate_server_again():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, site=False)
    m.companions.append(relay := Relay(m.mupdate_port))
    m.first.values["mupdate_port"] = relay.port
    try:
        m.start_pair()
        fail_over_and_lose_the_request(m, relay, relay.cut)
    finally:
        m.stop()


def test_a_request_is_not_repeated_to_the_next_master():
    m = Murder(backends={"backenda": ["backenda1", "backenda2", "backenda3"]}, site=False)
    m.companions.append(relay := Relay(m.mupdate_port))
    m.first.values["mupdate_port"] = relay.port
    try:
        m.mupdate.start()
        for member in m.members.values():
            member.start()
            m.wait_until_ready()
        wait_for(lambda: len(status(m.first)["in_sync"].split()) == 3, "all members are in sync")
        assert m.wait_master() is m.first
        m.companions += (sessions := [Mupdate(m, "admin", timeout=60) for _ in range(2)])
        relay.hold(b"* XPROMOTE")
        for session, member in zip(sessions, ("backenda2", "backenda3")):
            session.send(f'P XPROMOTE "backenda" "{member}"\r\n')
            wait_for(lambda: relay.holds, "a request is on its way")
        Mupdate(m, "admin").close()  # the mupdate server has now read both requests
        relay.hold(None)
        assert [session.until("P")[1].split()[0] for session in sessions] == ["OK", "NO"]
        assert m.wait_master().name == "backenda2"
    finally:
        m.stop()


@pytest.mark.real_time
def test_the_master_joins_another_mupdate_server():
    with contextlib.ExitStack() as stack:
        etcd = Etcd(1).start()
        stack.callback(etcd.stop)
        m = start_with_two_mupdate_servers(etcd, "/promotion/", is_relayed=True)
        stack.callback(m.second.stop)
        stack.callback(m.stop)
        fail_over_and_lose_the_request(m, m.relay, m.relay.close)
