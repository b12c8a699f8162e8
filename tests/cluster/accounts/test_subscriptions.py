"""Whoever gains a folder is subscribed to it once, their own choice stands, and subscriptions follow renames."""
import contextlib
import re
import signal

import pytest

from imap_commands import must
from jmap import URN, USING, JmapCluster
from managesieve import install
from roost import wait_for


@contextlib.contextmanager
def running(backends=None, **values):
    site = JmapCluster(backends, **values).start()
    try:
        yield site
    finally:
        site.stop()


@pytest.fixture(scope="module")
def site():
    with running(defaultacl="none") as site:
        yield site


@pytest.fixture
def people(site):
    """An owner and a neighbour on one server, and a colleague on the other."""
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(site.new_user(server))) for server in ("backenda", "backenda", "backendb")]


def names_in(lines):
    return {found[1] for line in lines if (found := re.match(r'\* (?:LSUB|LIST) \(.*?\) "/" "?(.*?)"?$', line))}


def shown(user):
    """The list of Roundcube, which must equal that of older programs."""
    names = names_in(user.imap('LIST (SUBSCRIBED) "" *'))
    assert names == names_in(user.imap('LSUB "" *'))
    return names


def test_a_grant_subscribes_once_and_the_choice_stands(site, people):
    owner, *readers = people
    theirs = f"Other Users/{owner.name}/"
    for folder in "Team", "Public", "Dropbox":
        owner.imap(f"CREATE {folder}")
    owner.imap("SETACL Public anyone lrs")
    for reader in readers:
        owner.imap(f"SETACL Team {reader.name} lr")
        owner.imap(f"SETACL Dropbox {reader.name} li")
        assert shown(reader) == {theirs + "Team"}
        reader.imap(f'UNSUBSCRIBE "{theirs}Team"')
        reader.imap(f'SUBSCRIBE "{theirs}Public"')
    assert shown(owner) == set()

    owner.imap("RENAME Team Crew")
    owner.imap("RENAME Public Team")  # the hidden folder's former name
    for reader in readers:
        assert shown(reader) == {theirs + "Team"}
        owner.imap(f"DELETEACL Crew {reader.name}")
        assert shown(reader) == {theirs + "Team"}
        owner.imap(f"SETACL Crew {reader.name} lrs")
        assert shown(reader) == {theirs + "Team"}

    site.roost("user", "move", owner.name, "backendb")
    site.roost("user", "move", readers[1].name, "backenda")
    assert [shown(reader) for reader in readers] == [{theirs + "Team"}] * 2

    owner.imap("DELETE Crew")
    owner.imap("CREATE Crew")
    for reader in readers:
        owner.imap(f"SETACL Crew {reader.name} lr")
        assert shown(reader) == {theirs + "Team", theirs + "Crew"}


def test_a_choice_before_the_first_listing_counts(people):
    owner, *readers = people
    owner.imap("CREATE Team")
    for reader in readers:
        owner.imap(f"SETACL Team {reader.name} lr")
        reader.imap(f'UNSUBSCRIBE "Other Users/{owner.name}/Team"')
        assert shown(reader) == set()


def test_a_group_subscribes_and_a_former_reader_learns_no_name(site, people):
    chooser, leaver, latecomer = people
    group, folder = f"team-{chooser.name}", f"sales-{chooser.name}"
    site.roost("group", "create", group, chooser.name, leaver.name)
    site.roost("folder", "create", folder, "backendb")
    site.roost("acl", "set", folder, f"group:{group}", "write")
    assert [shown(user) for user in people] == [{f"Shared Folders/{folder}"}] * 2 + [set()]
    chooser.imap(f'SUBSCRIBE "Shared Folders/{folder}"')

    site.roost("group", "remove", group, chooser.name, leaver.name)
    site.roost("group", "add", group, latecomer.name)
    site.roost("folder", "rename", folder, folder + "-layoffs")
    assert [shown(user) for user in people] == [{f"Shared Folders/{folder}"}, set(), {f"Shared Folders/{folder}-layoffs"}]

    latecomer.imap(f'UNSUBSCRIBE "Shared Folders/{folder}-layoffs"')
    latecomer.imap(f'DELETE "Shared Folders/{folder}-layoffs"')
    site.roost("undelete", folder + "-layoffs")
    assert shown(latecomer) == {f"Shared Folders/{folder}-layoffs"}


def test_a_former_reader_who_still_has_an_entry_learns_no_name(people):
    owner, *readers = people
    for folder in "Denied", "Reduced":
        owner.imap(f"CREATE {folder}")
        for reader in readers:
            owner.imap(f"SETACL {folder} {reader.name} lr")
    for reader in readers:
        assert shown(reader) == {f"Other Users/{owner.name}/{folder}" for folder in ("Denied", "Reduced")}
        owner.imap(f"SETACL Denied -{reader.name} lr")
        owner.imap(f"SETACL Reduced {reader.name} p")
    owner.imap("RENAME Denied Layoffs")
    owner.imap("RENAME Reduced Merger")
    assert [shown(reader) for reader in readers] == [set()] * 2


def test_the_owner_gains_what_others_create_rename_and_restore(site, people):
    owner, _, deputy = people
    owner.imap("CREATE Hidden")
    owner.imap("CREATE Hidden/Below")
    owner.imap("SUBSCRIBE Hidden/Below")
    owner.imap(f"SETACL Hidden {deputy.name} lrswipkxte")
    deputy.imap(f'CREATE "Other Users/{owner.name}/Hidden/ByDeputy"')
    site.roost("folder", "create", "--user", owner.name, "Made")
    site.roost("folder", "create", "--user", owner.name, "Far", "backendb")
    site.roost("folder", "rename", "--user", owner.name, "Hidden", "Old")
    assert shown(owner) == {"Old/Below", "Old/ByDeputy", "Made", "Far"}

    for command in "RENAME Made Mine", "CREATE Own", "UNSUBSCRIBE Far", "UNSUBSCRIBE Old/Below", "DELETE Old/Below":
        owner.imap(command)
    assert names_in(owner.imap('LSUB "" *')) == {"Old/ByDeputy", "Made"}
    site.roost("undelete", f"user/{owner.name}/Old/Below")
    assert names_in(owner.imap('LSUB "" *')) == {"Old/ByDeputy", "Made", "Old/Below"}


def test_jmap_shows_a_granted_mailbox_until_it_is_hidden(people):
    owner, _, reader = people

    def call(method, **arguments):
        return reader.responses((method, {"accountId": owner.account, **arguments}), using=[*USING, URN + "mail:share"])[0][1]

    def subscribed():
        return {mailbox["name"]: mailbox["isSubscribed"] for mailbox in call("Mailbox/get")["list"]}
    for folder, who in ("Team", reader.name), ("Public", "anyone"):
        owner.imap(f"CREATE {folder}")
        owner.imap(f"SETACL {folder} {who} lrs")
    assert shown(reader) and subscribed() == {"Team": True, "Public": False}
    assert call("Mailbox/set", update={owner.mailbox_id("Team"): {"isSubscribed": False}})["updated"]
    owner.imap("RENAME Team Crew")
    assert subscribed() == {"Crew": False, "Public": False}


def test_a_team_sees_all_folders_including_later_ones(site, people):
    info, denied, member = people
    group, theirs = f"team-{info.name}", f"Other Users/{info.name}"
    info.imap("CREATE Sent")
    site.roost("group", "create", group, member.name, denied.name)
    site.roost("acl", "set", "--deny", "--recursive", "--user", info.name, "INBOX", denied.name, "read")
    site.roost("user", "share", info.name, f"group:{group}", "write")
    member.imap(f'CREATE "{theirs}/Customers"')
    install(site.front.sieve, info.name, 'require ["fileinto", "mailbox"]; fileinto :create "Orders";')
    info.deliver()
    assert shown(member) == {theirs, *(f"{theirs}/{name}" for name in ("Sent", "Customers", "Orders"))}
    assert shown(denied) == set()
    assert site.json("user", "share", info.name)["shares"][1] == {
        "who": f"group:{group}", "access": "write", "scope": "all", "folder_count": 4, "folders": ["INBOX", "Customers", "Orders", "Sent"]}

    info.append()
    site.roost("folder", "read-state", "--recursive", "--user", info.name, "INBOX", "shared")
    with contextlib.closing(site.at(member.name)) as session:
        must(session, f'SELECT "{theirs}"')
        must(session, "STORE 1 +FLAGS (\\Seen)")
    assert "UNSEEN 0" in info.imap("STATUS INBOX (UNSEEN)")[0]
    assert site.json("folder", "read-state", "--user", info.name, "Sent")["read_state"] == "shared"

    site.roost("user", "share", "--only-inbox", info.name, f"group:{group}", "read")
    info.imap("CREATE Private")
    assert shown(member) == {theirs}
    assert "unknown" in site.roost("user", "share", info.name, "mistyped", "none", status=1)
    assert "still apply" in site.roost("user", "share", info.name, people[1].name, "none")
    site.roost("user", "share", info.name, f"group:{group}", "none")
    assert shown(member) == set()
    for who, complaint in ("nobody", "no user"), ("anyone", "neither"), (info.name, "owner"), ("group:none", "group"):
        assert complaint in site.roost("user", "share", info.name, who, "read", status=1)


def test_lists_survive_a_failover_and_a_server_that_is_down():
    with running({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}) as site:
        with contextlib.closing(site.new_user("backenda")) as reader:
            for folder in "shown", "hidden":
                site.roost("folder", "create", folder, "backendb")
                site.roost("acl", "set", folder, reader.name, "read")
            reader.imap('UNSUBSCRIBE "Shared Folders/hidden"')
            wait_for(site.in_sync_master, "the pair is in sync").kill(signal.SIGKILL)
            assert shown(reader) == {"Shared Folders/shown"}
            site.members["backendb1"].kill(signal.SIGKILL)
            assert shown(reader) == {"Shared Folders/shown"}


def test_cyrus_behaviour_subscribes_nobody():
    with running({"backenda": ["backenda1"]}, cyrus_behaviour="yes") as site, contextlib.closing(site.new_user()) as user:
        site.roost("folder", "create", "sales")
        site.roost("acl", "set", "sales", user.name, "read")
        user.imap("CREATE Work")
        user.imap("SUBSCRIBE Work")
        site.roost("folder", "rename", "--user", user.name, "Work", "Job")
        site.roost("folder", "create", "--user", user.name, "Made")
        assert names_in(user.imap('LSUB "" *')) == {"Work"}
