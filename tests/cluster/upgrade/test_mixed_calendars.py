"""Imports and homes while the command, the frontend or the master is of release 0.3.0."""
import contextlib
import subprocess

import pytest

import dav
import released
from invitations import CAROL, meeting
from jmap import JmapCluster
from roost import ROOST, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


def start_cluster():
    released.executable(RELEASE)
    return JmapCluster({"backenda": ["backenda1"]}, defaultdomain="example.org").start()


def test_each_version_serves_the_other(m):
    old, name = released.executable(RELEASE), m.new_user().name

    def restart(master, frontend):
        for daemon, executable in (m.first, master), (m.front, frontend):
            daemon.kill()
            daemon.executable = executable
            daemon.start()
        wait_for(lambda: m.is_master("backenda1") and m.front.has_started(), "both serve")
        return contextlib.closing(dav.Client(m.front, name))

    def load(command, text):
        return subprocess.run([command, "calendar", "import", name, "Default", "-", "-C", m.config], input=text, text=True, capture_output=True, check=True).stdout

    with restart(old, ROOST) as ann:
        for _ in range(2):
            assert "1 added" in load(ROOST, meeting("ann@former.example", CAROL))
        # One random tag in 2,000 has no letter, and is then only recognized until the meeting is moved.
        first, second = sorted(ann.members(ann.calendar), key=lambda path: not ann.get(path).fields["schedule-tag"].strip('"').isdigit())
        token, work = ann.sync(ann.calendars).token, ann.make_calendar("work")
        assert list(ann.sync(ann.calendars, token)) == [work]
        assert ann.request("MOVE", work, destination=ann.calendars + "job/").status == 405
        assert ann.request("MOVE", second, destination=work + "moved.ics").status == 201
    with restart(ROOST, old) as ann:
        for path in first, work + "moved.ics":
            r = ann.put(path, ann.get(path).text.replace("NEEDS-ACTION", "ACCEPTED"), prefer="return=representation")
            assert (r.status, r.fields["content-location"]) == (200, path) and "ACCEPTED" in r.text
        assert "1 added" in load(old, dav.event(uid="a", sequence="2")) and "1 replaced" in load(old, dav.event(uid="a"))
        assert "D:sync-collection" not in ann.propfind(ann.calendars, "D:supported-report-set").only.names("D:supported-report-set")
        assert ann.request("MOVE", work, destination=ann.calendars + "job/").status == 201
