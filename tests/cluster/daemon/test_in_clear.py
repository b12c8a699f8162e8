"""Daemons on different machines, as far as their addresses tell, and no certificates: nothing passes in the clear until a key allows it."""
import imaplib
import re

import pytest

from local import Lmtp
from login import Client
from mupdate import Mupdate
from network import own_address
from pop3 import Pop3
from roost import OPEN_BACKENDS, PASSWORD, Murder, http, wait_for

pytestmark = pytest.mark.real_time


def start_cluster():
    """The backend is at an address that is not loopback, and may speak in the clear; the mupdate server and frontends are at loopback."""
    address = own_address()
    if address is None:
        pytest.skip("this machine has loopback only")
    m = Murder(users=["fred", "bob"], limits={"allowplaintext_daemons": "yes"}, rules={**OPEN_BACKENDS, "privileged_networks": address})
    m.address = address
    for key in "imap_listen", "lmtp_listen", "pop3_listen":
        m.first.values[key] = m.first.values[key].replace("127.0.0.1", address)
    m.mupdate.values["mupdate_listen"] = f"0.0.0.0:{m.mupdate_port}"
    m.mupdate.start()
    m.first.start()
    wait_for(lambda: m.is_master("backenda1"), "the backend serves")
    for event in "peer.link.in_clear", "login.daemon.in_clear", "peer.link.no_certificate", "frontend.imap.auth_refused", "frontend.lmtp.auth_refused":
        m.expect_event(event)
    return m


def refused(front, service, port):
    """FRONT has logged that it does not speak in the clear with the backend's PORT."""
    lines = [line for line in front.text().splitlines() if " error peer.link.in_clear " in line and f":{port} " in line]
    assert len(lines) <= 1, f"{service}: it is logged again and again"
    return lines and "allowplaintext_daemons" in lines[0] and "tls_server_cert" in lines[0]


def connections(m):
    """How many the backend has had: its own number for one that is made now."""
    before = len(m.first.text())
    c = Client(m, "backend-imap", host=m.address, port=m.first.imap)
    assert c.scram("fred")[0] == "ok"
    c.close()
    return int(wait_for(lambda: re.search(r"imap\.login\.accepted .*conn=(\d+) user=fred", m.first.text()[before:]), "the login is logged")[1])


def serves_in_the_clear(m, key, user):
    """A frontend whose configuration has KEY does all that it does for its clients, though the backend takes no passwords in the clear."""
    allowed = m.add_frontend({key: "yes"})
    c = imaplib.IMAP4("127.0.0.1", allowed.imap, timeout=20)
    c.login("admin", PASSWORD)
    assert c.create(f"user/{user}")[0] == "OK"
    wait_for(lambda: f"user/{user}".encode() in (c.list('""', f"user/{user}")[1][0] or b""), "the mailbox is known")
    c.logout()
    lmtp = Lmtp(f"127.0.0.1:{allowed.lmtp}")
    assert lmtp.deliver("s@example.org", [user], b"Subject: y\r\n\r\nz\r\n")[0][0] == 250
    lmtp.close()
    p = Pop3(allowed.pop3, user)
    assert p.ok("STAT").startswith("1 ")
    p.ok("QUIT")
    assert "auth_refused" not in allowed.text()


def test_a_frontend_is_not_talked_into_the_clear(murder):
    m = murder
    front = m.add_frontend()
    wait_for(lambda: refused(front, "imap", m.first.imap), "IMAP in the clear is refused")
    serves_in_the_clear(m, "allowplaintext_daemons", "fred")
    serves_in_the_clear(m, "allowplaintext", "bob")
    # The other one passes nothing, whatever the protocol.
    lmtp = Lmtp(f"127.0.0.1:{front.lmtp}")
    for line in "MAIL FROM:<s@example.org>", "RCPT TO:<fred>":
        lmtp.say(line)
        lmtp.expect(2)
    lmtp.say("DATA")
    lmtp.expect(3)
    lmtp.say("Subject: secret\r\n\r\n.")
    wait_for(lambda: refused(front, "lmtp", m.first.lmtp), "LMTP in the clear is refused")
    p = Pop3(front.pop3)
    p.ok("USER fred")
    p.send(f"PASS {PASSWORD}\r\n")
    wait_for(lambda: refused(front, "pop3", m.first.pop3), "POP3 in the clear is refused")
    # A client that waits has it tried again, at a decent pace.
    c = imaplib.IMAP4("127.0.0.1", front.imap, timeout=5)
    c.login("fred", PASSWORD)
    before = connections(m)
    with pytest.raises(OSError):
        c.select()
    assert 2 <= connections(m) - before <= 37, "the frontend and its login process ask for capabilities, and a mail and a POP3 client wait, too"
    front.kill()
    front.process = None
    assert http(f"127.0.0.1:{m.first.admin}", "/status.json")[1].count('"lmtp_accepted":2,') == 1


def was_refused(daemon, protocol, address):
    expression = rf" error login\.daemon\.in_clear .*protocol={protocol} peer={address}:\d+ account=\w+ why="
    return wait_for(lambda: re.search(expression, daemon.text()), "it is logged")


def test_a_backend_refuses_frontends_in_the_clear(murder):
    """Also those of other versions, which would do it."""
    m = murder
    values = dict(m.first.values)
    m.first.stop()
    del m.first.values["allowplaintext_daemons"]
    m.first.start()
    wait_for(lambda: m.is_master("backenda1"), "the backend serves")
    assert " error peer.link.no_certificate " in m.first.text()
    for where in "imap", "lmtp", "pop3":
        c = Client(m, "backend-" + where, host=m.address, port=getattr(m.first, where))
        assert c.scram("frontend")[0] == "bad", where
        c.close()
        assert was_refused(m.first, {"pop3": "pop"}.get(where, where), m.address)
        c = Client(m, "backend-" + where, host=m.address, port=getattr(m.first, where))
        assert c.scram("fred")[0] == "ok", "users with SCRAM may, as ever"
        c.close()
    m.first.stop()
    m.first.values.clear()
    m.first.values.update(values)
    m.first.start()
    wait_for(lambda: m.is_master("backenda1"), "the backend serves")


def test_the_mupdate_server_refuses_daemons_in_the_clear(murder):
    m = murder
    assert " error peer.link.no_certificate " in m.mupdate.text()
    c = Client(m, "mupdate", host=m.address, port=m.mupdate_port)
    assert c.scram("backenda")[0] == "bad"
    c.close()
    Mupdate(m, "backenda").close()
    assert was_refused(m.mupdate, "mupdate", m.address)
