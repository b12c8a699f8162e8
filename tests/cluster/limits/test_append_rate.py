"""A user who uploads large messages faster than imap_append_rate waits, while others do not, and a hand-over ends the wait."""
import select
import subprocess

from imap_commands import must
from managesieve import literal
from roost import ROOST, Murder, wait_for

APPEND = "APPEND INBOX " + literal("Subject: large\r\n\r\n" + "some ordinary words\r\n" * 15_000)


def test_only_the_uploader_waits_and_nothing_is_lost_at_a_hand_over():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]}, limits={"imap_append_rate": 1, "maxmessagesize": "400K"})
    try:
        m.start_pair()
        m.create_user("bob")
        front, master = m.add_frontend(), wait_for(m.in_sync_master, "both are in sync")
        fred, bob, admin = (m.raw(front.imap).login(user) for user in ("fred", "bob", "admin"))

        def others_write():
            must(admin, APPEND.replace("INBOX", "user/bob"))
            must(bob, "APPEND INBOX {1+}\r\nx")
        count = 0
        while count < 2 or select.select([fred.s], [], [], 0)[0]:  # the first message fits into the burst
            assert count < 10, "fred never waits"
            assert count == 0 or fred.until("a")[1].startswith("OK")
            others_write()
            fred.send(f"a {APPEND}\r\n")
            count += 1
            for _ in range(5):
                others_write()
        subprocess.run([ROOST, "failover", "backenda", "-C", master.config], check=True, capture_output=True)
        assert fred.until("a")[1].startswith("OK")
        assert must(fred, "STATUS INBOX (MESSAGES)") == [f"* STATUS INBOX (MESSAGES {count})"]
    finally:
        m.stop()
