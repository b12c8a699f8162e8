"""Which responses of JMAP and DAV are compressed."""
import gzip
import json
import random
import urllib.parse

import pytest

from dav import document, event, require_calendars
from http_wire import Http2
from jmap import CORE
from roost import reload

pytestmark = pytest.mark.threads


def echo_request(size):
    return json.dumps({"using": [CORE], "methodCalls": [["Core/echo", {"text": random.Random(1).randbytes(size // 2).hex()}, "0"]]})


def echo(user, size, codings="gzip", **fields):
    return user.http("POST", "/jmap/api", echo_request(size), {"Content-Type": "application/json", "Accept-Encoding": codings, **fields})


def is_compressed(response):
    return response.fields.get("content-encoding") == "gzip"


@pytest.mark.parametrize("size", [2000, 100_000, 1_500_000])
def test_jmap(user, size):
    plain, packed = echo(user, size, "identity"), echo(user, size)
    assert is_compressed(packed) and gzip.decompress(packed.body) == plain.body and len(packed.body) < size * 0.7
    assert plain.fields["vary"] == packed.fields["vary"] == "Accept-Encoding" and packed.fields["content-type"] == "application/json"


@pytest.mark.smoke
def test_http2(user):
    body = echo_request(60_000).encode()
    with Http2(user.frontend.http) as c:
        stream = c.request("/jmap/api", ("authorization", user.authorization), ("content-type", "application/json"), ("accept-encoding", "gzip"),
                           method="POST", end=False)
        for at in range(0, len(body), 16_000):
            c.h2.send_data(stream, body[at:at + 16_000])
        c.h2.end_stream(stream)
        assert json.loads(gzip.decompress(c.response(stream).body))["methodResponses"] == json.loads(body)["methodCalls"]


def test_negotiation(user):
    assert all(is_compressed(echo(user, 2000, codings)) for codings in ("br, GZIP ; q=0.01", "*", "*;q=0, gzip"))
    assert not any(is_compressed(echo(user, 2000, codings)) for codings in ("br", "gzip;q=0", "*, gzip; q=0.0", "", ",;"))
    assert not is_compressed(echo(user, 10)) and not is_compressed(echo(user, 2000, **{"Sec-Fetch-Mode": "no-cors"}))
    assert not is_compressed(user.http("GET", "/jmap/session", fields={"Accept-Encoding": "gzip"}))
    reload(user.frontend, http_compression="no")
    r = echo(user, 2000)
    reload(user.frontend, http_compression=None)
    assert not is_compressed(r)


def test_dav(ann):
    def properties(more=""):
        return ann.request("PROPFIND", ann.calendar, document("D:propfind", f"<D:prop><C:calendar-description/>{more}</D:prop>"), depth="0", accept_encoding="gzip")
    require_calendars()
    resource = ann.add(event(description="x" * 2000))
    assert ann.get(resource, accept_encoding="gzip").etag == ann.get(resource).etag
    ann.proppatch(ann.calendar, f"<C:calendar-description>{'x' * 1000}</C:calendar-description>")
    ann.request("POST", ann.calendar, document("CS:publish-calendar"))
    assert is_compressed(properties()) and not is_compressed(properties("<CS:publish-url/>"))
    for path in ann.calendar, urllib.parse.urlsplit(ann.propfind(ann.calendar, "CS:publish-url").only.hrefs("CS:publish-url")[0]).path:
        plain, packed = ann.get(path), ann.get(path, accept_encoding="gzip")
        assert gzip.decompress(packed.body) == plain.body and packed.etag == "W/" + plain.etag
        cached = ann.get(path, accept_encoding="gzip", if_none_match=packed.etag)
        assert (cached.status, cached.etag, cached.fields["vary"]) == (304, packed.etag, "Accept-Encoding")
        assert ann.get(path, if_match=packed.etag).status == 200
