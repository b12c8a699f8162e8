"""Access also ends if a frontend's clock is ahead, or while the login waits."""
import concurrent.futures
import contextlib
import socket

import pytest

from api import Api
from api_cluster import DOMAINS, ApiCluster
from authenticator import Passkey, Person
from roost import PASSWORD, Raw, status, wait_for
from wrong_clock import Clock

pytestmark = pytest.mark.smoke


@pytest.fixture(scope="module")
def m():
    cluster = ApiCluster()
    yield cluster
    cluster.stop()


def test_session_end_reaches_a_cookie_from_the_future(m):
    front = m.frontends[1]
    Clock(front).set(3600)
    front.stop()
    front.start()
    wait_for(lambda: status(front)["ready"], "the frontend is ready")
    m.add_user("early")
    for user, port in [("early", front.http), ("admin", front.api)] * 2:
        browser = Api(f"127.0.0.1:{port}").log_in(user, PASSWORD)
        assert browser.get("/login")["name"] == user
        m.tool("session", "end", user)
        browser.refused(401, "GET", "/login")


def test_a_login_that_waits_does_not_outlive_its_password(m):
    """It waits for groups from an LDAP server that never answers. The wait for a domain's pace ends in the same way."""
    m.api.post("/users", {"name": "slow", "password": PASSWORD})
    with socket.create_server(("127.0.0.1", 0)) as silent, concurrent.futures.ThreadPoolExecutor() as pool:
        front = m.add_frontend({**DOMAINS, "auth_mech": "pts", "ldap_uri": f"ldap://127.0.0.1:{silent.getsockname()[1]}/", "ldap_base": "dc=example",
                                "ldap_member_method": "filter", "ldap_member_base": "dc=example", "ldap_timeout": 60}, web=True)
        with contextlib.closing(Raw(front.imap)) as imap:
            imap.line()
            imap.send(f"a LOGIN slow {PASSWORD}\r\n")
            form = pool.submit(Api(f"127.0.0.1:{front.http}").request, "POST", "/login", {"name": "slow", "password": PASSWORD})
            wait_for(lambda: front.login.text().count("login.attempt.accepted") == 2, "both passwords are accepted")
            m.api.patch("/users/slow", {"password": "another password"})
            assert imap.line().startswith("* BYE") and form.result().status == 401
        user = Person(f"127.0.0.1:{front.http}", "slow", "another password")
        user.enrol(Passkey())
        assert user.prove().status == 200, "a form that has waited still asks for the factor"
        front.kill()
