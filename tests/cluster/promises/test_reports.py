"""A backup that reports success has all earlier mail, and the status raises no alarm without a cause."""
import contextlib
import functools
import json
import os
import pathlib
import time

import pytest

import scratch
from promise_clients import imap
from promise_cluster import is_disturbed
from promise_model import Delivery
from promise_story import story

MISSING_COPY = {"member_down", "member_behind", "member_not_following"}
PAGE_REUSE_S = 1


def assert_restored(s, due, *source):
    """Restores the mail of ann into a new user."""
    s.create("copy", "backenda")
    password = s.model.accounts["copy"].password
    s.command("restore", *source, "--user", "ann", "--as", "copy")
    with imap(s.frontend(), "copy", password) as session:
        assert s.model.ledger.faults(s.model.accounts["ann"], due, session.subjects("INBOX")) == {}


def back_up(s, *words, at=None, has_traffic=True):
    """Returns the subjects that were acknowledged before the backup began."""
    s.ask([Delivery("ann")])
    due = s.model.ledger.due(s.model.accounts["ann"])
    with s.change("back up") as model:
        if has_traffic:
            s.start_traffic(["ann"], model)
        s.command("backup", *words, at=at)
    return due


@pytest.mark.parametrize("is_master", [True, False], ids=["master", "replica"])
def test_the_backup_of_a_member_has_all_earlier_mail(is_master):
    """Under the scheduler, the replica learns late that an entry is committed. It gets no further mail, which would tell it sooner."""
    with story({"backenda": 2}, frontends=1) as s:
        s.create("ann", "backenda")
        member, = (member for member in s.cluster.members if (member is s.cluster.master("backenda")) == is_master)
        path, due = f"{s.cluster.dir}/backup", None
        if s.rng.random() < 0.5:  # the next backup is incremental
            back_up(s, path, at=member)
        with s.faults(*[] if is_master else ["delay,backend:*,backend:*,20"]):
            due = back_up(s, path, at=member, has_traffic=is_master)
        if due is not None:
            assert_restored(s, due, "--from", path)


def test_the_backup_of_the_cluster_has_all_earlier_mail():
    place = pathlib.Path(scratch.directory("roost-backups."))
    (place / "key").write_text(os.urandom(32).hex() + "\n")
    with story(frontends=1, backup_url=place / "backups", archive_key_file=place / "key", backup_interval_s=0, backup_test_interval_s=0) as s:
        s.create("ann", "backendb")
        due = None
        with s.faults():
            s.move("ann")
            for _ in range(2):
                due = back_up(s)
        if due is not None:
            assert_restored(s, due)


@contextlib.contextmanager
def only_alarms(s, allowed, witnesses):
    """During the block, `roost status` and the pages of the daemons WITNESSES report no other problems, unless there was a fault.

    A daemon reuses its page for a while. So the pages of an earlier block must expire, and each is first read at a random moment."""
    def read_page(daemon, first_s):
        time.sleep(max(0, first_s - time.monotonic()))
        code, body = daemon.get("/health.json")
        problems = json.loads(body)["problems"] if code == 200 else ()
        alarms.update({(daemon.name, p["kind"]): p["text"] for p in problems if p["severity"] != "notice"})
    time.sleep(PAGE_REUSE_S)
    alarms, span_s = {}, s.rng.choice([0.03, 0.1, 0.3])
    with contextlib.ExitStack() as readers:
        readers.enter_context(s.in_background(lambda: alarms.update({("roost status", kind): text for kind, text in s.cluster.alarms().items()})))
        for daemon in witnesses:
            readers.enter_context(s.in_background(functools.partial(read_page, daemon, time.monotonic() + s.rng.uniform(0, span_s))))
        yield
    false_alarms = {key: text for key, text in alarms.items() if key[1] not in {"disk_low", *allowed}}
    assert is_disturbed() or not false_alarms, false_alarms


def test_a_hand_over_raises_no_alarm():
    with story({"backenda": 2}, frontends=1) as s:
        s.cluster.heal()
        with s.faults():
            for _ in range(3):
                with only_alarms(s, (), s.cluster.daemons):
                    s.command("failover", "backenda")
                    s.command("wait", "in-sync", at=s.cluster.members[0])


def test_a_restart_is_reported_only_as_a_missing_daemon():
    with story({"backenda": 2}) as s:
        s.cluster.heal()
        master = s.cluster.master("backenda")
        with s.faults():
            for daemon in master, *(member for member in s.cluster.members if member is not master):
                with only_alarms(s, MISSING_COPY, s.cluster.daemons):
                    s.restart(daemon)
                    s.command("wait", "in-sync", at=daemon)
            with only_alarms(s, {"frontend_down", "frontend_not_ready"}, s.cluster.daemons):
                s.restart(s.cluster.frontends[0])
