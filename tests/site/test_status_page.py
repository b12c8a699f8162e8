"""The status page in headless Chromium. With ROOST_PICTURES=DIR each state is also saved there, for the manual."""
import contextlib
import json
import random
import signal
import threading

import pytest

from browser import PICTURES, chromium, emulate, wait_text
from local import Lmtp
from roost import wait_for
from watched import VALID_S, WatchedMurder, get

SCREENS = {"phone": (360, 1100, "light"), "dark": (900, 900, "dark"), "desktop": (1100, 860, "light")}


def trickle(m, stopping):
    lmtp, sessions = Lmtp(f"127.0.0.1:{m.frontends[1].lmtp}"), []
    while not stopping.wait(random.expovariate(4)):
        lmtp.deliver("a@example.org", [random.choice(["fred", "bob"])], b"Subject: x\r\n\r\nx\r\n")
        if random.random() < 0.1:
            sessions.append(m.imap(random.choice(["fred", "bob"]), member=m.frontends[1], mailbox="INBOX"))


@pytest.fixture(scope="module")
def m():
    murder, stopping = WatchedMurder(["backenda", "backendb"], 2), threading.Event()
    admin = murder.raw(murder.frontends[1].imap).login("admin")
    for place in "fred backenda", "bob backendb":
        assert admin.cmd("CREATE user/" + place)[1].startswith("OK")
    mail = threading.Thread(target=trickle, args=(murder, stopping))
    mail.start()
    yield murder
    stopping.set()
    mail.join()
    murder.stop()


@pytest.fixture(scope="module")
def browser(m):
    with chromium() as b:
        b.get(f"http://127.0.0.1:{m.frontends[0].admin}/")
        yield b


def look(browser, state):
    backgrounds = set()
    for screen, (width, height, scheme) in SCREENS.items():
        emulate(browser, width, height, scheme)
        assert browser.execute_script("return document.documentElement.scrollWidth") <= width
        assert browser.execute_script("return document.querySelector('.verdict').getBoundingClientRect().bottom") < 500
        backgrounds.add(browser.execute_script("return getComputedStyle(document.body).backgroundColor"))
        if PICTURES:
            browser.save_screenshot(f"{PICTURES}/{state}-{screen}.png")
    assert len(backgrounds) == 2


@contextlib.contextmanager
def frozen(daemon):
    daemon.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        daemon.process.send_signal(signal.SIGCONT)


def test_all_is_well(m, browser):
    samples = 13 if PICTURES else 3
    wait_for(lambda: len(json.loads(get(m.frontends[1], "/status.json")[1])["history"]["delivered"]) >= samples, "a history", 120)
    wait_text(browser, "h1", "All is well")
    wait_text(browser, ".card", "Reached by frontend1, frontend2")
    wait_text(browser, ".tiles", " ms")
    assert browser.execute_script("return document.querySelectorAll('.tiles polyline').length") == 4
    assert browser.get_log("browser") == []
    look(browser, "well")


def test_one_host_is_dead(m, browser):
    dead, heir = m.pair("backendb")
    with frozen(dead):
        wait_text(browser, "h1", f"Member {dead.name} is down")
        wait_text(browser, ".verdict", f"Users are served, and no mail is lost. backendb: {dead.name} down for")
        wait_text(browser, ".card", f"{dead.name} stopped answering, {heir.name} took over")
        look(browser, "dead")
    wait_text(browser, "h1", "All is well")


def test_users_are_locked_out(m, browser):
    m.certify(5)
    wait_text(browser, ".verdict", "Users are locked out: the certificates of frontend1, frontend2 expired")
    wait_text(browser, ".verdict", "Users are not served.")
    assert browser.title.startswith("Invalid certificate")
    look(browser, "locked-out")
    m.certify(VALID_S)
    wait_text(browser, "h1", "All is well")


def test_lost_contact_is_told(m, browser):
    with frozen(m.frontends[0]):
        wait_text(browser, "body", "No contact with frontend1 since")
        look(browser, "lost")
    wait_for(lambda: browser.execute_script("return document.getElementById('lost').hidden"), "the contact is back")


def test_the_facts_need_no_script(m, browser):
    browser.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": True})
    browser.get(f"http://127.0.0.1:{m.mupdate.admin}/")
    wait_text(browser, "main", "79 days")
    browser.find_element("link text", "backenda2").click()
    wait_text(browser, "header", "seen from backenda2")
