"""A client's name, its refused commands and a recording in the console, in headless Chromium."""
from browser import Page, chromium
from local import ADMIN, LocalMurder

MARKUP = "<img src=x onerror=alert(1)><b>"


def start_cluster():
    return LocalMurder(users=("fred",), restart=False).start()


def confirm(page, action):
    page.click(action)
    page.click(action)
    page.wait_closed()


def test_a_clients_name_and_commands_stay_text(m):
    with chromium() as driver, m.imap("fred") as c:
        c.xatom("ID", f'("name" "{MARKUP}")')
        page = Page(driver, f"http://{m.info['frontends'][0]['api']}/")
        page.log_in("admin", ADMIN)
        page.open("/users/fred/logins")
        page.wait_text("main", MARKUP)
        confirm(page, "Record")
        page.wait_text("main", "Commands are recorded until")
        assert c.append(f'"{MARKUP}"', None, None, b"Subject: confidential\r\n\r\n")[0] == "NO"
        page.click("Refresh")
        page.wait_text("main", f'APPEND "{MARKUP}" {{25+}}')
        page.look("user-recording")
        confirm(page, "Stop")
        page.wait_text("body", "The recording was stopped.")
        assert not m.json("session", "recording", "fred", "--murder", m.dir)["until"]
        page.open("/trace?user=fred")
        page.wait_text("main", f'({MARKUP}): APPEND "{MARKUP}"')
        assert "confidential" not in page.text()
        page.assert_clean()
