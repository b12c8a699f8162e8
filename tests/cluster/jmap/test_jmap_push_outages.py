"""Streams and push subscriptions across a failover, a move, and the restart of a frontend."""
import pathlib
import re

import pytest

from http_wire import Http1, head
from jmap import URN, Client, JmapCluster
from jmap_push import EventSource, PushService, WebSocket, state_of
from roost import PASSWORD, reload, scram_line, wait_for
from tools import roost

pytestmark = pytest.mark.sanitized


@pytest.fixture
def service(tmp_path):
    with PushService(tmp_path) as s:
        yield s


@pytest.fixture
def m(service):
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, **service.values).start()
    yield m
    m.stop()


def test_push_continues_after_a_failover_and_a_move(m, service):
    master = wait_for(m.in_sync_master, "both members are in sync")
    user, reader = m.new_user(), m.new_user("backendb")
    user.imap(f"SETACL INBOX {reader.name} lr")
    endpoint = service.endpoint(has_keys=True).subscribe(user, types=["Email"])

    def deliver_and_expect():
        """The subscription is read before any request could remind the master of it."""
        user.deliver()
        pushed = endpoint.change()[user.account]["Email"]
        if pushed != state_of(user, "Email"):
            endpoint.until_current(user)

    with EventSource(user, types="Email") as own, WebSocket(reader) as shared:
        shared.put("WebSocketPushEnable", dataTypes=["Email"])
        shared.echo()
        for outage in (master.kill, lambda: m.admin(f"XFER user/{user.name} backendb")):
            outage()
            deliver_and_expect()
            own.until_current(user)
            shared.until_current(reader, account=user.account)

    endpoint.replies = [(429, {"Retry-After": "600"})]
    deliver_and_expect()
    assert m.members["backendb1"].stop() == 0
    m.members["backendb1"].start()
    assert endpoint.change() == {user.account: {"Email": state_of(user, "Email")}}
    user.close()
    reader.close()


def test_only_a_changed_password_ends_a_subscription(service, tmp_path):
    """RFC 8620 section 7.2. The first user's line has another salt in backendb's users_file."""
    def set_password(name, password):
        replacement = tmp_path / "new"
        replacement.touch(0o600)
        replacement.write_text(re.sub(rf"(?m)^{name}:.*\n", lambda _: scram_line(name, password), own_file.read_text()))
        replacement.replace(own_file)

    def is_listed(user):
        return bool(user.call("PushSubscription/get")["list"])

    m = JmapCluster(rules={"restrict_backends": None}, **service.values, jmap="no")  # the backends have the users' passwords
    own_file, second = tmp_path / "users", m.members["backendb1"]
    own_file.touch(0o600)
    own_file.write_text(pathlib.Path(m.users).read_text())
    set_password("u0", PASSWORD)
    second.values["users_file"] = str(own_file)
    second.write()
    m.start()
    try:
        reload(m.front, jmap="yes")
        moved, imported = m.new_user(), m.new_user()
        wait_for(lambda: moved.session()["capabilities"][URN + "webpush-vapid"], "the key is created without a restart")
        endpoint = service.endpoint().subscribe(moved, types=["Email"])
        m.admin(f"XFER user/{moved.name} backendb")
        moved.deliver()
        endpoint.until_current(moved)
        set_password(moved.name, "another password")
        wait_for(lambda: not is_listed(moved), "the change is noticed")
        moved.deliver()
        wait_for(lambda: re.search(f"backend.push.ended .*id={endpoint.id} .*credentials", second.text()), "it is destroyed")
        assert endpoint.posts.empty()

        endpoint = service.endpoint().subscribe(imported, types=["Email"])
        (tmp_path / "line").write_text(re.search(rf"(?m)^{imported.name}:.*\n", pathlib.Path(m.users).read_text())[0])
        assert "1 imported" in roost("user", "import-logins", tmp_path / "line", "-C", m.config)
        imported.deliver()
        endpoint.until_current(imported)
        assert is_listed(imported)
        moved.close()
        imported.close()
    finally:
        m.stop()


def test_a_frontend_that_stops_ends_its_streams_cleanly(m):
    user = m.new_user()
    other = Client(m.add_frontend(web=True), user.name)
    stranded = m.new_user("backendb")
    wait_for(lambda: Client(other.frontend, stranded.name).account, "the frontend knows the user")
    assert m.members["backendb1"].stop() == 0
    with EventSource(other) as events, WebSocket(other) as ws, Http1(other.frontend.http) as waiting:
        ws.put("WebSocketPushEnable")
        ws.echo()
        waiting.send(head("/jmap/eventsource", "Authorization: " + stranded.authorization))
        administrator = Client(other.frontend, "admin")
        wait_for(lambda: administrator.imap(f'XSESSIONS "LIST" "{stranded.name}"'), "it waits for its first states")
        administrator.close()
        other.frontend.process.terminate()
        assert waiting.response().status in (200, 503)
        last = events.event()
        assert last.data is None and events.event() is None
        assert ws.close_status() == 1001
    other.frontend.process.wait(30)
    assert other.frontend.stop() == 0
    user.deliver()
    with EventSource(user, last_id=last.id) as events:
        events.until_current(user)
    user.close()
