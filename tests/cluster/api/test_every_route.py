"""Walks every route of openapi.json as every kind of caller, at both ports. A new route needs no change here unless it has a new kind of name."""
import json
import re
import subprocess

import pytest

import api_site
from api import PREFIX, Api, basic, bearer, exchange, operations, segment
from registry import Registry
from roost import PASSWORD, ROOST, Raw, wait_for

# What a request names, by the input's name. All of it exists, and belongs to one.example where it can.
NAMES = {"user": "ann@one.example", "domain": "one.example", "alias": "info@one.example", "target": "ann@one.example", "group": "staff@one.example",
         "member": "ann@one.example", "folder": "Sales@one.example", "identifier": "ann@one.example", "script": "work", "server": "backenda",
         "partition": "default", "frontend": "frontend1", "mailbox": "one.example!user.ann", "name": "new@one.example", "address": "new@one.example",
         "members": "ann@one.example", "rights": "all", "text": "discard;", "password": "new password",
         "to": "info@one.example", "from": "pat@example.net", "device": "fax@one.example"}
# A domain's administrator may send these changes without naming anything in a domain.
NEUTRAL_CHANGES = {"createToken", "checkScript", "setRule", "deleteRule"}


@pytest.fixture(scope="module")
def site():
    site = api_site.start()
    site.registry = Registry(site.m)
    site.session = Raw(site.front.imap).login("ann@one.example")
    site.job = site.one.request("POST", "/user-imports", {"users": [{"name": "ann@one.example"}]}).json
    site.one.wait(site.job)
    site.one.post("/devices", {"address": NAMES["device"], "login": True})
    site.token = site.one.with_token("users:read").token
    yield site
    site.m.stop()


def sample(name, schema):
    kind = schema.get("type") or schema.get("anyOf", [{}])[0].get("type")
    kind = kind[0] if isinstance(kind, list) else kind
    if "enum" in schema or "const" in schema:
        return schema.get("const") or schema["enum"][0]
    if kind == "object":
        return {key: sample(key, schema["properties"][key]) for key in schema.get("required", ())}
    if kind == "array":
        return [sample(name, schema["items"])]
    return {"integer": 1, "number": 1, "boolean": True}.get(kind) or NAMES.get(name, "1")


class Request:
    """A well-formed request for one operation."""

    def __init__(self, site, method, pattern, operation):
        names = {"id": site.token if pattern.startswith("/tokens") else site.job["id"], **({"name": "phone"} if "app-passwords" in pattern else {})}
        self.method, self.id, self.role = method, operation["operationId"], operation["x-role"]
        self.ways = {way: scopes for entry in operation["security"] for way, scopes in entry.items()}
        self.path = re.sub(r"\{(\w+)\}", lambda name: segment(names.get(name[1]) or NAMES.get(name[1], "1")), pattern)
        self.query = [f"{p['name']}={segment(str(sample(p['name'], p['schema'])))}" for p in operation["parameters"]
                      if p.get("in") == "query" and p["required"]]
        schema = operation.get("requestBody", {}).get("content", {}).get("application/json", {}).get("schema")
        self.body = schema and json.dumps(sample("", schema) or {key: NAMES[key] for key in ("password",) if key in schema["properties"]})

    def send(self, api, *query):
        words = [*self.query, *query]
        return exchange(api.address, self.method, PREFIX + self.path + ("?" + "&".join(words) if words else ""), self.body, api.headers)

    def expect(self, api, *statuses, query=()):
        r = self.send(api, *query)
        assert r.status in statuses, f"{self.method} {self.path}: {r}"
        assert r.status < 400 or (r.headers.get_content_type(), r.json["status"]) == ("application/problem+json", r.status), r
        return r

    def expect_admitted(self, api):
        """An unknown parameter is noticed only after the caller's rights were checked, and keeps the request from running."""
        assert "probe" in self.expect(api, 400, query=["probe=1"]).json["detail"]


def requests(site, *roles):
    found = [Request(site, *operation) for operation in operations(site.address) if operation[2]["x-role"] in roles]
    assert found
    return found


def protected(site):
    return requests(site, "admin", "domain_admin", "user", "authenticated")


def one_of_each_kind(site):
    """Credentials and origins are checked before the route is looked up, so these stand for all."""
    return list({(request.role, request.method): request for request in protected(site)}.values())


def state(site):
    """The registry has the accounts, logins, domains, aliases, groups, tokens and drained servers."""
    records = {key: value for key, value in site.registry.all("").items() if not key.startswith(("audit", "usage/", "daemon/", "naming/", "history/"))}
    for record in records.values():
        record.pop("partition", None)  # the directory adds it to a new account in the background
    return {**records, "mailboxes": [line.partition(" ")[2] for line in site.registry.ok("LIST")], "quotas": site.admin.items("/quotas"),
            "scripts": site.admin.items("/users/ann@one.example/scripts"), "script": site.admin.get("/users/ann@one.example/scripts/work"),
            "terms": site.m.mupdate.text().count("directory.reign.granted"), "session": site.session.cmd("NOOP")[1][:2]}


@pytest.fixture
def unchanged(site):
    """Call it after the test's own preparations."""
    before = []
    yield lambda: before.append(state(site))
    for recorded in before:
        assert state(site) == recorded


def at_both_ports(site, headers):
    return Api(site.address, headers), Api(site.user_address, headers)


def test_callers_without_valid_credentials(site, unchanged):
    revoked, expired = site.admin.with_token("all:write"), site.admin.with_token("all:write", expires_in_days=1)
    site.admin.delete("/tokens/" + revoked.token)
    site.registry.put("token/" + expired.token, {**site.registry.get("token/" + expired.token), "expires": 1})
    wait_for(lambda: expired.request("GET", "/login").status == 401, "the frontend has the token's new record")
    cookie = site.admin.log_in("admin", PASSWORD).headers["Cookie"]
    forged = {"Cookie": cookie[:-8] + cookie[-8:][::-1].swapcase() + "x"}
    unchanged()
    for headers in {}, basic("admin", "wrong"), bearer("nonsense"), revoked.headers, expired.headers, forged:
        for api in at_both_ports(site, headers):
            for request in one_of_each_kind(site) if headers else protected(site):
                request.expect(api, 401)


def test_pages_of_other_origins(site, unchanged):
    sessions = site.admin.log_in("admin", PASSWORD), Api(site.user_address).log_in("ann@one.example", PASSWORD), site.admin
    unchanged()
    for api in sessions:
        for request in one_of_each_kind(site):
            request.expect(Api(api.address, {**api.headers, "Origin": "https://other.example"}), 403)


def test_an_ordinary_user(site, unchanged):
    session = Api(site.user_address).log_in("tom@two.example", PASSWORD)
    at_admin_port, at_user_port = at_both_ports(site, basic("tom@two.example", PASSWORD))
    unchanged()
    for request in requests(site, "admin", "domain_admin"):
        request.expect(at_admin_port, 403)
    for request in requests(site, "user"):
        request.expect(at_admin_port, 404, 405)
        request.expect_admitted(at_user_port)
        if "session" in request.ways:
            request.expect_admitted(session)
        else:
            request.expect(session, 403)


def test_administrators_at_the_users_port(site, unchanged):
    token = site.admin.with_token("all:write")
    unchanged()
    for request in requests(site, "user"):
        request.expect(Api(site.user_address, site.admin.headers), 401)
        request.expect(Api(site.user_address, token.headers), 403)
    for request in requests(site, "admin", "domain_admin"):
        request.expect(Api(site.user_address, token.headers), 404, 405)


def test_the_administrator_of_another_domain(site, unchanged):
    callers = site.two, site.admin.with_token("all:write", domain="two.example")
    unchanged()
    for api in callers:
        for request in requests(site, "admin"):
            request.expect(api, 403)
        for request in requests(site, "domain_admin"):
            if request.id in NEUTRAL_CHANGES:
                continue
            r = request.send(api)
            if r.status == 202:
                assert site.admin.wait(r.json)["state"] == "failed", request.id
            elif request.method == "GET" and r.status == 200:
                assert "items" in r.json and not re.search(r"(?<!new@)one\.example|fred", r.body.decode()), (request.id, r)
            else:
                assert r.status == 403 or (r.status == 404 and request.path.startswith(("/tokens/", "/jobs/"))), (request.id, r)


def test_the_administrator_of_this_domain(site, unchanged):
    unchanged()
    for request in requests(site, "admin"):
        request.expect(site.one, 403)
    for request in requests(site, "domain_admin"):
        if request.method == "GET":
            r = request.expect(site.one, 200)
            site.one.check("GET", request.path, r)
            assert not re.search(r"two\.example|fred", r.body.decode()), (request.id, r)
        else:
            request.expect_admitted(site.one)


def test_the_administrator_of_the_cluster(site, unchanged):
    session = site.admin.log_in("admin", PASSWORD)
    session.headers["Origin"] = "http://" + site.address
    unchanged()
    for request in requests(site, "admin", "domain_admin"):
        if request.method == "GET":
            site.admin.check("GET", request.path, request.expect(site.admin, 200, 404, 409, 422))
        if "session" not in request.ways:
            request.expect(session, 403)
    for request in one_of_each_kind(site):
        if request.role != "user" and "session" in request.ways:
            request.expect_admitted(session)


def test_tokens(site, unchanged):
    routes = requests(site, "admin", "domain_admin")
    subjects = {scope.partition(":")[0] for request in routes for scope in request.ways.get("token", ())}
    reader = site.admin.with_token("all:read")
    only = {subject: site.admin.with_token(subject + ":write") for subject in subjects}
    all_but = {subject: site.admin.with_token(*(other + ":write" for other in subjects - {subject})) for subject in subjects}
    unchanged()
    for request in routes:
        if "token" not in request.ways:
            request.expect(all_but["audit"], 403)
        for subject in (scope.partition(":")[0] for scope in request.ways.get("token", ())):
            request.expect(all_but[subject], 403)
            if request.method != "GET":
                request.expect_admitted(only[subject])
        if request.method != "GET":
            request.expect(reader, 404 if request.id == "cancelJob" else 403)  # it could stop only jobs of its own
        elif "token" in request.ways:
            request.expect_admitted(reader)


# The commands that no route names in x-command, with the operation that does their work.
COVERED = {
    "user passwd": "updateUser", "user set": "updateUser", "user disable": "updateUser", "user enable": "updateUser", "user rename": "updateUser",
    "user list": "listUsers", "user blocked": "listUsers", "sieve deactivate": "activateScript", "rule block": "setRule", "rule refuse": "setRule",
}
LOCAL = {
    "It is a daemon, or starts some": "backend, frontend, login, mupdate, mupdate etcd, demo, queue serve, host serve, queue serve-copies",
    "It gives orders to a service of this host": "queue hand-over, queue drop-damaged",
    "It runs a test cluster": "murder",
    "It needs no cluster": "help, config check, config convert, sieve run",
    "It writes the files of this host": "setup, setup install, setup invite, setup join, setup renew-due, setup separate, setup watch-address, user add, user del, archive new-key",
    "It works with the plan that only root can read": "host list, host add, host replace, host rename, host remove, host maintenance, host alone",
    "It changes what root installs on the hosts": "config set, config unset, config adopt, setup move, setup new-secrets",
    "It is a step of a restore, during which the API may have old accounts": "server trust",
    "It needs the key and the credentials of this host's member": "archive init, archive drop-holds, test-alert",
    "It works on the disks of this host's daemon": "backup, compact, dump, mailbox check, partition remove, rebuild, reindex, replace, restore, resync, "
    "verify, salvage list, salvage show, salvage apply, salvage discard, salvage take, mupdate convert",
    "It waits for this host's daemon": "wait spare, wait in-sync, wait ready",
    "It reads or writes the operator's files": "export, import, import-site, mupdate export, mupdate import",
    "It connects to a server that the operator names": "sieve audit, user compare",
    "It completes a restore, which has made all tokens expire": "adopt-storage",
    "It replaces the last step of an import": "user switch",
    "It moves a murder into the site, with steps at Cyrus in between": "cyrus admit, cyrus move, cyrus end",
    "It vouches for the clock of this host": "clock confirm",
    "It vouches for the files of the hosts": "config confirm",
    "It vouches for the software of the hosts": "crash retry",
    "It draws on a terminal": "top",
}


def test_every_command_has_a_route_or_is_local(site):
    listed = json.loads(subprocess.run([ROOST, "help", "--json"], capture_output=True, check=True).stdout)["commands"]
    names = {command["name"] for command in listed if command["name"]}
    local = {name for commands in LOCAL.values() for name in commands.split(", ")}
    routes = {operation["operationId"]: operation.get("x-command", "") for _, _, operation in operations(site.address)}
    routed = {max((name for name in names if (line + " ").startswith(name + " ")), key=len) for line in routes.values() if line}
    only_groups = {name for name in names if any(other.startswith(name + " ") for other in names)}
    assert set(COVERED.values()) <= set(routes) and local | set(COVERED) <= names
    assert routed & (local | set(COVERED)) == set()
    assert names - only_groups - routed - local - set(COVERED) == set()
