"""A deputy and a team's mailbox on the account page and in the console, in headless Chromium."""
import pytest

from browser import Page, chromium
from local import ADMIN, LocalMurder, password_of
from roost import SMALL_SEGMENTS

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
MARKUP = "<img src=x onerror=alert(1)>"
BOSS, AIDE = "boss@firm.example", "aide@firm.example"


def start_cluster():
    m = LocalMurder(users=("fred", "mary"), pairs=1, restart=False, settings={**SMALL_SEGMENTS, **NAMING}, frontend_settings=NAMING).start()
    m.roost("domain", "create", "firm.example", "--murder", m.dir)
    for name in BOSS, AIDE:
        m.roost("user", "create", name, "--murder", m.dir, text=password_of(name) + "\n")
    return m


@pytest.fixture(name="driver", scope="module")
def browser():
    with chromium() as driver:
        yield driver


def ask(m, *words):
    return m.json(*words, "--murder", m.dir)


def subscriptions(m, user):
    with m.imap(user) as c:
        return b"\n".join(line for line in c.lsub('""', "Other*")[1] if line).decode()


def test_a_user_names_a_deputy(m, driver):
    with m.imap(BOSS) as c:
        assert c.create(f'"{MARKUP}"')[0] == c.setacl(f'"{MARKUP}"', "anyone", "p")[0] == "OK"
    page = Page(driver, f"http://{m.info['frontends'][0]['http']}/account/")
    page.log_in(BOSS, password_of(BOSS), "Address or user name")
    page.click("Sharing")
    page.wait_text("tbody", MARKUP)
    page.click("Give access")
    page.fill({"User or group": "nobody"})
    page.click("Give access")
    page.confirm(password_of(BOSS))
    page.wait_text("dialog [role=alert]", "nobody@firm.example")
    page.fill({"User or group": "aide", "Access": "Can read and change"})
    page.click("May send as this address")
    page.look("account-deputy")
    page.click("Give access")
    page.wait_text("tbody", f"{AIDE} Can read and change All folders, also new ones Yes")
    assert ask(m, "user", "send-as", BOSS) == {"send_as": [AIDE]}
    assert "Other Users/boss" in subscriptions(m, AIDE)

    page.click("Change the read state")
    page.click("Share the read state")
    page.click("Save")
    page.wait_text("main", "Shared by all")
    page.look("account-sharing")
    page.click(f"Remove {AIDE}")
    page.click("Remove")
    page.wait_closed()
    assert ask(m, "user", "send-as", BOSS) == {"send_as": []}
    assert subscriptions(m, AIDE) == ""
    page.assert_clean()


def test_a_mistake_in_a_new_team_is_corrected_in_its_dialog(m, driver):
    page = Page(driver, f"http://{m.info['frontends'][0]['api']}/")
    page.log_in("admin", ADMIN)
    page.click("Users")
    page.click("New team mailbox")
    page.fill({"Address": "desk", "Members": "fred\nmarry", "Automatic reply (optional)": "We answer soon."})
    page.look("new-team")
    page.click("Create mailbox")
    page.wait_text("dialog [role=alert]", "marry")
    page.fill({"Members": "fred\nmary"})
    page.click("Create mailbox")
    page.confirm(ADMIN)
    page.wait_text("tbody", "group:desk Can read and change All folders, also new ones Yes")
    page.wait_text("main", "Shared by all")
    page.look("user-sharing")
    assert ask(m, "user", "vacation", "desk")["enabled"]
    assert "Other Users/desk" in subscriptions(m, "mary")
    page.assert_clean()


def test_a_folders_page_gives_advice_that_can_be_followed(m, driver):
    m.roost("folder", "create", "Sales@firm.example", "--murder", m.dir)
    page = Page(driver, f"http://{m.info['frontends'][0]['api']}/")
    page.forget_cookies()
    page.log_in("admin", ADMIN)
    page.click("Shared folders")
    page.click("Sales@firm.example")
    page.click("Share the folder")
    for who, advice in ("fred", "write the user as NAME@DOMAIN"), ("later@firm.example", "`force` accepts any name"):
        page.fill({"With": who})
        page.click("Share")
        page.wait_text("dialog [role=alert]", advice)
    page.click("Force")
    page.click("Share")
    page.wait_text("tbody", "later@firm.example")
    page.click("Change the read state")
    page.click("Share the read state")
    page.click("Save")
    page.wait_text("main", "Shared by all")
    page.look("folder")
    page.click("New team mailbox")
    page.wait_text("dialog", "@firm.example is added")
    page.assert_clean()
