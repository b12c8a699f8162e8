"""Email/import, and the updates and removals of Email/set (RFC 8621 sections 4.6 and 4.8)."""
import re
import threading

import pytest

from jmap import message
from jmap_mail import flags_in, folders, get_email, refusal, share, update_email
from managesieve import ManageSieve
from roost import wait_for


def import_email(user, text, mailboxes, account=None, **properties):
    email = {"blobId": user.upload(text, account=account), "mailboxIds": dict.fromkeys(mailboxes, True), **properties}
    return user.call("Email/import", accountId=account or user.account, emails={"new": email})


def test_import(user):
    """RFC 8621 section 4.8."""
    inbox, a, b = folders(user, "INBOX", "A", "B")
    text = message("Grüße", From="jörg@exämple.org")
    r = import_email(user, text, [a, b], keywords={"$Seen": True, "Work": True}, receivedAt="2020-02-03T04:05:06Z")
    made = r["created"]["new"]
    assert r["notCreated"] is None and r["oldState"] not in (None, r["newState"])
    assert set(made) == {"id", "blobId", "threadId", "size"} and user.download(made["blobId"]) == text
    assert get_email(user, made["id"], "threadId", "size", "mailboxIds", "keywords", "receivedAt", "subject") == {
        "threadId": made["threadId"], "size": len(text), "mailboxIds": {a: True, b: True}, "keywords": {"$seen": True, "work": True},
        "receivedAt": "2020-02-03T04:05:06Z", "subject": "Grüße"}
    assert flags_in(user, "A") == flags_in(user, "B") == [{"\\Seen", "work"}]
    again = import_email(user, text, [inbox])["notCreated"]["new"]
    assert (again["type"], again["existingId"]) == ("alreadyExists", made["id"]) and flags_in(user, "INBOX") == []
    assert user.error("Email/import", emails={}, ifInState=r["oldState"]) == "stateMismatch"


@pytest.mark.smoke
def test_import_converts_line_ends_and_reads_received(user):
    """RFC 8621 section 4.8: a repaired message has another blobId, and receivedAt has a default."""
    text = b"Received: by b; Tue, 1 Jan 2019 12:00:00 +0200\r\nReceived: by a; Mon, 1 Jan 2018 12:00:00 +0000\r\n" + message()
    inbox = {user.mailbox_id(): True}
    blobs = [user.upload(text.replace(b"\r\n", b"\n")), user.upload(text)]
    r = user.call("Email/import", emails={key: {"blobId": blob, "mailboxIds": inbox} for key, blob in zip("ab", blobs)})
    made = r["created"]["a"]
    assert made["blobId"] != blobs[0] and user.download(made["blobId"]) == text
    assert get_email(user, made["id"], "receivedAt") == {"receivedAt": "2019-01-01T10:00:00Z"}
    assert r["notCreated"]["b"]["existingId"] == made["id"]


@pytest.mark.smoke
def test_import_beside_an_email_from_cyrus(jmap_cluster, user):
    """RFC 8621 section 4.8: a duplicate that is allowed has its own id and its own keywords."""
    text = message()
    user.imap("SETACL INBOX admin lri")
    jmap_cluster.admin(b"APPEND user/%s XCYRUSIDS NIL {%d+}\r\n%s" % (user.name.encode(), len(text), text))
    old, = user.call("Email/query")["ids"]
    new = import_email(user, text, [user.mailbox_id()], keywords={"new": True})["created"]["new"]["id"]
    assert new != old and [get_email(user, email, "keywords")["keywords"] for email in (old, new)] == [{}, {"new": True}]


@pytest.mark.parametrize("date", ["0001-01-01T00:00:00Z", "1969-12-31T23:59:59Z", "9999-12-31T23:59:59Z"])
def test_extreme_dates_of_arrival(user, date):
    made = import_email(user, message(), [user.mailbox_id()], receivedAt=date)["created"]["new"]
    assert get_email(user, made["id"], "receivedAt") == {"receivedAt": date}
    user.imap("EXAMINE INBOX")
    assert f"-{date[:4]} {date[11:19]} +0000" in user.imap("FETCH 1 INTERNALDATE")[0]


@pytest.mark.smoke
def test_import_refuses_bad_input(user, new_user):
    """RFC 8621 section 4.8: each email fails alone."""
    other, inbox = new_user(), user.mailbox_id()
    good = {"blobId": user.upload(message()), "mailboxIds": {inbox: True}}
    cases = [({"blobId": None}, "blobId"), ({"blobId": 1}, "blobId"), ({"blobId": "Unone"}, "blobId"), ({"blobId": "B" + other.append()}, "blobId"),
             *(({"mailboxIds": bad}, "mailboxIds") for bad in (None, {}, [inbox], {inbox: False}, {"#x": True}, {other.mailbox_id(): True})),
             *(({"keywords": bad}, "keywords") for bad in ([], {"a": 1}, {"a b": True}, {"\\Deleted": True}, {"": True}, {"k" * 256: True})),
             ({"receivedAt": "2020-01-01T00:00:00+01:00"}, "receivedAt"), ({"subject": "x"}, "subject"),
             ({"keywords": {f"k{i}": True for i in range(257)}}, "tooManyKeywords"),
             ({"mailboxIds": {f"m{i}": True for i in range(101)}}, "tooManyMailboxes"),
             ({"blobId": user.upload(b"no header")}, "invalidEmail"), ({"blobId": user.upload(message(body="a\0b"))}, "invalidEmail")]
    r = user.call("Email/import", emails={**{f"c{i}": {**good, **change} for i, (change, _) in enumerate(cases)}, "good": good})
    assert [refusal(r["notCreated"][f"c{i}"]) for i in range(len(cases))] == [expected for _, expected in cases]
    assert list(r["created"]) == ["good"]
    assert user.error("Email/import") == user.error("Email/import", emails=[]) == "invalidArguments"
    assert user.error("Email/import", emails={f"c{i}": good for i in range(501)}) == "requestTooLarge"


def test_keywords_reach_every_copy(user):
    """RFC 8621 section 4.6."""
    folders(user, "A")
    text = message()
    email = user.append(text, flags="\\Answered old")
    user.append(text, flags="old")
    user.append(text, "A", flags="old")
    assert update_email(user, email, {"keywords/$SEEN": True, "keywords/a~1b": True, "keywords/Old": None, "keywords/absent": None}) is None
    assert flags_in(user, "INBOX") + flags_in(user, "A") == [{"\\Seen", "a/b", "\\Answered"}, {"\\Seen", "a/b"}, {"\\Seen", "a/b"}]
    assert update_email(user, email, {"keywords": {"$flagged": True}}) is None
    assert flags_in(user, "INBOX") + flags_in(user, "A") == [{"\\Flagged"}] * 3
    assert update_email(user, email, {"keywords": None}) is None and flags_in(user, "A") == [set()]


def test_mailboxes(user):
    """RFC 8621 section 4.6: an email can join, change and leave mailboxes, and keeps its keywords."""
    names = ["INBOX", "A", "B", "C"]
    inbox, a, b, c = folders(user, *names)
    email = user.append(flags="\\Seen")
    for patch, counts in [({"mailboxIds": {a: True}}, [0, 1, 0, 0]), ({"mailboxIds": {b: True, c: True, inbox: True}}, [1, 0, 1, 1]),
                          ({f"mailboxIds/{a}": True, f"mailboxIds/{b}": None, f"mailboxIds/{c}": None, "mailboxIds/none": None}, [1, 1, 0, 0])]:
        assert update_email(user, email, patch) is None
        assert [flags_in(user, name) for name in names] == [[{"\\Seen"}] * n for n in counts]
    user.imap("SELECT INBOX")
    user.imap("STORE 1 FLAGS (\\Flagged)")
    r = user.call("Email/set", update={email: {f"mailboxIds/{inbox}": None}})
    assert r["updated"] == {email: {"keywords": {"$flagged": True, "$seen": True}}}, "the unread copy has left"
    assert flags_in(user, "A") == [{"\\Seen", "\\Flagged"}]


def test_the_work_of_a_sieve_script_stays(user):
    """The script runs while the call is still adding the email to the other mailboxes."""
    sieve = ManageSieve(user.frontend.sieve, user.name)
    sieve.put("events", 'require "fileinto"; fileinto "Filed";')
    sieve.close()
    filed, box, *others = folders(user, "Filed", "Box", *(f"F{i}" for i in range(12)))
    user.imap('SETMETADATA Box (/shared/imapsieve/script "events")')
    email = user.append()
    assert user.call("Email/set", update={email: {"mailboxIds": dict.fromkeys([box, *others], True)}})["updated"]
    wait_for(lambda: set(get_email(user, email, "mailboxIds")["mailboxIds"]) == {filed, *others}, "the script has moved the email")
    assert flags_in(user, "Box") == [{"\\Deleted"}] and flags_in(user, "Filed") == [set()]


def test_bad_patches(user):
    """RFC 8620 section 5.3; RFC 8621 section 4.1.1: an email is always in a mailbox, and keywords have a syntax."""
    inbox, email = user.mailbox_id(), user.append(flags="old")
    for patch, expected in [
            ([], "invalidPatch"), ({"keywords": {}, "keywords/a": True}, "invalidPatch"), ({"keywords/a/b": True}, "invalidPatch"),
            ({"keywords/a~2": True}, "invalidPatch"), ({"keywords/a": True, "keywords/A": None}, "invalidPatch"), ({"from/0": None}, "invalidPatch"),
            ({"keywords/a": 0}, "keywords"), *(({f"keywords/a{c}": True}, "keywords") for c in '(){]%*"\\\x7f\xe4'), ({"mailboxIds": {}}, "mailboxIds"),
            ({"keywords/a": True, f"mailboxIds/{inbox}": None}, "mailboxIds"), ({"keywords/a": True, "mailboxIds/none": True}, "mailboxIds"),
            ({"keywords/a": True, "subject": "Other"}, "subject"), ({"size": 1}, "size"), ({"colour": None}, "colour"),
            ({f"keywords/k{i}": True for i in range(256)}, "tooManyKeywords")]:
        assert update_email(user, email, patch) == expected, patch
    assert flags_in(user, "INBOX") == [{"old"}]
    whole = user.call("Email/get", ids=[email])["list"][0]
    assert update_email(user, email, {**whole, "keywords": {"new": True}}) is None and flags_in(user, "INBOX") == [{"new"}]
    for arguments in {"update": []}, {"destroy": [1]}, {"destroy": ["a\0b"]}, {"create": "x"}, {"ifInState": 1}, {"other": 1}:
        assert user.error("Email/set", arguments) == "invalidArguments"
    assert user.error("Email/set", update={email: {}}, destroy=["x"] * 500) == "requestTooLarge"


@pytest.mark.smoke
def test_destroy(user, new_user):
    """RFC 8621 section 4.6: an email leaves all of its mailboxes. RFC 8620 section 5.3: notFound and stateMismatch."""
    other, text = new_user(), message()
    folders(user, "A")
    email, foreign = user.append(text), other.append()
    user.append(text)
    user.append(text, "A")
    assert user.error("Email/set", destroy=[email], ifInState="none") == "stateMismatch"
    state = user.call("Email/get", ids=[])["state"]
    r = user.call("Email/set", update={email: {}, "none": {}}, destroy=[email, foreign, email, "#x"], ifInState=state)
    assert r["destroyed"] == [email] and r["updated"] is None and (r["oldState"], r["newState"]) == (state, user.call("Email/get", ids=[])["state"])
    assert {key: e["type"] for key, e in {**r["notUpdated"], **r["notDestroyed"]}.items()} == {
        email: "willDestroy", "none": "notFound", foreign: "notFound", "#x": "notFound"}
    assert flags_in(user, "INBOX") == flags_in(user, "A") == [] and flags_in(other, "INBOX") == [set()]


def test_rights(user, new_user):
    """RFC 8621 section 2: a change needs its right in all mailboxes of the email."""
    owner, text = new_user(), message()
    seen, readable, insertable, writable, _ = folders(owner, "Seen", "Readable", "Insertable", "Writable", "Private")
    both, flagged, plain = owner.append(text, "Seen"), owner.append(mailbox="Writable", flags="\\Flagged"), owner.append(mailbox="Seen")
    owner.append(text, "Readable")
    hidden = owner.append(mailbox="Private")
    account = share(owner, user, Seen="lrs", Readable="lr", Insertable="lri", Writable="lrswite")
    for email, patch, expected in [
            (both, {"keywords/$seen": True}, "forbidden"), (plain, {"keywords/$seen": True, "keywords/work": True}, "forbidden"),
            (plain, {"mailboxIds": {writable: True}}, "forbidden"), (plain, {f"mailboxIds/{readable}": True}, "forbidden"),
            (flagged, {"mailboxIds": {insertable: True}}, "forbidden"), (hidden, {"keywords/$seen": True}, "notFound"),
            (plain, {f"mailboxIds/{owner.mailbox_id('Private')}": True}, "mailboxIds")]:
        assert update_email(user, email, patch, account) == expected, patch
    assert user.call("Email/set", accountId=account, destroy=[plain])["notDestroyed"][plain]["type"] == "forbidden"
    assert import_email(user, message(), [insertable], account, keywords={"$seen": True})["notCreated"]["new"]["type"] == "forbidden"
    assert import_email(user, message(), [writable, seen], account)["notCreated"]["new"]["type"] == "forbidden"
    assert flags_in(owner, "Writable") == [{"\\Flagged"}] and flags_in(owner, "Insertable") == []
    assert get_email(user, plain, "keywords", account=account) == {"keywords": {}}
    assert update_email(user, plain, {"keywords/$seen": True}, account) is None
    assert get_email(user, plain, "keywords", account=account) == {"keywords": {"$seen": True}} and flags_in(owner, "Seen") == [set(), set()]


def test_a_failed_change_is_taken_back(jmap_cluster, user):
    """RFC 8620 section 5.3: no object is changed in part."""
    inbox, a, b, full = folders(user, "INBOX", "A", "B", "Full")
    jmap_cluster.admin(f"SETQUOTA user/{user.name}/Full (MESSAGE 0)")
    email = user.append(flags="old")
    assert update_email(user, email, {"keywords": {"new": True}, "mailboxIds": {a: True, b: True, full: True}}) == "overQuota"
    assert import_email(user, message(), [a, b, full])["notCreated"]["new"]["type"] == "overQuota"
    assert import_email(user, message(), [full])["notCreated"]["new"]["type"] == "overQuota"
    assert [flags_in(user, name) for name in ("INBOX", "A", "B", "Full")] == [[{"old"}], [], [], []]


def test_the_keywords_of_a_mailbox_are_limited(user):
    a, = folders(user, "A")
    for n in range(4):
        assert import_email(user, message(), [a], keywords={f"k{n}-{i}": True for i in range(256)})["created"]
    email = user.append()
    assert update_email(user, email, {"keywords/extra": True, "mailboxIds": {a: True}}) == "tooManyKeywords"
    assert import_email(user, message(), [a], keywords={"extra": True})["notCreated"]["new"]["type"] == "tooManyKeywords"
    assert flags_in(user, "INBOX") == [set()]
    assert update_email(user, email, {"keywords/k0-0": True, "mailboxIds": {a: True}}) is None


def test_many_emails_in_one_call(jmap_cluster, user):
    a, *others = folders(user, "A", *(f"F{i}" for i in range(24)))
    texts = [message(str(i)) for i in range(500)]
    user.imap(b"APPEND INBOX" + b"".join(b" {%d+}\r\n%s" % (len(text), text) for text in texts))
    user.imap("EXAMINE INBOX")
    ids = re.findall(r"EMAILID \((\S+?)\)", "".join(user.imap("FETCH 1:* EMAILID")))
    jmap_cluster.admin(f"SETQUOTA user/{user.name}/F0 (MESSAGE 0)")
    r = user.call("Email/set", create={"e": {"mailboxIds": {others[1]: True}}},
                  update={email: {"mailboxIds": dict.fromkeys([*others, a], True)} for email in ids[:499]})
    assert [r["notUpdated"][email]["type"] for email in ids[:499]] == ["overQuota"] * 399 + ["rateLimit"] * 100
    r = user.call("Email/set", update={email: {"keywords/$seen": True, "mailboxIds": {a: True}} for email in ids})
    assert r["updated"] == dict.fromkeys(ids) and r["oldState"] and flags_in(user, "A") == [{"\\Seen"}] * 500
    assert user.call("Email/set", destroy=ids)["destroyed"] == ids and flags_in(user, "A") == []


@pytest.mark.parametrize("change", ["update", "destroy"])
def test_an_imap_client_moves_the_emails_meanwhile(user, change):
    """Whatever is reported as done must be done, although the messages keep changing their place."""
    folders(user, "A")
    ids = [user.append() for _ in range(8)]
    is_finished = threading.Event()

    def keep_moving():
        while not is_finished.is_set():
            for source, target in ("INBOX", "A"), ("A", "INBOX"):
                user.imap(f"SELECT {source}")
                user.own_imap.cmd(f"UID MOVE 1:* {target}")
    mover = threading.Thread(target=keep_moving)
    mover.start()
    try:
        results = [user.call("Email/set", {change: {email: {"keywords/done": True}} if change == "update" else [email]}) for email in ids]
    finally:
        is_finished.set()
        mover.join()
    done = [email for r in results for email in r["updated"] or r["destroyed"] or []]
    assert {e["type"] for r in results for e in (r["notUpdated"] or r["notDestroyed"] or {}).values()} <= {"serverFail"}
    left = {e["id"] for e in user.call("Email/get", ids=ids, properties=["keywords"])["list"] if not e["keywords"]}
    assert left == set(ids) - set(done)
