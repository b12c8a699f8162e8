"""Queries, multiget, free-busy-query, sync-collection and expand-property."""
import contextlib

import pytest

import damage
import dav
from dav import NAMESPACES, card, document, event, prop, task, unfold
from jmap import JmapCluster
from roost import Raw, wait_for

JANUARY = '<C:time-range start="20270101T000000Z" end="20270201T000000Z"/>'


def event_filter(content="", component="VEVENT"):
    return f'<C:filter><C:comp-filter name="VCALENDAR"><C:comp-filter name="{component}">{content}</C:comp-filter></C:comp-filter></C:filter>'


def matching(name, text, prefix="C"):
    return f'<{prefix}:prop-filter name="{name}"><{prefix}:text-match>{text}</{prefix}:text-match></{prefix}:prop-filter>'


def query(user, content, path=None, names=("D:getetag",), **fields):
    return user.report(path or user.calendar, "C:calendar-query", prop(*names) + content, **fields)


def multiget(user, path, *hrefs):
    root, data = ("C:calendar-multiget", "C:calendar-data") if "/calendars/" in path else ("A:addressbook-multiget", "A:address-data")
    return user.report(path, root, prop("D:getetag", data) + "".join(f"<D:href>{href}</D:href>" for href in hrefs))


def test_calendar_query_selects_by_kind_time_and_text(ann):
    single, chore = ann.add(event(summary="Dentist")), ann.add(task())
    weekly = ann.add(event(dtstart="20261207T090000Z", dtend="20261207T100000Z", rrule="FREQ=WEEKLY"))
    yearly = ann.add(event(dtstart="20260601T090000Z", dtend="20260601T100000Z", rrule="FREQ=YEARLY"))
    later = ann.add(event(dtstart="20270201T000000Z", dtend="20270201T010000Z"))
    assert set(query(ann, event_filter())) == set(query(ann, event_filter(), depth=None)) == {single, weekly, yearly, later}
    assert set(query(ann, event_filter(component="VTODO"))) == {chore}
    assert set(query(ann, event_filter(JANUARY))) == {single, weekly}
    assert set(query(ann, event_filter(JANUARY + matching("SUMMARY", "dent")))) == {single}
    assert set(query(ann, event_filter(JANUARY), single, depth=0)) == {single} and not query(ann, event_filter(JANUARY), later, depth=0)
    expand = JANUARY.replace("time-range", "expand")
    assert query(ann, event_filter(JANUARY), names=[f"<C:calendar-data>{expand}</C:calendar-data>"])[weekly]["C:calendar-data"].count("BEGIN:VEVENT") == 4


def test_floating_times_are_in_the_zone_of_the_query_or_the_calendar(ann):
    def zone(offset):
        return dav.calendar(dav.content_lines("BEGIN:VTIMEZONE", f"TZID:Zone{offset}", "BEGIN:STANDARD", "DTSTART:19700101T000000",
                                              f"TZOFFSETFROM:{offset}", f"TZOFFSETTO:{offset}", "END:STANDARD", "END:VTIMEZONE"))
    path = ann.add(event(dtstart="20270201T050000", dtend="20270201T060000"))
    assert not query(ann, event_filter(JANUARY))
    ann.proppatch(ann.calendar, f"<C:calendar-timezone>{zone('+1000')}</C:calendar-timezone>")
    assert list(query(ann, event_filter(JANUARY))) == [path]
    assert not query(ann, event_filter(JANUARY) + f"<C:timezone>{zone('+0100')}</C:timezone>")
    for name, paths in (("Europe/Berlin", []), ("Asia/Tokyo", [path])):
        ann.proppatch(ann.calendar, f"<C:calendar-timezone-id>{name}</C:calendar-timezone-id>")
        assert list(query(ann, event_filter(JANUARY))) == paths


def test_addressbook_query_is_limited(ann):
    paths = [ann.add(card(fn=name)) for name in ("Zoë Adams", "Dan Adams", "Eve Evans")]

    def search(text, limit):
        return ann.report(ann.addressbook, "A:addressbook-query", prop('<A:address-data><A:prop name="FN"/></A:address-data>') +
                          f"<A:filter>{matching('FN', text, 'A')}</A:filter><A:limit><A:nresults>{limit}</A:nresults></A:limit>")
    assert list(search("adams", 2)) == paths[:2]
    assert [(href, entry.status) for href, entry in search("adams", 1).items()] == [(paths[0], None), (ann.addressbook, 507)]
    lines = unfold(search("ZOË", 5).only["A:address-data"])
    assert "FN:Zoë Adams" in lines and "N:Clark;Carol;;;" not in lines
    assert list(ann.report(ann.addressbook, "A:addressbook-query", prop("D:getetag"))) == paths


def test_multiget_answers_under_the_href_that_was_asked(ann):
    text, base = event(summary="<R&D> ]]>"), ann.calendar
    etag = ann.put(base + "a%40b%20c.ics", text).etag
    spellings = [base + "a%40b%20c.ics", base + "a@b%20c.ics", base + "a@b c.ics", f"https://mail.example.org{base}%61@b%20c.ics", "a@b%20c.ics"]
    elsewhere = ann.add(event(), ann.make_calendar("Other"))
    found = multiget(ann, base, *spellings, base + "missing.ics", elsewhere, "/nonsense/", "")
    assert [(found[href]["D:getetag"], found[href]["C:calendar-data"]) for href in spellings] == [(etag, text)] * len(spellings)
    assert [entry.status for entry in found.values()][len(spellings):] == [404, 403, 403, 403]


def test_get_converts_a_card_to_the_accepted_version(ann):
    new = card("ADR:;;;Bonn;;;;;;;7;Rheinweg;;;;;;", version="4.0", n="García;Ana;;;Jr.;Márquez;Jr.")
    old = card()
    path, etag = ann.addressbook + "new.vcf", ann.put(ann.addressbook + "new.vcf", new).etag
    ann.add(old)
    for accept in "text/vcard;version=3.0", 'text/vcard; version="3.0", text/vcard', "text/vcard;version=4.0;q=0.5, TEXT/VCARD;q=0.55;version=3.0, */*":
        r = ann.get(path, accept=accept)
        assert {"VERSION:3.0", "N:García,Márquez;Ana;;;Jr.", "ADR:;;7 Rheinweg;Bonn;;;"} <= set(unfold(r.text))
        assert (r.etag, r.fields["vary"]) == (etag, "Accept")
    assert ann.get(ann.addressbook, accept="text/vcard;version=3.0").text == r.text + old
    for accept in None, "*/*", "text/vcard", "text/vcard;version=2.1", "text/vcard;version=3.0;q=0", "text/vcard;version=3.0, text/vcard;version=4.0", ';=",;q=':
        assert ann.get(path, accept=accept).text == new


def test_a_fold_inside_a_character_is_repaired_in_xml(ann):
    path = ann.addressbook + "folded.vcf"
    assert ann.put(path, card(fn="Zoë").encode().replace(b"\xc3\xab", b"\xc3\r\n \xab")).status == 201
    assert "FN:Zoë" in unfold(multiget(ann, ann.addressbook, path).only["A:address-data"])


def test_sync_collection_continues_after_truncation(ann):
    paths = [ann.add(card()) for _ in range(3)]
    first = ann.sync(ann.addressbook, limit=2)
    assert first.pop(ann.addressbook).status == 507 and list(first) == paths[:2]
    rest = ann.sync(ann.addressbook, first.token, limit=2)
    assert list(rest) == paths[2:]
    poll = ann.sync(ann.addressbook, rest.token)
    assert not poll and poll.token == rest.token
    ann.delete(paths[0])
    etag = ann.put(paths[1], text := ann.get(paths[1]).text.replace("Carol", "Carla")).etag
    changes = ann.sync(ann.addressbook, rest.token, ["D:getetag", "A:address-data"])
    assert set(changes) == set(paths[:2]) and changes[paths[0]].status == 404
    assert (changes[paths[1]]["D:getetag"], changes[paths[1]]["A:address-data"]) == (etag, text)
    assert set(ann.sync(ann.addressbook)) == set(paths[1:])


@pytest.fixture(scope="module")
def small_cluster():
    cluster = JmapCluster({"backenda": ["backenda1"]}, maxmessagesize="256K")
    cluster.members["backenda1"].values.update(max_inflight="2M")
    yield cluster.start()
    cluster.stop()


@pytest.fixture
def carl(small_cluster):
    with contextlib.closing(dav.create_user(small_cluster)) as user:
        yield user


def test_answers_that_are_too_large_are_truncated_or_refused(carl):
    book = carl.addressbook
    paths = [carl.add(card(note="x" * 200_000)) for _ in range(6)]

    def ask(root, content):
        """The previous response may still count against the user's memory."""
        body = document(root, prop("A:address-data") + content)
        return wait_for(lambda: (r := carl.request("REPORT", book, body)).status != 503 and r, "there is room")

    def read_page(token):
        return dav.Multistatus(ask("D:sync-collection", f"<D:sync-token>{token}</D:sync-token>"))
    pages = [read_page("")]
    while pages[-1].pop(book, None):
        pages.append(read_page(pages[-1].token))
    assert len(pages) > 1 and [href for page in pages for href in page] == paths
    found = dav.Multistatus(ask("A:addressbook-query", ""))
    assert found.pop(book).status == 507 and len(found) < len(paths)
    assert ask("A:addressbook-multiget", f"<D:href>{paths[0]}</D:href>" * 50).refusal == (507, "D:number-of-matches-within-limits")
    assert carl.get(book).status == 507
    names = prop('<A:address-data><A:prop name="FN"/></A:address-data>')
    assert "too often" in carl.request("REPORT", book, document("A:addressbook-multiget", names + f"<D:href>{paths[0]}</D:href>" * 400)).text


def test_a_passing_shortage_of_memory_is_a_temporary_error(small_cluster, carl):
    carl.add(card(note="x" * 200_000))

    def status():
        return carl.request("REPORT", carl.addressbook, document("A:addressbook-query", prop("A:address-data"))).status
    with contextlib.ExitStack() as uploads:
        def is_refused():
            link = uploads.enter_context(contextlib.closing(Raw(small_cluster.members["backenda1"].imap).login(carl.name)))
            link.send(b"A APPEND INBOX {200000+}\r\n" + b"x" * 190_000)
            return status() == 503
        wait_for(is_refused, "unfinished uploads fill the user's share")
    wait_for(lambda: status() == 207, "the memory is released")


def test_a_resource_can_have_the_advertised_size(carl):
    limit = int(carl.propfind(carl.addressbook, "A:max-resource-size").only["A:max-resource-size"])
    note = "x" * (limit - len(card(note="")))
    assert carl.put(carl.addressbook + "a.vcf", card(note=note)).status == 201


def test_a_damaged_resource_is_listed_as_an_error(small_cluster, carl):
    damaged, sound = carl.add(event(description="filler " * 200, location="the lost words")), carl.add(event())
    for name in ("driver.entry.damaged", "driver.entry.not_mended"):
        small_cluster.expect_event(name)
    damage.spoil(small_cluster.members["backenda1"], b"the lost words")
    for found in (multiget(carl, carl.calendar, damaged, sound), carl.sync(carl.calendar, names=["D:getetag", "C:calendar-data"])):
        assert found[damaged].statuses == {"D:getetag": 200, "C:calendar-data": 500} and "C:calendar-data" in found[sound]
    found = query(carl, event_filter(matching("SUMMARY", "meeting")))
    assert (found[damaged].status, found[sound].status) == (500, None)
    assert carl.request("REPORT", carl.calendar, document("C:free-busy-query", JANUARY), depth=1).status == 500


def test_an_event_with_too_many_instances_does_not_hide_the_others(ann):
    hourly, single = ann.add(event(rrule="FREQ=HOURLY")), ann.add(event())
    found = query(ann, event_filter(), names=['<C:calendar-data><C:expand start="20270101T000000Z" end="20370101T000000Z"/></C:calendar-data>'])
    assert [found[path].statuses["C:calendar-data"] for path in (hourly, single)] == [507, 200]


def test_guests_see_private_events_masked(dav_cluster, ann, bob):
    path = ann.add(event("CLASS:PRIVATE", summary="Surgery", location="Clinic"))
    everything = document("C:calendar-query", prop("C:calendar-data") + event_filter())
    assert bob.request("REPORT", ann.calendar, everything, depth=1).status == 404
    dav.grant(dav_cluster, ann.calendar, bob.name, "l")
    assert bob.request("REPORT", ann.calendar, everything, depth=1).refusal == (403, "D:need-privileges")
    dav.grant(dav_cluster, ann.calendar, bob.name, "lr9")
    shared = bob.guest_path(ann.calendar)
    entries = [*multiget(bob, shared, path, bob.guest_path(path)).values(), bob.sync(shared, names=["C:calendar-data"])[bob.guest_path(path)],
               query(bob, event_filter(JANUARY), shared, ["C:calendar-data"]).only]
    assert len(entries) == 4
    for entry in entries:
        assert "DTSTART:20270104T090000Z" in entry["C:calendar-data"] and "Surgery" not in repr(entry) and "Clinic" not in repr(entry)
    for content in (matching("SUMMARY", "surg"), '<C:prop-filter name="LOCATION"/>'):
        assert not query(bob, event_filter(content), shared) and query(ann, event_filter(content))


def test_free_busy_query_needs_only_its_own_right(dav_cluster, ann, bob):
    for text in (event(summary="Secret"), event("CLASS:PRIVATE", dtstart="20270104T100000Z", dtend="20270104T110000Z"), task(),
                 event("CLASS:PRIVATE", dtstart="20270105T090000Z", dtend="20270105T100000Z", transp="TRANSPARENT"),
                 event(f"ATTENDEE;PARTSTAT=DECLINED:{ann.mailto}", dtstart="20270106T090000Z", dtend="20270106T100000Z")):
        ann.add(text)
    body = document("C:free-busy-query", JANUARY)
    for user in (ann, bob):
        r = user.request("REPORT", ann.calendar, body, depth=1)
        assert r.status == 200 and "Secret" not in r.text
        assert [line.split(":")[1] for line in unfold(r.text) if line.startswith("FREEBUSY")] == ["20270104T090000Z/20270104T110000Z"]
    dav.grant(dav_cluster, ann.calendar, "anyone", "l")
    assert bob.request("REPORT", ann.calendar, body, depth=1).status == 404


def test_expand_property_expands_principals(ann):
    entry = ann.report(ann.calendar, "D:expand-property", '<D:property name="owner"><D:property name="displayname"/></D:property>'
                       f'<D:property name="getctag" namespace="{NAMESPACES["CS"]}"/>', depth=0).only
    owner = dav.Entry(entry.found["D:owner"][0])
    assert (owner.href, owner["D:displayname"]) == (ann.principal, ann.name) and entry["CS:getctag"]


def test_bad_reports_are_refused(ann):
    for path, root, content, refusal in [
            (ann.calendar, "D:unknown", "", (403, "D:supported-report")),
            (ann.calendar, "A:addressbook-query", "", (403, "D:supported-report")),
            (ann.calendars, "C:calendar-query", "", (403, "D:supported-report")),
            (ann.calendar, "D:sync-collection", "<D:sync-token>nonsense</D:sync-token>", (403, "D:valid-sync-token")),
            (ann.calendar, "D:sync-collection", "<D:sync-level>2</D:sync-level>", (400, None)),
            (ann.calendar, "D:sync-collection", "<D:limit><D:nresults>-1</D:nresults></D:limit>", (400, None)),
            (ann.calendar, "C:calendar-query", prop("D:getetag"), (403, "C:valid-filter")),
            (ann.calendar, "C:calendar-query", event_filter('<C:time-range start="soon"/>'), (403, "C:valid-filter")),
            (ann.calendar, "C:calendar-query", event_filter() + "<C:timezone>Berlin</C:timezone>", (403, "C:valid-calendar-data")),
            (ann.calendar, "C:calendar-multiget", prop('<C:calendar-data content-type="text/html"/>'), (403, "C:supported-calendar-data")),
            (ann.calendar, "C:free-busy-query", '<C:time-range start="20270101T000000Z"/>', (400, None)),
            (ann.calendar, "D:expand-property", '<D:property name="a&gt;&lt;b"/>', (400, None))]:
        assert ann.request("REPORT", path, document(root, content), depth=1).refusal == refusal, (root, content)
    assert ann.request("REPORT", ann.calendar).status == 400
