"""Downloads across outages, and push services that refuse messages."""
import base64
import contextlib
import json
import random

import pytest

from http_wire import Http2
from jmap import JmapCluster, message
from jmap_push import PushService, from_base64url
from roost import metric, reload, wait_for
from watched import get

pytestmark = pytest.mark.sanitized

PIECE = 1 << 20


@pytest.fixture(scope="module")
def m():
    m = JmapCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, defaultdomain="example.net").start()
    yield m
    m.stop()


def test_a_download_holds_one_piece_and_follows_a_failover_and_a_move(m):
    master, data = wait_for(m.in_sync_master, "both members are in sync"), random.Random(1).randbytes(2 * PIECE + 100_000)
    with contextlib.closing(m.new_user()) as user, Http2(m.front.http) as c:
        email = user.append(message(body=base64.encodebytes(data).decode().replace("\n", "\r\n"), Content_Transfer_Encoding="base64", Content_Type="application/pdf"))
        blob = user.call("Email/get", ids=[email], properties=["attachments"])["list"][0]["attachments"][0]["blobId"]
        stream = c.request(f"/jmap/download/{user.account}/{blob}/name", ("authorization", user.authorization))
        c.until(lambda: stream in c.fields)
        wait_for(lambda: (metric(m.front, "roost_frontend_inflight_octets"), metric(master, "roost_inflight_octets")) == (PIECE, 0), "one piece is held")
        master.kill()
        c.until(lambda: len(c.bodies[stream]) > PIECE)
        m.admin(f"XFER user/{user.name} backendb")
        assert c.response(stream).body == data


def test_push_has_a_default_contact_and_reports_refusals(m, tmp_path):
    def verify(user, status):
        endpoint = service.endpoint()
        endpoint.replies = [(status, {})]
        endpoint.create(user)
        endpoint.message()
        return endpoint.last.fields["Authorization"]

    def contact_of(token):
        return json.loads(from_base64url(token.split(".")[1]))["sub"]

    def severities():
        return [p["severity"] for p in json.loads(get(m.front, "/health.json")[1])["problems"] if p["kind"] == "push_refused" and service.origin in p["text"]]
    backend = m.members["backendb1"]
    with PushService(tmp_path) as service, contextlib.closing(m.new_user("backendb")) as ann, contextlib.closing(m.new_user("backendb")) as bob:
        reload(backend, **{**service.values, "jmap_push_contact": None})
        token, = {verify(ann, 403) for _ in range(3)}
        assert contact_of(token) == "mailto:postmaster@example.net"
        wait_for(lambda: severities() == ["notice"], "one user's failures are shown")
        verify(bob, 403)
        wait_for(lambda: severities() == ["warning"], "the failures of two users are a warning")
        reload(backend, jmap_push_contact="mailto:help@example.org")
        assert contact_of(verify(ann, 201)) == "mailto:help@example.org"
        wait_for(lambda: severities() == [], "a success ends the problem")
        assert backend.stop() == 0
        backend.start()
