"""Who waits for news through a frontend hears of them for as long as he likes, however often his mailbox moves to another server."""
import subprocess

import pytest

from fixtures import own_murder as murder  # noqa: F401
from local import Lmtp
from roost import ROOST, Murder

pytestmark = pytest.mark.sanitized


def start_cluster():
    m = Murder(users=["fred"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}).start()
    m.add_frontend()
    return m


def move(m, server):
    r = subprocess.run([ROOST, "user", "move", "fred", server, "-C", m.config], capture_output=True, text=True, timeout=60, check=False)
    assert (r.returncode, r.stderr) == (0, "") and r.stdout.endswith(f"user.fred is on {server}\n")


def deliver(front):
    c = Lmtp(f"127.0.0.1:{front.lmtp}")
    for line, code in ("MAIL FROM:<>", 250), ("RCPT TO:<fred>", 250), ("DATA", 354), ("Subject: x\r\n\r\ny\r\n.", 250):
        c.say(line)
        assert c.reply()[0] == code
    c.s.close()


def test_idle_outlives_many_moves(murder):
    front = murder.frontends[0]
    admin = murder.raw(front.imap).login("admin")
    assert admin.cmd("CREATE user/fred backenda")[1].startswith("OK")
    c = murder.raw(front.imap).login("fred")
    assert c.cmd("SELECT INBOX")[1].startswith("OK")
    c.send("i IDLE\r\n")
    for count in range(1, 8):
        move(murder, "backendb" if count % 2 else "backenda")
        deliver(front)
        while (line := c.line()) != f"* {count} EXISTS":
            assert line.startswith(("*", "+")) and "BYE" not in line, line
    c.send("DONE\r\n")
    while not (line := c.line()).startswith("i "):
        assert line.startswith("*"), line
    assert line.startswith("i OK")
    c.close()
    admin.close()
