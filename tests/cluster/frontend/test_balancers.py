"""The PROXY protocol and draining: behind HAProxy as docs/reference/balancers.md sets it up, and with headers of the tests' own."""
import base64
import contextlib
import os
import pathlib
import re
import socket
import ssl
import subprocess
import textwrap

import pytest

import scratch
from afternoon import HAPROXY
from certificates import certificate
from roost import PASSWORD, ROOST, ROOT, Murder, Raw, free_port, metrics_of, reload, terminate, wait_for
from tools import write_admin_config

BALANCER, CLIENT = "127.0.0.41", "127.0.0.77"
PORTS = {"143": "imap", "993": "imaps", "110": "pop3", "995": "pop3s", "24": "lmtp", "4190": "sieve", "8080": "admin",
         "80": "http", "443": "https", "8443": "api"}
GREETINGS = {"imap": "* OK", "imaps": "* OK", "pop3": "+OK", "pop3s": "+OK", "lmtp": "220 ", "sieve": '"IMPLEMENTATION"'}
V2 = b"\r\n\r\n\0\r\nQUIT\n"
LOCAL = V2 + b"\x20\0\0\0"
WITH_TLS = b"\x20\0\5\1\0\0\0\0"


def v2(address, tlvs=b""):
    family, kind = (socket.AF_INET6, b"\x21") if ":" in address else (socket.AF_INET, b"\x11")
    rest = socket.inet_pton(family, address) * 2 + b"\x12\x67\0\x8f" + tlvs
    return V2 + b"\x21" + kind + len(rest).to_bytes(2, "big") + rest


def block(start):
    """The manual's first indented block that begins so."""
    page = "".join(pathlib.Path(ROOT, "docs", name).read_text() for name in ("cluster.md", "reference/balancers.md"))
    return textwrap.dedent(re.search(rf"(?m)^    {start}.*\n(    .*\n)*", page)[0]).replace("192.0.2.41", BALANCER)


def port(d, service):
    return int(d.values[service + "_listen"].rpartition(":")[2])


@pytest.fixture(scope="module")
def m(tmp_path_factory):
    def limits():
        return {**dict(line.split(": ") for line in block("proxy_protocol_networks").splitlines()), "tls_server_cert": cert, "tls_server_key": key,
                "imaps_listen": f"127.0.0.1:{free_port()}", "pop3s_listen": f"127.0.0.1:{free_port()}", "proxy_protocol_tls": "yes",
                "privileged_networks": "2001:db8::/32 198.51.100.0/24 127.0.0.9"}
    cert, key = certificate(tmp_path_factory.mktemp("tls"), "127.0.0.1")
    m = Murder(sieve=True, limits=limits()).start()
    m.create_user("fred")
    m.tls, m.limits = ssl.create_default_context(cafile=cert), limits
    pathlib.Path(m.dir, "mail.pem").write_text(cert.read_text() + key.read_text())
    for _ in range(2):
        m.add_frontend({**limits(), "drain_timeout_s": 60}, web=True)
    yield m
    for d in m.frontends:
        if d.process:
            reload(d, drain_at_stop="no")
    m.stop()


@pytest.fixture(params=["frontend", "backend"])
def daemon(m, request):
    return m.first if request.param == "backend" else m.frontends[0]


def account_at(daemon):
    return "admin" if daemon.role == "backend" else "fred"


@pytest.fixture
def connect():
    def one(to, header=b"", source=BALANCER):
        c = stack.enter_context(contextlib.closing(Raw(to, source=source)))
        c.send(header)
        return c
    with contextlib.ExitStack() as stack:
        yield one


def secure(m, c):
    c.s = m.tls.wrap_socket(c.s, server_hostname="127.0.0.1")
    c.f = c.s.makefile("rb")
    return c


@contextlib.contextmanager
def haproxy(m, text):
    """Its ports by service."""
    def place(found):
        service = PORTS[found[2]]
        return f"127.0.0.1:{ports[service] if found[1] == '40' else port(m.frontends[int(found[1]) - 31], service)}"
    if not os.path.exists(HAPROXY):
        pytest.skip("HAProxy is not installed")
    ports = {service: free_port() for service in PORTS.values()}
    text = re.sub(r"192\.0\.2\.(\d+):(\d+)", place, text).replace("/etc/haproxy", m.dir)
    assert "192.0.2." not in text
    pathlib.Path(m.dir, "haproxy.cfg").write_text("global\n maxconn 200\n" + text)
    process = scratch.popen([HAPROXY, "-db", "-f", "haproxy.cfg"], cwd=m.dir)
    try:
        for number in re.findall(r"bind 127.0.0.1:(\d+)", text):
            wait_for(lambda: Raw(int(number)), "HAProxy listens").close()
        yield ports
    finally:
        scratch.end_process(process)


def sessions(m):
    conf = pathlib.Path(m.dir, "admin.conf")
    write_admin_config(conf, m.mupdate_port)
    return subprocess.run([ROOST, "session", "list", "-C", conf], capture_output=True, text=True, check=True).stdout


@pytest.mark.parametrize("option", ["send-proxy-v2", "send-proxy", "send-proxy-v2 proxy-v2-options crc32c"])
def test_all_services_behind_haproxy(m, connect, option):
    with haproxy(m, block("defaults").replace("send-proxy-v2", option)) as ports:
        for service, greeting in GREETINGS.items():
            c = connect(ports[service], source=CLIENT)
            assert (secure(m, c) if service.endswith("s") else c).line().startswith(greeting)
        for service, is_tls, code in ("http", False, "307"), ("https", True, "200"), ("api", False, "307"), ("api", True, "200"):
            c = connect(ports[service], source=CLIENT)
            (secure(m, c) if is_tls else c).send("GET /shared/icon.svg HTTP/1.1\r\nHost: mail.test\r\n\r\n")
            assert c.line().split()[1] == code
        c = connect(ports["imap"], source=CLIENT)
        assert "LOGINDISABLED" in c.line() and c.cmd("STARTTLS")[1].startswith("OK")
        assert secure(m, c).cmd(f"LOGIN fred {PASSWORD}")[1].startswith("OK")
        assert "%s:%d" % c.s.getsockname() in sessions(m)


def test_tls_ends_at_haproxy(m, connect):
    with haproxy(m, block("defaults").partition("listen")[0] + block("listen imaps-decrypted")) as ports:
        c = secure(m, connect(ports["imaps"], source=CLIENT))
        greeting = c.line()
        assert "AUTH=PLAIN" in greeting and "STARTTLS" not in greeting and "-PLUS" not in greeting
        assert c.cmd(f"LOGIN fred {PASSWORD}")[1].startswith("OK")


def test_all_services_of_a_backend(m, connect):
    for service, greeting in GREETINGS.items():
        c = connect(port(m.first, service), LOCAL)
        assert (secure(m, c) if service.endswith("s") else c).line().startswith(greeting)


def test_no_header_makes_a_client_local(daemon, connect):
    for header in LOCAL, b"PROXY UNKNOWN\r\n", v2("127.0.0.1"), v2("::1"), v2("198.51.100.7"):
        c = connect(daemon.lmtp, header + b"LHLO mta\r\nMAIL FROM:<>\r\n")
        assert [c.reply()[0] for _ in range(3)] == [220, 250, 430]
        assert connect(daemon.imap, header).cmd(f"LOGIN {account_at(daemon)} {PASSWORD}")[1].startswith("NO")


def test_received_names_the_client(m, daemon, connect):
    address = f"2001:db8::{len(daemon.role)}"
    c = connect(daemon.lmtp, v2(address, WITH_TLS))
    c.send(b"LHLO mta\r\nAUTH PLAIN %s\r\n" % base64.b64encode(b"\0admin\0" + PASSWORD.encode()))
    c.send("MAIL FROM:<> XROOST-CLIENT=203.0.113.9\r\nRCPT TO:<fred>\r\nDATA\r\nSubject: x\r\n\r\n.\r\n")
    assert [c.reply()[0] for _ in range(7)] == [220, 250, 235, 250, 250, 354, 250]
    with m.imap("fred", mailbox="INBOX") as imap:
        received = imap.fetch("*", "BODY[HEADER.FIELDS (Received)]")[1][0][1].decode()
    assert f"[IPv6:{address}])" in received and "203.0.113.9" not in received


def test_failed_logins_count_for_the_client(daemon, connect):
    def slowed():
        return int(re.search(r"(?m)^roost_login_slowed_addresses (\d+)", metrics_of(daemon))[1])
    before = slowed()
    for address in "198.51.100.1", "198.51.100.2", "::ffff:198.51.100.2", "127.0.0.9":
        assert connect(daemon.imap, v2(address, WITH_TLS)).cmd(f"LOGIN {account_at(daemon)} wrong")[1].startswith("NO")
    assert slowed() == before + 3
    wait_for(lambda: "address=198.51.100.1 " in daemon.all_logs(), "the log names the client")


def test_a_header_comes_in_pieces_and_ends_with_the_tls_hello(m, daemon, connect):
    header, hello = v2("198.51.100.7", b"\4\x0f\xe1" + bytes(4065)), ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        m.tls.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="127.0.0.1").do_handshake()
    c = connect(port(daemon, "imaps"))
    c.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for piece in header[:5], header[5:15], header[15:30], header[30:] + hello.read():
        c.send(piece)
        assert all(connect(daemon.imap, LOCAL).line() for _ in range(2))  # the loops have had a turn
    assert c.read(2) == b"\x16\3"


def test_bad_headers_are_logged_and_get_no_answer(daemon, connect):
    for header, why in [(b"a NOOP\r\n", "no PROXY header"), (b"PROXY " + b"x" * 200, "107 bytes"), (V2 + b"\x21\x11\xff\xff", "4096 bytes"),
                        (b"PROXY TCP4 a b 1 2\r\n", "addresses"), (V2, "ended within")]:
        c = connect(daemon.imap, header)
        if header == V2:
            c.s.shutdown(socket.SHUT_WR)
        assert c.read(1) == b""
        wait_for(lambda: re.search(f"net.proxy.refused .*{BALANCER}.*imap_listen.*{why}", daemon.text()), why)


def test_only_what_is_configured_counts(m, connect):
    d = m.add_frontend({**m.limits(), "proxy_protocol_services": "imap", "proxy_protocol_tls": "no", "proxy_protocol_timeout_ms": 1000, "drain_at_stop": "no"})
    silent, header = connect(port(d, "imaps")), b"PROXY UNKNOWN\r\n"
    late = [connect(d.imap), connect(d.imap, header[:-1])]
    assert "LOGINDISABLED" in connect(d.imap, v2("198.51.100.7", WITH_TLS)).line()
    assert connect(d.imap, header, source=CLIENT).until("PROXY")[1].startswith("BAD")
    c = connect(d.lmtp, header)
    assert [c.reply()[0] for _ in range(2)] == [220, 500]
    assert [c.read(1) for c in late] == [b"", b""]
    assert d.stop(timeout=15) == 0 and silent.read(1) == b"", "a handshake does not hold up the stop"
    assert d.text().count("no PROXY header in time") == 2


def test_a_frontend_stops_and_haproxy_loses_no_connection(m, connect):
    """Without HAProxy's second tries, which would hide a gap."""
    def knock():
        for _ in range(2):
            with contextlib.closing(Raw(ports["imap"])) as c:
                assert c.line().startswith("* OK")
        return "role.drain.begun" in old.text()
    old = m.frontends[1]
    with haproxy(m, block("defaults").replace("option redispatch 1", "retries 0")) as ports:
        held = [secure(m, connect(ports["imaps"], source=CLIENT)).login("fred") for _ in range(4)]
        terminate(old)
        wait_for(knock, "it has closed its ports")
        knock()
        assert old.process.poll() is None
        for c in held:
            assert c.cmd("SELECT INBOX")[1].startswith("OK")
            c.close()
        assert old.process.wait(30) == 0
    old.start()
    wait_for(old.has_started, "it is back")
