"""The operator's scripts, the cache of compiled scripts, and what scripts leave in the store."""
import re
import signal

import pytest

from local import Lmtp
from managesieve import install
from roost import Murder, metrics_of, wait_for

REQUIRE = 'require ["fileinto", "copy", "mailbox", "imap4flags", "reject", "duplicate"];'
SITE = {"before": 'addflag "before"; if exists "X-Copy" { fileinto :copy :create "Copies"; }', "default": 'addflag "default";', "after": 'addflag "after";'}
USERS = ["ann", "bob", "cy", "dan"]
CACHE = 16384


@pytest.fixture(name="m", scope="module")
def start(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    for name, script in SITE.items():
        (folder / name).write_text(REQUIRE + script)
    m = Murder(users=USERS, sieve=True, limits={"sieve_cache": CACHE, "duplicatesuppression": "yes", **{f"sieve_{n}": folder / n for n in SITE}}, site=False).start()
    for user in USERS:
        m.create_user(user)
    yield m
    m.stop()


def deliver(m, user, script=None, header=""):
    if script:
        install(m.first.sieve, user, REQUIRE + script)
    c = Lmtp(f"127.0.0.1:{m.first.lmtp}")
    answers = c.deliver("eve@example.org", [user], f"Subject: hello\r\n{header}\r\ntext\r\n".encode())
    c.close()
    return answers[0][0]


def keywords(m, user, mailbox="INBOX"):
    with m.imap(user, mailbox=mailbox) as c:
        return [set(re.findall(r"\b[a-z]\w+|\$\w+", line.decode())) for line in c.uid("FETCH", "1:*", "FLAGS")[1] if line]


def test_the_operators_scripts_surround_the_users(m):
    assert [deliver(m, "ann", script) for script in (None, 'addflag "own"; stop;', "discard;")] == [250] * 3
    assert [deliver(m, "ann", 'reject "no";', "X-Copy: 1\r\nMessage-ID: <1@x>\r\n") for _ in range(2)] == [550] * 2
    assert keywords(m, "ann") == [{"before", "default", "after"}, {"before", "own", "after"}]
    assert keywords(m, "ann", "Copies") == [{"before"}]


def test_a_script_that_was_evicted_is_compiled_again(m):
    def metric(name):
        return int(re.search(rf"^roost_sieve_{name} (\d+)", metrics_of(m.first), re.M)[1])

    before, order = metric("compilations_total"), [0, 0, 1, 2, 0]
    for i in order:
        deliver(m, "bob", f'setflag "k{i}"; if header "a" "{"x" * (CACHE // 6)}" {{ }}')
    assert keywords(m, "bob") == [{f"k{i}", "after"} for i in order]
    wait_for(lambda: metric("compilations_total") == before + 4 and 0 < metric("cache_bytes") <= CACHE, "only the repeated one is found")


def test_memories_expire_and_are_removed(m):
    def script(ids, seconds):
        return "".join(f'if duplicate :seconds {seconds} :uniqueid "{i}" {{ reject "again"; stop; }}' for i in ids) + "discard;"

    deliver(m, "cy", script(range(10), 1))
    count = m.roost("dump", m.first).stdout.count("-sieve-memory")
    wait_for(lambda: deliver(m, "cy", script([0], 600)) == 250, "the id is forgotten")
    assert deliver(m, "cy") == 550
    assert 0 < m.roost("dump", m.first).stdout.count("-sieve-memory") < count


def test_discards_survive_a_rebuild(m):
    header = "Message-ID: <2@x>\r\n"
    assert deliver(m, "dan", 'if not duplicate :header "subject" { discard; }', header) == 250
    deliver(m, "bob")  # a rebuild leaves the last entry to the next start
    assert m.first.stop() == 0
    records = re.findall(".*-sieve.*", m.roost("dump", m.first).stdout)
    m.roost("verify", m.first)
    m.roost("rebuild", m.first)
    assert records and re.findall(".*-sieve.*", m.roost("dump", m.first).stdout) == records
    m.first.start()
    wait_for(lambda: m.imap("admin"), "it serves").logout()
    assert deliver(m, "dan", header=header) == 250
    assert not keywords(m, "dan")
    assert deliver(m, "dan") == 250 and len(keywords(m, "dan")) == 1


def test_files_with_a_missing_include_are_counted_and_listed(m):
    def expect(*lines):
        wait_for(lambda: re.search(rf"(?m)^roost_sieve_failing_scripts\S* {len(lines)}$", metrics_of(m.first)), lines)
        assert re.findall(r'XFAILINGENTRY "server backenda: (.*)"', "\n".join(admin.cmd('XSCRIPTS ""')[0]).replace("\\", "")) == list(lines)

    def reload(**scripts):
        for name, script in scripts.items():
            m.first.values[f"sieve_{name}"].write_text(REQUIRE + script)
        m.first.process.send_signal(signal.SIGHUP)

    admin = m.raw(m.first.imap).login("admin")
    reload(before='require "include"; include :global "typo";', default='require "include"; include :optional "own";',
           after='require "include"; include "typo";')
    personal = 'sieve_after: line 1: script "typo" does not exist'
    expect('sieve_before: line 1: global script "typo" does not exist', personal)
    install(m.first.sieve, "admin", "keep;", "typo")
    expect(personal)
    reload(**SITE)
    expect()
