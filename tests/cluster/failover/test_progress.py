"""A command that waits for a member that does not answer: the client hears that it does, and later what came of it."""
import json
import os
import signal

from imap_commands import ok
from roost import Murder, http, send_signal, wait_for


def test_waiting_is_told():
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, limits={"imap_progress_ms": 50, "lease_ms": 1000})
    _, two = m.members.values()
    m.expect_event("driver.sync.dropped")
    try:
        m.start_pair()
        m.add_frontend()
        c = m.raw(m.frontends[0].imap).login("fred")
        ok(c.cmd("SELECT INBOX"))
        ok(c.cmd("APPEND INBOX {4+}\r\na: b"))
        ok(c.cmd("NOOP"))

        def copy_with_a_frozen_replica():
            wait_for(lambda: len(json.loads(http(f"127.0.0.1:{m.first.admin}", "/status.json")[1])["in_sync"].split()) == 2, "in sync")
            send_signal(two.process.pid, signal.SIGSTOP)
            try:
                lines, done = c.cmd("COPY 1 INBOX")
            finally:
                os.kill(two.process.pid, signal.SIGCONT)
            assert done.startswith("OK [COPYUID"), done
            return [x for x in lines if "INPROGRESS" in x]

        # On a busy machine the replica may have left the in-sync set just before: then nothing waits.
        told = wait_for(copy_with_a_frozen_replica, "the client hears that it waits")
        assert set(told) == {f'* OK [INPROGRESS ("x{c.tags}" NIL NIL)] please wait'}
        # 50 ms, then every 250 ms: within some leases that is not many.
        assert len(told) < 100
        c.close()
        m.stop()
        m = None
    finally:
        for d in [*m.frontends, *m.members.values(), m.mupdate] if m else []:
            if d.process:
                d.kill()
