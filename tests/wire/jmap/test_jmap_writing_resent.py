"""An Email/set or Email/import that is sent again takes effect once, and is completed if it was interrupted."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from jmap import JmapCluster, MethodError, attempts, message
from jmap_mail import flags_in, folders, get_email, share
from roost import wait_for


@pytest.fixture
def attempt(jmap_cluster, user):
    """attempts() for USER, whose results lack the states."""
    with attempts(jmap_cluster.members["backenda1"], user.name, user.account) as send:
        yield lambda *call: {key: value for key, value in send(*call).items() if not key.endswith("State")}


@pytest.mark.smoke
def test_later_changes_of_another_client_stay(user, attempt):
    inbox, a, b = folders(user, "INBOX", "A", "B")
    marked, moved, gone = user.append(), user.append(), user.append(text := message())
    arguments = {"ifInState": user.call("Email/get", ids=[])["state"], "destroy": [gone],
                 "create": {"one": {"mailboxIds": {a: True}}, "two": {"mailboxIds": {a: True, b: True}},
                            "forward": {"mailboxIds": {b: True}, "attachments": [{"blobId": "B" + gone}]}},
                 "update": {marked: {"keywords/$seen": True, "mailboxIds": {inbox: True}}, moved: {"keywords/x": True, "mailboxIds": {a: True, b: True}}}}
    first = attempt("Email/set", arguments)
    assert len(first["created"]) == 3 and first["updated"] == {marked: None, moved: None} and attempt("Email/set", arguments) == first
    user.call("Email/set", update={first["created"]["one"]["id"]: {"mailboxIds": {inbox: True}}, marked: {"keywords": {}, "mailboxIds": {b: True}}},
              destroy=[first["created"]["two"]["id"], moved])
    user.append(text)
    state = user.call("Email/get", ids=[])["state"]
    assert attempt("Email/set", arguments) == {**first, "updated": {marked: {"keywords": {}, "mailboxIds": {b: True}}, moved: None}}
    assert user.call("Email/get", ids=[])["state"] == state


@pytest.mark.smoke
def test_an_import_is_completed(user, attempt):
    """The first attempt has only the first mailbox, as if it had ended after the append."""
    a, b = folders(user, "A", "B")
    blob = user.upload(message())
    first = attempt("Email/import", {"emails": {"e": {"blobId": blob, "mailboxIds": {a: True}}}})
    assert attempt("Email/import", {"emails": {"e": {"blobId": blob, "mailboxIds": {a: True, b: True}}}}) == first
    assert flags_in(user, "A") == flags_in(user, "B") == [set()]


@pytest.mark.smoke
def test_a_change_that_was_taken_back_starts_again(jmap_cluster, user, attempt):
    a, b, full = folders(user, "A", "B", "Full")
    email, everywhere = user.append(), {a: True, b: True, full: True}
    arguments = {"create": {"e": {"mailboxIds": everywhere}}, "update": {email: {"keywords/x": True, "mailboxIds": everywhere}}}
    jmap_cluster.admin(f"SETQUOTA user/{user.name}/Full (MESSAGE 0)")
    first = attempt("Email/set", arguments)
    assert first["notCreated"]["e"]["type"] == first["notUpdated"][email]["type"] == "overQuota" and attempt("Email/set", arguments) == first
    jmap_cluster.admin(f"SETQUOTA user/{user.name}/Full (MESSAGE 9)")
    assert attempt("Email/set", arguments)["updated"] == {email: None}
    assert [flags_in(user, name) for name in ("INBOX", "A", "B", "Full")] == [[]] + [[set(), {"x"}]] * 3


def test_a_change_that_cannot_be_taken_back(jmap_cluster, user, attempt):
    """RFC 8620 section 3.6.2: serverPartialFail. The other emails of the call are not left half done."""
    _, a, full, *others = folders(user, "Old", "A", "Full", "B", "C", "D")
    text = message()
    email, other = user.append(text), user.append()
    user.append(text, "Old")
    for mailbox in "", "/Old", "/Full":
        jmap_cluster.admin(f"SETQUOTA user/{user.name}{mailbox} (MESSAGE 0)")
    for mailbox in "ABCD":
        jmap_cluster.admin(f"SETQUOTA user/{user.name}/{mailbox} (MESSAGE 9)")
    for _ in range(2):  # the second attempt does not know the earlier state
        with pytest.raises(MethodError, match=f"serverPartialFail.*{email} was changed only in part"):
            attempt("Email/set", {"update": {email: {"mailboxIds": {a: True, full: True}}, other: {"mailboxIds": dict.fromkeys([a, *others], True)}}})
        assert a in get_email(user, email, "mailboxIds")["mailboxIds"]
        assert set(get_email(user, other, "mailboxIds")["mailboxIds"]) == {a, *others}


def test_a_new_email_that_cannot_be_found_again(user, attempt):
    """It is destroyed between the attempts, and so is the blob that would give its id."""
    attached = user.append()
    arguments = {"create": {"e": {"mailboxIds": {user.mailbox_id(): True}, "attachments": [{"blobId": "B" + attached}]}}}
    user.call("Email/set", destroy=[attached, attempt("Email/set", arguments)["created"]["e"]["id"]])
    with pytest.raises(MethodError, match="serverPartialFail.*was created"):
        attempt("Email/set", arguments)
    assert flags_in(user, "INBOX") == []


def test_a_failover_in_the_middle():
    """Of an Email/set, and of another user's Email/copy."""
    cluster = JmapCluster({"backenda": ["backenda1", "backenda2"]}).start()
    try:
        master = wait_for(cluster.in_sync_master, "both members are in sync")
        user = cluster.new_user()
        names = [f"F{i}" for i in range(40)]
        everywhere = dict.fromkeys(folders(user, *names), True)
        email = user.append(flags="old")
        arguments = {"ifInState": user.call("Email/get", ids=[])["state"], "create": {"e": {"mailboxIds": {user.mailbox_id(): True}}},
                     "update": {email: {"keywords": {"new": True}, "mailboxIds": everywhere}}}
        source, copier = cluster.new_user(), cluster.new_user()
        originals, inbox = [source.append() for _ in range(20)], {copier.mailbox_id(): True}
        copying = {"fromAccountId": share(source, copier, INBOX="lrte"), "onSuccessDestroyOriginal": True,
                   "ifInState": copier.call("Email/get", ids=[])["state"], "create": {key: {"id": key, "mailboxIds": inbox} for key in originals}}
        with ThreadPoolExecutor() as pool:
            copy = pool.submit(copier.responses, ("Email/copy", copying))
            call = pool.submit(user.call, "Email/set", arguments)
            wait_for(lambda: flags_in(user, "F0") and flags_in(copier, "INBOX"), "both calls have begun")
            master.kill()
            r = call.result()
        assert r["updated"] == {email: None} and get_email(user, r["created"]["e"]["id"], "id")
        assert [flags_in(user, name) for name in ["INBOX", *names]] == [[set()]] + [[{"new"}]] * len(names)
        (_, copied, _), (_, removed, _) = copy.result()
        assert list(copied["created"]) == removed["destroyed"] == originals
        assert (len(flags_in(copier, "INBOX")), flags_in(source, "INBOX")) == (len(originals), [])
        for client in user, source, copier:
            client.close()
    finally:
        cluster.stop()
