"""The directory checks an account while its writer has committed the deletion of the INBOX, but has not reported it."""
import contextlib

import pytest

import schedule
from registry import connect
from roost import Murder, wait_for
from tools import roost


@pytest.fixture
def m():
    """With a Cyrus server in the cluster, renames and deletions are not jobs."""
    m = Murder(site=False)
    m.mupdate.values["members-cyrus"] = "cyrus1=127.0.0.1:1"
    m.start()
    roost("mailbox", "give-up", "cyrus", "-C", m.dir + "/admin.conf")
    yield m
    m.stop()


@pytest.mark.parametrize("is_rename", [True, False])
def test_the_account_follows_its_inbox(m, is_rename):
    """A new account is checked after a second. By then the writer has stalled, at each of its steps in turn."""
    with contextlib.closing(m.raw().login("admin")) as admin, contextlib.closing(connect(m)) as records:
        for step in range(1, 200):
            old, new = f"old{step}", f"new{step}"
            assert admin.cmd(f"CREATE user/{old}")[1].startswith("OK")
            account = wait_for(lambda: records.account(old), "the account")
            with schedule.faults(f"stall,mupdate:*/committer,1500,{step}") as window:
                assert admin.cmd(f"RENAME user/{old} user/{new}" if is_rename else f"DELETE user/{old}")[1].startswith("OK")
                wait_for(lambda: records.account(old) is None, "the account has followed")
            assert not is_rename or records.account(new)["id"] == account["id"]
            if not window.fired:
                break
    assert not window.fired and (step > 1 or not schedule.IS_ACTIVE)
    assert "directory.account.missing" not in m.mupdate.text()
