"""Clients that distinguish a final answer from a temporary error, for tests/cluster/promises."""
import contextlib
import errno
import http.client
import json
import re
import types

import jmap
from addresses import exchange, netstring
from login import plain
from promise_cluster import PATIENCE
from roost import Raw, needs_proxy, plain_response

TEMPORARY_IMAP = re.compile(r"NO \[(UNAVAILABLE|INUSE|SERVERBUG)\]")
TEMPORARY_JMAP = ("serverUnavailable", "serverFail", "serverPartialFail")


class Temporary(Exception):
    """The request got no final answer. If it was a change, it may have happened or not."""


class Denied(Exception):
    """The login was refused for good."""


class Unexpected(AssertionError):
    """A request was refused for good, although it should succeed for every complete account."""


@contextlib.contextmanager
def connection_errors():
    """A lost connection is a temporary error. Silence for PATIENCE is a hang, which fails the test."""
    try:
        yield
    except (ConnectionError, EOFError, http.client.HTTPException) as error:
        raise Temporary(repr(error)) from None
    except OSError as error:
        if error.errno != errno.ENOTCONN:  # some calls report a reset in this way
            raise
        raise Temporary(repr(error)) from None


@contextlib.contextmanager
def connected(port):
    with connection_errors(), contextlib.closing(Raw(port, PATIENCE)) as connection:
        yield connection


def text_of(subject, size=0):
    return f"Subject: {subject}\r\n\r\n" + ("x" * 78 + "\r\n") * (size // 80) + f"text of {subject}\r\n"


def literal(text):
    return f"{{{len(text)}+}}\r\n{text}"


class Imap:
    def __init__(self, connection):
        self.connection = connection

    def attempt(self, command):
        """The untagged lines as one text, and the final answer."""
        lines, done = self.connection.cmd(command)
        if TEMPORARY_IMAP.match(done):
            raise Temporary(f"{command[:60]}: {done}")
        return "\n".join(lines), done

    def must(self, command):
        text, done = self.attempt(command)
        if not done.startswith("OK"):
            raise Unexpected(f"{command[:60]}: {done}")
        return text

    def subjects(self, folder):
        """Of all its messages, whose texts must be intact."""
        self.must(f'EXAMINE "{folder}"')
        text = self.must("UID FETCH 1:* BODY.PEEK[]")
        subjects = re.findall(r"(?m)^Subject: (m\d+)$", text)
        assert subjects == re.findall(r"(?m)^text of (m\d+)$", text), text[:2000]
        return subjects


@contextlib.contextmanager
def imap(daemon, name, password):
    with connected(daemon.imap) as connection:
        if not (greeting := connection.line()).startswith("* OK"):
            raise Temporary(greeting)
        session = Imap(connection)
        login = f"AUTHENTICATE PLAIN {plain_response(name, 'frontend')}" if needs_proxy(daemon.imap, name) else f'LOGIN "{name}" "{password}"'
        if not (done := session.attempt(login)[1]).startswith("OK"):
            raise Denied(done)
        yield session


@contextlib.contextmanager
def pop3(daemon, name, password):
    """A function that sends a command whose answer is one line."""
    def ask(command):
        if command:
            connection.send(command + "\r\n")
        if (line := connection.line()).startswith(("-ERR [AUTH]", "-ERR [SYS/PERM]")):
            raise Denied(line)
        if not line.startswith("+OK"):
            raise Temporary(line)
    with connected(daemon.pop3) as connection:
        for command in None, f"USER {name}", f"PASS {password}", "STAT":
            ask(command)
        yield ask


@contextlib.contextmanager
def managesieve(daemon, name, password):
    """A function that sends a command, and returns the lines of its answer."""
    def ask(command):
        if command:
            connection.send(command + "\r\n")
        lines = [connection.line()]
        while lines[-1] and not lines[-1].startswith(("OK", "NO", "BYE")):
            lines.append(connection.line())
        if not lines[-1] or lines[-1].startswith(("BYE", "NO (TRYLATER)")):
            raise Temporary(lines[-1])
        return lines
    with connected(daemon.sieve) as connection:
        ask(None)
        if not (last := ask(f'AUTHENTICATE "PLAIN" "{plain(name, password)}"')[-1]).startswith("OK"):
            raise Denied(last)
        yield ask


def deliver(daemon, address, text):
    """Whether the message is accepted, rather than bounced."""
    with connected(daemon.lmtp) as connection:
        for line in None, "LHLO mta", "MAIL FROM:<sender@example.net>", f"RCPT TO:<{address}>", "DATA", text + ".":
            if line:
                connection.send(line + "\r\n")
            code, reply = connection.reply()
            if code == 0 or code // 100 == 4:
                raise Temporary(f"{code} {reply}")
            if code >= 500:
                return False
        return True


def look_up(frontend, table, key):
    """The value in a socketmap, or None."""
    with connected(frontend.socketmap) as connection:
        reply = "".join(exchange(connection.s, netstring(f"{table} {key}")))
    if not reply or reply.startswith(("TEMP", "TIMEOUT")):
        raise Temporary(reply)
    assert reply.startswith(("OK ", "NOTFOUND")), reply
    return reply[3:] if reply.startswith("OK ") else None


class Web(jmap.Client):
    """A client of JMAP, DAV or the API at PORT."""

    def __init__(self, port, name, password):
        super().__init__(types.SimpleNamespace(http=port), name, jmap.basic(name, password), PATIENCE)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def http(self, method, path, body=None, fields=None):
        with connection_errors():
            response = super().http(method, path, body, fields)
        if response.status >= 500:
            raise Temporary(f"{method} {path}: {response.status} {response.body.decode()}")
        if response.status == 401:
            raise Denied(response.body)
        return response

    def session(self):
        response = self.http("GET", "/.well-known/jmap")
        if response.status != 200 or jmap.MAIL not in (session := json.loads(response.body))["primaryAccounts"]:
            raise Unexpected(f"JMAP shows no account: {response.status} {response.body[:200]}")
        return session

    def results(self, *calls):
        """The arguments of the responses to these JMAP calls."""
        responses = self.responses(*calls)
        for name, arguments, _ in responses:
            errors = [arguments] if name == "error" else [error for key in ("notCreated", "notUpdated") for error in (arguments.get(key) or {}).values()]
            if any(error["type"] in TEMPORARY_JMAP for error in errors):
                raise Temporary(arguments)
            if name == "error":
                raise Unexpected(responses)
        return [arguments for _, arguments, _ in responses]

    def api(self, method, path, body=None):
        """The status and the JSON of the response. Its warning is kept in self.warning."""
        response = self.http(method, "/api/v1" + path, body and json.dumps(body), body and {"Content-Type": "application/json"})
        self.warning = response.fields.get("roost-warning", "")
        return response.status, json.loads(response.body or "{}")
