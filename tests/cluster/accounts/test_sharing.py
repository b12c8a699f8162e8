"""`roost folder`, `roost acl` and `roost group`, as users at a frontend see their effects."""
import pytest

from imap_commands import must, refused
from roost import wait_for
from site_cluster import Site


@pytest.fixture(scope="module")
def site():
    m = Site(("fred", "mary", "vera", "veronica"))
    m.start()
    m.add_frontend()
    for user, server in ("fred", "backenda"), ("mary", "backendb"), ("vera", "backenda"):
        m.place(user, server)
    yield m
    m.stop()


def rights_of(site, user, folder):
    lines, _ = site.login(user).cmd(f'MYRIGHTS "{folder}"')
    return set(lines[0].split()[-1]) - set("cd") if lines else set()


def listed(site, user, pattern):
    return any(pattern in line for line in must(site.login(user), f'LIST "" "*{pattern}*"'))


def test_a_shared_folder_is_private_until_granted(site):
    assert "private" in site.run("folder", "create", "sales", "backendb")
    assert site.json("acl", "show", "sales") == {"folder": "sales", "acl": []}
    assert not listed(site, "fred", "sales")
    site.run("acl", "set", "sales", "Fred", "write")
    assert site.json("acl", "show", "sales")["acl"] == [{"identifier": "fred", "rights": "lrswipkxte", "name": "write"}]
    assert listed(site, "fred", "sales") and not listed(site, "mary", "sales")
    refused(site.login("fred"), 'CREATE "Shared Folders/sales/mine" (XPRIVATE)')

    site.run("folder", "create", "sales/Zürich")
    site.run("folder", "create", "sales/open", "--inherit")
    assert not listed(site, "fred", "rich") and listed(site, "fred", "open")
    assert len(site.json("acl", "set", "sales", "mary", "read", "--recursive")["changed"]) == 3
    assert rights_of(site, "mary", "Shared Folders/sales/Z&APw-rich") == set("lrs")
    assert len(site.json("acl", "remove", "sales", "fred", "--recursive")["changed"]) == 2
    assert "no entry" in site.run("acl", "remove", "sales", "fred", status=1)

    site.run("folder", "rename", "sales", "customers")
    assert site.json("folder", "list", "customers")["folders"] == [
        {"server": "backendb", "name": name} for name in ("customers", "customers/Zürich", "customers/open")]
    assert "--recursive" in site.run("folder", "delete", "customers", status=1)
    site.run("folder", "delete", "customers", "--recursive")
    assert "customers" not in site.run("folder", "list")


def test_folders_of_a_user(site):
    site.run("folder", "create", "--user", "mary", "Plans")
    must(site.login("mary"), "SELECT Plans")
    site.run("acl", "set", "--user", "mary", "Plans", "fred", "lr")
    assert rights_of(site, "fred", "Other Users/mary/Plans") == set("lr")
    assert [f["name"] for f in site.json("folder", "list", "--user", "mary")["folders"]] == ["user/mary", "user/mary/Plans"]


@pytest.mark.smoke
@pytest.mark.parametrize("words, status, text", [
    ("folder create --user nobody Plans", 1, "does not exist"),
    ("folder delete user/fred", 1, "roost user"),
    ("acl show absent", 1, "Mailbox does not exist"),
    ("acl set user/fred nobody read", 1, "no user nobody"),
    ("acl set user/fred group:nobody read", 1, "no such group"),
    ("acl set user/fred mary edit", 2, "RIGHTS"),
    ("group create a/b", 2, "name"),
    ("group create partial fred nobody", 1, "no user nobody"),
    ("group add partial fred", 1, "no group partial"),
])
def test_bad_input(site, words, status, text):
    assert text in site.run(*words.split(), status=status)


@pytest.mark.sanitized
@pytest.mark.smoke
def test_groups(site):
    team = "Shared Folders/team"
    site.run("folder", "create", "team", "backendb")
    site.run("group", "create", "Staff", "fred", "vera")
    site.run("group", "create", "interns", "vera")
    site.run("acl", "set", "team", "group:staff", "write")
    site.run("acl", "set", "team", "group:interns", "te", "--deny")
    assert listed(site, "fred", "team") and not listed(site, "mary", "team")
    assert rights_of(site, "vera", team) == set("lrswipkx")

    assert site.json("group", "add", "staff", "mary", "fred") == {"group": "staff", "added": 1}
    site.run("group", "remove", "staff", "fred")
    assert listed(site, "mary", "team") and not rights_of(site, "fred", team)
    assert site.json("group", "list")["groups"] == [{"name": "interns", "members": 1}, {"name": "staff", "members": 2}]

    site.run("user", "rename", "vera", "veronica")
    site.place("vera", "backenda")
    wait_for(lambda: rights_of(site, "veronica", team) == set("lrswipkx"), "the renamed user is a member")
    assert not rights_of(site, "vera", team)
    assert [m["name"] for m in site.json("group", "show", "staff")["members"]] == ["mary", "veronica"]

    assert site.json("group", "delete", "staff")["folders"] == [{"name": "team"}]
    assert not rights_of(site, "mary", team)
    assert "--keep-rights" in site.run("group", "create", "staff", "fred", status=1)
    site.run("group", "create", "staff", "fred", "--keep-rights")
    assert rights_of(site, "fred", team) and not rights_of(site, "mary", team)
