"""One domain's expensive password hashes delay nobody else, and stay within the budget of memory."""
import contextlib
import pathlib
import re

import pytest

from api import Api, basic
from api_site import DOMAINS
from login import Client, plain
from roost import PASSWORD, Murder, metric, scram_line, wait_for

LARGE = "$argon2id$v=19$m=143360,t=1,p=4$c29tZXNhbHRzb21lc2FsdA$" + "A" * 43  # the budget has room for one
LARGE_KB = 143360
GUESSES = 40


def start_cluster():
    m = Murder(users=[], limits=DOMAINS).start()
    with open(m.users, "a") as f:
        f.write(scram_line("deputy", PASSWORD))
    m.front = m.add_frontend({**DOMAINS, "admins": "admin deputy"}, web=True)
    for domain in "modest.example", "one.example", "two.example":
        m.roost("domain", "create", domain)
    api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    wait_for(lambda: api.request("POST", "/users", {"name": "bob@modest.example", "password": PASSWORD}).status == 201, "the cluster keeps accounts")
    for name in "ann@one.example", "tom@two.example":
        api.post("/users", {"name": name, "password_hash": LARGE})
    return m


def peak_kb(daemon):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{daemon.process.pid}/status").read_text())[1])


@pytest.mark.real_time
def test_others_pass_a_queue_of_large_hashes(m):
    before = peak_kb(m.front.login)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(contextlib.closing(Client(m, "frontend-imap"))) for _ in range(GUESSES + 3)]
        for n in range(GUESSES):
            clients.pop().begin("PLAIN", plain("ann@one.example", f"wrong{n}"))
        wait_for(lambda: metric(m.front, "roost_login_hashes_waiting") > GUESSES // 2, "the guesses wait")
        assert clients.pop().login("bob@modest.example") == clients.pop().login("deputy") == "ok"
        assert clients.pop().login("tom@two.example") == "no"
        assert metric(m.front, "roost_login_hashes_waiting") > 0
    assert peak_kb(m.front.login) - before < 1.7 * LARGE_KB
