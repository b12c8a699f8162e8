"""A site gets a service address and a certificate from certbot, grows to three hosts, and loses them.
The tests build on each other."""
import contextlib
import socket
import time

import pytest

import internet
from certificates import presented
from front_door import ADDRESS, ADDRESS6, CA, CERTBOT, await_sound_hosts, cut_off, holders, last_state, own_certificate, start_ca, the_holder
from internet import CLIENT, PUBLIC_NAME, run
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))


def prepare_host(host):
    host.sh(f"""systemctl stop postfix postfix@-; systemctl mask postfix; echo 'server = {CA}' >>/etc/letsencrypt/cli.ini
        ip address replace 2001:db8::{host.address.split('.')[3]}/64 dev eth0 nodad""")


def begin(site):
    start_ca(site)
    run("ip", "-n", site.hosts.netns, "address", "add", "2001:db8::99/64", "dev", "switch", "nodad")
    site.set_up()
    site.host.sh("ip address add 2001:db8::1/64 dev eth0 nodad")
    site.publish_host("first.example.org", site.host.address)


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("address"))) as site:
        begin(site)
        yield site


def address_changes(host):
    return host.sh("journalctl -u keepalived -o cat -g 'Entering (MASTER|BACKUP|FAULT)'").count("\n")


def invite(site, host):
    return site.sh(f"rm -f .ssh/known_hosts; roost setup invite {host.name}.example.org | ssh root@{host.name}.example.org roost setup join")


def test_one_host_gets_the_address_and_sends_from_its_own(site):
    assert "an address of" in site.host.fails("roost setup --service-address 192.0.2.1")
    site.sh(f"roost setup --service-address {ADDRESS6},{ADDRESS}")
    assert the_holder(site) is site.host
    assert "the service address, and no other" in site.host.fails("roost dns --check")
    site.dns.set("example.org", "MX")
    site.publish_domain("example.org")
    assert [str(record) for kind in ("A", "AAAA") for record in site.dns.get(PUBLIC_NAME, kind)] == [ADDRESS, ADDRESS6]
    site.host.until("roost dns --check")
    mail = site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
    assert (mail.spf, mail.helo) == ("pass", "first.example.org")
    with site.network(), socket.create_connection((ADDRESS6, 143), 10) as client:
        assert client.recv(4) == b"* OK"
    for target, source in ("192.0.2.41", "192.0.2.1"), ("2001:db8::41", "2001:db8::1"):
        assert f" src {source} " in site.sh(f"ip route get {target}")


def test_new_hosts_get_the_certificates_and_leave_the_address_alone(site):
    site.sh(CERTBOT)
    by_hand = site.ca.issue(site.host.root / "root/bought", "mail.example.com")
    site.sh("/usr/share/roost/deploy-certificate bought")
    changes = address_changes(site.host)
    for number, name in (2, "second"), (3, "third"):
        prepare_host(site.add_host(name, f"192.0.2.{number}"))
    site.set_up_all_hosts("--add-host second.example.org --add-host third.example.org")
    site.sh("roost setup")
    for host in site.hosts:
        own_certificate(site, host)
        with site.network():
            assert presented(993, "mail.example.com", host.address) == presented(465, "mail.example.com", host.address) == by_hand
    assert await_sound_hosts(site) is site.host and address_changes(site.host) == changes
    assert all("MASTER STATE" not in host.sh("journalctl -u keepalived") for host in site.hosts if host is not site.host)


@pytest.mark.parametrize("unit", ["postfix", "rspamd", "roost-login"])
def test_the_address_leaves_a_host_with_a_fault(site, unit):
    site.host = await_sound_hosts(site)
    with site.stopped(unit):
        successor = the_holder(site, other_than=site.host)
    assert await_sound_hosts(site) is successor


def test_a_shared_fault_leaves_a_holder(site):
    await_sound_hosts(site)
    for host in site.hosts:
        host.sh("systemctl stop roost-mupdate roost-frontend")
    for host in site.hosts:
        wait_for(lambda: "frontend" in last_state(host), "the fault is noticed")
    the_holder(site)
    for host in site.hosts:
        host.sh("systemctl start --no-block roost-mupdate roost-frontend")
    await_sound_hosts(site)
    assert all("FAULT" not in host.sh("journalctl -u keepalived") for host in site.hosts)


def test_a_host_that_is_cut_off_gives_the_address_up(site):
    lone = await_sound_hosts(site)
    with cut_off(site, lone):
        successor = the_holder(site, other_than=lone)
        assert "too few" in last_state(lone)
        wait_for(lambda: site.folders("fred", "note-") is not None, "a login")
    assert await_sound_hosts(site) is successor


def test_a_host_that_the_others_have_removed_stays_out(site):
    removed = await_sound_hosts(site)
    others = [host for host in site.hosts if host is not removed]
    for host in others:
        host.sh(f"""cp -a /etc/roost/{{frontend.conf,service-address.settings}} .
            sed -i -E '/^(admin_networks:|hosts|frontends|mupdates) /s/ {removed.name}.example.org//' /etc/roost/{{frontend.conf,service-address.settings}}
            systemctl reload roost-frontend""")
    successor = the_holder(site, other_than=removed)
    removed.sh("systemctl restart keepalived")
    wait_for(lambda: "in its plan" in last_state(removed), "the reason")
    for host in others:
        host.sh("cp -a frontend.conf service-address.settings /etc/roost; systemctl reload roost-frontend")
    assert await_sound_hosts(site) is successor


def test_a_hook_that_fails_is_reported_and_another_host_tries(site):
    site.host = refused = await_sound_hosts(site)
    site.sh(f"""echo 'test "$1" != {refused.name}.example.org; echo "$@" >/root/moved' >hook""")
    site.sh("roost setup --wait 20 --service-address-hook hook || true")
    site.host.until("(roost status || true) | grep 'the hook has failed with status 1'", 150)
    for host in site.hosts:
        if host is not refused:
            invite(site, host)
    holder = the_holder(site, other_than=refused)
    holder.until(f"grep -x '{holder.name}.example.org {ADDRESS} {ADDRESS6}' moved")
    site.set_up_all_hosts("--service-address-hook none")
    assert await_sound_hosts(site) is holder


def test_clients_connect_and_certificates_renew_after_a_power_cut(site):
    lost = await_sound_hosts(site)
    began = time.monotonic()
    lost.cut_power()
    with site.connect(ADDRESS, 143, CLIENT) as client:
        assert client.recv(4) == b"* OK"
    print(f"connected after {time.monotonic() - began:.1f} s")
    assert time.monotonic() - began < 5
    holder = the_holder(site)
    site.host, = (host for host in site.hosts if host not in (lost, holder))
    before = own_certificate(site, site.host)
    site.sh("certbot renew --force-renewal --no-random-sleep-on-renew")
    assert own_certificate(site, site.host) != before

    lost.erase()
    lost.boot()
    site.install(lost)
    prepare_host(lost)
    assert f"installed /etc/roost/public/{PUBLIC_NAME} from the site's copy" in invite(site, lost)
    own_certificate(site, lost)
    assert await_sound_hosts(site) is holder


def test_a_certificate_is_removed_from_all_hosts(site):
    site.sh("/usr/share/roost/deploy-certificate --remove bought")
    for host in site.hosts:
        if host is not site.host:
            invite(site, host)
        host.until("test ! -e /etc/roost/public/bought && ! grep example.com /etc/roost/public/postfix-sni")


def test_none_ends_it(site):
    site.set_up_all_hosts("--service-address none")
    wait_for(lambda: not holders(site), "no holder")
    for host in site.hosts:
        host.until("! systemctl is-enabled keepalived && ! systemctl is-active roost-address && ! grep service-address /etc/roost/mail-programs")
