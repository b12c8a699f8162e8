"""After a loss of the directory, a server that has not connected yet is not reported as nonexistent, and neither are its mailboxes."""
import json
import shutil

import pytest

from imap_commands import refused
from recovering import Site
from roost import status, wait_for


@pytest.fixture(scope="module")
def s():
    s = Site(["ann", "dan"])
    try:
        s.start().create("ann")
        s.create("dan", "backendb")
        s.b.stop()
        s.m.mupdate.kill()
        shutil.rmtree(s.m.mupdate.values["configdirectory"])
        s.m.mupdate.start()
        s.front = s.m.add_frontend()
        wait_for(lambda: status(s.front)["awaited"] == ["backendb"], "the other server has reported")
        yield s
    finally:
        s.m.stop()


@pytest.mark.parametrize("command", ["failover {}", "promote {} b", "server drain {}", "server undrain {}", "user move ann {} --check",
                                     "user create bob {} --no-password"])
def test_commands(s, command):
    for name in "backendb", "BackendB":
        assert f"{name} has not connected to the mupdate server yet" in s.roost(*command.format(name).split(), status=1)
    assert "no server backendx" in s.roost(*command.format("backendx").split(), status=1)


def test_create(s):
    assert "[UNAVAILABLE]" in refused(s.at("admin"), "CREATE user/ann/Work backendb!default")
    assert "no such server" in refused(s.at("admin"), "CREATE user/ann/Work backendx!default")


@pytest.mark.parametrize("command", ["user move dan backenda", "user gather dan", "folder list user/dan"])
def test_its_mailboxes_are_not_denied(s, command):
    output = s.roost(*command.split(), status=1)
    assert "it is not known whether user.dan exists" in output and "backendb" in output


@pytest.mark.parametrize("command", ["acl list", "rebalance", "partition list", "user list"])
def test_lists_warn_that_they_are_incomplete(s, command):
    assert "have not reported their mailboxes: backendb" in s.roost(*command.split())


def test_the_status_stays_critical(s):
    def problems():
        health = json.loads(s.roost("status", "--json", status=None))["health"]
        return {(p["severity"], p["kind"]) for p in health["problems"] if "backendb" in p["text"]}
    wait_for(lambda: problems() >= {("critical", "no_master"), ("warning", "server_awaited")}, "a frontend has missed the server")
