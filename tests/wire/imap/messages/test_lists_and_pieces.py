"""The lists of real clients read no message, and a part that is fetched in pieces is read about as often as a complete one."""
import base64
import contextlib
import quopri
import random
import re

import pytest

from client_lists import LISTS
from imap_commands import fetch, literal, must
from packed_mail import packs
from roost import Murder, wait_for
from slow_reads import SlowReads
from tools import roost

# Fields that today's mail has. A client's name with the same hash as one of them would cause reads.
USUAL = ("Received Return-Path Delivered-To X-Received DKIM-Signature X-Google-DKIM-Signature ARC-Seal ARC-Message-Signature "
         "ARC-Authentication-Results Authentication-Results Received-SPF MIME-Version Content-Transfer-Encoding Content-Language "
         "Content-Disposition List-Unsubscribe-Post List-Help List-Archive Precedence Feedback-ID Errors-To X-Mailer User-Agent "
         "Thread-Topic Thread-Index Accept-Language X-Gm-Message-State X-Google-Smtp-Source X-MS-Has-Attach X-SG-EID X-SES-Outgoing "
         "X-Spam X-Spam-Status X-Spam-Flag X-Spam-Score X-Spamd-Result X-Rspamd-Server X-Rspamd-Queue-Id Auto-Submitted Autocrypt").split()


def names_of(items):
    return re.search(r"HEADER.FIELDS \((.*?)\)", items)[1].split()


def header_fields(seed):
    chance = random.Random(seed)
    names = USUAL + [name for items in LISTS.values() for name in names_of(items) if seed == 0 or chance.random() < 0.3]
    chance.shuffle(names)
    return [(name, f"{name}: {seed}\r\n\tnumber {n}\r\n".encode()) for n, name in enumerate(names)]


HEADERS = [header_fields(seed) for seed in range(12)]
FILE = random.Random(1).randbytes(3_000_000)
TEXT = b"".join(b"Zeile %d \xe4\xf6\xfc %s\r\n" % (n, b"x" * (n % 200)) for n in range(6000))


def with_parts(file):
    return (b"Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\nContent-Transfer-Encoding: base64\r\n\r\n" +
            base64.encodebytes(file).replace(b"\n", b"\r\n") + b"--b\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n" +
            quopri.encodestring(TEXT) + b"\r\n--b\r\n\r\n" + TEXT + b"\r\n--b--\r\n")


@pytest.fixture(name="m", scope="module", params=["journal", "packs"])
def filled(request):
    m = Murder(users=["fred"], backends={"backenda": ["backenda1"]}, limits={"search_index": "no"})
    m.reads = SlowReads()
    with m.reads.environment():
        m.start()
        m.create_user("fred")
        with contextlib.closing(m.raw().login("fred")) as c:
            must(c, b"APPEND INBOX " + b" ".join(literal(b"".join(line for _, line in fields) + b"\r\ntext\r\n") for fields in HEADERS))
            must(c, "CREATE Files")
            must(c, b"APPEND Files " + literal(with_parts(FILE)) + b" " + literal(with_parts(FILE[::-1])))
        if request.param == "packs":
            roost("compact", m.first)
            assert packs(m.first)
            m.first.stop()
            m.first.start()
            wait_for(lambda: m.is_master("backenda1"), "the backend serves")
    yield m
    m.stop()


def examine(m, mailbox):
    c = m.raw().login("fred")
    must(c, f"EXAMINE {mailbox}")
    return contextlib.closing(c)


def counting_reads(m, action):
    before = len(m.reads.threads())
    with m.reads.slow(0):
        result = action()
    return result, len(m.reads.threads()) - before


def expected_fields(names):
    wanted = {name.lower() for name in names}
    return [b"".join(line for name, line in fields if name.lower() in wanted) + b"\r\n" for fields in HEADERS]


def list_messages(m, items):
    with m.imap("fred", member=m.first) as c:
        c.select("INBOX", readonly=True)
        (result, data), reads = counting_reads(m, lambda: c.uid("FETCH", "1:*", items))
    assert result == "OK"
    return [part[1] for part in data if isinstance(part, tuple)], reads


@pytest.mark.parametrize("client", LISTS)
def test_a_list_reads_no_message(m, client):
    assert list_messages(m, LISTS[client]) == (expected_fields(names_of(LISTS[client])), 0)


@pytest.mark.parametrize("names, reads", [
    (["Subject", "X-Nobody-Sends-This"], 0),
    (["Subject", "received"], len(HEADERS)),
    (["Content-Type", *(f"X-{n}" for n in range(64))], len(HEADERS)),
], ids=["absent", "present", "too many"])
def test_other_fields_are_read_only_if_they_may_be_present(m, names, reads):
    assert list_messages(m, f"(BODY.PEEK[HEADER.FIELDS ({' '.join(names)})])") == (expected_fields(names), reads)


def test_each_item_of_a_fetch_gets_its_own_fields(m):
    lists = ["Subject"], ["Content-Type"], ["Received"], ["From"], ["Date", "To"], ["Received", "Lines"]
    items = " ".join(f"BODY.PEEK[HEADER.FIELDS ({' '.join(names)})]" for names in lists)
    expected = [fields for of_message in zip(*map(expected_fields, lists)) for fields in of_message]
    assert list_messages(m, f"({items})")[0] == expected


@pytest.mark.parametrize("item", ["BINARY.PEEK[1]", "BODY.PEEK[1]"])
def test_a_piece_continues_where_the_last_one_ended(m, item):
    with examine(m, "Files") as c:
        complete, reads = counting_reads(m, lambda: fetch(c, item))
        size = len(complete) // 7 + 1
        pieces, piece_reads = counting_reads(m, lambda: [fetch(c, f"{item}<{n * size}.{size}>") for n in range(7)])
    assert b"".join(pieces) == complete and len(complete) >= len(FILE)
    assert piece_reads <= reads + 3 * 7  # each piece reads the part's header, and in each pass a block that it shares


def test_pieces_are_right_in_any_order_and_in_any_session(m):
    parts = {(1, 1): FILE, (2, 1): FILE[::-1], (1, 2): TEXT, (2, 2): TEXT, (1, 3): TEXT}
    chance, (number, part), end = random.Random(2), (1, 1), 0
    for _ in range(3):
        with examine(m, "Files") as c:
            for _ in range(25):
                if chance.random() < 0.3:
                    number, part = chance.choice(list(parts))
                content = parts[number, part]
                start = chance.choice([end, end, max(end - 1, 0), end + 70000, chance.randrange(len(content))]) % (len(content) + 1000)
                end = start + chance.choice([1, 47888, 65536, 200000])
                assert fetch(c, f"BINARY.PEEK[{part}]<{start}.{end - start}>", number) == content[start:end]
