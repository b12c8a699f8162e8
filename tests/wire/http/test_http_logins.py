"""Passwords in HTTP requests: the log, the throttle, and changes that apply to open connections."""
import re
import subprocess

import pytest

from api import Api, basic
from fixtures import own_murder  # noqa: F401
from http_wire import FILE, Http1, Http2, head, start_web_cluster
from roost import PASSWORD, ROOST, metric, reload, wait_for

PATH = "/api/v1/login"
BALANCER = "127.0.0.41"


def start_cluster():
    m = start_web_cluster(proxy_protocol_networks=BALANCER, proxy_protocol_services="http https", login_max_failures=3)
    return m


def user(m, *words, text=""):
    return subprocess.run([ROOST, "user", *words, "-C", m.dir + "/admin.conf"], input=text + "\n", capture_output=True, text=True, check=True).stdout


def ask(c, name, password=PASSWORD):
    return c.get(PATH, "Authorization: " + basic(name, password)["Authorization"])


def logged(m, event, name, protocol="http"):
    return len(re.findall(rf"login\.attempt\.{event} .*protocol={protocol} .*user={name} ", m.front.all_logs()))


@pytest.fixture(scope="module")
def ann(m):
    """Her password is in the cluster."""
    user(m, "create", "ann", text=PASSWORD)
    with Http1(m.front.http) as c:
        wait_for(lambda: m.imap("ann", member=m.front), "the frontend knows her").logout()
        yield c


def test_changes_apply_to_an_open_connection(m, ann):
    """The frontend has a change when IMAP shows it."""
    assert [ask(ann, "ann").status for _ in range(3)] == [200] * 3
    user(m, "passwd", "ann", text="the-second-one")
    wait_for(lambda: m.imap("ann", "the-second-one", member=m.front), "the new password").logout()
    assert (ask(ann, "ann").status, ask(ann, "ann", "the-second-one").status) == (401, 200)
    wait_for(lambda: logged(m, "accepted", "ann") == 2, "one line for each password")
    with m.imap("ann", "the-second-one", member=m.front) as imap:
        user(m, "disable", "ann")
        assert imap.readline().startswith(b"* BYE")
        imap.state = "LOGOUT"
        imap.shutdown()
    assert ask(ann, "ann", "the-second-one").status == 401


def test_a_session_expires(m):
    session = Api(f"127.0.0.1:{m.front.http}").log_in("fred", PASSWORD)
    assert session.get("/login")["name"] == "fred"
    reload(m.front, http_session_timeout_s=1)
    wait_for(lambda: session.request("GET", "/login").status == 401, "the session ends", pause=0.2)
    reload(m.front, http_session_timeout_s=None)


def test_a_session_uses_its_users_share_of_the_memory(m):
    cookie = Api(f"127.0.0.1:{m.front.http}").log_in("fred", PASSWORD).headers["Cookie"]
    unfinished = head(FILE, "Content-Length: 700001") + "x" * 700000
    reload(m.front, max_inflight="4M", maxmessagesize="64K")
    with Http1(m.front.http) as fred, Http1(m.front.http) as anonymous:
        assert fred.get(PATH, "Cookie: " + cookie).status == 200
        fred.send(unfinished)
        wait_for(lambda: metric(m.front, "roost_frontend_inflight_octets") >= 700000, "his body is counted")
        anonymous.send(unfinished + "x")
        assert anonymous.response().status == 200
    reload(m.front, max_inflight=None, maxmessagesize=None)


def test_application_passwords_are_refused(m):
    phone = user(m, "app-password", "add", "fred", "phone").strip()
    wait_for(lambda: m.imap("fred", phone, member=m.front), "it opens IMAP").logout()
    with Http1(m.front.http) as c:
        r = ask(c, "fred", phone)
        assert r.status == 401 and r.fields["www-authenticate"].startswith("Basic ")


def test_other_hosts_need_tls_and_are_throttled(m):
    def connect(port):
        c = Http1(port, source=BALANCER)
        c.send("PROXY TCP4 192.0.2.7 192.0.2.1 4711 80\r\n")
        return c

    with connect(m.front.http) as clear, connect(m.front.https).secure(m.tls) as known, connect(m.front.https).secure(m.tls) as guesser:
        assert (ask(clear, "fred").status, ask(known, "fred").status) == (403, 200)
        assert [ask(guesser, "bob", f"guess{i}").status for i in range(3)] == [401] * 3 and guesser.is_closed()
        wait_for(lambda: re.search(r"refused .*protocol=http .*address=192\.0\.2\.7 user=bob .*of_address=3", m.front.login.text()), "the log line")
        reload(m.front, login_delay_ms=60000, login_delay_max_ms=60000)
        assert ask(known, "fred").status == 200, "a connection that has proved its password is not delayed"
        reload(m.front, login_delay_ms=10, login_delay_max_ms=None)


@pytest.mark.older_layout("api")
@pytest.mark.parametrize("protocol, path", [("http", PATH), ("jmap", "/.well-known/jmap")], ids=["api", "jmap"])
def test_streams_share_the_limit_on_failures(own_murder, protocol, path):  # noqa: F811
    """With a login process, concurrent requests to the API can exceed the limit (docs/reference/isolation.md)."""
    def request(name, password):
        return c.request(path, ("authorization", basic(name, password)["Authorization"]))

    m = own_murder
    with Http2(m.front.http) as c:
        right = [request("fred", PASSWORD) for _ in range(3)]
        assert [c.response(stream).status for stream in right] == [200] * 3
        guesses = [request("eve", f"guess{i}") for i in range(20)]
        assert [c.response(stream).status for stream in guesses] == [401] * 3 + [429] * 17
        assert c.end() == 0
    assert logged(m, "refused", "eve", protocol) == 3
