"""Of two hosts with a service address, one runs the last release, and the other is upgraded."""
import contextlib
from pathlib import Path

import pytest

import internet
import released
from front_door import ADDRESS, NO_CERTIFICATE, await_sound_hosts, give_address_to, the_holder, users
from packaged import PASSWORD

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("address-upgrade"))) as site:
        program = Path(released.executable(released.LAST))
        site.add_first_host(program)
        site.add_host("second", "192.0.2.2", program)
        site.sh(f"roost setup --domain example.org --user fred --service-address {ADDRESS}; echo '{PASSWORD}' | roost user passwd fred")
        site.set_up_all_hosts("--add-host second.example.org")
        site.publish_domain("example.org")
        holder = await_sound_hosts(site, NO_CERTIFICATE)
        site.install(site.host)
        site.sh("/usr/share/roost/restart")
        site.host.until("systemctl is-active roost-shutdown")
        assert await_sound_hosts(site, NO_CERTIFICATE) is holder
        yield site


@pytest.mark.parametrize("name", ["first", "second"])
def test_either_host_gives_the_address_up_with_its_postfix(site, name):
    site.host = site.hosts[name]
    give_address_to(site, site.host)
    with users(site, f"a stopped Postfix on {name}", 15), site.stopped("postfix"):
        the_holder(site, other_than=site.host)


@pytest.mark.parametrize("name", ["first", "second"])
def test_the_site_returns_from_a_reboot_of_either_host(site, name):
    for host in site.hosts:
        host.until("roost wait in-sync -C /etc/roost/backend-*.conf && test ! -e /etc/roost/.setup/address-right-given", 180)
    site.hosts[name].shut_down()
    site.hosts[name].boot()
    await_sound_hosts(site, NO_CERTIFICATE)
    site.provider.received("pat@example.net", site.submit("fred", "pat@example.net"))
