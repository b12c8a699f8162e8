"""Behind reverse proxies and webmail: whose word about a client's address and scheme is believed, and where it counts."""
import contextlib
import functools
import json
import re
import subprocess

import pytest

from api import Api, basic
from http_wire import Http1, Http2, head, start_web_cluster
from roost import PASSWORD, ROOST, Raw, reload, wait_for

PROXY, UNLISTED, LOGIN = "127.0.0.41", "127.0.0.42", "/api/v1/login"
ORIGIN = "https://mail.example.org:8443"


def start_cluster():
    m = start_web_cluster(trusted_proxies=f"{PROXY} 10.0.0.0/8", public_name="mail.example.org", public_ports="https=8443", login_max_failures=3,
                          privileged_networks="192.0.2.51")
    return m


def forwarded(client, scheme="https"):
    return f"X-Forwarded-For: {client}", f"X-Forwarded-Proto: {scheme}"


def authorization(name="fred", password=PASSWORD):
    return "Authorization: " + basic(name, password)["Authorization"]


def refusal(m, name):
    """The address of NAME's last failed login, and the number of failures that are held against it."""
    address, count = wait_for(lambda: re.findall(rf"attempt\.refused .*address=(\S+) user={name} .*of_address=(\d+)", m.front.login.text()), "the log line")[-1]
    return address, int(count)


def log_in(port, *fields, host="127.0.0.1:1"):
    body = json.dumps({"name": "fred", "password": PASSWORD})
    with Http1(port, source=UNLISTED) as c:
        c.send(head(LOGIN, f"Content-Length: {len(body)}", "Content-Type: application/json", *fields, method="POST", host=host) + body)
        return c.response()


def test_pages_work_when_a_proxy_changes_the_host(m):
    for fields in [f"Origin: {ORIGIN}"], ["Origin: https://other-name.example", "Sec-Fetch-Site: same-origin"]:
        r = log_in(m.front.http, *fields)
        assert r.status < 300 and r.fields["set-cookie"].endswith("; Secure")
        with Http1(m.front.http) as c:
            assert c.get("/jmap/session", authorization(), *fields).status == 200
    assert "Secure" not in log_in(m.front.http).fields["set-cookie"]
    for fields in ["Origin: https://mail.example.org"], [f"Origin: {ORIGIN}", "Sec-Fetch-Site: same-site"], ["Origin: null", "Sec-Fetch-Site: none"]:
        assert log_in(m.front.http, *fields).status == 403
    assert log_in(m.front.api, f"Origin: {ORIGIN}").status == 403, "the users' pages may not use the console's API"


@pytest.mark.smoke
@pytest.mark.parametrize("name, source, field, address, count", [
    ("plain", PROXY, "192.0.2.1", "192.0.2.1", 1),
    ("forged", PROXY, "198.51.100.9, 192.0.2.2", "192.0.2.2", 1),
    ("chain", PROXY, "198.51.100.9, 192.0.2.3, 10.1.1.1", "192.0.2.3", 1),
    ("six", PROXY, "2001:db8:1::4", "2001:db8:1::4", 1),
    ("port", PROXY, "[2001:db8:2::5]:4711", "2001:db8:2::5", 1),
    ("distant", PROXY, "127.0.0.1, 10.1.1.2", "10.1.1.2", 1),
    ("rubbish", PROXY, "192.0.2.6, unknown", PROXY, 1),
    ("unlisted", UNLISTED, "192.0.2.7", UNLISTED, 0)])
def test_whose_address_is_counted(m, name, source, field, address, count):
    with Http1(m.front.http, source=source) as c:
        assert c.get(LOGIN, authorization(name), *forwarded(field)).status == 401
    assert refusal(m, name) == (address, count)


@pytest.mark.smoke
def test_clients_that_share_a_connection_do_not_share_failures(m):
    with Http1(m.front.http, source=PROXY) as c:
        for i in range(5):
            assert c.get("/jmap/session", authorization(f"guess{i}"), *forwarded("192.0.2.10")).status == 401
            assert c.get("/jmap/session", authorization(), *forwarded("192.0.2.11")).status == 200
        assert refusal(m, "guess4") == ("192.0.2.10", 5)
        assert c.get(LOGIN, authorization("direct")).status == 401
        assert refusal(m, "direct") == (PROXY, 0)


def ask_anew(m, client, name, password):
    with Http1(m.front.http, source=PROXY) as c:
        return c.get(LOGIN, authorization(name, password), *forwarded(client)).status


@pytest.mark.smoke
def test_a_known_user_is_not_delayed_on_new_connections(m):
    ask = functools.partial(ask_anew, m, "192.0.2.12")
    assert ask("fred", PASSWORD) == 200
    reload(m.front, login_delay_ms=600000, login_delay_max_ms=600000)
    with Http1(m.front.http, source=PROXY) as guesser:
        guesser.send(head(LOGIN, authorization("other"), *forwarded("192.0.2.12")))
        assert refusal(m, "other") == ("192.0.2.12", 1)
    reload(m.front, login_delay_ms=10, login_delay_max_ms=None)  # the pause continues, and attempts do not wait for its end
    assert [ask("fred", password) for password in (PASSWORD, "mistyped", PASSWORD)] == [200, 401, 200]
    assert ask("bob", PASSWORD) == 429
    assert [ask("fred", f"guess{n}") for n in range(5)] == [401] * 4 + [429]
    assert ask("fred", PASSWORD) == 429, "the right password must not stand out among guesses"


@pytest.mark.smoke
def test_each_stream_has_its_own_client(m):
    reload(m.front, trusted_proxies="127.0.0.1")
    with Http2(m.front.http) as c:
        streams = [c.request(LOGIN, ("authorization", basic(f"stream{i}", "wrong")["Authorization"]), ("x-forwarded-for", f"192.0.2.{20 + i}"),
                             ("x-forwarded-proto", "https")) for i in range(6)]
        statuses = [c.response(stream).status for stream in streams]
    reload(m.front, trusted_proxies=f"{PROXY} 10.0.0.0/8")
    assert statuses == [401] * 6
    assert [refusal(m, f"stream{i}") for i in range(6)] == [(f"192.0.2.{20 + i}", 1) for i in range(6)]


@pytest.mark.smoke
def test_the_clients_scheme_decides_about_passwords(m):
    with Http1(m.front.http, source=PROXY) as clear, Http1(m.front.https, source=PROXY).secure(m.tls) as secure:
        for c in clear, secure:
            for scheme in "http", "https, http":
                assert c.get(LOGIN, authorization(), *forwarded("192.0.2.30", scheme)).status == 403
            assert c.get("/account/", *forwarded("192.0.2.30", "http"), host="mail.example.org").fields["location"] == ORIGIN + "/account/"
            assert c.get(LOGIN, authorization(), *forwarded("192.0.2.30")).status == 200
        assert clear.get(LOGIN, authorization(), "X-Forwarded-For: 192.0.2.30").status == 403


@pytest.mark.smoke
def test_connections_are_limited_by_the_clients_address(m):
    reload(m.front, max_connections_per_address=1, login_trusted_networks="127.0.0.1")
    with contextlib.ExitStack() as stack:
        first, second, third = (stack.enter_context(Http1(m.front.http, source=PROXY)) for _ in range(3))
        statuses = [c.get("/account/", *forwarded(client)).status
                    for c, client in ((first, "192.0.2.40"), (second, "192.0.2.40"), (third, "192.0.2.41"), (second, "192.0.2.42"))]
    reload(m.front, max_connections_per_address=None, login_trusted_networks=None)
    assert statuses == [200, 429, 200, 200]


@pytest.mark.smoke
def test_sessions_and_the_audit_log_have_the_clients_address(m):
    with Http1(m.front.http, source=PROXY) as c:
        assert c.get("/jmap/eventsource?types=*&closeafter=no&ping=0", authorization(), *forwarded("192.0.2.50")).status == 200
        assert "192.0.2.50" in m.roost("session", "list").stdout
    body = json.dumps({"name": "forwarded", "scopes": ["users:read"]})
    with Http1(m.front.api, source=PROXY) as c:
        c.send(head("/api/v1/tokens", authorization("admin", PASSWORD), *forwarded("192.0.2.51"), "Content-Type: application/json",
                    f"Content-Length: {len(body)}", method="POST") + body)
        assert c.response().status == 201
    api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    wait_for(lambda: "192.0.2.51" in json.dumps(api.get("/audit")), "the audit log has the address")


@pytest.mark.smoke
def test_webmail_names_the_browser_before_the_login(m):
    def connect(source, *addresses):
        c = Raw(m.front.imap, source=source)
        c.line()
        for address in addresses:
            assert c.cmd(f'ID ("x-originating-ip" "{address}")')[1].startswith("OK")
        return contextlib.closing(c)

    for name, source, wanted in ("webmail", PROXY, ("192.0.2.60", 1)), ("stranger", UNLISTED, (UNLISTED, 0)):
        with connect(source, "192.0.2.60", "192.0.2.61") as c:
            assert c.cmd(f"LOGIN {name} wrong")[1].startswith("NO")
        assert refusal(m, name) == wanted
    with connect(PROXY, "192.0.2.62") as before, connect(PROXY) as after:
        assert all(c.cmd(f"LOGIN fred {PASSWORD}")[1].startswith("OK") for c in (before, after))
        after.cmd('ID ("x-originating-ip" "192.0.2.63")')
        sessions = m.roost("session", "list").stdout
        assert "192.0.2.62" in sessions and "192.0.2.63" not in sessions


@pytest.mark.smoke
def test_a_wrong_list_is_refused(m):
    path = m.dir + "/wrong.conf"
    with open(path, "w") as f:
        f.writelines(f"{key}: {value}\n" for key, value in {**m.front.values, "trusted_proxies": "proxy.example.org"}.items())
    r = subprocess.run([ROOST, "config", "check", path], capture_output=True, text=True)
    assert r.returncode != 0 and "trusted_proxies" in r.stderr and "is not an address" in r.stderr
