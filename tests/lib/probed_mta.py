"""A stand-in for a host's Postfix and Rspamd, through which a frontend's probes return to it."""
import contextlib
import socket
import socketserver
import threading

import dkim

import mta
from local import Lmtp


def look_up(address, name, key):
    """The reply of a frontend's socketmap."""
    host, port = address.split(":")
    request = f"{name} {key}".encode()
    with socket.create_connection((host, int(port)), 30) as s, s.makefile("rb") as f:
        s.sendall(b"%d:%s," % (len(request), request))
        size = b"".join(iter(lambda: f.read(1).strip(b":"), b""))
        return f.read(int(size or 0)).decode()


class RelayingSession(mta.SmtpSession):
    def answer(self, line):
        if line.startswith("EHLO"):
            return f"250-mock\r\n250-SIZE {self.server.size_limit}\r\n250 DSN"
        if line.startswith("MAIL") and self.server.is_full:
            self.server.refusals += 1
            return "452 4.3.1 Insufficient system storage"
        if line.startswith("RCPT") and not look_up(self.server.socketmap, "recipients", line[9:-1]).startswith("OK"):
            return "550 5.1.1 user unknown"
        return super().answer(line)


class Relay(mta.Smtp):
    """Passes each message through FILTER, and on to the frontend's LMTP port. While it IS_STUCK, messages stay in its QUEUE."""

    def __init__(self, socketmap, filter):
        super().__init__(session=RelayingSession)
        self.socketmap, self.filter, self.lmtp = socketmap, filter, None
        self.size_limit = 1000000
        self.is_full, self.refusals = False, 0
        self.is_stuck, self.queue, self.replies = False, [], []

    def accept(self, mail):
        super().accept(mail)
        self.queue.append(mail)
        if not self.is_stuck:
            self.flush()

    def flush(self):
        mails, self.queue = self.queue, []
        for mail in mails:
            with contextlib.suppress(EOFError, OSError), contextlib.closing(Lmtp(self.lmtp)) as lmtp:
                self.replies += lmtp.deliver(mail.sender.strip("<>"), mail.recipients, self.filter(mail.text))


class MilterSession(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            offer = self.request.recv(100)
            if not self.server.is_hanging:
                self.request.sendall(offer)
            self.request.recv(1)


class Milter(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), MilterSession)
        self.address, self.is_hanging = "%s:%d" % self.server_address, False
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()


def signer(domain, selector, key):
    def sign(text):
        return dkim.sign(text, selector.encode(), domain.encode(), key, canonicalize=(b"relaxed", b"relaxed")) + text
    return sign
