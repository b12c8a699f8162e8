"""What an account may be and do: MTAs that only deliver, webmail that is no administrator, users whose names lead to other users' mail."""
import re

import pytest

from fixtures import at_open_backends, murder_for_logins as murder  # noqa: F401
from login import Client
from mupdate import Mupdate, state
from network import own_address
from roost import PASSWORD, Murder, wait_for

LOGINS = {"lmtp_admins": "mta", "autocreate": "yes"}
PEOPLE = ["backend-imap", "backend-pop3", "frontend-imap", "frontend-pop3"]


def start_cluster(rules):
    rules = rules and {**rules, "privileged_networks": None}  # for the MTA on another machine
    m = Murder(users=["x.y", "x^y", "mta", "webmail"], limits=LOGINS, backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, rules=rules)
    m.first.values["lmtp_listen"] = f"0.0.0.0:{m.first.lmtp}"
    m.start()
    front = m.add_frontend({**LOGINS, "proxyservers": "webmail"})
    m.create_user("x.y")
    for port in m.first.imap, front.imap:
        wait_for(lambda p=port: m.raw(p).login("x.y").cmd("SELECT INBOX")[1].startswith("OK"), "x.y reads his mail")
    return m


def refused(murder, where, login):
    """LOGIN(client) is refused at WHERE; the reason that the log has."""
    daemon = murder.frontends[0].login if where.startswith("frontend") else murder.first
    before = len(daemon.text())
    c = Client(murder, where)
    assert login(c) == "no", where
    c.close()
    return wait_for(lambda: re.search(r'login\.attempt\.refused .*reason=authorization .*why="?([^"\n]*)', daemon.text()[before:]), "it is logged")[1]


@pytest.mark.parametrize("where", PEOPLE)
def test_a_user_does_not_get_the_inbox_of_another(murder, where):
    c = Client(murder, where)
    assert c.bare("x.y") == "ok"
    c.close()
    assert "must not contain '^'" in refused(murder, where, lambda c: c.bare("x^y"))
    # Also where somebody speaks for him.
    proxy = "webmail" if where.startswith("frontend") else "frontend"
    assert "must not contain '^'" in refused(murder, where, lambda c: c.auth("PLAIN", f"x^y\0{proxy}\0{PASSWORD}".encode())[0])


def test_no_mail_goes_astray_to_a_user_of_a_similar_name(murder):
    for port in murder.first.lmtp, murder.frontends[0].lmtp:
        c = murder.raw(port)
        c.reply()
        for line, code in ("LHLO test", 250), ("MAIL FROM:<s@example.org>", 250), ("RCPT TO:<x.y>", 250), ("RCPT TO:<x^y>", 550):
            c.send(line + "\r\n")
            assert c.reply()[0] == code, (port, line)
        c.close()


@pytest.mark.parametrize("where", PEOPLE)
def test_who_delivers_mail_reads_none(murder, where):
    assert "may only deliver" in refused(murder, where, lambda c: c.bare("mta"))
    proxy = "webmail" if where.startswith("frontend") else "frontend"
    assert "may only deliver" in refused(murder, where, lambda c: c.auth("PLAIN", f"mta\0{proxy}\0{PASSWORD}".encode())[0])


def test_who_delivers_mail_has_no_business_at_the_mupdate_server(murder):
    c = Client(murder, "mupdate")
    assert c.login("mta") == "no"
    c.close()


@pytest.mark.real_time
@at_open_backends
def test_an_mta_delivers_from_another_machine(murder):
    address = own_address()
    if address is None:
        pytest.skip("this machine has loopback only")
    for user, code in ("x.y", 430), ("mta", 250):
        c = Client(murder, "backend-lmtp", host=address)
        assert c.scram(user)[0] == "ok"
        c.raw.send("MAIL FROM:<s@example.org>\r\n")
        assert c.raw.reply()[0] == code, user
        c.close()
    c = Client(murder, "frontend-lmtp")
    assert c.scram("mta")[0] == "ok"
    c.close()


def test_webmail_speaks_for_users_and_not_for_administrators(murder):
    for where in "frontend-imap", "frontend-pop3":
        c = Client(murder, where)
        assert c.auth("PLAIN", f"x.y\0webmail\0{PASSWORD}".encode())[0] == "ok"
        c.close()
        assert "may not act as the administrator admin" in refused(murder, where, lambda c: c.auth("PLAIN", f"admin\0webmail\0{PASSWORD}".encode())[0])
    c = Client(murder, "frontend-imap")
    assert c.login("admin") == "ok", "the frontend itself speaks to the backends for an administrator"
    assert c.raw.cmd("GETACL user/x.y")[1].startswith("OK")
    c.close()


@at_open_backends
def test_a_server_takes_over_only_what_the_other_has_let_go(murder):
    """As XFER does: the old server deactivates the mailbox, the new one activates it."""
    a, b, admin = (Mupdate(murder, user) for user in ("backenda", "backendb", "admin"))
    a.ok("RESERVE", "user.moves", "backenda!default")
    a.ok("ACTIVATE", "user.moves", "backenda!default", "moves lrs")
    for verb, *args in ("ACTIVATE", "backendb!default", "evil lrswipkxtea"), ("RESERVE", "backendb!default"), ("DEACTIVATE", "backendb!default"), ("DELETE",):
        b.no(verb, "user.moves", *args)
    assert state(admin, "user.moves") == ("MAILBOX", "backenda!default")
    a.ok("DEACTIVATE", "user.moves", "backenda!default")
    b.ok("ACTIVATE", "user.moves", "backendb!default", "moves lrs")
    a.no("DELETE", "user.moves")
    admin.ok("ACTIVATE", "user.moves", "backenda!default", "moves lrs")
    admin.ok("DELETE", "user.moves")
    for c in a, b, admin:
        c.close()
