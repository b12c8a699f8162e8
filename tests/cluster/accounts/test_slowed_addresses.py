"""An administrator sees the addresses whose logins are slowed, and unblocks one at all frontends."""
import contextlib

from api import Api, basic, segment
from roost import PASSWORD, Murder, Raw, wait_for

OFFICE, GUESSER, OFFICE6 = "192.0.2.7", "192.0.2.8", "2001:db8:1:2::/64"
BALANCER = "127.0.5.1"
# The pauses outlast the test, and a login waits for them.
KEYS = {"login_delay_ms": 600000, "login_delay_max_ms": 600000, "allowplaintext": "yes", "proxy_protocol_networks": BALANCER,
        "proxy_protocol_services": "imap"}


def start_cluster():
    m = Murder(users=["ann"]).start()
    for _ in range(2):
        m.add_frontend(KEYS, web=True)
    m.create_user("ann")
    return m


def send_login(frontend, address, name, password):
    family, target = ("TCP6", "2001:db8::1") if ":" in address else ("TCP4", "192.0.2.1")
    raw = Raw(frontend.imap, source=BALANCER)
    raw.send(f"PROXY {family} {address} {target} 4711 143\r\n")
    raw.line()
    raw.send(f"a LOGIN {name} {password}\r\n")
    return contextlib.closing(raw)


def guess(frontend, address):
    before = frontend.all_logs().count("login.attempt.refused")
    with send_login(frontend, address, f"nobody{before}", "wrong"):
        wait_for(lambda: frontend.all_logs().count("login.attempt.refused") > before, "the guess is checked")


def rows(result):
    return sorted((row["address"], row["frontend"], row["failures"]) for row in result["addresses"])


def test_list_and_unblock(m):
    one, two = m.frontends
    api = Api(f"127.0.0.1:{one.api}", basic("admin", PASSWORD))
    for frontend, address in (one, OFFICE), (two, OFFICE), (one, GUESSER), (two, "2001:db8:1:2::5"):
        guess(frontend, address)
    office, guesser, office6 = [(OFFICE, one.name, 1), (OFFICE, two.name, 1)], [(GUESSER, one.name, 1)], [(OFFICE6, two.name, 1)]
    listed = api.get("/slowed-addresses")
    assert rows(listed) == rows(m.json("login", "slowed")) == office + guesser + office6
    assert listed["problem"] is None and all(600 < row["pause_s"] <= 900 for row in listed["addresses"])

    for bad in "192.0.2.0/24", "2001:db8::/48", "192.0.2", "192.0.2.7 ", "office.example":
        m.roost("login", "unblock", bad, status=2)
        assert api.request("DELETE", "/slowed-addresses/" + segment(bad)).status in (400, 422)
    with contextlib.closing(Raw(one.imap).login("ann")) as user, contextlib.closing(Raw(one.imap).login("admin")) as admin:
        assert all("NOPERM" in user.cmd("XSESSIONS " + words)[1] for words in ('"SLOWED"', f'"UNBLOCK" "{OFFICE}"'))
        assert admin.cmd('XSESSIONS "UNBLOCK" ""')[1].startswith("BAD")

    # A login that is already waiting gets its turn too.
    with send_login(one, OFFICE, "ann", PASSWORD) as waiting:
        assert rows(m.json("login", "unblock", OFFICE)) == office
        assert waiting.line().startswith("a OK")
    assert rows(api.delete("/slowed-addresses/" + segment(OFFICE6))) == office6
    for address in OFFICE, "2001:db8:1:2::6":
        with send_login(two, address, "ann", PASSWORD) as next_login:
            assert next_login.line().startswith("a OK")
    assert rows(m.json("login", "slowed")) == guesser
    assert "unblockAddress" in str(m.json("audit"))
    wait_for(lambda: OFFICE in str(m.json("audit", "--access")), "the IMAP command is audited")

    # Nothing is exempt afterwards. A frontend that is down is named, and the other is unblocked.
    guess(one, OFFICE)
    two.stop()
    listed = api.get("/slowed-addresses")
    assert rows(listed) == office[:1] + guesser and two.name in listed["problem"]
    assert two.name in m.roost("login", "unblock", OFFICE, status=1).stderr
    refusal = api.request("DELETE", "/slowed-addresses/" + GUESSER)
    assert refusal.status == 503 and two.name in refusal.json["detail"]
    assert rows(m.json("login", "slowed")) == []

    for n in range(101):
        guess(one, f"198.51.100.{n}")
    assert len(m.json("login", "slowed")["addresses"]) == 100
