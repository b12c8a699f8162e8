"""A site of one host with webmail and public certificates is erased, and restored by docs/disaster.md. It then renews its certificate, fails to,
and grows. The tests build on each other."""
import contextlib
import json
import ssl

import pytest
from cryptography import x509

import internet
from certificates import unverified
from front_door import CERTBOT, own_certificate, start_ca
from internet import PUBLIC_NAME, run
from packaged import blocks
from roost import wait_for
from webmail import logged_in

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
OTHER_NAME = "mail.example.com"
RENEW = "certbot renew -q --force-renewal --no-random-sleep-on-renew"
RENEWAL_FILE = f"/etc/letsencrypt/renewal/{PUBLIC_NAME}.conf"
# What setup has done outside /etc/roost.
HOST_STATE = """postconf -n; postconf -M; systemctl list-unit-files --state=enabled --no-legend 'roost*' | cut -d ' ' -f 1
    ls /etc/systemd/system/*.wants; grep -c postfix-resolv /proc/$(tr -d ' ' </var/spool/postfix/pid/master.pid)/mountinfo
    find /etc/{nginx,php,redis,roundcube,rspamd,systemd/system,tmpfiles.d,unbound,letsencrypt/renewal-hooks} /etc/roost/public/*/nginx.conf \
        -type f -printf '%u %g %m ' -exec sha256sum {} ';' | sort -k 5"""


def presented(site, port, name):
    with site.connect(PUBLIC_NAME, port) as connection:
        for command in (b"", b"EHLO client.example.com\r\n", b"STARTTLS\r\n") * (port in (25, 587)):
            connection.sendall(command)
            wait_for(lambda: connection.recv(4096).splitlines()[-1][3:4] == b" ", "the end of the reply")
        with unverified().wrap_socket(connection, server_hostname=name) as tls:
            return tls.getpeercert(True)


def certificates(site):
    return {(port, name): presented(site, port, name) for port in (25, 443, 465, 587, 993) for name in (PUBLIC_NAME, OTHER_NAME, None)
            if (port, name) != (443, None)}


def await_certificate(site):
    """Waits until all ports present the one that certbot has, and returns it."""
    newest = ssl.PEM_cert_to_DER_cert(site.sh(f"cat /etc/letsencrypt/live/{PUBLIC_NAME}/cert.pem"))
    wait_for(lambda: {cert for (_, name), cert in certificates(site).items() if name != OTHER_NAME} == {newest}, "the certificate at all ports")
    return x509.load_der_x509_certificate(newest)


def problems(site, kind):
    return [p for p in json.loads(site.sh("roost status --json || true"))["health"]["problems"] if p["kind"] == kind]


def await_problem(site, kind):
    [problem] = wait_for(lambda: problems(site, kind), kind, 90)
    return problem


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("restored"))) as site:
        start_ca(site)
        site.set_up("--webmail")
        site.sh("echo 'mail_probe_interval_s: 5' >>/etc/roost/frontend.conf; systemctl reload roost-frontend")
        site.sh(CERTBOT + " --key-type rsa --rsa-key-size 3072 --preferred-chain 'Some Root, Inc.'")
        site.ca.issue(site.host.root / "root/bought", OTHER_NAME)
        site.sh("/usr/share/roost/deploy-certificate bought")
        site.first = await_certificate(site)
        yield site


def test_an_outsider_sees_the_same_site_after_a_restore(site):
    subject = site.deliver("fred@example.org")
    site.stored("fred", subject)
    seen, state, records = certificates(site), site.sh(HOST_STATE), site.sh("roost dns example.org 2>/dev/null")
    site.sh("roost backup; mkdir saved; cp -a /var/backups/roost/site /etc/roost/archive.key /etc/roost/setup/private/recovery.key saved")
    run("cp", "-a", site.host.root / "root/saved", site.folder)

    site.host.erase()
    site.host.boot()
    site.install(site.host)
    run("cp", "-a", site.folder / "saved", site.host.root / "root")
    site.sh("mv saved/site /var/backups/roost; mv saved/*.key .")
    site.sh(blocks("disaster.md", "Restore a site with local backups")[0])

    assert certificates(site) == seen and site.sh(HOST_STATE) == state
    wait_for(lambda: site.sh("roost dns example.org 2>/dev/null") == records, "the same records")
    assert site.stored("fred", subject)[0] == site.stored("fred", site.deliver("fred@example.org"))[0] == "INBOX"
    assert site.provider.received("pat@example.net", site.submit("fred", "pat@example.net")).signers == ["example.org"]
    logged_in(site, "fred")
    site.confirm_key()
    site.sh("roost backup")
    site.host.until("roost status --check")


def test_the_restored_host_renews_with_the_same_key(site):
    site.sh("systemctl start roost-certificates certbot")
    assert await_certificate(site) == site.first
    site.sh(RENEW)
    renewed = await_certificate(site)
    assert renewed != site.first and renewed.public_key().public_numbers() == site.first.public_key().public_numbers()
    assert 'preferred_chain = "Some Root, Inc."' in site.sh(f"cat {RENEWAL_FILE}")


def test_a_failed_renewal_is_a_warning_until_one_succeeds(site):
    site.dns.set("mta-sts.example.org", "CNAME")
    site.dns.set("mta-sts.example.org", "A")
    site.host.fails(RENEW)
    problem = await_problem(site, "certificate_renewal_failed")
    assert problem["severity"] == "warning" and "Some challenges have failed. mta-sts.example.org: " in problem["text"]
    site.publish_domain("example.org")
    site.sh(problem["advice"].partition("run there: ")[2] + " --no-random-sleep-on-renew; systemctl start roost-certificates")
    site.host.until("roost status --check")


def test_programs_that_have_missed_a_renewal_are_reported(site):
    """nginx keeps the previous one, and Postfix goes back to the cluster's."""
    site.sh(f"""mkdir stand-in; ln -s /bin/true stand-in/systemctl; PATH=$PWD/stand-in:$PATH {RENEW}
        postconf smtpd_tls_chain_files= tls_server_sni_maps=; postfix reload; systemctl reload roost-frontend""")
    expected = [f"{program} at port {port} for {PUBLIC_NAME}" for program, port in (("Postfix", 465), ("Postfix", 587), ("nginx", 443))]
    wait_for(lambda: all(part in await_problem(site, "certificate_differs")["text"] for part in expected), "all ports are named", 60)
    site.sh("roost setup")
    await_certificate(site)
    site.host.until("roost status --check")


def test_another_host_gets_the_choices_of_certbot(site):
    second = site.add_host("second", "192.0.2.2")
    site.publish_host("first.example.org", site.host.address)
    site.set_up_all_hosts("--add-host second.example.org")
    key = x509.load_der_x509_certificate(own_certificate(site, second)).public_key()
    assert key.key_size == 3072 and key.public_numbers() != site.first.public_key().public_numbers()
    assert 'preferred_chain = "Some Root, Inc."' in second.sh(f"cat {RENEWAL_FILE}")
    assert x509.load_der_x509_certificate(own_certificate(site, site.host)).public_key().public_numbers() == site.first.public_key().public_numbers()

    site.sh(f"{RENEW} --preferred-chain Other")
    second.until(f"grep -x 'preferred_chain = Other' {RENEWAL_FILE}")
    second.sh(RENEW)
    assert x509.load_der_x509_certificate(own_certificate(site, second)).public_key().public_numbers() == key.public_numbers()
