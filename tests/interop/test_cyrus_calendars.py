"""Calendars and address books move from a real Cyrus to Roost and back."""
import json
import re
import subprocess

import pytest

from calendars import DAV, listed, types_of
from cyrus_murder import available
from mixed_cluster import mixed  # noqa: F401
from mta import Smtp
from registry import connect
from roost import ROOST, reload, wait_for

pytestmark = [pytest.mark.older_layout, pytest.mark.skipif(not available(), reason="no Cyrus murder is installed, or not root")]
EVENT = ('Content-Type: text/calendar\r\nContent-Disposition: attachment; filename="e.ics"\r\n\r\nBEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:x\r\n'
         "BEGIN:VEVENT\r\nUID:e\r\nDTSTAMP:20200101T000000Z\r\nDTSTART:20200101T000000Z\r\nEND:VEVENT\r\nEND:VCALENDAR\r\n")
TYPES = {"#calendars": "calendar", "#calendars.Default": "calendar", "#addressbooks": "addressbook"}
NAMES = " ".join(f'"user.native.{name}"' for name in TYPES)


def directory(m):
    return subprocess.run([ROOST, "mailbox", "list", "--murder", m.dir], check=True, capture_output=True, text=True).stdout


def described_by_cyrus(m):
    text = m.say("cyrus", f"SYNCGET MAILBOXES ({NAMES})", at_cyrus=True)
    facts = re.findall(r"(?:UNIQUEID|MBOXNAME|MBOXTYPE|UIDVALIDITY|LAST_UID|HIGHESTMODSEQ| ACL) (?:\"[^\"]*\"|\S+)|/vendor/cmu/cyrus-httpd\S+", text)
    return facts + [m.say("cyrus", 'SYNCGET FULLMAILBOX "user.native.#calendars.Default"', at_cyrus=True).split("GUID ")[1][:40]]


def account_of(m, user):
    return wait_for(lambda: connect(m).account(user), f"{user} has an account")["id"]


def test_calendars_go_to_roost_and_back(mixed):  # noqa: F811
    m = mixed
    m.cyrus.service["imap"].move(m.wait_master().imap)
    m.say("cyrus", "CREATE user/native", *(f"CREATE user/native/{name.replace('.', '/')} (TYPE {kind})" for name, kind in TYPES.items()),
          "SETACL user/native/#calendars/Default anyone r9", "SETACL user/native/#calendars/Default cyrus lri",
          f"APPEND user/native/#calendars/Default {{{len(EVENT)}+}}\r\n{EVENT}",
          f'SYNCAPPLY ANNOTATION %(MBOXNAME "user.native.#calendars.Default" ENTRY "{DAV}<DAV:>displayname" USERID "" VALUE Mine)', at_cyrus=True)
    before = described_by_cyrus(m)
    assert "MBOXTYPE c" in before and "<DAV:>displayname" in str(before)
    m.say("cyrus", "XFER user/native backenda", at_cyrus=True)
    assert types_of(directory(m), "native") == TYPES
    assert listed(m.wait_master().imap, "native") == ["INBOX"]
    m.move("native", "backendb")
    wait_for(lambda: m.servers_of("native") == {"backendb"}, "Cyrus has the user")
    assert described_by_cyrus(m) == before
    assert "-type:" not in directory(m)


def test_a_user_with_jmap_uploads_moves_to_cyrus(mixed):  # noqa: F811
    m = mixed
    m.make("bob")
    account = account_of(m, "bob")
    for number, data in enumerate(("", "a\0\nb"), 1):
        head = json.dumps({"user": "bob", "userId": account, "peer": "", "accountId": "a", "root": "user.bob", "method": "Roost/upload",
                           "arguments": {}, "time": 0, "attempt": 0, "number": number, "lane": "5c" * 16})
        assert "blobId" in m.say("murder", f"XJMAP CALL {{{len(head)}+}}\r\n{head} ~{{{len(data)}+}}\r\n{data}")
    m.move("bob", "backendb")
    wait_for(lambda: m.servers_of("bob") == {"backendb"}, "Cyrus has the user")
    assert "LAST_UID 2" in m.say("cyrus", 'SYNCGET MAILBOXES ("user.bob.#jmap")', at_cyrus=True)


def test_a_user_moves_to_cyrus_once_no_submission_waits(mixed):  # noqa: F811
    m, mta, numbers = mixed, Smtp(), iter(range(1, 100))
    m.make("thread")
    reload(m.wait_master(), smtp_backend="host", smtp_host=mta.address, smtp_helo_name="mail.example.org")
    account = account_of(m, "thread")

    def call(method, **arguments):
        head = json.dumps({"user": "thread", "userId": account, "peer": "", "accountId": "a", "root": "user.thread", "method": method,
                           "arguments": {"accountId": "a", **arguments}, "time": 0, "attempt": 0, "number": next(numbers), "lane": "5d" * 16})
        return m.say("murder", f"XJMAP CALL {{{len(head)}+}}\r\n{head} ~{{0+}}\r\n")

    def found(name, text):
        return re.search(f'"{name}":"([^"]+)"', text)[1]
    identity = call("Identity/get")
    address = found("email", identity)
    draft = f"From: {address}\r\n\r\nText\r\n"
    fetched = m.say("thread", f"APPEND INBOX {{{len(draft)}+}}\r\n{draft}", "EXAMINE INBOX", "FETCH * EMAILID")
    submission = found("id", call("EmailSubmission/set", create={"k": {
        "identityId": found("id", identity), "emailId": re.search(r"EMAILID \((.*?)\)", fetched)[1],
        "envelope": {"mailFrom": {"email": address, "parameters": {"HOLDFOR": "3600"}}, "rcptTo": [{"email": "ann@example.net"}]}}}))
    assert "waiting to be sent" in m.move("thread", "backendb", status=1)
    call("EmailSubmission/set", update={submission: {"undoStatus": "canceled"}})
    wait_for(lambda: "waiting to be sent" not in m.say("admin", "XFERCHECK user/thread"), "the job is gone")
    m.move("thread", "backendb")
    wait_for(lambda: m.servers_of("thread") == {"backendb"}, "Cyrus has the user")
    assert "MBOXTYPE s" in m.say("cyrus", 'SYNCGET MAILBOXES ("user.thread.#jmapsubmission")', at_cyrus=True) and not mta.mails()
    mta.close()
