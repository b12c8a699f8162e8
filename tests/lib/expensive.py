"""Every command of the client protocols with its most expensive legal arguments under the default limits, and the mail that makes it
expensive. tests/cluster/limits/test_every_command.py checks the list against the command tables, and bench/fairness uses it as load."""
import dataclasses
import functools
import hashlib
import re
import socket

from login import plain
from managesieve import literal
from roost import PASSWORD

LINE = 63_000  # a little less than imap_max_line
READER, WRITER = "reader", "writer"  # the reader's commands change nothing, so their answers are the same each time
USERS = [READER, WRITER]
MESSAGES, FOLDERS = 1024, 40
DEEP = "/".join("a" * 200)
SCRIPT = "".join(f'if header :matches "subject" "*a*{n}*" {{ keep; }}\r\n' for n in range(600))
HEADER = "".join(f"X-Field-{n}: value {n}\r\n" for n in range(300))
TEXT = "Schöne Grüße von der Küste, das Wetter ist gut\r\n"
LARGE = (f"Subject: large\r\n{HEADER}Content-Type: multipart/mixed; boundary=b\r\n\r\n"
         + f"--b\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: quoted-printable\r\n\r\n{TEXT * 10_000}"
         + "--b\r\n\r\nx\r\n" * 200 + "--b--\r\n")  # half a megabyte
SMALL = "From: ann@example.org\r\nSubject: Re: small\r\nReferences: " + "\r\n ".join(f"<{n}@example.org>" for n in range(20)) + "\r\n\r\nsmall\r\n"


@dataclasses.dataclass
class Command:
    protocol: str
    name: str  # in the protocol's table
    text: str
    before: tuple = ()  # commands that prepare the session
    user: str = READER  # empty: the session is not logged in
    expect: str = ""  # how the last line of the answer begins; empty: success
    times: int = 1  # how often it is pipelined
    is_stable: bool = True  # the reader gets the same answer after a failover or a move


@functools.cache
def many(pattern, most=10_000, separator=" ", size=LINE):
    """PATTERN with the numbers from 1 on, as often as fits in SIZE and at most MOST times."""
    words = []
    while len(words) < most and (size := size - len(word := pattern.format(len(words) + 1)) - len(separator)) >= 0:
        words.append(word)
    return separator.join(words)


def imap_commands(run, url):
    large, small = ("EXAMINE INBOX",), ("EXAMINE Many",)
    name, odd = "n" * 400, ",".join(map(str, range(1, MESSAGES, 2)))
    patterns = many('"' + "*a" * 500 + '{}"')
    keys = many("NOT BODY q{}", 300)
    keywords = many("k{}" + "x" * 200, 60)
    part = "imap://writer@host/INBOX/;UID=1"

    def read(text, before=(), **more):
        return Command("imap", text.removeprefix("UID ").split()[0], text, before, **more)

    def write(text, *before):
        """The command gets a folder of its own, which OWN stands for."""
        box = f"{text.removeprefix('UID ').split()[0]}{run}"
        return read(text.replace("OWN", box), tuple(step.replace("OWN", box) for step in before), user=WRITER)
    filled = "CREATE OWN", "SELECT Many", "COPY 1:* OWN", "SELECT OWN"
    deleted = *filled, f"STORE {odd} +FLAGS.SILENT (\\Deleted)"
    return [
        read("CAPABILITY", user="", times=2000, is_stable=False),
        read("ID (" + many('"key{}" "' + "v" * 1000 + '"', 30) + ")"),
        read(f"LOGIN {READER} {PASSWORD}", user="", is_stable=False),
        read(f"AUTHENTICATE PLAIN {plain(READER, PASSWORD)}", user="", is_stable=False),
        read("STARTTLS", user="", expect="BAD"),
        read("COMPRESS DEFLATE", large),
        read("UNAUTHENTICATE", large, is_stable=False),
        read("LOGOUT", large),
        read("NAMESPACE", times=2000),
        read("GETJMAPACCESS", expect="BAD"),
        read("ENABLE " + many("X{}", 9999) + " QRESYNC"),
        read("NOOP", small, times=200),
        read("CHECK", small, times=200),
        Command("imap", "IDLE", "DONE", (*small, "IDLE")),
        read("UNSELECT", small),
        read("SELECT Many", is_stable=False, times=20),
        read("EXAMINE Many (CONDSTORE)", is_stable=False, times=20),
        read("STATUS Many (MESSAGES UNSEEN SIZE DELETED DELETED-STORAGE)", times=50),
        read("FETCH 1 (" + many("BODY.PEEK[]<{}.9000000>", 300) + ")", large),
        read("FETCH 1 (" + many("BINARY.PEEK[1]<{}.9000000>", 40) + ")", large),
        read("FETCH 1 (" + many("BODY.PEEK[HEADER.FIELDS.NOT (X-Field-{})]", 1000) + ")", large),
        read("FETCH 1:* (ENVELOPE BODYSTRUCTURE PREVIEW BODY.PEEK[HEADER.FIELDS (" + many("f{}", 1000) + ")])", small),
        read(f"SEARCH {keys}", large),
        read("SEARCH " + many("NOT FUZZY BODY qqqq{}", 30), large),
        read("SEARCH " + many("NOT HEADER f{} x", 1000), small),
        read("SORT (REVERSE SUBJECT FROM TO CC DATE SIZE ARRIVAL) UTF-8 " + many("UNKEYWORD k{}"), small),
        read("THREAD REFERENCES UTF-8 " + many("NOT SUBJECT q{}", 1000), small),
        read("ESEARCH IN (personal) " + many("NOT TEXT q{}", 100)),
        read('CANCELUPDATE "t"', (*small, "SEARCH RETURN (UPDATE) ALL"), expect="OK|NO", is_stable=False),
        read(f'LIST "" ({patterns})'),
        read('LIST "" * RETURN (SUBSCRIBED CHILDREN SPECIAL-USE MYRIGHTS STATUS (MESSAGES SIZE) METADATA (/private/vendor/test/1))', times=5),
        read('LIST (SUBSCRIBED RECURSIVEMATCH) "" %'),
        read('LSUB "" "' + "*a" * 500 + '"'),
        read("NOTIFY SET STATUS " + many('(subtree ("F{}" Many) (MessageNew MessageExpunge FlagChange))', 100), is_stable=False),
        read("GETACL Many", times=50),
        read("MYRIGHTS Many", times=50),
        read(f"LISTRIGHTS Many {'u' * 200}"),
        read("GETQUOTAROOT Many", times=50),
        read(f"GETQUOTA user/{READER}", user="admin"),
        read("GETMETADATA (DEPTH infinity) Many (" + many("/private/vendor/test", 1000) + ")"),
        read('GETMETADATA "*" (' + many('"/private/*{}*"', 32) + ")"),
        read('GETANNOTATION "*" "*" "*"', is_stable=False),  # it names the server
        read("GENURLAUTH " + many('"imap://reader@host/INBOX/;UID=1/;PARTIAL={};URLAUTH=authuser" INTERNAL', 500)),
        read("URLFETCH " + many(f'"{url}"', 200)),
        write("RESETKEY OWN", "CREATE OWN"),
        write("APPEND OWN" + f" {literal(LARGE)}" * 8, "CREATE OWN"),
        write("APPEND OWN CATENATE (" + many(f'URL "{part}"', 20) + ")"),
        write(f"REPLACE 1 OWN {literal(LARGE)}", *filled),
        write(f"COPY {odd} OWN", "CREATE OWN", "SELECT Many"),
        write(f"UID MOVE {odd} Filed", *filled),
        write(f"STORE {odd} FLAGS ({keywords})", *filled),
        write("EXPUNGE", *deleted),
        write("CLOSE", *deleted),
        write(f"CREATE OWN/{DEEP}"),
        write("RENAME OWN OWN.new", *filled[:3], *(f"CREATE OWN/{n}" for n in range(FOLDERS))),
        write("DELETE OWN", *filled[:3]),
        write(f"SUBSCRIBE OWN{name}", f"CREATE OWN{name}"),
        write("UNSUBSCRIBE OWN", "CREATE OWN", "SUBSCRIBE OWN"),
        write(f"SETACL OWN {'u' * 200} lrswipkxtea", "CREATE OWN"),
        write("DELETEACL OWN other", "CREATE OWN", "SETACL OWN other lr"),
        write("SETMETADATA OWN (" + many('/private/vendor/test/{} "' + "v" * 30 + '"', 999) + ")", "CREATE OWN"),
        write("SETANNOTATION OWN% (" + many('"/vendor/test/{}" ("value.priv" "v")', 999) + ")", "CREATE OWN"),
        read(f"SETQUOTA user/{WRITER} (STORAGE 100000000 MESSAGE 100000000)", user="admin"),
        read(f"RECONSTRUCT user/{READER}/Many", user="admin", expect="NO"),
        read(f"DUMP user/{READER}/Many", user="admin", expect="NO"),
        read(f"XFERCHECK user/{READER}", user="admin", expect="OK|NO"),
        read(f"XSCRIPTS user/{READER}", user="admin"),
        read(f"XADDSCRIPT user/{WRITER} added{run} {literal(SCRIPT)}", user="admin"),
        read('XSESSIONS "LIST"', user="admin"),
        read('XQUARANTINE "LIST"', user="admin", expect="OK|BAD"),
        read(f"XFER Many {'s' * 200}", expect="NO"),
        # Only daemons may use the rest.
        *(read(f"{internal} " + many('"{}"', 5), expect="BAD|NO")
          for internal in ("XAUTOCREATE", "XCARRY", "XCAUSE", "XFILE", "XJMAP", "XJMAPWATCH", "XKEPT",
                           "XFOLLOW", "XOPERATION", "XPEER", "XRESUME", "XRETRACT")),
    ]


def pop3_commands():
    def command(text, **more):
        return Command("pop3", text.split()[0], text, **more)
    return [
        command("CAPA", user="", times=2000),
        command("USER " + "u" * 200, user=""),
        command(f"PASS {PASSWORD}", user="", before=(f"USER {READER}",)),
        command(f"AUTH PLAIN {plain(READER, PASSWORD)}", user=""),
        command("STLS", user="", expect="-ERR"),
        command("RETR 1", times=100),
        command("TOP 1 999999999", times=20),
        *(command(text, times=200) for text in ("STAT", "LIST", "UIDL", "NOOP", "RSET")),
        command("DELE 1"),
        command("QUIT"),
        *(command(text, expect="-ERR") for text in ("XRESUME " + "t" * 200, "XMARK 1 999999999", "XLOGIN", "XPEER 127.0.0.1:1")),
    ]


def lmtp_commands():
    def command(text, *before, **more):
        return Command("lmtp", text.split()[0], text, before, user="", **more)
    hello, sender, recipient = "LHLO client.example", f"MAIL FROM:<{'s' * 60}@example.org> SIZE=50000000 BODY=8BITMIME", f"RCPT TO:<{WRITER}>"
    return [
        command("LHLO " + "h" * 200, times=2000),
        *(command(text, hello, times=2000) for text in ("NOOP", "RSET", "HELP", f"VRFY {READER}")),
        command(sender, hello),
        command(recipient, hello, sender, times=1000),
        Command("lmtp", "DATA", LARGE * 8 + ".", (hello, sender, recipient, "DATA"), user=""),
        command(f"AUTH PLAIN {plain('admin', PASSWORD)}", hello, expect="235|503"),
        command("STARTTLS", hello, expect="[45]"),
        command("XROOST-DATA", hello, expect="5"),
        command("QUIT", hello),
    ]


def managesieve_commands(run):
    def command(text, *before, **more):
        return Command("sieve", text.split()[0], text, before, **more)

    def put(name):
        return f'PUTSCRIPT "{name}{run}" {literal(SCRIPT)}'
    return [
        command("CAPABILITY", user="", times=2000),
        command(f'AUTHENTICATE "PLAIN" "{plain(READER, PASSWORD)}"', user=""),
        command("STARTTLS", user="", expect="NO"),
        command(f'NOOP "{"t" * 1000}"', times=2000),
        command("UNAUTHENTICATE"),
        command("LOGOUT"),
        command('HAVESPACE "name" 32000', times=50),
        command("LISTSCRIPTS", times=50),
        command('GETSCRIPT "stored"', times=200),
        command(f"CHECKSCRIPT {literal(SCRIPT)}", times=20),
        command(put("put"), user=WRITER),
        command(f'SETACTIVE "active{run}"', put("active"), user=WRITER),
        command(f'DELETESCRIPT "deleted{run}"', put("deleted"), user=WRITER),
        command(f'RENAMESCRIPT "old{run}" "new{run}"', put("old"), user=WRITER),
        *(command(text, expect="NO") for text in ("XAUTOCREATE", 'XOPERATION "0123456789abcdef" 1')),
    ]


def commands(run, url):
    """All of them. RUN is part of the names that they create, and URL is what furnish() has returned."""
    return imap_commands(run, url) + pop3_commands() + lmtp_commands() + managesieve_commands(run)


class Session:
    """A client of any of the protocols. It keeps a digest of the answers, as they may be very large."""

    SUCCESS = {"imap": r"OK|\+ ", "pop3": r"\+OK", "lmtp": "[23]", "sieve": "OK"}

    def __init__(self, frontend, protocol, user):
        self.protocol, self.socket = protocol, socket.create_connection(("127.0.0.1", getattr(frontend, protocol)), 120)
        self.stream, self.digest, self.untagged = self.socket.makefile("rb", 1 << 16), hashlib.sha1(), b""
        self.stream.readline() if protocol == "imap" else self.answer("")
        if user:
            secret = plain(user, PASSWORD)
            self.ok({"imap": f"AUTHENTICATE PLAIN {secret}", "pop3": f"AUTH PLAIN {secret}", "sieve": f'AUTHENTICATE "PLAIN" "{secret}"'}[protocol])

    def encode(self, text):
        return (("t " if self.protocol == "imap" and text != "DONE" else "") + text + "\r\n").encode()

    def line(self):
        """The next line; its literals go into the digest only."""
        line = self.stream.readline()
        while self.protocol in ("imap", "sieve") and (size := re.search(rb"\{(\d+)\}\r\n$", line[-24:])):
            self.digest.update(self.stream.read(int(size[1])))
            line += self.stream.readline()
        if not line.endswith(b"\n"):
            raise EOFError(f"the connection ended after {self.untagged[:200]} {line[:200]}")
        return line

    def answer(self, text):
        """Reads the answer to the command TEXT, and returns its status line."""
        if self.protocol == "pop3":
            status = self.line()
            if status.startswith(b"+OK") and text.startswith(("CAPA", "RETR", "TOP", "LIST", "UIDL")):
                while (line := self.stream.readline()) not in (b".\r\n", b""):
                    self.digest.update(line)
            return status.decode()
        is_last = re.compile({"imap": rb"t |\+ ", "lmtp": rb"\d\d\d ", "sieve": rb"OK|NO|BYE"}[self.protocol]).match
        while not is_last(line := self.line()):
            self.untagged = line
            if not line.startswith(b"* OK"):  # progress reports
                self.digest.update(line)
        return line.decode().removeprefix("t ")

    def ok(self, text):
        self.socket.sendall(self.encode(text))
        assert re.match(self.SUCCESS[self.protocol], status := self.answer(text)), (text[:100], status)

    def close(self):
        self.stream.close()
        self.socket.close()


class Run(Session):
    """A session that is prepared for one command."""

    def __init__(self, frontend, command):
        super().__init__(frontend, command.protocol, command.user)
        self.command = command
        if command.protocol == "imap" and command.user:  # so that the frontend is connected to the user's server
            self.ok(f"STATUS user/{READER} (MESSAGES)" if command.user == "admin" else "STATUS INBOX (MESSAGES)")
        for text in command.before:
            self.ok(text)
        self.digest = hashlib.sha1()

    def send(self):
        """May block until finish() reads."""
        self.socket.sendall(self.encode(self.command.text) * self.command.times)

    def finish(self):
        """Reads all answers, and returns the first status that is not the expected one; None if all are."""
        statuses = [self.answer(self.command.text) for _ in range(self.command.times)]
        return next((status for status in statuses if not re.match(self.command.expect or self.SUCCESS[self.protocol], status)), None)


def furnish(frontend, server):
    """Creates USERS on SERVER with their mail, and returns a URL of the reader's large message."""
    admin = Session(frontend, "imap", "admin")
    for user in USERS:
        admin.ok(f"CREATE user/{user} {server}")
        admin.ok(f"SETQUOTA user/{user} (STORAGE 100000000)")
        c = Session(frontend, "imap", user)
        for name in "Many", "Filed", DEEP, *(f"F{n}" for n in range(FOLDERS)):
            c.ok(f"CREATE {name}")
            c.ok(f"SUBSCRIBE {name}")
        c.ok("SETMETADATA Many (" + many('/private/vendor/test/{} "' + "v" * 1000 + '"', 50) + ")")
        c.ok(f"APPEND INBOX {literal(LARGE)}")
        c.ok(f"APPEND Many {literal(SMALL)}")
        c.ok("SELECT Many")
        for _ in range(MESSAGES.bit_length() - 1):
            c.ok("COPY 1:* Many")
        c.ok("SELECT INBOX")
        if user == READER:
            c.ok('GENURLAUTH "imap://reader@host/INBOX/;UID=1;URLAUTH=authuser" INTERNAL')
            url = re.search(rb'"(.*)"', c.untagged)[1].decode()
        c.close()
    admin.ok(f"XADDSCRIPT user/{READER} stored {literal(SCRIPT)}")
    admin.close()
    return url
