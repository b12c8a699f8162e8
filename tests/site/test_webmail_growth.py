"""A site with webmail grows to three hosts, of which one lacks a package at first. Browsers then reach any of them, and one is lost."""
import contextlib
import os
import time

import pytest

import internet
from webmail import add_contact, list_contacts, logged_in

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))


def join(name):
    return f"roost setup invite {name}.example.org | ssh root@{name}.example.org roost setup join"


def reach(site, host):
    site.dns.set(internet.PUBLIC_NAME, "A", host.address)


def test_each_new_host_gets_webmail(tmp_path):
    with contextlib.closing(internet.Site(tmp_path)) as site:
        site.set_up("--webmail")
        add_contact(site, "fred", "Pat", "pat@example.net")
        early = logged_in(site, "fred")
        draft = early.compose()
        assert early.save("settings", "save-identity", iid=draft[1], email="fred@example.org", name="Fred", signature="Yours") == {"confirmation"}
        second, third = site.add_host("second", "192.0.2.2"), site.add_host("third", "192.0.2.3")
        assert "apt-get install nginx php-fpm" in site.sh("roost setup --add-host second.example.org --add-host third.example.org")

        second.sh("mv /usr/sbin/nginx /root")
        refusal = site.host.fails(join("second"))
        assert "webmail needs nginx on second" in refusal and "apt-get install nginx php-fpm" in refusal
        second.fails("ls /etc/roost/*.conf")

        # The package starts nginx with Debian's default site.
        second.sh("mv /root/nginx /usr/sbin; systemctl start nginx")
        site.sh(f"{join('second')}; {join('third')}; roost setup")
        site.host.until("roost status --check", 180)
        browsers = {}
        for host in site.hosts:
            reach(site, host)
            browser, subject = logged_in(site, "fred"), internet.new_subject()
            assert "sent_successfully" in browser.send(browser.compose(), "pat@example.net", subject)
            assert site.provider.received("pat@example.net", subject).signers == ["example.org"]
            assert browser.signatures() == [("fred@example.org", "Yours")]
            add_contact(site, "fred", host.name, f"{host.name}@example.net")
            browsers[host] = browser

        check_shuffled_addresses(site, early, draft)
        check_forwarding_needs_the_key(site, second, third)
        check_forwarding_has_the_size_limit(third)
        second.sh("systemctl stop roost-frontend")
        check_login_elsewhere(site, browsers[second], third)
        third.cut_power()
        check_login_elsewhere(site, browsers[third], site.host)


def check_shuffled_addresses(site, browser, draft):
    """The session and its DRAFT are older than the other hosts."""
    files, subject = [], internet.new_subject()
    for host in site.hosts:
        reach(site, host)
        files.append(os.urandom(2_000_000))
        assert "add2attachment_list" in browser.attach(draft, files[-1])
        assert list(browser.contacts()) == ["Pat", "first", "second", "third"]
    site.add_address(moved := "192.0.2.125")
    browser.source = moved
    assert "sent_successfully" in browser.send(draft, "pat@example.net", subject)
    assert [part.get_payload(decode=True) for part in site.provider.received("pat@example.net", subject).message.walk() if part.get_filename()] == files
    site.host.until(f"journalctl -u roost-login | grep 'login.attempt.accepted.*address={moved} user=fred'")


def check_forwarding_needs_the_key(site, host, other):
    url = f"https://{host.name}.example.org:2582/webmail/"
    assert '"task":"login"' in other.sh(f'curl -sk -H "Roost-Key: $(cat /etc/roundcube/roost/key)" -H "Roost-Client: 192.0.2.77" {url}')
    for header in "Roost-Key: wrong", "Roost-Key:":
        assert other.fails(f"curl -sk -w '%{{http_code}}' -H '{header}' {url}") == "000"


def check_forwarding_has_the_size_limit(host):
    """nginx keeps a body on its disk, and this one does not announce its length."""
    curl = "curl -sk --http1.1 -o /dev/null -w '%{http_code}' -b roost_host=front1 -X POST -T - https://localhost/webmail/index.php"
    assert host.sh(f"head -c 51M /dev/zero | {curl} || true") == "413"


def check_login_elsewhere(site, browser, host):
    """The host of BROWSER's session cannot serve it."""
    reach(site, host)
    start = time.monotonic()
    assert "session_error" in browser.request("_task=mail&_action=refresh&_remote=1", {"_mbox": "INBOX"}).text
    assert '"task":"login"' in browser.request("_task=mail").text and time.monotonic() - start < 10
    host.until("roost user show fred")
    assert browser.log_in("fred") and list(browser.contacts()) == list(list_contacts(site, "fred")) == ["Pat", "first", "second", "third"]
