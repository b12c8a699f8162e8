"""Orderly reboots on a site with a service address. The tests build on each other: it has two hosts, and then three."""
import contextlib
import json
import time

import pytest

import internet
from front_door import NO_CERTIFICATE, add_host, await_sound_hosts, cut_off, give_address_to, holders, last_state, set_up_pair, the_holder, users
from roost import wait_for

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("reboots"))) as site:
        set_up_pair(site)
        yield site


def status(host):
    return json.loads(host.sh("roost status --json 2>/dev/null || true"))


def problems(host):
    return {p["kind"]: p["text"] for p in status(host)["health"]["problems"]}


def is_each_host_up(site):
    return {host["state"] for host in status(site.host)["hosts"]} == {"up"}


def await_service(site):
    """Returns the holder of the address."""
    site.host.until("roost wait in-sync -C /etc/roost/backend-*.conf", 180)
    wait_for(lambda: is_each_host_up(site), "no host is in maintenance", 120)
    for host in site.hosts:
        host.until("roost wait in-sync -C /etc/roost/backend-*.conf && systemctl is-active roost-shutdown && test ! -e /etc/roost/.setup/address-right-given", 180)
    return await_sound_hosts(site, NO_CERTIFICATE)


def give_everything_to(site, host):
    await_service(site)
    host.sh(f"roost promote backenda backenda{host.address[-1]}")
    give_address_to(site, host)
    assert await_service(site) is host


def shut_down(*hosts):
    began = time.monotonic()
    for host in hosts:
        host.begin_shutdown()
    for host in hosts:
        host.await_shutdown()
    print(f"the shutdown of {len(hosts)} took {time.monotonic() - began:.1f} s")
    assert time.monotonic() - began < 45


def reboot_while_users_work(site, host, other):
    give_everything_to(site, host)
    host.sh("postconf defer_transports=smtp; postfix reload")
    waiting = site.submit("fred", "pat@example.net")
    host.sh("postconf -X defer_transports; postfix reload")
    with users(site, f"a reboot of {host.name} of {len(list(site.hosts))}", 10) as sender:
        shut_down(host)
        site.provider.received("pat@example.net", waiting)
        for _ in range(3):  # longer than a holder waits for a lost partner
            sender.await_success()
        holder = the_holder(site)
        found = problems(other)
        assert f"{host.name}.example.org is rebooting" in found["host_maintenance"]
        assert not found.keys() & {"host_down", "member_down", "frontend_down", "mupdate_down"}
        host.boot()
        assert await_service(site) is holder


def test_the_partner_serves_while_the_host_with_the_directory_reboots(site):
    first, second = site.hosts
    reboot_while_users_work(site, first, second)


def test_the_host_with_the_directory_serves_while_its_partner_reboots(site):
    first, second = site.hosts
    reboot_while_users_work(site, second, first)


def test_a_host_that_returns_into_a_split_network_leaves_the_address_to_its_partner(site):
    first, second = site.hosts
    await_service(site)
    shut_down(first)
    with cut_off(site, first):
        first.boot()
        first.until("journalctl -b -u roost-address | grep 'has not reached its partner since its reboot'")
        site.submit("fred", "pat@example.net")
        assert holders(site) == [second] and "MASTER STATE" not in first.sh("journalctl -b -u keepalived")
    await_service(site)
    with cut_off(site, first):
        the_holder(site, other_than=second)
        assert "too few" in last_state(second), "the usual rule applies again"


def test_stopping_the_units_is_no_reboot(site):
    await_service(site)
    site.sh("systemctl restart roost-shutdown roost-host; test ! -e /etc/roost/.setup/address-right-given")
    assert is_each_host_up(site)


def test_all_hosts_shut_down_together_and_return(site):
    await_service(site)
    shut_down(*site.hosts)
    for host in reversed(list(site.hosts)):
        host.boot()
    await_service(site)
    site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))


def test_one_of_three_reboots(site):
    add_host(site, "third", 3)
    site.host.until("test -e /etc/roost/setup/private/converted", 180)
    first, second, _ = site.hosts
    reboot_while_users_work(site, first, second)


def test_the_status_reports_that_the_last_of_three_has_no_address(site):
    first, *others = site.hosts
    for host in others:
        shut_down(host)
    wait_for(lambda: "service_address_unheld" in problems(first), "the status has the problem", 60, pause=1)
    assert "Users are not served." in first.fails("roost status --check") and not holders(site)
    for host in others:
        host.boot()
    await_service(site)


def test_a_reboot_does_not_end_the_operators_maintenance(site):
    second = site.hosts["second"]
    site.sh("roost host maintenance second.example.org")
    shut_down(second)
    second.boot()
    second.fails("systemctl is-active roost-frontend")
    assert "is in maintenance" in problems(site.host)["host_maintenance"]
    site.sh("roost host maintenance second.example.org --end")


def test_three_hosts_shut_down_together_and_return(site):
    test_all_hosts_shut_down_together_and_return(site)
