"""Files written for Cyrus: `roost config`, and daemons that start with them."""
import os
import re
import smtplib
import subprocess

import pytest

from roost import ROOST, Daemon, Murder, wait_for


def run(*args):
    return subprocess.run([ROOST, *map(str, args)], capture_output=True, text=True, timeout=60)


@pytest.fixture
def config(tmp_path):
    def on(text, *args):
        (tmp_path / "imapd.conf").write_bytes(text if isinstance(text, bytes) else text.encode())
        return run(*(args or ("config", "convert")), tmp_path / "imapd.conf")
    return on


def settings(r, added=("deleteright: c", "cyrus_behaviour: yes")):
    """The converted lines, which must be followed by the ADDED ones."""
    assert r.returncode == 0, r.stderr
    lines = [line for line in r.stdout.splitlines() if line and line[0] != "#"]
    assert lines[-len(added):] == list(added)
    return "\n".join(lines[:-len(added)])


@pytest.mark.parametrize("text, want", [
    ("\ufeffadmins: a \\\r\n group:b\\\r\nc\r\nallowplaintext: t\r\n", "admins: a  group:bc\nallowplaintext: t"),
    ("# c\\\nproxy_password: x\\\n admins:a\nldap_password: y\\\n", "proxy_password: x\\\nadmins: a\nldap_password: y\\"),
    ("timeout: 30\npoptimeout: 1h30m\nfailedloginpause: 3s", "imap_idle_timeout_s: 1800\npop3_timeout_s: 5400\nlogin_delay_ms: 3000"),
    ("maxmessagesize: 2MiB\nquotawarnsize: 1M\nvirtdomains: on", "maxmessagesize: 2097152\nquotawarnkb: 1024\nvirtdomains: userid"),
    ("autocreatequota: 500", "autocreate_quota: 500\nautocreate: yes"),
    ("autocreate_quota: -1", "autocreate_quota: 0"),
    ("autocreate_quota: 1M", "autocreate_quota: 1M"),
    ("mail1_password: s\nimap2_password: s\nmail1_mechs: PLAIN", "proxy_password: s"),
    ("mupdate_username: m\nmupdate_authname: m", "mupdate_authname: m"),
    ("sieve_admins: b a\nadmins: a b\nimap_tls_cert_file: /c", "admins: a b\ntls_server_cert: /c"),
    ("sieveusehomedir: f\nuserprefix: Other Users\nt1searchpartition-a: /s\narchivepartition-a: /a\nmaxmessagesize: 0", ""),
])
def test_converted(config, text, want):
    r = config(text)
    assert settings(r) == want
    assert config(r.stdout).stdout == r.stdout


def test_the_sites_own_choices_stay(config):
    assert settings(config("deleteright: d\ncrossdomains: yes"), ["cyrus_behaviour: yes"]) == "deleteright: d\ncrossdomains: yes"
    assert settings(config("cyrus_behaviour: no"), ["deleteright: c"]) == "cyrus_behaviour: no"


@pytest.mark.parametrize("key, same, other, words", [
    ("delete_unsubscribe", "no", "yes", "a subscription stays"),
    ("allowallsubscribe", "yes", "no", "may subscribe to any name"),
    ("altprefix", "Alt Folders", "Elsewhere", "always shown below Alt Folders"),
    ("internaldate_heuristic", "standard", "receivedheader", "the time of its arrival"),
])
def test_a_key_without_effect_says_what_will_differ(config, key, same, other, words):
    converted = config(f"{key}: {other}")
    assert words in converted.stdout and words in converted.stderr
    assert "Roost does this anyway" in config(f"{key}: {same}").stdout


def test_the_archive_is_suggested(config):
    r = config("archivepartition-a: /a\narchive_after: 7d\narchive_days: 7\n", "config", "check", "--role", "backend")
    for pattern in "archivepartition-a.*archive_url", r"archive_after\b.*archive_after_s", "archive_days.*archive_after_s":
        assert re.search(pattern, r.stdout + r.stderr)


@pytest.mark.parametrize("verb", [("config", "check", "--role", "backend"), ("backend", "-C")])
def test_all_problems_at_once_and_no_secret(config, verb):
    lines = {"hashimapspol: 1": '"hashimapspool"', "mupdte_password: Secret": '"mupdate_password"', "sasl_mech_lst: x": '"sasl_mech_list"',
             "sieveusehomedir: yes": "ManageSieve", "repl_sync_host: h": "sync_peers", "imap_admins: x": "set admins", "timeout: 3x": "1h30m",
             "b_password: Secret2": "one account", "sasl_sql_passwd: Secret3": "saslauthd", "proxy_password Secret:4": "not shown",
             "autocreate_quota: 1G": "1048576", "defaultacl: anyone": "pairs", "lmtpsocket: here": "absolute", "imap_listen: x": "PORT",
             "sync_peers: x": "MEMBER=", "oauth_jwks_url: x": "https", "smtp_password: Secret5": "unknown key", "mupdate_admins: b": "proxyservers"}
    text = "a_password: \\\n Secret1\nmember: m\n" + "\n".join(lines)
    r = config(text, *verb)
    assert r.returncode == 1 and "Secret" not in r.stdout + r.stderr
    for number, advice in enumerate(lines.values(), 4):
        assert re.search(f"imapd.conf: line {number}: .*{advice}", r.stderr), r.stderr
    assert re.findall(r"(\w+): is missing", r.stderr) == ["servername", "users_file", "mupdate_server"]
    r = config(text)
    assert r.returncode == 1 and r.stdout.count("Secret") == text.count("Secret") and "Secret" not in r.stderr


@pytest.mark.parametrize("role", ["backend", "frontend", "mupdate"])
def test_empty_file(config, role):
    r = config("", "config", "check", "--role", role)
    assert r.returncode == 1 and r.stderr.count("is missing") >= 3


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_utf16(config, encoding):
    assert "line 1: the file is in UTF-16" in config("admins: a\nloops: 1\n".encode(encoding)).stderr


def test_include(config, tmp_path):
    (tmp_path / "d").mkdir()
    (tmp_path / "d/one").write_text("@include: two\n")
    (tmp_path / "d/two").write_text("admins: a\n")
    assert settings(config("@include: d/one\nloops: 1")) == "admins: a\nloops: 1"
    (tmp_path / "d/two").write_text("admins: a\n@include: ../imapd.conf\n")
    loop, twice, missing, folder = config("@include: d/one\nadmins: b\n@include: none\n@include: d").stderr.splitlines()
    assert "d/two: line 2" in loop and "in a loop" in loop and f"line 1 of {tmp_path}/d/two" in twice
    assert "No such file" in missing and "not a regular file" in folder


@pytest.mark.parametrize("mark, below", [("stage.", ""), ("stage.", "/new"), ("f/user/fred/cyrus.header", ""), ("uuid/a/b/ab1/17.", "")])
def test_a_spool_is_left_alone(config, tmp_path, mark, below):
    spool = tmp_path / "spool"
    (spool / mark).mkdir(parents=True)
    before = sorted(spool.rglob("*"))
    for verb in "backend -C", "config check", "rebuild -C", "replace --yes -C", "resync --yes -C", "reindex -C":
        r = config(f"partition-default: {spool}{below}\nservername: s\nmember: m", *verb.split())
        assert r.returncode == 1 and len(re.findall("line 1: partition-default: .*Cyrus spool", r.stderr)) == 1, (verb, r.stderr)
    assert sorted(spool.rglob("*")) == before


@pytest.fixture(scope="module")
def site():
    m = Murder(limits={"hashimapspool": "t", "sievedir": "/none", "sync_log": "on", "defaultacl": "fred lrsi anyone p",
                       "expunge_mode": "semidelayed", "allowusermoves": "f", "autocreatequota": 500}, site=False)
    m.why_no_site = "it has the keys of Cyrus"
    m.first.values["lmtpsocket"] = m.dir + "/back"
    m.start()
    m.create_user("fred")
    m.add_frontend({"lmtpsocket": m.dir + "/front"})
    yield m
    m.stop()


def test_keys_take_effect(site):
    assert re.findall('config.keys.ignored .*keys="(.*?)"', site.first.text()) == ["hashimapspool sievedir"]
    assert re.search("config.key.differs .*sync_log", site.first.text())
    assert run("config", "check", site.first.config, "--role", "backend").returncode == 0
    with site.imap("admin") as admin, site.imap("bob", mailbox="INBOX") as bob:
        admin.create("news")
        assert admin.getacl("news")[1][0].endswith(b" fred lrsi anyone p")
        assert b"STORAGE 0 500" in admin.getquota("user/bob")[1][0]
        assert b"allowusermoves" in admin.rename("user/bob", "user/rob")[1][0]
        assert b"allowusermoves" in admin.xatom("XFER", "user/bob", "backendb")[1][0]
        bob.append("INBOX", r"(\Deleted)", None, b"Subject: gone\r\n\r\n")
        assert bob.expunge() == ("OK", [b"1"])
    r = run("undelete", "user.bob", "--list", "-C", site.first.config)
    assert r.returncode == 0 and not re.search(r"(?m)^\s*1\b|gone", r.stdout), r


def test_only_mechanisms_that_roost_lacks(site):
    own = {"configdirectory": site.dir + "/cram", "mupdate_listen": "127.0.0.1:0", "sasl_mech_list": "CRAM-MD5"}
    d = Daemon(site.dir, "mupdate", "cram", site.mupdate.values | own).start()
    wait_for(d.has_started, "it has started")
    assert d.stop() == 0 and re.search("config.key.doubtful .*sasl_mech_list", d.text())


def deliver(daemon):
    with smtplib.LMTP(daemon.values["lmtpsocket"], local_hostname="mta", timeout=30) as c:
        c.sendmail("a@example.org", "fred", "Subject: s\n\ntext\n")


def test_lmtpsocket(site):
    front = site.frontends[0]
    deliver(site.first)
    front.kill()  # leaves its socket behind
    wait_for(front.start().has_started, "the frontend has started")
    old, file = front.process, os.stat(front.values["lmtpsocket"])
    front.start()
    assert old.wait(30) == 0
    deliver(front)
    assert os.stat(front.values["lmtpsocket"]).st_ctime_ns == file.st_ctime_ns, "the successor inherits it"
    with site.imap("fred") as c:
        assert c.select() == ("OK", [b"2"])


def test_lmtpsocket_replaces_nothing_in_use(site):
    values = {k: v for k, v in site.frontends[0].values.items() if not k.endswith("_listen")}
    for path, cause in (site.dir + "/back", "another program's socket"), (site.users, "not a socket"):
        d = Daemon(site.dir, "frontend", "other", values | {"member": "other", "configdirectory": site.dir + "/other", "lmtpsocket": path})
        d.write()
        assert cause in run("frontend", "-C", d.config).stderr
