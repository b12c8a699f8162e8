"""`roost import` and the user it writes to: odd names, mail that came first, reused names and renames."""
import pytest

from imap_source import mail
from importing import Importer, cluster  # noqa: F401
from receiving import guid, mailbox, record


@pytest.fixture
def site(cluster, tmp_path):  # noqa: F811
    s = Importer(cluster, tmp_path)
    s.root, s.user = tmp_path / "mail", "n" + s.user
    write(s, {"cur/1:2,": mail("a"), "cur/2:2,": mail("b")})
    return s


def write(site, files):
    for name, content in files.items():
        (site.root / name).parent.mkdir(parents=True, exist_ok=True)
        (site.root / name).write_bytes(content)


def run_list(site, line, **how):
    (site.root.parent / "list").write_text(line + "\n")
    return site.run("--maildir", site.root, "--users", site.root.parent / "list", **how)


@pytest.mark.parametrize("line", ["a (Fred)", "a\t(Fred, sales)", "a ; Fred", "a ;Fred", "a\t; Fred", "a // Fred", "a - Fred", "a,(Fred)", "a,- Fred"])
def test_a_remark_is_no_new_name(site, line):
    out = run_list(site, "# users\n" + line, status=1)
    assert "list:2: " in out and "remark" in out and "Fred" not in out


def test_a_name_with_a_domain_gets_the_warning_of_user_create(site):
    assert "gets mail only if" in run_list(site, "a L12@Example.org")
    assert "gets mail only if" not in run_list(site, f"a {site.user}")


def test_mail_in_the_inbox_does_not_cost_other_folders_their_uids(site):
    write(site, {".Work.Old/dovecot-uidlist": b"3 V77 N7\n5 :5\n6 :6\n", ".Work.Old/cur/5:2,": mail("c"), ".Work.Old/cur/6:2,": mail("d")})
    with site.client("admin") as c:
        assert c.create(f"user/{site.user}")[0] == "OK"
    with site.client() as c:
        assert c.append("INBOX", None, None, mail("first"))[0] == c.setacl("INBOX", "bob", "lr")[0] == "OK"
    site.run(site.user, "--maildir", site.root)
    assert site.flags("Work/Old") == {5: "c", 6: "d"} and len(site.flags()) == 3
    with site.client() as c:
        assert b"UIDVALIDITY 77" in c.status("Work/Old", "(UIDVALIDITY)")[1][0] and b"bob" not in c.getacl("Work/Old")[1][0]
    assert site.user not in site.run("list", command="standby")
    assert site.folders() == {"INBOX", "Work/Old"}


def leave_standby_folder(site, *bodies):
    """A folder that is pushed without its INBOX stays a standby copy."""
    with site.client("admin") as c:
        for body in bodies:
            assert c.xatom("SYNCAPPLY", b"MESSAGE (%%{default %s %d}\r\n%s)" % (guid(body).encode(), len(body), body))[0] == "OK"
        push = mailbox(f"user.{site.user}.Work", len(bodies), [record(uid, body) for uid, body in enumerate(bodies, 1)])
        assert c.xatom("SYNCAPPLY", push.removeprefix("APPLY "))[0] == "OK"
    assert site.user in site.run("list", command="standby")


def test_an_empty_standby_folder_is_not_inherited(site):
    leave_standby_folder(site)
    site.run(site.user, "--maildir", site.root)
    assert site.folders() == {"INBOX"} and site.user not in site.run("list", command="standby")


def test_standby_mail_is_neither_inherited_nor_dropped(site):
    leave_standby_folder(site, mail("private"))
    assert "roost standby drop" in site.run(site.user, "--maildir", site.root, status=1)
    site.run("drop", f"user.{site.user}", command="standby")
    site.run(site.user, "--maildir", site.root)
    assert site.folders() == {"INBOX"}
