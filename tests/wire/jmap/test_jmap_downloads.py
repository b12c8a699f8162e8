"""Ranges of downloads, and downloads of several pieces."""
import base64
import binascii
import json
import random
import socket

import h2.errors
import h2.settings
import pytest

from http_wire import Http1, Http2, head
from jmap import message

pytestmark = pytest.mark.threads

PIECE = 1 << 20
DATA = random.Random(1).randbytes(2 * PIECE + 12345)
TEXT = b"".join(b"%d \xe4 = some text, which ends with a space \r\n" % n for n in range(30_000))


def path_of(user, blob):
    return f"/jmap/download/{user.account}/{blob}/name"


def get(user, blob, method="GET", **fields):
    return user.http(method, path_of(user, blob), fields={name.replace("_", "-"): value for name, value in fields.items()})


def with_attachment(encoding, body, type="application/pdf"):
    return message(body=f"--{len(body)}\r\nContent-Type: {type}\r\nX-Padding: {'x' * 5000}\r\nContent-Transfer-Encoding: {encoding}\r\n\r\n"
                   f"{body.decode()}\r\n--{len(body)}--", Content_Type=f"multipart/mixed; boundary={len(body)}")


def in_base64(data):
    return base64.encodebytes(data).replace(b"\n", b"\r\n")


def attachment_of(user, email):
    return user.call("Email/get", ids=[email], properties=["attachments"])["list"][0]["attachments"][0]["blobId"]


def check_ranges(user, blob, data):
    assert get(user, blob, Range="bytes=-10").body == data[-10:] and user.download(blob) == data
    assert get(user, blob, "HEAD").fields["content-length"] == str(len(data)) and get(user, blob, Range=f"bytes={len(data)}-").status == 416
    for first, last in (0, 0), (PIECE - 1, PIECE), (200_001, 200_001 + PIECE):
        assert get(user, blob, Range=f"bytes={first}-{last}").body == data[first:last + 1]


@pytest.mark.smoke
def test_ranges_and_conditions(user):
    """RFC 9110 sections 13 and 14."""
    data = b"0123456789"
    blob = user.upload(data)
    for value, first, last in ("2-4", 2, 4), ("7-", 7, 9), ("-3", 7, 9), ("-30", 0, 9), (f"9-{2 ** 64 - 1}", 9, 9):
        r = get(user, blob, Range="bytes=" + value)
        assert (r.status, r.fields["content-range"], r.body) == (206, f"bytes {first}-{last}/10", data[first:last + 1])
    for value in "10-", "-0", f"{2 ** 63}-":
        r = get(user, blob, Range="bytes=" + value)
        assert (r.status, r.fields["content-range"], r.fields["cache-control"]) == (416, "bytes */10", "no-store")
    for value in "bytes=4-2", "bytes=0-1,3-4", "bytes=-", "bytes=3", "lines=1-2":
        assert get(user, blob, Range=value)[::2] == (200, data)
    r = get(user, blob, "HEAD", Range="bytes=1-2")
    etag = r.fields["etag"]
    assert (r.status, r.fields["content-length"], r.fields["accept-ranges"]) == (200, "10", "bytes")
    assert [get(user, blob, Range="bytes=8-", If_Range=tag).body for tag in (etag, "W/" + etag, '"other"')] == [b"89", data, data]
    assert [get(user, blob, If_None_Match=tags).status for tags in ('"other", ' + etag, '"other"')] == [304, 200]
    assert get(user, "Bnone", If_None_Match="*").status == 404


@pytest.mark.parametrize("encoding", ["base64", "quoted-printable", "7bit"])
def test_a_large_part(user, encoding):
    body, data = {"base64": (in_base64(DATA), DATA), "quoted-printable": (binascii.b2a_qp(TEXT), TEXT), "7bit": [in_base64(TEXT)] * 2}[encoding]
    email = user.append(with_attachment(encoding, body))
    blob = attachment_of(user, email)
    check_ranges(user, blob, data)
    assert get(user, blob.replace("_", "0_", 1)).status == 404
    user.call("Email/set", destroy=[email])
    assert get(user, blob, "HEAD").status == get(user, blob, Range="bytes=-1").status == 404


def test_a_part_of_an_encoded_message(user):
    outer = attachment_of(user, user.append(with_attachment("base64", in_base64(with_attachment("base64", in_base64(TEXT))))))
    check_ranges(user, user.call("Email/parse", blobIds=[outer], properties=["attachments"])["parsed"][outer]["attachments"][0]["blobId"], TEXT)


def test_pipelined_downloads_of_a_client_that_has_ended_its_direction(user):
    with Http1(user.frontend.http) as c:
        c.send(2 * head(path_of(user, user.upload(DATA)), "Authorization: " + user.authorization))
        c.s.shutdown(socket.SHUT_WR)
        assert c.response().body == c.response().body == DATA and c.is_closed()


def test_a_download_breaks_off_when_its_email_is_destroyed(user):
    email = user.append(with_attachment("base64", in_base64(DATA)))
    with Http2(user.frontend.http) as c:
        stream = c.request(path_of(user, "B" + email), ("authorization", user.authorization))
        c.until(lambda: stream in c.fields)
        user.call("Email/set", destroy=[email])
        c.until(lambda: stream in c.resets)
        assert c.resets[stream] == h2.errors.ErrorCodes.INTERNAL_ERROR and stream not in c.ended
        assert json.loads(c.response(c.request("/jmap/session", ("authorization", user.authorization))).body)


def test_many_downloads_of_one_http2_connection_take_turns(user):
    """A page of photos must not run into the limit of 32 downloads."""
    path = path_of(user, user.upload(DATA))
    with Http2(user.frontend.http, settings={h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 0}) as c:
        streams = [c.request(path, ("authorization", user.authorization)) for _ in range(48)]
        c.until(lambda: len(c.fields) >= 16)
        for _ in range(8):
            assert user.http("HEAD", path).status == 200
        for stream in streams:
            c.until(lambda: stream in c.fields)
            assert c.fields[stream][":status"] == "200"
            c.h2.reset_stream(stream)
