"""Email/get and Email/parse: RFC 8621 sections 4.1, 4.2 and 4.9."""
import base64
import re
import threading

import pytest

from jmap import message
from roost import Raw

pytestmark = pytest.mark.smoke

CONTENT = ("messageId inReplyTo references sender from to cc bcc replyTo subject sentAt hasAttachment preview bodyValues textBody htmlBody "
           "attachments").split()
METADATA = "id blobId threadId mailboxIds keywords size receivedAt".split()


@pytest.fixture(scope="module")
def reader(jmap_cluster):
    """One user for the tests that need no account of their own."""
    client = jmap_cluster.new_user()
    yield client
    client.close()


def get(user, email_id, *properties, **arguments):
    (found,) = user.call("Email/get", ids=[email_id], properties=properties or None, **arguments)["list"]
    return found


def parse(user, text, *properties, **arguments):
    blob = user.upload(text)
    return user.call("Email/parse", blobIds=[blob], properties=properties or None, **arguments)["parsed"][blob]


def leaf(type, body="x", *fields):
    return "".join(f"{field}\r\n" for field in (f"Content-Type: {type}", *fields)) + f"\r\n{body}"


def multipart(subtype, *parts):
    boundary = f"b{sum(map(len, parts))}x"
    return leaf(f"multipart/{subtype}; boundary={boundary}", "".join(f"--{boundary}\r\n{part}\r\n" for part in parts) + f"--{boundary}--\r\n")


def address(email, name=None):
    return {"name": name, "email": email}


FORMS = [
    ("Raw", b" a\r\n\tb \xff\0c \xc3\xa4", " a\r\n\tb \ufffdc \xe4"),
    ("Raw", b"", ""),
    ("Raw", b"\xef\xbf\xbf", "\ufffd"),
    ("Text", b"   a\r\n b\t ", "a b\t "),
    ("Text", b" =?utf-8?q?a_b?= \r\n =?UTF-8?B?w6Q=?= c =?iso-8859-1*de?Q?=F6?=", "a b\xe4 c \xf6"),
    ("Text", b" =?utf-8?q?=C3?= =?utf-8?q?=A4?=", "\xe4"),
    ("Text", b" =?utf-8?q?a=00=07=0D=0A=C2=85b?=", "ab"),
    ("Text", b" x=?utf-8?q?a?= =?utf-8?q?a?=x =?utf-8?q?a b?= =?utf-8?x?a?=", "x=?utf-8?q?a?= =?utf-8?q?a?=x =?utf-8?q?a b?= =?utf-8?x?a?="),
    ("Text", b" =?no-such?q?a?= =?= =??=", "=?no-such?q?a?= =?= =??="),
    ("Text", b" a\xcc\x88 =?utf-8?q?o=CC=88?= \xfc", "\xe4 \xf6 \xfc"),
    ("Text", (" a" + "\u0301\u0323" * 16).encode(), "a" + "\u0301\u0323" * 16),  # sorting many marks would take too long
    ("Addresses", b' "  Ann \\"A\\"\r\n B " <ann@a.org>, Team: b@b.org (Bob), =?utf-8?q?Zoe=CC=88?= <z@z.org>;',
     [address("ann@a.org", 'Ann "A" B'), address("b@b.org", "Bob"), address("z@z.org", "Zo\xeb")]),
    ("Addresses", ' "a b"@c.org, draft, J\xf6rg <j\xf6@\xfc.example>'.encode(), [address('"a b"@c.org'), address("draft"), address("j\xf6@\xfc.example", "J\xf6rg")]),
    ("Addresses", b" ", []),
    ("GroupedAddresses", b" a@a, b@b, =?utf-8?q?T=C3=A4?=: c@c; Nobody:; d@d",
     [{"name": None, "addresses": [address("a@a"), address("b@b")]}, {"name": "T\xe4", "addresses": [address("c@c")]},
      {"name": "Nobody", "addresses": []}, {"name": None, "addresses": [address("d@d")]}]),
    ("MessageIds", b' (c <no@no>) <a@b>\r\n <c(x)@\r\n d>, your "<mail>" <e@f>', ["a@b", "c@d", "e@f"]),
    ("MessageIds", b" a@b <> <c", None),
    ("Date", b" Mon, 23 Nov 2026 12:00:01 -0330 (x)", "2026-11-23T12:00:01-03:30"),
    ("Date", b" 1 Jan 99 00:00 GMT", "1999-01-01T00:00:00Z"),
    ("Date", b" soon", None),
    ("URLs", b" (c) <mailto:a@b?s=(x)>,\r\n <https://a/\r\n b> (d), junk, <https://c>", ["mailto:a@b?s=(x)", "https://a/b"]),
    ("URLs", b" NO (posting not allowed)", None),
]


def test_header_forms(reader):
    """Sections 4.1.2.1 to 4.1.2.7, and the EAI headers of section 4.9."""
    names = [f"header:X-{i}:as{form}" for i, (form, _, _) in enumerate(FORMS)]
    found = parse(reader, b"".join(b"X-%d:%s\r\n" % (i, row[1]) for i, row in enumerate(FORMS)) + b"\r\n", *names)
    assert [found[name] for name in names] == [row[2] for row in FORMS]


def test_header_properties(reader):
    """Section 4.1.3: the last field, or all of them. Sections 4.2 and 4.9: the response spells each name as the request does."""
    email_id = reader.append(b"Subject: one\r\nX-a: 1\r\nSUBJECT: two\r\nx-A:2\r\nTo: a@a\r\nTo: b@b\r\n\r\nX-a: 3\r\n")
    expected = {"subject": "two", "header:sUbJect": " two", "header:Subject:asText:all": ["one", "two"], "cc": None, "header:Cc:all": [],
                "header:To:asAddresses:all": [[address("a@a")], [address("b@b")]]}
    assert get(reader, email_id, *expected, "subject") == {"id": email_id, **expected}
    expected |= {"header:X-A:all": [" 1", "2"], "header:all": None, "header:X-a:asRaw": "2"}
    assert get(reader, email_id, *expected) == {"id": email_id, **expected}
    assert parse(reader, b"Subject: two\r\n\r\n", "header:sUbJect") == {"header:sUbJect": " two"}
    assert get(reader, email_id, "headers")["headers"][:4:3] == [{"name": "Subject", "value": " one"}, {"name": "x-A", "value": "2"}]


def test_invalid_arguments(reader):
    """Section 4.2: a forbidden form is invalidArguments. RFC 8620 section 1.3: the range of an UnsignedInt."""
    names = ("header:From:asDate header:subject:asAddresses header:Received:asDate header:Date:asURLs header:List-Post:asDate header:To:asMessageIds "
             "header: header:a: header:a:all:asText header:a:astext header:a:all:all header:\xe4 partId nothing").split() + ["header:" + "x" * 300, 5]
    cases = [{"properties": [name]} for name in names] + [
        {"bodyProperties": ["subject"]}, {"bodyProperties": ["header:Date:asURLs"]}, {"properties": "id"}, {"properties": ["id"] * 129},
        {"maxBodyValueBytes": -1}, {"maxBodyValueBytes": 2 ** 53}, {"maxBodyValueBytes": "1"}, {"fetchAllBodyValues": 1}, {"unknown": 1}]
    for method, ids in ("Email/get", "ids"), ("Email/parse", "blobIds"):
        responses = reader.responses(*((method, {ids: [], **case}) for case in cases))
        assert [r[1].get("type") for r in responses] == ["invalidArguments"] * len(cases)
    assert reader.error("Email/parse") == "invalidArguments"
    assert reader.error("Email/get", ids=[f"x{i}" for i in range(4097)]) == "requestTooLarge"


def test_metadata_and_defaults(user, new_user):
    """Sections 4.1.1 and 4.2; RFC 8620 sections 1.2 and 1.4."""
    text = message(Cc="c@c.org", References="<a@a> <b@b>", Message_ID="<m@m>")
    user.imap("CREATE Work")
    deleted = user.append(flags=r"\Deleted")
    email_id = user.append(text, flags=r"\Seen \Flagged $Forwarded Label", date="02-Jan-2026 10:00:00 +0100")
    user.imap("COPY * Work")
    user.imap("COPY * Work")
    foreign = new_user().append()
    result = user.call("Email/get", ids=[foreign, email_id, deleted, email_id])
    (found,) = result["list"]
    assert result["notFound"] == [foreign, deleted] and result["accountId"] == user.account and result["state"]
    assert list(found) == METADATA + CONTENT
    for id in found["id"], found["blobId"], found["threadId"], found["textBody"][0]["blobId"], *found["mailboxIds"], user.upload(b""):
        assert re.fullmatch("[A-Za-z0-9_-]{1,255}", id)
    assert found["mailboxIds"] == {user.mailbox_id(): True, user.mailbox_id("Work"): True}
    assert found["keywords"] == dict.fromkeys(["$seen", "$flagged", "$forwarded", "label"], True)
    assert (found["size"], found["receivedAt"], found["sentAt"]) == (len(text), "2026-01-02T09:00:00Z", "2026-11-23T12:00:00+01:00")
    assert (found["messageId"], found["references"], found["inReplyTo"], found["sender"]) == (["m@m"], ["a@a", "b@b"], None, None)
    assert (found["preview"], found["bodyValues"], found["attachments"]) == ("Some text.", {}, [])
    assert found["textBody"] == found["htmlBody"] == [{
        "partId": "1", "blobId": found["textBody"][0]["blobId"], "size": 12, "name": None, "type": "text/plain", "charset": "us-ascii",
        "disposition": None, "cid": None, "language": None, "location": None}]
    listed = METADATA + CONTENT[:-3]
    assert user.call("Email/get", ids=None, properties=listed)["list"] == [{name: found[name] for name in listed}]


def test_fields_that_are_too_long_for_the_summary(reader):
    recipients = [f"person{i}@example.org" for i in range(600)]
    found = get(reader, reader.append(message(body="\xe4" * 400, To=",\r\n ".join(recipients))), "to", "preview")
    assert [a["email"] for a in found["to"]] == recipients and 0 < len(found["preview"]) <= 256


def test_properties_of_parts(reader):
    """Section 4.1.4."""
    data = bytes(range(256))
    text = multipart(
        "MIXED",
        leaf("Application/PDF (c); name=old", base64.encodebytes(data).decode(), "Content-Transfer-Encoding: base64", "Content-ID: (c) <a@b>",
             "Content-Disposition: ATTACHMENT; filename*0*=utf-8''%C3%A4; filename*1=.pdf", "Content-Language: en, (c) de-CH",
             "Content-Location: https://a/\r\n b"),
        leaf('text/x-a; charset=KOI8-R; name="=?utf-8?q?=C3=B6?=.txt"', "a=3D=\r\nb", "Content-Transfer-Encoding: quoted-printable"),
        multipart("digest", "\r\nSubject: inner\r\n\r\nx"), leaf("image/png", "as=20is", "Content-Transfer-Encoding: x-new"))
    names = "partId blobId size name type charset disposition cid language location subParts headers header:content-id:asMessageIds".split()
    root = get(reader, reader.append(text.encode()), "bodyStructure", bodyProperties=names)["bodyStructure"]
    pdf, other, digest, unknown = root["subParts"]
    (inner,) = digest["subParts"]
    assert [root[name] for name in names[:6]] == [None, None, 0, None, "multipart/mixed", None]
    assert [pdf[name] for name in names[2:11]] == [256, "\xe4.pdf", "application/pdf", None, "attachment", "a@b", ["en", "de-CH"], "https://a/b", None]
    assert len(pdf["headers"]) == 6 and pdf[names[-1]] == ["a@b"]
    assert (other["name"], other["charset"], inner["type"], inner["subParts"]) == ("\xf6.txt", "KOI8-R", "message/rfc822", None)
    leaves = pdf, other, inner, unknown
    assert [reader.download(part["blobId"]) for part in leaves] == [data, b"a=b", b"Subject: inner\r\n\r\nx", b"as=20is"]
    assert [(part["partId"], part["size"]) for part in leaves] == [("1", 256), ("2", 3), ("3", 19), ("4", 7)]


INLINE, ATTACHED = "Content-Disposition: inline", "Content-Disposition: attachment"
PLAIN, HTML, IMAGE = leaf("text/plain"), leaf("text/html"), leaf("image/png")
# The message; the partIds of textBody, htmlBody and attachments; hasAttachment.
STRUCTURES = [
    (HTML, "1", "1", "", False),
    (leaf("application/pdf"), "", "", "1", True),
    (multipart("alternative", PLAIN, HTML), "1", "2", "", False),
    (multipart("alternative", HTML, leaf("text/calendar")), "1", "1", "2", True),
    (multipart("mixed", PLAIN, IMAGE, PLAIN, leaf("text/plain; name=a")), "123", "123", "4", True),
    (multipart("mixed", PLAIN, leaf("text/plain", "x", ATTACHED)), "1", "1", "2", True),
    (multipart("mixed", PLAIN, leaf("application/pdf", "x", INLINE)), "1", "1", "2", True),
    (multipart("related", HTML, leaf("image/png", "x", "Content-ID: <a@b>")), "1", "1", "2", False),
    (multipart("signed", PLAIN, leaf("application/pgp-signature", "x", ATTACHED)), "1", "1", "2", False),
    (multipart("alternative", multipart("mixed", PLAIN, leaf("image/png", "x", INLINE)), HTML), "12", "3", "2", False),
    (multipart("mixed", leaf("message/rfc822", 'Subject: "(\xe4\r\n' + multipart("mixed", PLAIN, IMAGE)), PLAIN), "2", "2", "1", True),
    (multipart("mixed", PLAIN, multipart("mixed", multipart("alternative", multipart("mixed", PLAIN, IMAGE, PLAIN), multipart("related", HTML, IMAGE)),
                                         leaf("image/png", "x", ATTACHED), leaf("application/x-a")), PLAIN), "12349", "159", "3678", True),
]


def test_bodies_and_attachments(reader):
    """Section 4.1.4. The stored structure and the message agree on hasAttachment."""
    lists = "textBody", "htmlBody", "attachments"
    ids = [reader.append(row[0].encode()) for row in STRUCTURES]
    found = reader.call("Email/get", ids=ids, properties=[*lists, "hasAttachment"], bodyProperties=["partId"])["list"]
    assert [(*("".join(part["partId"] for part in e[name]) for name in lists), e["hasAttachment"]) for e in found] == [row[1:] for row in STRUCTURES]
    assert [e["hasAttachment"] for e in reader.call("Email/get", ids=ids, properties=["hasAttachment"])["list"]] == [row[-1] for row in STRUCTURES]


# The type, the body, maxBodyValueBytes; then the value, isEncodingProblem and isTruncated.
VALUES = [
    ("plain; charset=iso-8859-1", b"\xe4\r\nb\rc\n\0", 0, "\xe4\nb\rc\n", False, False),
    ("plain; charset=euc-kr", "\ud55c".encode("euc-kr"), 0, "\ud55c", False, False),
    ("plain; charset=euc-kr", b"a\xff", 0, "a\xff", True, False),
    ("plain; charset=utf-16\r\nContent-Transfer-Encoding: base64", base64.b64encode("a\r\n".encode("utf-16")), 0, "a\n", False, False),
    ("plain; charset=utf-8", b"a\xe4", 0, "a\xe4", True, False),
    ("plain; charset=no-such", b"a", 0, "a", True, False),
    ("plain\r\nContent-Transfer-Encoding: x-new", b"a", 0, "a", True, False),
    ("plain; charset=utf-8", "a\u20acb".encode(), 3, "a", False, True),
    ("plain; charset=utf-8", "a\u20ac\r\n".encode(), 5, "a\u20ac\n", False, False),
    ("plain", b"a <b c>", 4, "a <b", False, True),
    ("html", b'<p>a<a href="x">b', 10, "<p>a", False, True),
    ("html", b"<p>abc", 4, "<p>a", False, True),
    ("plain", b"", 1, "", False, False),
]


def test_body_values(reader):
    """Sections 4.1.4, 4.2 and 4.9: a truncated value is valid UTF-8, and within the limit."""
    for type, body, limit, *expected in VALUES:
        found = parse(reader, f"Content-Type: text/{type}\r\n\r\n".encode() + body, "bodyValues", fetchAllBodyValues=True, maxBodyValueBytes=limit)
        assert found["bodyValues"] == {"1": dict(zip(("value", "isEncodingProblem", "isTruncated"), expected))}, type
    email_id = reader.append(leaf("text/plain; charset=utf-8", "a\u20acb").encode())
    assert get(reader, email_id, "bodyValues", fetchAllBodyValues=True, maxBodyValueBytes=3)["bodyValues"]["1"]["value"] == "a"
    email_id = reader.append(multipart("mixed", multipart("alternative", PLAIN, HTML), IMAGE, leaf("text/csv")).encode())
    for switch, parts in ("Text", "1"), ("HTML", "2"), ("All", "124"):
        assert "".join(get(reader, email_id, "bodyValues", **{f"fetch{switch}BodyValues": True})["bodyValues"]) == parts


def test_parse(reader):
    """Section 4.9, for a message within an encoded message within an email."""
    innermost = "Subject: innermost\r\n" + multipart("mixed", PLAIN, leaf("image/png", "AAEC", "Content-Transfer-Encoding: base64", ATTACHED))
    inner = "Subject: inner\r\n" + multipart("mixed", PLAIN, leaf("message/rfc822", innermost))
    outer = multipart("mixed", PLAIN, leaf("message/global", base64.encodebytes(inner.encode()).decode(), "Content-Transfer-Encoding: base64"))
    found = get(reader, reader.append(outer.encode()))
    for subject in "inner", "innermost":
        blob = found["attachments"][0]["blobId"]
        result = reader.call("Email/parse", blobIds=[blob])
        found = result["parsed"][blob]
        assert (found["subject"], list(found), result["notFound"], result["notParsable"]) == (subject, CONTENT, None, None)
    assert reader.download(found["attachments"][0]["blobId"]) == b"\0\1\2"
    assert reader.call("Email/parse", blobIds=[blob], properties=METADATA)["parsed"][blob] == {
        **dict.fromkeys(METADATA), "blobId": blob, "size": len(innermost)}
    junk = [reader.upload(data) for data in (b"", b"no header: here", b"\x89PNG\r\n")]
    assert reader.call("Email/parse", blobIds=[*junk, "Bx"]) == {"accountId": reader.account, "parsed": None, "notParsable": junk, "notFound": ["Bx"]}
    assert parse(reader, b"From a@b Mon Jan 1 00:00:00 2026\nSubject: mbox\n\nx", "headers") == {"headers": [{"name": "Subject", "value": " mbox"}]}


def test_an_email_is_found_while_imap_moves_it(user):
    user.imap("CREATE Other")
    email_id = user.append()
    mover = Raw(user.frontend.imap).login(user.name)

    def move():
        for source, target in [("INBOX", "Other"), ("Other", "INBOX")] * 25:
            mover.cmd(f"SELECT {source}")
            mover.cmd(f"MOVE 1 {target}")
    thread = threading.Thread(target=move)
    thread.start()
    while thread.is_alive():
        for _, result, _ in user.responses(*[("Email/get", {"ids": [email_id]})] * 8):
            assert result["notFound"] == []
    mover.close()
