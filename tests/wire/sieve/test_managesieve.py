"""ManageSieve (RFC 5804) at a backend and through a frontend. Each test has a new user, whose login makes his INBOX."""
import base64
import os
import signal
import smtplib
import signal
import socket
import ssl

import pytest

from issuer import Authority
from login import Client, b64, plain
from managesieve import ManageSieve, install, literal
from roost import OPEN_BACKENDS, PASSWORD, Murder, wait_for

pytestmark = pytest.mark.smoke

USERS = [f"u{i}" for i in range(24)]
unused = iter(USERS)


def running_site(rules=None):
    m = Murder(users=[*USERS, "homeless"], sieve=True, rules=rules)
    ca = Authority()
    cert, key, _ = ca.issue(m.dir, "server", ["server"], addresses=["127.0.0.1"], client=False)
    m.tls = ssl.create_default_context(cafile=ca.write(os.path.join(m.dir, "ca.pem")))
    values = {"autocreate": "yes", "tls_server_cert": cert, "tls_server_key": key, "login_max_failures": 3, "login_delay_max_ms": 10}
    m.first.values.update(values, sieve_maxscripts=3, sieve_maxscriptsize=300, autocreate_users=" ".join(USERS))
    m.start().add_frontend({**values, "sasl_mech_list": "PLAIN LOGIN SCRAM-SHA-256 SCRAM-SHA-256-PLUS"})
    install(m.first.sieve, "admin", "keep;")
    yield m
    m.stop()


@pytest.fixture(scope="module")
def site():
    yield from running_site()


@pytest.fixture(scope="module")
def open_site():
    """Its backend admits users."""
    yield from running_site(OPEN_BACKENDS)


@pytest.fixture(params=["backend", "frontend"])
def cluster(request):
    return request.getfixturevalue("open_site" if request.param == "backend" else "site")


@pytest.fixture
def port(cluster):
    return (cluster.frontends[0] if cluster.is_restricted else cluster.first).sieve


@pytest.fixture
def user():
    return next(unused)


def of_size(n):
    return "#" + "x" * (n - 3) + "\r\n"


def expect(c, *rows):
    for command, status in rows:
        assert c.status(command) == status, command[:100]


def test_scripts_are_stored_renamed_and_deleted(port, user):
    c = ManageSieve(port, user)
    script = "/* ü\r\nOK\r\n{3}\r\n*/ keep;"
    c.put("a", script, activate=True)
    expect(c, (r'putscript "Ü/\"." "stop;"', "OK"), ('PUTSCRIPT "a" "nonsense;"', "NO"), ('PUTSCRIPT "a" ""', "NO"),
           ('CHECKSCRIPT "keep;"', "OK"), ('DELETESCRIPT "a"', "NO (ACTIVE)"), ('DELETESCRIPT "b"', "NO (NONEXISTENT)"),
           ('GETSCRIPT "active"', "NO (NONEXISTENT)"), ('SETACTIVE "b"', "NO (NONEXISTENT)"), ('RENAMESCRIPT "b" "c"', "NO (NONEXISTENT)"),
           (r'RENAMESCRIPT "Ü/\"." "a"', "NO (ALREADYEXISTS)"), ('RENAMESCRIPT "a" "active"', "OK"), ('NOOP "x"', 'OK (TAG "x")'),
           ("XAUTOCREATE", "NO"), ('XOPERATION "00" 1', "NO"), ("STARTTLS", "NO"), (f'PUTSCRIPT "{"n" * 400}" "keep;"', "NO"),
           (f'PUTSCRIPT "{"n" * 399}" "keep;"', "OK"), (f'DELETESCRIPT "{"n" * 399}"', "OK"))
    assert c.names() == ['"active" ACTIVE', r'"Ü/\"."'] and c.get("active") == script
    assert "line 2" in c.cmd("CHECKSCRIPT " + literal("keep;\r\nnonsense;"))[1]
    c.send('SETACTIVE ""\r\nDELETESCRIPT "active"\r\nLISTSCRIPTS\r\n')
    c.s.shutdown(socket.SHUT_WR)
    assert c.f.read().decode() == 'OK\r\nOK\r\n"Ü/\\"."\r\nOK\r\n'


def test_limits_of_scripts(port, user):
    c = ManageSieve(port, user)
    for name in "abc":
        c.put(name, of_size(300 << 10))
    expect(c, ('HAVESPACE "d" 1', "NO (QUOTA/MAXSCRIPTS)"), ('PUTSCRIPT "d" "keep;"', "NO (QUOTA/MAXSCRIPTS)"),
           ('HAVESPACE "a" 307200', "OK"), ('HAVESPACE "a" 307201', "NO (QUOTA/MAXSIZE)"), ('PUTSCRIPT "b" "keep;"', "OK"),
           ('PUTSCRIPT "a" ' + literal(of_size(307201)), "NO (QUOTA/MAXSIZE)"),
           ('PUTSCRIPT "a" ' + literal('DELETESCRIPT "a"\r\n' * 100000), "NO (QUOTA/MAXSIZE)"))
    assert c.get("a") == of_size(300 << 10)


def test_bad_input_ends_the_session(port):
    wrong = f'AUTHENTICATE "PLAIN" "{plain("homeless", "wrong")}"\r\n'
    for text, refusals in ("x" * 18000, 0), ("NOOP {100000+}\r\n", 0), ("LISTSCRIPTS\r\n" * 10, 10), (wrong * 3, 3):
        c = ManageSieve(port)
        c.send(text)
        assert [line.split()[0] for line in c.f] == [b"NO"] * refusals + [b"BYE"]


def test_who_may_have_whose_scripts(port, user):
    c = ManageSieve(port, "admin", acts_for=user)
    c.put("his", "keep;")
    assert f'"OWNER" "{user}"' in c.ok("CAPABILITY")
    expect(c, ("UNAUTHENTICATE", "OK"), ("LISTSCRIPTS", "NO"), ("UNAUTHENTICATE", "NO"),
           (f'AUTHENTICATE "PLAIN" "{plain("homeless", authzid=user)}"', "NO"), (f'AUTHENTICATE "PLAIN" "{plain("admin", authzid="-sieve")}"', "NO"),
           (f'AUTHENTICATE "PLAIN" "{plain("homeless")}"', "NO"), ("LISTSCRIPTS", "NO"), ('AUTHENTICATE "PLAIN"\r\n"*"', "NO"),
           (f'AUTHENTICATE "PLAIN" {literal(plain(next(unused)))}', "OK"))
    assert c.names() == [] and ManageSieve(port, user).names() == ['"his"']


def test_kmail_after_starttls(cluster, port, user):
    c = ManageSieve(port)
    assert '"STARTTLS"' in c.capabilities
    c.ok("STARTTLS\r\nLOGOUT")  # what is sent behind it in the clear does not count
    c.s = cluster.tls.wrap_socket(c.s, server_hostname="127.0.0.1")
    c.f = c.s.makefile("rb")
    offered = "".join(c.answer()[0])
    assert "SCRAM-SHA-256-PLUS" in offered and "STARTTLS" not in offered
    c.send('AUTHENTICATE "LOGIN"\r\n')
    for prompt, word in (b"Username:", user), (b"Password:", PASSWORD):
        assert c.line() == "{12}" and base64.b64decode(c.line()) == prompt
        c.send(f'"{b64(word.encode())}"\r\n')
    c.send('PUTSCRIPT "USER" {5+}\r\nkeep;\r\nSETACTIVE ""\r\nSETACTIVE "USER"\r\nLISTSCRIPTS\r\nGETSCRIPT "USER"\r\nLOGOUT\r\n')
    assert c.f.read() == b"OK\r\n" * 4 + b'"USER" ACTIVE\r\nOK\r\n{5}\r\nkeep;\r\nOK\r\nOK "bye"\r\n'


def test_thunderbird(site, user):
    c = Client(site, "frontend-sieve", context=site.tls)
    c.raw.send("CAPABILITY\r\n")
    c.greet()
    assert c.said.count('"VERSION" "1.0"') == 3 and c.scram(user)[0] == "ok"
    c.raw.send('LISTSCRIPTS\r\nCHECKSCRIPT {5+}\r\n#ü\r\n\r\nPUTSCRIPT "a" {5+}\r\n#ü\r\n\r\nGETSCRIPT "a"\r\nNOOP\r\nLOGOUT\r\n')
    assert c.raw.f.read().decode() == "OK\r\n" * 3 + '{5}\r\n#ü\r\n\r\nOK\r\nOK "done"\r\nOK "bye"\r\n'


def test_a_backend_ends_scram_in_its_ok():
    """As Cyrus's frontends expect. Roost's use SCRAM where PLAIN is not offered."""
    m = Murder(sieve=True, rules=OPEN_BACKENDS).start()
    m.create_user("fred")
    m.first.values["sasl_mech_list"] = "SCRAM-SHA-256"
    m.first.write()
    m.first.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "PLAIN" not in Client(m, "backend-sieve").mechanisms(), "PLAIN is gone")
    c = Client(m, "backend-sieve")
    assert c.scram("fred")[0] == "ok" and c.said[-1].startswith('OK (SASL "')
    c.raw.send("LISTSCRIPTS\r\n")
    assert c.line() == "OK"
    assert ManageSieve(m.add_frontend().sieve, "fred").names() == []
    m.stop()


def test_two_sessions_at_once(site, user):
    site.create_user(user)
    one, two = ManageSieve(site.first.sieve, user), ManageSieve(site.first.sieve, user)

    def race(first, second):
        one.send(first + "\r\n")
        two.send(second + "\r\n")
        assert sorted(c.answer()[1][:2] for c in (one, two)) == ["NO", "OK"]
    for _ in range(10):
        one.put("a", "keep;")
        one.put("b", "stop;")
        race('RENAMESCRIPT "a" "c"', 'RENAMESCRIPT "b" "c"')
        race('SETACTIVE "c"', 'DELETESCRIPT "c"')
        one.ok('SETACTIVE ""')
        one.cmd('DELETESCRIPT "c"')


def test_scripts_count_in_the_quota_and_are_no_metadata(site, user):
    site.create_user(user)
    c, imap, admin = ManageSieve(site.first.sieve, user), site.raw().login(user), site.raw().login("admin")
    c.put("a", of_size(4096), activate=True)
    admin.cmd(f"SETQUOTA user/{user} (STORAGE 5)")
    expect(c, ('HAVESPACE "b" 1024', "OK"), ('HAVESPACE "b" 1025', "NO (QUOTA)"), ('HAVESPACE "a" 5120', "OK"),
           ('PUTSCRIPT "b" ' + literal(of_size(1025)), "NO (QUOTA)"), ('PUTSCRIPT "a" ' + literal(of_size(5120)), "OK"))
    assert "STORAGE 5 5" in imap.cmd("GETQUOTAROOT INBOX")[0][1]
    assert "OVERQUOTA" in imap.cmd("APPEND INBOX " + literal("A: b\r\n\r\nc"))[1]
    assert "xxx" not in str(imap.cmd("GETMETADATA (DEPTH infinity) INBOX (/private /shared)"))
    assert "NOPERM" in imap.cmd('XADDSCRIPT INBOX b "keep;"')[1]
    assert imap.cmd("RENAME INBOX Old")[1].startswith("OK") and c.names() == ['"a" ACTIVE']
    admin.cmd(f"SETQUOTA user/{user}/Old (STORAGE 9)")
    admin.cmd(f"SETQUOTA user/{user} (STORAGE 3)")
    assert "STORAGE 0 9" in admin.cmd(f"GETQUOTA user/{user}/Old")[0][0]
    assert "STORAGE 5 3" in admin.cmd(f"GETQUOTA user/{user}")[0][0]
    with smtplib.LMTP("127.0.0.1", site.first.lmtp, "test") as lmtp:
        lmtp.login("admin", PASSWORD)
        with pytest.raises(smtplib.SMTPException, match=r"\.2\.2"):
            lmtp.sendmail("a@example.com", user, "A: b\r\n\r\nc")
    c.put("a", of_size(4096))  # over the quota it may still shrink


def test_sighup_checks_script_files_and_takes_limits(site):
    def reload(awaited, **values):
        site.first.values.update(values)
        site.first.write()
        site.first.process.send_signal(signal.SIGHUP)
        wait_for(lambda: awaited in site.first.text(), awaited)
    path = os.path.join(site.dir, "after.sieve")
    with open(path, "w") as f:
        f.write("keep;\nnonsense;\n")
    site.expect_event("config.file.refused")
    reload("is not a time", sieve_vacation_min_response="1y")
    reload(f"sieve_after: {path}: line 2", sieve_vacation_min_response="1d12h", sieve_after=path)
    del site.first.values["sieve_after"]
    reload("sieve_timeout_s", sieve_extensions="fileinto", sieve_timeout_s=1)
    c = ManageSieve(site.first.sieve, "admin")
    assert "fileinto" in str(c.capabilities) and "vacation" not in str(c.capabilities)
    assert c.answer()[1] == 'BYE "timeout"'
