"""`roost import-site --sql` with the tables of PostfixAdmin, and with those of Mailu and the reference's queries."""
import contextlib
import re
import shlex
import sqlite3
import types

import pytest

from addresses import AliasSite
from databases import MariaDB, PostgreSQL
from mta import Program
from project import read
from registry import wait_for_copies
from roost import PASSWORD

POSTFIXADMIN = """
CREATE TABLE vacation (email varchar(255), subject varchar(255), body text, activefrom timestamp NULL, activeuntil timestamp NULL, active boolean);
INSERT INTO domain VALUES ('ALL', false, true), ('b.example', false, true), ('c.example', false, true), ('off.example', false, false), ('mx.example', true, true);
INSERT INTO alias_domain VALUES ('c.example', 'b.example', true);
INSERT INTO mailbox (username) VALUES ('ann@b.example'), ('bob@b.example'), ('new@b.example');
INSERT INTO alias VALUES ('ann@b.example', 'ann@b.example,ann@far.example,ann#b.example@autoreply.b.example', true), ('bob@b.example', 'bob@b.example', true),
    ('new@b.example', 'new@far.example', true), ('info@b.example', 'team@b.example', true), ('team@b.example', 'ann@b.example,bob@b.example', true),
    ('old@b.example', 'ann@b.example', false), ('x@off.example', 'ann@b.example', true);
INSERT INTO vacation VALUES ('ann@b.example', 'Away', 'Back in May.', '2000-01-01', '2038-01-18', true),
    ('bob@b.example', 'Over', 'It is over.', '2000-01-01', '2001-01-01', true);
"""
MAILU = """
DROP TABLE domain, alias;
CREATE TABLE domain (name varchar(80));
CREATE TABLE alternative (name varchar(80), domain_name varchar(80));
CREATE TABLE alias (email varchar(255), localpart varchar(80), domain_name varchar(80), wildcard boolean, destination varchar(1023));
CREATE TABLE "user" (email varchar(255), forward_enabled boolean, forward_destination varchar(255), forward_keep boolean, reply_enabled boolean,
    reply_subject varchar(255), reply_body text, reply_startdate date, reply_enddate date);
INSERT INTO domain VALUES ('m.example');
INSERT INTO alternative VALUES ('n.example', 'm.example');
INSERT INTO alias VALUES ('%@m.example', '%', 'm.example', true, 'cy@m.example'), ('a_@m.example', 'a_', 'm.example', true, 'cy@m.example');
INSERT INTO "user" VALUES ('cy@m.example', true, 'a@far.example,b@far.example', true, true, 'Away', 'Back soon.', '1900-01-01', '2999-12-31');
"""


@pytest.fixture(params=[PostgreSQL, MariaDB], ids=lambda kind: kind.kind, name="site")
def site_with_database(request, tmp_path):
    if not request.param.is_installed:
        pytest.skip(f"{request.param.kind} is not installed")
    db, naming = request.param(), {"virtdomains": "userid", "defaultdomain": "example.org"}
    try:
        m = AliasSite(users=[], sieve=True, limits={**naming, "sendmail": Program(tmp_path / "mta").path}).open({}, **naming)
        config = tmp_path / "sql.conf"
        config.write_text(f"account_source: {db.kind}\naccount_sql_host: 127.0.0.1\naccount_sql_port: {db.port}\naccount_sql_database: mail\n"
                          f"account_sql_user: roost\naccount_sql_password: {PASSWORD}\naccount_sql_timeout: 60\n")
        yield types.SimpleNamespace(m=m, db=db, config=config)
    finally:
        db.remove()
    m.stop()


def create_tables(db, sql):
    db.run(sql + "GRANT SELECT ON ALL TABLES IN SCHEMA public TO roost;" if db.kind == "postgresql" else sql.replace('"', ""))


def run(site, *words, status=0):
    return {f"{item['outcome']} {item['subject']}" for item in site.m.json("import-site", "--sql", site.config, *words, status=status)["items"]}


def mailu_options(db):
    command = re.search(r"^    roost import-site --sql mailu.conf((?:.+\n)+)", read("docs/reference/import.md"), re.M)[1]
    words = shlex.split(command.replace("\\\n", ""))
    return words if db.kind == "postgresql" else [word.replace('"', "").replace("EXTRACT(EPOCH FROM ", "UNIX_TIMESTAMP(") for word in words]


def test_postfixadmin_and_mailu(site):
    m, db = site.m, site.db
    create_tables(db, POSTFIXADMIN)
    for domain in "b.example", "m.example":
        m.roost("domain", "create", domain)
    for name in ("ann@b.example", "bob@b.example", "cy@m.example"):
        m.create_account(name)
    assert run(site, status=1) == {"added domain c.example", "added alias @c.example", "added alias info@b.example", "added alias team@b.example",
                                   "added forwarding of ann@b.example", "added out-of-office reply of ann@b.example", "failed new@b.example"}
    wait_for_copies(m)
    message, _ = m.send("info@c.example")
    assert m.copies(message, "user/ann@b.example") == m.copies(message, "user/bob@b.example") == 1
    reply = m.json("user", "vacation", "ann@b.example")
    assert (reply["active"], reply["subject"], reply["text"]) == (True, "Away", "Back in May.")

    db.run("UPDATE vacation SET active = false; UPDATE alias SET active = false WHERE address IN ('info@b.example', 'new@b.example')")
    assert run(site) == {"removed alias info@b.example", "removed out-of-office reply of ann@b.example"}
    assert run(site) == set()
    for query, problem in (("SELECT address, goto FROM alias WHERE false", "no rows"), ("SELECT 1", "columns"), ("SELECT * FROM missing", "missing")):
        assert problem in m.roost("import-site", "--sql", site.config, "--alias-query", query, status=1).stderr

    # A lookup of the frontends may return only 1,000 rows.
    db.run("INSERT INTO mailbox (username) VALUES " + ", ".join(f"('u{n}@b.example')" for n in range(1001)))
    assert run(site) == set()

    create_tables(db, MAILU)
    assert {line for line in run(site, *mailu_options(db), status=1) if not line.startswith("removed")} == {
        "added domain n.example", "added alias @n.example", "added alias @m.example", "failed /a_@m.example", "added forwarding of cy@m.example",
        "added out-of-office reply of cy@m.example"}
    assert m.json("user", "forward", "cy@m.example")["keep_copy"]


def test_the_query_for_mailu_in_sqlite():
    query = re.search(r'^    sqlite3 .*? "([^"]+)"', read("docs/reference/import.md"), re.M)[1]
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        db.executescript(MAILU.split(";", 1)[1])
        assert dict(db.execute(query)) == {"m.example": "anything", "n.example": "anything", "@n.example": "@m.example", "@m.example": "cy@m.example",
                                           "/a_@m.example": "cy@m.example", "cy@m.example": "cy@m.example,a@far.example,b@far.example"}
