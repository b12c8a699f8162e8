"""Devices without Postfix: the command, the API, the policy service and the SMTP login (docs/reference/sending.md)."""
import contextlib
import json
import shutil
import uuid

import pytest

import registry
from addresses import AliasSite, AuthClient
from api import Api, basic
from policy import Submission, ask_policy
from roost import PASSWORD, Raw, free_port, status, wait_for

KEYS = {"virtdomains": "userid", "defaultdomain": "example.org", "user_max_sent_per_hour": 5, "login_delay_ms": 0}
HASH = "$6$salt$yiQ5VIcmVHifXXsl70WM0K2ObzzZldGUjk2a2F5CwbgpfKKkCMI00TPWZNYNSjMTm3VggroUdh0L6F2tp5pk50"  # of "in-the-cluster"
OFFICE, ELSEWHERE = "192.0.2.40", "198.51.100.7"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = AliasSite(users=(), backends={"backenda": ["backenda1", "backenda2"]}, limits=KEYS)
    m.policy = free_port()
    m.open({}, web=True, policy_listen=f"127.0.0.1:{m.policy}", **KEYS)
    yield m
    m.stop()


def at_port_25(m, sender, client=OFFICE, state="RCPT", count=0):
    return ask_policy(m.policy, policy_context="device", protocol_state=state, client_address=client, sender=sender, recipient="pat@example.net",
                      recipient_count=count)


def log_in(m, name, password, **more):
    """The identity that Postfix gets, or None."""
    with AuthClient(m.auth) as c:
        reply = c.plain(name, password, **more)
    assert reply[0] == "OK" or reply == ["FAIL", "1"], reply
    return reply[2].removeprefix("user=") if reply[0] == "OK" else None


def session_of(m, address, password):
    session = Submission(m.front, address, password)
    session.attributes["sender"] = address
    return session


def test_a_network_admits_only_the_devices_own_sender(m):
    for words, problem in [(["a@example.org", "--network", "192.0.0.0/16"], "too wide"), (["a@example.net", "--login"], "no domain example.net"),
                           (["a", "--login"], "needs an address"), (["a@example.org", "--limit", "9"], "no device a@example.org")]:
        assert problem in m.roost("rule", "device", *words, status=1)
    printed = m.roost("rule", "device", "Scanner@example.org", "--network", OFFICE, "--network", "2001:db8::/64")
    assert "port 25" in printed and "roost alias add scanner@example.org" in printed
    m.roost("rule", "device", "fax@example.org", "--network", "192.0.2.32/28", "--limit", "none")

    for client in OFFICE, "::ffff:" + OFFICE, "2001:db8::7":
        assert at_port_25(m, "SCANNER@example.org", client) == "permit_roost_device"
    assert m.ask("device", f"{OFFICE} fax@example.org") == "OK device:fax@example.org"
    for sender, client in [("scanner@example.org", "192.0.2.41"), ("boss@example.org", OFFICE), ("scanner+x@example.org", OFFICE), ("", OFFICE)]:
        assert (at_port_25(m, sender, client), m.ask("device", f"{client} {sender}")) == ("DUNNO", "NOTFOUND")
    assert log_in(m, "scanner@example.org", PASSWORD) is None and m.ask("recipients", "scanner@example.org") == "NOTFOUND"

    assert at_port_25(m, "scanner@example.org", state="END-OF-MESSAGE", count=6).startswith("550 5.5.3")
    assert at_port_25(m, "scanner@example.org", state="END-OF-MESSAGE", count=5) == "DUNNO"
    assert at_port_25(m, "scanner@example.org") == "450 4.7.1 the device has reached the limit of 5 recipients an hour; try again later"
    assert at_port_25(m, "fax@example.org", state="END-OF-MESSAGE", count=50) == at_port_25(m, "scanner@example.org", ELSEWHERE) == "DUNNO"
    assert "The device scanner@example.org has reached the limit" in m.roost("status", status=None)
    wait_for(lambda: m.json("rule", "device", "scanner@example.org")["sent"] == 5, "the count is published")
    m.roost("rule", "device", "scanner@example.org", "--limit", "6", "--remove-network", OFFICE)
    assert (at_port_25(m, "scanner@example.org"), at_port_25(m, "scanner@example.org", "2001:db8::7")) == ("DUNNO", "permit_roost_device")
    assert "needs a network or a login" in m.roost("rule", "device", "fax@example.org", "--remove-network", "192.0.2.32/28", status=1)

    count = "sent/" + m.registry.get("devices/example.org")["devices"][1]["id"]
    assert m.registry.get(count)
    for name in "scanner", "fax":
        m.roost("rule", "device-remove", f"{name}@example.org")
    assert at_port_25(m, "fax@example.org") == "DUNNO" and m.registry.get(count) is None
    assert m.json("rule", "device-list", "example.org") == {"devices": []} and status(m.front)["sending_limited"] == []


def test_a_login_is_only_for_smtp_and_independent_of_a_user(m):
    address, identity = "shop@example.org", "device:shop@example.org"
    password = m.json("rule", "device", address, "--login")["password"]
    assert log_in(m, address, password) == log_in(m, "SHOP", password, acts_as="shop") == identity
    assert [log_in(m, address, "wrong"), log_in(m, identity, password), log_in(m, address, password, acts_as="admin")] == 3 * [None]
    assert password not in m.roost("rule", "device", address) and password not in json.dumps(m.registry.all("devices/"))
    assert "shop" not in m.roost("user", "list") and at_port_25(m, address) == "DUNNO"

    m.create_account("shop")
    assert (log_in(m, address, password), log_in(m, address, PASSWORD)) == (identity, "shop")
    with contextlib.closing(Raw(m.front.imap)) as imap:
        imap.line()
        assert imap.cmd(f"LOGIN {address} {password}")[1].startswith("NO")
    Api(f"127.0.0.1:{m.front.http}", basic(address, password)).refused(401, "GET", "/account")
    for name in "mimic", "device:mimic":  # only a site without strict_accounts can create the second
        own = uuid.uuid4().hex
        m.registry.put(f"account/{own}", {"name": name, "state": "empty", "generation": 1})
        m.registry.put(f"login/{own}", {"hash": HASH})
        m.registry.put(f"name/{name}", {"account": own})
    registry.wait_for_copies(m)
    assert (log_in(m, "mimic", "in-the-cluster"), log_in(m, "device:mimic", "in-the-cluster")) == ("mimic", None)

    session = session_of(m, address, password)
    m.roost("user", "disable", "shop")
    assert [session.ask("MAIL"), session.ask("RCPT"), session.ask("END-OF-MESSAGE", 5), session.ask("MAIL")[:20]] == ["OK", "OK", "DUNNO", "450 4.7.1 the device"]
    m.roost("rule", "device", address, "--limit", "none")
    for sender in "boss@example.org", "shop+x@example.org", "":
        session.attributes["sender"] = sender
        assert session.ask("MAIL").startswith("553 ")
    assert [m.ask("device", f"{identity} {author}") for author in (address, "boss@example.org")] == [f"OK {identity}", "NOTFOUND"]

    assert "10 characters" in m.roost("rule", "device", address, "--password-stdin", text="short\n", status=1)
    assert "password" not in m.json("rule", "device", address, "--password-stdin", text="chosen by hand\n")
    assert session.ask("MAIL").startswith("421 ") and log_in(m, address, password) is None
    session = session_of(m, address, "chosen by hand")
    assert session.ask("MAIL") == "OK"
    m.roost("rule", "device-remove", address)
    m.roost("rule", "device", address, "--password-stdin", text="chosen by hand\n")
    assert session.ask("MAIL").startswith("421 ")
    m.roost("rule", "device-remove", address)


def test_devices_belong_to_their_domain(m):
    admin = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    for domain in "one.example", "two.example":
        m.roost("domain", "create", domain)
    m.create_account("boss@one.example")
    admin.put("/domains/one.example/admins/boss@one.example")
    boss = Api(admin.address, basic("boss@one.example", PASSWORD))
    admin.post("/devices", {"address": "fax@two.example", "networks": [OFFICE]})
    assert boss.post("/devices", {"address": "fax@one.example", "login": True})["settings"][0]["user"] == "fax@one.example"
    boss.refused(409, "POST", "/devices", {"address": "FAX@one.example", "login": True})
    boss.refused(403, "POST", "/devices", {"address": "new@one.example", "networks": [OFFICE]})
    boss.refused(403, "PATCH", "/devices/fax@one.example", {"add_networks": [OFFICE]})
    boss.refused(403, "POST", "/devices/fax@two.example/password", {})
    boss.refused(422, "DELETE", "/devices/fax@one.example/password")
    assert [device["address"] for device in boss.items("/devices")] == ["fax@one.example"]
    assert admin.patch("/devices/fax@one.example", {"add_networks": [OFFICE], "limit": 20})["networks"] == [OFFICE]
    boss.post("/devices/fax@one.example/password", {"password": "chosen by hand"})
    assert "chosen by hand" not in json.dumps(admin.items("/audit"))

    session = session_of(m, "fax@one.example", "chosen by hand")
    m.roost("domain", "limit", "one.example", 2)
    assert "the domain may send to only 2" in at_port_25(m, "fax@one.example", state="END-OF-MESSAGE", count=3)
    m.roost("domain", "suspend", "one.example")
    assert at_port_25(m, "fax@one.example").startswith("554 ") and m.ask("device", f"{OFFICE} fax@one.example") == "NOTFOUND"
    assert log_in(m, "fax@one.example", "chosen by hand") is None and admin.get("/devices/fax@one.example")["suspended"]
    m.roost("domain", "resume", "one.example")
    assert session.ask("MAIL").startswith("421 ") and session_of(m, "fax@one.example", "chosen by hand").ask("MAIL") == "OK"

    record = m.registry.get("devices/one.example")
    m.registry.put("devices/one.example", {**record, "devices": [{**record["devices"][0], "held": True}]})  # as a restore leaves it
    registry.wait_for_copies(m)
    assert log_in(m, "fax@one.example", "chosen by hand") is None and at_port_25(m, "fax@one.example").startswith("450 ")
    boss.refused(403, "PATCH", "/devices/fax@one.example", {"confirm": True})
    admin.patch("/devices/fax@one.example", {"confirm": True})
    assert log_in(m, "fax@one.example", "chosen by hand")

    record = m.registry.get("devices/two.example")
    count = "sent/" + record["devices"][0]["id"]
    assert at_port_25(m, "fax@two.example", state="END-OF-MESSAGE", count=1) == "DUNNO"
    wait_for(lambda: m.registry.get(count), "the count is published")
    m.roost("domain", "delete", "two.example")
    assert at_port_25(m, "fax@two.example") == "DUNNO" and m.registry.get("devices/two.example") is None and m.registry.get(count) is None
    m.registry.put("devices/two.example", record)  # as a command of an earlier release leaves it
    m.roost("domain", "create", "two.example")
    assert at_port_25(m, "fax@two.example") == "DUNNO" and admin.items("/devices", domain="two.example") == []


def test_devices_outlast_a_failover_the_directory_and_all_copies_of_the_registry(m):
    address = "meter@example.org"
    password = m.json("rule", "device", address, "--login", "--network", OFFICE)["password"]

    def sends():
        return at_port_25(m, address) == "permit_roost_device" and session_of(m, address, password).ask("MAIL") == "OK"

    master = m.wait_master()
    registry.wait_until_journaled(m, master)
    master.kill()
    survivor = wait_for(m.master, "the replica is the master")
    assert sends()
    m.mupdate.kill()
    wait_for(lambda: not status(m.front)["registry"]["current"], "the frontend has lost the directory")
    wait_for(sends, "the device sends without the directory")

    for daemon in m.front, survivor:
        daemon.stop()
    for daemon in m.mupdate, m.front, master, survivor:
        shutil.rmtree(registry.copy_path(daemon))
    for daemon in m.mupdate, master, survivor, m.front:
        daemon.start()
    wait_for(lambda: at_port_25(m, address) == "permit_roost_device", "the journal has restored the device")
    wait_for(sends, "its password works")
