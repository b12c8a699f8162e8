"""A site of 0.5.0 on two hosts, edited as its manual says, is upgraded. Setup adopts the edits, and a third host gets them."""
import contextlib
import json
import shlex
from pathlib import Path

import pytest

import internet
import released
from packaged import PASSWORD
from site_settings import BANNER, LDAP_PASSWORD, SCORES, SIZE, assert_decided, join, start_ldap
from slapd import HAS_SLAPD

pytestmark = pytest.mark.skipif(bool(internet.obstacle()) or not HAS_SLAPD, reason=str(internet.obstacle() or "needs slapd"))
EDITS = f"""sed -i -e '$a maxmessagesize: {SIZE}' -e '/^maxmessagesize:/d' /etc/roost/frontend.conf /etc/roost/backend-*.conf
    echo 'max_message = 100Mb;' >>/etc/rspamd/override.d/options.inc
    postconf message_size_limit={SIZE} mailbox_size_limit=0 smtpd_banner={shlex.quote(BANNER)} transport_maps=hash:/etc/postfix/transport
    echo 'blocked.example error:not from here' >/etc/postfix/transport; postmap /etc/postfix/transport
    sed -i 's/\\b50000000\\b/{SIZE}/; s/\\b35500000\\b/71000000/' /etc/nginx/snippets/roost-*.conf /etc/php/*/fpm/pool.d/roost-webmail.conf \
        /etc/roundcube/roost/config.inc.php
    sed -i 's/Roundcube Webmail.;/Example Post'"'"';/' /etc/roundcube/config.inc.php
    echo '{SCORES}' >/etc/rspamd/override.d/actions.conf
    cat ldap.conf >>/etc/roost/frontend.conf; echo 'ldap_password: {LDAP_PASSWORD}' >>/etc/roost/login.conf
    systemctl reload postfix nginx rspamd 'roost-backend@*'; systemctl restart roost-login roost-frontend"""


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("settings-upgrade"))) as site:
        program = Path(released.executable(released.LAST))
        site.add_first_host(program)
        site.sh(f"roost setup --domain example.org --user fred --webmail; echo '{PASSWORD}' | roost user passwd fred")
        site.add_host("second", "192.0.2.2", program)
        site.set_up_all_hosts("--add-host second.example.org")
        site.confirm_key()
        site.publish_domain("example.org")
        keys, ca = start_ldap(site)
        for host in site.hosts:
            (host.root / "etc/ssl/ldap-ca.pem").write_text(ca)
            (host.root / "root/ldap.conf").write_text(f"{keys}ldap_ca_file: /etc/ssl/ldap-ca.pem\n")
            host.sh(EDITS)
        site.sh("echo 'user_forwarding: no' >>/etc/roost/backend-backenda1.conf")
        yield site


def upgrade(site, host):
    site.install(host)
    host.sh("/usr/share/roost/restart")


def test_a_host_of_the_earlier_release_stops_a_change(site):
    upgrade(site, site.host)
    assert "second.example.org runs an earlier release" in site.host.fails("roost config set junk_expire 30d")
    assert "junk_expire" not in site.sh("cat /etc/roost/*.conf; roost config show")


def test_setup_adopts_what_the_hosts_agree_on_and_names_the_rest(site):
    upgrade(site, site.hosts["second"])
    printed = site.sh("roost setup")
    assert LDAP_PASSWORD not in printed
    assert "first.example.org, backend-backenda1.conf: user_forwarding: no" in printed
    rows = json.loads(site.sh("roost config show --json"))["settings"]
    assert [row["key"] for row in rows if row["origin"] != "site"] == ["user_forwarding"]
    assert_decided(site)


def test_an_added_host_gets_the_adopted_edits(site):
    third = site.add_host("third", "192.0.2.3", Path(released.executable(released.LAST)))
    assert "backend-backenda1.conf: user_forwarding: no" in site.sh("roost host add third.example.org")
    invitation = "roost setup invite third.example.org | ssh root@third.example.org roost setup join"
    assert "with Roost 0.6.0 or later" in site.host.fails(invitation), "the earlier release would serve without the settings"
    site.install(third)
    join(site, third)
    site.host.until("test -e /etc/roost/setup/private/converted && roost wait in-sync 1 -C /etc/roost/backend-backenda1.conf", 240)
    assert_decided(site, third)
    assert third.sh("postmap -q blocked.example $(postconf -h transport_maps)") == "error:not from here"
    assert b"Example Post" in site.get(f"https://{third.address}/webmail/").body


def test_the_adopted_size_can_be_changed_in_all_programs(site):
    site.sh("roost config set maxmessagesize 30000000")
    for host in site.hosts:
        assert host.sh("postconf -h message_size_limit") == "30000000"
        assert host.sh("rspamadm configdump options 2>/dev/null | grep max_message") == "max_message = 31048576;"
        assert host.sh("grep -h 'client_max_body_size [1-9]' /etc/nginx/snippets/roost-* | tr -d ' ' | sort -u") == "client_max_body_size30000000;"
        assert "post_max_size] = 30000000" in host.sh("cat /etc/php/*/fpm/pool.d/roost-webmail.conf")
