"""`roost sieve audit` protects the master's password, and never reports a user as fine whom it has not checked."""
import base64
import re
import socket
import subprocess
import threading

import pytest

from issuer import Authority
from managesieve import install
from roost import PASSWORD, ROOST, Murder, free_port


@pytest.fixture(name="site", scope="module")
def start(tmp_path_factory):
    directory, ca = tmp_path_factory.mktemp("audit"), Authority()
    cert, key, _ = ca.issue(str(directory), "server", ["server"], addresses=["127.0.0.1"], client=False)
    ca.write(directory / "ca")
    Authority("another").write(directory / "other-ca")
    (directory / "password").write_text(PASSWORD)
    (directory / "wrong").write_text("not-the-password\n")
    m = Murder(sieve=True, limits={"tls_server_cert": cert, "tls_server_key": key}, site=False).start()
    m.create_user("fred")
    install(m.first.sieve, "fred", "keep;\n" * 200)

    def audit(*words, at=f"127.0.0.1:{m.first.sieve}", password="password", ca_file="ca"):
        tls = ["--ca-file", ca_file] if ca_file else ["--no-tls"]
        done = subprocess.run([ROOST, "sieve", "audit", at, *words, "--master", "admin", "--password-file", password, *tls],
                              cwd=directory, capture_output=True, text=True, timeout=60, check=False)
        return done.returncode, done.stdout + done.stderr

    audit.directory, audit.port = directory, m.first.sieve
    yield audit
    m.stop()


def test_the_certificate_is_verified(site):
    assert site("fred") == (0, "users: 1 with a script that will run, 0 with one that will not, 0 without, 0 not checked\n")
    for status, text in site("fred", ca_file="other-ca"), site("fred", at=f"localhost:{site.port}"):
        assert status == 1 and "TLS with" in text and "1 not checked" in text


def test_a_script_over_the_size_limit_is_reported(site):
    (site.directory / "small.conf").write_text("sieve_maxscriptsize: 1K\n")
    status, text = site("fred", "-C", "small.conf")
    assert status == 1 and 'fred: script "main": it has 1200 bytes' in text


def test_users_that_cannot_be_checked_fail_the_audit(site):
    status, text = site("nobody", "fred")
    assert status == 1 and "nobody: not checked" in text and "1 with a script that will run" in text
    status, text = site(*["fred"] * 5, password="wrong")
    assert status == 1 and text.count("fred: not checked") == 3 and "5 not checked" in text and "not-the-password" not in text
    status, text = site("fred", at=f"127.0.0.1:{free_port()}")
    assert status == 1 and "cannot connect" in text


@pytest.mark.parametrize("line", ["fred fred hush", "fred,fred,hush"])
def test_a_list_with_passwords_is_refused_without_printing_them(site, line):
    (site.directory / "list").write_text(f"bob\n{line}\n")
    status, text = site("--users", "list")
    assert status == 1 and "list: line 2:" in text and "hush" not in text


SECRET = base64.b64encode(f"fred\0admin\0{PASSWORD}".encode()).decode()
INCLUDING = 'OK\r\n"main" ACTIVE\r\n"part"\r\nOK\r\n{44}\r\nrequire "include"; include :optional "part";\r\nOK\r\n'


@pytest.mark.parametrize("answers, cause", [
    ("OK\r\nmain ACTIVE\r\nOK\r\n", "malformed"), ('OK\r\n"main" ACTIVE DEFAULT\r\nOK\r\n', "malformed"),
    (INCLUDING + "OK\r\n", "did not send the script"), (f'NO "What is {SECRET}?"\r\n', "refuses the login")])
def test_answers_that_cannot_be_read_fail_the_audit(site, answers, cause):
    def serve():
        with listener.accept()[0] as c:
            c.sendall(f"OK\r\n{answers}".encode())
            while c.recv(4096):
                pass

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        status, text = site("fred", at=f"127.0.0.1:{listener.getsockname()[1]}", ca_file=None)
    assert status == 1 and re.search(f"fred: not checked: .*{cause}", text) and SECRET not in text
