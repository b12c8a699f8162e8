"""Scanners and applications send through Postfix and Rspamd (docs/mta.md)."""
import base64
import contextlib
import json
import random

import pytest

from devices import Device, by_login, by_network
from internet import STRANGER, new_subject
from provider import tags
from roost import wait_for

PAT, DORA = "pat@example.net", "dora@example.org"


@pytest.fixture(scope="module", autouse=True)
def accounts(site):
    site.add_user("dora")


def set_in_postfix(site, name, value):
    old = set(site.sh(f"postconf '{name}={value}'; pidof smtpd || true; postfix reload 2>/dev/null").split())
    wait_for(lambda: not old & set(site.sh("pidof smtpd || true").split()), "the processes with the old value have ended")


@contextlib.contextmanager
def postfix_with(site, name, value):
    saved = site.sh(f"postconf -h {name}").strip()
    set_in_postfix(site, name, value)
    try:
        yield
    finally:
        set_in_postfix(site, name, saved)


@pytest.mark.parametrize("admit", [by_network, by_login])
def test_mail_is_signed_and_reaches_the_inbox(site, admit):
    device = admit(site, f"{admit.__name__}@example.org")
    mail = device.assert_sends("dora", body="A scanned line. " * 100, From=None, X_Spam_Flag="YES", Comments="A scanned page. " * 100)
    assert [len(mail.message.get_all(field)) for field in ("From", "Date", "Message-ID", "Comments")] == 4 * [1]
    assert {"date", "message-id"} <= {name.strip() for name in tags(mail.message["DKIM-Signature"])["h"].lower().split(":")}
    assert max(map(len, mail.text.splitlines())) <= 998
    assert device.assert_sends("dora", Message_ID="<own@scanner>").message.get_all("Message-ID") == ["<own@scanner>"]

    scan = base64.encodebytes(random.Random(1).randbytes(3_000_000)).decode().replace("\n", "\r\n")
    assert scan.encode() in device.assert_sends("dora", body=scan, Content_Type="application/pdf", Content_Transfer_Encoding="base64").text

    for fields in {"From": DORA}, {"Sender": DORA}, {"From": "boss@example.net", "Resent_From": device.address}:
        assert "is not one of your addresses" in device.refusal(PAT, **fields)
    for sender in DORA, "":
        assert ("only its own address" if device.password else "no device with this sender") in device.refusal(PAT, sender=sender)
    assert device.refusal("nobody@example.org").startswith("550")


def test_other_mail_stays_incoming_mail(site):
    scanner, stranger = by_network(site, "d-scanner@example.org"), Device(site, "d-scanner@example.org", STRANGER)
    by_network(site, "d-fax@example.org").assert_sends("dora")
    assert f"Relay access denied; no login, and no device with this sender is registered for {STRANGER}" in stranger.refusal(PAT)
    assert stranger.refusal(DORA, X_Roost_Device="yes").startswith("554")
    assert "not one of your addresses" in scanner.refusal(PAT, From="d-fax@example.org")
    ordinary = {"Date": "Mon, 4 Jan 2027 10:00:00 +0000", "Message_ID": "<1@example.org>"}
    for client in stranger, Device(site, "boss@example.org"):
        with site.smtp(source=client.source) as smtp:
            code = smtp.mail(client.address)[0], smtp.rcpt(DORA)[0], smtp.data(client.scan(DORA, subject := new_subject(), **ordinary))[0]
        assert code == (250, 250, 554) or site.stored("dora", subject)[0] == "Junk"


def test_a_device_that_is_also_in_mynetworks_is_signed(site):
    device = by_network(site, "d-old@example.org", "192.0.2.41")
    with postfix_with(site, "mynetworks", device.source):
        device.assert_sends("dora")


def test_both_ways_count_against_one_limit(site):
    scanner, login = by_network(site, "d-busy@example.org"), by_login(site, "d-busy@example.org")
    site.sh("roost rule device d-busy@example.org --limit 4")
    scanner.send(PAT, DORA)
    subject = login.send(PAT, port=465)
    assert scanner.refusal(PAT, DORA).startswith("450 4.7.1")
    scanner.send(DORA)
    assert "the device has reached the limit of 4" in login.refusal(PAT) and scanner.refusal(DORA).startswith("450")
    wait_for(lambda: json.loads(site.sh("roost rule device d-busy@example.org --json"))["sent"] == 4, "the counts are published")
    site.provider.received(PAT, subject)
    wait_for(lambda: "device:d-busy@example.org" in site.sh("roost trace --from d-busy@example.org"), "the trace names the device")


@pytest.mark.parametrize("admit, code", [(by_network, 554), (by_login, 421)])
def test_a_removal_stops_a_message_that_has_begun(site, admit, code):
    device = admit(site, "d-gone@example.org")
    with contextlib.closing(device.connect()) as smtp:
        assert [smtp.mail(device.address)[0], smtp.rcpt(PAT)[0], smtp.docmd("DATA")[0]] == [250, 250, 354]
        site.sh(f"roost rule device-remove {device.address}")
        smtp.send(device.scan(PAT, new_subject(), From=DORA) + b".\r\n")
        assert smtp.getreply()[0] == code
    assert device.refusal(PAT)[:3] in ("554", "535")


def test_without_the_policy_service_a_device_waits_and_other_mail_arrives(site):
    device = by_network(site, "d-waits@example.org")
    with postfix_with(site, "device_check", site.sh("postconf -h device_check").strip().replace(":2529", ":2")):
        assert device.refusal(PAT).startswith("4")
        assert site.stored("dora", site.deliver(DORA))[0] == "INBOX"
