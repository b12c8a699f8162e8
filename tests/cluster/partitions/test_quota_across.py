"""A quota root counts and limits its folders on all partitions of the server."""
import itertools
import re

import pytest

from lmtp_commands import deliver
from move_workload import login, start
from operation import literal
from partitions import fill, locations, mail, said
from roost import Raw

SERIAL = itertools.count()


@pytest.fixture(scope="module")
def m():
    m = start(partitions=("two", "three"))
    yield m
    m.stop()


@pytest.fixture
def admin(m):
    c = login(m, "admin")
    yield c
    c.close()


@pytest.fixture
def root(m, admin):
    """A user on one partition, with the folder Project, which was a colleague's, on another. Each has about 10 kB."""
    serial = next(SERIAL)
    root, leaver = f"user/heir{serial}", f"user/leaver{serial}"
    said(admin, f"CREATE {root} backenda!two")
    said(admin, f"CREATE {leaver} backenda!three")
    said(admin, f"CREATE {leaver}/Project")
    for box in root, f"{leaver}/Project":
        fill(admin, box, 1, 10_300)
    said(admin, f"SETQUOTA {root} (STORAGE 25 MESSAGE 100 MAILBOX 3)")
    said(admin, f"RENAME {leaver}/Project {root}/Project")
    assert len(locations(m, root.replace("/", "."))) == 2
    return root


def usage(c, command):
    return tuple(map(int, re.search(r"\(STORAGE (\d+) \d+ MESSAGE (\d+) \d+ MAILBOX (\d+) ", said(c, command)).groups()))


def is_over_quota(c, command):
    return c.cmd(command)[1].startswith("NO [OVERQUOTA]")


def test_all_folders_count_and_are_limited(m, admin, root):
    assert usage(admin, f"GETQUOTA {root}") == usage(admin, f"GETQUOTAROOT {root}/Project") == (20, 2, 2)
    for box in root, f"{root}/Project":
        assert is_over_quota(admin, f"APPEND {box} {literal(mail(0, 6000))}")
        said(admin, f"SELECT {box}")
        assert is_over_quota(admin, f"COPY 1 {root}") and is_over_quota(admin, f"COPY 1 {root}/Project")
    said(admin, f"CREATE {root}/Project/2026")
    assert is_over_quota(admin, f"CREATE {root}/Other") and is_over_quota(admin, f"CREATE {root}/Project/2027")
    lmtp = Raw(m.first.lmtp)
    lmtp.reply()
    lmtp.send("LHLO test\r\n")
    lmtp.reply()
    codes = [deliver(lmtp, [root[5:]], mail(n, 6000).encode())[0][0] for n in range(2)]
    assert codes == [250, 452]


def test_mail_can_move_within_a_full_root(admin, root):
    said(admin, f"SETQUOTA {root} (STORAGE 1 MESSAGE 1 MAILBOX 1)")
    said(admin, f"SELECT {root}/Project")
    said(admin, f"MOVE 1 {root}")
    assert usage(admin, f"GETQUOTA {root}") == (20, 2, 2)


def test_a_nearer_root_on_another_partition(admin, root):
    said(admin, f"CREATE {root}/Project/Old backenda!two")
    fill(admin, f"{root}/Project/Old", 1, 2100)
    said(admin, f"SETQUOTA {root}/Project (STORAGE 500 MESSAGE 100 MAILBOX 100)")
    assert usage(admin, f"GETQUOTA {root}") == (10, 1, 1)
    assert usage(admin, f"GETQUOTAROOT {root}/Project/Old") == (12, 2, 2)
    fill(admin, f"{root}/Project/Old", 1, 50_000)


def test_a_folder_that_does_not_fit_is_not_handed_over(admin, root):
    said(admin, "CREATE archive backenda!three")
    fill(admin, "archive", 1, 6000)
    assert is_over_quota(admin, f"RENAME archive {root}/Archive")
