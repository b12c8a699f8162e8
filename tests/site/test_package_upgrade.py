"""The package is upgraded under load by docs/upgrade.md: from the last release's package, then from itself. The tests build on each other."""
import os
from pathlib import Path

import pytest

import released
from debian_hosts import run
from packaged import (PASSWORD, UNITS, copy_package, follow, fresh_site, load, main_pid, master_and_replica, package, program_of, repacked, steps,
                      steps_with_one_mupdate_server)
from roost import ROOT

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make hosts")
BEFORE_SETUP = "ee22aec2"


def drop_newer_keys(host):
    known = run("git", "-C", ROOT, "show", f"{BEFORE_SETUP}:src/base/config_keys.c") + '"partition-default"'
    for path in host.root.glob("etc/roost/*.conf"):
        path.write_text("".join(line for line in path.read_text().splitlines(True) if f'"{line.split(":")[0]}"' in known))


def last_release_package(folder):
    """With that release's units and scripts, and the version 0.0.1."""
    program = Path(released.executable(released.LAST))
    run(program.parents[2] / "source/packaging/build-deb", folder, program, env={**os.environ, "DEB_VERSION": "0.0.1"})
    return next(folder.glob("roost_*.deb"))


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    old = last_release_package(tmp_path_factory.mktemp("package"))
    with fresh_site(tmp_path_factory.mktemp("upgrade"), deb=old) as site:
        follow(site, steps_with_one_mupdate_server())
        yield site


@pytest.fixture
def site_before_setup(tmp_path):
    """That version has no `roost setup`, so today's program writes the configurations before the old one first runs."""
    old = repacked(tmp_path, "0.0.1", program_of(BEFORE_SETUP))
    with fresh_site(tmp_path) as site:
        follow(site, steps_with_one_mupdate_server()[:2])
        site["front1"].sh("cp /usr/bin/roost today")
        for host in site:
            host.sh(f"roost setup install {host.name}.example.org")
            drop_newer_keys(host)
            copy_package(host, old)
            host.sh(f"dpkg -i roost_*.deb; systemctl enable --now {UNITS[host.name]}")
        site["dir"].until("[ $(roost status -C /etc/roost/admin.conf | grep -c ' in-sync ') = 2 ]")
        site["front1"].until(f"echo '{PASSWORD}' | ./today user create fred")
        yield site


def upgrade(host, deb):
    copy_package(host, deb)
    [(_, commands)] = steps("upgrade.md")
    said = host.sh(commands)
    assert "Not all daemons" not in said, said
    assert host.sh(f"readlink /proc/{main_pid(host)}/exe") == "/usr/bin/roost"
    assert host.sh(f"systemctl show --value -p NRestarts {UNITS[host.name]}") == "0"


def upgrade_in_the_usual_order(site):
    deb = repacked(site.folder, "0.0.2")
    with load(site):
        for name in "dir", "backenda2", "backenda1", "front1":
            upgrade(site[name], deb)


def test_from_a_version_without_a_watchdog(site_before_setup):
    upgrade_in_the_usual_order(site_before_setup)
    # Its successor has the environment of a unit without a watchdog, so systemd must not expect one.
    assert site_before_setup["front1"].sh("systemctl show --value -p WatchdogUSec roost-frontend") in ("0", "infinity")


def test_from_the_last_release(site):
    old = site["dir"].sh("roost --version")
    upgrade_in_the_usual_order(site)
    assert site["dir"].sh("roost --version") != old


def test_from_itself_in_the_opposite_order(site):
    with load(site):
        for host in site["front1"], *master_and_replica(site), site["dir"]:
            upgrade(host, package())


def reinstall_without_restart(host):
    pid = main_pid(host)
    said = host.sh("ROOST_SPARE_S=1 dpkg -i roost_*.deb")
    assert main_pid(host) == pid
    return said


def test_the_only_member_in_sync_goes_on(site):
    master, replica = master_and_replica(site)
    replica.sh(f"systemctl stop {UNITS[replica.name]}")
    assert "no other member is up and in sync" in reinstall_without_restart(master)
    assert "Restarting" not in reinstall_without_restart(replica)


def test_a_daemon_goes_on_if_the_new_program_could_not_serve(site):
    site["dir"].sh("echo 'no_such_key: 1' >>/etc/roost/mupdate.conf")
    assert "refuses /etc/roost/mupdate.conf" in reinstall_without_restart(site["dir"])
    site["front1"].sh("chmod 0 /etc/roost/key.pem")
    assert "refuses /etc/roost/frontend.conf" in reinstall_without_restart(site["front1"])
    # The check runs as root, so only the takeover reveals that the daemon's account cannot run the new program.
    site["front1"].sh("chmod 440 /etc/roost/key.pem; dpkg-statoverride --add root root 700 /usr/bin/roost")
    assert "was not taken over" in reinstall_without_restart(site["front1"])


def test_policy_can_forbid_restarts(site):
    site["dir"].sh(r"sed -i /no_such_key/d /etc/roost/mupdate.conf; printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d")
    reinstall_without_restart(site["dir"])
