"""A site of three hosts leaves its first domain, which then expires. The tests build on each other."""
import contextlib
import json
import re

import dns.name
import pytest
from cryptography import x509

import internet
from front_door import CA, CERTBOT, own_certificate, start_ca
from internet import PUBLIC_NAME, message, new_subject
from packaged import PASSWORD
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
OPERATOR, OUTSIDER = "operator@example.net", "office@example.net"
NEW_NAME = "mail.example.com"
MOVE = "roost setup move example.com"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("move"))) as site:
        start_ca(site)
        site.set_up(f"--alerts {OPERATOR}")
        site.sh(f"{CERTBOT}; roost alias add press fred {OUTSIDER}")
        yield site


def expire(site, domain):
    """Returns the records that DOMAIN had."""
    records = [(str(name), found.rdtype.name, *map(str, found)) for name, node in list(site.dns.records.items()) for found in node.values()
               if name.is_subdomain(dns.name.from_text(domain))]
    for name, kind, *_ in records:
        site.dns.set(name, kind)
    return records


def problems(host):
    return {p["kind"]: p["text"] for p in json.loads(host.sh("roost status --json || true"))["health"]["problems"] if p["severity"] != "notice"}


def policy(site, domain, field):
    return re.findall(rf"{field}: (\S+)", site.get(f"https://mta-sts.{domain}/.well-known/mta-sts.txt").body.decode())


def check_path_now(host):
    host.sh("systemctl reload roost-frontend")


def test_the_status_shows_an_expired_domain_and_a_bounced_alert(site):
    site.earlier_sender = site.provider.received(OUTSIDER, site.deliver("press@example.org")).sender
    check_path_now(site.host)
    site.host.until("test -s /var/lib/roost/frontend/site-domain.note")
    records = expire(site, "example.org")
    site.sh("roost test-alert")
    found = wait_for(lambda: {"alert_bounced", "site_domain_lost"} <= set(found := problems(site.host)) and found, "both problems", 150, pause=2)
    assert OPERATOR in found["alert_bounced"] and "neither SPF nor DKIM" in found["alert_bounced"]
    for record in records:
        site.dns.set(*record)
    site.sh("roost test-alert")
    site.provider.received(OPERATOR, "TEST")
    check_path_now(site.host)
    wait_for(lambda: not problems(site.host), "no problem", 150, pause=2)


def test_the_site_grows(site):
    for number, name in (2, "second"), (3, "third"):
        site.add_host(name, f"192.0.2.{number}").sh(f"systemctl stop postfix postfix@-; systemctl mask postfix; echo 'server = {CA}' >>/etc/letsencrypt/cli.ini")
    site.hosts["third"].sh("echo third.example.org >/etc/mailname; postconf myhostname=third.example.org 'mydestination=third.example.org, localhost'")
    site.sh("roost host add second.example.org third.example.org")
    for name in "second", "third":
        site.sh(f"rm -f .ssh/known_hosts; roost setup invite {name}.example.org | ssh root@{name}.example.org roost setup join")
    site.publish_domain("example.org")
    site.host.until("test -e /etc/roost/setup/private/converted && roost status --check", 300)
    for host in site.hosts:
        own_certificate(site, host)


def test_the_command_says_what_is_missing_and_continues_after_an_interruption(site):
    second = site.hosts["second"]
    assert "roost domain create example.com" in second.fails(MOVE)
    site.sh("roost domain create example.com; roost alias add @example.com @example.org")
    missing = re.findall(r"(?m)^(\S+)\. A is missing", second.fails(MOVE))
    assert missing == [NEW_NAME, "first.example.com", "second.example.com", "third.example.com"]
    for name in missing:
        site.dns.set(name, "A", *map(str, site.dns.get(name.replace(".com", ".org"), "A")))
    site.publish_domain("example.com")
    second.sh(re.search(r"certbot certonly(?:.*\\\n)*.*", second.fails(MOVE))[0] + " -n")
    second.sh(f"""{MOVE} >move.log 2>&1 &
        until grep -q site_domain /etc/roost/setup/private/settings.conf; do kill -0 $! || {{ cat move.log; exit 1; }}; sleep 0.05; done; kill -9 $!""")
    site.printed = second.sh(MOVE)
    assert "Setup cannot do the following" in site.printed
    assert site.provider.received(OUTSIDER, site.deliver("press@example.org")).sender.endswith("@example.com"), "the old MX records still work"


def test_the_old_names_work_until_they_are_dropped(site):
    assert "mail.example.org" in policy(site, "example.org", "mx")
    for host in site.hosts:
        assert {PUBLIC_NAME, f"{host.name}.example.org"} <= certified_names(site, host.address, PUBLIC_NAME)
    site.provider.send("", site.earlier_sender, message("mailer-daemon@example.net", site.earlier_sender, subject := new_subject()))
    site.provider.received("pat@example.net", subject)
    assert "example.com. still has the MX first.example.org" in site.host.fails(f"{MOVE} --drop example.org")


def names_of(tls):
    names = x509.load_der_x509_certificate(tls.getpeercert(True)).extensions.get_extension_for_class(x509.SubjectAlternativeName)
    return set(names.value.get_values_for_type(x509.DNSName))


def certified_names(site, address, name):
    with site.tls().wrap_socket(site.connect(address, 465), server_hostname=name) as tls:
        return names_of(tls)


def test_the_operator_follows_the_list_and_the_old_domain_expires(site):
    lines = re.findall(r"(?m)^ +(192\.0\.2\.\d \S+)$", site.printed)
    assert lines == [f"{host.address} {host.name}.example.org" for host in site.hosts]
    for host in site.hosts:
        host.sh("".join(f"echo {line} >>/etc/hosts\n" for line in lines))
        site.publish_host(f"{host.name}.example.com", host.address)
    site.publish_domain("example.com")
    expire(site, "example.org")
    site.hosts["third"].sh(f"{MOVE} --drop example.org; /usr/share/roost/deploy-certificate --remove {PUBLIC_NAME}")
    assert "example.org" not in site.sh("roost dns example.com; grep public-name /etc/roost/setup/plan")
    for host in site.hosts:
        host.until(f"test ! -e /etc/roost/public/{PUBLIC_NAME}", 120)
        wait_for(lambda: f"{host.name}.example.com" in certified_names(site, host.address, NEW_NAME), f"the certificate of {host.name}", 180, pause=1)
    site.publish_domain("example.com")
    site.sh("roost dns example.com --check")


def test_an_outsider_sees_only_the_new_domain(site):
    mx = [f"{host.name}.example.com" for host in site.hosts]
    assert sorted(record.exchange.to_text(True) for record in site.dns.get("example.com", "MX")) == mx
    assert policy(site, "example.com", "mx") == [*mx, NEW_NAME]
    assert NEW_NAME in site.get("https://autoconfig.example.com/mail/config-v1.1.xml").body.decode()
    for name in mx:
        with site.smtp(name, source=site.provider.address, helo=site.provider.mx) as smtp:
            assert smtp.ehlo_resp.split()[0].decode() == name
            smtp.starttls(context=site.tls())
            assert {name, NEW_NAME} <= names_of(smtp.sock) and not any(other.endswith(".org") for other in names_of(smtp.sock))
            smtp.sendmail("pat@example.net", "press@example.com", site.provider.signed(message("pat@example.net", "press@example.com", subject := new_subject())))
        mail = site.provider.received(OUTSIDER, subject)
        assert (mail.helo, mail.spf, mail.dmarc, mail.sealers) == (name, "pass", "pass", ["example.com"]) and mail.sender.endswith("=pat@example.com")
    site.provider.send("", mail.sender, message("mailer-daemon@example.net", mail.sender, subject := new_subject()))
    site.provider.received("pat@example.net", subject)
    for user in "fred", "fred@example.org":
        site.stored(user, site.deliver("postmaster@example.com"), NEW_NAME)


def test_automatic_mail_comes_from_the_new_domain(site):
    third = site.hosts["third"]
    site.provider.server.accepted.clear()
    third.sh("roost test-alert")
    alert = site.provider.received(OPERATOR, "TEST")
    assert (alert.sender, alert.spf, alert.signers) == ("postmaster@example.com", "pass", ["example.com"])
    third.sh(f"echo 'Subject: {(subject := new_subject())}' | sendmail root {OUTSIDER}")
    site.stored("fred", subject, NEW_NAME)
    mail = site.provider.received(OUTSIDER, subject)
    assert (mail.sender, mail.spf, mail.dmarc) == ("root@third.example.com", "pass", "pass")
    third.sh(f"echo 'Subject: {(subject := new_subject())}' | sendmail -f pat@example.net never@example.net")
    bounce = site.provider.received("pat@example.net", subject)
    assert (bounce.sender, bounce.signers, bounce.dmarc) == ("", ["example.com"], "pass") and "@third.example.com" in bounce.message["From"]
    assert "example.org" not in third.sh("postconf -xh alias_maps myhostname myorigin smtp_helo_name")
    assert site.sh("postconf -h myorigin") == "example.com", "its /etc/mailname has the domain itself"
    site.host.until("roost status --check", 180)


def test_a_password_is_changed_while_a_host_is_down(site):
    passwd = f"echo '{PASSWORD}-new' | roost user passwd fred"
    site.hosts["third"].cut_power()
    site.host.until("roost alias add other fred", 120)
    refusal = site.host.fails(passwd)
    assert "frontend forget" not in refusal
    site.sh(re.search(r"`(roost host maintenance third\.example\.org)`", refusal)[1])
    assert "unless its host third.example.org is off" in site.sh(f"{passwd} 2>&1")
    site.sh(f"roost host replace third.example.org third.example.com; {passwd}")
    site.imap("fred", f"{PASSWORD}-new", NEW_NAME).logout()
