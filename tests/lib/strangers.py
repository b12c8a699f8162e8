"""Mail from other sites to port 25 of a site of internet.py."""
import smtplib

import pytest

from internet import OUTSIDE, PUBLIC_NAME, STRANGER, message, new_subject
from signed_dns import quoted

# Together these score more than 15.
SPAMMY = {"X_Spam_Flag": "YES", "X_KLMS_AntiSpam_Status": "spam", "X_UI_Filterresults": "junk:10", "X_Forefront_Antispam_Report": "SFV:SPM"}


def send(site, sender, recipient, source=STRANGER, above=b"", mx=PUBLIC_NAME, **fields):
    """Sends an unsigned message to port 25, and returns its subject."""
    with site.smtp(mx, source=source, helo="mx.example.net" if source == OUTSIDE else "stranger.example.com") as smtp:
        smtp.sendmail(sender, recipient, above + message(sender, recipient, subject := new_subject(), **fields))
    return subject


def refusal(*args, **fields):
    with pytest.raises(smtplib.SMTPResponseException) as error:
        send(*args, **fields)
    return f"{error.value.smtp_code} {error.value.smtp_error.decode()}"


def new_domain(site, spf="v=spf1 -all", policy=None):
    domain = f"{new_subject()}.com"
    site.dns.set(domain, "MX", "10 mx.example.net.")
    if spf:
        site.dns.set(domain, "TXT", quoted(spf))
    if policy:
        site.dns.set(f"_dmarc.{domain}", "TXT", quoted(f"v=DMARC1; p={policy}"))
    return domain
