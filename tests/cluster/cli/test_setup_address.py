"""The service address in the plan, in the hosts' folders, and in the records of `roost dns`."""
import pytest

from hosts import roost

SITE = "--domain example.org --host a.example.org --writers 1".split()


def run_setup(directory, *options, **more):
    return roost("setup", "--dir", directory, "--files-only", *options, etc=directory / "etc", **more)


def test_each_frontend_gets_the_address_and_the_hook_until_it_ends(tmp_path):
    (hook := tmp_path / "hook").write_text('echo "$@"\n')
    run_setup(tmp_path, *SITE, "--service-address", "2001:DB8:0::40,192.0.2.40", "--service-address-hook", hook)
    assert "\nservice-address 192.0.2.40 2001:db8::40\n" in (tmp_path / "plan").read_text()
    assert "\nmx_hosts: a.example.org\n" in (tmp_path / "hosts/a.example.org/frontend.conf").read_text()

    run_setup(tmp_path, "--add-host", "b.example.org")
    run_setup(tmp_path, "--server", "backendb=c.example.org")
    folder = tmp_path / "hosts/b.example.org"
    settings = (folder / "service-address.settings").read_text().splitlines()
    assert {"host b.example.org", "frontends a.example.org b.example.org", "mupdates a.example.org"} < set(settings)
    assert (folder / "service-address-hook").read_text() == hook.read_text()
    assert "\nservice_address: 192.0.2.40 2001:db8::40\n" in (folder / "frontend.conf").read_text()
    assert not list(tmp_path.glob("hosts/c.example.org/keepalived*"))

    assert "invite b.example.org" in run_setup(tmp_path, "--service-address", "none")
    assert "service-address" not in (tmp_path / "plan").read_text()
    assert not [*folder.glob("keepalived*"), *folder.glob("service-address*")]


@pytest.mark.parametrize("options, cause", [
    ("--service-address mail.example.org", "give an IP address"), ("--service-address 192.0.2.40/24", "prefix length"),
    ("--service-address 192.0.2.40,192.0.2.41", "at most one"), ("--service-address ,", "give an IP address"),
    ("--service-address 127.0.0.2", "cannot connect"), ("--service-address fe80::1", "cannot connect"),
    ("--service-address 192.0.2.2 --add-host 192.0.2.2", "must be a further one"),
    ("--service-address 192.0.2.40 --public-name a.example.org", "name for clients"),
    ("--service-address 192.0.2.40 --add-host b.internal", "name in the public DNS"),
    ("--service-address-hook /dev/null", "needs an address"), ("--service-address 192.0.2.40 --service-address-hook /dev/null", "not a shell script")])
def test_bad_input_is_refused(tmp_path, options, cause):
    assert cause in run_setup(tmp_path, *SITE, *options.split(), status=1)
    assert not (tmp_path / "plan").exists()


def test_private_names_are_enough_with_a_smarthost_and_still_share_challenges(tmp_path):
    run_setup(tmp_path, *SITE, "--service-address", "192.0.2.40", "--add-host", "2001:db8::2", "--smarthost", "relay.example.net")
    assert "\nmx_hosts: mail.example.org\nacme_peers: a.example.org [2001:db8::2]\n" in (tmp_path / "hosts/a.example.org/frontend.conf").read_text()


def test_dns_prints_the_address_unless_it_is_private(tmp_path):
    def records(addresses):
        (path := tmp_path / "frontend.conf").write_text(f"proxy_authname: proxy\npublic_name: mail.example.org\nservice_address: {addresses}\n")
        return " ".join(roost("dns", "example.org", "-C", path, etc=tmp_path).split())
    assert "mail.example.org. IN A 192.0.2.40 mail.example.org. IN AAAA 2001:db8::40" in records("192.0.2.40 2001:db8::40")
    assert "public address that leads to" in (printed := records("10.0.0.40")) and " IN A " not in printed
