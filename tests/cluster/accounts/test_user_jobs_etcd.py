"""A job to rename a user is one job for all mupdate servers that share an etcd."""
import re

import pytest

from etcd import At
from fixtures import directories_on_etcd as pair, single_etcd  # noqa: F401
from mupdate import Mupdate, heard
from roost import wait_for


def join(d, i, name):
    c = Mupdate(At(d.ports[i]), name, name + "1")
    told = c.ok("XSERVE", name, name + "1", "imap=127.0.0.1:1 sync=127.0.0.1:2", "0", "", "", "level=3")
    if f'* XSERVER "{name}" "1"' not in "\n".join(told):
        heard(c, f'* XSERVER "{name}" "1"')
    return c


@pytest.mark.real_time
def test_job_begins_at_one_and_ends_at_the_other(pair):
    a, b = join(pair, 0, "backenda"), join(pair, 1, "backendb")
    admins = [Mupdate(At(port), "admin") for port in pair.ports[:2]]
    a.ok("ACTIVATE", "user.fred", "backenda!default", "")
    wait_for(lambda: admins[1].do("XUSER", "user.fred", "user.bob", "")[1].startswith("OK"), "both have heard of both")
    job = re.match(r'[*] XUSER "([0-9a-f]{16})" "user.fred" "user.bob"', heard(a, "* XUSER "))[1]
    assert job in heard(b, "* XUSER ")
    for c, server in (a, "backenda"), (b, "backendb"):
        assert "not done yet" in c.do("RESERVE", "user.bob.new", f"{server}!default")[1]
    a.ok("ACTIVATE", "user.bob", "backenda!default", "")
    a.ok("DELETE", "user.fred")
    a.ok("XUSERDONE", "user.fred", job, "backenda")
    assert b.ok("XUSERDONE", "user.fred", job, "backendb")[-1].endswith('"" ""')
    while not heard(a, f'* XUSER "{job}"').endswith('"" ""'):
        pass
    b.ok("RESERVE", "user.fred", "backendb!default")
    for c in a, b, *admins:
        c.close()
