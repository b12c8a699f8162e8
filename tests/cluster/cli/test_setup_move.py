"""`roost setup move`, as far as it needs neither systemd nor Postfix. tests/site/test_domain_move.py has the rest."""
import contextlib
import getpass
import re
import signal
import urllib.request

import dns.zonefile
import pytest
from cryptography import x509

import released
from certificates import PublicCa
from hosts import Host, edit, own_network, roost
from roost import ROOST, wait_for
from signed_dns import SignedDns, quoted

HOSTS = "a.example.org", "b.example.org", "c.example.net"


def files_of(site):
    return {path: path.read_bytes() for path in site.rglob("*") if path.is_file() and path.name != "unreported"}


def setting(site, key, host=HOSTS[0], file="frontend.conf"):
    [value] = re.findall(rf"(?m)^{key}: (.*)", (site / "hosts" / host / file).read_text()) or [None]
    return value


def certified_names(site):
    certificate = x509.load_pem_x509_certificate((site / "hosts" / HOSTS[0] / "frontend-cert.pem").read_bytes())
    return set(certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value.get_values_for_type(x509.DNSName))


def move(site, *words, **more):
    return roost("setup", "move", *words, "--dir", site, "--files-only", "--force", **more)


@pytest.fixture
def site(tmp_path):
    roost("setup", "--dir", tmp_path, "--files-only", "--domain", "example.org", "--host", HOSTS[0], "--add-host", HOSTS[1], "--add-host", HOSTS[2],
          "--alerts", "pat@example.net")
    return tmp_path


@pytest.mark.smoke
def test_the_names_move_twice_and_the_old_ones_stay_until_they_are_dropped(site):
    roost("config", "set", "postfix.mail_name", "mx.example.org", "--dir", site, "--files-only")
    printed = move(site, "Example.COM")
    assert "postfix.mail_name" in printed and f"roost setup invite {HOSTS[1]}" in printed
    assert "/etc/hosts" in printed and re.findall(r"ADDRESS (\S+)", printed) == list(HOSTS[:2])
    assert [setting(site, key) for key in ("defaultdomain", "site_domain", "public_name", "mx_name", "advertised_host")] == [
        "example.org", "example.com", "mail.example.com", "a.example.com", "a.example.org"]
    assert setting(site, "mx_hosts") == "a.example.com b.example.com c.example.net" and setting(site, "mx_name", HOSTS[2]) is None
    assert setting(site, "former_mx_hosts") == "a.example.org b.example.org mail.example.org"
    assert setting(site, "alert_to", file="backend-backenda1.conf") == "postmaster@example.com pat@example.net"
    assert "smtp_helo_name ?= a.example.com\n" in (site / "hosts" / HOSTS[0] / "postfix.settings").read_text()
    assert certified_names(site) == {"a.example.org", "a.example.com", "mail.example.org", "mail.example.com"}

    before = files_of(site)
    move(site, "example.com")
    roost("setup", "--dir", site, "--files-only")
    assert files_of(site) == before

    move(site, "new.example.com", "--public-name", "imap.new.example.com")
    assert setting(site, "mx_hosts") == "a.new.example.com b.new.example.com c.example.net"
    move(site, "new.example.com", "--drop", "example.com")
    assert setting(site, "former_mx_hosts") == "a.example.org b.example.org mail.example.org"
    move(site, "new.example.com", "--drop", "example.org")
    assert setting(site, "former_mx_hosts") is None and setting(site, "public_name") == "imap.new.example.com"
    assert certified_names(site) == {"a.example.org", "a.new.example.com", "imap.new.example.com"}


def test_bad_input_changes_nothing(site):
    before = files_of(site)
    for words, message in [("com", "not a mail domain"), ("example.com --public-name a.example.com", "both the name for clients and a host's"),
                           ("example.com --public-name imap.example.org", "the domain that the site leaves"), ("example.com --public-name 192.0.2.1", "not an address"),
                           ("example.com --public-name a,b", "not a host name"), ("example.com --drop example.org", "without --drop"),
                           ("example.org --drop example.org", "cannot drop")]:
        assert message in move(site, *words.split(), status=1)
    assert "only on a host of the site" in roost("setup", "move", "example.com", "--dir", site, "--files-only", etc=site / "none", status=1)
    assert "roost setup move" in roost("config", "set", "site_domain", "example.com", "--dir", site, "--files-only", status=1)
    assert "has no site" in move(site / "none", "example.com", status=1)
    assert files_of(site) == before


def install(host):
    host.install("--replace")
    for name in "admin.conf", "frontend.conf":
        edit(host.etc / name, "dkim_signer: _rspamd\n", f"dkim_signer: {getpass.getuser()}\ndns_resolver: 127.0.0.1:5353\n")


@pytest.fixture
def host(tmp_path, request):
    """A running site, with DNS at HOST.zone. A parameter is the release of its daemons."""
    program = released.executable(request.param) if hasattr(request, "param") else ROOST
    roost("setup", "--dir", tmp_path / "site", "--files-only", "--domain", "example.org", "--host", "127.0.0.1", program=[program])
    host = Host(tmp_path / "site", "127.0.0.1")
    host.program = program
    with own_network(), contextlib.closing(SignedDns("127.0.0.1", port=5353)) as host.zone:
        install(host)
        try:
            host.start_all()
            host.create_user("fred")
            yield host
        finally:
            for process in host.processes.values():
                process.kill()
                process.wait()


def publish(host):
    for records in dns.zonefile.read_rrsets(host.roost("dns", "example.com"), default_ttl=1, rdclass=None):
        host.zone.set(str(records.name), records.rdtype.name, *map(str, records))


def test_nothing_moves_until_the_domain_can_sign_and_receive(host, tmp_path):
    site = tmp_path / "site"
    command = "setup", "move", "example.com", "--dir", site, "--files-only"

    def refusal(*options):
        before = files_of(site)
        printed = host.roost(*command, *options, status=1)
        assert files_of(site) == before
        return printed
    assert "roost domain create example.com" in refusal()
    host.roost("domain", "create", "example.com")
    assert "roost alias add postmaster" in refusal()
    host.roost("alias", "add", "postmaster", "fred")
    assert re.findall(r"(?m)^(?:roost-\w+\.)?(\S+ \w+) is missing", refusal()) == ["mail.example.com. A", "example.com. MX", "example.com. TXT", "_domainkey.example.com. TXT"]
    for name in "mail.example.org", "mail.example.com":
        host.zone.set(name, "A", "192.0.2.1")
    publish(host)
    host.zone.set("example.com", "TXT", quoted("v=spf1 ip4:192.0.2.9 -all"))
    assert "example.com. TXT is different" in refusal()
    publish(host)
    ca = PublicCa(tmp_path)
    ca.issue(host.etc / "public/old", "mail.example.org")
    assert "-d mail.example.com" in refusal()
    ca.issue(host.etc / "public/new", "*.example.com")
    assert "The site's domain is example.com" in host.roost(*command)
    assert "example.com. still has the MX mail.example.org" in refusal("--drop", "example.org")

    install(host)
    host.processes["frontend"].send_signal(signal.SIGHUP)
    request = urllib.request.Request("http://127.0.0.1/.well-known/mta-sts.txt", headers={"Host": "mta-sts.example.org"})
    wait_for(lambda: "10 mail.example.com." in host.roost("dns", "example.org"), "the new MX")
    assert "mx: mail.example.com\r\nmx: mail.example.org\r\n" in urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30).read().decode()
    assert "roost setup move" in host.roost("domain", "delete", "example.com", status=1)
    publish(host)
    host.roost(*command, "--drop", "example.org")
    assert setting(site, "former_mx_hosts", host.name) is None


@pytest.mark.real_time
@pytest.mark.parametrize("host", [released.LAST], indirect=True)
def test_a_daemon_of_an_earlier_release_prevents_the_move(host, tmp_path):
    before = files_of(tmp_path / "site")
    assert "runs an earlier release; upgrade all hosts first" in host.roost("setup", "move", "example.com", "--dir", tmp_path / "site", "--files-only", status=1)
    assert files_of(tmp_path / "site") == before
