"""Which rights a new folder gets while the INBOX is shared, by every route, and how `roost acl list` finds those of others."""
import contextlib
import shlex

import pytest

import api_site
from imap_commands import must, refused
from jmap import MAIL, URN, USING, JmapCluster, message
from managesieve import install
from roost import wait_for

ALL = set("lrswipkxtean")
SHARING = [*USING, URN + "mail:share"]


@contextlib.contextmanager
def running(backends=None, **values):
    site = JmapCluster(backends, spam_to_junk="yes", **values).start()
    try:
        yield site
    finally:
        site.stop()


@pytest.fixture(scope="module")
def site():
    with running() as site:
        yield site


class Office:
    """The owner's INBOX has a grant to a colleague on another server, one to anyone, a denial, and reduced rights for the owner."""

    def __init__(self, site):
        self.site, self.owner, self.colleague = site, site.new_user("backenda"), site.new_user("backendb")
        self.own = "INBOX/" if site.values.get("altnamespace") == "no" else ""
        self.theirs = ("user/" if self.own else "Other Users/") + self.owner.name
        for entry in f"{self.colleague.name} lrswipkxte", "anyone p", "-stranger r", f"{self.owner.name} lrswipkxtea":
            self.owner.imap(f"SETACL INBOX {entry}")
        self.shared, self.private = self.acl(), {self.owner.name: ALL}
        wait_for(lambda: self.colleague.imap(f'LIST "" "{self.theirs}"'), "the frontend knows the share")

    def close(self):
        self.owner.close()
        self.colleague.close()

    def path(self, folder=""):
        return f"user/{self.owner.name}/{folder}".rstrip("/")

    def acl(self, folder=""):
        words = shlex.split(self.site.admin(f'GETACL "{self.path(folder)}"')[-1])[3:]
        return {who: set(rights) - set("cd") for who, rights in zip(words[::2], words[1::2])}

    def create_by_jmap(self, creator, **mailbox):
        arguments = {"accountId": self.owner.account, "create": {"m": mailbox}}
        return creator.responses(("Mailbox/set", arguments), using=SHARING)[0][1]

    def deliver_by_script(self, user, folder):
        install(self.site.front.sieve, user.name, f'require ["fileinto", "mailbox"]; fileinto :create "{folder}";')
        user.deliver()

    def create_by_every_route(self):
        """The ACLs of the new folders, by their names."""
        self.owner.imap(f"CREATE {self.own}Imap")
        self.owner.imap(f"CREATE {self.own}Missing/Parent")
        self.owner.imap(f"CREATE {self.own}Special (USE (\\Archive))")
        self.owner.imap(f"RENAME INBOX {self.own}Renamed")
        self.colleague.imap(f'CREATE "{self.theirs}/Colleague"')
        self.site.admin(f"CREATE {self.path('Admin')}")
        self.site.roost("folder", "create", "--user", self.owner.name, "Command")
        assert self.create_by_jmap(self.owner, name="Jmap")["created"]
        self.owner.deliver(message(X_Spam_Flag="YES"))
        self.deliver_by_script(self.owner, f"{self.own}Sieve")
        self.site.admin(f"CREATE {self.path('Far')} backendb")  # last, because JMAP serves no account on two servers
        return {name: self.acl(name) for name in "Imap Missing/Parent Special Renamed Colleague Admin Far Command Jmap Junk Sieve".split()}


@pytest.fixture
def office(site):
    with contextlib.closing(Office(site)) as office:
        yield office


@pytest.mark.smoke
def test_folders_beside_the_inbox_are_private(office):
    acls = office.create_by_every_route()
    assert acls == dict.fromkeys(acls, office.private)
    with contextlib.closing(office.site.at(office.colleague.name)) as colleague:
        must(colleague, f'EXAMINE "{office.theirs}"')
        for name in acls:
            refused(colleague, f'EXAMINE "{office.theirs}/{name}"')
            refused(colleague, f'DELETE "{office.theirs}/{name}"')


def test_folders_that_are_shown_below_another_inherit(office):
    owner = office.owner
    owner.imap("CREATE INBOX/Imap")
    owner.imap("CREATE INBOX/Missing/Parent")
    office.colleague.imap(f'CREATE "{office.theirs}/INBOX/Colleague"')
    assert office.create_by_jmap(office.colleague, name="Jmap", parentId=owner.mailbox_id())["created"]
    office.deliver_by_script(owner, "INBOX/Sieve")
    for name in "Imap", "Missing/Parent", "Colleague", "Jmap", "Sieve":
        assert office.acl(f"INBOX/{name}") == office.shared, name

    owner.imap("CREATE Team")
    owner.imap(f"SETACL Team {office.colleague.name} lrik")
    owner.imap("CREATE Team/Imap")
    assert office.create_by_jmap(office.colleague, name="Jmap", parentId=owner.mailbox_id("Team"))["created"]
    office.deliver_by_script(owner, "Team/Sieve")
    for name in "Imap", "Jmap", "Sieve":
        assert office.acl(f"Team/{name}") == {**office.private, office.colleague.name: set("lrik")}, name


def test_folders_with_reserved_names(office):
    for name in "Other Users", "Inbox", "INBOX":
        office.owner.imap(f'CREATE "Alt Folders/{name}"')
        assert office.acl(name) == office.private, name
    for name in "Other Users", "INBOX":
        office.owner.imap(f'SETACL "Alt Folders/{name}" reader lr')
    office.owner.imap('CREATE "Alt Folders/Other Users/Below"')
    assert "reader" in office.acl("Other Users/Below")
    office.owner.imap("CREATE INBOX/Apart")  # only its internal name is below that of "Alt Folders/INBOX"
    assert office.acl("INBOX/Apart") == office.private


def test_a_colleague_creates_no_hidden_folder_by_jmap_or_sieve(site):
    with contextlib.closing(Office(site)) as office, contextlib.closing(site.new_user("backenda")) as neighbour:
        office.owner.imap(f"SETACL INBOX {neighbour.name} lrik")
        office.deliver_by_script(neighbour, f"{office.theirs}/Sieve")
        assert "MESSAGES 1" in neighbour.imap("STATUS INBOX (MESSAGES)")[0]
        assert not office.colleague.session()["accounts"][office.owner.account]["accountCapabilities"][MAIL]["mayCreateTopLevelMailbox"]
        assert office.create_by_jmap(office.colleague, name="Jmap")["notCreated"]["m"]["type"] == "forbidden"
        assert len(office.owner.imap('LIST "" *')) == 1


def test_jmap_shares_a_new_mailbox_as_requested(office):
    reader = {office.colleague.account: {"mayReadItems": True}}
    assert office.create_by_jmap(office.owner, name="Open", shareWith=reader)["created"]
    assert office.acl("Open") == {**office.private, office.colleague.name: set("lr")}
    office.owner.imap("CREATE Missing/Parent")
    [placeholder] = [box["id"] for box in office.owner.call("Mailbox/get")["list"] if box["name"] == "Missing"]
    assert office.create_by_jmap(office.owner, name="Below", parentId=placeholder)["created"]
    assert office.acl("Missing/Below") == office.private


def test_an_address_reaches_only_folders_that_accept_mail(office):
    office.owner.imap("CREATE Lists")
    for folder in "Lists", "Absent":
        office.owner.deliver(recipient=f"{office.owner.name}+{folder}")
    assert "MESSAGES 2" in office.owner.imap("STATUS INBOX (MESSAGES)")[0]
    assert len(office.owner.imap('LIST "" *')) == 2


def test_imported_undeleted_and_restored_folders_are_private(office, tmp_path):
    site, owner = office.site, office.owner
    for name in "Undeleted", "Restored":
        owner.imap(f"CREATE {name}")
    site.roost("backup", tmp_path / "backup", site.members["backenda1"])
    for name in "Undeleted", "Restored":
        owner.imap(f"DELETE {name}")
    site.roost("undelete", f"user.{owner.name}.Undeleted")
    site.roost("restore", "--from", tmp_path / "backup", "--user", owner.name)
    (tmp_path / "mbox").write_bytes(b"From ann@example.org Mon Nov 23 12:00:00 2026\n" + message())
    site.roost("import", "--mbox", tmp_path / "mbox", "--folder", "Imported", owner.name, "--state", tmp_path / "state")
    for name in "Undeleted", "Restored", "Imported":
        assert office.acl(name) == office.private, name


def test_without_altnamespace_only_jmap_shows_folders_beside_the_inbox():
    with running(altnamespace="no") as site, contextlib.closing(Office(site)) as office:
        acls = office.create_by_every_route()
        assert acls == {**dict.fromkeys(acls, office.shared), "Jmap": office.private}


def test_with_cyrus_behaviour_every_folder_inherits():
    with running(cyrus_behaviour="yes") as site, contextlib.closing(Office(site)) as office:
        assert office.colleague.session()["accounts"][office.owner.account]["accountCapabilities"][MAIL]["mayCreateTopLevelMailbox"]
        assert office.create_by_jmap(office.colleague, name="Theirs")["created"]
        acls = office.create_by_every_route()
        assert acls == dict.fromkeys(acls, office.shared)
        assert office.acl("Missing") == office.shared
        copies = {entry["folder"] for entry in site.json("acl", "list", "--user", office.owner.name)["entries"] if entry["same_as_inbox"]}
        assert copies == {office.path(name) for name in (*acls, "Missing", "Theirs")}


def test_after_a_failover_and_a_move():
    with running({"backenda": ["backenda1", "backenda2"], "backendb": ["backendb1"]}) as site, contextlib.closing(Office(site)) as office:
        office.owner.imap("CREATE Before")
        site.wait_master().kill()
        office.owner.imap("CREATE Failover")
        site.roost("user", "move", office.owner.name, "backendb")
        office.owner.imap("CREATE Move")
        office.owner.imap("CREATE INBOX/Below")
        assert [office.acl(name) for name in ("Before", "Failover", "Move", "INBOX/Below")] == [*[office.private] * 3, office.shared]


def test_the_list_of_rights(site):
    with contextlib.closing(site.new_user()) as owner, contextlib.closing(site.new_user()) as other:
        top = f"user/{owner.name}"
        assert "only the owners" in site.roost("acl", "list", "--user", owner.name)
        site.roost("group", "create", "staff")
        site.admin(f"CREATE {top}/Far backendb")
        other.imap("SETACL INBOX anyone lr")
        for line in ("CREATE Private", "CREATE Z&APw-rich", "SETACL INBOX mary lrs", "SETACL Far mary lrs", "SETACL Far group:staff lr", "SETACL Far anyone p",
                     "SETACL Z&APw-rich mary lr", "SETACL Z&APw-rich -mary r", 'SETACL Z&APw-rich "%s \\"x\\"" lr'):
            owner.imap(line)
        entries = site.json("acl", "list", "--user", owner.name)["entries"]
        assert [tuple(e[key] for key in ("folder", "server", "identifier", "rights", "reads", "same_as_inbox")) for e in entries] == [
            (top, "backenda", "mary", "lrs", True, None),
            (f"{top}/Far", "backendb", "anyone", "p", False, False),
            (f"{top}/Far", "backendb", "group:staff", "lr", True, False),
            (f"{top}/Far", "backendb", "mary", "lrs", True, True),
            (f"{top}/Zürich", "backenda", '%s "x"', "lr", True, False),
            (f"{top}/Zürich", "backenda", "-mary", "r", False, False),
            (f"{top}/Zürich", "backenda", "mary", "lr", False, False)]
        assert ["mary", "lrs", "yes", "yes", f"{top}/Far"] in [line.split() for line in site.roost("acl", "list", "--user", owner.name).splitlines()]
        everybody = site.json("acl", "list")["entries"]
        assert all(entry in everybody for entry in entries) and any(entry["folder"] == f"user/{other.name}" for entry in everybody)

        first = site.json("acl", "list", "--user", owner.name, "--limit", 3)
        site.roost("acl", "remove", f"{top}/Far", "anyone")
        second = site.json("acl", "list", "--user", owner.name, "--limit", 4, "--from", first["next"])
        assert (first["entries"], second["entries"], second["next"]) == (entries[:3], entries[3:], None)
        assert "no page" in site.roost("acl", "list", "--from", "nonsense", status=1)
        assert "no user nobody" in site.roost("acl", "list", "--user", "nobody", status=1)


def test_the_list_of_shared_folders(site):
    assert "no such folders" in site.roost("acl", "list", "--domain", "nowhere.example")
    for name in "Gone", "Open", "Open/Below", "Closed":
        site.admin(f"CREATE {name}")
    for name in "Gone", "Open", "Open/Below":
        site.admin(f"SETACL {name} anyone lr")
    site.admin("DELETE Gone")
    first = site.json("acl", "list", "--shared", "--limit", 1)
    entries = first["entries"] + site.json("acl", "list", "--shared", "--from", first["next"])["entries"]
    assert [(e["folder"], e["identifier"], e["reads"], e["same_as_inbox"]) for e in entries] == [(f, "anyone", True, None) for f in ("Open", "Open/Below")]
    assert all(e["folder"].startswith("user/") for e in site.json("acl", "list")["entries"])


def test_the_api_lists_only_the_callers_domain():
    site = api_site.start()
    try:
        for owner in "fred", "ann@one.example", "tom@two.example":
            with contextlib.closing(site.m.at(owner)) as c:
                for line in "SETACL INBOX anyone lr", "CREATE Work", "SETACL Work anyone lr", "SETACL Work boss lrs":
                    must(c, line)
        ann = site.one.items("/rights", limit=1)
        assert [(e["folder"], e["identifier"], e["preset"], e["same_as_inbox"]) for e in ann] == [
            ("user/ann@one.example", "anyone", None, None),
            ("user/ann/Work@one.example", "anyone", None, True),
            ("user/ann/Work@one.example", "boss@one.example", "read", False)]
        assert site.one.items("/rights", q="work") == ann[1:]
        for query in {"user": "ann@one.example"}, {"domain": "one.example"}:
            assert site.admin.items("/rights", limit=1, **query) == ann
        assert len(site.admin.items("/rights", limit=2)) == 9
        assert {e["folder"] for e in site.admin.items("/rights", domain="example.org")} == {"user/fred", "user/fred/Work"}
        for query in {"user": "tom@two.example"}, {"user": "fred"}, {"domain": "two.example"}:
            site.one.refused(403, "GET", "/rights", **query)
    finally:
        site.m.stop()
