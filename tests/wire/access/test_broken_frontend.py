"""What somebody gains who controls a frontend that has a login process. The test takes the frontend's place in its own cluster."""
import base64
import concurrent.futures
import contextlib
import functools
import json
import os
import pathlib
import random
import re
import socket
import struct
import subprocess

import pytest

import separated
from api import PREFIX, Api, basic
from authenticator import App, Person
from jmap import Client, message
from mupdate import Mupdate
from roost import (LOGIN_SECRET, OPEN_BACKENDS, PASSWORD, RESTRICTED, RESTRICTED_PASSWORD, ROOST, TICKET_KEY, Raw, plain_response, reload, scram_line, status,
                   wait_for, write_server_file)
from separated import Channel, Site, memory_of

MASTER_PASSWORD = "opens-every-mailbox-" + os.urandom(8).hex()


@pytest.fixture(scope="module")
def site():
    s = Site(proxy_password=MASTER_PASSWORD, mupdate_password=MASTER_PASSWORD, login_account_failures=1, login_delay_max_ms=60000)
    users = pathlib.Path(s.users)
    users.write_text(re.sub("(?m)^frontend:.*\n", scram_line("frontend", MASTER_PASSWORD), users.read_text()))
    for server in s.servers:
        passwords = {**dict.fromkeys(["admin", *s.servers], PASSWORD), "frontend": MASTER_PASSWORD, RESTRICTED: RESTRICTED_PASSWORD}
        write_server_file(f"{s.users}-{server}", server, passwords)
    with s:
        yield s


def files_of(front):
    paths = [*pathlib.Path(front.values["configdirectory"]).rglob("*"), *pathlib.Path(front.login_socket).parent.iterdir(), pathlib.Path(front.own_config())]
    return [p.read_bytes() for p in paths if p.is_file()]


def directory(site, name=RESTRICTED, password=RESTRICTED_PASSWORD):
    c = Mupdate(site)
    assert c.auth(name, password=password)[1].startswith("OK")
    return contextlib.closing(c)


def read_records(c, *command):
    done = c.do(*command)[1]
    assert done.startswith("OK"), done
    return done


def secrets_in(value, is_secret=False):
    if isinstance(value, dict):
        return [s for k, v in value.items() for s in secrets_in(v, k in ("hash", "hashes", "secret", "digest", "private"))]
    if isinstance(value, list):
        return [s for v in value for s in secrets_in(v, is_secret)]
    return [value] if is_secret else []


def store_every_kind_of_secret(site, name, password):
    """Returns the secrets, each in the forms that a process might hold, and the keys of all records."""
    api = Api(f"127.0.0.1:{site.front.api}", basic("admin", PASSWORD))
    api.post(f"/users/{name}/app-passwords", {"name": "phone"})
    Person(f"127.0.0.1:{site.front.http}", name, password).enrol(App())
    api.post(f"/users/{name}/reset-link")
    site.roost("token", "create", "script", "users:read")
    site.roost("dkim", "create", "example.org")
    with directory(site, "admin", PASSWORD) as c:
        records = dict(re.findall(r"(?m)^(\S+)\t\d+\t(\{.*\})$", read_records(c, "XREGLIST", "", "")))
    found = {key: secrets_in(json.loads(value)) for key, value in records.items()}
    assert {key.split("/")[0] for key, secrets in found.items() if secrets} >= {"login", "token", "dkim", "site"}
    texts = [s for secrets in found.values() for s in secrets] + pathlib.Path(site.users).read_text().splitlines()
    scram = [key for text in texts if "SCRAM" in text for key in text.rpartition("$")[2].split(":")]
    return [text.encode() for text in [*texts, *scram, MASTER_PASSWORD, TICKET_KEY, LOGIN_SECRET]] + [base64.b64decode(key) for key in scram], list(records)


def test_nothing_that_the_frontend_can_read_opens_another_mailbox(site):
    (victim, of_victim), (visitor, password) = site.new_user(), site.new_user()
    secrets, keys = store_every_kind_of_secret(site, victim, of_victim)
    assert site.front.stop() == 0  # the administrator and the victim have logged in at this process
    site.front.start()
    wait_for(lambda: status(site.front)["ready"], "the frontend is ready")
    with contextlib.closing(Raw(site.front.imap).login(visitor, password)) as c, directory(site) as d:
        assert c.cmd("SELECT INBOX")[1].startswith("OK")
        account = Api(f"127.0.0.1:{site.front.http}", basic(visitor, password))
        assert account.get("/account") and account.get("/account/sessions")["items"]  # their workers act as an administrator
        answers = [read_records(d, *command) for command in (("XREGLIST", "", ""), ("XREGPULL", "1" * 1024, ""), ("XREGSINCE", ""),
                                                             ("XREGGET", "\n".join(keys)), ("XREGSELECT", "login/", "", ""))]
        assert all("login/" in answer for answer in answers)
        loot = b"\n".join([*memory_of(site.front.process.pid), *files_of(site.front), "".join(answers).encode()])
    assert [s for s in secrets if s in loot] == []
    assert base64.b64encode(f"admin\0frontend\0{MASTER_PASSWORD}".encode()) not in loot
    assert any(TICKET_KEY.encode() in part for part in memory_of(site.front.login.process.pid)), "this search finds secrets where there are some"

    tickets = {t.decode() for t in re.findall(rb"(?<![\w-])[\w-]{80,250}(?![\w-])", loot) if len(set(t)) > 30}
    assert any(site.opens_inbox(visitor, t) for t in tickets)
    for user in victim, "fred", "admin", "frontend", "backenda":
        assert not any(site.opens_inbox(user, t) for t in tickets)
        assert not site.opens_inbox(user, RESTRICTED_PASSWORD, "PLAIN") and not site.opens_inbox(user, RESTRICTED_PASSWORD, "PLAIN", account=user)


def test_its_account_can_do_nothing_at_a_backend_but_deliver(site):
    site.roost("folder", "create", "public")
    with site.own_link() as link:
        for command in 'LIST "" *', "SELECT public", "CREATE user/x", "XAUTOCREATE", 'GETMETADATA "" /shared/comment', "SYNCGET USER fred":
            assert not link.cmd(command)[1].startswith("OK"), command
    for user in "", "fred", "admin":
        with contextlib.closing(Raw(site.master().pop3)) as c:
            c.line()
            c.send(f"AUTH PLAIN {plain_response(user, RESTRICTED, RESTRICTED_PASSWORD)}\r\n")
            assert c.line().startswith("-ERR")
    with contextlib.closing(Raw(site.master().admin)) as c:
        secret = base64.b64encode(f"{RESTRICTED}:{RESTRICTED_PASSWORD}".encode()).decode()
        c.send(f"POST /trace HTTP/1.1\r\nHost: h\r\nAuthorization: Basic {secret}\r\nRoost-Act-As: admin\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n")
        assert " 401 " in c.line()


def test_its_account_changes_nothing_at_the_directory(site):
    with contextlib.closing(Mupdate(site)) as c:
        assert c.auth(RESTRICTED, "admin", RESTRICTED_PASSWORD)[1].startswith("NO")
    keys = "login/x", "account/x", "token/x", "alias/x", "rules/x", "audit/x", "backup//x", "site/x", "forgetting/by/backenda/x"
    with directory(site) as c:
        for key in keys:
            c.no("XREGPUT", f"{key}\t0\t{{}}\n")
            c.ok("XREGOFFER", f"{key}\t{2 ** 60}\t{{}}\n")
            assert f"{key}\t0\t\n" in read_records(c, "XREGGET", key)
        for command in ("ACTIVATE", "a", "b", "c"), ("DELETE", "a"), ("XUSER", "a", "b", "c"), ("XPROMOTE", "a", "b"), ("XFORCE", "a", "b"), ("XCLOCK", "1"):
            assert "frontend_accounts" in c.do(*command)[1]


def test_the_login_process_believes_no_names(site):
    with Channel(site.front) as c:
        assert c.ask(separated.MECHANISM, service="imap", name="EXTERNAL", certified="admin", flags=separated.HAS_DATA).code != separated.OK
        assert c.log_in("admin", PASSWORD, "http").code == separated.UNAVAILABLE
        assert c.log_in("frontend", "roost-ticket~" + site.log_in("fred", PASSWORD).ticket).code == separated.UNAVAILABLE
        assert c.ask(separated.PASSWORD, service="jmap", name="fred", data="wrong", given=1, flags=separated.IS_REPEATED | separated.IS_TLS).code == separated.REFUSED
    for path, code in (PREFIX + "/users", 401), ("/jmap/session", 404):
        with Channel(site.front) as c:
            assert c.ask(separated.HTTP, service="GET", name=path, user="admin", flags=separated.IS_CONSOLE | separated.IS_TLS | separated.HAS_DATA).code == code


def test_guesses_are_limited_whatever_address_it_claims(site):
    name, _ = site.new_user()
    with Channel(site.front) as c:
        for i in range(200):
            c.send(separated.PASSWORD, id=i, service="imap", name=name, data=f"guess {i}", peer="127.0.0.1:1", flags=separated.IS_LOOPBACK)
        assert [c.receive().code for _ in range(180)].count(separated.UNAVAILABLE) > 140


def test_bad_messages_end_only_their_connection(site):
    site.expect_event("login.message.malformed")
    for data in b"\xff" * 4, struct.pack("<I", 0), struct.pack("<I", 8) + b"\xff" * 4:
        with Channel(site.front) as c:
            c.write(data)
            assert c.receive() is None
    r = random.Random(1)
    texts = [b"", b"imap", b"jmap", b"admin", b"PLAIN", b"LOGIN", b"SCRAM-SHA-256", b"=", b"\0", b"\t\n:" * 9, b"\xff" * 300, b"POST", b"/api/v1/login"]
    kinds = [kind for kind in range(16) if kind != separated.RELOAD]
    for _ in range(200):
        with contextlib.suppress(ConnectionError), Channel(site.front) as c:
            for _ in range(5):
                c.send(r.choice(kinds), **{name: r.choice([0, 1, 2, 35, 2 ** 64 - 1] if default == 0 else texts)
                                           for name, default in list(separated.Message()._asdict().items())[1:]})
    assert site.log_in("fred", PASSWORD).ticket


def test_the_login_process_has_no_network_port(site):
    def listening(daemon):
        own = {os.path.basename(os.path.realpath(fd)) for fd in pathlib.Path(f"/proc/{daemon.process.pid}/fd").iterdir()}
        rows = [line.split() for table in pathlib.Path("/proc/net").glob("tcp*") for line in table.read_text().splitlines()]
        return [row for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in own]
    assert listening(site.front) and not listening(site.front.login)


@pytest.mark.parametrize("line", [f"ticket_key: {TICKET_KEY}", "users_file: /users", "ldap_password: x", "account_sql_password: x", "oauth_client_secret: x"])
def test_a_frontend_refuses_a_secret_in_its_file(site, tmp_path, line):
    (tmp_path / "conf").write_text(pathlib.Path(site.front.own_config()).read_text() + line + "\n")
    r = subprocess.run([ROOST, "frontend", "-C", tmp_path / "conf"], capture_output=True, text=True, timeout=30)
    assert r.returncode == 1 and line.split()[0] + " belongs in the file of the login process" in r.stdout + r.stderr


def test_a_session_retracts_no_mail_of_others(site):
    (victim, of_victim), (visitor, password) = site.new_user(), site.new_user()
    with contextlib.closing(Raw(site.front.imap).login(victim, of_victim)) as owner, contextlib.closing(Raw(site.master().imap)) as c:
        validity = re.search(r"APPENDUID (\d+)", owner.cmd("APPEND INBOX {8+}\r\nA: b\r\n\r\n")[1])[1]
        assert c.cmd(site.ticket_login(visitor, site.log_in(visitor, password).ticket))[1].startswith("OK")
        for rights, left in ("", 1), ("lrs", 1), ("li", 0):  # the last undoes a failed COPY
            assert owner.cmd(f'SETACL INBOX {visitor} "{rights}"')[1].startswith("OK")
            c.cmd(f'XRETRACT "Other Users/{victim}" 1:99 "{validity}" ""')
            assert owner.cmd("STATUS INBOX (MESSAGES)")[0][0].endswith(f"(MESSAGES {left})")


def test_a_call_that_names_another_account_gets_nothing_of_it(site):
    (victim, of_victim), (visitor, password) = site.new_user(), site.new_user()
    with contextlib.closing(Client(site.front, victim, basic(victim, of_victim)["Authorization"])) as owner:
        owner.deliver(message("confidential", "confidential"))
        (email,) = owner.call("Email/get")["list"]
        ids, blob, upload = [email["id"]], email["blobId"], owner.upload(b"confidential")
        reads = [("Email/get", {"ids": ids}), ("Email/parse", {"blobIds": [blob]}), ("Roost/download", {"blobId": blob}), ("Roost/download", {"blobId": upload}),
                 ("Blob/get", {"ids": [blob, upload]}), ("SearchSnippet/get", {"emailIds": ids, "filter": {"text": "confidential"}})]
        for name, secret in (victim, of_victim), (visitor, password):
            login = site.log_in(name, secret, "jmap")
            call = functools.partial(site.call, name, login.account, login.ticket, root=f"user.{victim}", accountId=owner.account)
            for method, arguments in reads:
                assert ("confidential" in call(method, arguments=arguments)) == (name == victim), method
        call("Email/set", arguments={"destroy": ids})
        assert owner.call("Email/get")["list"] == [email]


def test_a_frontend_has_no_access_to_the_copies_of_the_queues(site):
    name, password = site.new_user()
    login = site.log_in(name, password, "jmap")
    for action in "Beat", "List", "Get", "Put", "Claim", "Drop":
        assert site.call(name, login.account, login.ticket, f"Roost/copies{action}", arguments={"owner": "front1.0"}).startswith("NO [NOPERM]")


def test_guesses_at_a_backend_are_limited_too():
    with Site(rules=OPEN_BACKENDS) as site:
        name, _ = site.new_user()
        reload(site.master(), login_account_failures=1)
        for i in range(21):
            assert not site.opens_inbox(name, f"guess {i}", "PLAIN", account=name)
        wait_for(lambda: re.search(f"login.account.slowed .*user={name}", site.master().text()), "the backend slows them")


def test_a_workers_ticket_works_only_at_the_frontend_that_got_it(site):
    name, password = site.new_user()
    with socket.create_server(("127.0.0.1", 0)) as fake, directory(site) as d, concurrent.futures.ThreadPoolExecutor() as pool:
        fake.settimeout(30)
        d.ok("XFRONTEND", "a-fake", f"127.0.0.1:{fake.getsockname()[1]}", "", "")
        pool.submit(Api(f"127.0.0.1:{site.front.http}", basic(name, password)).get, "/account/sessions")
        with fake.accept()[0] as s, s.makefile("rb") as lines:
            s.sendall(b"* OK\r\n")
            s.sendall(b"* CAPABILITY IMAP4rev1 SASL-IR AUTH=PLAIN\r\n%s OK\r\n" % lines.readline().split()[0])
            user, account, secret = base64.b64decode(lines.readline().split()[-1]).decode().split("\0")
    site.roost("frontend", "forget", "a-fake")
    assert (user, account) == ("admin", "frontend") and secret.startswith("roost-ticket~")
    ticket = secret.partition("~")[2]
    assert not site.opens_inbox("frontend", ticket) and not site.opens_inbox("admin", secret, "PLAIN", account=account)
    with Channel(site.front) as c:
        assert c.log_in(account, secret).code == separated.UNAVAILABLE and not c.ask(separated.RENEW, ticket=ticket).ticket


@pytest.mark.parametrize("kind", [separated.STATUS, separated.RENEW, separated.GROUPS])
def test_a_frontend_that_never_reads_is_no_longer_read(site, kind):
    """Other connections have their turn between the attempts to send, and each is served."""
    requests, unsent, total, refusals = separated.encode(kind) * 4000, b"", 0, 0
    with socket.socket(socket.AF_UNIX) as greedy:
        greedy.connect(site.front.login_socket)
        greedy.setblocking(False)
        while refusals < 200:
            unsent = unsent or requests
            try:
                sent = greedy.send(unsent)
                unsent, total, refusals = unsent[sent:], total + sent, 0
            except BlockingIOError:
                refusals += 1
            assert total < 8 << 20
            with Channel(site.front) as other:
                assert other.ask(separated.PING).code == 1
