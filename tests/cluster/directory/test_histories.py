"""A directory that is older than its members: servers wait for all of them, and two histories are noticed and salvaged."""
import contextlib
import json
import os
import re
import shutil

import pytest

from etcd import Etcd
from partitioned import Server, put_disk, said, status
from roost import http, kill_together, wait_for


@contextlib.contextmanager
def serving(count=2, directory_keys=(), **options):
    site = Server(count, site=True, **{"partitions": ("two",), **options})
    site.add_directory_status()
    site.mupdate.values.update(directory_keys)
    site.store = site.dir + "/mupdate/directory"
    try:
        site.begin()
        wait_for(lambda: all(p["format_level"] >= 6 for d in site.members.values() for p in partitions(d)), "terms get ids")
        yield site
    finally:
        site.stop()


def export_directory(site):
    return site.roost("mupdate", "export", site.mupdate)


def replace_by_export(site, text):
    site.mupdate.kill()
    if "etcd_prefix" in site.mupdate.values:
        site.mupdate.values["etcd_prefix"] += "again/"
        site.mupdate.write()
    else:
        shutil.rmtree(site.store)
    site.roost("mupdate", "import", site.mupdate, text=text)
    site.mupdate.start()


def copy_directory(site):
    site.mupdate.stop()
    shutil.copytree(site.store, site.store + ".copy")
    site.mupdate.start()


def replace_by_copy(site, has_copy=True):
    site.mupdate.kill()
    shutil.rmtree(site.store)
    if has_copy:
        shutil.copytree(site.store + ".copy", site.store)
    site.mupdate.start()


def run_ahead(site):
    """The master takes mail that no other member has. All members, the master first."""
    master, *others = site.all_in_sync()
    kill_together(*others)
    wait_for(lambda: all(p["in_sync"] == master.name for p in partitions(master)), "the master is alone")
    site.deliver()
    return master, *others


def server_record(site):
    return json.loads(http(f"127.0.0.1:{site.mupdate.admin}", "/status.json")[1] or "{}").get("servers", {}).get("backenda", {})


def wait_until_refused(site, d):
    wait_for(lambda: "[XHELD]" in said(d), f"{d.name} is refused a term")
    assert not site.is_master(d.name)


def check_every_member(site):
    """Each has every acknowledged message once, and they are the same."""
    members = site.all_in_sync()
    wait_for(lambda: not any(p["salvage_pending"] or p["diverged"] for d in members for p in partitions(d)), "nothing is left to salvage")
    site.check()
    wait_for(lambda: len({site.roost("dump", d) for d in members}) == 1, "the members are the same")


def partitions(d):
    page = wait_for(lambda: (s := status(d)).get("peers") and s, f"{d.name} has a status")
    return list(page.get("partitions", {"default": page}).values())


def uids(site, user):
    with site.imap(user, member=site.master(), mailbox="INBOX") as c:
        rows = c.uid("FETCH", "1:*", "(BODY.PEEK[HEADER.FIELDS (Subject)])")[1]
    return {int(re.search(rb"UID (\d+)", row[0])[1]): row[1] for row in rows if isinstance(row, tuple)}


def test_three_members_wait_for_the_newest_after_an_import():
    with serving(3) as site:
        export = export_directory(site)
        master, second, third = run_ahead(site)
        master.kill()
        replace_by_export(site, export)
        second.start()
        third.start()
        wait_until_refused(site, second)
        wait_until_refused(site, third)
        report = site.roost("status", status=None)
        assert f"backenda waits for {master.name} " in report and "roost promote backenda MEMBER --yes" in report, report
        assert "waits for all its members" in site.roost("promote", "backenda", second.name, status=1)
        assert "not connected" in site.roost("promote", "backenda", master.name, "--yes", status=1)
        # The wait is on record.
        site.mupdate.kill()
        site.mupdate.start()
        wait_for(lambda: server_record(site).get("awaits_members"), "the server still waits")
        assert site.all_in_sync()[0] is master
        check_every_member(site)
        assert not any("store.suffix.saved" in d.text() for d in site.members.values())
        assert "nothing to override" in site.roost("promote", "backenda", second.name, "--yes", status=1)


@pytest.mark.real_time
def test_an_import_into_etcd_is_overridden_and_the_other_history_is_salvaged():
    etcd = Etcd(1).start()
    try:
        with serving(directory_keys={"directory_store": "etcd", "etcd_endpoints": " ".join(etcd.endpoints), "etcd_prefix": "/histories/"}) as site:
            export = export_directory(site)
            master, other = run_ahead(site)
            seen = uids(site, "bob")
            master.kill()
            replace_by_export(site, export)
            other.start()
            wait_until_refused(site, other)
            assert f"{other.name} is the master now" in site.roost("promote", "backenda", other.name, "--yes")
            site.deliver()
            assert site.all_in_sync()[0] is other
            check_every_member(site)
            assert "different histories" in said(master)
            now = uids(site, "bob")
            assert all(now.get(uid, subject) == subject for uid, subject in seen.items()), "a UID names another message"
    finally:
        etcd.stop()


@pytest.mark.smoke
def test_a_frontend_exposes_an_old_copy():
    with serving(partitions=()) as site:
        copy_directory(site)
        frontend = site.add_frontend()
        master, other = run_ahead(site)
        epoch = status(master)["epoch"]
        wait_for(lambda: re.search(rf"frontend\.server\.changed .* epoch={epoch} ", frontend.text()), "the frontend knows the term")
        master.kill()
        replace_by_copy(site)
        other.start()
        wait_for(lambda: server_record(site).get("awaits_members"), "the server waits")
        wait_until_refused(site, other)
        assert site.all_in_sync()[0] is master
        check_every_member(site)


def test_a_serving_master_continues_and_a_restart_allows_a_takeover():
    with serving() as site:
        export = export_directory(site)
        copy_directory(site)
        master, other = run_ahead(site)
        stops = master.text().count("driver.serving.ended")
        for replace in (lambda: replace_by_export(site, export), lambda: replace_by_copy(site), lambda: replace_by_copy(site, False)):
            epoch = status(master)["epoch"]
            replace()
            wait_for(lambda: status(master)["epoch"] > epoch, "its configuration is on record again")
            assert server_record(site)["in_sync"] == master.name and not server_record(site)["awaits_members"]
            site.deliver()
        assert master.text().count("driver.serving.ended") == stops
        site.all_in_sync()
        kill_together(site.mupdate, master)
        site.mupdate.start()
        assert site.master() is other
        site.check()


@pytest.mark.parametrize("has_more_terms", [False, True])
def test_terms_with_one_number_are_distinguished(has_more_terms):
    """No daemon exposes the copy in time. The ids have to come from the index, a checkpoint or the journal."""
    with serving(journal_checkpoint="64K") as site:
        copy_directory(site)
        first, second = run_ahead(site)
        epoch = status(first)["epoch"]
        if has_more_terms:
            first.kill()
            first.start()
        site.deliver(lines=1000)
        first.kill()
        site.roost("rebuild", first)
        replace_by_copy(site)
        second.start()
        wait_for(lambda: site.is_master(second.name) and status(second)["epoch"] == epoch, "the epoch is granted again")
        for _ in range(3):
            site.deliver()
        winner, loser = site.all_in_sync()
        assert winner is (first if has_more_terms else second)
        check_every_member(site)
        assert said(loser).count("store.suffix.saved") == 2 and "store.suffix.saved" not in winner.text()


def test_a_disk_of_the_other_history_is_salvaged():
    with serving(partitions=()) as site:
        copy_directory(site)
        first, second = run_ahead(site)
        first.kill()
        replace_by_copy(site)
        second.start()
        site.deliver()
        site.deliver()
        assert "wrote 1 salvage file " in site.roost("salvage", "take", first.values["partition-default"], second)
        wait_for(lambda: "driver.salvage.done" in said(second), "the items are merged")
        site.check()


def test_ids_survive_compaction_a_snapshot_and_a_restore():
    """The winner's EPOCH entries are gone each time. With a missing id the loser would salvage too much, or nothing."""
    with serving(partitions=(), journal_segment_size="64K", journal_checkpoint="64K", journal_keep=0, expunge_delay=0) as site:
        def churn():
            with site.imap("fred", member=site.master(), mailbox="INBOX") as c:
                assert c.append("INBOX", r"(\Deleted)", None, b"Subject: junk\r\n\r\n" + b"x" * 40000)[0] == "OK"
                assert c.expunge()[0] == "OK"
            return status(site.master())["journal_first"]

        def compact():
            site.deliver()
            lsn = status(site.master())["lsn"]
            wait_for(lambda: churn() > lsn, "the journal is compacted")

        master, other = site.all_in_sync()
        other.kill()
        put_disk(other, "default", None)
        compact()
        # The loser must not compact the entries that it will have to undo. The restart also ends its delayed write of \Recent.
        master.stop()
        master.values["journal_keep"] = "1G"
        master.write()
        site.all_in_sync()
        assert "driver.copy.taken" in said(other)
        copy_directory(site)
        loser, winner = run_ahead(site)
        epoch = status(loser)["epoch"]
        loser.kill()
        replace_by_copy(site)
        winner.start()
        wait_for(lambda: site.is_master(winner.name) and status(winner)["epoch"] == epoch, "the epoch is granted again")
        compact()
        site.roost("backup", site.dir + "/backup", winner)
        winner.kill()
        put_disk(winner, "default", None)
        site.roost("restore", "--from", site.dir + "/backup", "--exact", winner)
        site.roost("replace", "--yes", winner)
        winner.start()
        assert site.master() is winner and (loser, winner) == (master, other)
        check_every_member(site)
        assert re.findall(r"store\.suffix\.saved .*epoch=(\d+) .*items=(\d+)", loser.text()) == [(str(epoch), "1")]
        assert "store.suffix.saved" not in winner.text()


def test_an_incomplete_member_is_not_forced():
    with serving() as site:
        export = export_directory(site)
        master, other = run_ahead(site)
        master.kill()
        replace_by_export(site, export)
        # What a member leaves that has installed a snapshot, and ends before it has the entries that complete it.
        floor = other.values["partition-two"] + "/floor"
        with open(floor, "w") as f:
            f.write("1000\n")
        other.start()
        wait_for(lambda: "that member is incomplete" in site.roost("promote", "backenda", other.name, "--yes", status=1), "it is refused")
        assert server_record(site)["awaits_members"]
        other.kill()
        os.unlink(floor)
        other.start()
        wait_until_refused(site, other)
        site.roost("promote", "backenda", other.name, "--yes")
        check_every_member(site)
