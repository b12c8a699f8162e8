"""Logins in the cluster, at two frontends that have their own copies of users_file."""
import contextlib
import json
import pathlib
import re
import shutil
import ssl
import subprocess
import types

import pytest

import registry
from issuer import AUDIENCE, ISSUER, Authority, Key, claims, jwks, token
from login import Client
from roost import OPEN_BACKENDS, PASSWORD, ROOST, Murder, free_port, processor_time, reload, status as status_page, wait_for
from saslauthd import Fake
from watched import problems

FILE_USERS = ["fred", "gina", "ruth", "dora", "abby", "otto", "olga"]
BCRYPT = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"  # of "U*U"
ARGON2 = "{ARGON2I}$argon2i$v=19$m=256,t=2,p=2$c29tZXNhbHQ$T/XOJ2mh1/TIpJHfCdQan76Q5esCFVoT5MAeIM1Oq2E"  # of "password"
SLOW = "$argon2id$v=19$m=65536,t=2,p=1$c29tZXNhbHQ$CTFhFdXPJO1aFaMaO6Mm5c8y7cJHAph8ArZWb2GRPPc"  # of "password"
MAILU = "$bcrypt-sha256$v=2,t=2b,r=5$WyGeRrJYavsUbgFGxLVrlO$sWee0D2P.pyGTpd6a8VwvjG8Bk3JPrW"  # of "s3cret"
SITE = {"autocreate_post": "yes", "virtdomains": "userid"}
MECHANISMS = "PLAIN LOGIN SCRAM-SHA-256"
PROTOCOLS = "imap", "pop3", "sieve"


def start_cluster():
    m = Murder(users=FILE_USERS, sieve=True, limits=SITE).start()
    m.saslauthd = Fake(m.dir + "/mux")
    common = {**SITE, "log_level": "info", "sasl_mech_list": MECHANISMS}
    m.add_frontend({**common, "users_file": shutil.copy(m.users, m.dir + "/users1")})
    m.add_frontend({**common, "users_file": shutil.copy(m.users, m.dir + "/users2"), "sasl_pwcheck_method": "saslauthd",
                    "sasl_saslauthd_path": m.saslauthd.path})
    for name in FILE_USERS:
        m.create_user(name)
    for name in FILE_USERS:
        wait_for(lambda: user(m, "app-password", "list", name, status=None).returncode == 0, "the user has an account")
    return m


def user(m, *words, text="", at=None, status=0):
    """`roost user WORDS` with the configuration of the daemon AT, or with one that has no users_file."""
    done = subprocess.run([ROOST, "user", *words, "-C", at.config if at else m.config], input=text + "\n", capture_output=True, text=True,
                          timeout=90, check=False)
    assert status in (None, done.returncode), done.stdout + done.stderr
    return done


def connect(m, at, protocol="imap"):
    return contextlib.closing(Client(m, protocol, port=getattr(at, protocol)))


def log_in(m, at, name, password=PASSWORD, protocol="imap"):
    with connect(m, at, protocol) as c:
        return c.login(name, password)


def scram(m, at, name, password):
    with connect(m, at) as c:
        return c.scram(name, password)[0]


def results(m, name, password=PASSWORD):
    return {log_in(m, f, name, password) for f in m.frontends}


def expect(m, name, password, result):
    wait_for(lambda: results(m, name, password) == {result}, f"{name} gets {result} at all frontends")


def import_lines(m, lines, *options, status=0):
    path = pathlib.Path(m.dir, "import")
    path.write_text("".join(line.rstrip("\n") + "\n" for line in lines))
    return json.loads(user(m, "import-logins", str(path), "--json", *options, at=m.frontends[0], status=status).stdout)


def file_lines(m, *names):
    return [line for line in pathlib.Path(m.users).read_text().splitlines() if line.split(":")[0] in names]


def rcpt(m, name):
    with connect(m, m.frontends[0], "lmtp") as c:
        c.raw.send(f"MAIL FROM:<a@example.org>\r\nRCPT TO:<{name}>\r\n")
        c.line()
        return c.line()[:3]


def assert_only_the_new_password_works(m, at):
    assert scram(m, at, "gina", "new password") == "ok" and scram(m, at, "gina", PASSWORD) == "no"
    for protocol in PROTOCOLS:
        assert [log_in(m, at, "gina", p, protocol) for p in ("new password", PASSWORD, "right")] == ["ok", "no", "no"]


def test_a_password_in_the_file_changes_at_one_frontend_only(m):
    one, two = m.frontends
    said = user(m, "passwd", "fred", text="new password", at=one).stderr
    assert "keep the old password" in said and "import-logins" in said
    wait_for(lambda: log_in(m, one, "fred", "new password") == "ok", "the file is read again")
    assert log_in(m, two, "fred") == "ok"


@pytest.mark.sanitized
def test_a_password_in_the_cluster_holds_everywhere(m):
    counts = import_lines(m, file_lines(m, "gina", "admin", "frontend", "backenda"))
    assert {n["user"] for n in counts.pop("notes")} == {"admin", "frontend", "backenda"}
    assert counts == {"problems": [], "imported": 1, "updated": 0, "kept": 0, "privileged": 3, "external": 0, "failed": 0, "disabled": 0, "missing": []}
    assert results(m, "gina") == {"ok"}
    assert "in the cluster" in user(m, "passwd", "GINA", text="new password", at=m.frontends[0]).stderr
    expect(m, "gina", PASSWORD, "no")
    assert import_lines(m, file_lines(m, "gina"))["kept"] == 1
    assert "overrides" in user(m, "del", "gina", at=m.frontends[1]).stderr
    for at in m.frontends:
        assert_only_the_new_password_works(m, at)


def test_a_password_in_the_cluster_holds_at_an_open_backend():
    with Murder(users=["gina"], sieve=True, rules=OPEN_BACKENDS) as m:
        m.add_frontend()
        m.create_user("gina")
        import_lines(m, file_lines(m, "gina"))
        user(m, "passwd", "gina", text="new password")
        assert_only_the_new_password_works(m, m.first)
        with contextlib.closing(Client(m, "mupdate")) as c:
            assert c.login("gina", "new password") == "no"


def test_an_open_scram_exchange_does_not_outlive_the_password(m):
    user(m, "passwd", "otto", text="old password")
    expect(m, "otto", "old password", "ok")
    with connect(m, m.frontends[0]) as c:
        send = c.send

        def change_and_send(data):
            c.send = send
            user(m, "passwd", "otto", text="new password")
            expect(m, "otto", "new password", "ok")
            send(data)
        c.send = change_and_send
        assert c.scram("otto", "old password")[0] == "no"


@pytest.mark.smoke
def test_a_passwd_file_of_dovecot(m):
    report = import_lines(m, ["# a comment", f"bea:{BCRYPT}:1000:1000::/home/bea::userdb_quota_rule=*:storage=1G", f"ari:{ARGON2}", "pat:{PLAIN}hunter2",
                              "bad:$6$hunter2", f"off:{BCRYPT}::::::nologin", f"twin:{BCRYPT}", f"Twin:{BCRYPT}", f"anyone:{BCRYPT}", "hunter2"], status=1)
    assert (report["imported"], report["disabled"]) == (4, 1) and [p["line"] for p in report["problems"]] == [5, 7, 8, 9, 10]
    assert "hunter2" not in str(report)
    for name, password in ("bea", "U*U"), ("ari", "password"), ("pat", "hunter2"):
        expect(m, name, password, "ok")
        assert results(m, name, "wrong") == {"no"}
        assert scram(m, m.frontends[0], name, password) == ("ok" if name == "pat" else "no")
    assert results(m, "off", "U*U") == results(m, "twin", "U*U") == {"no"}
    assert not any(b"hunter2" in f.read_bytes() for f in pathlib.Path(m.dir, "mupdate").glob("registry*/data.mdb"))
    assert (rcpt(m, "bea"), rcpt(m, "off"), rcpt(m, "bad")) == ("250", "250", "550")


def notes(report):
    return {n["user"]: n["result"] for n in report["notes"]}


def test_a_password_follows_its_source_unless_it_was_set_in_roost(m):
    first = [f"hal:{BCRYPT}", f"ida:{BCRYPT}", "joy:{PLAIN}first"]
    import_lines(m, first)
    assert import_lines(m, first)["kept"] == 3
    user(m, "passwd", "ida", text="chosen password")
    m.create_user("hal")
    expect(m, "hal", "U*U", "ok")
    with connect(m, m.frontends[0]) as c:
        assert c.login("hal", "U*U") == "ok"
        report = import_lines(m, [f"hal:{MAILU}", f"ida:{MAILU}", "joy:{PLAIN}second"])
        assert "BYE" in c.line()
    assert notes(report) == {"hal": "updated", "ida": "set_in_roost", "joy": "updated"} and (report["updated"], report["kept"]) == (2, 1)
    for name, old, new in ("hal", "U*U", "s3cret"), ("ida", "s3cret", "chosen password"), ("joy", "first", "second"):
        expect(m, name, new, "ok")
        assert results(m, name, old) == {"no"}


def test_a_switched_user_keeps_their_password(m, tmp_path):
    import_lines(m, [f"sue:{ARGON2}"])
    (tmp_path / "mail/cur").mkdir(parents=True)
    (tmp_path / "mail/cur/1:2,").write_text("Subject: old\n\ntext\n")
    words = "import", "sue", "--maildir", tmp_path / "mail", "--state", tmp_path / "state", "-C", m.config
    m.roost(*words)
    assert notes(import_lines(m, [f"sue:{BCRYPT}"])) == {"sue": "updated"}
    m.roost(*words, "--switch")
    assert notes(import_lines(m, [f"sue:{MAILU}"])) == {"sue": "switched"} and not notes(import_lines(m, [f"sue:{BCRYPT}"]))
    expect(m, "sue", "U*U", "ok")
    m.roost(*words, "--switch-back")
    assert notes(import_lines(m, [f"sue:{MAILU}"])) == {"sue": "updated"}


def test_a_password_that_an_earlier_release_has_set_is_kept(m):
    import_lines(m, [f"uma:{BCRYPT}"])
    with contextlib.closing(registry.connect(m)) as r:
        key = "login/" + r.get("name/uma")["account"]
        r.put(key, r.get(key) | {"hash": ARGON2})
    assert notes(import_lines(m, [f"uma:{MAILU}"])) == {"uma": "set_in_roost"}


def test_a_privileged_name_is_reported_and_can_be_replaced(m, tmp_path):
    (tmp_path / "passwd").write_text(f"admin:{MAILU}\n")
    assert "--rename admin=NEW" in user(m, "import-logins", tmp_path / "passwd").stdout
    assert "OLD=NEW" in user(m, "import-logins", tmp_path / "passwd", "--rename", "admin", status=1).stderr
    assert "lacks a login" in user(m, "import-logins", tmp_path / "passwd", "--rename", "admn=office", status=1).stderr
    assert import_lines(m, [f"Admin:{MAILU}"], "--rename", "admin=office")["imported"] == 1
    expect(m, "office", "s3cret", "ok")
    assert results(m, "admin", "s3cret") == {"no"}


def test_a_hash_among_plain_passwords_stays_a_hash(m):
    lines = [f"kim:{MAILU}", "lee:$y$tem$ecure", "max:{PLAIN}{hello}", "ned:$apr1$xTmaI4y0$mxYbVI5rpFHGUesLhvmC00", "oli:{OTP}sha1 1024 ae6b49aa f77fb7a2b5cc6fbd"]
    assert [p["line"] for p in import_lines(m, lines, "--scheme", "plain", status=1)["problems"]] == [4, 5]
    for name, password in ("kim", "s3cret"), ("lee", "$y$tem$ecure"), ("max", "{hello}"):
        expect(m, name, password, "ok")


def test_the_import_warns_while_scram_is_offered(m):
    def warning(line):
        return user(m, "import-logins", "/dev/stdin", text=line).stderr
    assert "offers SCRAM" in warning(f"pia:{BCRYPT}") and "SCRAM" not in warning("quin:{PLAIN}secret")
    try:
        for f in m.frontends:
            reload(f, sasl_mech_list="PLAIN LOGIN")
        wait_for(lambda: "SCRAM" not in warning(f"pia:{BCRYPT}"), "the warning ends")
    finally:
        for f in m.frontends:
            reload(f, sasl_mech_list=MECHANISMS)


@pytest.mark.real_time
def test_a_slow_hash_is_computed_once(m):
    def cost(password, result):
        before = processor_time(m.frontends[0].login)
        assert log_in(m, m.frontends[0], "sal", password) == result
        return processor_time(m.frontends[0].login) - before
    import_lines(m, ["sal:" + SLOW])
    expect(m, "sal", "password", "ok")
    assert min(cost("password", "ok") for _ in range(3)) * 3 < cost("wrong", "no")
    assert "too expensive" in user(m, "passwd", "sal", "--hash", text=BCRYPT.replace("$05$", "$31$"), status=1).stderr
    user(m, "passwd", "sal", "--hash", text=BCRYPT)
    expect(m, "sal", "U*U", "ok")
    assert results(m, "sal", "password") == {"no"}


def test_the_cluster_cannot_open_or_lock_a_privileged_name(m):
    pathlib.Path(m.dir, "special").write_text(f"frontend:{BCRYPT}\n")
    assert user(m, "import-logins", m.dir + "/special").stdout.startswith("1 imported"), "admin.conf does not list that name"
    user(m, "disable", "frontend")
    assert results(m, "frontend", "U*U") == {"no"} and results(m, "frontend") == {"ok"}
    assert "special rights" in user(m, "disable", "admin", status=1).stderr
    for words in ("passwd", "mta"), ("create", "mta", "--password-stdin"):
        assert "set `admins`" in user(m, *words, text=PASSWORD, status=1).stderr


def test_only_the_administrator_of_a_domain_may_have_a_login_in_the_cluster(m):
    m.roost("domain", "create", "shop.example")
    import_lines(m, [f"boss:{BCRYPT}", f"boss@shop.example:{BCRYPT}"])
    at = m.add_frontend({**SITE, "admins": "admin boss boss@shop.example"})
    try:
        wait_for(lambda: log_in(m, at, "boss@shop.example", "U*U") == "ok", "the frontend has the logins")
        assert log_in(m, at, "boss", "U*U") == "no"
        wait_for(lambda: "login.cluster.ignored" in at.all_logs(), "the reason is logged")
    finally:
        assert m.frontends.pop().stop() == 0


def test_a_login_follows_a_rename_and_ends_with_its_account(m):
    import_lines(m, file_lines(m, "ruth"))
    phone = user(m, "app-password", "add", "ruth", "phone").stdout.strip()
    user(m, "rename", "ruth", "rita")
    for password in PASSWORD, phone:
        expect(m, "rita", password, "ok")
        assert results(m, "ruth", password) == {"no"}
    user(m, "delete", "rita")
    expect(m, "rita", PASSWORD, "no")
    for name in "ruth", "rita":
        m.create_user(name)
        wait_for(lambda: user(m, "app-password", "list", name, status=None).returncode == 0, "the name has a new account")
    assert import_lines(m, file_lines(m, "ruth"))["imported"] == 0
    for name in "ruth", "rita":
        assert results(m, name) == results(m, name, phone) == {"no"}
        assert scram(m, m.frontends[0], name, PASSWORD) == "no"

    # The previous owner's line is still in the file, and must not pass for the new user's login.
    config = pathlib.Path(m.dir, "with-file.conf")
    config.write_text(pathlib.Path(m.config).read_text() + f"users_file: {m.users}\n")
    assert "login created" in user(m, "create", "ruth", text="heir password", at=types.SimpleNamespace(config=config)).stdout
    expect(m, "ruth", "heir password", "ok")


@pytest.mark.parametrize("name, password", [("dora", PASSWORD), ("sam", "right")], ids=["file", "saslauthd"])
def test_a_disabled_user_receives_mail_and_cannot_log_in(m, name, password):
    def act_as(admin):
        with connect(m, at) as c:
            return c.auth("PLAIN", f"{name}\0{admin}\0{PASSWORD}".encode())[0]
    at = m.frontends[1]
    if name not in FILE_USERS:
        m.create_user(name)
    with connect(m, at) as c:
        assert c.login(name, password) == "ok"
        assert [s["user"] for s in json.loads(user(m, "disable", name, "--json").stdout)["sessions"]] == [name]
        assert c.line().startswith("* BYE")
    wait_for(lambda: log_in(m, at, name, password) == "no", "the account is disabled")
    assert {log_in(m, at, name, password, p) for p in PROTOCOLS} == {scram(m, at, name, password)} == {"no"}
    assert (act_as("admin"), act_as("frontend"), rcpt(m, name)) == ("ok", "no", "250")
    user(m, "enable", name)
    wait_for(lambda: log_in(m, at, name, password) == "ok", "the account is enabled")


def test_a_disabled_or_held_user_cannot_log_in_in_any_way(m, tmp_path):
    def attempts():
        found = {log_in(m, at, "tess", phone)}
        for mechanism, answer in ("EXTERNAL", ""), ("XOAUTH2", f"user=tess\1auth=Bearer {token(key, claims('tess'))}\1\1"):
            with contextlib.closing(Client(m, "imap", port=at.imap, context=tls)) as c:
                found.add(c.auth(mechanism, answer.encode())[0])
        return found
    ca, key = Authority(), Key("EdDSA", "k")
    cert, cert_key, _ = ca.issue(str(tmp_path), "server", ["server"], addresses=["127.0.0.1"], client=False)
    ca_file = ca.write(f"{tmp_path}/ca.pem")
    tls = ssl.create_default_context(cafile=ca_file)
    tls.load_cert_chain(*ca.issue(str(tmp_path), "tess", ["tess"])[:2])
    (tmp_path / "jwks").write_text(jwks(key))
    m.create_user("tess")
    phone = wait_for(lambda: user(m, "app-password", "add", "tess", "phone", status=None).stdout.strip(), "the user has an account")
    at = m.add_frontend({**SITE, "tls_server_cert": cert, "tls_server_key": cert_key, "tls_login_ca_file": ca_file, "login_delay_max_ms": 10,
                         "oauth_issuer": ISSUER, "oauth_audience": AUDIENCE, "oauth_jwks_file": tmp_path / "jwks"})
    try:
        r = registry.connect(m)
        record = "account/" + r.account("tess")["id"]
        for flag, remedy in ("disabled", "enable"), ("held", "confirm"), ("held", "passwd"):
            r.put(record, {**r.get(record), flag: True})
            wait_for(lambda: attempts() == {"no"}, f"the account is {flag}")
            said = user(m, remedy, "tess", text="new password").stderr
            if remedy == "passwd":
                assert "application passwords were revoked: 1" in said and "phone" not in user(m, "app-password", "list", "tess").stdout
                phone = user(m, "app-password", "add", "tess", "phone").stdout.strip()
            wait_for(lambda: attempts() == {"ok"}, f"{remedy} allows its logins")
    finally:
        assert m.frontends.pop().stop() == 0


def test_a_frontend_with_a_full_disk_is_reported_and_catches_up(m, small_disk):
    disk = small_disk("16m")
    import_lines(m, [f"fay:{BCRYPT}"])
    at = m.add_frontend({**SITE, "configdirectory": disk})
    try:
        wait_for(lambda: log_in(m, at, "fay", "U*U") == "ok", "the frontend has the login")
        filler = pathlib.Path(disk.path, "filler")
        with pytest.raises(OSError):
            filler.write_bytes(bytes(16 << 20))
        r = registry.connect(m)
        for i in range(3):  # more than the free pages of its file
            r.put(f"test/large{i}", {"text": "x" * 150_000})
        user(m, "passwd", "fay", text="new password")
        wait_for(lambda: "No space" in problems(at).get(("accounts_outdated", at.name), ""), "the status shows it")
        filler.unlink()
        wait_for(lambda: status_page(at)["registry"]["current"] and log_in(m, at, "fay", "new password") == "ok", "the frontend has caught up")
        assert log_in(m, at, "fay", "U*U") == "no" and "problem" not in status_page(at)["registry"]
    finally:
        assert m.frontends.pop().stop() == 0


def test_both_processes_of_a_takeover_get_a_new_password(m):
    import_lines(m, [f"tina:{BCRYPT}"])
    old = m.add_frontend(SITE)
    new = old.successor()
    new.log += ".new"
    try:
        wait_for(lambda: log_in(m, old, "tina", "U*U") == "ok", "the frontend has the login")
        with connect(m, old) as session, connect(m, old) as waiting:
            assert session.login("tina", "U*U") == "ok"
            new.start()
            wait_for(new.has_started, "the new process serves")
            user(m, "passwd", "tina", text="new password")
            wait_for(lambda: log_in(m, old, "tina", "new password") == "ok", "the new process has the password")
            assert waiting.login("tina", "U*U") == "no"
        assert old.process.wait(30) == 0
        user(m, "passwd", "tina", text="newer password")
        wait_for(lambda: log_in(m, old, "tina", "newer password") == "ok", "the new process continues alone")
    finally:
        assert (m.frontends.pop().stop(), new.stop()) == (0, 0)
    assert " error " not in old.text()[old.said:] + new.text()


def test_application_passwords(m):
    at = m.frontends[0]
    phone = user(m, "app-password", "add", "abby", "my phone", "--protocols", "pop3,IMAP").stdout.strip()
    expect(m, "abby", phone, "ok")
    assert [log_in(m, at, "abby", phone, p) for p in PROTOCOLS] == ["ok", "ok", "no"]
    assert results(m, "abby") == {"ok"} and results(m, "fred", phone) == {"no"}
    listed = json.loads(user(m, "app-password", "list", "abby", "--json").stdout)["app_passwords"]
    assert [(p["name"], p["protocols"]) for p in listed] == [("my phone", "imap pop3")]
    wait_for(lambda: re.search(r'accepted .*protocol=pop .*address=127.0.0.1 user=abby mechanism=PLAIN source=cluster app_password="my phone"', at.all_logs()),
             "the login is logged")
    assert phone not in at.all_logs() and not re.search(r"attempt.accepted .*user=abby", m.first.text())
    for words, status in ((("add", "abby", "my phone"), 1), (("add", "abby", "a\x1bb"), 1), (("add", "nobody", "x"), 1), (("revoke", "abby", "other"), 1),
                          (("add", "abby", "x", "--protocols", "imap,ftp"), 2), (("add", "abby"), 2)):
        assert user(m, "app-password", *words, status=status).stdout == ""
    user(m, "app-password", "revoke", "abby", "my phone")
    expect(m, "abby", phone, "no")


def test_while_the_directory_is_down(m):
    one = m.frontends[0]
    user(m, "passwd", "olga", text="cluster password")
    expect(m, "olga", "cluster password", "ok")
    m.mupdate.stop()
    one.stop()
    one.start()
    new = m.new_frontend("newcomer", {key: value for key, value in one.values.items() if not key.endswith("_listen")})
    new.imap = free_port()
    new.values.update(member="newcomer", configdirectory=m.dir + "/newcomer", imap_listen=f"127.0.0.1:{new.imap}")
    m.frontends.append(new.start())
    try:
        wait_for(lambda: log_in(m, one, "olga", "cluster password") == "ok", "the restarted frontend uses its copy")
        wait_for(lambda: log_in(m, new, "unknown") == "busy", "a frontend without a copy cannot tell")
        assert scram(m, new, "unknown", PASSWORD) == "busy" and log_in(m, one, "unknown") == "no"
        assert "nothing was changed" in user(m, "passwd", "olga", text="lost password", at=one, status=1).stderr
        assert "did not answer" in user(m, "passwd", "fred", text="offline password", at=one).stderr
        wait_for(lambda: log_in(m, one, "fred", "offline password") == "ok", "the file is read again")
    finally:
        m.mupdate.start()
    expect(m, "olga", "cluster password", "ok")
    assert m.frontends.pop().stop() == 0
