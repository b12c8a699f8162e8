"""Another mail provider on the test network. It checks mail with libraries that Roost's site does not use, and refuses what a strict provider would."""
import base64
import contextlib
import email
import email.policy
import email.utils
import http.server
import smtplib
import ssl
import threading
import types
from unittest import mock

import dkim
import spf
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.x509 import load_der_x509_certificate

import mta
from roost import wait_for
from signed_dns import quoted

SPF_LOCK = threading.Lock()


def check_spf(zone, address, sender, helo):
    def lookup(name, kind, *_):
        values = {"TXT": lambda r: list(r.strings), "MX": lambda r: (r.preference, r.exchange.to_text(True)), "PTR": lambda r: r.target.to_text(True)}
        return [((name, kind), values.get(kind, str)(record)) for record in zone.get(name, kind)]
    with SPF_LOCK, mock.patch.object(spf, "DNSLookup", lookup):
        return spf.check2(address, sender, helo)[0]


def tags(text):
    return dict(tag.split("=", 1) for tag in "".join(text.split()).split(";") if tag)


def is_aligned(a, b):
    return a.lower().split(".")[-2:] == b.lower().split(".")[-2:]


def judge(zone, address, helo, sender, text):
    """The results of SPF, DKIM, ARC and DMARC. SIGNERS and SEALERS are the domains of the valid signatures and of a valid chain."""
    def key(name, timeout=0):
        return "".join(zone.texts(name.decode())).encode() or None

    def is_valid(index):
        with contextlib.suppress(dkim.DKIMException):
            return dkim.DKIM(text).verify(index, key)
    message = email.message_from_bytes(text, policy=email.policy.compat32)
    signers = [tags(field)["d"] for index, field in enumerate(message.get_all("DKIM-Signature", [])) if is_valid(index)]
    is_sealed = dkim.arc_verify(text, dnsfunc=key)[0] == dkim.CV_Pass
    result = check_spf(zone, address, sender, helo)
    author = email.utils.parseaddr(str(message["From"]))[1].rpartition("@")[2]
    vouching = signers + [sender.rpartition("@")[2] or helo] * (result == "pass")
    policy = "".join(zone.texts(f"_dmarc.{author}") or zone.texts("_dmarc." + ".".join(author.split(".")[-2:]))) if author else ""
    return types.SimpleNamespace(sender=sender, text=text, message=message, helo=helo, client=address, spf=result, signers=signers,
                                 sealers=[tags(field)["d"] for field in message.get_all("ARC-Seal", []) if is_sealed],
                                 dmarc="pass" if any(is_aligned(author, domain) for domain in vouching) else "fail", policy=tags(policy).get("p", "none"))


class ProviderSession(mta.SmtpSession):
    def is_encrypted(self):
        return isinstance(self.connection, ssl.SSLSocket)

    def say(self, text):
        if text:
            super().say(text)

    def answer(self, line):
        verb, *words = line.split()
        if verb == "EHLO":
            self.helo = words[0]
            return "250-provider\r\n" + "250-STARTTLS\r\n" * bool(self.server.tls and not self.is_encrypted()) + "250-AUTH PLAIN\r\n250-8BITMIME\r\n250 SMTPUTF8"
        if verb == "STARTTLS":
            self.say("220 ready")
            self.connection = self.server.tls.wrap_socket(self.connection, server_side=True)
            self.rfile, self.wfile = self.connection.makefile("rb"), self.connection.makefile("wb", buffering=0)
            return None
        if verb == "AUTH":
            return self.server.log_in(self, words)
        if verb == "MAIL":
            self.recipients = []
        reply = super().answer(line)
        if verb == "RCPT" and not reply.startswith("250"):
            self.recipients.pop()
        return reply

    def accept(self, mail):
        found = judge(self.server.zone, self.client_address[0], self.helo, mail.sender.replace("<>", ""), mail.text)
        found.recipients, found.is_encrypted, found.login = mail.recipients, self.is_encrypted(), getattr(self, "login", None)
        if found.login is None and found.spf != "pass" and not found.signers:
            return "550 5.7.26 the sender passes neither SPF nor DKIM"
        if found.login is None and found.dmarc == "fail" and found.policy != "none" and not found.sealers:
            return "550 5.7.1 refused by the author's DMARC policy"
        self.server.accepted.append(found)
        return "250 2.0.0 accepted by the provider"


class ProviderSmtp(mta.Smtp):
    def __init__(self, zone, address, port):
        self.zone, self.tls, self.accounts = zone, None, {}
        super().__init__(port, ProviderSession, address)

    def log_in(self, session, words):
        if len(words) < 2:
            session.say("334 ")
        _, name, password = base64.b64decode(words[1] if words[1:] else session.rfile.readline()).decode().split("\0")
        self.logins.add((name, session.is_encrypted()))
        if self.accounts.get(name) != password:
            return "535 5.7.8 wrong login"
        session.login = name
        return "235 welcome"


class PolicyHandler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/plain")
        self.end_headers()
        self.wfile.write(self.server.policy.encode())

    def log_message(self, *_):
        pass


class Provider:
    """Has DOMAIN, with its MX at ADDRESS. Recipients that begin with "never" are refused, and those with "later" are deferred."""

    def __init__(self, internet, domain, address, port=25):
        self.internet, self.zone, self.domain, self.address, self.mx = internet, internet.dns, domain, address, f"mx.{domain}"
        self.web = None
        with internet.network():
            self.server = ProviderSmtp(self.zone, address, port)
        self.use_certificate(self.mx)
        key = rsa.generate_private_key(65537, 2048)
        self.key = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption())
        public = key.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        internet.publish_host(self.mx, address)
        self.zone.set(domain, "MX", f"10 {self.mx}.")
        self.zone.set(domain, "TXT", quoted("v=spf1 mx -all"))
        self.zone.set(f"key._domainkey.{domain}", "TXT", quoted(f"v=DKIM1; k=rsa; p={base64.b64encode(public).decode()}"))
        self.zone.set(f"_dmarc.{domain}", "TXT", quoted("v=DMARC1; p=reject"))

    def close(self):
        self.server.close()
        if self.web:
            self.web.shutdown()
            self.web.server_close()

    def server_context(self, name):
        folder = self.internet.folder / "certificates" / name
        certificate = self.internet.ca.issue(folder, name)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(folder / "fullchain.pem", folder / "privkey.pem")
        return context, load_der_x509_certificate(certificate)

    def use_certificate(self, name):
        """Presents a public certificate for NAME from now on. None: it offers no STARTTLS."""
        self.server.tls, self.certificate = self.server_context(name) if name else (None, None)

    def publish_mta_sts(self):
        with self.internet.network():
            self.web = http.server.ThreadingHTTPServer((self.address, 443), PolicyHandler)
        self.web.socket = self.server_context(f"mta-sts.{self.domain}")[0].wrap_socket(self.web.socket, server_side=True)
        self.web.policy = f"version: STSv1\r\nmode: enforce\r\nmx: {self.mx}\r\nmax_age: 86400\r\n"
        threading.Thread(target=self.web.serve_forever, args=(0.1,), daemon=True).start()
        self.zone.set(f"mta-sts.{self.domain}", "A", self.address)
        self.zone.set(f"_mta-sts.{self.domain}", "TXT", quoted("v=STSv1; id=1"))

    def mails(self, subject):
        """What judge() has found about each accepted message with SUBJECT in its text, with `recipients`, `is_encrypted` and `login`."""
        return [mail for mail in self.server.mails() if subject.encode() in mail.text]

    def received(self, recipient, subject):
        [mail] = wait_for(lambda: [mail for mail in self.mails(subject) if recipient in mail.recipients], f"mail for {recipient}", 90)
        return mail

    def signed(self, text):
        return dkim.sign(text, b"key", self.domain.encode(), self.key) + text

    def mta_sts_policy(self, domain):
        """Its fields, each as a list. It is empty if there is no policy that can be fetched with a public certificate."""
        policy = {}
        with contextlib.suppress(OSError):
            if self.zone.texts(f"_mta-sts.{domain}") and (answer := self.internet.get(f"https://mta-sts.{domain}/.well-known/mta-sts.txt", public=True)).status == 200:
                for line in answer.body.decode().splitlines():
                    policy.setdefault(line.partition(":")[0], []).append(line.partition(":")[2].strip())
        return policy

    def send(self, sender, recipients, text):
        """Signs TEXT, and delivers it to the first MX that answers and meets the domain's MTA-STS policy. Returns that MX."""
        domain = ([recipients] if isinstance(recipients, str) else recipients)[0].rpartition("@")[2]
        policy, error = self.mta_sts_policy(domain), OSError(f"{domain} has no MX that its policy allows")
        is_enforced = policy.get("mode") == ["enforce"]
        for name in (record.exchange.to_text(True) for record in sorted(self.zone.get(domain, "MX"), key=lambda record: record.preference)):
            if is_enforced and name not in policy["mx"]:
                continue
            try:
                smtp = self.internet.smtp(name, source=self.address, helo=self.mx)
                smtp.starttls(context=self.internet.tls(public=is_enforced))
            except (OSError, smtplib.SMTPException) as failure:
                error = failure
                continue
            with smtp:
                smtp.sendmail(sender, recipients, self.signed(text))
            return name
        raise error
