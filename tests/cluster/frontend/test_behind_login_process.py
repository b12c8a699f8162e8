"""A login process that lacks changes which its frontend has confirmed."""
import contextlib
import shutil

import pytest

from api import PREFIX, bearer, exchange
from relay import Relay
from roost import Raw, status, wait_for
from separated import Site

NEW_PASSWORD = "another-long-password"


@pytest.fixture
def site():
    """Only the login process reaches the mupdate server through .relay."""
    with Site() as s, contextlib.closing(Relay(s.mupdate_port)) as s.relay:
        s.front.login.stop()
        s.front.login.values["mupdate_port"] = s.relay.port
        s.front.login.start()
        await_current_copies(s)
        yield s


def await_current_copies(site):
    def are_current():
        page = status(site.front)
        return all(p.get("registry", {}).get("current") for p in (page, page["login_process"]))
    wait_for(are_current, "both processes follow the directory")


def login_answer(site, name, password):
    with contextlib.closing(Raw(site.front.imap, timeout=60)) as c:
        c.line()
        return c.cmd(f"LOGIN {name} {password}")[1]


def token_status(site, token):
    return exchange(f"127.0.0.1:{site.front.api}", "GET", PREFIX + "/login", headers=bearer(token["secret"])).status


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.smoke("False")
def test_requests_fail_temporarily_while_it_is_cut_off(site, restarts):
    name, _ = site.new_user()
    token = site.roost("token", "create", "script", "users:read", "--json")
    site.relay.move(None)
    site.roost("user", "passwd", name, text=NEW_PASSWORD)
    site.roost("token", "revoke", token["id"])
    if restarts:
        site.front.login.kill()
        site.front.login.start()
    assert token_status(site, token) == 503
    assert "UNAVAILABLE" in login_answer(site, name, NEW_PASSWORD)
    site.relay.move(site.mupdate_port)
    await_current_copies(site)
    assert token_status(site, token) == 401
    assert login_answer(site, name, NEW_PASSWORD).startswith("OK")


@pytest.mark.parametrize("directory", ["down", "lost", "restored"])
def test_logins_continue_if_it_cannot_get_the_change(site, directory):
    name, password = site.new_user()
    shutil.copytree(site.dir + "/mupdate", site.dir + "/old")
    for member in site.members.values():  # they would return the change to the directory
        member.kill()
    site.relay.move(None)
    site.roost("token", "create", "script", "users:read")
    site.mupdate.kill()
    if directory != "down":
        shutil.rmtree(site.dir + "/mupdate")
        if directory == "restored":
            shutil.copytree(site.dir + "/old", site.dir + "/mupdate")
        site.mupdate.start()
        site.relay.move(site.mupdate_port)
        await_current_copies(site)
    assert login_answer(site, name, password).startswith("OK")
