"""A cluster with aliases, and clients for the services that an MTA asks."""
import base64
import socket
import uuid

import registry
from lmtp_commands import deliver, say
from roost import PASSWORD, Murder, Raw, free_port, wait_for


class AliasSite(Murder):
    def open(self, users, web=False, **frontend):
        """USERS: the server of each."""
        self.start()
        self.socketmap, self.auth = free_port(), free_port()
        self.front = self.add_frontend({"socketmap_listen": f"127.0.0.1:{self.socketmap}", "socketmap_socket": self.dir + "/map",
                                        "dovecot_auth_listen": f"127.0.0.1:{self.auth}", "dovecot_auth_socket": self.dir + "/auth", **frontend}, web=web)
        self.registry = registry.connect(self)
        with open(self.config, "a") as f:
            f.writelines(f"{key}: {frontend[key]}\n" for key in ("virtdomains", "defaultdomain") if key in frontend)
        if self.is_site:
            for domain in sorted({name.partition("@")[2] for name in users} - {"", self.front.values.get("defaultdomain")}):
                self.roost("domain", "create", domain)
        for name, server in users.items():
            self.add_user(name, server)
        return self

    def add_user(self, name, server="backenda"):
        with self.imap("admin", member=self.front) as admin:
            assert admin.xatom("CREATE", f"user/{name}", server)[0] == "OK"
        return wait_for(lambda: (account := self.registry.account(name)) and account["state"] == "active" and account, "the account")

    def alias(self, *words, status=0):
        """After a change, the frontend has it."""
        result = self.roost("alias", *words, status=status)
        if status == 0 and words[0] not in ("list", "show"):
            self.wait_for_frontend()
        return result

    def wait_for_frontend(self):
        """Records arrive in order, so one more alias shows that all have."""
        name = uuid.uuid4().hex + "@probe.test"
        self.registry.put("alias/" + name, {"forwards": ["x@outside.test"]})
        wait_for(lambda: self.ask("aliases", name) == "OK x@outside.test", "the frontend has the records")
        self.registry.put("alias/" + name, None)

    def ask(self, table, key):
        with socket.create_connection(("127.0.0.1", self.socketmap), timeout=30) as s:
            return exchange(s, netstring(f"{table} {key}"))[0].strip()

    def send(self, *to, message=None):
        """The message, and the last reply for each recipient."""
        message = message or f"Message-ID: <{uuid.uuid4().hex}@test>\r\nTo: {to[0]}\r\n\r\ntext\r\n".encode()
        c = Raw(self.front.lmtp, timeout=90)
        c.reply()
        say(c, "LHLO mta")
        replies = deliver(c, to, message)
        assert say(c, "NOOP")[0] == 250, "there is one reply for each RCPT"
        c.close()
        return message, replies

    def codes(self, *to):
        return [code for code, _ in self.send(*to)[1]]

    def copies(self, message, mailbox):
        with self.imap("admin", member=self.front, mailbox=mailbox) as admin:
            return len(admin.search(None, "HEADER", "Message-ID", message.split(b"<")[1].split(b">")[0].decode())[1][0].split())


def netstring(text):
    return b"%d:%s," % (len(text.encode()), text.encode())


def exchange(s, requests):
    """Send REQUESTS, end the output as Exim does, and return the replies."""
    s.sendall(requests)
    s.shutdown(socket.SHUT_WR)
    data, replies = s.makefile("rb").read(), []
    while data:
        length, data = data.split(b":", 1)
        replies.append(data[:int(length)].decode())
        assert data[int(length):][:1] == b","
        data = data[int(length) + 1:]
    return replies


def b64(text):
    return base64.b64encode(text.encode()).decode()


class AuthClient:
    """Dovecot's authentication protocol. ADDRESS is a port or a path."""

    def __init__(self, address, minor=2):
        self.socket = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
        self.socket.settimeout(60)
        self.socket.connect(address if isinstance(address, str) else ("127.0.0.1", address))
        self.lines = self.socket.makefile()
        self.handshake = list(iter(lambda: self.lines.readline() or "DONE\n", "DONE\n"))
        self.socket.sendall(f"VERSION\t1\t{minor}\nCPID\t1\n".encode())

    def ask(self, *fields):
        """The reply's fields; none if the connection was closed."""
        self.socket.sendall("\t".join(fields).encode() + b"\n")
        return self.lines.readline().split()

    def bearer(self, token):
        return self.ask("AUTH", "1", "OAUTHBEARER", "service=smtp", "resp=" + b64(f"n,,\1auth=Bearer {token}\1\1"))

    def plain(self, user, password=PASSWORD, acts_as="", client="192.0.2.1"):
        return self.ask("AUTH", "1", "PLAIN", "service=smtp", f"rip={client}", "resp=" + b64(f"{acts_as}\0{user}\0{password}"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.lines.close()
        self.socket.close()
