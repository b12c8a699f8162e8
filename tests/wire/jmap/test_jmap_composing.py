"""The messages that Email/set creates (RFC 8621 section 4.6), as Python's parser and Email/get read them."""
import email
import email.policy
import re

from jmap import message
from jmap_mail import flags_in, get_email, refusal

TEXT = {"textBody": [{"partId": "t"}], "bodyValues": {"t": {"value": "Text"}}}


def create(user, *drafts):
    inbox = {user.mailbox_id(): True}
    r = user.call("Email/set", create={f"c{i}": {"mailboxIds": inbox, **draft} for i, draft in enumerate(drafts)})
    return [(r["created"] or {}).get(f"c{i}") or r["notCreated"][f"c{i}"] for i in range(len(drafts))]


def parse(user, made):
    raw = user.download(made["blobId"])
    assert len(raw) == made["size"] and not re.search(rb"(?<!\r)\n|\r(?!\n)|[^\n]{1000}", raw)
    parsed = email.message_from_bytes(raw, policy=email.policy.SMTP)
    assert not any(part.defects for part in parsed.walk())
    return parsed, raw


def shape(part):
    return {part.get_content_subtype(): [shape(child) for child in part.iter_parts()]} if part.get_content_maintype() == "multipart" else part.get_content_type()


def test_header_forms(user):
    """RFC 8621 section 4.1.2: each form is read as it was written."""
    ann = {"name": "Ann", "email": "ann@example.org"}
    names = ['Smith, "J." \\ <x@y>', "Jörg Müller-" * 9, "=?utf-8?q?a?=", None]
    fields = {
        "from": [ann], "to": [{"name": name, "email": f"u{i}@example.org"} for i, name in enumerate(names * 5)],
        "cc": [{"name": "李", "email": "李@例え.jp"}, {"name": None, "email": '"a b"@example.org'}], "sentAt": "2020-02-29T23:30:00-03:30",
        "messageId": ["one@example.org"], "references": [f"id{i}@example.org" for i in range(100)], "header:X-Raw": " a\r\n\tb",
        "header:Bcc:asGroupedAddresses": [{"name": None, "addresses": [ann]}, {"name": "Büro", "addresses": [ann, ann]}, {"name": "None", "addresses": []}],
        "header:List-Post:asURLs": ["mailto:a@example.org", "https://example.org/a,b"], "header:Resent-To:asAddresses:all": [[ann], [ann, ann]],
        "header:Comments:asText:all": ["", "Re: Grüße aus  Köln !", "日本語" * 100, "x" * 2000, " a ", "a =?utf-8?q?b?= c", "word " * 300 + "end"]}
    made, = create(user, fields)
    assert get_email(user, made["id"], *fields) == fields
    parsed, raw = parse(user, made)
    assert [a.display_name for a in parsed["To"].addresses][0] == names[0] and len(parsed["To"].addresses) == 20
    assert len(parsed.get_all("Message-ID")) == len(parsed.get_all("Date")) == 1 and max(map(len, raw.split(b"\r\n"))) <= 78
    assert [line for line in raw.split(b"\r\n") if not line.isascii()] == [line for line in raw.split(b"\r\n") if line.startswith(b"Cc:")]


def test_generated_fields(user):
    """RFC 8621 section 4.6: the server generates Message-ID and Date."""
    draft = {"from": [{"email": "ann@example.org"}], "keywords": {"$draft": True}, "messageId": None, **TEXT}
    first, second, empty = create(user, draft, draft, {})
    assert set(first) == {"id", "blobId", "threadId", "size"} and flags_in(user, "INBOX").count({"\\Draft"}) == 2
    a, b, c = (parse(user, made)[0] for made in (first, second, empty))
    assert re.fullmatch(r"<\w+@example.org>", a["Message-ID"]) and a["Message-ID"] != b["Message-ID"] and c["Message-ID"]
    assert a["Date"].datetime.strftime("%Y-%m-%dT%H:%M:%SZ") == get_email(user, first["id"], "receivedAt")["receivedAt"]
    assert (a["MIME-Version"], a.get_content(), c.get_content()) == ("1.0", "Text", "")


def test_text_cannot_add_fields_or_addresses(user):
    odd = ["a@example.org>, <evil@example.org", "a@example.org, evil@example.org", "half", "a;b:c@example.org"]
    made, = create(user, {"subject": "a\r\nBcc: evil@example.org", "to": [{"name": "x\r\nBcc: y", "email": address} for address in odd]})
    parsed, _ = parse(user, made)
    assert parsed["Bcc"] is None and parsed["Subject"] == "a Bcc: evil@example.org"
    addresses = [a["email"] for a in get_email(user, made["id"], "to")["to"]]
    assert len(addresses) == len(odd) and "evil@example.org" not in addresses


def test_bodies_and_attachments(user):
    contents = [b"\x89PNG\0\r\n", b"bare\nline feeds\n", "Subject: é\r\n\r\nInner\r\n".encode(), b""]
    image, notes, inner, empty = (user.upload(content) for content in contents)
    name = "Übersicht " * 9 + '"1".txt'
    values = {"t": {"value": "Schöne Zeile mit Raum am Ende \n" + "x" * 2000, "isTruncated": False}, "h": {"value": "<p>日本語日本語</p>\n"}}
    made, = create(user, {"textBody": [{"partId": "t", "type": "text/plain"}], "htmlBody": [{"partId": "h"}], "bodyValues": values, "attachments": [
        {"blobId": notes, "type": "text/plain", "charset": "iso-8859-1", "name": name, "size": 1, "language": ["de", "en"], "location": "http://a/b"},
        {"blobId": image, "type": "image/png", "cid": "i@x", "name": 'a "b".png'}, {"blobId": inner, "type": "message/rfc822"}, {"blobId": empty}]})
    parsed, _ = parse(user, made)
    assert shape(parsed) == {"mixed": [{"alternative": ["text/plain", {"related": ["text/html", "image/png"]}]}, "text/plain", "message/rfc822",
                                       "application/octet-stream"]}
    assert parsed["Content-Transfer-Encoding"] == "8bit" and parsed.get_payload(1).get_filename() == name
    found = get_email(user, made["id"], "bodyValues", "textBody", "htmlBody", "attachments", fetchAllBodyValues=True)
    assert [found["bodyValues"][found[body][0]["partId"]]["value"] for body in ("textBody", "htmlBody")] == [v["value"] for v in values.values()]
    assert [user.download(part["blobId"]) for part in found["attachments"]] == contents
    assert [[part[key] for key in ("name", "disposition", "cid", "charset", "language", "location")] for part in found["attachments"][:2]] == [
        ['a "b".png', "inline", "i@x", None, None, None], [name, "attachment", None, "iso-8859-1", ["de", "en"], "http://a/b"]]


def test_body_structure(user):
    made, = create(user, {"bodyValues": TEXT["bodyValues"], "bodyStructure": {"header:X-Outer": " 1", "subParts": [
        {"partId": "t", "header:Content-Type": " text/calendar; method=REQUEST"},
        {"type": "multipart/alternative", "subParts": [{"partId": "t"}, {"partId": "t", "type": "text/html", "header:X-Inner:asText": "é"}]}]}})
    parsed, _ = parse(user, made)
    assert shape(parsed) == {"mixed": ["text/calendar", {"alternative": ["text/plain", "text/html"]}]} and parsed["X-Outer"] == "1"
    assert dict(parsed.get_payload(0)["Content-Type"].params) == {"charset": "utf-8", "method": "REQUEST"}
    assert parsed.get_payload(1).get_payload(1)["X-Inner"] == "é"


def test_invalid_drafts(user):
    """RFC 8621 section 4.6: the constraints without which a new Email would be unclear."""
    blob = user.upload(b"x")

    def part(expected, **properties):
        return {"bodyValues": TEXT["bodyValues"], "bodyStructure": {"partId": "t", **properties}}, f"bodyStructure/{expected}"

    def field(name, value):
        return {name: value}, name
    cases = [
        field("headers", [{"name": "a:b", "value": ""}]), field("headers", {}), field("colour", 1), field("subject", 1), field("to", {}), field("to", [{"name": "x"}]),
        field("to", [{"email": "a\r\n@b"}]), field("sentAt", "today"), field("receivedAt", "today"), field("messageId", ["a> <b"]),
        field("header:From:asDate", "2020-01-01T00:00:00Z"), field("header:Content-Type", " text/plain"), field("header:a b", " c"),
        field("header:X-A", " a\r\nBcc: b"), field("header:X-A", " a\r\n"), field("header:X-A", " a\nb"), field("references", ["a\r\nBcc: b"]),
        field("header:X-A:all", " a"), field("textBody", {}), field("attachments", {}),
        field("bodyStructure", []), field("bodyValues", []), ({"subject": "a", "header:SUBJECT": " b"}, "header:SUBJECT"),
        ({**TEXT, "bodyStructure": {"partId": "t"}, "attachments": []}, "textBody attachments"),
        ({"subject": "a", "bodyStructure": {"blobId": blob, "header:Subject": " b"}}, "bodyStructure/header:Subject"),
        ({"bodyValues": {"t": {"value": "", "isTruncated": True}}}, "bodyValues/t/isTruncated"), ({"attachments": [{}]}, "attachments/0/partId"),
        part("headers", headers=[{"name": "Content-X", "value": "\r\nBcc: b"}]), part("partId", partId="none"),
        ({"bodyValues": {"t": {"value": "", "header:X:all": [None] * 300}}}, "bodyValues/t/header:X:all"),
        part("type", type="text/plain\r\nX: y"), part("disposition", disposition="a; b=c"),
        part("language", language="a"), part("subParts", type="multipart/mixed", partId=None), part("subParts", type="text/plain", subParts=[{}]),
        part("header:Content-Transfer-Encoding", **{"header:Content-Transfer-Encoding": " base64"}),
        part("header:Content-Type", type="text/plain", **{"header:Content-Type": " text/plain"}), part("cid", cid="a", **{"header:Content-ID": " <b>"})]
    assert [refusal(error) for error in create(user, *(draft for draft, _ in cases))] == [expected for _, expected in cases]
    assert flags_in(user, "INBOX") == []


def test_missing_blobs_and_limits(user, new_user):
    """RFC 8621 section 4.6: blobNotFound names every missing blob."""
    large, small, foreign = user.upload(b"\xff" * 500_000), user.upload(b"x"), new_user().upload(b"y")
    deep = {"blobId": small}
    for _ in range(21):
        deep = {"subParts": [deep]}
    missing, *others = create(user, {"attachments": [{"blobId": blob} for blob in ("none", small, foreign, "none")]}, {"bodyStructure": deep},
                              {"attachments": [{"blobId": large}] * 900}, {"attachments": [{"partId": "t"}] * 1000, **TEXT}, {"subject": "x " * 150_000})
    assert (missing["type"], missing["notFound"]) == ("blobNotFound", ["none", foreign])
    assert [error["type"] for error in others] == ["tooLarge"] * 4


def test_the_reading_of_one_call_is_limited(user):
    """Each draft reads 4 MiB before it is found too large. After 1 GiB, nothing else reads a message."""
    email, inbox = user.append(), {user.mailbox_id(): True}
    draft = {"mailboxIds": inbox, "attachments": [{"blobId": user.upload(b"x" * (4 << 20))}]}
    r = user.call("Email/set", create={f"c{i}": draft for i in range(260)}, update={email: {"header:X-A": None}})
    assert [error["type"] for error in r["notCreated"].values()] == ["tooLarge"] * 256 + ["rateLimit"] * 4
    assert r["notUpdated"][email]["type"] == "rateLimit"


def test_saving_a_draft_again(user):
    """The old draft provides a blob, and is destroyed by the same call. An unchanged draft must not be lost that way."""
    old = user.append(message())
    draft = {"mailboxIds": {user.mailbox_id(): True}, "messageId": ["a@b"], "sentAt": "2020-01-01T00:00:00Z"}
    r = user.call("Email/set", create={"a": {**draft, "attachments": [{"blobId": "B" + old, "type": "message/rfc822"}]}, "b": draft, "c": draft},
                  update={"#a": {"keywords/$seen": True}}, destroy=[old])
    a, b = r["created"]["a"]["id"], r["created"]["b"]["id"]
    assert r["updated"] == {a: None} and r["destroyed"] == [old] and r["notCreated"]["c"]["existingId"] == b
    r = user.call("Email/set", create={"b": draft}, destroy=[a, b])
    assert r["destroyed"] == [a, b] and get_email(user, r["created"]["b"]["id"], "messageId") == {"messageId": ["a@b"]}
