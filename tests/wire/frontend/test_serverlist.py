"""`serverlist` names the servers on which a frontend puts what is new."""
import pytest

from fixtures import own_murder as m  # noqa: F401
from imap_commands import ok
from lmtp_commands import deliver, post, say
from roost import Murder, Raw, reload

AUTOCREATE = {"autocreate": "yes", "autocreate_post": "yes"}


def start_cluster():
    m = Murder(users=["ann", "bob"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, limits=AUTOCREATE).start()
    m.add_frontend(AUTOCREATE)
    return m


def stored_on(m, server):
    return {line.split()[-1] for line in ok(m.raw(m.members[server + "1"].imap).login("admin").cmd('LIST "" *'))} - {"user"}


@pytest.mark.parametrize("listed, other", [("backenda", "backendb"), ("backendb", "backenda")])
def test_only_listed_servers_get_what_is_new(m, listed, other):
    front = m.frontends[0]
    reload(front, serverlist="unknown " + listed.upper())
    admin = m.raw(front.imap).login("admin")
    names = {"News", *(f"user/u{i}" for i in range(25))}  # more than one server may be ahead of another
    for name in names:
        ok(admin.cmd("CREATE " + name))
    ok(m.raw(front.imap).login("ann").cmd("SELECT INBOX"))
    post(front, "bob")
    assert stored_on(m, listed) == names | {"user/ann", "user/bob"}
    ok(admin.cmd("CREATE user/named " + other))
    ok(admin.cmd("CREATE user/named/Work"))
    reload(front, serverlist=None)
    ok(admin.cmd("CREATE user/later"))
    assert stored_on(m, other) == {"user/named", "user/named/Work", "user/later"}


def test_a_list_of_unknown_servers_defers_mail(m):
    front = m.frontends[0]
    reload(front, serverlist="unknown")
    assert m.raw(front.imap).login("admin").cmd("CREATE user/ann")[1].startswith("NO [UNAVAILABLE]")
    c = Raw(front.lmtp)
    c.reply()
    say(c, "LHLO test")
    assert [code for code, _ in deliver(c, ["ann", "nobody"], b"\r\n")] == [451, 550]
