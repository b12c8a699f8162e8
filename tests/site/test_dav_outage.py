"""DAV while a server is down, which a frontend accepts only after several seconds."""
import contextlib

from dav import busy_times, create_user, grant
from jmap import JmapCluster
from roost import metric


def test_the_collections_of_a_lost_server_do_not_vanish():
    site = JmapCluster(defaultdomain="example.org").start()
    with contextlib.closing(create_user(site)) as ann, contextlib.closing(create_user(site, "backendb")) as bob:
        shared = bob.make_calendar("Shared")
        grant(site, shared, ann.name, "lr")
        assert ann.guest_path(shared) in ann.members(ann.calendars)
        site.members["backendb1"].kill()
        for path, depth in (ann.calendars, 1), (ann.guest_path(shared), 0):
            r = ann.request("PROPFIND", path, depth=depth)
            assert r.status == 503 and "retry-after" in r.fields
        assert ann.propfind(ann.calendar, "CS:getctag") and ann.members(ann.addressbooks) == [ann.addressbook]
        assert [status for status, _ in busy_times(ann, bob.mailto, ann.mailto)] == ["5.1", "2.0"]
        assert metric(site.front, "roost_frontend_dav_failures_total") >= 3
    site.stop()
