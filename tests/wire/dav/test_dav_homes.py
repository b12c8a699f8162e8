"""sync-collection on a home, the names and the MOVE of collections, and Prefer: return=representation."""
import pytest

import dav
import jmap
from dav_sync import is_refused


def test_a_home_reports_changes_of_own_and_shared_collections(dav_cluster, ann, bob):
    def changes():
        nonlocal token
        found = ann.sync(ann.calendars, token, ["D:displayname", "CS:getctag"])
        token = found.token
        return {href: entry.status for href, entry in found.items()}
    token, shared = "", ann.guest_path(bob.calendar)
    assert "D:sync-collection" in ann.propfind(ann.calendars, "D:supported-report-set").only.names("D:supported-report-set")
    assert set(changes()) == {ann.calendar, ann.inbox, ann.outbox} and changes() == {}
    work = ann.make_calendar("für uns")
    dav.administer(dav_cluster, "calendar", "share", bob.name, "Default", ann.name)
    assert changes() == {work: None, shared: None}
    bob.add(dav.event())
    ann.proppatch(ann.calendar, "<IC:calendar-order>2</IC:calendar-order>")
    assert changes() == {ann.calendar: None, shared: None}
    ann.delete(work)
    dav.administer(dav_cluster, "calendar", "unshare", bob.name, "Default", ann.name)
    assert changes() == {work: 404, shared: 404} and changes() == {}
    assert is_refused(ann, ann.addressbooks, token) and is_refused(ann, ann.calendars, token[:-4])


def test_limits_and_levels_on_a_home(ann):
    first = ann.sync(ann.calendars, limit=2)
    assert first.pop(ann.calendars).status == 507 and len(first) == 2
    assert [*first, *ann.sync(ann.calendars, first.token, limit=2)] == ann.members(ann.calendars)
    entry = ann.report(ann.addressbooks, "D:sync-collection", "<D:sync-level>infinite</D:sync-level>").only
    assert (entry.href, entry.status) == (ann.addressbook, 403)


def test_a_moved_calendar_keeps_its_events_guests_and_invitations(dav_cluster, ann, bob):
    work, moved, text = ann.make_calendar("work"), ann.calendars + "job/", dav.event()
    ann.put(work + "a.ics", text)
    ann.proppatch(ann.inbox, f"<C:schedule-default-calendar-URL><D:href>{work}</D:href></C:schedule-default-calendar-URL>")
    dav.administer(dav_cluster, "calendar", "share", ann.name, "work", bob.name, "--write")
    for user, source, destination, overwrite, status in [
            (ann, work, ann.calendar, "F", 412), (ann, work, ann.calendar, "T", 409), (ann, work, ann.addressbooks + "job/", "T", 403),
            (ann, work, ann.calendars + "a.b/", "T", 403), (ann, ann.inbox, moved, "T", 403), (bob, work, moved, "T", 403), (ann, moved, work, "T", 404)]:
        assert user.request("MOVE", source, destination=destination, overwrite=overwrite).status == status
    condition = {"if": f"(<{ann.sync(work).token}>)"}
    assert [r.status for r in dav.send_twice(dav_cluster.members["backenda1"], ann, "MOVE", work, destination=moved, **condition)] == [201, 201]
    assert bob.guest_path(moved) in bob.members(bob.calendars) and bob.get(moved + "a.ics").text == text and ann.get(work).status == 404
    assert ann.propfind(ann.inbox, "C:schedule-default-calendar-URL").only.hrefs("C:schedule-default-calendar-URL") == [moved]


def test_a_moved_address_book_is_usable_and_remains_the_default(ann):
    moved = ann.addressbooks + "people/"
    ann.add(dav.card())
    ann.make_addressbook("club")
    assert ann.request("MOVE", ann.addressbook, destination=moved).status == 201
    ann.add(dav.card(), moved)
    assert len(ann.members(moved)) == 2
    books = ann.mail.responses(("AddressBook/get", {}), using=[*jmap.USING, jmap.URN + "contacts"])[0][1]["list"]
    assert [book["name"] for book in books if book["isDefault"]] == ["Contacts"]


@pytest.mark.smoke
def test_the_refusal_of_a_dot_names_it(ann):
    for name in "family.ics", ".hidden", "a@b.example.ics":
        r = ann.request("MKCALENDAR", ann.calendars + name)
        assert r.status == 403 and "dot" in r.text


def test_changes_return_the_resource_if_that_is_preferred(ann):
    path, other, first, second = ann.calendar + "a.ics", ann.calendar + "b.ics", dav.event(uid="a"), dav.event(uid="a", summary="Later")
    for method, body, fields, expected in [("PUT", first, {}, (201, first, path)), ("PUT", second, {}, (200, second, path)),
                                           ("PUT", first, {"if_match": '"stale"'}, (412, second, path)), ("MOVE", "", {"destination": other}, (201, second, other))]:
        r = ann.request(method, path, body, prefer="return=representation", **fields)
        assert (r.status, r.text, r.fields["content-location"]) == expected and r.etag == ann.get(expected[2]).etag
        assert (r.fields["content-type"], r.fields["preference-applied"]) == (dav.CALENDAR, "return=representation")
    meeting = dav.event(organizer=ann.mailto, attendee="mailto:carol@example.net", dtstart="20900104T090000Z", dtend=None)
    r = ann.put(path, meeting, prefer="return=representation")
    assert "SCHEDULE-STATUS" in r.text and ann.delete(path, if_match=r.etag).status == 204
