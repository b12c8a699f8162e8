"""Email/copy and Blob/copy between accounts on different servers."""
import pytest

from jmap import message
from jmap_mail import flags_in, folders, get_email, refusal, share


@pytest.fixture
def owner(user, new_user):
    """A user on the other server, whose INBOX is open to USER."""
    other = new_user("backendb")
    share(other, user, INBOX="lrswite")
    return other


def state_of(user, account):
    return user.call("Email/get", accountId=account, ids=[])["state"]


def test_copy(user, owner):
    """RFC 8620 section 5.4 and RFC 8621 section 4.7."""
    text, inbox = message(), {owner.mailbox_id(): True}
    first, second, present = user.append(flags="\\Flagged work", date="01-Feb-2020 10:00:00 +0000"), user.append(flags="old"), user.append(text)
    owner.append(text)
    before = state_of(user, owner.account)
    create = {"a": {"id": first}, "b": {"id": second, "keywords": {"new": True}, "receivedAt": "2021-01-01T00:00:00Z"}, "present": {"id": present},
              "none": {"id": "none"}, "no-id": {}, "subject": {"id": first, "subject": "x"}, "nowhere": {"id": first, "mailboxIds": {}}}
    (_, r, _), (_, got, _) = user.responses(
        ("Email/copy", {"fromAccountId": user.account, "accountId": owner.account, "ifInState": before, "ifFromInState": state_of(user, user.account),
                        "create": {key: {"mailboxIds": inbox, **given} for key, given in create.items()}}),
        ("Email/get", {"accountId": owner.account, "ids": ["#a", "#b"], "properties": ["keywords", "receivedAt"]}))
    assert (r["fromAccountId"], r["accountId"], r["oldState"], r["newState"]) == (user.account, owner.account, before, got["state"])
    assert set(r["created"]["a"]) == {"id", "blobId", "threadId", "size"}
    assert got["list"] == [{"id": first, "keywords": {"$flagged": True, "work": True}, "receivedAt": "2020-02-01T10:00:00Z"},
                           {"id": second, "keywords": {"new": True}, "receivedAt": "2021-01-01T00:00:00Z"}]
    assert {key: refusal(e) for key, e in r["notCreated"].items()} == {
        "present": "alreadyExists", "none": "notFound", "no-id": "id", "subject": "subject", "nowhere": "mailboxIds"}
    assert r["notCreated"]["present"]["existingId"] == present and len(flags_in(user, "INBOX")) == len(flags_in(owner, "INBOX")) == 3


def test_destroying_the_originals(user, owner):
    """RFC 8620 section 5.4: one Email/set follows, for the emails that were copied."""
    inbox = {user.mailbox_id(): True}
    folders(owner, "Private")
    owner.imap(f"DELETEACL Private {user.name}")
    first, second, refused, hidden = owner.append(), owner.append(), owner.append(), owner.append(mailbox="Private")

    def move(create, **more):
        return user.responses(("Email/copy", {"fromAccountId": owner.account, "create": create, "onSuccessDestroyOriginal": True, **more}))
    copied, destroyed = move({"a": {"id": first, "mailboxIds": inbox}, "b": {"id": refused}, "c": {"id": hidden, "mailboxIds": inbox}})
    assert list(copied[1]["created"]) == ["a"] and copied[1]["notCreated"]["c"]["type"] == "notFound"
    assert (destroyed[0], destroyed[1]["accountId"], destroyed[1]["destroyed"], destroyed[2]) == ("Email/set", owner.account, [first], "0")
    copied, failed = move({"a": {"id": second, "mailboxIds": inbox}}, destroyFromIfInState="none")
    assert copied[1]["created"] and (failed[0], failed[1]["type"]) == ("error", "stateMismatch")
    assert get_email(owner, second, "id") and len(flags_in(owner, "INBOX")) == len(flags_in(user, "INBOX")) == 2


def test_a_refused_copy_does_not_fail_if_in_state(jmap_cluster, user, owner):
    """RFC 8620 section 5.4: each copy fails alone, also if it was stored and taken back."""
    inbox, full = folders(user, "INBOX", "Full")
    jmap_cluster.admin(f"SETQUOTA user/{user.name}/Full (MESSAGE 0)")
    r = user.call("Email/copy", fromAccountId=owner.account, ifInState=state_of(user, user.account), create={
        "a": {"id": owner.append(), "mailboxIds": {inbox: True, full: True}}, "b": {"id": owner.append(), "mailboxIds": {inbox: True}}})
    assert r["notCreated"]["a"]["type"] == "overQuota" and list(r["created"]) == ["b"]


def test_errors_of_the_call(user, owner, new_user):
    """RFC 8620 sections 5.4 and 6.3."""
    create, stranger = {"a": {"id": owner.append(), "mailboxIds": {user.mailbox_id(): True}}}, new_user().account
    for method, good, too_many in (("Email/copy", {"create": create}, {"create": {f"c{i}": {} for i in range(501)}}),
                                   ("Blob/copy", {"blobIds": []}, {"blobIds": [f"b{i}" for i in range(501)]})):
        for change, expected in [({"fromAccountId": user.account}, "invalidArguments"), ({"fromAccountId": None}, "invalidArguments"),
                                 ({"fromAccountId": stranger}, "fromAccountNotFound"), ({"accountId": stranger}, "accountNotFound"),
                                 ({"other": 1}, "invalidArguments"), (dict.fromkeys(good, [1]), "invalidArguments"), (too_many, "requestTooLarge")]:
            assert user.error(method, {"fromAccountId": owner.account, **good, **change}) == expected, (method, change)
    assert user.error("Blob/copy", fromAccountId=owner.account, blobIds=["a\0b"]) == "invalidArguments"
    for arguments in {"ifInState": "none", "create": create}, {"ifInState": "none", "create": {}}, {"ifFromInState": "none", "create": create}:
        assert user.error("Email/copy", arguments, fromAccountId=owner.account) == "stateMismatch"
    assert flags_in(user, "INBOX") == []


def test_blob_copy(user, owner):
    """RFC 8620 section 6.3."""
    text = message()
    blobs = {user.upload(b"\0\xff"): b"\0\xff", user.upload(b""): b"", "B" + user.append(text): text}
    r = user.call("Blob/copy", fromAccountId=user.account, accountId=owner.account, blobIds=[*blobs, "none"])
    assert (r["fromAccountId"], r["accountId"], r["notCopied"]["none"]["type"]) == (user.account, owner.account, "notFound")
    assert {blob: user.download(copy, owner.account) for blob, copy in r["copied"].items()} == blobs
    assert user.call("Blob/copy", fromAccountId=owner.account, blobIds=[owner.upload(b"private")])["copied"] is None
