"""The senders of meetings and the alarms of guests while release 0.3.0 and this version take turns as the master."""
import contextlib

import pytest

import released
from dav import Client, event, grant
from invitations import CAROL, calendar_mail, meeting, settle, with_calendars
from jmap import JmapCluster
from roost import ROOST, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"
GIL, EVE = "gil@example.net", "eve@example.com"


def start_cluster():
    released.executable(RELEASE)
    return JmapCluster({"backenda": ["backenda1"]}, defaultdomain="example.org").start()


def test_bindings_and_alarms_outlive_a_released_master(m):
    names = [m.new_user().name for _ in range(2)]

    @contextlib.contextmanager
    def master(executable):
        m.first.kill()
        m.first.executable = executable
        m.first.start()
        wait_for(lambda: m.is_master("backenda1"), "the backend serves")
        with contextlib.closing(Client(m.front, names[0])) as owner, contextlib.closing(Client(m.front, names[1])) as guest:
            yield with_calendars(owner), guest

    def obeyed(uid, sequence, *authors):
        """The last of AUTHORS whose invitation is applied."""
        for author in authors:
            ann.mail.deliver(calendar_mail(meeting(CAROL, ann.address, method="REQUEST", uid=uid, sequence=sequence, summary=uid + sequence + author), From=author))
        settle(ann)
        return next((author for author in authors if uid + sequence + author in ann.get(ann.calendar).text), None)

    with master(ROOST) as (ann, bob):
        assert obeyed("kept", "0", GIL) == obeyed("rewritten", "0", GIL) == GIL
        grant(m, ann.calendar, bob.name, "lrwiten9")
        path = bob.add(event("BEGIN:VALARM\nTRIGGER:-PT5M\nEND:VALARM", uid="a"), ann.calendar)
    with master(released.executable(RELEASE)) as (ann, bob):
        assert obeyed("kept", "1", GIL, EVE) is None and obeyed("rewritten", "1", CAROL) == CAROL
        assert "VALARM" not in ann.get(path).text and ann.put(path, event(uid="a", summary="Lunch")).status == 204
    with master(ROOST) as (ann, bob):
        assert obeyed("kept", "2", GIL, EVE) == GIL and obeyed("rewritten", "2", EVE) is None and obeyed("rewritten", "3", CAROL) == CAROL
        assert {"SUMMARY:Lunch", "TRIGGER:-PT5M"} <= set(bob.get(path).text.split())
