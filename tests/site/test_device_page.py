"""The console's section "Devices", in headless Chromium."""
import re

import pytest

from browser import Page, chromium
from local import ADMIN, LocalMurder, password_of
from roost import SMALL_SEGMENTS

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
BOSS, SCANNER = "boss@firm.example", "scanner@example.org"


@pytest.fixture(name="m", scope="module")
def cluster():
    m = LocalMurder(users=("fred",), pairs=1, restart=False, settings={**SMALL_SEGMENTS, **NAMING}, frontend_settings=NAMING).start()
    m.roost("domain", "create", "firm.example", "--murder", m.dir)
    m.roost("user", "create", BOSS, "--murder", m.dir, text=password_of(BOSS) + "\n")
    m.roost("domain", "set", "firm.example", "--add-admin", BOSS, "--murder", m.dir)
    yield m
    m.stop()


@pytest.fixture(name="page", scope="module")
def console(m):
    with chromium() as driver:
        yield Page(driver, f"http://{m.info['frontends'][0]['api']}/")


def devices(m, domain):
    return [(d["address"], d["networks"], d["login"], d["limit"]) for d in m.json("rule", "device-list", domain, "--murder", m.dir)["devices"]]


def test_the_administrator_admits_a_scanner(m, page):
    page.log_in("admin", ADMIN)
    page.click("Rules")
    page.click("New device")
    page.fill({"Sender": SCANNER, "Admit without a login from": "192.0.0.0/16"})
    page.look("new-device")
    page.click("Create device")
    page.confirm(ADMIN)
    page.wait_text("dialog [role=alert]", "too wide")
    page.fill({"Admit without a login from": "192.0.2.40"})
    page.click("Create device")
    page.wait_text("dialog", "25 STARTTLS or none No login")
    page.wait_text("dialog", "No user or alias has this address")
    page.click("Close")

    page.click(f"New password for {SCANNER}")
    page.click("Set password")
    page.wait_text("dialog", f"587 STARTTLS {SCANNER}")
    page.look("device-settings")
    assert re.search(r"(\w{5}-){3}\w{5}", page.text("dialog"))
    page.click("Close")
    page.wait_text("tbody", f"{SCANNER} Login, 192.0.2.40")
    page.look("devices")

    page.click(f"Change {SCANNER}")
    page.fill({"Admit without a login from": "2001:db8::/64\n192.0.2.41", "Recipients in an hour": "40"})
    page.click("Keep its login")
    page.click("Save")
    page.wait_closed()
    assert devices(m, "example.org") == [(SCANNER, ["2001:db8::/64", "192.0.2.41"], False, 40)]
    page.click(f"Remove {SCANNER}")
    page.click("Remove device")
    page.wait_text("main", "There are no devices")
    page.assert_clean()


def test_a_domains_administrator_gives_a_login(m, page):
    page.log_in(BOSS, password_of(BOSS))
    page.click("Rules")
    page.click("New device")
    page.wait_text("dialog", "Only the cluster's administrator")
    page.fill({"Sender": "shop", "Password": "chosen by hand"})
    page.click("Create device")
    page.confirm(password_of(BOSS))
    page.wait_text("dialog", "Settings for shop@firm.example")
    page.click("Close")
    page.click("Settings for shop@firm.example")
    page.wait_text("dialog", "465 SSL/TLS shop@firm.example")
    assert devices(m, "firm.example") == [("shop@firm.example", [], True, None)]
    page.assert_clean()
