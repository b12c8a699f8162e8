"""A cluster whose frontend has a login process, and clients that take the frontend's place in it."""
import collections
import contextlib
import hashlib
import hmac
import itertools
import json
import os
import pathlib
import re
import socket
import struct
import time

from jmap import USING
from roost import RESTRICTED, RESTRICTED_PASSWORD, ROOST, Murder, Raw, plain_response, server_salt, status, wait_for, wait_for_level

# See login_wire.h and login.h.
Message = collections.namedtuple("Message", "kind id code flags count connection given given_name service peer name user account ticket detail data "
                                 "exporter end_point unique certified", defaults=[0] * 8 + [b""] * 12)
PING, STATUS, RELOAD, PASSWORD, MECHANISM, RESPONSE, ABANDON, RENEW, SOURCE, RECHECK, GROUPS, AUDIT, HTTP = range(13)
IS_TLS, IS_LOOPBACK, HAS_DATA, IS_REPEATED, IS_CONSOLE = 1, 2, 32, 64, 128
CONTINUE, OK, REFUSED, UNAVAILABLE = range(4)
MAX_MAPPING = 200 << 20  # larger ones are a sanitizer's shadow, or reserved address space


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def encode(kind, **members):
    m = Message(kind, **{k: v.encode() if isinstance(v, str) else v for k, v in members.items()})
    body = b"".join(varint(v) if isinstance(v, int) else varint(len(v)) + v for v in m)
    return struct.pack("<I", len(body) + 4) + body


class Channel(contextlib.closing):
    """A connection to the login process of FRONTEND."""

    def __init__(self, frontend):
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(30)
            s.connect(frontend.login_socket)
            self.file = s.makefile("rwb")
        super().__init__(self.file)

    def __enter__(self):
        return self

    def write(self, data):
        self.file.write(data)
        self.file.flush()

    def send(self, kind, **members):
        self.write(encode(kind, **members))

    def number(self):
        (byte,) = self.file.read(1)
        return byte if byte < 128 else byte & 127 | self.number() << 7

    def receive(self):
        """None: the connection has ended."""
        if not self.file.read(4):
            return None
        return Message(*[self.number() if default == 0 else self.file.read(self.number()) for default in Message()])

    def ask(self, kind, **members):
        self.send(kind, **members)
        return self.receive()

    def log_in(self, name, password, service="imap"):
        return self.ask(PASSWORD, service=service, name=name, data=password, peer="127.0.0.1:1", flags=IS_LOOPBACK)


def server_key(server, password):
    return "roost-key~" + hmac.digest(hashlib.pbkdf2_hmac("sha256", password.encode(), server_salt(server), 4096), b"Client Key", "sha256").hex()


def memory_of(pid):
    with open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for start, end in re.findall(r"(?m)^(\w+)-(\w+) rw", pathlib.Path(f"/proc/{pid}/maps").read_text()):
            size = int(end, 16) - int(start, 16)
            with contextlib.suppress(OSError):  # it was unmapped meanwhile
                yield os.pread(memory.fileno(), size, int(start, 16)).strip(b"\0") if size <= MAX_MAPPING else b""


class Site(Murder):
    """The pair backenda, the server backendb, and the frontend .front with VALUES."""

    def __init__(self, rules=None, setup=ROOST, **values):
        super().__init__(["fred"], {"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}, sieve=True, rules=rules, setup=setup)
        self.values, self.numbers = values, itertools.count()
        self.add_directory_status()

    def __enter__(self):
        self.start()
        self.front = self.add_frontend(self.values, web=True)
        wait_for_level(self)
        wait_for(lambda: status(self.front)["keeps_accounts"], "the cluster keeps accounts")
        return self

    master = Murder.wait_master

    def roost(self, *words, **more):
        """The standard output, parsed if it is JSON. `roost status` may fail."""
        done = super().roost(*words, check=words[0] != "status", **more)
        return done.json() if "--json" in words else done.stdout

    def problems(self):
        return {p["kind"] for p in self.roost("status", "--json")["health"]["problems"]}

    def new_user(self, name=None):
        """The name and the password of a new user on backenda."""
        name, password = name or f"user{next(self.numbers)}", os.urandom(9).hex()
        self.roost("user", "create", name, "backenda", "--password-stdin", text=password)
        return name, password

    def log_in(self, name, password, service="imap"):
        """The answer of the login process, with .ticket and .account as strings."""
        with Channel(self.front) as c:
            answer = c.log_in(name, password, service)
        assert answer.code == OK
        return answer._replace(ticket=answer.ticket.decode(), account=answer.account.decode())

    def ticket_login(self, user, ticket, account=RESTRICTED):
        """The command with which a frontend presents TICKET at backenda."""
        password = RESTRICTED_PASSWORD if account == RESTRICTED else self.password
        key = server_key("backenda", password) if self.is_restricted else ""
        return f"AUTHENTICATE X-ROOST-TICKET {plain_response(user, account, key + ticket)}"

    def opens_inbox(self, user, secret, mechanism=None, account=RESTRICTED):
        """Whether the master lets a frontend with SECRET act as USER. Without a MECHANISM, it is a ticket."""
        command = f"AUTHENTICATE {mechanism} {plain_response(user, account, secret)}" if mechanism else self.ticket_login(user, secret, account)
        with contextlib.closing(Raw(self.master().imap)) as c:
            c.line()
            return c.cmd(command)[1].startswith("OK") and c.cmd('LIST "" *')[1].startswith("OK")

    def own_link(self):
        return contextlib.closing(Raw(self.master().imap).login(RESTRICTED, RESTRICTED_PASSWORD))

    def call(self, user, account, ticket, method="Mailbox/get", **more):
        """The master's complete answer to a call, as one text."""
        head = json.dumps({"user": user, "userId": account, "peer": "", "accountId": account, "root": f"user.{user}", "using": USING, "ticket": ticket,
                           "time": int(time.time()), "number": 0, "attempt": 0, "lane": "0" * 32, "method": method, "arguments": {}, **more})
        with self.own_link() as link:
            lines, done = link.cmd(f"XJMAP CALL {{{len(head)}+}}\r\n{head} ~{{0+}}\r\n")
        return "\n".join([done, *lines])
