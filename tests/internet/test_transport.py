"""How mail travels between the site and other servers: TLS, DANE, MTA-STS and a smarthost."""
import contextlib
import hashlib
import socket
import ssl

import pytest
from cryptography.hazmat.primitives import serialization

from debian_hosts import run
from provider import ProviderSession, ProviderSmtp
from roost import wait_for


def publish_tlsa(provider):
    key = provider.certificate.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    provider.zone.set(f"_25._tcp.{provider.mx}", "TLSA", f"3 1 1 {hashlib.sha256(key).hexdigest()}")


def deferred(site, recipient, reason, **fields):
    """Sends a message that has to stay in the queue for REASON."""
    subject = site.submit("fred", recipient, **fields)
    site.host.until(f"postqueue -j | grep -F {recipient} | grep -i '{reason}'")
    return subject


def assert_arrives_on_retry(site, provider, recipient, subject):
    wait_for(lambda: site.sh("postqueue -f") or provider.mails(subject), "the message", 90, pause=1)
    assert provider.received(recipient, subject).is_encrypted


def test_mail_flows_both_ways(site):
    assert site.stored("fred", site.deliver("fred@example.org"))[0] == "INBOX"
    mail = site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    assert (mail.spf, mail.signers, mail.dmarc, mail.is_encrypted, mail.helo) == ("pass", ["example.org"], "pass", True, "mail.example.org")


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("port", [25, 143, 443, 465, 587, 993, 995, 8443])
def test_no_port_accepts_old_tls_or_anonymous_ciphers(site, port):
    def shake_hands(version, ciphers):
        context = site.tls()
        context.set_ciphers(f"{ciphers}:@SECLEVEL=0")
        context.minimum_version, context.maximum_version = ssl.TLSVersion.TLSv1, version
        if port in (25, 587):
            client = site.smtp(port=port)
            client.docmd("STARTTLS")
            connection = client.sock
        else:
            connection = site.connect("mail.example.org", port)
        with connection:
            if port == 143:
                replies = connection.makefile("rb", 0)
                replies.readline()
                connection.sendall(b"a STARTTLS\r\n")
                replies.readline()
            context.wrap_socket(connection).close()

    shake_hands(ssl.TLSVersion.TLSv1_2, "DEFAULT")
    for version, ciphers in (ssl.TLSVersion.TLSv1_1, "DEFAULT"), (ssl.TLSVersion.TLSv1_2, "aNULL"):
        with pytest.raises(OSError):
            shake_hands(version, ciphers)


def test_vrfy_lists_no_users(site):
    with site.smtp() as smtp:
        assert smtp.verify("fred@example.org")[0] == smtp.verify("nobody@example.org")[0] == 502


def test_a_server_without_tls_or_a_policy_gets_its_mail(site):
    provider = site.add_provider("plain.example", "192.0.2.101")
    provider.use_certificate(None)
    assert not provider.received("pat@plain.example", site.submit("fred", "pat@plain.example")).is_encrypted


@pytest.mark.parametrize("certificate, reason", [("other.example", "certificate not verified"), (None, "TLS is required")])
def test_mta_sts_keeps_mail_from_an_impostor(site, certificate, reason):
    domain = "sts.example" if certificate else "stripped.example"
    provider = site.add_provider(domain, "192.0.2.102" if certificate else "192.0.2.103")
    provider.publish_mta_sts()
    provider.use_certificate(certificate)
    subject = deferred(site, f"pat@{domain}", reason)
    provider.use_certificate(provider.mx)
    assert_arrives_on_retry(site, provider, f"pat@{domain}", subject)


def test_dane_refuses_a_certificate_that_mta_sts_would_accept(site):
    provider = site.add_provider("dane.example", "192.0.2.104")
    provider.publish_mta_sts()
    publish_tlsa(provider)
    genuine = provider.server.tls
    provider.use_certificate(provider.mx)
    subject = deferred(site, "pat@dane.example", "certificate not")
    provider.server.tls = genuine
    assert_arrives_on_retry(site, provider, "pat@dane.example", subject)


def test_dane_needs_no_public_name(site):
    provider = site.add_provider("pinned.example", "192.0.2.105")
    provider.use_certificate("other.example")
    publish_tlsa(provider)
    provider.received("pat@pinned.example", site.submit("fred", "pat@pinned.example"))
    site.host.until("journalctl | grep 'Verified TLS connection established to mx.pinned.example'")


@pytest.mark.parametrize("number, fault", enumerate(["bogus", "servfail", "hang"]))
def test_mail_waits_while_its_tlsa_record_cannot_be_known(site, number, fault):
    provider = site.add_provider(f"{fault}.example", f"192.0.2.{110 + number}")
    publish_tlsa(provider)
    with site.dns.failing(f"_25._tcp.{provider.mx}", fault):
        deferred(site, f"pat@{fault}.example", "TLS")
        site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    site.sh(f"postqueue -j | grep -F @{fault}.example | cut -d '\"' -f 8 | postsuper -d -")


def test_a_smarthost_gets_the_login_only_over_verified_tls(site):
    relay = site.add_provider("relay.example", "192.0.2.120", port=587)
    relay.server.accounts["site"] = "pass: word"
    relay.use_certificate("other.example")
    assert "NAME:PASSWORD" in site.host.fails("echo site >login; roost setup --smarthost mx.relay.example --smarthost-login login")
    try:
        site.sh("echo 'site:pass: word' >login; postconf smtp_sasl_password_maps=inline:{partner.example=a:b}")
        assert "libsasl2-modules" in site.host.fails("""unshare --mount sh -ec 'mount -t tmpfs none /usr/lib/*/sasl2
            roost setup --smarthost mx.relay.example --smarthost-login login'""")
        assert not site.sh("postconf -h relayhost")
        site.sh("roost setup --smarthost mx.relay.example --smarthost-login login --spf-include _spf.relay.example")
        as_newly_installed = "sed -i /^smtp_tls_security_level/d /etc/roost/.setup/postfix; postconf smtp_tls_security_level=may"
        assert site.sh(f"{as_newly_installed}; roost setup >/dev/null; postconf -h smtp_tls_security_level") == "secure"
        assert "include:_spf.relay.example" in site.sh("roost dns example.org")
        assert site.sh("stat -c %a:%G /etc/roost/smarthost-login") == "600:root"
        subject = deferred(site, "relayed@example.net", "certificate not verified")
        deferred(site, "report@example.net", "certificate not verified", TLS_Required="No")
        assert not relay.server.logins
        assert not site.sh("postconf -n 2>&1 >/dev/null"), "Postfix has warnings"
        relay.use_certificate(relay.mx)
        assert_arrives_on_retry(site, relay, "relayed@example.net", subject)
        assert [(mail.login, mail.signers) for mail in relay.mails(subject)] == [("site", ["example.org"])]
        assert "another smarthost" in site.host.fails("roost setup --smarthost mx.example.net")
    finally:
        site.sh("roost setup --smarthost none")
    site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    assert site.sh("postconf -h relayhost smtp_sasl_auth_enable smtp_tls_security_level").split() == ["no", "may"]
    assert site.sh("postconf -h smtp_sasl_password_maps; postconf -X smtp_sasl_password_maps") == "inline:{partner.example=a:b}"


class UnwillingSession(ProviderSession):
    def answer(self, line):
        replies = {"login": "530 5.7.0 Log in first", "relay": "554 5.7.1 <a@b>: Relay access denied"}
        return replies.get(line.removeprefix("RCPT TO:<").partition("@")[0]) or super().answer(line)


@pytest.mark.slow
def test_mail_waits_while_the_smarthost_does_not_admit_the_site(site):
    relay = site.add_provider("unwilling.example", "192.0.2.131", port=587)
    relay.server.RequestHandlerClass = UnwillingSession
    try:
        site.sh("roost setup --smarthost mx.unwilling.example")
        subjects = {recipient: deferred(site, recipient, "said: 5") for recipient in ("login@example.net", "relay@example.net")}
        assert "nobody of that name" in " ".join(site.stored("fred", site.submit("fred", "never@example.net"))[1].as_string().split())
    finally:
        site.sh("roost setup --smarthost none")
    for recipient, subject in subjects.items():
        assert_arrives_on_retry(site, site.provider, recipient, subject)


class Ipv6Smtp(ProviderSmtp):
    address_family = socket.AF_INET6

    def server_bind(self):
        super().server_bind()
        self.server_address = self.server_address[:2]


@pytest.mark.slow
def test_mail_leaves_by_ipv6_only_from_a_published_address(site):
    published, nearer, remote = "2001:db8::1", "2001:db8::98", "2001:db8::99"
    provider = site.add_provider("dual.example", "192.0.2.132")
    site.dns.set(provider.mx, "AAAA", remote)
    site.dns.set("six.example", "MX", "10 mx.six.example.")
    site.dns.set("mx.six.example", "AAAA", remote)
    with contextlib.ExitStack() as undo:
        undo.callback(site.sh, "roost setup; test -z $(postconf -h smtp_bind_address6)")
        undo.callback(site.dns.set, "mail.example.org", "AAAA")
        for netns, device, address in (site.host.netns, "eth0", published), (site.host.netns, "eth0", nearer), (site.hosts.netns, "switch", remote):
            run("ip", "-n", netns, "address", "add", f"{address}/64", "dev", device, "nodad")
            undo.callback(run, "ip", "-n", netns, "address", "delete", f"{address}/64", "dev", device)
        with site.network():
            server = undo.enter_context(contextlib.closing(Ipv6Smtp(site.dns, remote, 25)))

        site.dns.set("mail.example.org", "AAAA", "2001:db8::")  # another host's
        site.sh("roost setup")
        for _ in range(8):
            assert provider.received("pat@dual.example", site.submit("fred", "pat@dual.example")).spf == "pass"
        deferred(site, "pat@six.example", "DNS reply filter")

        site.dns.set("mail.example.org", "AAAA", "2001:db8::", published)
        site.sh("unbound-control flush mail.example.org; roost setup")
        [mail] = wait_for(lambda: site.sh("postqueue -f") or server.mails(), "the message", 90, pause=1)
        assert (mail.client, mail.spf) == (published, "pass")
        assert not site.sh("postconf -n 2>&1 >/dev/null"), "Postfix has warnings"
