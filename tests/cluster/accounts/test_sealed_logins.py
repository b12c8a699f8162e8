"""Under restrict_backends the registry has credentials only in encrypted form: the conversion, rotation, wrong secrets and the way back."""
import base64
import contextlib
import hashlib
import hmac
import imaplib
import json
import pathlib
import re
import shutil
import struct
import time

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

import login
import registry
import revocation
import separated
from api import Api, basic
from authenticator import App, Person
from local import Lmtp
from roost import (LOGIN_SECRET, OPEN_BACKENDS, PASSWORD, RESTRICTED, RESTRICTED_PASSWORD, TICKET_KEY, reload, scram_line, server_salt, status, wait_for,
                   write_server_file)

NEW_SECRET = "another-login-secret-that-only-the-tests-use"
PROBLEMS = {"logins_unencrypted", "logins_decrypting", "login_secret_differs"}


def restart(daemon, **values):
    assert daemon.stop() == 0
    daemon.values.update(values)
    daemon.start()


def set_command_secret(m, secret):
    path = pathlib.Path(m.config)
    path.write_text(re.sub("login_secret:.*\n", "", path.read_text()) + (f"login_secret: {secret}\n" if secret else ""))


def wait_until_served(m):
    m.wait_master()
    m.wait_until_ready()
    wait_for(lambda: all((page := status(f))["ready"] and page["login_process"].get("registry", {}).get("current") for f in m.frontends), "the frontends serve")


def prepare(m):
    """Only the mupdate server lacks the key afterwards, so sessions can outlast restrict()."""
    set_command_secret(m, LOGIN_SECRET)
    for member in m.members.values():
        server, passwords = member.values["servername"], {**dict.fromkeys(["admin", "frontend", *m.servers], PASSWORD), RESTRICTED: RESTRICTED_PASSWORD}
        restart(member, restrict_backends="yes", users_file=write_server_file(f"{m.users}-{member.name}", server, passwords))
        m.wait_master()
    for front in m.frontends:
        restart(front, restrict_backends="yes", login_secret=LOGIN_SECRET)
    wait_until_served(m)


def wait_for_problems(m, *kinds):
    wait_for(lambda: {p["kind"] for p in m.json("status", check=False)["health"]["problems"]} & PROBLEMS == set(kinds), f"the status has {kinds}")


def restrict(m):
    restart(m.mupdate, restrict_backends="yes")
    registry.wait_for_wall(m)
    wait_until_served(m)
    wait_for_problems(m)


def records(m, prefix=""):
    with contextlib.closing(registry.connect(m)) as r:
        return r.all(prefix)


def put(m, key, value):
    with contextlib.closing(registry.connect(m)) as r:
        r.put(key, value)
    registry.wait_for_copies(m)


def login_key(m, name):
    return "login/" + records(m, "name/")["name/" + name]["account"]


def secrets(m):
    members = re.findall(r'"(?:hash|hashes|secret|keys|digest|request)": ("[^"]*"|\[[^]]*\])', json.dumps(records(m)))
    return {text for member in members for text in re.findall('"([^"]+)"', member)} - {"(not recorded)"}


def files_with(m, texts):
    directories = [pathlib.Path(d.values["configdirectory"]) for d in (m.mupdate, *m.members.values())]
    return [path for d in directories for path in d.rglob("*") if path.is_file() for data in [path.read_bytes()] if any(t.encode() in data for t in texts)]


def outcome(m, name, password=PASSWORD, at=None):
    try:
        m.imap(name, password, at or m.front).logout()
        return "OK"
    except imaplib.IMAP4.error as e:
        return re.search(r"\[(\w+)\]", str(e))[1]


@pytest.fixture
def site(request):
    with separated.Site(getattr(request, "param", {"restrict_backends": None}), public_name="mail.example.org", public_ports="https=443") as m:
        prepare(m)
        m.create_account("ann", "backenda")
        m.http = f"127.0.0.1:{m.front.http}"
        yield m


@pytest.mark.parametrize("site", [OPEN_BACKENDS], ids=["open-backends"], indirect=True)
def test_every_credential_is_encrypted_erased_and_decrypted_again(site, tmp_path):
    def create_bob():
        return api.request("POST", "/users", {"name": "bob", "password": PASSWORD}, {"Idempotency-Key": "1"})
    api = Api(f"127.0.0.1:{site.front.api}", basic("admin", PASSWORD))
    assert create_bob().status == 201
    link = api.post("/users/bob/reset-link")["url"].rpartition("/")[2]
    app_password = site.json("user", "app-password", "add", "ann", "phone")["password"]
    (tmp_path / "users").write_text(scram_line("fred", PASSWORD) + "".join(f"user{i}" + scram_line("", PASSWORD) for i in range(150)))
    site.roost("user", "import-logins", tmp_path / "users")
    people = Person(site.http, "ann", PASSWORD), Person(api.address, "admin", PASSWORD)
    _, api = (p.enrol(App()) for p in people)
    plain = secrets(site)
    assert people[1].factor.secret in plain and records(site, "imported/") and files_with(site, plain)

    restrict(site)
    assert not files_with(site, plain) and all(text.startswith("sealed:") for text in secrets(site))
    assert outcome(site, "ann", app_password) == outcome(site, "user149") == "OK"
    assert create_bob().status == 201
    for p in people:
        p.log_in()
        assert [p.send({"code": p.codes[0]}).status for _ in range(2)] == [200, 401]
    Api(site.http).post("/password-reset", {"secret": link, "password": "another password"})
    assert not files_with(site, plain) and all(text.startswith("sealed:") for text in secrets(site))

    restart(site.mupdate, restrict_backends="no")
    restart(site.front, restrict_backends="no")
    wait_for(lambda: not records(site, "site/sealing"), "all is decrypted")
    assert "sealed:" not in json.dumps(records(site))
    wait_until_served(site)
    registry.wait_for_copies(site)
    assert outcome(site, "bob", "another password") == outcome(site, "bob", "another password", site.master()) == "OK"


def test_access_outlasts_the_conversion_and_a_rotation_but_not_its_password():
    def enter():
        return [(way, way.open(p, m.front, kind)) for p, kind in logins for way in revocation.WAYS
                if kind in way.kinds and way.name in ("imap", "resumed_event_source", "account_page", "push_subscription")]

    def works(probe):
        with contextlib.suppress(OSError, EOFError):
            return probe()

    with revocation.Site({"restrict_backends": None}) as m:
        one, two, three = (revocation.Person(m, origin, is_admin=False) for origin in ("password", "file", "saslauthd"))
        logins = (one, "password"), (one, "app-password"), (two, "file"), (three, "saslauthd")
        with one.connections, two.connections, three.connections:
            accesses = [(way, probe) for way, probe in enter() if way.form != "session"]
            prepare(m)
            accesses += enter()
            restrict(m)
            accesses += enter()
            for front in m.frontends:
                reload(front, login_secret=f"{NEW_SECRET} {LOGIN_SECRET}")
            wait_for_problems(m)
            set_command_secret(m, NEW_SECRET)
            with contextlib.closing(Lmtp(f"127.0.0.1:{m.front.lmtp}")) as c:
                c.deliver("sender@example.net", [one.name, two.name, three.name], b"Subject: news\r\n\r\ntext\r\n")
            for way, probe in accesses:
                wait_for(probe, f"{way.name} works")
            one.run("user app-password revoke", "phone")
            for p in one, two, three:
                p.run("user passwd", text="another password\n")
            for way, probe in accesses:
                wait_for(lambda: not works(probe), f"{way.name} has ended")
            wait_for(lambda: m.wait_master().text().count("backend.push.ended") == 3 * len(logins), "the subscriptions have ended")
        m.pushes.disconnect()


def digest(purpose, secret, data):
    return hashlib.sha256(purpose.ljust(32, b"\0") + struct.pack("N", len(secret)) + secret.encode() + data).digest()


def password_in_ticket(ticket, name):
    """The 8 bytes that stand for the password, as a backend reads them."""
    data = base64.urlsafe_b64decode(ticket + "==")
    key = digest(b"ticket", TICKET_KEY, data[:16])
    return AESGCM(key).decrypt(b"\1".ljust(12, b"\0"), data[16:], None).split(f"\0{name}\0".encode(), 1)[1][:8]


def ticket_of_worker(frontend, proxy_password):
    """Every backend has the key for it. The format is in docs/internals/login-process.md."""
    permit = b"\0\0password\0%s\0\0%sfrontend\0" % (frontend.encode(), digest(b"worker", proxy_password, bytes(8))[:8]) + bytes(7)
    content, salt = b"".join(map(separated.varint, (int(time.time()), 60, 0))) + b"frontend " + permit, bytes(16)
    sealed = AESGCM(digest(b"ticket", TICKET_KEY, salt)).encrypt(b"\1".ljust(12, b"\0"), content, None)
    return "roost-ticket~" + base64.urlsafe_b64encode(salt + sealed).decode().rstrip("=")


def test_the_ticket_of_a_worker_needs_the_proxy_password_and_is_for_one_frontend(site):
    restrict(site)
    for frontend, password, is_accepted in (site.front.name, PASSWORD, True), (site.front.name, "a guess", False), ("other", PASSWORD, False):
        with separated.Channel(site.front) as c:
            assert (c.log_in("frontend", ticket_of_worker(frontend, password)).code == separated.OK) == is_accepted


def test_a_backend_revokes_tickets_that_reveal_nothing_and_refuses_users(site):
    def renew(ticket):
        with separated.Channel(site.front) as c:
            return c.ask(separated.RENEW, ticket=ticket).ticket.decode()
    salted = hashlib.pbkdf2_hmac("sha256", RESTRICTED_PASSWORD.encode(), server_salt("backenda"), 4096)
    key = "roost-key~" + hmac.digest(salted, b"Client Key", "sha256").hex()
    site.roost("user", "create", "fred", "backenda")
    old = {name: site.log_in(name, PASSWORD).ticket for name in ("ann", "fred")}
    restrict(site)
    for name, ticket in old.items():
        new = site.log_in(name, PASSWORD).ticket, renew(ticket), renew(renew(ticket))
        assert password_in_ticket(ticket, name) not in {password_in_ticket(t, name) for t in new}
        site.new_user()  # a backend judges only tickets that are older than its registry
        assert all(site.opens_inbox(name, key + t) for t in (ticket, *new))
        site.roost("user", "passwd", name, text="another password\n")
        assert not any(site.opens_inbox(name, key + t) or renew(t) for t in new) and not renew(ticket)
    for protocol in "imap", "pop3", "sieve":
        with contextlib.closing(login.Client(None, protocol, port=getattr(site.master(), protocol))) as c:
            assert c.auth("PLAIN", b"\0ann\0another password", initial=True)[0] != "ok" and "users log in at a frontend" in str(c.said)


def test_a_wrong_secret_delays_logins_and_stores_nothing(site):
    site.roost("user", "import-logins", site.users)
    site.roost("user", "create", "fred", "backenda")
    site.roost("user", "rename", "fred", "frederick")
    restrict(site)
    stored = records(site, "login/")
    for secret in None, NEW_SECRET:
        set_command_secret(site, secret)
        for words in ("passwd", "ann"), ("create", "bob", "--password-stdin"), ("app-password", "add", "ann", "phone"):
            assert "login_secret" in separated.Murder.roost(site, "user", *words, text="another password\n", status=1)
        assert "ann" in (users := site.roost("user", "list")) and "bob" not in users
    session = Api(site.http).log_in("ann", PASSWORD)
    with site.imap("ann", member=site.front) as c:
        reload(site.front, login_secret=NEW_SECRET)
        wait_for_problems(site, "login_secret_differs")
        assert outcome(site, "ann") == outcome(site, "fred") == "UNAVAILABLE" and "login.attempt.refused" not in site.front.login.text()
        session.refused(503, "GET", "/login")
        reload(site.front, login_secret=LOGIN_SECRET)
        wait_for_problems(site)
        assert c.select()[0] == outcome(site, "ann") == "OK" and session.get("/login") and records(site, "login/") == stored
    assert outcome(site, "fred") == "AUTHENTICATIONFAILED"
    put(site, login_key(site, "frederick"), stored[login_key(site, "ann")])
    assert outcome(site, "frederick") == "UNAVAILABLE"
    wait_for_problems(site, "login_secret_differs")
    set_command_secret(site, LOGIN_SECRET)
    site.roost("user", "passwd", "frederick", text="another password\n")
    wait_for_problems(site)
    del site.front.values["login_secret"]
    site.front.write()
    assert "needs login_secret" in separated.Murder.roost(site, "login", site.front, check=False)


def test_new_passwords_end_the_loss_of_the_secret(site, tmp_path):
    (tmp_path / "users").write_text(scram_line("bob", PASSWORD))
    site.roost("user", "import-logins", tmp_path / "users")
    api = Api(f"127.0.0.1:{site.front.api}", basic("admin", PASSWORD))
    assert api.request("POST", "/users", {"name": "cat", "password": PASSWORD}, {"Idempotency-Key": "1"}).status == 201
    api.post("/users/cat/reset-link")
    restrict(site)
    set_command_secret(site, NEW_SECRET)
    reload(site.front, login_secret=NEW_SECRET)
    wait_for(lambda: "unreadable records: 3" in json.dumps(site.json("status", check=False)), "the status counts the users")
    for name in "ann", "bob", "cat":
        site.roost("user", "passwd", name, text="another password\n")
        assert outcome(site, name, "another password") == "OK"
    wait_for_problems(site)


def test_a_rotation_waits_for_every_login_process(site):
    second, third = (site.add_frontend({"restrict_backends": "yes", "login_secret": LOGIN_SECRET}) for _ in range(2))
    restrict(site)
    old = secrets(site)
    site.frontends.pop().stop()
    for front in site.front, second:
        reload(front, login_secret=f"{NEW_SECRET} {LOGIN_SECRET}")
        wait_for_problems(site, "logins_unencrypted")
        assert secrets(site) == old and outcome(site, "ann", at=second) == "OK"
    site.roost("frontend", "forget", third.name)
    wait_for_problems(site)
    reload(second, login_secret=NEW_SECRET)
    assert outcome(site, "ann", at=second) == "OK" and not files_with(site, old)


def test_plain_records_that_return_are_encrypted_and_none_are_written_after_a_restore(site):
    key = login_key(site, "ann")
    plain = records(site)[key]
    restrict(site)
    put(site, key, plain)
    wait_for(lambda: records(site)[key] != plain, "it is encrypted")
    wait_for_problems(site)
    assert not files_with(site, [plain["hash"]])

    daemons = site.front, *site.members.values(), site.mupdate
    for daemon in daemons:
        daemon.stop()
    for copy in list(pathlib.Path(site.dir).glob("*/registry-*/")):
        shutil.rmtree(copy)
    site.first.values["restrict_backends"] = "no"
    for daemon in reversed(daemons):
        daemon.start()
    wait_until_served(site)
    wait_for(lambda: {key, "site/login_keys"} <= set(records(site)), "the journals have restored the registry")
    site.create_account("bob")
    site.roost("user", "delete", "ann")
    site.roost("undelete", "user.ann", "--folders")
    assert outcome(site, "ann") == outcome(site, "bob") == "OK"
    assert not records(site, "site/wall") and all(text.startswith("sealed:") for text in secrets(site))
