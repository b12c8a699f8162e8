"""A user works with Roundcube in a browser, while the master is killed. With ROOST_PICTURES=DIR, screenshots are saved there."""
import contextlib
import smtplib
from pathlib import Path

import pytest
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.support.select import Select

import internet
import scratch
from browser import PICTURES, Page, add_authenticator, chromium, emulate, wait_text
from packaged import PASSWORD
from roost import wait_for
from spam_training import learned
from webmail import ORIGIN


@pytest.fixture(scope="module")
def site():
    """The master is on the first host, beside webmail, and its replica on the second."""
    if reason := internet.obstacle():
        pytest.skip(reason)
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-webmail.")))) as site:
        site.set_up("--webmail --privileged-networks 192.0.2.0/24")
        site.add_host("second", "192.0.2.2")
        site.sh("""roost setup --server backenda=second.example.org
                   roost setup invite second.example.org | ssh root@second.example.org roost setup join""")
        yield site


class User:
    def __init__(self, driver):
        self.driver = driver
        emulate(driver, 1400, 800, "light")

    def act(self, selector, action, text=""):
        """Roundcube replaces elements, and enables them, while a page loads."""
        def done():
            with contextlib.suppress(WebDriverException):
                for element in self.driver.find_elements("css selector", selector):
                    if element.is_displayed() and text in element.text and "disabled" not in (element.get_attribute("class") or ""):
                        action(element)
                        return True
        wait_for(done, f"{selector} {text} can be used")

    def click(self, selector, text=""):
        self.act(selector, lambda element: element.click(), text)

    def type(self, selector, text):
        self.act(selector, lambda element: element.send_keys(text))

    @contextlib.contextmanager
    def frame(self, selector):
        self.act(selector, self.driver.switch_to.frame)
        try:
            yield
        finally:
            self.driver.switch_to.default_content()

    def log_in(self, name):
        self.driver.get(ORIGIN)
        self.type("#rcmloginuser", name)
        self.type("#rcmloginpwd", PASSWORD + "\n")
        wait_text(self.driver, "#mailboxlist", "Inbox")

    def read(self, subject, words, folder="INBOX"):
        self.driver.get(f"{ORIGIN}/webmail/?_task=mail&_mbox={folder}")
        self.click("#messagelist .subject a", subject)
        with self.frame("#messagecontframe"):
            wait_text(self.driver, "body", words)

    def picture(self, name):
        if PICTURES:
            self.driver.save_screenshot(f"{PICTURES}/webmail-{name}.png")


@pytest.fixture(scope="module")
def fred(site):
    with site.network(), chromium({internet.PUBLIC_NAME: site.host.address}) as driver:
        user = User(driver)
        user.log_in("fred")
        yield user


def arrive(site, **fields):
    subject = site.deliver("fred@example.org", **fields)
    return subject, site.stored("fred", subject)[0]


def test_mail_is_written_and_read_while_the_master_is_killed(site, fred):
    before, _ = arrive(site, body="Before the failure.")
    fred.read(before, "Before the failure.")
    fred.click("#taskmenu a.compose")
    fred.type("#compose_to input[type=text]", "pat@example.net")
    fred.type("#compose-subject", subject := internet.new_subject())
    fred.type("#composebody", "Written across a failover.")

    site.sh("roost wait spare 60 -C /etc/roost/backend-backenda1.conf; curl -fsS localhost:8081/role | grep master")
    site.sh("systemctl kill --signal=KILL roost-backend@backenda1; systemctl stop roost-backend@backenda1")
    fred.click("button.send")
    wait_text(fred.driver, "#messagelist", before)
    assert site.provider.received("pat@example.net", subject).dmarc == "pass"
    fred.read(subject, "Written across a failover.", "Sent")
    after, _ = arrive(site, body="After the failure.")
    fred.read(after, "After the failure.")
    fred.picture("inbox")


def test_the_junk_button_moves_mail_and_trains_the_filter(site, fred):
    # The filter does not learn very short texts.
    subject, _ = arrive(site, body="Cheap watches, miracle pills, golden rings, lottery tickets and instant loans await everybody who answers today.\r\n"
                                   "Our friendly couriers deliver packages overnight, without customs, paperwork or awkward questions.")
    before = learned(site.host)["spam"]
    fred.read(subject, "Cheap watches")
    fred.click("#toolbar-menu a.junk")
    wait_for(lambda: list(site.folders("fred", subject)) == ["Junk"], "the message is in Junk")
    wait_for(lambda: learned(site.host)["spam"] > before, "the filter has learned it")


def test_a_filter_sorts_mail(site, fred):
    fred.click("#taskmenu a.settings")
    fred.click("#settings-menu a", "Filters")
    fred.click("a.create")
    with fred.frame("#filter-box"):
        fred.type("#_name", "Notes")
        fred.type("#rulerow0 .multi-input input", "note-")
        fred.act("#action_mailbox0", lambda element: Select(element).select_by_value("Archive"))
        fred.picture("filter")
        fred.click("button.submit")
    wait_text(fred.driver, "#filterslist", "Notes")
    assert arrive(site)[1] == "Archive"


def test_the_settings_lead_to_the_account_page(fred):
    fred.click("#taskmenu a.settings")
    fred.click("#settings-menu a", "Password")
    fred.driver.switch_to.window(wait_for(lambda: fred.driver.window_handles[1:], "a new tab")[0])
    wait_text(fred.driver, "body", "Log in")
    assert fred.driver.current_url.startswith(ORIGIN + "/account/")


def test_a_team_gets_a_mailbox_without_a_shell(site):
    team, folder = ["tina", "tom", "tess"], "Other Users/info"
    for name in team:
        site.add_user(name)
    admin_password = site.sh("cat /etc/roost/setup/passwords/admin")

    def become(name):
        driver.get("about:blank")
        console.forget_cookies()
        user.log_in(name)

    with site.network(), chromium({internet.PUBLIC_NAME: site.host.address}) as driver:
        console, user = Page(driver, ORIGIN + ":8443/"), User(driver)
        console.log_in("admin", admin_password)
        console.click("Users")
        console.click("New team mailbox")
        console.fill({"Address": "info", "Display name": "Front Desk", "Members": "\n".join(team)})
        console.click("Create mailbox")
        console.confirm(admin_password)
        console.wait_text("tbody", "group:info")

        question = site.deliver("info@example.org", body="When do you open?")
        for name in team:
            become(name)
            user.click(f"#mailboxlist a[rel='{folder}']")
            user.click("#messagelist .subject a", question)
            user.click("#toolbar-menu a.reply")
            user.type("#compose-subject", " " + name)
            user.picture("team")
            user.click("button.send")
            answer = site.provider.received("pat@example.net", f"Re: {question} {name}")
            assert (answer.sender, answer.signers, answer.dmarc) == ("info@example.org", ["example.org"], "pass")

        console.log_in("admin", admin_password)
        console.click("Groups")
        console.click("info")
        console.click("Remove tom")
        console.click("Remove")
        console.wait_closed()
        for name, is_member in ("tom", False), ("tess", True):
            become(name)
            assert bool(driver.find_elements("css selector", f"#mailboxlist a[rel='{folder}']")) == is_member
            user.click("#taskmenu a.compose")
            wait_text(driver, "#_from", name)
            assert ("info@example.org" in driver.find_element("id", "_from").text) == is_member
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        site.submit("tom", "pat@example.net", "info@example.org")


def test_a_second_factor(site):
    site.add_user("wilma")
    with site.network(), chromium({internet.PUBLIC_NAME: site.host.address}, ["ignore-certificate-errors"]) as driver:
        add_authenticator(driver)
        page, wilma = Page(driver, ORIGIN + "/account/"), User(driver)
        page.log_in("wilma", PASSWORD, "Address or user name")
        page.click("Second factors")
        page.click("Add a passkey")
        page.confirm(PASSWORD)
        page.click("Add")
        page.wait_text("dialog", "Your recovery codes")
        code = page.text("dialog pre").split()[0]
        for typed, button, result in [("", "#rcmloginsubmit", "Login failed"), (code, "#rcmloginsubmit", "Inbox"),
                                      (code, "#rcmloginsubmit", "has been used"), ("", "#roost-passkey", "Inbox")]:
            driver.get("about:blank")
            page.forget_cookies()
            driver.get(ORIGIN + "/webmail/")
            for selector, text in ("#roost-code", typed), ("#rcmloginuser", "wilma"), ("#rcmloginpwd", PASSWORD):
                wilma.type(selector, text)
            wilma.picture("factor")
            wilma.click(button)
            wait_text(driver, "body", result)
