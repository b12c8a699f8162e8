"""A master repeats the changes of its mailboxes that the directory could not write, until they are stored."""
import contextlib
import json
import re
import shutil

import pytest

from imap_commands import must, refused
from mupdate import Mupdate
from recovering import Site
from relay import FailingWrites
from roost import status, wait_for


@pytest.fixture
def s():
    s = Site(["ann"])
    with contextlib.closing(FailingWrites(s.m.mupdate_port)) as s.relay:
        s.a.values["mupdate_port"] = s.relay.port
        try:
            s.start().create("ann")
            must(s.at("ann"), "CREATE Work")
            yield s
        finally:
            s.m.stop()


def check_repair(s, folders):
    def published():
        with contextlib.closing(Mupdate(s.m, "admin")) as directory:
            return set(re.findall(r"MAILBOX \W*user\.ann\.(\w+)", str(directory.do("LIST")[0])))
    wait_for(lambda: s.relay.refusals >= 5, "the master has repeated the change")
    assert published() != folders and status(s.a)["contested"] == 0
    s.relay.fail(None)
    wait_for(lambda: published() == folders, "the directory has the change")


@pytest.mark.parametrize("change, command, folders", [("DELETE Work", b"DELETE", set()), ("RENAME Work Play", b"DELETE", {"Play"}),
                                                      ("RENAME Work Play", b"ACTIVATE", {"Play"})], ids=["deleted", "old_name", "new_name"])
def test_a_change_of_a_folder(s, change, command, folders):
    s.relay.fail(command)
    must(s.at("ann", s.a), change)
    check_repair(s, folders)


def lose_directory(s, failing_command):
    s.m.mupdate.kill()
    shutil.rmtree(s.m.mupdate.values["configdirectory"])
    s.relay.fail(failing_command)
    s.m.mupdate.start()
    wait_for(lambda: s.relay.refusals >= 5, "the master has repeated its report")


def wait_for_reports(s):
    wait_for(lambda: "[NONEXISTENT]" in refused(s.at("ann"), "STATUS Other (MESSAGES)"), "refusals are final again")


@pytest.mark.parametrize("command", [b"RESERVE", b"ACTIVATE"])
def test_a_report_with_unstored_mailboxes_is_not_complete(s, command):
    lose_directory(s, command)
    assert s.rcpt("ann", s.front) < 500
    assert s.at("ann").cmd("STATUS Work (MESSAGES)")[1].startswith(("OK", "NO [UNAVAILABLE]"))
    servers = json.loads(s.roost("status", "--json", status=None))["servers"]
    assert "backenda" in [server["name"] for server in servers if server["awaited"]]
    check_repair(s, {"Work"})
    wait_for_reports(s)
    assert "directory.account.missing" not in s.m.mupdate.text()


def test_the_end_of_a_report(s):
    lose_directory(s, b"XTOLD")
    s.relay.fail(None)
    wait_for_reports(s)
