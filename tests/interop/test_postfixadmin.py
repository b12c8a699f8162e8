"""The tables of a real PostfixAdmin, as the source of `roost import-site --sql`, and of logins with the queries of docs/ldap-and-sql.md."""
import pytest

from account_sources import SourceSite, manual_keys
from addresses import AliasSite
from databases import MariaDB, PostgreSQL
from mta import Program
from postfixadmin import PostfixAdmin
from registry import wait_for_copies
from roost import PASSWORD


@pytest.fixture(scope="module", params=[PostgreSQL, MariaDB], ids=lambda kind: kind.kind)
def keys(request):
    """Those for the connection."""
    if not request.param.is_installed:
        pytest.skip(f"{request.param.kind} is not installed")
    db = MariaDB(innodb=True) if request.param is MariaDB else PostgreSQL()
    try:
        admin = PostfixAdmin(db)
        for domain, *options in ("b.example",), ("c.example",), ("off.example", "--active", "0"), ("mx.example", "--backupmx", "1"):
            admin.cli("domain", "add", domain, "--default_aliases", "0", *options)
        admin.cli("aliasdomain", "add", "c.example", "--target_domain", "b.example")
        admin.add_mailbox("ann@b.example", "--name", "Ann Ångström", "--quota", "5")
        admin.add_mailbox("bob@b.example", "--quota", "5")
        admin.add_mailbox("cy@b.example", "--quota", "5")
        admin.add_mailbox("left@b.example", "--quota", "5", "--active", "0")
        admin.cli("alias", "add", "team@b.example", "--goto", "ann@b.example,bob@b.example")
        admin.cli("alias", "add", "info@b.example", "--goto", "cy@b.example")
        admin.cli("alias", "add", "old@b.example", "--goto", "ann@b.example", "--active", "0")
        admin.cli("alias", "update", "bob@b.example", "--goto", "bob@far.example", "--goto_mailbox", "1")
        admin.set_away("ann@b.example", "Grüße", "Zurück im Mai.", "2000-01-01", "2037-12-31")
        yield {"account_source": db.kind, "account_sql_host": "127.0.0.1", "account_sql_port": db.port, "account_sql_database": "mail",
               "account_sql_user": "roost", "account_sql_password": PASSWORD, "account_sql_ca_file": db.cert, "account_sql_timeout": 60}
    finally:
        db.remove()


def test_its_domains_aliases_and_replies_are_imported(keys, tmp_path):
    naming = {"virtdomains": "userid", "defaultdomain": "example.org"}
    m = AliasSite(users=[], sieve=True, limits={**naming, "sendmail": Program(tmp_path / "mta").path}).open({}, **naming)
    (tmp_path / "sql.conf").write_text("".join(f"{key}: {value}\n" for key, value in keys.items()))
    m.roost("domain", "create", "b.example")
    for name in "ann@b.example", "bob@b.example", "cy@b.example":
        m.create_account(name)
    items = m.json("import-site", "--sql", tmp_path / "sql.conf")["items"]
    assert {item["subject"] for item in items if item["outcome"] == "added"} == {
        "domain c.example", "alias @c.example", "alias info@b.example", "alias team@b.example", "forwarding of bob@b.example",
        "out-of-office reply of ann@b.example"}
    wait_for_copies(m)
    message, _ = m.send("team@c.example")
    assert m.copies(message, "user/ann@b.example") == m.copies(message, "user/bob@b.example") == 1
    reply = m.json("user", "vacation", "ann@b.example")
    assert (reply["active"], reply["subject"], reply["text"]) == (True, "Grüße", "Zurück im Mai.")
    m.stop()


def test_its_users_log_in_and_get_mail(keys):
    site = SourceSite({**manual_keys("postgresql"), **manual_keys(keys["account_source"]), **keys})
    assert site.login("ann@b.example") == "OK"
    assert site.login("ann@b.example", "wrong") == site.login("left@b.example") == "NO [AUTHENTICATIONFAILED]"
    assert site.account("ann@b.example")["display_name"] == "Ann Ångström" and site.quota("ann@b.example") == 5000
    assert [site.rcpt(address) for address in ("info@b.example", "info@c.example", "old@b.example", "left@b.example")] == [250, 250, 550, 550]
    site.m.stop()
