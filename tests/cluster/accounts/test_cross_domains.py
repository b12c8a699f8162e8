"""With `crossdomains`, users share folders with other domains. Nothing else crosses the border."""
import pytest

from imap_commands import acl_of, append, messages, must, refused, rows
from jmap import Client
from lmtp_commands import post
from managesieve import install
from roost import Murder, wait_for_level

ANN, BOB, EVE, JOE = "ann@a.org", "bob@b.org", "eve@b.org", "joe"
WORK = '"Other Users/ann@a.org/Work"'


def cluster_with(**more):
    keys = {"virtdomains": "userid", "defaultdomain": "d.org", "defaultacl": "none", **more}
    m = Murder([ANN, BOB, EVE, JOE], {"backenda": ["backenda1"], "backendb": ["backendb1"]}, keys, loops=1, sieve=True).start()
    m.add_frontend(keys, web=True)
    with open(m.config, "a") as f:
        f.writelines(f"{key}: {value}\n" for key, value in keys.items())
    wait_for_level(m)
    for domain in "a.org", "b.org":
        m.roost("domain", "create", domain)
    admin = m.at("admin")
    for user, server in (ANN, "backenda"), (EVE, "backenda"), (BOB, "backendb"), (JOE, "backendb"):
        must(admin, f"CREATE user/{user} {server}")
    for box in "user/ann/Work@a.org", "user/eve/Plans@b.org", "user/joe/Notes", "news@a.org backenda":
        must(admin, f"CREATE {box}")
        must(admin, f"SETACL {box.split()[0]} {BOB} lrsip")
    append(admin, "user/ann/Work@a.org", "shared")
    return m


def start_cluster():
    return cluster_with(crossdomains="yes")


def folders(c):
    """The names of other people's mailboxes. Each is opened."""
    names = {name for name, (attributes, _) in rows(c.cmd('LIST "" *')).items() if r"\Noselect" not in attributes}
    for name in names:
        must(c, f'EXAMINE "{name}"')
    return names - {"INBOX"}


def test_granted_folders_of_all_domains_are_listed(m):
    assert folders(m.at(BOB)) == {WORK.strip('"'), "Other Users/eve@b.org/Plans", "Other Users/joe@d.org/Notes", "Shared Folders/news@a.org"}
    assert folders(m.at(BOB, m.first)) == {WORK.strip('"'), "Other Users/eve@b.org/Plans", "Shared Folders/news@a.org"}
    assert folders(m.at(EVE)) == {"Plans"}
    assert "does not exist" in refused(m.at(EVE), f"EXAMINE {WORK}")


def test_a_namesake_in_another_domain_has_no_rights(m):
    ann = m.at(ANN)
    must(ann, "CREATE Private")
    must(ann, "SETACL Private bob lr")
    must(ann, "SETACL Private joe lr")
    for user in BOB, JOE:
        refused(m.at(user), 'EXAMINE "Other Users/ann@a.org/Private"')


def test_the_owner_can_revoke_what_a_command_has_granted(m):
    ann = m.at(ANN)
    must(ann, "CREATE Lent")
    assert "joe@DOMAIN" in m.roost("acl", "set", "--user", ANN, "Lent", "joe", "read", status=1)
    m.roost("acl", "set", "--user", ANN, "Lent", "joe@d.org", "read")
    assert folders(m.at(JOE)) == {"Notes", "Other Users/ann@a.org/Lent"}
    assert set(acl_of(ann, "Lent")) == {ANN, "joe@d.org"}
    must(ann, "DELETEACL Lent joe@d.org")
    assert folders(m.at(JOE)) == {"Notes"}


def test_the_folder_takes_mail_and_subscriptions(m):
    bob, box = m.at(BOB), "Other Users/joe@d.org/Notes"
    install(m.frontends[0].sieve, BOB, f'require "fileinto"; fileinto "{box}";')
    post(m.frontends[0], BOB)
    assert (messages(bob, box), messages(bob)) == (1, 0)
    for command in f"SUBSCRIBE {WORK}", f"EXAMINE {WORK}", f'COPY 1 "{box}"':
        must(bob, command)
    assert messages(bob, box) == 2
    assert must(bob, 'LSUB "" "Other Users/ann*"') == [f'* LSUB () "/" {WORK}']


def test_jmap_has_the_same_folders(m):
    bob, eve, ann = (Client(m.frontends[0], user) for user in (BOB, EVE, ANN))
    assert ann.account in bob.session()["accounts"] and ann.account not in eve.session()["accounts"]
    assert [box["name"] for box in bob.call("Mailbox/get", accountId=ann.account)["list"]] == ["Work"]
    assert eve.error("Mailbox/get", accountId=ann.account) == "accountNotFound"
    for client in bob, eve, ann:
        client.close()


def test_an_administrator_of_a_domain_stays_in_it(m):
    m.roost("domain", "set", "b.org", "--add-admin", EVE)
    eve = m.at(EVE)
    must(eve, 'GETACL "Other Users/bob@b.org"')
    assert {name for name in rows(eve.cmd('LIST "" *')) if "ann" in name or "news" in name} == set()
    for box in "user/ann/Work@a.org", WORK:
        refused(eve, f"GETACL {box}")


@pytest.mark.parametrize("keys, shown", [
    ({}, {"Other Users/eve/Plans"}),
    ({"crossdomains": "yes", "crossdomains_onlyother": "yes"},
     {WORK.strip('"'), "Other Users/eve/Plans", "Other Users/joe@d.org/Notes", "Shared Folders/news@a.org"}),
    ({"crossdomains": "yes", "altnamespace": "no"}, {"user/ann@a.org/Work", "user/eve@b.org/Plans", "user/joe@d.org/Notes"}),
])
def test_other_settings(keys, shown):
    m = cluster_with(**keys)
    try:
        assert folders(m.at(BOB)) == shown
    finally:
        m.stop()
