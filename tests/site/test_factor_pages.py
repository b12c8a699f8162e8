"""Second factors on the account page and in the console, in Chromium with its virtual authenticator."""
import imaplib
import plistlib

import pytest

from authenticator import App
from browser import Page, add_authenticator, chromium
from local import ADMIN, SMALL_SEGMENTS, LocalMurder, password_of
from roost import wait_for

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
USER_LABEL = "Address or user name"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = LocalMurder(users=("fred", "ann"), pairs=1, restart=False, settings={**SMALL_SEGMENTS, **NAMING}, frontend_settings=NAMING).start()
    yield m
    m.stop()


@pytest.fixture(scope="module", name="driver")
def browser():
    with chromium({"localhost": "127.0.0.1"}) as driver:
        add_authenticator(driver)
        yield driver


def page_at(m, driver, port, path):
    """Passkeys need a host name."""
    return Page(driver, f"http://localhost:{m.info['frontends'][0][port].split(':')[1]}{path}")


def send_password(page, name, password, label="Name"):
    page.forget_cookies()
    page.open()
    page.fill({label: name, "Password": password})
    page.click("Log in")


def test_a_user_adds_a_passkey_and_sets_up_a_phone(m, driver, tmp_path):
    page, password = page_at(m, driver, "http", "/account/"), password_of("fred")
    page.log_in("fred", password, USER_LABEL)
    page.click("Second factors")
    page.click("Add a passkey")
    page.confirm(password)
    page.fill({"Name of the device": "<b>Laptop</b>"})
    page.click("Add")
    page.wait_text("dialog", "Your recovery codes")
    codes = page.text("dialog pre").split()
    page.look("factors-codes")
    page.click("Close")
    page.wait_text("tbody", "<b>Laptop</b> Passkey for localhost")
    page.look("factors")

    send_password(page, "fred", password, USER_LABEL)
    page.wait_text("dialog", "Your second factor")
    page.look("factors-login")
    page.click("Use a passkey")
    page.click("App passwords")
    page.click("New app password")
    page.fill({"Device or app": "phone"})
    page.forget_confirmation()
    page.click("Create")
    page.confirm(password)
    page.click("Use a passkey")
    driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(tmp_path)})
    page.wait_text("dialog", "install the profile")
    page.click("Download the profile")
    page.look("factors-app-password")
    profile = tmp_path / "mail.mobileconfig"
    mail = plistlib.loads(wait_for(lambda: profile.exists() and profile.read_bytes(), "the profile is saved"))["PayloadContent"][0]
    with imaplib.IMAP4("127.0.0.1", mail["IncomingMailServerPortNumber"], timeout=60) as c:
        assert c.login(mail["IncomingMailServerUsername"], mail["IncomingPassword"])[0] == "OK"

    page.open("/password")
    page.fill({"Current password": password, "New password": "correct horse battery", "New password again": "correct horse battery"})
    page.click("Change password")
    page.fill({"Recovery code": codes[0].upper()})
    page.click("Continue")
    page.wait_text("main", "Your password was changed")
    page.assert_clean()

    console = page_at(m, driver, "api", "/")
    console.log_in("admin", ADMIN)
    console.open("/users/fred/logins")
    console.wait_text("main", "9 unused")
    console.click("Remove <b>Laptop</b>")
    console.click("Remove")
    console.confirm(ADMIN)
    console.wait_text("main", "The user has no second factor")
    console.assert_clean()


def test_a_user_on_a_phone_types_the_password_once(m, driver):
    page = page_at(m, driver, "http", "/account/")
    send_password(page, "ann", password_of("ann"), USER_LABEL)
    page.click("Second factors")
    page.click("Add an authenticator app")
    link = page.control("Open in an app on this device", "a[href]").get_attribute("href")
    app = App(page.text("dialog code"))
    assert link == f"otpauth://totp/localhost:ann?secret={app.secret}&issuer=localhost"
    page.fill({"Code from the app": app.code()})
    page.click("Add")
    page.wait_text("dialog", "Your recovery codes")
    driver.refresh()
    page.click("App passwords")
    page.click("New app password")
    page.fill({"Device or app": "phone"})
    page.click("Create")
    page.wait_text("dialog", "only this once")
    page.assert_clean()

    with pytest.raises(imaplib.IMAP4.error):
        m.imap("ann")
    console = page_at(m, driver, "api", "/")
    console.log_in("admin", ADMIN)
    console.open("/users/ann/logins")
    console.wait_text("main", "Address Protocol Reason Refused 127.0.0.1 IMAP")
    console.look("user-refusals")
    console.assert_clean()


def test_an_administrator_has_to_add_an_app(m, driver):
    page = page_at(m, driver, "api", "/")
    m.roost("factor", "require", "admins", "--murder", m.dir)
    send_password(page, "admin", ADMIN)
    page.wait_text("main", "must have a second factor")
    page.click("Add an authenticator app")
    page.wait_text("dialog", "Scan this code")
    app = App(page.text("dialog code"))
    page.look("factors-app")
    page.fill({"Code from the app": app.code()})
    page.click("Add")
    page.wait_text("dialog", "Your recovery codes")
    codes = page.text("dialog pre").split()
    page.click("Close")
    page.wait_text("nav", "API tokens")

    send_password(page, "admin", ADMIN)
    page.fill({"Code": app.code(3600)})
    page.click("Continue")
    page.wait_text("dialog", "The code is wrong")
    page.fill({"Code": app.code(30)})
    page.click("Continue")
    page.click("Second factors")
    page.click("Change who needs a second factor")
    page.fill({"Required of": "Nobody"})
    page.forget_confirmation()
    page.click("Save")
    page.confirm(ADMIN)
    page.fill({"Code": codes[0]})
    page.click("Continue")
    page.wait_text("main", "Required of Nobody")
    page.look("factors-console")
    page.assert_clean()
