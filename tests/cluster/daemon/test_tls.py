"""A pair, a directory and a frontend on an address that is not loopback: nothing goes in the clear, and all of it works."""
import base64
import imaplib
import poplib
import re
import signal
import socket

import pytest

from certificates import certificate, place  # noqa: F401
from local import Lmtp
from pop3 import Pop3
from roost import PASSWORD, wait_for

pytestmark = pytest.mark.real_time


def login(front, address, context, user):
    c = imaplib.IMAP4(address, int(front.values["imap_listen"].rsplit(":", 1)[1]), timeout=20)
    c.starttls(context)
    c.login(user, PASSWORD)
    return c


def serve(front, address, context):
    """Wait until fred has his INBOX."""
    def make():
        c = login(front, address, context, "admin")
        typ, data = c.create("user/fred")
        c.logout()
        return typ == "OK" or b"ALREADYEXISTS" in data[0]
    wait_for(make, "the murder serves under TLS", 20)


@pytest.mark.older_layout
@pytest.mark.parametrize("place", ["frontend", "others"], indirect=True)
def test_versions_speak_tls_with_each_other(place):
    _, front, address, context = place
    serve(front, address, context)
    c = login(front, address, context, "fred")
    assert c.append("INBOX", None, None, b"Subject: x\r\n\r\ny\r\n")[0] == "OK"
    c.logout()
    p = poplib.POP3_SSL(address, int(front.values["pop3s_listen"].rsplit(":", 1)[1]), context=context, timeout=20)
    p.user("fred")
    p.pass_(PASSWORD)
    assert p.stat()[0] == 1
    p.quit()


@pytest.mark.sanitized
def test_everything_under_tls(place):
    m, front, address, context = place
    serve(front, address, context)
    c = login(front, address, context, "fred")
    big = b"Subject: x\r\n\r\n" + b"y" * 78 * 10000
    assert c.append("INBOX", None, None, big)[0] == "OK"
    c.select("INBOX")
    assert c.fetch("1", "(BODY.PEEK[])")[1][0][1] == big
    c.logout()
    c = imaplib.IMAP4_SSL(address, int(front.values["imaps_listen"].rsplit(":", 1)[1]), ssl_context=context)
    c.login("fred", PASSWORD)
    c.logout()
    # An MTA on another machine proves who it is.
    lmtp = Lmtp(front.values["lmtp_listen"])
    assert lmtp.deliver("s@example.org", ["fred"], b"Subject: y\r\n\r\nz\r\n")[0][0] == 430
    lmtp.say("STARTTLS")
    lmtp.expect(2)
    lmtp.s = context.wrap_socket(lmtp.s, server_hostname=address)
    lmtp.f = lmtp.s.makefile("rb")
    lmtp.say("LHLO test.example")
    lmtp.expect(2)
    lmtp.say("AUTH PLAIN " + base64.b64encode(b"\0frontend\0" + PASSWORD.encode()).decode())
    lmtp.expect(2)
    assert lmtp.deliver("s@example.org", ["fred"], b"Subject: y\r\n\r\nz\r\n")[0][0] == 250
    lmtp.close()
    # POP3: STLS at the frontend, and between it and the backend, whose passwords go by SCRAM or under TLS only.
    port = int(front.values["pop3_listen"].rsplit(":", 1)[1])
    p = Pop3(port, host=address)
    assert set(p.many("CAPA").decode().splitlines()) >= {"STLS", "SASL SCRAM-SHA-256"}
    for text in ("USER fred", "AUTH PLAIN " + p.plain("fred"), "AUTH LOGIN"):
        p.err(text)
    p.ok("STLS")
    p.tls(context, address)
    p.ok("USER fred")
    assert p.ok("PASS " + PASSWORD).startswith("2 messages")
    assert p.many("RETR 1") == big + b"\r\n"
    p.ok("DELE 1")
    p.ok("QUIT")
    p = poplib.POP3_SSL(address, int(front.values["pop3s_listen"].rsplit(":", 1)[1]), context=context, timeout=20)
    p.user("fred")
    p.pass_(PASSWORD)
    assert p.stat()[0] == 1
    p.quit()
    # Both members: the stream between them is TLS, too.
    wait_for(lambda: "driver.sync.connected" in m.members["backenda1"].text(), "the pair is connected")


def test_passwords_in_the_clear_are_refused(place):
    m, front, address, context = place
    for ports in ([front.values["imap_listen"]], [d.values["imap_listen"] for d in m.members.values()]):
        def refused(ports=ports):
            c = None
            for port in ports:  # whichever is master
                try:
                    c = imaplib.IMAP4(address, int(port.rsplit(":", 1)[1]), timeout=20)
                except imaplib.IMAP4.error:
                    pass
            if c is None:
                return False
            assert "LOGINDISABLED" in c.capabilities and "AUTH=PLAIN" not in c.capabilities and "STARTTLS" in c.capabilities, c.capabilities
            try:
                c.login("fred", PASSWORD)
            except imaplib.IMAP4.error as e:
                assert "PRIVACYREQUIRED" in str(e), e
                return True
            raise AssertionError("a password in the clear was taken")
        wait_for(refused, "it answers", 20)
    s = socket.create_connection((address, m.mupdate_port), timeout=10).makefile("rwb")
    banner = b""
    while b"* OK" not in banner:
        banner += s.readline()
    assert b'"PLAIN"' not in banner and b"STARTTLS" in banner, banner


def test_a_backend_that_is_not_trusted_is_told_in_the_log(place, tmp_path):
    _, front, address, context = place
    serve(front, address, context)
    (tmp_path / "other").mkdir()
    front.values["tls_client_ca_file"], _ = certificate(tmp_path / "other", address)
    front.write()
    front.process.send_signal(signal.SIGHUP)
    wait_for(lambda: "frontend.role.reloaded" in front.text(), "the authorities are read again")
    c = login(front, address, context, "fred")
    c.send(b"a SELECT INBOX\r\n")
    wait_for(lambda: re.search(rf" warning peer\.link\.failed .*peer={address}:\d+ why=.*certificate", front.text()), "the reason is logged")
    c.shutdown()


def test_the_name_that_a_certificate_lacks_is_told(place, tmp_path):
    m, front, address, context = place
    serve(front, address, context)
    (tmp_path / "other").mkdir()
    cert, key = certificate(tmp_path / "other", address, "DNS:backend.example.org")
    front.values["tls_client_ca_file"] = cert
    for d in [*m.members.values(), front]:
        if d is not front:
            d.values.update(tls_server_cert=cert, tls_server_key=key)
        d.write()
        d.process.send_signal(signal.SIGHUP)
        wait_for(lambda: ".role.reloaded" in d.text(), "the certificates are read again")
    c = login(front, address, context, "fred")
    c.send(b"a SELECT INBOX\r\n")
    wait_for(lambda: re.search(rf" peer\.link\.failed .*its subjectAltName does not have IP:{address}\b", front.text()), "the log says what is missing")
    c.shutdown()
