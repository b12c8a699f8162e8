"""Rules and devices wait for the last daemon of 0.5.0, which would ignore them. A user's list does not."""
import pytest

import released
from addresses import AliasSite
from roost import ROOST, wait_for

pytestmark = [pytest.mark.real_time, pytest.mark.older_layout]
NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
CHANGES = ("block", "ads.example", "--site"), ("device", "fax@example.org", "--network", "192.0.2.40")


@pytest.mark.parametrize("kind", ["member", "directory"])
def test_no_rule_is_accepted_that_a_daemon_would_ignore(kind):
    def refusals():
        return [m.roost("rule", *words, status=None).count("only after all daemons are upgraded") for words in CHANGES]

    release = released.executable(released.LAST)
    m = AliasSite(backends={"backenda": ["backenda1"]}, limits=NAMING, setup=release)
    try:
        old = m.first if kind == "member" else m.mupdate
        old.executable = release
        m.open({"fred": "backenda"}, **NAMING)
        assert refusals() == [1, 1]
        m.roost("rule", "block", "ads@example.net", "--user", "fred")
        assert "ads@example.net" in m.roost("user", "senders", "fred")

        released.install(old, ROOST)
        wait_for(lambda: refusals() == [0, 0], "the upgrade is known")
        assert "ads.example" in m.roost("rule", "list") and "fax@example.org" in m.roost("rule", "device-list")

        if kind == "member":
            released.install(old, release)
            wait_for(lambda: refusals() == [1, 1], "a host has gone back")
    finally:
        m.stop()
