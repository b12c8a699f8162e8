"""The filter's module that folds long lines, without Rspamd. tests/internet/test_outgoing.py runs it in the real programs."""
import base64
import email
import quopri
import random
import subprocess

import pytest

from roost import ROOT

# Each message is preceded by a line with its length.
DRIVER = f"""local folding = dofile('{ROOT}/src/cli/setup/programs/files/rspamd-folding.lua')
for length in io.lines() do
  local message = io.read(tonumber(length))
  local folded = folding.fold(message) or message
  io.write(#folded, '\\n', folded)
end"""
LONG = b"word " * 300 + b"end"
WORDS = [b"word", b" ", b"\t", b"=", b"=41", b"-", b"--b0", b"--b1", b".", b",", "é€".encode(), b"x" * 400]


def fold(*messages):
    output = subprocess.run(["lua5.1", "-e", DRIVER], input=b"".join(b"%d\n%s" % (len(text), text) for text in messages), stdout=subprocess.PIPE, check=True).stdout
    results, at = [], 0
    while at < len(output):
        start = output.index(b"\n", at) + 1
        at = start + int(output[at:start])
        results.append(output[start:at])
    assert len(results) == len(messages)
    return results


def lines(*texts):
    return b"\r\n".join(texts)


def longest_line(text):
    return max(map(len, text.split(b"\r\n")))


def random_line(rng):
    return b"a" + b"".join(rng.choices(WORDS, k=rng.choice([0, 3, 30, 200])))


def random_entity(rng, depth=0):
    header = [b"Comments: " + random_line(rng) for _ in range(rng.randrange(3))]
    content = lines(*(rng.choice([b"", random_line(rng)]) for _ in range(rng.randrange(4))))
    match rng.randrange(6 if depth < 3 else 4):
        case 0:
            return lines(*header, b"", content)
        case 1:
            return lines(*header, b"Content-Type: text/html", b"Content-Transfer-Encoding: 8bit", b"", content)
        case 2:
            return lines(*header, b"Content-Transfer-Encoding: BASE64", b"", base64.b64encode(content))
        case 3:
            encoded = (quopri.encodestring(line).replace(b"=\n", b"") + rng.choice([b"", b"="]) for line in content.split(b"\r\n"))
            return lines(*header, b"Content-Transfer-Encoding: quoted-printable", b"", *encoded, b"end")
        case 4:
            return lines(*header, b"Content-Type: message/rfc822", b"", b"Subject: attached", random_entity(rng, depth + 1))
    parts = [lines(b"--b%d" % depth, random_entity(rng, depth + 1)) for _ in range(rng.randrange(1, 4))]
    return lines(*header, b"Content-Type: multipart/mixed;", b' Boundary="b%d"' % depth, b"", content, *parts, b"--b%d-- " % depth, content)


def meaning(text):
    """The type, the comments without white space, and the decoded content of each part, as Python reads them."""
    return [(part.get_content_type(), ["".join(value.split()) for name, value in part.raw_items() if name == "Comments"], part.get_payload(decode=True))
            for part in email.message_from_bytes(text).walk()]


def test_random_messages_keep_their_content():
    rng = random.Random(1)
    messages = [lines(b"Subject: random", random_entity(rng), b"") for _ in range(500)]
    for text, folded in zip(messages, fold(*messages)):
        assert longest_line(folded) <= 998 and meaning(folded) == meaning(text)
        assert folded == text or longest_line(text) > 998


def test_damaged_messages_cause_no_error():
    rng = random.Random(2)
    insertions = [b"\r\n", b"\r\n\r\n", b"\r", b"\0", b"\r\n--b0\r\n", b"\r\n--b0--\r\n", b'"', b":", b" " * 2100, b"\x80" * 1100, b"=" * 1100]
    messages = []
    for _ in range(1000):
        text = bytearray(lines(b"Subject: damaged", random_entity(rng)))
        for _ in range(rng.randrange(1, 8)):
            at = max(text.find(rng.choice([b"\r\n", b"Content", b"--", b"="]), rng.randrange(len(text))), 1)
            text[at:at + rng.choice([0, 2, 30])] = rng.choice(insertions)
        messages.append(bytes(text))
    fold(*messages)


@pytest.mark.parametrize("part", [
    lines(b"Content-Type: Multipart/Signed; boundary=s", b"", b"--s", b"Comments: " + LONG, b"", LONG, b"--s--"),
    lines(b"Content-Type: multipart/encrypted; boundary=s", b"", b"--s", b"", LONG, b"--s--"),
    lines(b"Content-Type: application/pkcs7-mime", b"Content-Transfer-Encoding: base64", b"", b"AAAA" * 300),
    lines(b"Content-Type: text/plain", b"", b"-----BEGIN PGP SIGNED MESSAGE-----", b"", LONG),
    lines(b"DKIM-Signature: v=1", b"Comments: " + LONG, b"", LONG),
    lines(b"Content-Transfer-Encoding: x-uuencode", b"", LONG),
    lines(b"Content-Type: message/partial", b"", LONG)])
def test_signed_and_unknown_parts_stay(part):
    mixed = lines(b"Content-Type: multipart/mixed; boundary=m", b"", b"--m", b"", LONG, b"--m", part, b"--m--", b"")
    alone, among_others = fold(part, mixed)
    assert alone == part and part in among_others and among_others.count(LONG) == part.count(LONG)


@pytest.mark.smoke
def test_the_limit_is_exact():
    fitting = lines(b"Subject: " + b"x" * 989, b"", b"y" * 998, b"")
    assert fold(fitting) == [fitting]
    assert all(longest_line(text) <= 998 for text in fold(fitting.replace(b"x", b"xx", 1), fitting.replace(b"y", b"yy", 1)))


@pytest.mark.smoke
def test_a_field_is_folded_at_the_best_place():
    values = [LONG, b",".join([b"someone@example.net"] * 100), "€".encode() * 1000]
    words, addresses, characters = (text.decode() for text in fold(*(b"To:" + value for value in values)))
    assert words.replace("\r\n", "") == "To:" + LONG.decode()
    assert addresses.replace(",\r\n ", ",") == "To:" + values[1].decode()
    assert characters.replace("\r\n ", "") == "To:" + "€" * 1000


def test_a_digest_contains_messages():
    [folded] = fold(lines(b"Content-Type: multipart/digest; boundary=d", b"", b"--d", b"", b"Subject: first", b"", LONG, b"--d--", b""))
    assert b"--d\r\n\r\nSubject: first\r\nMIME-Version: 1.0\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n" in folded


def test_depth_and_size_are_limited():
    deep, large = b"Content-Type: message/rfc822\r\n\r\n" * 20 + b"\r\n" + LONG, b"Subject: large\r\n\r\n" + b"x" * 17_000_000
    assert fold(deep, large) == [deep, large]
