"""Ordinary accounts that are appointed as administrators of the cluster."""
import contextlib
import itertools
import types

import pytest

import api_site
import registry
from api import Api, basic
from login import Client
from roost import OPEN_BACKENDS, PASSWORD, Raw

NUMBERS = itertools.count()
ALL_BUT_CLUSTER = [f"{subject}:write" for subject in "users domains aliases groups quotas rights scripts sessions mail calendars trace audit".split()]


def running(rules=None):
    site = api_site.start(rules=rules)
    site.other = f"127.0.0.1:{site.m.add_frontend(api_site.DOMAINS, web=True).api}"
    yield site
    site.m.stop()


@pytest.fixture(scope="module")
def site():
    yield from running()


@pytest.fixture
def open_site():
    yield from running(OPEN_BACKENDS)


def as_user(site, name):
    """At the frontend that does not make the changes."""
    return Api(site.other, basic(name, PASSWORD))


def appointed(site, domain=""):
    name = f"operator{next(NUMBERS)}{domain}"
    site.admin.post("/users", {"name": name, "password": PASSWORD, "server": "backenda"})
    api = as_user(site, name)
    api.refused(403, "GET", "/admins")
    site.admin.put("/admins/" + name)
    return types.SimpleNamespace(name=name, password=api, cookie=api.log_in(name, PASSWORD), token=api.with_token("all:write"))


def statuses(admin):
    return [api.request("GET", "/admins").status for api in (admin.password, admin.cookie, admin.token)]


def acts_as(site, name, user, where="frontend-imap"):
    with contextlib.closing(Client(site.m, where)) as c:
        return c.auth("PLAIN", f"{user}\0{name}\0{PASSWORD}".encode())[0] == "ok"


@pytest.mark.smoke
def test_tokens_and_sessions_end_with_the_role_and_do_not_return(site):
    admin = appointed(site)
    site.admin.put("/admins/" + admin.name)
    assert statuses(admin) == [200, 200, 200] and site.admin.get("/users/" + admin.name)["admin"]
    assert {("admin", "configuration"), (admin.name, "appointed")} <= {(a["name"], a["source"]) for a in admin.cookie.items("/admins")}
    site.admin.delete("/admins/" + admin.name)
    assert statuses(admin) == [403, 401, 401]
    site.admin.put("/admins/" + admin.name)
    assert statuses(admin) == [200, 401, 401]
    site.admin.refused(404, "PUT", "/admins/nobody")


def test_they_are_ordinary_users_of_their_mail(site):
    admin = appointed(site)
    with contextlib.closing(Raw(site.front.imap).login(admin.name)) as c:
        assert not any("fred" in line for line in c.cmd('LIST "" *')[0]) and not acts_as(site, admin.name, "fred")
        assert Api(site.user_address, admin.password.headers).get("/login")["role"] == "user"
        assert c.cmd("SELECT INBOX")[1].startswith("OK")


def test_the_role_follows_a_rename_and_not_the_name(site):
    admin = appointed(site)
    site.admin.patch("/users/" + admin.name, {"name": "renamed"})
    site.admin.post("/users", {"name": admin.name, "password": PASSWORD})
    assert as_user(site, "renamed").get("/login")["role"] == "admin" and statuses(admin) == [403, 401, 200]


def test_an_undelete_does_not_restore_the_role(site):
    admin = appointed(site)
    site.admin.delete("/users/" + admin.name)
    assert statuses(admin) == [401, 401, 401] and admin.name not in [a["name"] for a in site.admin.items("/admins")]
    site.admin.post(f"/deleted-users/{admin.name}/restore", {})
    assert statuses(admin) == [403, 401, 401]


def test_earlier_credentials_do_not_gain_the_role(site):
    name = "deputy@one.example"
    earlier = as_user(site, name).log_in(name, PASSWORD), as_user(site, name).with_token("all:write")
    site.admin.put("/admins/" + name)
    for api in earlier:
        api.refused(401, "GET", "/admins")


def test_an_appointment_ends_the_sessions_of_those_who_act_as_the_user(site):
    with contextlib.closing(Client(site.m, "frontend-imap")) as c:
        assert c.auth("PLAIN", f"tom@two.example\0boss@two.example\0{PASSWORD}".encode())[0] == "ok"
        site.admin.put("/admins/tom@two.example")
        assert c.line().startswith("* BYE")


def test_nobody_with_fewer_rights_takes_the_account(site):
    admin = appointed(site, "@one.example")
    user, narrow = "/users/" + admin.name, site.admin.with_token(*ALL_BUT_CLUSTER)
    login = {"name": admin.name, "password": "a new password"}
    changes = [("PATCH", user, {"password": "a new password"}), ("PATCH", user, {"name": "taken@one.example"}), ("PATCH", user, {"disabled": True}),
               ("POST", user + "/app-passwords", {"name": "phone"}), ("POST", "/users", login), ("DELETE", user, None),
               ("PUT", "/admins/ann@one.example", None), ("DELETE", "/admins/" + admin.name, None), ("POST", "/login-imports", {}),
               ("POST", "/source-rebinds", {"all": True})]
    for api in site.one, narrow, admin.password.with_token("all:write", domain="one.example"):
        for change in [*changes, ("POST", "/user-imports", {"users": [login]})]:
            r = api.request(*change)
            assert r.status == 403 or (r.status == 202 and site.admin.wait(r.json)["state"] == "failed"), (change, r)
    assert acts_as(site, "boss@one.example", "ann@one.example") and not acts_as(site, "boss@one.example", admin.name)
    assert statuses(admin) == [200, 200, 200]
    admin.token.patch(user, {"password": "a new password"})


@pytest.mark.parametrize("where", ["frontend", "backend"])
def test_a_domains_administrator_has_no_power_over_them_in_imap(request, where):
    site = request.getfixturevalue("site" if where == "frontend" else "open_site")
    admin = appointed(site, "@one.example")
    local = admin.name.partition("@")[0]
    registry.wait_for_copies(site.m)
    with contextlib.closing(Raw((site.front if where == "frontend" else site.m.first).imap).login("boss@one.example")) as boss:
        assert boss.cmd('STATUS "Other Users/ann" (MESSAGES)')[1].startswith("OK") and local not in str(boss.cmd('LIST "" *'))
        for command in "EXAMINE %s", "STATUS %s (MESSAGES)", "SETACL %s boss lr", "SETQUOTA %s (STORAGE 1)", 'RENAME %s "Other Users/taken"', "DELETE %s":
            for name in local, admin.name.upper(), local + "/Sent":
                assert boss.cmd(command % f'"Other Users/{name}"')[1].startswith("NO"), (command, name)
    for port in f"{where}-imap", f"{where}-pop3", f"{where}-sieve":
        assert acts_as(site, "boss@one.example", "ann@one.example", port)
        assert not any(acts_as(site, "boss@one.example", name, port) for name in (admin.name, admin.name.upper()))
    assert statuses(admin) == [200, 200, 200]


def test_a_domains_administrator_cannot_reach_their_data_in_the_api(site):
    name = appointed(site, "@one.example").name
    user = "/users/" + name
    for request in [*(("GET", f"{user}/{part}") for part in ("deleted-messages", "deleted-folders", "deleted-items", "calendars", "address-books")),
                    ("PUT", user + "/forwarding", {"addresses": ["boss@one.example"]}), ("PUT", user + "/scripts/x", {"text": "keep;"}),
                    ("PATCH", user + "/quota", {"quota": "1M"}), ("POST", user + "/reset-link"), ("POST", user + "/lock"), ("POST", user + "/purge"),
                    ("POST", user + "/leave"),
                    ("DELETE", user + "/sessions"), ("DELETE", user + "/factors/any"), ("PUT", user + "/senders/boss@one.example", {"action": "allow"}),
                    ("PUT", f"/folders/user%2F{name}/rights/boss@one.example", {"rights": "read"})]:
        site.one.refused(403, *request)
