"""A frontend, its login process and the backends can be upgraded from 0.4.0 in any order."""
import pytest

import released
from api import Api, basic
from roost import PASSWORD, Murder, status, wait_for
from separated import Site

RELEASE = "ed245a5d475742a55e821a2836ce9afa35f38c1e"

pytestmark = pytest.mark.real_time


@pytest.mark.parametrize("role", ["frontend", "login", "backends"])
def test_logins_and_the_api_work_beside_a_released_process(role):
    executable = released.executable(RELEASE)
    site = Site(setup=executable)
    for member in site.members.values() if role == "backends" else []:
        member.executable = executable
    with site:
        assert site.front.stop() == 0
        for daemon in {"frontend": [site.front], "login": [site.front.login]}.get(role, []):
            daemon.executable = executable
        site.front.start()
        wait_for(lambda: status(site.front)["ready"], "the frontend is ready")
        name, password = site.new_user()
        site.imap(name, password, site.front, "INBOX").logout()
        Api(f"127.0.0.1:{site.front.api}", basic("admin", PASSWORD)).patch(f"/users/{name}", {"password": "another-password"})
        site.imap(name, "another-password", site.front, "INBOX").logout()
        unblocked = Murder.roost(site, "login", "unblock", "192.0.2.7", status=0 if role == "backends" else 1)
        assert role == "backends" or (site.front.name in unblocked.stderr and "of an earlier release" in unblocked.stderr)
