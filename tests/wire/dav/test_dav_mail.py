"""Scheduling messages between servers and by mail (RFC 6047)."""
import base64
import contextlib
import json
import quopri
import re
import uuid

import pytest

from dav import administer, unfold
from invitations import CAROL, attendees, calendar_mail, invite, meeting, reply, sent_mail, settle, wait_for_attendees
from jmap import message
from roost import Raw, wait_for
from tools import dump


def test_an_invitation_reaches_both_servers_and_an_outside_address(dav_cluster, ann, bob, new_dav_user):
    """Both replies then change the organizer's event."""
    neighbor, uid = new_dav_user("backenda"), str(uuid.uuid4())
    path = invite(ann, bob.address, neighbor.address, CAROL, uid=uid, location="Room 7")
    wait_for_attendees(ann, path, "SCHEDULE-STATUS", {bob.address: "1.2", neighbor.address: "1.2", CAROL: "1.1"})
    (envelope, mail), = sent_mail(dav_cluster, ann)
    assert envelope.recipients == [CAROL] and (mail["From"], mail["To"], mail["Subject"]) == (ann.address, CAROL, "Invitation: Meeting")
    assert [part.get_content_type() for part in mail.walk()] == ["multipart/mixed", "multipart/alternative", "text/plain", "text/calendar", "application/ics"]
    _, _, text, calendar, attachment = mail.walk()
    assert all(words in text.get_content() for words in ("Start: 2090-01-04 09:00 (UTC)", "Place: Room 7", f"Organizer: {ann.address}"))
    assert calendar.get_param("method") == "REQUEST" and {"METHOD:REQUEST", f"UID:{uid}"} <= set(unfold(calendar.get_content()))
    assert attachment.get_content() == calendar.get_payload(decode=True) and not any(part.defects for part in mail.walk())

    (copy,) = bob.members(bob.calendar)
    accepted = [line.replace("NEEDS-ACTION", "ACCEPTED") if line.endswith(bob.mailto) else line for line in unfold(bob.get(copy).text)]
    assert bob.put(copy, "\r\n".join(accepted) + "\r\n").status == 204
    ann.mail.deliver(calendar_mail(reply(ann, CAROL, uid, "DECLINED")))
    wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "ACCEPTED", neighbor.address: "NEEDS-ACTION", CAROL: "DECLINED"})
    assert ann.delete(path).status == 204
    wait_for(lambda: len(sent_mail(dav_cluster, ann)) > 1, "the cancellation is sent")
    assert [mail["Subject"] for _, mail in sent_mail(dav_cluster, ann)] == ["Invitation: Meeting", "Canceled: Meeting"]


def test_only_an_invited_sender_can_reply(ann):
    uid = str(uuid.uuid4())
    path = invite(ann, CAROL, uid=uid)
    for author, attendee in ("dave@example.net", "dave@example.net"), ("dave@example.net", CAROL):
        ann.mail.deliver(calendar_mail(reply(ann, attendee, uid, "ACCEPTED"), From=author))
    settle(ann)
    assert attendees(ann, path, "PARTSTAT") == {CAROL: "NEEDS-ACTION"}


def test_addresses_are_resolved(dav_cluster, ann, bob, new_dav_user):
    second, third = new_dav_user("backenda"), new_dav_user("backendb")
    team, press = f"team-{ann.address}", f"press-{ann.address}"
    administer(dav_cluster, "alias", "add", team, second.name, third.name)
    administer(dav_cluster, "alias", "add", press, bob.name, "office@example.net")
    expected = {team: "1.2", press: "1.1", f"{bob.name}+work@example.org": "1.2", f"{bob.name}@example.net": "1.1", "nobody@example.org": "3.7"}
    wait_for_attendees(ann, invite(ann, *expected), "SCHEDULE-STATUS", expected)
    assert [len(user.members(user.calendar)) for user in (bob, second, third)] == [1, 1, 1]
    assert [sorted(envelope.recipients) for envelope, _ in sent_mail(dav_cluster, ann)] == [[press, f"{bob.name}@example.net"]]


def test_a_refused_recipient_does_not_stop_the_others(ann):
    expected = {CAROL: "1.1", "never@example.net": "5.3"}
    wait_for_attendees(ann, invite(ann, *expected), "SCHEDULE-STATUS", expected)


def test_text_cannot_add_header_fields(dav_cluster, ann):
    ann.add(meeting(ann.address, CAROL, summary="Grüße\\nBcc: eve@example.net").replace("ORGANIZER:", 'ORGANIZER;CN="Änn^nX-Added: 1":'))
    (envelope, mail), = wait_for(lambda: sent_mail(dav_cluster, ann), "the mail is sent")
    assert envelope.text.isascii() and "Bcc" not in mail and "X-Added" not in mail and mail["Subject"] == "Invitation: Grüße Bcc: eve@example.net"
    assert mail["From"].addresses[0].display_name == "Änn X-Added: 1"


def multipart(subtype, *parts):
    return f"Content-Type: multipart/{subtype}; boundary={subtype}\r\n\r\n" + "".join(f"--{subtype}\r\n{part}\r\n" for part in parts) + f"--{subtype}--"


def mail_of(entity):
    return message(From=CAROL).partition(b"\r\n\r\n")[0] + b"\r\n" + entity.encode() + b"\r\n"


def summaries(user):
    return sorted(re.search("SUMMARY:(.*)\r", user.get(path).text)[1] for path in user.members(user.calendar))


def test_invitations_are_found_in_all_forms_of_mail(ann):
    def request(summary):
        return meeting(CAROL, ann.address, summary=summary, method="REQUEST")
    ann.members(ann.calendar)
    plain, encoded = "Content-Type: text/plain\r\n\r\nHello", "Content-Type: %s\r\nContent-Transfer-Encoding: %s\r\n\r\n%s"
    for entity in [
        multipart("mixed", multipart("alternative", plain, "Content-Type: TEXT/Calendar\r\n\r\n" + request("nested"))),
        multipart("mixed", plain, encoded % ("application/ics", "base64", base64.encodebytes(request("attached").encode()).decode())),
        encoded % ("text/calendar; charset=iso-8859-1", "quoted-printable", quopri.encodestring(request("Grüße").encode("latin-1")).decode()),
        multipart("mixed", plain, "Content-Type: message/rfc822\r\n\r\n" + calendar_mail(request("forwarded")).decode()),
        "Content-Type: text/calendar\r\n\r\n" + meeting(CAROL, ann.address, summary="no method"),
        "Content-Type: text/calendar; method=REQUEST\r\n\r\nBEGIN:VCALENDAR\r\nMETHOD:REQUEST",
    ]:
        ann.mail.deliver(mail_of(entity))
    settle(ann)
    assert summaries(ann) == ["Grüße", "attached", "nested"] and "MESSAGES 7" in ann.mail.imap("STATUS INBOX (MESSAGES)")[0]


def test_suspect_and_filtered_mail_changes_nothing(ann):
    script = """require ["fileinto", "mailbox"]; if header :is "Subject" "discard" { discard; }
        elsif header :is "Subject" "junk" { fileinto :create "Junk"; } elsif header :is "Subject" "filed" { fileinto :create "Work"; }"""
    ann.members(ann.calendar)
    ann.mail.call("SieveScript/set", create={"s": {"name": "s", "blobId": ann.mail.upload(script.encode())}}, onSuccessActivateScript="#s")
    cases = {"discard": {}, "junk": {}, "filed": {}, "spam": {"X_Spam_Flag": "YES"}, "authors": {"From": f"{CAROL}, dave@example.net"},
             "failed": {"Authentication_Results": "mx.example.org; spf=pass;\r\n DMARC = fail (p=none) header.from=example.net"},
             "passed": {"Authentication_Results": "mx.example.org; dmarc=pass; arc=pass (dmarc=fail)"}, "stranger": {"From": "dave@example.net"}}
    for name, fields in cases.items():
        ann.mail.deliver(calendar_mail(meeting(CAROL, ann.address, summary=name, method="REQUEST"), subject=name, **fields))
    settle(ann)
    assert summaries(ann) == ["filed", "passed"]


def test_a_job_is_no_second_delivery_and_leaves_nothing(dav_cluster, ann, new_dav_user):
    """A user without calendars gets none."""
    other, backend = new_dav_user("backenda"), dav_cluster.members["backenda1"]
    ann.members(ann.calendar)
    for user in ann, other:
        user.mail.deliver(calendar_mail(meeting(CAROL, user.address, method="REQUEST")))
    settle(ann)
    wait_for(lambda: re.search(f"delivered .*mbox=user.{other.name} ", backend.text()), "the deliveries are logged")
    assert "Outbox" not in "".join(line for line in backend.text().splitlines() if " mail.message." in line and f"user.{ann.name}." in line)
    assert "#calendars" not in administer(dav_cluster, "user", "show", other.name) and summaries(ann) == ["Meeting"]
    wait_for(lambda: re.search(rf"^mailbox \S*{ann.name}\S*Outbox\S* .* exists=0 ", dump(backend), re.M), "the jobs are removed")
    assert "Outbox" not in administer(dav_cluster, "undelete", ann.name, "--list", "--all")


def test_our_own_mail_does_not_loop(dav_cluster, ann, bob):
    """The MTA returns the mail for an alias with an outside address to its local users."""
    alias = f"all-{ann.address}"
    administer(dav_cluster, "alias", "add", alias, ann.name, bob.name, "office@example.net")
    wait_for_attendees(ann, invite(ann, alias), "SCHEDULE-STATUS", {alias: "1.1"})
    for user in ann, bob:
        user.mail.deliver(sent_mail(dav_cluster, ann)[0][0].text)
        settle(user)
    assert [(len(user.members(user.calendar)), len(sent_mail(dav_cluster, user))) for user in (ann, bob)] == [(1, 1), (1, 0)]


@pytest.mark.parametrize("login", ["admin", "user"])
def test_only_daemons_deliver_scheduling_messages(dav_cluster, ann, login):
    head = json.dumps({"user": ann.name, "userId": "", "peer": "", "accountId": "", "root": f"user.{ann.name}", "method": "Roost/schedule", "time": 0,
                       "arguments": {"id": "a", "sender": CAROL}, "attempt": 0, "number": 0, "lane": "0" * 32})
    with contextlib.closing(Raw(dav_cluster.members["backenda1"].imap).login(ann.name if login == "user" else login)) as link:
        assert link.cmd(f"XJMAP CALL {{{len(head)}+}}\r\n{head} ~{{0+}}\r\n")[1].startswith("NO [NOPERM]")
