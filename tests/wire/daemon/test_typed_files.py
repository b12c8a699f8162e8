"""Files as operators type and save them, and what `roost config check` finds before a daemon starts."""
import pathlib
import socket
import subprocess

import pytest

from hosts import roost
from imap_source import Source
from roost import OPEN_BACKENDS, PASSWORD, ROOST, Daemon, Murder, free_port, scram_line, wait_for

# Each differs from the one before it, so that the previous groups cannot pass for it.
GROUPS = {
    "\ufeffteam:*:7:fred,carol\rother:x:8:bob\r": {"fred"},
    "team:math:101: fred\nteam:\u00a0'carol',\u00a0bob (not fred)\n": {"bob"},
    'Member;Group Name\r\n"carol, fred";team\r\n;\r\nbob;team\r\n': {"fred", "bob"},
}


@pytest.fixture(scope="module")
def site():
    m = Murder(rules=OPEN_BACKENDS)  # the backend reads the users file
    m.groups = pathlib.Path(m.dir, "groups")
    m.groups.touch()
    m.first.values["groups_file"] = m.groups
    m.first.values["defaultacl"] = "anyone read"
    accounts = pathlib.Path(m.users)
    accounts.write_bytes(("\ufeff" + scram_line("carol", " x#y ").strip() + "  # new\r" + accounts.read_text().replace("\n", "\r\n")).encode())
    m.start()
    m.tool = Daemon(m.dir, "admin", "admin", {"mupdate_server": "127.0.0.1", "mupdate_port": m.mupdate_port,
                                              "mupdate_authname": "admin", "mupdate_password": PASSWORD})
    m.tool.write()
    yield m
    m.stop()


def test_accounts_survive_an_editor_and_a_change(site):
    site.imap("carol", " x#y ").logout()
    roost("user", "passwd", "carol", "-C", site.first.config, input="another-password\n")
    assert pathlib.Path(site.users).read_text().count("carol") == 1
    site.imap("fred").logout()


def test_a_password_in_utf16_is_not_cut_at_its_first_nul(site):
    done = subprocess.run([ROOST, "user", "add", "dora", "-C", site.first.config], input="secret\r\n".encode("utf-16"), capture_output=True, check=False)
    assert done.returncode == 1 and b"UTF-16" in done.stderr


def test_a_plan_survives_an_editor(tmp_path):
    roost("setup", "--dir", tmp_path, "--mupdate", "a.test", "--server", "one=b.test", "--frontend", "a.test")
    (tmp_path / "plan").write_bytes("\ufeffmupdate a.test # ours\rserver\u00a0one=b.test, c.test\r\nfrontend a.test\r".encode())
    roost("setup", "--dir", tmp_path)
    assert sorted(path.name for path in tmp_path.glob("hosts/*")) == ["a.test", "b.test", "c.test"]


def test_rights_may_be_words_of_cyradm(site):
    with site.imap("admin") as admin:
        admin.create("news")
        assert admin.getacl("news")[1][0].split()[1:] == [b"anyone", b"lrs"]


def test_groups_are_read_as_meant(site):
    admin = site.imap("admin")
    admin.create("plans")
    admin.deleteacl("plans", "anyone")
    admin.setacl("plans", "group:team", "lr")

    def readers():
        found = set()
        for user in "fred", "bob":
            with site.imap(user) as c:
                if c.list('""', "*plans")[1] != [None]:
                    found.add(user)
        return found

    for text, meant in GROUPS.items():
        new = site.groups.with_suffix(".new")
        new.write_bytes(text.encode())
        new.rename(site.groups)
        wait_for(lambda meant=meant: readers() == meant, f"the readers are {meant}")


@pytest.mark.parametrize("text, login", [
    ("a1,n1, x#1 \r\n,,\r\n", '"a1" " x#1 "'),
    ('\ufeffPassword;User\r"x;""2""";a2\r', r'"a2" "x;\"2\""'),
    ("password,name\n\n# a remark\n#5,a5\n", '"a5" "#5"'),
    ("a3\u00a0n3\u00a0'x,3' # 4\n", '"a3" "\'x,3\' # 4"'),
    ('old\tnew\tpassword\na 4\tn4\t"x4" \n', r'"a 4" "\"x4\" "'),
])
def test_passwords_of_an_import_arrive_unchanged(site, tmp_path, text, login):
    source = Source()
    try:
        (tmp_path / "list").write_bytes(text.encode())
        roost("import", source.url, "--no-tls", "--no-sieve", "--users", tmp_path / "list", "--state", tmp_path / "state", "-C", site.tool.config, status=None)
        assert source.logins[:1] == [login]
    finally:
        source.close()


@pytest.mark.parametrize("text, cause", [
    ("a,Secret\n", "list:1: the user has no password"),
    ("a:b:Secret\n", "list:1: a name contains"),
    ("a b x\nc;d;Secret\n", "list:2: a name contains"),
    ("a,b,x\nc d Secret\n", "list:2: the fields are not separated"),
    ("a, b, Secret\n", "list:1: the space before the password"),
    ("a,b,Secret,1\n", "list:1: there are more than 3 cells"),
    ('a,b,"Secret\n', "list:1: a quote is not closed"),
    ("Secret/% anyone x\n", "list:1: the user needs a new name"),
    ("Secret,a,a\nSecret,b,b\n", "list:2: the user is named twice"),
    ("Secret1,a,a\nSecret2,a,a\n", "list:2 have the same new name"),
])
def test_an_ambiguous_list_is_refused_without_its_text(site, tmp_path, text, cause):
    (tmp_path / "list").write_text(text)
    said = roost("import", "imap://127.0.0.1:1", "--no-tls", "--users", tmp_path / "list", "-C", site.tool.config, status=1)
    assert cause in said and "Secret" not in said


def test_a_password_in_the_place_of_a_name_is_not_reported(site, tmp_path):
    source = Source()
    try:
        (tmp_path / "list").write_text("Secret,a,a\n")
        said = roost("import", source.url, "--no-tls", "--no-sieve", "--users", tmp_path / "list", "--state", tmp_path / "state", "-C", site.tool.config, status=1)
        assert f"incomplete: {tmp_path}/list:1\n" in said and "Secret" not in said
    finally:
        source.close()


@pytest.mark.parametrize("role, change, cause", [
    ("backend", {"groups_file": "{dir}/typed"}, "typed: line 2: ';' may separate"),
    ("frontend", {"groups_file": "{dir}/remark"}, "remark: line 1: a remark that contains ':'"),
    ("frontend", {"groups_file": "{dir}/none"}, "none: cannot open"),
    ("frontend", {"users_file": "{dir}/typed"}, "typed: line 1: is not NAME"),
    ("frontend", {"oauth_jwks_file": "{dir}/typed", "oauth_issuer": "https://a.test", "oauth_audience": "a"}, "typed: "),
    ("frontend", {"tls_server_cert": "{dir}/typed", "tls_server_key": "{dir}/typed"}, "typed"),
    ("frontend", {"configdirectory": "{dir}/typed/state"}, "Not a directory"),
    ("frontend", {"lmtpsocket": "{dir}/none/lmtp"}, "lmtpsocket: "),
    ("frontend", {"imap_listen": "127.0.0.1:{port}", "pop3_listen": "127.0.0.1:{port}"}, "imap_listen has port"),
    ("frontend", {"lmtpsocket": "{dir}/typed"}, "is not a socket"),
    ("frontend", {"imap_listen": "127.0.0.1:{port}", "admin_listen": "localhost:{port}"}, "imap_listen has port"),
    ("frontend", {"pop3_listen": "# off"}, "is not HOST:PORT"),
    ("backend", {"partition-more": ""}, "cannot write there"),
    ("frontend", {"imap_listen": "192.0.2.77:{port}"}, "does not have that address"),
    ("backend", {"partition-default": "{dir}/typed"}, "Not a directory"),
    ("backend", {"member": "other", "sync_peers": None}, "other"),
    ("mupdate", {"directory_store": "etcd", "etcd_endpoints": "me:Secret@127.0.0.1:1"}, "no URL"),
])
def test_the_check_finds_what_stops_a_daemon(site, tmp_path, role, change, cause):
    (tmp_path / "typed").write_text("a: b\nc: d;e\n")
    (tmp_path / "remark").write_text("team: bob (fred: soon)\n")
    front = {"member": "front", "configdirectory": tmp_path / "front", "users_file": site.users, "proxy_authname": "frontend",
             "mupdate_server": "127.0.0.1", "mupdate_port": site.mupdate_port}
    d = Daemon(str(tmp_path), role, role, {"backend": site.first.values, "mupdate": site.mupdate.values, "frontend": front}[role])
    d.write()
    assert roost("config", "check", d.config).endswith(": 0 problems\n")
    port = free_port()
    changed = {key: value and value.format(dir=tmp_path, port=port) for key, value in change.items()}
    d.values = {key: value for key, value in {**d.values, **changed, "listen_wait_s": 0}.items() if value is not None}
    d.write()
    said = roost("config", "check", d.config, status=1)
    assert cause in said and "Secret" not in said
    assert not (tmp_path / "front").exists()
    started = subprocess.run([ROOST, role, "-C", d.config], capture_output=True, text=True, timeout=60, check=False)
    assert started.returncode in (1, 3) and "Secret" not in started.stderr


def test_a_password_in_an_ldap_url_is_not_printed(site, tmp_path):
    d = Daemon(str(tmp_path), "backend", "backend", {**site.first.values, "auth_mech": "pts", "ldap_base": "o=a",
                                                     "ldap_uri": "ldap://me:Secret@127.0.0.1"})
    del d.values["groups_file"]
    d.write()
    said = roost("config", "check", d.config, status=1)
    assert "entry 1 is not a URL" in said and "Secret" not in said


def test_the_check_accepts_what_a_running_daemon_has(site, tmp_path):
    port = site.first.values["imap_listen"].split(":")[1]
    d = Daemon(str(tmp_path), "backend", "backend", {**site.first.values, "lmtpsocket": tmp_path / "lmtp",
                                                     "imap_listen": f"0.0.0.0:{port} 192.0.2.77:{port}"})
    d.write()
    with socket.socket(socket.AF_UNIX) as taken:
        taken.bind(str(tmp_path / "lmtp"))
        assert roost("config", "check", d.config).endswith(": 0 problems\n")


def test_converting_keeps_values_with_a_hash(tmp_path):
    (tmp_path / "old").write_text('autocreateinboxfolders: "Team # 1"\nsieveusehomedir: "no" # never\n')
    (tmp_path / "new").write_text(roost("config", "convert", tmp_path / "old"))
    assert 'autocreate_inbox_folders: "Team # 1"\n' in roost("config", "convert", tmp_path / "new")


def test_status_shows_long_names_and_addresses_completely(site):
    name, address = "frontend-in-the-second-room", f"[::ffff:127.100.100.100]:{free_port()}"
    site.add_frontend({"member": name, "imap_listen": address})
    row = wait_for(lambda: [line for line in roost("status", "-C", site.tool.config).splitlines() if line.startswith("frontend-")], "it is listed")
    assert row[0].split()[0] == name and f" {address}, 127.0.0.1:" in row[0]
