"""Mocks of an MTA: a program, and an SMTP server on loopback. Both refuse recipients that begin with "never", defer those with "later",
hang after they have accepted mail for "hang", and defer all while they are down."""
import base64
import collections
import contextlib
import pathlib
import re
import socketserver
import sys
import threading

Mail = collections.namedtuple("Mail", "sender recipients text")

PROGRAM = r"""#!/bin/sh
cd "${0%/*}" || exit 75
echo "$*" >>attempts
[ -e down ] && exit 75
case $5 in
never*) echo "nobody of that name" >&2; exit 67 ;;
later*) exit 75 ;;
esac
file=$(mktemp new.XXXXXXXX)
ls /proc/self/fd >"$file.descriptors"
{ printf '%s\0' "$@"; cat; } >"$file" && mv "$file" "$file.call" || exit 75
case $5 in hang*) sleep 30 ;; esac
"""


class Program:
    """For the key sendmail, or as a learner."""

    def __init__(self, directory):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(exist_ok=True)
        self.path = self.dir / "program"
        self.path.write_text(PROGRAM)
        self.path.chmod(0o755)
        (self.dir / "attempts").touch()

    def set_down(self, is_down):
        if is_down:
            (self.dir / "down").touch()
        else:
            (self.dir / "down").unlink(missing_ok=True)

    def attempts(self):
        return (self.dir / "attempts").read_text().split()

    def calls(self):
        """The arguments and the input of each that succeeded."""
        parts = [p.read_bytes().split(b"\0") for p in self.dir.glob("*.call")]
        return [([word.decode() for word in words], text) for *words, text in parts]

    def mails(self):
        calls = self.calls()
        assert all(words[:2] == ["-i", "-f"] and words[3] == "--" for words, _ in calls)
        return [Mail(words[2], words[4:], text) for words, text in calls]


class SmtpSession(socketserver.StreamRequestHandler):
    def handle(self):
        self.sender, self.recipients = None, []
        with contextlib.suppress(OSError):
            self.say("220 mock")
            while line := self.rfile.readline().decode().strip():
                self.say(self.answer(line))

    def say(self, text):
        self.wfile.write(text.encode() + b"\r\n")

    def answer(self, line):
        verb, address = line[:4], "".join(re.findall("<(.*)>", line))
        self.server.parameters[address] = line.rpartition(">")[2]
        if verb == "EHLO":
            return "250-mock\r\n250-DSN\r\n250 AUTH PLAIN"
        if verb == "AUTH":
            self.say("334 ")
            self.server.logins.add(base64.b64decode(self.rfile.readline()))
            return "235 welcome"
        if verb == "MAIL":
            self.sender = address or "<>"
        if verb == "RCPT":
            self.recipients.append(address)
            self.server.tried.append(address)
            return {"never": "550 nobody of that name", "later": "451 later"}.get(address[:5], "250 ok")
        return self.data() if verb == "DATA" else "250 ok"

    def data(self):
        self.say("354 go on")
        lines = []
        while (line := self.rfile.readline()) not in (b".\r\n", b""):
            lines.append(line.removeprefix(b"."))
        if not line or self.server.is_down:
            return "451 down"
        return self.accept(Mail(self.sender, self.recipients, b"".join(lines)))

    def accept(self, mail):
        self.server.accept(mail)
        if self.recipients[0].startswith("hang"):
            self.rfile.read()
        return "250 queued"


class Smtp(socketserver.ThreadingTCPServer):
    daemon_threads = allow_reuse_address = True

    def __init__(self, port=0, session=SmtpSession, host="127.0.0.1"):
        super().__init__((host, port), session)
        self.address = "%s:%d" % self.server_address
        self.is_down, self.tried, self.accepted, self.logins = False, [], [], set()
        self.parameters = {}  # of the last MAIL or RCPT with each address
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def set_down(self, is_down):
        self.is_down = is_down

    def attempts(self):
        return list(self.tried)

    def mails(self):
        return list(self.accepted)

    def accept(self, mail):
        self.accepted.append(mail)

    def close(self):
        self.shutdown()
        self.server_close()


class StrictSession(SmtpSession):
    def answer(self, line):
        verb, *words = line.split()
        if verb == "EHLO":
            self.name = words[0]
            is_plain = self.server.tls and not hasattr(self.connection, "cipher")
            return "250-mock\r\n" + ("250 STARTTLS" if is_plain else "250-8BITMIME\r\n250 SMTPUTF8")
        if verb == "STARTTLS":
            self.say("220 go on")
            self.connection = self.server.tls.wrap_socket(self.connection, server_side=True)
            self.rfile, self.wfile = self.connection.makefile("rb"), self.connection.makefile("wb", buffering=0)
            return None
        if verb == "MAIL":
            self.declared = set(words[1:])
        if verb == "RCPT" and "." not in self.name:
            return "504 5.5.2 need a fully qualified host name"
        if verb in ("MAIL", "RCPT") and not line.isascii() and "SMTPUTF8" not in self.declared:
            return "553 5.6.7 need SMTPUTF8"
        if verb == "RCPT" and "garbled" in line:
            self.server.tried.append("garbled")
            return "x" * 5000
        return super().answer(line)

    def say(self, text):
        if text:
            super().say(text)

    def accept(self, mail):
        if not mail.text.isascii() and "BODY=8BITMIME" not in self.declared:
            return "554 5.6.0 undeclared 8-bit data"
        self.server.envelopes[mail.recipients[0]] = (self.name, self.declared)
        return super().accept(mail)


class StrictSmtp(Smtp):
    """Insists on a complete name in EHLO and on declared 8-bit data. TLS: a server's context, for STARTTLS. ENVELOPES: the name and the
    parameters of MAIL, by recipient."""

    def __init__(self):
        self.tls, self.envelopes = None, {}
        super().__init__(session=StrictSession)


class NotingSmtp(Smtp):
    """As a process that can be killed, `mta.py PORT FILE`: the file gets the recipient and Message-ID of each message."""

    def accept(self, mail):
        with open(sys.argv[2], "ab") as f:
            f.write(b"%s %s\n" % (mail.recipients[0].encode(), re.search(rb"(?im)^Message-ID: (\S+)", mail.text)[1]))


if __name__ == "__main__":
    NotingSmtp(int(sys.argv[1]))
    threading.Event().wait()
