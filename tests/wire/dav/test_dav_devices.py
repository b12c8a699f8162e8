"""The requests of clients that cannot run here, in their order, and what those clients need of the answers. DAVx5's follow its source, and
Apple's follow the load simulator of Apple's CalendarServer and published logs."""
import re

from dav import CALENDAR, NAMESPACES, Multistatus, busy_request, calendar, card, content_lines, document, event, grant, prop, task, unfold, vevent
from invitations import with_calendars
from roost import wait_for

ZONE = content_lines("BEGIN:VTIMEZONE", "TZID:Asia/Tokyo", "BEGIN:STANDARD", "TZOFFSETFROM:+0900", "TZOFFSETTO:+0900", "DTSTART:19510909T010000",
                     "END:STANDARD", "END:VTIMEZONE")
ZONE_PROPERTY = f"<C:calendar-timezone>{calendar(ZONE)}</C:calendar-timezone>".replace("\r", "&#13;")
ALARM = "BEGIN:VALARM\nUID:alarm\nTRIGGER;VALUE=DATE-TIME:19760401T005545Z\nACTION:NONE\nX-APPLE-DEFAULT-ALARM:TRUE\nEND:VALARM\n"
BRIEF = {"brief": "t", "prefer": "return=minimal", "content_type": "text/xml"}
APPLE_HOME = """D:add-member CS:allowed-sharing-modes IC:autoprovisioned {http://me.com/_namespace/}bulk-requests C:calendar-alarm IC:calendar-color
    C:calendar-description C:calendar-free-busy-set IC:calendar-order C:calendar-timezone D:current-user-privilege-set C:default-alarm-vevent-date
    C:default-alarm-vevent-datetime D:displayname CS:getctag CS:invite IC:language-code D:owner CS:pre-publish-url CS:publish-url CS:push-transports
    CS:pushkey D:quota-available-bytes D:quota-used-bytes IC:refreshrate D:resource-id D:resourcetype C:schedule-calendar-transp
    C:schedule-default-calendar-URL CS:source C:supported-calendar-component-set C:supported-calendar-component-sets D:supported-report-set
    D:sync-token""".split()


def find_principal(user, service, *names):
    """The classes of the DAV field, and the Entry of the principal with NAMES."""
    moved = user.request("PROPFIND", f"/.well-known/{service}", document("D:propfind", prop("D:current-user-principal")), depth=0)
    assert moved.status in (301, 307)
    path, = user.propfind(moved.fields["location"], "D:current-user-principal", "D:principal-URL", "D:resourcetype").only.hrefs("D:current-user-principal")
    return set(re.split(r",\s*", user.request("OPTIONS", path).fields["dav"])), user.propfind(path, *names).only


def multiget(user, path, hrefs, *names, **fields):
    root = "A:addressbook-multiget" if "/addressbooks/" in path else "C:calendar-multiget"
    content = prop("D:getcontenttype", "D:getetag", *names) + "".join(f"<D:href>{href}</D:href>" for href in hrefs)
    return user.report(path, root, content, depth=None, **fields)


def query(user, path, kind, condition=""):
    return user.report(path, "C:calendar-query", prop("D:getetag", "D:getcontenttype") + f"""
        <C:filter><C:comp-filter name="VCALENDAR"><C:comp-filter name="{kind}">{condition}</C:comp-filter></C:comp-filter></C:filter>""")


def components(entry):
    return [child.get("name") for child in entry.found["C:supported-calendar-component-set"]]


def may_write(entry):
    return bool({"D:all", "D:write", "D:write-content", "D:bind", "D:unbind"} & set(entry.names("D:current-user-privilege-set")))


def invitation(organizer, attendee, *lines, answer="NEEDS-ACTION", **properties):
    return calendar(ZONE, vevent(f"ATTENDEE;CUTYPE=INDIVIDUAL;EMAIL={organizer.address};PARTSTAT=ACCEPTED;ROLE=CHAIR:{organizer.mailto}",
                                 f'ATTENDEE;CN="Guest, A";CUTYPE=INDIVIDUAL;PARTSTAT={answer};ROLE=REQ-PARTICIPANT;RSVP=TRUE:{attendee.mailto}', *lines,
                                 uid="lunch", organizer=f";CN=Host:{organizer.mailto}", dtstart=";TZID=Asia/Tokyo:20900104T180000",
                                 dtend=";TZID=Asia/Tokyo:20900104T190000", **properties))


def line_of(attendee, text):
    return next(line for line in unfold(text) if line.startswith("ATTENDEE") and line.endswith(attendee.mailto))


def test_davx5(dav_cluster, ann, bob):
    classes, principal = find_principal(ann, "caldav", "C:calendar-user-address-set", "D:displayname", "D:group-membership", "D:resourcetype",
                                        "C:calendar-home-set", "CS:calendar-proxy-read-for", "CS:calendar-proxy-write-for")
    assert {"calendar-access", "addressbook"} <= classes and principal.hrefs("C:calendar-user-address-set")[0] == ann.mailto
    assert principal.hrefs("C:calendar-home-set") == [ann.calendars]

    work = ann.make_calendar("0b6f", "<D:resourcetype><D:collection/><C:calendar/></D:resourcetype><D:displayname>Work</D:displayname>"
                             f"<IC:calendar-color>#112233FF</IC:calendar-color><C:calendar-timezone-id>Asia/Tokyo</C:calendar-timezone-id>{ZONE_PROPERTY}"
                             '<C:supported-calendar-component-set><C:comp name="VEVENT"/><C:comp name="VTODO"/></C:supported-calendar-component-set>')
    grant(dav_cluster, bob.make_calendar("Duty"), ann.name, "lr9")
    duty = ann.guest_path(bob.calendars + "Duty/")
    wait_for(lambda: duty in ann.members(ann.calendars), "Ann has the calendar")
    home = ann.propfind(ann.calendars, "D:current-user-privilege-set", "D:displayname", "D:owner", "D:resourcetype", "IC:calendar-color",
                        "C:calendar-timezone-id", "C:supported-calendar-component-set", "CS:source", "{https://bitfire.at/webdav-push}topic", depth=1)
    assert {path: may_write(entry) for path, entry in home.items() if "C:calendar" in entry.names("D:resourcetype")} == {
        ann.calendar: True, work: True, duty: False}
    assert {"D:all", "D:write", "D:bind"} & set(home[ann.calendars].names("D:current-user-privilege-set"))
    assert (home[work]["IC:calendar-color"], home[work]["C:calendar-timezone-id"], components(home[work])) == ("#112233FF", "Asia/Tokyo", ["VEVENT", "VTODO"])
    assert ann.propfind(*home[duty].hrefs("D:owner"), "D:displayname", "D:resourcetype").only["D:displayname"] == bob.name
    assert ann.put(duty + "a.ics", event(), if_none_match="*").refusal == (403, "D:need-privileges")

    # It downloads again whatever has another ETag than its PUT returned.
    state = ann.propfind(work, "D:supported-report-set", "D:sync-token", "CS:getctag", "C:max-resource-size", "A:supported-address-data").only
    assert "D:sync-collection" in state.names("D:supported-report-set") and int(state["C:max-resource-size"]) > 0
    etags = {work + name: ann.put(work + name, text, if_none_match="*").etag for name, text in (("e.ics", event()), ("t.ics", task()))}
    changes = ann.sync(work, state["D:sync-token"], ("D:getetag", "D:resourcetype"))
    assert {path: entry["D:getetag"] for path, entry in changes.items()} == etags and all(re.fullmatch('"[^"]+"', etag) for etag in etags.values())
    assert list(query(ann, work, "VEVENT", '<C:time-range start="20261001T000000Z"/>')) + list(query(ann, work, "VTODO")) == list(etags)
    fetched = multiget(ann, work, etags, "C:schedule-tag", "<C:calendar-data/>")
    assert all(entry["D:getetag"] == etags[path] and entry["C:calendar-data"].startswith("BEGIN:") for path, entry in fetched.items())
    assert ann.delete(work + "t.ics", if_match=etags[work + "t.ics"]).status == 204 and ann.sync(work, changes.token).only.status == 404
    foreign = document("D:sync-collection", f"<D:sync-token>data:,1</D:sync-token><D:sync-level>1</D:sync-level>{prop('D:getetag')}")
    assert ann.request("REPORT", work, foreign, depth=0).refusal == (403, "D:valid-sync-token")

    # With a schedule tag it sends no ETag, and its older copy must not undo an answer.
    path = work + "lunch.ics"
    tag = ann.put(path, invitation(ann, bob), if_none_match="*").fields["schedule-tag"]
    copy, = wait_for(lambda: bob.members(bob.calendar), "Bob is invited")
    own_tag = multiget(bob, bob.calendar, [copy], "C:schedule-tag").only["C:schedule-tag"]
    assert bob.put(copy, invitation(ann, bob, answer="ACCEPTED", dtstamp="20261202T080000Z", status="CONFIRMED"), if_schedule_tag_match=own_tag).status == 204
    wait_for(lambda: "ACCEPTED" in line_of(bob, ann.get(path).text), "Ann has the answer")
    assert ann.put(path, invitation(ann, bob, summary="Dinner"), if_schedule_tag_match=tag).status == 204 and "ACCEPTED" in line_of(bob, ann.get(path).text)

    book = ann.make_addressbook("77c1", "<D:displayname>Club</D:displayname><A:addressbook-description>Members</A:addressbook-description>")
    formats = ann.propfind(book, "A:supported-address-data").only.found["A:supported-address-data"]
    assert {"content-type": "text/vcard", "version": "4.0"} in [child.attrib for child in formats]
    paths = [ann.add(card(), book), ann.add(card("KIND:group", "MEMBER:urn:uuid:1", version="4.0", n=None), book)]
    cards = multiget(ann, book, ann.sync(book), '<A:address-data content-type="text/vcard" version="4.0"/>')
    assert list(cards) == paths and all("VERSION:4.0" in entry["A:address-data"] for entry in cards.values())


def test_apple_calendar(ann, bob):
    classes, principal = find_principal(ann, "caldav", *"""C:calendar-home-set C:calendar-user-address-set D:displayname CS:dropbox-home-URL
        CS:email-address-set CS:notification-URL D:principal-collection-set D:principal-URL D:resource-id C:schedule-inbox-URL C:schedule-outbox-URL
        D:supported-report-set""".split())
    assert {"calendar-access", "calendar-auto-schedule", "calendarserver-sharing"} <= classes
    assert principal.hrefs("C:schedule-inbox-URL") + principal.hrefs("C:schedule-outbox-URL") == [ann.inbox, ann.outbox]
    principals, = principal.hrefs("D:principal-collection-set")
    assert ann.request("REPORT", principals, document("D:principal-search-property-set"), depth=0, **BRIEF).status == 200
    assert ann.report(ann.principal, "D:expand-property", f"""<D:property name="calendar-proxy-write-for" namespace="{NAMESPACES['CS']}">
        <D:property name="displayname" namespace="DAV:"/></D:property>""", depth=0).only.hrefs("CS:calendar-proxy-write-for") == []
    assert "C:calendar-availability" not in ann.propfind(ann.inbox, "C:calendar-availability", "CS:calendar-availability", **BRIEF)[ann.inbox]

    # A refused setting is shown as an error of the account, and a lost one is set again at every poll.
    settings = {"C:default-alarm-vevent-date": (ann.calendars, ALARM), "C:default-alarm-vevent-datetime": (ann.calendars, ""),
                "IC:calendar-order": (ann.calendar, "1"), "D:displayname": (ann.calendar, "Home"), "IC:calendar-color": (ann.calendar, "#FD8208FF")}
    for name, (path, value) in settings.items():
        attribute = ' symbolic-color="orange"' * name.endswith("color")
        assert ann.proppatch(path, f"<{name}{attribute}>{value}</{name}>").statuses == {name: 200}
    assert ann.proppatch(ann.calendar, ZONE_PROPERTY).statuses == {"C:calendar-timezone": 200}
    reminders = ann.make_calendar("8DDC-5F71", '<IC:calendar-order>2</IC:calendar-order><IC:calendar-color symbolic-color="custom">#112233FF'
                                  '</IC:calendar-color><C:supported-calendar-component-set><C:comp name="VTODO"/></C:supported-calendar-component-set>'
                                  f"{ZONE_PROPERTY}<C:calendar-free-busy-set><NO/></C:calendar-free-busy-set><D:displayname>Reminders</D:displayname>"
                                  "<C:schedule-calendar-transp><C:transparent/></C:schedule-calendar-transp>")
    home = ann.propfind(ann.calendars, *APPLE_HOME, depth=1, **BRIEF)
    assert all(home[path][name] == value for name, (path, value) in settings.items()) and components(home[reminders]) == ["VTODO"]
    assert "D:sync-collection" not in home[ann.calendars].names("D:supported-report-set") or ann.sync(ann.calendars).token
    assert "C:schedule-inbox" in home[ann.inbox].names("D:resourcetype") and home[ann.inbox].hrefs("C:schedule-default-calendar-URL") == [ann.calendar]
    assert all(home[path]["CS:getctag"] and home[path]["D:sync-token"] for path in (ann.calendar, ann.inbox))
    assert "CS:can-be-shared" in home[ann.calendar].names("CS:allowed-sharing-modes") and home[ann.calendar].hrefs("D:owner") == [ann.principal]

    found = ann.report(principals, "CS:calendarserver-principal-search",
                       f"<CS:search-token>{bob.address}</CS:search-token>{prop('C:calendar-user-address-set', 'CS:first-name')}", depth=None)
    assert found.only.hrefs("C:calendar-user-address-set") == [bob.mailto]
    path = ann.calendar + "LUNCH.ics"
    assert ann.put(path, invitation(ann, with_calendars(bob), sequence="0", transp="OPAQUE"), if_none_match="*", content_type="text/calendar").status == 201
    assert query(ann, ann.calendar, "VEVENT", '<C:time-range start="20261201T000000Z"/>')[path]["D:getcontenttype"].startswith("text/calendar")

    # The invitation is announced because of the message in the inbox, which the client deletes after the answer.
    notice, = wait_for(lambda: bob.sync(bob.inbox, "", ("D:getetag", "D:getcontenttype")), "Bob is invited")
    assert "METHOD:REQUEST" in multiget(bob, bob.inbox, [notice], "C:calendar-data", "CS:created-by", "CS:updated-by").only["C:calendar-data"]
    copy = multiget(bob, bob.calendar, wait_for(lambda: bob.members(bob.calendar), "Bob has the event"), "C:calendar-data", "C:schedule-tag").only
    accepted = invitation(ann, bob, ALARM, "X-APPLE-TRAVEL-ADVISORY-BEHAVIOR:AUTOMATIC", answer="ACCEPTED", sequence="0", transp="OPAQUE",
                          created="20261202T080000Z", last_modified="20261202T080000Z")
    assert bob.put(copy.href, accepted, if_schedule_tag_match=copy["C:schedule-tag"]).status == 204 and bob.delete(notice).status == 204
    wait_for(lambda: "ACCEPTED" in line_of(bob, ann.get(path).text), "Ann has the answer")
    assert "VALARM" not in ann.get(path).text

    # While an event is edited, its own time must not count as a conflict.
    bob.add(event(uid="private", dtstart="20900104T150000Z", dtend="20900104T160000Z"))
    for user, mask, hours in (ann, None, ["09", "15"]), (ann, "lunch", ["15"]), (ann, "private", ["09", "15"]), (bob, "private", ["09"]):
        question = busy_request(user.mailto, bob.mailto, dtstart="20900104T000000Z", dtend="20900105T000000Z", x_calendarserver_mask_uid=mask)
        r = user.request("POST", user.outbox, question, content_type=CALENDAR, originator=user.mailto, recipient=bob.mailto)
        assert r.status == 200 and re.findall(r"20900104T(\d\d)0000Z/", r.text) == hours

    moved = bob.make_calendar("A1B2") + "lunch.ics"
    assert bob.request("MOVE", copy.href, destination=f"http://127.0.0.1:{bob.mail.connection.port}{moved}").status == 201
    assert "ACCEPTED" in line_of(bob, bob.get(moved).text)

    share = f"<CS:set><D:href>{bob.mailto}</D:href><CS:common-name>Bob</CS:common-name><CS:summary>Home</CS:summary><CS:read/></CS:set>"
    assert ann.request("POST", ann.calendar, document("CS:share", share), **BRIEF).status == 200
    own = ann.propfind(ann.calendars, *APPLE_HOME, depth=1, **BRIEF)[ann.calendar]
    assert "CS:shared-owner" in own.names("D:resourcetype") and own.hrefs("CS:invite") == [bob.mailto] and "CS:invite-accepted" in own.names("CS:invite")
    shared = wait_for(lambda: bob.propfind(bob.calendars, *APPLE_HOME, depth=1, **BRIEF)[bob.guest_path(ann.calendar)], "Bob has the calendar")
    assert "CS:shared" in shared.names("D:resourcetype") and shared.hrefs("CS:invite") == [ann.mailto, bob.mailto] and not may_write(shared)
    assert bob.proppatch(shared.href, "<IC:calendar-order>3</IC:calendar-order>").statuses == {"IC:calendar-order": 200}


def test_apple_contacts(ann):
    classes, principal = find_principal(ann, "carddav", "A:addressbook-home-set", "A:directory-gateway", "D:displayname", "CS:email-address-set",
                                        "D:principal-collection-set", "D:principal-URL", "D:resource-id", "D:supported-report-set")
    assert "addressbook" in classes and principal.hrefs("A:addressbook-home-set") == [ann.addressbooks]
    own_card = ann.add(card("item1.EMAIL;type=INTERNET;type=pref:ann@example.org", "item1.X-ABLabel:_$!<Other>!$_", "PHOTO;ENCODING=b;TYPE=JPEG:/9j/4AAQ",
                            "BDAY;X-APPLE-OMIT-YEAR=1604:1604-05-06", uid="A1:ABPerson"))
    group = ann.add(card("X-ADDRESSBOOKSERVER-KIND:group", "X-ADDRESSBOOKSERVER-MEMBER:urn:uuid:A1:ABPerson", fn="Family", n="Family"))
    from_android = ann.add(card("KIND:group", "MEMBER:urn:uuid:A1:ABPerson", version="4.0", n=None))
    assert ann.proppatch(ann.addressbooks, f"<CS:me-card><D:href>{own_card}</D:href></CS:me-card>").statuses == {"CS:me-card": 200}

    # macOS shows only one address book of an account.
    ann.make_addressbook("0club")
    home = ann.propfind(ann.addressbooks, *"""D:add-member D:current-user-privilege-set D:displayname A:max-image-size A:max-resource-size CS:me-card
        D:owner CS:pushkey D:quota-available-bytes D:resource-id D:resourcetype D:supported-report-set D:sync-token""".split(), depth=1, **BRIEF)
    book = next(entry for entry in home.values() if "A:addressbook" in entry.names("D:resourcetype"))
    assert book.href == ann.addressbook and may_write(book) and home[ann.addressbooks].hrefs("CS:me-card") == [own_card]
    assert int(book["A:max-image-size"]) < int(book["A:max-resource-size"])

    # It asks for no version, and needs groups in the form of vCard 3.
    listed = Multistatus(ann.request("REPORT", book.href, document("D:sync-collection", f"<D:sync-token/><D:sync-level>1</D:sync-level>{prop('D:getetag')}"),
                                     depth=1, **BRIEF))
    for agent in "iOS/18.1.1 (22B91) dataaccessd/1.0", "Mac OS X/10.11.2 (15C31f) AddressBook/1679.3":
        cards = {path: unfold(entry["A:address-data"]) for path, entry in multiget(ann, book.href, listed, "A:address-data", user_agent=agent).items()}
        assert cards[own_card] == unfold(ann.get(own_card).text)
        assert all({"VERSION:3.0", "X-ADDRESSBOOKSERVER-KIND:group"} <= set(cards[path]) for path in (group, from_android))
    assert "VERSION:4.0" in multiget(ann, book.href, [from_android], "A:address-data", user_agent="Thunderbird/153.0").only["A:address-data"]
