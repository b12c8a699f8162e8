"""/readyz, /role, the status and the ports agree on one list of conditions, and name the unmet ones."""
import contextlib

import pytest

import schedule
from imap_commands import must
from mupdate import Mupdate
from recovering import paused
from roost import Murder, http, status, wait_for
from threads import stopped


@pytest.fixture
def m():
    m = Murder()
    yield m
    m.stop()


def get(daemon, path):
    return http(f"127.0.0.1:{daemon.admin}", path)


def unmet(daemon):
    """The conditions that /readyz names; None if it does not answer."""
    code, body = get(daemon, "/readyz")
    first, *lines = body.splitlines() or [""]
    assert (code, first, bool(lines)) in ((200, "ready", False), (503, "not ready", True), (0, "", False))
    return [line.partition(": ")[0] for line in lines] if code else None


def assert_unmet(daemon, *names):
    wait_for(lambda: unmet(daemon) == list(names), f"{daemon.name} lacks exactly {names}")
    page = status(daemon)
    assert (page["ready"], list(page.get("unmet", {}))) == (not names, list(names))


def has_all_reports(m):
    with contextlib.closing(Mupdate(m, "admin")) as c:
        return '* XAWAITED ""' in c.do("XWATCH")[0]


def test_daemons_name_what_they_lack_without_a_directory(m):
    m.first.start()
    assert_unmet(m.first, "term")
    assert get(m.first, "/role") == (503, "replica\n") and m.raw().line().startswith("* BYE")
    m.mupdate.start()
    assert_unmet(m.first)
    front = m.add_frontend()
    m.mupdate.stop()
    wait_for(lambda: not any(status(d)["registry"]["current"] for d in (m.first, front)), "both have lost the directory")
    assert_unmet(m.first)
    assert get(m.first, "/role") == (200, "master\n")


def test_a_ready_master_has_the_accounts_and_has_reported(m):
    m.mupdate.start()
    m.first.start()
    wait_for(lambda: unmet(m.first) == [], "it is ready", pause=0.001)
    assert status(m.first)["registry"]["current"] and has_all_reports(m)


def test_a_master_is_not_ready_before_the_directory_has_stored_its_report(m):
    m.start()
    m.create_user("fred")
    m.first.stop()
    m.mupdate.stop()
    m.mupdate.start()
    wait_for(m.mupdate.has_started, "the directory listens")  # or the member would serve without it
    m.first.start()
    wait_for(lambda: unmet(m.first) == [], "it is ready", pause=0.001)
    assert has_all_reports(m)


def test_a_restarted_frontend_waits_for_a_silent_directory_only_briefly(m):
    m.start()
    m.create_user("fred")
    front = m.add_frontend()
    wait_for(lambda: not status(front)["loading"], "it has its own copies")
    front.stop()
    with paused(m.mupdate):
        front.start()
        page = wait_for(lambda: status(front), "it answers")
        assert "accounts" in page.get("unmet", {}) or page["uptime_s"] >= 4
        assert_unmet(front)
        must(m.raw(front.imap).login("fred"), "SELECT INBOX")


def test_a_new_master_does_not_wait_for_its_registry():
    m = Murder(backends={"backenda": ["backenda1", "backenda2"]})
    try:
        m.start_pair()
        partner = m.members["backenda2"]
        wait_for(lambda: unmet(partner) == [], "the partner is ready")
        with stopped(partner.process.pid, "registry", anywhere=True):
            m.first.kill()
            wait_for(lambda: m.is_master(partner.name), "the partner takes over")
            assert_unmet(partner)
            must(m.raw(partner.imap).login("fred"), "SELECT INBOX")
    finally:
        m.stop()


@pytest.mark.parametrize("delay_ms", [2, 20, 60])
def test_a_ready_frontend_knows_what_its_server_offers(m, delay_ms):
    """Further news about the server overtakes the answer to the frontend's first inquiry."""
    m.start()
    m.create_user("fred")
    with schedule.faults(f"delay,frontend:*,backend:*,{delay_ms}"):
        front = m.add_frontend()
        assert " IMAP4rev2 " in m.raw(front.imap).line()
