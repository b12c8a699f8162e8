"""How answers, overrides and working hours affect busy times."""
import re

import pytest

import dav
from invitations import CAROL, invite, wait_for_attendees


def busy(asker, user):
    """The type, the first hour and the last hour of each period on Monday, 2027-01-04."""
    text = asker.request("POST", asker.outbox, dav.busy_request(asker.mailto, user.mailto)).text
    return [" ".join(period) for period in re.findall(r"FBTYPE=(?:BUSY-)?(\w+):\d+T(\d\d)\w+/\d+T(\d\d)", text)]


def hours(*available, **properties):
    parts = [dav.component("AVAILABLE", [], {"uid": "office", **part}) for part in available]
    return dav.calendar(dav.component("VAVAILABILITY", parts, {"uid": "hours", **properties}))


OFFICE = {"dtstart": ";TZID=Europe/Berlin:20260601T090000", "duration": "PT8H", "rrule": "FREQ=DAILY"}


def test_answers(ann, bob):
    for hour, answer, organizer in (10, "NEEDS-ACTION", CAROL), (12, "TENTATIVE", CAROL), (14, "ACCEPTED", CAROL), (16, "NEEDS-ACTION", ann.address):
        ann.add(dav.event(f"ORGANIZER;SCHEDULE-AGENT=CLIENT:mailto:{organizer}", f"ATTENDEE;PARTSTAT={answer}:{ann.mailto}",
                          dtstart=f"20270104T{hour}0000Z", dtend=f"20270104T{hour + 1}0000Z"))
    assert busy(bob, ann) == ["TENTATIVE 10 11", "TENTATIVE 12 13", "BUSY 14 15", "BUSY 16 17"]


@pytest.mark.smoke
def test_only_the_latest_override_of_an_instance_counts(ann):
    overrides = [dav.vevent(uid="a", recurrence_id=instance, sequence=sequence, dtstart=f"20270104T{hour}0000Z", dtend=f"20270104T{hour + 1}0000Z")
                 for instance, sequence, hour in [("20270104T090000Z", "1", 11), (";TZID=Europe/Berlin:20270104T100000", "3", 13), ("20270104T090000Z", "2", 15)]]
    ann.add(dav.calendar(dav.vevent(uid="a", rrule="FREQ=DAILY"), *overrides))
    assert busy(ann, ann) == ["BUSY 13 14"]


@pytest.mark.parametrize("name", ["C:calendar-availability", "CS:calendar-availability"])
def test_working_hours(ann, bob, name):
    ann.proppatch(ann.inbox, f"<{name}>{hours(OFFICE)}</{name}>")
    assert busy(bob, ann) == ["UNAVAILABLE 00 08", "UNAVAILABLE 16 00"]
    late = {"recurrence_id": "20270104T080000Z", "dtstart": "20270104T100000Z", "duration": "PT6H"}
    ann.proppatch(ann.inbox, f"<{name}>{hours(OFFICE, late)}</{name}>")
    ann.add(hours({"dtstart": "20270104T180000Z", "duration": "PT5H"}, dtstart="20270104T140000Z", duration="PT6H", priority="1", busytype="BUSY"))
    assert busy(bob, ann) == ["UNAVAILABLE 00 10", "BUSY 14 18", "UNAVAILABLE 20 00"]


def test_a_room_declines_outside_its_hours(dav_cluster, ann, bob):
    bob.add(hours(OFFICE))
    dav.administer(dav_cluster, "user", "set", bob.name, "--room")
    for hour, answer in (10, "ACCEPTED"), (20, "DECLINED"):
        path = invite(ann, bob.address, dtstart=f"20900104T{hour}0000Z", dtend=f"20900104T{hour}3000Z", rrule="FREQ=WEEKLY")
        wait_for_attendees(ann, path, "PARTSTAT", {bob.address: answer})
