"""Mail as phones, editors, mailing lists and old programs write it."""
import base64
import random

import pytest

from jmap import message
from jmap_mail import get_email

BASE64 = "Content-Transfer-Encoding: base64\r\n\r\n"


def mixed(*parts, subtype="mixed", **fields):
    return message(body="".join(f"--b\r\n{part}\r\n" for part in parts) + "--b--", Content_Type=f"multipart/{subtype}; boundary=b", **fields)


def encoded(data):
    return base64.encodebytes(data).decode().replace("\n", "\r\n")


def test_a_photo_is_an_attachment_and_a_logo_is_not(user):
    html, photo = "Content-Type: text/html\r\n\r\nLook", "Content-Type: image/jpeg\r\nContent-Disposition: inline; filename=1.jpeg\r\n\r\nx"
    logo = "Content-ID: <a@b>\r\n" + photo
    ids = [user.append(text) for text in (mixed("\r\nLook", logo), mixed(html, photo), mixed(html, logo), mixed(html, logo, subtype="related"))]
    for more in "size", "attachments":
        assert [get_email(user, id, "hasAttachment", more)["hasAttachment"] for id in ids] == [True, True, False, False]
    assert set(user.call("Email/query", filter={"hasAttachment": True})["ids"]) == set(ids[:2])


def test_a_byte_order_mark(user):
    texts = message(), message()
    blob = user.upload(b"\xef\xbb\xbf" + texts[0])
    parsed = user.call("Email/parse", blobIds=[blob])["parsed"][blob]
    assert parsed["from"][0]["name"] == "Ann" and user.download(parsed["textBody"][0]["blobId"]) == b"Some text.\r\n"
    imported = user.call("Email/import", emails={"e": {"blobId": blob, "mailboxIds": {user.mailbox_id(): True}}})["created"]["e"]["id"]
    for id, text in zip((imported, user.append(b"\xef\xbb\xbf" + texts[1])), texts):
        found = get_email(user, id, "from", "blobId")
        assert found["from"] == parsed["from"] and user.download(found["blobId"]) == text


@pytest.mark.smoke
@pytest.mark.parametrize("text, used, named", [("안녕하세요", "euc-kr", "ks_c_5601-1987"), ("許功蓋", "big5", "big5"), ("Değişiklik", "cp1254", "iso-8859-9"),
                                               ("Grüße", "utf-8", "gb2312"), ("Café", "cp1252", "euc-kr"), ("Café", "cp1252", "utf-16")])
def test_raw_fields_have_the_charset_of_the_body(user, text, used, named):
    parts = f"Content-Type: text/plain; charset={named}\r\n\r\nx", "Content-Type: a/b\r\n\r\nx"
    email = user.append(mixed(*parts, subject=text, From=f'"{text}" <a@b>').decode().encode(used))
    for more in "size", "headers", "textBody":
        found = get_email(user, email, "subject", "from", "header:Subject", more)
        assert found["subject"] == found["from"][0]["name"] == text and ("\ufffd" in found["header:Subject"]) == (used != "utf-8")
    for condition in "subject", "from", "text":
        assert user.call("Email/query", filter={condition: text})["ids"] == [email]
    assert user.call("SearchSnippet/get", filter={"subject": text}, emailIds=[email])["list"][0]["subject"] == f"<mark>{text}</mark>"


def test_a_footer_after_base64(user):
    bodies = {"YWJj\r\n____\r\nList": "abc", "YWJj\r\n-- \r\nList": "abc", "YWJj\r\n\r\nTo leave, write": "abc", "YQ==\r\nhttps://list": "a",
              "YQ==\r\n\r\nYg== ": "ab", "\r\nYW Jj!\r\n YW Jj": "abcabc"}
    for body, text in bodies.items():
        found = get_email(user, user.append((BASE64 + body).encode()), "preview", "bodyValues", "textBody", fetchAllBodyValues=True)
        assert (found["preview"], found["bodyValues"]["1"]["value"], found["textBody"][0]["size"]) == (text, text, len(text))
        assert user.download(found["textBody"][0]["blobId"]) == text.encode()


def test_damaged_base64_is_not_a_footer(user):
    full = "YWJj" * 19
    for damage, text in {"**YWJj": b"abc", "-----": b"", "\r\nYW Jj" + full: b"abc" * 20, "YQ==\r\nYg== Yw==": b"abc", "YQ==YWJj\r\nYW Jj": b"aabcabc"}.items():
        part, = get_email(user, user.append(f"{BASE64}{full}\r\n{damage}\r\n{full}\r\nYQ==".encode()), "textBody")["textBody"]
        data = b"abc" * 19 + text + b"abc" * 19 + b"a"
        assert (user.download(part["blobId"]), part["size"]) == (data, len(data))


def test_a_footer_across_two_pieces(user):
    """Sizes are measured in pieces of 256 KiB."""
    email = user.append((BASE64 + "YWJj" * 65534 + "\r\n\r\nUnsubscribe here").encode())
    assert get_email(user, email, "textBody")["textBody"][0]["size"] == 3 * 65534
    assert f"BINARY.SIZE[1] {3 * 65534})" in user.imap("FETCH 1 BINARY.SIZE[1]")[0]


def test_an_outline_gives_the_same_email_as_the_message(user):
    """Email/parse always reads the message."""
    data = random.Random(1).randbytes(100_001)
    email = user.append(mixed("\r\nHello", "Content-Type: a/b\r\n" + BASE64 + encoded(data), "Content-Type: text/csv\r\n\r\n" + "1,2\r\n" * 2000,
                              "Content-Type: message/rfc822\r\n\r\n" + message(body="inner\r\n" * 1000).decode(), "\r\nBye"))
    names, blob = "subject headers preview hasAttachment bodyStructure bodyValues textBody attachments".split(), "B" + email
    for values in {}, {}, {"fetchTextBodyValues": True}, {"fetchAllBodyValues": True}:
        found = get_email(user, email, *names, **values)
        assert found == user.call("Email/parse", values, blobIds=[blob], properties=names)["parsed"][blob]
    assert found["attachments"][0]["size"] == len(data) and user.download(found["attachments"][0]["blobId"]) == data
