"""A JMAP client, and a cluster for it. The fixtures `jmap_cluster`, `new_user` and `user` are available in all tests."""
import base64
import collections
import contextlib
import email.utils
import itertools
import json
import os
import time
import urllib.parse
from http.client import HTTPConnection

import pytest

from local import Lmtp
from mta import Smtp
from roost import PASSWORD, Murder, Raw, wait_for_level

URN = "urn:ietf:params:jmap:"
CORE, MAIL = URN + "core", URN + "mail"
USING = [URN + name for name in "core mail submission vacationresponse quota sieve blob mdn principals".split()]
WITHOUT_ACCOUNT = ("Core/", "PushSubscription/")
MAX_USERS = 1000

Response = collections.namedtuple("Response", "status fields body")


class MethodError(Exception):
    def __init__(self, arguments):
        super().__init__(arguments)
        self.arguments, self.type = arguments, arguments["type"]


def basic(name, password=PASSWORD):
    return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()


def reference(call_id, name, path):
    return {"resultOf": call_id, "name": name, "path": path}


def message(subject="Hello", body="Some text.", **fields):
    """A small message. An underscore in the name of a field stands for a hyphen, and None omits the field."""
    head = {"From": "Ann <ann@example.org>", "To": "bob@example.org", "Subject": subject, "Date": "Mon, 23 Nov 2026 12:00:00 +0100",
            "Message_ID": email.utils.make_msgid(domain="example.org"), **fields}
    return ("".join(f"{name.replace('_', '-')}: {value}\r\n" for name, value in head.items() if value is not None) + f"\r\n{body}\r\n").encode()


class Client:
    """One user at one frontend. .name is the login, and .account the id of the user's own account."""

    def __init__(self, frontend, name, authorization=None, timeout=45):
        self.frontend, self.name, self.authorization = frontend, name, authorization or basic(name)
        self.connection = HTTPConnection("127.0.0.1", frontend.http, timeout=timeout)
        self.own_account = self.own_imap = None
        self.imap_password = PASSWORD

    def close(self):
        self.connection.close()
        if self.own_imap:
            self.own_imap.close()

    def http(self, method, path, body=None, fields=None):
        """A field whose value is None is omitted. The names of the response's fields are in lower case."""
        fields = {"Authorization": self.authorization, **(fields or {})}
        self.connection.request(method, path, body, {name: value for name, value in fields.items() if value is not None})
        r = self.connection.getresponse()
        return Response(r.status, {name.lower(): r.getheader(name) for name in r.headers}, r.read())

    def session(self):
        r = self.http("GET", "/.well-known/jmap")
        assert r.status == 200, r
        return json.loads(r.body)

    @property
    def account(self):
        self.own_account = self.own_account or self.session()["primaryAccounts"][MAIL]
        return self.own_account

    def post(self, body):
        """The HTTP response to BODY, which is bytes or a value for JSON."""
        return self.http("POST", "/jmap/api", body if isinstance(body, bytes) else json.dumps(body).encode(), {"Content-Type": "application/json"})

    def invocation(self, number, method, arguments, call_id=None):
        has_account = not method.startswith(WITHOUT_ACCOUNT) and "#accountId" not in arguments
        return [method, {"accountId": self.account, **arguments} if has_account else arguments, call_id or str(number)]

    def request(self, *calls, using=USING, **members):
        """The Response object. A call is (method, arguments) or (method, arguments, id). The ids default to "0", "1" and so on, and
        accountId to the user's own."""
        r = self.post({"using": using, "methodCalls": [self.invocation(i, *call) for i, call in enumerate(calls)], **members})
        assert r.status == 200, r
        return json.loads(r.body)

    def responses(self, *calls, **options):
        """The list of [name, arguments, id]."""
        return self.request(*calls, **options)["methodResponses"]

    def call(self, method, arguments=None, /, **more):
        """The arguments of the first response. An error raises MethodError."""
        name, result, _ = self.responses((method, {**(arguments or {}), **more}))[0]
        if name == "error":
            raise MethodError(result)
        assert name == method
        return result

    def error(self, method, arguments=None, /, **more):
        """The type of the error with which the call must fail."""
        with pytest.raises(MethodError) as caught:
            self.call(method, arguments, **more)
        return caught.value.type

    def try_upload(self, data, type="application/octet-stream", account=None):
        return self.http("POST", f"/jmap/upload/{account or self.account}", data, {"Content-Type": type})

    def upload(self, data, type="application/octet-stream", account=None):
        """The blob's id."""
        r = self.try_upload(data, type, account)
        assert r.status == 200, r
        return json.loads(r.body)["blobId"]

    def try_download(self, blob, type="application/octet-stream", name="blob", account=None):
        blob, name, type = (urllib.parse.quote(text, safe="") for text in (blob, name, type))
        return self.http("GET", f"/jmap/download/{account or self.account}/{blob}/{name}?type={type}")

    def download(self, blob, account=None):
        r = self.try_download(blob, account=account)
        assert r.status == 200, r
        return r.body

    def imap(self, command):
        """The untagged lines of an IMAP command that must succeed. All commands share one session."""
        self.own_imap = self.own_imap or Raw(self.frontend.imap).login(self.name, self.imap_password)
        lines, done = self.own_imap.cmd(command)
        assert done.startswith("OK"), done
        return lines

    def append(self, text=None, mailbox="INBOX", flags="", date=None):
        """Add a message by IMAP, and return its EMAILID. DATE is as in "01-Jan-2026 10:00:00 +0000". The mailbox stays examined."""
        text = text or message()
        self.imap(f'APPEND "{mailbox}" ({flags}) '.encode() + (f'"{date}" '.encode() if date else b"") + b"{%d+}\r\n" % len(text) + text)
        self.imap(f'EXAMINE "{mailbox}"')
        return next(line for line in self.imap("FETCH * EMAILID") if "EMAILID (" in line).partition("EMAILID (")[2].partition(")")[0]

    def mailbox_id(self, mailbox="INBOX"):
        """Its MAILBOXID, by IMAP."""
        return next(line for line in self.imap(f'STATUS "{mailbox}" (MAILBOXID)') if "MAILBOXID (" in line).partition("MAILBOXID (")[2].partition(")")[0]

    def deliver(self, text=None, sender="ann@example.org", recipient=None):
        """Add a message by LMTP."""
        lmtp = Lmtp(f"127.0.0.1:{self.frontend.lmtp}")
        replies = lmtp.deliver(sender, [recipient or self.name], text or message())
        lmtp.close()
        assert replies[0][0] == 250, replies


@contextlib.contextmanager
def attempts(member, name, account, using=USING):
    """A function (method, arguments) that sends the next attempt of one call straight to the master MEMBER, as a frontend does after a failover.
    Its result is that of Client.call(). ACCOUNT is the own account of the user NAME."""
    head = {"user": name, "userId": account, "peer": "", "accountId": account, "root": f"user.{name}", "using": using,
            "time": int(time.time()), "number": 1, "lane": os.urandom(16).hex()}
    numbers = itertools.count()

    def send(method, arguments):
        text = json.dumps({**head, "method": method, "arguments": {"accountId": account, **arguments}, "attempt": next(numbers)})
        lines, done = link.cmd(f"XJMAP CALL {{{len(text)}+}}\r\n{text} ~{{0+}}\r\n")
        assert done.startswith("OK"), (lines, done)
        lines = [line for line in lines if not line.startswith("* OK [INPROGRESS")]
        if method not in lines[0]:
            raise MethodError(json.loads(lines[1]))
        return json.loads(lines[1])
    with contextlib.closing(Raw(member.imap).login("frontend")) as link:
        yield send


def send_twice(member, name, account, method, arguments, using=USING):
    """The results of two equal attempts()."""
    with attempts(member, name, account, using) as send:
        return send(method, arguments), send(method, arguments)


class JmapCluster(Murder):
    """A frontend .front with HTTP before the servers backenda and backendb, or BACKENDS. Outgoing mail arrives in .mta.mails(). VALUES are
    keys for all backends and the frontend."""

    def __init__(self, backends=None, rules=None, **values):
        self.mta = Smtp()
        self.values = {"smtp_backend": "host", "smtp_host": self.mta.address, "smtp_helo_name": "mail.example.org", "maxmessagesize": "4M", **values}
        super().__init__([f"u{i}" for i in range(MAX_USERS)], backends or {"backenda": ["backenda1"], "backendb": ["backendb1"]}, self.values, sieve=True,
                         rules=rules)
        self.companions.append(self.mta)
        self.numbers = itertools.count()

    def start(self):
        super().start()
        self.front = self.add_frontend(self.values, web=True)
        wait_for_level(self)
        self.administrator = Client(self.front, "admin")
        return self

    def stop(self):
        self.administrator.close()
        super().stop()

    def admin(self, command):
        """Client.imap() as the administrator."""
        return self.administrator.imap(command)

    def new_name(self):
        """A name with a password and without an INBOX."""
        return f"u{next(self.numbers)}"

    def new_user(self, server="backenda"):
        """The Client of a new user, who has only an INBOX."""
        name = self.new_name()
        self.admin(f"CREATE user/{name} {server}")
        return Client(self.front, name)


@pytest.fixture(scope="session")
def jmap_cluster():
    cluster = JmapCluster(defaultdomain="example.org").start()
    yield cluster
    cluster.stop()


@pytest.fixture
def new_user(jmap_cluster):
    """JmapCluster.new_user(), for clients that are closed after the test."""
    clients = []

    def make(server="backenda"):
        clients.append(jmap_cluster.new_user(server))
        return clients[-1]
    yield make
    for client in clients:
        client.close()


@pytest.fixture
def user(new_user):
    return new_user()
