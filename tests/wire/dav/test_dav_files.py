"""Imports of files from other programs, and the time zones of exports, feeds and invitations."""
import re
import urllib.parse

import pytest

import dav
from api import Api, basic
from invitations import CAROL, calendar_mail, invite, sent_mail, with_calendars
from jmap import JmapCluster
from roost import PASSWORD, wait_for


def own_api(cluster, user):
    return Api(f"127.0.0.1:{cluster.front.http}", basic(user.name, PASSWORD))


def load(cluster, user, text, query=""):
    """The parts of an import's report that are not zero or empty."""
    kind, media_type = ("address-books", "text/vcard") if "VCARD" in text else ("calendars", "text/calendar")
    r = own_api(cluster, user).request("POST", f"/account/{kind}/Default/import{query}", text.encode(), {"Content-Type": media_type})
    return {key: value for key, value in r.json.items() if value}


def zone(offset):
    return f"BEGIN:VTIMEZONE\nTZID:Custom\nBEGIN:STANDARD\nDTSTART:16010101T000000\nTZOFFSETFROM:{offset}\nTZOFFSETTO:{offset}\nEND:STANDARD\nEND:VTIMEZONE"


def starts(user):
    data = dav.prop('<C:calendar-data><C:expand start="20900101T000000Z" end="20910101T000000Z"/></C:calendar-data>')
    found = user.report(user.calendar, "C:calendar-query", data + '<C:filter><C:comp-filter name="VCALENDAR"/></C:filter>')
    return sorted(start for entry in found.values() for start in re.findall(r"DTSTART:2090(\d+T\d\d)", entry["C:calendar-data"]))


def test_a_bad_item_is_named_and_the_others_are_imported(dav_cluster, ann):
    text = dav.calendar(dav.vevent(), dav.vevent("DESCRIPTION:first\nsecond", uid="bad", summary="Choir"), dav.vevent())
    reason = f"line {text.splitlines().index('second') + 1}: a name and a colon are expected"
    assert load(dav_cluster, ann, text) == {"added": 2, "refused": 1, "refusals": [{"uid": "bad", "title": "Choir", "reason": reason}]}


def test_the_latest_version_stays_unless_the_user_insists(dav_cluster, ann):
    def series(sequence):
        return dav.calendar(dav.vevent(uid="c", rrule="FREQ=DAILY"), dav.vevent(uid="c", recurrence_id="20270105T090000Z", sequence=sequence))
    for old, new in [(dav.event(uid="a", sequence="9"), dav.event(uid="a", sequence="10")), (series("1"), series("2")),
                     (dav.event(uid="b", last_modified="20260101T000000Z", dtstamp="20261224T000000Z"), dav.event(uid="b")),
                     (dav.card(uid="d", rev="2026-01-02"), dav.card(uid="d", rev="20260103T000000Z"))]:
        assert load(dav_cluster, ann, old + new) == {"added": 1, "outdated": 1}
        assert load(dav_cluster, ann, old) == {"outdated": 1}
        assert load(dav_cluster, ann, old, "?replace_newer=true") == load(dav_cluster, ann, new) == {"replaced": 1}


def test_instances_are_merged_into_their_series(dav_cluster, ann):
    def move(day, hour, sequence, query="", organizer=CAROL):
        event = dav.vevent(uid="s", recurrence_id=f"2090010{day}T170000Z", dtstart=f";TZID=Custom:2090010{day}T{hour}0000", dtend=None,
                           sequence=sequence, organizer=f"mailto:{organizer}")
        return load(dav_cluster, ann, dav.calendar(zone("+0100"), event, method="REQUEST"), query)
    ann.add(dav.calendar(zone("-0500"), dav.vevent(uid="s", dtstart=";TZID=Custom:20900104T120000", dtend=None, rrule="FREQ=DAILY;COUNT=4",
                                                   exdate="20900106T170000Z,20900107T170000Z", sequence="1", organizer=f"mailto:{CAROL}")))
    assert move(5, 11, "0") == move(6, 11, "0") == {"outdated": 1}
    assert move(5, 11, "2") == move(6, 12, "2") == {"replaced": 1}
    assert move(5, 11, "2") == {"unchanged": 1} and move(5, 14, "1") == {"outdated": 1}
    assert move(5, 14, "3", organizer="dan@example.net")["refused"] == 1
    assert starts(ann) == ["0104T17", "0105T10", "0106T11"]
    assert move(5, 14, "1", "?replace_newer=true") == {"replaced": 1}
    assert starts(ann) == ["0104T17", "0105T13", "0106T11"]


def test_messages_about_an_event_do_not_replace_it(dav_cluster, ann):
    text, outline = dav.event(uid="a"), dav.vevent(uid="a", sequence="1", dtstart=None, dtend=None, summary=None)
    path = ann.add(text)
    for method in "REPLY", "COUNTER", "DECLINECOUNTER", "REFRESH", "ADD", "cancel":
        report = load(dav_cluster, ann, dav.calendar(outline, method=method) + text + dav.calendar(outline, f"METHOD:{method}"))
        assert [f"METHOD:{method} " in r["reason"] for r in report.pop("refusals")] == [True, True]
        assert report == {"unchanged": 1, "refused": 2} and ann.get(path).text == text


def test_imported_meetings_can_be_changed(dav_cluster, ann):
    guest = f"ATTENDEE;PARTSTAT=ACCEPTED;SCHEDULE-STATUS=1.1:mailto:{CAROL}"
    for organizer in "mailto:ann@former.example", ann.mailto:
        load(dav_cluster, ann, dav.event(guest, organizer=organizer, dtstart="20900104T090000Z", dtend=None))
    for path, is_own in zip(ann.members(ann.calendar), (False, True), strict=True):
        r = ann.get(path)
        assert ("schedule-tag" in r.fields) == is_own
        assert ann.put(path, r.text.replace("SUMMARY:Meeting", "SUMMARY:Choir")).status == 204 and "Choir" in ann.get(path).text
    assert len(wait_for(lambda: sent_mail(dav_cluster, ann), "her own meeting is updated")) == 1


def test_doubled_line_ends_are_repaired(dav_cluster, ann):
    text = dav.card()
    load(dav_cluster, ann, text.replace("\n", "\r\n"))
    assert ann.get(ann.addressbook).text == text


def test_batches_and_cards_above_maxmessagesize():
    m = JmapCluster({"backenda": ["backenda1"]}, maxmessagesize="64K").start()
    try:
        report = load(m, m.new_user("backenda"), "".join(dav.card(uid=f"{size}", note="x" * size) for size in (40_000, 70_000, 40_001, 40_002)))
        assert (report["added"], [(r["uid"], "maxmessagesize" in r["reason"]) for r in report["refusals"]]) == (3, [("70000", True)])
    finally:
        m.stop()


def test_a_feed_defines_its_zones_and_keeps_them_apart(dav_cluster, ann, bob):
    for offset in "-0500", "+0900":
        ann.add(dav.calendar(zone(offset), dav.vevent(dtstart=";TZID=Custom:20900104T120000", dtend=None)))
    ann.add(dav.event(dtstart=";TZID=W. Europe Standard Time:20900704T120000", dtend=None))
    feed = ann.get(urllib.parse.urlsplit(own_api(dav_cluster, ann).put("/account/calendars/Default/feed")["feed"]).path).text
    load(dav_cluster, bob, feed.replace("W. Europe", "Unknown"))
    assert starts(bob) == starts(ann) == ["0104T03", "0104T17", "0704T10"]
    export = ann.get(ann.calendar).text
    assert load(dav_cluster, ann, export) == {"unchanged": 3}
    assert load(dav_cluster, ann, export.replace("+0900", "+0800")) == {"unchanged": 2, "replaced": 1}


@pytest.mark.smoke
def test_an_invitation_defines_its_zone(dav_cluster, ann):
    invite(ann, CAROL, dtstart=";TZID=America/Phoenix:20900104T090000", dtend=None)
    (_, mail), = wait_for(lambda: sent_mail(dav_cluster, ann), "the invitation is sent")
    text = next(part.get_content() for part in mail.walk() if part.get_content_type() == "text/calendar")
    assert {"TZID:America/Phoenix", "TZOFFSETTO:-0700"} <= set(dav.unfold(text.partition("BEGIN:VEVENT")[0]))


def test_a_moved_instance_keeps_its_own_zone(ann):
    def send(offset, **properties):
        event = dav.vevent(uid="trip", organizer=f"mailto:{CAROL}", attendee=ann.mailto, dtend=None, **properties)
        with_calendars(ann).mail.deliver(calendar_mail(dav.calendar(zone(offset), event, method="REQUEST")))
    send("-0500", dtstart=";TZID=Custom:20900104T120000", rrule="FREQ=DAILY;COUNT=2")
    wait_for(lambda: starts(ann) == ["0104T17", "0105T17"], "the series arrives")
    send("+0900", dtstart=";TZID=Custom:20900106T120000", recurrence_id="20900105T170000Z", sequence="1")
    wait_for(lambda: starts(ann) == ["0104T17", "0106T03"], "the instance has moved")
