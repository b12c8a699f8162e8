"""\\Recent across changes of master and of server: mail that no session has seen stays recent, and other mail does not become so again."""
import re
import smtplib
import time
from pathlib import Path

from fixtures import own_murder as m  # noqa: F401
from imap_commands import must
from registry import wait_until_journaled
from roost import Murder, wait_for


def start_cluster():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}).start()
    m.add_frontend()
    for server in m.servers:
        wait_for(lambda s=server: (d := m.in_sync_master(s)) and "driver.level.raised" in d.text(), "all members are in sync")
    return m


def test_recent_survives_a_failover_a_move_and_a_restart(m):
    def log_in(user="fred"):
        return m.raw(m.frontends[0].imap).login(user)

    def deliver():
        with smtplib.LMTP("127.0.0.1", m.frontends[0].lmtp) as lmtp:
            lmtp.sendmail("a@example.org", ["fred"], b"Subject: x\r\n\r\nx\r\n")

    def recent(verb):
        c = log_in()
        must(c, f"{verb} INBOX")
        found = must(c, "SEARCH RECENT")[0].split()[2:]
        must(c, "LOGOUT")
        c.close()
        return found

    admin, reader = log_in("admin"), log_in()
    must(admin, "CREATE user/fred backenda")
    deliver()
    must(reader, "SELECT INBOX")
    deliver()  # its commit comes after that of the claim
    m.in_sync_master("backenda").kill()
    assert recent("EXAMINE") == ["2"]
    # A session that is resumed gets the message that arrived while it was away, and keeps its own.
    must(reader, "NOOP")
    assert must(reader, "SEARCH RECENT") == ["* SEARCH 1 2"]
    must(reader, "CLOSE")
    deliver()
    wait_for(lambda: admin.cmd("XFER user/fred backendb")[1].startswith("OK"), "the user has moved")
    assert recent("SELECT") == ["3"]
    deliver()
    m.members["backendb1"].kill()
    m.members["backendb1"].start()
    wait_for(lambda: reader.cmd("STATUS INBOX (RECENT)")[0] == ["* STATUS INBOX (RECENT 1)"], "the server is back")
    assert recent("SELECT") == ["4"] and recent("SELECT") == []


def test_claims_share_commits():
    m = Murder(users=["fred"], limits={"journal_segment_size": "1M"}).start()
    try:
        m.create_user("fred")
        wait_until_journaled(m, m.first, "fred")
        c, rounds = m.raw().login("fred"), 40
        first, began = wait_for(m.first.applied, "the index is read"), time.monotonic()
        for _ in range(rounds):
            must(c, "APPEND INBOX {3+}\r\nx\r\n")
            must(c, "SELECT INBOX")
        # One claim a second is allowed, however slow the machine is. The rest is for entries of the server itself.
        assert wait_for(m.first.applied, "the index is read") - first <= rounds + (time.monotonic() - began) + 5
        claim = re.search(r"UIDVALIDITY (\d+)", must(c, "STATUS INBOX (UIDVALIDITY)")[0])[1] + f" {rounds}"
        wait_for(lambda: any(claim.encode() in path.read_bytes() for path in Path(m.dir).rglob("*.seg")), "the last claim is in the journal")
    finally:
        m.stop()
