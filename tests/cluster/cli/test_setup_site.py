"""`roost setup --domain`, as far as it needs neither systemd nor Postfix. tests/site/test_quickstart.py has the rest."""
import base64
import http.client
import os
import pty
import re
import signal
import subprocess

import pytest

from hosts import Host, add_address, edit, own_network, roost
from roost import ROOST, wait_for

SITE = "--domain Example.ORG --host a.test --files-only".split()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    roost("setup", "--dir", folder, *SITE, "--server", "backenda=a.test,b.test")
    return folder


@pytest.mark.parametrize("options, message", [
    *((f"--domain {domain}", "not a mail domain") for domain in ("org", "a@example.org", "192.0.2.1", "a..org", "a.org/b", "a" * 64 + ".org")),
    ("--domain a.test --alerts fred", "give one address"), ("--domain a.test --alert-ping a.test/x", "https URL"),
    ("--domain a.test --host a.test --alerts none --alert-ping https://a.test/x", "needs alerts"),
    ("--domain a.test --user admin", "is reserved"), ("--domain a.test --user a@a.test", "before the @"),
    ("--domain a.test --host a.test --user backenda", "of a user and of a server"), ("--domain a.test --host a,b", "only one name")])
def test_bad_input_writes_nothing(tmp_path, options, message):
    assert message in roost("setup", "--files-only", *options.split(), cwd=tmp_path, etc=tmp_path / "etc", status=1)
    assert list(tmp_path.iterdir()) == []


def test_a_site_that_cannot_be_started_is_refused(site, tmp_path):
    """The units would not read this folder, if there are any."""
    for options in ["--domain", "example.org"], ["--dir", site]:
        assert "--files-only" in roost("setup", *options, cwd=tmp_path, etc=tmp_path / "etc", status=1)
    assert list(tmp_path.iterdir()) == []


def test_only_the_frontends_host_gets_postfix(site):
    assert {f.name for f in site.glob("hosts/b.test/[a-z]*")} == {
        "backend-backenda2.conf", "backend-backenda2.users", "backend-key.pem", "backend-cert.pem", "admin.conf", "archive.key", "key.pem", "cert.pem", "ca.pem"}
    assert "smtp_host: a.test:2587/tls" in (site / "hosts/b.test/backend-backenda2.conf").read_text()
    assert "\n2587/inet" in (site / "hosts/a.test/postfix.settings").read_text()
    assert "smtp_auth_authname: sieve_relay" in (site / "hosts/a.test/backend-backenda1.conf").read_text()
    assert not list(site.rglob("dkim.key")), "the keys are in the registry"
    assert "nothing has changed" in roost("setup", "--dir", site, *SITE)


def test_webmail_is_recorded_for_every_frontend(tmp_path):
    def setup(*options, **more):
        return roost("setup", "--dir", tmp_path, "--files-only", *options, **more)

    assert "add --domain" in setup("--webmail", "--frontend", "a.test", status=1)
    setup(*SITE[:-1], "--behind-proxy")
    assert not list(tmp_path.glob("hosts/*/nginx*")) and "\nhttp_listen: 127.0.0.1:2580\n" in (tmp_path / "hosts/a.test/frontend.conf").read_text()
    setup("--webmail")
    setup("--frontend", "b.test")
    for host in "a.test", "b.test":
        frontend = (tmp_path / "hosts" / host / "frontend.conf").read_text()
        assert "https_listen" not in frontend and "\ntrusted_proxies: 127.0.0.1\n" in frontend and "\nmaxmessagesize: 50000000\n" in frontend
        assert "server 127.0.0.1:2580;" in (tmp_path / "hosts" / host / "nginx.settings").read_text()
        assert "message_size_limit ?= 50000000\n" in (tmp_path / "hosts" / host / "postfix.settings").read_text()
    assert "has webmail" in setup("--behind-proxy", status=1)


@pytest.fixture
def setup(tmp_path):
    """Runs setup again on a site of one host. TMP_PATH is its working directory."""
    def again(*options, **more):
        return roost("setup", "--dir", tmp_path, "--files-only", *options, cwd=tmp_path, **more)
    again(*SITE[:-1])
    return again


def test_added_hosts_get_every_role(setup, tmp_path):
    def roles():
        return {host.name: sorted(f.stem for f in host.glob("[bfm]*.conf")) for host in tmp_path.glob("hosts/*")}

    setup("--add-host", "b.test")
    assert roles()["b.test"] == ["backend-backenda2", "frontend"]
    setup("--add-host", "C.test", "--add-host", "b.test")
    assert roles() == {f"{name}.test": [f"backend-backenda{number}", "frontend", "mupdate"] for number, name in enumerate("abc", 1)}
    assert "\ndirectory_conversion: source\n" in (tmp_path / "hosts/a.test/mupdate.conf").read_text()
    assert "\nsmtp_helo_name ?= c.test\n" in (tmp_path / "hosts/c.test/postfix.settings").read_text()
    assert "nothing has changed" in setup("--add-host", "c.test")
    assert "has three hosts" in setup("--add-host", "d.test", status=1)


def test_backups_move_from_the_hosts_to_a_storage_and_back(setup, tmp_path):
    def places():
        return {f.stem: re.findall(r"^backup_(?:url|member): (.*)", f.read_text(), re.M) for f in tmp_path.glob("hosts/*/backend-*.conf")}

    setup("--add-host", "b.test")
    local, key = places(), (tmp_path / "hosts/a.test/archive.key").read_text()
    assert local == {f"backend-backenda{i}": ["/var/backups/roost/site", "backenda1 backenda2"] for i in (1, 2)}
    (tmp_path / "storage").write_text("\ufeffbackup_url: /mnt/backups")
    setup("--backups", "storage")
    (tmp_path / "storage").unlink()
    assert "nothing has changed" in setup() and list(places().values()) == [["/mnt/backups"]] * 2
    setup("--backups", "local")
    assert places() == local and {f.read_text() for f in tmp_path.glob("hosts/*/archive.key")} == {key}


def test_two_hosts_hold_the_local_backups_and_all_can_find_them(setup, tmp_path):
    def values(key):
        return {str(f.relative_to(tmp_path / "hosts")): found[1] for f in tmp_path.glob("hosts/*/*.conf") if (found := re.search(rf"(?m)^{key}: (.*)", f.read_text()))}

    setup()
    assert not values("backup_holders")
    setup("--server", "backenda=b.test,c.test", "--mupdate", "a.test,b.test,d.test")
    members = [f"{host}.test/backend-backenda{i}.conf" for i, host in enumerate("abc", 1)]
    assert sorted(values("backup_url")) == members[:2]
    ports = [values("admin_listen")[member].split(":")[1] for member in members]
    assert values("backup_holders") == dict.fromkeys([*members, "d.test/admin.conf"], f"backenda1=a.test:{ports[0]} backenda2=b.test:{ports[1]}")
    assert not (tmp_path / "hosts/d.test/archive.key").exists()


def test_a_smarthost_leaves_nothing_behind(setup, tmp_path):
    def files():
        return [(tmp_path / "hosts/a.test" / name).read_text() for name in ("postfix.settings", "frontend.conf")]

    before = files()
    (tmp_path / "login").write_text("site:a secret\r\n")
    setup("--smarthost", "relay.test:465", "--smarthost-login", "login", "--spf-include", "_spf.Relay.test", "--spf-include", "other.test")
    (tmp_path / "login").unlink()
    assert "nothing has changed" in setup()
    assert files()[0].endswith("\nrelayhost = [relay.test]:465\nsmtp_tls_wrappermode = yes\n") and "\nspf_include: _spf.relay.test other.test\n" in files()[1]
    assert (tmp_path / "hosts/a.test/smarthost-login").read_text() == "[relay.test]:465 site:a secret\n"
    assert "another smarthost" in setup("--smarthost", "relay.test", status=1)
    setup("--smarthost", "none")
    assert files() == before and not [f for f in tmp_path.rglob("*") if f.is_file() and b"a secret" in f.read_bytes()]


def test_bad_options_change_no_file_of_a_site(setup, tmp_path):
    def files():
        return {f: f.read_bytes() for f in tmp_path.rglob("*") if f.is_file()}

    for name, text in {"no-url": "backup_keep_s: 60", "other-key": "backup_url: /mnt\nadmins: eve", "own-key": "backup_url: /mnt\narchive_key_file: /key",
                       "no-password": "site:", "two-lines": "a:b\nc:d", "login": "a:b"}.items():
        (tmp_path / name).write_text(text + "\n")
    before = files()
    for options, message in [
            ("--add-host b/c", "--add-host b/c"), ("--add-host b.test,c.test,d.test", "three hosts"),
            ("--backups missing", "missing"), ("--backups no-url", "does not set backup_url"), ("--backups other-key", "does not describe the storage"),
            ("--backups own-key", "remove the line"), ("--spf-include include:a.test", 'without "include:"'),
            *((f"--smarthost {host}", "HOST:PORT") for host in ("a.test:0", "a.test:99999", "smtp://a.test", "a.test,b.test", "$myhostname")),
            ("--smarthost-login login", "needs a smarthost"),
            *((f"--smarthost a.test --smarthost-login {name}", "NAME:PASSWORD") for name in ("no-password", "two-lines"))]:
        assert message in setup(*options.split(), status=1), options
        assert files() == before, options


@pytest.mark.parametrize("option", ["--add-host=b.test", "--backups=local", "--smarthost=b.test", "--spf-include=b.test"])
def test_a_cluster_without_a_domain_refuses_the_options_of_a_site(tmp_path, option):
    assert "only for a site" in roost("setup", "--dir", tmp_path, "--mupdate", "a.test", "--server", "a=a.test", "--frontend", "a.test", option, status=1)


def test_only_a_new_site_gets_strict_accounts(tmp_path):
    def are_strict():
        roost("setup", "--dir", tmp_path, "--domain", "example.org", "--host", "a.test", "--files-only")
        return {"strict_accounts: yes" in f.read_text() for f in tmp_path.glob("hosts/a.test/[bfm]*.conf")}
    assert are_strict() == are_strict() == {True}
    edit(tmp_path / "plan", "accounts strict\n", "")
    assert are_strict() == {False}


def test_members_and_the_first_mupdate_server_send_alerts(tmp_path):
    def values(key, *options):
        roost("setup", "--dir", tmp_path, "--files-only", *options)
        return [value for f in tmp_path.glob("hosts/*/*.conf") for value in re.findall(f"^{key}: (.*)", f.read_text(), re.M)]
    assert values("alert_to", *SITE[:-1]) == ["postmaster@example.org"] * 2
    assert values("alert_to", "--alerts", "none") == values("alerts") == []
    assert values("alert_ping_url", "--alerts", "Pat@b.test", "--alert-ping", url := "https://b.test/push/X?status=up&ping=") == [url] * 2
    assert values("alert_to", "--add-host", "b.test", "--add-host", "c.test") == ["postmaster@example.org Pat@b.test"] * 4


def test_privileged_networks_follow_the_hosts_of_a_new_site(tmp_path):
    def networks(*options):
        roost("setup", "--dir", tmp_path, "--files-only", *options)
        [value] = {"".join(re.findall(r"^privileged_networks: (.*)", f.read_text(), re.M))
                   for name in ("frontend", "backend-*", "mupdate") for f in tmp_path.glob(f"hosts/*/{name}.conf")}
        return value
    assert "roost setup --privileged-networks" in roost("setup", "--dir", tmp_path, *SITE)
    assert networks() == "a.test" and "privileged_accounts: sieve_relay" in (tmp_path / "hosts/a.test/frontend.conf").read_text()
    assert networks("--privileged-networks", "192.0.2.0/24,vpn.test") == "a.test 192.0.2.0/24 vpn.test"
    assert "is not a host name" in roost("setup", "--dir", tmp_path, "--files-only", "--privileged-networks", "192.0.2.0/33", status=1)
    assert networks("--add-host", "b.test") == "a.test b.test 192.0.2.0/24 vpn.test"
    assert networks("--privileged-networks", "any") == ""
    assert "privileged" not in (tmp_path / "plan").read_text() and networks("--domain", "example.org") == ""


def test_only_generated_passwords_get_cheap_hashes_silently(tmp_path):
    users = tmp_path / "hosts/a.test/users"
    roost("setup", "--dir", tmp_path, *SITE)
    assert "admin:SCRAM-SHA-256$4096:" in users.read_text()
    (tmp_path / "passwords/admin").write_text("easy to type\n")
    roost("setup", "--dir", tmp_path, "--files-only")
    assert "admin:SCRAM-SHA-256$65536:" in users.read_text()
    (tmp_path / "roost.conf").write_text(f"users_file: {users}\nproxyservers: proxy\n")
    for password, warns in ("easy to type", True), ((tmp_path / "passwords/proxy").read_text(), False):
        assert ("long random password" in roost("user", "passwd", "proxy", "-C", tmp_path / "roost.conf", input=password)) == warns


def test_only_a_new_site_gets_strict_revocations(tmp_path):
    def are_strict():
        roost("setup", "--dir", tmp_path, "--domain", "example.org", "--host", "a.test", "--files-only")
        return {"strict_revocations: yes" in f.read_text() for f in tmp_path.glob("hosts/a.test/[abf]*.conf")}
    assert are_strict() == are_strict() == {True}
    edit(tmp_path / "plan", "revocations strict\n", "")
    assert are_strict() == {False}


def test_only_a_new_site_gets_cyruss_delete_right(tmp_path):
    def have_key():
        roost("setup", "--dir", tmp_path, "--domain", "example.org", "--host", "a.test", "--files-only")
        return {"deleteright: c" in f.read_text() for f in tmp_path.glob("hosts/a.test/[abf]*.conf")}
    assert have_key() == have_key() == {True}
    edit(tmp_path / "plan", "deleteright c\n", "")
    assert have_key() == have_key() == {False}


def test_only_a_new_site_forgets_deleted_users(tmp_path):
    def forgets():
        roost("setup", "--dir", tmp_path, "--domain", "example.org", "--host", "a.test", "--files-only")
        return "registry_keep_s" in (tmp_path / "hosts/a.test/mupdate.conf").read_text()
    assert forgets() and forgets()
    edit(tmp_path / "plan", "deleted-users forgotten\n", "")
    assert not forgets()


def test_only_a_new_site_gets_a_lower_size_limit(tmp_path):
    def are_limited():
        roost("setup", "--dir", tmp_path, "--domain", "example.org", "--host", "a.test", "--files-only")
        return {"maxmessagesize" in f.read_text() for f in tmp_path.glob("hosts/a.test/[bf]*.conf")}
    assert are_limited() == are_limited() == {True}
    edit(tmp_path / "plan", "size-limit shared\n", "")
    assert are_limited() == are_limited() == {False}


def test_a_cluster_without_a_domain_gets_no_new_port(tmp_path):
    roost("setup", "--dir", tmp_path, "--mupdate", "a.test", "--server", "a=a.test", "--frontend", "a.test")
    roost("setup", "--dir", tmp_path, "--renew")
    assert "without a domain" in roost("setup", "--dir", tmp_path, *SITE, status=1)
    keys = {line.split("_listen")[0] for line in (tmp_path / "hosts/a.test/frontend.conf").read_text().splitlines() if "_listen" in line}
    assert keys == {"imap", "imaps", "pop3", "pop3s", "sieve", "lmtp", "admin"}


def test_an_invitation_has_one_hosts_files_and_is_never_shown(site):
    first, *files, last = roost("setup", "invite", "b.test", "--dir", site).splitlines()
    assert (first, last) == ("roost-invitation 1 b.test with Roost 0.6.0 or later", "end")
    assert {name: base64.b64decode(text) for name, text in map(str.split, files)} == {f.name: f.read_bytes() for f in site.glob("hosts/b.test/[a-z]*")}
    assert "is not in" in roost("setup", "invite", "../private", "--dir", site, status=1)
    ends = pty.openpty()
    done = subprocess.run([ROOST, "setup", "invite", "b.test", "--dir", site], stdout=ends[1], stderr=subprocess.PIPE)
    for end in ends:
        os.close(end)
    assert done.returncode == 1 and b"contains secrets" in done.stderr


def test_a_plan_that_others_can_change_does_not_hide_the_site(tmp_path):
    etc = tmp_path / "etc"
    roost("setup", "--dir", etc / "setup", *SITE)
    roost("setup", "--dir", tmp_path / "roost-setup", "--mupdate", "b.test", "--server", "a=b.test", "--frontend", "b.test")
    roost("setup", "invite", "b.test", cwd=tmp_path, etc=etc)
    (tmp_path / "roost-setup").chmod(0o777)
    assert f"is not in {etc}/setup/plan" in roost("setup", "invite", "b.test", cwd=tmp_path, etc=etc, status=1)


def test_status_pages_admit_only_admin_networks(tmp_path):
    def status_from(source):
        client = http.client.HTTPConnection("192.0.2.1", 8082, source_address=(source, 0))
        client.request("GET", "/status.json")
        with client.getresponse() as response:
            return response.status

    roost("setup", "--dir", tmp_path, "--domain", "bücher.example", "--host", "192.0.2.1", "--files-only")
    host = Host(tmp_path, "192.0.2.1")
    with own_network():
        add_address("192.0.2.1")
        host.install()
        assert "defaultdomain: xn--bcher-kva.example\n" in (host.etc / "frontend.conf").read_text()
        host.roost("config", "check")
        daemon = host.start("mupdate")
        host.wait_for_line("mupdate", ".role.started")
        assert status_from("192.0.2.1") == 200
        edit(host.etc / "mupdate.conf", "admin_networks: 192.0.2.1", "admin_networks: 198.51.100.0/24 localhost")
        daemon.send_signal(signal.SIGHUP)
        wait_for(lambda: status_from("192.0.2.1") == 403, "the reload")
        assert status_from("127.0.0.1") == 200
        edit(host.etc / "mupdate.conf", "/24", "/33")
        assert "198.51.100.0/33 is not" in host.roost("config", "check", status=1)
        daemon.terminate()


def test_invitations_that_nobody_saw_are_printed_again(setup, tmp_path):
    with open("/dev/full", "w") as lost:
        subprocess.run([ROOST, "setup", "--dir", tmp_path, "--files-only", "--add-host", "b.test"], stdout=lost, timeout=60)
    assert (tmp_path / "hosts/b.test/frontend.conf").exists()
    assert "roost setup invite b.test" in setup()
    assert "nothing has changed" in setup()
