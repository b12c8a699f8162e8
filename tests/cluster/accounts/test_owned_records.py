"""Purges, deletions of domains and forgetting leave only the records that registry_rules.c keeps."""
import contextlib
import time

import pytest

import registry
from api import Api
from api_cluster import ApiCluster
from registry_table import kind_of, kinds_with
from roost import PASSWORD, wait_for

OF_USERS = kinds_with("OWNER_USER", "OWNER_USER_OR_DOMAIN")
OF_DOMAINS = kinds_with("OWNER_DOMAIN", "OWNER_USER_OR_DOMAIN")


@pytest.fixture
def m():
    cluster = ApiCluster(backends={"backenda": ["backenda1"]})
    yield cluster
    cluster.stop()


def days_ago(days):
    return int((time.time() - days * 86400) * 1e6)


def put(m, records):
    with contextlib.closing(registry.connect(m)) as r:
        for key, value in records.items():
            r.put(key, value)


def get(m, key):
    with contextlib.closing(registry.connect(m)) as r:
        return r.get(key)


def keys_with(m, marks, tombstones=False):
    """The records whose key or value contains one of MARKS. The audit log keeps names (test_purge_details.py)."""
    with contextlib.closing(registry.connect(m)) as r:
        return {key for key, _, value in r.rows("") if (value or tombstones) and any(mark in key + value for mark in marks) and not key.startswith("audit/")}


def kinds(m, marks, tombstones=False):
    return set(map(kind_of, keys_with(m, marks, tombstones)))


def begin_forgetting(m):
    for daemon in m.mupdate, *m.members.values():
        daemon.stop()
        daemon.values.update(registry.FORGETFUL)
        daemon.start()


def large_entry(owner, part):
    return {f"private/{owner}": {"extra_count": 1}, f"private/{owner}//private/comment": {"id": part, "parts": 1}, f"part/{part}/0": {"data": "eA=="}}


def furnish_domain(m, domain):
    """Returns the texts by which its records are recognized."""
    m.tool("domain", "create", domain, "--max-users", "10")
    m.tool("group", "create", f"staff@{domain}")
    m.tool("rule", "block", "far.example", "--domain", domain)
    put(m, {f"devices/{domain}": {}, f"dkim/{domain}": {}, f"usage/{domain}/elsewhere": {"bytes": 1}, f"sent/@{domain}": {}, f"token/{domain}": {"domain": domain},
            **large_entry(f"admin:boss@{domain}", domain)})
    return domain, get(m, f"group/staff@{domain}")["id"]


def furnish_user(m, name):
    """Returns the texts by which the user's records are recognized."""
    m.add_user(f"former-{name}")
    m.tool("user", "rename", f"former-{name}", name)
    m.tool("user", "forward", name, "someone@elsewhere.example")
    m.tool("alias", "add", f"alias-{name}", name)
    m.tool("group", "add", "staff@" + name.split("@")[1], name)
    own = get(m, f"name/{name}")["account"]
    put(m, {f"account/{own}": {**get(m, f"account/{own}"), "source": "ldap", "source_key": name}, f"external/ldap/{name}": {"account": own},
            f"token/{own}": {"account": own}, f"imported/{name}": {"keys": []},
            f"logout/{name}": {"before": days_ago(32)}, f"logout/former-{name}": {"ended": [days_ago(32)]}, **large_entry(own, own),
            **{f"{kind}/{own}": {} for kind in "factor-use known missing recheck sent shares".split()}})
    return name, own


def test_only_the_kinds_that_the_table_keeps_outlast_their_owner(m):
    staying, leaving = furnish_domain(m, "staying.example"), furnish_domain(m, "leaving.example")
    purged, deleted, bystander = (furnish_user(m, f"{name}@staying.example") for name in ("purged", "deleted", "bystander"))
    leaving += furnish_user(m, "tenant@leaving.example")
    created = kinds(m, purged, tombstones=True)
    assert kinds(m, leaving) >= OF_DOMAINS
    others = keys_with(m, staying + bystander) - keys_with(m, purged + deleted)

    m.tool("user", "delete", deleted[0])
    m.tool("user", "delete", purged[0], "--purge", "--wait")
    assert created | kinds(m, ["job/", f"purge/{purged[1]}"], tombstones=True) == OF_USERS
    after_purge = OF_USERS & kinds_with("PURGE_KEEPS", "PURGE_STRIPS")
    assert kinds(m, purged) == after_purge

    m.tool("domain", "delete", leaving[0], "--purge", "--yes")
    wait_for(lambda: not keys_with(m, ["purge/"]), "the purge has ended")
    assert kinds(m, leaving) == after_purge - OF_DOMAINS

    begin_forgetting(m)
    wait_for(lambda: not kinds(m, purged + deleted + leaving, tombstones=True) & kinds_with("TOMBSTONE_FORGOTTEN"), "the owners are forgotten", 120)
    for owner in purged, deleted, leaving:
        assert kinds(m, owner) == OF_USERS & kinds_with("EXPIRY_KEEPS")
    others.discard(f"missing/{bystander[1]}")  # the restarted server has reported the INBOX
    assert others - keys_with(m, staying + bystander) == {f"logout/former-{bystander[0]}"}


def test_a_purge_keeps_the_end_of_all_sessions_only_if_it_may_reach_older_cookies(m):
    web = Api(f"127.0.0.1:{m.frontends[0].http}")
    early = web.log_in("newcomer", PASSWORD)
    m.tool("user", "create", "newcomer")
    m.add_user("veteran")
    key = "account/" + get(m, "name/veteran")["account"]
    put(m, {key: {**get(m, key), "created": days_ago(32)}})
    for name in "newcomer", "veteran":
        m.tool("user", "disable", name)
        assert get(m, f"logout/{name}")
        m.tool("user", "delete", name, "--purge", "--wait")
    assert keys_with(m, ["logout/"]) == {"logout/newcomer"}
    early.refused(401, "GET", "/login")


def test_forgetting_logouts_revives_no_cookie_and_ends_no_session(m):
    """The line of "newcomer" in users_file works before the name has an account, and again afterwards."""
    web = Api(f"127.0.0.1:{m.frontends[0].http}")

    def ended_session(name):
        session = web.log_in(name, PASSWORD)
        session.request("DELETE", "/login")
        return session

    ended = [ended_session("newcomer")]
    assert get(m, "name/newcomer") is None
    departed = []
    m.tool("user", "create", "newcomer")
    m.add_user("reused")
    for name in "newcomer", "reused":
        departed.append(get(m, f"name/{name}")["account"])
        ended.append(ended_session(name))
        m.tool("user", "delete", name, "--purge", "--wait")
    assert keys_with(m, ["logout/"]) == {"logout/newcomer"}
    for name in "reused", "veteran":
        m.add_user(name)
    recent = {"logout/by-time": {"before": days_ago(29)}, "logout/by-generation": {"generation": days_ago(29)},
              "logout/by-session": {"ended": [days_ago(29), days_ago(40)]}}
    put(m, {**recent, **{f"logout/{name}": {"generation": days_ago(32)} for name in ("admin", "veteran", "zombie")}})
    registry.wait_for_copies(m)
    valid = [web.log_in("reused", PASSWORD), web.log_in("veteran", PASSWORD), m.api.log_in("admin", PASSWORD)]

    begin_forgetting(m)
    wait_for(lambda: not keys_with(m, [*departed, "logout/zombie"], tombstones=True), "the departed users are forgotten", 120)
    assert keys_with(m, recent) == set(recent)
    for session in *valid, web.log_in("newcomer", PASSWORD):
        assert session.get("/login")
    for session in ended:
        session.refused(401, "GET", "/login")
