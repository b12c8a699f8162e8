"""Checks, for each kind of account_source, which differences between two frontends make them defer mail for unknown addresses.
No LDAP server or database runs, because frontends compare only their settings. test_differing_settings.py checks the replies to mail."""
import pytest

from probed_mta import look_up
from roost import Murder, free_port, reload, status, wait_for

NAMES = {"virtdomains": "userid", "defaultdomain": "example.org"}
SQL = {"account_sql_database": "mail", "account_sql_user": "roost", "account_sql_user_query": "SELECT name, id FROM users WHERE name = %u"}

# Each value differs from that of source_keys(), and needs only a reload.
LDAP_CHANGES = {"ldap_name_attribute": "cn", "ldap_address_filter": "(mailAlias=%u)", "ldap_address_attribute": "mailAlias",
                "ldap_forward_attribute": "mailForward"}
SQL_CHANGES = {"account_sql_user_query": "SELECT name, id FROM staff WHERE name = %u",
               "account_sql_alias_query": "SELECT target FROM aliases WHERE address = %u",
               "account_sql_domain_query": "SELECT 1 FROM domains WHERE name = %d"}
COMMON_CHANGES = {"autocreate_post": "yes", "autocreate_users": "fred", "postuser": "shared", "lmtp_downcase_rcpt": "no"}
CHANGES = {"ldap": LDAP_CHANGES, "postgresql": SQL_CHANGES, "mariadb": SQL_CHANGES}


def source_keys(source):
    """Nothing listens at the server's port."""
    if source == "ldap":
        return {"account_source": source, "ldap_uri": f"ldap://127.0.0.1:{free_port()}", "ldap_base": "dc=example"}
    return {"account_source": source, "account_sql_host": "127.0.0.1", "account_sql_port": free_port(), **SQL}


def add_mx(m, keys):
    return m.add_frontend({**NAMES, "loops": 1, "socketmap_listen": f"127.0.0.1:{free_port()}", **keys})


def wait_for_deferrals(m, key):
    """Waits until all frontends defer mail because of KEY. With None, it waits until none defers."""
    def causes():
        return {status(front).get("settings", {"defers": {"key": "no report yet"}}).get("defers", {}).get("key") for front in m.frontends}
    wait_for(lambda: causes() == {key}, f"the cause of the deferrals is {key}")


@pytest.fixture(name="m")
def cluster():
    with Murder(backends={"backenda": ["backenda1"]}, limits=NAMES, loops=1) as m:
        m.expect_event("source.server.down")
        yield m


@pytest.mark.parametrize("source", CHANGES)
def test_each_rule_of_the_source_counts_and_those_of_other_sources_do_not(m, source):
    keys = source_keys(source)
    add_mx(m, keys)
    other = add_mx(m, {**keys, **(SQL_CHANGES if source == "ldap" else LDAP_CHANGES)})
    for key, value in {**CHANGES[source], **COMMON_CHANGES}.items():
        reload(other, **{key: value})
        wait_for_deferrals(m, key)
        reload(other, **{key: keys.get(key)})
        wait_for_deferrals(m, None)


@pytest.mark.parametrize("source", ["postgresql", "mariadb"])
def test_a_domain_is_deferred_while_only_another_frontend_asks_the_database(m, source):
    first = add_mx(m, {})

    def answer():
        return look_up(first.values["socketmap_listen"], "domains", "example.net").split()[0]
    wait_for(lambda: answer() == "NOTFOUND", "the domain is unknown")
    add_mx(m, {**source_keys(source), "account_sql_domain_query": SQL_CHANGES["account_sql_domain_query"]})
    wait_for(lambda: answer() == "TEMP", "the domain is deferred")
