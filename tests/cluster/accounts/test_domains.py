"""Domains, their administrators and their quotas, and `roost quota`, in a cluster of two servers."""
import base64
import re

import pytest

from api_cluster import DOMAINS
from local import LocalMurder, connect, password_of, take_over
from operation import literal
from partitions import fill, mail, said
from roost import SMALL_SEGMENTS, Raw, wait_for


def refusal(m, *words):
    done = m.roost(*words, check=False)
    assert done.returncode != 0 and done.stdout == "", done
    return done.stderr


def add_domains(m, *domains):
    for domain in domains:
        m.roost("domain", "create", domain)


def add(m, user, server="backenda"):
    m.create_account(user, server, password=password_of(user))
    return connect(m, user)


def deliver(m, user, size=0):
    lmtp = m.lmtp()
    (code, _), = lmtp.deliver("a@example.net", [user], mail(0, size).encode())
    lmtp.close()
    return code


def used(m, domain):
    return m.json("domain", "show", domain)["used_kb"]


def running(site):
    with LocalMurder(users=(), restart=False, settings={**SMALL_SEGMENTS, **DOMAINS}, frontend_settings=DOMAINS, site=site) as m:
        wait_for(lambda: m.roost("domain", "create", "first.example", "--quota", "1G", check=False).returncode == 0, "the site has its naming rules")
        yield m


@pytest.fixture(scope="module")
def m():
    yield from running(site=None)


@pytest.fixture(scope="module")
def older():
    """With the released defaults: a new user adds their domain, and its administrators have Cyrus's names and can log in at backends."""
    yield from running(site=False)


def refused(c, command, code):
    return c.cmd(command)[1].startswith(f"NO [{code}]")


def is_closed(c):
    try:
        c.cmd("NOOP")
    except (EOFError, ConnectionError):
        return True
    return False


def act_as(m, admin, user, daemon=None):
    """Returns the connection to DAEMON or a frontend, and whether the login has succeeded."""
    c = Raw(int((daemon or m.info["frontends"][0])["imap"].rsplit(":", 1)[1]), timeout=60)
    c.line()
    end = c.cmd(b"AUTHENTICATE PLAIN " + base64.b64encode(f"{user}\0{admin}\0{password_of(admin.lower())}".encode()))[1]
    return c, end.startswith("OK")


def may_act_as(m, admin, user):
    c, is_accepted = act_as(m, admin, user)
    c.close()
    return is_accepted


@pytest.mark.smoke
@pytest.mark.sanitized
def test_create_set_and_delete(m):
    assert m.roost("domain", "create", "Bücher.Example", "--quota", "1.5G", "--user-quota", "200M").stdout == "xn--bcher-kva.example: created\n"
    assert "already exists" in refusal(m, "domain", "create", "XN--BCHER-KVA.example")
    m.roost("domain", "set", "bücher.example", "--server", "BackendB", "--user-quota", "none")
    settings = {"domain": "xn--bcher-kva.example", "quota_kb": 1536 << 10, "used_kb": 0, "user_quota_kb": None, "server": "backendb", "state": "active"}
    assert m.json("domain", "show", "bücher.example") == {**settings, "admins": [], "users": None, "max_users": None, "aliases": None, "max_aliases": None,
                                                          "address_book": False, "trash_expire_days": None, "junk_expire_days": None}
    assert settings in m.json("domain", "list")["domains"]
    m.roost("domain", "delete", "bücher.example")
    assert "there is no domain" in refusal(m, "domain", "show", "bücher.example")


@pytest.mark.parametrize("words, reason", [
    *((("domain", "create", name), "not a valid domain") for name in ("a..b", "a/b", "a b", "x@y", "a." * 127 + "a")),
    *((("domain", "create", "new.example", "--quota", size), "a size with a unit") for size in ("100", "0M", "1X", "1e9G", "99999999P")),
    (("domain", "create", "new.example", "--server", "nowhere"), "no server nowhere"),
    (("domain", "set", "new.example"), "at least one"),
    (("domain", "set", "new.example", "--quota", "1G"), "there is no domain"),
    (("domain", "delete", "example.org"), "default domain"),
    *((("user", "create", name, "--no-password"), "NAME@DOMAIN") for name in ("joe@", "@example.com", "a@b@example.com", "joe@a..b")),
    (("user", "create", "a+b@example.com", "--no-password"), "'+'"),
    (("quota", "set", "nobody", "1G"), "there is no user nobody"),
    (("quota", "set", "nobody"), "give SIZE"),
    (("quota", "set", "@new.example", "--messages", "5"), "only the size"),
])
def test_bad_input(m, words, reason):
    assert reason in refusal(m, *words)


def test_the_domain_of_an_inbox_appears_and_cannot_be_deleted(older):
    m = older
    admin = connect(m, "admin")
    said(admin, "CREATE user/ann@found.example")
    wait_for(lambda: "found.example" in m.roost("domain", "list").stdout and "ann@found.example" in m.roost("user", "list").stdout, "the domain appears")
    m.roost("domain", "set", "found.example", "--add-admin", "ann")
    assert "still has users, such as ann@found.example" in refusal(m, "domain", "delete", "found.example")
    m.roost("user", "delete", "ann@found.example")
    m.roost("alias", "add", "info@found.example", "ann@elsewhere.example")
    assert "still has aliases" in refusal(m, "domain", "delete", "found.example")


def test_an_administrator_of_a_domain(older):
    m = older
    before = add(m, "boss@one.example")
    for user in "otto@one.example", "vice@one.example", "pia@two.example":
        add(m, user, "backendb")
    assert "must be a user of one.example" in refusal(m, "domain", "set", "one.example", "--add-admin", "pia@two.example")
    assert not may_act_as(m, "boss@one.example", "otto@one.example")
    m.roost("domain", "set", "one.example", "--add-admin", "boss", "--add-admin", "Vice@One.Example", "--quota", "1G")
    wait_for(lambda: is_closed(before), "the session with the old mailbox names ends")
    boss = connect(m, "boss@one.example")
    for command in "SELECT user/otto", "SETQUOTA user/otto (STORAGE 100)", "CREATE user/new", "GETQUOTA @one.example":
        said(boss, command)
    assert "pia" not in said(boss, 'LIST "" *')
    for command in "SELECT user/pia@two.example", "DELETE user/pia@two.example", "GETQUOTA @two.example", "SETQUOTA @one.example ()":
        assert boss.cmd(command)[1].startswith("NO"), command
    assert [may_act_as(m, "boss@one.example", user) for user in ("otto@one.example", "vice@one.example", "pia@two.example")] == [True, False, False]
    otto = connect(m, "otto@one.example")
    acting = [act_as(m, "Boss@One.Example", "otto@one.example", daemon) for daemon in (None, m.daemon(m.master("backendb")))]
    assert all(is_accepted for _, is_accepted in acting)
    m.roost("domain", "set", "one.example", "--remove-admin", "boss")
    for c in boss, *(c for c, _ in acting):
        wait_for(lambda: is_closed(c), "each session with the rights ends")
    said(otto, "SELECT INBOX")
    assert connect(m, "boss@one.example").cmd("SELECT user/otto")[1].startswith("NO")

    m.roost("user", "rename", "vice@one.example", "deputy@one.example")
    assert "user/otto" not in said(add(m, "vice@one.example"), 'LIST "" *')
    assert [a["name"] for a in m.json("domain", "show", "one.example")["admins"]] == ["deputy@one.example"]

    m.roost("user", "rename", "deputy@one.example", "deputy@two.example")
    m.roost("domain", "set", "one.example", "--add-admin", "boss")
    m.roost("user", "rename", "deputy@two.example", "deputy@one.example")
    assert [a["name"] for a in m.json("domain", "show", "one.example")["admins"]] == ["boss@one.example"]


def shown_folders(m, user):
    return {row["name"] for row in m.json("user", "show", user)["mailboxes"]}


def test_both_spellings_of_a_domain_are_one_user(older):
    m = older
    unicode, ascii = "uwe@müller.example", "uwe@xn--mller-kva.example"
    assert "added the domain xn--mller-kva.example" in m.roost("user", "create", unicode, "--password-stdin", text="secret1234\n").stderr
    m.roost("quota", "set", unicode, "1G")
    m.roost("folder", "create", "news@müller.example")
    m.roost("acl", "set", "news@müller.example", unicode, "read")
    for name in unicode, ascii:
        assert m.json("user", "create", name, "--no-password")["users"][0]["result"] == "existed"
        assert deliver(m, name) == 250 and m.json("quota", "show", name)["quotas"][0]["name"] == ascii
        c = Raw(int(m.info["frontends"][0]["imap"].rsplit(":", 1)[1]), timeout=60)
        c.line()
        said(c, b"AUTHENTICATE PLAIN " + base64.b64encode(f"\0{name}\0secret1234".encode()))
        said(c, "SELECT INBOX")
        assert "news" in said(c, 'LIST "" *')
    m.roost("domain", "set", "müller.example", "--add-admin", "uwe")
    assert ascii in m.roost("quota", "list").stdout
    m.roost("user", "rename", unicode, "udo@müller.example")
    assert len(shown_folders(m, "udo@müller.example")) == 6


def test_namesakes_in_two_domains(m):
    add_domains(m, "show.example")
    for user in "dan", "dan@show.example":
        m.roost("user", "create", user, "--no-password")
    m.roost("folder", "create", "--user", "dan", "Mine")
    m.roost("folder", "create", "--user", "dan", "to@show.example")
    assert "user.dan.to@show^example" in m.roost("mailbox", "list").stdout
    inside, outside = shown_folders(m, "dan"), shown_folders(m, "dan@show.example")
    assert (len(inside), len(outside)) == (8, 6) and "user/dan/Sent@show.example" in outside - inside
    assert "in another domain" in refusal(m, "acl", "set", "user/dan/Mine", "dan@show.example", "read")
    assert "NAME@DOMAIN" in refusal(m, "acl", "set", "user/dan/Sent@show.example", "dan", "read")
    assert "nowhere.example is not one of the site's domains" in refusal(m, "alias", "add", "x@nowhere.example", "dan")
    assert m.roost("alias", "add", "x@show.example", "dan@show.example").stderr == ""
    assert "did you mean x@show.example?" in refusal(m, "alias", "add", "y@show.example", "x")


def test_tables_report_new_domains(older, tmp_path):
    m = older
    (tmp_path / "users.csv").write_text("name;password\n" + "".join(f"u{i}@table.example;\n" for i in range(20)) + ";\n;;;;\n")
    assert m.roost("user", "create", "--csv", str(tmp_path / "users.csv")).stderr.count("added the domain table.example") == 1
    (tmp_path / "passwd").write_text("a@passwd.example:{PLAIN}secret1234\nb@passwd.example:{PLAIN}secret1234\n")
    assert m.roost("user", "import-logins", str(tmp_path / "passwd")).stderr.count("added the domain passwd.example") == 1


def test_an_alias_in_an_unknown_domain_gets_a_warning(older):
    older.roost("user", "create", "dan", "--no-password")
    assert "no domain nowhere.example" in older.roost("alias", "add", "x@nowhere.example", "dan").stderr


def test_undelete_accepts_the_names_of_users_and_folders(m):
    add_domains(m, "back.example")
    m.roost("user", "create", "john.doe@back.example", "--no-password")
    said(connect(m, "admin"), "DELETE user/john.doe/Junk@back.example")
    assert "back.example!user.john^doe.Junk is back" in m.roost("undelete", "user/john.doe/Junk@back.example").stdout
    m.roost("user", "delete", "john.doe@back.example")
    m.roost("undelete", "john.doe@back.example", "--as", "j.doe@back.example")
    assert len(shown_folders(m, "j.doe@back.example")) == 6

    m.roost("user", "create", "both", "--no-password")
    m.roost("folder", "create", "both")
    m.roost("user", "delete", "both")
    said(connect(m, "admin"), "DELETE both")
    assert [row["name"] for row in m.json("undelete", "both", "--list")["mailboxes"]] == ["both"]


def test_defaults_for_new_users(m):
    m.roost("domain", "create", "small.example", "--user-quota", "5M", "--server", "backendb")
    m.roost("user", "create", "tom@small.example", "--no-password")
    assert m.json("quota", "show", "tom@small.example")["quotas"][0]["quota_kb"] == 5 << 10
    assert re.search("tom@small.example +backendb", m.roost("user", "list").stdout)


def test_quotas_of_users_and_folders(m):
    carlotta, admin = add(m, "carlotta"), connect(m, "admin")
    fill(carlotta, "INBOX", 2, 10_300)
    said(admin, "CREATE sales")
    said(admin, "CREATE user/carlotta/Far backendb")
    said(admin, "CREATE user/carlotta/Near")
    m.roost("quota", "set", "Carlotta", "1G")
    m.roost("quota", "set", "carlotta", "--messages", "50")
    m.roost("quota", "set", "--folder", "sales", "10M")
    m.roost("quota", "set", "--folder", "user/carlotta/Near", "--folders", "5")
    assert "(STORAGE 20 1048576 MESSAGE 2 50)" in said(carlotta, "GETQUOTAROOT INBOX")
    row = {"name": "carlotta", "kind": "user", "used_kb": 20, "quota_kb": 1 << 20, "messages": 2, "max_messages": 50, "folders": None, "max_folders": None}
    assert m.json("quota", "show", "carlotta") == {"quotas": [row], "has_folders_elsewhere": True}
    assert "roost user gather" in m.roost("quota", "show", "carlotta").stdout

    def listed(*more):
        return {q["name"] for q in m.json("quota", "list", *more)["quotas"] if "@" not in q["name"]}
    assert listed() == {"carlotta", "sales"} and listed("--all") == {"carlotta", "sales", "user/carlotta/Near"}
    m.roost("quota", "remove", "carlotta")
    assert listed() == {"sales"}


def test_a_quota_binds_across_servers(m):
    add_domains(m, "full.example", "free.example")
    ann, bob, admin = add(m, "ann@full.example"), add(m, "bob@full.example", "backendb"), connect(m, "admin")
    add(m, "eve@free.example", "backendb")
    fill(bob, "INBOX", 1, 10_300)
    assert refused(admin, "SETQUOTA @full.example (MESSAGE 5)", "CANNOT") and refused(admin, "SETQUOTA @typo.example (STORAGE 5)", "NONEXISTENT")
    said(admin, "SETQUOTA @Full.Example (STORAGE 100)")
    assert deliver(m, "ann@full.example", 103_000) == 250
    wait_for(lambda: used(m, "full.example") >= 110 and "OVERQUOTA" in said(bob, "SELECT INBOX"), "the other server has the figure")
    assert "* QUOTA @full.example (STORAGE" in said(admin, "GETQUOTA @full.example")
    assert [deliver(m, user) for user in ("ann@full.example", "bob@full.example", "eve@free.example")] == [452, 452, 250]
    assert refused(bob, f"APPEND INBOX {literal(mail(1))}", "OVERQUOTA") and refused(bob, "COPY 1 Trash", "OVERQUOTA")
    said(bob, "MOVE 1 Trash")
    said(admin, "CREATE user/bob/Far@full.example backenda")
    said(bob, "SELECT Trash")
    wait_for(lambda: refused(bob, "COPY 1 Far", "OVERQUOTA"), "the frontend knows the folder")
    said(bob, "MOVE 1 Far")
    said(bob, "SELECT Far")
    said(admin, "SETQUOTA user/bob@full.example (STORAGE 5)")
    assert refused(bob, "MOVE 1 Trash", "OVERQUOTA")
    said(admin, "SETQUOTA user/bob@full.example ()")
    said(bob, "MOVE 1 Trash")
    said(bob, "UNSELECT")
    said(bob, "DELETE Far")

    said(ann, "SELECT INBOX")
    said(ann, r"STORE 1 +FLAGS (\Deleted)")
    said(ann, "EXPUNGE")
    wait_for(lambda: bob.cmd(f"APPEND INBOX {literal(mail(1, 10_300))}")[1].startswith("OK"), "deleting has made room")
    m.roost("user", "move", "bob@full.example", "backenda")
    wait_for(lambda: used(m, "full.example") == 20, "a moved user counts once")
    m.roost("user", "delete", "bob@full.example")
    wait_for(lambda: used(m, "full.example") == 0, "a deleted user does not count")


def test_a_domain_whose_name_begins_like_a_users_tree_is_not_part_of_it(m):
    """The mailbox user.veronica.example!user.will sorts between user.veronica.Drafts and user.veronica.work."""
    m.roost("domain", "create", "user.veronica.example")
    assert add(m, "veronica").cmd("CREATE work")[1].startswith("OK")
    add(m, "will@user.veronica.example")
    for words in ("move", "veronica", "backendb"), ("rename", "veronica", "verena"), ("delete", "verena"):
        m.roost("user", *words)
        assert deliver(m, "will@user.veronica.example") == 250
        assert m.json("user", "show", "will@user.veronica.example")["server"] == "backenda"
        if words[0] == "rename":
            assert deliver(m, "verena+work") == 250 and "work" in m.roost("folder", "list", "--user", "verena").stdout
    assert "MESSAGES 3" in connect(m, "will@user.veronica.example").cmd("STATUS INBOX (MESSAGES)")[0][0]


def test_a_quota_survives_failures(m):
    """This is the last test, because it loses a server."""
    add_domains(m, "hard.example")
    for user, server in ("ann@hard.example", "backenda"), ("bob@hard.example", "backendb"):
        fill(add(m, user, server), "INBOX", 1, 41_000)
    m.roost("quota", "set", "@hard.example", "100K")
    wait_for(lambda: used(m, "hard.example") == 80, "both servers have published")
    m.revive(take_over(m))
    assert deliver(m, "ann@hard.example", 41_000) == 250
    wait_for(lambda: used(m, "hard.example") == 120, "the new master has published")
    bob = connect(m, "bob@hard.example")
    wait_for(lambda: "OVERQUOTA" in said(bob, "SELECT INBOX"), "the other server has the figure")
    m.wait_in_sync("backenda")

    m.kill("mupdate")
    assert [deliver(m, user) for user in ("ann@hard.example", "bob@hard.example")] == [452, 452]
    assert refused(connect(m, "admin"), "SETQUOTA @hard.example ()", "UNAVAILABLE")
    m.revive("mupdate")

    m.kill_together(*m.member_names("backendb"))
    wait_for(lambda: m.roost("server", "forget", "backendb", "--yes", check=False).returncode == 0, "the server is forgotten", 60)
    assert used(m, "hard.example") == 80
    wait_for(lambda: deliver(m, "ann@hard.example") == 250, "its mail no longer counts")
