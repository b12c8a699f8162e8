"""The routes for users, domains, aliases, groups, quotas, folders, rights, sessions and scripts."""
import contextlib
import json
import pathlib
import subprocess
import types

import pytest

import api_site
from api import Api, basic, segment
from api_site import can_log_in
from local import Lmtp
from registry import Registry
from relay import LaggingRegistry
from roost import PASSWORD, ROOST, Raw, scram_line, wait_for
from tools import roost, write_admin_config


@pytest.fixture(scope="module")
def site():
    site = api_site.start(users=("old", "older", "oldest", "filed@one.example"))
    yield site
    site.m.stop()


@pytest.fixture
def admin(site):
    return site.admin


def names(items, key="name"):
    return [item[key] for item in items]


def test_a_users_life(site, admin):
    user = admin.post("/users", {"name": "Uma@Example.ORG", "password": " pass wörd ", "display_name": "<b>Uma</b>", "quota": 1025})
    assert user == admin.get("/users/uma")
    assert {key: user[key] for key in ("name", "domain", "display_name", "state", "login", "quota", "used")} == {
        "name": "uma", "domain": "example.org", "display_name": "<b>Uma</b>", "state": "active", "login": "cluster", "quota": 2048, "used": 0}
    assert Lmtp(f"127.0.0.1:{site.front.lmtp}").deliver("a@far.example", ["uma@example.org"], b"Subject: first\r\n\r\n")[0][0] == 250
    assert Api(site.user_address, basic("uma", " pass wörd ")).get("/login")["name"] == "uma"
    admin.refused(409, "POST", "/users", {"name": "UMA", "password": "other-password"})
    changed = admin.patch("/users/uma", {"password": "second-password", "display_name": None, "quota": "2G", "name": "una"})
    assert changed == {**user, "name": "una", "display_name": None, "quota": 2 << 30, "used": changed["used"]}
    assert can_log_in(site, "una", "second-password") and not can_log_in(site, "uma", "second-password")
    session = Raw(site.front.imap).login("una", "second-password")
    assert [admin.get("/users/una/usage")[key] for key in ("sessions", "messages")] == [1, 1]
    assert admin.patch("/users/una", {"disabled": True})["disabled"] and not can_log_in(site, "una", "second-password")
    assert session.line().startswith("* BYE") and names(admin.items("/users", blocked=True)) == ["una"]
    admin.patch("/users/una", {"disabled": False, "password_hash": scram_line("", "third-password").strip()[1:]})
    assert can_log_in(site, "una", "third-password")
    admin.delete("/users/una")
    assert not can_log_in(site, "una", "third-password")
    for method in "GET", "PATCH", "DELETE":
        admin.refused(404, method, "/users/una")
    again = admin.post("/users", {"name": "una"})
    assert again["id"] != user["id"] and again["login"] is None and not can_log_in(site, "una", "third-password")
    admin.post("/users/una/purge")
    admin.refused(404, "GET", "/users/una")


def test_a_rename_or_deletion_has_reached_a_slow_frontend_when_it_ends(site, admin):
    config = f"{site.m.dir}/slow-admin.conf"
    write_admin_config(config, site.m.mupdate_port, **site.m.keys_of("commands"))
    admin.post("/users", {"name": "slow1", "password": PASSWORD})
    with contextlib.closing(LaggingRegistry(site.m.mupdate_port)) as directory:
        slow = types.SimpleNamespace(front=site.m.add_frontend({**api_site.DOMAINS, "mupdate_port": directory.port}, web=True))
        try:
            api = Api(f"127.0.0.1:{slow.front.api}", basic("admin", PASSWORD))
            wait_for(lambda: api.request("PATCH", "/users/slow1", {"display_name": "Slow"}).status == 200, "the frontend's accounts are current")
            directory.is_lagging = True
            assert api.patch("/users/slow1", {"name": "slow2"})["name"] == "slow2"
            roost("user", "rename", "slow2", "slow3", "-C", config)
            assert api.get("/users/slow3")["display_name"] == "Slow" and not can_log_in(slow, "slow2", PASSWORD)
            roost("user", "delete", "slow3", "-C", config)
            # The relay may hold the answer to the barrier, too. The name is then missing from a copy that may be old.
            response = api.request("GET", "/users/slow3")
            assert response.status == (503 if "Roost-Warning" in response.headers else 404), response
            assert not can_log_in(slow, "slow3", PASSWORD)
        finally:
            directory.is_lagging = False
            site.m.frontends.pop().stop()


BAD_VALUES = [
    (422, {"name": ""}), (422, {"name": "a^b"}), (422, {"name": "a@b@one.example"}), (422, {"name": "anyone"}), (422, {"name": "-x"}),
    (422, {"name": "x" * 1000}), (422, {"name": "a+b"}), (409, {"name": "BackendA"}), (422, {"password": ""}), (422, {"password_hash": "nonsense"}),
    (422, {"password_hash": "$2y$20$" + "a" * 53}), (422, {"password": "d4" * 16}),
    (422, {"quota": 0}), (422, {"quota": -5}), (422, {"quota": 2**63 - 1}), (422, {"quota": "5"}), (422, {"display_name": "x" * 300}),
    (403, {"name": "Admin@example.org"}), (403, {"name": "frontend"}), (409, {"name": "info@one.example"}), (409, {"name": "oldest"}),
    (409, {"name": "ann@ONE.example"})]


def test_bad_values_change_nothing(site, admin):
    before = admin.items("/users")
    for status, body in BAD_VALUES:
        rest = {"display_name": "Changed", **({} if "password_hash" in body else {"password": "changed-password"})}
        admin.refused(status, "POST", "/users", {"name": "fresh", **rest, **body})
        assert "changed:" not in admin.refused(status, "PATCH", "/users/fred", {**rest, **body})
    assert admin.items("/users") == before and can_log_in(site, "fred", PASSWORD)


def test_logins_in_users_file_follow_without_a_change_of_the_file(site, admin):
    content = pathlib.Path(site.m.users).read_bytes()
    for name in "old", "older":
        admin.post("/users", {"name": name})
    admin.patch("/users/old", {"name": "young"})
    admin.delete("/users/older")
    assert [can_log_in(site, name, PASSWORD) for name in ("old", "young", "older", "oldest")] == [False, True, False, True]
    admin.post("/users", {"name": "older", "password": "its own password"})
    assert can_log_in(site, "older", "its own password") and not can_log_in(site, "older", PASSWORD)
    assert pathlib.Path(site.m.users).read_bytes() == content


def test_many_users_are_created_listed_and_searched(site, admin):
    admin.post("/domains", {"name": "bücher.example"})
    users = [{"name": f"u{n:02}@bücher.example", "display_name": f'Çelik "{n}", Jörg\\'} for n in range(12)]
    users[3].update(password="password, 3", quota="1M")
    job = admin.wait(admin.request("POST", "/user-imports", {"users": [*users, {"name": "bad", "quota": 0}]}).json)
    assert job["state"] == "failed" and "users[12]" in json.dumps(job) and admin.items("/users", q="u00") == []
    assert admin.post("/user-imports", {"users": [*users, {"name": "fred", "password": "other-password"}]}) == {"created": 12, "existed": 1}
    assert can_log_in(site, "u03@xn--bcher-kva.example", "password, 3") and can_log_in(site, "fred", PASSWORD)
    entries = admin.items("/audit", q="importUsers")
    assert "password, 3" not in json.dumps(entries) and entries[0]["input"] == {"users": [*names(users), "fred"]}
    spelled = [f"u{n:02}@xn--bcher-kva.example" for n in range(12)]
    for query in {"domain": "BÜCHER.example"}, {"q": "çELIK"}, {"q": "JÖRG\\"}, {"q": "@XN--"}:
        assert names(admin.items("/users", limit=2 if "domain" in query else 100, **query)) == spelled
    assert names(admin.items("/users", q='"11"')) == spelled[11:] and admin.items("/users", q="state") == []
    assert "fred" in names(admin.items("/users", domain="example.org")) and admin.get("/users", domain="bücher.example", limit=12)["next"] is None
    done = subprocess.run([ROOST, "user", "search", "jörg", "--json", "-C", site.m.config], capture_output=True, check=True)
    assert names(json.loads(done.stdout)["users"]) == spelled


@pytest.mark.parametrize("name", [" filed@one.example", "\u00a0deputy@one.example", "New@one.example", "info@one.example"])
def test_an_import_names_the_user_whom_it_refuses(site, name):
    job = site.one.wait(site.one.request("POST", "/user-imports", {"users": [{"name": "new@one.example"}, {"name": name, "password": "mine-password"}]}).json)
    assert job["error"].startswith("users[1]: ") and site.one.items("/users", q="new@") == []


def test_a_domain_that_is_created_again_has_no_earlier_changes(site, admin):
    def appoint():
        admin.post("/domains", {"name": "reused.example"})
        admin.post("/users", {"name": "boss@reused.example", "password": PASSWORD})
        admin.put("/domains/reused.example/admins/boss@reused.example")
        return Api(admin.address, basic("boss@reused.example", PASSWORD))

    boss = appoint()
    job = boss.wait(boss.request("POST", "/user-imports", {"users": [{"name": "client@reused.example"}]}).json)
    assert names(boss.items("/audit"), "id") == names(boss.items("/jobs"), "id") == [job["id"]]
    for name in "client", "boss":
        admin.delete(f"/users/{name}@reused.example")
    admin.delete("/domains/reused.example")
    boss = appoint()
    assert boss.items("/audit") == boss.items("/jobs") == []
    boss.refused(404, "GET", "/jobs/" + job["id"])
    assert admin.get("/jobs/" + job["id"])["state"] == "succeeded"


def test_a_retry_accepts_the_work_of_an_attempt_that_has_failed(site, admin):
    registry = Registry(site.m)

    def attempt(method, path, body=None):
        """The audit log then says that it has failed."""
        r = admin.request(method, path, body, {"Idempotency-Key": f"{method} {path}"})
        key = f"audit/a/{registry.get('audit/a')['last']:05}"
        registry.put(key, {**registry.get(key), "state": "failed", "status": 503})
        assert "Idempotent-Replayed" not in r.headers
        return r.status, r.json

    user = {"name": "twice@again.example", "password": "first-password"}
    for request in [("POST", "/domains", {"name": "again.example"}), ("POST", "/users", user), ("POST", "/folders", {"name": "Again@again.example"}),
                    ("POST", "/aliases", {"address": "a@again.example", "targets": [user["name"]]}),
                    ("POST", "/groups", {"name": "g@again.example", "members": [user["name"]]}),
                    ("PATCH", "/users/twice@again.example", {"name": "renamed@again.example"}), ("DELETE", "/users/renamed@again.example")]:
        first = attempt(*request)
        assert first[0] < 300 and attempt(*request) == first, request
    admin.post("/users", {**user, "password": "somebody else's"})
    assert attempt("POST", "/users", user)[0] == 409
    registry.close()


def test_errors_name_inputs_instead_of_options(site, admin):
    path = "/folders/Sales@one.example/rights/nobody@one.example"
    assert admin.refused(422, "PUT", path, {"rights": "read"}).endswith("; `force` accepts any name")
    assert site.one.refused(422, "PUT", path, {"rights": "read"}) == "there is no user nobody@one.example; a group is written group:NAME"
    assert site.one.refused(409, "POST", "/users", {"name": "info@one.example"}) == "info@one.example is an alias"
    assert "local@domain" in site.one.refused(422, "POST", "/aliases/info@one.example/targets", {"forwards": ["x"]})


def test_no_folder_can_be_above_the_users_of_a_domain(site):
    site.one.refused(422, "POST", "/folders", {"name": "user@one.example"})
    site.one.refused(422, "PATCH", "/folders/Sales@one.example", {"name": "user@one.example"})


def test_logins_are_imported(site, admin):
    counts = admin.post("/login-imports", {"text": "dove:{PLAIN}cot\nadmin:{PLAIN}mine\n"})
    assert (counts["imported"], counts["privileged"]) == (1, 1) and can_log_in(site, "dove", "cot") and not can_log_in(site, "admin", "mine")
    assert admin.get("/users/dove")["state"] == "empty"
    admin.refused(409, "GET", "/users/dove/quota")
    admin.refused(409, "POST", "/users", {"name": "dove", "password": "other-password"})
    admin.delete("/users/dove")
    assert not can_log_in(site, "dove", "cot")
    assert admin.post("/login-confirmations") == {"confirmed": 0, "disabled": 0}


def test_application_passwords(site, admin):
    path = "/users/fred/app-passwords"
    password = admin.post(path, {"name": "my phone", "protocols": ["smtp", "imap"]})["password"]
    assert can_log_in(site, "fred", password) and [(p["name"], p["protocols"]) for p in admin.items(path)] == [("my phone", ["imap", "smtp"])]
    admin.refused(409, "POST", path, {"name": "my phone"})
    admin.refused(422, "POST", path, {"name": "none", "protocols": []})
    admin.delete(path + "/my%20phone")
    admin.refused(404, "DELETE", path + "/my%20phone")
    assert not can_log_in(site, "fred", password)


def test_domains(admin):
    domain = admin.post("/domains", {"name": "Drei.Example", "user_quota": "1M", "server": "backendb"})
    assert domain == {"name": "drei.example", "default": False, "quota": None, "used": None, "user_quota": 1 << 20, "server": "backendb", "admins": [],
                      "address_book": False, "has_postmaster": False, "state": "active", "users": None, "max_users": None, "aliases": None, "max_aliases": None,
                      "trash_expire_days": None, "junk_expire_days": None}
    admin.refused(409, "POST", "/domains", {"name": "drei.example"})
    admin.refused(422, "POST", "/domains", {"name": "no domain"})
    user = admin.post("/users", {"name": "fred@drei.example"})
    assert (user["quota"], user["server"]) == (1 << 20, "backendb")
    admin.refused(422, "PUT", "/domains/drei.example/admins/fred")
    assert admin.put("/domains/drei.example/admins/fred@drei.example")["admins"] == ["fred@drei.example"]
    admin.delete("/domains/drei.example/admins/fred@drei.example")
    admin.refused(404, "DELETE", "/domains/drei.example/admins/fred@drei.example")
    changed = admin.patch("/domains/drei.example", {"quota": 4096, "user_quota": None, "server": None})
    assert changed == {**domain, "quota": 4096, "used": 0, "user_quota": None, "server": None} == admin.items("/domains", q="DREI")[0]
    admin.refused(409, "DELETE", "/domains/drei.example")
    admin.delete("/users/fred@drei.example", purge=True)
    assert "default" in admin.refused(422, "POST", "/tokens", {"name": "x", "scopes": ["all:write"], "domain": "example.org"})
    customer = admin.with_token("all:write", domain="drei.example")
    for days in 0, -1, 3651, 1.5, "30", "default":
        customer.refused(422, "PATCH", "/domains/drei.example", {"trash_expire_days": days})
    customer.refused(403, "PATCH", "/domains/example.org", {"trash_expire_days": 1})
    expiry = {"trash_expire_days": 3650, "junk_expire_days": "never"}
    assert customer.patch("/domains/drei.example", expiry).items() >= expiry.items()
    assert customer.patch("/domains/drei.example", {"trash_expire_days": None}).items() >= {**expiry, "trash_expire_days": None}.items()
    admin.delete("/domains/drei.example")
    customer.refused(401, "POST", "/users", {"name": "back@drei.example"})
    assert "drei.example" not in names(admin.items("/domains", limit=1))


def test_aliases(site, admin):
    alias = admin.post("/aliases", {"address": "All@one.example", "targets": ["fred", "info@one.example", "x@far.example"], "folders": ["Sales@one.example"]})
    assert [(t["kind"], t["target"]) for t in alias["targets"]] == [("user", "fred"), ("folder", "Sales@one.example"), ("alias", "info@one.example"),
                                                                    ("forward", "x@far.example")]
    assert site.one.get("/aliases/all@one.example")["targets"][0] == {"kind": "user", "target": None, "deleted": False}
    assert admin.items("/aliases", user="fred") == [alias] and admin.get("/users/fred")["aliases"] == ["all@one.example"]
    assert names(admin.items("/aliases", domain="one.example", limit=1), "address") == ["all@one.example", "info@one.example"]
    for status, body in (409, {"address": "all@one.example"}), (409, {"address": "ann@one.example"}), (422, {"targets": []}), (422, {"targets": ["no"]}):
        admin.refused(status, "POST", "/aliases", {"address": "new@one.example", "targets": ["fred"], **body})
    assert "loop" in admin.refused(422, "POST", "/aliases/info@one.example/targets", {"targets": ["all@one.example"]})
    admin.delete("/aliases/all@one.example/targets/Sales@one.example", folder=True)
    admin.delete("/aliases/all@one.example/targets/fred")
    admin.refused(404, "DELETE", "/aliases/all@one.example/targets/fred")
    assert admin.get("/aliases/all@one.example")["targets"] == alias["targets"][2:]
    admin.delete("/aliases/all@one.example")
    admin.refused(404, "GET", "/aliases/all@one.example")


def test_groups_folders_rights_and_quotas(site):
    one, folder = site.one, "/folders/" + segment("Pläne/2027@one.example")
    assert one.post("/groups", {"name": "Team@one.example"}) == {"name": "team@one.example", "members": 0}
    one.refused(409, "POST", "/groups", {"name": "team@one.example"})
    one.refused(422, "POST", "/groups/team@one.example/members", {"members": ["nobody@one.example"]})
    assert one.post("/groups/team@one.example/members", {"members": ["ann@one.example", "deputy@one.example"]})["members"] == 2
    one.post("/folders", {"name": "Plans@one.example"})
    one.refused(409, "PATCH", "/folders/Plans@one.example", {"name": "Sales@one.example"})
    assert one.patch("/folders/Plans@one.example", {"name": "Pläne/2027@one.example"}) == one.get(folder)
    assert names(one.items("/folders")) == ["Pläne/2027@one.example", "Sales@one.example"]
    assert "user/ann@one.example" in names(one.items("/folders", user="ann@one.example"))
    one.put(folder + "/rights/group:team@one.example", {"rights": "write"})
    one.put(folder + "/rights/-ann@one.example", {"rights": "lrw"})
    one.refused(422, "PUT", folder + "/rights/anyone", {"rights": "edit"})
    assert [(e["identifier"], e["preset"]) for e in one.items(folder + "/rights")] == [("-ann@one.example", None), ("group:team@one.example", "write")]
    one.delete(folder + "/rights/-ann@one.example")
    one.refused(404, "DELETE", folder + "/rights/-ann@one.example")
    assert one.get("/groups/team@one.example")["folders"] == ["Pläne/2027@one.example"]
    one.delete("/groups/team@one.example/members/" + one.items("/groups/team@one.example/members")[0]["id"])
    one.refused(404, "DELETE", "/groups/team@one.example/members/ann@one.example")
    one.delete("/groups/team@one.example")
    one.refused(409, "POST", "/groups", {"name": "team@one.example"})
    quota = one.patch(folder + "/quota", {"quota": "1M", "max_messages": 5})
    assert (quota["quota"], quota["used"], quota["max_messages"], quota["max_folders"]) == (1 << 20, 0, 5, None) and quota == one.get(folder + "/quota")
    one.refused(422, "PATCH", folder + "/quota", {"max_folders": 0})
    assert names(one.items("/quotas")) == ["@one.example", "Pläne/2027@one.example", "ann@one.example"]
    one.delete(folder + "/quota")
    assert one.get(folder + "/quota")["quota"] is None
    one.delete(folder)
    one.refused(404, "GET", folder + "/rights")


def test_sessions(site, admin):
    ann, tom = (Raw(site.front.imap).login(name) for name in ("ann@one.example", "tom@two.example"))
    assert [(s["user"], s["protocol"]) for s in site.two.items("/sessions")] == [("tom@two.example", "imap")]
    assert names(site.two.delete("/users/tom@two.example/sessions")["ended"], "user") == ["tom@two.example"]
    assert tom.line().startswith("* BYE") and ann.cmd("LOGOUT")[1].startswith("OK")


def test_scripts(admin):
    path, text = "/users/fred/scripts/" + segment("mein Filter ü"), 'require "fileinto";\r\nfileinto "Ü";\n'
    script = admin.put(path, {"text": text, "active": True})
    assert script == {"name": "mein Filter ü", "active": True, "bytes": len(text.encode()), "problem": None} and admin.get(path) == {**script, "text": text}
    assert not admin.put("/users/fred/scripts/other", {"text": "keep;", "active": False})["active"] and admin.get(path)["active"]
    assert "line 1" in admin.refused(422, "PUT", path, {"text": "nonsense;"})
    assert admin.post("/script-checks", {"text": "nonsense;"})["problem"].startswith("line 1") and admin.post("/script-checks", {"text": text})["valid"]
    admin.refused(409, "DELETE", path)
    assert not admin.patch(path, {"active": False})["active"]
    admin.delete(path)
    admin.refused(404, "PATCH", path, {"active": True})
    admin.put("/users/fred/scripts/other", {"text": 'require "include"; include "missing";', "active": True})
    assert names(wait_for(lambda: admin.items("/script-failures"), "the server has checked the script"), "user") == ["fred"]
    assert "missing" in admin.items("/users/fred/scripts")[0]["problem"]


@pytest.mark.parametrize("method, path, body", [
    *(("POST", "/users", {"name": name}) for name in ("new", "new@example.org", "new@two.example", "new@one.example.two.example", "admin", "@")),
    ("POST", "/users", {"name": "new@one.example", "server": "backendb"}),
    ("GET", "/users/tom@TWO.example", None), ("GET", "/users/missing@two.example", None), ("GET", "/users?domain=two.example", None),
    ("PATCH", "/users/ann@one.example", {"name": "ann@two.example"}), ("PATCH", "/users/ann@one.example", {"name": "ann"}),
    *(("PATCH", "/users/Deputy@one.example", body) for body in ({"password": "mine-password"}, {"disabled": True}, {"name": "x@one.example"}, {"held": False})),
    ("DELETE", "/users/deputy@one.example", None), ("POST", "/users/deputy@one.example/app-passwords", {"name": "mine"}),
    ("PATCH", "/domains/one.example", {"quota": None}), ("PUT", "/domains/one.example/admins/ann@one.example", None),
    *(("POST", "/aliases", {"address": address, "targets": ["ann@one.example"]}) for address in ("postmaster", "@two.example", "x@example.org")),
    ("POST", "/aliases/info@one.example/targets", {"targets": ["fred"]}), ("POST", "/aliases/info@one.example/targets", {"folders": ["Shared"]}),
    ("POST", "/groups", {"name": "staff"}), ("POST", "/groups", {"name": "x@one.example", "keep_rights": True}),
    ("POST", "/groups/staff@one.example/members", {"members": ["tom@two.example"]}),
    *(("POST", "/folders", {"name": name}) for name in ("Shared", "user/fred/x", "user/tom/x@two.example", "x@one.example@example.org")),
    ("PATCH", "/folders/Sales@one.example", {"name": "Sales@two.example"}), ("GET", "/folders/user%2Ffred/rights", None),
    *(("PUT", "/folders/Sales@one.example/rights/" + who, {"rights": "read"}) for who in ("fred", "-tom@two.example", "group:staff"))])
def test_a_domains_administrator_is_refused(site, method, path, body):
    site.one.refused(403, method, path, body)


def test_a_domains_administrator_learns_nothing_about_other_domains(site):
    alias = site.one.post("/aliases", {"address": "@one.example", "targets": ["tom@two.example", "missing@two.example"]})
    assert [(t["kind"], t["target"]) for t in alias["targets"]] == [("forward", "tom@two.example"), ("forward", "missing@two.example")]
    site.one.delete("/aliases/@one.example")
    site.admin.post("/aliases", {"address": "secret@two.example", "folders": ["Sales@one.example"]})
    assert "secret" in site.admin.refused(409, "DELETE", "/folders/Sales@one.example")
    assert "secret" not in site.one.refused(409, "DELETE", "/folders/Sales@one.example")
    assert site.one.items("/users", q="tom") == [] and names(site.one.items("/domains")) == ["one.example"]
    site.one.refused(409, "POST", "/users", {"name": "filed@one.example", "password": "mine-password"})


def test_a_session_or_token_cannot_become_a_password_of_an_administrator(site, admin):
    site.one.log_in("boss@one.example", PASSWORD).refused(403, "PATCH", "/users/boss@one.example", {"password": "mine-password"})
    site.one.with_token("all:write").refused(403, "POST", "/users/boss@one.example/app-passwords", {"name": "mine"})
    site.one.patch("/users/boss@one.example", {"password": PASSWORD})
    token = admin.with_token("users:write", "domains:write")
    for method, path, body in [("PATCH", "/users/boss@one.example", {"password": "mine-password"}), ("PUT", "/domains/one.example/admins/ann@one.example", None),
                               ("PATCH", "/users/boss@one.example", {"name": "boss"}),
                               ("PATCH", "/users/fred", {"quota": None}), ("PATCH", "/domains/one.example", {"quota": None})]:
        assert "scope" in token.refused(403, method, path, body)
    assert "scope" in json.dumps(token.wait(token.request("POST", "/login-imports").json)["error"])
    token.patch("/users/fred", {"password": PASSWORD})
    admin.with_token("all:write").patch("/users/boss@one.example", {"password": PASSWORD})


def test_users_of_a_server_that_is_down(site, admin):
    admin.post("/users", {"name": "away", "password": "first-password", "server": "backendb"})
    member = site.m.members["backendb1"]
    member.stop()
    wait_for(lambda: "problem" in admin.get("/users/away"), "the server is down")
    assert "quota" not in admin.patch("/users/away", {"password": "second-password"})
    assert admin.refused(503, "PATCH", "/users/away", {"disabled": True, "quota": "1G", "password": "third-password"}).startswith("changed: disabled; failed: quota")
    assert admin.post("/users", {"name": "late", "password": "pw-password", "server": "backendb"})["state"] == "new"
    member.start()
    wait_for(lambda: admin.get("/users/late")["state"] == "active", "the server has created the INBOX")
    admin.patch("/users/away", {"disabled": False})
    assert can_log_in(site, "away", "second-password")


def test_commands_mention_the_application_passwords_that_remain(site):
    def outputs():
        return site.m.roost("user", "passwd", "devices", text="another password\n"), site.m.roost("user", "show", "devices")
    site.admin.post("/users", {"name": "devices", "password": PASSWORD})
    assert "app-password" not in "".join(outputs())
    for name in "phone", "tablet":
        site.admin.post("/users/devices/app-passwords", {"name": name})
    changed, shown = outputs()
    assert "remain valid: 2" in changed and "application passwords: 2" in shown
    assert site.m.json("user", "show", "devices")["app_passwords"] == 2
