"""`roost user lock` and `unlock`, and the end of SMTP sessions whose login is void."""
import contextlib

import pytest

from addresses import AuthClient
from api import Api, basic
from jmap import Client, message
from jmap import basic as authorization
from managesieve import install
from policy import PolicyCluster, Submission, ask_policy
from roost import PASSWORD, Raw, wait_for
from sending import Sender

pytestmark = pytest.mark.sanitized

ENDED = "421 4.7.0 this session has been ended; connect and log in again"
NEW = "a new long password"


@pytest.fixture(scope="module", name="m")
def cluster():
    m = PolicyCluster().start()
    yield m
    m.stop()


@pytest.fixture(name="s")
def sender(m):
    with contextlib.closing(m.new_user()) as user:
        yield Sender(m, user)


def can_log_in(m, name, password):
    with AuthClient(int(m.front.values["dovecot_auth_listen"].split(":")[1])) as c:
        return c.plain(name, password)[0] == "OK"


def subjects(m, name):
    with m.imap("admin", member=m.front, mailbox=f"user/{name}") as admin:
        return [part[1].decode()[9:].strip() for part in admin.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1] if isinstance(part, tuple)]


@pytest.mark.parametrize("commands", [["user passwd"], ["session end"], ["user disable", "user enable"], ["user lock", "user unlock"],
                                      ["user delete", "user create"]], ids=" and ".join)
def test_an_smtp_session_stays_ended_when_the_user_is_back_at_its_address(m, commands):
    name = commands[0].replace(" ", "-")
    m.roost("user", "create", name, text=PASSWORD + "\n")
    idle, busy, unrelated = Submission(m.front, name), Submission(m.front, name), Submission(m.front, m.new_name())
    assert busy.ask("DATA", 1) == "DUNNO"
    for command in commands:
        m.roost(*command.split(), name, text=PASSWORD + "\n")
        assert busy.ask("END-OF-MESSAGE", 1) == ENDED
    assert Submission(m.front, name).send() == unrelated.send() == "sent"
    assert idle.send() == busy.send() == ENDED


def test_a_connection_to_another_address_of_the_host_does_not_revive_a_session(m, s):
    old = Submission(m.front, s.user.name)
    m.roost("user", "passwd", s.user.name, text=NEW + "\n")
    assert Submission(m.front, s.user.name, NEW).send() == "sent"
    assert ask_policy(old.policy, protocol_state="CONNECT", **{**old.attributes, "sasl_username": "", "server_address": "192.0.2.26"}) == "DUNNO"
    assert old.send() == ENDED


def test_a_revoked_application_password_and_a_restart_end_smtp_sessions(m, s):
    name = s.user.name
    session = Submission(m.front, name, m.roost("user", "app-password", "add", name, "phone", "--json").json()["password"])
    assert session.send() == "sent"
    m.roost("user", "app-password", "revoke", name, "phone")
    assert session.send() == ENDED
    other = m.add_frontend(m.values)
    session = Submission(other, name)
    m.restart_frontend(other)
    assert Submission(other, name).send() == "sent" and session.send() == ENDED


@pytest.mark.smoke
def test_a_lock_revokes_and_suspends_what_an_intruder_has_left(m, s):
    name, script = s.user.name, f'redirect "{s.to}";\r\nstop;\r\n'
    m.roost("user", "passwd", name, text=PASSWORD + "\n")
    device = m.roost("user", "app-password", "add", name, "phone", "--json").json()["password"]
    m.roost("user", "forward", name, "thief@example.net")
    install(m.front.sieve, name, script)
    browser = Api(f"127.0.0.1:{m.front.http}").log_in(name, PASSWORD)
    assert "forwarding: thief@example.net" in m.roost("user", "show", name)

    with contextlib.closing(Raw(m.front.imap).login(name)) as imap:
        result = m.roost("user", "lock", name, "--json").json()
        assert imap.line().startswith("* BYE")
    assert (result["password_revoked"], result["app_passwords_revoked"], result["forwarding"]) == (True, 1, [{"address": "thief@example.net", "paused": True}])
    assert result["scripts"] == [{"name": "main", "active": True, "text": script}]
    assert not can_log_in(m, name, PASSWORD) and browser.request("GET", "/account").status == 401
    assert "is locked" in m.roost("user", "enable", name, status=1)
    m.roost("user", "senders", name, "--block", "bank.example")
    printed = m.roost("user", "lock", name)
    assert f'    redirect "{s.to}";\n' in printed and "senders: block bank.example\n" in printed

    s.user.deliver(message("Contract"))
    assert subjects(m, name) == ["Contract"]
    assert "must be set now" in m.roost("user", "unlock", name, "--password-changed", status=1)
    printed = m.roost("user", "unlock", name, "--keep-rules", text=NEW + "\n")
    assert "thief@example.net" in printed and "roost queue release" in printed
    assert [can_log_in(m, name, password) for password in (PASSWORD, device, NEW)] == [False, False, True]
    assert "is not locked" in m.roost("user", "unlock", name, text=NEW + "\n", status=1)
    s.user.deliver(message("Later"))
    assert [b"Later" in mail.text for mail in s.wait_for_mail()] == [True]


def test_an_unlock_resumes_no_rule_by_accident(m, s):
    name = s.user.name
    m.roost("user", "forward", name, "thief@example.net")
    m.roost("user", "vacation", name, "--on", "--text", "Pay to our new account.")
    install(m.front.sieve, name, f'redirect "{s.to}";')
    m.roost("user", "lock", name)
    admin = Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD))
    for rule, remedy in ("forwarding", "user forward NAME --off"), ("reply", "user vacation NAME --off"), ("script", "sieve deactivate NAME"):
        assert remedy in m.roost("user", "unlock", name, text=NEW + "\n", status=1)
        assert rule in admin.refused(422, "POST", f"/users/{name}/unlock", {"password": NEW, "keep_rules": False})
        assert not can_log_in(m, name, NEW)
        m.roost(*remedy.replace("NAME", name).split())
    m.roost("user", "unlock", name, text=NEW + "\n")
    assert can_log_in(m, name, NEW)


@pytest.mark.smoke
def test_waiting_mail_is_not_sent_during_a_lock_or_after_it(m, s):
    name = s.user.name
    install(m.front.sieve, name, f'redirect "{s.to}";')
    m.mta.set_down(True)
    try:
        s.user.deliver(message("Redirected"))
        soon, later, draft = s.submit(), s.submit(hold=4), s.draft()
        m.roost("user", "lock", name)
        wait_for(lambda: "Redirected" in (found := subjects(m, name)) and any("not delivered" in subject for subject in found), "the message and a notice are stored")
        m.roost("user", "unlock", name, "--keep-rules", text=NEW + "\n")
    finally:
        m.mta.set_down(False)
    with contextlib.closing(Client(m.front, name, authorization(name, NEW))) as user:
        back = Sender(m, user)
        for submission in soon, later:
            assert "was locked" in back.wait_until_final(submission)["deliveryStatus"][s.to]["smtpReply"]
        back.submit(draft)
        assert len(back.wait_for_mail()) == 1


def test_a_login_in_users_file_is_replaced_and_a_disabled_user_stays_disabled(m, s):
    name = s.user.name
    m.roost("user", "forward", name, "private@example.net")
    assert "private@example.net, paused" in m.roost("user", "disable", name)
    assert "password: kept outside the cluster" in m.roost("user", "lock", name)
    assert m.roost("user", "unlock", name, "--keep-rules", "--json", text=NEW + "\n").json()["disabled"] and not can_log_in(m, name, NEW)
    m.roost("user", "enable", name)
    assert [can_log_in(m, name, password) for password in (PASSWORD, NEW)] == [False, True]


def test_the_backends_login_cannot_be_locked(m):
    assert "backends' login" in m.roost("user", "lock", "sieve_relay", status=2)


def test_a_domains_administrator_locks_only_their_own_users(m):
    m.roost("domain", "create", "shop.example")
    for name in "boss@shop.example", "ann@shop.example", "outsider":
        m.roost("user", "create", name, text=PASSWORD + "\n")
    m.roost("domain", "set", "shop.example", "--add-admin", "boss@shop.example")
    admin, boss = (Api(f"127.0.0.1:{m.front.api}", basic(name, PASSWORD)) for name in ("admin", "boss@shop.example"))
    token = boss.with_token("users:write")
    for name in "outsider", "boss@shop.example":
        boss.refused(403, "POST", f"/users/{name}/lock")
        boss.refused(403, "POST", f"/users/{name}/unlock", {"password": NEW})
        boss.refused(403, "PUT", f"/users/{name}/send-limit", {"limit": 0})
    boss.refused(403, "PUT", "/domains/shop.example/send-limit", {"limit": 0})
    boss.refused(403, "GET", "/domains/example.org/send-limit")
    assert "scripts" not in token.post("/users/ann@shop.example/lock")
    assert boss.post("/users/ann@shop.example/lock")["scripts"] == [] and boss.get("/users/ann@shop.example")["locked"]
    boss.refused(422, "POST", "/users/ann@shop.example/unlock", {})
    assert not boss.post("/users/ann@shop.example/unlock", {"password": NEW})["locked"] and can_log_in(m, "ann@shop.example", NEW)

    assert admin.post("/users/boss@shop.example/lock")["tokens_revoked"] == 1
    admin.post("/users/boss@shop.example/unlock", {"password": NEW})
    token.refused(401, "GET", "/users")


def test_a_frontend_that_is_down_is_named(m, s):
    other = m.add_frontend(m.values)
    other.kill()
    try:
        assert other.name in m.roost("user", "lock", s.user.name, status=1)
        assert other.name in Api(f"127.0.0.1:{m.front.api}", basic("admin", PASSWORD)).refused(503, "POST", f"/users/{s.user.name}/lock")
        assert not can_log_in(m, s.user.name, PASSWORD)
    finally:
        other.start()
