"""Servers and frontends that are forgotten, down or frozen while users change."""
import base64
import json
import signal

import pytest

from imap_commands import append, must
from managesieve import ManageSieve
from mupdate import Mupdate
from recovering import Site
from roost import PASSWORD, free_port, send_signal, status, wait_for
from tools import roost


@pytest.fixture(name="s")
def site():
    s = Site(["ann", "anne", "bob"])
    s.m.mupdate.values["admin_listen"] = f"127.0.0.1:{free_port()}"
    try:
        yield s.start()
    finally:
        s.m.stop()


def forget(s, daemon):
    daemon.stop()
    s.retry("server", "forget", daemon.values["servername"], "--yes")


def test_a_forgotten_server_is_not_waited_for_until_it_returns(s):
    s.create("ann", "backendb", "kept")
    forget(s, s.a)
    wait_for(lambda: "backenda was forgotten" in s.roost("status", status=None), "the status says so")
    assert "CRITICAL" not in s.roost("status", status=None)
    assert "backenda" not in s.roost("user", "rename", "ann", "anne")
    wait_for(lambda: s.at("anne").cmd("CREATE Work")[1].startswith("OK"), "the user can create folders")

    s.a.start()
    s.wait_until_caught_up(s.a)
    s.create("bob", "backenda")
    s.a.stop()
    wait_for(lambda: "a down" in s.roost("status", status=None), "the directory has noticed")
    assert "backenda has no master" in s.roost("status", status=None)
    assert "backenda: is down" in s.roost("user", "rename", "anne", "ann")


def test_a_forgotten_server_quarantines_the_inbox_of_a_reused_name(s):
    s.m.expect_event("driver.mailbox.conflict")  # if the change is applied slowly
    s.back_up(s.a, s.create("ann", "backenda", "old") + " 1")
    forget(s, s.a)
    s.roost("user", "delete", "ann")
    s.create("ann", "backendb", "new")
    s.a.start()
    s.wait_until_caught_up(s.a)
    assert s.subjects("ann") == ["new"] and "mailbox user.ann " not in roost("dump", s.a)
    wait_for(lambda: status(s.a)["contested"] == 0, "no name is contested")


def test_an_old_inbox_without_a_stamp_is_not_renamed_but_quarantined():
    s = Site(["ann"], rules={"restrict_backends": None}, backendc=["c"])  # that key needs accounts
    s.m.expect_event("driver.mailbox.conflict")
    s.m.mupdate.values["new_servers_wait"] = "yes"  # without backendc there are no accounts yet, and so no stamps
    try:
        for d in s.m.mupdate, s.a, s.b:
            d.start()
        s.m.wait_until_ready()
        s.front = s.m.add_frontend()
        must(s.at("admin", s.a), "CREATE user/ann")
        append(s.at("ann", s.a), "INBOX", "old")
        s.a.stop()
        s.roost("mailbox", "give-up", "backendc")
        wait_for(lambda: s.record("site/id") and s.account("ann"), "ann has an account")
        Mupdate(s.m, "admin").ok("DELETE", "user.ann")
        wait_for(lambda: s.registry().all("missing/"), "ann is missing")
        s.create("ann", "backendb", "new")

        s.a.start()
        wait_for(lambda: status(s.a).get("contested"), "the name is contested")
        for command in "RENAME user/ann user/old", "DELETE user/ann":
            assert "old copy" in s.at("admin", s.a).cmd(command)[1]
        assert s.subjects("ann") == ["new"]

        forget(s, s.a)
        s.a.start()
        wait_for(lambda: status(s.a).get("quarantined") and not status(s.a)["contested"], "the old INBOX is quarantined")
        assert s.copies()["user.ann"]["messages"] == 1 and s.subjects("ann") == ["new"]
    finally:
        s.m.stop()


def test_a_folder_in_conflict_is_renamed_at_its_master(s):
    s.m.expect_event("driver.mailbox.conflict")
    s.create("ann", "backendb")
    must(s.at("admin"), "CREATE user/ann/Work backenda")
    append(s.at("ann"), "Work", "old")
    forget(s, s.a)
    must(s.at("ann"), "CREATE Work")
    append(s.at("ann"), "Work", "new")
    s.a.start()
    wait_for(lambda: status(s.a).get("contested"), "the name is contested")
    must(s.at("admin", s.a), "RENAME user/ann/Work user/ann/Earlier")
    s.wait_for_subjects("ann", "old", "new")
    wait_for(lambda: status(s.a)["contested"] == 0, "the conflict is over")


def test_sessions_of_a_frozen_frontend_do_not_outlive_their_user(s):
    s.create("ann", "backenda", "old")
    s.create("bob", "backenda")
    idle, busy, other = s.at("ann"), s.at("ann"), s.at("bob")
    pop = s.m.raw(s.front.pop3)
    pop.line()
    for line in "USER ann", f"PASS {PASSWORD}":
        pop.send(line + "\r\n")
        assert pop.line().startswith("+OK")
    send_signal(s.front.process.pid, signal.SIGSTOP)
    try:
        s.m.mupdate.stop()  # the frontend's connection would otherwise buffer the job
        s.m.mupdate.start()
        wait_for(lambda: s.m.mupdate.text()[s.m.mupdate.said:].count("directory.server.told") >= 2, "both servers are back")
        must(s.at("admin", s.a), "DELETE user/ann")
        must(s.at("admin", s.a), "CREATE user/ann")
        append(s.at("ann", s.a), "INBOX", "secret")
        busy.send("a SELECT INBOX\r\nb FETCH 1 BODY[]\r\n")
    finally:
        send_signal(s.front.process.pid, signal.SIGCONT)
    for session in idle, busy:
        said = "".join(iter(session.line, ""))
        assert "BYE" in said and "EXISTS" not in said and "secret" not in said
    assert "secret" not in "".join(iter(pop.line, ""))
    must(other, "SELECT INBOX")
    assert s.subjects("ann") == ["secret"]


def test_a_backend_refuses_links_for_the_former_account_of_a_name():
    s = Site(["ann"], sieve=True)
    try:
        former = s.start().create("ann", "backenda")
        s.roost("user", "delete", "ann")
        current = s.create("ann", "backenda", "secret")

        def pop3(account):
            c = s.m.raw(s.a.pop3)
            c.line()
            c.send("AUTH PLAIN " + base64.b64encode(f"ann\0frontend\0{PASSWORD}".encode()).decode() + "\r\n")
            assert c.line().startswith("+OK")
            c.send(f"XPEER account={account}\r\nRETR 1\r\nQUIT\r\n")
            return "".join(iter(c.line, ""))

        def sieve(account):
            c = ManageSieve(s.a.sieve, "frontend", acts_for="ann")
            return c.status(f'XOPERATION "account={account}" 1\r\nLISTSCRIPTS')

        wait_for(lambda: sieve(former).startswith("BYE"), "the backend has the new account")
        assert "secret" not in pop3(former) and "secret" in pop3(current)
        assert sieve(current).startswith("OK")
        ManageSieve(s.front.sieve, "ann").put("main", "keep;")
    finally:
        s.m.stop()


def test_user_show_names_the_folders_of_a_server_that_is_down(s):
    s.create("ann", "backenda", "one")
    must(s.at("admin"), "CREATE user/ann/Far/Away backendb")
    s.b.stop()
    assert "not counted, because its server does not answer: user/ann/Far/Away\n" in s.roost("user", "show", "ann")
    shown = json.loads(s.roost("user", "show", "ann", "--json"))
    assert {"name": "user/ann/Far/Away"} in shown["unavailable"] and shown["messages"] == 1
    s.a.stop()
    assert "the server of ann does not answer" in s.roost("user", "show", "ann", status=1)
