"""`roost setup`: what it writes, what it does when it is run again, and that the result is a murder."""
import functools
import imaplib
import os
import pty
import re
import signal
import smtplib
import ssl
import subprocess

import pytest
from cryptography import x509

from hosts import Host, add_address, edit, own_network, roost
from network import Namespaces, has_ipv6, has_namespaces
from roost import PASSWORD, ROOST, wait_for

FOUR = "--mupdate dir.test --server backenda=a1.test,A2.test --frontend f1.test,f2.test --public-name mail.test".split()


@pytest.fixture
def site(tmp_path):
    roost("setup", *FOUR, cwd=tmp_path)
    return tmp_path / "roost-setup"


def contents(folder):
    return {str(f.relative_to(folder)): f.read_bytes() for f in folder.rglob("*") if f.is_file() and ".setup" not in f.parts}


def changed_by(site, *options, **more):
    before = contents(site / "hosts")
    said = roost("setup", "--dir", site, *options, **more)
    return {name for name, text in contents(site / "hosts").items() if before.get(name) != text}, said


def names_in(path):
    extensions = x509.load_pem_x509_certificate(path.read_bytes()).extensions
    return [str(n.value) for n in extensions.get_extension_for_class(x509.SubjectAlternativeName).value]


@pytest.mark.sanitized
def test_a_host_gets_only_its_own_secrets(site):
    secrets = {f.name: f.read_bytes().strip() for f in (*site.glob("passwords/*"), *site.rglob("*.key"))}
    assert len(set(secrets.values())) == 10
    for host, accounts in {"dir": "admin", "a1": "backenda", "a2": "backenda", "f1": "admin proxy", "f2": "proxy"}.items():
        text = b"".join(contents(site / "hosts" / f"{host}.test").values())
        assert {name for name, secret in secrets.items() if secret in text} == {f"{host}.test.key", *accounts.split()}
    assert {f.name for f in (site, *site.rglob("*")) if f.stat().st_mode & 0o77} == {"ca.pem", "cert.pem"}
    assert names_in(site / "hosts/f2.test/cert.pem") == ["f2.test", "mail.test"]
    assert names_in(site / "hosts/a1.test/cert.pem") == ["a1.test"]


def test_another_run_changes_only_what_it_must(site):
    assert changed_by(site, *FOUR) == (set(), f"{site}: nothing has changed\n")
    assert changed_by(site, "--public-name", "2001:DB8:0::1")[0] == {"f1.test/cert.pem", "f2.test/cert.pem"}
    assert changed_by(site, "--renew")[0] == {f"{host.name}/cert.pem" for host in site.glob("hosts/*")}
    changed, said = changed_by(site, "--frontend", "[2001:db8::3]")
    assert {name.split("/")[0] for name in changed} == {"2001:db8::3"}
    assert "scp root@f1.test:/etc/roost/users 'root@[2001:db8::3]':/etc/roost/users" in said


def values_of(site, key):
    """By host and file."""
    return {f"{f.parent.name}/{f.stem}": m[1] for f in site.glob("hosts/*/*.conf") if (m := re.search(rf"(?m)^{key}: (.*)$", f.read_text()))}


def test_three_hosts_get_three_mupdate_servers_by_default(tmp_path):
    assert "needs --mupdate" in roost("setup", "--server", "b=a1.test,a2.test", "--frontend", "a1.test", cwd=tmp_path, status=1)
    assert "not 4" in roost("setup", *FOUR, "--mupdate", "a1.test,a2.test,f1.test", cwd=tmp_path, status=1)
    assert "etcd-server" in roost("setup", "--server", "b=a1.test,a2.test", "--frontend", "f1.test,2001:db8::2", cwd=tmp_path)
    site = tmp_path / "roost-setup"
    assert values_of(site, "etcd_member") == {"f1.test/mupdate": "https://f1.test:3906", "a1.test/mupdate": "https://a1.test:3906",
                                              "2001:db8::2/mupdate": "https://[2001:db8::2]:3906"}
    lists = values_of(site, "mupdate_server")
    assert {frozenset(words.split()) for words in lists.values()} == {frozenset(["f1.test", "[2001:db8::2]", "a1.test"])}
    assert lists["a1.test/backend-b1"].startswith("a1.test ")
    assert changed_by(site)[0] == set()
    assert {name.split("/")[0] for name in changed_by(site, "--frontend", "f3.test")[0]} == {"f3.test"}
    assert not values_of(site, "directory_conversion")


def test_an_edited_plan_cannot_skip_the_conversion(site):
    edit(site / "plan", "mupdate dir.test", "mupdate dir.test,a1.test,a2.test")
    assert "roost mupdate convert" in changed_by(site)[1]
    assert changed_by(site)[0] == set()
    assert values_of(site, "directory_conversion") == {"dir.test/mupdate": "source", "a1.test/mupdate": "target", "a2.test/mupdate": "target"}


def writers_in(site):
    found = {f.stem[8:]: re.findall(r"(?m)^writers: (\d+)$", f.read_text()) for f in site.glob("hosts/*/backend-*.conf")}
    return {member: int(lines[0]) for member, lines in found.items() if lines}


def test_a_server_gets_its_writers_once(site):
    assert changed_by(site, *FOUR, env={"ROOST_CORES": "64"})[0] == set()
    assert "have 3 writers" in changed_by(site, "--server", "b=b1.test", env={"ROOST_CORES": "10"})[1]
    changed_by(site, "--server", "b=b2.test", "--server", "c=c1.test", env={"ROOST_CORES": "512"})
    for _ in range(2):
        changed_by(site, "--writers", "5", "--server", "d=d1.test")
    assert writers_in(site) == {"b1": 3, "b2": 3, "c1": 16, "d1": 5}
    assert "is for new servers" in changed_by(site, "--writers", "2", status=1)[1]
    assert changed_by(site, "--writers", "backenda=2")[0] == {"a1.test/backend-backenda1.conf", "a2.test/backend-backenda2.conf"}


@pytest.mark.parametrize("lost", ["ca.key", "ca.pem", "passwords/proxy"])
def test_a_lost_secret_is_not_made_again(site, lost):
    (site / lost).unlink()
    changed, said = changed_by(site, "--renew", status=1)
    assert not changed and f"{lost} is missing; put it back" in said


@pytest.mark.parametrize("option, mine, new", [("--keep", "", ".new"), ("--replace", ".old", "")])
def test_changes_by_hand_are_never_lost(site, option, mine, new):
    host = Host(site, "dir.test")
    assert "systemctl enable --now roost-mupdate\n" in host.install()
    edit(host.etc / "mupdate.conf", "admins: admin", "admins: admin eve")
    roost("setup", "--dir", site, "--renew")
    said = host.install()
    assert "updated cert.pem\n" in said and "kept your mupdate.conf\n" in said and "reload-or-restart roost-mupdate" in said
    edit(host.etc / "mupdate.conf", "servers: backenda", "servers: backenda own")  # setup changes this line too
    roost("setup", "--dir", site, "--server", "b=b1.test")
    before = contents(host.etc)
    assert "would be lost in mupdate.conf;" in host.install(status=1) and contents(host.etc) == before
    host.install(option)
    assert "admin eve" in (host.etc / f"mupdate.conf{mine}").read_text() and "backenda b\n" in (host.etc / f"mupdate.conf{new}").read_text()
    host.install()


def test_install_notices_a_wrong_folder_and_a_needed_restart(site):
    host = Host(site, "a1.test")
    host.install()
    assert "another host" in host.roost("setup", "install", site / "hosts/a2.test", status=1)
    assert "name this host's folder" in host.roost("setup", "install", site, status=1)
    roost("setup", "--dir", site, "--server", "backenda=a3.test")
    assert "systemctl restart roost-backend@backenda1\n" in host.install()


@pytest.mark.smoke
@pytest.mark.parametrize("option, value, status, text", [
    ("--frontend", "../x", 1, "not a host name"), ("--frontend", "a\nadmins:x", 1, "not a host name"), ("--frontend", "f:143", 1, "without a port"),
    ("--frontend", "192.0.2.300", 1, "not a host name"), ("--frontend", "::", 1, "cannot connect"), ("--frontend", "localhost", 1, "cannot connect"),
    ("--server", "b", 1, "NAME=HOST"), ("--server", "b=", 1, "host is needed"), ("--server", "=h", 1, "server's name"),
    ("--server", "Admin=h", 1, "reserved"), ("--server", "b=h,H", 1, "twice"), ("--server", "b=" + ",".join("abcdefghi"), 1, "at most 8"),
    ("--writers", "0", 1, "from 1 to 32"), ("--writers", "backenda=33", 1, "from 1 to 32"), ("--writers", "b=2", 1, "no server"),
    ("--mupdate", "other", 1, "is on dir.test"), ("--days", "0", 2, "from 1"), ("--frontend", "--renew", 2, "needs a value")])
def test_bad_options_write_nothing(tmp_path, option, value, status, text):
    assert text in roost("setup", *FOUR, option, value, cwd=tmp_path, status=status).splitlines()[0]
    assert not list(tmp_path.iterdir())


def test_it_asks_on_a_terminal_only(site, tmp_path):
    assert "needs --mupdate HOST" in roost("setup", "--dir", tmp_path / "asked", status=1)
    keyboard, terminal = pty.openpty()
    os.write(keyboard, b"\ndir.test\nwrong.test a/b\na1.test a2.test\n\nf1.test, f2.test\nmail.test\n")
    said = roost("setup", "--dir", tmp_path / "asked", stdin=terminal)
    os.close(keyboard)
    os.close(terminal)
    assert '"a/b" is not a host name' in said and (tmp_path / "asked/plan").read_text() == (site / "plan").read_text()


def test_verbs_say_where_they_belong(site, tmp_path):
    host = Host(site, "a1.test")
    assert "`roost setup` writes them" in host.roost("config", "check", status=1)
    roost("setup", "--dir", site, "--server", "b=a1.test")
    host.install()
    assert "users log in at frontends" in host.roost("user", "add", "fred", status=1)
    assert "has no admin.conf" in host.roost("failover", "b", status=1)
    assert "several members" in host.roost("resync", "--yes", status=1)
    front = Host(site, "f2.test")
    front.install()
    (tmp_path / "roost-murder").mkdir()
    (tmp_path / "roost-murder/cli.conf").write_text(f"users_file: {tmp_path}/users\n")
    assert f"using {tmp_path}/roost-murder/cli.conf" in front.roost("user", "add", "tom", input="x\n", env={"HOME": str(tmp_path)})
    front.roost("user", "add", "fred", input="x\n")
    assert [line.split(":")[0] for line in (front.etc / "users").read_text().splitlines()] == ["admin", "proxy", "mta", "fred"]


def test_the_daemons_user_can_read_what_root_installs(site, tmp_path):
    etc = tmp_path / "etc"
    etc.mkdir()
    etc.chmod(0o755)
    (etc / "passwd").write_text("")

    def as_root(*args):
        """With ETC in the place of /etc, and a /var/lib in which the daemon may write."""
        mounts = 'mount -t tmpfs none /var/lib && mount --bind "$0" /etc'
        command = ["unshare", "-m", "sh", "-c", mounts + ' && umask 077 && exec "$@"', etc, ROOST, *args]
        with own_network():
            return subprocess.run(command, env={"PATH": os.environ["PATH"]}, input="x\n", capture_output=True, text=True, timeout=60).stderr
    assert "has no user roost" in as_root("setup", "install", site / "hosts/f1.test")
    (etc / "passwd").write_text("roost:x:987:986::/:/bin/false\n")
    assert as_root("setup", "install", site / "hosts/f1.test") == ""
    assert as_root("user", "add", "fred") == "note: this adds only a login to /etc/roost/users; `roost user create` also gives a user a mailbox\n"
    assert as_root("config", "check") == ""
    rights = {f.name: (f.stat().st_gid, f.stat().st_mode & 0o777) for f in etc.glob("roost/*")}
    assert rights["users"] == rights["key.pem"] == (986, 0o640) and rights["admin.conf"] == (0, 0o600)
    with (etc / "roost/frontend.conf").open("a") as config:
        config.write("events_ca_file: /etc/roost/admin.conf\n")
    assert "events_ca_file: /etc/roost/admin.conf: Permission denied" in as_root("config", "check")
    os.chown(etc / "roost/key.pem", 0, 0)
    assert "key.pem: cannot open: Permission denied; give the user roost access" in as_root("config", "check")


def test_a_new_authority_takes_over(site, tmp_path):
    roost("setup", "--dir", tmp_path / "new", *FOUR)
    (site / "ca.pem").write_text((tmp_path / "new/ca.pem").read_text() + (site / "ca.pem").read_text())
    assert "is not the key of the first certificate" in changed_by(site, status=1)[1]
    (tmp_path / "new/ca.key").rename(site / "ca.key")
    assert {name.split("/")[1] for name in changed_by(site)[0]} == {"ca.pem", "cert.pem"}
    subprocess.run(["openssl", "verify", "-CAfile", tmp_path / "new/ca.pem", site / "hosts/a1.test/cert.pem"], check=True)


def deliver_and_count(site, address, user):
    tls = ssl.create_default_context(cafile=site / "ca.pem")
    tls.verify_flags |= ssl.VERIFY_X509_STRICT
    with smtplib.LMTP(address, 24, "mta.test", timeout=30) as lmtp:
        lmtp.starttls(context=tls)
        lmtp.login("mta", (site / "passwords/mta").read_text().strip())
        lmtp.sendmail("me@example.org", [f"{user}@example.org"], "Subject: Hello\n\nIt works.\n")
    with imaplib.IMAP4_SSL(address, ssl_context=tls, timeout=30) as imap:
        imap.login(user, PASSWORD)
        return int(imap.select()[1][0])


@pytest.mark.real_time
def test_from_nothing_to_mail_and_then_a_second_server(tmp_path, request):
    if not has_namespaces():
        pytest.skip("network namespaces need root")
    net = Namespaces(["one", "two"])
    request.addfinalizer(net.close)
    one, two = (Host(tmp_path, net.address(node), functools.partial(net.inside, node)) for node in net.nodes)
    roost("setup", "--dir", tmp_path, "--mupdate", one.name, "--frontend", one.name, "--server", f"backenda={one.name},{two.name}")
    for host in one, two:
        host.install()
        host.roost("config", "check")
        host.start_all()
    wait_for(lambda: two.roost("status", status=None).count(" in-sync ") == 2, "a pair")
    one.create_user("Fred.Smith")
    assert "has an INBOX already" in one.roost("user", "create", "fred.smith")
    assert "virtdomains" in one.roost("user", "create", "jo@example.org", input="x\n")
    assert "a server's account" in one.roost("user", "create", "backenda", status=1)
    with two.inside():
        assert deliver_and_count(tmp_path, one.name, "fred.smith") == 1
    wait_for(lambda: "user.fred^smith" in two.roost("dump", status=None), "the second copy")
    wait_for(lambda: "no difference" in one.roost("mailbox", "check", status=None), "the member's own configuration")
    assert "choose -C" in one.roost("undelete", "user.fred^smith", status=1)
    two.roost("undelete", "user.fred^smith", "--list")

    roost("setup", "--dir", tmp_path, "--server", f"another={two.name}", "--renew")
    for host in one, two:
        assert "systemctl restart" not in host.install()
        for name, process in host.processes.items():
            process.send_signal(signal.SIGHUP)
            host.wait_for_line(name, ".role.reloaded")
            assert not host.lines(name, "config.key.doubtful") and not host.lines(name, "tls.unreadable")
        host.start_all()
    one.create_user("wilma", "another")
    one.roost("user", "move", "fred.smith", "another")
    with two.inside():
        assert deliver_and_count(tmp_path, one.name, "fred.smith") == 2


@pytest.mark.parametrize("name", ["localhost", "2001:db8::1:25"])
def test_all_roles_on_one_host(tmp_path, name):
    with own_network():
        if ":" in name:
            if not has_ipv6():
                pytest.skip("no IPv6")
            add_address(name)
        said = roost("setup", "--dir", tmp_path, "--mupdate", name, "--frontend", name, "--server", f"backenda={name}")
        assert ("scp " in said) == (name != "localhost")
        host = Host(tmp_path, name)
        host.install()
        host.start_all()
        host.create_user("fred")
        assert deliver_and_count(tmp_path, name, "fred") == 1
