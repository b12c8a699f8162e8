"""The routes with which users manage their own account, and those for a user's out-of-office reply and forwarding."""
import imaplib
import re

import pytest

from api import Api, admin_api, segment, user_api
from local import SMALL_SEGMENTS, LocalMurder, password_of
from roost import wait_for

pytestmark = pytest.mark.sanitized

NEW = "correct hörse battery"


def start_cluster():
    return LocalMurder(users=("fred", "mary", "ann", "bob", "cy"), pairs=1, frontends=2, restart=False, settings={**SMALL_SEGMENTS, "sendmail": "/bin/true"}).start()


def logs_in(m, user, password, frontend=0):
    host, port = m.info["frontends"][frontend]["imap"].rsplit(":", 1)
    with imaplib.IMAP4(host, int(port), timeout=60) as c:
        try:
            return c.authenticate("PLAIN", lambda _: f"\0{user}\0{password}".encode())[0] == "OK"
        except imaplib.IMAP4.error:
            return False


def browser(m, user):
    return user_api(m, user).log_in(user, password_of(user))


def test_the_account_has_its_addresses_and_storage(m):
    api = user_api(m, "fred")
    with m.imap("fred") as c:
        c.append("INBOX", None, None, b"Subject: x\r\n\r\n" + b"x" * 4080 + b"\r\n")
    account = api.get("/account")
    assert (account["name"], account["used"], account["quota"], account["password"]["can_change"]) == ("fred", 4096, None, True)
    m.roost("quota", "set", "fred", "1M")
    m.roost("alias", "add", "sales@example.org", "fred")
    m.roost("alias", "add", "@example.org", "fred")
    wait_for(lambda: api.get("/account")["addresses"] == ["fred@example.org", "sales@example.org"], "the alias is shown, but no catch-all")
    account = api.get("/account")
    assert (account["used"], account["quota"]) == (4096, 1 << 20)
    assert m.info["frontends"][0]["imap"].endswith(f":{account['imap']['port']}")
    api.refused(400, "GET", "/account", user="mary")


def test_a_new_password_holds_at_all_frontends_and_ends_browser_sessions(m):
    api, session = user_api(m, "mary"), browser(m, "mary")
    assert session.request("PUT", "/account/password", {"password": NEW}).status == 403
    user_api(m, "mary", "wrong").refused(401, "PUT", "/account/password", {"password": NEW})
    assert "at least 10 characters" in api.refused(422, "PUT", "/account/password", {"password": "ö" * 9})
    api.put("/account/password", {"password": NEW})
    for frontend in 0, 1:
        wait_for(lambda: logs_in(m, "mary", NEW, frontend), "the new password works")
        assert not logs_in(m, "mary", password_of("mary"), frontend)
    session.refused(401, "GET", "/account")
    assert NEW not in str(admin_api(m).get("/audit", users=True))


def test_application_passwords(m):
    api, session, name = user_api(m, "ann"), browser(m, "ann"), "--Ann's <phone>/2"
    assert session.request("POST", "/account/app-passwords", {"name": name}).status == 403
    password = api.post("/account/app-passwords", {"name": name})["password"]
    wait_for(lambda: logs_in(m, "ann", password), "the application password works")
    user_api(m, "ann", password).refused(401, "GET", "/account")
    api.refused(409, "POST", "/account/app-passwords", {"name": name})
    api.refused(422, "POST", "/account/app-passwords", {"name": ".."})
    assert [item["name"] for item in session.items("/account/app-passwords")] == [name]
    user_api(m, "fred").refused(404, "DELETE", "/account/app-passwords/" + segment(name))
    session.delete("/account/app-passwords/" + segment(name))
    wait_for(lambda: not logs_in(m, "ann", password), "the application password is revoked")


def test_users_and_administrators_see_the_same_reply_and_forwarding(m):
    own, admin = user_api(m, "bob"), admin_api(m)
    reply = {"enabled": True, "subject": "--off", "text": "Away\n<b>", "start": "2001-01-01T00:00:00Z", "end": "2099-01-01T00:00:00Z"}
    assert own.put("/account/vacation", {**reply, "end": "2099-01-01T01:00:00.000+01:00"}).items() >= reply.items()
    assert admin.get("/users/bob/vacation") == {**reply, "active": True, "problem": None, "problem_code": None, "paused": False, "pause": None,
                                                "pause_code": None}
    assert "needs a text" in own.refused(422, "PUT", "/account/vacation", {"enabled": True})
    admin.put("/users/bob/vacation", {"enabled": False})
    assert own.get("/account/vacation").items() >= {"enabled": False, "text": "", "end": None}.items()

    forwarding = {"addresses": ["-bob@elsewhere.example", "b@elsewhere.example"], "keep_copy": False}
    own.put("/account/forwarding", forwarding)
    assert admin.get("/users/bob/forwarding").items() >= forwarding.items()
    assert "address 1" in own.refused(422, "PUT", "/account/forwarding", {"addresses": ["--off"]})
    assert user_api(m, "fred").get("/account/forwarding")["addresses"] == []
    assert admin.put("/users/bob/forwarding", {"addresses": []})["addresses"] == []
    admin.refused(404, "GET", "/users/nobody/forwarding")
    own.refused(404, "GET", "/users/fred/forwarding")


@pytest.mark.smoke
def test_signing_out_everywhere_ends_only_the_callers_sessions(m):
    session, own, other = browser(m, "cy"), m.imap("cy", frontend=1), m.imap("fred")
    own.xatom("ID", '("name" "Thunderbird" "version" "140")')
    assert [(s["protocol"], s["address"], s["client"]) for s in session.get("/account/sessions")["items"]] == [("imap", "127.0.0.1", "Thunderbird")]
    assert len(session.delete("/account/sessions")["items"]) == 1
    with pytest.raises((imaplib.IMAP4.abort, OSError)):
        own.noop()
    elsewhere = Api(m.info["frontends"][1]["http"], session.headers)
    wait_for(lambda: elsewhere.request("GET", "/account").status == 401, "the browser is logged out")
    assert other.noop()[0] == "OK" and browser(m, "cy").get("/account")
    other.logout()


def test_users_restore_only_their_own_mail(m):
    own, other = user_api(m, "cy"), user_api(m, "bob")
    with m.imap("cy") as c:
        c.create("Work")
        for folder in "INBOX", "Work":
            c.append(folder, r"(\Deleted)" if folder == "INBOX" else None, None, b"From: ann@example.net\r\nSubject: Contract\r\n\r\ntext\r\n")
        c.select("INBOX")
        c.close()
        c.delete("Work")
    [message], [folder] = own.items("/account/deleted-messages", q="contract"), own.items("/account/deleted-folders")
    assert (message["subject"], message["folder"], folder["folder"]) == ("Contract", "INBOX", "Work")
    for kind, item in ("messages", message), ("folders", folder):
        assert other.items(f"/account/deleted-{kind}") == []
        other.refused(404, "POST", f"/account/deleted-{kind}/restore", {"ids": [item["id"]]})
        own.post(f"/account/deleted-{kind}/restore", {"ids": [item["id"]]})
    with m.imap("cy") as c:
        for name in "INBOX", "Work":
            wait_for(lambda: re.search(rb"MESSAGES 1\b", c.status(name, "(MESSAGES)")[1][0]), f"{name} has the message")


def test_users_and_administrators_allow_and_block_senders(m):
    own, admin, odd = user_api(m, "fred"), admin_api(m), "-a/b%c@example.net"
    assert own.put(f"/account/senders/{segment(odd)}", {"action": "allow"}) == {"senders": [{"sender": odd, "action": "allow"}]}
    admin.put("/users/fred/senders/Example.COM", {"action": "block"})
    assert "has the form" in own.refused(422, "PUT", "/account/senders/a%20b", {"action": "block"})
    own.refused(422, "PUT", "/account/senders/example.com", {"action": "discard"})
    assert admin.get("/users/mary/senders") == {"senders": []}
    own.delete(f"/account/senders/{segment(odd)}")
    assert own.get("/account/senders") == admin.get("/users/fred/senders") == {"senders": [{"sender": "example.com", "action": "block"}]}
    assert admin.delete("/users/fred/senders/example.com") == {"senders": []}
