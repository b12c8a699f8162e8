"""What a frontend holds for a TLS client that has worked and now idles."""
import socket
import ssl

import pytest

from issuer import Authority
from mupdate import is_plain
from roost import PASSWORD, Murder, Raw

pytestmark = [pytest.mark.optimized, pytest.mark.real_time]

MESSAGE = b"Subject: large\r\n\r\n" + (b"x" * 78 + b"\r\n") * 500
CLIENTS = 50
MAX_KB = 21 if ssl.OPENSSL_VERSION_INFO < (3, 2) else 29  # a connection of OpenSSL 3.5 is 8 kB larger, whatever its keys


def test_an_idle_tls_client_keeps_no_buffers_and_no_exchange_keys(tmp_path):
    ca = Authority()
    cert, key, _ = ca.issue(str(tmp_path), "server", ["server"], addresses=["127.0.0.1"], client=False)
    context = ssl.create_default_context(cafile=ca.write(str(tmp_path / "ca.pem")))
    context.set_ecdh_curve("secp384r1")  # whose keys are large enough to show
    m = Murder().start()
    m.create_user("fred")
    frontend = m.add_frontend({"tls_server_cert": cert, "tls_server_key": key, "loops": 1})
    c = Raw(frontend.imap).login("fred")
    assert c.cmd(b"APPEND INBOX {%d+}\r\n%s" % (len(MESSAGE), MESSAGE))[1].startswith("OK")
    clients = [c]

    def private_kb_with(count):
        for _ in range(count):
            c = Raw(frontend.imap)
            clients.append(c)
            c.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            c.line()
            assert c.cmd("STARTTLS")[1].startswith("OK")
            c.f.close()
            c.s = context.wrap_socket(c.s, server_hostname="127.0.0.1")
            c.f = c.s.makefile("rb")
            for command in f"LOGIN fred {PASSWORD}", "EXAMINE INBOX", "FETCH 1 BODY[]", "NOOP":
                assert c.cmd(command)[1].startswith("OK")
        with open(f"/proc/{frontend.process.pid}/status") as f:
            return next(int(line.split()[1]) for line in f if line.startswith("RssAnon:"))
    before = private_kb_with(10)
    each = (private_kb_with(CLIENTS) - before) / CLIENTS
    assert each < MAX_KB or not is_plain()
    for c in clients:
        c.close()
    m.stop()
