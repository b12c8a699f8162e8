"""Commands on mailboxes of which some are on another server: all of it is done, or none, and the answer says why. On a backend, and through a
frontend. Rights that come from a mailbox on another server count, too."""
import pytest

from imap_commands import acl_of, no, ok


@pytest.fixture
def admin(fronted, port):
    """Fred's INBOX is on one server, his Archive and what is below it on the other."""
    direct = fronted.raw(fronted.frontends[0].imap).login("admin")
    for line in ("DELETE user/fred/Archive/2026", "DELETE user/fred/Archive", "DELETE user/fred/Box/far", "DELETE user/fred/Box", "DELETE team"):
        direct.cmd(line)
    ok(direct.cmd("CREATE user/fred/Archive backendb"))
    c = fronted.raw(port).login("admin")
    yield c
    for line in ("DELETE user/fred/Archive/2026", "DELETE user/fred/Archive", "DELETE user/fred/Box/far", "DELETE user/fred/Box", "DELETE team"):
        direct.cmd(line)
    direct.close()
    c.close()


def names(fronted):
    c = fronted.raw(fronted.frontends[0].imap).login("admin")
    lines = ok(c.cmd('LIST "" user/*'))
    c.close()
    return {x.rsplit(" ", 1)[1].strip('"') for x in lines if "NonExistent" not in x}


def test_a_user_goes_whole_or_not_at_all(fronted, admin):
    before = names(fronted)
    assert {"user/fred", "user/fred/Archive"} <= before
    ok(admin.cmd("RENAME user/fred user/fritz"))
    assert names(fronted) == {x.replace("user/fred", "user/fritz") for x in before}
    ok(admin.cmd("RENAME user/fritz user/fred"))
    assert names(fronted) == before
    # Not at all: there is somebody of that name.
    assert "ALREADYEXISTS" in no(admin.cmd("RENAME user/fred user/ann")[1])
    assert names(fronted) == before
    far = fronted.raw(fronted.frontends[0].imap).login("admin")
    for line in ("CREATE user/gone backenda", "CREATE user/gone/Far backendb"):
        ok(far.cmd(line))
    ok(admin.cmd("DELETE user/gone"))
    assert names(fronted) == before
    far.close()


def test_nobody_takes_over_an_account(fronted, session):
    """Whoever may do all in a colleague's INBOX does not get the account by renaming it, nor what is below by renaming a part."""
    far = fronted.raw(fronted.frontends[0].imap).login("admin")
    ok(far.cmd("CREATE user/ann/Box"))
    ok(far.cmd("CREATE user/ann/Box/secret"))
    before = names(fronted)
    bob = session("bob")
    try:
        for rights in ("lx", "lrd", "lrswipkxtean"):
            ok(far.cmd(f"SETACL user/ann bob {rights}"))
            for new in ("Hers", '"Other Users/ann2"', '"Other Users/fred/Hers"'):
                assert no(bob.cmd(f'RENAME "Other Users/ann" {new}')[1]), (rights, new)
            assert no(bob.cmd('DELETE "Other Users/ann"')[1])
        ok(far.cmd("SETACL user/ann/Box bob lrswipkxtean"))
        answer = no(bob.cmd('RENAME "Other Users/ann/Box" Hers')[1])
        assert "NOPERM" in answer and "secret" not in answer
        assert names(fronted) == before
    finally:
        for line in ("DELETEACL user/ann bob", "DELETE user/ann/Box/secret", "DELETE user/ann/Box"):
            ok(far.cmd(line))
        far.close()


def test_a_tree_is_renamed_whole_or_not_at_all(fronted, admin, session):
    fred = session()
    far = fronted.raw(fronted.frontends[0].imap).login("admin")
    ok(fred.cmd("CREATE Box"))
    ok(far.cmd("CREATE user/fred/Box/far backendb"))
    before = names(fronted)
    assert "Box/far on backendb" in no(fred.cmd("RENAME Box Sent")[1])
    assert names(fronted) == before
    # Who may not know of the one that is elsewhere is not told its name.
    for line in ("SETACL user/fred/Box bob lxa", 'SETACL user/fred/Box/far bob ""', "SETACL user/fred bob lk"):
        ok(far.cmd(line))
    bob = session("bob")
    answer = no(bob.cmd('RENAME "Other Users/fred/Box" "Other Users/fred/Sent"')[1])
    assert "another server" in answer and "far" not in answer
    ok(far.cmd("DELETEACL user/fred bob"))
    # Without it Box can go; what is only beside it by its name does not matter.
    ok(far.cmd("DELETE user/fred/Box/far"))
    ok(far.cmd("CREATE user/fred/Boxes backendb"))
    ok(fred.cmd("RENAME Box Sent"))
    for line in ("DELETE Sent", "DELETE Boxes"):
        ok(fronted.raw(fronted.frontends[0].imap).login("fred").cmd(line))
    far.close()


def test_arguments_are_not_passed_over(fronted, admin):
    ok(admin.cmd("CREATE user/fred/Box"))
    before = names(fronted)
    for command in ("RENAME user/fred/Box user/fred/Box2 backendb", "RENAME user/fred/Box user/fred/Box2 nowhere",
                    "RENAME user/fred/Box user/fred/Box2 backenda!nowhere", "CREATE team backenda!nowhere", "CREATE team nowhere", "CREATE team nowhere!default"):
        assert "CANNOT" in no(admin.cmd(command)[1]), command
        assert names(fronted) == before
    for where in ("backenda", "backenda!default", "default"):
        ok(admin.cmd(f"RENAME user/fred/Box user/fred/Box2 {where}"))
        ok(admin.cmd("RENAME user/fred/Box2 user/fred/Box"))


def test_only_administrators_choose_a_server(fronted, admin, session):
    fred = session()
    answer = no(fred.cmd("CREATE Box backendb")[1])
    assert "NOPERM" in answer or "CANNOT" in answer
    ok(fred.cmd("CREATE Box backenda"))


def test_what_is_above_may_be_on_another_server(fronted, admin, session):
    """The right to create comes from it, and the ACL of what is made."""
    far = fronted.raw(fronted.frontends[0].imap).login("admin")
    fred, bob = session(), session("bob")
    ok(far.cmd("SETACL user/fred/Archive ann lr"))
    ok(fred.cmd("CREATE Box"))
    ok(fred.cmd("RENAME Box Archive/Box"))
    assert "ann" not in acl_of(fred, "Archive/Box"), "RENAME leaves it as it is"
    ok(fred.cmd("RENAME Archive/Box Box"))
    # On a backend the mailbox is made there, below one that is elsewhere.
    ok(fred.cmd("CREATE Archive/2026"))
    assert acl_of(fred, "Archive/2026").get("ann") == "lr"
    ok(fred.cmd("DELETE Archive/2026"))
    ok(bob.cmd("CREATE Mine"))
    try:
        for rights, may in (("lrx", False), ("k", True)):
            ok(far.cmd(f"SETACL user/fred/Archive bob {rights}"))
            for command, back in (('CREATE "Other Users/fred/Archive/x"', "DELETE user/fred/Archive/x"),
                                  ('RENAME Mine "Other Users/fred/Archive/x"', "RENAME user/fred/Archive/x user/bob/Mine")):
                answer = bob.cmd(command)[1]
                assert answer.startswith("OK" if may else "NO [NOPERM]"), (rights, command, answer)
                if may:
                    ok(far.cmd(back))
    finally:
        ok(far.cmd("DELETE user/bob/Mine"))
        far.close()
