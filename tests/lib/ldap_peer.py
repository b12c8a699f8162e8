"""A scripted LDAP server on loopback, for what slapd does not do: Active Directory's ranges, and answers that never end."""
import socket
import socketserver
import threading

PAGING = b"1.2.840.113556.1.4.319"


def ber(tag, *parts):
    body = b"".join(p.encode() if isinstance(p, str) else p for p in parts)
    return bytes([tag]) + (bytes([len(body)]) if len(body) < 128 else b"\x84" + len(body).to_bytes(4, "big")) + body


def elements(data):
    """The tags and contents of the BER elements in DATA."""
    found = []
    while data:
        extra = data[1] & 127 if data[1] > 127 else 0
        end = 2 + extra + (int.from_bytes(data[2:2 + extra], "big") if extra else data[1])
        found.append((data[0], data[2 + extra:end]))
        data = data[end:]
    return found


def found(dn, attribute=None, values=()):
    pairs = [ber(0x30, ber(4, attribute), ber(0x31, *(ber(4, v) for v in values)))] if attribute else []
    return ber(0x64, ber(4, dn), ber(0x30, *pairs))


def reference(url):
    return ber(0x73, ber(4, url))


def done(code=0, cookie=None, tag=0x65):
    result = ber(tag, ber(10, bytes([code])), ber(4), ber(4))
    if cookie is None:
        return result
    return result + ber(0xa0, ber(0x30, ber(4, PAGING), ber(4, ber(0x30, ber(2, b"\0"), ber(4, cookie)))))


class Half(bytes):
    """An answer of which only the first half is sent."""


class LdapPeer(socketserver.ThreadingTCPServer):
    """ANSWER(base, filter, attribute) gives the messages for a search; the filter is BER. `searches` has these arguments,
    and `binds` the bind requests."""
    daemon_threads = True

    def __init__(self, answer):
        super().__init__(("127.0.0.1", 0), Connection)
        self.answer, self.searches, self.binds = answer, [], []
        self.url = f"ldap://127.0.0.1:{self.server_address[1]}/"
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def stop(self):
        self.shutdown()
        self.server_close()


class Connection(socketserver.StreamRequestHandler):
    disable_nagle_algorithm = True

    def handle(self):
        try:
            while head := self.rfile.read(2):
                size = int.from_bytes(self.rfile.read(head[1] & 127), "big") if head[1] > 127 else head[1]
                (_, number), (tag, body), *_ = elements(self.rfile.read(size))
                for answer in self.answers(tag, body):
                    message = ber(0x30, ber(2, number), answer)
                    self.wfile.write(message[:len(message) // 2] if isinstance(answer, Half) else message)
        except (ConnectionError, SystemExit):  # the second ends threads that outlive their test
            pass

    def answers(self, tag, body):
        if tag == 0x60:
            self.server.binds.append(body)
            return [done(tag=0x61)]
        if tag == 0x77:
            self.wfile.write(ber(0x30, ber(2, b"\1"), done(tag=0x78)))  # STARTTLS is accepted, and no handshake follows
            self.rfile.read()
        if tag != 0x63:
            return []
        fields = [content for _, content in elements(body)]
        search = fields[0].decode(), fields[6], elements(fields[7])[0][1].decode()
        self.server.searches.append(search)
        return self.server.answer(*search) if search[0] else [done()]


def silent_server():
    """A socket that takes connections and never answers."""
    return socket.create_server(("127.0.0.1", 0))
