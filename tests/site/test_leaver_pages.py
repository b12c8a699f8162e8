"""A person leaves and returns in the console, in headless Chromium."""
from browser import Page, chromium
from local import ADMIN, LocalMurder
from roost import SMALL_SEGMENTS

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
THIEF = "thief@example.net"


def start_cluster():
    settings = {**SMALL_SEGMENTS, **NAMING, "sendmail": "/bin/true"}
    return LocalMurder(users=("ben", "anna"), pairs=1, restart=False, settings=settings, frontend_settings=NAMING).start()


def ask(m, *words):
    return m.json(*words, "--murder", m.dir)


def test_one_dialog_passes_the_mail_on_and_earlier_settings_are_shown_as_paused(m):
    ask(m, "user", "forward", "ben", THIEF)
    ask(m, "user", "vacation", "ben", "--on", "--text", "On holiday")
    ask(m, "alias", "add", "info@example.org", "ben")
    with chromium() as driver:
        page = Page(driver, f"http://{m.info['frontends'][0]['api']}/")
        page.log_in("admin", ADMIN)
        page.open("/users/ben")
        page.click("User is leaving")
        page.fill({"Answer new mail with": "Ben has left.", "Give the old mail to": "ana"})
        page.look("leave")
        page.click("End access")
        page.wait_text("dialog [role=alert]", "no user ana")
        assert not ask(m, "user", "show", "ben")["disabled"]
        page.fill({"Give the old mail to": "anna"})
        page.click("End access")
        for words in f"Paused {THIEF}", "Reply On", "anna: can read all folders", "info@example.org":
            page.wait_text("dialog", words)
        page.look("left")
        page.click("Close")
        page.wait_text("main", "Disabled")

        page.click("Filters")
        page.wait_text("main", f"Paused {THIEF}, because the user is disabled")
        page.click("Change the forwarding")
        page.fill({"Forward to": f"{THIEF}\nanna@example.org"})
        page.click("Save")
        page.confirm(ADMIN)
        page.wait_text("main", f"anna@example.org, and a copy is kept Paused {THIEF}")
        page.look("paused")
        page.click("Sharing")
        page.wait_text("tbody", "anna Can read All folders")

        page.click("Account")
        page.click("Enable the user")
        page.wait_text("dialog", "Stop the forwarding")
        page.click("Enable")
        page.wait_text("main", "Active")
        shown = ask(m, "user", "show", "ben")
        assert (shown["disabled"], shown["forwarding"], shown["reply"]) == (False, [], "off")
        page.assert_clean()
