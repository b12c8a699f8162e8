"""Forwarding for a disabled user while a member of 0.5.0 is left, and after a member has gone back to it."""
import pytest

import registry
import released
from addresses import AliasSite
from mta import Smtp
from roost import ROOST, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
HEIR = "heir@example.net"


def test_forwarding_is_paused_until_the_upgrade_and_no_mail_is_lost():
    def install(executable):
        m.first.stop()
        m.first.executable = executable
        m.first.start()
        m.wait_master()

    def deliver(word):
        registry.wait_for_copies(m)
        m.send("fred@example.org", message=(text := f"Message-ID: <{word}@test>\r\nSubject: {word}\r\n\r\ntext\r\n".encode()))
        return text

    release, mta = released.executable(released.LAST), Smtp()
    m = AliasSite(backends={"backenda": ["backenda1"]}, limits={"smtp_backend": "host", "smtp_host": mta.address}, setup=release)
    m.companions.append(mta)
    try:
        m.first.executable = release
        m.open({"fred": "backenda"})
        assert "backenda1 is not" in m.roost("user", "leave", "fred", "--forward", HEIR, status=1)
        assert not m.json("user", "show", "fred")["disabled"]
        m.roost("user", "leave", "fred")
        shown = m.roost("user", "forward", "fred", HEIR, "--no-copy")
        assert "is paused" in shown and "backenda1 is not" in shown
        assert m.copies(deliver("old"), "user/fred") == 1 and "approval" not in m.registry.account("fred")

        install(ROOST)
        wait_for(lambda: "is forwarded" in m.roost("user", "forward", "fred", "--resume"), "the upgrade is known")
        mta.set_down(True)
        waiting = deliver("waiting")
        assert m.copies(waiting, "user/fred") == 0

        install(release)
        mta.set_down(False)
        wait_for(lambda: m.copies(waiting, "user/fred") == 1, "the waiting message is kept", 60)
        assert m.copies(deliver("back"), "user/fred") == 1 and mta.mails() == []
        assert "is forwarded" not in m.roost("user", "forward", "fred")
    finally:
        m.stop()
