"""An operator's decisions on an internet.Site, and what an outsider observes of them at each host."""
import imaplib
import smtplib

from certificates import PublicCa, presented
from front_door import own_certificate
from internet import OUTSIDE, PUBLIC_NAME, message, new_subject
from packaged import PASSWORD
from roost import wait_for
from slapd import Slapd

SIZE = 100_000_000
LDAP_PASSWORD = "for the # directory"
LENA = "lena.berg@example.org"
BANNER = "$myhostname ESMTP Example Mail"
SCORES = "add_header = -100; greylist = 40; reject = 50;"  # every message is spam
ENTRIES = [f"dn: cn=roost,dc=example\nobjectClass: person\ncn: roost\nsn: roost\nuserPassword: {LDAP_PASSWORD}\n",
           f"dn: uid=lena,dc=example\nobjectClass: inetOrgPerson\nuid: lena\ncn: Lena\nsn: Berg\nmail: {LENA}\nuserPassword: {PASSWORD}\n"]
DECIDED = {"banner": "ESMTP Example Mail", "size": (SIZE, SIZE), "recipients": (250, 550), "login": True, "verdict": "Junk"}


def start_ldap(site):
    """A server with a private CA, which answers only the account roost. Returns the keys for it, and the CA's certificate."""
    (folder := site.folder / "ldap").mkdir()
    ca = PublicCa(folder)
    ca.issue(folder / "server", "ldap.example.net")
    site.dns.set("ldap.example.net", "A", OUTSIDE)
    settings = (f"TLSCertificateFile {folder}/server/fullchain.pem\nTLSCertificateKeyFile {folder}/server/privkey.pem\n"
                "access to * by users read by anonymous auth")
    with site.network():
        server = Slapd(settings, ENTRIES, tls=True, address=OUTSIDE)
    site.undo.callback(server.stop)
    keys = {"account_source": "ldap", "ldap_uri": server.tls_url.replace(OUTSIDE, "ldap.example.net"), "ldap_base": "dc=example",
            "ldap_bind_dn": "cn=roost,dc=example", "ldap_filter": "(|(uid=%u)(mail=%u))"}
    return "".join(f"{key}: {value}\n" for key, value in keys.items()), ca.file.read_text()


def can_log_in(site, host):
    try:
        with site.imap("lena", name=host.address):
            return True
    except imaplib.IMAP4.error:
        return False


def observe(site, host):
    """Compare the result with DECIDED."""
    with site.connect(host.address, 25) as connection:
        banner = connection.makefile().readline().strip().split(maxsplit=2)[2]
    with site.imap("fred", name=host.address) as imap:
        append_limit = int(imap.status("INBOX", "(APPENDLIMIT)")[1][0].split()[-1].rstrip(b")"))
    with site.smtp(host.address, source=OUTSIDE, helo="mx.example.net") as smtp:
        smtp.mail("pat@example.net")
        recipients = smtp.rcpt(LENA)[0], smtp.rcpt("nobody@example.org")[0]
        smtp.rset()
        size = int(smtp.esmtp_features["size"])
        try:
            smtp.sendmail("pat@example.net", "fred@example.org", message("pat@example.net", "fred@example.org", subject := new_subject()))
            verdict = site.stored("fred", subject, host.address)[0]
        except smtplib.SMTPException as refusal:
            verdict = str(refusal)
    return {"banner": banner, "size": (size, append_limit), "recipients": recipients, "login": can_log_in(site, host), "verdict": verdict}


def assert_forwarding_is_refused(site):
    """The master decides."""
    assert "this site allows no forwarding" in site.host.fails("roost user forward fred kim@example.net")


def assert_decided(site, *hosts):
    running = hosts or [host for host in site.hosts if host.init]
    observed = {host.name: observe(site, host) for host in running}
    assert observed == {host.name: DECIDED for host in running}, observed
    assert_forwarding_is_refused(site)


def presented_after_starttls(site, host, port):
    with site.smtp(host.address, port, source=OUTSIDE, helo="mx.example.net") as smtp:
        smtp._host = PUBLIC_NAME
        smtp.starttls(context=site.tls())
        return smtp.sock.getpeercert(True)


def await_public_certificate(site, host):
    """Waits until all ports present the one from the host's certbot, and returns it."""
    certificate = own_certificate(site, host)

    def at_other_ports():
        with site.network():
            web = presented(443, PUBLIC_NAME, host.address)
        return {web, presented_after_starttls(site, host, 25), presented_after_starttls(site, host, 587)}
    wait_for(lambda: at_other_ports() == {certificate}, f"the certificate at all ports of {host.name}")
    return certificate


def assert_renews(site, host):
    before = await_public_certificate(site, host)
    host.sh("certbot renew -q --force-renewal --no-random-sleep-on-renew")
    assert await_public_certificate(site, host) != before


def join(site, host):
    return site.sh(f"rm -f .ssh/known_hosts; roost setup invite {host.name}.example.org | ssh root@{host.name}.example.org roost setup join")


def reinstall(site, host):
    host.erase()
    host.boot()
    site.install(host)
    host.sh("systemctl stop postfix postfix@-; systemctl mask postfix")
