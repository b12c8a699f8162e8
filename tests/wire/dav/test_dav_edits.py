"""Edits as real clients make them: a series in other words, changes that are partly allowed, and refusals from which a phone recovers."""
import pytest

from dav import calendar, card, event, grant, unfold, vevent
from invitations import attendees, meeting, wait_for_attendees, with_calendars
from roost import wait_for

ALARM = "BEGIN:VALARM\nACTION:DISPLAY\nDESCRIPTION:Soon\nTRIGGER:-PT5M\nEND:VALARM"
# The organizer's rule, and the same in the manner of Outlook CalDav Synchronizer. The series begin on Monday, 5 March 2040.
REWORDED = [
    ("WEEKLY;BYDAY=MO;UNTIL=20400326T070000Z", "WEEKLY;COUNT=4;BYDAY=MO"),
    ("DAILY;UNTIL=20400309", "DAILY;COUNT=5"),
    ("WEEKLY", "WEEKLY;BYDAY=MO"),
    ("WEEKLY;INTERVAL=2", "WEEKLY;INTERVAL=2;BYDAY=MO;WKST=SU"),
    ("DAILY;BYDAY=MO,TU,WE,TH,FR", "WEEKLY;BYDAY=MO,TU,WE,TH,FR"),
    ("MONTHLY", "MONTHLY;BYMONTHDAY=5"),
    ("MONTHLY;BYDAY=1MO", "MONTHLY;BYDAY=MO;BYSETPOS=1"),
    ("MONTHLY;BYDAY=1MO;UNTIL=20401231T235959Z", "MONTHLY;COUNT=10;BYDAY=MO;BYSETPOS=1"),
    ("YEARLY", "YEARLY;BYMONTH=3;BYMONTHDAY=5"),
    ("YEARLY;BYMONTH=3;BYDAY=1MO", "YEARLY;BYMONTH=3;BYDAY=MO;BYSETPOS=1"),
]


def invitation(user, known=()):
    (path,) = wait_for(lambda: set(user.members(user.calendar)) - set(known), "the invitation has arrived")
    return path


def is_given_up(response):
    """Whether DAVx5 continues after this refusal of a PUT."""
    return response.status in (409, 412) or response.status == 403 and response.xml.find("{DAV:}need-privileges") is not None


def test_a_series_in_other_words_keeps_its_answers(ann, bob):
    copies = with_calendars(bob).members(bob.calendar)
    for n, (rule, reworded) in enumerate(REWORDED):
        def rebuilt(**more):
            return meeting(ann.address, bob.address, uid=str(n), rrule="FREQ=" + reworded, dtstart=";TZID=W. Europe Standard Time:20400305T090000",
                           dtend=";TZID=W. Europe Standard Time:20400305T100000", **more)
        path = ann.add(meeting(ann.address, bob.address, uid=str(n), rrule="FREQ=" + rule, dtstart=";TZID=Europe/Berlin:20400305T090000", dtend=None,
                               duration="PT1H"))
        copies.append(copy := invitation(bob, copies))
        assert bob.put(copy, rebuilt(answer="ACCEPTED")).status == 204 and f"RRULE:FREQ={reworded}" in unfold(bob.get(copy).text)
        wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "ACCEPTED"})
        assert ann.put(path, rebuilt(summary="Lunch")).status == 204
        wait_for(lambda: "Lunch" in bob.get(copy).text, "the update has arrived")
        assert attendees(ann, path, "PARTSTAT") == attendees(bob, copy, "PARTSTAT") == {bob.address: "ACCEPTED"}


def test_the_allowed_part_of_an_edit_is_kept(ann, bob):
    path = ann.add(meeting(ann.address, with_calendars(bob).address, uid="m", rrule="FREQ=DAILY"))
    copy = invitation(bob)
    token = bob.sync(bob.calendar).token
    r = bob.put(copy, event(f"ORGANIZER:{ann.mailto}", f"ATTENDEE;PARTSTAT=TENTATIVE:{bob.mailto}", ALARM, uid="m", summary="Laptop", rrule="FREQ=DAILY",
                            dtstart="20900104T090000Z", dtend="20900104T100000Z", exdate="20900106T090000Z"))
    assert (r.status, r.etag) == (204, None)
    assert {"SUMMARY:Meeting", "TRIGGER:-PT5M", "EXDATE:20900106T090000Z"} <= set(unfold(bob.sync(bob.calendar, token, ["C:calendar-data"])[copy]["C:calendar-data"]))
    text = wait_for(lambda: "TENTATIVE" in (text := ann.get(path).text) and text, "the answer has arrived")
    assert "DECLINED" in text and "Laptop" not in text


def test_a_refused_change_is_given_up_and_fetched_again(dav_cluster, ann, bob):
    path, private, contact = ann.add(event(uid="a")), ann.add(event("CLASS:PRIVATE", uid="p")), ann.add(card())
    grant(dav_cluster, ann.calendar, bob.name, "lrwiten9")
    grant(dav_cluster, ann.addressbook, bob.name, "lr")
    two_organizers = calendar(vevent(uid="a", organizer=ann.mailto, rrule="FREQ=DAILY"), vevent(uid="a", organizer=bob.mailto, recurrence_id="20270105T090000Z"))
    for user, target, data in [(ann, path, event(uid="a", dtstart="soon")), (ann, path, event(uid="a", rrule="FREQ=SECONDLY")), (ann, path, event(uid="b")),
                               (ann, path, two_organizers), (ann, path, calendar(vevent(uid="a"), method="CANCEL")), (ann, contact, card(version="5.0")),
                               (bob, private, event(uid="p")), (bob, private, None), (bob, contact, card()), (bob, contact, None)]:
        collection = target[:target.rindex("/") + 1]
        before = user.sync(collection)
        assert is_given_up(user.put(target, data)) if data else user.delete(target).status == 403
        assert {href: entry["D:getetag"] for href, entry in user.sync(collection, before.token).items()} == {target: before[target]["D:getetag"]}
    assert is_given_up(ann.put(ann.calendar + "x" * 256, event()))


@pytest.mark.smoke
@pytest.mark.parametrize("data, stored", [
    (calendar(vevent(), method="REQUEST"), "SUMMARY:Meeting"), (event(uid=None), "UID:"), (event(summary="Café\0"), "SUMMARY:Café\r"),
    (card(version="2.1", fn=";ENCODING=QUOTED-PRINTABLE;CHARSET=ISO-8859-1:Ren=E9"), "FN:René")], ids=["method", "uid", "charset", "card"])
def test_clear_faults_are_repaired(ann, data, stored):
    path = (ann.addressbook if "VCARD" in data else ann.calendar) + "a"
    r = ann.put(path, data.encode("latin-1"))
    assert (r.status, r.etag) == (201, None) and stored in ann.get(path).text and "METHOD" not in ann.get(path).text


def test_a_full_account_answers_within_its_reserve(dav_cluster, ann, bob):
    path = ann.add(meeting(ann.address, with_calendars(bob).address, uid="m"))
    copy = invitation(bob)
    ballast = bob.add(event(description="x" * (1100 << 10)))
    dav_cluster.admin(f"SETQUOTA user/{bob.name} (STORAGE 0)")
    accepted = meeting(ann.address, bob.address, uid="m", answer="ACCEPTED")
    assert bob.put(copy, accepted).status == 507 and bob.delete(ballast).status == 204
    assert bob.put(copy, meeting(ann.address, bob.address, uid="m", description="x" * 5000)).status == 507
    assert bob.put(copy, accepted).status == 204
    wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "ACCEPTED"})
    bob.add(accepted.replace("ACCEPTED", "TENTATIVE"))  # as from the mail
    wait_for_attendees(ann, path, "PARTSTAT", {bob.address: "TENTATIVE"})
