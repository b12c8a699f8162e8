"""An IMAP command that runs for a very long time, and a way to see that it has started."""
import pathlib

from imap_commands import ok
from roost import wait_for
from threads import threads

SLOW_SEARCH = "SEARCH " + " ".join(f"NOT BODY q{n}" for n in range(300))


def fill_mailboxes(c):
    """SLOW_SEARCH takes very long in both: on the loop in Small, and on the pool in Large."""
    for mailbox, size, doublings in ("Small", 100_000, 9), ("Large", 2_000_000, 6):
        text = "Subject: x\r\n\r\n" + "some ordinary words\r\n" * (size // 21)
        ok(c.cmd(f"CREATE {mailbox}"))
        ok(c.cmd(f"APPEND {mailbox} {{{len(text)}+}}\r\n{text}"))
        ok(c.cmd(f"SELECT {mailbox}"))
        for _ in range(doublings):
            ok(c.cmd(f"COPY 1:* {mailbox}"))


def ticks(pid, name):
    """The processor time of the threads with that name."""
    stats = (pathlib.Path(f"/proc/{pid}/task/{t}/stat").read_text().rpartition(") ")[2].split() for t in threads(pid, name))
    return sum(int(fields[11]) + int(fields[12]) for fields in stats)


def wait_until_busy(pid, name):
    before = ticks(pid, name)
    wait_for(lambda: ticks(pid, name) > before + 5, "the command is running")
