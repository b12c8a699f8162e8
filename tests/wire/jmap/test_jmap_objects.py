"""The standard methods (RFC 8620 section 5), with Sieve scripts as their objects; SieveScript (RFC 9661); Quota (RFC 9425)."""
import contextlib

import pytest

from jmap import CORE, MAIL, URN, message, reference, send_twice
from managesieve import ManageSieve
from roost import Raw, wait_for

QUOTA, SIEVE = URN + "quota", URN + "sieve"
KEEP, DISCARD = "keep;\r\n", "discard;\r\n"


@pytest.fixture
def sieve(user):
    session = ManageSieve(user.frontend.sieve, user.name)
    yield session
    session.close()


def script(user, name, text=KEEP):
    return {"name": name, "blobId": user.upload(text.encode(), "application/sieve")}


def create(user, *names):
    blob = user.upload(KEEP.encode())
    created = user.call("SieveScript/set", create={f"k{i}": {"name": name, "blobId": blob} for i, name in enumerate(names)})["created"]
    return [created[f"k{i}"]["id"] for i in range(len(names))]


def scripts(user):
    return {s["name"]: s for s in user.call("SieveScript/get")["list"]}


def state(user, type="SieveScript"):
    return user.call(type + "/get", ids=[])["state"]


def refusals(response):
    return {key: error["type"] for member in ("notCreated", "notUpdated", "notDestroyed") for key, error in (response[member] or {}).items()}


def apply_changes(ids, response):
    ids = [id for id in ids if id not in response["removed"]]
    for item in response["added"]:
        ids.insert(item["index"], item["id"])
    return ids


# ---- RFC 8620 ----

def test_get(user, new_user):
    """Section 5.1."""
    empty = state(user)
    a, b = create(user, "a", "b")
    foreign, = create(new_user(), "a")
    r = user.call("SieveScript/get", ids=[a, foreign, a, foreign, ""], properties=["name"])
    assert (r["list"], r["notFound"], r["accountId"]) == ([{"id": a, "name": "a"}], [foreign, ""], user.account)
    assert empty != r["state"] == state(user)
    assert [s["id"] for s in user.call("SieveScript/get", ids=None, properties=[])["list"]] == [a, b]
    assert user.call("SieveScript/get", ids=[])["list"] == []
    for bad in ({"properties": ["text"]}, {"properties": [1]}, {"properties": "name"}, {"ids": a}, {"ids": [1]}, {"idz": []}):
        assert user.error("SieveScript/get", bad) == "invalidArguments"
    limit = user.session()["capabilities"][CORE]["maxObjectsInGet"]
    assert user.error("SieveScript/get", ids=[f"x{i}" for i in range(limit + 1)]) == "requestTooLarge"


def test_get_without_ids_has_no_limit(user):
    """Each missing parent is a mailbox, so a few deep names exceed maxObjectsInGet."""
    for i in range(21):
        user.imap(f"CREATE {i}{'/x' * 200}")
    assert len(user.call("Mailbox/get", properties=[])["list"]) > user.session()["capabilities"][CORE]["maxObjectsInGet"]


def test_changes(user):
    """Section 5.2."""
    a, b = create(user, "a", "b")
    since = state(user)
    brief, c = create(user, "brief", "c")
    user.call("SieveScript/set", update={a: {"name": "A"}, c: {"name": "C"}}, destroy=[b, brief])
    r = user.call("SieveScript/changes", sinceState=since)
    assert (r["created"], r["updated"], r["destroyed"]) == ([c], [a], [b])
    assert (r["oldState"], r["newState"], r["hasMoreChanges"]) == (since, state(user), False) and "updatedProperties" not in r

    known, r = {a, b}, {"newState": since, "hasMoreChanges": True}
    while r["hasMoreChanges"]:
        r = user.call("SieveScript/changes", sinceState=r["newState"], maxChanges=1)
        assert len(r["created"] + r["updated"] + r["destroyed"]) <= 1 and set(r["updated"]) <= known
        known = (known | set(r["created"])) - set(r["destroyed"])
    assert known == {a, c}
    assert user.error("SieveScript/changes", sinceState=since, maxChanges=0) == "invalidArguments"
    assert user.error("SieveScript/changes", sinceState="unknown") == "cannotCalculateChanges"


def test_set_reports_what_the_client_does_not_know(user):
    """Section 5.3: states, server-set properties and defaults."""
    before = state(user)
    assert user.call("SieveScript/set") == {"accountId": user.account, "oldState": before, "newState": before, **dict.fromkeys(
        ("created", "updated", "destroyed", "notCreated", "notUpdated", "notDestroyed"))}
    r = user.call("SieveScript/set", ifInState=before, create={"k": script(user, "a")})
    a = scripts(user)["a"]
    assert r["created"] == {"k": {"id": a["id"], "blobId": a["blobId"], "isActive": False}}
    assert before == r["oldState"] != r["newState"] == state(user)
    assert user.error("SieveScript/set", ifInState=before, destroy=[a["id"]]) == "stateMismatch"
    assert user.call("SieveScript/set", update={a["id"]: {**a, "name": "b"}})["updated"] == {a["id"]: None}
    r = user.call("SieveScript/set", update={a["id"]: {"name": None}})
    assert r["updated"] == {a["id"]: {"name": next(iter(scripts(user)))}}


def test_set_continues_after_a_refusal(user):
    """Section 5.3: each SetError."""
    a, b, c, d = create(user, "a", "b", "c", "d")
    good = script(user, "e")
    r = user.call("SieveScript/set", create={"fixed": {**good, "id": "x", "isActive": True, "colour": 1}, "number": 1, "good": good},
                  update={a: {"name": "A", "isActive": True}, b: {"name/x": 1}, c: {"name": "C"}, d: {"colour": None}, "gone": {}, "#never": {}},
                  destroy=["missing", c, c])
    assert refusals(r) == {"fixed": "invalidProperties", "number": "invalidProperties", a: "invalidProperties", b: "invalidPatch", c: "willDestroy",
                           d: "invalidProperties", "gone": "notFound", "#never": "notFound", "missing": "notFound"}
    assert sorted(r["notCreated"]["fixed"]["properties"]) == ["colour", "id", "isActive"] and r["notUpdated"][a]["properties"] == ["isActive"]
    assert (list(r["created"]), r["updated"], r["destroyed"]) == (["good"], None, [c])
    assert list(scripts(user)) == ["a", "b", "d", "e"]


def test_set_rejects_bad_arguments_before_any_change(user):
    a, = create(user, "a")
    for bad in ({"create": []}, {"update": []}, {"destroy": [a, 1]}, {"destroy": [a, "a\0"]}, {"ifInState": 1}, {"delete": []}, {"onSuccessActivateScript": 1},
                {"onSuccessDeactivateScript": "yes"}):
        assert user.error("SieveScript/set", {"destroy": [a], **bad}) == "invalidArguments"
    limit = user.session()["capabilities"][CORE]["maxObjectsInSet"]
    assert user.error("SieveScript/set", destroy=[a], update={f"x{i}": {} for i in range(limit)}) == "requestTooLarge"
    (name, error, _), = user.responses(("SieveScript/set", {"update": {a: {"name": "b"}, "#k": {"name": "c"}}}), createdIds={"k": a})
    assert (name, error.get("type")) == ("error", "invalidArguments")
    assert list(scripts(user)) == ["a"]


def test_creation_ids(user):
    """Section 5.3: within a call and across calls; the most recent use of a creation id counts."""
    r = user.request(("SieveScript/set", {"create": {"k": script(user, "a"), "l": script(user, "b")}, "update": {"#l": {"name": "B"}}}),
                     ("SieveScript/set", {"destroy": ["#k"], "create": {"k": script(user, "c"), "m": {"blobId": "#never"}}}),
                     ("SieveScript/get", {"ids": ["#l"], "properties": ["name"]}), createdIds={})
    first, second, got = (arguments for _, arguments, _ in r["methodResponses"])
    assert list(first["updated"]) == [r["createdIds"]["l"]] and got["list"][0]["name"] == "B"
    assert second["destroyed"] == [second["created"]["k"]["id"]] == [r["createdIds"]["k"]]
    assert second["notCreated"]["m"]["properties"] == ["blobId"]
    assert list(scripts(user)) == ["B", "a"]


def test_references_decide_the_order(user):
    """Section 5.3, with mailboxes: parents are created first and destroyed last, and a cycle is refused."""
    parents = {"c": "#b", "b": "#a", "a": None, "x": "#y", "y": "#x", "self": "#self"}
    r = user.call("Mailbox/set", create={name: {"name": name, "parentId": parent} for name, parent in parents.items()})
    assert refusals(r) == dict.fromkeys(("x", "y", "self"), "invalidProperties")
    a, b, c = (r["created"][name]["id"] for name in "abc")
    assert [m["parentId"] for m in user.call("Mailbox/get", ids=[a, b, c])["list"]] == [None, a, b]
    assert user.call("Mailbox/set", destroy=[a, b, c])["destroyed"] == [c, b, a]


@pytest.mark.smoke
def test_a_resent_set_gives_the_first_answers(user, jmap_cluster):
    a, b, c = create(user, "a", "b", "c")
    user.call("SieveScript/set", onSuccessActivateScript=a)
    arguments = {"ifInState": state(user), "create": {"k": {"blobId": scripts(user)["c"]["blobId"]}, "brief": script(user, "brief")},
                 "update": {b: script(user, "B", DISCARD)}, "destroy": [c, "#brief"], "onSuccessActivateScript": "#k"}
    first, second = send_twice(jmap_cluster.members["backenda1"], user.name, user.account, "SieveScript/set", arguments)
    assert refusals(first) == {} and first["updated"][a] == second["updated"][a] == {"isActive": False}
    assert {**first, "oldState": None, "updated": set(first["updated"])} == {**second, "updated": set(second["updated"])}
    assert list(scripts(user)) == ["B", "a", first["created"]["k"]["name"]]

    arguments = {"update": {a: {"name": "A"}, b: {}}, "destroy": [b, "unknown"]}
    first, second = send_twice(jmap_cluster.members["backenda1"], user.name, user.account, "SieveScript/set", arguments)
    assert refusals(first) == {b: "willDestroy", "unknown": "notFound"} and {**first, "oldState": None} == second


def test_a_resent_update_may_quote_what_its_activation_has_changed(user, jmap_cluster):
    a, b = create(user, "a", "b")
    arguments = {"update": {a: scripts(user)["a"], b: {**scripts(user)["b"], "name": "B"}}, "onSuccessActivateScript": a}
    for r in send_twice(jmap_cluster.members["backenda1"], user.name, user.account, "SieveScript/set", arguments):
        assert refusals(r) == {} and r["updated"][a] == {"isActive": True}


def test_records_are_hidden_from_imap(user, jmap_cluster):
    identity, = user.call("Identity/get")["list"]
    assert refusals(user.call("Identity/set", update={identity["id"]: {"textSignature": "concealed"}})) == {}
    user.imap("RENAME INBOX Old")
    for mailbox in ("INBOX", "Old"):
        assert "concealed" not in str(user.imap(f"GETMETADATA (DEPTH infinity) {mailbox} (/private /shared)"))
    assert user.call("Identity/get")["list"][0]["textSignature"] == "concealed"
    with contextlib.closing(Raw(jmap_cluster.members["backenda1"].imap).login("admin")) as admin:
        assert "identities and push subscriptions: 1" in str(admin.cmd(f"XFERCHECK user/{user.name}"))


def test_query(user):
    """Section 5.5, and RFC 9661 section 2.5."""
    names = dict(zip(create(user, "b", "Ä", "C", "ab"), ("b", "Ä", "C", "ab")))
    ids = {name: id for id, name in names.items()}
    user.call("SieveScript/set", onSuccessActivateScript=ids["C"])
    by_name = [{"property": "name"}]

    def query(sort=by_name, **arguments):
        return " ".join(names[id] for id in user.call("SieveScript/query", sort=sort, **arguments)["ids"])

    assert query() == "ab Ä b C"
    assert query([{"property": "name", "collation": "i;octet"}]) == query(None) == "C ab b Ä"
    assert query([{"property": "name", "collation": "i;ascii-casemap", "isAscending": False}]) == "Ä C b ab"
    assert query([{"property": "isActive"}, *by_name]) == "ab Ä b C"
    assert query([{"property": "isActive", "isAscending": False}, *by_name]) == "C ab Ä b"
    assert query(filter={"name": "B"}) == "ab b" and query(filter={"name": "c", "isActive": False}) == ""
    assert query(filter={"operator": "NOT", "conditions": [{"name": "b"}, {"isActive": True}]}) == "Ä"
    assert query(position=-2) == "b C" and query(position=4) == "" and query(position=3, anchor=ids["b"], anchorOffset=-1, limit=2) == "Ä b"
    r = user.call("SieveScript/query", position=1, limit=1, calculateTotal=True)
    assert (r["position"], r["total"], r["canCalculateChanges"]) == (1, 4, True) and "limit" not in r
    r = user.call("SieveScript/query")
    assert r["limit"] == 10000 and "total" not in r
    for bad, error in (({"anchor": ids["b"], "filter": {"isActive": True}}, "anchorNotFound"), ({"limit": -1}, "invalidArguments"),
                       ({"sort": [{"property": "blobId"}]}, "unsupportedSort"), ({"filter": {"text": "x"}}, "unsupportedFilter"),
                       ({"filter": {"isActive": 1}}, "invalidArguments"), ({"filter": {"name": "x" * 1025}}, "unsupportedFilter")):
        assert user.error("SieveScript/query", bad) == error


def test_query_changes(user):
    """Section 5.6."""
    a, b, c, _ = create(user, "xa", "xb", "xc", "xd")
    query = {"sort": [{"property": "name"}], "filter": {"name": "x"}}
    old = user.call("SieveScript/query", query)
    user.call("SieveScript/set", create={"k": script(user, "x")}, update={a: {"name": "xz"}, b: {"name": "b"}}, destroy=[c])
    new = user.call("SieveScript/query", query)
    r = user.call("SieveScript/queryChanges", query, sinceQueryState=old["queryState"], calculateTotal=True, maxChanges=5, upToId=b)
    assert sorted(r["removed"]) == sorted([a, b, c]) and [item["index"] for item in r["added"]] == [0, 2]
    assert (apply_changes(old["ids"], r), r["total"]) == (new["ids"], 3) and old["queryState"] == r["oldQueryState"] != r["newQueryState"] == new["queryState"]
    r = user.call("SieveScript/queryChanges", query, sinceQueryState=new["queryState"])
    assert r["added"] == r["removed"] == [] and "total" not in r
    assert user.error("SieveScript/queryChanges", query, sinceQueryState=old["queryState"], maxChanges=4) == "tooManyChanges"
    assert user.error("SieveScript/queryChanges", query, sinceQueryState="unknown") == "cannotCalculateChanges"
    assert user.error("SieveScript/queryChanges", query) == "invalidArguments"


def test_query_changes_of_a_tree(user):
    """Section 5.6: a mailbox that has not changed moves with its parent."""
    r = user.call("Mailbox/set", create={"a": {"name": "a"}, "b": {"name": "b", "parentId": "#a"}, "c": {"name": "c"}})
    query = {"sort": [{"property": "name"}], "sortAsTree": True}
    old = user.call("Mailbox/query", query)
    user.call("Mailbox/set", update={r["created"]["a"]["id"]: {"name": "z"}})
    r = user.call("Mailbox/queryChanges", query, sinceQueryState=old["queryState"])
    assert apply_changes(old["ids"], r) == user.call("Mailbox/query", query)["ids"] != old["ids"]


# ---- RFC 9661 ----

def test_the_session_has_the_limits_of_managesieve(user, sieve):
    """Section 1.2.1."""
    session = user.session()
    offered = dict(line.strip('"').split('" "', 1) for line in sieve.capabilities if '" "' in line)
    limits = session["accounts"][user.account]["accountCapabilities"][SIEVE]
    assert session["capabilities"][SIEVE]["implementation"]
    assert sorted(limits["sieveExtensions"]) == sorted(offered["SIEVE"].split())
    assert limits["notificationMethods"] == offered["NOTIFY"].split()
    assert limits["externalLists"] == (offered["EXTLISTS"].split() if "EXTLISTS" in offered else None)
    assert [limits[name] for name in ("maxSizeScriptName", "maxSizeScript", "maxNumberScripts", "maxNumberRedirects")] == [399, 32768, 5, 10]


def test_both_protocols_have_the_same_scripts(user, sieve):
    """Sections 2.1 and 2.2."""
    sieve.put("a", KEEP, activate=True)
    a = scripts(user)["a"]
    assert a["isActive"] and user.download(a["blobId"]) == KEEP.encode()
    user.call("SieveScript/set", create={"k": {"name": "copy", "blobId": a["blobId"]}}, update={a["id"]: script(user, "b", DISCARD)})
    assert (sieve.names(), sieve.get("b"), sieve.get("copy")) == (['"b" ACTIVE', '"copy"'], DISCARD, KEEP)

    since = state(user)
    sieve.ok('RENAMESCRIPT "b" "c"')
    sieve.put("a", KEEP)
    second = scripts(user)["a"]["id"]
    r = user.call("SieveScript/changes", sinceState=since)
    assert (r["created"], r["updated"], r["destroyed"]) == ([second], [a["id"]], []) and scripts(user)["c"]["id"] == a["id"]
    sieve.ok('SETACTIVE ""')
    sieve.ok('DELETESCRIPT "c"')
    assert scripts(user)["a"]["id"] == second


def test_scripts_are_checked(user, jmap_cluster):
    """Sections 2.1, 2.2 and 2.4."""
    a, b = create(user, "a", "b")
    good = script(user, "c")
    bad = {"syntax": script(user, "c", "keep;\r\nkep;"), "empty": script(user, "c", ""), "require": script(user, "c", 'require "magic";'),
           "large": script(user, "c", "#" * 32769), "blob": {**good, "blobId": "Unone"}, "no-blob": {"name": "c"}, "taken": {**good, "name": "a"}}
    names = {f"n{i}": {**good, "name": name} for i, name in enumerate(("", "a\0", "a\n", "\x7f", "\x9f", "\u2028", "\u2029", "ä" * 200, 1))}
    r = user.call("SieveScript/set", create=bad | names, update={a: {**bad["syntax"]}, b: script(user, "a", DISCARD)})
    assert refusals(r) == {**dict.fromkeys(("syntax", "empty", "require", a), "invalidSieve"), "large": "tooLarge", "blob": "blobNotFound",
                           **dict.fromkeys(("no-blob", *names), "invalidProperties"), "taken": "alreadyExists", b: "alreadyExists"}
    assert "line 2" in r["notCreated"]["syntax"]["description"]
    assert r["notCreated"]["taken"]["existingId"] == r["notUpdated"][b]["existingId"] == a and r["oldState"] == r["newState"]

    r = user.call("SieveScript/set", create={f"k{i}": {"blobId": good["blobId"]} for i in range(4)})
    assert refusals(r) == {"k3": "overQuota"} and {made["name"] for made in r["created"].values()} == set(scripts(user)) - {"a", "b"}
    longer = script(user, "z", "#" * 2000)
    jmap_cluster.admin(f"SETQUOTA user/{user.name} (STORAGE 1)")
    assert refusals(user.call("SieveScript/set", update={a: longer})) == {a: "overQuota"} and "a" in scripts(user)


def test_a_script_from_blob_upload(user):
    """Sections 2.2 and 2.4.1."""
    a, = create(user, "a")
    *_, (_, got, _) = user.responses(("Blob/upload", {"create": {"B": {"data": [{"data:asText": DISCARD}]}}}),
                                     ("SieveScript/set", {"update": {a: {"blobId": "#B"}}}), ("SieveScript/get", {}),
                                     ("Blob/get", {"#ids": reference("2", "SieveScript/get", "/list/*/blobId")}))
    assert got["list"][0]["data:asText"] == DISCARD


def test_a_set_reads_a_limited_amount(user):
    """Section 5."""
    blob = user.upload(b"#" * 3_000_000)
    r = user.call("SieveScript/set", create={f"k{i}": {"blobId": blob} for i in range(8)})
    assert list(refusals(r).values()) == ["tooLarge"] * 6 + ["rateLimit"] * 2


def test_activation(user):
    """Section 2.4."""
    def active():
        return [name for name, s in scripts(user).items() if s["isActive"]]

    r = user.call("SieveScript/set", create={"k": script(user, "a")}, onSuccessActivateScript="#k")
    a = r["created"]["k"]["id"]
    assert r["created"]["k"]["isActive"] is True and r["updated"] is None and r["newState"] == state(user)
    b, = create(user, "b")
    for ignored in ({"onSuccessActivateScript": "unknown"}, {"onSuccessActivateScript": "#never"}, {"onSuccessDeactivateScript": False},
                    {"onSuccessActivateScript": b, "destroy": ["unknown"]}, {"onSuccessDeactivateScript": True, "destroy": [a]}):
        r = user.call("SieveScript/set", ignored)
        assert r["updated"] is None and active() == ["a"]
    assert refusals(r) == {a: "sieveIsActive"}

    before = state(user)
    r = user.call("SieveScript/set", update={b: script(user, "b", DISCARD)}, onSuccessActivateScript=b, onSuccessDeactivateScript=True)
    assert r["updated"] == {a: {"isActive": False}, b: {"isActive": True, "blobId": scripts(user)["b"]["blobId"]}} and r["oldState"] == before
    user.deliver()
    assert user.call("SieveScript/set", onSuccessDeactivateScript=True)["updated"] == {b: {"isActive": False}} and active() == []
    user.deliver()
    assert "(MESSAGES 1)" in user.imap("STATUS INBOX (MESSAGES)")[0]
    assert user.call("SieveScript/set", destroy=[a, b])["destroyed"] == [a, b]


def test_validate(user):
    """Section 2.6."""
    def error(blob):
        return user.call("SieveScript/validate", blobId=blob)["error"]

    assert error(user.upload(KEEP.encode())) is None
    assert [error(blob)["type"] for blob in (user.upload(b"kep;"), user.upload(b'# \xff\r\nkeep;'), "Unone")] == ["invalidSieve"] * 2 + ["blobNotFound"]
    assert user.error("SieveScript/validate") == "invalidArguments" and scripts(user) == {}


# ---- RFC 9425 ----

def quotas(user, **arguments):
    return {(q["name"], q["resourceType"], q["types"][0]): q for q in user.call("Quota/get", arguments)["list"]}


def test_quotas(user, jmap_cluster):
    """Sections 2.1, 4.1 and 4.2."""
    session = user.session()
    assert session["capabilities"][QUOTA] == session["accounts"][user.account]["accountCapabilities"][QUOTA] == {}
    assert quotas(user) == {}
    user.imap("CREATE B&APw-ro")
    jmap_cluster.admin(f"SETQUOTA user/{user.name} (STORAGE 100 MESSAGE 50 MAILBOX 10)")
    jmap_cluster.admin(f"SETQUOTA user/{user.name}/B&APw-ro (STORAGE {2 ** 63 - 1})")
    text = message()
    user.append(text)
    create(user, "a")
    found = quotas(user)
    assert {key: (q["used"], q["hardLimit"]) for key, q in found.items()} == {
        ("INBOX", "octets", "Email"): (len(text) + len(KEEP), 102400), ("INBOX", "count", "Email"): (1, 50), ("INBOX", "count", "Mailbox"): (1, 10),
        ("Büro", "octets", "Email"): (0, 2 ** 53 - 1)}
    storage = found["INBOX", "octets", "Email"]
    assert storage == {**storage, "scope": "account", "types": ["Email", "SieveScript"], "warnLimit": 92160, "softLimit": None, "description": None}

    def types(*using):
        return [q["types"] for q in user.responses(("Quota/get", {}), using=[CORE, QUOTA, *using])[0][1]["list"]]

    before = state(user, "Quota")
    assert types(SIEVE) == [["SieveScript"]] and types() == types(MAIL) == [["Email"], ["Email"], ["Mailbox"], ["Email"]]
    assert state(user, "Quota") == before


def test_quota_changes_and_queries(user, jmap_cluster):
    """Sections 4.3 to 4.5."""
    jmap_cluster.admin(f"SETQUOTA user/{user.name} (STORAGE 100 MESSAGE 50 MAILBOX 10)")
    octets, emails, mailboxes = user.call("Quota/query")["ids"]
    since = state(user, "Quota")
    user.append(), user.append()
    changes, got = user.responses(("Quota/changes", {"sinceState": since}), ("Quota/get", {
        "#ids": reference("0", "Quota/changes", "/updated"), "#properties": reference("0", "Quota/changes", "/updatedProperties")}))
    assert changes[1]["updatedProperties"] == ["used"] and len(got[1]["list"]) == 2 and {"id": emails, "used": 2} in got[1]["list"]

    by_use = [{"property": "name"}, {"property": "used"}]
    for condition, ids in (({}, [mailboxes, emails, octets]), ({"name": "box", "resourceType": "count", "type": "Email"}, [emails]),
                           ({"scope": "account", "type": "SieveScript"}, [octets]), ({"scope": "acc"}, []), ({"type": "Email\0"}, [])):
        assert user.call("Quota/query", filter=condition, sort=by_use)["ids"] == ids
    assert user.call("Quota/queryChanges", sort=by_use, sinceQueryState=since)["added"] == [{"id": emails, "index": 1}, {"id": octets, "index": 2}]

    jmap_cluster.admin(f"SETQUOTA user/{user.name} (STORAGE 200 MESSAGE 50)")
    r = user.call("Quota/changes", sinceState=changes[1]["newState"])
    assert (r["updated"], r["destroyed"], r["updatedProperties"]) == ([octets], [mailboxes], None)


def test_a_shared_account_shows_only_what_is_shared(user, new_user, jmap_cluster):
    """RFC 9425 section 8."""
    owner = new_user()
    for name in ("Open", "Closed"):
        owner.imap(f"CREATE {name}")
        jmap_cluster.admin(f"SETQUOTA user/{owner.name}/{name} (MESSAGE 5)")
    jmap_cluster.admin(f"SETQUOTA user/{owner.name} (MESSAGE 50)")
    create(owner, "a")
    owner.imap(f"SETACL Open {user.name} lr")
    wait_for(lambda: owner.account in user.session()["accounts"], "the account is shared")
    assert [name.rpartition("/")[2] for name, _, _ in quotas(user, accountId=owner.account)] == ["Open"]
    assert user.error("SieveScript/get", accountId=owner.account) == "accountNotSupportedByMethod"
