"""The meetings and alarms of Bob, who is a guest in Ann's calendar on another server."""
import contextlib
import re
import subprocess

import pytest

from dav import Client, administer, attempts, calendar, event, grant, unfold, vevent
from invitations import CAROL, calendar_mail, meeting, reply, sent_mail, wait_for_attendees, with_calendars
from roost import PASSWORD, ROOST, wait_for


@pytest.fixture(autouse=True)
def shared(dav_cluster, ann, bob):
    grant(dav_cluster, with_calendars(ann).calendar, with_calendars(bob).name, "lrwiten9")


def alarm(minutes, text="Soon"):
    return f"BEGIN:VALARM\nACTION:DISPLAY\nDESCRIPTION:{text}\nTRIGGER:-PT{minutes}M\nEND:VALARM"


def alarms(user, path):
    r = user.get(path)
    assert r.status == 200, r
    return [int(minutes) for minutes in re.findall(r"TRIGGER:-PT(\d+)M", r.text)]


def test_a_guest_invites_updates_and_cancels(dav_cluster, ann, bob, new_dav_user):
    cy = with_calendars(new_dav_user("backendb"))
    text = meeting(bob.address, cy.address, CAROL, uid="m").replace("END:VEVENT", alarm(7) + "\r\nEND:VEVENT")
    path = bob.add(text, bob.guest_path(ann.calendar))
    wait_for_attendees(bob, path, "SCHEDULE-STATUS", {cy.address: "1.2", CAROL: "1.1"})
    (copy,) = cy.members(cy.calendar)
    assert f'ORGANIZER;SENT-BY="{bob.mailto}":{ann.mailto}' in unfold(cy.get(copy).text) and (alarms(cy, copy), alarms(bob, path)) == ([], [7])
    assert cy.put(copy, cy.get(copy).text.replace("NEEDS-ACTION", "ACCEPTED")).status == 204
    ann.mail.deliver(calendar_mail(reply(ann, CAROL, "m", "DECLINED")))
    wait_for_attendees(bob, path, "PARTSTAT", answers := {cy.address: "ACCEPTED", CAROL: "DECLINED"})

    assert bob.put(path, text.replace("Meeting", "Lunch")).status == 204
    wait_for(lambda: "Lunch" in cy.get(copy).text, "the update has arrived")
    wait_for_attendees(bob, path, "PARTSTAT", answers)
    assert bob.delete(path).status == 204
    wait_for(lambda: "CANCELLED" in cy.get(copy).text and len(sent_mail(dav_cluster, ann)) == 3, "the cancellation has arrived")


def test_a_guest_speaks_for_nobody_else(ann, bob, new_dav_user):
    cy, dan = (with_calendars(new_dav_user()) for _ in range(2))
    bob.add(meeting(dan.address, cy.address), ann.calendar)
    path = bob.add(meeting(ann.address, cy.address).replace("ORGANIZER", f'ORGANIZER;SENT-BY="{dan.mailto}"'), ann.calendar)
    wait_for_attendees(bob, path, "SCHEDULE-STATUS", {cy.address: "1.2"})
    (copy,) = cy.members(cy.calendar)
    assert f'ORGANIZER;SENT-BY="{bob.mailto}":{ann.mailto}' in unfold(cy.get(copy).text)


def test_the_owners_copy_of_a_guests_own_meeting_stays_an_invitation(ann, bob):
    path = bob.add(meeting(bob.address, ann.address))
    (copy,) = wait_for(lambda: ann.members(ann.calendar), "the invitation has arrived")
    assert bob.put(copy, bob.get(copy).text.replace("NEEDS-ACTION", "ACCEPTED")).status == 204
    wait_for_attendees(bob, path, "PARTSTAT", {ann.address: "ACCEPTED"})


def test_each_guest_has_their_own_alarms(dav_cluster, ann, bob, new_dav_user):
    cy = new_dav_user()
    grant(dav_cluster, ann.calendar, cy.name, "lr9")
    path = ann.add(data := event(alarm(60), uid="a"))
    for own in [], [5], [6]:
        before = bob.sync(ann.calendar)
        etag = before[path]["D:getetag"]
        r = bob.put(path, event(*map(alarm, own), uid="a", x_moz_lastack="20270101T000000Z"), if_match=etag)
        assert (r.status, r.etag, alarms(bob, path)) == (204, None, own) and ann.get(path).text == cy.get(path).text == data
        seen, changed = bob.get(path, if_none_match=etag), bob.sync(ann.calendar, before.token, ["D:getetag", "C:calendar-data"])[path]
        assert seen.etag == changed["D:getetag"] == bob.propfind(path, "D:getetag").only["D:getetag"] != etag
        assert unfold(changed["C:calendar-data"]) == unfold(seen.text) and bob.put(path, data, if_match=etag).status == 412
    assert alarms(bob, ann.calendar) == [60] and "PT6M" not in administer(dav_cluster, "calendar", "export", ann.name, "Default")

    assert ann.put(path, event(uid="a")).status == 204
    query = '<C:filter><C:comp-filter name="VCALENDAR"><C:comp-filter name="VEVENT"><C:comp-filter name="VALARM"/></C:comp-filter></C:comp-filter></C:filter>'
    assert [list(user.report(ann.calendar, "C:calendar-query", query)) for user in (bob, cy)] == [[path], []]
    assert bob.delete(path, if_match=bob.get(path).etag).status == 204


@pytest.mark.smoke
def test_a_returned_representation_is_the_guests(ann, bob):
    path = ann.add(event(alarm(60), uid="a"))
    etag = bob.get(path).etag
    for minutes, status in (5, 200), (6, 412):
        r = bob.put(path, event(alarm(minutes), uid="a"), if_match=etag, prefer="return=representation")
        seen = bob.get(path)
        assert (r.status, r.etag, r.text) == (status, seen.etag, seen.text) and "PT5M" in r.text and r.etag != ann.get(path).etag


def test_alarms_follow_instances_and_moves(dav_cluster, ann, bob):
    grant(dav_cluster, work := ann.make_calendar("Work"), bob.name, "lrwiten9")
    path = ann.add(event(alarm(60), uid="a", rrule="FREQ=DAILY"))
    assert bob.put(path, calendar(vevent(alarm(5), uid="a", rrule="FREQ=DAILY"), vevent(alarm(9), uid="a", recurrence_id="20270105T090000Z"))).status == 204
    moved = bob.add(bob.get(path).text, work)
    assert bob.delete(path).status == 204 and ann.request("MOVE", moved, destination=path).status == 201
    assert ann.put(path, ann.get(path).text.replace("ID:20270105T090000Z", "ID;TZID=Europe/Berlin:20270105T100000")).status == 204
    administer(dav_cluster, "user", "move", ann.name, "backendb")
    assert (alarms(ann, path), alarms(bob, path)) == ([60, 60], [5, 9])


def test_a_put_can_be_repeated_after_only_its_alarms_were_stored(dav_cluster, ann, bob):
    path = ann.add(event(uid="a"))
    data, etag = event(alarm(5), uid="a", description="x" * 5000), bob.get(path).etag
    dav_cluster.admin(f"SETQUOTA user/{ann.name} (STORAGE 1)")
    assert bob.put(path, data, if_match=etag).status == 507
    dav_cluster.admin(f"SETQUOTA user/{ann.name} ()")
    with attempts(dav_cluster.members["backenda1"], bob) as send:
        assert [send("PUT", path, data, if_match=etag).status for _ in range(2)] == [204, 204]
    assert (alarms(ann, path), alarms(bob, path)) == ([], [5])


def test_alarms_are_limited(ann, bob):
    def large(size=30_000):
        return event(alarm(5, "x" * size), rrule="FREQ=YEARLY")
    assert bob.put(ann.calendar + "a", large(33_000)).refusal == (403, "C:max-resource-size")
    paths = [bob.add(large(), ann.calendar) for _ in range(8)]
    assert bob.put(ann.calendar + "a", large()).refusal == (403, "C:max-resource-size")
    assert ann.delete(paths[0]).status == 204
    assert alarms(bob, bob.add(large(), ann.calendar)) == alarms(bob, paths[1]) == [5]


def test_alarms_follow_the_account_and_not_its_name(dav_cluster, ann):
    def create():
        subprocess.run([ROOST, "user", "create", name, "backendb", "-C", dav_cluster.config], input=PASSWORD + "\n", text=True, check=True)
        grant(dav_cluster, ann.calendar, name, "lrwiten9")
    path, name = ann.add(event(alarm(60), uid="a")), ann.name + "guest"
    with contextlib.closing(Client(dav_cluster.front, name)) as holder, contextlib.closing(Client(dav_cluster.front, name + "2")) as renamed:
        create()
        assert holder.put(path, event(alarm(5), uid="a")).status == 204
        administer(dav_cluster, "user", "rename", name, renamed.name)
        wait_for(lambda: "PT5M" in renamed.get(path).text, "the alarms have followed")
        create()
        assert alarms(holder, path) == [60]
