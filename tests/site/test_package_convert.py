"""A single mupdate server becomes three by docs/cluster.md, with the real units. The tests build on each other."""
import os
import re

import pytest

from packaged import MUPDATE_HOSTS, WITHOUT_DOMAIN, follow, fresh_site, load, manual, master_and_replica, steps, steps_with_one_mupdate_server

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make hosts")
ALL_IS_WELL = "roost status | grep 'All is well'"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with fresh_site(tmp_path_factory.mktemp("convert")) as site:
        follow(site, steps_with_one_mupdate_server())
        yield site


def test_the_conversion_refuses_no_mail(site):
    first = site["dir"]
    follow(site, [step for step in steps(WITHOUT_DOMAIN) if "etcd-server" in step[1]])
    with load(site):
        first.sh(re.search(r"roost setup --mupdate .*", manual("cluster.md"))[0])
        for host in site:
            first.sh(f"scp -rp roost-setup/hosts/{host.name}.example.org root@{host.name}.example.org:")
            host.sh(host.sh(f"roost setup install {host.name}.example.org").split("Next, on this host:")[1])
        first.until("roost mupdate convert")
        first.until(ALL_IS_WELL)
    assert "directory.etcd.reached" in first.sh("journalctl -u roost-mupdate")


def test_the_first_host_is_no_longer_needed(site):
    site["dir"].sh("sync -f /")
    master, replica = master_and_replica(site)
    with load(site):
        site["dir"].cut_power()
        master.sh(f"systemctl stop roost-backend@{master.name}")
        replica.until(f"{{ roost status || true; }} | grep -E '{replica.name} +master'")
    master.sh(f"systemctl start roost-backend@{master.name}")
    site["dir"].boot()
    site["dir"].until(ALL_IS_WELL)


def test_the_directory_is_restored_into_a_new_etcd(site):
    hosts = [site[name] for name in MUPDATE_HOSTS]
    with load(site):
        hosts[1].sh("roost mupdate export > directory.txt")
        for commands in "systemctl stop roost-mupdate roost-etcd; mv /var/lib/roost/mupdate{,.old}", "systemctl start roost-etcd":
            for host in hosts:
                host.sh(commands)
        hosts[1].until("roost mupdate import < directory.txt")
        for host in hosts:
            host.sh("systemctl start roost-mupdate")
        site["dir"].until(ALL_IS_WELL)
        site["dir"].sh("roost failover backenda")
