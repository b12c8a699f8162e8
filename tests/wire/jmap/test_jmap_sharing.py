"""Principals, shareWith and ShareNotifications (RFC 9670), with IMAP's ACLs beside them."""
import pytest

from jmap import URN, USING, Client, JmapCluster, send_twice
from roost import PASSWORD, reload, scram_line, wait_for
from tools import roost

SHARE = URN + "mail:share"
NONE = dict.fromkeys("mayReadItems mayAddItems mayRemoveItems maySetSeen maySetKeywords mayCreateChild mayRename mayDelete maySubmit mayShare".split(), False)
READ = {**NONE, "mayReadItems": True, "maySetSeen": True}


def call(user, method, **arguments):
    name, result, _ = user.responses((method, arguments), using=[*USING, SHARE])[0]
    assert name == method, result
    return result


def mailbox(user, id, **arguments):
    return call(user, "Mailbox/get", ids=[id], **arguments)["list"][0]


def share(user, id, patch, **arguments):
    """The type of the SetError, or None."""
    return ((call(user, "Mailbox/set", update={id: patch}, **arguments)["notUpdated"] or {}).get(id) or {}).get("type")


def acl(user, name):
    words = user.imap(f"GETACL {name}")[0].replace('"', "").split()[3:]
    return {who: rights.replace("c", "").replace("d", "") for who, rights in zip(words[::2], words[1::2]) if who != user.name}


def find(user, **condition):
    return user.call("Principal/query", filter=condition)["ids"]


def names(user, ids):
    return [p["name"] for p in user.call("Principal/get", ids=ids, properties=["name"])["list"]]


def notifications(user, count):
    wait_for(lambda: len(user.call("ShareNotification/get")["list"]) == count, "the notifications have reached the user's server")
    return user.call("ShareNotification/get")["list"]


def administer(cluster, *words):
    roost(*words, "-C", cluster.config)


@pytest.fixture
def other(new_user):
    """A user on the other server."""
    return new_user("backendb")


def test_the_session_and_principals(user, other):
    """1.5, 2: the capabilities, the properties of a Principal, and its accounts."""
    session = user.session()
    own = session["accounts"][user.account]["accountCapabilities"]
    me = own[URN + "principals"]["currentUserPrincipalId"]
    assert session["capabilities"][URN + "principals"] == session["capabilities"][SHARE] == own[SHARE] == {}
    assert own[URN + "principals:owner"] == {"accountIdForPrincipal": user.account, "principalId": me}
    got = user.call("Principal/get", ids=[me, other.account, "0" * 32, "N6e6f626f6479", "N00"])
    plain = {"type": "individual", "description": None, "timeZone": None, "capabilities": {}}
    assert list(got["list"][0].pop("accounts")) == [user.account]
    assert got["list"] == [{**plain, "id": me, "name": user.name, "email": f"{user.name}@example.org"},
                           {**plain, "id": other.account, "name": other.name, "email": f"{other.name}@example.org", "accounts": None}]
    assert len(got["notFound"]) == 3 and find(user, accountIds=[other.account]) == []
    other.imap(f"SETACL INBOX {user.name} lr")
    account = user.session()["accounts"][other.account]
    assert user.call("Principal/get", ids=[other.account])["list"][0]["accounts"] == {other.account: account}
    assert find(user, accountIds=[other.account]) == [other.account]
    assert user.error("Principal/changes", sinceState=got["state"]) == "cannotCalculateChanges"
    assert user.error("Principal/get", accountId=other.account) == "accountNotSupportedByMethod"
    assert user.error("Principal/get", properties=["size"]) == "invalidArguments"


def test_principals_are_read_only_and_not_listed(user, other):
    """2.3: every change is forbidden."""
    assert names(user, None) == [user.name, "anyone"]
    assert find(user, text="u") == [user.account]
    assert find(user, type="individual") == [user.account]
    assert user.call("Principal/query", {"roost:accounts": {other.account: {}}}, calculateTotal=True)["total"] == 2
    result = user.call("Principal/set", create={"k": {"name": "x"}}, update={user.account: {"name": "x"}}, destroy=[other.account])
    assert [e["type"] for key in ("notCreated", "notUpdated", "notDestroyed") for e in result[key].values()] == ["forbidden"] * 3
    assert user.error("Principal/query", filter={"size": 1}) == "unsupportedFilter"
    assert user.error("Principal/query", sort=[{"property": "type"}]) == "unsupportedSort"


def test_share_with_is_the_acl(user, other):
    """4: shareWith never has the owner. Rights and entries that it cannot express stay."""
    user.imap("CREATE Team")
    team = user.mailbox_id("Team")
    assert mailbox(user, team)["shareWith"] is None and mailbox(user, team)["myRights"]["mayShare"]
    state = call(user, "Mailbox/get", ids=[])["state"]
    assert user.call("Mailbox/get", ids=[])["state"] == state
    assert share(user, team, {f"shareWith/{other.account}": READ}) is None
    assert acl(user, "Team") == {other.name: "lrs"}
    for entry in [f"{other.name} +tn3", "-stranger r", "stranger li"]:
        user.imap(f"SETACL Team {entry}")
    sharees = mailbox(user, team)["shareWith"]
    assert sharees.pop(other.account) == READ and list(sharees.values()) == [{**NONE, "mayAddItems": True}]
    (anyone,) = find(user, name="anyone")
    assert share(user, team, {f"shareWith/{other.account}/maySetSeen": False, f"shareWith/{other.account}/mayShare": True,
                              f"shareWith/{anyone}": {"maySubmit": True}}) is None
    assert acl(user, "Team") == {other.name: "lrtan3", "-stranger": "r", "stranger": "li", "anyone": "lp"}
    user.imap("SETACL Team anyone +a")
    assert mailbox(user, team)["shareWith"][anyone] == {**NONE, "maySubmit": True, "mayShare": True}
    assert share(user, team, {"shareWith": None}) is None
    assert acl(user, "Team") == {"-stranger": "r"}


def test_bad_sharing_changes_nothing(user, other):
    """4: only who may share sees and sets shareWith."""
    team = call(user, "Mailbox/set", create={"k": {"name": "Team", "shareWith": {other.account: READ}}})["created"]["k"]["id"]
    for value in [5, {user.account: READ}, {"0" * 32: READ}, {"N67726f75703a6e6f": READ}, {other.account: True}, {other.account: {"mayFly": True}},
                  {other.account: {"mayReadItems": 1}}, {other.account: {"mayRename": True}}]:
        assert share(user, team, {"name": "New", "shareWith": value}) == "invalidProperties", value
    assert share(user, team, {"shareWith": {f"x{i}": READ for i in range(300)}}) == "tooLarge"
    assert call(user, "Mailbox/set", create={"k": {"name": "B", "shareWith": {"x": READ}}})["notCreated"]["k"]["properties"] == ["shareWith"]
    seen = mailbox(other, team, accountId=user.account)
    assert (seen["myRights"], seen["shareWith"]) == (READ, None)
    assert share(other, team, {"shareWith": {other.account: {**READ, "mayShare": True}}}, accountId=user.account) == "forbidden"
    assert acl(user, "Team") == {other.name: "lrs"} and len(user.call("Mailbox/get")["list"]) == 2
    made = call(user, "Mailbox/set", create={"a": {"name": "A", "parentId": team}, "b": {"name": "B", "parentId": team, "shareWith": None}})["created"]
    assert made["a"]["shareWith"] == {other.account: READ} and acl(user, "Team/B") == {}


def test_notifications_reach_another_server(user, other):
    """3: the properties, the filter and the sort; only destroying is allowed."""
    state = other.call("ShareNotification/get")["state"]
    made = call(user, "Mailbox/set", create={key: {"name": key, "shareWith": {other.account: READ}} for key in "AB"})["created"]
    a, b = notifications(other, 2)
    assert a == {"id": a["id"], "created": a["created"], "changedBy": {"name": user.name, "email": f"{user.name}@example.org", "principalId": user.account},
                 "objectType": "Mailbox",
                 "objectAccountId": user.account, "objectId": made["A"]["id"], "name": "A", "oldRights": None, "newRights": READ}
    assert sorted(other.call("ShareNotification/changes", sinceState=state)["created"]) == sorted([a["id"], b["id"]])
    for condition, count in [({"after": a["created"], "before": None}, 2), ({"before": a["created"]}, 0), ({"objectType": "Calendar"}, 0),
                             ({"objectAccountId": user.account, "objectType": "Mailbox"}, 2)]:
        assert len(other.call("ShareNotification/query", filter=condition, sort=[{"property": "created"}])["ids"]) == count
    assert user.call("ShareNotification/set", destroy=[a["id"]])["notDestroyed"][a["id"]]["type"] == "notFound"
    result = other.call("ShareNotification/set", create={"k": {}}, update={b["id"]: {}}, destroy=[a["id"]])
    assert result["notCreated"]["k"]["type"] == result["notUpdated"][b["id"]]["type"] == "forbidden" and result["destroyed"] == [a["id"]]
    share(user, made["B"]["id"], {f"shareWith/{other.account}/maySubmit": True})
    share(user, made["A"]["id"], {"shareWith": None})
    wait_for(lambda: [n["name"] for n in other.call("ShareNotification/get")["list"]] == ["B", "A"], "both changes have arrived")
    assert [(n["oldRights"], n["newRights"]) for n in notifications(other, 2)] == [(None, {**READ, "maySubmit": True}), (READ, None)]


def test_notifications_are_limited_and_sent_once(jmap_cluster, user, other):
    first, second = send_twice(jmap_cluster.members["backenda1"], user.name, user.account, "Mailbox/set", {
        "create": {f"k{i}": {"name": f"F{i}", "shareWith": {other.account: READ}} for i in range(33)}}, [*USING, SHARE])
    assert first["created"] == second["created"]
    wait_for(lambda: [n["name"] for n in other.call("ShareNotification/get")["list"]] == [f"F{i}" for i in range(1, 33)], "the newest have arrived")


@pytest.fixture
def domains():
    """It accepts a name that an address must quote."""
    cluster = JmapCluster({"backenda": ["backenda1"]}, {"strict_accounts": None}, virtdomains="userid", defaultdomain="example.org")
    with open(cluster.users, "a") as f:
        f.write(scram_line("ann@a.example", PASSWORD))
    yield cluster.start()
    cluster.stop()


def test_a_listed_domain(domains):
    """2: an address is an addr-spec. 2.4, 2.5: searching and paging, which never leave the user's domain."""
    for name in ["ann@a.example", "bob@a.example", "bob@b.example", "bob"]:
        domains.admin(f"CREATE user/{name}")
    for group in ["staff@a.example", "staff@b.example"]:
        administer(domains, "group", "create", group)
    ann, outsider = Client(domains.front, "ann@a.example"), domains.new_user()
    wait_for(lambda: find(outsider, email="bob@example.org") and find(ann, name="staff@a.example"), "the records have reached the server")
    assert find(ann, email="bob@b.example") == find(ann, name="staff@b.example") == find(ann, name="bo") == []
    reload(domains.first, jmap_list_users="yes")
    query = ann.call("Principal/query", sort=[{"property": "name", "isAscending": False}], position=1, calculateTotal=True)
    assert query["total"] == 4 and names(ann, query["ids"]) == ["bob@a.example", "anyone", "ann@a.example"]
    assert ann.call("Principal/queryChanges", sinceQueryState=query["queryState"])["added"] == []
    assert ann.call("Principal/changes", sinceState=query["queryState"])["updated"] == []
    assert names(ann, find(ann, text="BO")) == names(ann, find(ann, email="b@")) == ["bob@a.example"] and find(ann, timeZone="UTC") == []
    assert ann.call("Principal/get", ids=[outsider.account])["list"] == []
    assert share(ann, ann.mailbox_id(), {"shareWith": {outsider.account: READ}}) == "invalidProperties"
    (staff,) = find(ann, type="group", name="sta")
    assert share(ann, ann.mailbox_id(), {"shareWith": {staff: READ}}) is None
    assert acl(ann, "INBOX") == {"group:staff@a.example": "lrs"} and mailbox(ann, ann.mailbox_id())["shareWith"] == {staff: READ}
    for name, add in [("a..b@a.example", lambda: domains.admin(f"CREATE user/{name}")), ("more@a.example", lambda: administer(domains, "group", "create", name))]:
        state = ann.call("Principal/get", ids=[])["state"]
        add()
        wait_for(lambda: find(ann, name=name) and ann.call("Principal/get", ids=[])["state"] != state, "the state has changed")
    assert {p["name"]: p["email"] for p in ann.call("Principal/get", properties=["name", "email", "name"])["list"] if "@" in p["name"]} == {
        "ann@a.example": "ann@a.example", "bob@a.example": "bob@a.example", "a..b@a.example": None, "staff@a.example": None, "more@a.example": None}
    ann.close()
    outsider.close()
