"""What all routes of the API share: logins, tokens, input, retries and the audit log."""
import base64
import concurrent.futures
import contextlib
import glob
import json
import os
import pathlib
import shutil
import signal
import types

import pytest

import registry
from api import PREFIX, Api, admin_api, basic, bearer, exchange, user_api
from local import ADMIN, LocalMurder, has_ended, password_of, take_over
from roost import PASSWORD, Murder, Raw, wait_for
from site_rules import read_keys


def start_cluster():
    return LocalMurder(users=("fred", "mary", "initial"), pairs=1, frontends=2, restart=False).start()


@pytest.fixture
def api(m):
    return admin_api(m)


@pytest.fixture
def records(m):
    keys = read_keys(m.config)
    c = registry.Registry(types.SimpleNamespace(mupdate_port=int(keys["mupdate_port"])), keys["mupdate_password"], keys["mupdate_authname"])
    yield c
    c.close()


@pytest.mark.sanitized
def test_each_kind_of_caller_gets_in_only_at_its_port(m, api):
    assert api.get("/login") == {"name": "admin", "role": "admin", "domain": None}
    assert user_api(m, "fred").get("/login") == {"name": "fred", "role": "user", "domain": None}
    assert "not an administrator" in admin_api(m, "fred", password_of("fred")).refused(403, "GET", "/login")
    user_api(m, "admin", ADMIN).refused(401, "GET", "/login")
    user_api(m, "fred").refused(404, "GET", "/tokens")
    Api(m.info["frontends"][0]["http"], api.with_token("all:write").headers).refused(403, "GET", "/login")
    r = Api(api.address).request("GET", "/tokens")
    assert r.status == 401 and r.headers["WWW-Authenticate"].startswith("Basic ")
    r = Api(api.address, {"X-Requested-With": "fetch"}).request("GET", "/tokens")
    assert r.status == 401 and not r.headers["WWW-Authenticate"].startswith("Basic ")


def test_a_name_that_could_get_no_mail_is_refused():
    with Murder(rules={"virtdomains": None, "defaultdomain": None}) as m:
        api = Api(f"127.0.0.1:{m.add_frontend(web=True).api}", basic("admin", PASSWORD))
        assert "virtdomains" in api.refused(400, "POST", "/users", {"name": "ann@example.com", "password": "a long password"})
        api.refused(404, "GET", "/users/ann@example.com")


def test_a_token_needs_an_administrator_as_its_owner(m):
    done = m.roost("token", "create", "useless", "users:read", "-C", m.daemon("frontend1-login")["config"], check=False)
    assert done.returncode == 1 and "not an administrator" in done.stderr


def test_a_session_works_at_every_frontend_until_its_logout(m, api):
    first, second = api.log_in("admin", ADMIN), api.log_in("admin", ADMIN)
    elsewhere = Api(m.info["frontends"][1]["api"], first.headers)
    assert elsewhere.get("/login")["name"] == "admin"
    assert "Max-Age=0" in first.request("DELETE", "/login").headers["Set-Cookie"]
    for ended in first, elsewhere:
        ended.refused(401, "GET", "/login")
    assert second.get("/login")


def test_a_token_has_only_its_scopes(m, api):
    reader = api.with_token("audit:read")
    assert reader.get("/audit")["items"]
    assert "audit:read" in api.with_token("users:write").refused(403, "GET", "/audit")
    api.with_token("all:write").refused(403, "POST", "/tokens", {"name": "x", "scopes": ["all:write"]})
    assert "not a scope" in api.refused(422, "POST", "/tokens", {"name": "x", "scopes": ["users"]})
    secret = reader.headers["Authorization"].split()[1]
    Api(api.address, bearer(secret[:-1] + "x")).refused(401, "GET", "/audit")
    assert secret[-32:] not in json.dumps([api.items("/tokens"), api.items("/audit")])
    api.delete("/tokens/" + reader.token)
    assert "revoked" in Api(m.info["frontends"][1]["api"], reader.headers).refused(401, "GET", "/audit")
    api.refused(404, "DELETE", "/tokens/" + reader.token)


def test_a_token_expires(api, records):
    client = api.with_token("audit:read", expires_in_days=2)
    token = records.get("token/" + client.token)
    assert client.get("/login") and token["expires"] - token["created"] in range(2 * 86400 - 60, 2 * 86400 + 1)
    records.put("token/" + client.token, {**token, "expires": token["created"]})
    wait_for(lambda: "expired" in client.request("GET", "/login").json.get("detail", ""), "it is refused")


@pytest.mark.parametrize("status, text, method, path, body", [
    (404, "no such path", "GET", "/nothing", None),
    (405, "GET, POST", "PUT", "/tokens", None),
    (400, "not a parameter", "GET", "/tokens?limt=1", None),
    (400, "limit must be", "GET", "/tokens?limit=0", None),
    (400, "limit must be an integer", "GET", "/tokens?limit=-1", None),
    (400, "more than once", "GET", "/tokens?q=a&q=b", None),
    (400, "UTF-8", "GET", "/tokens?q=%ff", None),
    (400, "UTF-8", "GET", "/tokens?q=a%00", None),
    (400, "not an id", "GET", "/audit?after=x", None),
    (400, "not valid JSON", "POST", "/tokens", b'{"name": hunter}'),
    (400, "duplicate", "POST", "/tokens", b'{"name": "a", "name": "b"}'),
    (400, "JSON object", "POST", "/tokens", []),
    (422, "scopes is missing", "POST", "/tokens", {"name": "a"}),
    (422, "scopes[1] must be a string", "POST", "/tokens", {"name": "a", "scopes": ["all:read", 1]}),
    (422, "an integer or null", "POST", "/tokens", {"name": "a", "scopes": ["all:read"], "expires_in_days": "1"}),
    (422, "not a member", "POST", "/tokens", {"name": "a", "scopes": ["all:read"], "owner": "x"}),
    (422, "control characters", "POST", "/tokens", {"name": "a\nb", "scopes": ["all:read"]}),
    (422, "not a scope", "POST", "/tokens", {"name": "a", "scopes": ["--owner=fred"]}),
])
def test_bad_input_is_named(api, status, text, method, path, body):
    detail = api.refused(status, method, path, body)
    assert text in detail and "hunter" not in detail


def test_other_origins_and_forms_are_refused(api):
    session, body = api.log_in("admin", ADMIN), {"name": "forged", "scopes": ["all:write"]}
    for headers in ({"Origin": "http://other.example"}, {"Origin": "null"}, {"Origin": "http://127.0.0.1:1"}, {"Sec-Fetch-Site": "same-site"}):
        assert session.request("POST", "/tokens", body, headers).status == 403
    assert session.request("POST", "/tokens", body, {"Content-Type": "text/plain"}).status == 415
    assert api.items("/tokens", q="forged") == []
    assert session.request("GET", "/tokens", headers={"Origin": "http://" + api.address}).status == 200
    assert exchange(api.address, "HEAD", PREFIX + "/tokens", headers=basic("admin", ADMIN)).status == 200


def test_a_repeated_request_takes_effect_once(m, api):
    token = api.with_token("audit:read").token
    key = {"Idempotency-Key": "revoke"}
    assert api.request("DELETE", "/tokens/" + token, headers=key).status == 204
    again = admin_api(m, frontend=1).request("DELETE", "/tokens/" + token, headers=key)
    assert (again.status, again.headers["Idempotent-Replayed"]) == (204, "true")
    assert "different request" in api.request("DELETE", "/tokens/" + "0" * 16, headers=key).json["detail"]

    def create(frontend):
        return admin_api(m, frontend=frontend).request("POST", "/tokens", {"name": "once", "scopes": ["all:read"]}, {"Idempotency-Key": "create"}).status
    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        assert sorted(pool.map(create, [0, 1] * 3)) == [201] + [409] * 5
    assert len(api.items("/tokens", q="once")) == 1


def test_a_change_is_repeated_after_the_loss_of_its_worker(api, records):
    """Its entry is put back to what a worker leaves that is killed just before its response."""
    def delete():
        return api.request("DELETE", "/users/gone", headers={"Idempotency-Key": "lost"}).status
    api.post("/users", {"name": "gone"})
    assert delete() == 204
    key = f"audit/a/{records.get('audit/a')['last']:05}"
    entry = {**records.get(key), "state": "running"}
    records.put(key, {**entry, "updated": entry["updated"] + 3600})
    assert delete() == 409
    records.put(key, {**entry, "updated": entry["updated"] - 3600})
    assert delete() == 204
    assert [e["state"] for e in api.get("/audit", limit=2)["items"]] == ["succeeded", "interrupted"]


def test_the_audit_log_has_requests_and_commands(m, api):
    secret = m.roost("token", "create", "by hand", "audit:read", "--days", "1", "--murder", m.dir).stdout.strip()
    api.refused(422, "POST", "/tokens", {"name": "<b>", "scopes": ["wrong"]})
    failed, command = Api(api.address, bearer(secret)).get("/audit", limit=2)["items"]
    assert (failed["operation"], failed["state"], failed["input"]["name"], failed["caller"]) == ("createToken", "failed", "<b>", "admin")
    assert "not a scope" in failed["error"] and failed["address"].startswith("127.0.0.1:")
    assert (command["operation"], command["input"]) == ("roost token create", {"arguments": ["by hand", "audit:read", "--days=1"]})
    assert api.items("/audit", q="BY HAND") == [command]
    assert api.items("/audit", q="summary") == [], "the names of fields are not searched"
    assert [int(e["id"]) for e in api.items("/audit", limit=3)] == list(range(int(failed["id"]), 0, -1))
    assert "by hand" in m.roost("audit", "hand", "--murder", m.dir).stdout


def test_a_worker_does_not_keep_old_pages_of_the_registry(m, api, records):
    data = pathlib.Path(m.dir, "frontend1-login/registry-login/data.mdb")
    assert api.get("/audit") == api.get("/audit")
    wait_for(lambda: not children_of(spawner_of(m)), "the workers have ended")
    size = data.stat().st_size
    for i in range(50):
        records.put("test/filler", {"text": str(i) * 10000})
        records.ask("XREGWAIT")
    assert data.stat().st_size < size + 500_000


def children_of(pid):
    return [int(child) for path in glob.glob(f"/proc/{pid}/task/*/children") for child in pathlib.Path(path).read_text().split()]


def spawner_of(m):
    return next(child for child in children_of(m.daemon("frontend1-login")["pid"])
                if not has_ended(child) and pathlib.Path(f"/proc/{child}/comm").read_text() != "roost-launcher\n")


def test_a_lost_spawner_is_replaced(m, api):
    assert api.get("/login")
    spawner = spawner_of(m)
    os.kill(spawner, signal.SIGKILL)
    wait_for(lambda: has_ended(spawner), "the spawner ends")
    assert api.get("/login") and spawner_of(m) != spawner


def test_a_user_cannot_crowd_out_others(m, api):
    """Each logout waits for the mupdate server."""
    fred, mary = (user_api(m, name).log_in(name, password_of(name)) for name in ("fred", "mary"))
    m.kill("mupdate", signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor(20) as pool:
        try:
            logouts = [pool.submit(fred.request, "DELETE", "/login") for _ in range(20)]
            wait_for(lambda: any(r.done() and r.result().status == 429 for r in logouts), "a request is refused")
            assert mary.get("/login") and api.get("/login")
        finally:
            m.kill("mupdate", signal.SIGCONT)
    assert {r.result().status for r in logouts} <= {204, 401, 429, 503}


@pytest.mark.parametrize("name", ["created", "initial"])
def test_each_change_of_a_user_holds_immediately_at_the_other_frontend(m, api, name):
    def log_in(password):
        with contextlib.closing(Raw(int(m.info["frontends"][1]["imap"].split(":")[1]))) as c:
            c.line()
            return c.cmd(f"LOGIN {name} {password}")[1][:2]

    def deliver():
        with contextlib.closing(m.lmtp(1)) as lmtp:
            return lmtp.deliver("a@far.example", [name], b"Subject: test\r\n\r\n")[0][0]
    if name == "created":
        api.post("/users", {"name": name, "password": password_of(name)})
    assert (log_in(password_of(name)), deliver()) == ("OK", 250)
    api.patch("/users/" + name, {"password": "second-password"})
    assert (log_in("second-password"), log_in(password_of(name))) == ("OK", "NO")
    api.delete("/users/" + name)
    assert (log_in("second-password"), log_in(password_of(name)), deliver()) == ("NO", "NO", 550)


def test_a_session_ends_with_its_password_or_account(m):
    def session(password):
        return user_api(m, "ann", password).log_in("ann", password)
    m.roost("user", "create", "ann", text="first-password\n")
    for password, end in (("first-password", lambda: m.roost("user", "passwd", "ann", text="second-password\n")),
                          ("second-password", lambda: m.roost("user", "disable", "ann"))):
        api = session(password)
        assert api.get("/login")["name"] == "ann"
        end()
        api.refused(401, "GET", "/login")
    m.roost("user", "enable", "ann")
    api.refused(401, "GET", "/login")
    api = session("second-password")
    m.roost("user", "delete", "ann")
    m.roost("user", "create", "ann", text="second-password\n")
    api.refused(401, "GET", "/login")
    name, value = session("second-password").headers["Cookie"].split("=", 1)
    began, _, signature = value.split(".")
    Api(api.address, {"Cookie": f"{name}={began}.{base64.b64encode(b'fred').decode()}.{signature}"}).refused(401, "GET", "/login")
    Api(m.info["frontends"][0]["api"], {"Cookie": "roost-console=" + value}).refused(401, "GET", "/login")


def test_the_audit_log_survives_a_failover_and_the_loss_of_the_directory(m, api):
    """It leaves daemons down, so it is the last test."""
    reader = api.with_token("audit:read")
    entries = reader.items("/audit")
    take_over(m)
    m.kill("mupdate")
    assert api.log_in("admin", ADMIN).items("/audit") == entries
    assert "nothing was changed" in api.refused(503, "DELETE", "/tokens/" + reader.token)
    m.kill("frontend1")
    shutil.rmtree(m.dir + "/mupdate")
    m.revive("mupdate")
    other = admin_api(m, frontend=1)
    wait_for(lambda: other.request("DELETE", "/tokens/" + reader.token).status == 204, "changes are possible again", 60)
    assert other.items("/audit")[-len(entries):] == entries and other.items("/audit")[0]["operation"] == "revokeToken"
