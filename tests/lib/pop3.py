"""A POP3 client that speaks lines."""
import socket

from roost import PASSWORD, needs_proxy, plain_response


class Pop3:
    def __init__(self, port, user=None, password=PASSWORD, timeout=20, host="127.0.0.1", greeted=True):
        """Logged in as USER, if one is named. At the backend of a site, it logs in as a frontend does."""
        self.s = socket.create_connection((host, port), timeout)
        self.s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.f = self.s.makefile("rb")
        if greeted:
            self.greeting = self.line()
            assert self.greeting.startswith("+OK"), self.greeting
        if user and needs_proxy(port, user):
            self.welcome = self.ok(f"AUTH PLAIN {plain_response(user, 'frontend', password)}")
        elif user:
            self.ok(f"USER {user}")
            self.welcome = self.ok(f"PASS {password}")

    def tls(self, context, host):
        self.f.close()
        self.s = context.wrap_socket(self.s, server_hostname=host)
        self.f = self.s.makefile("rb")
        return self

    def send(self, data):
        self.s.sendall(data if isinstance(data, bytes) else data.encode())

    def line(self):
        """"" at the end of the connection."""
        return self.f.readline().decode("utf-8", "replace").rstrip("\r\n")

    def cmd(self, text):
        self.send(text + "\r\n")
        return self.line()

    def ok(self, text):
        line = self.cmd(text)
        assert line.startswith("+OK"), (text, line)
        return line[4:]

    def err(self, text, code=None):
        line = self.cmd(text)
        assert line.startswith("-ERR " + (f"[{code}] " if code else "")), (text, line)
        return line

    def rest(self):
        """The octets of an answer of many lines, as they were before dots were doubled; each line ends as it came."""
        text, end = bytearray(b"\n"), b"\n.\r\n"
        while not text.endswith(end):
            waiting = self.f.peek()  # reading line by line is slow for a large message
            if not waiting:
                raise EOFError(bytes(text[-200:]))
            tail = text[-3:]
            at = (tail + waiting).find(end)
            text += self.f.read(len(waiting) if at < 0 else at + len(end) - len(tail))
        return bytes(text[:-3].replace(b"\n.", b"\n")[1:])

    def many(self, text):
        self.ok(text)
        return self.rest()

    def rows(self, text):
        """LIST, UIDL: {number: value}."""
        return {int(n): v for n, v in (row.split(" ") for row in self.many(text).decode().splitlines())}

    def plain(self, user, password=PASSWORD, authzid=""):
        return plain_response(authzid, user, password)

    def close(self):
        self.f.close()
        self.s.close()
