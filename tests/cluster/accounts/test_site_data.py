"""Global scripts and the server's metadata move into the registry, and then depend on no server."""
import re

import pytest

from imap_commands import literal, messages, must, refused
from lmtp_commands import post
from managesieve import ManageSieve, install
from mupdate import Mupdate
from roost import OPEN_BACKENDS, wait_for
from site_cluster import Site

SORT = 'require "fileinto"; fileinto "Sorted";'
LARGE = "".join(f"# line {i}\r\n" for i in range(25000)) + "keep;"  # three parts in the registry
# More than a user may store now: the last two become extra entries, and the last has two parts.
BULKY = {"/private/a": "a" * 60000, "/private/b": "b" * 30000, "/private/c": "c" * 200000}


@pytest.fixture(scope="module")
def site():
    """Its data was stored while a frontend of an earlier release prevented accounts."""
    m = Site(("fred", "mary", "vera", "bob"), {"sieve_maxscriptsize": "1M", "metadata_max_value": "1M", "imap_max_literal": "1M"}, OPEN_BACKENDS)
    m.mupdate.start()
    old = wait_for(lambda: Mupdate(m, "frontend"), "the mupdate server listens")
    old.ok("XFRONTEND", "old", "127.0.0.1:1", "", "127.0.0.1:2")
    for member in m.members.values():
        member.start()
    m.wait_until_ready()
    m.add_frontend({"imap_max_literal": "1M"})
    m.place("fred", "backenda")
    m.place("mary", "backendb")
    must(m.login("mary"), 'SETMETADATA "" (/private/comment "hers")')
    m.place("bob", "backendb")
    for name, value in BULKY.items():
        must(m.login("bob"), f'SETMETADATA "" ({name} {literal(value).decode()})')
    must(m.login("admin"), 'SETMETADATA "" (/shared/comment "ours" /shared/empty "" /private/comment "secret")')
    scripts = ManageSieve(m.first.sieve, "admin")  # the other server lacks them
    scripts.put("sort", SORT, activate=True)
    scripts.put("large", LARGE)
    assert m.record("site/id") is None
    old.close()
    wait_for(lambda: Mupdate(m, "admin").do("XFORGET", "old")[1].startswith("OK"), "the frontend is forgotten")
    m.wait_until_migrated()
    yield m
    m.stop()


def entry(c, name):
    return must(c, f'GETMETADATA "" {name}')[0].split(name)[1].strip(' ")')


def scripts_at(site):
    return ManageSieve(site.frontends[0].sieve, "admin")


def test_migrated_data_outlasts_its_server(site):
    mary, admin = site.login("mary"), site.login("admin")
    assert entry(mary, "/private/comment") == "hers"
    site.first.kill()
    try:
        assert entry(mary, "/private/comment") == "hers" and entry(admin, "/private/comment") == "secret"
        assert entry(mary, "/shared/comment") == "ours" and entry(mary, "/shared/empty") == ""
        scripts = scripts_at(site)
        assert scripts.names() == ['"large"', '"sort" ACTIVE'] and scripts.get("large") == LARGE
        scripts.ok('DELETESCRIPT "large"')
        must(admin, 'SETMETADATA "" (/shared/empty NIL /shared/comment "changed")')

        must(mary, "CREATE Sorted")
        install(site.frontends[0].sieve, "mary", 'require ["include", "servermetadata"]; if allof ('
                'servermetadata "/shared/comment" "changed", servermetadata "/private/comment" "hers") { include :global "sort"; }')
        post(site.frontends[0], "mary@example.org")
        assert messages(mary, "Sorted") == 1
    finally:
        site.first.start()
    wait_for(lambda: site.is_master("backenda1"), "the server is back")
    wait_for(lambda: ManageSieve(site.first.sieve, "admin").names() == ['"sort" ACTIVE'], "the deleted script stays deleted")
    wait_for(lambda: entry(site.raw().login("fred"), "/shared/empty") == "NIL", "the deleted entry stays deleted")


def test_commands_on_global_scripts(site):
    c = scripts_at(site)
    c.put("one", LARGE)
    c.put("one", LARGE + " keep;")
    c.ok('RENAMESCRIPT "one" "two"')
    assert c.get("two") == LARGE + " keep;"
    assert c.status('GETSCRIPT "one"') == c.status('DELETESCRIPT "one"') == "NO (NONEXISTENT)"
    assert c.status('RENAMESCRIPT "two" "sort"') == "NO (ALREADYEXISTS)"
    assert c.status('DELETESCRIPT "sort"') == "NO (ACTIVE)"
    c.ok('DELETESCRIPT "two"')
    assert "two" not in "".join(c.names())


def test_private_entries_belong_to_the_account(site):
    fred = site.login("fred")
    must(fred, 'SETMETADATA "" (/private/a "first")')
    must(fred, f'SETMETADATA "" (/private/b {literal("x" * 32000).decode()})')
    must(fred, f'SETMETADATA "" (/private/c {literal("x" * 32000).decode()})')
    assert "LIMIT" in refused(fred, f'SETMETADATA "" (/private/a "second" /private/d {literal("x" * 32000).decode()})')
    assert entry(fred, "/private/a") == "first"
    site.run("user", "rename", "fred", "vera")
    site.place("fred", "backenda")
    wait_for(lambda: entry(site.login("vera"), "/private/a") == "first", "the entry follows the rename")
    assert entry(site.login("fred"), "/private/a") == "NIL"


def private_entries(c):
    return dict(re.findall(r'(/private/\w+) (?:"|\{\d+\}\s*)(\w+)', "\n".join(must(c, 'GETMETADATA (DEPTH infinity) "" /private'))))


def test_entries_beyond_the_limit_are_kept(site):
    bob = site.login("bob")
    assert private_entries(bob) == BULKY
    must(bob, 'SETMETADATA "" (/private/b NIL /private/d "new")')
    assert private_entries(bob).keys() == {"/private/a", "/private/c", "/private/d"}
    must(bob, f'SETMETADATA "" (/private/c {literal("x" * 100000).decode()})')
    assert private_entries(bob)["/private/c"] == "x" * 100000

    account = site.record("name/bob")["account"]
    record = site.record(f"private/{account}")
    assert (record["extra_count"], record["extra_bytes"]) == (1, 100018) and site.record(f"private/{account}/private/c")
    site.run("user", "delete", "bob", "--purge")
    wait_for(lambda: site.record(f"private/{account}/private/c") is None, "the purge removes the extra entries")


def test_a_change_needs_the_directory(site):
    mary = site.login("mary")
    site.mupdate.stop()
    try:
        assert "UNAVAILABLE" in refused(mary, 'SETMETADATA "" (/private/comment "lost")')
        assert entry(mary, "/private/comment") == "hers"
    finally:
        site.mupdate.start()
