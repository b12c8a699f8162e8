"""Second factors on two frontends, and the changes for which a cookie is not enough (docs/reference/logins.md)."""
import contextlib
import shutil

import pytest

import registry
from account_sources import ssha
from addresses import AuthClient
from api import Api, basic, exchange
from api_cluster import ApiCluster
from authenticator import EDDSA, ES256, HAS_KEY, RS256, App, Passkey, Person, session_of
from login import Client
from roost import OPEN_BACKENDS, PASSWORD, free_port, metric, status, wait_for
from slapd import HAS_SLAPD, Slapd, person as ldap_person
from wrong_clock import Clock

KEYS = {"virtdomains": "userid", "defaultdomain": "example.org", "login_delay_ms": 0, "loops": 1, "sasl_mech_list": "PLAIN LOGIN SCRAM-SHA-256"}
PROTOCOLS = {"imap", "pop3", "sieve", "smtp", "jmap", "dav"}
WEBMAIL = "127.0.0.8"
TOKEN = {"name": "script", "scopes": ["users:read"]}


def start_cluster(rules=None):
    port = free_port()
    m = ApiCluster(({**KEYS, "trusted_proxies": WEBMAIL, "dovecot_auth_listen": f"127.0.0.1:{port}"}, KEYS), users=("filed", "listed"),
                   backends={"backenda": ["backenda1"]}, partitions=(), limits=KEYS, sieve=True, rules=rules)
    m.smtp_auth = port
    m.page, m.console, m.other_page = (f"127.0.0.1:{port}" for port in (m.front.http, m.front.api, m.frontends[1].http))
    wait_for_changes(m)
    return m


@pytest.fixture
def open_cluster():
    m = start_cluster(OPEN_BACKENDS)
    yield m
    m.stop()


def wait_for_changes(m):
    for front in m.frontends:
        api = Api(f"127.0.0.1:{front.api}", m.api.headers)
        wait_for(lambda: api.request("POST", "/domains", {"name": "one.example"}).status in (201, 409), "the API accepts changes")


def new_person(m, name, factor=None):
    m.api.post("/users", {"name": name, "password": PASSWORD})
    person = Person(m.page, name, PASSWORD)
    if factor:
        person.session = person.enrol(factor)
    return person


def login_answers(m, user, password):
    """Whether each way in accepts the password, and its answer."""
    found = {}
    for way, where in ("imap", "frontend-imap"), ("pop3", "frontend-pop3"), ("sieve", "frontend-sieve"), ("backend", "backend-imap"):
        with contextlib.closing(Client(m, where)) as c:
            found[way] = c.login(user, password) == "ok", c.said[-1]
    with AuthClient(m.smtp_auth) as c:
        reply = c.plain(user, password)
        found["smtp"] = reply[0] == "OK", reply
    for way, method, path in ("jmap", "HEAD", "/jmap/session"), ("dav", "HEAD", f"/dav/principals/user/{user}/"), ("api", "GET", "/api/v1/login"):
        r = exchange(m.page, method, path, headers=basic(user, password))
        found[way] = r.status != 401, r.body
    return found


def opens(m, user, password=PASSWORD):
    return {way for way, (is_open, _) in login_answers(m, user, password).items() if is_open}


def has_ended(session):
    return session.request("GET", "/login").status == 401


def test_one_login_confirms_a_factor_and_an_application_password(m):
    def with_ticket(response, ticket):
        return Api(m.other_page, {**session_of(m.page, response).headers, "Roost-Confirmation": ticket})
    user, app, request = new_person(m, "hurried"), App(), ("POST", "/account/app-passwords")
    login = user.prove()
    page = with_ticket(login, login.json["ticket"])
    assert "ticket" not in page.get("/login")
    added = page.request("POST", "/login/factors", app.enrolment(page.get("/login/factor-offer")))
    with_ticket(added, login.json["ticket"]).refused(403, *request, {"name": "phone"})
    page = with_ticket(added, added.json["ticket"])
    assert page.call(*request, {"name": "phone"})["password"]
    assert "ticket" not in page.post("/login/factors", {"kind": "recovery"}), "a ticket cannot prolong itself"
    assert "ticket" not in user.send().json
    login = user.send(app.proof())
    assert with_ticket(login, login.json["ticket"]).call(*request, {"name": "tablet"})["password"]


@pytest.mark.smoke
def test_a_cookie_alone_creates_no_lasting_access(m):
    user, admin = new_person(m, "cookie"), Person(m.console, "admin", PASSWORD)
    page, console, forward = user.log_in(), admin.log_in(), {"addresses": ["thief@out.example"]}
    for person, session, method, path, body in [
            (admin, console, "POST", "/tokens", TOKEN), (admin, console, "PUT", "/users/cookie/forwarding", forward),
            (admin, console, "PUT", "/users/cookie/scripts/out", {"text": "keep;"}), (admin, console, "PATCH", "/users/cookie/scripts/out", {"active": True}),
            (admin, console, "POST", "/users/cookie/app-passwords", {"name": "a"}), (user, page, "PUT", "/account/forwarding", forward),
            (user, page, "POST", "/account/app-passwords", {"name": "b"})]:
        r = session.request(method, path, body)
        assert (r.status, r.headers["Roost-Confirm-By"]) == (403, "password"), path
        if body is not forward:  # this site has no MTA
            person.confirmed(session).call(method, path, body)
    page.put("/account/forwarding", {"addresses": []})
    for ticket in page.headers["Cookie"].partition("=")[2], Person(m.page, "filed", PASSWORD).prove("/login/confirmation").json["ticket"]:
        assert page.request("POST", "/login/factors", App().enrolment({"secret": "A" * 32}), {"Roost-Confirmation": ticket}).status == 403
    m.api.with_token("all:write").refused(403, "POST", "/login/factors", {"kind": "recovery"})


@pytest.mark.parametrize("name, role", [("chief@one.example", "/admins/"), ("head@one.example", "/domains/one.example/admins/")])
def test_a_cookie_alone_gets_no_administrators_login(m, name, role):
    admin, user = Person(m.console, "admin", PASSWORD), "/users/" + new_person(m, name).name
    console, password = admin.log_in(), {"password": "known to the thief"}

    def assert_needs_confirmation(*request):
        r = console.request(*request)
        assert (r.status, r.headers["Roost-Confirm-By"]) == (403, "password"), request
        admin.confirmed(console).call(*request)
    console.patch(user, password)
    assert_needs_confirmation("POST", user + "/reset-link")
    assert_needs_confirmation("PUT", role + name)
    assert_needs_confirmation("PATCH", user, password)
    assert_needs_confirmation("POST", "/login-imports", {"text": name + ":{PLAIN}known to the thief\n"})
    console.post(user + "/lock")
    assert_needs_confirmation("POST", user + "/unlock", {"password": PASSWORD})
    assert_needs_confirmation("PATCH", user, {"name": name.partition("@")[0]})


@pytest.mark.smoke
def test_a_domains_administrator_cannot_remove_the_factor_of_an_appointed_one(m):
    boss, appointed = new_person(m, "local@one.example"), new_person(m, "global@one.example", Passkey())
    m.api.put("/domains/one.example/admins/" + boss.name)
    m.api.put("/admins/" + appointed.name)
    path = f"/users/{appointed.name}/factors/{appointed.factor.factor_id}"
    for api in Api(m.console, basic(boss.name, PASSWORD)), m.api.with_token("users:write"):
        api.refused(403, "DELETE", path)
        api.refused(403, "POST", f"/users/{appointed.name}/reset-link")
    m.api.delete(path)


@pytest.mark.parametrize("algorithm", [ES256, EDDSA, RS256])
def test_any_frontend_accepts_an_assertion_once(m, algorithm):
    user = new_person(m, f"key{-algorithm}", Passkey(algorithm))
    assert [item["kind"] for item in user.session.get("/login/factors")["items"]] == ["passkey", "recovery"]
    proof = user.factor.proof(user.request())
    assert session_of(m.page, user.send(proof, at=m.other_page)).get("/login")["name"] == user.name
    assert [user.send(proof, at=at).status for at in (m.page, m.other_page)] == [401, 401]


@pytest.mark.sanitized
def test_bad_passkeys(m):
    user, other = new_person(m, "picky", Passkey()), new_person(m, "other", Passkey())
    key, request, forged = user.factor, user.request(), Passkey()
    forged.id = key.id
    good = key.proof(request)
    changes = [{"host": "other.example"}, {"origin": "https://other.example"}, {"origin": "http://mail.example.org"}, {"flags": 0},
               {"type": "webauthn.create"}, {"crossOrigin": True}]
    for proof in [*(key.proof(request, **change) for change in changes), forged.proof(request), other.factor.proof(request), key.proof(other.request()),
                  key.proof({"challenge": "9" + request["challenge"]}), key.proof({"challenge": ""}), {"passkey": 5},
                  *({"passkey": {**good["passkey"], member: text}} for member in good["passkey"] for text in ("", "AAAA"))]:
        assert user.send(proof).status == 401, proof
    assert "second_factor" not in user.send({**good, "password": "wrong"}).json
    session = user.confirmed(session_of(m.page, user.send(good)))
    offer = session.get("/login/factor-offer")
    for body in [Passkey().enrolment(request), Passkey().enrolment(offer, flags=HAS_KEY), Passkey().enrolment(offer, origin="https://other.example"),
                 {**Passkey().enrolment(offer), "name": "x" * 65}, {"kind": "passkey", "name": "x"}, {**App().enrolment(offer), "secret": "AAAAAAAA"}]:
        session.refused(422, "POST", "/login/factors", body)
    session.refused(409, "POST", "/login/factors", key.enrolment(offer))


def test_codes_work_once_and_guesses_are_limited(m):
    user = new_person(m, "codes", App())
    proof = user.factor.proof()
    proof["code"] = proof["code"][:3] + " " + proof["code"][3:]
    assert [user.send(proof, at=at).status for at in (m.page, m.other_page, m.page)] == [200, 401, 401]
    wrong = {"code": user.factor.code(3600)}
    assert [user.send(wrong, at=at).status for at in (m.page, m.other_page) * 3] == [401] * 5 + [429]
    assert user.send(proof).status == 429
    assert [user.send({"code": user.codes[0]}, at=at).status for at in (m.page, m.other_page)] == [200, 401]
    assert user.send(wrong).status == 401
    assert user.session.get("/login/factors")["items"][1]["codes_left"] == 9
    user.session.headers["Roost-Confirmation"] = user.send({"code": user.codes[1]}, "/login/confirmation").json["ticket"]
    fresh = user.session.post("/login/factors", {"kind": "recovery"})["recovery_codes"]
    assert [user.send({"code": code}).status for code in (user.codes[2], fresh[0])] == [401, 200]
    typed = fresh[1].upper(), fresh[2].replace("-", " "), fresh[3].replace("-", ""), fresh[3], " - "
    assert [user.send({"code": code}).status for code in typed] == [200, 200, 200, 401, 401]
    with contextlib.closing(registry.connect(m)) as r:
        wait_for(lambda: "checkFactor" in str(r.all("audit")), "the wrong codes are in the audit log")
        recorded = str(r.all("audit")) + m.frontends[0].text()
    assert not any(secret in recorded for secret in (user.factor.secret, *user.codes, *fresh))


@pytest.mark.parametrize("cluster, protocols", [("m", PROTOCOLS), ("open_cluster", PROTOCOLS | {"backend"})], ids=["site", "open-backends"])
def test_the_password_alone_opens_nothing(request, cluster, protocols):
    m = request.getfixturevalue(cluster)
    user = new_person(m, "closed")
    before = user.log_in()
    assert opens(m, user.name) == protocols | {"api"}
    session = user.enrol(Passkey())
    assert has_ended(before) and opens(m, user.name) == set()
    assert login_answers(m, user.name, PASSWORD) == login_answers(m, user.name, "wrong")
    with contextlib.closing(Client(m, "frontend-imap")) as c:
        c.scram(user.name)
        assert " NO " in c.said[-1] and sum(line.startswith("+") for line in c.said) == 1, "the server's proof would confirm the password"
    refusals = [line for line in m.frontends[0].login.text().splitlines() if "login.attempt.refused" in line and user.name in line]
    assert refusals and [line for line in refusals if "needs a second factor" not in line] == []
    assert user.send(path="/login/confirmation").status == user.send(path="/login/webmail").status == 401
    assert opens(m, user.name, user.confirmed(session).post("/account/app-passwords", {"name": "phone"})["password"]) == protocols
    user.confirmed(session).delete("/login/factors/" + user.factor.factor_id)
    assert has_ended(session) and has_ended(before) and opens(m, user.name) == protocols | {"api"}


def test_a_ticket_for_webmail(m):
    user, other = new_person(m, "web", first := Passkey()), new_person(m, "neighbour", Passkey())
    ticket = user.prove("/login/webmail", m.other_page).json["ticket"]
    assert opens(m, user.name, ticket + PASSWORD) - {"backend"} == {"dav", "imap", "sieve", "smtp"}
    for name, password in (user.name, ticket), (user.name, ticket + "wrong"), (user.name, ticket[:-3] + "~" + PASSWORD), (other.name, ticket + PASSWORD):
        assert opens(m, name, password) == set()
    user.enrol(Passkey())
    second = user.log_in()
    m.api.delete("/users/web/factors/" + first.factor_id)
    m.api.refused(404, "DELETE", "/users/web/factors/" + first.factor_id)
    assert opens(m, user.name, ticket + PASSWORD) == set() and has_ended(user.session) and not has_ended(second)


def test_an_application_password_is_no_way_into_webmail(m):
    def log_in(password):
        with contextlib.closing(Client(m, "frontend-imap", WEBMAIL)) as c:
            c.raw.cmd('ID ("x-originating-ip" "192.0.2.7")')
            return c.login(user.name, password)
    user = new_person(m, "roamer")
    phone = m.api.post("/users/roamer/app-passwords", {"name": "phone"})["password"]
    assert log_in(phone) == "ok"
    user.enrol(Passkey())
    assert [log_in(password) for password in (phone, PASSWORD, user.prove("/login/webmail").json["ticket"] + PASSWORD)] == ["no", "no", "ok"]


def test_only_the_factor_makes_an_address_known(m):
    def send(address, **more):
        return Api(f"127.0.0.1:{front.http}", {"X-Forwarded-For": address, "X-Forwarded-Proto": "https"}).request(
            "POST", "/login", {"name": user.name, "password": PASSWORD, **more})
    user, owner, thief = new_person(m, "guessed", Passkey()), "192.0.2.1", "192.0.2.2"
    front = m.add_frontend({**KEYS, "trusted_proxies": "127.0.0.1", "login_account_failures": 3, "login_delay_ms": 1}, web=True)
    assert "second_factor" in send(thief).json and send(owner, code=user.codes[0]).status == 200
    for address, slowed in (owner, 0), (thief, 1):
        assert {send(address, password=f"wrong{n}").status for n in range(4)} == {401}
        assert metric(front, "roost_login_slowed_accounts") == slowed


@pytest.mark.smoke
def test_open_connections_end(m):
    def connect(name, password=PASSWORD):
        c = m.raw(m.frontends[1].imap)
        assert c.cmd(f'LOGIN {name} "{password}"')[1].startswith("OK")
        return c
    user = new_person(m, "open")
    plain, phone = connect("open"), connect("open", m.api.post("/users/open/app-passwords", {"name": "phone"})["password"])
    user.enrol(Passkey())
    assert plain.line().startswith("* BYE")
    webmail, command = connect("open", user.prove("/login/webmail").json["ticket"] + PASSWORD), connect("admin")
    m.tool("factor", "remove", "open", "--all")
    assert webmail.line().startswith("* BYE")
    plain, cookie = connect("open"), session_of(m.page, user.send())
    m.tool("factor", "require", "everybody")
    assert plain.line().startswith("* BYE")
    m.tool("factor", "require", "nobody")
    assert has_ended(cookie) and all(c.cmd("NOOP")[1].startswith("OK") for c in (phone, command))


def test_a_domain_requires_a_factor(m):
    boss, ann = new_person(m, "boss@one.example"), new_person(m, "ann@one.example")
    m.api.put("/domains/one.example/admins/boss@one.example")
    before = ann.log_in()
    Api(m.console, basic(boss.name, PASSWORD)).refused(403, "PUT", "/domains/one.example/factor-rule", {"required_of": "nobody"})
    m.api.put("/domains/one.example/factor-rule", {"required_of": "admins"})
    assert opens(m, boss.name) == set() and not has_ended(before)
    m.tool("factor", "require", "everybody", "--domain", "One.Example")
    m.tool("factor", "require", "everybody", "--domain", "none.example", status=1)
    assert opens(m, ann.name) == set() and has_ended(before) and "imap" in opens(m, "filed")
    enrolling = ann.confirmed(ann.log_in())
    assert enrolling.get("/login")["must_enrol"] and ann.prove("/login/webmail").status == 403
    enrolling.refused(403, "GET", "/account")
    enrolling.refused(403, "POST", "/account/app-passwords", {"name": "phone"})
    enrolling.refused(422, "POST", "/login/factors", {"kind": "recovery"})
    assert ann.enrol(App()).get("/account")["password"]["needs_factor"] and has_ended(enrolling)


def test_factors_belong_to_the_account(m):
    user = new_person(m, "maiden", Passkey())
    m.tool("user", "rename", "maiden", "married")
    m.api.patch("/users/married", {"password": "a new password"})
    user.name, user.password = "married", "a new password"
    assert user.prove().status == new_person(m, "maiden").send().status == 200
    assert "second factors: 2" in m.tool("user", "show", "married") and "second factors" not in m.tool("user", "show", "maiden")
    assert "second factors: 2" in m.tool("user", "lock", "married")
    with contextlib.closing(registry.connect(m)) as r:
        account = r.account("married")["id"]
        assert r.get("factor-use/" + account)
        m.api.post("/users/married/purge", {})
        assert r.get("factor-use/" + account) is r.get("login/" + account) is None


def test_an_only_administrator_gets_back_in(m):
    admin, token = Person(m.console, "admin", PASSWORD), m.api.with_token("users:read")
    m.tool("factor", "require", "admins")
    session = admin.enrol(Passkey())
    m.api.refused(401, "GET", "/users")
    assert token.get("/users") and admin.confirmed(session).post("/tokens", TOKEN) and "imap" in opens(m, "admin")
    assert len(session.get("/login/factors")["items"]) == 2
    m.tool("factor", "remove", "admin", "--all")
    assert has_ended(session) and admin.send().json["must_enrol"]
    m.tool("factor", "require", "nobody")
    assert m.api.get("/factor-rule") == {"required_of": "nobody"}


def test_while_the_directory_is_down(m):
    admin, user = Person(m.console, "admin", PASSWORD), Person(m.page, "filed", PASSWORD)
    admin.enrol(Passkey())
    user.enrol(App())
    m.mupdate.kill()
    wait_for(lambda: "while the mupdate server is down" in user.send({"code": user.codes[0]}).json["detail"], "the frontend has noticed")
    assertion, code = admin.factor.proof(admin.request()), user.factor.proof()
    assert [person.send(proof).status for person, proof in [(admin, assertion), (user, code)] * 2] == [200, 200, 401, 401]
    assert [user.send({"code": user.factor.code(3600)}).status for _ in range(6)] == [401] * 5 + [429]
    m.mupdate.start()
    wait_for(lambda: user.send({"code": user.codes[0]}).status == 200, "recovery codes work again")
    assert admin.send(assertion).status == 401
    m.tool("factor", "remove", "admin", "--all")
    wait_for_changes(m)
    assert user.send(code, at=m.other_page).status == 401


def test_a_frontend_without_a_copy_skips_no_factor(m):
    front, user = m.frontends[0], Person(m.page, "listed", PASSWORD)
    user.enrol(Passkey())
    front.stop()
    m.mupdate.kill()
    for daemon in front.daemons():
        shutil.rmtree(registry.copy_path(daemon))
    front.start()
    wait_for(lambda: "not loaded the second factors" in user.send().json["detail"], "the frontend has given up waiting")
    assert Person(m.console, "admin", PASSWORD).send().status == m.api.request("GET", "/status").status == 503
    with contextlib.closing(Client(m, "frontend-imap")) as c, AuthClient(m.smtp_auth) as smtp:
        assert c.login(user.name) == "busy" and smtp.plain(user.name, PASSWORD)[0] == "FAIL"
    m.mupdate.start()
    wait_for_changes(m)
    assert user.prove().status == 200


@pytest.mark.skipif(not HAS_SLAPD, reason="slapd is not installed")
def test_a_user_in_ldap_with_two_names(m):
    with contextlib.ExitStack() as stack:
        ldap = Slapd(entries=[ldap_person("lena", cn="helena", userPassword=ssha(PASSWORD))])
        stack.callback(ldap.stop)
        front = m.add_frontend({**KEYS, "account_source": "ldap", "ldap_uri": ldap.url, "ldap_base": "dc=example", "ldap_filter": "(|(uid=%U)(cn=%U))",
                                "ldap_name_attribute": "uid"}, web=True)
        stack.callback(front.stop)
        user = Person(f"127.0.0.1:{front.http}", "helena", PASSWORD)
        user.enrol(Passkey())
        ticket = user.prove("/login/webmail").json["ticket"]
        for name in "lena", "helena":
            with contextlib.closing(Client(m, "imap", port=front.imap)) as c:
                assert [c.login(name, password) for password in (PASSWORD, ticket + PASSWORD)] == ["no", "ok"]


def test_a_frontend_whose_clock_is_wrong(m):
    key, app, front = new_person(m, "early", Passkey()), new_person(m, "late", App()), m.frontends[1]
    confirmed = key.confirmed(key.session)
    Clock(front).set(3600)
    front.stop()
    front.start()
    wait_for(lambda: status(front)["ready"], "the frontend is ready")
    assert key.send(key.factor.proof(key.request()), at=m.other_page).status == 401
    assert [key.prove(at=at).status for at in (m.other_page, m.page)] == [200, 200]
    assert [app.prove(at=at).status for at in (m.other_page, m.page)] == [401, 200]
    assert app.send({"code": app.codes[0]}, at=m.other_page).status == 200
    assert [Api(at, confirmed.headers).request("GET", "/login/factor-offer").status for at in (m.other_page, m.page)] == [403, 200]
