"""The console of a site on one host, in headless Chromium: its overview, DKIM keys, DNS check and certificates."""
import pytest

from browser import Page, chromium
from certificates import PublicCa, certificate
from dns_site import DnsSite
from roost import PASSWORD


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    folder = tmp_path_factory.mktemp("console")
    cert, key = certificate(folder)
    PublicCa(folder).issue(folder / "public/mail.example.org", "mail.example.org")
    m = DnsSite(backends={"backenda": ["backenda1"]})
    m.open(public_name="mail.example.org", mx_hosts="mail.example.org", tls_server_cert=cert, tls_server_key=key, tls_public_dir=folder / "public")
    m.roost("domain", "create", "example.org")
    yield m
    m.close()


@pytest.fixture(scope="module")
def page(m):
    with chromium() as browser:
        page = Page(browser, f"http://{m.api_address}/")
        page.log_in("admin", PASSWORD)
        yield page
        page.assert_clean()


def test_the_overview_has_no_terms_of_a_cluster(page):
    page.open("/cluster")
    page.wait_text("main", "Mail storage Running")
    page.wait_text("main", "All mail")
    page.look("overview-one-host")
    assert "Directory" not in page.text(".verdict") and "backenda" not in page.text(".facts")


def test_rotate_a_key_and_check_the_dns(m, page):
    page.open("/domains/example.org")
    page.click("Rotate the key")
    page.click("Create key")
    page.wait_text(".dkim", "Waits for its record")
    selector = m.roost("dkim", "show", "example.org", "--json").json()["keys"][1]["selector"]
    page.wait_text(".dns", f"{selector}._domainkey")
    page.look("domain-keys")
    page.click(f"Activate {selector}")
    page.click("Activate")
    page.wait_text("dialog [role=alert]", "is missing")
    m.publish(m.roost("dns"))
    page.click("Activate")
    page.wait_text(".dkim", f"{selector} Active")

    m.dns.set("mail.example.org", "A", "192.0.2.1")
    m.dns.set("_dmarc.example.org", "TXT", '"v=DMARC1; p=<b>none"')
    page.click("Check the DNS")
    page.wait_text(".dns", "2 records are missing or different")
    page.wait_text(".dns", "Found: v=DMARC1; p=<b>none")
    page.look("domain-check")
    m.publish(m.roost("dns"))
    m.dns.set("1.2.0.192.in-addr.arpa", "PTR", "mail.example.org.")
    page.click("Check the DNS")
    page.wait_text(".dns", "All needed records are published")


def test_certificates(page):
    page.click("Certificates")
    page.wait_text("main", "mail.example.org frontend1 Valid")
    page.wait_text("main", "frontend1 Expires soon")
    page.look("certificates")
