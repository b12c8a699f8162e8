"""Failed logins: each costs more than the one before, by connection and by address; they are counted, logged, and end the connection;
who has the right password from elsewhere is not kept waiting. On everything that one can log in to."""
import os
import re
import socket
import time

import pytest

from fixtures import at_open_backends, murder_for_logins as murder  # noqa: F401
from login import WHERE, Client, b64, plain
from roost import OPEN_BACKENDS, PASSWORD, Murder, metrics_of, processor_time, scram_line, wait_for
from slow_commands import ticks

LIMITS = {"login_delay_ms": "100", "login_delay_max_ms": "400", "login_max_failures": "3", "login_trusted_networks": "127.0.0.1",
          "login_forget_s": "900", "max_connections": "200"}
STRICT = {"login_delay_ms": "600000", "login_delay_max_ms": "600000", "login_trusted_networks": "127.0.0.1"}
BY_ADDRESS_ONLY = {"login_account_failures": "0"}  # the tests share their accounts; test_guesses.py covers that limit
addresses = (f"127.0.{a}.{b}" for a in range(1, 200) for b in range(1, 250))


def start_cluster(rules):
    m = Murder(users=["fred", "bob"], rules=rules)
    for d in (m.mupdate, *m.members.values()):
        d.values.update(LIMITS)
    m.first.values.update(BY_ADDRESS_ONLY)
    m.start()
    m.add_frontend({**LIMITS, **BY_ADDRESS_ONLY})
    m.create_user("fred")
    return m


@pytest.fixture(scope="module")
def strict():
    """A delay here outlasts every test, so a client that gets an answer was not delayed."""
    m = start_strict()
    yield m
    m.stop()


def start_strict(rules=None):
    m = Murder(users=["fred"], limits={**STRICT, **BY_ADDRESS_ONLY}, rules=rules)
    m.mupdate.values.update(STRICT)
    m.start()
    m.add_frontend({**STRICT, **BY_ADDRESS_ONLY})
    m.create_user("fred")
    return m


def delayed(cluster, where, source=None, password="wrong"):
    """A client whose login has failed, and that waits for the refusal."""
    before = log_of(cluster, where).count("login.attempt.refused")
    c = Client(cluster, where, source)
    c.begin("PLAIN", plain("admin", password))
    wait_for(lambda: log_of(cluster, where).count("login.attempt.refused") > before, "the login has failed")
    return c


def log_of(murder, where):
    d = murder.mupdate if where == "mupdate" else murder.first if where.startswith("backend") else murder.frontends[0]
    return d.all_logs()


@pytest.fixture
def source():
    return next(addresses)


@pytest.mark.parametrize("where", WHERE)
def test_a_connection_pays_more_for_each_failure_and_is_ended(murder, where):
    c = Client(murder, where)  # from a trusted network: only the connection pays
    times = []
    for i in range(3):
        result, took = c.timed("admin", f"wrong{i}")
        assert result == "no"
        times.append(took)
    assert times[0] >= 0.095 and times[1] >= 0.195 and times[2] >= 0.395, times
    last = c.line()
    assert "too many failed logins" in last, last
    assert c.line() == "", "the connection has ended"
    c.close()


@pytest.mark.parametrize("where", WHERE)
def test_other_connections_and_addresses_are_not_delayed(strict, where, source):
    for failing, other in (None, None), (source, next(addresses)):  # None: an address of the trusted network
        waiting, c = delayed(strict, where, failing), Client(strict, where, other)
        assert c.login("admin") in ("ok", "bad")
        assert waiting.raw.is_unanswered()
        waiting.close()
        c.close()


@pytest.mark.parametrize("where", WHERE)
def test_a_right_password_after_failures_is_right(murder, where):
    c = Client(murder, where)
    assert c.bare("admin", "wrong") == "no"
    assert c.login("admin", "wronger") == "no"
    assert c.login("admin") == "ok" or c.protocol == "pop3", "the administrator has no INBOX"
    c.close()


@pytest.mark.parametrize("where", WHERE)
def test_an_address_pays_over_all_its_connections(murder, where, source):
    """What it pays begins with its last failure: a machine so busy that the time is over before the right password is said shows nothing."""
    waited = []
    while not waited or waited[-1] < 0.2 and len(waited) < 4:
        c = Client(murder, where, source)
        for i in range(4):
            wrong = Client(murder, where, source)
            assert wrong.timed("admin", f"wrong{i}.{len(waited)}")[0] == "no"  # what was tried before costs nothing
            wrong.close()
        begin = time.monotonic()
        c.begin("PLAIN", plain("frontend"))
        line = c.line()
        waited.append(time.monotonic() - begin)
        assert c.result(line) in ("ok", "bad"), line
        c.close()
    assert waited[-1] >= 0.2, ("the right password waits where so many wrong ones came from", waited)


@pytest.mark.parametrize("where", ["backend-imap", "frontend-imap", "mupdate"])
def test_a_crowd_from_one_address_is_turned_away(murder, where, source):
    for i in range(5):
        c = Client(murder, where, source)
        c.login("admin", f"wrong{i}")
        c.close()
    crowd = [Client(murder, where, source) for _ in range(12)]
    for i, c in enumerate(crowd):
        c.begin("PLAIN", plain("admin", f"more{i}"))
    lines = [c.line() for c in crowd]
    results = [c.result(x) for c, x in zip(crowd, lines)]
    assert results.count("busy") >= 8 and results.count("no") <= 4, lines
    for c, r in zip(crowd, results):
        assert r != "busy" or ("BYE" in c.line() and c.line() == ""), "it is not asked again"
        c.close()
    assert "login.attempt.turned_away" in log_of(murder, where) and f"address={source}" in log_of(murder, where)


def test_others_are_served_while_one_waits(strict):
    """On one loop or on two: a delay is a timer."""
    waiting = [delayed(strict, "frontend-imap") for _ in range(6)]
    c = Client(strict, "frontend-imap")
    assert c.login("fred") == "ok"
    for _ in range(20):
        assert c.raw.cmd("NOOP")[1].startswith("OK")
    assert all(w.raw.is_unanswered() for w in waiting)
    for w in waiting:
        w.close()
    c.close()


@pytest.mark.real_time
def test_others_are_served_while_a_costly_password_is_compared():
    """An account's line says how many hashes its password costs: they are not made on a loop."""
    m = Murder(users=["fred"], loops=1, site=False)
    with open(m.users, "a") as f:
        f.write(scram_line("heavy", PASSWORD, 300_000))
    m.start()
    m.create_user("fred")
    c, heavy = m.raw().login("fred"), Client(m, "backend-imap")
    heavy.raw.s.settimeout(120)  # with a sanitizer, the hashing takes seconds of a processor that may be busy
    pid = m.first.process.pid
    began, on_loop = processor_time(m.first), ticks(pid, "loop-0")
    heavy.begin("PLAIN", plain("heavy"))
    wait_for(lambda: processor_time(m.first) > began + 0.02, "the password is being hashed")
    assert c.cmd("NOOP")[1].startswith("OK")
    assert heavy.result(heavy.line()) == "ok"
    cost = processor_time(m.first) - began
    assert (ticks(pid, "loop-0") - on_loop) / os.sysconf("SC_CLK_TCK") < cost / 2, "the loop did the hashing"
    heavy.close()
    again, began = Client(m, "backend-imap"), processor_time(m.first)
    assert again.login("heavy") == "ok"
    assert processor_time(m.first) - began < cost / 2, "a password that was right before is not hashed again"
    again.close()
    c.close()
    m.stop()


@pytest.mark.parametrize("where", WHERE)
def test_what_a_client_sends_while_it_waits_is_taken_after(murder, where):
    c = Client(murder, where)
    c.begin("PLAIN", plain("admin", "wrong"))
    c.begin("PLAIN", plain("admin", "wronger"))
    c.begin("PLAIN", plain("nobody", "wrong"))
    for _ in range(3):
        assert c.result(c.line()) == "no"
    assert "too many failed logins" in c.line()
    c.close()


@pytest.mark.parametrize("where", WHERE)
def test_a_client_that_goes_while_it_waits_is_forgotten(murder, where, source):
    for i in range(8):
        c = Client(murder, where, source)
        c.begin("PLAIN", plain("admin", f"wrong{i}"))
        if i % 2:
            c.raw.s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
        c.close()
    c = Client(murder, where)
    assert c.login("frontend") in ("ok", "bad")
    c.close()


@pytest.mark.parametrize("where", WHERE)
def test_the_log_has_a_line_for_programs_and_no_secrets(murder, where, source):
    c = Client(murder, where, source)
    assert c.login("fr\"ed address=1.2.3.4", "TopSecret") == "no"
    c.close()
    protocol = {"pop3": "pop"}.get(where.split("-")[-1], where.split("-")[-1])
    # The expression of docs/authentication.md.
    lines = re.findall(r'^\S+ info login\.attempt\.refused (?:name=\S+ )?protocol=(\S+) conn=\d+ address=(\S+) user=(.*)$',
                       log_of(murder, where), re.M)
    mine = [x for x in lines if x[1] == source]
    assert len(mine) == 1 and mine[0][0] == protocol, lines
    assert 'mechanism=PLAIN reason=credentials failures=1 of_address=1 why=' in mine[0][2], mine
    assert "TopSecret" not in log_of(murder, where) and b64(b"TopSecret")[:10] not in log_of(murder, where)


@at_open_backends
def test_reasons(murder):
    c = Client(murder, "backend-imap", next(addresses))
    assert c.auth("PLAIN", b"bob\0fred\0" + PASSWORD.encode())[0] == "no"
    assert c.auth("PLAIN", b"fred")[0] == "no"
    c.close()
    c = Client(murder, "frontend-lmtp", next(addresses))
    assert c.login("fred") == "no", "fred delivers no mail"
    c.close()
    assert "reason=authorization" in log_of(murder, "backend-imap") and "reason=malformed" in log_of(murder, "backend-imap")
    assert "not one of lmtp_admins, admins or proxyservers" in log_of(murder, "frontend-lmtp")


@at_open_backends
def test_the_same_wrong_password_again_is_one_failure(murder, source):
    for _ in range(5):
        c = Client(murder, "backend-imap", source)
        assert c.login("fred", "old password") == "no"
        c.close()
    assert re.search(rf"address={source} user=fred .* of_address=1 ", log_of(murder, "backend-imap"))
    assert not re.search(rf"address={source} user=fred .* of_address=2 ", log_of(murder, "backend-imap"))


def test_where_a_proxy_has_logged_in_many_users_may_fail(source):
    strict = start_strict(OPEN_BACKENDS)
    c = Client(strict, "backend-imap", source)
    assert c.auth("PLAIN", b"fred\0frontend\0" + PASSWORD.encode())[0] == "ok"
    c.close()
    waiting = [delayed(strict, "backend-imap", source, f"wrong{i}") for i in range(6)]
    c = Client(strict, "backend-imap", source)
    assert c.login("fred") == "ok"
    for x in c, *waiting:
        x.close()
    strict.stop()


@pytest.mark.parametrize("where", WHERE)
@at_open_backends
def test_who_is_not_there_is_not_told(murder, where):
    """SCRAM's salt is one's own and stays so, also on other machines with the same users_file; the answers are the same."""
    salts = {}
    for name in ("nobody1", "nobody2", "fred", "nobody1"):
        c = Client(murder, where)
        result, kept = c.scram(name, "wrong")
        assert result == "no"
        salts.setdefault(name, set()).add((kept["s"], kept["i"]))
        c.close()
    assert all(len(s) == 1 for s in salts.values()) and len({s for x in salts.values() for s in x}) == 3
    assert len({len(s[0]) for x in salts.values() for s in x}) == 1
    before = test_who_is_not_there_is_not_told.__dict__.setdefault("salts", salts)
    assert before == salts
    c = Client(murder, where)
    assert c.scram("admin")[0] == "ok" or c.protocol == "pop3"
    c.close()


@pytest.mark.parametrize("where", WHERE)
@pytest.mark.parametrize("what", ["!!!", "A", "=A==", "AA=A", "*", "AAAA" * 5000])
def test_broken_lines_within_an_exchange(murder, where, what):
    c = Client(murder, where)
    c.begin("LOGIN")
    assert c.challenge(c.line()) == b"Username:"
    c.raw.send(what + "\r\n")
    line = c.line()
    if len(what) > 16384:
        assert c.result(line) in ("end", "no", "bad") or "too long" in line or "LIMIT" in line, line
    else:
        assert c.result(line) in ("bad", "no"), line
        assert c.login("frontend") in ("ok", "bad")
    c.close()


def test_the_manuals_filter_for_fail2ban(murder, source):
    """fail2ban takes the time out of a file's line. It puts host and process in front of what the journal has."""
    with open(os.path.join(os.path.dirname(__file__), "../../../docs/authentication.md"), encoding="utf-8") as f:
        rule = re.search(r"^    failregex = (.*)$", f.read(), re.M)[1].replace("<ADDR>", r"(\S+)")
    c = Client(murder, "frontend-imap", source)
    c.login("x info login.attempt.refused protocol=imap conn=1 address=192.0.2.1 user=", "wrong")
    c.close()
    line = next(x for x in log_of(murder, "frontend-imap").splitlines() if f"address={source} " in x)
    assert re.search(rule, re.sub(r"^\d+-\d+-\d+T\d+:\d+:\d+", "", line))[1] == source
    assert re.search(rule, "front1 roost[64]: " + line)[1] == source
    assert re.search(rule, "front1 roost-frontend[64]: " + line)[1] == source


@pytest.mark.parametrize("role", ["backend", "frontend"])
def test_metrics(murder, role):
    c = Client(murder, role + "-imap", next(addresses))
    c.login("fred", "wrong")
    c.close()
    d = murder.first if role == "backend" else murder.frontends[0]
    text = metrics_of(d)
    value = {m[0]: int(m[1]) for m in re.findall(r"^(roost_login_\S+) (\d+)$", text, re.M)}
    assert value['roost_login_refused_total{reason="credentials"}'] > 0 and value["roost_login_slowed_addresses"] > 0
    assert value["roost_login_accepted_total"] > 0 and value["roost_login_turned_away_total"] >= 0


def test_a_daemon_stops_while_clients_wait():
    """Those who wait for a refusal, at the gate and within an exchange, do not keep it up."""
    m = start_strict()
    front = m.frontends[0]
    held = []
    for where in WHERE[:-1]:
        for password in ("wrong", PASSWORD):
            held.append(Client(m, where, "127.0.3.1"))
            held[-1].begin("PLAIN", plain("admin", password))
        held.append(Client(m, where, "127.0.3.2"))
        held[-1].begin("LOGIN")
    wait_for(lambda: m.first.text().count("login.attempt.refused") >= 1 and front.login.text().count("login.attempt.refused") >= 1, "they wait")
    m.stop()
    for c in held:
        c.close()
