"""A script that takes long to compile does not hold up a loop."""
import contextlib

import pytest

from local import Lmtp
from managesieve import ManageSieve, literal
from roost import Murder
from slow_commands import ticks

# Large ranges are slow before PCRE2 10.45, and references to many groups in all versions.
PATTERNS = [r"[!-\\x{10ffff}]" * 14] + ["x" + "()" * 2000 + "".join(f"(?{2000 - i})" for i in range(550))] * 4
SLOW = 'require "regex"; if header :regex "subject" ["' + '", "'.join(PATTERNS) + '"] { discard; }'


@pytest.fixture(name="m", scope="module")
def start():
    m = Murder(users=["ann"], sieve=True, site=False).start()
    m.create_user("ann")
    yield m
    m.stop()


@contextlib.contextmanager
def mostly_on_the_pool(m):
    pid = m.first.process.pid
    before = ticks(pid, "user-pool") - ticks(pid, "loop")
    yield
    assert ticks(pid, "user-pool") - ticks(pid, "loop") > before


@pytest.mark.parametrize("active", [SLOW, 'require "include"; include "slow";'], ids=["active", "included"])
def test_uploads_and_deliveries_compile_on_the_pool(m, active):
    c = ManageSieve(m.first.sieve, "ann")
    c.put("slow", "keep;")
    with mostly_on_the_pool(m):
        c.ok(f'PUTSCRIPT "slow" {literal(SLOW + " # included")}')
    c.put("main", active, activate=True)
    c.close()
    with contextlib.closing(Lmtp(f"127.0.0.1:{m.first.lmtp}")) as lmtp, mostly_on_the_pool(m):
        assert lmtp.deliver("eve@example.org", ["ann"], b"Subject: Unwanted-newsletter\r\n\r\ntext\r\n")[0][0] == 250
    with m.imap("ann") as imap:
        assert imap.select("INBOX")[1] == [b"0"]


def test_a_client_may_leave_while_its_script_is_checked(m):
    leaving, c = ManageSieve(m.first.sieve, "ann"), ManageSieve(m.first.sieve, "ann")
    leaving.send(f"CHECKSCRIPT {literal(SLOW)}\r\n")
    leaving.close()
    with mostly_on_the_pool(m):
        assert c.status(f"CHECKSCRIPT {literal(SLOW + ' nonsense;')}") == "NO"
    c.close()
