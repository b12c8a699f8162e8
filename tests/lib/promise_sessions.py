"""Clients that send all their commands without reading, and then close their direction of the connection. Each command must be answered once
and in order, unless the connection ends with a notice."""
import contextlib
import io
import re
import socket
import ssl
import zlib

import schedule
from promise_clients import TEMPORARY_IMAP, Temporary, connection_errors, literal, text_of
from promise_cluster import PATIENCE
from promise_model import address_of
from roost import plain_response

COPIES = "Kept"  # the folder to which IMAP clients copy
PLAIN, TLS, COMPRESS = "plain", "TLS", "COMPRESS"


class Truncated(Exception):
    """The connection has ended within a message, where no notice can be sent."""


class Wire:
    """A connection with optional TLS and DEFLATE, which can still read after it has closed its own direction."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), PATIENCE)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.tls = self.deflater = self.inflater = None
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()

    def send(self, text):
        data = text.encode()
        if self.deflater:
            data = self.deflater.compress(data) + self.deflater.flush(zlib.Z_SYNC_FLUSH)
        if self.tls and data:
            self.tls.write(data)
            data = self.outgoing.read()
        self.socket.sendall(data)

    def end_output(self):
        if self.tls:
            with contextlib.suppress(ssl.SSLWantReadError):
                self.tls.unwrap()
            self.socket.sendall(self.outgoing.read())
        self.socket.shutdown(socket.SHUT_WR)

    def receive(self):
        """The next bytes, which may be none. None means the end."""
        try:
            with connection_errors():
                data = self.socket.recv(1 << 16)
        except Temporary:
            return None
        if not data:
            return None
        if self.tls:
            self.incoming.write(data)
            data = b""
            with contextlib.suppress(ssl.SSLWantReadError, ssl.SSLZeroReturnError):
                while part := self.tls.read(1 << 16):
                    data += part
        return self.inflater.decompress(data) if self.inflater else data

    def expect(self, command, last_line, success):
        """One exchange before the pipeline. LAST_LINE and SUCCESS are patterns."""
        self.send(command and command + "\r\n")
        text = b""
        while not (found := re.search(rb"(?m)^(%s).*\r\n" % last_line.encode(), text)):
            if (data := self.receive()) is None:
                raise Temporary(f"{command}: {text}")
            text += data
        if not re.match(success, found[0].decode()) or text[found.end():]:  # only a notice can follow
            raise Temporary(f"{command}: {text}")

    def start_tls(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.tls = context.wrap_bio(self.incoming, self.outgoing)
        while True:
            try:
                return self.tls.do_handshake()
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                if not (data := self.socket.recv(1 << 16)):
                    raise Temporary("the handshake was cut") from None
                self.incoming.write(data)

    def start_compression(self):
        self.deflater, self.inflater = zlib.compressobj(wbits=-15), zlib.decompressobj(-15)


class Pipeline:
    """One connection for the user NAME. A subclass has the port's name as `service`, a pattern for its `notice`, prepare(wire), script() and check(answers)."""

    def __init__(self, story, name, daemon, layer, rng):
        self.story, self.name, self.daemon, self.layer, self.rng = story, name, daemon, layer, rng
        self.account, self.ledger = story.model.accounts[name], story.model.ledger
        self.proxy_response = plain_response(name, "frontend") if daemon.role == "backend" else None

    def __str__(self):
        return f"{self.service} ({self.layer}) at {self.daemon.name}"

    def new_message(self):
        subject = self.ledger.offer(self.account)
        return subject, text_of(subject, self.rng.choice([0, 0, 6000]))

    def run(self, pause=lambda: None):
        """PAUSE is called when a random part of the commands has been sent, and nothing has been read."""
        crashes = len(self.daemon.exits)
        try:
            with connection_errors(), contextlib.closing((wire := Wire(getattr(self.daemon, self.service))).socket):
                self.prepare(wire)
                received = self.exchange(wire, self.script(), pause)
        except Temporary as error:
            assert self.story.may_fail(), f"{self}: {error!r}"
            return
        try:
            is_complete = self.check(io.BytesIO(received))
        except Truncated:
            assert self.story.may_fail(), f"{self}: the end is within a message: {received[-300:]}"
            return
        has_notice = self.story.may_fail() and re.search(self.notice, received[-1000:])
        is_cut = any(line.startswith(("crash", "fail", "cut", "reset")) for line in schedule.fired()) or len(self.daemon.exits) > crashes
        is_unopened = self.layer == TLS and not received and self.story.may_fail()  # a client finishes its handshake before the server does
        assert is_complete or has_notice or is_cut or is_unopened, f"{self}: commands are not answered, and there is no notice: {received[-300:]}"

    def exchange(self, wire, script, pause):
        cut = self.rng.choice([len(script), self.rng.randrange(len(script))])
        try:
            wire.send(script[:cut])
            pause()
            wire.send(script[cut:])
            wire.end_output()
        except TimeoutError:
            raise
        except OSError:
            pass  # the daemon has closed the connection, and its last words are still to be read
        return b"".join(iter(wire.receive, None))


class ImapPipeline(Pipeline):
    service, notice = "imap", rb"\* BYE .*\r\n\Z"

    def prepare(self, wire):
        self.commands = [f"AUTHENTICATE PLAIN {self.proxy_response}" if self.proxy_response else f"LOGIN {self.name} {self.account.password}"]
        wire.expect("", r"\* ", r"\* OK")
        if self.layer == TLS:
            wire.expect("s STARTTLS", "s ", "s OK")
            wire.start_tls()
        elif self.layer == COMPRESS:
            wire.expect("s " + self.commands.pop(), "s ", "s OK")
            wire.expect("s COMPRESS DEFLATE", "s ", "s OK")
            wire.start_compression()

    def script(self):
        (first, first_text), (second, second_text) = self.new_message(), self.new_message()
        copy = f"UID COPY $ {COPIES}"
        self.effects = {f"APPEND INBOX {literal(first_text)}": (self.ledger.acknowledged, first),
                        f"APPEND INBOX {literal(second_text)}": (self.ledger.acknowledged, second), copy: (self.ledger.copied, first)}
        self.commands += ["SELECT INBOX", *list(self.effects)[:2], "NOOP", f"UID SEARCH RETURN (SAVE) SUBJECT {first}", copy,
                          *self.rng.sample(["UID FETCH 1:3 BODY[]", "UID STORE 1 FLAGS (\\Flagged)", f"STATUS {COPIES} (MESSAGES)", 'LIST "" *', "NOOP"], 4),
                          *self.rng.choice([(), ["LOGOUT"]])]
        return "".join(f"t{number} {command}\r\n" for number, command in enumerate(self.commands))

    @staticmethod
    def tagged_lines(answers):
        while line := answers.readline():
            if not line.endswith(b"\r\n"):
                raise Truncated
            if size := re.search(rb"\{(\d+)\}\r\n", line):
                if len(text := answers.read(int(size[1]))) < int(size[1]):
                    raise Truncated
                assert re.search(rb"Subject: (m\d+)\r\n\r\n(x{78}\r\n)*text of \1\r\n\Z", text), f"a message is damaged: {text[:100]} ... {text[-100:]}"
            elif re.match(rb"t\d+ ", line):
                yield line.decode().strip().split(" ", 1)

    def check(self, answers):
        count, has_failed = 0, False
        for count, (tag, answer) in enumerate(self.tagged_lines(answers), 1):
            assert tag == f"t{count - 1}", f"{self}: the answer number {count - 1} is {tag} {answer}"
            command = self.commands[count - 1]
            if not answer.startswith("OK"):
                # A member refuses for good what has moved away, and a later command may depend on one that has failed.
                is_excused = has_failed or TEMPORARY_IMAP.match(answer) or self.daemon.role == "backend"
                assert is_excused and self.story.may_fail(), f"{self}: {command[:40]}: {answer}"
                has_failed = True
            elif command in self.effects and (command.startswith("APPEND") or not has_failed):
                subjects, subject = self.effects[command]
                subjects.add(subject)
        return count == len(self.commands)


class LmtpPipeline(Pipeline):
    service, notice = "lmtp", rb"421 .*\r\n\Z"

    def prepare(self, wire):
        wire.expect("", r"\d{3} ", "220")
        if self.layer == TLS:
            wire.expect("LHLO mta", r"\d{3} ", "250")
            wire.expect("STARTTLS", r"\d{3} ", "220")
            wire.start_tls()

    def script(self):
        self.commands = [("LHLO mta", 250, None)]
        for subject, text in self.new_message(), self.new_message():
            self.commands += [("MAIL FROM:<>", 250, None), (f"RCPT TO:<{address_of(self.name)}>", 250, None), ("DATA", 354, None), (text + ".", 250, subject)]
        self.commands += self.rng.choice([[], [("QUIT", 221, None)]])
        return "".join(command + "\r\n" for command, _, _ in self.commands)

    def check(self, answers):
        replies = re.findall(r"(?m)^\d{3} .*", answers.read().decode())
        for (command, code, subject), reply in zip(self.commands, replies):
            if not reply.startswith(str(code)):
                assert (reply.startswith("4") or self.daemon.role == "backend") and self.story.may_fail(), f"{self}: {command[:40]}: {reply}"
                if not subject:
                    return True  # the lines of the message count as commands now
            elif subject:
                self.ledger.acknowledged.add(subject)
        assert all(reply.startswith("421") for reply in replies[len(self.commands):]), f"{self}: too many replies: {replies}"
        return len(replies) >= len(self.commands)


class Pop3Pipeline(Pipeline):
    service, notice = "pop3", rb"-ERR .*\r\n\Z"
    TEMPORARY = b"-ERR [SYS/TEMP]"
    LONG_ANSWERS = ("RETR", "TOP", "UIDL", "LIST")

    def prepare(self, wire):
        wire.expect("", r"[-+]", r"\+OK")
        if self.layer == TLS:
            wire.expect("STLS", r"[-+]", r"\+OK")
            wire.start_tls()

    def script(self):
        login = [f"AUTH PLAIN {self.proxy_response}"] if self.proxy_response else [f"USER {self.name}", f"PASS {self.account.password}"]
        self.commands = [*login, *self.rng.sample(["STAT", "RETR 1", "RETR 2", "TOP 1 0", "UIDL", "LIST", "NOOP"], 6), *self.rng.choice([(), ["QUIT"]])]
        return "".join(command + "\r\n" for command in self.commands)

    def check(self, answers):
        has_failed = False
        for command in self.commands:
            if not (line := answers.readline()):
                return False
            if not line.startswith(b"+OK"):
                is_excused = has_failed or line.startswith(self.TEMPORARY) or self.daemon.role == "backend"
                assert line.startswith(b"-ERR") and is_excused and self.story.may_fail(), f"{self}: {command}: {line}"
                has_failed = True
            elif command.startswith(self.LONG_ANSWERS):
                while (line := answers.readline()) != b".\r\n":
                    if not line:
                        raise Truncated
                    assert not line.startswith((b"+OK", b"-ERR")), f"{self}: the answer to {command} contains {line}"
        assert not (rest := answers.read()) or rest.startswith(self.TEMPORARY), f"{self}: too many answers: {rest[:200]}"
        return True


LAYERS = {ImapPipeline: (PLAIN, TLS, COMPRESS), LmtpPipeline: (PLAIN, TLS), Pop3Pipeline: (PLAIN, TLS)}
