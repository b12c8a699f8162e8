"""The cache of verified passwords outlasts a restart in the supervisor's memory, and never makes a wrong password right."""
import contextlib
import os
import signal

import pytest

from api import Api, basic
from descriptor_store import DescriptorStore
from login import Client
from roost import PASSWORD, Murder, http, wait_for

NEW_PASSWORD = "a new and different password"


@pytest.fixture
def site():
    m = Murder(users=[]).start()
    m.front = m.add_frontend(web=True)
    m.api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    wait_for(lambda: m.api.request("POST", "/users", {"name": "ann", "password": PASSWORD}).status == 201, "the cluster keeps accounts")
    m.store = DescriptorStore(m.front.daemons()[-1])
    assert m.store.stop() == b""
    start(m)
    yield m
    m.store.daemon.stop()
    m.stop()


def start(site):
    site.store.start()
    wait_for(lambda: http(f"127.0.0.1:{site.front.admin}", "/readyz")[0] == 200, "the frontend serves")


def log_in(site, password=PASSWORD):
    with contextlib.closing(Client(site, "frontend-imap")) as client:
        return client.login("ann", password)


@pytest.mark.parametrize("layout", ["separated", pytest.param("older", marks=pytest.mark.older_layout)])
def test_a_restarted_process_has_the_same_cache(site, layout):
    assert log_in(site) == "ok"
    cache = site.store.stop()
    assert cache and PASSWORD.encode() not in cache
    start(site)
    assert site.store.stored() == b"", "the supervisor keeps no copy while the process runs"
    assert log_in(site, "wrong") == "no" and log_in(site) == "ok"
    assert site.store.stop() == cache, "the login has found its entry, and so has added none"


def test_a_changed_password_is_not_accepted_from_the_cache(site):
    assert log_in(site) == "ok"
    site.api.patch("/users/ann", {"password": NEW_PASSWORD})
    assert site.store.stop()
    start(site)
    assert log_in(site) == "no" and log_in(site, NEW_PASSWORD) == "ok"


def test_a_crash_or_a_damaged_copy_costs_only_the_cache(site):
    assert log_in(site) == "ok"
    first = site.store.stop()
    os.ftruncate(site.store.fd, len(first) - 1)
    start(site)
    assert log_in(site) == "ok"
    site.store.daemon.kill()
    start(site)
    assert log_in(site) == "ok"
    assert site.store.stop() not in (b"", first)


@pytest.mark.older_layout
def test_a_successor_has_the_same_cache(site):
    assert log_in(site) == "ok"
    cache = site.store.stop()
    start(site)
    site.front.process.send_signal(signal.SIGUSR2)
    assert site.front.process.wait(30) == 0
    assert site.store.stored() == b"", "the old process has stored nothing"
    try:
        assert log_in(site) == "ok"
    finally:
        os.kill(site.store.successor, signal.SIGTERM)
    assert wait_for(site.store.stored, "the successor has stopped") == cache


@pytest.mark.older_layout
def test_another_process_that_takes_over_gets_no_cache(site):
    assert log_in(site) == "ok"
    other = DescriptorStore(site.front.successor(), "other")
    other.start()
    assert site.front.process.wait(30) == 0
    assert other.stop() == b""
