"""A site of 0.3.0 is upgraded, and `roost setup separate` converts it while it serves. The tests build on each other."""
import concurrent.futures
import contextlib
import re
from pathlib import Path

import pytest

import internet
import released
import roles
import scratch
from packaged import PASSWORD
from roost import wait_for

RELEASE = "ed2704ede899176fc0f5e0ccbec914b096ebac6b"
MAIN_PID = "systemctl show -P MainPID roost-frontend"
STATE = f"find /etc/roost /etc/systemd/system -type f ! -path '*/setup/*' -printf '%p %u %g %m ' -exec sha256sum {{}} ';' | sort; {MAIN_PID}"


@pytest.fixture(scope="module")
def old_site():
    if reason := internet.obstacle():
        pytest.skip(reason)
    program = Path(released.executable(RELEASE))
    with contextlib.closing(internet.Site(Path(scratch.directory("roost-separate.")))) as site:
        site.add_first_host(program)
        site.sh(f"roost setup --domain example.org --user fred; echo '{PASSWORD}' | roost user passwd fred")
        site.publish_domain("example.org")
        site.install(site.host)
        yield site


def interrupt_setup_before_postfix_reloads(site, options):
    site.sh("""mkdir -p failing; printf '%s\\n' '#!/bin/sh' 'case "$*" in *"restart postfix") exit 1; esac' 'exec /bin/systemctl "$@"' >failing/systemctl
               chmod +x failing/systemctl""")
    printed = site.host.fails(f"PATH=$PWD/failing:$PATH roost setup {options}")
    assert "restart postfix` failed" in printed
    return printed


def follow_advice_on_own_service(site):
    site.sh('postconf -M "1587/inet=$(postconf -M submission/inet | sed s/^submission/1587/)"; postfix reload')
    before = site.sh("postconf -n")
    advice = re.findall(r"(?m)^    (post(?:conf|fix) .*)", site.host.fails("roost setup"))
    assert len(set(advice)) == 2 and site.sh("postconf -n") == before
    site.sh("\n".join(advice))


def test_the_upgrade_comes_first_and_changes_no_account(old_site):
    assert "runs an earlier release" in old_site.host.fails("roost setup separate")
    with roles.load(old_site):
        old_site.sh("/usr/share/roost/restart")
    assert "run `roost setup` first" in old_site.host.fails("roost setup separate")
    follow_advice_on_own_service(old_site)
    with roles.load(old_site):
        assert "systemctl restart postfix" in interrupt_setup_before_postfix_reloads(old_site, "--backups local")
        interrupt_setup_before_postfix_reloads(old_site, "--backups local")
    assert "127.0.0.1:2528" in old_site.sh("postconf -n"), "the services that Postfix still runs need OpenDKIM"
    with roles.load(old_site), concurrent.futures.ThreadPoolExecutor(1) as pool, old_site.submission("fred") as slow_client:
        setup = pool.submit(old_site.sh, "roost setup --backups local >setup.out")
        wait_for(lambda: setup.done() or "last clients" in old_site.sh("cat setup.out || true"), "the change of the signer", 240, pause=1)
        slow_client.sendmail("fred@example.org", "pat@example.net", internet.message("fred@example.org", "pat@example.net", "slow"))
        slow_client.quit()
        setup.result()
    assert old_site.provider.received("pat@example.net", "slow").signers == ["example.org"]
    assert old_site.provider.received("pat@example.net", old_site.submit("fred", "pat@example.net", port=1587)).signers == ["example.org"]
    assert "systemctl restart postfix" in old_site.sh("cat setup.out")
    old_site.confirm_key()
    assert {roles.account_of(old_site.host, unit) for unit in ("roost-frontend", "roost-mupdate")} == {"roost"}
    old_site.host.fails("grep -r 'ticket_key\\|login_socket\\|sandbox' /etc/roost/*.conf")


def test_obstacles_are_named_before_the_host_changes(old_site):
    old_site.add_user("frontend")
    assert "rename the user" in old_site.host.fails("roost setup separate")
    old_site.sh("roost user rename frontend fiona")
    old_site.sh("cd /etc/roost; echo 'ldap_password: ours' >own; echo '@include: own' >>frontend.conf")
    before = old_site.sh(STATE)
    assert "ldap_password: belongs in login.conf" in old_site.host.fails("roost setup separate")
    assert old_site.sh(STATE) == before
    old_site.sh("cd /etc/roost; sed -i '/^@include/d' frontend.conf; cat own >>frontend.conf; rm own; echo 'jmap: no' >>frontend.conf")
    before = old_site.sh(STATE)
    assert "+ ticket_key: (not shown)" in old_site.sh("roost setup separate --dry-run")
    assert old_site.sh(STATE) == before


def test_nobody_is_refused(old_site):
    old_site.sh("echo secret | roost user add filed")
    with roles.load(old_site):
        assert "recovery.key" in old_site.sh("roost setup separate")
    assert "recovery key" in old_site.host.fails("roost status --check")
    old_site.confirm_key()
    roles.assert_is_separate(old_site.host)
    assert old_site.sh("cd /etc/roost; grep -x 'ldap_password: ours\\|jmap: no' *.conf").split("\n") == ["frontend.conf:jmap: no", "login.conf:ldap_password: ours"]
    old_site.sh("roost queue list; runuser -u roost-frontend -- curl -s --unix-socket /run/roost-filter/controller http://localhost/ping")
    old_site.host.until("roost status --check")
    reported = "systemctl show -P WatchdogTimestampMonotonic roost-frontend"
    old_site.host.until(f"test $({reported}) != {old_site.sh(reported)}")
    assert old_site.sh("systemctl show -P NRestarts roost-frontend") == "0"


def test_postfix_uses_unbound_before_and_after_its_restart(old_site):
    for command in "true", "systemctl restart postfix":
        old_site.sh(command)
        old_site.host.until("read -r master </var/spool/postfix/pid/master.pid; cmp /etc/roost/postfix-resolv.conf /proc/$master/root/var/spool/postfix/etc/resolv.conf")
        assert old_site.provider.received("pat@example.net", old_site.submit("fred", "pat@example.net")).signers == ["example.org"]


def test_later_runs_and_restarts_keep_it_so(old_site):
    assert "jmap: no (site)" in old_site.sh("roost setup"), "it adopts the edits"
    before = old_site.sh(STATE)
    assert "restart postfix" not in old_site.sh("roost setup separate; roost setup")
    assert old_site.sh(STATE) == before
    with roles.load(old_site):
        assert "Restarting roost-login" in old_site.sh("/usr/share/roost/restart")
    roles.assert_is_separate(old_site.host)


def test_a_shared_storage_is_for_all_but_the_frontend(old_site):
    old_site.sh("install -d -o roost -m 700 /srv/backups/site; echo 'backup_url: /srv/backups/site' >storage.conf")
    assert "chgrp -R roost-backup" in old_site.host.fails("roost setup --backups storage.conf")
    old_site.sh("chgrp roost-backup /srv/backups/site; chmod g+rwxs /srv/backups/site; roost setup --backups storage.conf")
    assert "warning" not in old_site.sh("roost backup; roost backup --test")
    old_site.sh("touch /etc/roost/later; runuser -u roost-login -- roost backup --files -C /etc/roost/login.conf")
    old_site.host.fails("grep backup_ /etc/roost/frontend.conf || runuser -u roost-frontend -- test -r /etc/roost/archive.key -o -x /srv/backups/site")
    old_site.host.until("roost status --check")


def test_new_interfaces_take_effect_after_an_interruption(old_site):
    old_site.sh("postconf -e inet_interfaces=loopback-only; systemctl restart postfix; sed -i /^inet_interfaces/d /etc/roost/.setup/postfix")
    interrupt_setup_before_postfix_reloads(old_site, "--replace")
    old_site.sh("roost setup")
    assert old_site.provider.received("pat@example.net", old_site.submit("fred", "pat@example.net")).signers == ["example.org"]
