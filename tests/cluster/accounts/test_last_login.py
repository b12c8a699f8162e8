"""When users logged in last: kept by the server with their INBOX, and shown by `roost user list` and `roost user show`."""
import base64
import os
import re
import subprocess
from datetime import datetime, timedelta, timezone

import pytest

import scratch
from imap_commands import must
from pop3 import Pop3
from roost import OPEN_BACKENDS, PASSWORD, ROOST, Murder, wait_for
from schedule import preload
from tools import dump

# A clock that is AHEAD seconds fast.
FAST_CLOCK = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>

int clock_gettime(clockid_t id, struct timespec *ts)
{
	static int (*real)(clockid_t, struct timespec *);
	int rc;

	if (real == NULL)
		real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
	rc = real(id, ts);
	if (id == CLOCK_REALTIME)
		ts->tv_sec += atol(getenv("AHEAD"));
	return rc;
}
"""
USERS = ("ann", "bea", "carl", "dan", "eve", "fay", "gus")


def start_cluster(rules=None):
    m = Murder(users=USERS, notes_logins=True, backends={"backendb": ["backendb1"], "backenda": ["backenda1", "backenda2"]}, rules=rules)
    m.start()
    m.add_frontend()
    for server in m.servers:
        wait_for(lambda s=server: (d := m.in_sync_master(s)) and "driver.level.raised" in d.text(), "all members are in sync and take a user's rename")
    admin = m.raw(m.frontends[0].imap).login("admin")
    for user in USERS:
        must(admin, f"CREATE user/{user} {'backendb' if user == 'eve' else 'backenda'}")
    return m


@pytest.fixture(scope="module")
def open_cluster():
    m = start_cluster(OPEN_BACKENDS)
    yield m
    m.stop()


def tool(m, *words):
    r = subprocess.run([ROOST, "user", *words, "-C", m.config], capture_output=True, text=True, timeout=60, check=False)
    assert r.returncode == 0 and r.stderr == "", r
    return r.stdout


def shown(m):
    """The last column by user."""
    return {x.split()[0]: x.split()[4] for x in tool(m, "list").splitlines()[1:]}


def is_now(text, ahead=0):
    """Whether TEXT is a moment of the last minutes."""
    late = datetime.now(timezone.utc) + timedelta(seconds=ahead) - datetime.strptime(text, "%Y-%m-%dT%H:%M:%S%z")
    return timedelta(0) <= late < timedelta(minutes=10)


def log_in(m, user, port=None):
    """And do something where the INBOX is."""
    c = m.raw(port or m.frontends[0].imap).login(user)
    must(c, "SELECT INBOX")
    return c


def is_noted(m, user):
    wait_for(lambda: shown(m)[user] != "-", "the login is noted")
    assert is_now(shown(m)[user])


def master_of(m):
    return wait_for(m.in_sync_master, "both members are in sync")


def lsn(m):
    """Not by the status page, which may be of a moment ago."""
    return int(re.search(r"lsn (\d+)", dump(master_of(m)))[1])


@pytest.mark.parametrize("user, way", [("ann", "frontend"), ("bea", "backend"), ("carl", "frontend's POP3"), ("dan", "backend's POP3")])
def test_a_user_logs_in(request, user, way):
    """An administrator who acts for him before does not count."""
    m = request.getfixturevalue("m" if "frontend" in way else "open_cluster")
    at = m.frontends[0] if "frontend" in way else master_of(m)
    plain = base64.b64encode(f"{user}\0admin\0{PASSWORD}".encode()).decode()
    if "POP3" in way:
        p = Pop3(at.pop3)
        p.ok("AUTH PLAIN " + plain)
        p.ok("QUIT")
        log_in(m, "fay")
        is_noted(m, "fay")
        assert shown(m)[user] == "-"
        Pop3(at.pop3, user).ok("QUIT")
    else:
        c = m.raw(at.imap)
        c.line()
        must(c, "AUTHENTICATE PLAIN " + plain)
        must(c, "SELECT INBOX")
        log_in(m, "fay")
        is_noted(m, "fay")
        assert shown(m)[user] == "-"
        log_in(m, user, at.imap)
    is_noted(m, user)
    assert f"last login: {shown(m)[user]}\n" in tool(m, "show", user)


def test_more_logins_cost_no_entries(m):
    fay = log_in(m, "fay")
    is_noted(m, "fay")
    before = lsn(m)
    for _ in range(5):
        log_in(m, "fay").close()
        log_in(m, "fay", master_of(m).imap).close()
        Pop3(m.frontends[0].pop3, "fay").ok("QUIT")
    must(fay, "SUBSCRIBE INBOX")
    assert lsn(m) == before + 1


def test_only_administrators_read_it_and_nobody_sets_it(m):
    entry = "/shared/vendor/roost/lastlogin"
    fay, admin = log_in(m, "fay"), m.raw(m.frontends[0].imap).login("admin")
    is_noted(m, "fay")
    assert must(fay, f"GETMETADATA INBOX {entry}") == [f"* METADATA INBOX ({entry} NIL)"]
    assert re.search(r'lastlogin "\d{4}-', must(admin, f"GETMETADATA user/fay {entry}")[0])
    assert admin.cmd(f'SETMETADATA user/fay ({entry} "never")')[1].startswith("NO [CANNOT]")


def test_it_goes_along_and_goes(m):
    """When the master is killed, when the user is renamed, and when he is deleted."""
    log_in(m, "gus")
    is_noted(m, "gus")
    when = shown(m)["gus"]
    master = master_of(m)
    master.kill()
    wait_for(lambda: shown(m)["gus"] == when, "the next master shows it")
    master.start()
    master_of(m)
    admin = m.raw(m.frontends[0].imap).login("admin")
    must(admin, "RENAME user/gus user/gusto")
    assert shown(m)["gusto"] == when and "gus" not in shown(m)
    must(admin, "DELETE user/gusto")
    must(admin, "CREATE user/gusto backenda")
    assert shown(m)["gusto"] == "-"


def test_an_hour_later_it_is_noted_again(m, monkeypatch):
    log_in(m, "eve")
    is_noted(m, "eve")
    shim = os.path.join(scratch.for_process("roost-shim."), "clock.so")
    subprocess.run([os.environ.get("CC", "cc"), "-shared", "-fPIC", "-x", "c", "-", "-o", shim, "-ldl"], input=FAST_CLOCK, text=True, check=True)
    backend = m.members["backendb1"]
    assert backend.stop() == 0
    with monkeypatch.context() as env:
        env.setenv("LD_PRELOAD", preload(shim))
        env.setenv("AHEAD", "4000")
        backend.start()
    wait_for(lambda: m.is_master("backendb1"), "it serves again")
    assert is_now(shown(m)["eve"])
    log_in(m, "eve")
    wait_for(lambda: is_now(shown(m)["eve"], 4000), "the later login is noted")


@pytest.mark.parametrize("interval_s", [0, 60])
def test_an_operator_can_turn_it_off(interval_s):
    m = Murder(limits={"lastlogin_interval_s": interval_s}, site=False).start()
    m.create_user("fred")
    must(log_in(m, "fred", m.first.imap), "SUBSCRIBE INBOX")  # it is journaled behind the login
    assert ("secret:lastlogin" in dump(m.first)) == (interval_s > 0)
    m.stop()
