"""Push over EventSource and WebSocket."""
import contextlib
import json

import h2.settings
import pytest

from http_wire import Http1, Http2
from jmap import URN, USING
from jmap_push import CLOSE, PING, PONG, TEXT, EventSource, WebSocket, state_of
from roost import reload, wait_for
from tools import roost

PATH = "/jmap/eventsource?types=Email&closeafter=no&ping=0"


def test_a_state_event_has_the_types_that_changed(user):
    """RFC 8620 sections 7.1 and 7.3."""
    with EventSource(user) as every, EventSource(user, types="Thread%2CUnknown") as some:
        assert every.response.getheader("Content-Type") == "text/event-stream"
        user.deliver()
        changed = every.change()
        assert list(changed) == [user.account] and "EmailDelivery" in changed[user.account]
        assert changed[user.account]["Email"] == state_of(user, "Email")
        assert some.change() == {user.account: {"Thread": state_of(user, "Thread")}}
        user.imap("SELECT INBOX")
        user.imap(r"STORE 1 +FLAGS (\Flagged)")
        assert every.change() == {user.account: {"Email": state_of(user, "Email")}}


@pytest.mark.parametrize("command", ["CREATE New", "RENAME Old Other", "DELETE Old", "SUBSCRIBE Old", "SETACL Old {} lr"])
def test_changes_of_mailboxes_are_pushed(user, new_user, command):
    user.imap("CREATE Old")
    with EventSource(user, types="Mailbox") as events:
        user.imap(command.format(new_user().name))
        events.until_current(user, "Mailbox")


def test_new_mailboxes_and_the_registry_are_watched(user, new_user):
    with EventSource(user) as events:
        user.imap("CREATE New/Deep")
        events.until_current(user, "Mailbox")
        user.append(mailbox="New/Deep")
        events.until_current(user)
        before = state_of(user, "ShareNotification")
        owner = new_user("backendb")
        share = {"update": {owner.mailbox_id(): {"shareWith": {user.account: {"mayReadItems": True}}}}}
        assert owner.responses(("Mailbox/set", share), using=[*USING, URN + "mail:share"])[0][1]["updated"]
        wait_for(lambda: state_of(user, "ShareNotification") != before, "the notification is stored")
        events.until_current(user, "ShareNotification")


def test_the_other_types_are_pushed(jmap_cluster, user):
    """RFC 8621 section 1.5, RFC 9425 section 6."""
    jmap_cluster.admin(f"SETQUOTA user/{user.name} (STORAGE 1000)")
    script = user.upload(b"keep;")
    with EventSource(user) as events:
        user.deliver()
        events.until_current(user, "Quota")
        assert user.call("VacationResponse/set", update={"singleton": {"subject": "Away"}})["updated"]
        events.until_current(user, "VacationResponse")
        assert user.call("SieveScript/set", create={"s": {"name": "s", "blobId": script}})["created"]
        events.until_current(user, "SieveScript")
        assert user.call("Identity/set", update={user.call("Identity/get")["list"][0]["id"]: {"name": "Ann"}})["updated"]
        events.until_current(user, "Identity")


def test_a_shared_account_follows_the_rights(user, new_user):
    """RFC 8620 section 7.1: each account to which the user has access."""
    owner = new_user("backendb")
    with EventSource(user, types="Email") as events:
        owner.imap(f"SETACL INBOX {user.name} lr")
        assert list(events.change()) == [owner.account]
        owner.deliver()
        events.until_current(user, account=owner.account)
        owner.imap(f"DELETEACL INBOX {user.name}")
        wait_for(lambda: owner.account not in user.session()["accounts"], "the account is gone")
        owner.deliver()
        user.deliver()
        assert events.change() == {user.account: {"Email": state_of(user, "Email")}}


def test_closeafter_and_the_last_event_id(user):
    """RFC 8620 section 7.3."""
    with EventSource(user, closeafter="state") as events:
        user.deliver()
        first = events.event()
        assert events.event() is None
        events.connection.request("GET", "/jmap/session", headers={"Authorization": user.authorization})
        assert events.connection.getresponse().status == 200
    user.imap("SELECT INBOX")
    user.imap(r"STORE 1 +FLAGS (\Flagged)")
    with EventSource(user, last_id=first.id) as events, EventSource(user, last_id="unknown") as lost:
        assert events.change() == {user.account: {"Email": state_of(user, "Email")}}
        assert {"Email", "Thread"} < set(lost.change()[user.account])


def test_a_ping_has_its_interval_and_no_id(user):
    """RFC 8620 section 7.3. With an interval of 0 there is none."""
    with EventSource(user, ping=0) as silent, EventSource(user, ping=1) as events:
        assert events.event() == ("ping", {"interval": 1}, None)
        user.deliver()
        assert silent.event().name == "state"


def test_bad_requests_for_events(user):
    for query in ("closeafter=never", "ping=-1", "ping=1.5", "types=a,,b", "types=a%20b", "types=%zz", "types=" + "a," * 65):
        assert user.http("GET", "/jmap/eventsource?" + query).status == 400, query
    assert user.http("GET", PATH, fields={"Authorization": None}).status == 401
    assert user.http("HEAD", PATH).status == 405


def test_events_over_http_1_0(user):
    with Http1(user.frontend.http) as c:
        c.send(f"GET /jmap/eventsource?closeafter=state HTTP/1.0\r\nAuthorization: {user.authorization}\r\n\r\n")
        assert "transfer-encoding" not in c.response().fields
        user.deliver()
        assert c.f.read().startswith(b"event: state\ndata: {")


def test_events_over_http2_do_not_hold_up_other_requests(user):
    with Http2(user.frontend.http) as c:
        streams = [c.request(PATH.replace("=no", "=state") if i == 0 else PATH, ("authorization", user.authorization)) for i in range(10)]
        c.until(lambda: all(s in c.fields for s in streams))
        c.h2.reset_stream(streams.pop())
        assert c.response(c.request()).status == 200
        user.deliver()
        c.until(lambda: streams[0] in c.ended and all(c.bodies[s].endswith(b"\n\n") for s in streams))
        assert all(state_of(user, "Email").encode() in c.bodies[s] for s in streams) and not c.ended & set(streams[1:])


def test_a_client_that_reads_nothing_loses_its_stream(user):
    reload(user.frontend, http_idle_timeout_s=1)
    try:
        with (EventSource(user) as idle, WebSocket(user) as ws,
              Http2(user.frontend.http, settings={h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 0}) as c):
            stream = c.request(PATH, ("authorization", user.authorization))
            c.until(lambda: stream in c.fields)
            user.deliver()
            idle.change()
            with pytest.raises(ConnectionError):
                for _ in range(1000):
                    ws.put("Request", using=USING, methodCalls=[["Core/echo", {"text": "x" * 100000}, "0"]])
            assert c.end() == 0
            user.deliver()
            assert idle.change()
    finally:
        reload(user.frontend, http_idle_timeout_s=None)


def test_the_streams_of_a_user_are_limited(user):
    with contextlib.ExitStack() as stack:
        assert all(stack.enter_context(EventSource(user)).response.status == 200 for _ in range(32))
        with WebSocket(user) as ws:
            assert ws.handshake.status == 429 and b"jmap_max_streams" in ws.handshake.body

    def is_accepted():
        with EventSource(user) as events:
            return events.response.status == 200
    wait_for(is_accepted, "the streams no longer count")


@pytest.mark.parametrize("command", ["disable", "rename", "delete"])
def test_streams_end_with_their_user(jmap_cluster, user, command):
    with EventSource(user) as events, WebSocket(user) as ws:
        roost("user", command, user.name, *([user.name + "x"] if command == "rename" else []), "-C", jmap_cluster.config)
        assert ws.close_status() == 1008
        events.response.read()


# ---- WebSocket ----


def test_the_handshake(user):
    """RFC 8887 sections 3 and 4.1, RFC 6455 section 4.2."""
    assert user.session()["capabilities"][URN + "websocket"] == {"url": f"ws://127.0.0.1:{user.frontend.http}/jmap/ws", "supportsPush": True}
    with WebSocket(user, Origin="https://mail.test") as ws:
        assert ws.handshake.status == 101
        assert ws.handshake.fields.items() >= {"upgrade": "websocket", "connection": "Upgrade", "sec-websocket-protocol": "jmap",
                                               "sec-websocket-accept": "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="}.items()
    for name, value, status in [("Authorization", None, 401), ("Origin", "https://other.example", 403), ("Upgrade", None, 400),
                                ("Sec_WebSocket_Version", "8", 400), ("Sec_WebSocket_Key", "c2hvcnQ=", 400), ("Sec_WebSocket_Protocol", "chat", 400)]:
        with WebSocket(user, **{name: value}) as ws:
            assert ws.handshake.status == status, name


def test_requests_and_control_frames(user):
    """RFC 8887 sections 4.3 to 4.3.3."""
    large = {"text": "é" * 100000}
    text = json.dumps({"@type": "Request", "id": "a", "using": USING, "methodCalls": [["Core/echo", large, "0"]]}, ensure_ascii=False).encode()
    with WebSocket(user) as ws:
        ws.send_frame(TEXT, text[:1001], is_final=False)
        ws.send_frame(PING, b"there?")
        assert ws.frame() == (PONG, b"there?")
        ws.send_frame(0, text[1001:])
        ws.put("Request", using=USING, methodCalls=[["Email/get", {"accountId": user.account, "ids": []}, "0"]])
        assert ws.message() == {"@type": "Response", "requestId": "a", "methodResponses": [["Core/echo", large, "0"]], "sessionState": user.session()["state"]}
        second = ws.message()
        assert "requestId" not in second and second["methodResponses"][0][0] == "Email/get"
        ws.send_frame(CLOSE, (4000).to_bytes(2, "big"))
        assert ws.close_status() == 4000


def test_request_errors(user):
    """RFC 8887 section 4.3.4."""
    def summary(m):
        assert (m["@type"], m["status"]) == ("RequestError", 400)
        return m["type"].removeprefix(URN + "error:"), m["requestId"]
    with WebSocket(user) as ws:
        for text in (b"", b"{", b'{"a":1,"a":2}'):
            ws.send_frame(TEXT, text)
            assert summary(ws.message()) == ("notJSON", None)
        for type, members in [("Other", {}), ("Request", {}), ("WebSocketPushEnable", {"dataTypes": "Email"}), ("WebSocketPushEnable", {"pushState": 1})]:
            ws.put(type, id="b", **members)
            assert summary(ws.message()) == ("notRequest", "b")
        assert summary(ws.echo(id=5)) == ("notRequest", None)
        assert summary(ws.echo(id="c", using=["urn:other"])) == ("unknownCapability", "c")
        assert ws.echo(methodCalls=[["Core/echo", {}, "0"]] * 65)["limit"] == "maxCallsInRequest"
        ws.send_frame(TEXT, b"[" + b"0," * 400000 + b"0]")
        assert ws.message()["type"] == URN + "error:limit"
        ws.send_frame(TEXT, size=10000001)
        assert ws.message()["limit"] == "maxSizeRequest" and ws.close_status() == 1009
    with WebSocket(user) as ws:
        ws.send_frame(2, b"binary")
        assert ws.close_status() == 1003


def test_a_client_leaves_while_its_message_is_parsed(user):
    with WebSocket(user) as ws:
        ws.put("Request", using=USING, methodCalls=[], padding=[0] * 100_000)
    with WebSocket(user) as ws:
        assert ws.echo(id="a", padding=[0] * 100_000)["requestId"] == "a"


def test_push_over_websocket(user):
    """RFC 8887 section 4.3.5."""
    with WebSocket(user) as ws, EventSource(user) as witness:
        ws.put("WebSocketPushEnable", dataTypes=["Email"])
        assert ws.echo()["@type"] == "Response"
        user.deliver()
        assert ws.change() == {user.account: {"Email": state_of(user, "Email")}}
        ws.put("WebSocketPushDisable")
        ws.echo()
        user.deliver()
        witness.until_current(user)
        assert ws.echo()["@type"] == "Response"
        ws.put("WebSocketPushEnable", dataTypes=["Email"], pushState=ws.last["pushState"])
        assert ws.change() == {user.account: {"Email": state_of(user, "Email")}}
