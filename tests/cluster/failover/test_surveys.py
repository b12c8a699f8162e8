"""A new master and a restarted daemon do not check all users again, unless something has happened that their surveys and notes cannot know."""
import contextlib
import re
import shutil
from pathlib import Path

import pytest

import registry
from managesieve import ManageSieve, install
from roost import Murder, free_port, metric, status, wait_for, wait_for_level
from tools import roost

SURVEYS = {"mailbox-survey", "registry-survey"}
QUIET_READS = 1500  # in a second, of all daemons together


def since_start(daemon):
    return daemon.text()[daemon.said:]


def passes(member):
    """The surveys that have read everything in this process."""
    return set(re.findall(r"backend\.survey\.completed .*job=(\S+)", since_start(member)))


class Pair:
    def __init__(self):
        self.m = Murder(backends={"backenda": ["one", "two"]}, limits={"log_level": "info"}, partitions=("slow",), loops=1, sieve=True)
        self.m.mupdate.admin = free_port()
        self.m.mupdate.values["admin_listen"] = f"127.0.0.1:{self.m.mupdate.admin}"
        self.config = self.m.config

    def start(self):
        self.m.start_pair()
        wait_for_level(self.m)
        self.front = self.m.add_frontend()
        self.daemons = [self.m.mupdate, *self.m.members.values(), self.front]
        self.settle()

    def reads(self):
        return sum(metric(d, "roost_records_read_total") for d in self.daemons)

    def settle(self):
        def is_quiet():
            counts.append(self.reads())
            return len(counts) > 2 and counts[-1] - counts[-3] < 2 * QUIET_READS
        counts = []
        self.master = wait_for(self.m.in_sync_master, "both members are in sync")
        self.replica, = (d for d in self.m.members.values() if d is not self.master)
        wait_for(lambda: status(self.master).get("registry_journaled"), "the registry is in the journal")
        wait_for(is_quiet, "the background work has ended", 120, pause=1)

    def add_users(self, prefix, count):
        """With the default folders, and with quotas."""
        table = Path(self.m.dir, "table.csv")
        table.write_text("name,quota\n" + "".join(f"{prefix}{i},1G\n" for i in range(count)))
        roost("user", "create", "--csv", str(table), "--no-password", "-C", self.config)
        self.settle()

    def hand_over(self):
        roost("failover", "backenda", "-C", self.config)
        wait_for(lambda: self.m.in_sync_master() is self.replica, "the replica has taken over")
        self.settle()

    def cost_of_hand_over(self):
        before = self.reads()
        self.hand_over()
        return self.reads() - before

    def cost_of_start(self, daemon):
        """The reads of DAEMON, and those of the others."""
        before = self.reads() - metric(daemon, "roost_records_read_total")
        daemon.stop()
        daemon.start()
        wait_for(lambda: all(status(d).get("registry", {}).get("current") for d in self.daemons), "all are connected")
        self.settle()
        own = metric(daemon, "roost_records_read_total")
        return own, self.reads() - own - before

    def record(self, key):
        with contextlib.closing(registry.connect(self.m)) as r:
            return r.get(key)


@pytest.fixture
def pair():
    p = Pair()
    try:
        p.start()
        yield p
    finally:
        p.m.stop()


def test_hand_overs_and_starts_at_two_sizes(pair):
    def costs():
        found = {"hand-over": pair.cost_of_hand_over()}
        for name, daemon in ("replica", pair.replica), ("mupdate", pair.m.mupdate), ("frontend", pair.front):
            found[name], found[f"beside {name}"] = pair.cost_of_start(daemon)
        assert not passes(pair.replica) and "by=note" in since_start(pair.m.mupdate)
        return {**found, "hand-over after a start": pair.cost_of_hand_over()}
    pair.add_users("early", 20)
    small = costs()
    pair.add_users("late", 300)
    large = costs()
    per_user = {name: (large[name] - small[name]) / 300 for name in small}
    # A start verifies the checksums of the registry, with its index, and of small files, which reads each of their records once.
    # A connection reads the registry's digests, which are few at the first size, and nearly all 1,024 at the second.
    # A member that starts also counts the domains' usage, with 18 reads for a user's folders.
    limits = {"replica": 150 + 18, "mupdate": 55, "frontend": 31, "beside replica": 8, "beside frontend": 8, "beside mupdate": 15}
    assert not {name: reads for name, reads in per_user.items() if reads >= limits.get(name, 5)}


def test_a_rename_does_not_read_the_remains_of_other_users(pair):
    def cost_of_rename(old, new):
        before = metric(pair.master, "roost_records_read_total")
        roost("user", "rename", old, new, "-C", pair.config)
        pair.settle()
        return metric(pair.master, "roost_records_read_total") - before
    pair.add_users("user", 41)
    without = cost_of_rename("user40", "first")
    for i in range(40):
        roost("user", "delete", f"user{i}", "-C", pair.config)
    pair.settle()
    assert cost_of_rename("first", "second") < without + 6 * 40  # the polls vary by about 100


@pytest.mark.slow
def test_only_a_start_reads_all_earlier_deletions(pair):
    def cost_of(*words):
        before = pair.reads()
        roost(*words, "-C", pair.config)
        pair.settle()
        return pair.reads() - before

    def costs_after_deleting(numbers):
        with contextlib.closing(pair.m.raw(pair.front.imap).login("admin")) as admin:
            for n in numbers:
                assert admin.cmd(f"DELETE user/user{n}")[1].startswith("OK")
        pair.settle()
        return {"hand-over": pair.cost_of_hand_over(), "deletion": cost_of("user", "delete", "user0"), "undeletion": cost_of("undelete", "user.user0")}
    pair.add_users("user", 530)
    new, old = costs_after_deleting(range(1, 30)), costs_after_deleting(range(30, 530))
    # The log costs two reads for each deletion, and the remains five. A new master also reads up to 64 items that its surveys have left.
    limits = {"hand-over": 3, "deletion": 1.5, "undeletion": 1.5}
    assert all((old[name] - new[name]) / 500 < limit for name, limit in limits.items()), (new, old)


def break_note(member):
    for note in Path(member.values["configdirectory"]).glob("*.note"):
        data = note.read_bytes()
        note.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))


def test_a_replica_knows_the_waiting_work_however_it_was_restarted(pair):
    def check(expected_passes):
        pair.replica.start()
        pair.settle()
        pair.hand_over()
        assert passes(pair.master) == expected_passes
        assert [status(pair.master)[key] for key in ("sieve_failing_scripts", "held_accounts")] == [1, 1]

    pair.replica.stop()
    early_notes = {path: path.read_bytes() for path in Path(pair.replica.values["configdirectory"]).glob("*.note")}
    assert {path.stem for path in early_notes} - {"search-0", "search-1"} == SURVEYS
    pair.replica.start()
    pair.settle()
    install(pair.front.sieve, "fred", 'require "include"; include "missing";')
    with contextlib.closing(registry.connect(pair.m)) as r:
        key = "account/" + r.account("fred")["id"]
        r.put(key, {**r.get(key), "held": True})
    pair.add_users("other", 70)  # enough changes for a review

    pair.replica.stop()
    for path, data in early_notes.items():  # as an earlier release would leave them
        path.write_bytes(data)
    check(SURVEYS)
    pair.replica.stop()
    check(set())
    pair.replica.stop()
    break_note(pair.replica)
    check(SURVEYS)
    pair.m.kill_replica(pair.master, pair.replica)
    check(SURVEYS)


def test_a_replica_notices_that_a_global_script_breaks_a_users_script(pair):
    install(pair.front.sieve, "admin", "keep;", "common")
    install(pair.front.sieve, "fred", 'require "include"; include :global "common";')
    pair.add_users("other", 20)
    assert status(pair.master)["sieve_failing_scripts"] == 0
    with contextlib.closing(ManageSieve(pair.front.sieve, "admin")) as c:
        c.ok('SETACTIVE ""')
        c.ok('DELETESCRIPT "common"')
    pair.hand_over()
    assert status(pair.master)["sieve_failing_scripts"] == 1


def test_the_journal_repairs_old_registries_despite_clean_stops(pair):
    def restart_all(meanwhile):
        for d in reversed(pair.daemons):
            d.stop()
        for d in pair.daemons:
            for copy in Path(d.values.get("configdirectory", pair.m.dir + "/none")).glob("registry-*/"):
                if copy.is_dir():
                    meanwhile(copy, f"{pair.m.dir}/old-{d.name}")
        for d in pair.daemons:
            d.start()
        pair.m.wait_until_ready()

    restart_all(shutil.copytree)
    pair.settle()
    pair.add_users("new", 70)
    claim = pair.record("name/new7")
    restart_all(lambda copy, old: shutil.copytree(old, copy, dirs_exist_ok=True))
    wait_for(lambda: pair.record("name/new7") == claim, "the account is back")
    wait_for(lambda: "directory.accounts.scanned" in since_start(pair.m.mupdate), "all accounts are checked")
    assert claim and "by=note" not in since_start(pair.m.mupdate)
