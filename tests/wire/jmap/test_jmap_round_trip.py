"""Email/set takes what Email/get returns for odd messages, and what clients send beyond RFC 8621."""
import random
import re

import pytest

from jmap import JmapCluster, message
from jmap_mail import get_email, refusal

FORMS = "Raw Text Addresses GroupedAddresses MessageIds Date URLs".split()
FIELDS = "From Sender To Cc Bcc Reply-To Subject Date Message-ID In-Reply-To References X-Odd".split()
PART = "partId blobId size name type charset disposition cid language location headers subParts".split()
PIECES = [*(bytes([c]) for c in b'<>"\\()[],;:@ \t\x01\x7f\xe4'), b"a@b", b"<a@b>", b"word", "é".encode(), b"\r\n ", b"\r\n \r\n\t", b"\rEvil: 1", b"x" * 1100,
          b" " * 1100, b" =?utf-8?q?a=0D=0AEvil:_1=00?= ", b"1 Jan 9999 23:59:60 -2359", "a@ü，b".encode()]
TEXT = {"textBody": [{"partId": "1"}], "bodyValues": {"1": {"value": "Text"}}}


def create(user, draft):
    """The id of the new email and its bytes, which have no injected field and no invalid line."""
    r = user.call("Email/set", create={"c": {**draft, "mailboxIds": {user.mailbox_id(): True}}})
    assert not r["notCreated"], draft
    raw = user.download(r["created"]["c"]["blobId"])
    assert not re.search(rb"(?<!\r)\n|\r(?!\n)|(?:^|\n)(?:Evil|[ \t]+\r|[^\n]{1000})", raw)
    assert b"\r\nMIME-Version:" in raw.partition(b"\r\n\r\n")[0]
    return r["created"]["c"]["id"], raw


def multipart(subtype, *parts):
    return b"Content-Type: multipart/%s; boundary=%s\r\n" % (subtype, subtype) + b"".join(b"\r\n--%s\r\n%s" % (subtype, p) for p in parts) + b"\r\n--%s--" % subtype


def odd_message(rng):
    def odd():
        return b"".join(rng.choices(PIECES, k=rng.randint(0, 6)))

    def leaf(type):
        starts = b"Type: %s; charset=" % type, b"Disposition: %s; filename=" % rng.choice([b"inline", b"attachment", b"\xe4"]), b"ID: ", b"Language: ", b"Location: "
        return b"".join(b"Content-" + start + odd() + b"\r\n" for start in starts[:rng.choice([1, 5])]) + b"\r\ncontent %d" % rng.getrandbits(30)
    plain, html, image, file = map(leaf, (b"text/plain", b"text/html", b"image/png", b"application/\xe4"))
    body = rng.choice([plain, html, file, multipart(b"mixed", plain, image, html, file), multipart(b"alternative", multipart(b"mixed", plain, image), html),
                       multipart(b"mixed", multipart(b"alternative", plain, multipart(b"related", html, image)), file),
                       multipart(b"mixed", leaf(b"text/plain"), multipart(b"alternative", plain, html), image)])
    return b"".join(name.encode() + b":" + odd() + b"\r\n" for name in FIELDS + ["X-Odd"] * 5) + body


@pytest.mark.parametrize("seed", range(2))
def test_odd_messages(user, seed):
    rng = random.Random(seed)
    for _ in range(15):
        text = odd_message(rng)
        email = user.append(text)
        for properties in None, ["headers", "bodyStructure", "bodyValues"]:
            draft, = user.call("Email/get", ids=[email], properties=properties, bodyProperties=properties and PART, fetchAllBodyValues=rng.random() < 0.5)["list"]
            assert sorted(re.findall(rb"content \d+", create(user, draft)[1])) == sorted(re.findall(rb"content \d+", text))
        found = get_email(user, email, *(f"header:X-Odd:as{form}:all" for form in FORMS))
        create(user, {name.replace("Odd", str(i)): value for i, (name, value) in enumerate(found.items())})


def test_odd_ids_and_urls_keep_their_values(user):
    ids = ['"4711 /OU=Head Office/"@gateway', "<a@b", "no-domain", "ü@x", "x" * 1500 + "@y"]
    names = "references", "header:List-Help:asURLs"
    found = get_email(user, user.append(message(References=" ".join(f"<{id}>" for id in ids), List_Help=f"<https://a/{'b' * 2500}>")), *names)
    assert found["references"] == ids and get_email(user, create(user, found)[0], *names) == found
    assert b"In-Reply-To: <a@b> <c@d>\r\n" in create(user, {"inReplyTo": ["<a@b>", "", " <c@d> "]})[1]


def test_edits_win_over_what_was_read(user):
    email = user.append(message(Bcc="secret@example.org", X_Kept="1"))
    draft = get_email(user, email, "headers", "bodyStructure", bodyProperties=PART)
    _, raw = create(user, {**draft, "bcc": None, "subject": "New", "bodyValues": {"1": {"value": "Edited"}}})
    assert [raw.count(text) for text in (b"secret", b"Subject:", b"Subject: New", b"X-Kept: 1", b"Edited", b"Some text")] == [0, 1, 1, 1, 1, 0]
    assert b"Some text." in create(user, {**TEXT, "attachments": get_email(user, email, "textBody")["textBody"]})[1]


def test_a_forwarded_part_does_not_bring_its_old_recipients(user):
    email = user.append(message(Cc="old@example.org", Bcc="old@example.net", Content_Description="kept"))
    parts = get_email(user, email, "textBody", bodyProperties=PART)["textBody"]
    for place in "textBody", "attachments":
        _, raw = create(user, {"to": [{"email": "new@example.org"}], place: parts})
        assert b"old@" not in raw and b"Content-Description: kept" in raw


def test_types_of_attachments(user):
    blob, unknown = user.upload(b"x"), "application/octet-stream"
    types = {"": unknown, "pdf": unknown, "multipart/related": unknown, "text/csv;charset=koi8-r": "text/csv; charset=koi8-r",
             'audio/webm; codecs="a, b"': 'audio/webm; codecs="a, b"', 'a/b; c="\r\nEvil: 1"': 'a/b; c="Evil: 1"', "a/b; c=é": "a/b; c*=utf-8''%C3%A9"}
    email, _ = create(user, {"attachments": [{"blobId": blob, "type": type, "cid": "<a@b>"} for type in types]})
    found = get_email(user, email, "attachments", bodyProperties=["header:Content-Type:asText", "cid"])["attachments"]
    assert [tuple(part.values()) for part in found] == [(type, "a@b") for type in types.values()]


def test_twake_mail(user):
    fields = {"header:Return-Path:asText": "a@example.org", "header:List-Unsubscribe:asText": "<https://example.org/>"}
    languages = {"header:Content-Language:asText": "en-US", "header:Accept-Language:asText": "fr-FR, en-US"}
    email, _ = create(user, {**TEXT, **fields, "bodyValues": {"1": {"value": "Text", **languages}}})
    assert get_email(user, email, *fields, *languages) == {**fields, **languages}


def test_international_domains(user):
    written = {"info@Bücher.example": "info@xn--bcher-kva.example", "a@faß.example": "a@xn--fa-hia.example", "ü@bücher.example": None, "a@b，c＠d": None, "a@b，c": None}
    email, _ = create(user, {"to": [{"email": address} for address in written]})
    assert [to["email"] for to in get_email(user, email, "to")["to"]] == [ascii or given for given, ascii in written.items()]


def test_a_sender_in_an_international_domain():
    cluster = JmapCluster({"backenda": ["backenda1"]}, defaultdomain="bücher.example").start()
    try:
        user = cluster.new_user()
        identity, = user.call("Identity/get")["list"]
        email, raw = create(user, {"from": [{"email": identity["email"]}], "to": [{"email": "a@example.org"}]})
        sent = user.call("EmailSubmission/set", create={"s": {"emailId": email, "identityId": identity["id"]}})
        assert b"@xn--bcher-kva.example\r\n" in raw and not sent["notCreated"]
        user.close()
    finally:
        cluster.stop()


@pytest.mark.smoke
def test_an_import_names_all_missing_properties(user):
    assert refusal(user.call("Email/import", emails={"e": {}})["notCreated"]["e"]) == "mailboxIds blobId"
