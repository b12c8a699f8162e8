"""Calendars, address books and rooms on the users' page and in the console, and imports that take too long for the quick tests."""
import json
import pathlib
import subprocess

import pytest

import dav
from api import user_api
from browser import Page, chromium
from local import ADMIN, LocalMurder, password_of
from roost import ROOST, wait_for

MARKUP = "<img src=x onerror=alert(1)>"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = LocalMurder(users=("fred", "mary"), pairs=1, restart=False).start()
    yield m
    m.stop()


@pytest.fixture(scope="module", name="driver")
def browser():
    with chromium() as driver:
        yield driver


def submit(page, action, values=None):
    page.fill(values or {})
    page.click(action)
    page.wait_closed()
    page.settle()


def test_the_users_page(m, driver, tmp_path):
    page = Page(driver, f"http://{m.info['frontends'][0]['http']}/account/")
    driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    page.log_in("fred", password_of("fred"), "Address or user name")
    page.open("/calendars")
    page.click("New calendar")
    submit(page, "Create", {"Name": MARKUP})
    page.click(f"Edit {MARKUP}")
    submit(page, "Save", {"Name": "Work"})

    file = tmp_path / "upload.ics"
    file.write_text(dav.calendar(dav.vevent(uid="review", summary="Review", sequence="1"), dav.vevent(summary=MARKUP, dtstart="soon")))
    page.click("Import Work")
    page.control("File", "input").send_keys(str(file))
    page.click("Import")
    page.wait_text("dialog", MARKUP)
    page.look("calendars-imported")
    submit(page, "Close")
    file.write_text(dav.event(uid="review", summary="Review"))
    page.click("Import Work")
    page.control("File", "input").send_keys(str(file))
    page.click("Also replace newer versions")
    page.click("Import")
    page.wait_text("dialog", "Replaced 1")
    submit(page, "Close")

    page.click("Share Work")
    page.fill({"User or group": "nobody"})
    page.click("Share")
    page.wait_text("dialog .problem", "nobody")
    page.fill({"User or group": "mary", "Access": "Can read and change"})
    page.click("Share")
    page.wait_text("dialog table", "mary Can read and change")
    page.look("calendars-share")
    submit(page, "Close")

    page.click("Publish Work")
    page.click("Create a link")
    page.wait_text("dialog code", "/dav/feeds/")
    page.look("calendars-feed")
    submit(page, "Close")
    page.wait_text("main", "Shared Public link")
    page.look("calendars")

    page.click("Export Work")
    wait_for(lambda: (tmp_path / "Work.ics").exists() and "SUMMARY:Review" in (tmp_path / "Work.ics").read_text(), "the file is saved")
    page.click("Delete Work")
    assert page.focused() == "Cancel"
    submit(page, "Delete")
    assert [c["id"] for c in user_api(m, "fred").items("/account/calendars")] == ["Default"]
    page.assert_clean()


def test_rooms_in_the_console(m, driver):
    page = Page(driver, f"http://{m.info['frontends'][0]['api']}/")
    page.log_in("admin", ADMIN)
    page.open("/rooms")
    page.click("New room")
    submit(page, "Create room", {"Name": "hall", "Display name": MARKUP})
    page.wait_text("table", MARKUP)
    page.look("rooms")
    page.click("Calendars")
    page.wait_text("main", "0 entries")
    page.look("user-calendars")
    page.open("/rooms")
    page.click("Unmark hall")
    submit(page, "Stop")
    page.wait_text("main", "There are no rooms.")
    page.assert_clean()


def test_a_large_import_survives_a_failover(m, tmp_path):
    def items():
        return json.loads(m.roost("calendar", "list", "mary", "--json", "--murder", m.dir).stdout)["collections"][0]["items"]
    file = pathlib.Path(tmp_path, "large.ics")
    file.write_text(dav.calendar(*(dav.vevent(*(f"ATTENDEE;CN=P{n};ROLE=CHAIR:mailto:p{n}@example.net" for n in range(5))) for _ in range(10000))))
    master = m.wait_master("backenda")
    with subprocess.Popen([ROOST, "calendar", "import", "mary", "Default", file, "--murder", m.dir], stdout=subprocess.PIPE, text=True) as importer:
        wait_for(lambda: importer.poll() is not None or items() > 0, "the import has begun", 120)
        m.kill(master)
        assert importer.communicate()[0] == "10000 added, 0 replaced, 0 unchanged, 0 refused\n"
    assert items() == 10000
