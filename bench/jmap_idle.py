#!/usr/bin/python3
"""Compares the memory of an idle EventSource connection with that of an IMAP IDLE session, each of a user of its own. It prints JSON."""
import argparse
import contextlib
import json
import resource
from collections.abc import Callable

from api_idle import SETTINGS, private_kb  # it also finds tests/lib and the program

from http_wire import Http1
from jmap import MAX_USERS, JmapCluster, basic  # type: ignore[attr-defined]  # mypy takes bench/jmap for the module

WARM_UP = 100


def idle(c: Http1, name: str) -> None:
    assert c.login(name).cmd("SELECT INBOX")[1].startswith("OK")
    c.send("i IDLE\r\n")
    assert c.line().startswith("+")


def listen(c: Http1, name: str) -> None:
    assert c.get("/jmap/eventsource?types=*&closeafter=no&ping=300", "Authorization: " + basic(name)).status == 200


def kb_per_connection(service: str, talk: Callable[[Http1, str], None], count: int) -> dict[str, float]:
    """Each kind of client gets new daemons, which have no freed memory to reuse. The backend's figure includes each user's ledger."""
    m = JmapCluster({"backenda": ["backenda1"]}, loops=SETTINGS["loops"], max_connections_per_address=0).start()
    try:
        names = [m.new_user().name for _ in range(WARM_UP + count)]
        daemons = {"frontend": m.front, "backend": m.first}
        before = {}
        with contextlib.ExitStack() as stack:
            for number, name in enumerate(names):
                if number == WARM_UP:
                    before = {role: private_kb(d) for role, d in daemons.items()}
                talk(stack.enter_context(Http1(getattr(m.front, service))), name)
            growth = {role: round((private_kb(d) - before[role]) / count, 2) for role, d in daemons.items()}
        return growth
    finally:
        m.stop()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--connections", type=int, default=MAX_USERS - WARM_UP)
    connections = parser.parse_args().connections
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    print(json.dumps({"imap_idle_kb": kb_per_connection("imap", idle, connections), "event_source_kb": kb_per_connection("http", listen, connections)}, indent=2))
