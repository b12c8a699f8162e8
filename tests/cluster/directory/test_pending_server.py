"""After a loss of the directory, a server that has not connected yet is not reported as nonexistent."""
import shutil

import pytest

from imap_commands import refused
from recovering import Site
from roost import status, wait_for


@pytest.fixture(scope="module")
def s():
    s = Site(["ann"])
    try:
        s.start().create("ann")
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
