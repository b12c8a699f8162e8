"""Groups in lists of rights, on a backend and through a frontend: from a file, from the system and from a real LDAP server."""
import grp
import os
import signal

import pytest

import scratch
from imap_commands import no, ok
from roost import PASSWORD, Murder, send_signal, wait_for
from slapd import HAS_SLAPD, Slapd

BOX = '"Other Users/ann/Box"'


def quoted(name):
    return '"' + name + '"'


class Place:
    """Ann shares Box; KEYS say where groups come from."""

    def __init__(self, keys, users=("ann", "bob", "cleo", "dora")):
        self.m = Murder(users=list(users), limits=keys).start()
        self.m.add_frontend(keys)
        for u in users:
            self.m.create_user(u)
        self.daemons = {"backend": self.m.first, "frontend": self.m.frontends[0]}
        self.ann, self.granted = self.login("ann", "frontend"), []
        ok(self.ann.cmd("CREATE Box"))
        ok(self.ann.cmd("DELETEACL Box anyone"))

    def login(self, user, where):
        return self.m.raw(self.daemons[where].imap).login(user)

    def grant(self, **entries):
        """The groups' rights, and no others'."""
        for name in self.granted:
            ok(self.ann.cmd(f"DELETEACL Box {quoted(name)}"))
        assert "group:" not in " ".join(ok(self.ann.cmd("GETACL Box")))
        self.granted = list(entries)
        for name, rights in entries.items():
            ok(self.ann.cmd(f"SETACL Box {quoted(name)} {rights}"))

    def may_read(self, user, where):
        c = self.login(user, where)
        may = c.cmd(f"EXAMINE {BOX}")[1].startswith("OK")
        c.close()
        return may

    def readers(self, where):
        return [u for u in ("bob", "cleo", "dora") if self.may_read(u, where)]


@pytest.fixture(scope="module")
def filed():
    directory = scratch.directory("roost-groups.")
    path = directory + "/groups"
    with open(path, "w", encoding="utf-8") as f:
        f.write("# ours\nstaff: bob Cleo\nsales team: dora\nBüro: bob\n")
    p = Place({"groups_file": path})
    p.path = path
    yield p
    p.m.stop()


@pytest.mark.parametrize("where", ["backend", "frontend"])
def test_a_file_of_groups(filed, where):
    filed.grant(**{"group:staff": "lr"})
    assert filed.readers(where) == ["bob", "cleo"]
    filed.grant(**{"group:sales team": "lr"})
    assert filed.readers(where) == ["dora"]
    filed.grant(**{"group:STAFF": "lr", "-group:Sales Team": "r"})
    assert filed.readers(where) == ["bob", "cleo"]
    ok(filed.ann.cmd("SETACL Box dora lr"))
    assert filed.readers(where) == ["bob", "cleo"], "the group's minus takes it away"
    ok(filed.ann.cmd("DELETEACL Box dora"))
    filed.grant(**{"group:Büro": "lr"})
    assert filed.readers(where) == ["bob"]
    filed.grant(**{"group:gone": "lr"})
    assert filed.readers(where) == []
    assert "group:gone" in ok(filed.ann.cmd("GETACL Box"))[0]
    assert not filed.ann.cmd('SETACL Box "group:a\tb" lr')[1].startswith("OK")


@pytest.mark.smoke
def test_the_file_changes(filed):
    filed.grant(**{"group:new": "lr"})
    c = filed.login("dora", "frontend")
    assert no(c.cmd(f"EXAMINE {BOX}")[1])
    with open(filed.path, "a", encoding="utf-8") as f:
        f.write("new: dora\n")
    wait_for(lambda: c.cmd(f"EXAMINE {BOX}")[1].startswith("OK"), "Dora may read, in the session that she has", 20)


@pytest.mark.parametrize("where", ["backend", "frontend"])
@pytest.mark.smoke
def test_a_former_member_loses_the_selected_folder(filed, where):
    def set_members(members):
        with open(filed.path + ".new", "w", encoding="utf-8") as f:
            f.write(f"{before}readers: dora\nwriters: {members}\n" if members else before)
        os.rename(f.name, filed.path)
    with open(filed.path, encoding="utf-8") as f:
        before = f.read()
    filed.grant(**{"group:readers": "lr", "group:writers": "w"})
    set_members("dora")
    c = filed.login("dora", where)
    ok(filed.ann.cmd("APPEND Box {14+}\r\nSubject: a\r\n\r\n"))
    wait_for(lambda: "READ-WRITE" in c.cmd(f"SELECT {BOX}")[1], "Dora may write")
    set_members("bob")
    wait_for(lambda: c.cmd("STORE 1 +FLAGS (\\Flagged)")[1].startswith("NO"), "Dora may only read")
    ok(c.cmd("FETCH 1 BODY.PEEK[]"))
    set_members("")
    wait_for(lambda: not filed.may_read("dora", "backend"), "the backend knows that Dora has left")
    with pytest.raises((EOFError, ConnectionResetError)):
        c.cmd("FETCH 1 BODY.PEEK[]")


def test_groups_of_the_system():
    """Root is in a group of his own everywhere."""
    group = grp.getgrgid(0).gr_name
    p = Place({"auth_mech": "unix"}, users=("ann", "bob", "cleo", "dora", "root"))
    try:
        p.grant(**{f"group:{group}": "lr"})
        for where in p.daemons:
            assert p.may_read("root", where) and not p.may_read("bob", where)
    finally:
        p.m.stop()


@pytest.mark.skipif(not HAS_SLAPD, reason="slapd is not installed")
def test_groups_in_ldap():
    s = Slapd()
    keys = {"auth_mech": "pts", "ldap_uri": f"ldap://127.0.0.1:{s.port}/", "ldap_base": "dc=example", "ldap_member_base": "dc=example",
            "ldap_member_method": "filter", "ldap_bind_dn": "cn=root,dc=example", "ldap_password": PASSWORD, "ldap_timeout": "1",
            "ptscache_timeout": "1"}
    p = Place(keys)
    try:
        p.daemons["patient"] = p.m.add_frontend({**keys, "ldap_timeout": "600"})
        for where in p.daemons:
            p.grant(**{"group:staff": "lr"})
            assert p.readers(where) == ["bob"]
            p.grant(**{"group:crowd": "lr"})
            assert p.readers(where) == ["cleo"], "one of 10,000"
        send_signal(s.process.pid, signal.SIGSTOP)  # it takes connections, and says nothing
        assert p.readers("patient") == ["cleo"], "users with cached groups do not wait for LDAP"
        del p.daemons["patient"]
        for where in p.daemons:
            assert p.readers(where) == ["cleo"], "what was known last is in force"
        for where, daemon in p.daemons.items():
            wait_for(lambda: p.may_read("cleo", where) and "groups.source.failed" in daemon.text(), "the log says so")
        s.stop()
        p.login("ann", "frontend").close()
        assert p.readers("frontend") == ["cleo"]
        s.start()
        for daemon in p.daemons.values():
            wait_for(lambda: "groups.source.back" in daemon.text(), "it is asked again")
        p.grant(**{"group:staff": "lr"})
        assert p.readers("backend") == ["bob"]
    finally:
        p.m.stop()
        s.stop()
