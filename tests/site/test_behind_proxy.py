"""`roost setup --behind-proxy`, with the manual's examples for nginx and Caddy."""
import contextlib
from pathlib import Path

import pytest

import internet
import scratch
from packaged import blocks
from webmail import check_pages, check_proxy

NAMES = [f"{name}.example.org" for name in ("mail", "admin", "autoconfig", "autodiscover", "mta-sts")]
# The examples name their certificates, so Caddy has no reason to ask for one. This rules it out.
CADDY_OPTIONS = "{\n    auto_https disable_certs\n}\n"


@pytest.fixture(scope="module")
def site():
    if reason := internet.obstacle():
        pytest.skip(reason)
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-proxy.")))) as site:
        site.set_up("--behind-proxy")
        site.dns.set("admin.example.org", "A", site.host.address)
        site.ca.issue(site.host.root / "etc/ssl/mail", *NAMES)
        yield site


@pytest.mark.parametrize("heading, path, start, source", [("nginx", "etc/nginx/conf.d/mail.conf", "", "192.0.2.121"),
                                                          ("Caddy", "etc/caddy/Caddyfile", CADDY_OPTIONS, "192.0.2.122")], ids=["nginx", "caddy"])
def test_the_example_of_the_manual(site, heading, path, start, source):
    [example] = blocks("reference/http.md", heading)
    (site.host.root / path).write_text(start + example)
    site.sh(f"systemctl start {heading.lower()}")
    try:
        check_proxy(site, f"behind-{heading.lower()}", source)
        check_pages(site, "admin", "https://admin.example.org", site.sh("cat /etc/roost/setup/passwords/admin"))
    finally:
        site.sh(f"systemctl stop {heading.lower()}")


def test_setup_says_what_is_left_to_do(site):
    assert "forward mail.example.org to 127.0.0.1:2580" in site.printed and "https://mail.example.org/account/" in site.printed
