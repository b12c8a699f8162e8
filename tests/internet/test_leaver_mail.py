"""A leaver's mail passes the real Postfix and Rspamd (docs/users.md)."""
import smtplib

import pytest


def test_a_leavers_mail_is_forwarded_and_answered(site):
    for name in "leo", "lisa", "lobby":
        site.add_user(name)
    site.put_script("leo", 'require "vacation"; redirect "private@example.net"; vacation "On holiday.";')
    site.sh("roost user send-as lobby --add leo")
    site.sh("roost user leave leo --forward heir@example.net --forward lisa@example.org --no-copy --reply 'Leo has left.' --share-with lisa")
    with pytest.raises(smtplib.SMTPAuthenticationError):
        site.submit("leo", "pat@example.net", sender="lobby@example.org")

    subject = site.deliver("leo@example.org")
    mail = site.provider.received("heir@example.net", subject)
    assert mail.sender.startswith("SRS0=") and (mail.spf, mail.signers, mail.sealers) == ("pass", ["example.net"], ["example.org"])
    reply = site.provider.received("pat@example.net", subject)
    assert reply.signers == ["example.org"] and reply.message["From"] == "leo@example.org" and b"Leo has left." in reply.text
    assert site.stored("lisa", subject)[0] == "INBOX" and len(site.provider.mails(subject)) == 2

    subject = site.submit("lobby", "leo@example.org")
    assert site.provider.received("heir@example.net", subject).signers == ["example.org"]
    assert site.stored("lisa", subject)[0] == "INBOX"
