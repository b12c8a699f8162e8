"""A frontend without a login process checks the passwords and serves the API itself."""
import contextlib

import pytest

from api import Api, basic
from imap_commands import append, must, refused
from roost import PASSWORD, Murder, Raw, status, wait_for

pytestmark = pytest.mark.older_layout


@pytest.fixture
def site():
    with Murder(users=[], backends={"backenda": ["backenda1", "backenda2"]}) as m:
        m.front = m.add_frontend(web=True)
        assert "login_process" not in status(m.front)
        wait_for(lambda: status(m.front)["keeps_accounts"], "the cluster keeps accounts")
        m.api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
        m.api.post("/users", {"name": "ann", "password": PASSWORD})
        yield m


def log_in(site):
    c = Raw(site.front.imap).login("ann")
    must(c, "SELECT INBOX")
    return contextlib.closing(c)


def test_a_token_has_its_scope_until_it_is_revoked(site):
    script = site.api.with_token("users:read")
    assert script.get("/users/ann")["name"] == "ann"
    script.refused(403, "DELETE", "/users/ann")
    site.roost("token", "revoke", script.token)
    script.refused(401, "GET", "/users/ann")


def test_a_new_password_ends_the_sessions(site):
    browser = Api(f"127.0.0.1:{site.front.http}").log_in("ann", PASSWORD)
    with log_in(site) as c:
        site.api.patch("/users/ann", {"password": "another-password"})
        assert c.line().startswith("* BYE")
    browser.refused(401, "GET", "/login")
    with contextlib.closing(Raw(site.front.imap)) as c:
        assert "AUTHENTICATIONFAILED" in refused(c, f"LOGIN ann {PASSWORD}")
        must(c, "LOGIN ann another-password")


def test_a_session_continues_through_a_failover(site):
    with log_in(site) as c:
        append(c, "INBOX", "before")
        site.wait_master().kill()
        append(c, "INBOX", "after")
        assert "* SEARCH 1 2" in must(c, "SEARCH ALL")


def test_a_new_process_takes_over(site):
    with log_in(site) as before:
        site.frontends[0] = site.front.successor().start()
        wait_for(site.frontends[0].has_started, "the new process serves")
        append(before, "INBOX", "late")
    assert site.front.process.wait(30) == 0
    with log_in(site) as after:
        assert "* SEARCH 1" in must(after, "SEARCH ALL")
    assert site.api.get("/users/ann")["name"] == "ann"
