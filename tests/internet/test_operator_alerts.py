"""Alerts leave a site of one host through its Postfix, also while its member or its directory is down."""
import email

import pytest

from roost import wait_for

OPERATOR = "operator@example.net"
FILES, RELOAD = "/etc/roost/mupdate.conf /etc/roost/backend-*.conf", "systemctl reload roost-mupdate 'roost-backend@*'"


@pytest.fixture(scope="module", autouse=True)
def outside_address(site):
    site.sh(f"roost setup --alerts {OPERATOR}; echo 'alert_delay_s: 10' | tee -a {FILES}; {RELOAD}")
    yield
    site.sh(f"sed -i /^alert_delay_s/d {FILES}; roost setup --alerts postmaster; {RELOAD}")


def test_the_test_mail_is_signed_and_reaches_the_first_user(site):
    site.sh("roost test-alert")
    assert "example.org" in site.provider.received(OPERATOR, "TEST: Alerts").signers
    assert site.stored("fred", "TEST: Alerts")[0] == "INBOX"


def first_line(site, subject):
    mail = wait_for(lambda: site.provider.mails(subject), subject, 120, pause=0.5)[0]
    return email.message_from_bytes(mail.text).get_payload(decode=True).decode().splitlines()[0]


@pytest.mark.parametrize("unit, label, words, effect, end", [
    ("roost-backend@backenda1", "CRITICAL", "", "Users are not served.", ""),
    ("roost-mupdate", "WARNING", "The mupdate server is down", "Some users may be affected. No mail is lost.", "The mupdate server is back")])
def test_an_outage_is_mailed_while_it_lasts(site, unit, label, words, effect, end):
    with site.stopped(unit):
        assert first_line(site, f"{label}: {words}").startswith(effect)
    assert first_line(site, f"ENDED: {end}").startswith("Users are served")  # the postmaster's copy may still wait
    site.sh("postqueue -f")
    wait_for(lambda: site.folders("fred", f"{label}: {words}"), "the postmaster's copy", 90, pause=0.5)
