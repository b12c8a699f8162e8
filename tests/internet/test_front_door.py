"""A site with strict logins gets a second host, gives them up, and is converted again while a client stays connected."""
import contextlib
from pathlib import Path

import pytest

import internet
import scratch


def ports_that_serve_strangers(site):
    def serves(host, port):
        with site.connect(host.address, port, internet.STRANGER) as s:
            return b"is not in privileged_networks" not in s.recv(1000)
    ports = [(site.host, 3905), *((host, port) for host in site.hosts for port in (24, 1024, 1110, 1143, 5190))]
    return {port for host, port in ports if serves(host, port)}


def test_two_hosts_are_converted():
    if reason := internet.obstacle():
        pytest.skip(reason)
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-door.")))) as site:
        site.set_up()
        site.add_host("second", "192.0.2.2")
        site.set_up_all_hosts("--add-host second.example.org")
        assert ports_that_serve_strangers(site) == set()

        site.sh("sed -i -E '/^(logins|backends) /d' /etc/roost/setup/plan")
        assert "roost setup --strict-logins" in site.set_up_all_hosts()
        assert 1143 in ports_that_serve_strangers(site)
        with site.imap("fred") as client:
            client.select()
            assert "not strict yet" in site.set_up_all_hosts("--strict-logins")
            assert "not strict yet" not in site.set_up_all_hosts("--strict-logins")
            assert ports_that_serve_strangers(site) == set()
            site.sh("roost promote backenda backenda2")
            assert client.select()[0] == "OK"
        site.add_user("ann")
        site.stored("ann", site.deliver("ann@example.org"))
        site.provider.received("pat@example.net", site.submit("ann", "pat@example.net"))
