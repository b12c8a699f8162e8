"""Which servers have yet to tell their mailboxes to a directory that has none, or too few: the line that says so, and what ends it."""
import re

from fixtures import own_directory as server  # noqa: F401
from mupdate import Mupdate, serves, state
from roost import Raw, wait_for

AT = ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3", "127.0.0.1:4"]


def told(d):
    """What somebody who connects now is told."""
    c = Mupdate(d, "admin")
    lines, _ = c.do("XWATCH")
    c.close()
    return lines


def awaited(d):
    return sorted(next(re.match(r'\* XAWAITED "(.*)"', x)[1] for x in told(d) if "XAWAITED" in x).split())


def has_master(d, server, epoch, member):
    return any(x.startswith(f'* XSERVER "{server}" "{epoch}" "{member}"') for x in told(d))


def join(d, member, epoch="0", master="", in_sync="", server="backenda"):
    c = Mupdate(d, server, member)
    c.ok("XJOIN", server, member, *AT, epoch, master, in_sync)
    return c


def tell(c, server, *names):
    """What a master does, and Cyrus's ctl_mboxlist -m."""
    c.ok("LIST", server + "!")
    for name in names:
        c.ok("ACTIVATE", name, server + "!default", "x lrs")


def restart(d):
    d.mupdate.kill()
    d.mupdate.start()
    wait_for(lambda: Raw(d.mupdate_port).close() or True, "it listens")


def test_all_servers_are_awaited_until_they_have_told(server):
    assert awaited(server) == ["backenda", "backendb"]
    watcher = Mupdate(server, "admin")
    watcher.ok("XWATCH")
    # An account that is nobody's member, as Cyrus's: LOGOUT ends it.
    b = Mupdate(server, "backendb")
    tell(b, "backendb", "user.mary")
    assert awaited(server) == ["backenda", "backendb"], "it has not said that this was all"
    b.cmd("LOGOUT")
    wait_for(lambda: awaited(server) == ["backenda"], "one has told")
    # It is on record: the other is awaited after a restart, too.
    restart(server)
    assert awaited(server) == ["backenda"]
    # A member that held a configuration alone has it again; it tells what it has, and NOOP ends it.
    a = join(server, "backenda1", "7", "backenda1", "backenda1")
    wait_for(lambda: has_master(server, "backenda", 8, "backenda1"), "its configuration is taken up")
    tell(a, "backenda", "user.fred")
    a.ok("NOOP")
    wait_for(lambda: awaited(server) == [], "all have told")
    assert state(Mupdate(server, "admin"), "user.fred") == ("MAILBOX", "backenda!default")
    a.close()


def test_a_master_says_when_it_has_told_and_an_administrator_gives_up(server):
    """A NOOP of one that knows XTOLD may only say that it lives."""
    one = Mupdate(server, "backenda", "backenda1")
    one.ok(*serves("backenda", "backenda1", AT, options="instance=0123456789abcdef host=here pid=1"))
    wait_for(lambda: has_master(server, "backenda", 1, "backenda1"), "the first configuration")
    tell(one, "backenda", "user.fred")
    one.ok("NOOP")
    assert awaited(server) == ["backenda", "backendb"]
    one.no("XTOLD", "backendb")
    one.ok("XTOLD", "backenda")
    assert awaited(server) == ["backendb"]
    admin = Mupdate(server, "admin")
    admin.no("XTOLD", "nowhere")
    admin.ok("XTOLD", "backendb")
    assert awaited(server) == []
    for c in (one, admin):
        c.close()


def test_who_is_not_master_has_told_nothing(server):
    """Before all members of its newest configuration are here nobody is on record as the master."""
    one = join(server, "backenda1", "7", "backenda1", "backenda1 backenda2")
    one.ok("LIST", "backenda!")
    one.no("ACTIVATE", "user.fred", "backenda!default", "x lrs")
    one.ok("NOOP")
    assert "backenda" in awaited(server) and state(Mupdate(server, "admin"), "user.fred") is None
    two = join(server, "backenda2", "6", "backenda1", "backenda1")
    # One that knows no better than to tell at once has to join again, so that it tells again.
    assert "(reset)" not in one.ends()
    one = join(server, "backenda1", "7", "backenda1", "backenda1 backenda2")
    tell(one, "backenda", "user.fred")
    one.ok("NOOP")
    wait_for(lambda: "backenda" not in awaited(server), "it has told")
    for c in (one, two):
        c.close()


def test_a_newer_configuration_shows_that_the_records_are_old(server):
    one = join(server, "backenda1")
    wait_for(lambda: has_master(server, "backenda", 1, "backenda1"), "the first configuration")
    for c, name in ((one, "backenda"), (Mupdate(server, "backendb"), "backendb")):
        tell(c, name)
        c.cmd("LOGOUT")
    wait_for(lambda: awaited(server) == [], "all have told")
    two = join(server, "backenda2", "9", "backenda2", "backenda2")
    assert awaited(server) == ["backenda", "backendb"], "what else it lacks nobody knows"
    assert two.ends() is not None, "everybody has to join again"
    two = join(server, "backenda2", "9", "backenda2", "backenda2")
    wait_for(lambda: has_master(server, "backenda", 10, "backenda2"), "it is the master")
    two.close()


def test_a_configuration_that_leaves_members_out_is_not_the_newest_at_once(server):
    """Who was alone once, and died before it heard of a later master, must not be master because it is the first to come."""
    def come(member, epoch, name="backenda", more=""):
        c = Mupdate(server, name, member)
        c.ok(*serves(name, member, AT, epoch, member, member, "members=2" + more))
        return c
    # Nobody else comes: after a while what one knows has to do.
    alone = come("backendb1", "5", "backendb")
    wait_for(lambda: has_master(server, "backendb", 6, "backendb1"), "it is not waited for for ever")
    # However long the mupdate server has run. One that only follows is none of the two, and is no new server's first master.
    remote = come("backenda3", "0", more=" remote=1")
    old = come("backenda1", "5")
    Mupdate(server, "admin").ok("RESERVE", "user.any", "backendb!default")  # which is written behind what that has led to
    assert not any(has_master(server, "backenda", *x) for x in ((1, "backenda3"), (6, "backenda1"))), "another may know better"
    new = come("backenda2", "7")
    wait_for(lambda: has_master(server, "backenda", 8, "backenda2"), "the newest counts")
    for c in (alone, remote, old, new):
        c.close()
