"""The registry forgets departed users, and a daemon, directory or backup from before that brings nothing back."""
import contextlib
import glob
import shutil
import time
import types

import pytest

from imap_commands import append, must, rights
from mupdate import Mupdate
from recovering import Site
from registry import FORGETFUL, request, wait_for_copies
from roost import free_port, metric, status, wait_for
from wrong_clock import YEAR, Clock

PATIENCE = 120


@pytest.fixture(scope="module")
def site():
    s = Site("ann anna bob cleo dan daniel eve".split())
    s.m.mupdate.admin = free_port()
    s.m.mupdate.values["admin_listen"] = f"127.0.0.1:{s.m.mupdate.admin}"
    for daemon in s.m.mupdate, s.a, s.b:
        daemon.values.update(FORGETFUL)
    try:
        yield s.start()
    finally:
        s.m.stop()


def rows(site, *prefixes):
    with contextlib.closing(site.registry()) as r:
        return ["\t".join(row) for prefix in prefixes for row in r.rows(prefix)]


def live(site):
    return [row for row in rows(site, "account/", "name/", "login/", "alias", "member/", "change/") if row.endswith("}")]


def wait_until_held_by(site, text):
    wait_for(lambda: text in status(site.m.mupdate)["horizon_held_by"], f"the horizon is held: {text}", PATIENCE)


def wait_until_forgotten(site, *texts):
    kinds = "account/", "name/", "former-name/", "login/", "alias", "member/", "change/", "job/", "busy/"
    wait_for(lambda: not [row for row in rows(site, *kinds) if row.endswith("\t") or any(t in row for t in texts)], f"{texts} are forgotten", PATIENCE)


def wait_for_rounds(site, count):
    rounds = set()
    wait_for(lambda: rounds.add(site.record("forgetting/round")["id"]) or len(rounds) > count, "more rounds have begun", PATIENCE)


def wait_until_current(*daemons):
    wait_for(lambda: all(status(d)["registry"]["current"] for d in daemons), "the copies are current", PATIENCE)


def old_member(site):
    c = Mupdate(site.m, "backendb", "old")
    c.ok("XSERVE", "backendb", "old", f"imap=127.0.0.1:{free_port()} sync=127.0.0.1:{free_port()}", "0", "", "", "level=3")
    return c


def save(daemon):
    daemon.stop()
    shutil.copytree(daemon.values["configdirectory"], daemon.values["configdirectory"] + ".old")
    daemon.start()


def put_back(daemon, is_lost=False):
    daemon.stop()
    shutil.rmtree(daemon.values["configdirectory"])
    if not is_lost:
        shutil.copytree(daemon.values["configdirectory"] + ".old", daemon.values["configdirectory"])
    daemon.start()


@pytest.fixture(scope="module")
def aged(site):
    """After all is saved, ann becomes anna, and cleo, dan and eve leave and are forgotten. Others get the names cleo and eve."""
    ids = {user: site.create(user, "backendb" if user == "eve" else "backenda", f"old-{user}") for user in ("ann", "bob", "cleo", "dan", "eve")}
    bob = site.at("bob")
    must(bob, "CREATE Team")
    append(bob, "Team", "team")
    for user in "ann", "cleo", "eve":
        must(bob, f"SETACL Team {user} lrs")
    site.roost("alias", "add", "sales", "cleo", "bob")
    site.roost("alias", "add", "revoked", "bob")
    site.roost("group", "create", "staff")
    site.roost("group", "add", "staff", "cleo", "bob")
    backup = site.back_up(site.a, *(f"{i} 1" for user, i in ids.items() if user != "eve"), "alias/revoked")
    save(site.front)
    save(site.m.mupdate)
    wait_until_current(site.a, site.b, site.front)
    for words in "user rename ann anna", "user rename dan daniel", "user delete daniel --purge", "user delete cleo", "user delete eve", "alias delete revoked":
        site.retry(*words.split())
    wait_until_held_by(site, "a has backups in a directory")
    wait_for_rounds(site, 5)
    assert site.record(f"account/{ids['cleo']}")["state"] == "deleted"
    site.roost("backup", "--retire", backup, "--server", "backenda")
    wait_until_forgotten(site, ids["cleo"], ids["dan"], ids["eve"])
    for user in "cleo", "eve":
        site.create(user, "backendb", f"new-{user}")
    return types.SimpleNamespace(ids=ids, backup=backup, live=live(site))


def test_the_others_keep_their_aliases_and_groups(site, aged):
    assert site.rcpt("sales", site.front) == 250
    assert site.record("group/staff")["members"] == 1
    assert site.record("former-name/ann") == {"account": aged.ids["ann"]}


def test_all_copies_forget(site, aged):
    assert "backend.change.skipped" not in site.b.text()
    wait_for(lambda: {status(d)["registry"]["records"] for d in (site.a, site.b, site.front)} == {len(rows(site, ""))}, "the copies are equal")
    site.b.stop()
    site.b.start()
    site.wait_until_caught_up(site.b)
    assert "backend.registry.restored" not in site.b.text() and not site.copies()


def test_a_daemon_that_is_down_holds_the_horizon(site, aged):
    site.front.stop()
    site.registry().put("alias/brief", None)
    wait_until_held_by(site, "has not answered")
    wait_for_rounds(site, 4)
    assert rows(site, "alias/brief")
    site.front.start()
    wait_until_forgotten(site)


def test_a_clock_in_doubt_holds_the_horizon(site, aged):
    program, clock = site.b.executable, Clock(site.b)
    site.b.stop()
    site.b.start()
    site.b.executable = program
    clock.set(YEAR)
    wait_until_held_by(site, "b does not trust its clock")
    clock.set(0)


def test_the_last_backup_at_backup_url_holds_the_horizon(site, aged, tmp_path):
    (tmp_path / "key").write_text("0123" * 16)
    site.b.stop()
    site.b.values.update(backup_url=tmp_path / "backups", archive_key_file=tmp_path / "key", backup_interval_s=0, backup_test_interval_s=0)
    site.b.start()
    site.registry().put("backup//run/backendb", {"success": int(time.time())})
    site.registry().put("alias/brief", None)
    wait_until_held_by(site, "b has backups at backup_url")
    wait_for_rounds(site, 3)
    assert rows(site, "alias/brief")
    site.registry().put("backup//run/backendb", None)
    wait_until_forgotten(site)


def test_an_old_frontend_brings_nothing_back(site, aged):
    put_back(site.front)
    site.wait_for_frontend()
    assert site.rcpt("revoked", site.front) == 550
    wait_until_current(site.front)
    assert live(site) == aged.live


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_directory_learns_exactly_the_live_records(site, aged, is_lost):
    wait_until_forgotten(site)
    put_back(site.m.mupdate, is_lost)
    assert live(site) == aged.live
    assert status(site.m.mupdate)["registry"]["horizon"] > 0
    wait_until_current(site.a, site.b, site.front)
    site.wait_for_subjects("cleo", "new-cleo")
    assert live(site) == aged.live


def test_an_old_backup_gives_new_owners_nothing(site, aged):
    wait_until_forgotten(site)
    site.restore(site.a, aged.backup)
    site.a.start()
    site.wait_until_caught_up(site.a)
    site.wait_for_subjects("anna", "old-ann", "team")
    assert rights(site.at("bob"), "Team").keys() == {"bob", "anna"}
    assert (site.subjects("cleo"), site.subjects("eve")) == (["new-cleo"], ["new-eve"])
    assert {name: (c["account"], c["messages"]) for name, c in site.copies().items()} == {f"user.{user}": (aged.ids[user], 1) for user in ("cleo", "dan")}
    assert live(site) == aged.live
    site.roost("quarantine", "release", site.copies()["user.dan"]["id"], "--user", "bob")
    site.wait_for_subjects("bob", "old-bob", "old-dan", "team")


def test_a_restored_user_gives_new_owners_nothing(site, aged):
    assert "another account" in site.roost("restore", "--from", aged.backup, "--user", "cleo", status=1)
    must(site.at("bob"), "DELETE Team")
    site.roost("restore", "--from", aged.backup, "--user", "bob")
    assert rights(site.at("bob"), "Team").keys() == {"bob", "anna"}


def test_journals_are_pruned_and_a_site_that_is_rebuilt_from_them_waits(site, aged):
    site.registry().put("alias/pruned", None)
    wait_until_forgotten(site)
    wait_for_rounds(site, 2)
    daemons = site.m.mupdate, site.a, site.b, site.front
    for daemon in *daemons, site.front.login:
        daemon.stop()
        shutil.rmtree(*glob.glob(daemon.values["configdirectory"] + "/registry-*/"))
    site.m.mupdate.values["registry_keep_s"] = 8
    rebuilt = time.time()
    for daemon in daemons:
        daemon.start()
    wait_for(lambda: live(site) == aged.live, "the journals have been offered", PATIENCE)
    assert not rows(site, "alias/pruned")
    assert wait_for(lambda: status(site.m.mupdate)["registry"]["horizon"], "there is a horizon", PATIENCE) > rebuilt * 1e6


def test_lists_read_no_tombstones(site):
    def cost(prefix, tag):
        before = metric(site.m.mupdate, "roost_records_read_total")
        return r.ask("XREGSELECT", prefix, tag, "").split("\t")[0].strip(), metric(site.m.mupdate, "roost_records_read_total") - before
    r = site.registry()
    r.ask("XREGOFFER", "".join(request(f"test/{i:04}", 1, {} if i == 1500 else None) for i in range(3000)))
    wait_for_copies(site.m)
    found, reads = cost("test/", "")
    assert found == "test/1500" and reads < 500


def test_an_old_disk_cannot_repeat_a_forgotten_move(site, aged):
    for server in "backendb", "backenda":
        site.retry("user", "move", "anna", server)
    job = next(c["job"] for c in site.registry().all("change/").values() if c["kind"] == "move")
    wait_until_forgotten(site, f"job/{job}")
    site.registry().put(f"outcome/{job[:3]}", None)  # as later jobs displace it
    with contextlib.closing(old_member(site)) as c:
        for inbox in "user.anna", "user.dan":
            assert "XOVER" in c.do("XUSER", inbox, inbox, f"move=backendb source=backenda job={job} moved=1 location=backendb!default")[1]


def test_a_member_of_an_earlier_release_does_not_become_current(site, aged):
    with contextlib.closing(Mupdate(site.m, "backendb", "old")) as c:
        c.ok("XREGFOLLOW")
        assert "must be upgraded" in c.do("XREGSYNCED")[1]
    with contextlib.closing(old_member(site)):
        wait_until_held_by(site, "old has not answered")
