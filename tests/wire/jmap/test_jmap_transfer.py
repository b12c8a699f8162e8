"""Uploads and downloads (RFC 8620 sections 6.1 and 6.2)."""
import contextlib
import json
import random

from http_wire import Http1, Http2, head
from jmap import URN, basic
from roost import wait_for

MAX_UPLOAD = 4 << 20


def start_upload(user, *fields, authorization=None):
    c = Http1(user.frontend.http)
    c.send(head(f"/jmap/upload/{user.account}", "Authorization: " + (authorization or user.authorization), *fields, method="POST"))
    return c


def limit_of(response):
    problem = json.loads(response.body)
    assert problem["type"] == URN + "error:limit"
    return response.status, problem["limit"]


def test_round_trip(user):
    for data in b"", bytes(range(256)), random.randbytes(MAX_UPLOAD):
        r = user.try_upload(data, "image/png")
        blob = json.loads(r.body)
        assert (r.status, r.fields["content-type"]) == (200, "application/json")
        assert blob == {"accountId": user.account, "blobId": blob["blobId"], "type": "image/png", "size": len(data)}
        assert user.download(blob["blobId"]) == data


def test_a_download_is_an_inert_attachment(user):
    blob = user.upload(b"<script>")
    r = user.try_download(blob, "text/html; charset=utf-8", '../Grüße "x"\r\n\u202e.html')
    assert r.fields["content-type"] == "text/html; charset=utf-8" and r.fields["x-content-type-options"] == "nosniff"
    assert r.fields["content-disposition"] == "attachment; filename=\".._Gr__e _x____.html\"; filename*=UTF-8''.._Gr%C3%BC%C3%9Fe%20%22x%22___.html"
    assert r.fields["content-security-policy"].startswith("sandbox") and r.fields["cache-control"].startswith("private, immutable")
    for type in "html", "text/html\r\nSet-Cookie: a=b", "text/plain; a=\r\nb", "text/\0", "a/" + "b" * 300:
        assert user.try_download(blob, type).status == 400
    r = user.http("HEAD", f"/jmap/download/{user.account}/{blob}/")
    assert (r.status, r.fields["content-length"], r.fields["content-type"]) == (200, "8", "application/octet-stream")


def test_unknown_blobs_and_accounts(user, new_user):
    other = new_user("backendb")
    blob = other.upload(b"private")
    for r in (user.try_download(blob), user.try_download(blob, account=other.account), user.try_download("a b"), user.try_download("none"),
              user.try_upload(b"x", account=other.account), user.try_upload(b"x", account="%ff"), user.try_upload(b"x", account=user.account + "/x")):
        assert (r.status, r.fields["content-type"]) == (404, "application/problem+json")


def test_a_large_body_is_read_only_after_the_login(user):
    with start_upload(user, "Content-Length: 100000", "Expect: 100-continue", authorization=basic(user.name, "wrong")) as c:
        assert c.response().status == 401 and c.is_closed()
    with start_upload(user, "Content-Length: 100000", "Expect: 100-continue") as c:
        assert c.response().status == 100
        c.send(b"x" * 100_000)
        assert c.response().status == 200 and c.get("/jmap/session", "Authorization: " + user.authorization).status == 200


def test_size_limit(user):
    with start_upload(user, f"Content-Length: {MAX_UPLOAD + 1}") as c:
        assert limit_of(c.response()) == (413, "maxSizeUpload")
    with start_upload(user, "Transfer-Encoding: chunked") as c:
        c.send(f"1\r\nx\r\n{MAX_UPLOAD:x}\r\n")
        assert limit_of(c.response()) == (413, "maxSizeUpload")


def test_concurrency_limit(user, new_user):
    with contextlib.ExitStack() as stack:
        for _ in range(16):
            assert stack.enter_context(start_upload(user, "Content-Length: 100000", "Expect: 100-continue")).response().status == 100
        assert limit_of(user.try_upload(b"x")) == (429, "maxConcurrentUpload")
        assert new_user().upload(b"x")
    wait_for(lambda: user.try_upload(b"x").status == 200, "the abandoned uploads no longer count")


def test_http2(user):
    def begin(*fields):
        return c.request(f"/jmap/upload/{user.account}", ("authorization", user.authorization), *fields, method="POST", end=False)
    data = random.randbytes(1_200_000)  # more than http_max_body
    with Http2(user.frontend.http) as c:
        large, small = begin(), begin()
        c.h2.send_data(small, b"small", end_stream=True)
        for at in range(0, len(data), 16_000):
            c.until(lambda: c.h2.local_flow_control_window(large) >= 16_000)
            c.h2.send_data(large, data[at:at + 16_000])
        c.h2.end_stream(large)
        assert [user.download(json.loads(c.response(stream).body)["blobId"]) for stream in (large, small)] == [data, b"small"]
        assert limit_of(c.response(begin(("content-length", str(MAX_UPLOAD + 1))))) == (413, "maxSizeUpload")


def test_only_a_user_gets_a_large_http2_window(user):
    with Http2(user.frontend.http) as c:
        anonymous = c.request("/autodiscover/autodiscover.xml", method="POST", end=False)
        upload = c.request(f"/jmap/upload/{user.account}", ("authorization", user.authorization), method="POST", end=False)
        c.until(lambda: c.h2.local_flow_control_window(upload) >= MAX_UPLOAD)
        assert c.h2.local_flow_control_window(anonymous) == 65535
