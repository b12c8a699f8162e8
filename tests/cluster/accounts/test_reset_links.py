"""One-time links with which users set a new password, at two frontends."""
import concurrent.futures
import itertools
import json
import types

import pytest

from api import Api, basic
from api_site import can_log_in
from authenticator import Passkey, Person
from registry import Registry
from roost import PASSWORD, Murder, Raw, wait_for
from tools import roost

DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org", "login_delay_ms": 0}
NEW = "a new password"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def site():
    m = Murder(users=("filed",), backends={"backenda": ["backenda1"]}, limits=DOMAINS).start()
    fronts = [m.add_frontend({**DOMAINS, "public_name": "mail.example.org", "public_ports": "https=443"}, web=True) for _ in range(2)]
    admin = Api(f"127.0.0.1:{fronts[0].api}", basic("admin", PASSWORD))
    wait_for(lambda: admin.request("POST", "/domains", {"name": "one.example"}).status == 201, "the cluster keeps accounts")
    yield types.SimpleNamespace(m=m, admin=admin, front=fronts[0], pages=[Api(f"127.0.0.1:{front.http}") for front in fronts],
                                tool=lambda *words, **more: roost(*words, "-C", m.dir + "/admin.conf", **more))
    m.stop()


def new_user(site):
    return site.admin.post("/users", {"name": f"user{next(NUMBERS)}@one.example", "password": PASSWORD})["name"]


def secret_in(text):
    return text.split("https://mail.example.org/account/#/reset/")[1].split()[0]


def link(site, user, maker=None):
    secret = secret_in((maker or site.admin).post(f"/users/{user}/reset-link")["url"])
    assert site.pages[1].post("/password-reset/check", {"secret": secret})["name"] == user
    return secret


def use(page, secret, password=NEW):
    return page.request("POST", "/password-reset", {"secret": secret, "password": password})


def assert_ended(site, secret, words="used or withdrawn"):
    for page in site.pages:
        r = use(page, secret)
        assert r.status == 403 and words in r.json["detail"], r


@pytest.mark.smoke
def test_a_link_works_once(site):
    user = new_user(site)
    phone = site.admin.post(f"/users/{user}/app-passwords", {"name": "phone"})["password"]
    secret = secret_in(site.tool("user", "reset-link", user))
    imap, browser = Raw(site.front.imap).login(user, phone), site.pages[0].log_in(user, PASSWORD)
    assert use(site.pages[0], secret, "short").status == 422 and use(site.admin, secret).status == 404
    stored = json.dumps(Registry(site.m).all(""))
    passwords = NEW + " 0", NEW + " 1"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(use, site.pages, [secret] * 2, passwords))
    assert sorted(r.status for r in answers) == [204, 403] and not any("Set-Cookie" in r.headers for r in answers)
    assert [can_log_in(site, user, password) for password in (*passwords, PASSWORD, phone)] == [*(r.status == 204 for r in answers), False, True]
    assert "BYE" in str(imap.line()) and browser.request("GET", "/login").status == 401
    assert_ended(site, secret)
    assert site.admin.items("/audit", q="reset-link")
    assert ("resetPassword", user, "succeeded") in [(e["operation"], e["caller"], e["state"]) for e in site.admin.items("/audit", users=True)]
    wait_for(lambda: site.admin.items("/audit", events="failed_logins", q="resetPassword"), "the refusal is audited", pause=0.5)
    stored += json.dumps(Registry(site.m).all("")) + "".join(front.text() for front in site.m.frontends)
    assert secret[32:] not in stored and passwords[0] not in stored


ENDINGS = {
    "replaced": lambda site, user: link(site, user),
    "revoked": lambda site, user: site.admin.delete(f"/users/{user}/reset-link"),
    "password": lambda site, user: site.admin.patch(f"/users/{user}", {"password": PASSWORD}),
    "locked": lambda site, user: site.tool("user", "lock", user),
    "disabled": lambda site, user: [site.admin.patch(f"/users/{user}", {"disabled": flag}) for flag in (True, False)],
    "renamed": lambda site, user: [site.admin.patch(f"/users/{old}", {"name": new}) for old, new in ((user, "x" + user), ("x" + user, user))],
    "deleted": lambda site, user: [site.admin.delete(f"/users/{user}"), site.admin.post("/users", {"name": user, "password": PASSWORD})],
    "appointed": lambda site, user: site.admin.put(f"/admins/{user}"),
    "promoted": lambda site, user: site.admin.put(f"/domains/one.example/admins/{user}"),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_change_of_the_user_ends_the_link(site, ending):
    user = new_user(site)
    secret = link(site, user)
    ENDINGS[ending](site, user)
    assert_ended(site, secret)


def test_a_link_ends_with_its_makers_rights(site):
    user, boss = new_user(site), new_user(site)
    role, maker, token = f"/domains/one.example/admins/{boss}", Api(site.admin.address, basic(boss, PASSWORD)), site.admin.with_token("users:write")
    site.admin.put(role)
    token.refused(403, "POST", f"/users/{boss}/reset-link")
    for api, end in ((maker, lambda: [site.admin.delete(role), site.admin.put(role)]), (maker, lambda: ENDINGS["disabled"](site, boss)),
                     (token, lambda: site.admin.delete("/tokens/" + token.token))):
        secret = link(site, user, api)
        end()
        assert_ended(site, secret)
    assert use(site.pages[1], link(site, user, maker)).status == 204


def test_a_link_neither_needs_nor_replaces_a_second_factor(site):
    user, boss = Person(site.pages[0].address, new_user(site), PASSWORD), Person(site.admin.address, new_user(site), PASSWORD)
    site.admin.put(f"/domains/one.example/admins/{boss.name}")
    user.enrol(Passkey())
    assert use(site.pages[0], link(site, user.name, boss.confirmed(boss.enrol(Passkey())))).status == 204
    user.password = NEW
    assert (user.send().status, user.prove().status) == (401, 200)


def test_wrong_and_expired_links(site):
    site.admin.post("/domains", {"name": "paused.example"})
    user, registry = site.admin.post("/users", {"name": "ann@paused.example", "password": PASSWORD})["name"], Registry(site.m)
    secret = link(site, user)
    for wrong in "", secret[:-1], "\n" * 64:
        assert_ended(site, wrong, "incomplete")
    site.admin.post("/domains/paused.example/suspend")
    assert_ended(site, secret, "is suspended")
    assert_ended(site, secret[:32] + "0" * 32)
    site.admin.post("/domains/paused.example/resume")
    assert site.pages[1].post("/password-reset/check", {"secret": secret})["name"] == user
    assert_ended(site, secret[:32] + "0" * 32)
    site.pages[0].refused(400, "POST", "/password-reset", b"[")
    site.admin.refused(422, "POST", f"/users/{user}/reset-link", {"expires_in_hours": 169})
    login = registry.get("login/" + secret[:32])
    login["reset"]["expires"] -= 24 * 3600
    registry.put("login/" + secret[:32], login)
    assert_ended(site, secret, "expired")


def test_passwords_outside_the_cluster(site):
    user, registry = new_user(site), Registry(site.m)
    secret = link(site, user)
    registry.put("account/" + secret[:32], {**registry.get("account/" + secret[:32]), "source": "ldap"})
    assert_ended(site, secret)
    assert "LDAP or SQL" in site.admin.refused(422, "POST", f"/users/{user}/reset-link")
    assert "special rights" in site.tool("user", "reset-link", "admin", status=1)
    assert "import-logins" in roost("user", "reset-link", "filed", site.front, status=1)


def test_a_link_outlasts_an_outage_of_the_directory(site):
    secret = link(site, new_user(site))
    site.m.mupdate.kill()
    assert use(site.pages[0], secret).status == 503
    site.m.mupdate.start()
    wait_for(lambda: use(site.pages[0], secret).status == 204, "the link works", pause=1)
