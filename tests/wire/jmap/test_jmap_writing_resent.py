"""An Email/set or Email/import that is sent again takes effect once, and is completed if it was interrupted."""
import json
import os
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from jmap import JmapCluster, message
from jmap_mail import flags_in, folders, get_email
from roost import Raw, wait_for


@pytest.fixture
def attempt(jmap_cluster, user):
    """Sends the next attempt of one call to the user's master, as a frontend does. The result lacks the states."""
    link = Raw(jmap_cluster.members["backenda1"].imap).login("frontend")
    head = {"user": user.name, "userId": user.account, "peer": "", "accountId": user.account, "root": f"user.{user.name}",
            "time": int(time.time()), "number": 1, "lane": os.urandom(16).hex(), "attempt": 0}

    def send(method, arguments):
        text = json.dumps({**head, "method": method, "arguments": arguments})
        head["attempt"] += 1
        lines, done = link.cmd(f"XJMAP CALL {{{len(text)}+}}\r\n{text} ~{{0+}}\r\n")
        assert done.startswith("OK") and method in lines[0], (lines, done)
        return {key: value for key, value in json.loads(lines[1]).items() if not key.endswith("State")}
    yield send
    link.close()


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


def test_an_import_is_completed(user, attempt):
    """The first attempt has only the first mailbox, as if it had ended after the append."""
    a, b = folders(user, "A", "B")
    blob = user.upload(message())
    first = attempt("Email/import", {"emails": {"e": {"blobId": blob, "mailboxIds": {a: True}}}})
    assert attempt("Email/import", {"emails": {"e": {"blobId": blob, "mailboxIds": {a: True, b: True}}}}) == first
    assert flags_in(user, "A") == flags_in(user, "B") == [set()]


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


def test_a_failover_in_the_middle():
    cluster = JmapCluster({"backenda": ["backenda1", "backenda2"]}).start()
    try:
        master = wait_for(cluster.in_sync_master, "both members are in sync")
        user = cluster.new_user()
        names = [f"F{i}" for i in range(40)]
        everywhere = dict.fromkeys(folders(user, *names), True)
        email = user.append(flags="old")
        arguments = {"ifInState": user.call("Email/get", ids=[])["state"], "create": {"e": {"mailboxIds": {user.mailbox_id(): True}}},
                     "update": {email: {"keywords": {"new": True}, "mailboxIds": everywhere}}}
        with ThreadPoolExecutor() as pool:
            call = pool.submit(user.call, "Email/set", arguments)
            wait_for(lambda: flags_in(user, "F0"), "the first copy is made")
            master.kill()
            r = call.result()
        assert r["updated"] == {email: None} and get_email(user, r["created"]["e"]["id"], "id")
        assert [flags_in(user, name) for name in ["INBOX", *names]] == [[set()]] + [[{"new"}]] * len(names)
        user.close()
    finally:
        cluster.stop()
