"""A deleted mailbox is kept for `expunge_delay`. Nobody but an administrator of its server can tell it from one that is gone, and he can
have it back. On a backend, and through a frontend."""
import json
import re

import pytest

from imap_commands import ok
from local import Lmtp
from roost import FORMAT_LEVEL, Murder, http, wait_for

MAIL = b"Subject: kept\r\n\r\ntext\r\n"


@pytest.fixture(autouse=True)
def keeps(fronted):
    """A server keeps what is deleted once all its members can read that."""
    for d in fronted.members.values():
        wait_for(lambda d=d: json.loads(http(f"127.0.0.1:{d.admin}", "/status.json")[1])["format_level"] >= FORMAT_LEVEL, "the level is raised")


@pytest.fixture
def admin(fronted):
    def purge():
        for name in deleted(a):
            ok(a.cmd(f"DELETE {name}"))
    a = fronted.raw().login("admin")
    purge()  # of other tests
    yield a
    purge()
    a.close()


def deleted(admin, pattern="DELETED/*"):
    return [x.split(' "/" ')[1] for x in ok(admin.cmd(f'LIST "" "{pattern}"')) if "NonExistent" not in x]


def status(c, name, item):
    return re.search(item + r" \(?([^ )]+)", ok(c.cmd(f"STATUS {name} ({item})"))[0])[1]


def fill(c, name):
    ok(c.cmd(f"CREATE {name}"))
    ok(c.cmd(b"APPEND %s (\\Flagged) {%d+}\r\n%s" % (name.encode(), len(MAIL), MAIL)))


def test_mailbox_of_the_same_name_is_another_one(session, admin):
    c = session()
    ids = set()
    for _ in range(20):  # within a second
        fill(c, "Work")
        ids.add((status(c, "Work", "MAILBOXID"), status(c, "Work", "UIDVALIDITY")))
        assert status(c, "Work", "MESSAGES") == "1"
        ok(c.cmd("DELETE Work"))
        assert c.cmd("SELECT Work")[1].startswith("NO [NONEXISTENT]")
    assert len({i for i, _ in ids}) == len({v for _, v in ids}) == 20
    assert len(deleted(admin)) == 20


def test_users_cannot_tell_it_from_one_that_is_gone(session, admin, fronted):
    c = session()
    fill(c, "Work")
    ok(c.cmd("SETACL Work anyone lrswipkxtea"))
    ok(c.cmd("DELETE Work"))
    name, = deleted(admin)
    assert re.fullmatch(r"DELETED/user/fred/Work/[0-9A-F]{8}", name)
    for user in (c, session("bob")):
        for pattern in ("*", "%", "Shared Folders/*", "Shared Folders/DELETED/*", "*DELETED*"):
            assert not [x for x in ok(user.cmd(f'LIST "" "{pattern}"')) if "DELETED" in x]
        seen, gone = f'"Shared Folders/{name}"', '"Shared Folders/DELETED/none"'
        for line in ("SELECT %s", "STATUS %s (MESSAGES)", "DELETE %s", "RENAME %s Mine", "GETACL %s", "MYRIGHTS %s", "SETACL %s bob lr",
                     "GETQUOTAROOT %s", "GETMETADATA %s /shared/comment", "APPEND %s {1+}\r\nx", "CREATE %s"):
            assert user.cmd(line % seen)[1] == user.cmd(line % gone)[1], line
    lmtp = Lmtp(f"127.0.0.1:{fronted.first.lmtp}")
    assert lmtp.deliver("eve@example.org", ["+" + name], MAIL)[0][0] == 550
    lmtp.close()
    # Nor does it get in an administrator's way.
    assert not [x for x in ok(admin.cmd('LIST "" *')) if "DELETED" in x]
    assert admin.cmd("CREATE DELETED/user/fred/Work/00000001")[1].startswith("NO [CANNOT]")


def test_administrator_looks_into_it_and_has_it_back(session, admin):
    c = session()
    fill(c, "Work")
    ok(c.cmd("SETACL Work bob lr"))
    ok(c.cmd('SETMETADATA Work (/shared/comment "plans")'))
    had = status(c, "Work", "MAILBOXID"), status(c, "Work", "UIDVALIDITY")
    ok(c.cmd("DELETE Work"))
    name, = deleted(admin)
    assert "* 1 EXISTS" in ok(admin.cmd(f"EXAMINE {name}"))
    assert r"\Flagged" in ok(admin.cmd("FETCH 1 FLAGS"))[0]
    ok(admin.cmd("UNSELECT"))
    ok(admin.cmd(f"RENAME {name} user/fred/Work"))
    assert deleted(admin) == []
    wait_for(lambda: c.cmd("SELECT Work")[1].startswith("OK"), "it is back")
    assert r"\Flagged" in ok(c.cmd("FETCH 1 FLAGS"))[0]
    assert (status(c, "Work", "MAILBOXID"), status(c, "Work", "UIDVALIDITY")) == had
    assert "bob lr" in ok(c.cmd("GETACL Work"))[0]
    assert "plans" in ok(c.cmd("GETMETADATA Work /shared/comment"))[0]
    ok(c.cmd("UNSELECT"))
    ok(c.cmd("DELETE Work"))
    name, = deleted(admin)
    ok(admin.cmd(f"DELETE {name}"))  # for good
    assert deleted(admin) == []


def test_it_counts_for_no_quota(session, admin):
    c = session()
    fill(c, "Work")
    fill(c, "Work/Sub")
    ok(admin.cmd("SETQUOTA user/fred (MAILBOX 50 MESSAGE 50)"))
    ok(admin.cmd("SETQUOTA user/fred/Work (MESSAGE 7)"))
    before = ok(c.cmd("GETQUOTAROOT INBOX"))[1]
    ok(c.cmd("DELETE Work"))
    # What is below it still has the root.
    assert "MESSAGE 1 7" in ok(c.cmd("GETQUOTAROOT Work/Sub"))[1]
    assert ok(c.cmd("GETQUOTAROOT INBOX"))[1] == before
    ok(c.cmd("DELETE Work/Sub"))
    assert ok(c.cmd("GETQUOTAROOT INBOX"))[1] == before
    assert admin.cmd("GETQUOTA user/fred/Work")[1].startswith("NO")
    # It comes back whatever the limit.
    ok(admin.cmd("SETQUOTA user/fred (MAILBOX 0)"))
    for name in deleted(admin):
        ok(admin.cmd(f"RENAME {name} {name[8:-9]}"))
    ok(admin.cmd("SETQUOTA user/fred ()"))
    for name in ("Work/Sub", "Work"):
        ok(c.cmd(f"DELETE {name}"))


def test_sessions_hear_of_a_deletion(session, admin):
    reader, listener, c = session(), session(), session()
    fill(c, "Work")
    wait_for(lambda: reader.cmd("SELECT Work")[1].startswith("OK"), "it is there")
    ok(listener.cmd("NOTIFY SET (PERSONAL (MailboxName))"))
    ok(c.cmd("DELETE Work"))

    def told():
        lines = ok(listener.cmd("NOOP"))
        assert not [x for x in lines if "DELETED" in x or "OLDNAME" in x]
        return [x for x in lines if "NonExistent" in x and "Work" in x]
    wait_for(told, "the listener hears of it")
    with pytest.raises(EOFError, match="BYE"):
        while True:
            reader.cmd("NOOP")
    name, = deleted(admin)
    ok(admin.cmd(f"RENAME {name} user/fred/Work"))
    wait_for(lambda: [x for x in ok(listener.cmd("NOOP")) if x.startswith("* LIST") and "Work" in x], "it is there again")
    ok(c.cmd("DELETE Work"))


def test_long_name_loses_its_end(session, admin):
    c = session()
    long = "x" * 460
    fill(c, long)
    ok(c.cmd(f"DELETE {long}"))
    name, = deleted(admin)
    assert name.startswith("DELETED/user/fred/xxx") and len(name) == 480


@pytest.mark.parametrize("mode,delay", [("delayed", 2), ("delayed", 0), ("immediate", 3600)])
def test_it_goes_for_good_when_its_time_is_over(mode, delay):
    m = Murder(users=["fred"], limits={"delete_mode": mode, "expunge_delay": delay}, site=False).start()
    try:
        m.create_user("fred")
        wait_for(lambda: json.loads(http(f"127.0.0.1:{m.first.admin}", "/status.json")[1])["format_level"] >= FORMAT_LEVEL, "the level is raised")
        c, a = m.raw().login("fred"), m.raw().login("admin")
        for i in range(12):
            fill(c, f"Work{i}")
            ok(c.cmd(f"DELETE Work{i}"))
        if delay == 2:
            assert deleted(a)
            wait_for(lambda: not deleted(a), "all are gone")
            wait_for(lambda: "driver.deleted.purged" in m.first.text(), "it is logged")
        else:
            assert not deleted(a)
        c.close()
        a.close()
    finally:
        m.stop()
