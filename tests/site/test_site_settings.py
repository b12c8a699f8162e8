"""`roost config` on real hosts: each decision holds on hosts that are added, replaced and restored, and a bad one holds nowhere.
The tests build on each other."""
import base64
import concurrent.futures
import contextlib
import json
import shlex

import pytest

import internet
from front_door import CERTBOT, start_ca
from packaged import blocks
from roost import wait_for
from site_settings import BANNER, LDAP_PASSWORD, SCORES, SIZE, assert_decided, assert_forwarding_is_refused, assert_renews, join, reinstall, start_ldap
from slapd import HAS_SLAPD

pytestmark = pytest.mark.skipif(bool(internet.obstacle()) or not HAS_SLAPD, reason=str(internet.obstacle() or "needs slapd"))
FILES = "cat /etc/roost/*.conf /etc/rspamd/override.d/*.conf; postconf -n; postconf -M"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("settings"))) as site:
        start_ca(site)
        site.set_up("--webmail")
        site.publish_host("first.example.org", site.host.address)
        site.sh(CERTBOT)
        yield site


def shown(host, *words):
    return json.loads(host.sh(f"roost config show --json {' '.join(words)}"))["settings"]


def files_of(site):
    return [sorted(filter(None, host.sh(FILES).splitlines())) for host in site.hosts]


def await_health(site):
    site.host.until("roost status --check", 240)


def test_one_command_makes_each_decision(site):
    keys, ca = start_ldap(site)
    (site.host.root / "root/ldap-ca.pem").write_text(ca)
    (site.host.root / "root/ldap.conf").write_text(f"{keys}ldap_ca_file: ldap-ca.pem\nldap_password: {LDAP_PASSWORD}\n")
    assert LDAP_PASSWORD not in site.sh("roost config set --file ldap.conf; roost config show; roost config show ldap_password")
    site.sh(f"echo '{SCORES}' >actions.conf; roost config set /etc/rspamd/override.d/actions.conf actions.conf")
    site.sh(f"roost config set maxmessagesize {SIZE} user_forwarding no postfix.smtpd_banner {shlex.quote(BANNER)} webmail.product_name \"Fred's Post\"")
    assert_decided(site)
    assert b"Fred" in site.get("https://mail.example.org/webmail/").body
    assert site.sh(f"grep -lF '{LDAP_PASSWORD}' /etc/roost/* -d skip") == "/etc/roost/login.conf"


def test_the_console_shows_the_same(site):
    login = base64.b64encode(b"admin:" + site.sh("cat /etc/roost/setup/passwords/admin").encode()).decode()
    answer = site.get("https://mail.example.org:8443/api/v1/settings", headers={"Authorization": f"Basic {login}"})
    assert json.loads(answer.body) == {"managed": True, "items": shown(site.host)}
    assert {row["origin"] for row in shown(site.host)} == {"site"}, "a new site has no edits"


def test_added_hosts_have_the_settings_before_they_serve(site):
    for number, name in (2, "second"), (3, "third"):
        site.add_host(name, f"192.0.2.{number}").sh("systemctl stop postfix postfix@-; systemctl mask postfix")
    assert "these edits" not in site.sh("roost host add second.example.org third.example.org")
    for name in "second", "third":
        join(site, site.hosts[name])
    site.publish_domain("example.org")
    site.host.until("test -e /etc/roost/setup/private/converted", 240)
    await_health(site)
    assert_decided(site)


def test_a_failover_allows_no_forwarding(site):
    site.sh("roost failover backenda")
    assert_forwarding_is_refused(site)
    await_health(site)


@pytest.mark.parametrize("change, cause", [
    ("maxmessagesize huge", "wants a number"),
    ("account_source postgresql", "no host was changed"),
    ("postfix.smtpd_baner x", "undone, because it failed on first.example.org: Postfix does not know"),
    ("postfix.smtpd_banner ''", "failed on first.example.org: Postfix refuses its settings: fatal: bad string length"),
    ("postfix.smtpd_client_restrictions no_such_rule --wait 20", "undone, because it failed on first.example.org"),
    ("/etc/rspamd/override.d/actions.conf <(echo 'reject = {{')", "undone, because it failed on first.example.org"),
    ("partition-fast /nowhere/fast --host third.example.org", "undone, because it failed on third.example.org")])
def test_a_bad_change_holds_nowhere(site, change, cause):
    before = files_of(site)
    assert cause in site.host.fails(f"roost config set {change}")
    assert files_of(site) == before
    await_health(site)


def test_a_daemon_that_cannot_start_returns_to_its_settings(site):
    third = site.hosts["third"]
    change = "csync_listen '*:22' --host third.example.org --wait 30"  # ssh has this port
    assert "undone, because it failed on third.example.org" in site.host.fails(f"roost config set {change}")
    assert "csync" not in third.sh("cat /etc/roost/*.conf")
    await_health(site)


def test_a_full_disk_undoes_a_change(site):
    third, before = site.hosts["third"], files_of(site)
    third.sh("mkdir full; cp -a /etc/roost/setup/private/. full; systemctl stop roost-host; "
             "mount -t tmpfs -o size=4M,mode=700 none /etc/roost/setup/private; cp -a full/. /etc/roost/setup/private; "
             "cat /dev/zero >/etc/roost/setup/private/.filler || true; systemctl start roost-host")
    printed = site.host.fails("roost config set junk_expire 9d --wait 30")
    assert "the change was undone, because third.example.org" in printed and "No space left" in printed
    third.sh("systemctl stop roost-host; umount /etc/roost/setup/private; rm -r full; systemctl start roost-host")
    await_health(site)
    assert files_of(site) == before


def test_two_operators_at_once(site):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        runs = [pool.submit(site.hosts[name].sh, f"roost config set {change} --wait 400")
                for name, change in (("second", "junk_expire 30d"), ("third", "trash_expire 20d"))]
        for run in runs:
            run.result()
    for host in site.hosts:
        assert host.sh("grep -h '^junk_expire\\|^trash_expire' /etc/roost/backend-*.conf | sort") == "junk_expire: 30d\ntrash_expire: 20d"


def test_an_edit_wins_and_is_named(site):
    second = site.hosts["second"]
    second.sh("sed -i 's/^junk_expire.*/junk_expire: 5d/' /etc/roost/backend-*.conf")
    assert "second.example.org, backend-backenda2.conf: junk_expire" in second.sh("roost setup")
    assert "second.example.org has its own junk_expire" in site.host.fails("roost config set junk_expire 40d")
    second.sh("roost config adopt")
    assert {(row["value"], row["origin"]) for row in shown(second, "junk_expire")} == {("432000", "site")}
    site.sh("roost config unset junk_expire trash_expire")
    assert not any("_expire" in host.sh("cat /etc/roost/backend-*.conf") for host in site.hosts)


def test_a_host_that_was_down_has_the_change_before_it_serves(site):
    third = site.hosts["third"]
    third.cut_power()
    assert "third.example.org: does not answer" in site.sh("roost config set postfix.smtpd_banner '$myhostname ESMTP later'")
    third.boot()

    def greeting():
        with contextlib.suppress(OSError), site.connect(third.address, 25) as connection:
            return connection.recv(200)
    assert b"later" in wait_for(greeting, "Postfix serves", 180)
    await_health(site)
    site.sh(f"roost config set postfix.smtpd_banner {shlex.quote(BANNER)}")


@pytest.mark.parametrize("name", ["first", "second", "third"])
def test_a_replaced_host_has_the_settings(site, name):
    lost = site.hosts[name]
    site.host = next(host for host in site.hosts if host is not lost)
    lost.erase()
    site.sh(f"roost host replace {name}.example.org")
    reinstall(site, lost)
    join(site, lost)
    assert_decided(site, lost)
    assert_renews(site, lost)
    assert "user_forwarding: no" in lost.sh("cat /etc/roost/backend-*.conf")
    await_health(site)


def test_a_restored_site_has_the_settings(site):
    site.host = site.hosts["first"]
    site.sh("roost backup; cp -a /var/backups/roost/site /etc/roost/{archive,setup/private/recovery}.key .; sync")
    internet.run("cp", "-a", site.host.root / "root/site", *site.host.root.glob("root/*.key"), site.folder)
    for host in site.hosts:
        host.erase()
    for host in site.hosts:
        reinstall(site, host)
    internet.run("cp", "-a", site.folder / "site", site.host.root / "var/backups/roost")
    internet.run("cp", *(site.folder / f"{name}.key" for name in ("archive", "recovery")), site.host.root / "root")
    *restore, confirm, adopt = blocks("disaster.md", "Restore a site with local backups")[0].splitlines()
    printed = site.sh("rm -f .ssh/known_hosts\n" + "\n".join(restore))
    site.sh("\n".join([line for line in printed.splitlines() if "roost setup invite" in line] + ["roost setup", confirm, adopt]))
    assert_decided(site)
    for host in site.hosts:
        assert_renews(site, host)
    assert all("user_forwarding: no" in host.sh("cat /etc/roost/backend-*.conf") for host in site.hosts)
