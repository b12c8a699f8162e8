"""A backup that reports success has all earlier mail, and the status raises no alarm without a cause."""
import contextlib
import json
import os
import pathlib

import pytest

import scratch
from promise_clients import imap
from promise_cluster import is_disturbed
from promise_model import Delivery
from promise_story import story

MISSING_COPY = {"member_down", "member_behind", "member_not_following"}


def assert_restored(s, due, *source):
    """Restores the mail of ann into a new user."""
    s.create("copy", "backenda")
    password = s.model.accounts["copy"].password
    s.command("restore", *source, "--user", "ann", "--as", "copy")
    with imap(s.frontend(), "copy", password) as session:
        assert s.model.ledger.faults(s.model.accounts["ann"], due, session.subjects("INBOX")) == {}


def back_up(s, *words, at=None):
    """Returns the subjects that were acknowledged before the backup began."""
    for _ in range(3):
        s.ask([Delivery("ann")])
    due = s.model.ledger.due(s.model.accounts["ann"])
    with s.change("back up") as model:
        s.start_traffic(["ann"], model)
        s.command("backup", *words, at=at)
    return due


@pytest.mark.parametrize("is_master", [True, False], ids=["master", "replica"])
def test_the_backup_of_a_member_has_all_earlier_mail(is_master):
    """Under the scheduler, the replica learns late that an entry is committed."""
    with story({"backenda": 2}, frontends=1) as s:
        s.create("ann", "backenda")
        member, = (member for member in s.cluster.members if (member is s.cluster.master("backenda")) == is_master)
        path, due = f"{s.cluster.dir}/backup", None
        with s.faults(*[] if is_master else ["delay,backend:*,backend:*,20"]):
            for _ in range(2):
                due = back_up(s, path, at=member)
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
    """During the block, `roost status` and the pages of the daemons WITNESSES report no other problems, unless there was a fault."""
    def read_page(daemon):
        code, body = daemon.get("/health.json")
        problems = json.loads(body)["problems"] if code == 200 else ()
        alarms.update({(daemon.name, p["kind"]): p["text"] for p in problems if p["severity"] != "notice"})
    alarms = {}
    with contextlib.ExitStack() as readers:
        readers.enter_context(s.in_background(lambda: alarms.update({("roost status", kind): text for kind, text in s.cluster.alarms().items()})))
        for daemon in witnesses:
            readers.enter_context(s.in_background(lambda daemon=daemon: read_page(daemon)))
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
