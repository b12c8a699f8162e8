"""A promoted Cyrus replica that has missed a move announces its copies of the moved mailboxes, as `ctl_mboxlist -m` does."""
import contextlib

import pytest

from mupdate import Mupdate, state
from registry import wait_for_wall
from roost import Murder, wait_for


@pytest.fixture(scope="module")
def m():
    m = Murder(users=["cyrus"], site=True)
    m.mupdate.values.update({"servers": "backenda cyrus", "members-cyrus": "cyrus1=127.0.0.1"})
    with m:
        m.roost("mailbox", "give-up", "cyrus")
        wait_for_wall(m)
        yield m


@pytest.fixture
def cyrus(m):
    with contextlib.closing(Mupdate(m, "cyrus")) as session:
        yield session


def administer(m, command):
    with contextlib.closing(m.raw().login("admin")) as admin:
        assert admin.cmd(command)[1].startswith("OK")


def announce(cyrus, name):
    return cyrus.do("ACTIVATE", name, "cyrus!default", "anyone\tlr\t")[1].split()[0]


def test_a_moved_user_stays_in_roost(m, cyrus):
    administer(m, "CREATE user/ann")
    administer(m, "CREATE news")
    assert [announce(cyrus, name) for name in ("user.ann", "user.ann.Deleted", "news")] == ["NO"] * 3
    assert [announce(cyrus, name) for name in ("user.unmoved", "user.unmoved.New", "news.unmoved")] == ["OK"] * 3
    assert state(cyrus, "user.ann")[1].startswith("backenda!")


@pytest.mark.known_fault("A promoted Cyrus replica that has missed a move brings back a user or shared folder that was deleted or renamed in Roost since.")
@pytest.mark.parametrize("name, command", [("user/gone", "DELETE {}"), ("former", "RENAME {} present")])
def test_a_moved_name_that_is_gone_does_not_return(m, cyrus, name, command):
    internal = name.replace("/", ".")
    administer(m, f"CREATE {name}")
    administer(m, command.format(name))
    wait_for(lambda: state(cyrus, internal) is None, "the name is gone")
    assert announce(cyrus, internal) == "NO"
