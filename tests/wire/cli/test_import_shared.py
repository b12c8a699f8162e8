"""`roost import` and folders that several users read: their rights, and each reader's flags and subscriptions."""
import imaplib
import itertools
import os

import pytest

from imap_source import SECRET, Folder, Source, mail
from importing import Importer, decisions_of, write_cli_conf
from roost import PASSWORD, Murder, wait_for

NUMBERS = itertools.count()
DOMAINS = {"virtdomains": "userid", "defaultdomain": "example.org"}


@pytest.fixture(scope="module")
def cluster():
    m = Murder(backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=DOMAINS, site=False).start()
    write_cli_conf(m)
    yield m
    m.stop()


class Team(Importer):
    """Ann, Bob and Eve on a server with Dovecot's rights, and in a domain of their own."""

    def __init__(self, cluster, path):
        super().__init__(cluster, path)
        self.domain, self.old = f"d{next(NUMBERS)}.example", Source()
        self.old.capabilities, self.old.other_namespaces = "ACL RIGHTS=texk", '(("Shared/" "/")) (("Public/" "/") ("Team/" "/"))'
        self.ann, self.bob, self.eve = (self.add_user(f"{name}@{self.domain}") for name in ("ann", "bob", "eve"))
        (path / "secret").write_text(SECRET)
        self.login = ["--no-tls", "--no-sieve", "--master", "boss", "--password-file", path / "secret"]

    def add_user(self, name):
        self.old.users[name] = {"INBOX": Folder({1: name.split("@")[0]})}
        return name

    def share(self, name, folder, **rights):
        views = {user: folder.as_seen_with(letters) for user, letters in rights.items()}
        for user, view in views.items():
            self.old.users[getattr(self, user)][name] = view
        return views.values()

    def copy(self, *words, server="backenda", **how):
        return self.run(self.old.url, *words, *self.login, "--server", server, **how)

    def client(self, user=None, server="backenda"):
        c = imaplib.IMAP4("127.0.0.1", self.cluster.members[server + "1"].imap, timeout=60)
        c.authenticate("PLAIN", lambda _: f"{user}\0admin\0{PASSWORD}")
        return c

    def rights(self, user, folder):
        status, lines = self.client(user).myrights(f'"{folder}"')
        return "".join(c for c in lines[0].split()[-1].decode() if c not in 'cdn"') if status == "OK" else ""

    def read(self, user, folder):
        return {uid: flags for uid, (flags, _, _) in self.messages(folder, user).items()}


@pytest.fixture
def team(cluster, tmp_path):
    t = Team(cluster, tmp_path)
    yield t
    t.old.close()


@pytest.mark.sanitized
def test_a_public_folder_comes_with_its_readers(team):
    support, here = Folder({3: "a", 4: "b"}), "Shared Folders/Support"
    support.acl = f"{team.ann} lrsa {team.bob} lrs"
    bobs, anns = team.share("Public/Support", support, bob="lrs", ann="lrsa")
    anns.flags, bobs.flags, bobs.is_subscribed = {3: r"\Seen \Flagged"}, {3: r"\Flagged", 4: r"\Seen"}, False
    said = team.copy(team.bob, team.ann, "--check", status=1)
    assert f"should be switched together: {team.ann}, {team.bob}" in said and f"is called {here} here" in said
    assert "3 of 3 users complete" in team.copy(team.bob, team.ann, team.eve) and team.old.fetched.count(3) == 1
    assert team.read(team.ann, here) == {3: r"\Flagged \Seen", 4: ""} and team.read(team.bob, here) == {3: r"\Flagged", 4: r"\Seen"}
    assert here in team.folders("lsub", team.ann) and here not in team.folders("lsub", team.bob) and team.rights(team.eve, here) == ""
    team.copy(team.bob, team.ann, "--check")

    with team.client(team.bob) as c:
        c.select(f'"{here}"')
        c.uid("STORE", "4", "-FLAGS", r"\Seen")
    team.client(team.ann).unsubscribe(f'"{here}"')
    anns.flags[4] = r"\Seen"
    team.copy(team.bob, team.ann)
    assert team.read(team.ann, here)[4] == r"\Seen" and team.read(team.bob, here)[4] == ""
    said = team.copy(team.bob, team.ann, "--check", status=1)
    assert "read on one side only: 1, such as UID 4" in said and "Public/Support: DIFFERS: subscription" in said
    team.copy(team.bob, team.ann, "--mirror")

    team.copy(team.ann, "--switch")
    del support.bodies[3]
    support.bodies[5] = mail("c")
    team.copy(team.bob)
    assert list(team.read(team.ann, here)) == [3, 4, 5]


def test_each_reader_gets_their_own_rights_if_nobody_can_read_the_acl(team):
    here = "Shared Folders/Projects/X"
    team.share("Public/Projects/X", Folder({1: "a"}), ann="lrsw", bob="lr")
    team.share("Team/Projects/X", Folder({1: "other"}), eve="lr")
    team.share("Public/user/admin", Folder({1: "odd"}), eve="lr")
    for user in team.ann, team.bob, team.eve:
        team.copy(user)
    assert [team.rights(user, here) for user in (team.ann, team.bob, team.eve)] == ["lrsw", "lr", ""]
    assert {"Shared Folders/Team/Projects/X", "Shared Folders/_user/admin"} <= team.folders(user=team.eve)
    del team.old.users[team.bob]["Public/Projects/X"]
    assert "cannot read it at the source any more" in team.copy(team.bob, "--check", status=1)
    team.copy(team.bob)
    assert team.rights(team.bob, here) == ""
    team.copy(team.bob, "--check")
    team.old.users[team.bob]["Public/Projects/X"] = team.old.users[team.ann]["Public/Projects/X"].as_seen_with("lr")
    team.copy(team.bob)
    assert team.rights(team.bob, here) == "lr"


def test_readers_are_switched_one_after_another(team):
    team.share("Public/News", Folder({1: "a"}), ann="lrs", bob="lrs")
    team.copy(team.ann, "--switch")
    later = Folder({1: "b"})
    later.acl = f"{team.ann} lrsa {team.bob} lr"
    team.share("Public/Later", later, ann="lrsa", bob="lr")
    team.copy(team.ann)
    assert "is switched" in team.copy(team.bob, "--switch")
    assert team.client("admin").rename(f"News@{team.domain}", f"Archive@{team.domain}")[0] == "OK"
    assert "0 copied" in team.copy(team.ann).splitlines()[-1]


@pytest.mark.parametrize("readers", [["ann"], ["bob"], ["ann", "bob"]], ids=["switched", "unswitched", "both"])
def test_after_one_readers_switch_a_run_only_adds_to_a_shared_folder(team, readers):
    news, here = Folder({1: "a", 2: "b", 3: "c"}), "Shared Folders/News"
    news.acl = f"{team.ann} lrswtea {team.bob} lrsa {team.eve} lr"
    views = team.share("Public/News", news, ann="lrswtea", bob="lrsa")
    team.copy(team.ann, team.bob)
    team.copy(team.ann, "--switch")
    with team.client(team.ann) as c:
        c.select(f'"{here}"')
        c.uid("STORE", "2", "+FLAGS", r"\Deleted")
        c.expunge()
        c.append(f'"{here}"', None, None, mail("own"))
        assert c.deleteacl(f'"{here}"', team.eve)[0] == "OK"
    expected = team.read(team.ann, here) | {4: ""}
    del news.bodies[1]
    news.bodies[4] = mail("stray")
    for view in views:
        view.flags, view.acl = {3: r"\Flagged"}, f"{team.ann} lrsa {team.bob} lrsa {team.eve} lrs anyone lr"
    for options in (), ("--mirror",):
        team.copy(*(getattr(team, name) for name in readers), *options)
        assert team.read(team.ann, here) == expected
        assert (team.rights(team.ann, here), team.rights(team.eve, here)) == ("lrswtea", "")
    news.bodies.clear()
    team.copy(*(getattr(team, name) for name in readers), "--mirror")
    assert team.read(team.ann, here) == expected


def test_a_shared_folder_stays_switched_when_its_reader_is_renamed(team):
    news = Folder({1: "a", 2: "b"})
    team.share("Public/News", news, ann="lrs", bob="lrs")
    team.copy(team.ann, team.bob)
    team.copy(team.ann, "--switch")
    team.run("rename", team.ann, f"anna@{team.domain}", command="user")
    del news.bodies[1]
    team.copy(team.bob)
    assert list(team.read(team.bob, "Shared Folders/News")) == [1, 2]


def test_a_switched_reader_keeps_their_flags_until_they_switch_back(team):
    news, here = Folder({1: "a", 2: "b"}), "Shared Folders/News"
    view, = team.share("Public/News", news, ann="lrs")
    view.flags = {2: r"\Seen"}
    team.copy(team.ann, "--switch")
    del news.bodies[1]
    view.flags = {}
    team.copy(team.ann)
    assert team.read(team.ann, here) == {1: "", 2: r"\Seen"}
    news.bodies[1] = mail("a")
    team.copy(team.ann, "--switch-back")
    del news.bodies[1]
    team.copy(team.ann)
    assert list(team.read(team.ann, here)) == [2]


def test_a_failed_switch_does_not_switch_the_shared_folders(team):
    news = Folder({1: "a", 2: "b"})
    team.share("Public/News", news, ann="lrs", bob="lrs")
    team.old.users[team.ann]["INBOX"].quirks = {1: "refused"}
    team.copy(team.ann, "--switch", status=1)
    del news.bodies[1]
    team.copy(team.bob)
    assert list(team.read(team.bob, "Shared Folders/News")) == [2]


def test_different_folders_under_one_name_are_not_merged(team):
    team.share("Public/Archive", Folder({1: "of ann"}), ann="lr")
    team.share("Public/Archive", Folder({1: "of bob"}, validity=78), bob="lr")
    assert "see different folders" in team.copy(team.ann, team.bob, status=1)
    team.copy(team.ann)
    assert "had another folder under this name" in team.copy(team.bob, status=1)
    assert team.rights(team.bob, "Shared Folders/Archive") == "" and len(team.read(team.ann, "Shared Folders/Archive")) == 1


def test_a_denial_ends_with_its_grant(team):
    inbox = team.old.users[team.ann]["INBOX"]
    for inbox.acl, rights in (f"anyone lrs -{team.bob} r", "ls"), ("anyone lr", "lr"):
        team.copy(team.ann)
        assert team.rights(team.bob, "Other Users/ann") == rights


@pytest.mark.parametrize("acl, bob, eve", [
    ("anyone lrs BOB lr", "lr", "lrs"),
    ('anyone lrs BOB ""', "", "lrs"),
    ("anyone lrs -BOB r", "ls", "lrs"),
    ("anyone lrsi authenticated lr", "lr", "lr"),
    ("BOB lrsw #BOB lr", "lr", ""),
    ("anyone l BOB lrs -anyone s", "lr", "l"),
    ("BOB lrsw #anyone l", "l", "l"),
    ("#BOB lr BOB lrsw", "lr", ""),
])
def test_no_right_widens(team, acl, bob, eve):
    public, own = Folder({1: "a"}), team.old.users[team.ann]["INBOX"]
    public.acl = own.acl = acl.replace("BOB", team.bob) + f" #{team.ann} lra"
    team.share("Public/HR", public, ann="lra")
    team.copy(team.ann)
    for folder in "Shared Folders/HR", "Other Users/ann":
        assert (team.rights(team.bob, folder), team.rights(team.eve, folder)) == (bob, eve)
    assert "r" in team.rights(team.ann, "INBOX")
    team.copy(team.ann, "--check")


def test_a_denial_that_cannot_be_stored_withholds_the_grants(team):
    public, own = Folder({1: "a"}), team.old.users[team.ann]["INBOX"]
    public.acl = own.acl = f"anyone lrs {team.ann} lrsa"
    view, = team.share("Public/HR", public, ann="lrsa")
    team.copy(team.ann)
    view.acl = own.acl = public.acl + ' $interns ""'
    said = team.copy(team.ann, status=1)
    assert "group:interns" in said and "others lose the rights lrs" in said
    assert team.rights(team.bob, "Shared Folders/HR") == team.rights(team.bob, "Other Users/ann") == ""


def test_a_missing_member_of_a_denied_group_is_found(team):
    public, group = Folder({1: "a"}), "temps@" + team.domain
    public.acl = f'anyone lrs ${group} "" {team.ann} lrsa'
    team.share("Public/All", public, ann="lrsa")
    assert f"with all their members: {group}" in team.copy(team.ann, "--check", status=1)
    team.run("create", group, command="group")
    assert team.client("admin").create(f"Own@{team.domain}")[0] == team.client("admin").setacl(f"Own@{team.domain}", "group:" + group, "lr")[0] == "OK"
    team.copy(team.ann)
    team.copy(team.bob)
    said = team.copy(team.bob, "--switch", status=1)
    assert "Own" not in said and "Shared Folders/All: DIFFERS: the user can read it in Roost, but not at the source" in said
    team.run("add", group, team.bob, command="group")
    assert "is switched" in team.copy(team.bob, "--switch")
    team.copy(team.ann, "--check", "--skip", "Public")


def test_a_shared_folder_is_closed_while_the_source_hides_it(team):
    public, group, here = Folder({1: "salaries"}), "interns@" + team.domain, "Shared Folders/Staff"
    public.acl = f'anyone lrs ${group} "" {team.ann} lrsa'
    team.share("Public/Staff", public, ann="lrsa", eve="lrs")
    team.run("create", group, command="group")
    everybody = team.ann, team.bob, team.eve

    def rights():
        return [team.rights(user, here) for user in everybody]
    assert f"check the members of its groups: {team.bob}\n" in team.copy(*everybody)
    assert rights() == ["lrsa", "", "lrs"]
    assert "is closed" not in team.copy(*everybody, "--mirror") + team.copy(*everybody, "--check")
    assert rights() == ["lrsa", "", "lrs"]
    team.share("Public/Staff", public, bob="lrs")
    del team.old.users[team.eve]["Public/Staff"]
    team.copy(team.bob)
    assert "is closed to the user" in team.copy(team.eve)
    assert rights() == ["lrsa", "lrs", ""]


def test_a_users_folder_opens_only_to_the_members_whom_the_source_admits(team):
    inbox, group, here = team.old.users[team.ann]["INBOX"], "staff@" + team.domain, "Other Users/ann"
    everybody = team.ann, team.bob, team.eve, team.add_user("zoe@" + team.domain)
    team.copy(*everybody)
    team.run("create", group, *everybody[:3], command="group")
    inbox.acl = f"${group} lrs"
    team.share(f"Shared/{team.ann}", inbox, bob="lrs")
    team.copy(*everybody)
    assert [team.rights(user, here) for user in everybody[1:]] == ["lrs", "", ""] and "r" in team.rights(team.ann, "INBOX")
    team.run("add", group, everybody[3], command="group")
    wait_for(lambda: team.rights(everybody[3], here) == "lrs", "the new member is known")
    assert "can read it in Roost, but not at the source" in team.copy(*everybody, "--check", status=1)
    team.copy(*everybody)
    assert [team.rights(user, here) for user in everybody[1:]] == ["lrs", "", ""]
    team.copy(*everybody, "--check")


def test_another_source_causes_no_closing(team):
    public, here = Folder({1: "a"}), "Shared Folders/All"
    team.run("create", "all@" + team.domain, command="group")
    public.acl = f'anyone lrs $all@{team.domain} "" {team.ann} lrsa'
    team.share("Public/All", public, ann="lrsa")
    team.copy(team.ann, team.eve)
    team.copy(team.bob, team.add_user("zoe@" + team.domain))
    assert team.rights(team.bob, here) == "lrs"


@pytest.mark.parametrize("is_alone", [False, True], ids=["all", "only"])
def test_a_new_folder_is_closed_to_a_switched_user_from_whom_the_source_hides_it(team, tmp_path, is_alone):
    pay, group, here = Folder({1: "salaries"}), "temps@" + team.domain, "Shared Folders/Pay"
    (tmp_path / "users").write_text(f"{team.ann}\n{team.bob}\n{team.eve}\n")
    everybody = "--users", tmp_path / "users"
    team.run("create", group, command="group")
    team.copy(*everybody, "--switch")
    pay.acl = f"anyone lrs -${group} lrs {team.ann} lrsa"
    team.share("Public/Pay", pay, ann="lrsa", bob="lrs")
    said = team.copy(*everybody, *(("--only", team.ann) if is_alone else ()))
    assert any("closed" in line for line in decisions_of(said)) and team.rights(team.eve, here) == ""
    team.copy(*everybody)
    assert (team.rights(team.bob, here), team.rights(team.eve, here)) == ("lrs", "")
    team.copy(*everybody, "--check")

    assert team.client("admin").deleteacl(f"Pay@{team.domain}", "-" + team.eve)[0] == "OK"
    team.copy(*everybody)
    assert team.rights(team.eve, here) == "lrs"
    said = team.copy(*everybody, "--check", status=1)
    assert "1 different" in said and any(line.startswith(f"{team.eve}: {here}: the user can read it") for line in decisions_of(said))


@pytest.fixture
def team_with_groups_file(tmp_path):
    m = Murder(backends={"backenda": ["backenda1"]}, limits=DOMAINS | {"groups_file": tmp_path / "groups"}, site=False)
    domain = "outside.example"
    (tmp_path / "groups").write_text(f"clerks@{domain}: bob@{domain} eve@{domain}\n")
    write_cli_conf(m.start())
    t = Team(m, tmp_path)
    t.ann, t.bob, t.eve = (t.add_user(f"{name}@{domain}") for name in ("ann", "bob", "eve"))
    yield t
    t.old.close()
    m.stop()


def test_a_switched_member_of_an_external_group_gets_no_hidden_folder(team_with_groups_file):
    team, pay = team_with_groups_file, Folder({1: "salaries"})
    everybody = team.ann, team.bob, team.eve
    team.copy(*everybody, "--switch")
    pay.acl = f"$clerks@outside.example lrs {team.ann} lrsa"
    team.share("Public/Pay", pay, ann="lrsa", bob="lrs")
    team.copy(*everybody)
    assert [team.rights(user, "Shared Folders/Pay") for user in everybody] == ["lrsa", "lrs", ""]


def test_what_is_shared_after_the_switch_stays(team):
    inbox, staff, friends = team.old.users[team.ann]["INBOX"], "staff@" + team.domain, "friends@" + team.domain
    everybody = team.ann, team.bob, team.eve
    team.copy(*everybody)
    team.run("create", staff, team.bob, command="group")
    team.run("create", friends, team.ann, command="group")
    inbox.acl = f"${staff} lr"
    team.share(f"Shared/{team.ann}", inbox, bob="lr")
    team.copy(*everybody)
    team.copy(team.bob, team.eve, "--switch")
    team.run("add", staff, team.eve, command="group")
    assert team.client(team.bob).setacl("INBOX", "group:" + friends, "lr")[0] == "OK"
    inbox.acl += " anyone l"
    team.copy(*everybody)
    wait_for(lambda: team.rights(team.eve, "Other Users/ann") == team.rights(team.ann, "Other Users/bob") == "lr", "both can read")
    team.copy(team.ann, "--check")
    assert "can read it in Roost, but not at the source" in team.copy(team.eve, "--check", status=1)


def test_a_users_folder_keeps_the_denial_of_a_group(team):
    inbox, staff, temps, here = team.old.users[team.ann]["INBOX"], "staff@" + team.domain, "temps@" + team.domain, "Other Users/ann"
    everybody = team.ann, team.bob, team.eve
    team.copy(*everybody)
    team.run("create", staff, *everybody, command="group")
    inbox.acl = f"${staff} lrs -${temps} lrs"
    team.share(f"Shared/{team.ann}", inbox, bob="lrs")
    assert any("run `roost group create`" in line for line in decisions_of(team.copy(*everybody, status=1)))

    assert team.client(team.ann).setacl("INBOX", "group:" + staff, "lrs")[0] == "OK"
    wait_for(lambda: team.rights(team.eve, here) == "lrs", "the members are known")
    assert any("can read it in Roost" in line for line in decisions_of(team.copy(team.eve, "--check", status=1)))
    assert any("none at the source, lrs in Roost" in line for line in decisions_of(team.copy(team.ann, "--check", status=1)))

    team.run("create", temps, team.ann, team.eve, command="group")
    assert any("the owner is in that group" in line for line in decisions_of(team.copy(team.ann)))
    assert "r" in team.rights(team.ann, "INBOX")
    team.run("remove", temps, team.ann, command="group")
    team.copy(*everybody)
    assert (team.rights(team.bob, here), team.rights(team.eve, here)) == ("lrs", "") and "r" in team.rights(team.ann, "INBOX")
    assert f"-group:{temps}".encode() in team.client(team.ann).getacl("INBOX")[1][0]
    team.copy(*everybody, "--switch")


def test_compare_finds_the_state_of_a_user_of_the_default_domain(team, tmp_path):
    user, team.state = team.add_user(f"{team.domain}@example.org"), tmp_path / ".roost-import"
    team.copy(user, "--switch")
    with team.client(user) as c:
        c.select()
        c.store("1", "+FLAGS", r"\Deleted")
        c.expunge()
    said = team.run("compare", team.domain, team.old.url, *team.login, command="user", status=1, env={**os.environ, "HOME": str(tmp_path)})
    assert "UID 1 is missing in Roost" in said


def test_a_right_does_not_pass_to_another_owner_of_the_name(team, tmp_path):
    team.old.users[team.ann]["INBOX"].acl = f"{team.bob} lr"
    (tmp_path / "users").write_text(f"{team.ann}\n{team.eve} {team.bob}\n")
    assert f"the rights of {team.bob} are left out" in team.copy("--users", tmp_path / "users", status=1)
    assert team.rights(team.bob, "Other Users/ann") == ""


def test_an_existing_folder_with_more_readers_gets_no_mail(team):
    assert team.client("admin").create(f"HR@{team.domain}")[0] == "OK"
    team.share("Public/HR", Folder({1: "salaries"}), ann="lr")
    assert "anyone could read the mail" in team.copy(team.ann, status=1)
    assert team.read(team.bob, "Shared Folders/HR") == {}
    team.copy(team.ann, "--skip", "Public")


def test_another_users_folders_on_another_server(team):
    inbox, work = team.old.users[team.ann]["INBOX"], Folder({7: "w", 8: "v"})
    team.old.users[team.ann]["Work"] = work
    inbox.acl = work.acl = f"{team.bob} lrs"
    team.share(f"Shared/{team.ann}", inbox, bob="lrs")
    view, = team.share("Shared/ann/Work", work, bob="lrs")
    view.flags = {8: r"\Seen"}
    assert "import its owner too" in team.copy(team.bob, server="backendb", status=1)
    assert f"should be switched together with: {team.bob}" in team.copy(team.ann, "--check", status=1)
    team.copy(team.ann)
    team.copy(team.bob, "--switch")
    assert team.read(team.bob, "Other Users/ann/Work") == {7: "", 8: r"\Seen"} and team.read(team.ann, "Work") == {7: "", 8: ""}
    assert b"Other Users/ann/Work" in b" ".join(team.client(team.bob, "backendb").lsub()[1])


def test_sharing_with_another_domain_is_named(team):
    team.eve = team.add_user("eve" + team.domain)
    inbox = team.old.users[team.ann]["INBOX"]
    inbox.acl = f"{team.eve} lr"
    team.share(f"Shared/{team.ann}", inbox, eve="lr")
    team.share("Public/News", Folder({1: "n"}), ann="lr", eve="lr")
    said = team.copy(team.ann, team.eve, status=1)
    assert f"INBOX: the rights of {team.eve}@example.org have no effect" in said and "it belongs to another domain" in said
    assert "is read in several domains" in said and team.rights(team.eve, "Shared Folders/News") == "lr"


def test_rights_in_files(team, tmp_path):
    for name, acl in (".HR", '# staff\nuser=ann lws :read\n"user=bob" l\nuser=anyone lr\n'), (".Open", "anyone lr\nuser=bob\n"), (".None", None):
        (tmp_path / "public" / name / "cur").mkdir(parents=True)
        (tmp_path / "public" / name / "cur/1:2,").write_bytes(mail(name))
        if acl:
            (tmp_path / "public" / name / "dovecot-acl").write_text(acl)
    assert "None: is private until" in team.run("--maildir", tmp_path / "public", "--shared", "Files", "--server", "backenda")
    found = [[team.rights(user, "Shared Folders/Files/" + name) for user in ("ann", "bob", "eve")] for name in ("HR", "Open", "None")]
    assert found == [["lrsw", "l", ""], ["lr", "", "lr"], ["", "", ""]]
