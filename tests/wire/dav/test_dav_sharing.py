"""Collections that are shared with users and groups on another server, and feeds."""
import urllib.parse

import dav
from dav import card, document, event
from roost import wait_for


def post_shares(owner, path, content):
    return owner.request("POST", path, document("CS:share", content))


def share(owner, path, href, access="read"):
    content = f"<CS:set><D:href>{href}</D:href><CS:{access}/></CS:set>" if access else f"<CS:remove><D:href>{href}</D:href></CS:remove>"
    r = post_shares(owner, path, content)
    assert r.status == 200, r


def ace(principal, *privileges, effect="grant"):
    return f"<D:ace><D:principal>{principal}</D:principal><D:{effect}>{''.join(f'<D:privilege><{p}/></D:privilege>' for p in privileges)}</D:{effect}></D:ace>"


def test_a_stranger_learns_nothing(ann, bob):
    path = ann.add(event())
    for method, target in ("GET", path), ("PUT", path), ("DELETE", path), ("GET", ann.calendar), ("DELETE", ann.calendar), ("ACL", ann.calendar):
        assert bob.request(method, target, event()).status == bob.request(method, bob.guest_path(target), event()).status == 404, (method, target)
    assert bob.request("MKCALENDAR", ann.calendars + "New/").status in (403, 404)


def test_a_guest_reads_and_then_writes(ann, bob):
    path, shared = ann.add(data := event(uid="a")), bob.guest_path(ann.calendar)
    share(ann, ann.calendar, bob.mailto)
    seen = bob.propfind(bob.calendars, "D:resourcetype", "D:current-user-privilege-set", "CS:invite", "CS:shared-url", depth=1)[shared]
    assert "CS:shared" in seen.names("D:resourcetype") and "D:write-content" not in seen.names("D:current-user-privilege-set")
    assert seen.hrefs("CS:invite") == [ann.mailto, bob.mailto] and seen.hrefs("CS:shared-url") == [ann.calendar]
    own = ann.propfind(ann.calendar, "D:resourcetype", "CS:invite", "CS:allowed-sharing-modes").only
    assert "CS:shared-owner" in own.names("D:resourcetype") and "CS:can-be-shared" in own.names("CS:allowed-sharing-modes")
    assert own.hrefs("CS:invite") == [bob.mailto] and {"CS:invite-accepted", "CS:read"} <= set(own.names("CS:invite"))
    assert bob.get(path).text == bob.get(bob.guest_path(path)).text == data
    for r in bob.put(path, data), bob.put(shared + "b.ics", event()), bob.delete(path), bob.delete(ann.calendar), post_shares(bob, shared, ""):
        assert r.refusal == (403, "D:need-privileges")

    share(ann, ann.calendar, bob.principal, "read-write")
    assert bob.put(bob.guest_path(path), changed := event(uid="a", summary="Changed")).status == 204 and ann.get(path).text == changed
    assert bob.delete(bob.add(event(), shared)).status == 204 and bob.delete(ann.calendar).status == 403
    share(ann, ann.calendar, bob.mailto, None)
    assert shared not in bob.members(bob.calendars) and bob.get(path).status == 404


def test_private_events_show_only_their_times(ann, bob):
    path = ann.add(data := event("CLASS:PRIVATE", "LOCATION:Clinic", uid="a", summary="Doctor"))
    share(ann, ann.calendar, bob.mailto, "read-write")
    for text in bob.get(path).text, bob.get(ann.calendar).text, repr(bob.sync(ann.calendar, names=["C:calendar-data"])):
        assert "DTSTART:20270104T090000Z" in text and "Doctor" not in text and "Clinic" not in text
    assert bob.put(path, event(uid="a")).status == bob.delete(path).status == 403
    assert bob.request("MOVE", path, destination=ann.calendar + "b.ics").status == 403 and ann.get(path).text == data
    assert [bob.put(ann.calendar + "c.ics", event("CLASS:PRIVATE", uid="c"), if_none_match="*").status for _ in range(2)] == [201, 201]


def test_a_guest_who_deletes_a_collection_only_leaves_it(ann, bob, dav_cluster, new_dav_user):
    group, path, shared = f"team-{ann.name}", ann.add(card()), bob.guest_path(ann.addressbook)
    share(ann, ann.addressbook, bob.mailto, "read-write")
    assert bob.delete(shared).status == 204 and shared not in bob.members(bob.addressbooks)
    assert "CS:invite" not in ann.propfind(ann.addressbook, "CS:invite").only

    dav.administer(dav_cluster, "group", "create", group)
    dav.administer(dav_cluster, "group", "add", group, bob.name)
    share(ann, ann.addressbook, f"/dav/principals/group/{group}/")
    wait_for(lambda: shared in bob.members(bob.addressbooks), "the group's share appears")
    assert bob.delete(shared).status == 204 and shared not in bob.members(bob.addressbooks)
    share(ann, ann.addressbook, new_dav_user().mailto)
    assert shared not in bob.members(bob.addressbooks)
    share(ann, ann.addressbook, f"/dav/principals/group/{group}/", "read-write")
    assert shared in bob.members(bob.addressbooks) and ann.get(path).status == 200
    share(ann, ann.addressbook, bob.mailto)
    assert bob.delete(shared).status == 204 and shared not in bob.members(bob.addressbooks)


def test_bad_shares_change_nothing(ann, bob):
    good = f"<CS:set><D:href>{bob.mailto}</D:href><CS:read/></CS:set>"
    ann.members(ann.calendar)
    for href in "mailto:nobody@example.org", f"mailto:{bob.name}@example.net", ann.mailto, "/dav/principals/group/none/", "", f"-{bob.name}", "a&#9;lr":
        assert post_shares(ann, ann.calendar, f"{good}<CS:set><D:href>{href}</D:href></CS:set>").status == 403, href
    assert post_shares(ann, ann.inbox, good).status == 403 and post_shares(ann, ann.calendar, good * 201).status == 507
    assert ann.request("POST", ann.calendar, document("CS:share", good), content_type="text/plain").status == 415
    assert bob.get(ann.calendar).status == 404


def test_the_acl_method(ann, bob):
    path, guest, everyone = ann.add(event()), f"<D:href>{bob.principal}</D:href>", "<D:authenticated/>"

    def set_acl(*entries):
        return ann.request("ACL", ann.calendar, document("D:acl", "".join(entries))).refusal
    assert set_acl(ace(guest, "D:read", "D:write")) == (200, None) and bob.put(ann.calendar + "b.ics", event()).status == 201
    assert set_acl(ace(everyone, "D:read")) == (200, None) and (bob.get(path).status, bob.delete(path).status) == (200, 403)
    assert set_acl(ace(guest, "D:read", effect="deny"), ace(everyone, "D:read")) == (200, None) and bob.get(path).status == 404
    assert set_acl(ace("<D:unauthenticated/>", "D:read")) == (403, "D:allowed-principal")
    assert set_acl(ace("<D:href>/dav/principals/user/nobody/</D:href>", "D:read")) == (403, "D:recognized-principal")
    assert set_acl(ace(guest, "D:unlock")) == set_acl(ace(guest, "D:read", "D:read-acl")) == (403, "D:not-supported-privilege")
    assert set_acl(ace(guest, "D:read"), ace(everyone, "D:read", effect="deny")) == (403, "D:deny-before-grant")
    assert set_acl(ace(guest, "D:read", "D:read-current-user-privilege-set", "D:read-acl", "D:write-acl")) == (200, None)
    assert set_acl(ace(f"<D:href>{ann.principal}</D:href>", "D:read", effect="deny")) == (403, "D:no-protected-ace-conflict")
    assert set_acl() == (200, None) and ann.get(path).status == 200


def test_a_feed_needs_only_its_address(ann, bob):
    def publish(name="CS:publish-calendar"):
        assert ann.request("POST", ann.calendar, document(name)).status == 200
        entry = ann.propfind(ann.calendar, "CS:publish-url").only
        return urllib.parse.urlsplit(entry.hrefs("CS:publish-url")[0]).path if "CS:publish-url" in entry else None
    ann.add(event(summary="Concert"))
    ann.add(event("CLASS:PRIVATE", summary="Doctor"))
    feed = publish()
    r = bob.get(feed, authorization=None)
    assert r.status == 200 and "Concert" in r.text and "Doctor" not in r.text and publish() == feed
    assert bob.get(feed, authorization=None, if_none_match=r.etag).status == 304
    share(ann, ann.calendar, bob.mailto, "read-write")
    assert "CS:publish-url" not in bob.propfind(ann.calendar, "CS:publish-url").only
    assert bob.get(feed[:-36] + "0" * 32 + ".ics", authorization=None).status == 404
    assert publish("CS:unpublish-calendar") is None and bob.get(feed, authorization=None).status == 404
    assert publish() != feed


def test_a_new_group_inherits_no_shares(ann, bob, dav_cluster):
    group, folder = f"club-{ann.name}", f"user/{ann.name}/#calendars/Default"
    dav.administer(dav_cluster, "group", "create", group)
    share(ann, ann.calendar, f"/dav/principals/group/{group}/")
    assert folder in dav.administer(dav_cluster, "group", "delete", group)
    refused = dav_cluster.roost("group", "create", group, bob.name, status=None)
    assert refused.returncode == 1 and folder in refused.stderr
    assert dav_cluster.roost("acl", "remove", folder, f"group:{group}").returncode == 0
    dav.administer(dav_cluster, "group", "create", group, bob.name)
    assert bob.get(ann.calendar).status == 404
