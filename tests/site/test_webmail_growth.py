"""A site with webmail grows to three hosts, of which one lacks a package at first."""
import contextlib

import pytest

import internet
from webmail import Roundcube

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))


def join(name):
    return f"roost setup invite {name}.example.org | ssh root@{name}.example.org roost setup join"


def test_each_new_host_gets_webmail(tmp_path):
    with contextlib.closing(internet.Site(tmp_path)) as site:
        site.set_up("--webmail")
        second, _ = site.add_host("second", "192.0.2.2"), site.add_host("third", "192.0.2.3")
        assert "apt-get install nginx php-fpm" in site.sh("roost setup --add-host second.example.org --add-host third.example.org")

        second.sh("mv /usr/sbin/nginx /root")
        refusal = site.host.fails(join("second"))
        assert "webmail needs nginx on second" in refusal and "apt-get install nginx php-fpm" in refusal
        second.fails("ls /etc/roost/*.conf")

        # The package starts nginx with Debian's default site.
        second.sh("mv /root/nginx /usr/sbin; systemctl start nginx")
        site.sh(f"{join('second')}; {join('third')}; roost setup")
        site.host.until("roost status --check", 180)
        for host in site.hosts:
            site.dns.set(internet.PUBLIC_NAME, "A", host.address)
            browser, subject = Roundcube(site), internet.new_subject()
            assert browser.log_in("fred")
            assert "sent_successfully" in browser.send(browser.compose(), "pat@example.net", subject)
            assert site.provider.received("pat@example.net", subject).signers == ["example.org"]
