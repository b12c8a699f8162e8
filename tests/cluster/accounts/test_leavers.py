"""A person leaves: what an administrator sets for a disabled user is in force, and all else is paused (docs/users.md)."""
import contextlib
import signal

import pytest

import registry
from api import Api, basic
from jmap import Client, message
from managesieve import install
from policy import PolicyCluster
from roost import PASSWORD, Raw, status, wait_for
from sending import Sender, parse

THIEF, HEIR = "thief@example.net", "heir@example.net"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = PolicyCluster({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}).start()
    yield m
    m.stop()


def count(m, user):
    return int(m.admin(f"STATUS user/{user} (MESSAGES)")[-1].split()[-1].rstrip(")"))


def outbox_jobs(m):
    return sum(status(d).get("outbox_jobs", 0) for d in m.members.values() if d.process is not None)


def deliver(m, user, word):
    registry.wait_for_copies(m)
    address = user if "@" in user else user + "@example.org"
    m.administrator.deliver(message(word, To=address, From=f"{word}@example.net"), sender=f"{word}@example.net", recipient=address)


def sent_for(m, word):
    """The recipients of the forwarded copies of the message WORD, and the texts of the replies to it."""
    wait_for(lambda: outbox_jobs(m) == 0, "the outboxes are empty")
    mails = [mail for mail in m.mta.mails() if mail.sender == f"{word}@example.net" or mail.recipients == [f"{word}@example.net"]]
    return sorted(parse(mail.text).get_content().strip() if mail.sender == "<>" else mail.recipients[0] for mail in mails)


def assert_sent(m, user, word, *expected):
    deliver(m, user, word)
    wait_for(lambda: len(sent_for(m, word)) >= len(expected), "the mail is sent")
    assert sent_for(m, word) == sorted(expected)


def test_only_what_an_administrator_sets_after_the_disabling_is_sent(m):
    m.create_account("ben", "backenda")
    admin = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    m.roost("user", "forward", "ben", THIEF, "--no-copy")
    m.roost("user", "vacation", "ben", "--on", "--subject", "Cheap", "--text", "Buy now")
    install(m.front.sieve, "ben", 'require "vacation"; redirect "script@example.net"; vacation "From the script";')
    assert f"{THIEF}, paused because the user is disabled" in m.roost("user", "disable", "ben")

    # Forms that are saved unchanged, a user's own request that comes too late, and one more address.
    forwarding = admin.put("/users/ben/forwarding", {"addresses": [THIEF], "keep_copy": False})
    reply = admin.put("/users/ben/vacation", {"enabled": True, "subject": "Cheap", "text": "Buy now\n"})
    assert (forwarding["paused_addresses"], forwarding["pause_code"], reply["paused"], reply["active"]) == ([THIEF], "disabled", True, False)
    assert "is disabled" in m.roost("user", "forward", "ben", "late@example.net", "--if-enabled", status=1)
    assert_sent(m, "ben", "unchanged")
    shown = m.roost("user", "forward", "ben", THIEF, HEIR, "--no-copy")
    assert f"Forwarding to {THIEF} is paused" in shown and f"is forwarded to {HEIR}" in shown and "A copy is kept" in shown
    assert "is paused" in m.roost("user", "vacation", "ben")
    assert_sent(m, "ben", "added", HEIR)
    assert m.json("user", "vacation", "ben", "--text", "Ben has left.")["subject"] == ""
    assert_sent(m, "ben", "answered", HEIR, "Ben has left.")
    assert count(m, "ben") == 3

    # Mail that waits is sent by the next master. A repeated disabling, a rename, a move and an undelete change nothing.
    m.roost("user", "forward", "ben", HEIR, "--no-copy")
    m.mta.set_down(True)
    deliver(m, "ben", "waiting")
    m.roost("user", "disable", "ben")
    old = m.wait_master()
    old.kill(signal.SIGKILL)
    m.mta.set_down(False)
    wait_for(lambda: any(mail.sender == "waiting@example.net" for mail in m.mta.mails()), "the next master forwards it", 90)
    old.start()
    m.wait_master()
    m.roost("user", "rename", "ben", "benny")
    m.roost("user", "move", "benny", "backendb")
    m.roost("user", "delete", "benny")
    m.roost("undelete", "user/benny")
    assert_sent(m, "benny", "moved", HEIR, "Ben has left.")
    assert count(m, "benny") == 3

    # Another disabling pauses it all, also the mail that waits. That is kept, although no copy was wanted.
    m.mta.set_down(True)
    deliver(m, "benny", "withheld")
    assert f"forwarding: {HEIR}, without a copy" in m.roost("user", "enable", "benny")
    m.roost("user", "disable", "benny")
    registry.wait_for_copies(m)
    m.mta.set_down(False)
    assert_sent(m, "benny", "again")
    assert sent_for(m, "withheld") == []
    wait_for(lambda: count(m, "benny") == 5, "the INBOX has both")
    shown = m.json("user", "show", "benny")
    assert (shown["forwarding"], shown["reply"]) == ([{"address": HEIR, "paused": True}], "paused")
    m.roost("user", "forward", "benny", "--resume")
    assert_sent(m, "benny", "resumed", HEIR)
    assert admin.put("/users/benny/vacation", {"enabled": True, "text": "Ben has left.", "resume": True})["active"]

    m.roost("user", "lock", "benny", status=None)  # the cluster has no queue to hold
    assert "because the account is locked" in m.roost("user", "forward", "benny", "new@example.net", "--resume")
    assert "is locked" in m.roost("user", "leave", "benny", "--forward", HEIR, status=1)
    assert_sent(m, "benny", "locked")


def test_one_task_ends_the_access_and_passes_the_mail_on(m):
    m.roost("domain", "create", "firm.example")
    lea, anna, boss = (f"{name}@firm.example" for name in ("lea", "anna", "boss"))
    for name in lea, anna, boss, "outsider":
        m.create_account(name, "backendb")
    m.roost("domain", "set", "firm.example", "--add-admin", boss)
    m.roost("group", "create", "sales@firm.example", lea)
    for alias in "info@firm.example", "hidden@example.org":
        m.roost("alias", "add", alias, lea)
    m.roost("user", "send-as", lea, "--add", boss)
    m.roost("user", "forward", lea, THIEF)
    m.roost("user", "vacation", lea, "--on", "--text", "On holiday", "--end", "2099-01-01")
    api, route = Api(f"127.0.0.1:{m.front.api}", basic(boss, PASSWORD)), f"/users/{lea}/leave"
    phone = api.post(f"/users/{lea}/app-passwords", {"name": "phone"})["password"]
    session = Raw(m.front.imap).login(lea)

    for name in "outsider", boss:
        api.refused(403, "POST", f"/users/{name}/leave", {})
    token = api.with_token("users:write")
    for body in {"forward": [HEIR]}, {"reply": "Gone"}, {"share_with": [anna]}:
        token.refused(403, "POST", route, body)
    for body, problem in [({"forward": ["anna"]}, "address 1 is not"), ({"forward": [lea]}, "is that of"), ({"reply": " "}, "needs a text"),
                          ({"share_with": ["anna", "nobody"]}, "no user nobody@"), ({"share_with": ["outsider@example.org"]}, "not in the domain"),
                          ({"share_with": [lea]}, "the owner")]:
        assert problem in api.refused(422, "POST", route, body)
    assert not api.get(f"/users/{lea}")["disabled"] and api.get(f"/users/{lea}/shares")["shares"] == []

    with contextlib.closing(Client(m.front, lea)) as client:
        sender = Sender(m, client)
        sender.to = "scheduled@example.net"
        m.mta.set_down(True)
        sender.submit()
    result = api.post(route, {"forward": [HEIR, "typo@firm.example"], "share_with": ["anna"]})
    registry.wait_for_copies(m)
    m.mta.set_down(False)
    assert result == {
        "forwarding": [{"address": HEIR, "paused": False}, {"address": "typo@firm.example", "paused": False}], "forwarding_problem": None,
        "removed_forwarding": [THIEF], "unknown_addresses": ["typo@firm.example"], "reply": "paused", "pause": "the user is disabled",
        "shares": [{"who": anna, "access": "read", "scope": "all"}], "aliases": ["info@firm.example"], "groups": ["sales@firm.example"],
        "send_as": [boss], "administrator": False, "active_script": False, "disabled_addresses": [], "forwarders": [], "device": False}
    assert session.line().startswith("* BYE")
    with contextlib.closing(Raw(m.front.imap)) as c:
        c.line()
        assert [c.cmd(f'LOGIN {lea} "{password}"')[1][:2] for password in (PASSWORD, phone)] == ["NO", "NO"]
    with m.imap(anna, member=m.front) as c:
        assert b"Other Users/lea" in b" ".join(c.lsub('""', "*")[1]) and c.select('"Other Users/lea"', readonly=True)[0] == "OK"
    assert not {"forwarding", "shares", "groups"} & set(token.post(route, {}))

    for _ in range(2):
        shown = m.roost("user", "leave", lea, "--forward", HEIR, "--reply", "Lea has left.", "--share-with", anna, "--access", "write")
        assert "reply: on" in shown and "alias: hidden@example.org" in shown and "paused" not in shown
    assert m.json("user", "vacation", lea)["end"] is None
    assert_sent(m, lea, "left", HEIR, "Lea has left.")
    assert sender.sent() == []

    m.roost("domain", "suspend", "firm.example")
    assert "paused because the domain is suspended" in m.roost("user", "leave", lea, "--forward", HEIR, "--no-copy")
    assert m.json("user", "vacation", lea)["pause_code"] == "suspended"
    before = count(m, lea)
    assert_sent(m, lea, "suspended")
    assert count(m, lea) == before + 1
    m.roost("domain", "resume", "firm.example")
    assert_sent(m, lea, "paid", HEIR, "Lea has left.")

    # The heir leaves too.
    m.roost("alias", "add", "@firm.example", boss)
    assert "the catch-all would get" in api.refused(422, "POST", route, {"forward": ["anan@firm.example"]})
    api.post(route, {"forward": ["Anna+lea@firm.example"]})
    m.roost("user", "forward", "outsider", anna)
    m.roost("rule", "device", anna, "--login")
    assert sorted(m.json("user", "leave", anna)["forwarders"]) == [lea, "outsider"]
    result = api.post(f"/users/{anna}/leave", {"forward": [lea]})
    assert (result["forwarders"], result["disabled_addresses"], result["device"]) == ([lea], [lea], True)


def test_the_access_ends_while_the_users_server_is_down(m):
    for name in "ron", "sue":
        m.create_account(name, "backendb")
    m.members["backendb1"].kill()
    try:
        assert "nothing was changed" in m.roost("user", "leave", "ron", "--forward", HEIR, status=1)
        shown = m.roost("user", "leave", "ron", "--share-with", "sue", status=1)
        assert "ron is disabled" in shown and "not shared with sue" in shown
    finally:
        m.members["backendb1"].start()
    m.wait_master("backendb")
    assert [share["who"] for share in m.json("user", "leave", "ron", "--share-with", "sue")["shares"]] == ["sue"]
