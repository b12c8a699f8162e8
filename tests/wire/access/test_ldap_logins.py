"""Login names are made canonical by LDAP (ldap_user_attribute), as at a Kolab site."""
import contextlib
import ssl
import types

import pytest

import scratch
from fixtures import at_open_backends, murder_for_logins as site  # noqa: F401
from imap_commands import no, ok
from issuer import AUDIENCE, ISSUER, Authority, Key, claims, jwks, token
from login import WITH_SCRAM, Client
from roost import PASSWORD, Murder, http, scram_line, status, wait_for
from slapd import HAS_SLAPD, Slapd, entry, person
from watched import problems

pytestmark = pytest.mark.skipif(not HAS_SLAPD, reason="slapd is not installed")

JOHN, MARY = "john.doe@example.org", "mary@example.org"
PORTS = [f"{role}-{protocol}" for role in ("frontend", "backend") for protocol in ("imap", "pop3", "sieve")]


def client(site, where="frontend-imap", **more):
    return contextlib.closing(Client(site, where, **more))


def login(site, user, password=PASSWORD, authzid="", where="frontend-imap"):
    with client(site, where) as c:
        return c.auth("PLAIN", f"{authzid}\0{user}\0{password}".encode())[0]


def bearer(site, user, authzid):
    return f"user={authzid}\1auth=Bearer {token(site.key, claims(user))}\1\1".encode()


def start_cluster(rules):
    rules = rules and {**rules, "defaultdomain": None, "strict_accounts": None}  # as at a Kolab site
    directory, ca, signer = scratch.directory("roost-kolab."), Authority(), Key("EdDSA", "k")
    cert, key, _ = ca.issue(directory, "server", ["server"], addresses=["127.0.0.1"], client=False)
    tls = ssl.create_default_context(cafile=ca.write(directory + "/ca.pem"))
    tls.load_cert_chain(*ca.issue(directory, "doe", ["doe"])[:2])
    with open(directory + "/jwks", "w") as f:
        f.write(jwks(signer))
    slapd = Slapd(entries=[
        person("doe", mail="John.Doe@example.org", cn=["doe", "jd@example.org", "shared", "later"]),
        person("mary", mail=MARY, cn=["mary", "shared"]), person("two", mail=["a@example.org", "b@example.org"]),
        person("server", mail="backendb"), person("boss", mail="boss@example.org"), person("claimer", mail="Boss@example.org"),
        person("climber", mail="admin"), person("thief", mail="thief@example.org", cn=["thief", MARY]),
        entry("cn=staff,dc=example", "groupOfNames", member="uid=doe,dc=example")])
    keys = {"auth_mech": "pts", "ldap_uri": slapd.url, "ldap_base": "dc=example", "ldap_user_attribute": "mail",
            "ldap_filter": "(&(objectClass=inetOrgPerson)(|(uid=%u)(cn=%U@%d)(cn=%u)(cn=%U@%r)))",
            "ldap_member_method": "filter", "ldap_member_base": "dc=example", "virtdomains": "userid", "autocreate": "yes",
            "proxyservers": "frontend webmail", "login_delay_max_ms": 10, "tls_server_cert": cert, "tls_server_key": key,
            "tls_client_ca_file": directory + "/ca.pem", "tls_login_ca_file": directory + "/ca.pem",
            "oauth_issuer": ISSUER, "oauth_audience": AUDIENCE, "oauth_jwks_file": directory + "/jwks"}
    s = Murder(users=[JOHN, MARY, "local", "webmail", "shared", "two", "climber", "thief@example.org"], limits=keys, sieve=True, rules=rules,
               backends={"backenda": ["backenda1"], "backendb": ["backendb1"]})
    with open(s.users, "a") as f:
        f.write(scram_line("doe", "another"))
    s.mupdate.values["virtdomains"] = "userid"
    s.start()
    s.add_frontend({**keys, **WITH_SCRAM})
    s.key, s.tls, s.slapd = signer, tls, slapd
    s.create_user(JOHN)
    with contextlib.closing(s.at("doe")) as c:
        ok(c.cmd("APPEND INBOX {7+}\r\nA: b\r\n\n"))
        ok(c.cmd("CREATE Box"))
    with client(s, "frontend-sieve") as c:
        assert c.login("doe") == "ok"
        c.raw.send('PUTSCRIPT "johns" "keep;"\r\n')
        assert c.line().startswith("OK")
    s.companions.append(types.SimpleNamespace(close=slapd.stop))
    return s


def is_john(c):
    if c.protocol == "imap":
        return "MESSAGES 1" in ok(c.raw.cmd("STATUS INBOX (MESSAGES)"))[0]
    c.raw.send("STAT\r\n" if c.protocol == "pop3" else "LISTSCRIPTS\r\n")
    is_his = c.line().startswith(("+OK 1 ", '"johns"'))
    if c.protocol == "pop3":
        c.raw.send("QUIT\r\n")
        c.line()
    return is_his


@pytest.mark.parametrize("where", PORTS)
def test_every_mechanism_reaches_the_same_mail(site, where):
    password = PASSWORD.encode()
    for name, log_in in {
        "password": lambda c: c.bare("DOE"),
        "LOGIN": lambda c: c.auth("LOGIN", b"jd@example.org", password, initial=False)[0],
        "SCRAM": lambda c: c.scram("doe")[0],
        "certificate": lambda c: c.auth("EXTERNAL", b"")[0],
        "token": lambda c: c.auth("XOAUTH2", bearer(site, "doe", "jd@example.org"))[0],
        "own alias": lambda c: c.auth("PLAIN", b"jd@example.org\0doe\0" + password)[0],
        "administrator": lambda c: c.auth("PLAIN", b"doe\0admin\0" + password)[0],
    }.items():
        with client(site, where, context=site.tls) as c:
            assert log_in(c) == "ok" and is_john(c), name


def test_no_name_gets_a_second_inbox(site):
    with client(site) as c:
        assert c.auth("PLAIN", f"doe\0webmail\0{PASSWORD}".encode())[0] == "ok" and is_john(c)
    with client(site, context=site.tls) as c:
        assert c.auth("XOAUTH2", bearer(site, "stranger", "stranger"))[0] == "no"
        assert c.auth("XOAUTH2", bearer(site, "claimer", "claimer"))[0] == "no", "two entries have this canonical name"
    for name in "stranger", "do*", "x)(uid=doe", "do\\65":
        assert login(site, "webmail", authzid=name) == "no", name
    for name in "shared", "two", "climber":
        assert login(site, name) == "no", name
    assert login(site, "doe", "another") == "no", "only the password of the canonical account opens it"
    assert login(site, "mary", authzid="doe") == "no"
    with contextlib.closing(site.raw().login("admin")) as c:
        mailboxes = {x.split()[-1].strip('"') for x in ok(c.cmd('LIST "" user/*')) if "\\Noselect" not in x}
        assert mailboxes == {"user/john.doe", "user/john.doe/Box"}
    assert login(site, "local") == login(site, "admin", authzid="gone") == "ok"


@at_open_backends
def test_an_alias_cannot_take_a_canonical_name(site):
    """With a default domain, the short name is looked up first, and finds only Mary's entry."""
    assert login(site, MARY) == "no"


@at_open_backends
def test_no_token_leads_to_a_servers_account(site):
    with client(site, "backend-imap", context=site.tls) as c:
        for name in "backendb", "server":
            assert c.auth("XOAUTH2", bearer(site, name, name))[0] == "no", name


def test_rights_use_canonical_names(site):
    with contextlib.closing(site.raw(site.frontends[0].imap).login("admin")) as c:
        for command in "CREATE team@example.org backenda", "SETACL team@example.org group:staff lrw", "SETACL team@example.org -doe w":
            ok(c.cmd(command))
        assert "-john.doe w" in ok(c.cmd("GETACL team@example.org"))[0]
        with contextlib.closing(site.raw(site.frontends[0].imap).login("doe")) as john:
            wait_for(lambda: set("rw") & set(ok(john.cmd('MYRIGHTS "Shared Folders/team"'))[0].split()[-1]) == {"r"}, "the group's rights")
        assert no(c.cmd("SETACL team@example.org shared l")[1])
        ok(c.cmd("DELETEACL team@example.org -jd@example.org"))
        assert "john.doe" not in ok(c.cmd("GETACL team@example.org"))[0]


@at_open_backends
def test_while_ldap_is_down(site):
    assert login(site, "doe") == "ok"
    site.slapd.stop()
    try:
        for where in PORTS:
            assert login(site, "later", where=where) == "busy", where
        assert login(site, "doe") == login(site, "admin") == login(site, "frontend", authzid=MARY, where="backend-imap") == "ok"
        assert login(site, "backendb", where="backend-imap") == "ok", "moves and filing on another server need this"
        with contextlib.closing(site.raw().login("admin")) as c:
            assert c.cmd(f"SETACL user/{JOHN} later l")[1].startswith("NO [UNAVAILABLE]")
        wait_for(lambda: ("lookup_failed", "frontend1/login") in problems(site.frontends[0]), "the status shows it")
    finally:
        site.slapd.start()
    wait_for(lambda: login(site, "later") == "ok", "logins work again")


def test_a_mistyped_base_is_critical(site):
    frontend = site.frontends[0]
    assert frontend.stop() == 0
    frontend.values["ldap_base"] = "ou=typo,dc=example"
    frontend.start()
    wait_for(lambda: http(f"127.0.0.1:{frontend.admin}", "/readyz")[0] == 200, "the frontend serves")
    assert login(site, "doe") == "busy"
    assert wait_for(lambda: status(frontend)["login_process"].get("failed_lookups"), "the status shows it")["refuses_logins"]
