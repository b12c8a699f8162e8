"""A change is done, but its answer is lost. The frontend repeats it, at the same server or after a move, and it takes effect once.
The outbox may likewise lose the MTA's answer."""
import contextlib
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from imap_commands import literal, must
from jmap import JmapCluster, message
from managesieve import ManageSieve, install
from pop3 import Pop3
from relay import DirectoryRelay, Relay
from roost import reload, status, wait_for
from sending import Sender

TEXT = literal("Subject: new\r\n\r\ntext\r\n").decode()
VACATION = 'require "vacation"; vacation :addresses "us@example.org" "away";'


@pytest.fixture(scope="module")
def m():
    """The frontend reaches backenda through relays."""
    m = JmapCluster(defaultdomain="example.org")
    m.relays = {service: Relay(getattr(m.first, service)) for service in ("imap", "lmtp", "pop3", "sieve")}
    directory = DirectoryRelay(m.mupdate_port, m.relays.values())
    m.values["mupdate_port"] = directory.port
    with m:
        yield m
    for relay in directory, *m.relays.values():
        relay.close()


@pytest.fixture
def user(m):
    with contextlib.closing(m.new_user()) as user:
        user.imap("CREATE Box")
        yield user


@pytest.fixture(params=["cut", "move"])
def lose_answer(m, user, request):
    def run(service, word, change):
        """Return the result of CHANGE, after dropping the first answer that contains WORD."""
        relay = m.relays[service]
        relay.hold(word)
        with ThreadPoolExecutor() as pool:
            result = pool.submit(change)
            try:
                wait_for(lambda: relay.holds, "the backend answers")
                if request.param == "move":
                    m.roost("user", "move", user.name, "backendb")
            finally:
                relay.cut()
                relay.hold(None)
            return result.result()
    return run


def counts(user, *mailboxes):
    return [int(re.search(r"MESSAGES (\d+)", str(user.imap(f"STATUS {box} (MESSAGES)")))[1]) for box in mailboxes]


def recipients(m, user):
    """Of the mail that concerns USER, once the outboxes are empty."""
    wait_for(lambda: all(status(d).get("outbox_jobs") == 0 for d in m.members.values()), "no job is left")
    return sorted(mail.recipients[0].split("@")[0] for mail in m.mta.mails() if mail.recipients[0].endswith(f"@{user.name}.example.net"))


@pytest.mark.smoke
@pytest.mark.parametrize("command, answer, expected", [
    pytest.param(f"APPEND Box {TEXT} {TEXT}", r"APPENDUID \d+ 1:2\]", {"Box": 2}, id="append"),
    pytest.param("COPY 2 Box", r"COPYUID \d+ 2 1\]", {"INBOX": 2, "Box": 1}, id="copy"),
    pytest.param("MOVE 1 Box", r"COPYUID \d+ 1 1\]", {"INBOX": 1, "Box": 1}, id="move"),
    pytest.param(f"REPLACE 1 Box {TEXT}", r"APPENDUID \d+ 1\]", {"INBOX": 1, "Box": 1}, id="replace"),
    pytest.param("CREATE New", "MAILBOXID", {"New": 0}, id="create")])
def test_imap(m, user, lose_answer, command, answer, expected):
    with contextlib.closing(m.raw(m.front.imap).login(user.name)) as c:
        must(c, f"APPEND INBOX {TEXT} {TEXT}")
        must(c, "SELECT INBOX")
        lines, done = lose_answer("imap", b"lost OK", lambda: c.send(f"lost {command}\r\n") or c.until("lost"))
    assert done.startswith("OK") and re.search(answer, " ".join([*lines, done])), (lines, done)
    assert counts(user, *expected) == list(expected.values())


def must_despite_loss(m, user, lose_answer, command):
    with contextlib.closing(m.raw(m.front.imap).login(user.name)) as c:
        done = lose_answer("imap", b"lost OK", lambda: c.send(f"lost {command}\r\n") or c.until("lost"))[1]
    assert done.startswith("OK"), done


@pytest.mark.smoke
@pytest.mark.parametrize("command", ["RENAME Box New", "DELETE Box"], ids=["rename", "delete"])
def test_imap_removes_a_name(m, user, lose_answer, command):
    must_despite_loss(m, user, lose_answer, command)


@pytest.mark.parametrize("command", ["RENAME Box/a New", "DELETE Box/a/b"], ids=["rename", "delete"])
def test_imap_removes_a_nested_name(m, user, lose_answer, command):
    user.imap("CREATE Box/a/b")
    must_despite_loss(m, user, lose_answer, command)


def test_imap_deletes_permanently(m, user, lose_answer):
    reload(m.first, delete_mode="immediate")
    try:
        must_despite_loss(m, user, lose_answer, "DELETE Box")
    finally:
        reload(m.first, delete_mode=None)


@pytest.mark.parametrize("lose_answer", ["cut"], indirect=True)
def test_imap_does_not_follow_a_parent_on_another_server(m, user, lose_answer):
    far = f"far-{user.name}"
    for command in f"CREATE {far} backendb", f"CREATE {far}/near backenda", f"SETACL {far}/near {user.name} lrx":
        m.admin(command)
    must_despite_loss(m, user, lose_answer, f'DELETE "Shared Folders/{far}/near"')


def test_jmap_destroys_a_mailbox(user, lose_answer):
    box = user.mailbox_id("Box")
    assert lose_answer("imap", b'"newState"', lambda: user.call("Mailbox/set", destroy=[box]))["destroyed"] == [box]


@pytest.mark.smoke
def test_imap_move_from_another_server(m, user, lose_answer):
    far = f"far-{user.name}"
    for command in f"CREATE {far} backendb", f"SETACL {far} {user.name} lrswite", f"SETACL {far} admin lrswitea", f"APPEND {far} {TEXT} {TEXT}":
        m.admin(command)
    user.imap(f'SELECT "Shared Folders/{far}"')
    lose_answer("imap", b"APPENDUID", lambda: user.imap("MOVE 1 Box"))
    assert counts(user, f'"Shared Folders/{far}"', "Box") == [1, 1]


@pytest.mark.smoke
@pytest.mark.parametrize("script", [None, 'require "fileinto"; fileinto "Box";'], ids=["plain", "filed"])
def test_lmtp(m, user, lose_answer, script):
    """An equal message afterwards is a delivery of its own."""
    text = message()
    if script:
        install(m.front.sieve, user.name, script)
    lose_answer("lmtp", b"250 2.1.5", lambda: user.deliver(text))
    user.deliver(text)
    assert counts(user, "INBOX", "Box") == ([0, 2] if script else [2, 0])


@pytest.mark.smoke
def test_sieve_sends_once(m, user, lose_answer):
    """Without a Message-ID, only the delivery's id prevents a second redirect."""
    install(m.front.sieve, user.name, f'{VACATION} redirect "home@{user.name}.example.net";')
    lose_answer("lmtp", b"250 2.1.5", lambda: user.deliver(b"To: us@example.org\r\n\r\ntext\r\n", f"ann@{user.name}.example.net"))
    wait_for(lambda: len(recipients(m, user)) >= 2, "both are sent")
    assert recipients(m, user) == ["ann", "home"] and counts(user, "INBOX") == [0]


@pytest.mark.smoke
def test_pop3(m, user, lose_answer):
    user.imap(f"APPEND INBOX {TEXT} {TEXT} {TEXT} {TEXT}")
    with contextlib.closing(Pop3(m.front.pop3, user.name)) as c:
        ids = list(c.rows("UIDL").values())
        for command in "DELE 2", "RSET", "DELE 1", "DELE 3":
            c.ok(command)
        lose_answer("pop3", b"+OK bye", lambda: c.ok("QUIT"))
    with contextlib.closing(Pop3(m.front.pop3, user.name)) as c:
        assert list(c.rows("UIDL").values()) == ids[1::2]


@pytest.mark.smoke
def test_managesieve(m, user, lose_answer):
    with contextlib.closing(ManageSieve(m.front.sieve, user.name)) as c:
        c.put("old", "keep;")
        lose_answer("sieve", b"OK\r\n", lambda: c.ok('RENAMESCRIPT "old" "new"'))
        assert c.names() == ['"new"']


@pytest.mark.smoke
def test_jmap(user, lose_answer):
    """The first call leaves its records in the lane that the second one uses."""
    def drafts(*subjects):
        return {subject: {"mailboxIds": {box: True}, "subject": subject} for subject in subjects}
    box = user.mailbox_id("Box")
    old = user.call("Email/set", create=drafts("old"))["created"]["old"]["id"]
    result = lose_answer("imap", b'"newState"', lambda: user.call("Email/set", create=drafts(*"abcdefgh"), destroy=[old]))
    assert result["destroyed"] == [old] and counts(user, "Box") == [8]
    assert sorted(user.call("Email/query")["ids"]) == sorted(email["id"] for email in result["created"].values())


@pytest.mark.smoke
def test_jmap_submission(m, user, lose_answer):
    s = Sender(m, user)
    draft = s.draft()
    submission = lose_answer("imap", b'"newState"', lambda: s.submit(draft, hold=3600))
    assert user.call("EmailSubmission/query")["ids"] == [submission]


@pytest.mark.smoke
def test_a_deferred_reply_is_repeated_but_one_in_doubt_is_not(m, user):
    """The MTA first defers the reply. It then accepts it without answering, and the backend is killed."""
    sender, logged = f"hang@{user.name}.example.net", len(m.first.text())
    install(m.front.sieve, user.name, VACATION)
    m.mta.set_down(True)
    try:
        user.deliver(message(To="us@example.org"), sender)
        wait_for(lambda: "451 down" in m.first.text()[logged:], "the reply is deferred")
    finally:
        m.mta.set_down(False)
    wait_for(lambda: any(sender in mail.recipients for mail in m.mta.mails()), "the MTA has the reply")
    m.first.kill()
    m.first.start()
    m.wait_until_ready()
    wait_for(lambda: "an earlier master may have sent it" in m.first.text(), "the job is found")
    assert recipients(m, user) == ["hang"]
