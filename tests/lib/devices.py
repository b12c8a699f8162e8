"""Scanners and applications that send through a site of internet.py."""
import json
import smtplib

from internet import PUBLIC_NAME, message, new_subject

OFFICE = "192.0.2.40"  # where the devices are


class Device:
    """A client with the sender ADDRESS at the IP address SOURCE. With a PASSWORD it uses AUTH LOGIN, and otherwise it uses port 25 without TLS."""

    def __init__(self, site, address, source=OFFICE, password=None):
        self.site, self.address, self.source, self.password = site, address, source, password
        site.add_address(source)

    def connect(self, name=PUBLIC_NAME, port=None):
        port = port or (587 if self.password else 25)
        client = self.site.smtp(name, port, self.source, "scanner")
        if port == 587:
            client.starttls(context=self.site.tls())
        if self.password:
            client.ehlo()
            client.user, client.password = self.address, self.password
            client.auth("LOGIN", client.auth_login, initial_response_ok=False)
        return client

    def scan(self, recipient, subject, **fields):
        """A message as simple devices write it."""
        return message(self.address, recipient, subject, **{"Date": None, "Message_ID": None, **fields})

    def send(self, *recipients, sender=None, name=PUBLIC_NAME, port=None, **fields):
        """Returns the subject. SENDER replaces the envelope's, and NAME is the MX."""
        with self.connect(name, port) as smtp:
            text = self.scan(recipients[0], subject := new_subject(), **fields)
            assert smtp.sendmail(self.address if sender is None else sender, recipients, text) == {}
        return subject

    def refusal(self, *recipients, **options):
        """The reply with which send() fails, as in "554 5.7.1 ..."."""
        try:
            self.send(*recipients, **options)
        except smtplib.SMTPRecipientsRefused as error:
            code, text = error.recipients[recipients[0]]
        except smtplib.SMTPResponseException as error:
            code, text = error.smtp_code, error.smtp_error
        else:
            raise AssertionError("the message was accepted")
        return f"{code} {text.decode()}"

    def assert_sends(self, user, name=PUBLIC_NAME, **options):
        """One message reaches USER's INBOX, and the provider with a valid signature. Returns the provider's copy."""
        subject = self.send("pat@example.net", user if "@" in user else f"{user}@example.org", name=name, **options)
        mail = self.site.provider.received("pat@example.net", subject)
        assert (mail.sender, mail.signers, mail.dmarc) == (self.address, [self.address.partition("@")[2]], "pass")
        assert [field for field in mail.message if field.lower().startswith(("x-spam", "x-roost"))] == []
        assert self.site.stored(user, subject)[0] == "INBOX"
        return mail


def by_network(site, address, source=OFFICE):
    site.sh(f"roost rule device {address} --network {source}")
    return Device(site, address, source)


def by_login(site, address, source=OFFICE):
    return Device(site, address, source, json.loads(site.sh(f"roost rule device {address} --login --json"))["password"])
