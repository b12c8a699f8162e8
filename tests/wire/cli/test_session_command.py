"""Administrators see who is connected to the frontends, and end sessions: `roost session`."""
import imaplib
import poplib
import subprocess
import time

import pytest

from roost import PASSWORD, ROOST, Murder, wait_for


def start_cluster():
    m = Murder(users=("fred", "ann.lee"))
    m.start()
    for _ in range(2):
        m.add_frontend()
    for name in "fred", "ann.lee":
        m.create_user(name)
    return m


def session(m, *args):
    return subprocess.run([ROOST, "session", *args, "-C", m.config], capture_output=True, text=True, timeout=60)


def imap(m, user, number=0):
    c = imaplib.IMAP4("127.0.0.1", m.frontends[number].imap, timeout=20)
    c.login(user, PASSWORD)
    return c


def rows(text):
    return [line.split() for line in text.splitlines()[1:]]


def test_each_session_is_listed_with_what_it_does(m):
    began = time.time()
    selected, idle = imap(m, "fred"), imap(m, "fred", 1)
    selected.create("Taxes2026")
    assert selected.select("Taxes2026")[0] == "OK"
    pop = poplib.POP3("127.0.0.1", m.frontends[1].pop3, timeout=20)
    pop.user("ann.lee")
    pop.pass_(PASSWORD)
    r = session(m, "list")
    assert r.returncode == 0 and not r.stderr, r
    found = {(x[0], x[1], x[4], *x[5:]): x for x in rows(r.stdout)}
    assert set(found) == {("fred", "imap", "frontend1", "backenda", "user.fred.Taxes2026"), ("fred", "imap", "frontend2"),
                          ("ann.lee", "pop3", "frontend2", "backenda", "INBOX")}, r.stdout
    for x in found.values():
        assert x[2].startswith("127.0.0.1:")
        assert time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(began - 2)) <= x[3] <= time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 2))
    assert {x[0] for x in rows(session(m, "list", "ann.lee").stdout)} == {"ann.lee"}
    assert len(rows(session(m, "list", "FRED").stdout)) == 2, "with username_tolower that is he"
    assert session(m, "list", "nobody").stdout == ""
    for c in selected, idle:
        c.logout()
    pop.quit()
    wait_for(lambda: session(m, "list").stdout == "", "they are gone")


def test_ending_no_session_is_reported(m):
    r = session(m, "end", "nobody")
    assert r.returncode == 0 and r.stdout == "" and "found no session" in r.stderr, r


def test_a_users_sessions_end_and_nobody_elses(m):
    freds, ann = [imap(m, "fred", i) for i in (0, 1, 1)], imap(m, "ann.lee")
    r = session(m, "end", "fred")
    assert r.returncode == 0 and len(rows(r.stdout)) == 3, r
    for c in freds:
        with pytest.raises(imaplib.IMAP4.abort, match="administrator"):
            c.noop()
    assert ann.noop()[0] == "OK"
    ann.logout()
    wait_for(lambda: session(m, "list").stdout == "", "all are gone")


def test_only_administrators_ask(m):
    c = imap(m, "fred")
    imaplib.Commands["XSESSIONS"] = ("AUTH", "SELECTED")
    typ, data = c._simple_command("XSESSIONS", '"END"', '"ann.lee"')
    assert typ == "NO" and b"NOPERM" in data[0]
    c.logout()
    admin = imap(m, "admin")
    for bad in ('"END"', '"KILL" "fred"', '"LIST" "a" "b"'):
        with pytest.raises(imaplib.IMAP4.error, match="BAD"):
            admin._simple_command("XSESSIONS", bad)
    admin.logout()


def test_a_frontend_that_cannot_be_asked_is_named_and_the_others_are_asked(m):
    c = imap(m, "fred", 1)
    # Its accounts are others: the administrator's password is refused there.
    m.frontends[0].values.update(admins="somebody", command_accounts="somebody")
    m.frontends[0].stop()
    m.frontends[0].start()
    wait_for(lambda: "frontend1" in subprocess.run([ROOST, "status", "-C", m.config], capture_output=True, text=True).stdout, "it is back")
    r = wait_for(lambda: (lambda r: r if r.returncode else None)(session(m, "list")), "the frontend refuses")
    assert r.returncode == 1 and f"127.0.0.1:{m.frontends[0].imap} says: NO" in r.stderr and "fred" in r.stdout, r
    c.logout()


def test_usage(m):
    for args in ((), ("end",), ("stop", "fred")):
        r = session(m, *args)
        assert r.returncode == 2 and "usage: roost session" in r.stderr, r
