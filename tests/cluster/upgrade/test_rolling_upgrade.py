"""A cluster with the keys of a new site of the last release is upgraded one process at a time, and serves after each step."""
import contextlib

import pytest

import released
from authenticator import App, Person
from jmap import Client, basic
from local import Lmtp
from queue_copies import CopyingHost
from registry import wait_for_wall, wait_until_journaled
from restoring import wait_for_first_erasure
from roost import ROOST, Murder, roost, status, wait_for, wait_for_level
from tools import dump_without_lsn

pytestmark = pytest.mark.real_time

USUAL_ORDER = "mupdate", "backenda2", "backendb1", "backenda1", "frontend1-login", "frontend1"
PASSWORD = "ten-green-bottles"


class Site(Murder):
    """The pair backenda, the server backendb and one frontend, which all run the executable .old at first."""

    def __init__(self, old):
        super().__init__([], {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, separated=True, setup=old)
        self.old, self.names = old, []
        for daemon in self.mupdate, *self.members.values():
            daemon.executable = old

    def __enter__(self):
        self.start()
        self.front = self.add_frontend({}, self.old, web=True)
        wait_for_wall(self)
        self.wait_master()
        self.roost("domain", "create", "example.org", program=[self.old])
        return self

    def upgrade(self, name):
        """The fixture restarts a frontend together with its login process."""
        daemon = next(d for d in (self.mupdate, *self.members.values(), *self.front.daemons()) if d.name == name)
        restarted = self.front if daemon in self.front.daemons() else daemon
        assert restarted.stop() == 0
        daemon.executable = ROOST
        restarted.start()
        wait_for(daemon.has_started, f"{name} has started")
        wait_for(self.have_all_servers_reported, "the directory has the reports of all servers")
        for other in *self.members.values(), self.front:
            roost("wait", "ready", "-C", other.own_config())
        wait_for_wall(self)
        self.wait_master()

    def have_all_servers_reported(self):
        """Since the mupdate server's last start."""
        log = self.mupdate.text()[self.mupdate.said:]
        return all(f"directory.server.told name=mupdate server={server}" in log for server in self.servers)

    def add_user(self, program):
        """The command of version PROGRAM creates a user, and moves them to the other server with a message."""
        self.names.append(name := f"user{len(self.names)}")
        self.roost("user", "create", name, "backendb", "--password-stdin", text=PASSWORD, program=[program])
        with contextlib.closing(Lmtp(f"127.0.0.1:{self.front.lmtp}")) as lmtp:
            assert lmtp.deliver("pat@example.net", [f"{name}@example.org"], f"Subject: {name}\r\n\r\nHello\r\n".encode())[0][0] == 250
        self.roost("user", "move", name, "backenda", program=[program])

    def assert_serves_all_users(self):
        for name in self.names:
            with self.imap(name, PASSWORD, self.front, "INBOX") as c:
                assert [part[1] for part in c.fetch("1:*", "(BODY[TEXT])")[1] if isinstance(part, tuple)] == [b"Hello\r\n"]
            with contextlib.closing(Client(self.front, name, basic(name, PASSWORD))) as c:
                assert len(c.call("Email/query")["ids"]) == 1

    def assert_second_factor_works(self, name):
        self.create_account(name, password=PASSWORD)
        person = Person(f"127.0.0.1:{self.front.http}", name, PASSWORD)
        person.enrol(App())
        assert [person.send(proof).status for proof in (None, {"code": person.codes[0]})] == [401, 200]

    def fail_over(self):
        before = self.wait_master()
        self.roost("failover", "backenda")
        assert self.wait_master() is not before


@pytest.mark.parametrize("order", [USUAL_ORDER, USUAL_ORDER[::-1]], ids=["usual", "reverse"])
def test_it_serves_after_each_step(order):
    with Site(released.executable(released.LAST)) as m, contextlib.closing(CopyingHost(m, "host")) as host:
        m.add_user(m.old)
        for step, name in enumerate(order):
            m.upgrade(name)
            for program in m.old, ROOST:  # each member of the pair is the master once
                m.add_user(program)
                host.receive()
                m.fail_over()
                m.assert_serves_all_users()
            m.assert_second_factor_works(f"person{step}")
            host.settle()
        pair = [m.members[name] for name in m.servers["backenda"]]
        wait_for(lambda: len(set(map(dump_without_lsn, pair))) == 1, "both members have the same data")


def test_an_upgrade_erases_the_credentials_that_the_release_has_left():
    """Its second member has joined after the encryption, when 0.5.0 no longer requested the erasure."""
    old = released.executable(released.LAST)
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, setup=old)
    first, second = m.members.values()
    first.executable = second.executable = old
    try:
        for daemon in m.mupdate, first:
            daemon.start()
        m.wait_until_ready()
        m.add_frontend(executable=old)
        wait_until_journaled(m, first)
        second.start()
        wait_for_level(m)
        assert status(first)["sealing_journaled"] > status(first).get("purge_erased", 0)
        for member in second, first:
            m.wait_master()
            assert member.stop() == 0
            member.executable = ROOST
            member.start()
            wait_for(member.has_started, f"{member.name} has started")
        wait_for_first_erasure(m)
    finally:
        m.stop()
