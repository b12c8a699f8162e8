"""Scheduling messages between servers and by mail (RFC 6047)."""
import base64
import contextlib
import json
import quopri
import re
import uuid

import pytest

from dav import administer, calendar, unfold, vevent
from invitations import CAROL, attendees, calendar_mail, invite, meeting, reply, sent_mail, settle, wait_for_attendees, with_calendars
from jmap import message
from roost import Raw, wait_for
from tools import dump


@pytest.fixture
def bob(bob):
    return with_calendars(bob)


def test_an_invitation_reaches_both_servers_and_an_outside_address(dav_cluster, ann, bob, new_dav_user):
    """Both replies then change the organizer's event."""
    neighbor, uid = with_calendars(new_dav_user("backenda")), str(uuid.uuid4())
    path = invite(ann, bob.address, neighbor.address, CAROL, uid=uid, location="Room 7")
    wait_for_attendees(ann, path, "SCHEDULE-STATUS", {bob.address: "1.2", neighbor.address: "1.2", CAROL: "1.1"})
    (envelope, mail), = sent_mail(dav_cluster, ann)
    assert envelope.recipients == [CAROL] and (mail["From"], mail["To"], mail["Subject"]) == (ann.address, CAROL, "Invitation: Meeting")
    assert [part.get_content_type() for part in mail.walk()] == ["multipart/mixed", "multipart/alternative", "text/plain", "text/calendar", "application/ics"]
    _, _, text, request, attachment = mail.walk()
    assert all(words in text.get_content() for words in ("Start: 2090-01-04 09:00 (UTC)", "Place: Room 7", f"Organizer: {ann.address}"))
    assert request.get_param("method") == "REQUEST" and {"METHOD:REQUEST", f"UID:{uid}"} <= set(unfold(request.get_content()))
    assert attachment.get_content() == request.get_payload(decode=True) and not any(part.defects for part in mail.walk())

    (copy,) = bob.members(bob.calendar)
    accepted = [line.replace("NEEDS-ACTION", "ACCEPTED") if line.endswith(bob.mailto) else line for line in unfold(bob.get(copy).text)]
    assert bob.put(copy, "\r\n".join(accepted) + "\r\n").status == 204
    ann.mail.deliver(calendar_mail(reply(ann, CAROL, uid, "DECLINED")))
    wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "ACCEPTED", neighbor.address: "NEEDS-ACTION", CAROL: "DECLINED"})
    assert ann.delete(path).status == 204
    wait_for(lambda: len(sent_mail(dav_cluster, ann)) > 1, "the cancellation is sent")
    assert [mail["Subject"] for _, mail in sent_mail(dav_cluster, ann)] == ["Invitation: Meeting", "Canceled: Meeting"]


@pytest.mark.parametrize("server", ["backenda", "backendb"])
def test_a_user_without_calendars_takes_part_by_mail(dav_cluster, ann, bob, new_dav_user, server):
    """They are invited through an alias, and answer with their own address. Rooms need no mail."""
    cy, room, uid = new_dav_user(server), new_dav_user(server), str(uuid.uuid4())
    alias = f"alias-{cy.address}"
    administer(dav_cluster, "alias", "add", alias, cy.name)
    administer(dav_cluster, "user", "set", room.name, "--room")
    path = invite(ann, alias, bob.address, room.address, uid=uid)
    wait_for_attendees(ann, path, "SCHEDULE-STATUS", {alias: "1.1", bob.address: "1.2", room.address: "2.0"})
    cy.mail.deliver(sent_mail(dav_cluster, ann)[0][0].text)
    ann.mail.deliver(calendar_mail(reply(ann, cy.address, uid, "ACCEPTED"), From=cy.address))
    wait_for(lambda: attendees(bob, bob.members(bob.calendar)[0], "PARTSTAT")[alias] == "ACCEPTED", "the answer is passed on")
    assert ann.put(path, ann.get(path).text.replace("Meeting", "Lunch")).status == 204
    wait_for(lambda: len(sent_mail(dav_cluster, ann)) > 1, "the update is sent")
    assert "#calendars" not in administer(dav_cluster, "user", "show", cy.name)

    # A first calendar gets only the new meetings.
    with_calendars(cy)
    assert ann.delete(path).status == 204
    wait_for_attendees(ann, invite(ann, alias, summary="Later"), "SCHEDULE-STATUS", {alias: "1.2"})
    wait_for(lambda: len(sent_mail(dav_cluster, ann)) > 2, "the cancellation is sent")
    assert [(envelope.recipients, mail["Subject"].split()[-1]) for envelope, mail in sent_mail(dav_cluster, ann)] == [
        ([alias], "Meeting"), ([alias], "Lunch"), ([alias], "Lunch")]
    assert summaries(cy) == ["Later"]


def test_a_mailed_meeting_is_updated_in_the_calendar_that_has_imported_it(ann, new_dav_user):
    cy = new_dav_user()
    path = invite(ann, cy.address)
    wait_for_attendees(ann, path, "SCHEDULE-STATUS", {cy.address: "1.1"})
    copy = cy.add(ann.get(path).text)
    assert ann.delete(path).status == 204
    wait_for(lambda: "STATUS:CANCELLED" in cy.get(copy).text, "the meeting is cancelled")


def test_a_mail_shows_what_is_new_for_its_recipient(dav_cluster, ann):
    uid, newcomer = str(uuid.uuid4()), "dan@example.net"
    series = meeting(ann.address, CAROL, uid=uid, rrule="FREQ=DAILY")
    path = ann.add(series)
    moved = meeting(ann.address, CAROL, newcomer, uid=uid, recurrence_id="20900105T090000Z", dtstart="20900105T140000Z", dtend="20900105T150000Z")
    assert ann.put(path, series[:series.index("END:VCALENDAR")] + moved[moved.index("BEGIN:VEVENT"):]).status == 204
    wait_for(lambda: len(sent_mail(dav_cluster, ann)) == 3, "all mail is sent")
    mails = {(mail["To"], mail["Subject"]): mail.get_body(["plain"]).get_content() for _, mail in sent_mail(dav_cluster, ann)}
    assert "Repeats: FREQ=DAILY" in mails[CAROL, "Invitation: Meeting"]
    for text in mails[CAROL, "Updated invitation: Meeting"], mails[newcomer, "Invitation: Meeting"]:
        assert "Start: 2090-01-05 14:00" in text and "Only the occurrence of: 2090-01-05 09:00" in text and "Repeats" not in text


def test_only_an_invited_sender_can_reply(ann):
    uid = str(uuid.uuid4())
    path = invite(ann, CAROL, uid=uid)
    for author, attendee in ("dave@example.net", "dave@example.net"), ("dave@example.net", CAROL):
        ann.mail.deliver(calendar_mail(reply(ann, attendee, uid, "ACCEPTED"), From=author))
    settle(ann)
    assert attendees(ann, path, "PARTSTAT") == {CAROL: "NEEDS-ACTION"}


def test_addresses_are_resolved(dav_cluster, ann, bob, new_dav_user):
    second, third = with_calendars(new_dav_user("backenda")), with_calendars(new_dav_user("backendb"))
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


WINDOWS_ZONE = """BEGIN:VTIMEZONE\nTZID:W. Europe Standard Time
BEGIN:STANDARD\nDTSTART:16010101T030000\nTZOFFSETFROM:+0200\nTZOFFSETTO:+0100\nRRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=10\nEND:STANDARD
BEGIN:DAYLIGHT\nDTSTART:16010101T020000\nTZOFFSETFROM:+0100\nTZOFFSETTO:+0200\nRRULE:FREQ=YEARLY;INTERVAL=1;BYDAY=-1SU;BYMONTH=3\nEND:DAYLIGHT
END:VTIMEZONE"""


def part_of(content_type, encoding, text):
    body = {"base64": base64.encodebytes, "quoted-printable": quopri.encodestring, "8bit": bytes}[encoding](text.encode()).decode()
    return f"Content-Type: {content_type}\r\nContent-Transfer-Encoding: {encoding}\r\n\r\n{body}"


def as_outlook(method, organizer, attendee, answer, uid):
    """Its replies have no organizer, and its cancellations a new title."""
    people = [f'ATTENDEE;PARTSTAT={answer};CN="Clark, C":MAILTO:{attendee.title()}']
    people += [f"ORGANIZER;CN=Someone:MAILTO:{organizer.title()}"] * (method != "REPLY")
    text = calendar(WINDOWS_ZONE, vevent(
        *people, "BEGIN:VALARM\nDESCRIPTION:REMINDER\nTRIGGER;RELATED=START:-PT15M\nACTION:DISPLAY\nEND:VALARM", uid=uid, comment=";LANGUAGE=de-DE:\\n",
        summary=";LANGUAGE=de-DE:" + ("Abgesagt: Plan" if method == "CANCEL" else "Plan"), location=";LANGUAGE=de-DE:", sequence=str(int(method == "CANCEL")),
        dtstart=";TZID=W. Europe Standard Time:20900104T100000", dtend=";TZID=W. Europe Standard Time:20900104T110000", x_microsoft_cdo_appt_sequence="0",
        status="CANCELLED" if method == "CANCEL" else "CONFIRMED"), method=method)
    return multipart("alternative", part_of("text/html", "quoted-printable", "<p>Plan</p>"),
                     part_of(f'text/calendar; charset="utf-8"; method={method}', "base64", text))


def as_gmail(method, organizer, attendee, answer, uid):
    text = calendar(vevent(
        f"ORGANIZER;CN={organizer}:mailto:{organizer}", "DESCRIPTION:", "LOCATION:",
        f"ATTENDEE;CUTYPE=INDIVIDUAL;ROLE=REQ-PARTICIPANT;PARTSTAT={answer};CN={attendee};X-NUM-GUESTS=0:mai\n lto:{attendee}", uid=uid,
        sequence=str(int(method == "CANCEL")), status="CANCELLED" if method == "CANCEL" else "CONFIRMED"), method=method)
    alternatives = multipart("alternative", part_of('text/plain; charset="UTF-8"; format=flowed', "base64", "Plan"),
                             part_of(f'text/calendar; charset="UTF-8"; method={method}', "quoted-printable", text))
    return "Sender: Calendar <notices@example.com>\r\n" + multipart("mixed", alternatives, part_of('application/ics; name="invite.ics"', "base64", text))


def as_thunderbird(method, organizer, attendee, answer, uid):
    text = calendar(vevent(
        f"ORGANIZER;RSVP=TRUE;CN=Jörg;PARTSTAT=ACCEPTED;ROLE=CHAIR:mailto:{organizer}", f"ATTENDEE;PARTSTAT={answer};ROLE=REQ-PARTICIPANT:mailto:{attendee}",
        uid=uid, dtstart=";TZID=Europe/Berlin:20900104T100000", dtend=";TZID=Europe/Berlin:20900104T110000", x_moz_generation="2",
        description=';ALTREP="data:text/html,Gr%C3%BC%C3%9Fe":Grüße', sequence="1" if method == "CANCEL" else None), method=method)
    alternatives = multipart("alternative", part_of("text/plain; charset=UTF-8", "8bit", "Grüße"),
                             part_of(f"text/calendar; method={method}; charset=UTF-8", "8bit", text))
    return multipart("mixed", alternatives, part_of("application/ics; name=invite.ics", "8bit", text))


@pytest.mark.parametrize("write", [as_outlook, as_gmail, as_thunderbird])
def test_mail_in_the_style_of_common_programs(ann, write):
    own, foreign = str(uuid.uuid4()), "040000008200E00074C5B7101A82E008" + uuid.uuid4().hex * 3
    path = invite(ann, CAROL, uid=own)
    ann.mail.deliver(mail_of(write("REPLY", ann.address, CAROL, "TENTATIVE", own)))
    wait_for_attendees(ann, path, "PARTSTAT", {CAROL: "TENTATIVE"})
    ann.mail.deliver(mail_of(write("REQUEST", CAROL, ann.address, "NEEDS-ACTION", foreign)))
    (copy,) = wait_for(lambda: set(ann.members(ann.calendar)) - {path}, "the invitation has arrived")
    ann.mail.deliver(mail_of(write("CANCEL", CAROL, ann.address, "NEEDS-ACTION", foreign)))
    wait_for(lambda: "STATUS:CANCELLED" in ann.get(copy).text, "the meeting is cancelled")


def test_strangers_get_a_tenth_of_the_quota(dav_cluster, bob):
    def send(name, size=40_000, **properties):
        bob.mail.deliver(calendar_mail(meeting(CAROL, bob.address, method="REQUEST", uid=name, summary=name, description="x" * size, **properties)))
    dav_cluster.admin(f"SETQUOTA user/{bob.name} (STORAGE 1000)")
    for name in "abc":
        send(name)
    send("a", 170_000, sequence="1")
    settle(bob)
    paths = bob.members(bob.calendar)
    assert summaries(bob) == ["a", "b"] and all(len(bob.get(path).body) < 50_000 for path in paths)
    assert bob.put(paths[0], bob.get(paths[0]).text.replace("END:VEVENT", "TRANSP:TRANSPARENT\r\nEND:VEVENT")).status == 204
    send("d")
    settle(bob)
    assert summaries(bob) == ["a", "b", "d"]


def test_a_job_does_not_exceed_the_quota(dav_cluster, bob):
    """The next delivery would fail while it waits."""
    dav_cluster.admin(f"SETQUOTA user/{bob.name} (STORAGE 100)")
    text = "Content-Type: text/calendar\r\n\r\n" + meeting(CAROL, bob.address, method="REQUEST")
    bob.mail.deliver(mail_of(multipart("mixed", part_of("text/plain", "base64", "x" * 50_000), text)))
    bob.mail.deliver()
    settle(bob)
    assert summaries(bob) == []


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
    assert summaries(ann) == ["filed", "passed", "stranger"]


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
