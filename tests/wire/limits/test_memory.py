"""Memory stays bounded: clients that do not read, large answers, announced literals, and users' shares of the budget."""
import base64
import quopri
import random
import re
import socket
import ssl
import threading
import zlib

import pytest

import damage
from imap_commands import ok
from imap_urls import generate, rump, urlfetch
from issuer import Authority
from managesieve import ManageSieve
from partitioned import metric
from roost import PASSWORD, Murder, Raw, plain_response, wait_for

KB, MB = 1 << 10, 1 << 20
# A user's share is smaller than the largest message. With one loop, a NOOP shows that the other connections have had their turn.
LIMITS = {"max_inflight": "12M", "maxmessagesize": "4M", "log_level": "info", "loops": 1}
USER_LIMIT, TOTAL_LIMIT = "(limit: max_inflight_user_percent)", "(limit: max_inflight)"
OUTPUT_MAX = 1400 * KB  # of one connection: the high-water mark and one piece, and the input that waits behind them


def message(size, seed=0):
    return b"Subject: large\r\n\r\n" + base64.encodebytes(random.Random(seed).randbytes(size)).replace(b"\n", b"\r\n")[:size - 21] + b"x\r\n"


LARGE = message(3 * MB)


def append(c, box, text):
    return c.cmd(b"APPEND %s {%d+}\r\n%s" % (box.encode(), len(text), text))[1]


@pytest.fixture(scope="module")
def cluster():
    """The mailbox "far" is on the second server, which keeps nothing that is expunged."""
    m = Murder(users=["fred", "bob"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=LIMITS, sieve=True)
    m.members["backendb1"].values.update(expunge_delay=0)
    m.start()
    certificate, key, _ = Authority().issue(m.dir, "frontend", ["localhost"], client=False)
    m.add_frontend({**LIMITS, "tls_server_cert": certificate, "tls_server_key": key})
    admin = m.raw(m.frontends[0].imap).login("admin")
    for command in "CREATE user/fred backenda", "CREATE user/bob backenda", "CREATE user/fred/far backendb":
        ok(admin.cmd(command))
    fred = m.raw(m.frontends[0].imap).login("fred")
    for box in "INBOX", "far":
        assert append(fred, box, LARGE).startswith("OK")
    admin.close()
    fred.close()
    yield m
    m.stop()


class Subject:
    """The daemon under test, and the connections that a test makes to it."""

    def __init__(self, daemon):
        self.daemon, self.clients = daemon, []
        self.is_frontend = daemon.role == "frontend"
        self.prefix = "roost_frontend_" if self.is_frontend else "roost_"

    def connect(self, protocol="imap"):
        """A connection of which the system buffers little, so that unread answers stay in the daemon."""
        c = Raw.__new__(Raw)
        c.s, c.port, c.tags = socket.socket(), getattr(self.daemon, protocol), 0
        c.s.settimeout(60)
        c.s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 * KB)
        c.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        c.s.connect(("127.0.0.1", c.port))
        c.f = c.s.makefile("rb")
        self.clients.append(c)
        return c

    def imap(self, user="fred", box=None):
        c = self.connect().login(user)
        if box:
            ok(c.cmd(f"SELECT {box}"))
        return c

    def pop3(self):
        """Logged in as Fred; at a backend, as a frontend does that."""
        c = self.connect("pop3")
        c.send(f"AUTH PLAIN {plain_response('fred', 'fred' if self.is_frontend else 'frontend')}\r\n")
        assert c.line().startswith("+OK") and c.line().startswith("+OK")
        return c

    def lmtp(self, user="bob"):
        """In the body of a message."""
        c = self.connect("lmtp")
        c.send(f"LHLO test\r\nMAIL FROM:<a@example.org>\r\nRCPT TO:<{user}>\r\nDATA\r\n")
        assert [c.reply()[0] for _ in range(5)] == [220, 250, 250, 250, 354]
        return c

    def messages(self):
        return metric(self.daemon, self.prefix + "inflight_octets", "default")

    def buffers(self):
        return metric(self.daemon, self.prefix + "buffered_bytes", "default")

    def await_full(self, least=64 * KB):
        """The bytes in the buffers once they have stopped growing."""
        other, seen = self.imap("bob"), [0]

        def is_steady():
            for _ in range(5):
                ok(other.cmd("NOOP"))
            seen.append(self.buffers())
            return seen[-1] == seen[-2] >= least
        wait_for(is_steady, "the output waits")
        return seen[-1]

    def close(self):
        for c in self.clients:
            c.close()
        wait_for(lambda: self.messages() == self.buffers() == 0, "the budget is free again")


@pytest.fixture(params=["backend", "frontend"])
def subject(request, cluster):
    s = Subject(cluster.first if request.param == "backend" else cluster.frontends[0])
    yield s
    s.close()


frontend_only = pytest.mark.parametrize("subject", ["frontend"], indirect=True)
backend_only = pytest.mark.parametrize("subject", ["backend"], indirect=True)


def literals(c, tag):
    """The literals of the answer to TAG, and its tagged line."""
    found = []
    while not (line := c.line()).startswith(tag + " "):
        assert line or c.f.peek(1), "the connection has ended"
        if announced := re.search(r"\{(\d+)\}$", line):
            found.append(c.read(int(announced[1])))
    return found, line[len(tag) + 1:]


def fetch(c, items, number="*"):
    c.send(f"f FETCH {number} ({items})\r\n")
    return literals(c, "f")


# Clients that do not read.

@pytest.mark.parametrize("protocol,command,count,answer,leave", [
    ("imap", b"a CAPABILITY\r\n", 12000, b"\na OK", b"b LOGOUT\r\n"),
    ("pop3", b"CAPA\r\n", 20000, b"\n.\r", b"QUIT\r\n"),
    ("lmtp", b"LHLO test\r\n", 16000, b"\n250-PIPELINING", b"QUIT\r\n"),
    ("sieve", b'NOOP "' + b"t" * 1000 + b'"\r\n', 3000, b"\nOK (TAG", b"LOGOUT\r\n"),
], ids=["imap", "pop3", "lmtp", "sieve"])
def test_commands_wait_until_their_answers_are_read(subject, protocol, command, count, answer, leave):
    c = subject.connect(protocol)
    sender = threading.Thread(target=c.send, args=(command * count + leave,))
    sender.start()
    assert subject.await_full() < 600 * KB
    assert c.f.read().count(answer) == count
    sender.join()


@frontend_only
def test_commands_wait_under_tls_and_compression(subject):
    c = subject.connect()
    c.line()
    ok(c.cmd("STARTTLS"))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    c.f.close()
    c.s = context.wrap_socket(c.s)
    c.f = c.s.makefile("rb")
    for command in f"LOGIN fred {PASSWORD}", "EXAMINE INBOX", "COMPRESS DEFLATE":
        ok(c.cmd(command))
    packer = zlib.compressobj(wbits=-15)
    c.send(packer.compress(b"a FETCH 1 BODY.PEEK[]<0.40000>\r\n" * 80 + b"b LOGOUT\r\n") + packer.flush(zlib.Z_SYNC_FLUSH))
    assert subject.await_full() < OUTPUT_MAX
    assert zlib.decompressobj(wbits=-15).decompress(c.f.read()).count(LARGE[:40000]) == 80


def test_a_long_response_waits_in_pieces(subject):
    c = subject.imap(box="INBOX")
    c.send("f FETCH 1 (BODY.PEEK[]<7.9000000> RFC822.SIZE BINARY.PEEK[]<1000.200000> RFC822.HEADER BODY.PEEK[TEXT]<5.700000>)\r\n")
    assert subject.await_full() < OUTPUT_MAX
    assert literals(c, "f") == ([LARGE[7:], LARGE[1000:201000], LARGE[:18], LARGE[23:700023]], "OK done")


def test_a_pop3_message_waits_in_pieces(subject):
    c = subject.pop3()
    c.send("RETR 1\r\nQUIT\r\n")
    assert subject.await_full() < OUTPUT_MAX
    assert c.f.read().endswith(LARGE + b".\r\n+OK bye\r\n")


@frontend_only
@pytest.mark.parametrize("is_server_lost", [False, True])
def test_urls_of_two_servers_wait_in_pieces(cluster, subject, is_server_lost):
    c = subject.imap()
    urls = generate(c, rump(what="/far/;UID=1"), rump(what="/INBOX/;UID=1/;PARTIAL=9.100000"))
    c.send("u URLFETCH " + " ".join(f'"{url}"' for url in urls) + "\r\n")
    assert subject.await_full() + subject.messages() < OUTPUT_MAX
    if is_server_lost:
        cluster.members["backendb1"].kill()
        cluster.members["backendb1"].start()
    assert literals(c, "u") == ([LARGE, LARGE[9:100009]], "OK done")


def test_buffers_shrink_when_the_share_is_used_up(subject):
    readers = [subject.imap(box="INBOX") for _ in range(30)]
    for c in readers:
        c.send("f FETCH 1 BODY.PEEK[]<0.1100000>\r\n")
        assert c.line().startswith("* 1 FETCH")
    assert subject.await_full(MB) < 3 * MB + OUTPUT_MAX + len(readers) * 100 * KB
    assert append(subject.imap("bob"), "INBOX", message(200 * KB)).startswith("OK")
    assert readers[-1].read(1100000) == LARGE[:1100000]


# Sections that are decoded or filtered in pieces.

def test_sections_are_the_same_across_pieces(cluster):
    data = random.Random(1).randbytes(400 * KB)
    words = " ".join(random.Random(2).choices(["Grüße", "a=b", "tab\t", "wort"], k=30000)).encode() + b"."
    long_line = words.replace(b"=", b"=3D").replace("ü".encode(), b"=C3=BC")
    folded = b"X-Folded: start\r\n" + b" continued line\r\n" * 20000
    short = [b"X-%s: %d\r\n" % (b"Odd" if i % 2 else b"Even", i) for i in range(12000)]
    content_type = b"Content-Type: multipart/mixed; boundary=cut\r\n"
    parts = [(b"base64", base64.encodebytes(data).replace(b"\n", b"\r\n")),
             (b"quoted-printable", quopri.encodestring(words).replace(b"\n", b" \r\n")),
             (b"quoted-printable", long_line + b"  \r\nend")]
    text = (content_type + b"".join(short) + folded + b"X-Odd: last\r\n\r\n" +
            b"".join(b"--cut\r\nContent-Transfer-Encoding: %s\r\n\r\n%s\r\n" % part for part in parts) + b"--cut--\r\n")
    odd = b"".join(short[1::2]) + b"X-Odd: last\r\n\r\n"
    c = cluster.raw(cluster.frontends[0].imap).login("fred")
    uid = re.search(r"APPENDUID \d+ (\d+)", append(c, "far", text))[1]
    ok(c.cmd("SELECT far"))
    expected = {"BINARY.PEEK[1]": data, "BINARY.PEEK[1]<98000.150000>": data[98000:248000], "BINARY.PEEK[2]": words,
                "BINARY.PEEK[3]": words + b"\r\nend", "BINARY.PEEK[3]<100001.10>": words[100001:100011],
                "BODY.PEEK[HEADER.FIELDS (X-Odd)]": odd, "BODY.PEEK[HEADER.FIELDS (X-Odd)]<70000.9000>": odd[70000:79000],
                "BODY.PEEK[HEADER.FIELDS.NOT (X-Odd X-Even)]": content_type + folded + b"\r\n"}
    for item, value in expected.items():
        assert fetch(c, item) == ([value], "OK done"), item
    assert fetch(c, " ".join(expected)) == (list(expected.values()), "OK done")
    assert f"BINARY.SIZE[1] {len(data)} BINARY.SIZE[2] {len(words)})" in ok(c.cmd("FETCH * (BINARY.SIZE[1] BINARY.SIZE[2])"))[0]
    assert urlfetch(c, *generate(c, rump(what=f"/far/;UID={uid}/;SECTION=HEADER.FIELDS%20(X-Odd)"))) == [odd]
    c.close()


@backend_only
def test_a_long_response_with_lasting_damage_is_cut_once_and_then_left_out(cluster, subject):
    for event in "imap.command.failed", "driver.entry.damaged", "driver.entry.not_mended":
        cluster.expect_event(event)
    c = subject.imap()
    ok(c.cmd("CREATE damaged"))
    for text in message(1500 * KB, 3) + b"the spoiled end\r\n", b"Subject: intact\r\n\r\n":
        assert append(c, "damaged", text).startswith("OK")
    damage.spoil(cluster.first, b"the spoiled end")
    ok(c.cmd("SELECT damaged"))
    c.send("f FETCH 1 BODY.PEEK[]\r\n")
    size, received = int(re.search(r"\{(\d+)\}$", c.line())[1]), c.f.read()
    assert len(received) < size and message(1500 * KB, 3).startswith(received)
    c = subject.imap(box="damaged")
    for items, intact in ("BODY.PEEK[]", 1), ("BODY.PEEK[]<0.1200000> BODY.PEEK[HEADER] BINARY.PEEK[]", 3):
        found, done = fetch(c, items, "1:2")
        assert found == [b"Subject: intact\r\n\r\n"] * intact and done.startswith("NO [SERVERBUG]")
    assert urlfetch(c, *generate(c, rump(what="/damaged/;UID=1"))) == [None]


def test_nothing_else_is_written_into_a_literal_whose_message_is_gone(cluster):
    subject = Subject(cluster.members["backendb1"])
    other, text = subject.imap(box="far"), message(2 * MB, 4)
    assert append(other, "far", text).startswith("OK")
    c = subject.imap(box="far")
    c.send("f FETCH * BODY.PEEK[]\r\n")
    assert c.line().endswith(f"{{{len(text)}}}")
    ok(other.cmd("STORE * +FLAGS (\\Deleted)"))
    ok(other.cmd("EXPUNGE"))
    assert c.read(len(text)) == text and c.line() == ")"
    assert c.until("f")[1].startswith("OK")
    subject.close()


def test_notify_leaves_out_what_is_too_large(subject):
    c, other = subject.imap("bob", "INBOX"), subject.imap("bob")
    ok(c.cmd("NOTIFY SET (SELECTED (MessageNew (UID BODY.PEEK[] BODY.PEEK[HEADER]) MessageExpunge))"))
    assert append(other, "INBOX", message(1100 * KB)).startswith("OK")
    while "FETCH" not in (line := c.line()):
        assert line
    assert re.fullmatch(r"\* \d+ FETCH \(UID \d+ BODY\[HEADER\] \{18\}", line)


# The budget.

def test_announcements_take_nothing(subject):
    for _ in range(8):
        c = subject.imap()
        c.send(f"a APPEND INBOX {{{4 * MB}}}\r\n")
        assert c.line().startswith("+")
    subject.connect("lmtp").send(f"LHLO test\r\nMAIL FROM:<a@example.org> SIZE={4 * MB}\r\nRCPT TO:<bob>\r\nDATA\r\n")
    sieve = ManageSieve(subject.daemon.sieve, "fred")
    subject.clients.append(sieve)
    sieve.send('PUTSCRIPT "large" {1000000+}\r\n')
    assert append(subject.imap(), "INBOX", message(100 * KB)).startswith("OK")
    wait_for(lambda: subject.messages() < 4 * KB, "only the message that has arrived was counted")


def hold(subject, c, size):
    """Send SIZE bytes of a message that stays incomplete."""
    before = subject.messages()
    c.send(b"a APPEND INBOX {%d+}\r\n" % (size + 1) + b"x" * size)
    wait_for(lambda: subject.messages() >= before + size, "the bytes are counted")


def test_a_user_at_the_limit_is_refused_and_others_are_not(subject):
    holder, c = subject.imap(), subject.imap()
    hold(subject, holder, 4 * MB - 1)
    refusal = append(c, "INBOX", b"x\r\nb DELETE INBOX\r\n" * 20000)
    assert refusal.startswith("NO [LIMIT]") and refusal.endswith(USER_LIMIT)
    source = "far" if subject.is_frontend else "INBOX"
    assert c.cmd(f'APPEND INBOX CATENATE (URL "/{source}/;UID=1")')[1].endswith(USER_LIMIT)
    sieve = ManageSieve(subject.daemon.sieve, "fred")
    subject.clients.append(sieve)
    assert USER_LIMIT in sieve.cmd('CHECKSCRIPT {300000+}\r\n' + "#" * 300000)[1]
    sieve.ok("LISTSCRIPTS")
    assert c.cmd("NOOP") == ([], "OK done")
    assert append(subject.imap("bob"), "INBOX", message(4 * MB)).startswith("OK")
    holder.send(b"x\r\n")
    assert holder.until("a")[1].startswith("OK")


def test_a_literal_behind_a_refused_line_is_not_run(subject):
    hold(subject, subject.imap(), 4 * MB - 1)
    c = subject.imap()
    c.send(b"a APPEND INBOX {60000+}\r\n" + b"x" * 60000 + b" (" + b"k" * 5400)
    wait_for(lambda: subject.buffers() >= 60 * KB, "the command is just below the size at which it counts")
    c.send(b"k" * 300 + b") {1")
    assert c.until("a")[1].endswith(USER_LIMIT)
    c.send(b"0+}\r\nb LOGOUT\r\n\r\n")
    assert c.cmd("NOOP") == ([], "OK done")


def test_half_received_deliveries_do_not_block_each_other(subject):
    """Together they exceed the budget. One is refused, and the others are delivered."""
    text, senders = message(3500 * KB), [subject.lmtp() for _ in range(4)]
    for count, c in enumerate(senders[:3], 1):
        c.send(text)
        wait_for(lambda: subject.messages() >= count * len(text), "the bytes are counted")
    senders[3].send(text + b".\r\n")
    code, lines = senders[3].reply()
    assert code == 452 and TOTAL_LIMIT in lines[0]
    for c in senders[:3]:
        c.send(b".\r\n")
        assert c.reply()[0] == 250


@pytest.mark.parametrize("protocol,command,answer", [
    ("pop3", b"TOP 1 0\r\n", b"\nSubject: large"),
    ("lmtp", b"MAIL FROM:<>\r\nRCPT TO:<bob>\r\nRSET\r\n", b"\n250 2.1.5"),
], ids=["pop3", "lmtp"])
def test_commands_that_take_many_turns_are_answered_after_the_end_of_input(subject, protocol, command, answer):
    if protocol == "pop3":
        c = subject.pop3()
    else:
        c = subject.connect(protocol)
        c.send("LHLO test\r\n")
        assert [c.reply()[0] for _ in range(2)] == [220, 250]
    c.send(command * 600)
    c.s.shutdown(socket.SHUT_WR)
    assert c.f.read().count(answer) == 600
