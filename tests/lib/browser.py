"""Headless Chromium for the tests of pages. With ROOST_PICTURES=DIR, Page.look() also saves screenshots there."""
import contextlib
import json
import os
import shutil

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.keys import Keys
from selenium.webdriver.support.select import Select

from roost import wait_for

PICTURES = os.environ.get("ROOST_PICTURES")
WIDTHS = {"narrow": 360, "wide": 1280}
HEIGHT = 800

# The visible elements for a selector, in the topmost dialog if one is open.
VISIBLE = """
    const visible = selector => [...([...document.querySelectorAll('dialog[open]')].at(-1) ?? document).querySelectorAll(selector)]
        .filter(e => e.checkVisibility());
    const nameOf = e => (e.ariaLabel ?? (e.labels?.[0] ?? e).innerText).trim().split('\\n')[0];
"""
CONTROLS = "a[href], button, summary, input, select, textarea"


@contextlib.contextmanager
def chromium(hosts={}, flags=()):
    """A browser that can reach only 127.0.0.1, and the names in HOSTS at their addresses."""
    rules = "".join(f"MAP {name} {address}, " for name, address in hosts.items())
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    options.accept_insecure_certs = True
    options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
    for flag in ["headless", "disable-gpu", "disable-quic", "no-first-run", "disable-background-networking", "disable-sync",
                 "disable-component-update", "no-proxy-server", "hide-scrollbars", f"host-resolver-rules={rules}MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                 "disable-lcd-text", *flags, *(["no-sandbox"] if os.geteuid() == 0 else [])]:
        options.add_argument("--" + flag)
    with webdriver.Chrome(service=Service(shutil.which("chromedriver")), options=options) as driver:
        yield driver


def add_authenticator(driver):
    """A device for passkeys, whose user agrees to every request."""
    driver.execute_cdp_cmd("WebAuthn.enable", {})
    driver.execute_cdp_cmd("WebAuthn.addVirtualAuthenticator", {"options": {
        "protocol": "ctap2", "transport": "internal", "hasResidentKey": True, "hasUserVerification": True, "isUserVerified": True}})


def emulate(driver, width, height, scheme):
    driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False})
    driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})


def wait_text(driver, selector, words):
    """Wait until an element for SELECTOR shows WORDS, without loading the page again. All white space counts as one space."""
    def shows():
        text = driver.execute_script("return [...document.querySelectorAll(arguments[0])].map(e => e.innerText).join('\\n')", selector)
        if " ".join(words.split()) not in " ".join(text.split()):
            raise KeyError(text)
        return True
    wait_for(shows, f"{selector} shows {words}")


class Page:
    """Uses the pages at URL as a person does: controls are found by their labels."""

    def __init__(self, driver, url):
        self.driver, self.url = driver, url
        emulate(driver, WIDTHS["wide"], HEIGHT, "light")

    def script(self, code, *arguments):
        return self.driver.execute_script(VISIBLE + code, *arguments)

    def open(self, route=""):
        self.driver.get("about:blank")
        self.driver.get(f"{self.url}#{route}")
        self.forget_confirmation()

    def forget_confirmation(self):
        """As if five minutes had passed, so that a test's dialogs do not depend on its speed."""
        self.script("if (location.protocol.startsWith('http')) sessionStorage.removeItem('roost-confirmation')")

    def forget_cookies(self):
        self.driver.execute_cdp_cmd("Network.clearBrowserCookies", {})

    def log_in(self, name, password, label="Name"):
        self.forget_cookies()
        self.open()
        self.fill({label: name, "Password": password})
        self.click("Log in")
        self.wait_text(".caller", "Log out")
        self.forget_confirmation()

    def confirm(self, password):
        self.wait_text("dialog", "Confirm that it is you")
        self.fill({"Password": password})
        self.click("Confirm")

    def wait_text(self, selector, words):
        wait_text(self.driver, selector, words)

    def text(self, selector="main"):
        return self.script("return document.querySelector(arguments[0]).innerText", selector).replace("\xa0", " ")

    def settle(self):
        wait_for(lambda: self.script("return document.querySelector('h1') && !document.querySelector('.loaded[aria-busy]')"), "the page has loaded")

    def wait_closed(self):
        def is_closed():
            if texts := self.script("return [...document.querySelectorAll('dialog')].map(e => e.innerText)"):
                raise KeyError(texts)
            return True
        wait_for(is_closed, "the dialog is closed")

    def control(self, name, selector=CONTROLS):
        def find():
            return self.script("return visible(arguments[0]).findLast(e => nameOf(e) === arguments[1])", selector, name)
        wait_for(find, f"there is a control named {name}")
        return find()

    def click(self, name):
        def clicked():
            with contextlib.suppress(StaleElementReferenceException):
                element = self.control(name, "a[href], button, summary, input[type=checkbox], input[type=radio]")
                self.script("arguments[0].scrollIntoView({block: 'center'}); document.querySelectorAll('.toast.ok').forEach(e => e.remove())", element)
                element.click()
                return True
        wait_for(clicked, f"{name} was clicked")

    def fill(self, values):
        for name, value in values.items():
            element = self.control(name, "input, select, textarea")
            if element.tag_name == "select":
                Select(element).select_by_visible_text(value)
            else:
                element.send_keys(Keys.CONTROL, "a", Keys.NULL, Keys.DELETE, value)

    def press(self, *keys):
        webdriver.ActionChains(self.driver).send_keys(*keys).perform()

    def focused(self):
        return self.script("return nameOf(document.activeElement)")

    def tab_to(self, name):
        for _ in range(100):
            if self.focused() == name and self.script("return document.activeElement.matches(arguments[0])", CONTROLS):
                assert self.script("return getComputedStyle(document.activeElement).outlineStyle") != "none"
                return
            self.press(Keys.TAB)
        raise AssertionError(f"the Tab key does not reach {name}")

    def look(self, name):
        """Check that all controls have labels and that the page fits a phone and a desktop."""
        self.settle()
        assert self.script("return visible(arguments[0]).filter(e => !nameOf(e)).map(e => e.outerHTML)", CONTROLS) == []
        for screen, width in WIDTHS.items():
            for scheme in ["dark", "light"] if PICTURES else ["light"]:
                emulate(self.driver, width, HEIGHT, scheme)
                overflow = self.script("return [document.documentElement, ...document.querySelectorAll('dialog, .card')]"
                                       ".filter(e => e.scrollWidth > e.clientWidth).map(e => e.innerText.slice(0, 80))")
                if PICTURES:
                    emulate(self.driver, width, min(self.script("return document.documentElement.scrollHeight"), 2400), scheme)
                    self.driver.save_screenshot(f"{PICTURES}/{name}-{screen}-{scheme}.png")
                assert overflow == [], f"{name} is wider than {width} pixels"
        emulate(self.driver, width, HEIGHT, "light")

    def assert_clean(self):
        """Since the last call there was no script error, no violation of the security policy, and no request to another host."""
        def is_api_error(entry):
            return entry["source"] == "network" and "/api/v1/" in entry["message"]
        assert [e["message"] for e in self.driver.get_log("browser") if e["level"] in ("SEVERE", "WARNING") and not is_api_error(e)] == []
        events = [json.loads(entry["message"])["message"] for entry in self.driver.get_log("performance")]
        urls = [event["params"]["request"]["url"] for event in events if event["method"] == "Network.requestWillBeSent"]
        origin = "/".join(self.url.split("/")[:3]) + "/"
        assert [url for url in urls if url.startswith(("http", "ws")) and not url.startswith(origin)] == []
