"""On a new site, each role has its own account."""
import concurrent.futures

import roles
from backed_up import saved_contents


def test_each_account_reaches_only_its_own_files(site):
    site.stored("fred", site.deliver("fred@example.org"))
    roles.assert_is_separate(site.host)
    for account in "roost", "roost-mupdate", "_rspamd":
        site.host.fails(f"runuser -u {account} -- test -e /run/roost-login/socket")
    site.sh("runuser -u roost-frontend -- test -w /run/roost-login/socket -a ! -w /run/roost-login -a ! -w /run/roost-keys")
    for account in "roost-mupdate", "_rspamd":
        site.host.fails(f"runuser -u {account} -- test -x /run/roost-members")
    site.sh("runuser -u roost-frontend -- test -x /run/roost-members -a ! -w /run/roost-members")
    site.sh("test -n \"$(find /run/roost-members -type s)\"")


def test_no_user_gets_the_name_of_the_frontends_account(site):
    for command in "create frontend", "rename fred frontend", "create frontend -C /etc/roost/login.conf":
        assert "privileged account" in site.host.fails(f"roost user {command}")


def test_mail_arrives_without_the_login_process(site):
    with site.stopped("roost-login"):
        subject = site.deliver("fred@example.org")
    assert site.stored("fred", subject)[0] == "INBOX"


def test_a_submission_waits_for_the_keys(site):
    failures = "grep -c 'the map dkim has failed' /var/log/rspamd/rspamd.log || true"
    before = int(site.sh(failures))
    site.sh("mv /run/roost-keys/maps /run/roost-keys/maps.away")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        subject = pool.submit(site.submit, "fred", "pat@example.net")
        try:
            site.host.until(f"test $({failures}) -gt {before}")
        finally:
            site.sh("mv /run/roost-keys/maps.away /run/roost-keys/maps")
    assert site.provider.received("pat@example.net", subject.result()).signers == ["example.org"]


def test_the_check_uses_the_rights_of_each_account(site):
    site.sh("chgrp roost /etc/roost/frontend-key.pem")
    try:
        assert "frontend-key.pem" in site.host.fails("roost config check")
    finally:
        site.sh("chgrp roost-frontend /etc/roost/frontend-key.pem")
    site.sh("roost config check")


def test_the_frontends_certificate_is_renewed(site):
    presented = "openssl s_client -connect localhost:993 </dev/null 2>/dev/null | openssl x509"
    before = site.sh(presented)
    site.sh("rm /etc/roost/setup/private/*_frontend.pem; systemctl start roost-renew")
    assert site.sh("cat /etc/roost/frontend-cert.pem") != before
    site.host.until(f"{presented} | cmp - /etc/roost/frontend-cert.pem")


def test_a_backends_backup_keeps_the_files_of_the_other_accounts(site):
    site.sh("""echo a long secret | roost user add filed; systemctl is-active roost-backup-files@backenda1.timer; systemctl start roost-backup-files@backenda1
        touch /etc/roost/later; runuser -u roost -- roost backup --files -C /etc/roost/backend-backenda1.conf; rm /etc/roost/later""")
    listing = "find /etc/roost/*.conf /etc/roost/*.pem /etc/roost/users /etc/systemd/system/roost-*/account.conf -printf '%u %g %m ' -exec sha256sum {} ';'"
    restored = site.sh(f"""cp /etc/roost/archive.key key; cp /etc/roost/setup/private/recovery.key .; unshare --mount sh -e <<'END'
        for empty in /etc/roost /etc/systemd/system /var/spool/roost /var/lib/roost; do mount -t tmpfs none $empty; done
        roost restore --cluster --from /var/backups/roost/site --key-file key; {listing}\nEND""")
    assert restored.endswith(site.sh(listing))
    assert all(text in restored for text in ("/etc/roost/later", "mupdate can be started", "front1 can be started"))
    site.sh("roost user del filed; rm key recovery.key")


def test_no_daemon_has_the_keys_of_the_ca_or_for_dkim_in_its_files(site):
    stored = "/var/lib/roost* /var/spool/roost"
    assert "/mupdate/" in site.sh(f"grep -rl '\"private\":\"sealed:' {stored}")
    site.host.fails(f"grep -rq 'BEGIN PRIVATE KEY' {stored}")
    assert site.sh("cd /etc/roost; grep -lFf setup/passwords/dkim_secret *.conf").split() == ["admin.conf", "login.conf"]
    contents = saved_contents(site.host.root / "var/backups/roost/site", site.host.root / "etc/roost/archive.key")
    assert "/etc/roost/setup/ca.key" in dict(contents) and all(content.startswith("sealed:") for _, content in contents)
    assert "itself" in site.host.fails("roost backup --confirm-key /etc/roost/setup/private/recovery.key")
