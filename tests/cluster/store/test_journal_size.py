"""Without journal_keep, a small store keeps only as much of its journal as an absent member or the next backup needs."""
import base64
import json
import random
from pathlib import Path

import pytest

from backed_up import Site
from imap_commands import must
from local import partition_of
from packed_mail import packs
from restoring import World, master
from roost import status, wait_for
from tools import dump, roost

MB = 1 << 20
SETTINGS = {"search_index": "no", "verify_rate": 0, "digest_interval_s": 0, "compact_rate": "1G", "log_level": "info"}


def megabyte(seed):
    return b"Subject: large\r\n\r\n" + base64.encodebytes(random.Random(seed).randbytes(MB // 78 * 57)).replace(b"\n", b"\r\n")


@pytest.fixture(name="world")
def fixture_world():
    w = World(**SETTINGS)
    yield w
    w.m.stop()


def add(world, megabytes):
    fred, text = world.at("fred"), megabyte(0)
    for _ in range(megabytes):
        must(fred, b"APPEND INBOX {%d+}\r\n%s" % (len(text), text))
    fred.close()


def add_five_with_checkpoints(world, *members):
    """The journal stays from the older checkpoint on, and a fast sender could leave that far behind."""
    before = members[0].applied()
    add(world, 5)
    wait_for(lambda: all(status(member)["checkpoint"] > before for member in members), "a checkpoint is made")


def test_the_journal_stays_for_an_absent_member(world):
    one = master(world)
    other, = (world.m.members[name] for name in world.m.servers["backenda"] if name != one.name)
    other.stop()
    wait_for(lambda: status(one)["in_sync"] == one.name, "the master continues alone")
    before = set(packs(one))
    add(world, 16)
    wait_for(lambda: set(packs(one)) - before, "the master packs the mail as recent mail", 150)
    assert status(one)["journal_bytes"] > 16 * MB
    other.start()
    master(world)
    assert "driver.copy.offered" not in Path(one.log).read_text()
    for _ in range(2):
        add_five_with_checkpoints(world, one, other)
    for member in one, other:
        wait_for(lambda: status(member)["journal_bytes"] < 12 * MB, f"{member.name} shortens its journal")
    assert dump(one) == dump(other)


def test_the_journal_stays_for_the_backup_that_is_furthest_behind(world):
    member, nightly, weekly = master(world), Path(world.m.dir, "nightly"), Path(world.m.dir, "weekly")
    roost("backup", nightly, member)
    first = member.applied()
    add(world, 4)
    roost("backup", weekly, member)
    middle = member.applied()
    for _ in range(3):
        add_five_with_checkpoints(world, member)
    assert "added entries" in roost("backup", nightly, member)
    wait_for(lambda: status(member)["journal_first"] > first, "the entries that both backups have leave the journal")
    assert status(member)["journal_first"] <= middle
    assert "added entries" in roost("backup", weekly, member)
    wait_for(lambda: status(member)["journal_bytes"] < 12 * MB, "the journal is short")
    assert len(list(Path(member.values["partition-default"], "journal").glob("*.backup"))) == 2


@pytest.mark.slow
def test_the_journal_stays_for_backup_url_while_a_full_backup_would_be_larger(tmp_path):
    with Site(tmp_path, settings=SETTINGS) as site:
        def add_distinct(seeds):
            with site.imap("fred") as c:
                for seed in seeds:
                    assert c.append("INBOX", None, None, megabyte(seed))[0] == "OK"

        add_distinct(range(28))
        site.compact(site.home("fred"))
        site.add("fred")  # a backup continues only from an entry that is still in the journal
        site.run("backup")
        (name, mark), = ((name, mark) for name in site.member_names(site.home("fred"))
                         for mark in Path(partition_of(site, name), "journal").glob("*.url.backup"))
        last, before = int(mark.name[:16], 16), set(mark.parent.glob("packs/*.pack"))
        add_distinct(range(28, 44))
        wait_for(lambda: set(mark.parent.glob("packs/*.pack")) - before, "the member packs the mail as recent mail", 150)
        assert json.loads(site.http(site.daemon(name)["admin"], "/status.json")[1])["journal_first"] <= last
        add_distinct([0] * 24)
        wait_for(lambda: not mark.exists(), "the entries leave the journal")
        site.run("backup")
        site.run("backup", "--test")
