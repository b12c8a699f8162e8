"""The package on four fresh hosts with systemd, by docs/reference/setup.md word for word. The tests share them, in this order."""
import os
import re

import pytest

import threads
from debian_hosts import run
from packaged import (MUPDATE_HOSTS, PASSWORD, UNITS, WITHOUT_DOMAIN, assert_has_once, deliver, follow, fresh_site, imap, load, main_pid, manual,
                      master_and_replica, package, steps)
from roost import ROOT, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root can make hosts")
RESTART = "/usr/share/roost/restart"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with fresh_site(tmp_path_factory.mktemp("site")) as site:
        site.last_output = follow(site, steps(WITHOUT_DOMAIN))
        for host in site:
            host.sh("sync -f /")  # dpkg's scripts and systemctl do not
        yield site


def test_lintian_has_no_warning():
    run("lintian", "--fail-on", "error,warning", package())


def test_the_manual_leads_to_a_delivered_message(site):
    assert "It works." in site.last_output
    site["dir"].until("roost trace hello@example.org | grep 'user.fred as UID 1'")
    for host in site:
        assert host.sh(f"systemctl show --value -p NRestarts {UNITS[host.name]}") == "0"


def test_the_units_are_sound_and_confined(site):
    for host in site:
        unit = UNITS[host.name] + ".service"
        assert host.sh(f"systemd-analyze verify --man=no {unit}") == ""
        print(host.sh(f"systemd-analyze security --threshold=29 {unit} | tail -n 1"))
        status = host.sh(f"cat /proc/{main_pid(host)}/status")
        assert "NoNewPrivs:\t1" in status and "Uid:\t0" not in status


def test_etcd_is_confined_and_survives_a_reload(site):
    host = site["dir"]
    assert host.sh("systemd-analyze verify --man=no roost-etcd.service") == ""
    host.sh("systemd-analyze security --threshold=29 roost-etcd; systemctl reload 'roost-*.service'")
    host.until("roost status | grep 'All is well'")
    assert host.sh("systemctl show --value -p NRestarts roost-etcd; ps -o user= -C etcd").split() == ["0", "roost"]


def test_the_master_loses_power_and_then_all_do(site):
    master, _ = master_and_replica(site)
    with load(site) as subjects:
        master.sh("echo lost >unsynced")
        master.cut_power()
    master.boot()
    master.sh("test ! -s unsynced; roost wait in-sync")
    subjects.append(deliver(site))
    for host in site:
        host.cut_power()
    for host in reversed(list(site)):
        host.boot()
    for member in master_and_replica(site):
        member.sh("roost verify")
    site["front1"].until("roost user show fred")
    assert_has_once(site, subjects)


def test_the_witness_tells_of_a_killed_master(site):
    master, replica = master_and_replica(site)
    replica.sh("journalctl -n 1 --cursor-file=before")
    with load(site):
        master.sh(f"kill -KILL {main_pid(master)}")
    replica.until("journalctl --after-cursor=$(cat before) | grep driver.witness.told")


def shorten_watchdog(host):
    unit = UNITS[host.name]
    host.sh(f"""mkdir /run/systemd/system/{unit}.service.d; printf '[Service]\\nWatchdogSec=4\\n' >$_/short.conf
        systemctl daemon-reload; systemctl restart {unit}""")


def test_the_watchdog_follows_a_takeover_and_ends_a_hung_frontend(site):
    front = site["front1"]
    shorten_watchdog(front)
    front.sh(RESTART)
    pid, signs = main_pid(front), set()
    wait_for(lambda: signs.add(front.sh("systemctl show -p WatchdogTimestampMonotonic roost-frontend")) or len(signs) > 8, "more than a period")
    assert main_pid(front) == pid
    outside = int(run("pgrep", "--ns", str(front.init), "--nslist", "pid", "-nx", "roost"))
    thread = next(threads.threads(outside, "loop-0"))
    threads.ptrace(threads.SEIZE, thread)
    threads.ptrace(threads.INTERRUPT, thread)
    os.waitpid(thread, threads.ALL)
    try:
        front.until("journalctl -u roost-frontend | grep 'Watchdog timeout'")
    finally:
        front.sh(f"kill -KILL {pid}")
        os.waitpid(thread, threads.ALL)
    wait_for(lambda: main_pid(front) not in ("0", pid), "a new process")
    front.sh("rm -r /run/systemd/system/roost-frontend.service.d; systemctl daemon-reload; systemctl restart roost-frontend")


def test_the_socket_unit_holds_the_ports(site):
    front = site["front1"]
    front.sh("systemctl stop roost-frontend; systemctl enable --now roost-frontend.socket roost-frontend")
    with load(site):
        front.sh(RESTART)
    front.sh("systemctl stop roost-frontend")
    deliver(site)
    assert "role.socket.unused" not in front.sh("journalctl -u roost-frontend")


def test_saslauthd_is_reached_from_the_sandbox(site):
    site["front1"].sh(f"""apt-get install -y sasl2-bin; usermod -aG sasl roost; useradd ann; echo 'ann:{PASSWORD}' | chpasswd
        echo START=yes >>/etc/default/saslauthd; echo 'sasl_pwcheck_method: saslauthd' >>/etc/roost/frontend.conf
        systemctl restart saslauthd roost-frontend""")
    imap(site, "ann").logout()


def test_a_partition_elsewhere_and_a_learner_work_in_the_sandbox(site):
    for member in reversed(master_and_replica(site)):
        member.sh(f"""install -d -o roost /srv/mail
            printf '#!/bin/sh\\ncat >/var/lib/roost/learned\\n' >/usr/local/bin/learn; chmod 755 /usr/local/bin/learn
            printf 'partition-far: /srv/mail\\nsieve_learn_spam: /usr/local/bin/learn\\n' >>/etc/roost/backend-{member.name}.conf; {RESTART}""")
    master, _ = master_and_replica(site)
    site["dir"].until("roost user move fred 'backenda!far'")
    master.sh("grep -r 'It works' /srv/mail")
    with imap(site) as client:
        assert client.append("Junk", None, None, b"Subject: Pills\r\n\r\nBuy.\r\n")[0] == "OK"
    master.until("grep Pills /var/lib/roost/learned")


def test_sendmail_works_with_the_drop_in(site):
    [(_, drop_in)] = steps("reference/systemd.md")
    for member in reversed(master_and_replica(site)):
        member.sh("apt-get install -y exim4-daemon-light; useradd -m carl; sed -i /^smtp_/d /etc/roost/backend-*.conf\n" + drop_in)
    master, _ = master_and_replica(site)
    said = site["front1"].sh(r"""echo secret | roost user create bob
        printf '%s\r\n' "AUTHENTICATE \"PLAIN\" \"$(printf '\0bob\0secret' | base64)\"" 'PUTSCRIPT "a" "redirect \"carl@localhost\";"' \
            'SETACTIVE "a"' LOGOUT | curl -sS telnet://localhost:4190""")
    assert not re.search("^NO", said, re.M), said
    master.until(f"grep {deliver(site, 'bob')} /var/mail/carl")


def test_purge_keeps_the_mail(site):
    subject = deliver(site)
    for host in site:
        host.sh("apt-get purge -y roost")
        assert host.sh("pgrep -u roost || true; find /etc/systemd /etc/roost -type l -name 'roost*' -o -name samples") == ""
    for host in site:
        host.sh(f"apt-get install -y ./roost_*.deb; systemctl enable --now {UNITS[host.name]}")
    for name in MUPDATE_HOSTS:
        site[name].sh("systemctl enable --now roost-etcd roost-mupdate")
    master_and_replica(site)
    site["front1"].until("roost user show fred")
    assert_has_once(site, [subject])


@pytest.mark.parametrize("page, prefix", [("install.md", "/usr/local"), ("reference/systemd.md", "/opt/roost")])
def test_make_install_serves_in_place_of_the_package(site, page, prefix):
    """The host has no compiler, so make runs outside it."""
    front = site["front1"]
    settings, commands = re.search(r"^ *make install(.*)\n((?: *\w.*\n)+)", manual(page), re.M).groups()
    make = ["make", "-C", ROOT, f"DESTDIR={front.root}", *settings.split()]
    front.sh("dpkg --purge roost; userdel roost; rm -r /var/lib/roost")
    run(*make, "install")
    front.sh(commands + "chgrp -R roost /etc/roost; systemctl enable --now roost-frontend")
    front.until(f"{prefix}/bin/roost user show fred")
    with load(site):
        run(*make, "install")
        front.sh(f"{prefix}/share/roost/restart")
    assert front.sh(f"readlink /proc/{main_pid(front)}/exe") == f"{prefix}/bin/roost"
    front.sh("systemctl disable --now roost-frontend")
    run(*make, "uninstall")
    assert front.sh(f"find {prefix} -type f") == ""
