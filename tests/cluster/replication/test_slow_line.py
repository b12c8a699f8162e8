"""The members of a server are joined by a slow line, and a message comes that it carries for many leases: nobody gives up what moves."""
import re

import damage
from local import Lmtp
from relay import Relay
from roost import Murder, status, wait_for

RATE = 250_000
MESSAGE = b"Subject: large\r\n\r\n" + (b"x" * 76 + b"\r\n") * 25000 + b"the end\r\n"  # 8 seconds, as 27 leases


def test_large_message_reaches_the_replica():
    m = Murder(users=["fred"], backends={"backenda": ["backenda1", "backenda2"]}, limits={"lease_ms": 300, "log_level": "info"}, site=False)
    one, two = m.members.values()
    relay = Relay(int(one.values["sync_listen"].split(":")[1]), records=True, rate=RATE)
    two.values["sync_peers"] = re.sub(r"(backenda1=127.0.0.1:)\d+", rf"\g<1>{relay.port}", two.values["sync_peers"])
    try:
        m.start_pair()
        wait_for(lambda: status(two).get("applied") == status(one)["applied"], "it follows")
        c = Lmtp(f"127.0.0.1:{one.lmtp}")
        assert c.deliver("s@example.org", ["fred"], MESSAGE)[0][0] == 250
        c.close()
        lsn = status(one)["lsn"]
        wait_for(lambda: len(status(one)["in_sync"].split()) == 2 and status(two)["applied"] >= lsn, "it has it", 60)
        carried = sum(len(talk["S"]) for talk in relay.talks)
        assert carried < 1.5 * len(MESSAGE), f"{carried} octets were sent for one message of {len(MESSAGE)}"
        # The same for one message that is fetched since the disk has spoilt it: it takes longer than an answer may.
        two.stop()
        damage.spoil(two, b"the end")
        m.expect_event("driver.entry.damaged")
        m.expect_event("store.body.damaged")
        two.start()
        wait_for(lambda: "driver.entry.mended" in two.text(), "it is mended", 60)
        assert "driver.entry.not_mended" not in two.text()
        m.stop()
        m = None
    finally:
        relay.close()
        if m:
            for d in [*m.members.values(), m.mupdate]:
                if d.process:
                    d.kill()
