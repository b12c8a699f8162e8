"""docs/certificates.md on a fresh host with systemd and Postfix. The CA is Pebble on that host's loopback, with a DNS server of its own."""
import imaplib
import json
import os
import re
import smtplib
import ssl
import textwrap

import pytest

import debian_hosts
from certificates import presented
from packaged import CONFIRM_KEYS, copy_package, manual, package
from roost import wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make hosts")
ADDRESS = "192.0.2.1"
EXTRAS = "postfix, certbot, pebble, curl"
PEBBLE = {"pebble": {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000", "certificate": "/etc/pebble.pem",
                     "privateKey": "/etc/pebble.key", "httpPort": 80, "tlsPort": 443}}
START_CA = f"""
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=pebble -addext subjectAltName=IP:127.0.0.1 -keyout /etc/pebble.key -out /etc/pebble.pem
echo '{json.dumps(PEBBLE)}' >/etc/pebble.json
systemd-run pebble-challtestsrv -dns01 127.0.0.1:8053 -management 127.0.0.1:8055 -http01 '' -https01 '' -tlsalpn01 '' -defaultIPv6 ''
systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 -E PEBBLE_AUTHZREUSE=0 pebble -config /etc/pebble.json -dnsserver 127.0.0.1:8053
printf '%s\\n' 'server = https://127.0.0.1:14000/dir' 'non-interactive = True' >>/etc/letsencrypt/cli.ini
"""


def command(start):
    """The block of the manual that begins with START."""
    block, = re.findall(rf"^    {start}.*\n(?:    .*\n)*", manual("certificates.md"), re.M)
    return "export REQUESTS_CA_BUNDLE=/etc/pebble.pem\n" + textwrap.dedent(block)


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    """The host's own name is also the public name."""
    image = debian_hosts.image(debian_hosts.run("dpkg-deb", "--field", package(), "Depends").strip() + ", " + EXTRAS)
    site = debian_hosts.Site(tmp_path_factory.mktemp("acme"), image, {"mail": ADDRESS})
    try:
        host = site["mail"]
        copy_package(host, package())
        host.sh(f"apt-get install -y --no-install-recommends {EXTRAS.replace(',', '')} ./roost_*.deb")
        host.sh("roost setup --domain example.org --user fred --days 20\necho long-secret | roost user create ann\n" + START_CA)
        host.trusting = ssl.create_default_context(cadata=host.until("curl -fsS --cacert /etc/pebble.pem https://127.0.0.1:15000/roots/0 -o root.pem") + host.sh("cat root.pem"))
        with site.network():
            yield host
    finally:
        site.close()


class Imap(imaplib.IMAP4_SSL):
    """Connects to the host's address, and verifies NAME."""

    def __init__(self, name, context):
        self.name = name
        super().__init__(ADDRESS, ssl_context=context, timeout=60)
        self.login("ann@example.org", "long-secret")

    def _create_socket(self, timeout):
        return self.ssl_context.wrap_socket(imaplib.IMAP4._create_socket(self, timeout), server_hostname=self.name)


def wait_until_presented(host, name, sni):
    cert = ssl.PEM_cert_to_DER_cert(host.sh(f"cat /etc/letsencrypt/live/{name}/cert.pem"))
    wait_for(lambda: all(presented(port, sni, ADDRESS) == cert for port in (993, 995, 443, 8443, 465)), f"the certificate for {sni}")
    return cert


def test_certbot_obtains_and_renews(host):
    early = Imap("mail.example.org", ssl.create_default_context(cadata=host.sh("cat /etc/roost/ca.pem")))
    host.sh(command("certbot certonly"))
    first = wait_until_presented(host, "mail.example.org", "autoconfig.example.org")
    assert "Pebble" in host.sh(command("openssl s_client"))
    assert "<port>993</port>" in host.sh("curl -fsS --cacert root.pem https://mail.example.org/mail/config-v1.1.xml")

    host.sh(command("certbot certonly").replace("example.org", "example.com"))
    wait_until_presented(host, "mail.example.com", "mail.example.com")
    assert wait_until_presented(host, "mail.example.org", None) == first

    later = Imap("mail.example.com", host.trusting)
    smtp = smtplib.SMTP_SSL(ADDRESS, 465, "client.test", timeout=60)
    smtp.login("ann@example.org", "long-secret")
    host.sh(command("certbot renew"))
    assert wait_until_presented(host, "mail.example.org", "mail.example.org") != first
    wait_until_presented(host, "mail.example.com", "mail.example.com")
    smtp.sendmail("ann@example.org", ["ann@example.org"], "Subject: Hello\n\nIt works.\n")
    wait_for(lambda: early.select()[1] == later.select()[1] == [b"1"], "the message")
    host.sh("roost config check; roost session list")


def test_the_hook_refuses_a_wrong_key(host):
    said = host.sh("mkdir bad; cp /etc/pebble.pem bad/fullchain.pem; cp /etc/roost/key.pem bad/privkey.pem; /usr/share/roost/deploy-certificate bad 2>&1 || true")
    assert "is not the certificate's key" in said and "bad" not in host.sh("ls /etc/roost/public").split()


def test_the_hook_refuses_a_directory_of_the_daemons_account(host):
    said = host.sh("""mkdir other; echo 'tls_public_dir: /var/lib/roost/public' >other/frontend.conf
        ROOST_CONFIG_DIR=other /usr/share/roost/deploy-certificate other 2>&1 || true""")
    assert "/var/lib/roost is writable by others than root" in said


def test_the_timer_renews_the_clusters_certificate(host):
    def expiry():
        return [json.loads(host.sh(f"curl -fsS http://127.0.0.1:{port}/status.json"))["certificate"]["not_after"] for port in (8080, 8081, 8082)]
    before, pids = expiry(), host.sh("pgrep -f '^/usr/bin/roost (frontend|backend|mupdate) '")
    host.sh("systemctl is-enabled roost-renew.timer; systemctl is-active roost-renew.timer; systemctl start roost-renew")
    wait_for(lambda: min(expiry()) > max(before) + 700 * 86400, "all daemons have the new certificate")
    assert host.sh("pgrep -f '^/usr/bin/roost (frontend|backend|mupdate) '") == pids
    host.sh(CONFIRM_KEYS)
    host.until("roost status --check")
