"""packaging/install-deps removes no package and leaves no service, on a host with systemd and Roost's package. The tests share it, in this order."""
import shutil
from pathlib import Path

import pytest

import internet
from packaged import fresh_host, listed_packages
from roost import ROOT

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
# The packages with services, without the large compilers and browsers of their sections.
SERVERS = "certbot cyrus-imapd etcd-server fetchmail glewlwyd haproxy postgresql prometheus radicale sasl2-bin slapd".split()
SECTIONS = {"servers": SERVERS, "interrupted": ["memcached"], "conflicting": ["dovecot-imapd"]}
INSTALL_DEPS = "packaging/install-deps"


def services(host):
    """The enabled units, those that run or wait, and the listening ports."""
    return set(host.sh("""systemctl list-unit-files --state=enabled --no-legend | cut -d ' ' -f 1; find /etc/rc?.d -name 'S*'
        systemctl list-units --type=service,socket,timer,path --state=running,listening,waiting,activating --plain --no-legend | cut -d ' ' -f 1
        ss -Hltun | awk '{ print $1, $5 }'""").splitlines())


def packages(host):
    return set(host.sh("dpkg-query -W -f '${db:Status-Status} ${Package}\\n' | sed -n 's/^installed //p'").split())


@pytest.fixture(scope="module")
def used_host(tmp_path_factory):
    downloads = listed_packages("build", "test"), SERVERS + SECTIONS["interrupted"], SECTIONS["conflicting"]
    with fresh_host(tmp_path_factory.mktemp("deps"), internet.own_release(), *downloads) as host:
        shutil.copytree(Path(ROOT, "packaging"), host.root / "root/packaging")
        with open(host.root / "root/packaging/debian-packages.txt", "a") as file:
            for section, names in SECTIONS.items():
                print(f"[{section}]", *names, sep="\n", file=file)
        host.sh("""echo 'Acquire::Retries 0;' >/etc/apt/apt.conf.d/no-mirror
            apt-get install -y --no-install-recommends ./roost_*.deb iproute2 haproxy; apt-get remove -y haproxy
            printf '#!/bin/sh\\nexit 0\\n' | install /dev/stdin /usr/sbin/policy-rc.d""")
        # The links that the removed package has left must not enable it again.
        host.services = {name for name in services(host) if "haproxy" not in name}
        yield host


@pytest.fixture
def host(used_host):
    """Checks afterwards that nothing was removed, started, enabled or restarted."""
    operators = "stat -c '%i %z' /usr/sbin/policy-rc.d; systemctl show -p MainPID -p UnitFileState ssh"
    installed, before, own = packages(used_host), services(used_host), used_host.sh(operators)
    yield used_host
    assert installed - packages(used_host) == set()
    assert services(used_host) - before == set()
    assert used_host.sh(operators) == own


def test_the_packages_of_make_test(host):
    host.sh(f"{INSTALL_DEPS} build test")
    assert packages(host) >= {"roost", "meson", "python3-pytest"}
    assert host.sh(f"{INSTALL_DEPS} build test") == ""


def test_servers_are_neither_started_nor_enabled(host):
    host.sh(f"{INSTALL_DEPS} servers")
    assert packages(host) >= set(SERVERS)
    assert services(host) == host.services


def test_an_interrupted_installation_starts_nothing_later(host):
    """apt is killed after it has unpacked the package, and the operator completes the installation."""
    host.sh(f"""mkfifo /run/unpacked
        printf '#!/bin/sh\\ncase "$*" in *--configure*) echo $$ >/run/unpacked; exec sleep infinity; esac; exec dpkg "$@"' | install /dev/stdin /held-dpkg
        echo 'Dir::Bin::dpkg "/held-dpkg";' >/etc/apt/apt.conf.d/hold
        set -m; {INSTALL_DEPS} interrupted &
        kill -KILL -- -$! $(cat /run/unpacked); rm /etc/apt/apt.conf.d/hold""")
    assert "memcached" in host.sh("dpkg --audit")
    host.until("dpkg --configure -a")
    assert "memcached" in packages(host) and host.sh("dpkg --audit") == ""


def test_a_conflict_is_reported(host):
    assert "apt would have to remove: cyrus-imapd" in host.fails(f"{INSTALL_DEPS} conflicting")


def test_an_upgrade_and_a_reboot_start_nothing(used_host):
    used_host.sh("apt-get install -y --reinstall cyrus-common haproxy slapd memcached; sync -f /")
    assert services(used_host) == used_host.services
    used_host.cut_power()
    used_host.boot()
    assert services(used_host) - used_host.services == set()
