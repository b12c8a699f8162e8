"""`roost config set`, `unset` and `show` in the folders of a site of three hosts. tests/site/test_site_settings.py has real hosts."""
import json
import re

import pytest

from certificates import certificate
from hosts import Host, edit
from roost import roost
from site_rules import read_keys

HOSTS = "a.test", "b.test", "c.test"
PUBLIC_FILE = "/etc/os-release"
LDAP_KEY_FILE = "/etc/roost/files/ldap_client_key"
LDAP = "account_source: ldap\nldap_base: dc=example\nldap_bind_dn: cn=roost\nldap_password: top # secret\n"


def set_up(site, *options):
    return roost("setup", "--dir", site, "--files-only", *options)


@pytest.fixture
def site(tmp_path):
    set_up(tmp_path / "setup", "--domain", "example.org", "--webmail", "--host", HOSTS[0], "--add-host", HOSTS[1])
    return tmp_path / "setup"


def config(site, command, *words, **more):
    return roost("config", command, "--dir", site, *["--files-only"] * (command != "show"), *words, cwd=site.parent, **more)


def values(site, key):
    """The value of KEY by host and role."""
    files = {f"{file.parent.name[0]}/{file.stem.partition('-')[0]}": read_keys(file) for file in site.glob("hosts/*/*.conf")
             if re.match("admin|backend|frontend|login|mupdate", file.name)}
    return {name: keys[key] for name, keys in files.items() if key in keys}


def on(roles, value, hosts="ab"):
    return {f"{host}/{role}": value for host in hosts for role in roles.split()}


def contents(site):
    return {file: file.read_bytes() for file in site.rglob("*") if file.is_file()}


def copied(site, host):
    """(group, content) by path."""
    listed = site / "hosts" / host / "site-files"
    lines = [line.split() for line in listed.read_text().splitlines()] if listed.exists() else []
    return {path: (group, (listed.parent / name).read_text()) for name, group, path in lines}


def shown(site, *words):
    return [(row["key"], row["value"], row["origin"], row["place"]) for row in json.loads(config(site, "show", "--json", *words))["settings"]]


def test_a_setting_reaches_its_daemons_and_a_later_host(site):
    before = {file: text for file, text in contents(site).items() if file.match("hosts/*/*") and not file.name.endswith(".previous")}
    config(site, "set", "user_forwarding", "no", "User_Max_Sent_Per_Hour", "7")
    assert values(site, "user_forwarding") == on("backend", "no")
    assert {"a/backend": "7", "b/frontend": "7"}.items() <= values(site, "user_max_sent_per_hour").items()
    config(site, "unset", "user_forwarding", "user_max_sent_per_hour")
    assert before == {file: file.read_bytes() for file in before}
    config(site, "set", "user_forwarding", "no")
    set_up(site, "--add-host", HOSTS[2])
    assert values(site, "user_forwarding") == on("backend", "no", "abc")


def test_the_virus_scanner_reaches_a_later_host_and_leaves_no_file(site):
    def scanning():
        return {file.parent.name for file in site.glob("hosts/*/rspamd-viruses.lua") if "SCANNER = 'clamav'" in file.read_text()}

    assert not scanning()
    config(site, "set", "virus_scanner", "clamav")
    set_up(site, "--add-host", HOSTS[2])
    assert values(site, "virus_scanner") == on("frontend", "clamav", "abc")
    assert scanning() == {file.parent.name for file in site.glob("hosts/*/clamav-unit.conf")} == set(HOSTS[:3])
    config(site, "set", "virus_scanner", "none")
    assert not scanning() and not list(site.glob("hosts/*/clamav*"))


def test_the_narrowest_scope_wins_and_is_no_difference(site):
    config(site, "set", "login_max_failures", "3", "--host", HOSTS[1])
    config(site, "set", "login_max_failures", "4", "--role", "frontend")
    config(site, "set", "sieve_maxscripts", "9", "--server", "backenda")
    assert values(site, "login_max_failures") == on("frontend", "4", "a") | on("frontend backend", "3", "b")
    assert set(values(site, "differing_keys")["b/backend"].split()) == {"login_max_failures", "sieve_maxscripts"}
    assert "a/frontend" not in values(site, "differing_keys")
    config(site, "set", "login_max_failures", "6")
    assert values(site, "login_max_failures") == on("frontend backend mupdate", "6", "a") | on("frontend backend", "3", "b")


def test_secrets_reach_only_the_daemons_that_need_them(site):
    printed = config(site, "set", "--file", "-", input=LDAP + "sasl_mech_list: PLAIN\ns3_secret_key: top\nwebhook_url: https://example.net/top\n")
    assert values(site, "ldap_password") == on("login", "top # secret")
    assert values(site, "s3_secret_key") == on("backend", "top")
    assert values(site, "sasl_mech_list") == on("frontend", "PLAIN"), "the daemons log in with SCRAM"
    config(site, "set", "auth_mech", "pts")
    assert values(site, "ldap_password") == on("login backend", "top # secret")
    printed += config(site, "show") + config(site, "show", "ldap_password") + config(site, "show", "--host", HOSTS[0], "--json")
    assert not re.search(r"\btop\b", printed)
    assert [file.name for file in site.glob("passwords/*") if file.read_text().strip() in printed] == []


def test_values_stay_as_they_were_given(site):
    (site.parent / "keys").write_bytes(b"\xef\xbb\xbf# ours\r\nnew_user_folders: Sent | \\\r\n    Entw\xc3\xbcrfe\r\nldap_password: end\\\r\nquotawarn: 70")
    config(site, "set", "--file", "keys")
    config(site, "set", "specialuse_junk", "Junk # 1", "admins", "boss", "user_max_sent_per_hour", "(default)")
    assert values(site, "new_user_folders")["a/backend"] == "Sent | Entwürfe"
    assert values(site, "ldap_password")["a/login"] == "end\\"
    assert ("specialuse_junk", "Junk # 1", "site", "a.test frontend.conf") in shown(site, "specialuse_junk")
    assert values(site, "admins")["a/frontend"] == "admin site_commands boss"
    assert not values(site, "user_max_sent_per_hour")


def test_files_travel_with_their_keys_and_leave_with_them(site):
    (site.parent / "all.sieve").write_text("keep;\n")
    (site.parent / "actions").write_text("reject = 20;\n")
    config(site, "set", "sieve_default", "all.sieve", "/etc/rspamd/override.d/actions.conf", "actions")
    assert copied(site, HOSTS[1]) == {"/etc/roost/files/sieve_default": ("roost", "keep;\n"), "/etc/rspamd/override.d/actions.conf": ("_rspamd", "reject = 20;\n")}
    host = Host(site, HOSTS[1])
    host.install()
    assert (host.etc / "files/sieve_default").read_text() == "keep;\n"
    (site.parent / "all.sieve").write_text("stop;\n")
    config(site, "set", "sieve_default", "all.sieve")
    host.install()
    assert (host.etc / "files/sieve_default").read_text() == "stop;\n"
    config(site, "unset", "sieve_default", "/etc/rspamd/override.d/actions.conf")
    assert not [*site.glob("private/files/*"), *site.glob("hosts/*/site-*")]


def test_one_size_limits_all_programs(site):
    config(site, "set", "maxmessagesize", "100000000", "webmail.product_name", "Fred's \\", "postfix.smtpd_banner", "hello")
    folder, files = site / "hosts" / HOSTS[1], copied(site, HOSTS[1])
    assert on("frontend backend", "100000000").items() <= values(site, "maxmessagesize").items()
    assert {"message_size_limit ?= 100000000", "smtpd_banner := hello"} <= set(files["/etc/roost/postfix-site.settings"][1].splitlines())
    assert "max_message = 101048576;" in (folder / "rspamd-options.conf").read_text()
    assert "client_max_body_size 100000000;" in (folder / "nginx-php.settings").read_text()
    assert "upload_max_filesize] = 71000000" in (folder / "php-pool.settings").read_text()
    assert r"$config['product_name'] = 'Fred\'s \\';" in files["/etc/roundcube/roost/site.inc.php"][1]


def test_edits_of_other_lines_stay(site):
    folder = site / "hosts" / HOSTS[0]
    edit(folder / "php-pool.settings", "max_children = 8", "max_children = 20")
    edit(folder / "frontend.conf", "pop3_listen: *:110\n", "loops: 3\n")
    config(site, "set", "maxmessagesize", "100000000")
    assert {"pm.max_children = 20", "php_admin_value[post_max_size] = 100000000"} <= set((folder / "php-pool.settings").read_text().splitlines())
    assert values(site, "maxmessagesize")["a/frontend"] == "100000000"
    assert [row for row in shown(site) if row[2] == "edit"] == [("loops", "3", "edit", "a.test frontend.conf"), ("pop3_listen", "(default)", "edit", "a.test frontend.conf")]


def test_an_edit_of_the_same_key_wins_and_is_named(site):
    config(site, "set", "quotawarn", "70")
    edit(site / "hosts" / HOSTS[1] / "backend-backenda2.conf", "quotawarn: 70", "quotawarn: 60")
    refusal = config(site, "set", "quotawarn", "80", status=1)
    assert "b.test has its own quotawarn in backend-backenda2.conf: 60" in refusal.stdout
    assert values(site, "quotawarn")["a/backend"] == "70"
    config(site, "set", "quotawarn", "80", "--keep")
    assert [row[1:3] for row in shown(site, "quotawarn")] == [("80", "site"), ("60", "edit")]


def test_an_added_host_is_told_which_edits_it_lacks(site):
    append(site, "a.test/frontend.conf", "timeout: 45m")
    assert "a.test, frontend.conf: imap_idle_timeout_s: 2700" in set_up(site, "--add-host", HOSTS[2], "--keep")
    invitation = roost("setup", "invite", "--dir", site, HOSTS[2])
    assert "a.test, frontend.conf: imap_idle_timeout_s: 2700" in invitation.stderr
    assert invitation.stdout.startswith("roost-invitation 1 c.test with Roost 0.6.0 or later\n")


def append(site, name, line):
    with (site / "hosts" / name).open("a") as file:
        file.write(f"{line}\n")


def test_words_are_added_to_an_edited_list(site):
    append(site, "a.test/backend-backenda1.conf", "privileged_accounts: foo")
    config(site, "set", "privileged_accounts", "bar")
    assert sorted(values(site, "privileged_accounts")["a/backend"].split()) == ["bar", "foo"]


def test_a_removed_administrator_stays_an_edit(site):
    file = site / "hosts/a.test/frontend.conf"
    file.write_text(file.read_text().replace("admins: admin ", "admins: "))
    config(site, "set", "admins", "bob")
    assert "admins: (without admin)" in set_up(site, "--add-host", HOSTS[2], "--keep")


def test_an_edited_limit_of_webmail_needs_keep(site):
    file = site / "hosts/a.test/nginx-php.settings"
    file.write_text(file.read_text().replace("50000000", "60000000"))
    assert "add --keep" in config(site, "set", "maxmessagesize", "100M", status=1).stderr
    config(site, "set", "maxmessagesize", "100M", "--keep")
    assert "60000000" in file.read_text()


def test_roles_have_their_own_copies(site):
    for role in "frontend", "backend":
        (folder := site.parent / role).mkdir()
        config(site, "set", "tls_login_ca_file", certificate(folder)[0], "--role", role)
    assert len({content for _, content in copied(site, HOSTS[0]).values()}) == 2


def private_key_groups(site):
    """The groups of the files with a private key that the settings give to the first host. "-" means that everyone can read the file."""
    return {path: group for path, (group, content) in copied(site, HOSTS[0]).items() if "PRIVATE KEY" in content}


def test_only_the_daemons_that_use_a_private_key_can_read_it(site):
    cert, key = certificate(site.parent)
    config(site, "set", "ldap_client_cert", cert, "ldap_client_key", key)
    assert private_key_groups(site) == {LDAP_KEY_FILE: "roost-login"}
    config(site, "set", "auth_mech", "pts", "ldap_base", "dc=example")
    assert private_key_groups(site) == {LDAP_KEY_FILE: "roost-backup"}, "the backends now use LDAP too"
    copies = [file for file, content in contents(site).items() if key.read_bytes() in content]
    assert copies and [file for file in copies if file.stat().st_mode & 0o077] == []


def test_a_certificate_with_its_key_in_one_file_is_not_public(site):
    (both := site.parent / "both.pem").write_bytes(b"".join(file.read_bytes() for file in certificate(site.parent)))
    assert "has a private key" in config(site, "set", "events_ca_file", both, status=1).stderr
    config(site, "set", "ldap_client_cert", both, "ldap_client_key", both)
    assert list(private_key_groups(site).values()) == ["roost-login"] * 2
    (host := Host(site, HOSTS[0])).install()
    assert [file.stat().st_mode & 0o007 for file in host.etc.glob("files/*")] == [0, 0]


def test_a_private_key_is_restricted_where_the_daemons_share_an_account(tmp_path):
    site, (cert, key) = tmp_path / "setup", certificate(tmp_path)
    roost("setup", "--dir", site, "--mupdate", "a.test", "--server", "backenda=a.test,b.test", "--frontend", "a.test")
    config(site, "set", "ldap_client_cert", cert, "ldap_client_key", key)
    assert private_key_groups(site) == {LDAP_KEY_FILE: "roost"}


def test_a_pattern_in_an_inline_table_is_no_file(site):
    for table in "regexp:{{/^X-Mailer:/ IGNORE}}", "pcre:{ {/^(To|Cc):/ WARN} }":
        config(site, "set", "postfix.header_checks", table)
        assert table in copied(site, HOSTS[1])["/etc/roost/postfix-site.settings"][1]
    for table in "pcre:/srv/checks", "proxy:mysql:/srv/checks.cf", "unionmap:{lmdb:/srv/checks}":
        assert "--no-copy" in config(site, "set", "postfix.header_checks", table, status=1).stderr


def test_only_postfix_can_read_its_table_of_passwords(site):
    config(site, "set", "postfix.smtp_sasl_password_maps", f"texthash:{PUBLIC_FILE}")
    assert copied(site, HOSTS[1])[PUBLIC_FILE][0] == "postfix"


def test_roost_can_read_a_file_that_postfix_names_too(site):
    config(site, "set", "postfix.smtp_tls_CAfile", PUBLIC_FILE, "events_ca_file", PUBLIC_FILE)
    assert copied(site, HOSTS[1])[PUBLIC_FILE][0] == "-"


@pytest.mark.parametrize("key, value", [("webmail.redis_hosts", '["localhost:6379:1:hunter2"]'), ("webmail.smtp_pwd", "hunter2"),
                                        ("webmail.apiKey", "hunter2"), ("postfix.smtp_sasl_password_maps", "static:u:hunter2")])
def test_secrets_of_other_programs_are_hidden(site, key, value):
    assert "hunter2" not in config(site, "set", key, value) + config(site, "show")


def test_show_names_each_origin(site):
    config(site, "set", "loops", "2", "--host", HOSTS[1])
    assert {row[1:3] for row in shown(site, "loops", "virtdomains", "--host", HOSTS[0])} >= {("0", "default"), ("userid", "setup")}
    assert {row[1:3] for row in shown(site, "loops", "--host", HOSTS[1])} == {("2", "host b.test")}
    assert "nearest known one" in config(site, "show", "loopz", status=1).stderr


def test_the_storage_of_backups_is_among_the_settings(site):
    config(site, "set", "s3_secret_key", "first")
    config(site, "set", "s3_secret_key", "of a role", "--role", "backend")
    (site.parent / "storage").write_text("backup_url: s3://b/p\ns3_access_key: A\ns3_secret_key: second\n")
    set_up(site, "--backups", site.parent / "storage")
    assert values(site, "s3_secret_key") == on("login backend", "second") | on("mupdate", "second", "a")
    config(site, "set", "s3_secret_key", "third")
    assert set(values(site, "s3_secret_key").values()) == {"third"}
    assert "roost setup --backups" in config(site, "unset", "s3_access_key", status=1).stderr


@pytest.mark.parametrize("path, is_copied", [(PUBLIC_FILE, True), ("/etc/missing-ca.pem", False)])
def test_the_ca_of_the_backups_travels_if_it_exists(site, path, is_copied):
    (site.parent / "storage").write_text(f"backup_url: s3://b/p\ns3_access_key: A\ns3_secret_key: B\ns3_ca_file: {path}\n")
    assert ("each host needs its own file" in set_up(site, "--backups", site.parent / "storage")) != is_copied
    set_up(site, "--add-host", HOSTS[2])
    assert list(copied(site, HOSTS[2])) == [path] * is_copied


def test_a_cluster_without_a_domain_has_settings(tmp_path):
    roost("setup", "--dir", tmp_path, "--mupdate", "a.test", "--server", "backenda=a.test,b.test", "--frontend", "a.test")
    assert "roost setup install" in roost("config", "set", "--dir", tmp_path, "--file", "-", input=LDAP)
    assert values(tmp_path, "ldap_password") == on("frontend", "top # secret", "a")
    assert "needs the Postfix and Rspamd" in roost("config", "set", "--dir", tmp_path, "virus_scanner", "clamav", status=1).stderr


REFUSALS = [
    ("virus_scanner yes", "clamav"), ("virus_scanner clamav --host a.test", "whole site"),
    ("smtpd_banner hello", "write postfix.smtpd_banner"),
    ("quotawarn: 70", "without a colon"),
    ("maxmessagesize huge", "wants a number"), ("user_forwardin no", "user_forwarding"), ("defaultacl anyone", "wants pairs"),
    ("quotawarn 70 account_source ldap", "ldap_base: is missing"), ("sieve_default broken", "would refuse this"),
    ("sieve_default missing", "missing"), ("sieve_default large", "--no-copy"), ("sync_peers x=y:1", "roost host"),
    ("backup_url /mnt", "--backups"), ("ticket_key " + "k" * 40, "setup manages"), ("imap_listen *:1143", "--role frontend"),
    ("loops 2 --host d.test", "no host d.test"), ("loops 2 --server other", "no server other"), ("sync_mode async --host a.test", "--server"),
    ("maxmessagesize 1M --host a.test", "whole site"), ("user_forwarding no --role frontend", "does not use"), ("servers x --server backenda", "roost host"),
    ("postfix.message_size_limit 90000000", "mail bounces"), ("postfix.a=b c", "a key has"), ("webmail.a'] x", "a key has"),
    ("/etc/shadow broken", "its own"), ("/etc/cron.d/x broken", "no setting names"), ("/etc/rspamd/override.d/../../passwd broken", "plain path"),
    ("/etc/rspamd/local.d/options.inc broken", "setup writes"), ("quotawarn 70\nadmins:eve", "one line"), ("metadata_admin " + "x" * 5000, "4096"),
    ("postfix.virtual_alias_maps inline:{a@b=c@d}", "must also list socketmap"), ("postfix.smtpd_sender_login_maps static:x", "must also list"),
    ("postfix.transport_maps hash:$config_directory/x", "--no-copy"), ("postfix.relay_recipient_maps hash:/var/lib/x", "--no-copy"),
    ("postfix.relay_domains /etc/postfix/missing", "missing"), ("postfix.smtp_tls_CAfile /opt/ca.pem", "--no-copy"),
    ("socketmap_listen 127.0.0.1:9999 --role frontend", "Postfix relies")]


def test_bad_input_names_its_cause_and_changes_nothing(site):
    (site.parent / "broken").write_text("fileinto;\n")
    (site.parent / "large").write_text("#" * 70_000)
    before = contents(site)
    for words, cause in REFUSALS:
        assert cause in config(site, "set", *words.split(" "), status=1).stderr, words
        assert contents(site) == before, words
    assert "in quotes" in config(site, "set", "quota_warnings", "80", "95", status=2).stderr
