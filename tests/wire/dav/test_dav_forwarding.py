"""Requests on their way through the frontend: HTTP, limits, the members of a home, busy times and feeds."""
import pytest

from dav import administer, busy_request, busy_times, document, event, grant
from http_wire import Http1, Http2, head
from roost import metric


def test_a_large_body_is_read_after_the_login(dav_cluster, ann):
    data, path = event(description="x" * 200_000), ann.calendar + "large.ics"
    fields = "Expect: 100-continue", "Content-Type: text/calendar"
    requests = metric(dav_cluster.front, "roost_frontend_dav_requests_total")
    with Http1(dav_cluster.front.http) as c:
        assert c.get(path, *fields, f"Content-Length: {len(data)}", method="PUT").status == 401
    fields += ("Authorization: " + ann.mail.authorization,)
    with Http1(dav_cluster.front.http) as c:
        assert c.get(path, *fields, f"Content-Length: {len(data)}", method="PUT").status == 100
        c.send(data)
        assert c.response().status == 201
        assert c.get(path, fields[-1], method="HEAD").fields["content-length"] == str(len(data))
        assert c.get(path, fields[-1]).body == data.encode()
    for method, target, length, status in ("PUT", path, 11 << 20, 403), ("REPORT", ann.calendar, 5 << 20, 413), ("PROPFIND", "/dav/", 1 << 20, 413):
        with Http1(dav_cluster.front.http) as c:
            r = c.get(target, *fields, f"Content-Length: {length}", method=method)
            assert r.status == status and (b"max-resource-size" in r.body) == (b"need-privileges" in r.body) == (method == "PUT")
    assert metric(dav_cluster.front, "roost_frontend_dav_requests_total") >= requests + 6
    with Http2(dav_cluster.front.http) as c:
        login = "authorization", ann.mail.authorization
        streams = [c.request(path, login), c.request(ann.calendars, login, ("depth", "1"), method="PROPFIND")]
        assert c.response(streams[0]).body == data.encode() and c.response(streams[1]).status == 207


def test_a_client_may_leave_at_any_time(dav_cluster, ann):
    for method, path in [("PROPFIND", ann.calendars), ("PROPFIND", ann.principal), ("GET", ann.calendar + "x"), ("POST", ann.outbox)] * 5:
        with Http2(dav_cluster.front.http) as c:
            c.request(path, ("authorization", ann.mail.authorization), ("depth", "1"), method=method)
            c.s.sendall(c.h2.data_to_send())
    with Http1(dav_cluster.front.http) as c:
        c.send(head(ann.calendar + "x", "Authorization: " + ann.mail.authorization, "Content-Length: 100000", method="PUT") + "BEGIN")
    assert ann.calendar in ann.members(ann.calendars)


def test_destinations(dav_cluster, ann, bob):
    path = ann.add(event())
    for destination, status in (None, 400), ("/elsewhere", 403), (bob.calendar + "x.ics", 502), (f"https://other.example{ann.calendar}x.ics", 502):
        assert ann.request("MOVE", path, destination=destination).status == status
    assert ann.request("MOVE", path, destination=f"https://127.0.0.1{ann.calendar}x.ics").status == 201


def test_other_sites_cannot_use_a_browsers_password(ann):
    for path, body in (ann.calendar, document("CS:publish-calendar")), (ann.outbox, busy_request(ann.mailto, ann.mailto)):
        for type in None, "text/plain", "Text/Plain; application/xml", "multipart/form-data", "application/x-www-form-urlencoded":
            assert ann.request("POST", path, body, content_type=type).status == 415
    preflight = ann.request("OPTIONS", ann.calendar, authorization=None, origin="https://other.example", access_control_request_method="DELETE")
    assert not any(name.startswith("access-control") for name in preflight.fields)


def test_resources_are_no_active_content(ann):
    path = ann.add(event(summary="<script>alert(1)</script>"))
    for target, type in (path, "text/calendar"), (ann.calendar + "absent.html", "application/xml"):
        fields = ann.get(target, accept="text/html, */*").fields
        assert fields["content-type"].startswith(type) and fields["x-content-type-options"] == "nosniff" and "sandbox" in fields["content-security-policy"]


def test_a_home_has_the_collections_that_are_shared_with_its_user(dav_cluster, ann, bob, new_dav_user):
    carol, team = new_dav_user("backenda"), "team-" + bob.name
    administer(dav_cluster, "group", "create", team)
    administer(dav_cluster, "group", "add", team, bob.name)
    own = bob.members(bob.calendars)
    direct, by_group, public, denied = (ann.make_calendar(name) for name in ("Direct", "Group", "Public", "Denied"))
    later, book = carol.make_calendar("Later"), ann.make_addressbook("Book")
    for path, identifier in ((direct, bob.name), (by_group, f"group:{team}"), (public, "anyone"), (denied, f"group:{team}"), (denied, f"-{bob.name}"),
                             (later, bob.name), (book, bob.name), (ann.inbox, bob.name)):
        grant(dav_cluster, path, identifier, "lr")
    assert sorted(bob.members(bob.calendars)) == sorted(own + [bob.guest_path(path) for path in (direct, by_group, later)])
    assert bob.members(bob.addressbooks) == [bob.addressbook, bob.guest_path(book)]
    assert bob.guest_path(direct) not in bob.propfind(bob.calendars, "D:displayname")
    grant(dav_cluster, direct, bob.name, "")
    assert ann.delete(by_group).status == bob.delete(bob.guest_path(later)).status == 204
    assert bob.members(bob.calendars) == own


def test_busy_times(dav_cluster, ann, bob):
    """RFC 6638 section 5."""
    alias, team = f"alias-{bob.name}@example.org", f"both-{bob.name}@example.org"
    administer(dav_cluster, "alias", "add", alias, bob.name)
    administer(dav_cluster, "alias", "add", team, ann.name, bob.name)
    bob.add(event())
    busy, free, unknown = ("2.0", ["20270104T090000Z/20270104T100000Z"]), ("2.0", []), ("3.7", [])
    assert busy_times(ann, bob.mailto, f"MAILTO:{alias}", bob.principal, ann.mailto) == [busy, busy, busy, free]
    assert busy_times(ann, f"mailto:{bob.name}@example.net", f"mailto:{team}", "mailto:nobody@example.org", "<&>", organizer=f"mailto:{team}") == [unknown] * 4
    r = ann.request("POST", ann.outbox, busy_request(ann.principal, *[bob.mailto] * 20))
    assert r.text.count("METHOD:REPLY") == r.text.count("UID:question") == r.text.count(f"ATTENDEE:{bob.mailto}") == 20


def test_bad_requests_for_busy_times(ann, bob):
    good, invalid = busy_request(ann.mailto, bob.mailto), (400, "C:valid-scheduling-message")
    for body, refusal in [("BEGIN:VCALENDAR", (400, "C:valid-calendar-data")), ("<a/>", (400, "C:supported-calendar-data")), (event(), invalid),
                          (busy_request(ann.mailto), invalid), (busy_request(ann.mailto, bob.mailto, dtend="20270103T000000Z"), invalid),
                          (busy_request(bob.mailto, bob.mailto), (403, "C:valid-organizer")),
                          (busy_request(ann.mailto, *[bob.mailto] * 501), (403, "C:max-attendees-per-instance"))]:
        assert ann.request("POST", ann.outbox, body).refusal == refusal
    assert ann.request("POST", bob.outbox, good).refusal == (403, "D:need-privileges")


@pytest.mark.parametrize("path", ["{account}/{secret}.ics", "0" * 32 + "/{secret}.ics", "{secret}", "{account}/{secret}"])
def test_a_wrong_feed_reveals_nothing(dav_cluster, ann, path):
    secret = f"secret-of-{ann.name}".ljust(32, "x")
    path = "/dav/feeds/" + path.format(account=ann.mail.account, secret=secret)
    r = ann.get(path, authorization=None)
    assert r.status == 404 and "no calendar at this address" in r.text and ann.put(path, "x").status == 405
    assert all(secret not in daemon.all_logs() for daemon in (dav_cluster.front, *dav_cluster.members.values()))
