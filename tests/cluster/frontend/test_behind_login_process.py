"""A login process that lacks changes which its frontend has confirmed."""
import contextlib
import shutil
import signal

import pytest

import registry
from api import PREFIX, Api, basic, bearer, exchange
from relay import Relay
from roost import Raw, http, send_signal, status, wait_for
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


def readiness(site):
    return http(f"127.0.0.1:{site.front.admin}", "/readyz")


def test_the_frontend_is_not_ready_while_it_refuses_logins(site):
    name, _ = site.new_user()
    site.relay.move(None)
    site.roost("user", "passwd", name, text=NEW_PASSWORD)
    assert "login_accounts: its login process lacks changes" in wait_for(lambda: (r := readiness(site))[0] == 503 and r[1], "it is not ready", pause=0.5)
    assert [(p["kind"], p["severity"]) for p in site.roost("status", "--json")["health"]["problems"]] == [("login_process_cut_off", "critical")]
    site.mupdate.kill()
    wait_for(lambda: readiness(site)[0] == 200, "it serves from its copy, like all others", pause=0.5)
    site.mupdate.start()
    wait_for(lambda: readiness(site)[0] == 503, "it is behind again", pause=0.5)
    site.relay.move(site.mupdate_port)
    wait_for(lambda: readiness(site)[0] == 200, "it is ready again", pause=0.5)
    assert login_answer(site, name, NEW_PASSWORD).startswith("OK")


def test_the_directory_drops_it_while_it_is_frozen(site):
    name, password = site.new_user()
    site.expect_event("directory.session.silent")
    send_signal(site.front.login.process.pid, signal.SIGSTOP)
    try:
        site.roost("user", "passwd", name, text=NEW_PASSWORD)
        wait_for(lambda: readiness(site)[0] == 503, "the frontend is not ready", pause=0.5)
    finally:
        send_signal(site.front.login.process.pid, signal.SIGCONT)
    assert login_answer(site, name, password).startswith("NO")
    await_current_copies(site)
    assert login_answer(site, name, NEW_PASSWORD).startswith("OK")


@pytest.mark.parametrize("directory", ["up", "unreachable", "down"])
def test_revocations_hold_when_it_continues_after_being_dropped(site, directory):
    name, password = site.new_user()
    users = Api(f"127.0.0.1:{site.front.http}")
    cookie = {"Cookie": users.request("POST", "/login", {"name": name, "password": password}).headers["Set-Cookie"].split(";")[0]}
    token = site.roost("token", "create", "script", "users:read", "--json")
    assert login_answer(site, name, password).startswith("OK") and token_status(site, token) == 200
    site.expect_event("directory.session.silent")
    with contextlib.closing(Raw(site.front.imap, timeout=60)) as early:
        early.line()
        send_signal(site.front.login.process.pid, signal.SIGSTOP)
        try:
            site.roost("user", "passwd", name, text=NEW_PASSWORD)
            site.roost("token", "revoke", token["id"])
            if directory == "unreachable":
                site.relay.move(None)
            if directory == "down":
                site.mupdate.kill()
            early.send(f"a LOGIN {name} {password}\r\n".encode())
        finally:
            send_signal(site.front.login.process.pid, signal.SIGCONT)
        assert early.until("a")[1].startswith("NO")
    assert token_status(site, token) in (401, 503)
    assert {users.request("GET", "/login", headers=headers).status for headers in (cookie, basic(name, password))} <= {401, 503}
    assert login_answer(site, name, password).startswith("NO")


def test_missed_revocations_hold_while_the_directory_is_down(site):
    def user_status(headers):
        return users.request("GET", "/login", headers=headers).status

    def cookie_of(name, password):
        return {"Cookie": users.request("POST", "/login", {"name": name, "password": password}).headers["Set-Cookie"].split(";")[0]}

    users = Api(f"127.0.0.1:{site.front.http}")
    changed, disabled, untouched = accounts = [site.new_user() for _ in range(3)]
    cookies = [cookie_of(*account) for account in accounts]
    revoked, kept = (site.roost("token", "create", name, "users:read", "--json") for name in ("revoked", "kept"))
    site.relay.move(None)
    with contextlib.closing(registry.connect(site)) as records:
        key = "account/" + records.get("name/" + untouched[0])["account"]
        records.put(key, {**records.get(key), "partition": "other"})
    site.roost("token", "revoke", revoked["id"])
    site.roost("user", "passwd", changed[0], text=NEW_PASSWORD)
    site.roost("user", "disable", disabled[0])
    site.mupdate.kill()
    for restarts in False, True:
        if restarts:
            site.front.kill()
            wait_for(site.front.start().has_started, "it has started")
        assert [token_status(site, token) for token in (revoked, kept)] == [503, 200]
        assert [user_status(cookie) for cookie in cookies] == [503, 503, 200]
        assert [user_status(basic(*account)) for account in accounts] == [503, 503, 200]
    assert login_answer(site, *changed).startswith("NO") and login_answer(site, *untouched).startswith("OK")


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
