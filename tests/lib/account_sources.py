"""A cluster whose frontend takes its users from LDAP or SQL, as docs/ldap-and-sql.md describes."""
import base64
import contextlib
import hashlib
import re
import textwrap

import registry
from imap_commands import literal, ok
from local import Lmtp, delivery_code
from project import read
from roost import PASSWORD, Murder, wait_for
from tools import run_on, tool
from watched import problems


def manual_keys(source):
    """The keys of the manual's example for SOURCE."""
    block = re.search(rf"^    account_source: {source}\n(?:    .*\n)+", read("docs/ldap-and-sql.md"), re.M)[0]
    return dict(line.split(": ", 1) for line in re.sub(r"\\\n\s*", "", textwrap.dedent(block)).splitlines())


def ssha(password):
    return "{SSHA}" + base64.b64encode(hashlib.sha1(password.encode() + b"salt").digest() + b"salt").decode()


class SourceSite:
    """The default domain is example.org, and "local" is a user of users_file. Answers are not cached."""

    def __init__(self, keys, backend_keys=None, rules=None, **listeners):
        """KEYS are for all frontends, and LISTENERS only for the first. RULES changes the keys of the site."""
        naming = {"virtdomains": "userid", "defaultdomain": "example.org"}
        self.m = Murder(users=["local"], limits={**naming, **(backend_keys or {})}, loops=1, sieve=True, rules=rules).start()
        self.m.expect_event("source.server.down")
        self.keys = {**naming, "account_cache_s": 0, "login_delay_ms": 0, "login_trusted_networks": "127.0.0.1", "loops": 1, **keys}
        self.front = self.m.add_frontend({**self.keys, **listeners})
        self.m.create_user("local")
        wait_for(lambda: self.account("local"), "the cluster keeps accounts")
        wait_for(lambda: self.rcpt("local@example.org") == 250, "the frontend knows the INBOX")

    def account(self, name):
        with contextlib.closing(registry.connect(self.m)) as r:
            return r.account(name)

    @contextlib.contextmanager
    def session(self, user, password, front=None):
        """The connection, and the answer to LOGIN."""
        with contextlib.closing(self.m.raw((front or self.front).imap)) as c:
            yield c, c.cmd(b"LOGIN " + literal(user) + b" " + literal(password))

    def login(self, user, password=PASSWORD, front=None):
        """The status and its code, such as "NO [UNAVAILABLE]", or "OK"."""
        with self.session(user, password, front) as (_, answer):
            return re.match(r"OK|NO \[\w+\]", answer[1])[0]

    def imap(self, user, command, password=PASSWORD):
        with self.session(user, password) as (c, answer):
            ok(answer)
            return "\n".join(map(str, ok(c.cmd(command))))

    def messages(self, user):
        return int(re.search(r"MESSAGES (\d+)", self.imap(user, "STATUS INBOX (MESSAGES)"))[1])

    def quota(self, user):
        found = re.search(r"STORAGE \d+ (\d+)", self.imap(user, "GETQUOTAROOT INBOX"))
        return found and int(found[1])

    def rcpt(self, address):
        return self.rcpt_reply(address)[0]

    def rcpt_reply(self, address):
        with contextlib.closing(Lmtp(f"127.0.0.1:{self.front.lmtp}")) as c:
            c.say("MAIL FROM:<sender@example.net> SMTPUTF8")
            c.expect(2)
            c.say(f"RCPT TO:<{address}>")
            return c.reply()

    def deliver(self, address):
        return delivery_code(self.front, address, b"Subject: hello\r\n\r\ntext\r\n", "sender@example.net")

    def problem(self):
        """The text of the frontend's failing lookups; empty if there are none."""
        return next((text for (kind, _), text in problems(self.front).items() if kind == "lookup_failed"), "")

    def lookup(self, *words, status=0):
        return run_on(self.front, "user", "lookup", *words, status=status)

    def user(self, *words):
        status, text = tool(self.m, *words)
        assert status == 0, text
        return text
