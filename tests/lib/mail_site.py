"""Hosts for a site of `roost setup --domain`, and the rest of the Internet for them: a client, and one SMTP server that gets all their mail."""
import base64
import contextlib
import email
import hashlib
import imaplib
import re
import smtplib
import ssl
import textwrap
import uuid

from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding

import debian_hosts
import mta
from debian_hosts import run
from packaged import PASSWORD, copy_package, manual, package
from roost import wait_for

OUTSIDE = "192.0.2.99"


@contextlib.contextmanager
def fresh_hosts(folder, addresses):
    """Each has the package's file and nothing installed."""
    wanted = run("dpkg-deb", "--show", "--showformat=${Depends}, ${Recommends}, curl, etcd-server, postfix", package())
    with contextlib.closing(debian_hosts.Site(folder, debian_hosts.image(wanted), addresses)) as site:
        for host in site:
            copy_package(host, package())
        yield site


def blocks(page, heading):
    section = manual(page).split(f"\n## {heading}\n")[1].split("\n## ")[0]
    return [textwrap.dedent(block) for block in re.findall(r"^    .*\n(?:\n?    .*\n)*", section, re.M)]


def signing_domain(text, record):
    """Verifies the DKIM signature of a message, with relaxed canonicalization, by the text of a DNS record. None: it has none."""
    head, body = text.split(b"\r\n\r\n", 1)
    fields = [(name.lower().strip(), b" ".join(value.split())) for name, value in (f.split(b":", 1) for f in re.split(rb"\r\n(?![ \t])", head))]
    if not (signature := dict(fields).get(b"dkim-signature")):
        return None
    tags = dict(tag.split(b"=", 1) for tag in signature.replace(b" ", b"").split(b";"))
    body = re.sub(rb"[ \t]+", b" ", body).replace(b" \r\n", b"\r\n").rstrip(b"\r\n") + b"\r\n"
    assert tags[b"s"] == b"roost" and hashlib.sha256(body).digest() == base64.b64decode(tags[b"bh"])
    signed = b""
    for wanted in tags[b"h"].lower().split(b":"):
        if found := [field for field in fields if field[0] == wanted][-1:]:
            fields.remove(found[0])
            signed += b"%s:%s\r\n" % found[0]
    signed += b"dkim-signature:" + re.sub(rb"\bb=[^;]*", b"b=", signature)
    key = serialization.load_der_public_key(base64.b64decode(record.split("p=")[1]))
    key.verify(base64.b64decode(tags[b"b"]), signed, padding.PKCS1v15(), hashes.SHA256())
    return tags[b"d"].decode()


class Internet:
    """HOST runs the frontend and Postfix."""

    def __init__(self, host):
        self.host, self.network = host, host.site.network
        self.tls = ssl.create_default_context(cafile=host.root / "etc/roost/ca.pem")
        self.tls.check_hostname = False  # only the hosts know the names
        with self.network():
            self.server = mta.Smtp(host=OUTSIDE)
        host.sh(f"postconf 'relayhost=[{OUTSIDE}]:{self.server.server_address[1]}'; postfix reload")

    def close(self):
        self.server.close()

    def smtp(self, port=25):
        with self.network():
            if port == 465:
                client = smtplib.SMTP_SSL(self.host.address, port, "client.test", timeout=60, context=self.tls)
            else:
                client = smtplib.SMTP(self.host.address, port, "client.test", timeout=60)
        client.ehlo()
        return client

    def submission(self, user, port=587, password=PASSWORD):
        client = self.smtp(port)
        if port != 465:
            client.starttls(context=self.tls)
        client.login(user, password)
        return client

    def imap(self, user):
        with self.network():
            client = imaplib.IMAP4_SSL(self.host.address, ssl_context=self.tls, timeout=60)
        client.login(user, PASSWORD)
        client.select()
        return client

    def send(self, sender, recipient, client=None):
        """Returns the subject."""
        subject = uuid.uuid4().hex
        with client or self.smtp() as smtp:
            smtp.sendmail(sender, recipient, f"From: {sender}\nTo: {recipient}\nSubject: {subject}\nMessage-ID: <{subject}@client.test>\n\nHello.\n")
        return subject

    def received(self, recipient, subject):
        """The envelope sender and the signing domain of a message that has left the site."""
        def find():
            return [m for m in self.server.mails() if recipient in m.recipients and subject in email.message_from_bytes(m.text)["Subject"]]
        [mail] = wait_for(find, f"mail for {recipient}", 90)
        return mail.sender, signing_domain(mail.text, self.host.sh("cat /etc/roost/dkim.txt"))

    def await_stored(self, user, subjects):
        with self.imap(user) as client:
            def has_all():
                client.noop()
                found = str(client.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])"))
                return all(found.count(subject) == 1 for subject in subjects)
            wait_for(has_all, f"each message once in {user}'s INBOX", 90)
