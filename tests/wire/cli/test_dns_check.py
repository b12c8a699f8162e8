"""The records of a site with several hosts, its MTA-STS policy, and `roost dns --check`."""
import hashlib
import http.client
import os
import time

import dns.reversename
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import serialization

from certificates import PublicCa, certificate, unverified
from dns_site import DnsSite
from roost import free_port, reload, wait_for
from signed_dns import quoted
from tools import roost

HOSTS = {"one.example.org": "192.0.2.1", "two.example.org": "192.0.2.2"}


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    """The frontend is the MX one.example.org. Its addresses exist only in the DNS."""
    folder = tmp_path_factory.mktemp("dns")
    ca, (cert, key), port = PublicCa(folder), certificate(folder), free_port()
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(os.environ, "SSL_CERT_FILE", str(ca.file))
        m = DnsSite().open(public_name="one.example.org", mx_hosts=" ".join(HOSTS), spf_include="relay.example.net", tls_server_cert=cert, tls_server_key=key,
                           tls_public_dir=folder / "public", https_listen=f"127.0.0.1:{port}")
    m.ca, m.public, m.https = ca, folder / "public", port
    m.roost("domain", "create", "example.org")
    wait_for(lambda: m.registry.all("mx/"), "the frontend's record")
    yield m
    m.close()


@pytest.fixture
def published(m):
    for name, address in HOSTS.items():
        m.dns.set(name, "A", address)
        m.dns.set(str(dns.reversename.from_address(address)), "PTR", f"{name}.")
    m.dns.set("relay.example.net", "TXT", '"v=spf1 ip4:198.51.100.0/24 -all"')
    m.publish(m.roost("dns"))
    records = {name: dict(node) for name, node in m.dns.records.items()}
    yield
    with m.dns.lock:
        m.dns.records, m.dns.names = records, sorted(records)


def values(m, name, kind, among="records"):
    return [r["value"] for r in m.roost("dns", "--json").json()[among] if (r["name"], r["type"]) == (name, kind)]


def problems(m, status):
    return {(r["name"], r["type"], r["state"]) for r in m.roost("dns", "--check", "--json", status=status).json()["records"]
            if r["state"] != "right" and not (r["optional"] and r["state"] == "missing")}


def get(m, host, path="/.well-known/mta-sts.txt"):
    client = http.client.HTTPSConnection("127.0.0.1", m.https, context=unverified(), timeout=30)
    client.request("GET", path, headers={"Host": host})
    response = client.getresponse()
    response.text = response.read().decode()
    client.close()
    return response


def test_the_records_cover_every_host(m):
    assert values(m, "example.org.", "MX") == ["10 one.example.org.", "10 two.example.org."]
    assert values(m, "example.org.", "TXT") == ["v=spf1 mx include:relay.example.net ~all"]
    assert values(m, "two.example.org.", "TXT") == ["v=spf1 a include:relay.example.net ~all"]
    assert values(m, "_dmarc.example.org.", "TXT")[0].startswith("v=DMARC1; p=quarantine;")
    [key] = m.roost("dkim", "show", "example.org", "--json").json()["keys"]
    assert values(m, key["name"], "TXT") == [key["value"]]
    printed = m.roost("dns")
    assert "two.example.org also needs an A or AAAA record, and a PTR record" in printed
    assert "\n; _25._tcp.one.example.org." in printed and "do not publish it yet" in printed
    assert "p=none" in m.roost("dns", "foreign.example")


def test_dmarc_does_not_enforce_without_a_signer(m):
    signer = m.front.values["dkim_signer"]
    reload(m.front, dkim_signer="no-such-account")
    printed = m.roost("dns")
    reload(m.front, dkim_signer=signer)
    assert "p=none" in printed and "_domainkey" not in printed and "There is no DKIM record" in printed


def test_the_policy_is_enforced_while_every_host_has_a_trusted_certificate(m, tmp_path):
    def assert_mode(mode):
        wait_for(lambda: f"mode: {mode}\r\n" in get(m, "mta-sts.example.org").text, f"the mode {mode}")
        [record] = values(m, "_mta-sts.example.org.", "TXT")
        assert ids.setdefault(record, mode) == mode

    def other_host(until):
        m.registry.put("mx/other", {"host": "two.example.org", "key_digest": "00" * 32, "trusted_until": int(until)})

    def deploy(ca):
        der = ca.issue(m.public / "one", "one.example.org")
        reload(m.front)
        key = x509.load_der_x509_certificate(der).public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        wait_for(lambda: values(m, "_25._tcp.one.example.org.", "TLSA", "optional") == [f"3 1 1 {hashlib.sha256(key).hexdigest()}"], "the new key")

    ids = {}
    assert get(m, "mta-sts.example.org").text == "version: STSv1\r\nmode: testing\r\nmx: one.example.org\r\nmx: two.example.org\r\nmax_age: 86400\r\n"
    assert get(m, "example.org").status == 404
    assert get(m, "one.example.org", "/account/").getheader("Strict-Transport-Security") is None
    deploy(m.ca)
    assert get(m, "one.example.org", "/account/").getheader("Strict-Transport-Security") == "max-age=31536000"
    assert get(m, "two.example.org", "/account/").getheader("Strict-Transport-Security") is None
    assert_mode("testing")
    other_host(time.time() + 86400)
    assert_mode("enforce")
    for setting in "none", "testing":
        reload(m.front, mta_sts=setting)
        assert_mode(setting)
    reload(m.front, mta_sts=None)
    other_host(time.time() - 1)
    assert_mode("testing")
    other_host(time.time() + 86400)
    assert_mode("enforce")
    deploy(PublicCa(tmp_path))
    assert_mode("testing")
    assert len(ids) == 3

    m.registry.put("mx/other", None)
    [name] = m.registry.all("mx/")
    m.registry.put("mx/" + name.removeprefix("mx/"), None)
    wait_for(lambda: m.registry.all("mx/"), "the frontend's record again")


def test_the_published_records_are_right(m, published):
    assert problems(m, 0) == set()
    assert m.roost("dns", "--check").endswith(" right, 0 unknown, 0 missing, 0 different\n")


@pytest.mark.slow
@pytest.mark.smoke("example.org-TXT-texts1-None")
@pytest.mark.parametrize("name, kind, texts, state", [
    ("example.org", "TXT", ["v=spf1 ip4:192.0.2.0/30 include:relay.example.net -all", "verification=1"], None),
    ("example.org", "TXT", ["V=SPF1 +a:one.example.org/24 redirect=two.example.org"], None),
    ("example.org", "TXT", ["v=spf1 mx include:relay.example.net ~all", *(f"{n}={'x' * 200}" for n in range(9))], None),
    ("example.org", "TXT", ["v=spf1 a:one.example.org include:relay.example.net ~all"], "different"),
    ("example.org", "TXT", ["v=spf1 -ip4:192.0.2.2 mx include:relay.example.net ~all"], "different"),
    ("example.org", "TXT", ["v=spf1 mx ~all"], "different"),
    ("example.org", "TXT", ["v=spf1 mx include:relay.example.net +all"], "different"),
    ("example.org", "TXT", ["v=spf1 mx include:relay.example.net include:example.org ~all"], "different"),
    ("example.org", "TXT", ["v=spf1 mx include:relay.example.net ip:1 ~all"], "different"),
    ("example.org", "TXT", ["v=spf1 mx include:relay.example.net ~all ip4:192.0.2"], "different"),
    ("example.org", "TXT", ["v=spf1 mx include:relay.example.net ~all", "v=spf1 -all"], "different"),
    ("example.org", "TXT", ["v=spf1 exists:%{i}.example.org include:relay.example.net ~all"], "unknown"),
    ("example.org", "TXT", ["verification=1"], "missing"),
    ("_dmarc.example.org", "TXT", ["v=DMARC1;p=reject; adkim=s"], None),
    ("_dmarc.example.org", "TXT", ["v=DMARC1; p=none"], "different"),
    ("_dmarc.example.org", "TXT", ["v=DMARC1; p=reject; pct=5"], "different"),
    ("_mta-sts.example.org", "TXT", ["v=STSv1; id=1"], "different"),
    ("_smtp._tls.example.org", "TXT", ["v=TLSRPTv1;rua=mailto:x@example.net"], None),
    ("example.org", "MX", ["5 TWO.example.org.", "20 one.example.org."], None),
    ("example.org", "MX", ["10 one.example.org."], "missing"),
    ("example.org", "MX", ["10 one.example.org.", "10 two.example.org.", "0 ."], "different"),
    ("_imap._tcp.example.org", "SRV", ["0 0 1 one.example.org."], "different"),
    ("mta-sts.example.org", "CNAME", ["example.net."], "different"),
    ("mta-sts.example.org", "CNAME", [], "missing"),
    ("_25._tcp.one.example.org", "TLSA", ["3 1 1 " + "ab" * 32], "different"),
])
def test_records_are_judged_by_their_effect(m, published, name, kind, texts, state):
    m.dns.set(name, kind, *(map(quoted, texts) if kind == "TXT" else texts))
    assert problems(m, {None: 0, "unknown": 3}.get(state, 1)) == ({(name + ".", kind, state)} if state else set())


def test_a_domain_without_a_key_fails_the_check(m, published):
    m.registry.put("domain/bare.example", {"created": 1})
    m.publish(m.roost("dns", "bare.example"))
    found = problems(m, 1)
    m.registry.put("domain/bare.example", None)
    assert found == {("_domainkey.bare.example.", "TXT", "missing")}


def test_addresses_and_reverse_dns(m, published):
    m.dns.set("autoconfig.example.org", "CNAME")
    m.dns.set("autoconfig.example.org", "A", "192.0.2.1")
    m.dns.set("two.example.org", "AAAA", "2001:db8::2")
    assert problems(m, 1) == {("two.example.org.", "PTR", "missing")}
    m.dns.set(str(dns.reversename.from_address("2001:db8::2")), "PTR", "two.example.org.")
    assert problems(m, 0) == set()
    m.dns.set("1.2.0.192.in-addr.arpa", "PTR", "\\027host.example.net.")
    m.dns.set("_dmarc.example.org", "TXT", '"v=DMARC1; \\027[2J"')
    assert problems(m, 1) == {("one.example.org.", "PTR", "different"), ("_dmarc.example.org.", "TXT", "different")}
    assert "\x1b" not in m.roost("dns", "--check", status=1)


@pytest.mark.parametrize("how", ["servfail", "hang"])
def test_a_failing_resolver_leaves_everything_unknown(m, published, how):
    with m.dns.failing("org", how):
        result = m.roost("dns", "--check", "--json", status=3).json()
    assert {r["state"] for r in result["records"]} == {"unknown"} and result["unknown"] == len(result["records"])


@pytest.mark.parametrize("hosts, expected", [(["a.example.org"], "mail.example.org"), (["a.example.org", "b.example.org"], "a.example.org b.example.org"),
                                             (["a.example.org", "192.0.2.2"], "mail.example.org"), (["a.internal", "b.internal"], "mail.example.org")])
def test_setup_names_an_mx_for_each_host_with_a_public_name(tmp_path, hosts, expected):
    roost("setup", "--dir", tmp_path, "--domain", "example.org", "--files-only", "--mupdate", hosts[0], "--server", f"backenda={hosts[0]}",
          *(word for host in hosts for word in ("--frontend", host)))
    for host in hosts:
        assert f"\nmx_hosts: {expected}\n" in (tmp_path / "hosts" / host / "frontend.conf").read_text()
