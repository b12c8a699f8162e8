"""The users' page at /account/, used in Chromium as a person would use it."""
import datetime
import imaplib
import json
import tempfile
import urllib.request

import pytest
from selenium.webdriver.common.keys import Keys

from api import user_api
from browser import Page, chromium
from local import SMALL_SEGMENTS, LocalMurder, password_of
from mta import Program
from roost import wait_for

MARKUP = '<img src=x onerror="alert(1)"><script>alert(2)</script>'
LOGIN_LABEL = "Address or user name"
ZONE = datetime.timezone(datetime.timedelta(hours=9))


@pytest.fixture(scope="module", name="m")
def cluster():
    with tempfile.TemporaryDirectory() as folder:
        mta = Program(folder)
        m = LocalMurder(users=("fred", "mary", "ann", "bob"), pairs=1, restart=False, settings={**SMALL_SEGMENTS, "sendmail": mta.path}).start()
        m.mta = mta
        yield m
        m.stop()


@pytest.fixture(scope="module", name="driver")
def browser():
    with chromium() as driver:
        driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Tokyo"})
        yield driver


@pytest.fixture(name="page")
def users_page(m, driver):
    page = Page(driver, f"http://{m.info['frontends'][0]['http']}/account/")
    yield page
    page.assert_clean()


def visit(page, user, view):
    page.log_in(user, password_of(user), LOGIN_LABEL)
    page.open(view)
    page.settle()


def logs_in(m, user, password):
    host, port = m.info["frontends"][0]["imap"].rsplit(":", 1)
    with imaplib.IMAP4(host, int(port), timeout=60) as c:
        try:
            return c.login(user, password)[0] == "OK"
        except imaplib.IMAP4.error:
            return False


def sent_after_delivery(m, user):
    """Deliver one more message, and return what the MTA has received so far."""
    c = m.lmtp()
    assert c.deliver("asks@example.net", [f"{user}@example.org"], f"To: {user}@example.org\r\nSubject: Hello\r\n\r\ntext\r\n".encode())[0][0] == 250
    c.close()
    return m.mta.mails()


def set_day(page, label, day):
    page.script("arguments[0].value = arguments[1]", page.control(label, "input"), day.isoformat())


def test_the_overview_and_the_settings_for_clients(m, page):
    m.roost("user", "set", "fred", "--display-name", "Fred <b>Flintstone</b>")
    m.roost("alias", "add", "fred.flintstone@example.org", "fred")
    m.roost("quota", "set", "fred", "100K")
    with m.imap("fred") as c:
        c.append("INBOX", None, None, b"Subject: large\r\n\r\n" + b"0123456789\r\n" * 8000)
    page.open()
    page.look("account-login")
    visit(page, "fred", "/overview")
    for words in "Fred <b>Flintstone</b>", "fred.flintstone@example.org", "of 100 KiB", "almost full", "replies are off", "not forwarded":
        page.wait_text("main", words)
    page.look("account-overview")
    page.tab_to("Set up a mail app")
    page.press(Keys.ENTER)
    page.wait_text("main", m.info["frontends"][0]["imap"].split(":")[1])
    with urllib.request.urlopen(page.control("Download the profile").get_attribute("href"), timeout=30) as profile:
        assert b"fred@example.org" in profile.read()
    page.look("account-setup")


@pytest.mark.installed
def test_changing_the_password(m, page):
    new = "correct horse battery"
    visit(page, "mary", "/password")
    page.fill({"Current password": "wrong", "New password": new, "New password again": new + "!"})
    page.click("Change password")
    page.wait_text("form", "not the same")
    page.fill({"New password again": new})
    page.press(Keys.ENTER)
    page.wait_text("form", "The current password is wrong")
    page.look("account-password")
    page.fill({"Current password": password_of("mary")})
    page.click("Change password")
    page.wait_text("main", "Your password was changed")
    assert "may still be connected" not in page.text()
    page.look("account-password-changed")
    assert logs_in(m, "mary", new) and not logs_in(m, "mary", password_of("mary"))
    page.open("/overview")
    page.wait_text("main", "Storage")


def test_an_application_password_is_shown_once_and_removed(m, page):
    visit(page, "ann", "/app-passwords")
    page.click("New app password")
    page.fill({"Device or app": "Ann's <i>phone</i>"})
    page.look("account-app-password-new")
    page.click("Create")
    page.confirm(password_of("ann"))
    page.wait_text("dialog", "only this once")
    password = page.text("dialog code")
    page.look("account-app-password-shown")
    wait_for(lambda: logs_in(m, "ann", password), "the application password works")
    page.click("Close")
    page.wait_text("table", "Ann's <i>phone</i>")
    assert password not in page.driver.page_source
    page.look("account-app-passwords")
    page.click("Remove Ann's <i>phone</i>")
    page.click("Remove")
    page.wait_text("main", "You have no app passwords")
    wait_for(lambda: not logs_in(m, "ann", password), "the application password is revoked")


def test_the_out_of_office_reply_uses_the_browsers_days(m, page):
    today = datetime.datetime.now(ZONE).date()
    last = today + datetime.timedelta(days=14)
    visit(page, "ann", "/out-of-office")
    page.look("account-vacation-off")
    page.click("Send automatic replies")
    page.fill({"Subject (optional)": "On holiday", "Message": "I am back in two weeks.\n" + MARKUP})
    set_day(page, "First day (optional)", today)
    set_day(page, "Last day (optional)", last)
    page.click("Save")
    page.wait_text("main", f"Replies are sent until {last.day} ")
    end = datetime.datetime.fromisoformat(user_api(m, "ann").get("/account/vacation")["end"])
    assert end == datetime.datetime.combine(last + datetime.timedelta(days=1), datetime.time(), ZONE)
    wait_for(lambda: any(b"Subject: On holiday" in mail.text for mail in sent_after_delivery(m, "ann")), "the reply is sent", pause=0.2)
    page.open("/out-of-office")
    assert page.control("Last day (optional)", "input").get_attribute("value") == last.isoformat()
    page.look("account-vacation")
    page.click("Send automatic replies")
    page.click("Save")
    page.wait_text("main", "replies are off")
    assert user_api(m, "ann").get("/account/vacation")["text"].endswith(MARKUP)


def test_forwarding(m, page):
    visit(page, "bob", "/forwarding")
    page.click("Forward my mail")
    page.fill({"Forward to": "bob"})
    page.click("Save")
    page.confirm(password_of("bob"))
    page.wait_text("form", "name@example.org")
    page.fill({"Forward to": "bob@elsewhere.example\nrobert@elsewhere.example"})
    page.click("Keep a copy in my inbox")
    page.click("Save")
    page.wait_text("main", "Mail is forwarded to bob@elsewhere.example, robert@elsewhere.example")
    page.look("account-forwarding")
    assert not json.loads(m.roost("user", "forward", "bob", "--json").stdout)["keep_copy"]
    both = {"bob@elsewhere.example", "robert@elsewhere.example"}
    wait_for(lambda: both <= {mail.recipients[0] for mail in sent_after_delivery(m, "bob")}, "the mail is forwarded", pause=0.2)
    page.click("Forward my mail")
    page.click("Save")
    page.wait_text("main", "not forwarded")


def test_senders(m, page):
    visit(page, "bob", "/senders")
    page.fill({"Address or domain": "not an address"})
    page.click("Add")
    page.wait_text("form", "name@example.org")
    page.fill({"Address or domain": "example.com"})
    page.click("Add")
    page.wait_text("dl", "Blocked")
    page.look("account-senders")
    assert m.roost("user", "senders", "bob").stdout == "block example.com\n"
    page.click("Remove example.com")
    page.wait_text("main", "No sender is allowed or blocked")


def test_restoring_a_folder_and_a_message_with_markup_in_its_subject(m, page):
    subjects = [MARKUP, "Invoice 2041", "Invoice 2042", "Minutes of the meeting about the new roof, with the three offers that we received " * 3]
    with m.imap("ann") as c:
        c.create("Travel")
        c.append("Travel", None, None, b"Subject: Tickets\r\n\r\ntext\r\n")
        c.delete("Travel")
        c.create("Work")
        for subject in subjects:
            c.append("Work", r"(\Deleted)", None, f'From: "<b>Eve</b>" <eve@example.net>\r\nSubject: {subject}\r\n\r\ntext\r\n'.encode())
        c.select("Work")
        c.close()
    visit(page, "ann", "/deleted")
    page.wait_text("main", MARKUP)
    page.look("account-deleted")
    assert page.script("return document.querySelectorAll('main img, main script, main b').length") == 0
    page.click("Restore " + MARKUP)
    page.wait_text(".notices", "back in Work")
    page.click("Restore Travel")
    page.wait_text(".notices", "back as Travel")
    page.fill({"Search by sender, subject or folder": "invoice"})
    wait_for(lambda: "Minutes" not in page.text(), "only the invoices are shown")
    page.click("Restore all that are shown")
    page.wait_text(".notices", "Restored 2 messages")
    with m.imap("ann") as c:
        assert (c.select("Work")[1], c.select("Travel")[1]) == ([b"3"], [b"1"])


def test_signing_out_everywhere(m, page):
    clients = [m.imap("bob") for _ in range(3)]
    for c in clients[:2]:
        c.xatom("ID", '("name" "Thunderbird")')
    visit(page, "bob", "/devices")
    page.wait_text("table", "Thunderbird")
    page.wait_text("table", "IMAP, 2 connections")
    page.look("account-devices")
    page.click("Sign out everywhere")
    page.wait_text("dialog", "including this one")
    page.click("Sign out everywhere")
    page.control(LOGIN_LABEL)
    with pytest.raises((imaplib.IMAP4.abort, OSError)):
        clients[0].noop()
