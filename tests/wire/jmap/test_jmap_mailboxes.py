"""Mailboxes (RFC 8621 section 2), with IMAP beside JMAP."""
import pytest

from jmap import Client, JmapCluster, message, send_twice

COUNTS = ["totalEmails", "unreadEmails", "totalThreads", "unreadThreads"]


def mailboxes(user, **arguments):
    """The Mailbox objects by their paths."""
    by_id = {m["id"]: m for m in user.call("Mailbox/get", **arguments)["list"]}

    def path(m):
        return m["name"] if m["parentId"] is None else f"{path(by_id[m['parentId']])}>{m['name']}"
    paths = {path(m): m for m in by_id.values()}
    assert len(paths) == len(by_id)
    return paths


def create(user, name, parent=None, accountId=None, **more):
    result = user.call("Mailbox/set", accountId=accountId or user.account, create={"k": {"name": name, "parentId": parent, **more}})
    assert not result["notCreated"], result
    return result["created"]["k"]["id"]


def update(user, id, patch, **arguments):
    result = user.call("Mailbox/set", update={id: patch}, **arguments)
    assert not result["notUpdated"], result
    return result["updated"][id]


def refusal(user, member, **arguments):
    """The type of the only SetError, followed by its properties."""
    (error,) = user.call("Mailbox/set", **arguments)[member].values()
    return " ".join([error["type"], *sorted(error.get("properties", []))])


def listed(user, command='LIST "" *'):
    return {line.partition(') "')[2][3:].strip().strip('"') for line in user.imap(command)}


def rights_of(mailbox):
    return {name for name, has in mailbox["myRights"].items() if has}


def test_get(user):
    """2, 2.1: all properties of the inbox; counts ignore \\Deleted, and drafts are not unread."""
    first = message(Message_ID="<a@example.org>")
    user.append(first, flags="\\Seen")
    user.append(message("Re: Hello", In_Reply_To="<a@example.org>"))
    user.append(message("Draft"), flags="\\Draft")
    user.append(message("Gone"), flags="\\Deleted")
    rights = {name: True for name in "mayReadItems mayAddItems mayRemoveItems maySetSeen maySetKeywords mayCreateChild maySubmit".split()}
    assert user.call("Mailbox/get")["list"] == [{
        "id": user.mailbox_id(), "name": "Inbox", "parentId": None, "role": "inbox", "sortOrder": 0, "totalEmails": 3, "unreadEmails": 1,
        "totalThreads": 2, "unreadThreads": 1, "myRights": {**rights, "mayRename": False, "mayDelete": False}, "isSubscribed": False}]


def test_create(user):
    """2.5: a child may precede its parent, the response has the defaults, and IMAP sees everything."""
    result = user.call("Mailbox/set", create={
        "c": {"name": "2026", "parentId": "#p", "isSubscribed": False}, "p": {"name": "Old", "role": "archive", "sortOrder": 7},
        "i": {"name": "Later", "parentId": user.mailbox_id()}})
    made = result["created"]
    assert made["p"]["id"] == user.mailbox_id("Old") and made["c"]["id"] == user.mailbox_id("Old/2026")
    assert made["p"]["isSubscribed"] is True and made["p"]["parentId"] is None and "sortOrder" not in made["p"] and "role" not in made["p"]
    assert set(mailboxes(user)) == {"Inbox", "Inbox>Later", "Old", "Old>2026"}
    assert listed(user) == {"INBOX", "INBOX/Later", "Old", "Old/2026"}
    assert listed(user, 'LSUB "" *') == {"INBOX/Later", "Old"}
    assert listed(user, 'LIST (SPECIAL-USE) "" *') == {"Old"}
    assert result["oldState"] and result["newState"] == user.call("Mailbox/get", ids=[])["state"] != result["oldState"]


def test_names(user):
    """2: names are Net-Unicode, and mean the same in IMAP."""
    names = {"v1.2": "v1.2", "Grüße": "Gr&APwA3w-e", "R&D 100%!^": "R&-D 100%!^", "😀": "&2D3eAA-", "x" * 255: "x" * 255}
    assert len(user.call("Mailbox/set", create={f"k{i}": {"name": name} for i, name in enumerate(names)})["created"]) == len(names)
    assert set(mailboxes(user)) == {"Inbox", *names} and listed(user) == {"INBOX", *names.values()}
    assert user.call("Mailbox/set", create={"k": {"name": "e\u0301"}})["created"]["k"]["name"] == "é"


def test_bad_properties(user, new_user):
    """2: empty and duplicate names, unknown and duplicate roles, the range of sortOrder."""
    long = create(user, "x" * 255, role="sent")
    cases = [({"name": name}, "name") for name in ["", None, 5, "a/b", "a\nb", "a\0b", "\u2028", "\ufdd0", "y" * 256, "inbox", "Other Users"]]
    cases += [({"name": "y" * 255, "parentId": long}, "name"), ({"name": "", "sortOrder": 2 ** 31}, "name sortOrder")]
    cases += [({"name": "a", key: value}, key) for key, values in {
        "parentId": [5, "nothing", "#unknown", new_user().mailbox_id()], "role": ["sent", "inbox", "Trash", "all", 5], "sortOrder": [-1, 1.5, "1"],
        "isSubscribed": [1], "totalEmails": [0], "shareWith": [None]}.items() for value in values]
    result = user.call("Mailbox/set", create={f"k{i}": given for i, (given, _) in enumerate(cases)})
    for i, (given, properties) in enumerate(cases):
        error = result["notCreated"][f"k{i}"]
        assert (error["type"], sorted(error["properties"])) == ("invalidProperties", properties.split()), given
    errors = user.call("Mailbox/set", create={"a": {"name": "x" * 255}, "b": {"name": "Inbox"}})["notCreated"]
    assert [(e["type"], e["existingId"]) for e in errors.values()] == [("alreadyExists", long), ("alreadyExists", user.mailbox_id())]
    assert user.error("Mailbox/set", onDestroyRemoveEmails="yes") == "invalidArguments"
    assert len(mailboxes(user)) == 2


def test_rename_and_move(user):
    """2: ids, mail, settings and subscriptions stay with the mailbox and its children."""
    a, b = create(user, "A", sortOrder=3), create(user, "B")
    create(user, "On", a)
    create(user, "Off", a, isSubscribed=False)
    user.append(mailbox="A/On")
    user.imap("SUBSCRIBE B/C/Off")
    before = mailboxes(user)
    assert update(user, a, {"name": "C", "parentId": b}) is None
    after = mailboxes(user)
    assert after["B>C"] == {**before["A"], "name": "C", "parentId": b}
    assert (after["B>C>On"], after["B>C>Off"]) == (before["A>On"], before["A>Off"])
    assert listed(user, 'LSUB "" *') == {"B", "B/C", "B/C/On"}
    assert update(user, a, {"parentId": None, "sortOrder": None, "isSubscribed": False}) == {"sortOrder": 0}
    assert listed(user, 'LSUB "" *') == {"B", "C/On"}


def test_a_refused_update_changes_nothing(user):
    """2: no loops and no equal siblings. RFC 8620 5.3: an update is atomic."""
    a, inbox = create(user, "A"), user.mailbox_id()
    child = create(user, "x" * 240, a)
    create(user, "B", role="junk")
    before = mailboxes(user)
    for id, patch, expected in [
            (a, {"parentId": a}, "invalidProperties parentId"), (a, {"parentId": child}, "invalidProperties parentId"),
            (a, {"name": "B"}, "alreadyExists"), (a, {"name": "y" * 250}, "invalidProperties name"),
            (a, {"name": "C", "role": "junk"}, "invalidProperties role"), (inbox, {"name": "C"}, "forbidden"), (inbox, {"parentId": a}, "forbidden"),
            (inbox, {"role": None}, "invalidProperties role")]:
        assert refusal(user, "notUpdated", update={id: {"sortOrder": 9, **patch}}) == expected
    assert mailboxes(user) == before


def test_roles_without_a_special_use(user):
    def roles():
        return {path: m["role"] for path, m in mailboxes(user).items() if m["role"] not in (None, "inbox")}
    later, forms, sent = create(user, "Later", role="snoozed"), create(user, "Forms", role="templates"), create(user, "Sent", role="scheduled")
    assert roles() == {"Later": "snoozed", "Forms": "templates", "Sent": "scheduled"} and listed(user, 'LIST (SPECIAL-USE) "" *') == set()
    assert refusal(user, "notUpdated", update={forms: {"role": "snoozed"}}) == "invalidProperties role"
    assert refusal(user, "notCreated", create={name: {"name": name, "role": "outbox"} for name in "AB"}) == "invalidProperties role"
    assert [update(user, id, patch) for id, patch in [(later, {"role": None}), (forms, {"role": "snoozed"}), (sent, {"name": "Soon"})]] == [None] * 3
    user.imap("RENAME Forms Asleep")
    user.imap(r'SETMETADATA A (/private/specialuse "\\Junk")')
    assert roles() == {"Asleep": "snoozed", "Soon": "scheduled", "A": "junk"}
    for claimed in "inbox", "trash", "snoozed":
        user.imap(f'SETMETADATA Later (/private/vendor/roost/role "{claimed}")')
        assert mailboxes(user)["Later"]["role"] is None


def test_roles(user):
    """2: one role for a mailbox, and one mailbox for a role, whatever IMAP has set."""
    for command in ["CREATE Sent", "CREATE Both (USE (\\Junk \\Trash))", "CREATE Plain"]:
        user.imap(command)
    assert {path: m["role"] for path, m in mailboxes(user).items()} == {"Inbox": "inbox", "Sent": "sent", "Both": "trash", "Plain": None}
    sent, plain = user.mailbox_id("Sent"), user.mailbox_id("Plain")
    assert refusal(user, "notUpdated", update={plain: {"role": "sent"}}) == "invalidProperties role"
    assert update(user, sent, {"name": "Out"}) is None and update(user, plain, {"name": "Drafts"}) is None
    assert listed(user, 'LIST (SPECIAL-USE) "" *') == {"Out", "Both"}
    assert user.call("Mailbox/set", update={sent: {"role": None}, plain: {"role": "sent"}})["updated"] == {sent: None, plain: None}
    create(user, "Archive", role=None)
    assert listed(user, 'LIST (SPECIAL-USE) "" *') == {"Drafts", "Both"}


def test_destroy(user):
    """2.5: mailboxHasChild, mailboxHasEmail and onDestroyRemoveEmails."""
    a = create(user, "A")
    b = create(user, "B", a)
    text = message()
    only, both = user.append(mailbox="A/B"), user.append(text, "A/B")
    user.append(text)
    assert refusal(user, "notDestroyed", destroy=[a], onDestroyRemoveEmails=True) == "mailboxHasChild"
    assert refusal(user, "notDestroyed", destroy=[b]) == "mailboxHasEmail"
    assert refusal(user, "notDestroyed", destroy=[user.mailbox_id()], onDestroyRemoveEmails=True) == "forbidden"
    assert user.call("Mailbox/set", destroy=[a, b], onDestroyRemoveEmails=True)["destroyed"] == [b, a]
    assert listed(user) == {"INBOX"} and listed(user, 'LSUB "" *') == set()
    emails = user.call("Email/get", ids=[only, both], properties=["mailboxIds"])
    assert emails["notFound"] == [only] and emails["list"][0]["mailboxIds"] == {user.mailbox_id(): True}


def test_a_missing_parent_is_a_placeholder(user):
    top = create(user, "Top")
    user.imap("CREATE Top/Gap/Leaf")
    user.imap("SUBSCRIBE Top/Gap/Leaf")
    gap = mailboxes(user)["Top>Gap"]
    assert rights_of(gap) == {"mayCreateChild"} and gap["isSubscribed"]
    assert refusal(user, "notUpdated", update={gap["id"]: {"name": "Other"}}) == "forbidden"
    assert refusal(user, "notDestroyed", destroy=[gap["id"]]) == "mailboxHasChild"
    create(user, "Second", gap["id"])
    update(user, top, {"name": "New"})
    assert mailboxes(user)["New>Gap"] == gap
    real = create(user, "Gap", top)
    assert mailboxes(user)["New>Gap>Leaf"]["parentId"] == real == user.mailbox_id("New/Gap")
    user.imap("DELETE New/Gap")
    ids = [m["id"] for path, m in mailboxes(user).items() if path != "Inbox"]
    assert sorted(user.call("Mailbox/set", destroy=ids)["destroyed"]) == sorted(ids)


def test_each_object_sees_the_changes_before_it(user):
    """2: no loops, no equal siblings and no equal roles, also within one call."""
    a, b, c, d = (create(user, name) for name in "ABCD")
    child, sent = create(user, "Child", c), create(user, "Out", role="sent")
    user.imap("CREATE Gap/Deep/Leaf")
    leaf = user.mailbox_id("Gap/Deep/Leaf")
    result = user.call("Mailbox/set", create={
        "x": {"name": "X", "role": "junk"}, "same_role": {"name": "Y", "role": "junk"}, "z": {"name": "Z"}, "same_name": {"name": "Z"}}, update={
        a: {"parentId": b}, b: {"parentId": a}, c: {"name": "A"}, child: {"name": "Kid"}, sent: {"role": None}, leaf: {"parentId": d},
        "#z": {"name": "Gap", "role": "sent"}}, destroy=[d])
    assert {key: error["type"] for member in ("notCreated", "notUpdated", "notDestroyed") for key, error in result[member].items()} == {
        "same_role": "invalidProperties", "same_name": "alreadyExists", b: "invalidProperties", d: "mailboxHasChild"}
    assert listed(user) == {"INBOX", "B", "B/A", "A", "A/Kid", "D", "D/Leaf", "Out", "X", "Gap"}
    assert listed(user, 'LIST (SPECIAL-USE) "" *') == {"X", "Gap"}


def test_the_tree_is_that_of_imap(user):
    """Only what IMAP shows below INBOX is a child of the inbox, whichever protocol has put it there."""
    names = {"Top", "Top/INBOX", "Top 2", "INBOX/Top", "INBOX/Top/Deep", "INBOX/INBOX", "INBOX/INBOX/x", "INBOXES"}
    for name in sorted(names):
        user.imap(f'CREATE "{name}"')
    update(user, user.mailbox_id("Top 2"), {"parentId": user.mailbox_id()})
    update(user, user.mailbox_id("INBOX/Top/Deep"), {"parentId": None})
    paths = {path.replace("Inbox", "INBOX").replace(">", "/") for path in mailboxes(user)}
    assert paths == listed(user) == names - {"Top 2", "INBOX/Top/Deep"} | {"INBOX", "INBOX/Top 2", "Deep"}


def test_changes(user):
    """2.2: updatedProperties is null unless only counts have changed."""
    a, b = create(user, "A"), create(user, "B")
    state = user.call("Mailbox/get", ids=[])["state"]
    user.deliver()
    changes = user.call("Mailbox/changes", sinceState=state)
    assert changes["updated"] == [user.mailbox_id()] and changes["updatedProperties"] == COUNTS
    for command in ["RENAME A Z", "DELETE B", "CREATE C"]:
        user.imap(command)
    changes = user.call("Mailbox/changes", sinceState=changes["newState"])
    assert [changes[key] for key in ("created", "updated", "destroyed", "updatedProperties")] == [[user.mailbox_id("C")], [a], [b], None]


def test_query(user):
    """2.3, 2.4: each condition, both sorts, both kinds of tree, and their changes."""
    ids = {name: made["id"] for name, made in user.call("Mailbox/set", create={
        "b": {"name": "b", "sortOrder": 1, "role": "trash"}, "z": {"name": "Z", "parentId": "#b", "sortOrder": 4},
        "a": {"name": "Ä", "parentId": "#b", "sortOrder": 5, "isSubscribed": False}, "c": {"name": "c", "parentId": "#a", "sortOrder": 2}})["created"].items()}
    names = {id: name for name, id in {**ids, "i": user.mailbox_id()}.items()}
    by_name = [{"property": "name"}]

    def query(sort=by_name, **arguments):
        return "".join(names[id] for id in user.call("Mailbox/query", sort=sort, **arguments)["ids"])
    assert (query(), query(sortAsTree=True), query([{"property": "sortOrder", "isAscending": False}], sortAsTree=True)) == ("abciz", "baczi", "baczi")
    assert query([{"property": "sortOrder"}]) == "ibcza"
    for condition, expected in [({"parentId": None}, "bi"), ({"parentId": ids["b"]}, "az"), ({"name": "ä"}, "a"), ({"role": "trash"}, "b"),
                                ({"role": None}, "acz"), ({"hasAnyRole": True}, "bi"), ({"isSubscribed": True, "hasAnyRole": False}, "cz")]:
        assert query(filter=condition) == expected
    assert query(filter={"isSubscribed": True}, filterAsTree=True) == "bz"
    assert query(filter={"isSubscribed": True}, sortAsTree=True) == "bcz"
    assert user.error("Mailbox/query", filter={"size": 1}) == user.error("Mailbox/query", filter={"name": "x" * 481}) == "unsupportedFilter"
    assert user.error("Mailbox/query", filter={"name": 1}) == user.error("Mailbox/query", sortAsTree=1) == "invalidArguments"
    old = user.call("Mailbox/query", sort=by_name, sortAsTree=True)
    update(user, ids["b"], {"name": "y"})
    changes = user.call("Mailbox/queryChanges", sort=by_name, sortAsTree=True, sinceQueryState=old["queryState"])
    result = [id for id in old["ids"] if id not in changes["removed"]]
    for added in changes["added"]:
        result.insert(added["index"], added["id"])
    assert "".join(names[id] for id in result) == "ibacz"


def test_another_users_account_on_another_server(user, new_user):
    """2: myRights follow the ACL, hidden parents reveal nothing, and isSubscribed is stored for each user."""
    owner = new_user("backendb")
    hidden = create(owner, "Hidden", sortOrder=4)
    team, names = create(owner, "Team", hidden, role="archive"), create(owner, "Names")
    create(owner, "Private", team)
    owner.append(mailbox="Names")
    owner.imap(f"SETACL Hidden/Team {user.name} lrsk")
    owner.imap(f"SETACL Names {user.name} l")
    there = {"accountId": owner.account}
    seen = mailboxes(user, **there)
    assert {path: rights_of(m) for path, m in seen.items()} == {"Hidden": set(), "Hidden>Team": {"mayReadItems", "maySetSeen", "mayCreateChild"}, "Names": set()}
    assert seen["Hidden"]["id"] != hidden and seen["Names"]["totalEmails"] == 0
    assert (seen["Hidden>Team"]["role"], seen["Hidden>Team"]["isSubscribed"]) == ("archive", True)
    before = mailboxes(owner)
    assert update(user, team, {"isSubscribed": False, "sortOrder": 8}, **there) is None
    assert mailboxes(owner) == before
    for id, patch, expected in [(team, {"name": "X"}, "forbidden"), (team, {"role": None}, "forbidden"), (names, {"sortOrder": 1}, "forbidden"),
                                (hidden, {"sortOrder": 1}, "notFound")]:
        assert refusal(user, "notUpdated", update={id: patch}, **there) == expected
    assert refusal(user, "notDestroyed", destroy=[team], **there) == "forbidden"
    assert refusal(user, "notCreated", create={"k": {"name": "Top"}}, **there) == "forbidden"
    assert refusal(user, "notDestroyed", destroy=[team]) == "notFound"
    assert create(user, "Mine", team, **there) == owner.mailbox_id("Hidden/Team/Mine")
    assert mailboxes(user, **there)["Hidden>Team>Mine"]["isSubscribed"]


def test_a_shared_tree(jmap_cluster, user):
    tree = f"tree-{user.name}"
    for command in [f"CREATE {tree} backendb", f"DELETEACL {tree} anyone", f"SETACL {tree} {user.name} lrswipkxte", f"CREATE {tree}/a"]:
        jmap_cluster.admin(command)
    user.imap(f'STATUS "Shared Folders/{tree}/a" (MESSAGES)')
    there = {"accountId": next(id for id, account in user.session()["accounts"].items() if tree in account["name"])}
    seen = mailboxes(user, **there)
    assert set(seen) == {tree, f"{tree}>a"} and seen[tree]["role"] is None and not seen[tree]["myRights"]["mayRename"]
    assert refusal(user, "notUpdated", update={seen[f"{tree}>a"]["id"]: {"parentId": None}}, **there) == "forbidden"
    assert refusal(user, "notCreated", create={"k": {"name": "Top"}}, **there) == "forbidden"
    update(user, seen[f"{tree}>a"]["id"], {"name": "b"}, **there)
    assert f"Shared Folders/{tree}/b" in listed(user)


@pytest.mark.smoke
def test_a_resent_call_takes_effect_once(jmap_cluster, user):
    old, gone = create(user, "Old", role="sent"), create(user, "Gone")
    first, second = send_twice(jmap_cluster.members["backenda1"], user.name, user.account, "Mailbox/set", {
        "ifInState": user.call("Mailbox/get", ids=[])["state"], "create": {"p": {"name": "P", "role": "junk"}, "c": {"name": "C", "parentId": "#p"}},
        "update": {"#p": {"name": "Q", "sortOrder": 2, "role": None}, old: {"name": "P", "sortOrder": 1}}, "destroy": [gone]})
    assert {**first, "oldState": None} == second and not any(first[key] for key in ("notCreated", "notUpdated", "notDestroyed"))
    assert listed(user) == {"INBOX", "P", "Q", "Q/C"} and listed(user, 'LSUB "" *') == {"P", "Q", "Q/C"}
    assert [(m["role"], m["sortOrder"]) for m in map(mailboxes(user).get, "PQ")] == [("sent", 1), (None, 2)]


@pytest.fixture
def classic_user():
    cluster = JmapCluster({"backenda": ["backenda1"]}, altnamespace="no", unixhierarchysep="no").start()
    cluster.admin("CREATE user.u0")
    user = Client(cluster.front, "u0")
    yield user
    user.close()
    cluster.stop()


def test_the_tree_without_altnamespace(classic_user):
    """2: no folder has the name of the inbox."""
    user = classic_user
    create(user, "a/b")
    create(user, "Later", user.mailbox_id())
    assert refusal(user, "notCreated", create={"k": {"name": "a.b"}}) == "invalidProperties name"
    assert listed(user) >= {"INBOX", "INBOX.a/b", "INBOX.INBOX.Later"}
    assert set(mailboxes(user)) == {"Inbox", "a/b", "Inbox>Later"}
    user.imap("CREATE INBOX.Inbox")
    assert set(mailboxes(user)) == {"INBOX", "Inbox", "a/b", "INBOX>Later"}
    user.imap("CREATE INBOX.INBOX")
    assert set(mailboxes(user)) == {"INBOX_", "INBOX", "Inbox", "a/b", "INBOX>Later"}
