"""PostfixAdmin's tables in PostgreSQL and MariaDB, with the queries of docs/ldap-and-sql.md."""
import hashlib
import json
import re
import socket

import pytest

from account_sources import SourceSite, manual_keys, ssha
from addresses import AuthClient, exchange, netstring
from certificates import certificate
from databases import MariaDB, PostgreSQL, quoted
from roost import PASSWORD, free_port, reload, wait_for
from tools import roost, run_on

REFUSED, UNAVAILABLE = "NO [AUTHENTICATIONFAILED]", "NO [UNAVAILABLE]"
# openssl passwd -1 and -6, of "secret"
MD5_CRYPT = "$1$abcdefgh$cHJi5PXp/ki/ktXzqlk6I1"
SHA_CRYPT = "$6$abcdefgh$ltjgWl6579NluT/Vi1nwEvcil.G5Nbc4NiXZaNGStk8PSwGfQv72N2CKPPrVACtLtip/cZ/1GM/O6IND4WQhG."


def add(site, address, goto=None, **columns):
    """As PostfixAdmin does it."""
    site.db.insert("mailbox", **{"username": address, "password": ssha(PASSWORD), **columns})
    site.db.insert("alias", address=address, goto=goto or address)


def update(site, address, assignment):
    site.db.run(f"UPDATE mailbox SET {assignment} WHERE username = {quoted(address)}")


def config_with(site, keys):
    config = site.m.new_frontend("other", {k: v for k, v in {**site.front.values, **keys}.items() if v is not None})
    config.write()
    return config


def failing_lookup(site, keys):
    return run_on(config_with(site, keys), "user", "lookup", "x@b.example", status=1)


@pytest.fixture(scope="module", params=[PostgreSQL, MariaDB], ids=lambda kind: kind.kind)
def site(request):
    if not request.param.is_installed:
        pytest.skip(f"{request.param.kind} is not installed")
    db = request.param()
    try:
        db.run("INSERT INTO domain (domain) VALUES ('example.org'), ('b.example'), ('c.example'), ('alias.example')")
        socketmap, auth = free_port(), free_port()
        keys = {**manual_keys("postgresql"), **manual_keys(db.kind), "account_sql_ca_file": db.cert}
        s = SourceSite({**keys, "account_sql_host": "127.0.0.1", "account_sql_port": db.port, "account_sql_database": "mail",
                        "account_sql_timeout": 60, "account_sql_password": PASSWORD, "account_sql_password_scheme": "PLAIN-MD5"},
                       socketmap_listen=f"127.0.0.1:{socketmap}", dovecot_auth_listen=f"127.0.0.1:{auth}")
        s.db, s.socketmap, s.auth = db, socketmap, auth
        yield s
    finally:
        db.remove()
    s.m.stop()


def test_the_first_login_or_message_creates_the_account(site):
    add(site, "ann@b.example", name="Ann Ångström", quota=1024000)
    add(site, "bea@example.org")
    assert "\\Junk" in site.imap("Ann@B.example", 'LIST "" *') and site.quota("ann@b.example") == 1000
    assert site.account("ann@b.example")["display_name"] == "Ann Ångström"
    assert site.deliver("bea@example.org") == 250 and site.messages("bea") == site.messages("bea@example.org") == 1
    update(site, "ann@b.example", "quota = 5368709120")
    wait_for(lambda: site.quota("ann@b.example") == 5 << 20, "the mailbox has the new quota")


def test_hashes(site):
    add(site, "hash@b.example")
    for value in (MD5_CRYPT, SHA_CRYPT, "{SHA512-CRYPT}" + SHA_CRYPT, hashlib.md5(b"secret").hexdigest()):
        update(site, "hash@b.example", f"password = '{value}'")
        assert [site.login("hash@b.example", p) for p in ("secret", "secreT", "", value)] == ["OK", REFUSED, REFUSED, REFUSED]
    for value in ("NULL", "''", "'!'", "'*'"):
        update(site, "hash@b.example", f"password = {value}")
        assert {site.login("hash@b.example", p) for p in ("secret", "", "!", "*")} == {REFUSED}
    update(site, "hash@b.example", "password = '{NO-SUCH}abc'")
    assert site.login("hash@b.example", "abc") == UNAVAILABLE
    wait_for(lambda: "hash@b.example: the column password" in site.problem(), "the status has it")
    update(site, "hash@b.example", f"password = '{MD5_CRYPT}'")
    assert site.login("hash@b.example", "secret") == "OK"


def test_names_are_parameters(site):
    add(site, "o'neil@b.example")
    assert site.deliver("o'neil@b.example") == 250 and site.messages("o'neil@b.example") == 1
    for local in ("%", "o_neil", "x' OR '1'='1", "o'neil@b.example'-- ", "x\\", "$1", "?", "名前"):
        assert site.login(local) == site.login(local + "@b.example") == REFUSED
        assert site.rcpt('"' + local.replace("\\", "\\\\") + '"@b.example') // 100 == 5
    wait_for(lambda: site.problem() == "", "no query has failed")


def test_aliases(site):
    many = [f"a.rather.long.name.of.nobody{i}@b.example" for i in range(20)]
    add(site, "one@b.example")
    add(site, "two@b.example", goto="two@b.example,one@b.example")
    add(site, "away@b.example", goto="one@b.example")
    add(site, "own@c.example")
    for address, goto in {"list@b.example": ",".join([*many, "two@b.example"]), "@c.example": "one@b.example",
                          "ping@b.example": "pong@b.example", "pong@b.example": "ping@b.example,one@b.example"}.items():
        site.db.insert("alias", address=address, goto=goto)
    site.db.insert("alias_domain", alias_domain="alias.example", target_domain="b.example")
    for address in ("list@b.example", "away@b.example", "any@c.example", "own@c.example", "ping@b.example", "one@alias.example"):
        assert site.deliver(address) == 250, address
    assert site.rcpt("any@b.example") == 550
    assert [site.messages(u) for u in ("one@b.example", "two@b.example", "away@b.example", "own@c.example")] == [5, 1, 0, 1]
    assert [t["name"] for t in json.loads(site.lookup("list@b.example", "--json"))["targets"]] == [*many, "two@b.example"]


def test_a_name_with_a_delimiter_needs_no_account_to_keep_its_mail(site):
    for name in "una", "una-lena":
        add(site, f"{name}@b.example")
    site.db.insert("alias", address="una-team@b.example", goto="una-lena-x@b.example")
    reload(site.front, recipient_delimiter="+-")
    try:
        for name in "una-lena-shop", "una-team-x", "una-shop":
            wait_for(lambda: site.deliver(f"{name}@b.example") == 250, name)
    finally:
        reload(site.front, recipient_delimiter=None)
    assert [site.messages(f"{name}@b.example") for name in ("una", "una-lena")] == [1, 2]


def test_the_mta_gets_answers_from_the_source(site):
    def ask(table, key):
        with socket.create_connection(("127.0.0.1", site.socketmap), timeout=60) as s:
            return exchange(s, netstring(f"{table} {key}"))[0].strip()

    add(site, "mia@b.example")
    site.db.insert("alias", address="sales@b.example", goto="mia@b.example")
    site.db.insert("alias", address="out@b.example", goto="far@outside.example")
    add(site, "vic@b.example", goto="vic@b.example,vic#b.example@autoreply.example")
    assert "vic#b.example@autoreply.example" in ask("aliases", "vic@b.example")
    assert (ask("domains", "b.example"), ask("domains", "outside.example")) == ("OK b.example", "NOTFOUND")
    assert (ask("recipients", "mia@b.example"), ask("recipients", "mio@b.example")) == ("OK mia@b.example", "NOTFOUND")
    assert "mia@b.example" in ask("senders", "sales@b.example") and ask("aliases", "out@b.example") == "OK far@outside.example"
    assert site.account("mia@b.example") is None
    with AuthClient(site.auth) as c:
        assert c.plain("Mia@b.example") == ["OK", "1", "user=mia@b.example"] and c.plain("mia@b.example", "wrong")[0] == "FAIL"


def test_a_row_that_is_created_again_inherits_nothing(site):
    add(site, "again@b.example")
    assert site.deliver("again@b.example") == 250
    update(site, "again@b.example", "active = false")
    assert site.login("again@b.example") == REFUSED and site.rcpt("again@b.example") == 550
    update(site, "again@b.example", "active = true, created = '2024-05-06 07:08:09'")
    assert site.login("again@b.example") == REFUSED and site.rcpt("again@b.example") // 100 == 4
    wait_for(lambda: "roost user rebind again@b.example" in site.problem(), "the status names the command")
    site.user("rebind", "again@b.example")
    assert site.messages("again@b.example") == 1


def test_another_schema(site):
    """The key stays when the name changes."""
    flag = "boolean" if site.db.kind == "postgresql" else "BIT(1)"
    site.db.run(f"CREATE TABLE people (number int, login varchar(50), locked {flag}); INSERT INTO people VALUES (7, 'miller', false);"
                + "GRANT SELECT ON people TO roost;" * (site.db.kind == "postgresql"))
    front = site.m.add_frontend({**site.keys, "account_sql_user_query":
                                 f"SELECT login AS name, number AS id, '{ssha(PASSWORD)}' AS password, locked AS disabled FROM people WHERE login = %U"})
    wait_for(lambda: site.login("miller", front=front) == "OK", "the second frontend has the user")
    site.db.run("UPDATE people SET login = 'baker'")
    assert (site.login("baker", front=front), site.login("miller", front=front)) == ("OK", REFUSED)
    assert site.account("baker") is None and site.account("miller")["source_key"] == "7"
    site.db.run("UPDATE people SET locked = true")
    assert site.login("baker", front=front) == REFUSED and front.stop() == 0


@pytest.mark.parametrize("query, message", [
    ("SELECT username AS name FROM mailbox WHERE username <> %u", "the columns name and id are required"),
    ("SELECT %u AS name, 1 AS id, 1 AS disable", "the column disable is not one of"),
    ("SELECT domain AS name, domain AS id FROM domain WHERE domain <> %u", "more than one row"),
    ("SELECT name FROM no_such_table WHERE name = %u", "no_such_table")])
def test_lookup_explains_a_wrong_query(site, query, message):
    site.db.insert("mailbox", username=hashlib.md5(query.encode()).hexdigest())
    assert message in failing_lookup(site, {"account_sql_user_query": query})


def test_config_check(site):
    for keys, message in (({"account_sql_user_query": None}, "account_sql_user_query: is missing"),
                          ({"account_sql_host": "127.0.0.1:5432"}, "set the port in account_sql_port"),
                          ({"account_sql_host": "[::1]:5432"}, "set the port in account_sql_port"),
                          ({"account_sql_alias_query": "SELECT goto FROM alias WHERE address = '%u'"}, "without quotes"),
                          ({"account_sql_domain_query": "SELECT 1 FROM domain WHERE domain = %s"}, "unknown placeholder %s")):
        assert message in roost("config", "check", config_with(site, keys).config, status=1)


def test_tls(site, tmp_path):
    cipher = {"postgresql": "SELECT %u AS name, cipher AS id FROM pg_stat_ssl WHERE pid = pg_backend_pid()",
              "mariadb": "SELECT %u AS name, variable_value AS id FROM information_schema.session_status WHERE variable_name = 'SSL_CIPHER'"}
    assert "key:          TLS_" in run_on(config_with(site, {"account_sql_user_query": cipher[site.db.kind]}), "user", "lookup", "x@b.example")
    assert "certificate" in failing_lookup(site, {"account_sql_ca_file": certificate(tmp_path)[0]})
    if site.db.kind == "mariadb":  # libpq recognizes the address in this spelling
        assert "SSL" in failing_lookup(site, {"account_sql_host": "127.1"})
    assert "has no user" in failing_lookup(site, {"account_sql_ca_file": None})


def test_a_server_that_hangs(site):
    sleep = "pg_sleep(30)::text" if site.db.kind == "postgresql" else "SLEEP(30)"
    slow = {"account_sql_timeout": 1, "account_sql_user_query": f"SELECT %u AS name, {sleep} AS id"}
    assert re.search("account_sql_timeout|timeout expired|timed out|Lost connection", failing_lookup(site, slow))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        assert re.search("timeout|Lost connection", failing_lookup(site, {"account_sql_timeout": 1, "account_sql_port": silent.getsockname()[1]}))


def test_an_outage(site):
    add(site, "olga@b.example")
    assert site.deliver("olga@b.example") == 250
    site.db.stop()
    try:
        assert site.login("olga@b.example") == UNAVAILABLE
        assert site.rcpt("olga@b.example") // 100 == site.rcpt("stranger@b.example") // 100 == 4
        assert site.login("local") == "OK" and site.deliver("local@example.org") == 250
        wait_for(lambda: "SQL" in site.problem(), "the status has the outage")
    finally:
        site.db.start()
    wait_for(lambda: site.problem() == "", "the status clears without any traffic")
    # The other threads still have their connections from before.
    assert [site.messages("olga@b.example") for _ in range(5)] == [1] * 5
