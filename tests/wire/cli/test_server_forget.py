"""A server is lost for good, and its users shall have mailboxes elsewhere: `roost server forget`."""
import imaplib

import pytest

from fixtures import own_murder as m  # noqa: F401
from registry import wait_until_journaled
from roost import PASSWORD, Murder, wait_for

FOLDERS = 450  # more than are asked for at once


def start_cluster():
    m = Murder(users=("olga", "piet"), backends={"backenda": ["backenda1"], "backendab": ["backendab1"]})
    m.start()
    m.add_frontend()
    return m


def imap(m, user):
    c = imaplib.IMAP4("127.0.0.1", m.frontends[0].imap, timeout=40)
    c.login(user, PASSWORD)
    return c


@pytest.mark.slow
def test_users_of_a_lost_server_begin_again_on_another(m):
    admin = imap(m, "admin")
    lost = m.members["backenda1"]
    assert admin.create("user/olga backenda")[0] == "OK"
    wait_until_journaled(m, lost, "olga")  # only an INBOX with its account's stamp is known to be old later
    assert admin.create("user/piet backendab")[0] == "OK"
    olga = imap(m, "olga")
    for i in range(FOLDERS):
        assert olga.create(f"Box{i}")[0] == "OK"
    r = m.roost("server", "forget", "backenda", "--yes", status=None)
    assert r.returncode == 1 and "backenda1 of backenda is connected" in r.stderr, r
    assert m.roost("server", "forget", "backendx", status=None).returncode == 1
    lost.kill()
    wait_for(lambda: m.roost("server", "forget", "BackendA", status=None).stdout == f"{FOLDERS + 1} mailboxes of BackendA would be forgotten; add --yes to do so\n",
             "it is known to be down")
    assert "user.olga" in m.roost("mailbox", "list", "backenda!", status=None).stdout
    r = m.roost("server", "forget", "backenda", "--yes")
    assert r.returncode == 0 and r.stdout == f"{FOLDERS + 1} mailboxes of backenda are forgotten\n", r
    assert m.roost("mailbox", "list", status=None).stdout.split("\t")[:2] == ["user.piet", "backendab!default"]
    admin = imap(m, "admin")
    assert admin.create("user/olga")[0] == "OK"
    assert "backendab!" in m.roost("mailbox", "find", "user.olga", status=None).stdout
    assert imap(m, "olga").select("INBOX")[1] == [b"0"]
    # The machine was not lost after all. Its copy of the account is the older one.
    wait_for(lambda: "olga" not in m.roost("user", "missing", status=None).stdout, "the account has its new home")
    lost.start()
    wait_for(lambda: "user.olga" in m.roost("quarantine", "list", status=None).stdout, "the old copy is quarantined")
    wait_for(lambda: m.roost("mailbox", "list", "backenda!", status=None).stdout == "", "none of its mailboxes is listed")
    assert "backendab!" in m.roost("mailbox", "find", "user.olga", status=None).stdout
