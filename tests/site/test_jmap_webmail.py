"""A user works with JMAP webmail in Chromium, while masters are killed. The network has only loopback.

Debian has no such webmail, so each test is skipped unless its variable names a build:

    ROOST_BULWARK    the directory of Bulwark 1.6 that has server.js
    ROOST_STORMBOX   the directory of Stormbox that has index.html; its server must be https://jmap.localhost
    ROOST_JMAP_DEMO  the directory of jmap-demo-webmail
"""
import contextlib
import functools
import http.server
import json
import os
import socket
import subprocess
import threading

import pytest
from selenium.common.exceptions import WebDriverException

from browser import PICTURES, chromium, emulate, wait_text
from certificates import certificate
from jmap import JmapCluster, message
from jmap_mail import flags_in, folders
from network import has_namespaces, loopback_only
from roost import PASSWORD, wait_for
from sending import parse

PORT = 3000
ORIGIN, SERVER = f"http://webmail.localhost:{PORT}", "https://127.0.0.1"
RECIPIENT = "carol@example.net"


def needs(variable):
    return pytest.mark.skipif(not os.environ.get(variable) or not has_namespaces(), reason=f"it needs root and {variable}")


class Webmail:
    """The browser of a .user, who has two messages on a synchronous pair."""

    def __init__(self, cluster, user, driver):
        self.cluster, self.user, self.driver = cluster, user, driver
        folders(user, "Drafts", "Sent", "Trash")
        user.deliver(message("Invoice for March", "The amount is overdue."))
        user.deliver(message("Lunch on Friday"))

    def open(self, path, settings):
        emulate(self.driver, 1400, 800, "light")
        self.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument", {"source": f"if (window === top) Object.assign(localStorage, {json.dumps(settings)})"})
        self.driver.get(ORIGIN + path)

    def use(self, selector, label="", keys=None):
        """Click the innermost element that shows LABEL, or type KEYS there."""
        def done():
            with contextlib.suppress(WebDriverException):
                element = self.driver.execute_script("return [...document.querySelectorAll(arguments[0])].findLast(e => "
                                                     "e.checkVisibility() && !e.disabled && e.textContent.includes(arguments[1]))", selector, label)
                return element and not (element.send_keys(keys) if keys else element.click())
        wait_for(done, f"{selector} {label} can be used")

    def expect(self, selector, words, without=None):
        if without:
            wait_for(lambda: without not in self.driver.find_element("css selector", selector).text, f"{selector} does not show {without}")
        wait_text(self.driver, selector, words)

    @contextlib.contextmanager
    def failover(self):
        """The block begins before the replica has taken over."""
        master = wait_for(self.cluster.in_sync_master, "the pair is in sync", timeout=90)
        master.kill()
        yield
        master.start()

    def expect_push(self, selector):
        with self.failover():
            self.user.deliver(message("Fresh news"))
            self.expect(selector, "Fresh news")

    def expect_sent(self):
        wait_for(lambda: flags_in(self.user, "Sent") and not flags_in(self.user, "Drafts"), "the message is in Sent")
        mail, = wait_for(self.cluster.mta.mails, "the MTA has the message")
        assert list(mail.recipients) == [RECIPIENT] and parse(mail.text)["Subject"] == "Paid" and b"It is on its way." in mail.text


@pytest.fixture
def webmail(tmp_path, request):
    cert, key = certificate(tmp_path, names="DNS:jmap.localhost,IP:127.0.0.1")
    with loopback_only(), contextlib.ExitStack() as stack:
        cluster = JmapCluster({"backenda": ["backenda1", "backenda2"]}, defaultdomain="example.org")
        cluster.values = {**cluster.values, "tls_server_cert": cert, "tls_server_key": key, "https_listen": "127.0.0.1:443", "jmap_cors_origins": ORIGIN}
        stack.callback(cluster.start().stop)
        driver = stack.enter_context(chromium({"*.localhost": "127.0.0.1"}, ["ignore-certificate-errors"]))
        yield Webmail(cluster, stack.enter_context(contextlib.closing(cluster.new_user())), driver)
        print(*(entry["message"] for entry in driver.get_log("browser")), sep="\n")
        if PICTURES:
            driver.save_screenshot(f"{PICTURES}/{request.node.name}.png")


@pytest.fixture
def bulwark(webmail, tmp_path):
    """Its telemetry, its check for updates and the senders' icons are turned off, because they use other hosts."""
    environment = {"PATH": os.environ["PATH"], "HOSTNAME": "127.0.0.1", "PORT": str(PORT), "JMAP_SERVER_URL": SERVER, "STALWART_FEATURES": "false",
                   "BULWARK_TELEMETRY": "off", "BULWARK_UPDATE_CHECK": "off", "NEXT_TELEMETRY_DISABLED": "1", "NODE_EXTRA_CA_CERTS": str(tmp_path / "cert.pem"),
                   **{f"{name}_DATA_DIR": str(tmp_path / name) for name in ("ADMIN", "SETTINGS", "TELEMETRY", "VERSION_CHECK")}}
    with subprocess.Popen(["node", "server.js"], cwd=os.environ["ROOST_BULWARK"], env=environment) as server:
        try:
            wait_for(lambda: socket.create_connection(("127.0.0.1", PORT)), "Bulwark listens").close()
            webmail.open("/en/login", {"onboarding_completed": "true", "pwa-install-dismissed": "1",
                                       "settings-storage": json.dumps({"version": 2, "state": {"senderFavicons": False}})})
            yield webmail
        finally:
            server.kill()


@contextlib.contextmanager
def static_site(variable):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=os.environ[variable])
    with http.server.ThreadingHTTPServer(("127.0.0.1", PORT), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield
        server.shutdown()


@pytest.fixture
def stormbox(webmail):
    with static_site("ROOST_STORMBOX"):
        webmail.open("/?app-password", {"stormbox.welcomeModalDismissed.v1": "1"})
        yield webmail


@pytest.fixture
def demo(webmail):
    login = {"server": SERVER + "/.well-known/jmap", "username": webmail.user.name, "password": PASSWORD}
    webmail.driver.execute_cdp_cmd("Network.setBlockedURLs", {"urls": ["*//fonts.*"]})
    with static_site("ROOST_JMAP_DEMO"):
        webmail.open("/", {f"credentials.{name}": json.dumps(value) for name, value in login.items()})
        yield webmail


@needs("ROOST_BULWARK")
def test_bulwark(bulwark):
    w, emails, composer = bulwark, "[data-tour=email-list]", "[data-tour=composer]"
    w.use("#username", keys=w.user.name)
    w.use("#password", keys=PASSWORD + "\n")
    w.expect(emails, "Invoice for March")
    with w.failover():
        w.use(emails + " *", "Invoice for March")
        w.expect("[data-tour=email-viewer]", "The amount is overdue.")
        wait_for(lambda: "\\Seen" in flags_in(w.user, "INBOX")[0], "the message is read")
    w.expect_push(emails)
    w.use("[data-tour=compose-button]")
    w.use(composer + " input[role=combobox]", keys=RECIPIENT + ",")
    w.use(composer + " input[placeholder=Subject]", keys="Paid")
    w.use(composer + " [contenteditable=true]", keys="It is on its way.")
    wait_for(lambda: w.user.call("Email/query", filter={"body": "way", "hasKeyword": "$draft"})["ids"], "the draft is saved")
    with w.failover():
        w.use(composer + " button", "Send")
        w.expect_sent()
    with w.failover():
        w.use("[data-search-input]", keys="overdue\n")
        w.expect(emails, "Invoice for March", without="Lunch")


@needs("ROOST_STORMBOX")
def test_stormbox(stormbox):
    w, emails = stormbox, ".msg-list"
    w.use("button", "Use app password")
    w.use("[autocomplete=username]", keys=w.user.name)
    w.use("[type=password]", keys=PASSWORD + "\n")
    w.expect(emails, "Invoice for March")
    with w.failover():
        w.use(".msg-list__content", "Invoice for March")
        w.expect(".message-view__text", "The amount is overdue.")
        wait_for(lambda: "\\Seen" in flags_in(w.user, "INBOX")[0], "the message is read")
    w.use("button", "New Message")
    w.use(".compose-dialog .row:has(+ .row input) input", keys=RECIPIENT)
    w.use(".compose-dialog .row input", keys="Paid")
    w.use(".compose-dialog [contenteditable]", keys="It is on its way.")
    with w.failover():
        w.use(".compose-dialog button", "Send")
        w.expect_sent()
    w.expect_push(emails)
    w.use(".quick-filter__input", keys="invoice")
    w.expect(emails, "Invoice for March", without="Lunch")


@needs("ROOST_JMAP_DEMO")
def test_demo(demo):
    """It uses the browser's own EventSource, and can neither search nor write."""
    demo.expect(".v-MailboxItem", "Invoice for March")
    with demo.failover():
        demo.use(".v-MailboxItem", "Invoice for March")
        demo.expect(".v-Message", "The amount is overdue.")
    demo.expect_push(".v-MailboxItem")
