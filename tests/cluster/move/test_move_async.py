"""A user who has moved to an asynchronous pair is complete there also if its master is lost at once."""
import re

import pytest

from imap_commands import append, must
from relay import Relay
from roost import FORMAT_LEVEL, Murder, http, wait_for

RATE = 1_000_000  # octets a second from the master to its replica
MAILS = 60


@pytest.mark.smoke
def test_lost_master_takes_nobody_along_who_has_just_come():
    lines = {name: Relay(rate=RATE) for name in ("backendb1", "backendb2")}
    m = Murder(users=("fred",), backends={"backenda": ["backenda1"], "backendb": list(lines)},
               limits={"sync_mode": "async", "lease_ms": 6000, "log_level": "info"})
    for name, line in lines.items():
        line.target = int(m.members[name].values["sync_listen"].rsplit(":", 1)[1])
    for name in lines:
        m.members[name].values["sync_peers"] = " ".join(f"{n}=127.0.0.1:{line.port}" for n, line in lines.items())
    try:
        m.mupdate.start()
        for name in "backenda1", "backendb1", "backendb2":
            m.members[name].start()
            wait_for(lambda name=name: http(f"127.0.0.1:{m.members[name].admin}", "/status.json")[0] == 200, f"{name} runs")
        m.add_frontend()
        wait_for(lambda: m.in_sync_master("backendb"), "the pair is in sync")
        wait_for(lambda: all(f'"format_level":{FORMAT_LEVEL}' in http(f"127.0.0.1:{d.admin}", "/status.json")[1].replace(" ", "")
                             for d in m.members.values()), "the format level is in force")
        admin = m.raw(m.frontends[0].imap).login("admin")
        must(admin, "CREATE user/fred backenda")
        fred = m.raw(m.frontends[0].imap).login("fred")
        for i in range(MAILS):
            append(fred, "INBOX", f"mail-{i}-end\r\nX-Rest: " + "\r\n ".join(["x" * 70] * 800))
        must(admin, "XFER user/fred backendb")
        lost = next(n for n in lines if m.is_master(n))
        m.members[lost].kill()
        wait_for(lambda: any(m.is_master(n) for n in lines if n != lost), "the other one is master", 60)
        again = m.raw(m.frontends[0].imap).login("fred")
        must(again, "SELECT INBOX")
        found = re.findall(r"mail-(\d+)-end", "\n".join(must(again, "FETCH 1:* BODY.PEEK[HEADER.FIELDS (SUBJECT)]")))
        assert [int(n) for n in found] == list(range(MAILS))
    finally:
        m.stop()
        for line in lines.values():
            line.close()
