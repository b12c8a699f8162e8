"""One customer's requests, and those for a server that is down, do not hold up another customer."""
import contextlib
import os
import pathlib
import select
import socket
import time

import pytest

import customers
import threads
from customers import DOMAINS, Request, read_response
from roost import PASSWORD, Murder, wait_for

pytestmark = pytest.mark.threads

GREEDY, BOB = [f"user{n}@a.example" for n in range(10)], "bob@b.example"
CALENDARS = "/api/v1/account/calendars"


@pytest.fixture(scope="module")
def cluster():
    m = Murder(limits=DOMAINS)
    customers.enable_domains(m.mupdate)
    frontend = m.start().add_frontend({**DOMAINS, "loops": 1}, web=True)
    admin = customers.operator_api(frontend)
    for domain in "a.example", "b.example":
        admin.post("/domains", {"name": domain})
    admin.post("/user-imports", {"users": [{"name": name, "password": PASSWORD} for name in (*GREEDY, BOB)]})
    with socket.create_connection(("127.0.0.1", frontend.http)) as c:
        for name in *GREEDY, BOB:
            customers.list_events(name).ok(c)
    yield m
    m.stop()


@pytest.fixture
def send(cluster):
    """Sends a request on a new connection, and returns that."""
    with contextlib.ExitStack() as connections:
        def sent(request):
            c = connections.enter_context(socket.create_connection(("127.0.0.1", cluster.frontends[0].http), timeout=120))
            c.sendall(request.text())
            return c
        yield sent


def children(pid):
    return [child for path in pathlib.Path(f"/proc/{pid}/task").glob("*/children") for child in path.read_text().split()]


def statuses(connections):
    return {read_response(c)[0] for c in connections}


def test_a_domain_with_more_calls_than_threads_and_links(cluster, send):
    """Its changes cannot end while the flusher is stopped."""
    master = cluster.first.process.pid
    with threads.stopped(master, "flush", anywhere=True):
        changes = [send(customers.add_event(name)) for name in GREEDY * 14]
        if os.cpu_count() <= 16:  # more cores allow more calls at the normal priority
            wait_for(lambda: len(list(threads.threads(master, "greedy-pool"))) >= 8, "the domain counts as greedy")
        assert statuses([send(customers.list_events(BOB))]) == {207}
        assert select.select(changes, [], [], 0)[0] == []
    assert statuses(changes) == {201}


@pytest.mark.smoke
def test_all_requests_of_a_greedy_domain_get_a_worker(send):
    assert statuses([send(Request(name, "GET", "/api/v1/login")) for name in (BOB, *GREEDY * 3)]) == {200}


def test_requests_wait_for_a_master_without_holding_workers(cluster, send):
    cluster.first.kill()
    waiting = [send(Request(BOB, "GET", CALENDARS)) for _ in range(3)]  # a user has two workers
    wait_for(lambda: sum(len(children(spawner)) for spawner in children(cluster.frontends[0].login.process.pid)) >= 3, "all are waiting")
    assert statuses([send(Request(BOB, "GET", "/api/v1/login"))]) == {200}
    cluster.first.start()
    assert statuses(waiting) == {200}


def test_a_request_for_a_server_that_is_down_fails_quickly(cluster, send):
    cluster.first.kill()
    assert statuses([send(customers.list_events(BOB))]) == {503}  # it waits until the server counts as down
    began = time.monotonic()
    assert statuses([send(Request(BOB, "GET", CALENDARS))]) == {503}
    assert time.monotonic() - began < 15  # a call waits 20 s for a master
    cluster.first.start()
    wait_for(lambda: statuses([send(Request(BOB, "GET", CALENDARS))]) == {200}, "the server is back")
