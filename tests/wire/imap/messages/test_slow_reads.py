"""Commands that read bodies from a slow disk give the right answers, and do not delay the other sessions of their event loop."""
import base64
import itertools
import re
import socket
import struct

import pytest

import damage
from imap_commands import fetch, literal, must
from imap_urls import generate, rump
from managesieve import ManageSieve
from pop3 import Pop3
from roost import Murder, metrics_of, wait_for
from slow_reads import SlowReads

pytestmark = pytest.mark.threads

DATA = bytes(range(256)) * 4
HEADER = b"Subject: parts\r\nX-Rare: pearl\r\nMessage-ID: <1@x>\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
TEXT = (b"--b\r\n\r\nneedle\r\n--b\r\nContent-Type: application/data\r\nContent-Transfer-Encoding: base64\r\n\r\n" +
        base64.encodebytes(DATA).replace(b"\n", b"\r\n") + b"--b--\r\n")
PARTS = HEADER + TEXT
# Its References are too long to be kept in the index.
REPLY = b"Subject: answer\r\nReferences:" + b"".join(b" <%060d@x>\r\n" % i for i in range(150)) + b" <1@x>\r\n\r\nreply\r\n"
BARE = b"Subject: bare\n\none\ntwo\n"
SERIAL = itertools.count()


@pytest.fixture(name="m", scope="module")
def one_loop():
    m = Murder(users=["fred", "bob", "ann"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, loops=1, partitions=["two"],
               sieve=True)
    m.reads = SlowReads()
    with m.reads.environment():
        m.start()
    for user in "fred", "bob", "ann":
        m.create_user(user)
    m.admin = m.raw().login("admin")
    m.fred = m.raw().login("fred")
    must(m.admin, "CREATE far backenda!two")
    must(m.admin, "SETACL far fred lrswite")
    must(m.fred, b"APPEND INBOX " + literal(PARTS) + b" ~" + literal(BARE))
    yield m
    m.stop()


@pytest.fixture(name="c")
def selected(m):
    """A session with a new mailbox of two messages selected."""
    c = m.raw().login("fred")
    c.box = f"Box{next(SERIAL)}"
    must(c, f"CREATE {c.box}")
    must(c, f"APPEND {c.box} ".encode() + literal(PARTS) + b" " + literal(REPLY))
    must(c, f"SELECT {c.box}")
    yield c
    c.close()


def read_answer(c, tag=b"t "):
    """All bytes before the tagged line, which is OK."""
    data = b""
    while not (line := c.f.readline()).startswith(tag):
        assert line, data[-200:]
        size = re.search(rb"\{(\d+)\}\r\n$", line)
        data += line + (c.read(int(size[1])) if size else b"")
    assert line.startswith(tag + b"OK"), line
    return data


def slowly(m, c, command, ms=200):
    """The untagged answer to COMMAND. Another client on the same loop is served while the first read is held."""
    with m.reads.slow(ms):
        with m.reads.held(c, b"t " + (command if isinstance(command, bytes) else command.encode()) + b"\r\n"):
            must(m.fred, "NOOP")
        return read_answer(c)


def buffered_bytes(m):
    return int(re.search(r"^roost_buffered_bytes (\d+)", metrics_of(m.first), re.M)[1])


def lines_of(size):
    return b"Subject: long\r\n\r\n" + b"".join(b"%098d\r\n" % i for i in range(size // 100))


@pytest.mark.parametrize("item, expected", [
    ("BODY.PEEK[]", b"BODY[] " + literal(PARTS, True)),
    ("RFC822", b"FLAGS (\\Seen \\Recent) RFC822 " + literal(PARTS, True)),
    ("RFC822.HEADER", b"RFC822.HEADER " + literal(HEADER, True)),
    ("RFC822.TEXT", b"FLAGS (\\Seen \\Recent) RFC822.TEXT " + literal(TEXT, True)),
    ("BODY.PEEK[1.MIME]", b"BODY[1.MIME] " + literal(b"\r\n", True)),
    ("BODY.PEEK[HEADER.FIELDS.NOT (Subject)]", b"BODY[HEADER.FIELDS.NOT (Subject)] " + literal(HEADER.split(b"\n", 1)[1], True)),
    ("BODY.PEEK[TEXT]<5.9>", b"BODY[TEXT]<5> " + literal(TEXT[5:14], True)),
    ("BODY.PEEK[HEADER.FIELDS (X-Rare)]", b"BODY[HEADER.FIELDS (X-Rare)] " + literal(b"X-Rare: pearl\r\n\r\n", True)),
    ("BINARY.PEEK[2]", b"BINARY[2] ~" + literal(DATA, True)),
    ("(BINARY.SIZE[2] RFC822.SIZE)", b"BINARY.SIZE[2] %d RFC822.SIZE %d" % (len(DATA), len(PARTS))),
], ids=lambda value: value if isinstance(value, str) else "")
def test_fetch(m, c, item, expected):
    assert slowly(m, c, f"FETCH 1 {item}") == b"* 1 FETCH (" + expected + b")\r\n"


def test_pipelined_commands_wait_for_the_read_even_if_the_input_has_ended(m, c):
    with m.reads.slow():
        with m.reads.held(c, "t FETCH 2 BODY[TEXT]\r\nu FETCH 2 BODY[TEXT]\r\nv NOOP\r\n"):
            c.s.shutdown(socket.SHUT_WR)
            must(m.fred, "NOOP")
        assert read_answer(c) == b"* 2 FETCH (FLAGS (\\Seen \\Recent) BODY[TEXT] {7}\r\nreply\r\n)\r\n"
        assert read_answer(c, b"u ") == b"* 2 FETCH (BODY[TEXT] {7}\r\nreply\r\n)\r\n"
    assert read_answer(c, b"v ") == b""


def test_lists_of_messages_read_no_body(m, c):
    before = m.reads.threads()
    with m.reads.slow():
        assert "needle" in must(c, "FETCH 1 (ENVELOPE BODYSTRUCTURE PREVIEW EMAILID BODY.PEEK[HEADER.FIELDS (Subject)])")[0]
    assert m.reads.threads() == before


def test_a_long_fetch_waits_for_each_piece(m, c):
    text = lines_of(1_200_000)
    must(c, f"APPEND {c.box} ".encode() + literal(text))
    expected = [b"* %d FETCH (UID %d BODY[] %s BINARY.SIZE[] %d)\r\n" % (n, n, literal(x, True), len(x)) for n, x in enumerate([PARTS, REPLY, text], 1)]
    assert slowly(m, c, "UID FETCH 1:* (BODY.PEEK[] BINARY.SIZE[])", ms=1) == b"".join(expected)


@pytest.mark.parametrize("command, expected", [
    ("SEARCH BODY needle", b"* SEARCH 1"),
    ("UID SEARCH TEXT reply", b"* SEARCH 2"),
    ("SEARCH HEADER X-Rare pearl BODY needle", b"* SEARCH 1"),
    ("SEARCH RETURN (UPDATE COUNT) BODY needle", b'* ESEARCH (TAG "t") COUNT 1'),
    ("SORT (SUBJECT) UTF-8 OR BODY needle BODY reply", b"* SORT 2 1"),
    ("THREAD REFERENCES UTF-8 ALL", b"* THREAD (1 2)"),
    ("ESEARCH IN (selected) BODY reply", b"UID ALL 2"),
], ids=lambda value: value if isinstance(value, str) else "")
def test_query(m, c, command, expected):
    assert slowly(m, c, command).endswith(expected + b"\r\n")


def test_a_context_is_updated_when_its_reads_have_ended(m, c):
    """The first new message is expunged during its read. Of the other two, only the last one matches."""
    c.send("s UID SORT RETURN (UPDATE ALL) (REVERSE SIZE) UTF-8 BODY needle\r\n")
    assert read_answer(c, b"s ") == b'* ESEARCH (TAG "s") UID ALL 1\r\n'
    must(m.fred, f"SELECT {c.box}")
    must(m.fred, f"APPEND {c.box} (\\Deleted) ".encode() + b" ".join(map(literal, [PARTS, REPLY, PARTS + b"longer\r\n"])))
    with m.reads.slow():
        with m.reads.held(c, "t NOOP\r\n"):
            assert b"ESEARCH" not in read_answer(c)
            must(m.fred, "CLOSE")
            assert "* 3 EXPUNGE" in must(c, "NOOP")
        c.send("t IDLE\r\n")
        assert c.line().startswith("+")
        assert c.line() == '* ESEARCH (TAG "s") UID ADDTO (1 5)'


def test_urlfetch(m, c):
    url, = generate(c, rump(what=f"/{c.box}/;UID=1/;SECTION=1"))
    assert slowly(m, c, f'URLFETCH "{url}"') == f'* URLFETCH "{url}" {{6}}\r\nneedle\r\n'.encode()


def test_catenate_keeps_the_texts_behind_a_url(m, c):
    url = f'URL "/{c.box}/;UID=1/;SECTION=%s"'.encode()
    first = b"CATENATE (%s TEXT %s %s)" % (url % b"HEADER.FIELDS%20(X-Rare)", literal("a "), url % b"1")
    slowly(m, c, f"APPEND {c.box} ".encode() + first + b" (tagged) " + literal(REPLY))
    assert [fetch(c, "BODY.PEEK[]", n) for n in (3, 4)] == [b"X-Rare: pearl\r\n\r\na needle", REPLY]
    assert "tagged" in must(c, "FETCH 4 FLAGS")[0]


def test_replace_with_a_part_of_the_replaced_message(m, c):
    slowly(m, c, f'REPLACE 1 {c.box} CATENATE (URL "/{c.box}/;UID=1/;SECTION=HEADER" TEXT '.encode() + literal("new") + b")")
    assert [fetch(c, "BODY.PEEK[]", n) for n in (1, 2)] == [REPLY, HEADER + b"new"]


@pytest.mark.parametrize("command", ["COPY", "MOVE"])
def test_copy_to_another_partition(m, c, command):
    slowly(m, c, f'{command} 1 "Shared Folders/far"')
    must(c, 'SELECT "Shared Folders/far"')
    assert fetch(c, "BODY.PEEK[]", "*") == PARTS


def test_copy_move_and_replace_to_another_server(m, c):
    proxied = m.raw(m.add_frontend().imap).login("fred")
    admin = m.raw(m.frontends[-1].imap).login("admin")
    must(admin, "CREATE away backendb")
    must(admin, "SETACL away fred lrswite")
    must(proxied, f"SELECT {c.box}")
    away = '"Shared Folders/away"'
    for command in f"COPY 1 {away}", f"MOVE 2 {away}", f'REPLACE 1 {away} CATENATE (URL "/{c.box}/;UID=1/;SECTION=HEADER")':
        slowly(m, proxied, command)
    must(proxied, f"SELECT {away}")
    assert [fetch(proxied, "BODY.PEEK[]", n) for n in (1, 2, 3)] == [PARTS, REPLY, HEADER]


@pytest.mark.parametrize("user, target, member", [("bob", "two", "backenda1"), ("ann", "backendb", "backendb1")], ids=["partition", "server"])
def test_move_of_a_user(m, user, target, member):
    must(m.raw().login(user), b"APPEND INBOX " + literal(PARTS))
    slowly(m, m.admin, f"XFER user/{user} {target}")
    moved = m.raw(m.members[member].imap).login(user)
    must(moved, "SELECT INBOX")
    assert fetch(moved, "BODY.PEEK[]") == PARTS


def test_a_script_at_an_event(m, c):
    scripts = ManageSieve(m.first.sieve, "fred")
    scripts.put("events", 'require ["imapsieve", "body", "imap4flags"]; if body :contains "needle" { addflag "found"; }')
    scripts.close()
    must(c, f'SETMETADATA {c.box} (/shared/imapsieve/script "events")')
    with m.reads.slow():
        with m.reads.held(c, "t STORE 1 +FLAGS (work)\r\n"):
            read_answer(c)
            must(m.fred, "NOOP")
        wait_for(lambda: "found" in " ".join(must(c, "FETCH 1 FLAGS")), "the script has run")


@pytest.mark.parametrize("command", ["NOTIFY SET (selected (MessageNew (UID BODY.PEEK[1] BODY.PEEK[HEADER]) MessageExpunge))",
                                     "SEARCH RETURN (UPDATE (UID BODY.PEEK[1] BODY.PEEK[HEADER])) ALL"], ids=["notify", "context"])
def test_an_unsolicited_fetch_has_the_number_of_its_time(m, c, command):
    must(c, "NOTIFY SET (selected (MessageNew MessageExpunge))" if "UPDATE" in command else "SEARCH RETURN (UPDATE) ALL")
    must(c, command)
    must(m.fred, f"SELECT {c.box}")
    with m.reads.slow():
        with m.reads.held(m.fred, f"t APPEND {c.box} ".encode() + literal(PARTS) + b"\r\n"):
            read_answer(m.fred)
            must(m.fred, r"STORE 2 +FLAGS (\Deleted)")
            must(m.fred, "CLOSE")
            assert "* 2 EXPUNGE" in must(c, "NOOP")
        expected = b"* 2 FETCH (UID 3 BODY[1] {6}\r\nneedle BODY[HEADER] " + literal(HEADER, True) + b")\r\n"
        assert c.read(len(expected)) == expected
        assert re.fullmatch(r'\* ESEARCH \(TAG "\w+"\) ADDTO \(0 2\)', c.line())


BARE_SIZE = len(BARE) + BARE.count(b"\n")
UNIT = "octets"  # as POP3 writes it


@pytest.mark.parametrize("command, first, rest", [
    ("RETR 1", f"+OK {len(PARTS)} {UNIT}", PARTS),
    ("TOP 1 0", f"+OK {len(PARTS)} {UNIT}", HEADER),
    ("STAT", f"+OK 2 {len(PARTS) + BARE_SIZE}", None),
    ("LIST 2", f"+OK 2 {BARE_SIZE}", None),
    ("LIST", "+OK 2 messages", b"1 %d\r\n2 %d\r\n" % (len(PARTS), BARE_SIZE)),
], ids=["retr", "top", "stat", "list-one", "list"])
def test_pop3(m, command, first, rest):
    p = Pop3(m.first.pop3, "fred")
    with m.reads.slow():
        with m.reads.held(p, f"{command}\r\nQUIT\r\n"):
            must(m.fred, "NOOP")
        assert (p.line(), rest and p.rest(), p.line()) == (first, rest, "+OK bye")
    p.close()


def test_pop3_counts_a_line_end_that_two_pieces_share(m):
    text = b"Subject: bare\n\n".ljust(65535, b"x") + b"\r\nend\n"
    must(m.admin, "CREATE user/admin")
    must(m.admin, b"APPEND user/admin ~" + literal(text))
    p = Pop3(m.first.pop3, "admin")
    with m.reads.slow(1):
        assert p.ok("RETR 1") == f"{len(text) + 3} {UNIT}"
        assert len(p.rest()) == len(text) + 3
    p.close()


def test_a_message_that_is_expunged_during_the_read_is_sent(m, c):
    must(m.fred, f"SELECT {c.box}")
    with m.reads.slow():
        with m.reads.held(c, "t FETCH 1:2 BODY.PEEK[]\r\n"):
            must(m.fred, r"STORE 1:2 +FLAGS (\Deleted)")
            must(m.fred, "CLOSE")
        assert read_answer(c) == b"* 1 FETCH (BODY[] " + literal(PARTS, True) + b")\r\n"


@pytest.mark.parametrize("command", ["FETCH 1:3 BODY.PEEK[]", "SEARCH BODY needle", 'COPY 1 "Shared Folders/far"',
                                     'APPEND INBOX/none CATENATE (URL "/INBOX/;UID=1")', "RETR 1"], ids=lambda text: text.split()[0])
def test_the_client_leaves_during_the_read(m, c, command):
    must(c, f"APPEND {c.box} ".encode() + literal(PARTS))
    leaver = Pop3(m.first.pop3, "fred") if command == "RETR 1" else c
    command = command if command == "RETR 1" else "t " + command.replace("INBOX/none", c.box)
    with m.reads.slow(1):
        before = m.first.text().count("session.broken")
        with m.reads.held(leaver, command + "\r\n"):
            leaver.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            leaver.close()
            must(m.fred, "NOOP")
        wait_for(lambda: m.first.text().count("session.broken") > before and buffered_bytes(m) == 0, "the session and its read are freed")
    must(m.fred, "NOOP")


def test_a_pending_read_counts_in_the_memory_budget(m, c):
    text = lines_of(500_000)
    must(c, f"APPEND {c.box} ".encode() + literal(text))
    with m.reads.slow(1):
        with m.reads.held(c, "t FETCH 3 BODY.PEEK[]\r\n"):
            assert buffered_bytes(m) >= len(text)
        assert text in read_answer(c)
    wait_for(lambda: buffered_bytes(m) == 0, "the bytes are released")


def test_damage_is_reported_after_a_slow_read(m, c):
    for event in "driver.entry.damaged", "driver.entry.not_mended", "imap.command.failed":
        m.expect_event(event)
    must(c, f"APPEND {c.box} ".encode() + literal(b"Subject: x\r\nX-Mark: to be damaged\r\n\r\ntext"))
    damage.spoil(m.first, b"to be damaged")
    with m.reads.slow(1):
        lines, end = c.cmd("FETCH 2:3 BODY.PEEK[TEXT]")
    assert lines == ["* 2 FETCH (BODY[TEXT] {7}", "reply", ")"] and end.startswith("NO [SERVERBUG]")
