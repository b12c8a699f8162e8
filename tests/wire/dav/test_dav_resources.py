"""GET, PUT, DELETE, COPY and MOVE of events and cards, with their conditions."""
import concurrent.futures
import contextlib

import pytest

import dav
from dav import card, event, quote

pytestmark = pytest.mark.smoke


def test_resources_come_back_as_they_were_stored(ann):
    folded = event(summary="Grüße").encode().replace("ü".encode(), b"\xc3\r\n \xbc")
    photo = card("PHOTO;ENCODING=b;TYPE=JPEG:" + "\r\n ".join(["QUJD" * 18] * 4000))
    for name, data in [("plain.ics", event().encode()), ("100% a@b+c.ics", event().replace("\r\n", "\n").encode()), ("ü#?&<.ics", folded),
                       ("no end", event().rstrip().encode()), ("task.ics", dav.task().encode()), ("photo.vcf", photo.encode()),
                       ('"four".vcf', card(version="4.0").encode())]:
        path = (ann.addressbook if name.endswith(".vcf") else ann.calendar) + quote(name)
        stored = ann.put(path, data, if_none_match="*")
        read, head = ann.get(path), ann.request("HEAD", path)
        assert (stored.status, read.status, read.body, read.etag) == (201, 200, data, stored.etag), name
        assert read.fields["content-type"].startswith("text/vcard" if name.endswith(".vcf") else "text/calendar")
        assert (head.body, head.etag, head.fields["content-length"]) == (b"", stored.etag, str(len(data)))
        assert ann.delete(path).status == 204 and ann.get(path).status == ann.delete(path).status == 404


def test_conditions(ann):
    path = ann.calendar + "a.ics"
    assert ann.put(path, event(uid="a"), if_match="*").status == 412
    etag = ann.put(path, event(uid="a")).etag
    token, changed = ann.sync(ann.calendar).token, event(uid="a", summary="Changed")
    for fields in [{"if_match": '"other"'}, {"if_none_match": "*"}, {"if_none_match": etag}, {"if_schedule_tag_match": '"x"'}, {"if": "(<data:,1-1>)"},
                   {"if": f"(Not [{etag}])"}, {"if_unmodified_since": "Sat, 01 Jan 2000 00:00:00 GMT"}]:
        assert ann.put(path, changed, **fields).status == ann.delete(path, **fields).status == 412, fields
    assert ann.put(path, changed, **{"if": "(["}).status == 400
    modified = ann.get(path).fields["last-modified"]
    for fields in {"if_none_match": f'"x", W/{etag}'}, {"if_modified_since": modified}:
        r = ann.get(path, **fields)
        assert (r.status, r.body, r.etag) == (304, b"", etag)
    r = ann.put(path, changed, if_match=f'"x", {etag}', **{"if": f"<{ann.calendar}> (<x:y>) (<{token}> [{etag}])"})
    assert r.status == 204 and r.etag != etag
    assert ann.delete(path, if_match=etag).status == 412 and ann.delete(path, if_match=r.etag).status == 204


def test_one_of_concurrent_writers_wins(ann, dav_cluster):
    def put(number, path, uid, **fields):
        with contextlib.closing(dav.Client(dav_cluster.front, ann.name)) as client:
            return client.put(path, event(uid=uid, summary=f"{number} {list(fields)}"), **fields).status

    def race(attempt):
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            return sorted(pool.map(attempt, range(4)))
    assert race(lambda i: put(i, ann.calendar + "a.ics", "a", if_none_match="*")) == [201, 412, 412, 412]
    etag = ann.get(ann.calendar + "a.ics").etag
    assert race(lambda i: put(i, ann.calendar + "a.ics", "a", if_match=etag)) == [204, 412, 412, 412]
    assert race(lambda i: put(i, f"{ann.calendar}b{i}.ics", "b")) == [201, 409, 409, 409]
    unchanged = {"if": f"<{ann.calendar}> (<{ann.sync(ann.calendar).token}>)"}
    assert race(lambda i: put(i, f"{ann.calendar}c{i}.ics", f"c{i}", **unchanged)) == [201, 412, 412, 412]


def test_a_client_that_repeats_a_conditional_put_gets_its_answer_again(ann):
    path, first, second = ann.calendar + "a.ics", event(uid="a"), event(uid="a", summary="Second")
    created = [ann.put(path, first, if_none_match="*") for _ in range(2)]
    replaced = [ann.put(path, second, if_match=created[0].etag) for _ in range(2)]
    assert [(r.status, r.etag) for r in created + replaced] == [(201, created[0].etag)] * 2 + [(204, replaced[0].etag)] * 2
    assert ann.put(path, first, if_none_match="*").status == 412
    ann.put(path, event(uid="a", summary="Third"))
    assert ann.put(path, second, if_match=created[0].etag).status == 412


def test_a_resent_call_takes_effect_once(ann, dav_cluster):
    master, path, other = dav_cluster.members["backenda1"], ann.calendar + "a.ics", ann.make_calendar("Other")
    with dav.attempts(master, ann) as send:
        data = event(uid="a")
        assert send("PUT", path, data, if_none_match="*").status == 201
        ann.put(path, later := event(uid="a", summary="Later"))
        again = send("PUT", path, data, if_none_match="*")
        assert (again.status, again.etag, ann.get(path).text) == (201, None, later)
    assert [r.status for r in dav.send_twice(master, ann, "MOVE", path, destination=other + "b.ics")] == [201, 201]
    with dav.attempts(master, ann) as send:
        assert send("DELETE", other + "b.ics").status == 204
        ann.put(other + "b.ics", event())
        assert send("DELETE", other + "b.ics").status == 204 and ann.get(other + "b.ics").status == 200
    assert [r.status for r in dav.send_twice(master, ann, "DELETE", other)] == [204, 204]


def test_bad_resources_are_refused_with_their_cause(ann):
    taken = ann.add(event(uid="taken"))
    guests = [f"ATTENDEE:mailto:guest{i}@example.net" for i in range(10_000)]
    tasks = ann.make_calendar("Tasks", '<C:supported-calendar-component-set><C:comp name="VTODO"/></C:supported-calendar-component-set>')
    for path, data, refusal in [
            (ann.calendar + "a", "", (403, "C:valid-calendar-data")), (ann.calendar + "a", event()[:-20], (403, "C:valid-calendar-data")),
            (ann.calendar + "a", event(*guests), (403, "C:max-attendees-per-instance")), (ann.addressbook + "a", card()[:-9], (403, "A:valid-address-data")),
            (ann.calendar + "a", event(uid="taken"), (409, "C:no-uid-conflict")), (taken, event(), (409, "C:no-uid-conflict")),
            (tasks + "a", event(), (403, "C:supported-calendar-component")), (ann.inbox + "a", event(), (403, "D:need-privileges")),
            (ann.calendars + "Missing/a", event(), (409, None)), (ann.calendar, event(), (405, None))]:
        r = ann.put(path, data)
        assert r.refusal == refusal and r.xml.findtext("{DAV:}responsedescription"), r
    assert taken in ann.put(ann.calendar + "a", event(uid="taken")).text and taken in ann.put(taken, event()).text
    for name in "x" * 256, "a%00b", "%FF", "..", "a/b":
        assert ann.put(ann.calendar + name, event()).status in (400, 403, 404, 409), name
    assert ann.members(ann.calendar) == [taken]


def test_copy_and_move(ann):
    other, data = ann.make_calendar("Other"), event()
    source = ann.add(data)

    def transfer(method, path, to, **fields):
        return ann.request(method, path, destination=f"http://127.0.0.1{to}", **fields).status
    assert transfer("COPY", source, ann.calendar + "copy.ics") == 409
    assert transfer("COPY", source, source) == transfer("COPY", source, ann.addressbook + "a") == 403
    assert transfer("COPY", source, ann.calendars + "Missing/a") == 409
    assert transfer("COPY", source, other + "a.ics") == 201
    token = ann.sync(ann.calendar).token
    assert transfer("MOVE", source, ann.calendar + "renamed.ics") == 201
    assert {href: entry.status for href, entry in ann.sync(ann.calendar, token).items()} == {source: 404, ann.calendar + "renamed.ics": None}
    assert transfer("MOVE", ann.calendar + "renamed.ics", other + "a.ics", overwrite="F") == 412
    assert transfer("MOVE", ann.calendar + "renamed.ics", other + "a.ics") == 204
    assert (ann.members(ann.calendar), ann.members(other), ann.get(other + "a.ics").text) == ([], [other + "a.ics"], data)
    assert transfer("COPY", ann.add(event()), other + "a.ics") == 409


def test_a_collection_is_one_file(ann):
    for number in range(2):
        ann.add(event(uid=f"e{number}"))
        ann.add(card(uid=f"c{number}").rstrip())
    events, cards = ann.get(ann.calendar), ann.get(ann.addressbook)
    assert [line for line in dav.unfold(events.text) if line.startswith(("UID", "BEGIN:VCAL"))] == ["BEGIN:VCALENDAR", "UID:e0", "UID:e1"]
    assert dav.unfold(cards.text).count("BEGIN:VCARD") == 2
    assert ann.get(ann.calendar, if_none_match=events.etag).status == 304
    ann.add(event())
    assert ann.get(ann.calendar, if_none_match=events.etag).status == 200


@pytest.mark.parametrize("segment", ["Büro 100%", "a^b!c&d", 'x"y\\z@w'])
def test_names_of_collections(ann, segment):
    path = ann.make_calendar(segment)
    stored = ann.add(event(), path)
    (listed,) = [href for href in ann.members(ann.calendars) if href not in (ann.calendar, ann.inbox, ann.outbox)]
    assert ann.get(listed + stored.removeprefix(path)).status == 200
    assert ann.delete(path).status == 204 and ann.get(stored).status == 404


def test_what_every_user_needs_cannot_be_deleted(ann):
    assert [ann.delete(path).status for path in (ann.calendars, ann.inbox, ann.outbox)] == [403] * 3
    ann.make_calendar("Tasks", '<C:supported-calendar-component-set><C:comp name="VTODO"/></C:supported-calendar-component-set>')
    assert ann.delete(ann.calendar).refusal == (403, "C:default-calendar-needed")
    ann.make_calendar("Other")
    assert ann.delete(ann.calendar).status == 204
