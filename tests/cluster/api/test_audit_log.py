"""The audit log has the daemons' events, and each customer has a share of it and of the jobs."""
import base64
import contextlib
import time

import pytest

import api_site
import registry
from api import Api, basic
from authenticator import App, Person
from roost import OPEN_BACKENDS, PASSWORD, Raw, wait_for

pytestmark = [pytest.mark.threads, pytest.mark.sanitized]

BOSS, ANN = "boss@one.example", "ann@one.example"


@pytest.fixture(scope="module")
def site():
    site = api_site.start()
    yield site
    site.m.stop()


@pytest.fixture
def open_site():
    site = api_site.start(rules=OPEN_BACKENDS)
    yield site
    site.m.stop()


@pytest.fixture
def records(site):
    with contextlib.closing(registry.connect(site.m)) as c:
        yield c


def plain(name, user):
    return base64.b64encode(f"{user}\0{name}\0{PASSWORD}".encode()).decode()


def run_imap(port, name, user, *commands):
    with contextlib.closing(Raw(port)) as c:
        c.line()
        assert c.cmd("AUTHENTICATE PLAIN " + plain(name, user))[1].startswith("OK")
        for command in commands:
            c.cmd(command)


def events_until(api, text, kind="access"):
    """All events of KIND, oldest first, once one of them has TEXT."""
    wait_for(lambda: api.items("/audit", events=kind, q=text), f"an event has {text}")
    return api.items("/audit", events=kind)[::-1]


@pytest.mark.smoke
def test_a_refused_request_is_shown_to_the_operator_and_the_callers_domain(site):
    script = site.one.with_token("users:write")
    script.refused(403, "DELETE", "/users/tom@two.example")
    entry = events_until(site.one, "tom@two.example")[-1]
    assert (entry["caller"], entry["token"], entry["address"], entry["state"]) == (BOSS, script.token, "127.0.0.1", "failed")
    assert entry["input"]["detail"] == "DELETE /api/v1/users/tom@two.example" and "not in the domain" in entry["error"]
    assert entry in site.admin.items("/audit", events="access") and site.two.items("/audit", events="access") == []


@pytest.mark.smoke
@pytest.mark.parametrize("daemon", ["frontend", "backend"])
def test_administrators_use_of_imap_is_recorded_once(request, daemon):
    site = request.getfixturevalue("site" if daemon == "frontend" else "open_site")
    port = site.front.imap if daemon == "frontend" else site.m.members["backenda1"].imap
    run_imap(port, ANN, "", f"CREATE {daemon}")
    run_imap(port, BOSS, "", f"CREATE {daemon}", f"SELECT {daemon}", "EXPUNGE")
    run_imap(port, BOSS, ANN, f"SELECT {daemon}", "EXPUNGE", f"DELETE {daemon}/none")
    run_imap(port, "admin", "", f"SETACL user/ann/{daemon}@one.example {BOSS} lr")
    entries = [e for e in events_until(site.admin, f"{daemon}@one.example") if daemon in e["input"].get("detail", "")]
    assert [(e["caller"], e["operation"], e["state"]) for e in entries] == [
        (BOSS, "SELECT", "succeeded"), (BOSS, "EXPUNGE", "succeeded"), (BOSS, "DELETE", "failed"), ("admin", "SETACL", "succeeded")]
    assert {(e["input"]["user"], e["input"]["count"]) for e in entries} == {(ANN, 1)}


def test_an_administrators_script_for_a_user_is_recorded(site):
    with contextlib.closing(Raw(site.front.sieve)) as c:
        for command in f'AUTHENTICATE "PLAIN" "{plain(BOSS, ANN)}"', 'PUTSCRIPT "planted" "keep;"', "LOGOUT":
            while not c.line().startswith("OK"):
                continue
            c.send(command + "\r\n")
    entry = events_until(site.one, "planted")[-1]
    assert (entry["caller"], entry["operation"], entry["input"]["user"], entry["state"]) == (BOSS, "PUTSCRIPT", ANN, "succeeded")


def test_a_failed_login_does_not_show_an_unknown_name(site):
    assert not any(api_site.can_log_in(site, name, "wrong") for name in ("my password", "tom@two.example"))
    assert [e["caller"] for e in events_until(site.admin, "tom@", "failed_logins")] == [None, "tom@two.example"]
    assert [e["caller"] for e in site.two.items("/audit", events="failed_logins")] == ["tom@two.example"]


def test_a_users_refused_logins(site):
    def refusals(attempts):
        wait_for(lambda: sum(r["count"] for r in site.one.get(path)["items"]) >= attempts, "the refusals are recorded")
        return [r for r in site.one.get(path)["items"] for _ in range(r["count"])]
    name, path = "an@one.example", "/users/an@one.example/refused-logins"
    site.one.post("/users", {"name": name, "password": PASSWORD})
    assert refusals(0) == []
    assert not any(api_site.can_log_in(site, user, "wrong") for user in (ANN, name, "An@One.Example"))
    assert [(r["address"], r["protocol"], "password" in r["reason"]) for r in refusals(2)] == [("127.0.0.1", "imap", True)] * 2
    person = Person(site.user_address, name, PASSWORD)
    person.enrol(App())
    assert person.send({"code": person.factor.code(3600)}).status == 401
    assert ["code is wrong" in r["reason"] for r in refusals(3)].count(True) == 1
    site.two.refused(403, "GET", path)
    site.one.with_token("users:read").refused(403, "GET", path)


def test_a_customer_cannot_overwrite_the_entries_of_others(site, records):
    site.two.patch("/users/tom@two.example", {"display_name": "Tom"})
    site.admin.patch("/users/fred", {"display_name": "Fred"})
    newest = site.admin.get("/audit", limit=2)["items"]
    records.put("audit/a", {"last": int(newest[1]["id"]) + 50_000 - 1})
    for name in "A", "B":
        site.one.patch(f"/users/{ANN}", {"display_name": name})
    assert site.admin.items("/audit", limit=3)[2:] == newest and site.two.items("/audit") == newest[1:]


@pytest.mark.parametrize("own, others, status", [(3, 8, 202), (4, 0, 429), (1, 11, 429), (0, 23, 202), (0, 24, 429)])
def test_jobs_are_shared_among_customers_and_leave_room_for_the_operator(site, records, own, others, status):
    running = dict(enumerate(["one.example"] * own + [f"{n}.example" for n in range(others)], 40_000))
    for number, domain in running.items():
        records.put(f"audit/a/{number}", {"id": str(number), "domain": domain, "state": "running", "updated": int(time.time()) + 3600})
    records.put("audit/jobs", {"ids": [str(number) for number in running]})
    for api, name, expected in (site.one, f"new{others}@one.example", status), (site.admin, f"new{others}", 202):
        assert api.request("POST", "/user-imports", {"users": [{"name": name, "password": PASSWORD}]}).status == expected


def test_a_domain_does_not_see_the_events_of_an_appointed_administrator(site):
    name = site.admin.post("/users", {"name": "chief@one.example", "password": PASSWORD})["name"]
    site.admin.put(f"/admins/{name}")
    script = Api(site.admin.address, basic(name, PASSWORD)).with_token("users:read")
    script.refused(403, "DELETE", "/users/tom@two.example")
    assert events_until(site.admin, name)[-1]["token"] == script.token and not site.one.items("/audit", events="access", q=name)


def test_a_refused_token_is_a_failed_login(site):
    script = site.one.with_token("users:read")
    site.one.delete(f"/tokens/{script.token}")
    script.refused(401, "GET", "/users")
    entry = events_until(site.admin, script.token, "failed_logins")[-1]
    assert (entry["operation"], entry["token"], entry["address"]) == ("logIn", script.token, "127.0.0.1")


def test_a_domains_next_customer_sees_no_entries_even_from_the_same_second(site, records):
    site.two.patch("/users/tom@two.example", {"display_name": "Thomas"})
    assert site.two.items("/audit", q="Thomas")
    domain = records.get("domain/two.example")
    records.put("domain/two.example", {**domain, "id": "0" * 32})
    assert site.two.items("/audit") == []
    records.put("domain/two.example", domain)


def test_events_wait_for_the_directory_and_a_flood_displaces_none_of_others(site):
    site.m.mupdate.kill()
    run_imap(site.front.imap, BOSS, ANN, *(f"SUBSCRIBE flood{n}" for n in range(600)))
    run_imap(site.front.imap, "boss@two.example", "tom@two.example", "EXAMINE INBOX", "EXAMINE INBOX")
    site.m.mupdate.start()
    assert events_until(site.two, "EXAMINE")[-1]["input"]["count"] == 2
    omitted, = site.one.items("/audit", events="access", q="omitEvents")
    assert omitted["input"]["count"] + len(site.one.items("/audit", events="access", q="flood")) == 600
