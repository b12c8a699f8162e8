"""SIGHUP: each role takes in what needs no restart, says what does, and keeps what it has where a file or a certificate is wrong."""
import os
import re
import ssl
import subprocess

import pytest

from issuer import Authority
from login import Client
from roost import OPEN_BACKENDS, PASSWORD, ROOST, Daemon, Murder, free_port, http, reload, wait_for, without_own_labels

pytestmark = pytest.mark.threads

ROLES = ["mupdate", "follower", "backend", "frontend"]
PORT = {"mupdate": "mupdate", "follower": "mupdate", "backend": "backend-imap", "frontend": "frontend-imap"}


def certificate(path, days, name="roost"):
    """PATH.pem and PATH.key, valid for DAYS from now; with DAYS below 0 it has expired."""
    Authority().issue(*os.path.split(path), [name], days=days, client=False)


def start_cluster():
    m = Murder(users=["fred", "bob"], rules=OPEN_BACKENDS)  # fred becomes an administrator at each role
    certificate(m.dir + "/first", 30)
    tls = {"tls_server_cert": m.dir + "/first.pem", "tls_server_key": m.dir + "/first.key"}
    for d in m.mupdate, m.first:
        d.values.update(tls)
    m.start()
    m.add_frontend(tls)
    port = free_port()
    follower = Daemon(m.dir, "mupdate", "follower", {
        **m.mupdate.values, "configdirectory": m.dir + "/follower", "mupdate_listen": f"127.0.0.1:{port}", "mupdate_server": "127.0.0.1",
        "mupdate_port": m.mupdate_port, "mupdate_authname": "frontend", "mupdate_password": PASSWORD})
    os.mkdir(m.dir + "/follower")
    m.ports = {"mupdate": m.mupdate_port, "follower": port, "backend": m.first.imap, "frontend": m.frontends[0].imap}
    m.daemons = {"mupdate": m.mupdate, "follower": follower, "backend": m.first, "frontend": m.frontends[0]}
    for role in "mupdate", "follower":
        m.daemons[role].values["admin_listen"] = f"127.0.0.1:{free_port()}"
    m.mupdate.stop()
    m.mupdate.start()
    follower.start()
    m.frontends.append(follower)
    wait_for(lambda: http(follower.values["admin_listen"], "/readyz")[0] == 200, "the follower serves")
    for event in "config.file.refused", "backend.tls.unreadable", "frontend.tls.unreadable", "directory.tls.unreadable":
        m.expect_event(event)
    return m


@pytest.fixture(params=ROLES)
def role(request, murder):
    daemon = murder.daemons[request.param]
    before = dict(daemon.values)
    yield request.param
    daemon.values.clear()
    reload(daemon, **before)


def is_admin(murder, role, user):
    """Whether USER may do there what only administrators may: act as bob, or at a mupdate server log in at all."""
    c = Client(murder, PORT[role], port=murder.ports[role])
    result = c.auth("PLAIN", f"{'' if PORT[role] == 'mupdate' else 'bob'}\0{user}\0secret1234".encode())[0]
    c.close()
    return result == "ok"


def test_each_role_takes_in_new_values(murder, role):
    daemon = murder.daemons[role]
    admins = daemon.values["admins"]
    assert not is_admin(murder, role, "fred")
    text = reload(daemon, admins=admins + " fred", login_max_failures=2, log_level="info")
    assert re.search(r' info config\.file\.taken .*changed="admins log_level login_max_failures"', text)
    for level, is_told in ("info", False), ("debug", True):
        text = reload(daemon, log_level=level)
        before = len(daemon.text())
        assert is_admin(murder, role, "fred")
        if is_told:
            wait_for(lambda b=before: " debug " in daemon.text()[b:], "the login is logged")
        else:
            assert " debug " not in daemon.text()[before:]
    reload(daemon, admins=admins)
    assert not is_admin(murder, role, "fred")
    c = Client(murder, PORT[role], port=murder.ports[role])
    assert c.login("bob", "wrong") == c.login("bob", "false") == "no"
    assert "too many failed logins" in c.line()
    c.close()


def test_what_needs_a_restart_is_named_and_left(murder, role):
    daemon = murder.daemons[role]
    text = reload(daemon, index_map_size="32M", admin_listen="127.0.0.1:1", maxmessagesize="2M")
    assert re.search(r' warning config\.file\.needs_restart .*keys="(index_map_size admin_listen|admin_listen index_map_size)"', text), text
    assert " changed=maxmessagesize" in text


def test_a_file_with_an_error_changes_nothing(murder, role):
    daemon = murder.daemons[role]
    admins = daemon.values["admins"]
    for wrong in {"lease_ms": "soon"}, {"no_such_key": "1"}, {"tls_server_key": None}, {"login_trusted_networks": "everywhere"}:
        before = dict(daemon.values)
        text = reload(daemon, admins=admins + " fred", **wrong)
        assert re.search(r" error config\.file\.refused .*why=.*" + next(iter(wrong)).replace("tls_server_key", "tls_server_"), text), text
        assert not is_admin(murder, role, "fred")
        daemon.values.clear()
        daemon.values.update(before)


def shown(murder, role):
    """The name in the certificate that clients are shown."""
    c = Client(murder, PORT[role], port=murder.ports[role])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    c.raw.send("t STARTTLS\r\n")
    assert c.line().startswith("t OK")
    s = context.wrap_socket(c.raw.s)
    der = s.getpeercert(True)
    s.close()
    return subprocess.run(["openssl", "x509", "-inform", "der", "-noout", "-subject"], input=der, capture_output=True, check=True).stdout.decode()


def test_a_certificate_that_is_of_no_use_is_refused(murder, role):
    daemon = murder.daemons[role]
    for name, days in ("other", 5), ("expired", -1):
        certificate(f"{murder.dir}/{name}", days, name)
    text = reload(daemon, tls_server_cert=murder.dir + "/other.pem", tls_server_key=murder.dir + "/other.key")
    assert " warning tls.certificate.expires_soon " in text and "error" not in text, text
    check = subprocess.run([ROOST, "config", "check", daemon.own_config()], capture_output=True, text=True, timeout=60, check=False)
    assert " warning tls.certificate.expires_soon " in check.stderr, check
    assert "other" in shown(murder, role)
    metrics = without_own_labels(http(daemon.values["admin_listen"], "/metrics")[1])
    assert re.search(r"^roost_tls_certificate_expires_seconds \d{10}$", metrics, re.M)
    for cert, key, reason in ("expired", "expired", "has expired"), ("first", "other", "other.key"), ("missing", "first", "missing.pem"):
        text = reload(daemon, tls_server_cert=f"{murder.dir}/{cert}.pem", tls_server_key=f"{murder.dir}/{key}.key")
        assert re.search(rf" error \w+\.tls\.unreadable .*{reason}", text), text
        assert "other" in shown(murder, role), "the old one stays"
