"""The console's page of rules, and a user's senders there, in headless Chromium."""
import contextlib
import socket

import pytest

from addresses import exchange, netstring
from browser import Page, chromium
from local import ADMIN, LocalMurder, password_of
from roost import SMALL_SEGMENTS, free_port

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
BOSS = "boss@firm.example"


@pytest.fixture(name="m", scope="module")
def cluster():
    port = free_port()
    m = LocalMurder(users=("fred",), pairs=1, frontends=1, restart=False, settings={**SMALL_SEGMENTS, **NAMING},
                    frontend_settings={**NAMING, "socketmap_listen": f"127.0.0.1:{port}"}).start()
    m.socketmap = port
    m.roost("domain", "create", "firm.example", "--murder", m.dir)
    m.roost("user", "create", BOSS, "--murder", m.dir, text=password_of(BOSS) + "\n")
    m.roost("domain", "set", "firm.example", "--add-admin", BOSS, "--murder", m.dir)
    yield m
    m.stop()


@pytest.fixture(name="driver", scope="module")
def browser():
    with chromium() as driver:
        yield driver


def console(m, driver, name, password):
    page = Page(driver, f"http://{m.info['frontends'][0]['api']}/")
    page.log_in(name, password)
    return page


def test_an_administrator_sets_and_tries_rules(m, driver):
    page = console(m, driver, "admin", ADMIN)
    page.click("Rules")
    page.click("Block senders")
    page.fill({"Senders": "spam.example\n<img src=x>"})
    page.click("Block")
    page.wait_text("dialog [role=alert]", "<img src=x>: ")
    page.fill({"Senders": "spam.example\nads@shop.example"})
    page.click("Block")
    page.wait_text("tbody", "Blocked ads@shop.example The site")

    page.click("Refuse attachments")
    page.fill({"Kinds of files": ".iso, executables", "Only for the domain": "firm.example"})
    page.click("Refuse")
    page.wait_text("tbody", "Refused, no effect .iso This rule needs the spam filter")
    page.fill({"From": "pat@spam.example", "To": BOSS, "Attached file": "invoice.pdf.exe"})
    page.click("Try")
    page.wait_text("main", "It is refused, because it contains a .exe file, and the domain firm.example refuses executables.")
    page.look("console-rules")

    page = console(m, driver, BOSS, password_of(BOSS))
    page.click("Rules")
    page.wait_text("tbody", ".iso")
    assert "spam.example" not in page.text("tbody")
    page.click("Remove .iso")
    page.click("Remove")
    page.wait_closed()
    assert [rule["value"] for rule in m.json("rule", "list", "--domain", "firm.example", "--murder", m.dir)["rules"]] == ["executables"]
    page.assert_clean()


def test_an_allowed_sender_without_effect_leads_to_its_network(m, driver):
    with contextlib.closing(socket.create_connection(("127.0.0.1", m.socketmap))) as s:
        request = f"verdict incoming \nqueue 1\nauthor bills@supplier.example\nclient 198.51.100.7\nclear_spam \nto {BOSS}\n"
        assert exchange(s, netstring(request)) == ["OK refuse"]
    page = console(m, driver, BOSS, password_of(BOSS))
    page.open(f"/users/{BOSS}/filters")
    page.fill({"Address or domain": "supplier.example", "Action": "Allow"})
    page.click("Add")
    page.wait_text("main", "Allowed, no effect")
    page.look("console-senders")
    page.click("Allow its network for supplier.example")
    page.click("Allow")
    page.wait_closed()
    rules = m.json("rule", "list", "--domain", "firm.example", "--match", "supplier", "--murder", m.dir)["rules"]
    assert [rule["networks"] for rule in rules] == [["198.51.100.7"]]
    page.assert_clean()


def test_administrators_edit_a_footer(m, driver):
    page = console(m, driver, BOSS, password_of(BOSS))
    page.click("Rules")
    page.click("Add footer")
    page.fill({"Text": "<b>Firm</b>\nRegister 12"})
    page.click("Save")
    page.wait_text("pre", "<b>Firm</b>")
    page.wait_text("main", "This rule needs the spam filter")

    page = console(m, driver, "admin", ADMIN)
    page.click("Rules")
    page.fill({"Name of the domain": "firm.example"})
    page.click("Show footer")
    page.wait_text("pre", "Register 12")
    page.look("console-footer")
    page.click("Remove footer")
    page.click("Remove")
    page.wait_text("main", "firm.example has no footer.")
    page.assert_clean()
