"""A backup that reports success has all earlier mail."""
import os
import pathlib
import shutil

import pytest

import scratch
from promise_clients import imap
from promise_model import Delivery
from promise_story import story

BACKUPS = 4  # in one window. A backup costs much less than its cluster


def assert_restored(s, due, *source):
    """Restores the mail of ann into a new user."""
    s.create(name := f"copy{next(s.numbers)}", "backenda")
    s.command("restore", *source, "--user", "ann", "--as", name)
    with imap(s.frontend(), name, s.model.accounts[name].password) as session:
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


@pytest.mark.smoke("replica")
@pytest.mark.parametrize("is_master", [True, False], ids=["master", "replica"])
def test_the_backup_of_a_member_has_all_earlier_mail(is_master):
    """Under the scheduler, the replica learns late that an entry is committed. It gets no further mail, which would tell it sooner."""
    with story({"backenda": 2}, frontends=1) as s:
        s.create("ann", "backenda")
        member, = (member for member in s.cluster.members if (member is s.cluster.master("backenda")) == is_master)
        path, results = f"{s.cluster.dir}/backup", {}
        with s.faults(*[] if is_master else ["delay,backend:*,backend:*,20"]):
            for number in range(BACKUPS):
                due = back_up(s, path, at=member, has_traffic=is_master)
                results[shutil.copytree(path, f"{path}{number}")] = due  # the next backup would add what this one lacks
        for copy, due in results.items():
            assert_restored(s, due, "--from", copy)


@pytest.mark.smoke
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
