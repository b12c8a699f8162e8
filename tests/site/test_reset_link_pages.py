"""An administrator makes a reset link in the console, and the user follows it, in Chromium."""
import re

import pytest

from browser import Page, chromium
from local import ADMIN, LocalMurder

NEW = "four unrelated words here"


@pytest.mark.installed
def test_a_forgotten_password(request):
    m = LocalMurder(users=("fred",), pairs=1, restart=False).start()
    request.addfinalizer(m.stop)
    with chromium() as driver:
        console, account = (Page(driver, f"http://{m.info['frontends'][0][port]}{path}") for port, path in (("api", "/"), ("http", "/account/")))
        console.log_in("admin", ADMIN)
        console.open("/users/fred")
        console.click("Create a reset link")
        console.click("Create link")
        console.confirm(ADMIN)
        console.wait_text("dialog", "not shown again")
        console.look("reset-link")
        route = re.search(r"/account/#(/reset/[0-9a-f]{64})", console.text("dialog"))[1]
        console.assert_clean()

        account.open(route)
        account.fill({"New password": NEW, "New password again": NEW + "?"})
        account.click("Set password")
        account.wait_text(".banner", "not the same")
        account.look("reset")
        account.fill({"New password again": NEW})
        account.click("Set password")
        account.wait_text(".banner", "Your password was changed")
        account.click("Go to the login")
        account.fill({"Address or user name": "fred", "Password": NEW})
        account.click("Log in")
        account.wait_text(".caller", "fred")
        account.script("location.hash = arguments[0]", route)
        account.wait_text(".banner", "already used")
        account.assert_clean()
