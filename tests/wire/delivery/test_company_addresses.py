"""Alias domains, groups as targets, shared addresses, and abuse@ (docs/reference/addresses.md)."""
import contextlib
import email
import uuid

import pytest

import managesieve
import registry
from addresses import AliasSite
from api import Api, basic
from jmap import Client
from mta import Smtp
from roost import PASSWORD, wait_for
from sending import Sender

NAMING = {"virtdomains": "userid", "defaultdomain": "example.org"}
USERS = {"fred": "backenda", "bob": "backendb", "anna@one.test": "backenda", "boss@one.test": "backenda"}


def apply_change(m, *words):
    result = m.roost(*words)
    m.wait_for_frontend()
    return result


def receivers(m, address):
    message, [(code, _)] = m.send(address)
    return [name for name in USERS if m.copies(message, f"user/{name}")] if code == 250 else code


def senders_of(m, address):
    return set(m.ask("senders", address).removeprefix("OK ").split(",")) - {"NOTFOUND"}


def start_cluster():
    mta = Smtp()
    values = {**NAMING, "smtp_backend": "host", "smtp_host": mta.address, "smtp_helo_name": "mail.example.org", "sieve_senders": "own"}
    m = AliasSite(USERS, {"backenda": ["backenda1"], "backendb": ["backendb1"]}, values, sieve=True)
    m.mta = mta
    m.open(USERS, web=True, **NAMING)
    wait_for(lambda: m.registry.get("domain/one.test"), "the domain of the users")
    return m


def new_alias_domain(m, name, target="example.org"):
    m.roost("domain", "create", name)
    m.alias("add", "@" + name, "@" + target)


def may_send(m, user, address):
    """What the MTA, JMAP and Sieve all say."""
    client = Client(m.front, user)
    try:
        sender = Sender(m, client)
        by_jmap = bool(client.call("Identity/set", create={"k": {"email": address}})["created"])
        if by_jmap:
            sender.to = f"to-{uuid.uuid4().hex}@example.net"
            sender.submit(sender.draft(From=address))
            assert email.message_from_bytes(sender.wait_for_mail()[0].text)["From"] == address
        else:
            assert sender.refusal(sender.draft(From=address))["type"] == "forbiddenFrom"
    finally:
        client.close()
    to = f"notified-{uuid.uuid4().hex}@example.net"
    managesieve.install(m.front.sieve, user, f'require "enotify"; notify :from "{address}" "mailto:{to}";')
    assert m.codes(user) == [250]
    [notice] = wait_for(lambda: [mail for mail in m.mta.mails() if to in mail.recipients], "the notification")
    managesieve.install(m.front.sieve, user, "keep;")
    by_sieve = email.message_from_bytes(notice.text)["From"] == address
    assert by_jmap == by_sieve == (user in senders_of(m, address))
    return by_jmap


def test_an_alias_domain_has_every_address_of_its_target(m):
    new_alias_domain(m, "twin.test")
    m.alias("add", "info", "fred")
    m.alias("add", "info@example.org", "bob")
    m.alias("add", "press@example.org", "fred", "office@agency.test")
    m.alias("add", "own@twin.test", "bob@twin.test")
    assert [receivers(m, f"{name}@TWIN.test") for name in ("Fred+x", "info", "own", "nobody")] == [["fred"], ["bob"], ["bob"], 550]
    assert m.ask("recipients", "bob@twin.test") == "OK bob@twin.test" and m.ask("recipients", "nobody@twin.test") == "NOTFOUND"
    assert m.ask("aliases", "press@twin.test") == "OK office@agency.test,press=roost-local@twin.test"
    assert receivers(m, "press=roost-local@twin.test") == ["fred"]
    assert may_send(m, "fred", "fred@twin.test") and may_send(m, "bob", "info@twin.test") and not may_send(m, "fred", "bob@twin.test")

    m.alias("add", "bob@twin.test", "fred")
    assert receivers(m, "bob@twin.test") == ["fred"] and not may_send(m, "bob", "bob@twin.test")
    m.alias("remove", "@twin.test", "@example.org")
    assert receivers(m, "fred@twin.test") == 550 and m.registry.get("alias/@twin.test") is None


def test_alias_domains_form_no_chains_or_loops(m):
    for name in "a.test", "b.test":
        m.roost("domain", "create", name)
    new_alias_domain(m, "c.test", "a.test")
    for words, reason in [("@b.test @c.test", "use @a.test"), ("@a.test @b.test", "is the target of @c.test"), ("@b.test @b.test", "loop"),
                          ("@c.test fred", "delete it first"), ("@c.test @b.test", "delete it first"), ("x@b.test @a.test", "of the form @DOMAIN"),
                          ("@b.test @elsewhere.test", "no domain elsewhere.test"), ("@elsewhere.test @b.test", "no domain elsewhere.test"),
                          ("@b.test @", "not an address"), ("x@a.test --forward x@c.test", "loop")]:
        assert reason in m.alias("add", *words.split(), status=1)
    assert "target of the alias @c.test" in m.roost("domain", "delete", "a.test", status=1)


def test_a_group_is_resolved_at_each_delivery(m):
    m.roost("group", "create", "staff", "fred")
    m.alias("add", "all@example.org", "group:Staff", "fred")
    assert receivers(m, "all@example.org") == ["fred"] and not may_send(m, "bob", "all@example.org")
    apply_change(m, "group", "add", "staff", "bob")
    assert receivers(m, "all@example.org") == ["fred", "bob"] and may_send(m, "bob", "all@example.org")
    assert [(row["kind"], row["target"]) for row in m.alias("show", "all@example.org", "--json").json()["aliases"]] == [("user", "fred"), ("group", "group:staff")]

    m.roost("group", "delete", "staff")
    apply_change(m, "group", "create", "staff", "bob")
    assert receivers(m, "all@example.org") == ["fred"] and "group:staff (deleted)" in m.alias("show", "all@example.org")
    m.alias("remove", "all@example.org", "group:staff")
    assert m.registry.get("alias/all@example.org")["accounts"] == [m.registry.account("fred")["id"]]
    assert "no group nobody" in m.alias("add", "all@example.org", "group:nobody", status=1)


@pytest.mark.slow
def test_mail_for_a_group_that_outgrows_the_limit_waits(m):
    m.roost("group", "create", "crowd")
    m.alias("add", "crowd@example.org", "group:crowd")
    group = m.registry.get("group/crowd")["id"]
    for first in range(0, 19999, 50):
        numbers = range(first, min(first + 50, 19999))
        records = [(f"account/{n:032x}", {"name": f"gone{n}", "state": "deleted"}) for n in numbers] + [(f"member/{group}/{n:032x}", {}) for n in numbers]
        assert m.registry.ask("XREGPUT", "".join(registry.request(key, 0, value) for key, value in records)) == "OK\n"
    assert "deferred for crowd@example.org: the alias has too many targets (limit: 20000)" in apply_change(m, "group", "add", "crowd", "fred")
    assert receivers(m, "crowd@example.org") == 451


@pytest.mark.smoke
def test_those_who_work_in_a_folder_may_answer_for_it(m):
    """The folder is on fred's server, and not on bob's."""
    def allow(who, rights, expected):
        assert admin.setacl("Help", who, rights)[0] == "OK"
        wait_for(lambda: senders_of(m, "help@example.org") == expected, f"the rights of {who}")

    with m.imap("admin", member=m.front) as admin:
        assert admin.xatom("CREATE", "Help", "backenda")[0] == "OK"
        m.alias("add", "help@example.org", "--folder", "Help")
        apply_change(m, "group", "create", "helpers", "bob")
        allow("anyone", "lrswi", set())
        allow("bob", "lrsip", set())
        allow("fred", "lrswi", {"fred"})
        assert may_send(m, "fred", "help@example.org") and not may_send(m, "bob", "help@example.org")
        allow("group:helpers", "lrswi", {"fred", "bob"})
        allow("-fred", "w", {"bob"})
        assert may_send(m, "bob", "help@example.org") and not may_send(m, "fred", "help@example.org")
        allow("-group:helpers", "r", set())


def test_jmap_clients_are_offered_the_shared_addresses(m):
    """The folder is on another server than bob."""
    def offered():
        return {each["email"].partition("@")[0]: each["id"] for each in bob.call("Identity/get")["list"] if each["email"].startswith("shop")}

    with contextlib.closing(Client(m.front, "bob")) as bob, m.imap("admin", member=m.front) as admin:
        assert admin.xatom("CREATE", "Shop", "backenda")[0] == "OK"
        m.roost("group", "create", "sellers", "fred")
        m.alias("add", "shop@example.org", "--folder", "Shop")
        m.alias("add", "shop-team", "group:sellers")
        m.alias("add", "shop-old@example.org", "shop@example.org")
        assert not offered()
        apply_change(m, "group", "add", "sellers", "bob")
        assert set(offered()) == {"shop-team"}
        m.roost("acl", "set", "Shop", "group:sellers", "write")
        wait_for(lambda: senders_of(m, "shop@example.org") == {"fred", "bob"}, "the directory has the rights")
        identities, state, sender = offered(), bob.call("Identity/get")["state"], Sender(m, bob)
        assert set(identities) == {"shop", "shop-team", "shop-old"}
        draft = sender.draft(From="shop@example.org")
        sender.submit(draft, identityId=identities["shop"])
        assert sender.wait_for_mail()[0].sender == "shop@example.org"
        apply_change(m, "group", "remove", "sellers", "bob")
        assert sender.refusal(draft, identityId=identities["shop"])["type"] == "forbiddenFrom"
        assert set(bob.call("Identity/changes", sinceState=state)["destroyed"]) == set(identities.values())


def test_the_addresses_follow_the_account_and_not_its_name(m):
    """Through a rename, a deletion and a restore, while strangers take the free names."""
    def change(*words):
        m.roost(*words)
        wait_for(lambda: not m.roost("user", "jobs", "--json").json()["jobs"], "the job has ended")
        m.wait_for_frontend()

    def check(member, strangers):
        expected = {member} if member else set()
        wait_for(lambda: senders_of(m, "desk@second.test") == expected, "the folder's rights")
        assert senders_of(m, "crew@second.test") == expected
        message, [(code, _)] = m.send("crew@second.test")
        assert code == (250 if member else 550)
        assert {name for name in [*expected, *strangers] if m.copies(message, f"user/{name}")} == expected
        for name in *expected, *strangers:
            message, _ = m.send(f"{name}@second.test")
            assert m.copies(message, f"user/{name}") == 1 and senders_of(m, f"{name}@second.test") == {name}

    new_alias_domain(m, "second.test")
    m.add_user("carl")
    m.roost("group", "create", "crew", "carl")
    m.alias("add", "crew@example.org", "group:crew")
    m.roost("folder", "create", "Desk")
    m.roost("acl", "set", "Desk", "carl", "write")
    m.alias("add", "desk@example.org", "--folder", "Desk")
    check("carl", [])

    change("user", "rename", "carl", "dave")
    assert m.codes("carl@second.test") == [550] and senders_of(m, "carl@second.test") == set()
    m.add_user("carl")
    check("dave", ["carl"])

    change("user", "delete", "dave")
    m.add_user("dave")
    check(None, ["carl", "dave"])

    change("undelete", "user.dave", "--as", "user.emil")
    check("emil", ["carl", "dave"])


def test_a_shared_address_follows_its_folder_and_no_new_group(m):
    def expect(senders):
        wait_for(lambda: senders_of(m, "orders@example.org") == senders, f"the senders {senders}")

    m.roost("group", "create", "clerks", "bob")
    m.roost("folder", "create", "Orders")
    m.roost("acl", "set", "Orders", "group:clerks", "write")
    m.alias("add", "orders@example.org", "--folder", "Orders")
    expect({"bob"})

    apply_change(m, "folder", "rename", "Orders", "Sales")
    m.roost("folder", "create", "Orders")
    m.roost("acl", "set", "Orders", "fred", "write")
    expect({"bob"})
    assert not may_send(m, "fred", "orders@example.org")

    with m.imap("admin", member=m.front) as admin:
        assert admin.setacl("Sales", "admin", "lrax")[0] == admin.delete("Sales")[0] == "OK"
    expect(set())
    assert not may_send(m, "bob", "orders@example.org") and m.codes("orders@example.org") == [451]
    m.roost("undelete", "Sales")
    expect({"bob"})

    m.roost("group", "delete", "clerks")
    expect(set())
    assert "still in the rights of Sales" in m.roost("group", "create", "clerks", "fred", status=1)


def test_abuse_and_root_reach_the_postmaster_unless_they_are_defined(m):
    new_alias_domain(m, "two.test", "one.test")
    assert receivers(m, "abuse@one.test") == 550 and m.ask("recipients", "root@two.test") == "NOTFOUND"
    assert receivers(m, "postmaster@one.test") == 451
    m.alias("add", "postmaster@one.test", "anna@one.test")
    for address in "Abuse@one.test", "root@one.test", "abuse@two.test", "postmaster@two.test":
        assert receivers(m, address) == ["anna@one.test"] and m.ask("recipients", address) == "OK " + address
    assert senders_of(m, "abuse@one.test") == set() and m.ask("recipients", "abuse@elsewhere.test") == "NOTFOUND"
    m.alias("add", "@one.test", "bob")
    assert receivers(m, "abuse@one.test") == receivers(m, "root@two.test") == ["bob"] and senders_of(m, "root@one.test") == set()
    m.alias("delete", "@one.test")
    m.alias("add", "abuse@one.test", "fred")
    assert receivers(m, "abuse@one.test") == receivers(m, "abuse@two.test") == ["fred"]


def test_the_administrator_of_a_domain_stays_in_it(m):
    m.roost("group", "create", "board", "fred")
    m.roost("group", "create", "team@one.test", "anna@one.test")
    apply_change(m, "domain", "set", "one.test", "--add-admin", "boss")
    boss = Api(f"127.0.0.1:{m.front.api}", basic("boss@one.test", PASSWORD))
    for address, target in ("@one.test", "@example.org"), ("x@one.test", "group:board"), ("x@one.test", "GROUP:board@example.org"):
        boss.refused(403, "POST", "/aliases", {"address": address, "targets": [target]})
    created = boss.post("/aliases", {"address": "team@one.test", "targets": ["group:team@one.test"]})
    assert created["targets"] == [{"kind": "group", "target": "group:team@one.test", "deleted": False}]
    boss.delete("/aliases/team@one.test/targets/group:team@one.test")


@pytest.mark.parametrize("record", ["naming//frontend1", "naming/backendb/backendb1"])
def test_new_targets_wait_for_every_daemon(m, record):
    """A daemon of an earlier release has no such flag in its record."""
    present = m.registry.get(record)
    m.registry.put(record, {key: value for key, value in present.items() if key not in ("group_and_domain_aliases", "discarding_aliases")})
    for alias, target in ("@one.test", "@example.org"), ("x@one.test", "group:any"), ("x@one.test", "/dev/null"):
        assert f"are upgraded, and {record.rpartition('/')[2]} is not" in m.alias("add", alias, target, status=1)
    m.registry.put(record, present)
