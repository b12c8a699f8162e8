"""Postfix asks the policy service: limits on recipients, the end of open sessions, locks and full mailboxes."""
import json
import smtplib

import pytest

from internet import PASSWORD, message, new_subject
from roost import wait_for


def send(smtp, user, *recipients):
    assert smtp.sendmail(f"{user}@example.org", recipients, message(f"{user}@example.org", recipients[0], subject := new_subject())) == {}
    return subject


def refusal(smtp, user, *recipients):
    with pytest.raises(smtplib.SMTPResponseException) as error:
        send(smtp, user, *recipients)
    smtp.rset()
    return f"{error.value.smtp_code} {error.value.smtp_error.decode()}"


def counted(site, user):
    return json.loads(site.sh(f"roost user limit {user} --json"))["sent"]


def test_submitted_and_redirected_mail_is_counted_once(site):
    site.add_user("busy")
    site.put_script("busy", 'redirect "pat@example.net";')
    site.provider.received("pat@example.net", site.deliver("busy@example.org"))
    with site.submission("busy", 465) as smtp:
        site.provider.received("pat@example.net", send(smtp, "busy", "pat@example.net", "sam@example.net"))
    wait_for(lambda: counted(site, "busy") == 3, "three recipients are counted under setup's limit")
    site.sh("roost user limit busy 4")
    try:
        with site.submission("busy") as smtp:
            assert refusal(smtp, "busy", *(f"r{n}@example.net" for n in range(5))).startswith("550 5.5.3")
            assert "limit of 4 recipients an hour" in refusal(smtp, "busy", "pat@example.net", "sam@example.net")
            send(smtp, "busy", "pat@example.net")
            assert refusal(smtp, "busy", "pat@example.net").startswith("450 4.7.1")
        assert "The user busy has reached the limit" in site.sh("roost status || true")
    finally:
        site.sh("roost user limit busy default")


@pytest.mark.parametrize("port, command", [(587, "user disable"), (465, "session end"), (587, "user passwd")])
def test_an_open_session_is_ended(site, port, command):
    site.add_user(user := command.replace(" ", "-"))
    with site.submission(user, port) as smtp:
        send(smtp, user, "pat@example.net")
        site.sh(f"echo '{PASSWORD}' | roost {command} {user} && roost user enable {user}")
        site.submit(user, "pat@example.net", port=port)
        assert smtp.mail(f"{user}@example.org")[0] == 421
        with pytest.raises(smtplib.SMTPServerDisconnected):
            smtp.noop()


def test_a_lock_stops_a_message_that_has_begun_and_holds_the_queue(site):
    site.add_user("robbed")
    site.sh("postconf defer_transports=smtp && postfix reload")
    try:
        queued = site.submit("robbed", "pat@example.net")
        with site.submission("robbed") as smtp:
            assert [smtp.mail("robbed@example.org")[0], smtp.rcpt("pat@example.net")[0], smtp.docmd("DATA")[0]] == [250, 250, 354]
            assert json.loads(site.sh("roost user lock robbed --json"))["messages_held"] == 1
            smtp.send(b"From: robbed@example.org\r\nSubject: Late\r\n\r\ntext\r\n.\r\n")
            assert smtp.getreply()[0] == 421
    finally:
        site.sh("postconf -X defer_transports && postfix reload")
    arrived = site.deliver("robbed@example.org")
    site.sh(f"echo '{PASSWORD}' | roost user unlock robbed")
    assert site.stored("robbed", arrived)[0] == "INBOX"
    assert [entry["queue_name"] for entry in map(json.loads, site.sh("postqueue -j").splitlines()) if entry["sender"] == "robbed@example.org"] == ["hold"]
    site.sh("roost queue release --user robbed")
    site.provider.received("pat@example.net", queued)


def test_port_25_defers_a_full_mailbox(site):
    site.add_user("crammed")
    site.stored("crammed", site.deliver("crammed@example.org", body="A line of the minutes of our meeting.\n" * 100))
    site.sh("roost quota set crammed 1K")
    with site.smtp() as smtp:
        smtp.mail("pat@example.net")
        assert [smtp.rcpt(address)[0] for address in ("crammed@example.org", "fred@example.org", "nobody@example.org")] == [452, 250, 550]
        site.sh("roost quota set crammed 1M")
        assert smtp.rcpt("crammed@example.org")[0] == 250
