"""The hourly limits on the recipients of a user and of a domain, and the policy service's answers for full mailboxes."""
import contextlib
import socket

import pytest

import dav
from api import Api, basic
from invitations import attendees, invite, sent_mail
from jmap import message
from managesieve import install
from policy import PolicyCluster, Submission, ask_policy
from registry import wait_for_copies
from roost import PASSWORD, Murder, metric, reload, status, wait_for
from sending import Sender

LIMITED = "450 4.7.1 the user has reached the limit of 6 recipients an hour; try again later"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = PolicyCluster({"backenda": ["backenda1"], "backendb": ["backendb1", "backendb2"]}, user_max_sent_per_hour=6).start()
    m.second = m.add_frontend(m.values)
    yield m
    m.stop()


@pytest.fixture(name="new_sender")
def senders(m):
    with contextlib.ExitStack() as stack:
        yield lambda server="backenda": Sender(m, stack.enter_context(contextlib.closing(m.new_user(server))))


def warnings(m):
    return {p["subject"] for p in m.roost("status", "--json").json()["health"]["problems"] if p["kind"] == "sending_limited"}


def test_a_session_outlasts_the_arrival_of_its_account(m):
    name = m.new_name()
    session = Submission(m.front, name)
    m.admin(f"CREATE user/{name} backenda")
    m.roost("user", "limit", name)  # the account exists
    wait_for_copies(m)
    assert session.send() == "sent"
    m.roost("user", "delete", name)
    assert session.send().startswith("421 ")


@pytest.mark.sanitized
def test_smtp_jmap_and_sieve_share_one_limit(m, new_sender):
    s = new_sender()
    name = s.user.name
    install(m.front.sieve, name, f'redirect "{s.to}";')
    assert Submission(m.front, name).send(2) == Submission(m.second, name).send(2) == "sent"
    s.submit()
    s.user.deliver()
    s.wait_for_mail(2)
    m.wait_for_count(name, 6)
    assert name not in warnings(m)

    refused = metric(m.second, "roost_sending_limited_total")
    assert Submission(m.second, name).send() == LIMITED
    assert s.refusal() == {"type": "rateLimit", "description": LIMITED[10:]}
    assert metric(m.second, "roost_sending_limited_total") == refused + 1 and name in warnings(m)
    wait_for(lambda: f"user={name} scope=user limit=6" in m.second.text(), "the event is logged")

    s.user.deliver(message("Waits"))
    wait_for(lambda: f"user={name} to={s.to} why=\"the user has reached" in m.first.text(), "the redirect waits")
    assert len(s.sent()) == 2
    m.roost("user", "limit", name, 7)
    assert b"Waits" in s.wait_for_mail(3)[2].text and name not in warnings(m)


def test_a_message_is_counted_completely_or_not_at_all(m, new_sender):
    name = new_sender().user.name
    session = Submission(m.front, name)
    assert session.send(7) == "550 5.5.3 the message has 7 recipients, but the user may send to only 6 an hour"
    assert session.ask("DATA", 5) == "DUNNO" and session.send(4) == "sent"
    assert session.ask("END-OF-MESSAGE", 5) == LIMITED
    assert session.send(2) == "sent" and session.ask("MAIL") == LIMITED
    m.roost("user", "limit", name, "none")
    assert session.send(100) == "sent"
    assert m.roost("user", "limit", name, "default", "--json").json() == {"limit": None, "sent": 6} and session.send() == LIMITED


def test_invitations_count_and_wait(m):
    dav.require_calendars()
    with contextlib.closing(dav.create_user(m)) as user:
        m.roost("user", "limit", user.name, 2)
        path = invite(user, "a@example.net", "b@example.net", "c@example.net")
        wait_for(lambda: sorted(attendees(user, path, "SCHEDULE-STATUS").values()) == ["1.0", "1.1", "1.1"], "two are sent")
        m.wait_for_count(user.name, 2)
        assert Submission(m.front, user.name).send().startswith("450 ")
        m.roost("user", "limit", user.name, 3)
        wait_for(lambda: sum(len(mail.recipients) for mail, _ in sent_mail(m, user)) == 3, "the third is sent")


def test_strangers_leave_a_share_to_the_user(m, new_sender):
    s = new_sender()
    m.roost("user", "limit", s.user.name, 10)
    m.roost("user", "forward", s.user.name, s.to)
    for n in range(10):
        s.user.deliver(message(f"Number {n}"))
    s.wait_for_mail(9)
    wait_for(lambda: s.user.name in warnings(m), "the tenth waits")
    m.wait_for_count(s.user.name, 9)
    assert Submission(m.front, s.user.name).send() == "sent"
    m.roost("user", "limit", s.user.name, "none")
    s.wait_for_mail(10)


def test_the_operators_script_is_neither_limited_nor_locked(m, new_sender, tmp_path):
    s = new_sender()
    (tmp_path / "before").write_text(f'require "copy"; redirect :copy "{s.to}";')
    m.roost("user", "limit", s.user.name, 1)
    m.roost("user", "lock", s.user.name)
    reload(m.first, sieve_before=tmp_path / "before")
    try:
        for n in range(2):
            s.user.deliver(message(f"Number {n}"))
        s.wait_for_mail(2)
    finally:
        reload(m.first, sieve_before=None)
    m.wait_for_count(s.user.name, 0)


def test_the_users_of_a_domain_share_its_limit(m):
    m.roost("domain", "create", "shop.example")
    for name in "ann", "bob":
        m.roost("user", "create", f"{name}@shop.example", text=PASSWORD + "\n")
    api = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    assert api.put("/domains/shop.example/send-limit", {"limit": 5}) == {"limit": 5, "default": 5000, "sent": 0}
    assert api.put("/users/bob@shop.example/send-limit", {"limit": 20}) == {"limit": 20, "default": 6, "sent": 0}
    api.refused(422, "PUT", "/users/bob@shop.example/send-limit", {"limit": -1})
    m.wait_for_count("shop.example", 0, "domain")
    assert Submission(m.front, "ann@shop.example").send(3) == "sent"
    m.wait_for_count("shop.example", 3, "domain")
    assert Submission(m.second, "bob@shop.example").send(3).startswith("450 4.7.1 the domain has reached the limit of 5 ")
    assert "shop.example" in warnings(m) and api.get("/users/bob@shop.example/send-limit")["sent"] == 0
    assert "LIMIT must be" in m.roost("domain", "limit", "shop.example", "0", status=2)
    assert "missing.example" in m.roost("domain", "limit", "missing.example", 5, status=1)


def test_counts_follow_the_account(m, new_sender):
    s = new_sender("backendb")
    name = s.user.name
    m.roost("user", "limit", name, 2)
    s.wait_until_final(s.submit())
    assert Submission(m.second, name).send() == "sent"
    m.wait_for_count(name, 2)
    master = wait_for(lambda: m.in_sync_master("backendb"), "the pair is in sync")
    master.kill()
    master.start()
    m.restart_frontend(m.second)
    assert s.refusal()["type"] == "rateLimit" and Submission(m.second, name).send().startswith("450 ")
    wait_for(lambda: m.in_sync_master("backendb"), "the pair is in sync again")
    m.roost("user", "move", name, "backenda")
    assert s.refusal()["type"] == "rateLimit"
    m.roost("user", "passwd", name, text=PASSWORD + "\n")
    m.roost("user", "rename", name, "renamed")
    assert Submission(m.front, "renamed").send().startswith("450 ")
    m.roost("user", "create", name, text=PASSWORD + "\n")
    assert Submission(m.front, name).send(6) == "sent"


def test_sending_continues_without_the_directory(m, new_sender):
    name = new_sender().user.name
    m.mupdate.kill()
    try:
        assert [Submission(m.front, name).send(count) for count in (4, 4)] == ["sent", LIMITED]
        assert Submission(m.second, name).send(3) == "sent"
    finally:
        m.mupdate.start()
        wait_for(lambda: m.mupdate.text()[m.mupdate.said:].count("directory.server.told") >= len(m.servers), "all servers have reported again")
        wait_for(lambda: all(status(d)["registry"]["current"] for d in [*m.frontends, *m.members.values()]), "all daemons are back")
    m.wait_for_count(name, 7)
    assert Submission(m.second, name).send() == LIMITED


def test_a_full_mailbox_is_refused_unless_its_server_is_away(m, new_sender):
    full, other = new_sender(), new_sender()
    port = Submission(m.front, full.user.name).policy

    def ask(address):
        return ask_policy(port, protocol_state="RCPT", sender="pat@example.net", recipient=address).partition(" id=")[0]

    full.user.deliver(message(body="text\r\n" * 1000))
    m.roost("quota", "set", full.user.name, "1K")
    m.roost("alias", "add", "one@example.org", full.user.name)
    m.roost("alias", "add", "both@example.org", full.user.name, other.user.name)
    assert [ask(address) for address in (full.address, "one@example.org")] == ["452 4.2.2 over quota"] * 2
    for address in other.address, "both@example.org", "nobody@example.org", f"{full.user.name}@example.net", "", "a b\t<>" * 10:
        assert ask(address) == "DUNNO", address
    reload(m.first, lmtp_over_quota_perm_failure="yes")
    assert ask(full.address) == "552 5.2.2 over quota"
    m.first.kill()
    try:
        assert ask(full.address) == "DUNNO"
    finally:
        m.first.start()


@pytest.mark.smoke
@pytest.mark.parametrize("text", [b"nonsense\n\n", b"\n", b"protocol_state=DATA\nrecipient_count=-1\n\n", b"sender=" + b"x" * 16377])
def test_a_malformed_request_closes_the_connection(m, text):
    with socket.create_connection(("127.0.0.1", int(m.front.values["policy_listen"].split(":")[1])), timeout=30) as s:
        s.sendall(text)
        assert s.recv(100) == b""
    assert Submission(m.front, m.new_name()).send() == "sent"


def test_without_virtual_domains_a_domain_has_no_limit():
    m = Murder(rules={"virtdomains": None}).start()
    try:
        api = Api(f"127.0.0.1:{m.add_frontend({'domain_max_sent_per_hour': 5}, web=True).api}", basic("admin", PASSWORD))
        api.post("/domains", {"name": "plain.example"})
        assert api.get("/domains/plain.example/send-limit") == {"limit": None, "default": 0, "sent": 0}
        assert "virtdomains" in api.refused(422, "PUT", "/domains/plain.example/send-limit", {"limit": 5})
    finally:
        m.stop()
