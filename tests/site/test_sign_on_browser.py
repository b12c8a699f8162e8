"""Single sign-on in Chromium, with a real provider."""
import contextlib
import types

import pytest
from selenium.common.exceptions import WebDriverException
from selenium.webdriver.common.keys import Keys

from api import Api, basic
from browser import Page, chromium
from glewlwyd import HOST, Glewlwyd
from roost import PASSWORD, Murder, wait_for
from sign_on import Flow

DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org"}
AT_PROVIDER = "the password at the provider"
BUTTON = "Log in with single sign-on"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        provider = Glewlwyd(tmp_path_factory.mktemp("glewlwyd"))
        stack.callback(provider.stop)
        provider.start()
        m = Murder(users=(), backends={"backenda": ["backenda1"]}, limits=DOMAINS).start()
        stack.callback(m.stop)
        front = m.add_frontend({**DOMAINS, **provider.settings}, web=True)
        admin = Api(f"127.0.0.1:{front.api}", basic("admin", PASSWORD))
        wait_for(lambda: admin.request("POST", "/domains", {"name": "one.example"}).status == 201, "the cluster keeps accounts")
        for name in "ann@one.example", "boss@one.example":
            admin.post("/users", {"name": name, "password": PASSWORD})
            provider.add_user(name, AT_PROVIDER)
        admin.put("/domains/one.example/admins/boss@one.example")
        driver = stack.enter_context(chromium({HOST: HOST}))
        account, console = Page(driver, f"http://127.0.0.1:{front.http}/account/"), Page(driver, f"http://{admin.address}/")
        provider.add_client(account.url, console.url)
        yield types.SimpleNamespace(provider=provider, admin=admin, driver=driver, account=account, console=console)


def answer_provider(page, user, is_back):
    """Fills in whatever the provider shows. Returns whether it has asked for the password."""
    asked = []

    def step():
        if is_back():
            return True
        try:
            if not asked and page.script("return visible('#password').length"):
                for field in page.script("return visible('#username:enabled')"):
                    field.send_keys(Keys.CONTROL, "a", Keys.NULL, user)
                page.script("return visible('#password')[0]").send_keys(AT_PROVIDER + "\n")
                asked.append(True)
            page.script("visible('input[type=checkbox]:not(:checked)').forEach(e => e.click())")
            page.script("['Continue', 'Grant access'].flatMap(name => visible('button:enabled').filter(e => nameOf(e) === name))[0]?.click()")
            raise KeyError(page.driver.current_url + page.text("body"))
        except WebDriverException:  # the browser is between two pages
            return False
    wait_for(step, "the provider sends the browser back", pause=0.5)
    return bool(asked)


def sign_on(page, user, route=""):
    page.forget_cookies()
    page.open(route)
    page.control(BUTTON)
    page.look("sign-on")
    page.click(BUTTON)
    wait_for(lambda: HOST in page.driver.current_url, "the browser is at the provider")
    assert answer_provider(page, user, lambda: page.driver.current_url.startswith(page.url))


def sign_on_in_window(page, user):
    driver, first = page.driver, page.driver.current_window_handle
    page.click(BUTTON)
    driver.switch_to.window(wait_for(lambda: set(driver.window_handles) - {first}, "a window opens").pop())
    try:
        return answer_provider(page, user, lambda: driver.window_handles == [first])
    finally:
        driver.switch_to.window(first)


def test_a_user_logs_in_and_renews_the_session(site):
    page = site.account
    sign_on(page, "ann@one.example", "/devices")
    page.wait_text(".caller", "ann@one.example")
    assert site.driver.current_url == page.url + "#/devices"
    site.admin.delete("/users/ann@one.example/sessions")
    page.script("location.hash = '/overview'")
    page.wait_text("dialog", "Your session has expired")
    assert not sign_on_in_window(page, "ann@one.example")
    page.wait_closed()
    page.wait_text("main", "ann@one.example")


def test_an_administrator_logs_in_and_is_asked_again(site):
    page = site.console
    sign_on(page, "boss@one.example")
    page.wait_text(".caller", "boss@one.example")
    site.driver.get(page.url + "api/v1/login/sso?again=1")
    assert answer_provider(page, "boss@one.example", lambda: site.driver.current_url.startswith(page.url))
    page.wait_text(".banner", "does not report the time of the login")  # this Glewlwyd always sends an auth_time of 0


def test_the_page_explains_failures(site):
    page = site.account
    page.forget_cookies()
    for query, words in ("code=1&state=2", "already used"), ("error=access_denied&error_description=Call+us", "cancelled or refused"):
        site.driver.get(f"{page.url}?{query}")
        page.wait_text(".banner", words)
        assert site.driver.current_url == page.url and "Call us" not in page.text()
    site.provider.stop()
    wait_for(lambda: "error" in Flow(site.admin.address).url, "the frontend has noticed the outage", pause=1)
    page.click(BUTTON)
    page.wait_text(".banner", "is not available")
