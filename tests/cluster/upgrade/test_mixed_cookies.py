"""Frontends of this version and of release 0.3.0 accept each other's cookies."""
import pytest

import released
from api import Api
from api_cluster import DOMAINS, ApiCluster
from roost import PASSWORD, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"


def test_cookies_work_at_both_also_after_the_sessions_were_ended():
    old, m = released.executable(RELEASE), ApiCluster()
    try:
        m.api.post("/users", {"name": "pat", "password": PASSWORD})
        pages = [f"127.0.0.1:{front.http}" for front in (m.frontends[0], m.add_frontend(DOMAINS, executable=old, web=True))]
        for _ in range(2):
            browsers = [Api(at, Api(issuer).log_in("pat", PASSWORD).headers) for issuer in pages for at in pages]
            assert [browser.get("/login")["name"] for browser in browsers] == ["pat"] * 4
            m.tool("session", "end", "pat")
            wait_for(lambda: all(browser.request("GET", "/login").status == 401 for browser in browsers), "the cookies have ended")
    finally:
        m.stop()
