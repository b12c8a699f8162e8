"""The strength of new password hashes, and guesses at one account from many addresses at two frontends."""
import base64
import contextlib
import hashlib
import json
import struct
import subprocess
import time

import pytest
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

import registry
from api import Api, basic
from login import Client, plain
from roost import LOGIN_SECRET, PASSWORD, ROOST, SCRAM_ITERATIONS, Murder, Raw, http, metric, reload, wait_for

LIMIT = 4
WAIT_S = 5  # of an attempt that gets no turn
WEBMAIL = "127.0.4.1"
GENERATED = "kT7vq2XhWm4RzbN8cYe3LpJa"
KEYS = {"login_account_failures": LIMIT, "login_trusted_networks": "127.0.0.1", "login_delay_ms": 600000, "login_delay_max_ms": 600000,
        "admins": "admin chief", "trusted_proxies": WEBMAIL, "allowplaintext": "yes", "sasl_mech_list": "PLAIN LOGIN SCRAM-SHA-256",
        "privileged_networks": "127.0.0.0/8"}
BCRYPT = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"
ARGON2 = "$argon2id$v=19$m=19456,t=2,p=1$"
guessers = (f"127.0.1.{n}" for n in range(1, 255))  # in one network


def start_cluster():
    m = Murder(users=[], sieve=True).start()
    m.one, m.two = (m.add_frontend({**KEYS, "password_iterations": 5000, **keys}, web=True) for keys in ({}, {"servers": "backenda"}))
    m.api = Api(f"127.0.0.1:{m.one.api}", basic("admin", PASSWORD))
    wait_for(lambda: m.api.request("POST", "/users", {"name": "ann", "password": PASSWORD}).status == 201, "the cluster keeps accounts")
    return m


def user(m, *words, text="", config=None):
    done = subprocess.run([ROOST, "user", *words, "-C", config or m.one.config], input=text + "\n", capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def records(m, prefix):
    with contextlib.closing(registry.connect(m)) as r:
        return r.all(prefix)


def hash_of(m, name):
    """Decrypted, as docs/internals/formats.md describes."""
    key = "login/" + m.api.get("/users/" + name)["id"]
    data = base64.b64decode(records(m, "login/")[key]["hash"].removeprefix("sealed:"))
    salt, block = data[:16], data[16:]
    secret = struct.pack("<Q", len(LOGIN_SECRET)) + LOGIN_SECRET.encode()
    place = b"".join(struct.pack("<I", len(part)) + part.encode() for part in (key, "hash"))
    cipher = AESGCM(hashlib.sha256(b"login member".ljust(32, b"\0") + secret + place + salt).digest())
    return cipher.decrypt(bytes(12), block, None).decode()


def connect(m, at, source, protocol="imap"):
    return contextlib.closing(Client(m, protocol, source, port=getattr(at, protocol)))


def log_in(m, at, source, name, password=PASSWORD, protocol="imap"):
    with connect(m, at, source, protocol) as c:
        return c.login(name, password)


def guess(m, at, name, count):
    """The guessers do not wait for their refusals."""
    before = at.all_logs().count("login.attempt.refused")
    for n in range(count):
        with connect(m, at, next(guessers)) as c:
            c.raw.send(f"a LOGIN {name.upper() if n % 2 else name} wrong{n}\r\n")
            wait_for(lambda: at.all_logs().count("login.attempt.refused") > before + n, "the guess is checked")


def use_up_turns(m, at, name):
    """After the limit, one guess gets the first turn, and one uses the attempt of the guessers' network."""
    guess(m, at, name, 2)
    assert log_in(m, at, next(guessers), name) == "busy"


def shared_guesses(m):
    return sum(count for record in records(m, "guesses/").values() for part in record.values() for _, count, _ in part)


def scram_iterations(m, at, name):
    with connect(m, at, None) as c:
        c.begin("SCRAM-SHA-256")
        c.line()
        c.send(f"n,,n={name},r=abcdef".encode())
        return int(c.challenge(c.line()).rpartition(b",i=")[2])


def test_scram_shows_unknown_names_the_iterations_of_real_users(m):
    """Only the second frontend knows that the file's last account is a server's. The first imitates it as an ordinary user."""
    assert scram_iterations(m, m.two, "ann") == 5000
    assert {scram_iterations(m, m.two, f"nobody{n}") for n in range(80)} == {5000}
    assert {scram_iterations(m, m.one, f"nobody{n}") for n in range(80)} == {5000, SCRAM_ITERATIONS}


def test_no_way_to_set_a_password_weakens_its_hash(m):
    m.api.post("/users", {"name": "bea", "password_hash": BCRYPT})
    own = Api(f"127.0.0.1:{m.one.http}", basic("bea", "the second one"))
    changes = [lambda: user(m, "passwd", "bea", text="the first one"),
               lambda: m.api.patch("/users/bea", {"password": "the second one"}),
               lambda: own.put("/account/password", {"password": "the third one"}),
               lambda: m.api.post("/users/bea/lock"),
               lambda: m.api.post("/users/bea/unlock", {"password_hash": "{PLAIN}the last one"})]
    for change in changes:
        before = hash_of(m, "bea")
        change()
        assert (after := hash_of(m, "bea")) != before and after.startswith(ARGON2)
    assert log_in(m, m.two, None, "bea", "the last one") == "ok"


@pytest.mark.smoke
def test_the_keys_set_the_least_strength(m):
    def iterations_in_file():
        with open(m.users) as f:
            return {line.split(":")[0]: line.split(":")[1].split("$")[1] for line in f}
    user(m, "add", "filed", text=PASSWORD)
    user(m, "passwd", "frontend", text=PASSWORD)
    reload(m.one, password_scheme="argon2id", password_iterations=4096)
    user(m, "passwd", "filed", text=PASSWORD)
    m.api.post("/users", {"name": "cleo", "password": PASSWORD})
    reload(m.one, password_scheme=None, password_iterations=5000)
    assert hash_of(m, "cleo").startswith(ARGON2)
    assert iterations_in_file().items() >= {("filed", "5000"), ("frontend", "4096")}


@pytest.mark.parametrize("exists", [True, False])
def test_guesses_count_at_all_frontends(m, exists):
    name, before, slowed = f"dora{exists:d}", shared_guesses(m), metric(m.two, "roost_login_slowed_accounts")
    if exists:
        m.api.post("/users", {"name": name, "password": PASSWORD})
    guess(m, m.one, name, LIMIT)
    wait_for(lambda: shared_guesses(m) == before + LIMIT, "the count is published")
    registry.wait_for_copies(m)
    use_up_turns(m, m.two, name)
    assert {log_in(m, m.two, next(guessers), name, protocol=p) for p in ("pop3", "sieve", "lmtp")} == {"busy"}
    with connect(m, m.two, next(guessers)) as c:
        assert c.scram(name)[0] == "busy"
    assert metric(m.two, "roost_login_slowed_accounts") == slowed + 1 and "login.account.slowed" in m.two.login.text()
    wait_for(lambda: any("slowLogins" in e and name in e for e in map(json.dumps, m.api.items("/audit", events="failed_logins"))), "it is audited")
    if exists:
        assert m.api.get("/users/" + name)["wrong_passwords"] == LIMIT
        assert f"wrong passwords: {LIMIT} " in user(m, "show", name, config=m.dir + "/admin.conf")


def test_the_owner_is_not_locked_out(m):
    home, phone = next(guessers), next(guessers)
    app_password = m.api.post("/users/ann/app-passwords", {"name": "phone"})["password"]
    assert log_in(m, m.one, home, "ann") == "ok"
    guess(m, m.one, "ann", LIMIT)
    use_up_turns(m, m.one, "ann")
    assert log_in(m, m.one, home, "ann") == log_in(m, m.one, None, "ann") == "ok"
    wait_for(lambda: records(m, "known/"), "the address is stored")
    assert log_in(m, m.one, phone, "ann", app_password) == log_in(m, m.one, phone, "ann") == "ok"

    def log_in_by_scram(source):
        with connect(m, m.one, source) as c:
            return c.scram("ann")[0]
    began = time.monotonic()
    assert "ok" in map(log_in_by_scram, ["127.0.2.1", "127.0.3.1"])  # one network in 4,096 shares the guessers' attempt
    assert time.monotonic() - began > WAIT_S - 1

    wait_for(lambda: m.api.get("/users/ann")["wrong_passwords"] == LIMIT + 2, "the count is published")
    assert m.one.stop() == 0
    m.one.start()
    wait_for(lambda: http(f"127.0.0.1:{m.one.admin}", "/readyz")[0] == 200, "the frontend serves")
    for frontend in m.one, m.two:
        use_up_turns(m, frontend, "ann")
        assert log_in(m, frontend, home, "ann") == "ok"
    reload(m.two, login_account_failures=0)
    assert log_in(m, m.two, next(guessers), "ann") == "ok"
    reload(m.two, login_account_failures=LIMIT)


def test_guesses_do_not_keep_commands_and_daemons_out(m):
    user(m, "add", "chief", text=GENERATED)
    for name in "admin", "frontend", "chief":
        guess(m, m.one, name, LIMIT)
        use_up_turns(m, m.one, name)
    assert log_in(m, m.one, next(guessers), "chief", GENERATED) == "ok"
    assert log_in(m, m.one, next(guessers), "admin", PASSWORD + "\N{SOFT HYPHEN}" * 24) == "busy"
    for name in "admin", "frontend":
        assert log_in(m, m.first, next(guessers), name) == log_in(m, m.one, next(guessers), name, protocol="lmtp") == "ok"
    with contextlib.closing(Raw(m.one.admin, source=next(guessers))) as c:
        c.send(f"POST /trace HTTP/1.1\r\nAuthorization: {m.api.headers['Authorization']}\r\nContent-Length: 9\r\nExpect: 100-continue\r\n\r\n")
        assert c.line().split()[1] == "100"

    browser = next(guessers)
    with connect(m, m.one, WEBMAIL) as c:
        c.raw.cmd(f'ID ("x-originating-ip" "{browser}")')
        assert c.raw.cmd("AUTHENTICATE PLAIN " + plain("frontend", authzid="ann"))[1].startswith("OK")
    assert log_in(m, m.one, browser, "admin") == "busy"


def test_guesses_count_while_the_directory_is_down(m):
    m.api.post("/users", {"name": "eve", "password": PASSWORD})
    assert m.mupdate.stop() == 0
    wait_for(lambda: log_in(m, m.one, None, "eve") == "ok", "the frontend uses its copy")
    guess(m, m.one, "eve", LIMIT)
    use_up_turns(m, m.one, "eve")
    m.mupdate.start()
    wait_for(lambda: m.api.request("GET", "/users/eve").json["wrong_passwords"] == LIMIT + 2, "the count is published")


def test_the_default_strength_outside_tests(m, monkeypatch):
    monkeypatch.delenv("ROOST_CHEAP_HASHES")
    front = m.add_frontend(web=True)
    Api(f"127.0.0.1:{front.api}", m.api.headers).post("/users", {"name": "fay", "password": PASSWORD})
    assert hash_of(m, "fay").startswith("SCRAM-SHA-256$65536:") and log_in(m, front, None, "fay") == "ok"
    assert "login.hashes.cheap" in m.first.text() and "login.hashes.cheap" not in front.all_logs()
