"""A move is one for all mupdate servers that share an etcd, and more mailboxes than fit into a transaction follow it."""
import re

import pytest

from etcd import At
from fixtures import directories_on_etcd as pair, single_etcd  # noqa: F401
from mupdate import Mupdate, heard, state
from roost import wait_for

pytestmark = pytest.mark.real_time
FOLDERS = [f"user.fred.{i:03}" for i in range(300)]


def join(d, i, name):
    c = Mupdate(At(d.ports[i]), name, name + "1")
    told = c.ok("XSERVE", name, name + "1", "imap=127.0.0.1:1 sync=127.0.0.1:2", "0", "", "", "level=4")
    if f'* XSERVER "{name}" "1"' not in "\n".join(told):
        heard(c, f'* XSERVER "{name}" "1"')
    return c


def begin(c):
    """OK once C's server has heard of both members."""
    done = c.do("XUSER", "user.fred", "user.fred", "move=backendb")[1]
    return done.startswith("OK") and re.search('"(.*)"', done)[1]


@pytest.mark.parametrize("killed", [False, True])
def test_all_rows_follow_the_commit(pair, killed):
    a, b = join(pair, 0, "backenda"), join(pair, 1, "backendb")
    for name in ["user.fred", *FOLDERS]:
        a.send(f'x ACTIVATE "{name}" "backenda!default" ""\r\n')
    for _ in range(1 + len(FOLDERS)):
        heard(a, "x OK")
    admin = Mupdate(At(pair.ports[0]), "admin")
    job = wait_for(lambda: begin(admin), "both have heard of both")
    assert job in heard(b, "* XUSERMOVE ")
    b.ok("XUSERSTATE", "user.fred", job, "1", "2", "")
    assert '"1" "0" "1" "2"' in heard(a, f'* XUSERMOVE "{job}" "user.fred" "backenda" "backendb" "move=backendb" "backenda backendb" "" "1" "0" "1"')
    assert "has yet to report" in a.do("XUSERTHAW", "user.fred", job, "1")[1], "etcd may have been restored"
    b.ok("XTOLD", "backendb")
    wait_for(lambda: a.do("XUSERTHAW", "user.fred", job, "1")[1].startswith("OK"), "the other mupdate server has the report")
    assert "XAGAIN" in b.do("XUSERMOVED", "user.fred", job, "1", "1", "backendb!default")[1]
    if killed:
        # Whoever makes the commit may die before the rows have followed.
        b.send(f'x XUSERMOVED "user.fred" "{job}" "2" "1" "backendb!default"\r\n')
        heard(a, "* XUSERMOVE ")  # of the thaw, or the commit
        pair.daemons[1].kill()
        pair.daemons[1].start()
        pair.wait_ready(1)
        b.close()
        b = join(pair, 1, "backendb")
        wait_for(lambda: b.do("XUSERMOVED", "user.fred", job, "2", "1", "backendb!default")[1].startswith("OK"), "it has moved")
    else:
        b.ok("XUSERMOVED", "user.fred", job, "2", "1", "backendb!default")
    assert "XMOVED" in a.do("XUSERTHAW", "user.fred", job, "2")[1]
    for c, server in (b, "backendb"), (a, "backenda"):
        wait_for(lambda c=c, server=server: c.do("XUSERDONE", "user.fred", job, server)[1].startswith("OK"), "its rows have followed")
    assert {state(admin, n) for n in ["user.fred", *FOLDERS]} == {("MAILBOX", "backendb!default")}
    for c in a, b, admin:
        c.close()
