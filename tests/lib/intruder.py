"""Takes the place of the member backenda1 on a site that the test has set up, and tries everything that it finds there.

SITE has `roost()` for commands, `setup` for setup's directory, `login_socket`, and `backendb_port`. Its contexts `first()` and `second()` are the
networks of the hosts of backenda1 and of the server backendb. The first host also has a frontend and a mupdate server.
"""
import base64
import contextlib
import json
import re
import types

import registry
from authenticator import App, Person
from mupdate import Mupdate
from roost import Raw, plain_response, scram_line
from separated import Channel, server_key

PASSWORD = "the-password-of-the-victim"
PROGRAMS = "proxy", "frontend", "site_commands", "backendb"
HASH = re.compile(rb"SCRAM-SHA-256\$\d+:[\w+/=]+\$[\w+/=]+:[\w+/]{43}=|\$argon2id\$v=\d+\$m=\d+,t=\d+,p=\d+\$[\w+/]+\$[\w+/]+")


def password_of(site, account):
    return (site.setup / "passwords" / account).read_text().strip()


def answer_to(port, user, account, secret, mechanism="PLAIN", mailbox="INBOX"):
    """The first refusal, or "OK" if MAILBOX opens."""
    with contextlib.closing(Raw(port)) as c:
        c.line()
        done = c.cmd(f"AUTHENTICATE {mechanism} {plain_response(user, account, secret)}")[1]
        return (c.cmd(f"SELECT {mailbox}")[1] if done.startswith("OK") else done)[:2]


def store_secrets(site):
    """Creates victim on backendb and neighbour on backenda, who both log in. Returns the texts that no backend may have."""
    imported = scram_line("imported", PASSWORD)
    site.roost("user", "import-logins", "/dev/stdin", text=imported)
    secrets = [imported.strip().rpartition(":")[2], PASSWORD]
    for name, server in ("victim", "backendb"), ("neighbour", "backenda"):
        site.roost("user", "create", name, server, "--password-stdin", text=PASSWORD)
        secrets.append(re.search(r'"password": ?"([^"]+)"', site.roost("user", "app-password", "add", name, "phone", "--json"))[1])
        with site.first():
            assert answer_to(143, "", name, PASSWORD) == "OK"
    with site.first():
        person = Person("127.0.0.1:80", "neighbour", PASSWORD)
        person.enrol(App())
    secrets += [person.factor.secret, *person.codes]
    secrets += [password_of(site, name) for name in ("admin", "mta", *PROGRAMS, "login_secret", "dkim_secret")]
    keys = [path for path in [site.setup / "ca.key", *site.setup.glob("private/*.key")] if path.read_text().startswith("-----") and "_backend" not in path.name]
    secrets += [path.read_text().splitlines()[2] for path in keys]
    return [secret.encode() for secret in secrets] + [base64.b32decode(person.factor.secret)]


def at_directory(account, password):
    """A session, or None if the login is refused."""
    c = Mupdate(types.SimpleNamespace(mupdate_port=3905))
    if c.auth(account, password=password)[1].startswith("OK"):
        c.ok("XREGOPEN")
        return contextlib.closing(c)
    return c.close()


def read_registry(c):
    """All records that the session C may read, with their versions."""
    records, after = {}, ""
    while True:
        after, _, page = c.do("XREGLIST", "", after)[1][4:-1].partition("\n")
        records |= {key: (int(version), value) for key, version, value in (line.split("\t") for line in page.splitlines())}
        if not after:
            return records


def assert_finds_no_secret(site, secrets, loot, own_users):
    """LOOT has the content of files and memory, by their names. OWN_USERS is the member's users_file, which has only programs."""
    assert set(re.findall(rb"(?m)^(\w+):", own_users)) == {name.encode() for name in ("backenda", *PROGRAMS)}
    with site.first(), at_directory("backenda", password_of(site, "backenda")) as c:
        records = read_registry(c)
    assert sum(key.startswith("login/") and '"sealed:' in value for key, (_, value) in records.items()) >= 3
    assert any(password_of(site, "ticket_key").encode() in content for name, content in loot.items() if name.startswith("memory"))
    for name, content in {**loot, "the directory's answers": repr(records).encode()}.items():
        assert [secret for secret in secrets if secret in content] == [], name
        assert [found for found in HASH.findall(content) if found not in own_users] == [], name


def assert_changes_no_login(site):
    with site.first(), at_directory("backenda", password_of(site, "backenda")) as c:
        records = read_registry(c)
        ids = [re.search(r'"account":"(\w+)"', records[f"name/{name}"][1])[1] for name in ("victim", "neighbour")]
        known_hash = {"hash": scram_line("", "chosen").strip()[1:]}
        changes = [(f"login/{id}", known_hash) for id in ids] + [(f"login/{id}", None) for id in ids]
        changes += [(f"account/{id}", {**json.loads(records[f"account/{id}"][1]), "admin": True}) for id in ids]
        changes += [("domain/example.org", {"admins": ids}), ("token/" + "a" * 16, {"account": ids[0]}), ("site/wall", {"up": False})]
        for key, value in changes:
            version = records.get(key, [0])[0]
            assert "restrict_backends forbids" in c.do("XREGPUT", registry.request(key, version, value))[1], key
            c.do("XREGOFFER", registry.request(key, version + 1, value))
        after = read_registry(c)
        assert [key for key, _ in changes if after.get(key) != records.get(key)] == []


def assert_opens_no_mailbox(site):
    """A backend sees the keys for its own server, and can make any ticket. A real ticket stands for a forged one."""
    seen = {account: server_key("backenda", password_of(site, account)) for account in PROGRAMS}
    own = password_of(site, "backenda")
    with Channel(site) as c:
        ticket = c.log_in("victim", PASSWORD).ticket.decode()
    with site.second():
        port = site.backendb_port
        assert answer_to(port, "victim", "frontend", server_key("backendb", password_of(site, "frontend")) + ticket, "X-ROOST-TICKET") == "OK"
        for secret in ticket, seen["frontend"] + ticket:
            assert answer_to(port, "victim", "frontend", secret, "X-ROOST-TICKET") == "NO"
        for account, secret in ("proxy", seen["proxy"]), ("site_commands", seen["site_commands"]), ("backenda", own):
            assert answer_to(port, "victim", account, secret) == "NO"
        assert answer_to(port, "", "backenda", own, mailbox="user/victim") != "OK"
    with site.first():
        for account, secret in ("proxy", seen["proxy"]), ("proxy", "roost-ticket~" + ticket), ("sieve_relay", password_of(site, "sieve_relay")):
            assert answer_to(143, "victim", account, secret) == "NO"
        assert at_directory("site_commands", seen["site_commands"]) is None
        assert answer_to(143, "", "victim", PASSWORD) == "OK"
