"""Shared collections whose server is not asked, or is down. A frontend accepts the latter only after several seconds."""
import contextlib

import pytest

from dav import busy_times, create_user, grant
from jmap import JmapCluster
from roost import metric


@pytest.fixture(scope="module")
def site():
    site = JmapCluster(defaultdomain="example.org").start()
    yield site
    site.stop()


def test_many_collections_of_one_owner_are_all_listed(site):
    with contextlib.closing(create_user(site)) as ann, contextlib.closing(create_user(site)) as bob:
        books = [bob.make_addressbook(f"{number:03}") for number in range(102)]
        for path in books:
            grant(site, path, ann.name, "lri")
        listed = ann.propfind(ann.addressbooks, "D:resourcetype", "D:current-user-privilege-set", "CS:getctag", depth=1)
        real, stand_in = (set(listed[ann.guest_path(path)].names("D:current-user-privilege-set")) for path in (books[0], books[-1]))
        assert "D:bind" in stand_in and stand_in <= real
        assert all("A:addressbook" in listed[ann.guest_path(path)].names("D:resourcetype") for path in books)
        assert [listed[ann.guest_path(path)].statuses["CS:getctag"] for path in books] == [200] * 100 + [503] * 2
        assert "CS:getctag" in ann.propfind(ann.guest_path(books[-1]), "CS:getctag").only


def test_the_collections_of_a_lost_server_do_not_vanish(site):
    with contextlib.closing(create_user(site)) as ann, contextlib.closing(create_user(site, "backendb")) as bob:
        shared, writable = bob.make_calendar("A <B>"), bob.make_calendar("Writable")
        grant(site, shared, ann.name, "lr")
        grant(site, writable, ann.name, "lrwiten")
        before = ann.members(ann.calendars)
        site.members["backendb1"].kill()
        listed = ann.propfind(ann.calendars, "D:resourcetype", "D:displayname", "D:current-user-privilege-set", "CS:getctag", depth=1)
        assert list(listed)[1:] == before and "CS:getctag" in listed[ann.calendar] and list(ann.propfind(ann.calendars, depth=1)) == list(listed)
        assert ann.guest_path(shared) in ann.request("PROPFIND", ann.calendars, depth=1).text
        entry = listed[ann.guest_path(shared)]
        assert "C:calendar" in entry.names("D:resourcetype") and entry["D:displayname"] == f"{bob.name}.A <B>" and entry.statuses["CS:getctag"] == 503
        assert ["D:write" in listed[ann.guest_path(path)].names("D:current-user-privilege-set") for path in (shared, writable)] == [False, True]
        for user, path, depth in (bob, bob.calendars, 1), (ann, ann.guest_path(shared), 0):
            r = user.request("PROPFIND", path, depth=depth)
            assert r.status == 503 and "retry-after" in r.fields
        assert ann.propfind(ann.calendar, "CS:getctag") and ann.members(ann.addressbooks) == [ann.addressbook]
        assert [status for status, _ in busy_times(ann, bob.mailto, ann.mailto)] == ["5.1", "2.0"]
        assert metric(site.front, "roost_frontend_dav_failures_total") >= 3
