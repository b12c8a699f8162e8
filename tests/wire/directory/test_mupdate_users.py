"""Jobs of the mupdate server: a user is renamed or deleted by all servers. The test is their members."""
import re

import pytest

from mupdate import Mupdate, heard, state
from roost import Murder, Raw, wait_for


@pytest.fixture
def server():
    m = Murder(users=["fred"], backends={"backenda": ["backenda1"], "backendb": ["backendb1"]}, site=False)
    m.mupdate.start()
    wait_for(lambda: Raw(m.mupdate_port).close() or True, "it listens")
    yield m
    m.mupdate.stop()
    assert not re.findall(r"^\S+ error .*", m.mupdate.text(), re.M)


def join(m, name, options="level=3"):
    c = Mupdate(m, name, name + "1")
    c.told = c.ok("XSERVE", name, name + "1", "imap=127.0.0.1:1 sync=127.0.0.1:2", "0", "", "", options)
    if not re.search(rf'XSERVER "{name}" "\d+" "{name}1"', "\n".join(c.told)):
        c.told += [heard(c, f'* XSERVER "{name}" "1"')]
    return c


def begin(c, *args):
    done = c.do("XUSER", *args)[1]
    return re.fullmatch(r'OK "([0-9a-f]{16})"', done)[1] if done.startswith("OK") else done


def test_job_is_open_until_each_server_has_done_its_part(server):
    a, b, admin = join(server, "backenda"), join(server, "backendb"), Mupdate(server, "admin")
    a.ok("ACTIVATE", "user.fred", "backenda!default", "")
    b.ok("ACTIVATE", "user.fred.Far", "backendb!default", "")
    b.ok("ACTIVATE", "user.eve.Only", "backendb!default", "")
    assert "no such user" in begin(admin, "user.fre", "user.bob", "")
    assert "[ALREADYEXISTS]" in begin(admin, "user.fred", "user.eve", "")
    for wrong in ("user.bob", "news", "user.bob.x", "user.", ""):
        assert begin(admin, wrong, "user.bob", "").startswith("NO"), wrong
    one = begin(admin, "user.fred", "user.bob", "")
    assert re.fullmatch(f'[*] XUSER "{one}" "user.fred" "user.bob" "" "backend[ab] backend[ab]" ""', heard(a, "* XUSER "))
    assert begin(admin, "user.fred", "user.bob", "") == one, "asked for again, it is the same"
    admin.ok("ACTIVATE", "\1user.fred", "backenda!default", "")
    admin.ok("DELETE", "\1user.fred")  # of no user, whatever the store keeps about it
    assert "[INUSE]" in begin(admin, "user.fred", "user.carl", "")
    for name in ("user.fred.new", "user.bob", "user.bob.new"):
        assert "not done yet" in a.do("RESERVE", name, "backenda!default")[1]
    a.ok("RESERVE", "user.fred", "backenda!default")  # it has it
    a.ok("RESERVE", "user.bobby", "backenda!default")
    a.no("XUSERDONE", "user.fred", one, "backenda")  # not yet: the old name is there
    a.no("XUSERDONE", "user.fred", one, "backendb")
    a.ok("ACTIVATE", "user.bob", "backenda!default", "")
    assert "[INUSE]" in begin(admin, "user.bob", "", "")
    a.ok("DELETE", "user.fred")
    a.ok("XUSERDONE", "user.fred", "0" * 16, "backenda")  # of another job: it changes nothing
    a.ok("XUSERDONE", "user.fred", one, "backenda")
    assert heard(b, f'* XUSER "{one}" "user.fred" "user.bob" "" "backendb"')
    for c in (a, b, admin):
        c.close()
    server.mupdate.kill()
    server.mupdate.start()
    wait_for(lambda: Raw(server.mupdate_port).close() or True, "it listens again")
    b, admin = join(server, "backendb"), Mupdate(server, "admin")
    assert any(f'"{one}"' in line and '"backendb"' in line for line in b.told), b.told
    b.ok("ACTIVATE", "user.bob.Far", "backendb!default", "")
    b.ok("DELETE", "user.fred.Far")
    assert b.ok("XUSERDONE", "user.fred", one, "backendb")[-1].endswith('"" ""'), "it is told before it is answered"
    b.ok("RESERVE", "user.fred", "backendb!default")
    assert state(admin, "user.bob") == ("MAILBOX", "backenda!default")
    for c in (b, admin):
        c.close()


def test_no_job_begins_beside_a_member_that_does_not_know_of_them(server):
    a, old, admin = join(server, "backenda"), join(server, "backendb", ""), Mupdate(server, "admin")
    a.ok("ACTIVATE", "user.fred", "backenda!default", "")
    assert not any("XUSER" in line for line in old.told) and any("XUSERS" in line for line in a.told)
    assert "[XOLD] backendb" in begin(admin, "user.fred", "", "")
    old.close()
    wait_for(lambda: "directory.member.left" in server.mupdate.text(), "it has left")
    job = begin(admin, "user.fred", "", "request=r1")
    assert re.fullmatch("[0-9a-f]{16}", job)
    assert heard(a, "* XUSER ").endswith('"backendb"')
    a.ok("DELETE", "user.fred")
    a.ok("XUSERDONE", "user.fred", job, "backenda")
    admin.ok("XTOLD", "backendb")  # it is lost for good
    wait_for(lambda: "directory.user.done" in server.mupdate.text(), "nobody waits for it")
    assert "[XDONE]" in begin(admin, "user.fred", "", "request=r1"), "a command that is sent again"
    for c in (a, admin):
        c.close()
