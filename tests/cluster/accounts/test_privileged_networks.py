"""privileged_networks, in a network namespace whose loopback interface has all of 10.0.0.0/8."""
import contextlib
import http.client
import json
import ssl

import pytest

from api import Api, basic
from hosts import add_address, own_network
from issuer import Authority
from login import WHERE, Client, plain
from roost import OPEN_BACKENDS, PASSWORD, Murder, Raw, free_port, metric, reload, wait_for
from tools import roost
from watched import problems

pytestmark = pytest.mark.smoke

OFFICE, OUTSIDE, PROXY, BALANCER = "10.1.0.1", "10.2.0.1", "10.1.0.8", "10.1.0.9"
LISTED = "10.1.0.0/24"
KEYS = {"privileged_networks": LISTED, "allowplaintext": "yes", "login_delay_ms": 0, "admin_networks": "127.0.0.1 10.0.0.0/8"}
DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org"}


@pytest.fixture(scope="module")
def network():
    with own_network():
        add_address(OFFICE)
        yield


def start(folder, rules=None):
    ca = Authority()
    cert, key, _ = ca.issue(folder, "server", ["server"], addresses=["127.0.0.1"], client=False)
    tls = {"tls_server_cert": cert, "tls_server_key": key, "tls_login_ca_file": ca.write(str(folder / "ca.pem"))}
    m = Murder(users=["fred", "relay", "webmail", "chief"], limits={**KEYS, **DOMAINS}, sieve=True, rules=rules)
    m.certified = ssl.create_default_context(cafile=tls["tls_login_ca_file"])
    m.certified.load_cert_chain(*ca.issue(folder, "admin", ["admin"])[:2])
    m.mupdate.values.update(KEYS)
    m.smtp = free_port()
    m.start().create_user("chief")
    m.front = m.add_frontend({**KEYS, **DOMAINS, **tls, "privileged_accounts": "relay", "proxyservers": "frontend webmail", "admins": "admin chief",
                              "trusted_proxies": PROXY, "proxy_protocol_networks": BALANCER, "proxy_protocol_services": "imap",
                              "dovecot_auth_listen": f"127.0.0.1:{m.smtp}"}, web=True)
    m.api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    wait_for(lambda: m.api.request("POST", "/domains", {"name": "one.example"}).status == 201, "the cluster keeps accounts")
    return m


@pytest.fixture(scope="module")
def m(network, tmp_path_factory):
    cluster = start(tmp_path_factory.mktemp("tls"))
    yield cluster
    cluster.stop()


@pytest.fixture(scope="module")
def lenient(network, tmp_path_factory):
    """Without strict_logins, every port lets an unlisted address try a login, and frontends offer SCRAM."""
    cluster = start(tmp_path_factory.mktemp("tls"), OPEN_BACKENDS)
    yield cluster
    cluster.stop()


def client(m, where, source, **more):
    return contextlib.closing(Client(m, where, source, **more))


def logs_in(m, source, name, where="frontend-imap"):
    with client(m, where, source) as c:
        return c.login(name) == "ok"


def request(port, source, headers, path="/api/v1/login", body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, source_address=(source, 0))) as c:
        c.request("GET" if body is None else "POST", path, body, headers)
        r = c.getresponse()
        return r.status, [field for field in r.getheaders() if field[0] != "Date"], r.read()


@pytest.mark.parametrize("where", [*WHERE, "backend-sieve", "frontend-sieve"])
def test_a_right_password_is_answered_like_a_wrong_one(lenient, where):
    def answer(source, way, name, password):
        with client(lenient, where, source) as c:
            way(c, name, password)
            return len(c.said), c.said[-1]

    def sasl_login(c, name, password):
        c.auth("LOGIN", name.encode(), password.encode(), initial=False)
    for way in Client.bare, Client.login, Client.scram, sasl_login:
        wrong = answer(OFFICE, way, "admin", "wrong")
        assert answer(OFFICE, way, "admin", PASSWORD) != wrong
        for name in "admin", "frontend", "ADMIN@example.org":
            assert answer(OUTSIDE, way, name, PASSWORD) == wrong


def test_mistakes_are_not_taken_for_host_names(m, tmp_path):
    for word, error in ("10.54.1.300", "is not a host name"), ("any", "remove this key"):
        values = {**m.front.values, "privileged_networks": word}
        (tmp_path / "frontend.conf").write_text("".join(f"{key}: {value}\n" for key, value in values.items() if value is not None))
        assert error in roost("config", "check", tmp_path / "frontend.conf", status=1)


def test_users_are_not_restricted_and_the_log_has_the_reason(m):
    assert logs_in(m, OUTSIDE, "fred") and not logs_in(m, "10.2.0.2", "admin")
    wait_for(lambda: "address=10.2.0.2 user=admin mechanism=PLAIN reason=network" in m.front.login.text(), "the log line")


def test_a_refusal_for_the_network_is_not_a_guess(lenient):
    def is_slowed_from(source):
        before = metric(lenient.front, "roost_login_slowed_accounts")
        for n, way in enumerate([Client.bare, Client.login, Client.scram] * 2):
            with client(lenient, "frontend-imap", source) as c:
                way(c, "chief", f"wrong{n}")
        return metric(lenient.front, "roost_login_slowed_accounts") > before
    reload(lenient.front, login_account_failures=1)
    assert not is_slowed_from("10.2.0.3") and is_slowed_from("10.1.0.3")
    reload(lenient.front, login_account_failures=None)


def test_certificates(m):
    for source, result in (OFFICE, "ok"), (OUTSIDE, "no"):
        with client(m, "frontend-imap", source, context=m.certified) as c:
            assert c.auth("EXTERNAL", b"")[0] == result


@pytest.mark.parametrize("address, is_admitted", [(OFFICE, True), (OUTSIDE, False)])
def test_the_client_behind_another_server_counts(m, address, is_admitted):
    with contextlib.closing(Raw(m.front.imap, source=BALANCER)) as c:
        c.send(f"PROXY TCP4 {address} 127.0.0.1 4711 143\r\n")
        c.line()
        assert c.cmd(f"LOGIN admin {PASSWORD}")[1].startswith("OK") == is_admitted
    for name, user, expected in ("admin", "", is_admitted), ("webmail", "", is_admitted), ("frontend", "fred", is_admitted), ("webmail", "fred", True):
        with client(m, "frontend-imap", PROXY) as c:
            c.raw.cmd(f'ID ("x-originating-ip" "{address}")')
            assert c.raw.cmd("AUTHENTICATE PLAIN " + plain(name, authzid=user))[1].startswith("OK") == expected
    assert request(m.front.api, PROXY, {**m.api.headers, "X-Forwarded-For": address})[0] == (200 if is_admitted else 401)
    with contextlib.closing(Raw(m.smtp)) as c:
        c.send(f"VERSION\t1\t2\nCPID\t1\nAUTH\t1\tPLAIN\tservice=smtp\trip={address}\tresp={plain('relay')}\n")
        assert "DONE" in iter(c.line, "") and c.line().startswith("OK" if is_admitted else "FAIL")


def test_every_credential_of_the_api(m):
    for name in "olive", "boss@one.example":
        m.api.post("/users", {"name": name, "password": PASSWORD})
    m.api.put("/admins/olive")
    m.api.put("/domains/one.example/admins/boss@one.example")
    for name, outside in ("admin", 401), ("olive", 401), ("boss@one.example", 200):
        own = Api(m.api.address, basic(name, PASSWORD))
        for api in own, own.log_in(name, PASSWORD), own.with_token("users:read"):
            assert [request(m.front.api, source, {**api.headers, "X-Forwarded-For": OFFICE})[0] for source in (OFFICE, OUTSIDE)] == [200, outside]
    for name in "admin", "olive":
        assert request(m.front.api, OUTSIDE, basic(name, PASSWORD)) == request(m.front.api, OFFICE, basic(name, "wrong"))
    assert logs_in(m, OUTSIDE, "olive") and request(m.front.http, OUTSIDE, basic("olive", PASSWORD))[0] == 200


def test_the_trace_port(m):
    for source, status in (OFFICE, "100"), (OUTSIDE, "401"):
        with contextlib.closing(Raw(m.first.admin, source=source)) as c:
            c.send(f"POST /trace HTTP/1.1\r\nAuthorization: {m.api.headers['Authorization']}\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n")
            assert c.line().split()[1] == status


def test_the_users_port_confirms_no_privileged_password(m):
    def answers(name, password):
        return [request(m.front.http, OFFICE, {"Content-Type": "application/json"}, body=json.dumps({"name": name, "password": password})),
                *(request(m.front.http, OFFICE, basic(name, password), path) for path in ("/api/v1/login", "/api/v1/users", "/.well-known/jmap", "/dav/"))]
    wrong = answers("fred", "wrong")
    assert {answer[0] for answer in wrong} == {401} and answers("admin", PASSWORD) == answers("frontend", PASSWORD) == wrong
    wait_for(lambda: request(m.front.http, OFFICE, basic("chief", PASSWORD), "/.well-known/jmap")[0] == 200, "an administrator reads their own mail")


def test_a_reload_and_host_names(m):
    """The C library resolves the name 10.2.1 to OUTSIDE without DNS."""
    token = m.api.with_token("users:read")
    for value, is_admitted in ("10.2.1", True), ("10.2.2", False), (None, True), (LISTED, False):
        reload(m.front, privileged_networks=value)
        assert logs_in(m, OUTSIDE, "admin") == (request(m.front.api, OUTSIDE, token.headers)[0] == 200) == is_admitted


def test_the_status_names_a_refused_daemon(lenient):
    def warning():
        return problems(lenient.front).get(("daemon_unlisted", "backenda1"), "")
    assert not logs_in(lenient, "10.3.0.1", "frontend", "backend-imap")
    wait_for(lambda: "the account frontend from 10.3.0.1" in warning(), "the warning")
    reload(lenient.first, privileged_networks=LISTED + " 10.3.0.1")
    wait_for(lambda: not warning(), "its end")


def test_members_replicate_only_from_listed_addresses(network):
    pair = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={**KEYS, "privileged_networks": "10.9.0.1"}, rules=OPEN_BACKENDS)
    for d in pair.members.values():
        d.values.update({key: d.values[key].replace("127.0.0.1", OFFICE) for key in ("sync_listen", "sync_peers")})
    for d in pair.mupdate, *pair.members.values():
        d.start()
    try:
        wait_for(lambda: any(f"backenda from {OFFICE}" in text for d in pair.members.values() for text in problems(d).values()), "the warning")
        for d in pair.members.values():
            wait_for(d.has_started, "its start")
            reload(d, privileged_networks="10.1.1")
        pair.in_sync_master()
    finally:
        pair.stop()
