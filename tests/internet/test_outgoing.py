"""What leaves the site: who may be the author, what is signed, and how mail is forwarded (docs/sending.md)."""
import base64
import json
import shlex
import smtplib

import pytest

from internet import CLIENT, OUTSIDE, PASSWORD, PUBLIC_NAME, message, new_subject
from roost import wait_for
from signed_dns import quoted


@pytest.fixture(scope="module", autouse=True)
def accounts(site):
    site.add_domain("customer.example.com")
    for user in "olga", "omar", "oleg@customer.example.com":
        site.add_user(user)
    site.sh("""roost alias add o-team@example.org olga
        roost alias add o-away@example.org away@example.net
        roost alias add o-both@example.org omar both@example.net""")


def refusal(send, *args, **fields):
    with pytest.raises(smtplib.SMTPDataError) as refused:
        send(*args, **fields)
    return refused.value.smtp_code, refused.value.smtp_error.decode()


def send_as_boss(site, recipients, subject):
    """The filter takes a forged author of the site for spam."""
    site.provider.send("pat@example.net", recipients, message("pat@example.net", recipients[0], subject, From="olga@example.org"))


def await_empty_queue(site, subject):
    wait_for(lambda: not site.sh(f"grep -rls {subject} /var/spool/postfix/{{incoming,active,deferred}} || true"), "the queue")


def test_port_25_relays_nothing(site):
    with site.smtp() as smtp:
        assert not smtp.has_extn("auth")
        smtp.mail("olga@example.org")
        for recipient in "nobody@example.org", "a@example.net", "a%example.net@example.org", "proxy@example.org", "sieve_relay@example.org":
            assert smtp.rcpt(recipient)[0] // 100 == 5, recipient


@pytest.mark.parametrize("port", [465, 587])
def test_submission_needs_a_login_and_an_own_envelope_sender(site, port):
    with site.smtp(port=port) as smtp:
        assert smtp.has_extn("auth") == (port == 465)
        assert max(smtp.mail("olga@example.org")[0], smtp.rcpt("a@example.net")[0]) >= 500
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        site.submit("olga", "a@example.net", "omar@example.org", port, From="olga@example.org")
    mail = site.provider.received("a@example.net", site.submit("olga", "a@example.net", port=port))
    assert (mail.sender, mail.spf, mail.signers, mail.sealers) == ("olga@example.org", "pass", ["example.org"], [])


@pytest.mark.parametrize("fields, text", [
    ({"From": "omar@example.org"}, "omar@example.org is not one of your addresses"),
    ({"From": '"olga@example.org" <oleg@customer.example.com>'}, "oleg@customer.example.com is not one"),
    ({"From": "olga@example.net"}, "olga@example.net is not one"),
    ({"From": "olga@example.org, omar@example.org"}, "omar@example.org is not one"),
    ({"Sender": "omar@example.org"}, "omar@example.org is not one"),
    ({"From": "omar@example.org <olga@example.org>"}, "exactly one From field"),
    ({"FROM": "omar@example.org"}, "exactly one From field")])
def test_the_author_must_be_the_user(site, fields, text):
    code, answer = refusal(site.submit, "olga", "a@example.net", **fields)
    assert code == 554 and text in answer


def test_the_domain_of_the_author_signs(site):
    for user, sender, author in (("olga", "", "Team <o-team+x@example.org>"), ("oleg@customer.example.com", None, "oleg@customer.example.com")):
        subject = site.submit(user, "a@example.net", sender, From=author, X_Roost_Redirected_By="a@example.org")
        assert site.provider.received("a@example.net", subject).signers == [author.strip(">").partition("@")[2]]


def resend(site, text, recipient, resender="olga@example.org"):
    with site.submission("olga") as smtp:
        smtp.sendmail("olga@example.org", recipient, f"Resent-From: {resender}\r\nResent-To: {recipient}\r\n".encode() + text)


@pytest.mark.slow
def test_resent_mail_keeps_its_author_and_gets_no_signature(site):
    text = site.provider.signed(message("pat@example.net", "olga@example.org", subject := new_subject(), Sender="list@example.net"))
    resend(site, text, "a@example.net")
    assert site.provider.received("a@example.net", subject).signers == ["example.net"]
    resend(site, message("sam@unsigned.example", "olga@example.org", subject := new_subject(), Resent_From="pat@example.net"), "a@example.net")
    assert site.provider.received("a@example.net", subject).signers == []
    assert "cannot be in the Resent-From field" in refusal(resend, site, b"Resent-From: olga@example.org\r\n" + text, "a@example.net", "omar@example.org")[1]
    assert site.provider.received("a@example.net", site.submit("olga", "a@example.net", Resent_From="olga@example.org")).signers == ["example.org"]


@pytest.mark.slow
def test_resent_mail_from_a_colleague_must_be_genuine(site):
    text = site.provider.received("a@example.net", subject := site.submit("omar", "a@example.net")).text
    resend(site, text, "b@example.net")
    assert site.provider.received("b@example.net", subject).signers == ["example.org"]
    authors = ["omar@example.org", "OMAR@Example.Org.", "boss@office.example.org", "oleg@customer.example.com", "oleg@a.CUSTOMER.example.com.", "omar",
               "oleg@customer(x).example.com", "oleg@customer. example.com", "Board: oleg@customer.example.com;", "pat@example.net, omar@example.org",
               "omar@example.org <pat@example.net>", "pat@example.net\r\nSender: omar@example.org", "pat@example.net\r\nFrom: omar@example.org"]
    for forged in [text + b"Pay now.\r\n"] + [message("pat@example.net", "fred@example.org", subject, From=author) for author in authors]:
        assert refusal(resend, site, forged, "fred@example.org")[0] == 554, forged


def test_resent_mail_reaches_the_inbox_only_as_dmarc_allows(site):
    def folder(author, sign=bytes):
        resend(site, sign(message(author, "olga@example.org", subject := new_subject())), "omar@example.org")
        return site.stored("omar", subject)[0]
    site.dns.set("_dmarc.lax.example.net", "TXT", quoted("v=DMARC1; p=none"))
    site.dns.set("_dmarc.strict.example.net", "TXT", quoted("v=DMARC1; p=quarantine; adkim=s"))
    assert [folder(author) for author in ("pat@example.net", "pat@Sub.Example.NET", "pat@lax.example.net", "sam@unsigned.example")] == ["Junk", "Junk", "INBOX", "INBOX"]
    assert [folder(f"pat@{name}example.net", site.provider.signed) for name in ("", "sub.", "strict.")] == ["INBOX", "INBOX", "Junk"]
    assert folder("pat@example.net", lambda text: site.provider.signed(text) + b"Pay now.\r\n") == "Junk"


def test_a_redirect_brings_no_forged_author_into_the_inbox(site):
    def folder(author, sign=bytes):
        with site.imap("orla") as client:
            client.append("INBOX", None, None, sign(message(author, "orla@example.org", subject := new_subject())))
        name, mail = site.stored("omar", subject)
        assert "X-Roost-Imap-Event" not in mail
        return name
    site.add_user("orla")
    site.put_script("orla", 'require ["imapsieve", "copy"]; redirect :copy "omar@example.org";')
    with site.imap("orla") as client:
        assert client.xatom("SETMETADATA", 'INBOX (/shared/imapsieve/script "test")')[0] == "OK"
    assert [folder(author) for author in ("pat@example.net", "olga@example.org", "orla@example.org, olga@example.org")] == ["Junk"] * 3
    assert [folder("orla@example.org"), folder("sam@unsigned.example"), folder("pat@example.net", site.provider.signed)] == ["INBOX"] * 3
    with site.smtp(source=OUTSIDE, helo=site.provider.mx) as smtp:  # only SPF vouches for this author
        smtp.sendmail("pat@example.net", "orla@example.org", message("pat@example.net", "orla@example.org", subject := new_subject()))
    assert site.stored("omar", subject)[0] == "INBOX"


@pytest.mark.slow
def test_long_lines_keep_signatures_and_seals_valid(site):
    body = "\r\n".join(["<td>An item of your order</td>" * 4000, "." * 999, "." * 2048, "." * 13000, "The end."])
    fields = {"body": body, "References": " ".join(f"<{n}@example.net>" for n in range(200))}
    for kept in {"Resent_From": "olga@example.org"}, {"DKIM_Signature": "v=1; d=example.com"}:
        mail = site.provider.received("a@example.net", site.submit("olga", "a@example.net", **fields, **kept))
        assert mail.signers == ["example.org"] and body.encode() in mail.text and fields["References"].encode() in mail.text
    site.add_user("olaf")
    site.put_script("olaf", 'redirect "olaf@example.net";')
    for recipient, target in ("o-away@example.org", "away@example.net"), ("olaf@example.org", "olaf@example.net"):
        mail = site.provider.received(target, site.deliver(recipient, **fields))
        assert (mail.signers, mail.sealers) == (["example.net"], ["example.org"]) and body.encode() in mail.text


def longest_line(mail):
    return max(map(len, mail.text.split(b"\r\n")))


@pytest.mark.parametrize("port", [465, 587])
def test_long_lines_are_folded_before_the_signature(site, port):
    body = "\r\n".join(["", "<td>Größe = 1</td>" * 4000, "." * 999, "." * 13000, "The end. "])
    references, recipients = " ".join(f"<{n}@example.net>" for n in range(200)), ",".join(f"user{n}@example.net" for n in range(200))
    fields = {"References": references, "Cc": recipients, "Comments": "short", "COMMENTS": "x" * 3000, "X_Spam_Status": "No " * 500, "MIME_Version": None}
    mail = site.provider.received("a@example.net", site.submit("olga", "a@example.net", port=port, body=body, **fields))
    assert mail.signers == ["example.org"] and longest_line(mail) <= 998
    assert mail.message.get_payload(decode=True) == f"{body}\r\n".encode() and mail.message["MIME-Version"] == "1.0"
    assert mail.message["References"].replace("\r\n", "") == references and "".join(mail.message["Cc"].split()) == recipients
    assert ["".join(value.split()) for value in mail.message.get_all("Comments")] == ["short", "x" * 3000] and "X-Spam-Status" not in mail.message


@pytest.mark.parametrize("body", [b"", b"\r\n", b"\r\n\r\nHello.\r\n"])
def test_folding_a_field_leaves_the_body(site, body):
    text = message("olga@example.org", "a@example.net", subject := new_subject(), Reply_To='"' + "x" * 990 + '" <olga@example.org>', X_Empty="")
    with site.submission("olga") as smtp:
        smtp.sendmail("olga@example.org", "a@example.net", text.partition(b"\r\n\r\n")[0] + b"\r\n" + body)
    mail = site.provider.received("a@example.net", subject)
    assert mail.signers == ["example.org"] and longest_line(mail) <= 998 and mail.text.partition(b"\r\n\r\n")[2] == body[2:]


def test_a_signed_part_keeps_its_long_lines(site):
    signed = "\r\n".join(["Content-Type: multipart/signed; boundary=s", "", "--s", "", "." * 2048, "." * 13000, "--s", "", "signature", "--s--"])
    body = "\r\n".join(["--m", "", "word " * 1000, "--m", signed, "--m--"])
    mail = site.provider.received("a@example.net", site.submit("olga", "a@example.net", body=body, Content_Type="multipart/mixed; boundary=m"))
    first = mail.message.get_payload(0)
    assert mail.signers == ["example.org"] and signed.encode() in mail.text
    assert (first["Content-Transfer-Encoding"], first.get_payload(decode=True)) == ("quoted-printable", b"word " * 1000)


def test_mail_from_jmap_is_folded_and_signed_for_its_author(site):
    login = {"Authorization": "Basic " + base64.b64encode(f"oleg@customer.example.com:{PASSWORD}".encode()).decode(), "Content-Type": "application/json"}
    session = json.loads(site.get(f"https://{PUBLIC_NAME}/jmap/session", headers=login).body)

    def call(method, **arguments):
        request = {"using": list(session["capabilities"]), "methodCalls": [[method, {"accountId": next(iter(session["accounts"])), **arguments}, "0"]]}
        return json.loads(site.get(session["apiUrl"], "POST", json.dumps(request), login).body)["methodResponses"][0][1]
    text = message("oleg@customer.example.com", "a@example.net", subject := new_subject(), "x" * 5000, X_Roost_Redirected_By="olga@example.org")
    with site.imap("oleg@customer.example.com") as client:
        client.append("INBOX", None, None, text)
    submission = {"emailId": call("Email/query", filter={"subject": subject})["ids"][0], "identityId": call("Identity/get")["list"][0]["id"]}
    assert call("EmailSubmission/set", create={"k": submission})["created"]
    mail = site.provider.received("a@example.net", subject)
    assert mail.signers == ["customer.example.com"] and longest_line(mail) <= 998 and mail.message.get_payload(decode=True) == b"x" * 5000 + b"\r\n"


def test_an_invitation_is_signed_for_its_organizer(site):
    login = {"Authorization": "Basic " + base64.b64encode(f"oleg@customer.example.com:{PASSWORD}".encode()).decode(), "Content-Type": "text/calendar"}
    home = f"https://{PUBLIC_NAME}/dav/calendars/user/oleg@customer.example.com"
    event = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:test", "BEGIN:VEVENT", "UID:lunch", "DTSTAMP:20260101T000000Z", "DTSTART:20990101T120000Z",
             f"SUMMARY:{(subject := new_subject())}", "ORGANIZER:mailto:oleg@customer.example.com", "ATTENDEE;RSVP=TRUE:mailto:guest@example.net",
             "END:VEVENT", "END:VCALENDAR", ""]
    assert site.get(f"{home}/Lunch/", "MKCALENDAR", None, login).status == 201
    assert site.get(f"{home}/Lunch/lunch.ics", "PUT", "\r\n".join(event), login).status == 201
    mail = site.provider.received("guest@example.net", subject)
    assert (mail.signers, mail.dmarc) == (["customer.example.com"], "pass")


def test_the_port_for_other_hosts_signs_only_for_backends(site):
    def connect(user, password):
        return site.submission(user, 2587, password)
    site.sh("""roost setup --files-only --dir two-hosts --domain example.org --host first.example.org --server backenda=first.example.org,other.test
        cp /etc/roost/postfix.settings one-host.settings
        sed -n '/^2587/,/^$/p' two-hosts/hosts/first.example.org/postfix.settings >>/etc/roost/postfix.settings; roost setup""")
    try:
        with site.smtp(port=2587) as smtp:
            assert not smtp.has_extn("auth")
            assert [smtp.mail("")[0], smtp.rcpt("a@example.net")[0], smtp.rcpt("olga@example.org")[0]] == [250, 450, 450]
        with connect("olga", PASSWORD) as smtp, pytest.raises(smtplib.SMTPRecipientsRefused, match="450"):
            smtp.sendmail("olga@example.org", "a@example.net", message("olga@example.org", "a@example.net", new_subject()))
        with connect("sieve_relay", site.sh("cat /etc/roost/setup/passwords/sieve_relay")) as smtp:
            smtp.sendmail("", "a@example.net", message("oleg@customer.example.com", "a@example.net", reply := new_subject()))
            smtp.sendmail("pat@example.net", "a@example.net",
                          site.provider.signed(message("pat@example.net", "olga@example.org", copy := new_subject(), X_Roost_Redirected_By="olga@example.org")))
        assert site.provider.received("a@example.net", reply).signers == ["customer.example.com"]
        mail = site.provider.received("a@example.net", copy)
        assert mail.sender.startswith("SRS0=") and mail.signers == ["example.net"]
    finally:
        site.sh("cat one-host.settings >/etc/roost/postfix.settings; rm -r one-host.settings two-hosts; roost setup")
    assert not site.sh("postconf -M 2587/inet 2>/dev/null")


def test_the_operators_lists_are_merged(site):
    saved = site.sh("postconf header_checks milter_header_checks").splitlines()
    try:
        site.sh("postconf 'header_checks = regexp:{{/^X-Mailer:/ IGNORE}}' 'milter_header_checks = regexp:{{/^X-Other:/ INFO}}'; roost setup")
        assert "main.cf" not in site.sh("roost setup")
        assert all(word in site.sh("postconf -h milter_header_checks") for word in ("X-Other", "X-Spam"))
        mail = site.provider.received("a@example.net", site.submit("olga", "a@example.net", X_Mailer="Pigeon"))
        assert CLIENT.encode() not in mail.text and b"Pigeon" not in mail.text
    finally:
        site.sh("roost config unset postfix.header_checks postfix.milter_header_checks")
    assert site.sh("postconf header_checks milter_header_checks").splitlines() == saved


def test_submitted_mail_is_completed_and_hides_the_client(site):
    mail = site.provider.received("a@example.net", site.submit("olga", "a@example.net", Date=None, Message_ID=None))
    assert mail.signers == ["example.org"] and mail.message["Date"] and mail.message["Message-ID"].endswith("example.org>")
    assert CLIENT.encode() not in mail.text and b"laptop" not in mail.text
    subject = site.submit("olga", "omar@example.org")
    queue_id = site.stored("omar", subject)[1].get_all("Received")[-1].partition(" id ")[2].split()[0].strip(";")
    wait_for(lambda: subject in site.sh(f"roost trace {queue_id} || true"), "the trace")


def test_generated_mail_is_signed_and_a_redirect_is_sealed(site):
    site.add_user("otto@customer.example.com")
    site.put_script("otto@customer.example.com", """require ["vacation", "copy", "enotify"]; vacation :from "olga@example.org" "Away.";
        redirect :copy "copy@example.net"; notify "mailto:pager@example.net";""")
    subject = site.deliver("otto@customer.example.com")
    for recipient in "pat@example.net", "pager@example.net":
        mail = site.provider.received(recipient, subject)
        assert mail.signers == ["customer.example.com"] and mail.message["Message-ID"].endswith("@customer.example.com>")
    mail = site.provider.received("copy@example.net", subject)
    assert mail.sender.startswith("SRS0=") and (mail.spf, mail.signers, mail.sealers) == ("pass", ["example.net"], ["example.org"])


def test_an_alias_forwards_with_srs_and_a_bounce_returns(site):
    subject = site.deliver("o-both@example.org", "Pat+x@example.net")
    mail = site.provider.received("both@example.net", subject)
    assert mail.sender.startswith("SRS0=") and (mail.spf, mail.signers, mail.sealers) == ("pass", ["example.net"], ["example.org"])
    assert mail.message["ARC-Authentication-Results"].split()[:2] == ["i=1;", "mail.example.org;"]
    assert site.stored("omar", subject)[1]["Return-Path"] == "<Pat+x@example.net>"
    site.provider.send("", mail.sender, message("", mail.sender, bounce := new_subject(), From="mailer-daemon@example.net"))
    assert site.provider.received("Pat+x@example.net", bounce).sender == ""
    with pytest.raises(smtplib.SMTPRecipientsRefused, match="550"):
        site.provider.send("", mail.sender.replace("=Pat", "=Sam"), message("", mail.sender, bounce, From="mailer-daemon@example.net"))


def test_the_sites_own_bounce_is_signed(site):
    site.sh("roost alias add o-gone@example.org never@example.net")
    assert site.provider.received("pat@example.net", site.deliver("o-gone@example.org")).signers == ["example.org"]


def test_a_forged_envelope_sender_is_not_passed_on(site):
    site.provider.send("oleg@customer.example.com", "o-away@example.org", message("pat@example.net", "o-away@example.org", subject := new_subject()))
    assert site.provider.received("away@example.net", subject).sender.startswith("SRS0=")


def test_spam_is_not_forwarded(site):
    send_as_boss(site, ["o-both@example.org", "olga@example.org"], subject := new_subject())
    assert [site.stored(user, subject)[1]["X-Spam-Flag"] for user in ("omar", "olga")] == ["YES", "YES"]
    await_empty_queue(site, subject)
    assert not site.provider.mails(subject)
    for recipients in ["o-away@example.org"], ["o-away+x@example.org", "o-away@example.org"], ["o-away@example.org."], ["o-away+x@example.org"]:
        code, answer = refusal(send_as_boss, site, recipients, new_subject())
        assert code == 554 and "no mailbox" in answer


@pytest.mark.parametrize("keeper, user, alias", [("olga@example.org", "olga", "o-away@example.org"), ("o-both@example.org", "omar", "O-Away+x@example.org")])
def test_spam_is_returned_only_for_an_alias_that_cannot_keep_it(site, keeper, user, alias):
    send_as_boss(site, [keeper, alias], subject := new_subject())
    assert site.stored(user, subject)[0] == "Junk"
    bounce = site.provider.received("pat@example.net", subject)
    assert [line.lower() for line in bounce.text.splitlines() if line.startswith(b"Final-Recipient:")] == [b"final-recipient: rfc822; o-away=roost-local@example.org"]
    await_empty_queue(site, subject)
    assert len(site.provider.mails(subject)) == 1


def test_the_hosts_aliases_forward_with_srs_unless_it_is_spam(site):
    def send(author):
        with site.smtp(source=OUTSIDE, helo=site.provider.mx) as smtp:
            smtp.sendmail("pat@example.net", recipient, site.provider.signed(message("pat@example.net", recipient, subject := new_subject(), From=author)))
        return subject
    recipient = "o-host@" + site.sh("postconf -xh mydestination").split()[0].strip(",").upper()
    site.sh("cp /etc/aliases /root/aliases; echo 'o-host: host@example.net, omar@example.org' >>/etc/aliases; newaliases")
    try:
        mail = site.provider.received("host@example.net", subject := send("pat@example.net"))
        assert mail.sender.startswith("SRS0=") and (mail.spf, mail.signers) == ("pass", ["example.net"]) and b"x-roost-for-host" not in mail.text.lower()
        assert site.stored("omar", subject)[1]["Return-Path"] == "<pat@example.net>"
        mail = site.provider.received("host@example.net", send("olga@example.org"))
        assert (mail.sender, mail.dmarc, mail.message["X-Spam-Flag"]) == ("pat@example.net", "fail", "YES")
    finally:
        site.sh("mv /root/aliases /etc/aliases; newaliases")


@pytest.mark.parametrize("form", ["<o-away(x)@example.org>", "<<o-away@example.org>>", '<"o-away"@example.org>'])
def test_an_unusual_recipient_does_not_escape_the_rules(site, form):
    def send(author):
        with site.smtp(source=OUTSIDE, helo=site.provider.mx) as smtp:
            assert [smtp.mail("pat@example.net")[0], smtp.rcpt("olga@example.org")[0], smtp.docmd("RCPT TO:" + form)[0]] == [250] * 3
            return smtp.data(site.provider.signed(message("pat@example.net", "olga@example.org", subject, From=author)))[0]
    subject = new_subject()
    assert (send("omar@example.org"), send("pat@example.net")) == (554, 250)
    mail = site.provider.received("away@example.net", subject)
    assert mail.sender.startswith("SRS0=") and b"x-roost-forwards" not in mail.text.lower()


def test_a_redirect_needs_the_signature_of_an_author_of_the_site(site):
    site.add_user("opal")
    site.put_script("opal", 'redirect "opal@example.net";')
    assert site.provider.received("opal@example.net", site.submit("olga", "opal@example.org")).signers == ["example.org"]
    subject = new_subject()
    site.sh(f"printf 'From: olga@example.org\\nSubject: {subject}\\n\\nHello.\\n' | runuser -u www-data -- /usr/sbin/sendmail opal@example.org")
    assert site.stored("opal", subject)[0] == "INBOX" and not site.provider.mails(subject)


def test_a_forwarding_loop_is_refused(site):
    text = site.provider.received("away@example.net", site.deliver("o-away@example.org")).text
    for seals in 2, 3:
        known = len(site.provider.server.mails())
        site.provider.send("pat@example.net", "o-away@example.org", text)
        [mail] = wait_for(lambda: [mail for mail in site.provider.server.mails()[known:] if "away@example.net" in mail.recipients], "the next round")
        assert len(mail.message.get_all("ARC-Seal")) == seals
        text = mail.text
    assert "forwarding loop" in refusal(site.provider.send, "pat@example.net", "o-away@example.org", text)[1]


def sendmail(site, account, author, options=""):
    """Returns the subject, or None if the command has failed."""
    text = shlex.quote(f"From: {author}\nSubject: {(subject := new_subject())}\n\nHello.")
    return None if site.sh(f"echo {text} | runuser -u {account} -- /usr/sbin/sendmail {options} a@example.net 2>/dev/null || echo refused") else subject


@pytest.mark.parametrize("account, author, options, shown, signers", [
    ("root", "olga@example.org", "", "olga@example.org", ["example.org"]),
    ("root", "oleg@customer.example.com", "-f oleg@customer.example.com", "oleg@customer.example.com", ["customer.example.com"]),
    ("root", "olga@example.org", "-f bounces@example.org", "olga@example.org", []),
    ("backup", "backup@example.org", "-f backup@example.org", "backup@example.org", ["example.org"]),
    ("backup", "root (Cron Daemon)", "-FCronDaemon -i -B8BITMIME -oem", "backup@example.org", []),
    ("www-data", "olga@example.org", "", "www-data@example.org", []),
    ("www-data", "olga@example.org\nFROM: omar@example.org", "", "www-data@example.org", [])])
def test_only_root_chooses_the_author_of_local_mail(site, account, author, options, shown, signers):
    mail = site.provider.received("a@example.net", sendmail(site, account, author, options))
    assert (mail.message.get_all("From"), mail.signers) == ([shown], signers)


@pytest.mark.parametrize("account", ["www-data", "backup"])
def test_only_root_chooses_the_envelope_sender(site, account):
    for sender in "olga@example.org", f"{account}@customer.example.com", "root", "'<>'":
        assert not sendmail(site, account, "olga@example.org", f"-f {sender}"), sender


def test_the_port_of_the_backends_needs_their_login(site):
    answer = site.answer_on_loopback(2525, "omar@example.org", "DATA", "From: olga@example.org\r\n\r\nHello.\r\n.")
    assert answer.startswith("451") and "sieve_relay" in answer
    for recipient in "a@example.net", "roost-probe=1@example.net":
        assert site.answer_on_loopback(2525, recipient).startswith("454")


def test_this_host_relays_only_with_the_operators_mynetworks(site):
    assert site.answer_on_loopback(25, "a@example.net").startswith("554")
    saved = site.sh("postconf mynetworks")
    try:
        site.sh("postconf mynetworks=127.0.0.1; postfix reload")
        wait_for(lambda: site.answer_on_loopback(25, "a@example.net").startswith("250"), "the reload")
    finally:
        site.sh(f"postconf '{saved}'; postfix reload")


def test_mail_waits_while_the_key_cannot_be_looked_up(site):
    site.sh("mv /run/roost-keys/maps /run/roost-keys/maps.away")
    try:
        assert refusal(site.submit, "olga", "a@example.net")[0] == 451
    finally:
        site.sh("mv /run/roost-keys/maps.away /run/roost-keys/maps")
