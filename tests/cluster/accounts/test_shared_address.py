"""Colleagues behind one address. A pause outlasts every test, so a client that gets an answer was not delayed."""
import contextlib
import pathlib
import re

import pytest

import registry
from api import Api, basic
from login import Client, plain
from roost import PASSWORD, Murder, metric, reload, wait_for
from saslauthd import Fake
from watched import problems

ENDLESS = {"login_delay_ms": 600000, "login_delay_max_ms": 600000}
MANUAL = (pathlib.Path(__file__).parents[3] / "docs/authentication.md").read_text()
offices = (f"127.0.6.{n}" for n in range(1, 255))


def start_cluster():
    m = Murder(users=[]).start()
    m.saslauthd = Fake(m.dir + "/mux")
    m.saslauthd.behave = lambda *_: b"NO"
    m.companions.append(stack := contextlib.ExitStack())
    stack.callback(m.saslauthd.stop)
    keys = {**ENDLESS, "login_trusted_networks": "127.0.0.1", "sasl_pwcheck_method": "saslauthd", "sasl_saslauthd_path": m.saslauthd.path,
            "sasl_mech_list": "PLAIN LOGIN SCRAM-SHA-256"}
    m.front, m.other = m.add_frontend(keys, web=True), m.add_frontend(keys)
    m.api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    for name in "ann", "bea", "cleo":
        m.create_account(name)
    return m


@pytest.fixture
def office(m):
    """An address from which Ann and Bea have logged in at the other frontend."""
    def stored():
        with contextlib.closing(registry.connect(m)) as r:
            return sum(len(record["digests"]) for record in r.all("known/").values())
    address, before = next(offices), stored()
    assert [log_in(m, address, name, at=m.other) for name in ("ann", "bea")] == ["ok"] * 2
    wait_for(lambda: stored() >= before + 2, "the addresses are stored")
    registry.wait_for_copies(m)
    return address


def connect(m, source, at=None):
    return contextlib.closing(Client(m, "imap", source, port=(at or m.front).imap))


def log_in(m, source, name, password=PASSWORD, at=None):
    with connect(m, source, at) as c:
        return c.login(name, password)


def fail(m, source, name, password):
    """Returns whether the manual's filter for fail2ban matches the refusal."""
    def refusals():
        return re.findall(".* login.attempt.refused .*", m.front.login.text())
    before = len(refusals())
    with connect(m, source) as c:
        c.begin("PLAIN", plain(name, password))
        (line,) = wait_for(lambda: refusals()[before:], "the password is checked")
    return bool(re.search(re.search("failregex = (.*)", MANUAL)[1].replace("<ADDR>", source), line))


@pytest.mark.smoke
def test_guesses_delay_only_newcomers_and_their_own_name(m, office):
    phones = {name: m.api.post(f"/users/{name}/app-passwords", {"name": "phone"})["password"] for name in ("ann", "cleo")}
    assert all(fail(m, office, "ann", f"guess{n}") for n in range(4))
    with connect(m, office) as victim, connect(m, office) as newcomer:
        victim.begin("PLAIN", plain("ann"))
        newcomer.begin("PLAIN", plain("cleo"))
        assert fail(m, office, "bea", "mistyped") and log_in(m, office, "bea") == "ok"
        with connect(m, office) as c:
            assert c.scram("bea")[0] == "ok"
        assert [log_in(m, office, *phone) for phone in phones.items()] == ["ok"] * 2
        assert victim.raw.is_unanswered() and newcomer.raw.is_unanswered()


def test_an_old_password_is_one_guess(m, office):
    for source in office, "127.0.0.1":
        assert [fail(m, source, "ann", "last year") for _ in range(8)] == [True] + [False] * 7
        assert log_in(m, source, "ann") == "ok"


def test_a_wrong_password_can_become_right(m, office):
    assert fail(m, office, "dora", PASSWORD)
    m.create_account("dora")
    assert log_in(m, office, "dora") == "ok"


def test_a_password_without_its_second_factor_is_no_guess(m, office):
    m.roost("factor", "require", "everybody")
    try:
        assert not any(fail(m, office, name, password) for name in ("ann", "bea") for password in (PASSWORD, "other"))
    finally:
        m.roost("factor", "require", "nobody")
    assert log_in(m, office, "cleo") == "ok"


def test_the_status_names_the_address_and_the_accounts(m, office):
    assert all(fail(m, office, name, f"guess{n}") for n, name in enumerate(["a-password-as-name", "bea", *["ann"] * 4]))
    assert {kind for kind, _ in problems(m.front)} <= {"service_unchecked"}
    reload(m.front, login_delay_max_ms=1000)  # attempts no longer wait for the end of this pause
    try:
        assert fail(m, office, "ann", "her last chance")
        assert [log_in(m, office, name) for name in ("ann", "bea")] == ["busy", "ok"]
    finally:
        reload(m.front, **ENDLESS)
    text = wait_for(lambda: problems(m.front).get(("logins_refused", "frontend1/login")), "the status has it")
    assert office in text and text.endswith("ann (5), bea (1)")
    assert f"address={office} limit=address user=ann" in m.front.login.text()


def test_a_guess_counts_if_its_client_does_not_wait_for_the_check(m, office):
    def behave(*_):
        c.close()
        wait_for(lambda: metric(m.front, "roost_login_slowed_addresses") > slowed, "the guess is counted")
        return b"NO"
    slowed, c = metric(m.front, "roost_login_slowed_addresses"), Client(m, "imap", office, port=m.front.imap)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(m.saslauthd, "behave", behave)
        c.begin("PLAIN", plain("hasty", "guess"))
        wait_for(lambda: metric(m.front, "roost_login_slowed_addresses") > slowed, "the guess is counted")
    assert not re.search("refused .*user=hasty", m.front.login.text())


def test_roosts_own_credentials_go_to_no_other_service(m):
    def is_passed_on(password):
        m.saslauthd.asked.clear()
        fail(m, "127.0.0.1", "eve", password)
        return bool(m.saslauthd.asked)
    m.api.post("/users", {"name": "eve"})
    assert is_passed_on("abcd2-efgh3-ijkm4-npqr5"), "she has never had an application password"
    calendar = m.api.post("/users/eve/app-passwords", {"name": "calendar", "protocols": ["dav"]})["password"]
    assert not is_passed_on(calendar)
    m.api.delete("/users/eve/app-passwords/calendar")
    token = m.api.post("/tokens", {"name": "script", "scopes": ["all:read"]})["secret"]
    assert not any(map(is_passed_on, [calendar, token, "roost-factor~expired~secret", "roost-ticket~expired"]))
    assert all(map(is_passed_on, ["beach-zebra-thumb-quick", "roost_is_my_password"]))
