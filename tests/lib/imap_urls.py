"""IMAP URLs: CATENATE, GENURLAUTH and URLFETCH."""
import re

from imap_commands import fill, literal, ok

PARTED = (b"From: fred@example.org\r\nSubject: parted\r\nDate: Mon, 23 Nov 2026 10:00:00 +0100\r\nContent-Type: multipart/mixed; boundary=b\r\n\r\n"
          b"--b\r\nContent-Type: text/plain\r\n\r\nfirst part\r\n--b\r\nContent-Type: text/html\r\nContent-Id: <x>\r\n\r\n<p>second</p>\r\n--b--\r\n")


def rump(access="anonymous", what="/Box/;UID=3/;SECTION=1", user="fred", expire=""):
    return f"imap://{user}@host{what}{expire};URLAUTH={access}"


def generate(c, *rumps):
    lines, done = c.cmd("GENURLAUTH " + " ".join(f'"{r}" INTERNAL' for r in rumps))
    assert done.startswith("OK"), done
    lines = [x for x in lines if x.startswith("* GENURLAUTH ")]
    assert len(lines) == 1, lines
    made = re.findall(r'"([^"]*)"', lines[0])
    assert len(made) == len(rumps)
    for r, m in zip(rumps, made):
        assert re.fullmatch(re.escape(r) + r":internal:[0-9a-f]{64}", m), m
    return made


def urlfetch(c, *urls):
    """The octets of each; None: NIL."""
    c.send("u URLFETCH " + " ".join(f'"{u}"' for u in urls) + "\r\n")
    found = {}
    while True:
        line = c.line()
        m = re.fullmatch(r'\* URLFETCH "([^"]*)" (?:NIL|\{(\d+)\})', line)
        if not m:
            assert line.startswith("u OK"), line
            return [found[u] for u in urls]
        found[m.group(1)] = None
        if m.group(2) is not None:
            found[m.group(1)] = c.read(int(m.group(2)))
            assert c.line() == ""


def fill_parted(c):
    """Two messages, and one of two parts."""
    fill(c, count=2)
    ok(c.cmd(b"APPEND Box " + literal(PARTED)))
    ok(c.cmd("NOOP"))


def text(octets):
    return b"TEXT " + literal(octets)


def url(u):
    return f'URL "{u}"'.encode()


def cat(c, *parts, command="APPEND Box"):
    return c.cmd(command.encode() + b" CATENATE (" + b" ".join(parts) + b")")


def body(c, n):
    ok(c.cmd("NOOP"))
    c.send(f"b FETCH {n} BODY.PEEK[]\r\n")
    m = re.search(r"\{(\d+)\}$", c.line())
    octets = c.read(int(m.group(1)))
    assert c.until("b")[1].startswith("OK")
    return octets
