"""The console's page "Find a message" and its next steps, in headless Chromium."""
import pytest

import api_site
from browser import Page, chromium
from roost import PASSWORD, reload
from trace_record import directory_of, judged, skip_on_a_full_disk

ANN = "ann@one.example"
MARKUP = "<img src=x onerror=alert(1)><b>"


@pytest.fixture(scope="module")
def site():
    site = api_site.start()
    site.port = directory_of(site.front)
    yield site
    site.m.stop()


@pytest.fixture
def page(site):
    skip_on_a_full_disk(site.m)
    with chromium() as driver:
        page = Page(driver, f"http://{site.address}/")
        yield page
        page.assert_clean()


def search(page, sender="", subject=""):
    page.fill({"Sender or domain": sender, "Subject contains": subject})
    page.click("Search")
    page.settle()


def choices(page):
    return [option.text for option in page.control("For", "select").find_elements("tag name", "option")]


def submit(page, action):
    page.click(action)
    page.wait_closed()


def rules(site, **scope):
    return [(rule["action"], rule["value"], rule.get("networks") or []) for rule in site.admin.items("/rules", **scope)]


def test_a_refused_sender_is_found_and_allowed(site, page):
    judged(site.port, "BILL", "billing@supplier.example", ANN, subject=f"Invoice {MARKUP}")
    judged(site.port, "EXE", "a@tools.example", ANN, reason="attachment", scope="site", rule="executables", why="it contains a .exe file")
    page.log_in("admin", PASSWORD)
    page.click("Find a message")
    search(page, subject="offer")
    page.wait_text("main", "Subjects are not recorded.")
    reload(site.front, trace_subjects="yes")
    search(page, "Supplier.example", "INVOICE")
    page.wait_text("tbody", "It is refused, because its spam score is too high.")
    assert all(text in page.text("tbody") for text in (MARKUP, "17.30", "BAYES_SPAM(5.1)")) and "not recorded" not in page.text()
    page.look("trace-decision")
    page.click("Allow this sender billing@supplier.example")
    page.wait_text("dialog", "the sender's own server")
    assert choices(page) == ["The domain one.example", "The site"]
    page.look("trace-allow")
    submit(page, "Allow")
    assert rules(site, domain="one.example") == [("allow", "billing@supplier.example", ["192.0.2.66"])]

    search(page, "tools.example")
    assert page.control("Show the rules").get_attribute("hash") == "#/rules"


def test_a_sender_is_blocked_and_unblocked(site, page):
    accepted = {"outcome": "accept", "reason": "none", "verified": "yes", "why": "it is accepted"}
    judged(site.port, "NEWS", "news@shop.example", ANN, **accepted)
    page.log_in("admin", PASSWORD)
    page.click("Find a message")
    search(page, "shop.example")
    page.click("Block this sender news@shop.example")
    assert choices(page) == [f"The user {ANN}", "The domain one.example", "The site"]
    submit(page, "Block")
    assert rules(site, user=ANN) == [("block", "news@shop.example", [])]

    judged(site.port, "MORE", "news@shop.example", ANN, outcome="junk", reason="blocked", scope="user", rule="news@shop.example")
    search(page, "shop.example")
    page.click("Remove the block of news@shop.example")
    submit(page, "Remove")
    assert rules(site, user=ANN) == []
