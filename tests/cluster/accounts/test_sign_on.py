"""OpenID Connect for the pages, tokens in SMTP, and the discovery of the issuer, with two frontends and a scripted provider."""
import base64
import json
import re
import time
import types
from unittest import mock

import pytest

from addresses import AuthClient
from api import Api, basic, bearer, exchange
from issuer import AUDIENCE, ISSUER, Key, OpenIdProvider, claims, token
from roost import PASSWORD, Murder, free_port, wait_for
from sign_on import Flow, sign_on

pytestmark = [pytest.mark.sanitized]

DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org", "login_delay_ms": 0}


@pytest.fixture(scope="module")
def site():
    """The second frontend takes the user's name from the claim `email`."""
    m = Murder(users=(), backends={"backenda": ["backenda1"]}, limits=DOMAINS).start()
    provider, smtp = OpenIdProvider(m.dir), free_port()
    one, two = (m.add_frontend({**DOMAINS, **provider.settings, **more}, web=True) for more in (
        {"dovecot_auth_listen": f"127.0.0.1:{smtp}"}, {"oauth_username_claim": "email", "oauth_scope": "email"}))
    admin = Api(f"127.0.0.1:{one.api}", basic("admin", PASSWORD))
    wait_for(lambda: admin.request("POST", "/domains", {"name": "one.example"}).status == 201, "the cluster keeps accounts")
    for name in "fred", "gone", "boss@one.example":
        admin.post("/users", {"name": name, "password": PASSWORD})
    admin.put("/domains/one.example/admins/boss@one.example")
    admin.patch("/users/gone", {"disabled": True})
    yield types.SimpleNamespace(m=m, provider=provider, admin=admin, front=one, smtp=smtp, console=admin.address, page=f"127.0.0.1:{one.http}",
                                other=f"127.0.0.1:{two.http}")
    m.stop()
    provider.stop()


def assert_refused(r, status, words):
    assert (r.status, r.session) == (status, None) and words in r.json["detail"], r


def log_in(site, user="fred", **more):
    return sign_on(site.provider, site.page, user, **more)


def issuer_problem(site):
    return "".join(re.findall(r'in the OAuth issuer fail[^"]*', json.dumps(site.admin.get("/status"))))


def jmap_status(address, secret):
    return exchange(address, "GET", "/jmap/session", headers=bearer(secret)).status


def test_another_frontend_completes_a_login_once(site):
    assert exchange(site.page, "GET", "/api/v1/login/sso/offer").json == {"offered": True}
    flow = Flow(site.page, "?origin=https://mail.example.org")
    assert "redirect_uri=https%3A%2F%2Fmail.example.org%2Faccount%2F&" in flow.url and flow.set_cookie.endswith("HttpOnly; SameSite=Strict; Secure")
    answer = site.provider.authorize(flow.url, "fred", email="Fred@example.org")
    session = flow.complete(answer, site.other).session
    assert Api(site.page, session.headers).get("/login")["name"] == "fred"
    assert_refused(flow.complete(answer), 401, "already used")
    wait_for(lambda: re.search(r'login.attempt.refused.*mechanism="?single-sign-on', site.front.all_logs()), "the refusal is logged")
    assert answer["code"][-20:] not in site.front.all_logs() and not issuer_problem(site)


@pytest.mark.smoke
def test_a_code_needs_its_own_browser(site):
    mine, theirs = Flow(site.page), Flow(site.page)
    answer = site.provider.authorize(theirs.url, "fred")
    assert_refused(mine.complete(answer), 401, "another window")
    assert_refused(theirs.complete(answer, site.console), 401, "another window")
    assert_refused(mine.complete({**site.provider.authorize(mine.url, "fred"), "code": answer["code"]}), 401, "refused the code")
    for body in {}, {"code": 1}, {"code": "x" * 5000}, b"[":
        assert_refused(mine.complete(body), 400, "JSON object")


@pytest.mark.smoke
def test_who_is_admitted(site):
    assert sign_on(site.provider, site.console, "boss@one.example").session.get("/login")["role"] == "domain_admin"
    assert sign_on(site.provider, site.console, "fred").session is None
    assert_refused(sign_on(site.provider, site.console, "admin"), 401, "cannot use single sign-on")
    for name in "gone", "frontend":
        assert_refused(log_in(site, name), 401, "cannot use single sign-on")


@pytest.mark.smoke
@pytest.mark.parametrize("change, words", [
    ({"nonce": "other"}, "another login"), ({"nonce": None}, "another login"), ({"aud": AUDIENCE}, "another client"),
    ({"azp": "other"}, "another client"), ({"iss": "https://other.example"}, "another issuer"), ({"sub": None}, "lacks sub"),
    ({"exp": None}, "no exp"), ({"head": {"typ": "at+jwt"}}, "an access token"), ({"typ": "Bearer"}, "an access token")])
def test_wrong_id_tokens(site, change, words):
    assert_refused(log_in(site, **change), 401, words)


@pytest.mark.smoke
def test_an_id_token_opens_no_mailbox(site):
    assert log_in(site, aud=[AUDIENCE, site.provider.CLIENT]).session
    assert jmap_status(site.page, site.provider.id_token) == 401
    assert jmap_status(site.page, token(site.provider.key, claims(typ="ID"))) == 401
    assert jmap_status(site.page, token(site.provider.key, claims(nonce="1", at_hash="2"))) == 200


@pytest.mark.smoke
def test_an_address_must_not_be_marked_as_unverified(site):
    for flag, status in (True, 200), ("true", 200), (None, 200), (False, 401), ("false", 401):
        secret = token(site.provider.key, claims(email="fred@example.org", email_verified=flag))
        assert (jmap_status(site.other, secret), jmap_status(site.page, secret)) == (status, 200)
    assert_refused(sign_on(site.provider, site.other, "fred", email="fred@example.org", email_verified=False), 401, "not verified")


@pytest.mark.smoke
def test_a_name_from_userinfo(site):
    site.provider.answers["/userinfo"] = 200, '{"sub": "1f0e", "preferred_username": "fred"}'
    assert_refused(log_in(site, None, sub="other"), 503, "another user")
    assert log_in(site, None).session.get("/login")["name"] == "fred"
    assert site.provider.authorizations[-1] == "Bearer opaque"


@pytest.mark.smoke
def test_again_needs_a_fresh_login(site):
    assert "prompt=login" in Flow(site.page, "?again=1").url and "prompt" not in Flow(site.page).url
    for auth_time, words in (None, "auth_time"), (time.time() - 100, "credentials again"):
        assert_refused(log_in(site, query="?again=1", auth_time=auth_time), 401, words)
    assert log_in(site, query="?again=1", auth_time=time.time()).session


@pytest.mark.smoke
def test_the_provider_confirms_a_session(site):
    request = "POST", "/account/app-passwords", {"name": "phone"}
    r = log_in(site, auth_time=time.time()).session.request(*request)
    assert (r.status, r.headers["Roost-Confirm-By"]) == (403, "provider")
    assert Api(site.other, log_in(site, query="?again=1", auth_time=time.time()).session.headers).call(*request)["password"]


def test_an_issuer_that_cannot_ask_again(site):
    front = site.m.add_frontend({**DOMAINS, **site.provider.settings, "oauth_sso_reauthenticate": "no"}, web=True)
    page = f"127.0.0.1:{front.http}"
    assert "prompt" not in Flow(page, "?again=1").url
    for device, query, auth_time in ("tablet", "", None), ("laptop", "?again=1", None), ("watch", "?again=1", time.time() - 86400):
        assert sign_on(site.provider, page, "fred", query, auth_time=auth_time).session.post("/account/app-passwords", {"name": device})["password"]
    Api(page, log_in(site).session.headers).refused(403, "POST", "/account/app-passwords", {"name": "unconfirmed"})
    assert_refused(log_in(site, query="?again=1", auth_time=None), 401, "oauth_sso_reauthenticate")


@pytest.mark.smoke
def test_a_suspension_applies(site):
    def sessions():
        return [sign_on(site.provider, address, "boss@one.example").session for address in (site.console, site.page)]
    before = sessions()
    site.admin.post("/domains/one.example/suspend")
    assert sessions() == [None, None]
    site.admin.post("/domains/one.example/resume")
    assert [session.request("GET", "/login").status for session in before + sessions()] == [401, 401, 200, 200]


@pytest.mark.smoke
def test_an_appointed_administrator_needs_a_listed_network(site):
    def complete(port, client):
        flow = Flow(f"127.0.0.1:{port}")
        return flow.complete(site.provider.authorize(flow.url, "chief"), headers={"X-Forwarded-For": client, "X-Forwarded-Proto": "https"})
    site.admin.post("/users", {"name": "chief"})
    site.admin.put("/admins/chief")
    front = site.m.add_frontend({**DOMAINS, **site.provider.settings, "trusted_proxies": "127.0.0.1", "privileged_networks": "192.0.2.1"}, web=True)
    assert_refused(complete(front.api, "192.0.2.2"), 401, "cannot use single sign-on")
    assert complete(front.api, "192.0.2.1").session and complete(front.http, "192.0.2.2").session


@pytest.mark.smoke
def test_the_issuer_changes_its_keys(site):
    assert_refused(log_in(site, key=Key("ES256", "unpublished")), 503, "cannot be verified")
    for name in "second", "second":
        site.provider.key = Key("ES256", name)
        assert log_in(site).session


@pytest.mark.smoke
def test_the_status_names_a_wrong_clock_or_secret(site):
    for offset in 3600, -3600:
        assert_refused(log_in(site, now=time.time() + offset), 503, "clocks of this server and the issuer differ by 3")
    assert "clocks" in issuer_problem(site)
    with mock.patch.object(site.provider, "SECRET", "changed"):
        assert_refused(log_in(site), 503, "invalid_client")
    assert "invalid_client" in issuer_problem(site)
    assert log_in(site).session and not issuer_problem(site)


@pytest.mark.smoke
def test_the_issuer_is_down(site):
    flow = Flow(site.page)
    with mock.patch.dict(site.provider.answers, {"/token": (502, ""), "/metadata": (502, "")}):
        assert_refused(flow.complete(site.provider.authorize(flow.url, "fred")), 503, site.provider.url)
        wait_for(lambda: Flow(site.page).url == "/account/?error=temporarily_unavailable", "browsers stay on the page", pause=1)
        assert site.provider.url in issuer_problem(site)
    site.provider.metadata["token_endpoint_auth_methods_supported"] = ["client_secret_post"]
    wait_for(lambda: Flow(site.page).set_cookie, "browsers are sent to the issuer", pause=1)
    assert log_in(site).session and site.provider.authorizations[-1] is None and not issuer_problem(site)


@pytest.mark.smoke
@pytest.mark.parametrize("mechanism, start, end", [("OAUTHBEARER", "n,a={},", "AQ=="), ("XOAUTH2", "user={}", "")])
def test_smtp_accepts_tokens(site, mechanism, start, end):
    def send(user, acts_as=None, **more):
        message = f"{start.format(acts_as or user)}\1auth=Bearer {token(site.provider.key, claims(user, **more))}\1\1"
        return c.ask("AUTH", "1", mechanism, "service=smtp", "resp=" + base64.b64encode(message.encode()).decode())
    with AuthClient(site.smtp) as c:
        assert f"MECH\t{mechanism}\tplaintext\n" in c.handshake
        assert send("fred", exp=1)[0] == "CONT" and c.ask("CONT", "1", end) == ["FAIL", "1"]
        assert send("gone") == send("admin") == send("boss@one.example", "fred") == ["FAIL", "1"]
        assert send("fred", groups="x" * 6000) == ["OK", "1", "user=fred"]


@pytest.mark.smoke
def test_clients_discover_the_issuer(site):
    for path, headers in ("/.well-known/jmap", {}), ("/jmap/session", bearer("wrong")), ("/dav/", {}):
        challenges = exchange(site.other, "GET", path, headers=headers).headers.get_all("WWW-Authenticate")
        target = re.search(f'resource_metadata="http://{site.other}(.*)"', challenges[-1])[1]
        assert exchange(site.other, "GET", target).json == {"resource": f"http://{site.other}{path}", "authorization_servers": [ISSUER],
                                                            "scopes_supported": ["email"], "bearer_methods_supported": ["header"]}
    assert exchange(site.page, "GET", "/.well-known/oauth-protected-resource").json["resource"] == "http://" + site.page
    assert exchange(site.page, "GET", "/.well-known/oauth-protected-resource/api/v1").status == 404
