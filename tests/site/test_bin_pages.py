"""Deleted events and contacts, and rewinding a calendar, on the users' page and in the console."""
import contextlib
import time

import pytest

from browser import Page, chromium
from dav import card, create_user, event
from jmap import JmapCluster
from roost import PASSWORD, wait_for

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture(name="m")
def cluster():
    m = JmapCluster({"backenda": ["backenda1"]}, defaultdomain="example.org")
    yield m.start()
    m.stop()


def test_items_are_restored_and_a_calendar_is_rewound(m):
    with chromium() as driver, contextlib.closing(create_user(m)) as ann:
        dentist, other, kim = ann.add(event(summary="Dentist")), ann.add(event(summary=MARKUP)), ann.add(card(uid="k", fn="Kim Berg"))
        then = int(time.time()) + 1
        wait_for(lambda: time.time() > then + 0.05, "the next second has begun")
        ann.put(kim, card(uid="k", fn="Unnamed"))
        for path in dentist, other, ann.make_calendar("c1", "<D:displayname>Choir</D:displayname>"):
            assert ann.delete(path).status == 204

        page = Page(driver, f"http://127.0.0.1:{m.front.http}/account/")
        page.log_in(ann.name, PASSWORD, "Address or user name")
        page.open("/deleted")
        page.wait_text("main", "Kim Berg")
        page.look("bin")
        page.click(f"Restore {MARKUP}")
        page.click("Restore Calendar (Choir)")
        wait_for(lambda: ann.get(other).status == ann.get(ann.calendars + "c1/").status == 200, "both are back")

        page.open("/calendars")
        page.click("Rewind Calendar")
        driver.execute_script("arguments[0].value = arguments[1]", page.control("Date and time", "input"), time.strftime("%FT%T", time.localtime(then)))
        page.click("Continue")
        page.click("Rewind")
        wait_for(lambda: ann.get(dentist).status == 200, "the calendar is rewound")
        page.look("rewound")
        page.click("Undo")
        page.click("Rewind")
        page.click("Close")
        assert ann.members(ann.calendar) == [other]
        page.assert_clean()

        console = Page(driver, f"http://127.0.0.1:{m.front.api}/")
        console.log_in("admin", PASSWORD)
        console.open(f"/users/{ann.name}/deleted")
        console.click("Restore Kim Berg")
        wait_for(lambda: "Kim Berg" in ann.get(kim).text, "the card is back")
