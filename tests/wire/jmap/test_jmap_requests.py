"""The Session resource, and requests as far as the frontend decides them (RFC 8620 sections 1 to 4)."""
import json
import re

from http_wire import Http2
from jmap import CORE, MAIL, URN, reference
from roost import metric, wait_for
from tools import roost

ECHO = {"using": [CORE], "methodCalls": [["Core/echo", {"a": 1}, "x"]]}
TREE = {"list": [{"id": "a", "ids": ["1", "2"], "deep": [{"n": 1}, {"n": 2}]}, {"id": "b", "ids": ["3"], "deep": []}],
        "a/b": 1, "m~n": 2, "": 3, "*": 4, "none": None}
PATHS = {
    "": TREE, "/list/0/id": "a", "/list/*/id": ["a", "b"], "/list/*/ids": ["1", "2", "3"], "/list/*/deep/*/n": [1, 2], "/list/1/deep/*/n": [],
    "/list/*/ids/0": ["1", "3"], "/a~1b": 1, "/m~0n": 2, "/": 3, "/*": 4, "/none": None}


def problem(response, status=400):
    assert (response.status, response.fields["content-type"]) == (status, "application/problem+json"), response
    body = json.loads(response.body)
    assert body["status"] == status and body["detail"]
    return body["type"].removeprefix(URN + "error:"), body.get("limit")


def test_session(user):
    """Sections 1.2 and 2, RFC 8621 sections 1.3 and 1.4, and RFC 9007 section 1.3."""
    r = user.http("GET", "/.well-known/jmap")
    s = json.loads(r.body)
    assert r.fields["content-type"] == "application/json" and "no-store" in r.fields["cache-control"]
    assert json.loads(user.http("GET", "/jmap/session").body)["state"] == s["state"]
    core = s["capabilities"][CORE]
    assert core.pop("collationAlgorithms") and core == {
        "maxSizeUpload": 4 << 20, "maxConcurrentUpload": 4, "maxSizeRequest": 10_000_000, "maxConcurrentRequests": 8, "maxCallsInRequest": 64,
        "maxObjectsInGet": 4096, "maxObjectsInSet": 500}
    (id, account), = s["accounts"].items()
    assert re.fullmatch("[0-9a-f]{32}", id) and set(s["primaryAccounts"].values()) == {id} and CORE not in s["primaryAccounts"]
    assert (s["username"], account["name"], account["isPersonal"], account["isReadOnly"]) == (user.name, user.name, True, False)
    assert set(s["primaryAccounts"]) <= set(account["accountCapabilities"]) & set(s["capabilities"])
    assert set(s["primaryAccounts"]) >= {MAIL, URN + "submission", URN + "vacationresponse", URN + "mdn"}
    mail = account["accountCapabilities"][MAIL]
    assert mail.pop("emailQuerySortOptions") and 0 < mail.pop("maxSizeAttachmentsPerEmail") < core["maxSizeUpload"]
    assert mail == {"maxMailboxesPerEmail": 100, "maxMailboxDepth": None, "maxSizeMailboxName": 255, "mayCreateTopLevelMailbox": True}
    submission = account["accountCapabilities"][URN + "submission"]
    assert submission["maxDelayedSend"] == 30 * 86400 and submission["submissionExtensions"]["FUTURERELEASE"][0] == str(30 * 86400)
    origin = f"http://127.0.0.1:{user.frontend.http}"
    assert s["apiUrl"] == origin + "/jmap/api" and s["uploadUrl"] == origin + "/jmap/upload/{accountId}"
    assert s["downloadUrl"] == origin + "/jmap/download/{accountId}/{blobId}/{name}?type={type}"
    assert s["eventSourceUrl"] == origin + "/jmap/eventsource?types={types}&closeafter={closeafter}&ping={ping}"
    behind_proxy = user.http("GET", "/jmap/session", fields={"Host": "mail.test", "X-Forwarded-Proto": "https"})
    assert json.loads(behind_proxy.body)["apiUrl"] == "https://mail.test/jmap/api"


def test_accounts_follow_rights(jmap_cluster, user, new_user):
    """Sections 1.6.2, 2 and 3.4: the state changes with the accounts, which may be on any server."""
    other = new_user("backendb")
    alone = user.session()["state"]
    other.imap("CREATE Work")
    other.imap(f"SETACL Work {user.name} l")
    assert user.session()["state"] == user.request()["sessionState"] == alone
    assert user.error("Mailbox/get", accountId=other.account) == "accountNotFound"

    other.imap(f"SETACL Work {user.name} lr")
    s = user.session()
    account = s["accounts"][other.account]
    assert (account["name"], account["isPersonal"], account["isReadOnly"]) == (other.name, False, True)
    assert MAIL in account["accountCapabilities"] and URN + "submission" not in account["accountCapabilities"]
    assert alone != s["state"] == user.request()["sessionState"]
    other.imap(f"SETACL Work {user.name} lrsi")
    assert not user.session()["accounts"][other.account]["isReadOnly"] and user.session()["state"] != s["state"]

    other.imap(f"SETACL INBOX {user.name} lrk")
    assert not user.session()["accounts"][other.account]["accountCapabilities"][MAIL]["mayCreateTopLevelMailbox"]

    other.imap(f"DELETEACL INBOX {user.name}")
    other.imap(f"DELETEACL Work {user.name}")
    assert user.session()["state"] == alone
    jmap_cluster.admin(f"CREATE team-{user.name}/below backendb")
    jmap_cluster.admin(f"SETACL team-{user.name}/below {user.name} lr")
    names = {a["name"]: id for id, a in user.session()["accounts"].items()}
    assert re.fullmatch("S[0-9a-f]{32}", names[f"Shared Folders/team-{user.name}"])
    jmap_cluster.admin(f"DELETE team-{user.name}/below")


def test_split_account(jmap_cluster, user):
    jmap_cluster.admin(f"CREATE user/{user.name}/Far backendb")
    (name, error, _), = user.responses(("Mailbox/get", {}))
    assert (name, error["type"]) == ("error", "serverFail") and "roost user gather" in error["description"]


def test_the_advice_for_a_split_tree_works(jmap_cluster, user):
    config = jmap_cluster.config
    for folder, server in ("Vertr&AOQ-ge", "backenda"), ("Vertr&AOQ-ge/S&APw-d", "backendb"):
        jmap_cluster.admin(f"CREATE {folder} {server}")
        jmap_cluster.admin(f"SETACL {folder} {user.name} lr")
    (account,) = set(user.session()["accounts"]) - {user.account}
    (_, error, _), = user.responses(("Mailbox/get", {"accountId": account}))
    assert 'move the folder "Verträge/Süd" to backenda with `roost user move --shared`' in error["description"]
    assert "Verträge is on backenda already" in roost("user", "move", "Verträge", "backenda", "--shared", "-C", config, status=1)
    assert "Verträge.Süd is on backenda" in roost("user", "move", "Verträge/Süd", "backenda", "--shared", "-C", config)
    assert len(user.call("Mailbox/get", accountId=account)["list"]) == 2
    roost("folder", "delete", "Verträge", "--recursive", "-C", config)


def test_echo_and_order(user):
    """Sections 3.3, 3.4, 3.6.2 and 4: an error does not end the request, and unknown members are ignored."""
    value = {"text": "Grüße \0 \"\\ 😀", "n": [-(2 ** 53 - 1), 0.5, True, None], "o": {}}
    calls = metric(user.frontend, "roost_frontend_jmap_calls_total")
    r = user.request(("Core/echo", value, "a"), ("Fake/get", {}, "\0ü"), ("Core/echo", {}, "a"), unknown=1)
    assert r["methodResponses"][::2] == [["Core/echo", value, "a"], ["Core/echo", {}, "a"]]
    assert r["methodResponses"][1][::2] == ["error", "\0ü"] and "createdIds" not in r
    assert metric(user.frontend, "roost_frontend_jmap_calls_total") == calls + 2
    assert user.request(createdIds={"k": "M1"})["createdIds"] == {"k": "M1"}


def test_method_errors(user):
    """Sections 1.8 and 3.6.2."""
    def error(method, arguments, using=(CORE, MAIL)):
        (name, result, _), = json.loads(user.post({"using": using, "methodCalls": [[method, arguments, ""]]}).body)["methodResponses"]
        assert name == "error" and result["description"]
        return result["type"]
    for method in ("Fake/get", "core/echo", "Core/echo\0", "", "Roost/download", "Quota/get"):
        assert error(method, {"accountId": user.account}) == "unknownMethod"
    assert error("Core/echo", {}, []) == error("Identity/get", {"accountId": user.account}, [CORE]) == "unknownMethod"
    assert error("Mailbox/get", {}) == error("Mailbox/get", {"accountId": 1}) == "invalidArguments"
    for id in ("", "nobody", user.account + "\0", user.account.upper() + "x"):
        assert error("Mailbox/get", {"accountId": id}) == "accountNotFound"


def test_request_errors(user):
    """Sections 1.5, 3.1 and 3.6.1."""
    nested = b'{"using":[],"methodCalls":[],"x":%s}'
    for body in (b"", b"text", b'{"using":[],"using":[],"methodCalls":[]}', nested % b'"\xff"', nested % b'"\\ud800"', nested % b"1" + b"x",
                 nested % (b"[" * 64 + b"]" * 64), b"[" * 100_000):
        assert problem(user.post(body)) == ("notJSON", None), body[:80]
    assert user.post(nested % (b"[" * 63 + b'"[\\"["' + b"]" * 63)).status == 200
    for type in ("text/plain", "application/jsonx", None):
        assert problem(user.http("POST", "/jmap/api", json.dumps(ECHO), {"Content-Type": type})) == ("notJSON", None)
    r = user.http("POST", "/jmap/api", json.dumps(ECHO), {"Content-Type": "Application/JSON; charset=utf-8"})
    assert (r.status, r.fields["content-type"]) == (200, "application/json")
    calls = ["x", [1], [["Core/echo", {}]], [["Core/echo", [], "x"]], [["Core/echo", {}, 1]], [[1, {}, "x"]], [["Core/echo", {}, "x", 1]]]
    for body in (5, [], {}, {"using": []}, {**ECHO, "using": [1]}, {**ECHO, "using": CORE}, {**ECHO, "createdIds": []}, {**ECHO, "createdIds": {"a": 1}},
                 {**ECHO, "createdIds": {"a b": "c"}}, *({**ECHO, "methodCalls": c} for c in calls)):
        assert problem(user.post(body)) == ("notRequest", None), body
    for uri in ("urn:example", URN, URN + "core mail", CORE + "\0"):
        assert problem(user.post({**ECHO, "using": [CORE, uri]})) == ("unknownCapability", None)
    r = user.http("GET", "/jmap/api")
    assert (r.status, r.fields["allow"]) == (405, "POST")


def test_request_limits(user):
    """Sections 2 and 3.6.1."""
    assert len(user.responses(*[("Core/echo", {})] * 64)) == 64
    assert problem(user.post({**ECHO, "methodCalls": ECHO["methodCalls"] * 65})) == ("limit", "maxCallsInRequest")
    assert problem(user.post({**ECHO, "x": [0] * 300_000})) == ("limit", "maxSizeRequest")
    assert user.post(json.dumps(ECHO).encode().ljust(2_000_000)).status == 200  # more than http_max_body
    too_long = user.http("POST", "/jmap/api", b"", {"Content-Type": "application/json", "Content-Length": 10_000_001})
    assert problem(too_long) == ("limit", "maxSizeRequest")


def test_a_call_may_be_larger_than_a_message(user):
    """Section 2: only maxSizeRequest applies."""
    assert user.error("Mailbox/get", unknown="x" * 4_200_000) == "invalidArguments"


def test_a_client_leaves_while_its_request_is_parsed(user):
    body = json.dumps({**ECHO, "x": [0] * 100_000})
    requests = metric(user.frontend, "roost_frontend_jmap_requests_total")
    with Http2(user.frontend.http) as c:
        stream = c.request("/jmap/api", ("authorization", user.authorization), ("content-type", "application/json"), method="POST", end=False)
        for at in range(0, len(body), 16_000):
            c.until(lambda: c.h2.local_flow_control_window(stream) >= 16_000)
            c.h2.send_data(stream, body[at:at + 16_000].encode())
        c.h2.end_stream(stream)
        c.s.sendall(c.h2.data_to_send())
        wait_for(lambda: metric(user.frontend, "roost_frontend_jmap_requests_total") > requests, "the request begins", pause=0.001)
    assert user.post(body.encode()).status == 200


def test_created_ids(user):
    """Sections 3.3, 3.4 and 5.3: later calls know the ids of the client and of earlier calls."""
    def create(key, parent):
        return "Mailbox/set", {"create": {key: {"name": key, "parentId": parent}}}
    given = user.call("Mailbox/set", create={"top": {"name": "top"}})["created"]["top"]["id"]
    r = user.request(create("a", "#given"), create("b", "#a"), createdIds={"given": given}, padding="x" * 100_000)
    made = {key: value["id"] for response in r["methodResponses"] for key, value in response[1]["created"].items()}
    assert r["createdIds"] == {"given": given, **made} and user.mailbox_id("top/a/b") == made["b"]


def test_references(user):
    """Section 3.7: the first response with the call's id counts."""
    calls = [("Core/echo", {"#value": reference("t", "Core/echo", path), "other": 1}) for path in PATHS]
    responses = user.responses(("Core/echo", TREE, "t"), ("Core/echo", {}, "t"), *calls)
    assert [r[1] for r in responses[2:]] == [{"value": value, "other": 1} for value in PATHS.values()]


def test_bad_references(user):
    """Section 3.7."""
    bad = [reference("t", "Core/echo", path) for path in ("list", "/missing", "/list/2", "/list/00", "/list/-", "/list/*/ids/1", "/m~n", "/m~", "/none/x", "/*/x")]
    bad += [reference("later", "Core/echo", ""), reference("t", "Email/get", ""), reference("e", "Fake/get", ""), {"resultOf": "t"}, None, "t"]
    responses = user.responses(("Core/echo", TREE, "t"), ("Fake/get", {}, "e"), *(("Core/echo", {"#v": r}) for r in bad),
                               ("Core/echo", {"v": 1, "#v": reference("t", "Core/echo", "")}, "later"))
    assert [r[1]["type"] for r in responses[2:]] == ["invalidResultReference"] * len(bad) + ["invalidArguments"]


def test_references_cannot_multiply(user):
    calls = [("Core/echo", {f"#{key}": reference(str(i), "Core/echo", "") for key in "abcdefgh"}) for i in range(30)]
    responses = user.responses(("Core/echo", {"text": "x" * 20_000}), *calls)
    assert [r[0] for r in responses[:4]] == ["Core/echo"] * 3 + ["error"] and "10 MB" in responses[3][1]["description"]
