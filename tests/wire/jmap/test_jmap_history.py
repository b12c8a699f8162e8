"""States, Email/changes and threads (RFC 8620 section 5.2, RFC 8621 sections 3 and 4.3), while other protocols change the mail."""
import re

import pytest

from jmap import message
from roost import PASSWORD, Raw, wait_for


def state(client, kind="Email", **arguments):
    return client.call(kind + "/get", ids=[], **arguments)["state"]


def changes(client, since, kind="Email", **arguments):
    got = client.call(kind + "/changes", sinceState=since, **arguments)
    assert got["oldState"] == since and not got["hasMoreChanges"] and got["newState"] == state(client, kind, **arguments)
    return [sorted(got[name]) for name in ("created", "updated", "destroyed")]


def thread_of(client, email):
    return client.call("Email/get", ids=[email], properties=["threadId"])["list"][0]["threadId"]


def imap_threads(client):
    return re.findall(r"THREADID (?:\((\S+)\)|NIL)\)", "\n".join(client.imap("FETCH 1:* THREADID")))


def test_a_state_changes_with_its_type_and_only_then(user):
    """RFC 8620 section 5.1."""
    email = user.append()
    before = state(user), state(user, "Thread")
    user.imap("CREATE Other")
    user.imap("SELECT INBOX")
    user.imap("STORE 1 +FLAGS (Brief)")
    user.imap("STORE 1 -FLAGS (Brief)")
    assert (state(user), state(user, "Thread")) == before and changes(user, before[0]) == [[], [], []]
    user.imap("STORE 1 +FLAGS (\\Flagged)")
    assert changes(user, before[0]) == [[], [email], []] and state(user, "Thread") == before[1]


def test_each_email_is_reported_once_by_its_net_change(user):
    """RFC 8620 section 5.2, and RFC 8621 section 4.1.1 for \\Deleted."""
    moved, flagged, hidden = (user.append() for _ in range(3))
    since = state(user)
    new, brief = user.append(), user.append()
    state(user)
    for command in "CREATE Other", "SELECT INBOX", "STORE 2,4 +FLAGS (\\Seen)", "STORE 3,5 +FLAGS (\\Deleted)", "MOVE 1 Other":
        user.imap(command)
    assert changes(user, since) == [[new], sorted([moved, flagged]), [hidden]]
    since = state(user)
    user.imap("STORE 1:* -FLAGS (\\Deleted)")
    user.imap("DELETE Other")
    assert changes(user, since) == [sorted([hidden, brief]), [], [moved]]


def test_copies_are_one_email_that_is_seen_when_all_are(user):
    email = user.append(flags="\\Seen Work")
    for command in "CREATE Other", "COPY 1 Other", "SELECT Other", "STORE 1 FLAGS (\\Flagged)":
        user.imap(command)
    got, = user.call("Email/get", properties=["keywords", "mailboxIds"])["list"]
    assert (got["id"], set(got["keywords"]), len(got["mailboxIds"])) == (email, {"work", "$flagged"}, 2)


def test_delivery_and_pop3_are_seen_immediately(jmap_cluster, user):
    since = state(user)
    user.deliver()
    (email,), _, _ = changes(user, since)
    since, pop = state(user), Raw(jmap_cluster.front.pop3)
    pop.line()
    for command in f"USER {user.name}", f"PASS {PASSWORD}", "DELE 1", "QUIT":
        pop.send(command.encode() + b"\r\n")
        assert pop.line().startswith("+OK")
    pop.close()
    assert changes(user, since) == [[], [], [email]]


def test_pages_announce_an_email_before_they_update_it(user):
    """RFC 8620 section 5.2: maxChanges, and the order of intermediate states."""
    since, emails, known = state(user), [], []
    for _ in range(5):
        emails.append(user.append())
        state(user)
    user.imap("SELECT INBOX")
    user.imap("STORE 1 +FLAGS (\\Seen)")
    while True:
        page = user.call("Email/changes", sinceState=since, maxChanges=2)
        assert len(page["created"] + page["updated"]) <= 2 and set(page["updated"]) <= set(known)
        known, since = known + page["created"], page["newState"]
        if not page["hasMoreChanges"]:
            break
    assert known == emails and since == state(user)


@pytest.mark.parametrize("arguments", [{"sinceState": None}, {"sinceState": 5}, {"maxChanges": 0}, {"maxChanges": -1}, {"maxChanges": 1.5}, {"other": 1}])
def test_bad_arguments_of_changes(user, arguments):
    """RFC 8620 section 5.2: maxChanges must be positive."""
    assert user.error("Email/changes", {"sinceState": state(user), **arguments}) == "invalidArguments"


def test_a_state_that_was_never_given(user, new_user):
    """RFC 8620 section 5.2: cannotCalculateChanges."""
    own = state(user)
    for since in "", "x", own + "0", own + "\0", state(new_user()), "9" * 5000:
        assert user.error("Thread/changes", sinceState=since) == "cannotCalculateChanges"


def test_a_thread_needs_a_common_id_and_subject(user):
    """RFC 8621 section 3: emailIds are sorted by receivedAt."""
    def add(subject, day, **fields):
        return user.append(message(subject, **fields), date=f"0{day}-Jan-2026 10:00:00 +0000")
    reply = add("Re: [list] Plan", 2, Message_ID="<b@x>", In_Reply_To="<a@x>")
    thread, since = thread_of(user, reply), state(user, "Thread")
    late, first = add("Fwd: plan", 3, References="<a@x> <b@x>"), add("Plan", 1, Message_ID="<a@x>")
    others = sorted(thread_of(user, email) for email in (add("Plan", 4), add("Re: Lunch", 4, In_Reply_To="<a@x>")))
    got = user.call("Thread/get", ids=[thread, "T0", thread])
    assert (got["list"], got["notFound"]) == ([{"id": thread, "emailIds": [first, reply, late]}], ["T0"])
    assert changes(user, since, "Thread") == [others, [thread], []]
    since = state(user, "Thread")
    for command in "SELECT INBOX", "STORE 1:3 +FLAGS (\\Deleted)", "EXPUNGE":
        user.imap(command)
    assert changes(user, since, "Thread") == [[], [], [thread]]
    assert sorted(item["id"] for item in user.call("Thread/get", properties=["id"])["list"]) == others
    assert user.error("Thread/get", properties=["size"]) == "invalidArguments"
    assert user.error("Thread/get", ids=[f"T{i}" for i in range(5000)]) == "requestTooLarge"


def test_threads_are_not_merged_and_have_a_stable_order(user):
    """RFC 8621 section 3: a threadId never changes, and emails of one time have a stable order."""
    def add(**fields):
        return user.append(message("Plan", **fields), date="01-Jan-2026 10:00:00 +0000")
    one, other = add(Message_ID="<a@x>"), add(Message_ID="<b@x>")
    threads = thread_of(user, one), thread_of(user, other)
    links = [add(References="<a@x> <b@x>") for _ in range(3)]
    assert [item["emailIds"] for item in user.call("Thread/get", ids=threads)["list"]] == [[one], sorted([other, *links])]


def test_imap_has_the_same_threads_once_jmap_was_used(user):
    first = user.append(message("Plan", Message_ID="<a@x>"))
    assert imap_threads(user) == [""]
    thread = thread_of(user, first)
    user.append(message("Other"))
    user.append(message("Re: Plan", References="<a@x>"))
    same, other, again = imap_threads(user)
    assert same == again == thread != other != ""
    assert "* SEARCH 1 3" in user.imap(f"SEARCH THREADID {thread}")
    assert any(line.endswith("ALL 1,3") for line in user.imap(f"ESEARCH IN (personal) THREADID {thread}"))


def test_a_guest_has_the_history_of_what_they_may_read(user, new_user):
    """RFC 8621 section 9.5."""
    guest = new_user("backendb")
    user.imap("CREATE Team")
    secret = user.append(message("Plan", Message_ID="<a@x>"))
    shared = user.append(message("Re: Plan", References="<a@x>"), "Team", "\\Seen")
    user.imap(f"SETACL Team {guest.name} lrs")
    wait_for(lambda: user.account in guest.session()["accounts"], "the account is listed")
    there = {"accountId": user.account}
    thread, = guest.call("Thread/get", there)["list"]
    assert thread["emailIds"] == [shared] and guest.call("Email/get", there, ids=[secret])["notFound"] == [secret]
    since, owners = state(guest, **there), state(user)
    guest.imap(f'SELECT "Other Users/{user.name}/Team"')
    guest.imap("STORE 1 +FLAGS (\\Seen)")
    user.imap(f"SETACL INBOX {guest.name} lr")
    assert changes(guest, since, **there) == [[secret], [shared], []] and state(user) == owners
    since = state(guest, **there)
    user.imap(f"DELETEACL INBOX {guest.name}")
    assert changes(guest, since, **there) == [[], [], [secret]]
    user.imap("SELECT Team")
    user.imap("MOVE 1 INBOX")
    assert guest.call("Thread/get", there, ids=[thread["id"]])["notFound"] == [thread["id"]]


def test_a_guest_notices_when_seen_becomes_shared(user, new_user):
    guest, email, there = new_user(), user.append(), {"accountId": user.account}
    user.imap(f"SETACL INBOX {guest.name} lrs")
    wait_for(lambda: user.account in guest.session()["accounts"], "the account is listed")
    guest.imap(f'SELECT "Other Users/{user.name}"')
    guest.imap("STORE 1 +FLAGS (\\Seen)")
    for value, keywords in ("true", {}), ("false", {"$seen": True}):
        since = state(guest, **there)
        user.imap(f'SETMETADATA INBOX (/shared/vendor/cmu/cyrus-imapd/sharedseen "{value}")')
        assert changes(guest, since, **there) == [[], [email], []]
        assert guest.call("Email/get", there, properties=["keywords"])["list"][0]["keywords"] == keywords


def test_renaming_the_inbox_moves_its_emails(user):
    email, since = user.append(), state(user)
    user.imap("RENAME INBOX Before")
    assert changes(user, since) == [[], [email], []]


def test_a_users_session_cannot_run_calls_for_others(jmap_cluster, user):
    session = Raw(jmap_cluster.front.imap).login(user.name)
    assert not session.cmd('XJMAP CALL "{}" ""')[1].startswith("OK")
    session.close()
