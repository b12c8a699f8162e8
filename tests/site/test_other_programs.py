"""Follows the manual's recipes for Mailman, SOGo and DMARC reports word for word, with Debian's packages on one host."""
import contextlib
import gzip
import re
import smtplib
from pathlib import Path

import pytest

import attached
import internet
import scratch
from activesync import FOLDERS, Phone
from internet import PUBLIC_NAME, message, new_subject
from packaged import PASSWORD, blocks
from roost import wait_for

PACKAGES = "dmarc-cat mailman3 postgresql sogo sogo-activesync".split()
LIST, LIST_DOMAIN, PAT = "team@lists.example.org", "lists.example.org", "pat@example.net"
REPORT = """<?xml version="1.0" encoding="UTF-8"?>
<feedback>
  <report_metadata>
    <org_name>example.net</org_name><email>dmarc@example.net</email><report_id>1</report_id>
    <date_range><begin>1798761600</begin><end>1798847999</end></date_range>
  </report_metadata>
  <policy_published><domain>example.org</domain><adkim>r</adkim><aspf>r</aspf><p>quarantine</p><sp>quarantine</sp><pct>100</pct></policy_published>
  {}
</feedback>"""
RECORD = """<record>
  <row><source_ip>{0}</source_ip><count>{1}</count>
    <policy_evaluated><disposition>none</disposition><dkim>{2}</dkim><spf>{2}</spf></policy_evaluated></row>
  <identifiers><header_from>example.org</header_from></identifiers>
  <auth_results><dkim><domain>example.org</domain><result>{2}</result></dkim><spf><domain>example.org</domain><result>{2}</result></spf></auth_results>
</record>"""


@pytest.fixture(scope="module")
def site():
    if reason := internet.obstacle():
        pytest.skip(reason)
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-recipes.")), downloaded=PACKAGES)) as site:
        site.set_up("--webmail")
        yield site


@pytest.fixture(scope="module")
def mailman(site):
    """The list has the members fred, who owns it, and pat. Later changes of the site must keep it working."""
    site.sh(*blocks("mailing-lists.md", "Install Mailman"))
    settings, records = blocks("mailing-lists.md", "Connect Postfix")
    site.sh(settings)
    site.publish(records)
    site.host.until("exec 3<>/dev/tcp/127.0.0.1/8024")
    site.sh(*blocks("mailing-lists.md", "Create a list"))
    site.sh("roost setup; roost config set recipient_delimiter +-")


def members(site):
    return site.sh(f"mailman-wrapper members --email-only {LIST}").split()


def send_as_stranger(site, sender, recipient, **fields):
    with site.smtp() as smtp:
        smtp.sendmail(sender, recipient, message(sender, recipient, subject := new_subject(), **fields))
    return subject


def rcpt_code(smtp, sender, recipient):
    smtp.rset()
    code = smtp.mail(sender)[0]
    return smtp.rcpt(recipient)[0] if code == 250 else code


def test_posts_reach_all_members_and_pass_dmarc(site, mailman):
    for subject in site.deliver(LIST), site.submit("fred", LIST):
        mail = site.provider.received(PAT, subject)
        assert (mail.spf, mail.signers, mail.dmarc) == ("pass", ["example.org"], "pass")
        assert mail.message["From"].endswith(f"<{LIST}>") and mail.sender == f"team-bounces@{LIST_DOMAIN}"
        folder, stored = site.stored("fred", subject)
        assert (folder, stored["X-Spam-Flag"], stored["List-Post"]) == ("INBOX", None, f"<mailto:{LIST}>")
    assert site.stored("fred", site.deliver(f"postmaster@{LIST_DOMAIN}"))[0] == "INBOX"
    assert site.stored("fred", site.deliver(f"team-owner@{LIST_DOMAIN}"))[0] == "INBOX"


def test_a_subscribers_rule_on_attachments_stops_no_other_copy(site, mailman):
    site.sh("roost rule refuse .dwg --domain example.org")
    subject, text = attached.mail(PAT, LIST, attached.part(name="plan.dwg"))
    site.provider.send(PAT, LIST, text)
    assert site.provider.received(PAT, subject).dmarc == "pass" and site.stored("fred", subject)[0] == "Junk"


def test_spam_and_strangers_are_held(site, mailman):
    held = {send_as_stranger(site, "fred@example.org", LIST): "x-spam-flag", site.deliver(LIST, "sam@example.net", Reply_To=PAT): "not from a list member"}
    for subject, reason in held.items():
        notice = site.stored("fred", subject)[1]
        assert "requires approval" in notice["Subject"] and reason in str(notice).lower()
        assert not site.provider.mails(subject)

    folder, forgery = site.stored("fred", send_as_stranger(site, "boss@example.org", f"team-owner@{LIST_DOMAIN}"))
    assert (folder, forgery["DKIM-Signature"]) == ("Junk", None) and forgery["From"].endswith(LIST_DOMAIN)


def test_commands_and_bounces_reach_mailman(site, mailman):
    def answer_to(recipient, sender, **fields):
        before = len(site.provider.server.mails())
        site.deliver(recipient, sender, **fields)
        return wait_for(lambda: [mail for mail in site.provider.server.mails()[before:] if sender in mail.recipients], "Mailman's answer", 90)[0]

    assert b"echo hello" in answer_to(f"team-request@{LIST_DOMAIN}", "kim@example.net", Subject="echo hello").message.get_payload(decode=True)
    request = answer_to(f"team-join@{LIST_DOMAIN}", "lee@example.net")
    assert request.dmarc == "pass" and request.signers
    site.deliver(re.search(r"team-confirm\+\w+@[\w.]+", request.message["From"])[0], "lee@example.net", Subject="Re: your request")
    wait_for(lambda: "lee@example.net" in members(site), "the subscription", 90)

    site.sh(f"echo never@example.net | mailman-wrapper addmembers --no-welcome-msg - {LIST}")
    site.deliver(LIST)
    site.deliver(f"team-bounces+lee=example.net@{LIST_DOMAIN}", "lee@example.net")
    for line in "Member never@example.net .* bounce score = 1", "VERPed bounce message":
        site.host.until(f"grep -q '{line}' /var/log/mailman3/bounce.log", seconds=200)  # Mailman reads bounces every two minutes


def test_the_lists_open_no_relay(site, mailman):
    with site.smtp() as smtp:
        for recipient in f"nobody@{LIST_DOMAIN}", f"team-x@{LIST_DOMAIN}", "kim@example.net", f"kim%example.net@{LIST_DOMAIN}":
            assert rcpt_code(smtp, PAT, recipient) >= 500, recipient
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        site.submit("fred", f"nobody@{LIST_DOMAIN}")
    with pytest.raises(ConnectionRefusedError):
        site.connect(PUBLIC_NAME, 8025)

    password = site.sh("sed -n 's/^smtp_pass: //p' /etc/mailman3/mailman.cfg")
    assert "Permission denied" in site.host.fails("su nobody -s /bin/sh -c 'cat /etc/mailman3/mailman.cfg'")
    for login, sender, code in [(None, LIST, 554), (("fred", PASSWORD), LIST, 554), (("mailman", password), "fred@example.org", 554), (("mailman", password), LIST, 250)]:
        with site.host.network(), smtplib.SMTP("127.0.0.1", 8025, "localhost") as smtp:
            smtp.ehlo()
            if login:
                smtp.login(*login)
            assert rcpt_code(smtp, sender, PAT) == code, (login, sender)


def test_a_host_without_mailman_defers_only_the_lists(site, mailman):
    table = "/var/lib/mailman3/data/postfix_lmtp"
    site.sh(f"mv {table} table; roost setup; systemctl restart postfix")
    try:
        site.host.until("exec 3<>/dev/tcp/127.0.0.1/25")
        with site.smtp() as smtp:
            assert rcpt_code(smtp, PAT, LIST) == 451
        assert site.stored("fred", site.deliver("fred@example.org"))[0] == "INBOX"
    finally:
        site.sh(f"mv table {table}; postfix reload")


def test_a_phone_synchronizes_through_sogo(site):
    site.sh(*blocks("activesync.md", "Install SOGo"))
    site.sh(*blocks("activesync.md", "Connect nginx"))
    site.sh("roost setup; roost config set maxmessagesize 40000000")
    site.add_user(user := new_subject())
    site.sh(f"roost folder create --user {user} Projects")
    address = f"{user}@example.org"
    password = site.sh(f"roost user app-password add {user} phone --protocols imap,smtp,jmap").split()[-1]
    phone, intruder = Phone(site, PUBLIC_NAME, address, password), Phone(site, PUBLIC_NAME, address, "not the password")
    wait_for(lambda: site.get(phone.url, "OPTIONS", headers=phone.headers).status == 200, "SOGo answers", 60)
    intruder.headers["x-webobjects-remote-user"] = address
    assert intruder.post(FOLDERS, "FolderSync", {"SyncKey": "0"}).status == 401
    assert Phone(site, PUBLIC_NAME, "Fred@example.org", PASSWORD).folder_changes()
    assert site.get(f"https://{PUBLIC_NAME}/SOGo/").status == 404

    ids = {name.lower(): folder for _, folder, name in phone.folder_changes()}
    site.stored(user, subject := site.deliver(address))
    assert phone.new_subjects(ids["inbox"]) == [] and phone.new_subjects(ids["inbox"]) == [subject]

    response = phone.send(message(address, PAT, subject := new_subject()))
    assert (response.status, response.body) == (200, b"")
    mail = site.provider.received(PAT, subject)
    assert (mail.sender, mail.signers, mail.dmarc) == (address, ["example.org"], "pass") and site.stored(user, subject)[0] == "Sent"

    with site.imap(user) as imap:
        assert imap.rename("Projects", "Plans")[0] == "OK"
    assert phone.folder_changes() == [("Update", ids["projects"], "Plans")]

    site.sh(f"roost user disable {user}")
    wait_for(lambda: phone.post(FOLDERS, "FolderSync", {"SyncKey": "0"}).status in (401, 403), "the phone is refused")
    site.sh(f"su sogo -s /bin/sh -c 'sogo-tool remove {address}'")


def test_dmarc_cat_shows_a_report(site):
    records = RECORD.format("192.0.2.1", 41, "pass") + RECORD.format(internet.STRANGER, 3, "fail")
    (site.host.root / "root/example.net!example.org!1798761600!1798847999.xml.gz").write_bytes(gzip.compress(REPORT.format(records).encode()))
    install, example = blocks("clients.md", "Read DMARC reports")
    site.sh(install)
    command, *shown = example.removeprefix("$ ").splitlines()
    printed = [line.split() for line in site.sh(command).splitlines()]
    assert all(line.split() in printed for line in shown if line != "..."), printed
