"""Who may act for an outside organizer or attendee, accepting from the mail, delegation, and proposals of other times."""
import contextlib
import re
import signal
import uuid

import pytest

from dav import administer, create_user, unfold
from invitations import CAROL, attendees, calendar_mail, invite, meeting, reply, sent_mail, wait_for_attendees, with_calendars
from jmap import JmapCluster
from roost import reload, wait_for

GIL, EVE, TEAM, ICLOUD = "gil@example.net", "eve@example.com", "c_1@group.calendar.google.com", "noreply@email.apple.com"
LATER = {"dtstart": "20900104T140000Z", "dtend": "20900104T150000Z"}
PROPOSAL = 'TO-ALL-PROPOSED-NEW-TIME="DTSTART:20900104T140000Z;STATUS:%s"'


@pytest.fixture
def send(dav_cluster, ann):
    """Mails a calendar to Ann, and returns the logged reason why it was not applied, or the empty string."""
    def deliver(author, text, **fields):
        name = uuid.uuid4().hex
        ann.mail.deliver(calendar_mail(text, From=author, Message_ID=f"<{name}@example.net>", **fields))
        line = wait_for(lambda: re.search(f" dav.imip.* msgid=.*{name}.*\n", dav_cluster.members["backenda1"].text()), "the mail is processed")
        return line[0].partition(" why=")[2]
    with_calendars(ann)
    return deliver


@pytest.fixture
def not_verifying(dav_cluster):
    reload(dav_cluster.members["backenda1"], spam_trust_verified_from=None)
    yield
    reload(dav_cluster.members["backenda1"], spam_trust_verified_from="yes")


def version(user, organizer, method="REQUEST", **properties):
    return meeting(organizer, user.address, method=method, uid="one", **properties)


def accepted(user, organizer, **properties):
    return version(user, organizer, None, answer="ACCEPTED", **properties)


def only_path(user):
    (path,) = wait_for(lambda: user.members(user.calendar), "the meeting has arrived")
    return path


def stored(user):
    return "\r\n".join(unfold(user.get(only_path(user)).text)) + "\r\n"


def edit(user, old, new):
    text = stored(user)
    assert old in text and user.put(only_path(user), text.replace(old, new)).status == 204


def mailed(cluster, user, subject):
    """The recipients and the calendar of USER's only mail with SUBJECT."""
    (envelope, mail), = wait_for(lambda: [pair for pair in sent_mail(cluster, user) if pair[1]["Subject"].startswith(subject)], subject)
    return envelope.recipients, "\n".join(unfold(list(mail.walk())[3].get_content()))


def test_a_meeting_stays_with_its_first_sender(ann, send):
    assert not send(GIL, version(ann, TEAM))
    assert ann.put(only_path(ann), accepted(ann, TEAM)).status == 204
    for method in "CANCEL", "REQUEST":
        forged = version(ann, TEAM, method, sequence="9").replace("ORGANIZER:", f'ORGANIZER;SENT-BY="mailto:{EVE}":')
        assert "another sender" in send(EVE, forged)
    assert not send(GIL, version(ann, TEAM, sequence="1", **LATER)) and "T140000Z" in stored(ann)
    assert "outdated" in send(GIL, version(ann, TEAM))
    assert ann.delete(only_path(ann)).status == 204
    assert send(GIL, version(ann, TEAM, sequence="1", dtstamp="20200101T000000Z", **LATER)) and not ann.members(ann.calendar)


def test_sending_first_does_not_lock_the_organizer_out(ann, send):
    assert send(EVE, version(ann, CAROL, "CANCEL", sequence="98"))
    assert not send(EVE, version(ann, CAROL, sequence="99", summary="Forged"))
    assert not send(CAROL, version(ann, CAROL)) and "Forged" not in stored(ann)
    assert "another sender" in send(EVE, version(ann, CAROL, "CANCEL", sequence="100"))


@pytest.mark.smoke
def test_accepting_replaces_a_strangers_meeting_with_the_same_uid(ann, send):
    assert not send(EVE, version(ann, EVE, sequence="99"))
    ann.add(accepted(ann, CAROL))
    assert send(EVE, version(ann, CAROL, "CANCEL", sequence="100"))
    assert not send(CAROL, version(ann, CAROL, sequence="1", **LATER)) and EVE not in stored(ann)


def test_nobody_poses_as_a_local_organizer(ann, bob, send):
    for text in version(ann, bob.address), version(ann, "chief@example.org"), version(ann, EVE).replace("ORGANIZER:", f"ORGANIZER;EMAIL={bob.address}:"):
        assert "local organizer" in send(EVE, text)
    assert not ann.members(ann.calendar)


@pytest.mark.parametrize("is_verified", [True, False])
@pytest.mark.parametrize("is_bound", [True, False])
def test_icloud_acts_only_for_the_meetings_own_organizer(request, ann, send, is_bound, is_verified):
    proof = {"X_Roost_Verified_From": ICLOUD} if is_verified else {}
    if not is_verified:
        request.getfixturevalue("not_verifying")
    if is_bound:
        assert not send(ICLOUD, version(ann, "2_a@imip.me.com"), **proof)
    else:
        ann.add(version(ann, "2_a@imip.me.com", None))
    assert "sender" in send(EVE, version(ann, "2_a@imip.me.com"))
    assert "another organizer" in send(ICLOUD, version(ann, "2_b@imip.me.com", "CANCEL", sequence="1"), **proof)
    assert not send(ICLOUD, version(ann, "2_a@imip.me.com", "CANCEL", sequence="1"), **proof) and "CANCELLED" in stored(ann)


@pytest.mark.parametrize("author", [CAROL, GIL])
def test_only_the_sites_own_verification_counts(ann, send, author):
    assert not send(author, version(ann, CAROL, sequence="99", summary="Forged"))
    assert not send(author, version(ann, CAROL), X_Roost_Verified_From=author) and "Forged" not in stored(ann)
    cancel = version(ann, CAROL, "CANCEL", sequence="1")
    assert "not verified" in send(author, cancel, Authentication_Results="mx.example.org; dmarc=pass header.from=example.net")
    assert "not verified" in send(CAROL, cancel, X_Roost_Verified_From=EVE)
    assert not send(author, cancel, X_Roost_Verified_From=author)


def test_a_service_replies_for_its_own_domain(ann, bob, send):
    path, service = invite(ann, CAROL, "pat@gmail.com", bob.address, uid="one"), "calendar@example.net"
    for author, attendee in (GIL, CAROL), ("calendar@example.com", CAROL), ("calendar@gmail.com", "pat@gmail.com"), ("calendar@example.org", bob.address):
        assert "neither an attendee" in send(author, reply(ann, attendee, "one", "DECLINED"), X_Roost_Verified_From=author)
    assert send(service, reply(ann, CAROL, "one", "DECLINED"))
    assert not send(service, reply(ann, CAROL, "one", "ACCEPTED"), X_Roost_Verified_From=service)
    assert attendees(ann, path, "PARTSTAT") == {CAROL: "ACCEPTED", "pat@gmail.com": "NEEDS-ACTION", bob.address: "NEEDS-ACTION"}


@pytest.mark.parametrize("place", ["own name", "same name", "other calendar"])
def test_accepting_before_the_next_poll(dav_cluster, ann, send, place):
    send(GIL, version(ann, TEAM))
    work, copy, token = ann.make_calendar("Work"), only_path(ann), ann.sync(ann.calendar).token
    path = {"own name": ann.calendar + "one.ics", "same name": copy, "other calendar": work + "one.ics"}[place]
    assert ann.put(copy, version(ann, TEAM, None), if_none_match="*").status == 412
    for _ in range(2):
        assert ann.put(path, accepted(ann, TEAM), if_none_match="*").status in (201, 204)
    assert ann.members(ann.calendar) + ann.members(work) == [path] and copy in ann.sync(ann.calendar, token)
    assert mailed(dav_cluster, ann, "Accepted")[0] == [TEAM]
    assert not send(GIL, version(ann, TEAM, "CANCEL", sequence="1")) and "CANCELLED" in ann.get(path).text


def test_accepting_before_the_mail_is_applied(dav_cluster, ann, bob, send):
    """Ann's jobs wait behind an invitation for a server that is frozen."""
    work, frozen = ann.make_calendar("Work"), dav_cluster.members["backendb1"].process
    frozen.send_signal(signal.SIGSTOP)
    try:
        ann.add(meeting(ann.address, bob.address), work)
        ann.mail.deliver(calendar_mail(version(ann, TEAM), From=GIL))
        assert not ann.members(ann.calendar)
        ann.add(accepted(ann, TEAM))
    finally:
        frozen.send_signal(signal.SIGCONT)
    assert "another sender" in send(EVE, version(ann, TEAM))
    assert not send(GIL, version(ann, TEAM, summary="Lunch")) and "Lunch" in stored(ann) and "ACCEPTED" in stored(ann)
    assert mailed(dav_cluster, ann, "Accepted")[0] == [TEAM]


def test_accepting_an_old_mail_or_one_instance_loses_nothing(ann, send):
    send(CAROL, version(ann, CAROL, sequence="1", rrule="FREQ=DAILY", **LATER))
    ann.add(accepted(ann, CAROL, rrule="FREQ=DAILY"))
    assert "T140000Z" in stored(ann) and "ACCEPTED" not in stored(ann)
    ann.add(accepted(ann, CAROL, sequence="1", recurrence_id=LATER["dtstart"], **LATER))
    assert "RRULE" in stored(ann) and re.findall("PARTSTAT=([A-Z-]+)", stored(ann)) == ["NEEDS-ACTION", "ACCEPTED"]


def test_accepting_keeps_the_users_changes_on_both_sides(ann, send):
    send(CAROL, version(ann, CAROL, rrule="FREQ=DAILY"))
    edit(ann, "END:VEVENT", "CLASS:PRIVATE\r\nBEGIN:VALARM\r\nTRIGGER:-PT5M\r\nEND:VALARM\r\nEND:VEVENT")
    for sequence in "0", "1":
        ann.add(accepted(ann, CAROL, rrule="FREQ=DAILY", sequence=sequence, exdate="20900106T090000Z"))
        assert {"CLASS:PRIVATE", "TRIGGER:-PT5M", "EXDATE:20900106T090000Z"} <= set(stored(ann).split())


def test_a_local_attendee_delegates(dav_cluster, ann, bob, new_dav_user):
    cy, path = with_calendars(new_dav_user()), invite(ann, with_calendars(bob).address)
    edit(bob, f"NEEDS-ACTION:{bob.mailto}",
         f'DELEGATED;DELEGATED-TO="{cy.mailto}","mailto:{CAROL}":{bob.mailto}\r\nATTENDEE;DELEGATED-FROM="{bob.mailto}":{cy.mailto}')
    line = re.search(f"ATTENDEE.*:{cy.mailto}", stored(cy))[0]
    edit(cy, line, line.replace("NEEDS-ACTION", "ACCEPTED"))
    for user, event in (ann, path), (bob, only_path(bob)):
        wait_for_attendees(user, event, "PARTSTAT", {bob.address: "DELEGATED", cy.address: "ACCEPTED", CAROL: "NEEDS-ACTION"})
    assert mailed(dav_cluster, ann, "Invitation")[0] == [CAROL]


def test_an_outsider_delegates(dav_cluster, ann, send):
    path, others = invite(ann, CAROL, uid="one"), "".join(f',"mailto:d{n}@example.net"' for n in range(9))
    assert send(EVE, reply(ann, EVE, "one", f'ACCEPTED;DELEGATED-FROM="mailto:{CAROL}"'))
    assert not send(CAROL, reply(ann, CAROL, "one", f'DELEGATED;DELEGATED-TO="mailto:{GIL}"{others}'))
    assert not send(GIL, reply(ann, GIL, "one", "ACCEPTED"))
    assert sorted(attendees(ann, path, "PARTSTAT").values()) == ["ACCEPTED", "DELEGATED"] + 4 * ["NEEDS-ACTION"]
    assert mailed(dav_cluster, ann, "Invitation")[0] == [CAROL]


def test_mail_delegates_to_no_local_address_and_nobody_to_a_room(dav_cluster, ann, bob, send, new_dav_user):
    cy, room = with_calendars(new_dav_user()), new_dav_user()
    administer(dav_cluster, "user", "set", room.name, "--room")
    path = invite(ann, CAROL, with_calendars(bob).address, uid="one")
    assert not send(CAROL, reply(ann, CAROL, "one", f'DELEGATED;DELEGATED-TO="{room.mailto}","{cy.mailto}"'))
    assert set(attendees(ann, path, "PARTSTAT")) == {CAROL, bob.address} and cy.mailto in stored(ann)
    edit(bob, f"NEEDS-ACTION:{bob.mailto}", f'DELEGATED;DELEGATED-TO="{room.mailto}":{bob.mailto}')
    wait_for_attendees(ann, path, "PARTSTAT", {CAROL: "DELEGATED", bob.address: "DELEGATED", room.address: "DECLINED"})
    assert not cy.members(cy.calendar)


def test_an_outside_meeting_is_forwarded_to_delegates(dav_cluster, ann, bob, send):
    send(CAROL, version(ann, CAROL))
    edit(ann, "NEEDS-ACTION", f'DELEGATED;DELEGATED-TO="{with_calendars(bob).mailto}","mailto:{GIL}"')
    assert f'DELEGATED-FROM="{ann.mailto}":{bob.mailto}' in mailed(dav_cluster, ann, "Delegated")[1]
    assert mailed(dav_cluster, ann, "Invitation")[0] == [GIL] and f"ORGANIZER:mailto:{CAROL}" in stored(bob)
    bob.mail.deliver(calendar_mail(version(bob, CAROL, "CANCEL", sequence="1")))
    wait_for(lambda: "CANCELLED" in stored(bob), "the organizer reaches the delegate")


def test_an_outsider_proposes_a_time(dav_cluster, ann, send):
    invite(ann, CAROL, uid="one")
    counter = meeting(ann.address, CAROL, method="COUNTER", answer="TENTATIVE", uid="one", **LATER)
    assert send(EVE, counter) and not send(CAROL, counter)
    assert "TENTATIVE" in stored(ann) and "DTSTART:20900104T090000Z" in stored(ann)
    edit(ann, ";" + PROPOSAL % "NEEDS-ACTION", "")
    edit(ann, PROPOSAL % "NEEDS-ACTION", PROPOSAL % "DECLINED")
    assert "METHOD:DECLINECOUNTER" in mailed(dav_cluster, ann, "Proposal declined")[1]
    edit(ann, "T090000Z", "T080000Z")
    send(CAROL, counter)
    assert "PROPOSED" not in stored(ann)


def test_a_time_is_proposed_to_an_outsider(dav_cluster, ann, send):
    send(CAROL, version(ann, CAROL))
    edit(ann, "NEEDS-ACTION", "TENTATIVE;" + PROPOSAL % "NEEDS-ACTION")
    assert {"METHOD:COUNTER", "DTSTART:20900104T140000Z", "DTEND:20900104T150000Z"} <= set(mailed(dav_cluster, ann, "New time")[1].split())
    assert not send(CAROL, version(ann, CAROL, summary="Lunch")) and send(EVE, version(ann, CAROL, "DECLINECOUNTER"))
    assert not send(CAROL, version(ann, CAROL, "DECLINECOUNTER")) and PROPOSAL % "DECLINED" in stored(ann)


def test_a_time_is_proposed_among_local_users(dav_cluster, ann, bob):
    invite(ann, with_calendars(bob).address)
    edit(bob, "NEEDS-ACTION", "NEEDS-ACTION;" + PROPOSAL % "")
    assert mailed(dav_cluster, bob, "New time")[0] == [ann.address]
    edit(ann, PROPOSAL % "NEEDS-ACTION", PROPOSAL % "DECLINED")
    wait_for(lambda: PROPOSAL % "DECLINED" in stored(bob), "the proposal is declined")


def test_a_site_without_a_domain():
    """Ann has the address that she would have had before a move."""
    with contextlib.ExitStack() as stack:
        cluster = JmapCluster({"backenda": ["backenda1"], "backendb": ["backendb1"]}, rules={"virtdomains": None, "defaultdomain": None})
        stack.callback(cluster.start().stop)
        ann, bob = (with_calendars(stack.enter_context(contextlib.closing(create_user(cluster, server)))) for server in ("backenda", "backendb"))
        path = ann.add(meeting(f"{ann.name}@backendb", f"{bob.name}@backendb"))
        edit(bob, "NEEDS-ACTION", "ACCEPTED")
        wait_for_attendees(ann, path, "PARTSTAT", {f"{bob.name}@backendb": "ACCEPTED"})
