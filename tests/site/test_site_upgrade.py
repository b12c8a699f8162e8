"""A site that 0.3.0 has set up, with settings of its operator in Postfix, follows docs/upgrade.md. The tests build on each other."""
import contextlib
import re
import smtplib

import pytest

import internet
import roles
from packaged import PASSWORD, program_of

pytestmark = pytest.mark.skipif(bool(internet.obstacle()), reason=str(internet.obstacle()))
OWN_SETTINGS = {"message_size_limit": "12345678", "smtpd_banner": "$myhostname ESMTP ours", "smtp_tls_policy_maps": "inline:{partner.example=encrypt}",
                "smtpd_recipient_restrictions": "check_sender_access inline:{pest@example.net=REJECT}", "smtpd_milters": "inet:localhost:11332"}
STATE = "find /etc/roost /etc/postfix /etc/rspamd /etc/systemd/system -type f ! -path '*/.setup/*' | sort | xargs sha256sum; systemctl show -p MainPID roost-frontend roost-dkim"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with contextlib.closing(internet.Site(tmp_path_factory.mktemp("upgrade"))) as site:
        site.add_first_host(program_of("ed2704ed"))
        site.sh(f"roost setup --domain example.org --user fred; echo '{PASSWORD}' | roost user passwd fred")
        site.publish_domain("example.org")
        site.add_domain("example.com")
        site.add_user("bob@example.com")
        site.early = site.deliver("fred@example.org")
        site.install(site.host)
        site.sh("/usr/share/roost/restart")
        yield site


def assert_signs_with_the_published_key(site):
    for user, domain in ("fred", "example.org"), ("bob@example.com", "example.com"):
        assert site.provider.received("pat@example.net", site.submit(user, "pat@example.net")).signers == [domain]


def test_the_new_package_alone_changes_nothing(site):
    assert_signs_with_the_published_key(site)
    site.stored("fred", site.deliver("fred@example.org"))
    site.host.until("roost status --check")


def test_the_changes_are_shown_first(site):
    site.sh("systemctl start rspamd; postconf " + " ".join(f"'{name}={value}'" for name, value in OWN_SETTINGS.items()) + "; postfix reload")
    site.sh("echo 'sieve_max_redirects: 3' >/etc/roost/own; echo '@include: own' >>/etc/roost/backend-backenda1.conf; echo 'jmap: no' >>/etc/roost/frontend.conf")
    before = site.sh(STATE)
    preview = site.sh("roost setup --dry-run")
    print(preview)
    assert "+ socketmap_socket:" in preview and "Postfix, message_size_limit: your value stays" in preview and "choose --keep" not in preview
    assert site.sh("cat /etc/roost/setup/passwords/proxy") not in preview
    assert "nothing was changed" in site.host.fails("echo n | script -qec 'roost setup' /dev/null")
    assert site.sh(STATE) == before


def test_setup_adds_the_rest_and_keeps_the_key_and_the_settings(site):
    printed = site.sh("roost setup")
    assert printed.index("Setup would make these changes") < printed.index("rspamd: running")
    site.host.fails("systemctl is-active roost-dkim || systemctl is-enabled roost-dkim")
    assert_signs_with_the_published_key(site)
    assert site.stored("fred", site.early)[0] == "INBOX"
    assert "dmarc=pass" in site.stored("fred", site.deliver("fred@example.org"))[1]["Authentication-Results"]
    site.sh("grep -x 'jmap: no' /etc/roost/frontend.conf; grep -x '@include: own' /etc/roost/backend-backenda1.conf")
    for name, value in OWN_SETTINGS.items():
        assert value in site.sh(f"postconf -h {name}") or name == "smtpd_milters"
    assert site.sh("postconf -xh smtpd_milters").count("11332") == 1
    with pytest.raises(smtplib.SMTPRecipientsRefused):
        site.deliver("fred@example.org", "pest@example.net")
    site.host.until("roost status --check", 180)
    before = site.sh(STATE)
    assert "would make" not in site.sh("roost setup") and site.sh(STATE) == before


def test_it_changes_to_encrypted_backups(site):
    assert "backed up at" in site.sh("roost setup --backups local")
    site.host.until("roost status --json | grep backup_key_unconfirmed")
    site.confirm_key()
    site.host.until("roost status --check")


def test_a_host_that_has_only_a_member_becomes_a_frontend(site):
    second = site.add_host("second", "192.0.2.2")
    invite = "roost setup invite second.example.org | ssh root@second.example.org roost setup join"
    site.sh(f"roost setup --server backenda=second.example.org; {invite}; roost setup --add-host second.example.org; {invite}")
    assert site.stored("fred", site.early, "second.example.org")[0] == "INBOX"
    second.until("roost status --check", 180)


def test_three_hosts_get_their_accounts_in_two_rounds(site):
    def follow(command):
        printed = site.sh(command)
        for invitation in re.findall(r"^    (roost setup invite .*)", printed, re.M):
            site.sh(invitation)
        return printed

    site.add_host("third", "192.0.2.3")
    follow("roost setup --add-host third.example.org")
    follow("roost setup")
    site.host.until("roost status --check", 180)
    with roles.load(site):
        site.hosts["third"].sh("systemctl stop roost-host")
        for _ in range(2):  # the second round must not begin while a host lacks the first
            assert "third.example.org has not applied the plan" in site.host.fails("roost setup separate")
            site.sh("grep -x 'roles prepared' /etc/roost/setup/plan")
        site.hosts["third"].sh("systemctl start roost-host")
        site.sh("roost setup")
        assert "first of two rounds" not in site.sh("roost setup separate")
    site.confirm_key()
    for number, host in enumerate(site.hosts, 1):
        roles.assert_is_separate(host, f"backenda{number}", "own")
        assert roles.account_of(host, "roost-etcd") == "roost-mupdate"
        assert site.stored("fred", site.early, f"{host.name}.example.org")[0] == "INBOX"
    site.host.cut_power()
    site.host.boot()
    site.host.until("roost status --check", 180)
    assert_signs_with_the_published_key(site)
