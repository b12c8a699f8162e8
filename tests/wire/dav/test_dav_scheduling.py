"""Invitations, replies and rooms (RFC 6638), between users on different servers. The rules in detail are in tests/unit/protocol/test_itip.c."""
import concurrent.futures
import re
import types
import uuid

import pytest

from dav import administer, calendar, event, grant, send_twice, task, unfold, vevent
from invitations import with_calendars
from roost import wait_for

START, END = "20400102T090000Z", "20400102T100000Z"
ALARM = "BEGIN:VALARM\nACTION:DISPLAY\nDESCRIPTION:Soon\nTRIGGER:-PT5M\nEND:VALARM"


@pytest.fixture
def new_dav_user(new_dav_user):
    return lambda *server: with_calendars(new_dav_user(*server))


def people(organizer, *attendees):
    return [f"ORGANIZER:{organizer.mailto}", *(f"ATTENDEE;PARTSTAT=NEEDS-ACTION:{getattr(a, 'mailto', a)}" for a in attendees)]


def meeting(organizer, *attendees, lines=(), **properties):
    return event(*people(organizer, *attendees), *lines, **{"dtstart": START, "dtend": END, **properties})


def read(user, path):
    r = user.get(path)
    assert r.status == 200, r
    return "\r\n".join(unfold(r.text)) + "\r\n"


def parameters(user, path, of, name):
    """The parameter NAME in each line of the event that names the user or address OF."""
    lines = [line for line in unfold(read(user, path)) if line.endswith(":" + getattr(of, "mailto", of))]
    return [found[1] for line in lines if (found := re.search(f';{name}="?([^;:"]+)', line))]


def wait_for_parameter(user, path, of, name, *values):
    wait_for(lambda: parameters(user, path, of, name) == list(values), f"{name} is {values}")


def wait_for_text(user, path, text):
    wait_for(lambda: text in read(user, path), f"the event has {text}")
    return read(user, path)


def invitation_of(user):
    (path,) = wait_for(lambda: user.members(user.calendar), "the invitation has arrived")
    return path


def edit(user, path, old, new, **fields):
    text = read(user, path)
    assert old in text
    r = user.put(path, text.replace(old, new, 1), **fields)
    assert r.status == 204, r


def answer(user, path, value, address=None):
    (line,) = [line for line in unfold(read(user, path)) if line.startswith("ATTENDEE") and line.endswith(address or user.mailto)]
    edit(user, path, line, f"ATTENDEE;PARTSTAT={value}:{address or user.mailto}")


def inbox_methods(user):
    reply = user.report(user.inbox, "C:calendar-query", '<D:prop><C:calendar-data/></D:prop><C:filter><C:comp-filter name="VCALENDAR"/></C:filter>')
    return sorted(re.search(r"METHOD:(\w+)", entry["C:calendar-data"])[1] for entry in reply.values())


def test_only_an_answer_conflicts_with_the_organizers_next_change(ann, bob):
    """Thunderbird fetches its event directly after the PUT, usually before the delivery, and uses no schedule tag."""
    path = ann.add(meeting(ann, bob))
    early = ann.get(path)
    wait_for_parameter(ann, path, bob, "SCHEDULE-STATUS", "1.2")
    assert ann.get(path, if_none_match=early.etag).status == (304 if "STATUS=1.2" in "".join(unfold(early.text)) else 200)
    assert ann.put(path, early.text.replace("Meeting", "Lunch"), if_match=early.etag).status == 204
    assert ann.put(path, early.text, if_match=early.etag).status == 412
    wait_for_parameter(ann, path, bob, "SCHEDULE-STATUS", "1.2")
    unanswered = ann.get(path)
    wait_for_text(bob, invitation_of(bob), "Lunch")
    answer(bob, invitation_of(bob), "ACCEPTED")
    wait_for_parameter(ann, path, bob, "PARTSTAT", "ACCEPTED")
    assert ann.put(path, unanswered.text, if_match=unanswered.etag).status == 412


def test_a_meeting_from_invitation_to_cancellation(ann, bob):
    path, text = ann.calendar + "m.ics", meeting(ann, bob, lines=["X-Odd;a=b:kept\n  as it is", ALARM])
    created = ann.put(path, text)
    assert (created.status, created.etag) == (201, None)
    wait_for_parameter(ann, path, bob, "SCHEDULE-STATUS", "1.2")
    assert "X-Odd;a=b:kept\r\n  as it is\r\n" in ann.get(path).text
    copy = invitation_of(bob)
    assert not re.search("VALARM|SCHEDULE-|METHOD|X-ROOST", read(bob, copy))

    edit(bob, copy, "END:VEVENT", ALARM.replace("\n", "\r\n") + "\r\nEND:VEVENT")
    answer(bob, copy, "ACCEPTED")
    wait_for_parameter(bob, copy, ann, "SCHEDULE-STATUS", "1.2")
    assert parameters(ann, path, bob, "PARTSTAT") + parameters(ann, path, bob, "SCHEDULE-STATUS") == ["ACCEPTED", "2.0"]

    # The organizer's client has not seen the reply.
    tag = created.fields["schedule-tag"]
    assert ann.put(path, text.replace("Meeting", "Lunch"), if_schedule_tag_match=tag).status == 204
    assert ann.put(path, text, if_schedule_tag_match=tag).status == 412
    assert "VALARM" in wait_for_text(bob, copy, "Lunch")
    assert parameters(ann, path, bob, "PARTSTAT") == parameters(bob, copy, bob, "PARTSTAT") == ["ACCEPTED"]

    edit(ann, path, START, "20400102T080000Z")
    assert "SEQUENCE:1" in wait_for_text(bob, copy, "T080000Z")
    assert parameters(ann, path, bob, "PARTSTAT") == parameters(bob, copy, bob, "PARTSTAT") == ["NEEDS-ACTION"]

    assert ann.delete(path).status == 204
    wait_for(lambda: inbox_methods(bob) == ["CANCEL"] + ["REQUEST"] * 3, "all messages are in the inbox")
    assert "STATUS:CANCELLED" in read(bob, copy)
    assert inbox_methods(ann) == ["REPLY"]


def test_other_attendees_see_an_answer_quietly(ann, bob, new_dav_user):
    cy = new_dav_user()
    path = ann.add(meeting(ann, bob, cy))
    wait_for_parameter(ann, path, cy, "SCHEDULE-STATUS", "1.2")
    copy = invitation_of(cy)
    tag = cy.get(copy).fields["schedule-tag"]
    assert bob.delete(invitation_of(bob)).status == 204
    wait_for_parameter(cy, copy, bob, "PARTSTAT", "DECLINED")
    assert (cy.get(copy).fields["schedule-tag"], inbox_methods(cy)) == (tag, ["REQUEST"])

    edit(ann, path, "Meeting", "Lunch")
    wait_for_parameter(ann, path, bob, "SCHEDULE-STATUS", "1.2")
    assert bob.members(bob.calendar) == []


def test_instances_have_their_own_attendees_and_answers(ann, bob, new_dav_user):
    cy, uid = new_dav_user("backendb"), str(uuid.uuid4())
    path = ann.add(calendar(
        vevent(*people(ann, bob), uid=uid, dtstart=";TZID=Europe/Berlin:20400102T090000", dtend=None, duration="PT1H", rrule="FREQ=DAILY"),
        vevent(*people(ann, cy), uid=uid, recurrence_id=";TZID=Europe/Berlin:20400103T090000", dtstart="20400103T120000Z", dtend=None)))
    copy = invitation_of(bob)
    assert "EXDATE;TZID=Europe/Berlin:20400103T090000" in read(bob, copy) and cy.mailto not in read(bob, copy)
    assert not re.search(f"(?s)BEGIN:VEVENT.*RRULE|{bob.mailto}", read(cy, invitation_of(cy)))

    edit(bob, copy, "RRULE:FREQ=DAILY", "EXDATE:20400104T080000Z\r\nRRULE:FREQ=DAILY")
    wait_for_parameter(ann, path, bob, "PARTSTAT", "NEEDS-ACTION", "DECLINED")
    edit(ann, path, "RRULE", "DESCRIPTION:Bring food\r\nEXDATE;TZID=Europe/Berlin:20400105T090000\r\nRRULE")
    text = wait_for_text(bob, copy, "Bring food")
    assert sorted(re.findall(r"EXDATE.*:2040010(\d)", text)) == ["3", "4", "5"] and "RECURRENCE-ID" not in text


def test_a_task_is_assigned_and_completed(ann, bob):
    path = ann.add(task(*people(ann, bob)))
    answer(bob, invitation_of(bob), "COMPLETED")
    wait_for_parameter(ann, path, bob, "PARTSTAT", "COMPLETED")


def test_a_group_can_answer_and_include_the_organizer(dav_cluster, ann, bob):
    team = f"team-{ann.name}@example.org"
    administer(dav_cluster, "alias", "add", team, ann.name, bob.name)
    path = ann.add(meeting(ann, f"mailto:{team}"))
    answer(bob, invitation_of(bob), "TENTATIVE", f"mailto:{team}")
    wait_for_parameter(ann, path, f"mailto:{team}", "PARTSTAT", "TENTATIVE")
    assert ann.members(ann.calendar) == [path]


@pytest.mark.smoke
def test_nobody_takes_over_a_meeting(ann, bob, new_dav_user):
    cy, uid = new_dav_user(), str(uuid.uuid4())
    path = ann.add(meeting(ann, bob, uid=uid))
    copy = invitation_of(bob)
    text = read(bob, copy)
    for old, new in (START, "20400102T080000Z"), (f"ORGANIZER:{ann.mailto}", f"ORGANIZER:{bob.mailto}"):
        assert bob.put(copy, text.replace(old, new)).status == 204 and read(bob, copy) == text

    rival = cy.add(meeting(cy, ann, bob, uid=uid, summary="Mine"))
    for victim in ann, bob:
        wait_for_parameter(cy, rival, victim, "SCHEDULE-STATUS", "3.8")
    assert cy.put(cy.make_calendar("Other") + "m.ics", meeting(ann, cy, uid=uid)).refusal == (403, "C:unique-scheduling-object-resource")
    assert cy.delete(rival, schedule_reply="F").status == 204
    uninvited = cy.add(meeting(ann, cy, uid=uid).replace("NEEDS-ACTION", "ACCEPTED"))
    wait_for_parameter(cy, uninvited, ann, "SCHEDULE-STATUS", "3.8")
    assert read(bob, copy) == text and cy.mailto not in read(ann, path)


def test_moving_a_meeting_keeps_it_and_deleting_its_calendar_cancels_it(dav_cluster, ann, bob):
    path, work = ann.add(meeting(ann, bob)), ann.make_calendar("Work")
    copy = invitation_of(bob)
    moved_copy = bob.add(read(bob, copy), bob.make_calendar("Work"))
    moved = ann.add(read(ann, path), work)
    assert bob.delete(copy).status == ann.delete(path).status == 204
    answer(bob, moved_copy, "ACCEPTED")
    wait_for(lambda: inbox_methods(ann) == ["REPLY"], "the reply has arrived")
    assert parameters(ann, moved, bob, "PARTSTAT") == ["ACCEPTED"] and "CANCELLED" not in read(bob, moved_copy)

    assert [r.status for r in send_twice(dav_cluster.members["backenda1"], ann, "DELETE", work)] == [204, 204]
    wait_for(lambda: inbox_methods(bob) == ["CANCEL", "REQUEST"], "the meeting is cancelled")
    assert "STATUS:CANCELLED" in read(bob, moved_copy)

    administer(dav_cluster, "undelete", f"user.{ann.name}.#calendars.Work")
    wait_for(lambda: "CANCELLED" not in read(bob, moved_copy), "the meeting is back")
    edit(ann, moved, "Meeting", "Lunch")
    assert "CANCELLED" not in wait_for_text(bob, moved_copy, "Lunch")


def test_a_past_meeting_is_only_stored(ann, bob):
    path, text = ann.calendar + "old.ics", meeting(ann, bob, dtstart="20100104T090000Z", dtend="20100104T100000Z", rrule="FREQ=WEEKLY;COUNT=9")
    assert ann.put(path, text).etag and ann.get(path).text == text


def test_a_guest_acts_for_the_owner(dav_cluster, ann, bob, new_dav_user):
    guest, shared = new_dav_user(), ann.make_calendar("Shared")
    grant(dav_cluster, shared, guest.name, "lrwiten9")
    path = guest.add(meeting(ann, bob), shared)
    wait_for_parameter(ann, path, bob, "SCHEDULE-STATUS", "1.2")
    hidden = meeting(ann, bob)
    ann.add(hidden)
    # A copy with other people could get the owner as its organizer later, or receive the updates of an invitation.
    for copy in hidden, hidden.replace(ann.mailto, "mailto:xia@outside.test"):
        assert guest.put(shared + "h.ics", copy).refusal == (403, "C:unique-scheduling-object-resource")


def test_a_repeated_put_succeeds_after_a_reply(ann, bob):
    path, text = ann.calendar + "m.ics", meeting(ann, bob)
    assert ann.put(path, text, if_none_match="*").status == 201
    answer(bob, invitation_of(bob), "ACCEPTED")
    wait_for_parameter(ann, path, bob, "PARTSTAT", "ACCEPTED")
    again = ann.put(path, text, if_none_match="*")
    assert (again.status, again.etag, parameters(ann, path, bob, "PARTSTAT")) == (201, None, ["ACCEPTED"])


@pytest.mark.smoke
def test_a_resent_put_invites_once(dav_cluster, ann, bob):
    path = ann.calendar + "m.ics"
    first, second = send_twice(dav_cluster.members["backenda1"], ann, "PUT", path, meeting(ann, bob), if_none_match="*")
    assert (first.status, second.status) == (201, 201)
    wait_for_parameter(ann, path, bob, "SCHEDULE-STATUS", "1.2")
    assert inbox_methods(bob) == ["REQUEST"]


def test_a_full_account_is_reported_and_still_gets_cancellations(dav_cluster, ann, bob):
    first = ann.add(meeting(ann, bob, description="x" * 2000))
    wait_for_parameter(ann, first, bob, "SCHEDULE-STATUS", "1.2")
    dav_cluster.admin(f"SETQUOTA user/{bob.name} (STORAGE 1)")
    wait_for_parameter(ann, ann.add(meeting(ann, bob)), bob, "SCHEDULE-STATUS", "5.1")
    assert ann.delete(first).status == 204
    wait_for_text(bob, invitation_of(bob), "STATUS:CANCELLED")


def test_the_inbox_drops_old_messages(ann, bob):
    for _ in range(2):
        path = ann.add(meeting(ann, bob, description="x" * (1100 << 10)))
        wait_for_parameter(ann, path, bob, "SCHEDULE-STATUS", "1.2")
    assert len(bob.members(bob.inbox)) == 1 and len(bob.members(bob.calendar)) == 2


@pytest.mark.slow
def test_the_inbox_has_at_most_100_messages(ann, new_dav_user):
    cy = new_dav_user()
    for n in range(100):
        assert ann.put(ann.calendar + "m.ics", meeting(ann, cy, uid="m", summary=str(n))).status in (201, 204)
    wait_for_parameter(ann, ann.add(meeting(ann, cy)), cy, "SCHEDULE-STATUS", "1.2")
    assert len(cy.members(cy.inbox)) == 100


def mail(user, text, method="REQUEST"):
    """Deliver the calendar TEXT from an outside organizer, in a new mail."""
    header = f"From: xia@outside.test\r\nMessage-ID: <{uuid.uuid4()}@outside.test>\r\nContent-Type: text/calendar; method={method}\r\n\r\n"
    user.mail.deliver((header + text.replace("VERSION", f"METHOD:{method}\r\nVERSION")).encode(), "xia@outside.test")


def outside_meeting(user, **properties):
    return meeting(types.SimpleNamespace(mailto="mailto:xia@outside.test"), user, **{"dtstamp": "20200101T000000Z", **properties})


def test_a_late_invitation_brings_nothing_back(ann):
    deleted, cancelled = outside_meeting(ann), outside_meeting(ann)
    assert ann.members(ann.calendar) == []
    mail(ann, deleted)
    assert ann.delete(invitation_of(ann), schedule_reply="F").status == 204
    mail(ann, deleted)
    mail(ann, cancelled, "CANCEL")
    mail(ann, cancelled)
    mail(ann, outside_meeting(ann, summary="Last"))
    assert "Last" in read(ann, invitation_of(ann))


@pytest.fixture
def room(dav_cluster, new_dav_user):
    room = new_dav_user("backendb")
    administer(dav_cluster, "user", "set", room.name, "--room")
    return room


def verdict(user, path, room):
    wait_for_parameter(user, path, room, "SCHEDULE-STATUS", "2.0")
    return parameters(user, path, room, "PARTSTAT")[0]


def test_a_room_accepts_while_it_is_free(ann, bob, room):
    weekly = ann.add(meeting(ann, room, rrule="FREQ=WEEKLY", transp="TRANSPARENT"))
    assert verdict(ann, weekly, room) == "ACCEPTED"
    later = bob.add(meeting(bob, room, dtstart="20450102T093000Z", dtend="20450102T103000Z"))
    assert verdict(bob, later, room) == "DECLINED"
    edit(bob, later, "T093000Z", "T100000Z")
    assert verdict(bob, later, room) == "ACCEPTED"

    edit(ann, weekly, START, "20400102T083000Z")
    assert verdict(ann, weekly, room) == "ACCEPTED"
    edit(ann, weekly, END, "20400102T101500Z")
    assert verdict(ann, weekly, room) == "DECLINED"
    assert verdict(bob, bob.add(meeting(bob, room)), room) == "ACCEPTED"


@pytest.mark.parametrize("remedy", ["excluded date", "cancelled override", "removed override", "override without the room"])
def test_a_room_accepts_a_series_once_its_conflict_is_gone(ann, room, remedy):
    def series(*overrides, **properties):
        return calendar(vevent(*people(ann, room), uid="s", dtstart=START, dtend=END, rrule="FREQ=DAILY;COUNT=3", **properties), *overrides)

    def override(*attendees, **properties):
        return vevent(*people(ann, *attendees), uid="s", recurrence_id=second, **taken, **properties)
    second, day = "20400103T090000Z", "20400109" if remedy == "removed override" else "20400103"
    taken = {"dtstart": day + "T090000Z", "dtend": day + "T100000Z"}
    room.add(event(**taken))
    path = ann.add(series() if remedy == "excluded date" else series(override(room)))
    wait_for(lambda: parameters(ann, path, room, "PARTSTAT")[0] == "DECLINED", "the room declines")
    text = {"excluded date": series(exdate=second), "cancelled override": series(override(room, status="CANCELLED")),
            "removed override": series(), "override without the room": series(override())}[remedy]
    assert ann.put(path, text).status == 204
    wait_for(lambda: parameters(ann, path, room, "PARTSTAT")[0] == "ACCEPTED", "the room accepts")
    assert verdict(ann, ann.add(meeting(ann, room)), room) == "DECLINED"


def test_a_disabled_room_declines(dav_cluster, ann, room):
    administer(dav_cluster, "user", "disable", room.name)
    assert verdict(ann, ann.add(meeting(ann, room)), room) == "DECLINED"


def test_a_guest_of_a_room_removes_a_booking(dav_cluster, ann, bob, room):
    assert verdict(ann, ann.add(meeting(ann, room)), room) == "ACCEPTED"
    administer(dav_cluster, "calendar", "share", room.name, "Default", bob.name, "--write")
    assert bob.delete(invitation_of(room)).status == 204
    assert verdict(bob, bob.add(meeting(bob, room)), room) == "ACCEPTED"


def test_an_odd_event_does_not_block_a_room(ann, room):
    odd = "RSCALE=UNKNOWN;FREQ=YEARLY"
    assert verdict(ann, ann.add(meeting(ann, room, rrule=odd)), room) == "DECLINED"
    room.add(event(rrule=odd))
    assert verdict(ann, ann.add(meeting(ann, room)), room) == "ACCEPTED"


def test_of_concurrent_bookings_one_wins_until_it_is_cancelled(ann, bob, room):
    users = [ann, bob]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        paths = list(pool.map(lambda user: user.add(meeting(user, room)), users))
    verdicts = [verdict(user, path, room) for user, path in zip(users, paths)]
    assert sorted(verdicts) == ["ACCEPTED", "DECLINED"]
    winner = verdicts.index("ACCEPTED")
    assert users[winner].delete(paths[winner]).status == 204
    wait_for(lambda: "CANCEL" in inbox_methods(room), "the room has the cancellation")
    assert verdict(ann, ann.add(meeting(ann, room)), room) == "ACCEPTED"


def test_a_room_takes_no_booking_from_outside(dav_cluster, room):
    assert room.members(room.calendar) == []
    mail(room, outside_meeting(room))
    log = dav_cluster.members["backendb1"]
    wait_for(lambda: any(f"user={room.name} " in line and "status=3.8" in line for line in log.text().splitlines()), "the mail is rejected")
    assert room.members(room.calendar) == []


def test_busy_times_omit_declined_invitations(ann, bob):
    ann.add(meeting(ann, bob))
    copy = invitation_of(bob)
    query = calendar("BEGIN:VFREEBUSY\nUID:q\nDTSTAMP:20400101T000000Z\nDTSTART:20400101T000000Z\nDTEND:20400108T000000Z",
                     *people(ann, bob), "END:VFREEBUSY", method="REQUEST")
    assert f"{START}/{END}" in ann.request("POST", ann.outbox, query).text
    answer(bob, copy, "DECLINED")
    text = ann.request("POST", ann.outbox, query).text
    assert "BEGIN:VFREEBUSY" in text and START not in text


def test_a_repeated_put_succeeds_after_a_status_and_a_reply_were_written(ann, bob):
    path, data = ann.calendar + "a.ics", meeting(ann, bob)
    first = ann.put(path, data, if_none_match="*")
    answer(bob, invitation_of(bob), "ACCEPTED")
    wait_for_parameter(ann, path, bob, "PARTSTAT", "ACCEPTED")
    again = ann.put(path, data, if_none_match="*")
    assert (again.status, again.etag, again.fields["schedule-tag"]) == (201, None, first.fields["schedule-tag"])
    assert parameters(ann, path, bob, "PARTSTAT") == ["ACCEPTED"]
