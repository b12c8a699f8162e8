"""A domain's footer with the real Postfix and Rspamd (docs/reference/sending.md)."""
import base64
import email
import email.policy
import html
import json
import quopri
import shlex

import pytest

from devices import by_login, by_network
from internet import PASSWORD, PUBLIC_NAME, message, new_subject

PAT = "pat@example.net"
NOTICE = "Müller & Söhne <GmbH>\n--m\n.\n" + "Confidential. " * 90 + "End"
GERMAN, CZECH = "Grüße = 1 \r\n--x\r\n.\r\n", "Příliš žluťoučký\r\n"
PAGE = "<html><BODY><p>Grüße</p></BODY></html>"
PGP = "-----BEGIN PGP SIGNED MESSAGE-----\r\n\r\nHello.\r\n"


def part(kind, body, *fields):
    return "".join(f"{field}\r\n" for field in (f"Content-Type: {kind}", *fields)).encode() + b"\r\n" + body


def text(content, charset="utf-8", encoding="8bit", kind="plain"):
    data = content.encode(charset)
    encode = {"base64": base64.encodebytes, "quoted-printable": quopri.encodestring}.get(encoding)
    body = encode(data).replace(b"\r\n", b"\n").replace(b"\n", b"\r\n") if encode else data
    return part(f'text/{kind};\r\n charset="{charset}"', body, f"Content-Transfer-Encoding: {encoding}")


def multipart(kind, *parts, boundary="m"):
    delimiter = f"--{boundary}".encode()
    return part(f"multipart/{kind}; boundary={boundary}", b"".join(b"%s\r\n%s\r\n" % (delimiter, each) for each in parts) + delimiter + b"--\r\n")


SIGNED = multipart("signed", text(GERMAN), part("application/pgp-signature", b"signature"), boundary="s")
ATTACHED = [part("text/plain; name=a.txt", b"notes \0\xff."), part("message/rfc822", b"Subject: inner\r\n" + SIGNED), part("text/html", b"<p>unnamed</p>")]
# Each has the texts that get the footer.
CHANGED = [
    *((text(GERMAN, charset, encoding), GERMAN) for charset in ("utf-8", "windows-1252") for encoding in ("8bit", "base64", "quoted-printable")),
    (text(CZECH, "iso-8859-2"), CZECH), (text("日本語\r\n", "iso-2022-jp", "7bit"), "日本語"), (text("x" * 5000, "us-ascii", "7bit"), "x" * 5000),
    (b"\r\nNo MIME.\r\n", "No MIME."), (b"\r\n", ""), (part("text/plain; format=flowed", b"Soft \r\nbreak\r\n"), "Soft \r\nbreak"),
    (text(PAGE, "iso-8859-1", "base64", "html"), PAGE), (text("<p>Fragment", encoding="base64", kind="html"), "<p>Fragment"),
    (multipart("alternative", text(CZECH, "iso-8859-2", "quoted-printable"), text(PAGE, kind="html")), CZECH, PAGE),
    (multipart("mixed", multipart("alternative", text(GERMAN), multipart("related", text(PAGE, kind="html"), part("image/png", b"x"), boundary="m2"),
                                  boundary="m1"), *ATTACHED), GERMAN, PAGE),
    (multipart("mixed", *ATTACHED[:2], text(GERMAN), ATTACHED[2]), GERMAN),
]
UNCHANGED = [
    SIGNED, multipart("mixed", text(GERMAN), SIGNED), multipart("encrypted", text("Version: 1")), part("application/pkcs7-mime", b"AAAA\r\n"),
    multipart("alternative", text(PAGE, kind="html"), text(PGP, encoding="base64")), multipart("report", text(GERMAN)), multipart("mixed", *ATTACHED[:2]),
    multipart("alternative", text(GERMAN), part("text/calendar; method=REQUEST", b"BEGIN:VCALENDAR")), text(GERMAN, "utf-16", "base64"),
    text(GERMAN, encoding="x-uuencode"), part("text/plain", b"QQ==QQ==\r\n", "Content-Transfer-Encoding: base64"), part("multipart/mixed", b"Broken.\r\n"),
    *(field + b"\r\n" + text(GERMAN) for field in (b"Auto-Submitted: auto-replied", b"DKIM-Signature: v=1; d=example.com")),
]


@pytest.fixture(scope="module")
def ann(site):
    """A user of a new domain that has the footer."""
    site.add_domain(domain := f"{new_subject()}.org")
    site.add_user(f"ann@{domain}")
    assert "warning" not in site.sh(f"roost rule footer {domain} --text {shlex.quote(NOTICE)}")
    return f"ann@{domain}"


def submit(site, author, entities):
    """The messages as the provider gets them."""
    subjects = [new_subject() for _ in entities]
    with site.submission(author) as smtp:
        for subject, entity in zip(subjects, entities):
            smtp.sendmail(author, PAT, message(author, PAT, subject, MIME_Version=None, Content_Type=None).partition(b"\r\n\r\n")[0] + b"\r\n" + entity)
    mails = [site.provider.received(PAT, subject) for subject in subjects]
    for mail in mails:
        assert mail.signers == [author.partition("@")[2]] and max(map(len, mail.text.split(b"\r\n"))) <= 998, mail.text[:3000]
    return mails


def shown(mail, subtype="plain"):
    parts = list(email.message_from_bytes(mail.text, policy=email.policy.default).walk())
    assert not any(each.defects for each in parts)
    return "".join(each.get_content() for each in parts if each.get_content_type() == f"text/{subtype}").replace("\r\n", "\n")


def test_each_text_gets_the_footer_and_keeps_its_content(site, ann):
    for mail, (entity, *contents) in zip(submit(site, ann, [row[0] for row in CHANGED]), CHANGED):
        assert [len(mail.message.get_all(name, [0])) for name in ("Content-Type", "Content-Transfer-Encoding")] == [1, 1] and mail.message["MIME-Version"]
        assert all(attached in mail.text for attached in ATTACHED if attached in entity)
        assert (shown(mail) + html.unescape(shown(mail, "html"))).count("Müller") == len(contents), entity
        for content in contents:
            if content.startswith("<"):
                before, closing, after = content.partition("</BODY>")
                page = shown(mail, "html")
                assert "&amp; S&#246;hne &lt;GmbH&gt;" in page
                assert html.unescape(page).startswith(f"{before}\n<p>{NOTICE.replace(chr(10), '<br>' + chr(10))}</p>\n{closing}{after}"), entity
            else:
                assert f"{content.rstrip()}\n\n{NOTICE}\n".replace("\r\n", "\n") in shown(mail), entity


def test_a_large_attachment_stays_as_it_is(site, ann):
    scan = part("application/pdf", (b"A" * 76 + b"\r\n") * 50_000, "Content-Transfer-Encoding: base64")
    [mail] = submit(site, ann, [multipart("mixed", text(GERMAN), scan)])
    assert scan in mail.text and b"Confidential" in mail.text


def test_other_forms_stay_as_they_are(site, ann):
    for mail, entity in zip(submit(site, ann, UNCHANGED), UNCHANGED):
        assert mail.text.partition(b"\r\n\r\n")[2] == entity.partition(b"\r\n\r\n")[2]


def test_a_message_at_the_size_limit_is_sent_without_the_footer(site, ann):
    limit = site.sh("postconf -h message_size_limit").strip()
    try:
        site.sh("postconf message_size_limit=1000000; postfix reload 2>/dev/null")
        small, large = submit(site, ann, [text(("ü" * 49 + "\r\n") * lines) for lines in (1000, 6000)])
    finally:
        site.sh(f"postconf message_size_limit={limit}; postfix reload 2>/dev/null")
    assert NOTICE in shown(small) and shown(large) == ("ü" * 49 + "\n") * 6000
    site.host.until("grep -q 'cannot take the footer' /var/log/rspamd/rspamd.log")


def test_only_the_domains_own_mail_to_other_sites_gets_it(site, ann):
    domain = ann.partition("@")[2]
    assert NOTICE in shown(site.provider.received(PAT, site.submit(ann, ["fred@example.org", PAT], To=PAT, From=f"Ann\r\n <{ann.upper()}>")))
    for admit in by_network, by_login:
        device = admit(site, f"{admit.__name__}@{domain}")
        assert NOTICE in shown(device.assert_sends("fred", From=None, Auto_Submitted="auto-generated"))

    login = {"Authorization": "Basic " + base64.b64encode(f"{ann}:{PASSWORD}".encode()).decode(), "Content-Type": "application/json"}
    session = json.loads(site.get(f"https://{PUBLIC_NAME}/jmap/session", headers=login).body)

    def call(method, **arguments):
        request = {"using": list(session["capabilities"]), "methodCalls": [[method, {"accountId": next(iter(session["accounts"])), **arguments}, "0"]]}
        return json.loads(site.get(session["apiUrl"], "POST", json.dumps(request), login).body)["methodResponses"][0][1]
    with site.imap(ann) as client:
        client.append("INBOX", None, None, message(ann, PAT, subject := new_subject()))
    call("EmailSubmission/set", create={"k": {"emailId": call("Email/query")["ids"][0], "identityId": call("Identity/get")["list"][0]["id"]}})
    mail = site.provider.received(PAT, subject)
    assert NOTICE in shown(mail) and mail.signers == [domain]

    assert "Confidential" not in site.stored("fred", site.submit(ann, "fred@EXAMPLE.org"))[1].as_string()
    others = [(PAT, site.submit("fred", PAT)), (PAT, site.submit(ann, PAT, Resent_From=ann)), (PAT, reply := new_subject())]
    site.put_script(ann, f'require "vacation"; vacation :subject "{reply}" "Away."; redirect "away@example.net";')
    others += [("away@example.net", site.deliver(ann)), ("away@example.net", site.submit(ann, ann))]
    for recipient, subject in others:
        assert b"Confidential" not in site.provider.received(recipient, subject).text
