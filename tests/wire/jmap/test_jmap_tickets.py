"""How browsers log in to streams. test_revocation.py covers the end of their access, and a second frontend."""
import contextlib
import json
import time
import urllib.parse

import pytest

import issuer
import scratch
from http_wire import Http1
from jmap import URN, Client, JmapCluster, basic
from jmap_push import EventSource, WebSocket, request_ticket
from mupdate import is_plain
from roost import PASSWORD, http, reload, wait_for
from wrong_clock import Clock, has_faketime

TICKETS = "com:linagora:params:jmap:ws:ticket"
KEY = issuer.Key("ES256", "one")


def browser_session(user):
    return json.loads(user.http("GET", "/jmap/session", fields={"Sec-Fetch-Site": "same-origin"}).body)


def session_ticket(user):
    return browser_session(user)["eventSourceUrl"].partition("&ticket=")[2]


def socket_status(user, query, Authorization=None, **fields):
    with WebSocket(user, query, Authorization=Authorization, **fields) as stream:
        return stream.handshake.status


def events_status(user, ticket, last_id=None):
    with EventSource(user, ticket=ticket, last_id=last_id) as source:
        assert "Basic" not in source.response.getheader("WWW-Authenticate", "")
        return source.response.status


def first_id(user):
    with EventSource(user, ticket=session_ticket(user)) as source:
        return source.event().id


@pytest.mark.smoke
def test_twake_mail_opens_a_websocket(user):
    session = user.session()
    own = session["accounts"][user.account]["accountCapabilities"]
    assert own[URN + "websocket"]["supportsPush"] and own[TICKETS]["generationEndpoint"] == own[URN + "websocket"]["url"].replace("ws", "http", 1) + "/ticket"
    with WebSocket(user, "?ticket=" + request_ticket(user), Authorization=None) as stream:
        stream.put("WebSocketPushEnable", dataTypes=["Email"])
        assert stream.echo(using=list(session["capabilities"]))["@type"] == "Response"
        user.deliver()
        stream.until_current(user)


def test_stormbox_puts_its_credentials_into_the_url(user):
    right, wrong = ("?basic=" + urllib.parse.quote(basic(user.name, password)[6:]) for password in (PASSWORD, "wrong"))
    assert socket_status(user, right) == socket_status(user, "?access_token=" + urllib.parse.quote(f"{user.name}:{PASSWORD}")) == 101
    assert socket_status(user, wrong, user.authorization) == user.http("GET", "/jmap/session" + right, fields={"Authorization": None}).status == 401


def test_a_browser_can_use_the_url_of_its_session_as_it_is(user):
    session = browser_session(user)
    assert session["state"] == user.session()["state"] and "ticket" not in user.session()["eventSourceUrl"]
    with Http1(user.frontend.http) as c, Http1(user.frontend.http) as with_password:
        assert c.get("/" + session["eventSourceUrl"].split("/", 3)[3]).status == 200
        assert with_password.get("/jmap/eventsource?ticket=expired", "Authorization: " + user.authorization).status == 200


def test_a_ticket_opens_only_its_streams(user):
    ticket, last_id = request_ticket(user), first_id(user)
    for method, path in ("GET", "session"), ("POST", "api"), ("POST", "ws/ticket"), ("GET", f"download/{user.account}/{user.upload(b'x')}/x"):
        assert user.http(method, f"/jmap/{path}?ticket={ticket}", fields={"Authorization": None}).status == 401
    for other in session_ticket(user), last_id.partition(".")[2], ticket[:-4], ticket.swapcase(), "", "%00":
        assert socket_status(user, "?ticket=" + other, Last_Event_ID=last_id) == 401
    assert events_status(user, last_id.partition(".")[2]) == 401


@pytest.fixture(scope="module")
def provider():
    server = issuer.Server(scratch.directory("roost-issuer."))
    server.answers["/keys"] = (200, issuer.jwks(KEY))
    yield server
    server.stop()


@pytest.fixture(scope="module")
def m(provider):
    cluster = JmapCluster({"backenda": ["backenda1"]}, log_level="debug", oauth_issuer=issuer.ISSUER, oauth_audience=issuer.AUDIENCE,
                          oauth_jwks_url=provider.url + "/keys", oauth_introspection_url=provider.url + "/introspect", oauth_ca_file=provider.ca,
                          trusted_proxies="127.0.0.1").start()
    yield cluster
    cluster.stop()


def test_other_origins_and_the_log(m):
    with contextlib.closing(m.new_user()) as user:
        ticket, page = request_ticket(user), "https://webmail.example.org"
        assert socket_status(user, "?ticket=" + ticket, Origin=page) == 403
        reload(m.front, jmap_cors_origins="*")
        assert socket_status(user, "?ticket=" + ticket, Origin=page) == 101
        assert [socket_status(user, query, user.authorization, Origin=page) for query in ("", "?ticket=", "?basic=%", "?basic=")] == [403, 401, 401, 403]
        wrong = basic(user.name, "mistyped")[6:]
        queries = "?basic=" + wrong, f"?access_token={user.name}:mistyped", "?basic=" + user.authorization[6:]
        assert [socket_status(user, query) for query in queries] == [401, 401, 101]
        wait_for(lambda: m.front.text().count("path=/jmap/ws status=101") >= 2, "the requests are logged")
        assert not [secret for secret in (ticket[:20], wrong, "mistyped", user.authorization[6:]) if secret in m.front.all_logs()]


def test_a_ticket_obeys_privileged_networks(m):
    with contextlib.closing(m.new_user()) as user:
        query = "?ticket=" + request_ticket(user)
        reload(m.front, privileged_networks="192.0.2.1", privileged_accounts=user.name)
        assert [socket_status(user, query, X_Forwarded_For=peer, X_Forwarded_Proto="https") for peer in ("192.0.2.1", "192.0.2.2")] == [101, 401]


@pytest.mark.optimized
@pytest.mark.real_time
@pytest.mark.skipif(not has_faketime() or not is_plain(), reason="it needs libfaketime, which does not work with a sanitizer")
def test_tickets_expire_and_an_event_source_still_resumes(m, provider):
    late = m.add_frontend(m.values, web=True)
    late.stop()
    clock = Clock(late)
    late.start()
    wait_for(lambda: http(f"127.0.0.1:{late.admin}", "/readyz")[0] == 200, "the frontend serves")
    with contextlib.closing(m.new_user()) as user:
        there = Client(late, user.name)
        requested, in_session, last_id = request_ticket(user), session_ticket(user), first_id(user)
        claims = issuer.claims(user.name, exp=int(time.time()) + 3600)
        provider.answers["/introspect"] = (200, json.dumps({"active": True, **claims}))
        of_tokens = [first_id(Client(m.front, user.name, "Bearer " + token)) for token in 2 * [issuer.token(KEY, claims), "opaque"]]  # then from the caches
        assert {events_status(there, "expired", id) for id in of_tokens} == {200}
        for seconds, expected in (0, [200, 200, 200]), (-300, [401, 200, 200]), (90, [401, 200, 200]), (80_000, [401, 401, 200]):
            clock.set(seconds)
            wait_for(lambda: [events_status(there, *ticket) for ticket in ([requested], [in_session], [in_session, last_id])] == expected, f"{seconds} s later")
        assert {events_status(there, "expired", id) for id in of_tokens} == {401}
        user.deliver()
        with EventSource(there, ticket=in_session, last_id=last_id) as source:
            newest_id = source.event().id
            source.until_current(user)
        assert events_status(there, in_session, newest_id) == 200
        clock.set(90_000)
        wait_for(lambda: events_status(there, in_session, newest_id) == 401, "a day has passed since the login")
